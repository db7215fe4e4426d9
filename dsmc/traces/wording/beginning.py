"""What goes wrong before there is a state: in `init`, `start` and first values."""

from __future__ import annotations

from dsmc.backends.python.machine import PythonMachine
from dsmc.ir.system import Assertion, NoError, Property
from dsmc.traces.explanation.branches import find_failure
from dsmc.traces.explanation.computations import Recorder
from dsmc.traces.record.accesses import Tracer
from dsmc.traces.wording.evaluations import describe_failure


def beginning(machine: PythonMachine, prop: Property) -> str:
    """Where the run ends that decides a property, and why, as far as that is known."""
    return ": ".join(["during initialisation", *_why(machine, prop)])


def _why(machine: PythonMachine, prop: Property) -> list[str]:
    """One sentence, or none."""
    if error := machine.start_error:
        return [error.reason] if isinstance(prop, NoError) else []
    if not isinstance(prop, Assertion):
        return []
    for state, events in machine.starts.items():
        if any(e.kind == "assert" and e.text == str(prop.number) for e in events):
            accesses = Tracer(machine.system).list_initial(events, machine.decode(state))
            failure = find_failure(Recorder(machine.system).record(0, {}, accesses), prop.number)
            return list(filter(None, [describe_failure(failure) if failure else ""]))
    return []
