"""Follows scripted schedules, and writes traces as such scripts."""
