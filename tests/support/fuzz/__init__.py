"""Differential testing of `check` on generated specs: `python -m tests.support.fuzz --help`."""
