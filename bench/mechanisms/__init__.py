"""Benchmarks of what each mechanism of dsmc gains or costs, and guards against losing a gain."""
