"""Compares the symbolic engine with the reference engine, on choices that both can make."""
