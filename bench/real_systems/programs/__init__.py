"""Programs with planted bugs, and the benchmark of how many `dsmc drive` finds."""
