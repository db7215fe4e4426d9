"""The cost of the audit."""
