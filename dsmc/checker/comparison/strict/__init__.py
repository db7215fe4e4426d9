"""Judges what only all models of a spec show together.

A property that is vacuous in every model is unknown, and a spec that no model checks is an error. Code that
runs in no model fails the run, unless `--no-strict` is given.
"""
