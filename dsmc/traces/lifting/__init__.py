"""Turns the runs of reduced systems into runs of the original."""
