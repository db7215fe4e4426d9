"""The ways to check a job: explicit-state, bounded and lineage-driven.

`explicit` drives the usual one: a lookup in the cache (`caching`), quick laws and scenarios (`apart`), the
search (`searching`), and then minimisation and fault analysis (`counterexamples`).
"""
