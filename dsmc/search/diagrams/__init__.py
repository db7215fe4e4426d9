"""Computes the reachable states of a system as a decision diagram, and answers questions about them.

`exploration` finds the set, and `questions` evaluates properties on it. See docs/design/diagrams.md.
"""
