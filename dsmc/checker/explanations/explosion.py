"""Why a state space is too large, and what to try."""

from __future__ import annotations

from collections import Counter, defaultdict
from contextlib import suppress
from itertools import islice

from dsmc.backends.python.wide import build_machine
from dsmc.base.aliases import forward
from dsmc.base.frozen import replace
from dsmc.base.limits import LimitReached
from dsmc.checker.explanations.advice.next_steps import is_symbolic, list_next_steps
from dsmc.checker.options import Explosion, Options, Report
from dsmc.checker.review.walks import walk_by_action
from dsmc.engine.machine import State
from dsmc.engine.stop import Cause
from dsmc.ir import system as y
from dsmc.ir.labels import label_variable
from dsmc.ir.width import has_wide_integer
from dsmc.reduce.delays.leaping import add_leaps

#: A search that stopped with fewer states did not suffer from state explosion.
LEAST_STATES = 10_000
#: It still gets advice if its attempts took this long, unless the user has asked for so few states.
_LEAST_SECONDS = 5.0
#: The sample ends at this many states or calls of an action.
_SAMPLE_STATES = 1_500
_SAMPLE_CALLS = 30_000
#: How many parts of the state are reported.
_LISTED = 5

__getattr__ = forward(__name__, "dsmc.checker.explanations.advice.next_steps", "advise_on_symmetry")


def explain_explosion(report: Report, options: Options = Options()) -> Explosion | None:  # noqa: B008
    """Explain why a search was too large: which faults and variables multiply the states, and what to try.

    Return None unless a limit or Ctrl-C has ended a large or slow search. The variables come from a random
    sample of the largest system that was searched, and are left out if the time for that runs out.
    """
    is_large = report.most_states >= LEAST_STATES or report.smaller
    seconds = sum(entry.seconds for entry in report.attempts)
    is_slow = seconds >= _LEAST_SECONDS and report.statistics.cause is not Cause.STATE_LIMIT
    if not (report.is_limited and report.is_compiled and (is_large or is_slow)):
        return None
    faults = {
        growth.fault: round(growth.factor, 1) for growth in reversed(report.growth) if growth.fault
    }
    explosion = Explosion(
        sample=0,
        values=(),
        steps=0,
        faults=tuple(reversed(faults.items())),
        advice=list_next_steps(report, options),
    )
    stopped_searches = [
        (entry.statistics.states, entry.too_large)
        for entry in report.attempts
        if entry.statistics and entry.too_large
    ]
    _, largest_system = max(
        stopped_searches, key=lambda search: search[0], default=(0, report.system)
    )
    with suppress(LimitReached, MemoryError):
        sampler = _Sampler(largest_system, omits_wide=is_symbolic(report))
        sample = sampler.walk()
        explosion = replace(explosion, sample=len(sample), values=sampler.count_values(sample))
    return explosion


class _Sampler:
    def __init__(self, system: y.System, *, omits_wide: bool) -> None:
        self._omits_wide = omits_wide
        self._machine = build_machine(add_leaps(system))

    def walk(self) -> set[State]:
        """Return the distinct states of some random runs. With many actions, the runs are shorter."""
        count = len(self._machine.system.actions)
        walks = walk_by_action(self._machine, range(count))
        most_steps = min(_SAMPLE_STATES, _SAMPLE_CALLS // (count or 1))
        return set(islice(walks, most_steps))

    def count_values(self, sample: set[State]) -> tuple[tuple[str, int], ...]:
        """Return the parts of the state that take the most values, each with the number of these."""
        names_by_label = defaultdict(list)
        for variable in self._machine.system.variables:
            if not (self._omits_wide and has_wide_integer(variable.type)):
                names_by_label[label_variable(variable)].append(variable.name)
        states = list(map(self._machine.decode, sample))
        counts = Counter[str]()
        for label, names in names_by_label.items():
            values = {tuple(state[name] for name in names) for state in states}
            if len(values) > 1:
                counts[label] = len(values)
        return tuple(counts.most_common(_LISTED))
