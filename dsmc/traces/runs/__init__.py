"""Runs as sequences of states: their steps, and whether they are valid. Nothing here explains them."""
