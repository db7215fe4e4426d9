"""Observers of atomic commitment (AC1 to AC5: Bernstein, Hadzilacos and Goodman, 1987, 7.3) and of sagas
(Garcia-Molina and Salem, 1987).
"""

from __future__ import annotations

from collections.abc import Iterable

from dsmc.base.frozen import Frozen, replace
from dsmc.histories import words
from dsmc.histories.model import Value
from dsmc.histories.naming import Breach, list_sentences
from dsmc.histories.observing.observers import BROKEN, Happening, Memory


class Ballot(Frozen):
    """Who voted what, who decided what, who crashed, and who of those has recovered."""

    votes: frozenset[tuple[Value, Value]] = frozenset()
    decisions: frozenset[tuple[Value, Value]] = frozenset()
    crashed: frozenset[Value] = frozenset()
    recovered: frozenset[Value] = frozenset()

    def voted_yes(self, node: Value) -> bool:
        """Did the node vote yes, and never no?"""
        return (node, True) in self.votes and (node, False) not in self.votes


class AtomicCommit:
    """The guarantees of atomic commitment of the `members`: the parts that are named; else the first four.

    AC1: no two processes decide differently. AC2: commit only if all voted yes. AC3: abort only if one
    voted no, or crashed. AC4: nobody decides twice. AC5: when nothing is left to do, everyone who did
    not crash has decided.
    """

    def __init__(self, members: Iterable[Value], parts: tuple[str, ...]) -> None:
        self._members = tuple(members)
        self._parts = parts or ("ac1", "ac2", "ac3", "ac4")
        self.initial: Memory = Ballot()
        self.why = ""

    def after(self, memory: Memory, what: Happening) -> Memory:
        """See `Observer`."""
        assert isinstance(memory, Ballot)
        node = what.client[0]
        if what.kind == "rest":
            return BROKEN if self.find_omission(memory) else memory
        if what.kind == "crash":
            return replace(
                memory, crashed=memory.crashed | {node}, recovered=memory.recovered - {node}
            )
        if what.kind == "recovered":
            return replace(memory, recovered=memory.recovered | {node})
        if self.find_breach(memory, what):
            return BROKEN
        if what.f == "vote":
            return replace(memory, votes=memory.votes | {(node, what.value)})
        return replace(memory, decisions=memory.decisions | {(node, what.value)})

    def broken(self, memory: Memory, what: Happening) -> tuple[str, ...]:
        """See `Observer`."""
        return list_sentences(self.find_breach(memory, what))

    def find_breach(self, memory: Memory, what: Happening) -> Breach | None:
        """Which part a vote or a decision violates, and how."""
        assert isinstance(memory, Ballot)
        if what.f == "vote":
            return self._late(memory, what) if "ac3" in self._parts else None
        found = (_CHECKS[part](self, memory, what) for part in self._parts if part in _CHECKS)
        return next(filter(None, found), None)

    def _differs(self, memory: Ballot, what: Happening) -> Breach | None:
        others = [n for n, value in memory.decisions if value != what.value and n != what.client[0]]
        if not others:
            return None
        other = (min(others, key=repr), "decide", not what.value)
        clause = f"{_decided(*other)}, but {_decided(*_cite(what))} (AC1)"
        return Breach("split decision", clause, (other, _cite(what)))

    def _without_votes(self, memory: Ballot, what: Happening) -> Breach | None:
        missing = [m for m in self._members if not memory.voted_yes(m)]
        if what.value is not True or not missing:
            return None
        node = next((m for m in missing if (m, False) in memory.votes), missing[0])
        refused = (node, False) in memory.votes
        how = f"{words.value(node)} had {'voted no' if refused else 'not voted'}"
        return Breach(
            "commit without unanimity",
            f"{_decided(*_cite(what))}, although {how} (AC2)",
            ((node, "vote", False), _cite(what)),
            None if refused else (node, "has not voted"),
        )

    def _for_no_reason(self, memory: Ballot, what: Happening) -> Breach | None:
        refused = any(value is False for _, value in memory.votes) or memory.crashed
        voted = {n for n, _ in memory.votes}
        if what.value is not False or refused or not voted.issuperset(self._members):
            return None
        return _report_needless_abort(what.client[0])

    def _late(self, memory: Ballot, what: Happening) -> Breach | None:
        """Somebody has aborted, and with this vote there is no reason why."""
        aborted = [n for n, value in memory.decisions if value is False]
        after = replace(memory, votes=memory.votes | {(what.client[0], what.value)})
        all_yes = all(map(after.voted_yes, self._members))
        if not aborted or not all_yes or memory.crashed:
            return None
        return _report_needless_abort(min(aborted, key=repr))

    def _again(self, memory: Ballot, what: Happening) -> Breach | None:
        node = what.client[0]
        before = dict(memory.decisions).get(node)
        if before is None or before == what.value:
            return None
        clause = (
            f"{_decided(*_cite(what))} after it had {'committed' if before else 'aborted'} (AC4)"
        )
        return Breach("reversed decision", clause, ((node, "decide", before), _cite(what)))

    def unfinished(self, memory: Memory) -> tuple[str, ...]:
        """See `Observer`."""
        return list_sentences(self.find_omission(memory))

    def find_omission(self, memory: Memory) -> Breach | None:
        """The decision that is missing in a quiescent state."""
        assert isinstance(memory, Ballot)
        if "ac5" not in self._parts:
            return None
        decided = {n for n, _ in memory.decisions}
        excused = memory.crashed - memory.recovered
        node = next((m for m in self._members if m not in excused | decided), None)
        if node is None:
            return None
        voted = "voted yes but " * memory.voted_yes(node)
        clause = f"{words.value(node)} {voted}never decides (AC5)"
        cited = ((node, "vote", True),)
        return Breach("blocked participant", clause, cited, (node, "never decides"))


