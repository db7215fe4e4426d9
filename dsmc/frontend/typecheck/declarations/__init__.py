"""Checks what a spec declares: roles, messages, faults, histories, properties and refinements."""
