"""Finds the steps of a saga that does not say which of them success needs.

With `history s: saga`, an `s.end` after step 1 counts as a success even if other runs also have a step 2.
So does `s.end(true)` in any saga. The stricter reading requires every declared step. If there are none, it
requires every step that is written as a number, or that a random run performs.
"""

from __future__ import annotations

from itertools import islice

from dsmc.backends.python.machine import PythonMachine, numbered
from dsmc.checker.review.walks import walk_by_action
from dsmc.frontend.guarantees import find_history, has_bare_success
from dsmc.frontend.lower.routines import Routines
from dsmc.frontend.project import Job
from dsmc.frontend.variants import derive
from dsmc.ir import expr as x
from dsmc.ir.history import Promise, SagaWithSteps
from dsmc.ir.protocol import Program

_SAMPLED_STATES = 2000


def require_all_steps(job: Job, program: Program, promise: Promise) -> SagaWithSteps:
    """Return a guarantee like `promise` for which a saga succeeds only with all known steps."""
    steps = find_history(program, promise).list_steps() or _find_steps(job, program, promise)
    return SagaWithSteps(
        promise.property,
        promise.guarantee,
        promise.history,
        promise.words,
        steps=steps,
    ).at(promise.span)


def write_requirement(program: Program, promise: SagaWithSteps) -> str:
    """Return the code with which a spec says which steps success needs."""
    if not has_bare_success(program, promise.history):
        return write_declaration(promise)
    return f"{write_end(program, promise)}(true, required_steps)"


def write_end(program: Program, promise: Promise) -> str:
    """Return the event with which an orchestrator ends its saga."""
    saga = "[self]" if find_history(program, promise).delegated else ""
    return f"{promise.history}{saga}.end"


def write_declaration(promise: SagaWithSteps) -> str:
    """Return the line that declares the steps. Numbers with gaps must become the members of an enum."""
    steps = promise.steps
    if steps and len(steps) == steps[-1] - steps[0] + 1:
        return f"history {promise.history}: saga<{steps[0]}..{steps[-1]}>"
    return f"history {promise.history}: saga<Step>"


def _find_steps(job: Job, program: Program, promise: Promise) -> tuple[int, ...]:
    """Return a saga's step numbers: those written as literals, and sampled ones if some are computed."""
    events = [event for routine in Routines(program).all for event in routine.events]
    written = [e.args[0] for e in events if e.history == promise.history and e.method == "step"]
    steps = {step.value for step in written if isinstance(step, x.Lit)}
    if not all(isinstance(step, x.Lit) for step in written):
        steps |= _sample_steps(job, promise)
    return tuple(sorted(steps))


def _sample_steps(job: Job, promise: Promise) -> set[int]:
    """Return the steps of a saga that take effect in some random runs, as its observer records them."""
    system = derive(job, properties=[promise.property], guarantees=[promise]).system
    observer = next(
        observer for observer in system.observers if promise.property in observer.properties
    )
    numbering = numbered(observer)
    machine = PythonMachine(system)

    steps: set[int] = set()
    walks = walk_by_action(machine, range(len(system.actions)))
    for state in set(islice(walks, _SAMPLED_STATES)):
        sagas = numbering.get_state(machine.decode(state)[observer.variable])
        if isinstance(sagas, frozenset):
            steps.update(step for saga in sagas for step in saga.active)
    return steps
