"""Compares the counted work of the benchmark models with a recorded baseline."""
