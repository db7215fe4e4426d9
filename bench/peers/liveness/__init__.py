"""The time of a check with a liveness property and without it: `python -m bench.liveness`.

Beside SPIN, which looks for cycles while it searches, with weak fairness (`pan -a -f`).
"""
