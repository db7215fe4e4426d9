"""Benchmarks of checking recorded histories: `python -m bench histories`."""
