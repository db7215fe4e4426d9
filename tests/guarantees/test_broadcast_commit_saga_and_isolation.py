"""Broadcasts, commitment, sagas and transactions of specs: guarantees by their definitions."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Sequence
from itertools import chain, combinations, dropwhile
from typing import Any

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from dsmc.base.diagnostics import Mistakes
from dsmc.base.frozen import replace
from dsmc.checker.api import Options, Report, check, load
from dsmc.engine.outcome import Verdict
from dsmc.frontend.compile import program_of
from dsmc.histories.model import Read, Status, Transaction, Transactions, Write
from dsmc.histories.observing.commitment import AtomicCommit
from dsmc.histories.observing.delivery import Broadcast
from dsmc.histories.observing.observers import (
    UNDECIDED,
    VIOLATED,
    HistoryEvent,
    MisuseError,
    Observer,
    ObserverState,
)
from dsmc.histories.observing.saga_repeats import SagaOnce
from dsmc.histories.observing.sagas import AllOrCompensated
from dsmc.histories.observing.transacting import (
    TransactionLog,
    TransactionObserver,
    TransactionRecorder,
)
from dsmc.histories.verdict import Holds, Violated
from tests.support.agreement import assert_agree, assert_c_agrees
from tests.support.common import system_of
from tests.support.definitions.driving import decide
from tests.support.guarantees import GUARANTEES
from tests.support.isolation_oracle import Small, in_order
from tests.support.specs import SKEW

pytestmark = pytest.mark.verdicts

Event = tuple[str, Any, Any]
NODES = (0, 1, 2)


def run(observer: Observer, events: Iterable[Event], *, rest: bool = False) -> ObserverState:
    memory = observer.initial
    told = [HistoryEvent("crash" if f == "crash" else "does", (node, 0), None, f, value)
            for f, node, value in events]  # fmt: skip
    for what in [*told, *([HistoryEvent("rest", (None, 0))] if rest else [])]:
        before, memory = memory, observer.step(memory, what)
        if memory is VIOLATED:
            is_rest = what.kind == "rest"
            assert observer.find_omission(before) if is_rest else observer.find_breach(before, what)
            return memory
        if memory is UNDECIDED:
            return memory
    return memory


# ---------------------------------------------------------------- broadcasts, by their definitions


def sequences(events: Sequence[Event]) -> dict[int, list[int]]:
    return {n: [m for f, node, m in events if f == "deliver" and node == n] for n in NODES}


def before(events: Sequence[Event]) -> set[tuple[int, int]]:
    """Which broadcast happens before which: all of them, closed."""
    sends = {m: i for i, (f, _, m) in enumerate(events) if f == "send"}
    found = set()
    for m, i in sends.items():
        node = events[i][1]
        past = {e[2] for e in events[:i] if e[1] == node and e[0] in ("send", "deliver")}
        found |= {(p, m) for p in past if p in sends and sends[p] < i}
    for _ in sends:
        found |= {(a, d) for a, b in found for c, d in found if b == c}
    return found


def keeps(name: str, events: Sequence[Event]) -> bool:
    """The definition, of all that happened."""
    told = sequences(events)
    senders = {m: n for f, n, m in events if f == "send"}
    order = [m for f, _, m in events if f == "send"]
    match name:
        case "no_duplication":
            return all(len(set(d)) == len(d) for d in told.values())
        case "no_creation":
            return all(
                ("send", senders.get(m), m) in events[:i]
                for i, (f, _, m) in enumerate(events)
                if f == "deliver"
            )
        case "exactly_once":
            return keeps("no_duplication", events) and keeps("no_creation", events)
        case "fifo_order":
            pairs = {(a, b) for a, b in combinations(order, 2) if senders[a] == senders[b]}
            return _in_order(pairs, told)
        case "causal_order":
            return _in_order(before(events), told)
        case "total_order":
            return not any(
                one.index(a) < one.index(b) and two.index(b) < two.index(a)
                for one in told.values()
                for two in told.values()
                for a in set(one) & set(two)
                for b in set(one) & set(two)
            )
        case "uniform_total_order":
            return all(
                one[: len(two)] == two[: len(one)] for one, two in combinations(told.values(), 2)
            )
        case _:
            return True


def _in_order(pairs: set[tuple[int, int]], told: dict[int, list[int]]) -> bool:
    return all(
        b not in d or (a in d and d.index(a) < d.index(b)) for a, b in pairs for d in told.values()
    )


EVENTS = st.lists(
    st.tuples(
        st.sampled_from(["send", "deliver", "deliver"]), st.sampled_from(NODES), st.integers(1, 3)
    ),
    max_size=9,
)


@pytest.mark.parametrize("name", [n for n in GUARANTEES if n not in ("reliable", "uniform")])
def test_broadcast(name: str) -> None:
    @given(EVENTS)
    def agrees(drawn: list[Event]) -> None:
        sent: set[int] = set()
        events: list[Event] = []
        for event in drawn:
            created = name in ("no_creation", "exactly_once")
            if event[0] == "send" and event[2] in sent:
                continue  # once
            if event[0] == "deliver" and event[2] not in sent and not created:
                continue
            if name not in ("no_duplication", "exactly_once") and event in events:
                continue
            sent |= {event[2]} if event[0] == "send" else set()
            events.append(event)
        assert (run(Broadcast(name, NODES), events) is VIOLATED) != keeps(name, events)

    agrees()


@pytest.mark.parametrize(
    ("name", "events", "kept"),
    [
        ("reliable", [("send", 0, 1), *(("deliver", n, 1) for n in NODES)], True),
        ("reliable", [("send", 0, 1), ("deliver", 1, 1), ("deliver", 2, 1)], False),
        ("reliable", [("send", 0, 1), ("crash", 0, None)], True),
        ("reliable", [("send", 0, 1), ("deliver", 1, 1), ("crash", 0, None)], False),
        ("reliable", [("send", 0, 1), ("deliver", 1, 1), ("crash", 0, None), ("crash", 1, None)], True),
        ("uniform", [("send", 0, 1), ("deliver", 1, 1), ("crash", 0, None), ("crash", 1, None)], False),
        ("exactly_once", [("send", 0, 1), *(("deliver", n, 1) for n in NODES)], True),
        ("exactly_once", [("send", 0, 1), ("deliver", 0, 1)], False),
        ("exactly_once", [("send", 0, 1), ("crash", 0, None)], True),
    ],
)  # fmt: skip
def test_at_rest(name: str, events: list[Event], kept: bool) -> None:
    assert (run(Broadcast(name, NODES), events, rest=True) is not VIOLATED) == kept


@pytest.mark.parametrize("name", ["reliable", "uniform", "exactly_once"])
@pytest.mark.parametrize(("reached", "kept"), [((1, 2), True), ((1,), False), ((), False)])
def test_who_never_delivers_is_not_of_the_group(
    name: str, reached: tuple[int, ...], kept: bool
) -> None:
    events: list[Event] = [("send", 0, 1), *(("deliver", n, 1) for n in reached)]
    assert (run(Broadcast(name, (1, 2)), events, rest=True) is not VIOLATED) == kept


PRODUCER = """spec producer
message Item(n: 1..2)
history b: broadcast<1..2>
role Producer {
  var sent: 0..2 = 0
  action go when sent < 2 { sent += 1; b.send(sent); send Item(sent) to Log.1 }
}
role Log { on Item(n) { b.deliver(n) } }
guarantee exactly_once(b)
guarantee reliable(b)
"""


def test_a_producer_need_not_deliver(checked: Callable[..., Report]) -> None:
    assert _violated(checked(PRODUCER)) == set()
    assert _violated(checked(PRODUCER, "lose")) == {"exactly_once_at_rest", "reliable"}


def test_a_property_that_begins_like_a_guarantee_does_not_select_it(tmp_path) -> None:
    path = tmp_path / "producer.dsm"
    path.write_text(PRODUCER + "invariant reliable_log { true }")
    program = program_of(load(path)[0]).select_properties({"reliable_log", "exactly_once_at_rest"})
    assert [one.property for one in program.promises] == ["exactly_once"]
    assert [one.name for one in program.properties] == ["reliable_log"]


def test_a_message_is_sent_once() -> None:
    with pytest.raises(MisuseError, match="sent twice"):
        run(Broadcast("fifo_order", NODES), [("send", 0, 1), ("send", 1, 1)])


# ---------------------------------------------------------------- commitment, sagas


@pytest.mark.parametrize(
    ("events", "broken"),
    [
        ([("vote", 0, True), ("vote", 1, True), ("decide", 0, True), ("decide", 1, True)], ""),
        ([("vote", 0, True), ("decide", 0, True)], "ac2"),
        ([("vote", 0, True), ("vote", 1, False), ("decide", 0, True)], "ac2"),
        ([("vote", 0, True), ("vote", 1, False), ("decide", 0, False)], ""),
        ([("vote", 0, True), ("vote", 1, True), ("decide", 0, False)], "ac3"),
        ([("vote", 0, True), ("vote", 1, True), ("crash", 1, None), ("decide", 0, False)], ""),
        ([("vote", 0, True), ("decide", 0, False)], ""),
        ([("vote", 0, True), ("decide", 0, False), ("vote", 1, True)], "ac3"),
        ([("vote", 0, True), ("decide", 0, False), ("vote", 1, False)], ""),
        ([("vote", 0, False), ("vote", 1, True), ("decide", 0, False), ("decide", 0, True)], "ac4"),
        ([("vote", 0, True), ("vote", 1, True), ("crash", 1, None), ("decide", 0, False),
          ("decide", 1, True)], "ac1"),
    ],
)  # fmt: skip
def test_atomic_commit(events: list[Event], broken: str) -> None:
    parts = [
        p
        for p in ("ac1", "ac2", "ac3", "ac4")
        if run(AtomicCommit((0, 1), (p,)), events) is VIOLATED
    ]
    assert broken in parts or parts == [] == list(broken)
    assert (run(AtomicCommit((0, 1), ()), events) is VIOLATED) == bool(broken)


def test_everyone_decides() -> None:
    part = AtomicCommit((0, 1), ("ac5",))
    assert run(part, [("decide", 0, True)], rest=True) is VIOLATED
    assert run(part, [("decide", 0, True), ("decide", 1, False)], rest=True) is not VIOLATED
    assert run(part, [("decide", 0, True), ("crash", 1, None)], rest=True) is not VIOLATED


@given(st.lists(st.tuples(st.sampled_from(["step", "compensate", "end"]), st.just(0),
                          st.integers(1, 3)), max_size=7))  # fmt: skip
def test_saga(events: list[Event]) -> None:
    """T1 … Tn, or T1 … Tj Cj … C1, as the guarantee and its extra property require together."""
    methods = [f for f, _, _ in events]
    if "step" in dropwhile(lambda f: f != "compensate", methods):
        return  # the guarantee also allows a step that was still under way when the saga failed
    words = ["end" if f == "end" else f"{f}{n}" for f, _, n in events]
    steps = [w for w in words if w.startswith("step")]
    undo = [w.replace("step", "compensate") for w in reversed(steps)]
    whole = words in ([*steps, "end"], [*steps, *undo, "end"])
    observers = (AllOrCompensated(), SagaOnce())
    kept = all(run(observer, events, rest=True) is not VIOLATED for observer in observers)
    if len(set(steps)) < len(steps):
        assert not kept
        return
    if whole or not words:
        assert kept
    if (words.count("end") == 1 and words[-1] == "end") or not words.count("end"):
        done = [w for w in words if w != "end"]
        legal = any(done == [*steps, *undo[:k]] for k in range(len(undo) + 1))
        ends = bool(words) and words[-1] == "end"
        going_back = any(w.startswith("comp") for w in done)
        complete = done in (steps, [*steps, *undo])
        right = legal and (complete if ends else not steps or done == [*steps, *undo])
        assert kept == right, (going_back, legal)


# ---------------------------------------------------------------- transactions

LEVELS = ("serializable", "snapshot_isolation", "read_committed", "repeatable_read", "lost_update",
          "write_skew", "dirty_read", "strict_serializable", "read_atomic", "causal")  # fmt: skip
CALLS = st.lists(
    st.tuples(st.sampled_from([0, 1, 2]), st.sampled_from(["read", "write", "commit", "commit", "abort"]),
              st.sampled_from("xy"), st.integers(0, 4)),
    max_size=14,
)  # fmt: skip


def scheduled(calls: Iterable[tuple[int, str, str, int]]) -> tuple[list[Event], Transactions]:
    """A random schedule of a store without any control: what clients did, and the same as a record."""
    events: list[Event] = []
    done: dict[tuple[int, int], list[Any]] = {}
    meta: dict[tuple[int, int], list[Any]] = {}
    store: dict[str, list[Any]] = {"x": [], "y": []}
    count = {0: 0, 1: 0, 2: 0}
    active: dict[int, tuple[int, int]] = {}
    for time, (client, f, key, pick) in enumerate(calls):
        if client not in active:
            active[client] = (client, count[client])
            count[client] += 1
            done[active[client]], meta[active[client]] = [], [Status.INFO, 3 * time, None]
            events.append(("begin", client, None))
        one = active[client]
        if f in ("commit", "abort"):
            meta[one][0] = Status.OK if f == "commit" else Status.FAIL
            meta[one][2] = 3 * time + 1
            if f == "abort":
                for versions in store.values():
                    versions[:] = [w for w in versions if w[0] != one]
            del active[client]
            events.append((f, client, None))
        elif f == "write":
            write = (one, len(done[one]))
            store[key] = [w for w in store[key] if w[0] != one] + [write]
            done[one].append(Write(key, write, write))
            events.append(("write", client, (key, write)))
        else:
            mine = [w for w in store[key] if w[0] == one]
            seen = mine or store[key]
            version = seen[pick % len(seen)] if seen else None
            done[one].append(Read(key, version, version))
            events.append(("read", client, (key, version)))
    record = tuple(
        Transaction(one, one[0], tuple(done[one]), status, begun, ended)
        for one, (status, begun, ended) in sorted(meta.items())
    )
    versions = tuple((key, tuple(found)) for key, found in sorted(store.items()) if found)
    return events, Transactions(record, versions)


@pytest.mark.parametrize("level", LEVELS)
def test_transactions(level: str) -> None:
    """What is remembered decides as the whole record does."""

    @given(CALLS)
    def agrees(calls: list[tuple[int, str, str, int]]) -> None:
        events, _ = scheduled(calls)
        recorder = TransactionRecorder(None, timed=level.startswith("strict"))
        observer = TransactionObserver(recorder, level)
        memory: ObserverState = observer.initial
        for place, (f, client, value) in enumerate(events):
            memory = observer.step(memory, HistoryEvent("does", (client, 0), None, f, value))
            if f not in ("commit", "abort"):
                continue
            told = list(calls)
            _, record = scheduled(_until(told, place, events))
            verdict = decide(record, level)
            if memory in (VIOLATED, UNDECIDED):
                assert (memory is VIOLATED) == isinstance(verdict, Violated)
                return
            assert not isinstance(verdict, Violated)

    agrees()


def _until(
    calls: list[tuple[int, str, str, int]], place: int, events: list[Event]
) -> list[tuple[int, str, str, int]]:
    """The calls that made the events up to one."""
    begun = sum(f == "begin" for f, _, _ in events[: place + 1])
    return calls[: place + 1 - begun]


@pytest.mark.not_in_ci(but=["read_committed"])
@pytest.mark.parametrize(
    "level", ["serializable", "snapshot_isolation", "parallel_snapshot_isolation",
              "repeatable_read", "read_committed"],
)  # fmt: skip
def test_who_has_not_ended_may_have_committed_or_not(level: str) -> None:
    """A level is kept if it is kept for some choice of the transactions without an end."""

    @settings(max_examples=150)
    @given(CALLS)
    def agrees(calls: list[tuple[int, str, str, int]]) -> None:
        events, record = scheduled(calls)
        recorder, past = TransactionRecorder(None, timed=False), TransactionLog()
        for f, client, value in events:
            past = recorder.step(past, HistoryEvent("does", (client, 0), None, f, value))
        kept = any(in_order(level, *one) for one in _choices(record))
        assert isinstance(decide(recorder.build_history(past).newest, level), Holds) == kept
        assert isinstance(decide(record, level), Holds) == kept

    agrees()


def _choices(record: Transactions) -> Iterator[tuple[Small, dict[object, tuple[int, ...]]]]:
    """The record with each choice of those that committed, and the order of what they installed."""
    open_ = [t for t in record.transactions if t.status is Status.INFO]
    for chosen in chain(*(combinations(open_, n) for n in range(len(open_) + 1))):
        committed = (
            replace(t, status=Status.OK if t in chosen else Status.FAIL) if t in open_ else t
            for t in record.transactions
        )
        small = Small(Transactions(tuple(committed)))
        number = {t.id: n for n, t in enumerate(small.all)}
        order = {
            key: tuple(number[by] for by, _ in versions if by in number)
            for key, versions in record.versions or ()
        }
        yield small, order


BEGUN = """spec begun
var x: 0..2 = 0
history tx: transactions<0..0, 0..2> = 0
role Client[2] {
  start { tx.begin; tx.read(0, x) }
  process { atomic { x := self.index + 1; tx.write(0, x); tx.commit } }
}
no lost_update(tx)
"""


def test_what_was_done_in_the_beginning_is_told(checked: Callable[..., Report]) -> None:
    trace = checked(BEGUN).result("no_lost_update").trace
    assert trace is not None
    assert trace.steps[0].said[:2] == (
        "Client.1: begins a transaction",
        "Client.1: reads key 0 = 0",
    )
    assert trace.reasons[:2] == ("Client.1 begins a transaction", "Client.1 reads key 0 = 0")


def test_an_operation_that_begins_in_the_beginning(checked: Callable[..., Report]) -> None:
    text = """spec asked
