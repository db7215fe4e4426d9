"""Warnings that say how to repair a deadlock or a range error."""
