"""The cost of log validation."""
