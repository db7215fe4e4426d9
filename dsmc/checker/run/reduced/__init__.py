"""Preparing reduced systems for a search, and lifting their runs to the original system."""
