"""Proves safety properties by an inductive invariant that is learnt from random runs.

Start at `api.py`. docs/design/invariants.md explains the method, and which modules a proof relies on.
"""
