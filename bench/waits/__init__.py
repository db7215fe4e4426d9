"""The cost of counterexamples with long waits."""
