"""The server of `dsmc explore`."""
