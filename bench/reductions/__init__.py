"""How many states are left with symmetry: `python -m bench.reductions`.

Systems with a Promela model are compared with SPIN's partial-order reduction.
"""
