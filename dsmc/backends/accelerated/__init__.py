"""The reference engine combined with reductions, which that engine itself may not import."""
