"""Gives a validated run its trace, with the values and hints that belong to it."""
