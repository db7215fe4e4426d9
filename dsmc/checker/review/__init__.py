"""Qualifies the verdicts once they are known: vacuity, dead code, warnings and excused runs.

`table` lists the reviews, and `loop` runs them.
"""
