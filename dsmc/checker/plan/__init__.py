"""Decides which searches run, and in which order. It reads no clock and runs nothing."""
