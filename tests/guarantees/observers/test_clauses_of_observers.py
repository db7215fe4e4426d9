"""For each clause of each observer, a short history that only this clause rejects.

Each has a planted fault of the same name. The histories and their verdicts are model-labelled. An event is a
node, a method and its arguments; a comma continues with the same node.
"""

from functools import partial

import pytest

from dsmc.histories.budget import Budget
from dsmc.histories.check import guarantee
from dsmc.histories.objects import SPECIFICATIONS
from dsmc.histories.observing.commitment import AtomicCommit
from dsmc.histories.observing.database import Connection, DatabaseEvent, DatabaseObserver
from dsmc.histories.observing.delivery import Broadcast, PerKey
from dsmc.histories.observing.effects import EffectObserver
from dsmc.histories.observing.linearizability import Linearizable
from dsmc.histories.observing.observers import UNDECIDED, VIOLATED, HistoryEvent
from dsmc.histories.observing.outcomes import OutcomeObserver
from dsmc.histories.observing.recorded import SessionObserver
from dsmc.histories.observing.recovery import Atomicity, Durability
from dsmc.histories.observing.replication import Converged, StrongConvergence
from dsmc.histories.observing.saga_repeats import SagaOnce
from dsmc.histories.observing.sagas import AllOrCompensated
from dsmc.histories.observing.transacting import TransactionObserver, TransactionRecorder
from dsmc.histories.observing.uncommitted import UncommittedReads
from tests.support.common import ROOT

pytestmark = pytest.mark.quick

REGISTER = SPECIFICATIONS["register"](0)
RECOVERY = {"atomicity": Atomicity, "durability": Durability}


def observe_sessions(name, *words):
    check = partial(guarantee(name, words).decide, spec=REGISTER, budget=Budget())
    return SessionObserver(
        check, trims=True, survives_crashes="recovered" in words, is_timed="real_time" in words
    )


def observe_isolation(name):
    return TransactionObserver(TransactionRecorder(0, timed=True), name)


OBSERVERS = {
    "commit": lambda clause: AtomicCommit("ab", (clause,)),
    "no_blocking": lambda: AtomicCommit("ab", (), "no_blocking"),
    "broadcast": lambda name, *words: Broadcast(name, "ab", is_global="global" in words),
    "per_key": lambda name: PerKey(Broadcast(name, "ab")),
    "strong_convergence": StrongConvergence,
    "convergent": lambda: Converged("ab", 0),
    "saga": lambda: AllOrCompensated((1, 2)),
    "saga_once": SagaOnce,
    "linearizable": lambda: Linearizable(REGISTER),
    "strict": lambda: Linearizable(REGISTER, is_strict=True),
    "sessions": observe_sessions,
    "isolation": observe_isolation,
    "uncommitted": lambda: UncommittedReads(0),
    "effects": lambda name: EffectObserver(name, 0, is_delegated=False),
    "recovery": lambda name: RECOVERY[name](0),
    "outcomes": lambda name: OutcomeObserver(RECOVERY[name](0), ("read", "recover")),
    "database": DatabaseObserver,
}


def build_event(client, method, args):
    match method, args:
        case "send", [message, destinations]:
            return HistoryEvent("does", client, None, method, message, frozenset(destinations))
        case "recover", _:
            value = frozenset(zip(args[::2], args[1::2], strict=True))
        case "read_where", [key, seen, wanted]:
            value = (key, seen, frozenset({wanted}))
        case _, [only]:
            value = only
        case _:
            value = tuple(args)
    return HistoryEvent("does", client, None, method, value)


def list_register_events(client, method, key, value, ending="end"):
    yield HistoryEvent("begin", client, key, method, value if method == "write" else None)
    if ending != "open":
        yield HistoryEvent(ending, client, None, method, value if method == "read" else None)


def build_database_event(client, method, rows):
    event = DatabaseEvent(
        "write" if method in ("insert", "delete") else method,
        Connection(*client, reconnects=0),
        frozenset(rows),
        existed=method != "insert",
        exists=method != "delete",
    )
    return HistoryEvent("does", client, value=event)


def parse_events(kind, history):
    for turn in history.split(";"):
        node, events = turn.split(maxsplit=1)
        client = (node, 0)
        for method, *words in map(str.split, events.split(",")):
            args = [int(word) if word.isdigit() else word for word in words]
            if method in ("crash", "recovered", "rest"):
                yield HistoryEvent(method, client)
            elif method == "refuse":
                yield HistoryEvent("refused", client, method="write")
            elif kind in ("linearizable", "strict", "sessions"):
                yield from list_register_events(client, method, *args)
            elif kind == "database":
                yield build_database_event(client, method, args)
            else:
                yield build_event(client, method, args)


def list_cases():
    table = (ROOT / "tests/guarantees/observers/clauses_of_observers.txt").read_text()
    for row in filter(None, table.splitlines()):
        observer, clause, history = map(str.strip, row.split("|"))
        kind, *arguments = observer.split()
        yield pytest.param(kind, arguments, history, id=f"{kind}: {clause}")


@pytest.mark.parametrize(("kind", "arguments", "history"), list(list_cases()))
def test_only_the_last_event_violates(kind, arguments, history):
    observer = OBSERVERS[kind](*arguments)
    state = observer.initial
    for event in parse_events(kind, history):
        assert state not in (VIOLATED, UNDECIDED), event
        state = observer.step(state, event)
    assert state is VIOLATED
