"""The benchmark of proofs by learnt invariants."""
