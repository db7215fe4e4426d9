"""Finds the nodes of a state graph from which work can no longer make a condition true."""
