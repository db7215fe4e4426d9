"""Benchmarks of how long a check takes on designs, from small examples to whole protocols."""
