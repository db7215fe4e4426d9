"""Checks the logs of a running system against its spec."""
