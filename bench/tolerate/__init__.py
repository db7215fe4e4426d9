"""The cost of `dsmc tolerate`."""
