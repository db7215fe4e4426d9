"""Checks what histories record: their objects and their events."""
