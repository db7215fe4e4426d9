"""Decides the CAP class of a design, for the command `cap` and for the expectation `expect cap`."""
