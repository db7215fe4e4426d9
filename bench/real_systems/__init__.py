"""Benchmarks of the commands that check running programs and their recordings."""
