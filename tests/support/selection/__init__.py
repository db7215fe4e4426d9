"""Chooses the tests of a change by package, and those of CI by their importance and recorded times."""
