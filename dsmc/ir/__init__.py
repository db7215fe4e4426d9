"""The typed forms: types, expressions, statements, protocols and systems.

`evaluate.py` interprets expressions, and `execute.py` statements.
"""