history h: register<0..1> = 0
role C {
  start { begin h.write(1) }
  process { end h.write; begin h.read; end h.read -> 0 }
}
guarantee linearizable(h)
"""
    trace = checked(text).result("linearizable").trace
    assert trace is not None
    assert [(b.text, b.begun, b.ended) for b in trace.operations] == [
        ("#0 write 1", 0, 1), ("#1 read → 0", 2, 2),
    ]  # fmt: skip
    assert any("#0 `write 1`" in reason for reason in trace.reasons)


READS = """spec reads
symbols V[2]
history tx: transactions<0..1, V> = V.1
role Tx[2] {
  process {
    atomic { tx.begin; STEP }
    atomic { LAST; tx.commit }
  }
}
"""


@pytest.mark.parametrize(
    ("step", "last", "asked", "told"),
    [
        ("tx.read(self.index, V.1)", "tx.write(1 - self.index, V.2)", "guarantee serializable(tx)",
         "Tx.1 read V.1 from key 0"),
        ("tx.read(0, V.2)", "skip", "guarantee read_committed(tx)",
         "Tx.1 read V.2 from key 0, which no transaction had written."),
        ("tx.write(self.index, V.2)", "tx.read(1 - self.index, V.2)",
         "no circular_information_flow(tx)",
         "Tx.2 read V.2 from key 0, which Tx.1 wrote"),
        ("tx.write(0, V.2)", "tx.read(0, V.1)", "guarantee read_atomic(tx)",
         "Tx.1 read V.1 from key 0 after writing V.2"),
    ],
)  # fmt: skip
def test_reasons_are_in_the_words_of_the_spec(
    checked: Callable[..., Report], step: str, last: str, asked: str, told: str
) -> None:
    report = checked(READS.replace("STEP", step).replace("LAST", last) + asked)
    (trace,) = (r.trace for r in report.results if r.verdict is Verdict.VIOLATED)
    assert trace is not None
    assert any(told in reason for reason in trace.reasons), trace.reasons


def test_operations_are_told_with_the_names_of_the_spec(checked: Callable[..., Report]) -> None:
    text = """spec named
