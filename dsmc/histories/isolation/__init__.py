"""Isolation levels, decided on recorded histories of transactions and on those of models.

`levels.py` is what the rest of the tool uses; see docs/reference/guarantees.md for definitions.
"""
