"""Chooses the tests of a change by package, and the cases that CI rotates by their recorded times."""