history h: register<0..1> = 0
role C[2] { process { begin h.read; end h.read -> 1 } }
guarantee linearizable(h)
"""
    trace = checked(text).result("linearizable").trace
    assert trace is not None
    assert trace.reasons[0] == "#0 `read → 1` by C.1"


WAITING = """spec waiting
history tx: transactions<0..0, 0..2> = 0
role First {
  process {
    atomic { tx.begin; tx.write(0, 1) }
    never: await false
  }
}
final { true }
role Second {
  process {
    atomic { tx.begin; tx.read(0, 0) }
    atomic { tx.write(0, 2); tx.commit }
  }
}
guarantee serializable(tx)
no read_skew(tx)
"""


@pytest.mark.parametrize("faults", [None, "crash First"])
def test_a_write_that_nobody_saw_need_not_be_committed(
    checked: Callable[..., Report], faults: str | None
) -> None:
    assert _violated(checked(WAITING, faults)) == set()


def test_equal_histories_are_remembered_alike() -> None:
    """Who was faster does not matter where nobody asks for real time."""
    calls = [
        (0, "write", "x", 0),
        (1, "write", "y", 0),
        (0, "commit", "x", 0),
        (1, "commit", "y", 0),
    ]
    other = [calls[1], calls[0], calls[3], calls[2]]
    memories = [
        run(
            TransactionObserver(TransactionRecorder(None, timed=False), "serializable"),
            scheduled(c)[0],
        )
        for c in (calls, other)
    ]
    assert isinstance(memories[0], TransactionLog)
    assert memories[0] == memories[1]


# ---------------------------------------------------------------- in specs


@pytest.mark.parametrize("engine", ["python", "c"])
def test_write_skew(spec: Callable[..., Any], engine: str) -> None:
    (job,) = load(spec(SKEW))
    report = check(job, Options(engine=engine))
    verdicts = {r.name: r.verdict for r in report.results}
    assert verdicts["serializable"] is verdicts["no_write_skew"] is Verdict.VIOLATED
    assert verdicts["snapshot_isolation"] is verdicts["no_lost_update"] is Verdict.HOLDS
    trace = report.result("serializable").trace
    assert trace is not None
    assert any("a contradiction" in reason for reason in trace.reasons)


SCAN = """spec scan
const FIRST: 0..1 = 0
history tx: transactions<0..1, 0..3> = FIRST
var store: map<0..1, 0..3> = [0: FIRST, 1: FIRST]
role Tx[2] {
  process {
    atomic { tx.begin; for k in 0..1 { tx.read_where(k, store[k], 1..1) } }
    atomic {
      tx.write(self.index, 1 - FIRST)
      store[self.index] := 1 - FIRST
      tx.commit
    }
  }
}
guarantee serializable(tx)
guarantee snapshot_isolation(tx)
guarantee repeatable_read(tx)
no phantom(tx)
no g2_item(tx)
"""


@pytest.mark.parametrize("engine", ["python", "c"])
def test_a_phantom_comes(spec: Callable[..., Any], engine: str) -> None:
    """Both find nothing, and each puts something there: no item was read."""
    (job,) = load(spec(SCAN))
    report = check(job, Options(engine=engine))
    assert _violated(report) == {"serializable", "no_phantom"}
    trace = report.result("no_phantom").trace
    assert trace is not None
    assert any("earlier predicate read" in reason for reason in trace.reasons)


def test_a_phantom_goes(spec: Callable[..., Any]) -> None:
    """Both find what was there first, and each takes one of them away: that it has read, too."""
    (job,) = load(spec(SCAN.replace("FIRST: 0..1 = 0", "FIRST: 0..1 = 1")))
    report = check(job)
    assert _violated(report) == {"serializable", "no_phantom", "repeatable_read", "no_g2_item"}


def test_what_does_not_change_a_match_is_no_phantom(spec: Callable[..., Any]) -> None:
    """A value that no predicate asks for takes the place of another one."""
    (job,) = load(spec(SCAN.replace("1 - FIRST", "self.index + 2")))
    assert _violated(check(job)) == set()


def _violated(report: Report) -> set[str]:
    return {r.name for r in report.results if r.verdict is Verdict.VIOLATED}


def test_reply_inside_a_handler(checked: Callable[..., Report]) -> None:
    text = """spec replies
