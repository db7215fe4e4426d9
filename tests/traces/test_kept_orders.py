"""Minimisation does not reorder a counterexample that an earlier check has shown."""

from dsmc.backends.python.machine import PythonMachine
from dsmc.engine.outcome import Run
from dsmc.traces.minimal import keep_orders, minimal
from tests.support.explanations import explain


def test_a_run_that_was_shown_keeps_its_order():
    _, trace = explain("""role A[2] { var n: 0..2 = 0; action add when n < 2 { n += 1 } }
invariant p { A.1.n + A.2.n < 4 }""")
    system = trace.execution.system
    number = [prop.name for prop in system.properties].index("p")
    fresh, repeated = PythonMachine(system), PythonMachine(system)
    turns = [(0, 0), (1, 0), (1, 1), (2, 1), (2, 2)]
    run = Run(tuple(fresh.encode({"A.n": counts}) for counts in turns))
    keep_orders(repeated, [run])
    assert minimal(fresh, number, run).run != run
    assert minimal(repeated, number, run).run == run
