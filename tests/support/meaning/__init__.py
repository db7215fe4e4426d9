"""Checks that dsmc translates a spec as the manual says.

`compare.py` compares the lowered system with the reference interpreter in `tests/reference/`, and `laws.py`
compares a spec with rewritten forms of itself. `tiny/` generates the specs for both.
"""
