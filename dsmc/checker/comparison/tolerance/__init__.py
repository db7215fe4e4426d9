"""Fault tolerance: the verdict of each property at every combination of fault budgets."""
