"""Decides `exists` and `forall` over a wide range by trying a few values, as in Cooper's method.

`exists cents in Money: cents + fee > limit` is true if its body is true for the least amount, or for
`limit - fee + 1`, because the comparison changes nowhere else. `terms.py` solves comparisons, `points.py`
finds those of a body, and `quantifiers.py` replaces the range by the resulting test points.
"""
