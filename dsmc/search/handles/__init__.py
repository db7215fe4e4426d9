"""The symbolic search in C. `search.symbolic` defines the terms that both searches use.

In C, a wide integer is a small *handle*: either a number that stands for itself, or the index of a term.
One more variable, the *store*, holds the terms of a state and the constraints on their unknowns. C solves
the constraints itself while they form a *zone*, and otherwise asks Python (see `oracle`).

Start with `space`. `docs/design/handles.md` describes the parts that are written in C.
"""