_CHECKS = {
    "ac1": AtomicCommit._differs, "ac2": AtomicCommit._without_votes,
    "ac3": AtomicCommit._for_no_reason, "ac4": AtomicCommit._again,
}  # fmt: skip


def _cite(what: Happening) -> tuple[Value, str, Value]:
    return what.client[0], what.f, what.value


def _decided(node: Value, _: str, commit: Value) -> str:
    return f"{words.value(node)} {'committed' if commit else 'aborted'}"


def _report_needless_abort(node: Value) -> Breach:
    clause = f"{words.value(node)} aborted, although all voted yes and no node crashed (AC3)"
    return Breach("needless abort", clause, ((None, "vote", True), (node, "decide", False)))


# ---------------------------------------------------------------- sagas


class Course(Frozen):
    """What a saga has done: the steps that are in effect, whether it goes back, whether it has ended."""

    of: Value
    done: tuple[Value, ...] = ()
    going_back: bool = False
    ended: bool = False


AFTER_SUCCESS = "compensation after success"


class AllOrCompensated:
    """Each saga (one of a client) ends with all its steps, or with each compensated, the last one first.

    A complete saga has all the `required` steps. Its success is final.
    """

    def __init__(self, required: Iterable[Value] = ()) -> None:
        self._required = tuple(required)
        self.initial: Memory = frozenset[Course]()
        self.why = ""

    def after(self, memory: Memory, what: Happening) -> Memory:
        """See `Observer`."""
        assert isinstance(memory, frozenset)
        if what.kind == "crash":
            return memory
        if what.kind == "rest":
            return BROKEN if self.find_omission(memory) else memory
        if self.find_breach(memory, what):
            return BROKEN
        return self._record(memory, what)

    def _record(self, memory: frozenset[Memory], what: Happening) -> Memory:
        was = _course(memory, what)
        match what.f:
            case "step":
                now = replace(was, done=(*was.done, what.value))
            case "compensate":
                now = replace(was, done=was.done[:-1], going_back=True)
            case _:
                now = replace(was, ended=True)
        return (memory - {was}) | {now}

    def broken(self, memory: Memory, what: Happening) -> tuple[str, ...]:
        """See `Observer`."""
        return list_sentences(self.find_breach(memory, what))

    def find_breach(self, memory: Memory, what: Happening) -> Breach | None:
        """What is wrong with an event of a saga."""
        was = _course(memory, what)
        node, step = _name_runner(was), f"step {words.value(what.value)}"
        pending = tuple((was.of, "step", one) for one in was.done)
        match what.f:
            case "step" if was.going_back or was.ended:
                name = "step during compensation" if was.going_back else "step after the end"
                since = "begun to compensate" if was.going_back else "ended the saga"
                clause = f"{node} performed {step} after it had {since}"
                return Breach(name, clause, (_cite(what),))
            case "compensate" if what.value not in was.done:
                clause = f"{node} compensated {step}, which was not in effect"
                return Breach("spurious compensation", clause, (_cite(what),))
            case "compensate" if was.ended:
                clause = f"{node} compensated {step} after its saga had ended in success"
                return Breach(AFTER_SUCCESS, clause, ((was.of, "end", None), _cite(what)))
            case "compensate" if was.done[-1] != what.value:
                clause = f"{node} compensated {step} before the later {name_steps(was.done[-1:])}"
                return Breach("out-of-order compensation", clause, (pending[-1], _cite(what)))
            case "end" if was.going_back and was.done:
                clause = f"{node} ended a failed saga without compensating {name_steps(was.done)}"
                return Breach("missing compensation", clause, (*pending, _cite(what)))
            case "end" if was.done and (missing := self._list_missing(was.done)):
                clause = (
                    f"{node} ended its saga without {name_steps(missing)}, but with"
                    f" {name_steps(was.done)} still in effect"
                )
                return Breach("missing compensation", clause, (*pending, _cite(what)))
            case _:
                return None

    def _list_missing(self, done: tuple[Value, ...]) -> tuple[Value, ...]:
        return tuple(step for step in self._required if step not in done)

    def unfinished(self, memory: Memory) -> tuple[str, ...]:
        """See `Observer`."""
        return list_sentences(self.find_omission(memory))

    def find_omission(self, memory: Memory) -> Breach | None:
        """The saga that has begun but not ended in a quiescent state."""
        assert isinstance(memory, frozenset)
        for one in sorted(memory, key=repr):
            if one.done and not one.ended:
                steps = name_steps(one.done)
                return Breach(
                    "missing compensation",
                    f"{_name_runner(one)} neither completes its saga nor compensates {steps}",
                    tuple((one.of, "step", step) for step in one.done),
                    (one.of, "never compensates"),
                )
        return None


def _name_runner(course: Course) -> str:
    return course.of if isinstance(course.of, str) else "the system"


def name_steps(steps: tuple[Value, ...]) -> str:
    """Return `step 1`, or `steps 1 and 2`."""
    return f"step{'s' * (len(steps) > 1)} {words.join([words.value(step) for step in steps])}"


def _course(memory: Memory, what: Happening) -> Course:
    assert isinstance(memory, frozenset)
    return next((c for c in memory if c.of == what.client[0]), Course(what.client[0]))
