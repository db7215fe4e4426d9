"""Chooses tests by what they reach: the quick tier, and the tests that a change can affect."""
