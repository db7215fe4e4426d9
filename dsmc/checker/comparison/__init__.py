"""Compares a report with the expectations that need checks of their own, and with the other models."""
