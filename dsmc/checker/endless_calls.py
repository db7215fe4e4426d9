"""Sets `ENDLESS` for each `RemoteCall` whose clients turn out to need more than the default `CALLS`.

Example: a `timeout` calls a server until that answers. With a new number for each call, the numbers run out
after 15 calls. `ENDLESS` reuses them, and has the same runs otherwise.

Reused numbers give other state counts and allow fewer reductions. So they are chosen only on the evidence
of a run that exceeds `CALLS`, and a spec without one stays as it is. A breadth-first search may never get
that deep, so guided random walks look for such a run first. If they miss it and the search finds it, the
check starts again (`CallsExceeded`).
"""

from __future__ import annotations

from collections.abc import Iterable
from itertools import islice

from dsmc.backends.python.machine import PythonMachine
from dsmc.backends.python.wide import build_machine
from dsmc.base.limits import poll
from dsmc.checker.configuration import read_configuration
from dsmc.checker.results import Result
from dsmc.engine.growing import some_of
from dsmc.engine.judge import is_within
from dsmc.engine.machine import State
from dsmc.engine.outcome import Verdict
from dsmc.engine.sampling import sample_successors, walk
from dsmc.engine.splitmix import SplitMix
from dsmc.frontend.compile import compile_job, program_of
from dsmc.frontend.prelude.assertions import limits_calls
from dsmc.frontend.prelude.components import REMOTE_CALL
from dsmc.frontend.project import Job, Overrides, apply_overrides
from dsmc.frontend.typecheck.remote_calls import is_number_visible
from dsmc.ir.protocol import CallInstance
from dsmc.ir.system import Property, System

#: The most steps of one walk, and how many walks in a row may fail to make more calls than all before.
_WALK_STEPS = 40
_PATIENCE = 25


class CallsExceeded(BaseException):
    """Ends a check, so that it starts again with `job`. No handler of errors may take it for a defect."""

    def __init__(self, job: Job) -> None:
        super().__init__()
        self.job = job


def infer_endless_calls(job: Job, system: System | None = None) -> Job:
    """Return the job with `ENDLESS` wherever random walks exceed `CALLS`. Raises `Mistakes`.

    The job is compiled only if that is needed and its `system` is not given.
    """
    candidates = _list_candidates(job)
    if not candidates:
        return job
    machine = build_machine(system or compile_job(job))
    exceeded = [instance for instance in candidates if _can_exceed(machine, instance)]
    return _make_endless(job, exceeded) if exceeded else job


def restart_if_exceeded(job: Job, result: Result) -> None:
    """Raise `CallsExceeded` if a result shows that an instance needs `ENDLESS`."""
    if result.verdict is Verdict.VIOLATED and limits_calls(result.prop):
        exceeded = [i for i in _list_candidates(job) if _is_limit_of(result.prop, i)]
        if exceeded:
            raise CallsExceeded(_make_endless(job, exceeded))


def _list_candidates(job: Job) -> list[CallInstance]:
    """Return the instances whose numbering the spec neither chooses nor looks at."""
    program = program_of(job)
    instances = [instance for instance in program.call_instances if not instance.is_endless]
    if not instances:
        return []
    defaults = read_configuration(job).defaults
    return [
        instance
        for instance in instances
        if defaults.issuperset((f"{instance.name}.CALLS", f"{instance.name}.ENDLESS"))
        and not is_number_visible(instance, job.files, job.instance.faults)
    ]


def _make_endless(job: Job, instances: Iterable[CallInstance]) -> Job:
    constants = tuple(f"{instance.name}.ENDLESS=true" for instance in instances)
    return apply_overrides(job, Overrides(constants))


def _is_limit_of(prop: Property, instance: CallInstance) -> bool:
    """Return whether a property asserts that the clients of an instance stay within `CALLS`."""
    if not limits_calls(prop):
        return False
    return f"{REMOTE_CALL.name} {instance.name}" in prop.component.split(", ")


def _can_exceed(machine: PythonMachine, instance: CallInstance) -> bool:
    """Look for a run with too many calls, by walks that go on from where a client has made the most.

    A plain random walk would soon leave a loop of retries, because some attempt succeeds.
    """
    system = machine.system
    limits = {n for n, prop in enumerate(system.properties) if _is_limit_of(prop, instance)}
    counters = [variable.name for variable in instance.select("calls", system.variables)]
    initial = some_of(machine.initial)
    if not (limits and counters and initial):
        return False

    violated: list[int] = []

    def list_successors(state: State) -> list[State]:
        return sample_successors(machine, state, violated) if is_within(machine, state) else []

    def count_calls(state: State) -> int:
        values = machine.decode(state)
        return max(int(calls) for name in counters for calls in values[name])

    # For each number of calls, states in which the busiest client has made that many.
    reached = {0: initial}
    random = SplitMix(0)
    failures = 0
    while failures < _PATIENCE and limits.isdisjoint(violated):
        poll()
        most = max(reached)
        # Every other walk starts further back, since the furthest states may all be past the loop.
        calls = random.choice(list(reached)) if failures % 2 else most
        start = random.choice(reached[calls])
        for position, state in enumerate(
            islice(walk(start, list_successors, random), _WALK_STEPS), 1
        ):
            before = calls
            calls = count_calls(state)
            if calls > before or position == _WALK_STEPS:
                reached.setdefault(calls, []).append(state)
        failures = 0 if max(reached) > most else failures + 1
    return not limits.isdisjoint(violated)
