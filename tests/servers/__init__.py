"""Compares the standard components with the real servers that they stand for."""
