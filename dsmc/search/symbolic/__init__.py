"""The symbolic engine: a breadth-first search whose states stand for many values of their wide integers.

A symbolic state has a *shape*, which is its value with the wide integers left blank, and a *region*, which
says what values the blanks may have. See `docs/design/symbolic.md`.
"""
