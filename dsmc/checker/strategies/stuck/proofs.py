"""The two methods for stuck states that build no graph, and the reductions that a graph may use."""

from __future__ import annotations

from collections.abc import Callable, Collection
from typing import TypeAlias

from dsmc.base.frozen import replace
from dsmc.base.work import limit_work, meter_apart
from dsmc.checker.nested import CheckContext
from dsmc.checker.run.proved import PendingClaims
from dsmc.checker.strategies.stuck.methods import Audit, Condition, Findings, Method, Outcome, Task
from dsmc.engine.doubts import blame
from dsmc.frontend.lower import lower
from dsmc.frontend.variants import require_liveness
from dsmc.ir import system as y
from dsmc.ir.history import ProgressForm
from dsmc.ir.protocol import Program
from dsmc.reduce.interface import Goal, Reduced, list_names
from dsmc.reduce.plan import SWITCHES, Reductions

#: The reductions that preserve stuck states (see `reduce.protocol.stuck` for local steps).
#: `any_order` would add ways out, and partial-order reduction would remove some.
PRESERVING = ("symmetry", "dead_values", "slices", "dead_messages", "local_steps")

#: Checks the named properties of a program within some work, and returns those that hold.
Prover: TypeAlias = Callable[
    [CheckContext, Program, y.System, tuple[str, ...], float], Collection[str]
]


class Termination(Method):
    """If work alone always comes to rest, a condition that holds at rest is never stuck."""

    name = "termination of work"
    exemptions = {  # noqa: RUF012
        Condition.COMPLETE_GRAPH: "it reasons about the code, and builds no graph",
        Condition.HARMLESS_COPIES: "its ranking covers any number of copies, and counts a merged send too",
    }
    takes_passengers = True

    def examine(self, task: Task) -> Findings | None:
        """See `Method`."""
        if not task.setting.reductions.quiescence:
            return None
        question = task.question
        claims = PendingClaims()
        with claims.collect(), limit_work(task.work), blame("quiescence"):
            ends = _prove_work_ends(question.program, question.system)
        outcomes = dict.fromkeys(task.names, Outcome(is_proved=ends))
        return Findings(outcomes, audits=(Audit(question.system, ("quiescence",), claims),))


class Recurrence(Method):
    """`always eventually` implies `never stuck`, under any fairness of work. So every message is `fair`.

    The stricter reading of `quiescent` needs a condition that stays true, and so takes `eventually always`.
    """

    name = "always eventually"
    exemptions = dict.fromkeys(
        (Condition.COMPLETE_GRAPH, Condition.HARMLESS_COPIES, Condition.NO_BOUND),
        "it takes the verdict of an ordinary check of liveness, which tests this itself",
    )

    def __init__(self, prove: Prover) -> None:
        self._prove = prove

    def examine(self, task: Task) -> Findings | None:
        """See `Method`."""
        form = ProgressForm.ALWAYS_EVENTUALLY
        if task.question.reports_loops:
            form = ProgressForm.EVENTUALLY_ALWAYS
        program = require_liveness(form, task.names, task.question.program)
        system = lower(program)
        if not _is_only_work_fair(system):
            return None
        with meter_apart():  # the nested check logs its own work
            proved = self._prove(task.check, program, system, task.names, task.work)
        return Findings({name: Outcome(is_proved=name in proved) for name in task.names})


def _prove_work_ends(program: Program, system: y.System) -> bool:
    """Return whether work alone always comes to rest."""
    from dsmc.reduce.protocol.network import Network
    from dsmc.reduce.termination import prove_termination
    from dsmc.smt.interrupts import heeded

    if system.enough:
        # A merged send changes no state, but it keeps the system from being at rest.
        system = lower(replace(program, counts_merges=True))
    with heeded():
        return prove_termination(Network(system), only_work=True)


def reduce_labelled(
    system: y.System, allowed: Reductions, *, keeps_errors: bool = False
) -> Reduced:
    """Apply the reductions that preserve stuck states. Raises `ReductionError`.

    Unless it `keeps_errors`, the result may lack range errors, which the check at rest has looked for.
    """
    from dsmc.reduce.passes import reduce_system

    kinds = (y.Temporal, y.NoError) if keeps_errors else (y.Temporal,)
    names = list_names(prop for prop in system.properties if isinstance(prop, kinds))
    preserving = allowed.without(name for name in SWITCHES if name not in PRESERVING)
    goal = Goal(names, traced=names, allowed=preserving, temporal=True, seeks_stuck_states=True)
    (part,) = reduce_system(system, goal)
    return part


def _is_only_work_fair(system: y.System) -> bool:
    """Return whether work alone can extend every run to a fair one.

    A condition that is true again and again on every fair run is then never stuck.
    """
    fair_actions = (action for action in system.actions if action.fairness is not y.Fairness.NONE)
    return all(action.origin.kind.is_work for action in fair_actions)
