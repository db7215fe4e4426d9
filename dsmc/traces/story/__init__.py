"""Selects what a picture of a trace shows, and arranges it in rows and lanes."""
