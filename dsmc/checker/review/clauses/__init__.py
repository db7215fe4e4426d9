"""Gives each clause of a guarantee its own verdict, so that a mild violation hides no serious one.

A search stops at the shortest violation of a guarantee. In two-phase commit with a timeout, that is a
needless abort (AC3), even if a longer run splits the decision (AC1).

`inference` reads off what the result of the guarantee says about its clauses. `search` decides the others
in a system of their own, so the guarantee keeps its verdict, its length and its state count. `timeouts`
recognises the needless abort that a design accepts on purpose.
"""
