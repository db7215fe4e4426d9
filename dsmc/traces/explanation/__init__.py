"""Says in words why a run decides a property. No verdict depends on this package."""
