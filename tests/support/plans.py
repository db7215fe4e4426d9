"""Runs the search plan on invented results, without any search."""

from dsmc.base.frozen import replace
from dsmc.checker.findings import SearchOutcome
from dsmc.checker.ledger import Ledger, Proved, RunFound
from dsmc.checker.plan.query import Query, Question, SystemFacts
from dsmc.checker.plan.requests import PreparedSystems
from dsmc.checker.plan.searches import plan_searches
from dsmc.engine.outcome import Engine, Run, SearchConfig, Statistics
from dsmc.engine.stop import Stop
from dsmc.ir.system import System
from dsmc.reduce.interface import Applied, Identity, Reduced
from dsmc.reduce.plan import Reductions, at_once

ERROR = 2
#: With slices, the plan first asks whether to search for the properties separately.
WHOLE = Reductions(slices=False)
QUERY = Query(
    Question(frozenset({0, 1}), ERROR),
    SearchConfig(engine="c"),
    WHOLE,
    facts=SystemFacts(names=("a", "b", "error")),
)
AT_ONCE = replace(QUERY, reductions=at_once(WHOLE))
RUN = Run((1, 2))
NOTHING = System("", (), (), (), (), (), ())


def record(switch, *fallbacks):
    none = frozenset()
    return Applied((switch,), None, Identity(), none, none, none, fallbacks)


PART = Reduced(NOTHING, (record("slices"),))
STATIC = PreparedSystems((PART,))


def follow_log(query, *log):
    """The next request after a log of results, or the conclusion."""
    plan = plan_searches(query)
    request = next(plan)
    for count, result in enumerate(log, 1):
        try:
            request = plan.send(result)
        except StopIteration as end:
            return end.value if count == len(log) else None
    return request


def searched(cause=None, decided=None, *, depth=5, engine="c", proven=(), shortest=True):
    stop = Stop(cause, 100) if cause else ""
    statistics = Statistics(10 * depth, 0, 1, depth, depth, 1.0, not cause, stop, Engine(engine))
    runs = {number: RunFound(run, shortest) for number, run in (decided or {}).items()}
    return SearchOutcome(Ledger(dict.fromkeys(proven, Proved()) | runs), statistics)
