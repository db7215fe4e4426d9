"""Observers of histories: what they remember decides as the deciders of recorded histories do."""

from __future__ import annotations

import pytest
from hypothesis import given
from hypothesis import strategies as st

from dsmc.histories.budget import Budget
from dsmc.histories.check import GUARANTEES, Guarantee
from dsmc.histories.linearization.choices import decide
from dsmc.histories.linearization.linearizable import linearizable
from dsmc.histories.model import Operation, Operations
from dsmc.histories.objects import SPECIFICATIONS, register
from dsmc.histories.observing.linearizability import Linearizable
from dsmc.histories.observing.observers import (
    UNDECIDED,
    VIOLATED,
    HistoryEvent,
    MisuseError,
    Observer,
)
from dsmc.histories.observing.recorded import SessionObserver
from dsmc.histories.verdict import Holds, Undecided, Violated
from tests.support import histories
from tests.support.observers import happenings, remembered


@pytest.mark.parametrize("lost", ["unknown", "crash"])
@pytest.mark.parametrize("name", [n for n in SPECIFICATIONS if n != "multi_register"])
def test_linearizable(name: str, lost: str) -> None:
    spec = SPECIFICATIONS[name]()

    @given(histories.of(name, 7, objects=("x", "y")))
    def agree(operations: tuple[Operation, ...]) -> None:
        memory = remembered(Linearizable(spec), happenings(operations, lost))
        verdict = linearizable(Operations(operations), spec, Budget())
        assert isinstance(verdict, Violated) == (memory is VIOLATED)

    agree()


def test_all_small_histories() -> None:
    spec, kept, broken = register(0), 0, 0
    for operations in histories.all_of_register(2):
        memory = remembered(Linearizable(spec), happenings(operations))
        verdict = linearizable(Operations(operations), spec, Budget())
        assert isinstance(verdict, Violated) == (memory is VIOLATED)
        kept, broken = kept + (memory is not VIOLATED), broken + (memory is VIOLATED)
    assert kept
    assert broken


def test_it_forgets() -> None:
    """Of what has ended, only the state that it left is remembered."""
    one, other = (
        remembered(
            Linearizable(register(0)),
            happenings(histories.history(*rows).operations),
        )
        for rows in (
            [(0, "write", 1, None, 0, 1), (1, "read", None, 1, 2, 3)],
            [(1, "write", 2, None, 0, 1), (1, "write", 1, None, 2, 3)],
        )
    )
    assert one == other


OTHERS = [g for g in GUARANTEES if g.name not in ("linearizable", "convergent")]


@pytest.mark.parametrize("one", OTHERS, ids=lambda g: g.name)
def test_others(one: Guarantee) -> None:
    """The history is judged as one that knows no real time; whoever was faster, it is the same."""
    spec = register(0)

    @given(histories.of("register", 5, sessions=2))
    def agree(operations: tuple[Operation, ...]) -> None:
        observer = SessionObserver(lambda history: decide(one, history, spec, Budget()))
        memory = remembered(observer, happenings(operations))
        verdict = decide(one, Operations(operations), spec, Budget())
        if isinstance(verdict, Violated):
            assert memory in (VIOLATED, UNDECIDED)
        if isinstance(verdict, Holds):
            assert memory is not VIOLATED
        if memory is UNDECIDED:
            assert observer.undecided_reason
        if one.name not in ("monotonic_writes", "writes_follow_reads"):
            trimming = SessionObserver(
                lambda history: decide(one, history, spec, Budget()), trims=True
            )
            assert remembered(trimming, happenings(operations)) == memory

    agree()


# ---------------------------------------------------------------- choices of what was seen


@pytest.mark.parametrize("one", OTHERS, ids=lambda g: g.name)
def test_all_choices_of_different_values_are_one(one: Guarantee) -> None:
    """Where no two writes are alike, nothing is chosen."""

    @given(histories.unique(6))
    def agree(operations: tuple[Operation, ...]) -> None:
        history, spec = Operations(operations), register(None)
        assert decide(one, history, spec, Budget()) == one.decide(history, spec, Budget())

    agree()


@pytest.mark.parametrize("one", OTHERS, ids=lambda g: g.name)
def test_sequential_histories_keep_them(one: Guarantee) -> None:
    """What happened one after the other on one register keeps every guarantee, alike or not."""

    @given(
        st.lists(
            st.tuples(st.integers(0, 1), st.sampled_from(["w", "r"]), st.integers(0, 1)), max_size=7
        )
    )
    def keeps(rows: list[tuple[int, str, int]]) -> None:
        state, told = 0, []
        for place, (session, f, value) in enumerate(rows):
            state = value if f == "w" else state
            call = ("write", value, None) if f == "w" else ("read", None, state)
            told.append((session, *call, 2 * place, 2 * place + 1))
        verdict = decide(one, histories.history(*told), register(0), Budget())
        assert not isinstance(verdict, Violated)
        if one.name in ("sequential", "causal", "pram", "read_your_writes"):
            assert not isinstance(verdict, Undecided)

    keeps()


# ---------------------------------------------------------------- what clients cannot do


@pytest.mark.parametrize(
    "observer", [Linearizable(register()), SessionObserver(lambda _: Holds())], ids=["one", "other"]
)
def test_misuse(observer: Observer) -> None:
    begin = HistoryEvent("begin", (0, 0), None, "read")
    with pytest.raises(MisuseError, match="before its `read` has ended"):
        remembered(observer, [begin, begin])
    with pytest.raises(MisuseError, match="has not begun"):
        remembered(observer, [HistoryEvent("end", (0, 0), None, "read", 1)])
    with pytest.raises(MisuseError, match="has not begun"):
        remembered(observer, [begin, HistoryEvent("end", (0, 0), None, "write", 1)])
    crash = HistoryEvent("crash", (0, 0))
    after = [begin, crash, begin, HistoryEvent("end", (0, 0), None, "read", None)]
    assert remembered(observer, after) is not VIOLATED


@pytest.mark.parametrize("guarantee", ["read_your_writes", "sequential", "causal"])
@pytest.mark.parametrize(("guard", "verdict"), [("fresh", "holds"), ("true", "violated")])
def test_client_that_restarts_between_operations_is_new(checked, guarantee, guard, verdict):
    text = f"""history h: register<0..1> = 0
role A {{
  var fresh: bool = true
  stable left: 0..2 = 2
  action put when left == 2 {{ begin h.write(1); end h.write; left := 1; fresh := false }}
  action get when left == 1 and {guard} {{ begin h.read; end h.read -> 0; left := 0 }}
}}
faults {{ restart A at most 1 between steps }}
guarantee {guarantee}(h) excuses {guarantee}_recovered"""
    assert [result.word for result in checked(text).results] == [verdict]


def test_explanation_names_the_session_after_a_restart(checked):
    text = """history h: register<0..1> = 0
role A {
  on start { begin h.read; end h.read -> 0 }
  on restart { begin h.write(1); end h.write; begin h.read; end h.read -> 0 }
  stable ready: bool
  timeout settle { ready := true }
}
faults { restart A at most 1 between steps when ready }
guarantee read_your_writes(h)"""
    assert "A (after restart 1)" in checked(text).results[0].trace.diagnosis.sentence
