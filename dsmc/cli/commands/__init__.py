"""One module for each command: its options, and the call of the checker or an analysis."""
