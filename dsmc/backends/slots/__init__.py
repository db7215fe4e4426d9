"""Runs the steps of a system on separate parts of the state, and records which parts they use.

The search by decision diagrams learns its transitions in this way. `layout` divides a state into *slots*,
`generate` lets the Python back end reach the state only through those, and `recording` runs the result.
"""
