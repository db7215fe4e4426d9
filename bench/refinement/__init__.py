"""The cost of refinement."""
