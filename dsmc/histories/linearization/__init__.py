"""Checks recorded histories for linearizability: the general search and its faster special cases."""
