"""`--explain-pruning`: the branches that were impossible, and what Z3 proved for the reductions."""