symbols M[2]
message Hello(m: M)
history b: broadcast<M>
role P[3] {
  var said: bool = false
  action go when self.index == 0 and not said { said := true; b.send(M.1); broadcast Hello(M.1) to P }
  on Hello(m) from s {
    b.deliver(m)
    if self.index == 1 and m == M.1 { b.send(M.2); broadcast Hello(M.2) to P }
  }
}
guarantee causal_order(b)
guarantee fifo_order(b)
guarantee reliable(b)
guarantee exactly_once(b)
"""
    report = checked(text)
    names = [r.name for r in report.results]
    assert names == [
        "causal_order",
        "fifo_order",
        "reliable",
        "exactly_once",
        "exactly_once_at_rest",
    ]
    violated = {r.name for r in report.results if r.verdict is Verdict.VIOLATED}
    assert violated == {"causal_order"}
    trace = report.result("causal_order").trace
    assert trace is not None
    assert "delivered M.2 before M.1" in trace.reasons[-1]
    lossy = checked(text, "lose at most 1")
    violated = {r.name for r in lossy.results if r.verdict is Verdict.VIOLATED}
    assert violated == {"causal_order", "reliable", "exactly_once_at_rest"}


REGISTERS = """spec registers
symbols V[2]
record Cell { value: option<V>, version: 0..2 }
history kv: kv<(V, 0..1), Cell>
history c: cas_register<0..3> = 1
role P[2] {
  var n: 0..2 = 0
  action put(v in V) when n == 0 { n := 1; begin kv.put((v, 1), Cell(some(v), n)) }
  action done when n == 1 { n := 2; end kv.put; begin c.cas(1, 3) }
  action asks(ok in bool) when n == 2 { n := 0; end c.cas -> ok; begin kv.get((V.1, 1)); unknown kv.get }
}
guarantee linearizable(kv)
guarantee linearizable(c)
"""
AGREEING = [SKEW, SCAN, REGISTERS, REGISTERS + "faults { crash P at most 1 }"]


@pytest.mark.parametrize("text", AGREEING)
def test_back_ends_and_oracle_agree(text: str) -> None:
    """Whatever a history tells of: pairs, records, options, truth values."""
    system = system_of(text)
    assert_agree(system)
    assert_c_agrees(system)
    assert all(o.occasions for o in system.observers)


def test_one_message_twice_is_in_one_order() -> None:
    system = system_of("""
