"""Twelve designs with real amounts, timestamps and sequence numbers, each with its bug and its fix."""
