"""Saves the work of a check, and decides which saved work a resumed check may use."""
