"""Executes the requests of a search plan."""
