"""Looks for cliffs: checks that become slow with one more node, although some option decides them quickly.

A *design* is a spec whose models are its sizes. Those in this folder are textbook protocols, grown by one
node, one operation and one fault, or by powers of ten in their values.
"""
