"""What to try if a result is unknown."""
