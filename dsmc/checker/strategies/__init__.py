"""The ways to check a job: explicit-state, bounded and lineage-driven."""
