"""Searches the states of the symbolic engine in C, where each wide integer is a handle for a term."""