spec twice
symbols M[1]
message Hello(m: M)
history b: broadcast<M>
role P[2] {
  var said: bool = false
  action go when self.index == 0 and not said { said := true; b.send(M.1); broadcast Hello(M.1) to P }
  on Hello(m) { b.deliver(m) }
}
faults { duplicate at most 1 }
guarantee total_order(b)
guarantee no_duplication(b)
""")
    found = assert_c_agrees(system)
    assert {system.properties[n].name for n in found.decided} == {"no_duplication"}


ASKED = """spec first
history {history}
role C {{ process {{ {code} }} }}
guarantee {guarantee}(h)
"""
READ, GET = "begin h.read; end h.read -> {}", "begin h.get(1); end h.get -> {}"


@pytest.mark.parametrize(
    ("history", "code", "guarantee", "verdict"),
    [
        ("h: register<0..2>", READ.format("0"), "linearizable", Verdict.HOLDS),
        ("h: register<0..2>", READ.format("1"), "linearizable", Verdict.VIOLATED),
        ("h: register<0..2>", READ.format("none"), "linearizable", Verdict.HOLDS),
        ("h: register<0..2> = none", READ.format("0"), "linearizable", Verdict.VIOLATED),
        ("h: kv<0..1, bool>", GET.format("false"), "pram", Verdict.HOLDS),
        ("h: kv<0..1, bool> = true", GET.format("true"), "pram", Verdict.HOLDS),
        ("h: transactions<0..1, 0..2>", "h.begin; h.read(1, 0); h.commit", "serializable",
         Verdict.HOLDS),
        ("h: transactions<0..1, 0..2>", "h.begin; h.read(1, 1); h.commit", "serializable",
         Verdict.VIOLATED),
    ],
)  # fmt: skip
def test_what_an_object_holds_first(
    checked: Callable[..., Report], history: str, code: str, guarantee: str, verdict: Verdict
) -> None:
    """Where nobody says it, and nothing is ever none, it is what a variable of the type holds."""
    report = checked(ASKED.format(history=history, code=code, guarantee=guarantee))
    assert report.result(guarantee).verdict is verdict


NAMED_SAGA = """enum Step {{ pay, ship }}
history h: saga<{of}>
role Shop {{ on start {{ h.begin; h.step(pay); h.step(ship); {undo}; h.end }} }}
guarantee all_or_compensated(h)
"""


@pytest.mark.parametrize(
    ("undo", "word"),
    [
        ("h.compensate(ship); h.compensate(pay)", "holds"),
        ("h.compensate(pay); h.compensate(ship)", "violated"),
    ],
)
def test_saga_steps_can_be_named(checked, undo, word) -> None:
    result = checked(NAMED_SAGA.format(of="Step", undo=undo)).result("all_or_compensated")
    assert result.word == word
    assert word == "holds" or "step pay was compensated while" in result.trace.diagnosis.sentence


def test_saga_steps_are_numbers_or_enum_members(checked) -> None:
    with pytest.raises(Mistakes, match="the steps of a saga"):
        checked(NAMED_SAGA.format(of="bool", undo="skip"))
