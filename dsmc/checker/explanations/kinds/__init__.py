"""`--counterexamples N`: one run for each way in which a safety property is violated."""
