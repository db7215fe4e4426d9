"""Puts the record of a run, and the facts about it, into words."""
