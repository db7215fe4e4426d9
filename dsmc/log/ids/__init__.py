"""Checks the lines of each order, transaction or group alone. docs/design/logs-by-id.md has the argument."""
