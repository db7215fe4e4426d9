"""Compiles a system with wide integers to C, where each of them is a handle for a term."""
