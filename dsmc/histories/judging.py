"""A recorded history, judged as what is asked of it: as operations on an object, or as transactions."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import suppress
from functools import partial
from math import inf
from pathlib import Path
from typing import NoReturn

from dsmc.base.caching import cached_property
from dsmc.base.frozen import replace
from dsmc.base.limits import enforce
from dsmc.histories import check
from dsmc.histories.budget import LIMITS, Budget, run_limited
from dsmc.histories.declarations.transactions import ANY_READ
from dsmc.histories.events.findings import EventFinding
from dsmc.histories.events.judging import RecordedEvents, make_assumptions
from dsmc.histories.events.model import METHODS, Assumptions, Events
from dsmc.histories.findings import Finding, Weaker
from dsmc.histories.fitting import normalise, parse_initial, specification
from dsmc.histories.formats.log_clocks import LinesDecide
from dsmc.histories.formats.mistakes import refuse, refuse_all
from dsmc.histories.formats.numbers import number
from dsmc.histories.formats.reading import (
    Calls,
    Origin,
    Record,
    as_operations,
    as_transactions,
    has_transactions,
    read_record,
)
from dsmc.histories.formats.registers import apply_initial, has_lists
from dsmc.histories.formats.skipped import Skipped
from dsmc.histories.guarantees import ALL, KNOWN, Kind, Known, named
from dsmc.histories.isolation import anomalies, levels
from dsmc.histories.isolation.deciders import LARGE
from dsmc.histories.isolation.facts import Facts
from dsmc.histories.isolation.reading import read_history
from dsmc.histories.model import Operations, Status, Transactions
from dsmc.histories.naming.recorded import explain_operations, explain_transactions
from dsmc.histories.objects import Specification
from dsmc.histories.recording_hints import (
    advise_on_operations,
    advise_on_transactions,
    suggest_for_operations,
    suggest_for_transactions,
)
from dsmc.histories.vacuity import explain_vacuity, observe_operations, observe_transactions
from dsmc.histories.verdict import Holds, Undecided, Verdict, Violated

_OPTIONS = _OBJECT, _INITIAL, _KEYED = "--object", "--initial", "--keyed"
#: Elle's and Maelstrom's workload names: as --object, they select transactions.
_TRANSACTIONAL = re.compile(r"(elle_|txn_)?(list_append|rw_register)")
#: Elle uses these names for the levels without session order.
_WITHOUT_SESSIONS = {"serializable": "pl_3", "snapshot_isolation": "generalized_snapshot_isolation"}
_HINT_SECONDS = 5.0
#: The time for finding the other keys that fail.
_KEYS_SECONDS = 20.0
_ONLY_FOR_EVENTS = "the history has no events of sagas, commits or broadcasts"
_NOTHING_SUCCEEDED = Undecided("no operation succeeded")


def decide(
    history: Transactions | Events,
    level: str,
    budget: float | None = 60.0,
    *,
    steps: Sequence[str | int] = (),
    nodes: Sequence[str | int] = (),
    skew: float = 0.0,
    complete: bool = False,
    partial: bool = False,
    excuses: Sequence[str] = (),
) -> Verdict:
    """Check a guarantee of transactions or of events, as `dsmc history check` does.

    `budget` and `skew` are in seconds, and the keywords are the command's options for events. If a
    stricter reading does not hold, its verdict is returned. Raises `Mistakes` if the name is unknown, or
    if the verdict depends on which of a file's conflicting event orders is right.
    """
    assumptions = make_assumptions(
        steps=steps, nodes=nodes, skew=skew, complete=complete, partial=partial, excuses=excuses
    )
    if isinstance(history, Events) and level != ALL:
        recorded = RecordedEvents(history, assumptions)
        return _choose_verdict(list(recorded.judge(recorded.select([level]), budget)))

    named(level)  # rejects `all` too, which has no single verdict
    assert isinstance(history, Transactions)
    _refuse_vain(_ONLY_FOR_EVENTS, assumptions.list_options())
    if not history.transactions:
        return _NOTHING_SUCCEEDED
    origin = history.origin
    path, record = (
        (origin.path, origin.calls) if isinstance(origin, Origin) else (Path("history"), history)
    )
    if isinstance(record, Calls) and record.lines_decide is LinesDecide.EVERYTHING:
        # A bare verdict has no note that could say that the timestamps show a violation.
        record = replace(record, lines_decide=LinesDecide.VIOLATIONS)
    # The workload's name makes `causal` mean the isolation level.
    (finding,) = Recorded(path, object="rw_register", record=record).judged(level, budget)
    return finding.verdict


def _choose_verdict(findings: Sequence[EventFinding]) -> Verdict:
    """Return the worst verdict among a guarantee and its readings."""
    for finding in findings:
        if isinstance(finding.verdict, Violated):
            note = f"It violates {finding.guarantee}, an extra property of {finding.reading_of}."
            return _add_sentences(finding.verdict, [note] if finding.reading_of else [])
    undecided = (finding.verdict for finding in findings if isinstance(finding.verdict, Undecided))
    return next(undecided, Holds())


def _add_sentences(verdict: Violated, sentences: Iterable[str]) -> Violated:
    return replace(verdict, sentences=(*verdict.sentences, *sentences))


def _refuse_vain(message: str, options: Sequence[str]) -> None:
    if options:
        refuse_all(message, f"remove {', '.join(options)}")


class Recorded:
    """A file, and what is said of it. With an object its history is one of operations."""

    def __init__(
        self, path: Path, form: str | None = None, object: str | None = None,
        initial: str | None = None, *, keyed: bool = False, record: Record | None = None,
    ) -> None:  # fmt: skip
        self._path = path
        self.skipped = Skipped()
        self._record = record or read_record(path, form, self.skipped.add, raw=initial is not None)
        model = normalise(object or "")
        self._is_transactional = _TRANSACTIONAL.fullmatch(model) is not None
        self._object = None if self._is_transactional else object
        self._initial = initial
        self._keyed = keyed or model == "lin_kv"
        self.notes: tuple[str, ...] = self._record.notes if isinstance(self._record, Calls) else ()
        others = self._record.alternatives if isinstance(self._record, Calls) else ()
        self._alternatives = {
            other.order: Recorded(path, form, object, initial, keyed=keyed, record=other)
            for other in others
        }

    def prepare_events(self, assumptions: Assumptions) -> RecordedEvents | None:
        """Return the judge of the file's events, if it has events. Raises `Mistakes`."""
        record = self._record
        wanted = normalise(self._object or "")
        if not isinstance(record, Events):
            options = assumptions.list_options()
            if any(wanted == subject.value for subject in METHODS):
                options.append(_OBJECT)
            _refuse_vain(_ONLY_FOR_EVENTS, options)
            return None

        options = self._given(_INITIAL, _KEYED)
        if self._is_transactional or wanted not in ("", record.subject.value):
            options.append(_OBJECT)
        _refuse_vain(f"`{self._path}` records the events of a {record.subject.value}", options)
        return RecordedEvents(record, assumptions)

    @cached_property
    def has_transactions(self) -> bool:
        """Are transactions recorded, if nothing that is asked says otherwise?"""
        if self._is_transactional:
            return True
        if self._given(_OBJECT, _KEYED) or not has_transactions(self._record):
            return False
        return not self.is_multi_register

    @cached_property
    def is_multi_register(self) -> bool:
        """Whether `--initial` alone makes Elle's transactions on registers the operations of one object."""
        if self._given(*_OPTIONS) != [_INITIAL] or self._is_transactional:
            return False
        record = self._record
        return (
            isinstance(record, Calls)
            and has_transactions(record)
            and not has_lists(as_transactions(self._path, record))
        )

    @cached_property
    def operations(self) -> Operations:
        """What is recorded, as operations. Raises `Mistakes`."""
        return as_operations(self._path, self._record, keyed=self._keyed, skip=self.skipped.add)

    @cached_property
    def transactions(self) -> Transactions:
        """What is recorded, as transactions. Raises `Mistakes`."""
        history = as_transactions(self._path, self._record)
        if self._initial is None:
            return history
        value = parse_initial(self._initial)  # it must be valid EDN for every format
        if isinstance(self._record, Transactions):
            # The formats of other checkers have only numbers and plain words.
            value = number(self._initial)
        return apply_initial(history, value)

    @cached_property
    def _facts(self) -> Facts:
        return read_history(self.transactions)

    @cached_property
    def _spec(self) -> Specification:
        initial = self._initial
        if initial is None and has_transactions(self._record):
            initial = "nil"  # Elle's registers start empty, unlike Knossos's
        return specification(self.operations, self._object, initial)

    def _given(self, *options: str) -> list[str]:
        """Those of some options that were given."""
        values = (self._object, self._initial, self._keyed or None)
        given = dict(zip(_OPTIONS, values, strict=True))
        return [option for option in options if given[option] is not None]

    def expect(self, words: Sequence[str]) -> None:
        """Raises `Mistakes` if a word is unknown, or an option was given that would change nothing."""
        for word in words:
            self._expect(word, has_bank=check.BANK in map(normalise, words))

    def _expect(self, word: str, *, has_bank: bool) -> None:
        if self.are_asked(word):
            _refuse_vain(
                f"`{word}` applies to transactions, not to objects", self._given(_OBJECT, _KEYED)
            )
        elif word != ALL and named(word)[0].kind is Kind.WORKLOAD:
            if has_bank:
                _refuse_vain(f"the workload `{word}` takes no object type", self._given(_OBJECT))
                return
            _refuse_vain(
                f"the workload `{word}` takes no object type or initial value",
                self._given(_OBJECT, _INITIAL),
            )
        elif isinstance(self._record, Operations):
            _refuse_vain(
                f'`{self._path}` identifies objects with the "object" key', self._given(_KEYED)
            )

    def are_asked(self, word: str) -> bool:
        """Does a word ask for transactions? Raises `Mistakes`."""
        if word == ALL:
            return self.has_transactions
        kinds = {one.of_transactions for one in named(word)}
        return self.has_transactions if len(kinds) > 1 else True in kinds

    def judged(self, word: str, seconds: float | None) -> Iterator[Finding]:
        """The verdict on what a word means; on all guarantees each as soon as it is known."""
        others = {
            order: {one.guarantee: one for one in other.judged(word, seconds)}
            for order, other in self._alternatives.items()
        }
        has_success = self.has_success(word)
        for finding in self._check(word, seconds):
            if not has_success:
                finding = Finding(finding.guarantee, _NOTHING_SUCCEEDED)
            elif isinstance(finding.verdict, Holds) and (
                why := self._explain_vacuity(finding, word)
            ):
                finding = Finding(finding.guarantee, Undecided(why))
            for order, findings in others.items():
                finding = self._reconcile(finding, findings[finding.guarantee], order)
            yield self._explain(finding, word, seconds)

    def _explain(self, finding: Finding, word: str, seconds: float | None) -> Finding:
        name, verdict = finding.guarantee, finding.verdict
        if finding.by or not isinstance(verdict, Violated):
            return finding
        if self.are_asked(word):
            verdict = explain_transactions(self.transactions, verdict)
            if isinstance(self._record, Calls):  # the formats of other checkers have no `info`
                verdict = _add_sentences(
                    verdict, advise_on_transactions(self.transactions, verdict)
                )
            suggest = partial(suggest_for_transactions, self.transactions)
            return Finding(name, self._add_initial_hint(verdict, suggest))
        spec = self._spec if isinstance(check.named(name), check.Guarantee) else None
        budget = Budget(min(_KEYS_SECONDS, (seconds or inf) / 3))
        verdict = explain_operations(self.operations, name, spec, verdict, budget, self._initial)
        verdict = _add_sentences(verdict, advise_on_operations(self.operations, verdict))
        if spec is not None:
            suggest = partial(suggest_for_operations, self.operations, spec)
            verdict = self._add_initial_hint(verdict, suggest)
        return Finding(name, verdict)

    def _add_initial_hint(
        self, verdict: Violated, suggest: Callable[[], Sequence[str]]
    ) -> Violated:
        if self._initial is None:
            with suppress(*LIMITS):  # a hint must not cost the verdict
                return _add_sentences(verdict, suggest())
        return verdict

    def _explain_vacuity(self, finding: Finding, word: str) -> str:
        """Return why a guarantee has nothing to judge. `all` asks that only of the ones that it decides."""
        name = finding.by if word == ALL and finding.by else finding.guarantee
        is_of_transactions = self.are_asked(word)
        (declaration,) = (
            known.declaration
            for known in KNOWN
            if known.name == name and known.of_transactions == is_of_transactions
        )
        if not is_of_transactions:
            return explain_vacuity(declaration.needs, partial(observe_operations, self.operations))
        # Unlike a spec, a recording shows the order of writes only through reads.
        needs = (*declaration.needs, ANY_READ)
        return explain_vacuity(needs, partial(observe_transactions, self.transactions))

    def has_success(self, word: str) -> bool:
        """Whether any operation, or any nonempty transaction, succeeded."""
        if self.are_asked(word):
            return any(t.status is Status.OK and t.accesses for t in self.transactions.transactions)
        return any(
            one.status is Status.OK and (one.f != "txn" or one.arg)
            for one in self.operations.operations
        )

    def _reconcile(self, finding: Finding, other: Finding, order: str) -> Finding:
        """A verdict stands if a conflicting order of the events gives the same one, or is overruled."""
        if isinstance(finding.verdict, (Undecided, type(other.verdict))):
            return finding
        is_violated = isinstance(finding.verdict, Violated)
        assert isinstance(self._record, Calls)
        lines_decide = self._record.lines_decide
        stands = lines_decide is LinesDecide.EVERYTHING or (
            is_violated and lines_decide is LinesDecide.VIOLATIONS
        )

        if isinstance(other.verdict, Undecided):
            return finding if stands else other
        if not stands:
            self._reject_order(finding, order)
        outcome = "hold" if is_violated else "be violated"
        self.notes += (f"in the order of the timestamps, {finding.guarantee} would {outcome}",)
        return finding

    def _reject_order(self, finding: Finding, order: str) -> NoReturn:
        record = self._record
        assert isinstance(record, Calls)
        alternative = next(one for one in record.alternatives if one.order == order)
        moved = next(a for a, b in zip(record.calls, alternative.calls, strict=False) if a != b)
        good, bad = (
            (record.order, order) if isinstance(finding.verdict, Holds) else (order, record.order)
        )
        refuse(
            record.source,
            moved.event.at,
            f"the event order is ambiguous: {finding.guarantee} is violated in {bad} order"
            f" but not in {good} order",
            record.order_advice,
        )

    def _check(self, word: str, seconds: float | None) -> Iterator[Finding]:
        of_transactions = self.are_asked(word)
        if word != ALL:
            one = next(one for one in named(word) if one.of_transactions == of_transactions)
            found = run_limited(partial(self._one, one), seconds)
            return iter((found if isinstance(found, Finding) else Finding(one.name, found),))
        if of_transactions:
            with enforce(seconds):
                return levels.check_all(self._facts, seconds)
        return check.check_all(self.operations, self._spec, seconds)

    def _one(self, one: Known, budget: Budget) -> Finding:
        match one.kind:
            case Kind.LEVEL:
                verdict = levels.decide_facts(self._facts, one.name, budget)
                if isinstance(verdict, Violated) and one.name in _WITHOUT_SESSIONS:
                    verdict = self._add_session_hint(one.name, verdict, budget)
            case Kind.ANOMALY:
                verdict = anomalies.decide_anomaly(self._facts, one.anomaly, budget)
            case Kind.OBJECTS:
                return check.alone(self.operations, one.name, self._spec, budget)
            case Kind.WORKLOAD:
                verdict = check.check(self.operations, one.name, None, budget, self._initial)
        return Finding(one.name, verdict)

    def _add_session_hint(self, level: str, verdict: Violated, budget: Budget) -> Violated:
        """Say so if Elle's level of the same name holds."""
        if len(self._facts.nodes) > LARGE:
            return verdict
        weaker, brief = _WITHOUT_SESSIONS[level], Budget(min(_HINT_SECONDS, budget.left / 2))
        if not isinstance(levels.decide_facts(self._facts, weaker, brief), Holds):
            return verdict
        hint = (
            f"The violation depends on session order: {weaker}, which Elle calls"
            f" {level.replace('_', '-')}, holds."
        )
        return replace(verdict, sentences=(*verdict.sentences, hint))

    def weaker(self, word: str) -> Weaker:
        """What implies what, of that which a word asks."""
        return levels.implied if self.are_asked(word) else check.implied_in(self.operations)
