"""The process that runs a command: its supervisor, its progress line and its standard streams."""
