"""Plants faults in the reductions, to measure what the generated specs and the audit catch."""
