"""The last stage of a check: details that change neither a verdict nor the exit code."""
