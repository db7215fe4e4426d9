"""Checks recorded histories for the guarantees that ignore real time."""
