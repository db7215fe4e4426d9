"""The law that a verdict does not depend on how a design is spelt.

`rewrite.py` defines a rewrite, and `table.py` collects them from one file for each family. Their conditions
query an `outline.py` of the spec. `comparison.py` applies several of them in a row and compares the
verdicts, and `excuses.py` says what may excuse a different one.
"""
