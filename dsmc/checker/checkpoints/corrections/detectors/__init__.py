"""Tests whether an error of an earlier version may affect a spec.

A detector names features of the spec or of its present system, and never runs an earlier lowering. It may
say yes too often, which only costs saved work. If it wrongly says no, a false proof is reused.
"""
