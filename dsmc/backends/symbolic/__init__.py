"""Executes the steps of a system on states whose wide integers may be unknown."""
