"""Checks logs against a spec: reads both, decides, and explains the result."""

from __future__ import annotations

import time
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import chain, combinations, islice, permutations, product
from pathlib import Path

from dsmc.base.diagnostics import Diagnostic, Mistakes, refuse_errors
from dsmc.base.frozen import replace
from dsmc.base.interpreter import raised_limits
from dsmc.base.limits import LimitReached, enforce
from dsmc.base.line_errors import OUT_OF_RANGE
from dsmc.base.source import NOWHERE
from dsmc.checker.details import Configuration, evaluate_configuration
from dsmc.checker.inputs.endless_calls import lift_call_limits
from dsmc.engine.outcome import Limits
from dsmc.engine.stop import Cause, Stop, catch_stop, cause_of, stop_of
from dsmc.frontend.compile import load
from dsmc.frontend.project import Job
from dsmc.frontend.static_warnings import list_unconfirmed_suspects, refuse_static_doubts
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.build import assign, internal, read
from dsmc.ir.names import own
from dsmc.ir.system import System
from dsmc.ir.types import Role
from dsmc.log.caveats import list_open_fields
from dsmc.log.gaps import find_lost_batches, insert_lines
from dsmc.log.ids.checking import IdChecker
from dsmc.log.ids.finding import choose_checker
from dsmc.log.reading import Entry, Guess, Logs, load_rules, read_logs
from dsmc.log.reading.joining import list_orders
from dsmc.log.report import NO_EVENTS, LogReport, LogVerdict
from dsmc.log.skew import parse_skew
from dsmc.log.timeline import collect_field_types
from dsmc.reduce.symmetry.detect import restore_symmetry, symmetry
from dsmc.reduce.symmetry.permute import Named, Permutation, count_pinned, permuted

#: How many orders of the lines that nodes have in several files are checked.
_MOST_ORDERS = 32
#: The stops after which no other order of rotated files is checked.
_FINAL_CAUSES = frozenset(Cause) - {Cause.STATE_LIMIT}


@raised_limits()
def check_logs(
    spec: Job | Path | str,
    logs: Iterable[Path | str] | Path | str,
    *,
    rules: Path | str | None = None,
    skew: float | str | None = None,
    limits: Limits = Limits(),  # noqa: B008
    complete: bool = False,
    partial: bool = False,
) -> LogReport:
    """Check whether a run of a spec emits the events in some log files. Raises `SpecError` on bad input.

    `spec` is a file, or a job from `load`. Clocks differ by at most `skew`, which is a number of
    seconds or a duration such as "50ms". None or "any" ignores them. If the logs are `complete`, they
    cover the whole run of every node up to its rest, and show every crash. If they are `partial`, the
    system was still at work.
    """
    skew = parse_skew(skew)
    name = (spec.name or spec.path.stem) if isinstance(spec, Job) else Path(spec).stem
    report = LogReport(name, LogVerdict.UNKNOWN)
    try:
        with enforce(limits.seconds, limits.memory):
            job = spec if isinstance(spec, Job) else take_only(load(spec))
            report = LogReport(job.name or name, LogVerdict.UNKNOWN)
            refuse_static_doubts(job)
            paths = [logs] if isinstance(logs, str | Path) else list(logs)
            checker = LogChecker(job, complete=complete, partial=partial)
            report = checker.check(paths, rules, skew, limits.states)
    except (LimitReached, MemoryError) as error:
        return report if report.files else replace(report, reason=stop_of(error))
    if cause_of(report.reason) is Cause.INTERRUPTED:
        raise KeyboardInterrupt
    return report


def take_only(jobs: Sequence[Job]) -> Job:
    """Return the one model that describes the logged system. Raises `Mistakes` if there are several."""
    if len(jobs) > 1:
        message = f"`{jobs[0].path}` has {len(jobs)} models, and logs are checked against one"
        help = f"choose one of {', '.join(job.name for job in jobs)} with `--model`"
        raise Mistakes((Diagnostic("D781", message, NOWHERE, "", help),))
    return jobs[0]


class LogChecker:
    """A spec, compiled for checking logs. Raises `Mistakes`."""

    def __init__(self, job: Job, *, complete: bool = False, partial: bool = False) -> None:
        if complete and partial:
            raise ValueError("logs cannot be both complete and partial")
        self._complete = complete
        self._partial = partial
        self._compile(job)

    def _compile(self, job: Job) -> None:
        self._checker, self._refusals = choose_checker(
            job, complete=self._complete, partial=self._partial
        )
        self._job = job
        self._system = self._checker.system

    def evaluate_configuration(self) -> Configuration:
        """Return the constants, faults and assumptions for the report.

        The spec with a single id has the same ones unless the ids are nodes, and is already type-checked.
        """
        checker = self._checker
        if isinstance(checker, IdChecker) and not isinstance(checker.type, Role):
            return evaluate_configuration(checker.single.job)
        return evaluate_configuration(self._job)

    def check(
        self,
        paths: Sequence[Path | str],
        rules: Path | str | None = None,
        skew: float | None = None,
        max_states: int | None = None,
    ) -> LogReport:
        """Return the report. Once the logs are read, a limit or an interrupt makes its verdict unknown."""
        began = time.monotonic()
        loaded = load_rules(Path(rules), self._system) if rules else None
        try:
            logs = read_logs(
                paths, self._system, loaded, job=self._job, uses_clocks=skew is not None
            )
        except Mistakes as error:
            raise Mistakes(tuple(map(self._explain_id_limit, error.diagnostics))) from None

        report = self._check_file_orders(logs, skew, max_states)
        with catch_stop() as caught:
            while self._lift_call_limits(report):
                report = self._check_file_orders(logs, skew, max_states)
            if report.conforms and report.violations:
                report = self._try_other_readings(report, logs, max_states)
        if caught.reason:
            report = replace(report, violations=()).retract(caught.reason)
        if cause_of(report.doubt) is Cause.INTERRUPTED:
            report = report.retract(report.doubt)
        if report.conforms and (doubt := self._explain_doubt(report)):
            reason = f"the logs conform, but {doubt}"
            report = replace(report, verdict=LogVerdict.UNKNOWN, reason=reason)

        if report.reason == NO_EVENTS and not rules:
            report = replace(report, reason=f"{NO_EVENTS}; map lines to events with `--rules`")
        report = replace(report, open_fields=tuple(list_open_fields(self._system, logs, loaded)))
        sharing = next((refusal.text for refusal in self._refusals if refusal.is_notable), "")
        return replace(report, sharing=report.sharing or sharing, seconds=time.monotonic() - began)

    def _explain_doubt(self, report: LogReport) -> str:
        """Return why conforming logs neither pass nor fail, or else the empty string."""
        doubt = report.explain_open_properties()
        if doubt or report.violations:
            return doubt
        if not self._complete and not self._partial:
            id = next(iter(report.ids.last_lines), "") if report.ids else ""
            unfinished = f"{id} is unfinished" if id else report.unfinished
            if unfinished:
                return f"{unfinished}; give --complete if no line was to follow, or else --partial"

        with catch_stop() as caught:
            return settle_doubts(self._job)
        if caught.is_interrupt:
            raise KeyboardInterrupt
        return caught.reason

    def _try_other_readings(
        self, first: LogReport, logs: Logs, max_states: int | None
    ) -> LogReport:
        """Given a violation, try the other orders of the files and the other mappings of the ids."""
        readings = list(islice(self._list_readings(logs, first.skew), MOST_MAPPINGS + 1))
        if len(readings) == 1:
            return first
        if len(readings) > MOST_MAPPINGS:
            return replace(first, doubt="the files and their ids can be read in too many ways")
        for reading in readings:
            other = self._checker.check(reading, first.skew, max_states)
            if other.passes:
                return other
            if other.doubt or not other.fails:
                first = replace(first, doubt=other.doubt or other.reason)
        return first

    def _list_readings(self, logs: Logs, skew: float | None) -> Iterator[Logs]:
        for joined in (logs, *logs.alternatives):
            _, *other_mappings = list_mappings(self._checker.lowered, joined.guesses)
            renumbered = (renumber(self._system, joined, mapping) for mapping in other_mappings)
            for mapped in chain([joined], renumbered):
                yield mapped
                yield from _list_other_interleavings(mapped, skew)

    def _lift_call_limits(self, report: LogReport) -> bool:
        """Turn `ENDLESS` on where the logs need more than the default `CALLS`. Return whether they do."""
        names = {violation.name for violation in report.violations}
        violated = [prop for prop in self._system.properties if prop.name in names]
        endless = lift_call_limits(self._job, violated)
        if endless is self._job:
            return False
        self._compile(endless)
        return True

    def _check_file_orders(
        self, logs: Logs, skew: float | None, max_states: int | None
    ) -> LogReport:
        """Try each possible order of the rotated files, and return the report that fits best."""
        attempts: list[tuple[Logs, LogReport]] = []
        for joined in (logs, *logs.alternatives):
            report = self._check_joined(joined, skew, max_states)
            if report.conforms or cause_of(report.reason) in _FINAL_CAUSES:
                return report
            attempts.append((joined, report))
        _, best = min(attempts, key=lambda attempt: _rate_fit(*attempt))
        return best

    def _check_joined(self, logs: Logs, skew: float | None, max_states: int | None) -> LogReport:
        """Check one order of the rotated files. If it fails, allow for lost lines and misread ids."""
        report = self._check_interleavings(logs, skew, max_states)
        if report.unexplained and not isinstance(report.reason, Stop):
            with catch_stop() as caught:
                restored = self._restore_batches(logs, skew, max_states)
                report = restored or self._try_other_mappings(report, logs, max_states)
            if caught.reason:
                report = report.retract(caught.reason)
        return report

    def _explain_id_limit(self, error: Diagnostic) -> Diagnostic:
        """If the logs have more ids than the spec, add why they cannot be checked one at a time."""
        if error.code == OUT_OF_RANGE:
            for refusal in self._refusals:
                if f"`{refusal.type}`" in error.message:
                    return replace(error, message=f"{error.message}; {refusal.text}")
        return error

    def _check_interleavings(
        self, logs: Logs, skew: float | None, max_states: int | None
    ) -> LogReport:
        """Check the logs, and confirm a divergence in every order that a node's files allow."""
        report = self._checker.check(logs, skew, max_states)
        if report.verdict is not LogVerdict.DIVERGES:
            return report
        if damage := _describe_damage(logs, report.unexplained[0].place):
            return report.retract(damage)

        advice = (
            "give --skew" if skew is None else "lower --skew, or give each replica its own node"
        )
        doubt = f"the logs may fit if the files of one node interleave differently; {advice}"
        with catch_stop() as caught:
            for number, reordered in enumerate(_list_other_interleavings(logs, skew), 1):
                if number == _MOST_ORDERS:
                    return report.retract(doubt)
                other = self._checker.check(reordered, skew, max_states)
                if isinstance(other.reason, Stop) or (other.conforms and skew is not None):
                    return other
                if other.verdict is not LogVerdict.DIVERGES:
                    report = report.retract(doubt)
        if caught.reason:
            return report.retract(caught.reason)
        return report

    def _restore_batches(
        self, logs: Logs, skew: float | None, max_states: int | None
    ) -> LogReport | None:
        """Return a report if the logs conform after adding lines that a killed node never flushed."""
        if self._complete or not find_lost_batches(logs):
            return None
        missing = self._checker.find_lost_lines(logs, skew)
        if not missing:
            return None
        report = self._checker.check(insert_lines(logs, missing), skew, max_states)
        if not report.conforms:
            return None

        counts = Counter((line.event, restart.place) for line, restart in missing)
        assumed = (
            f"{count:,} × `{event}` lost in the last batch before the restart at {place}"
            for (event, place), count in counts.items()
        )
        return replace(report, assumptions=(*report.assumptions, *assumed))

    def _try_other_mappings(
        self, first: LogReport, logs: Logs, max_states: int | None
    ) -> LogReport:
        """Try the other ways to assign the logged ids to nodes and symbols. Return the best report."""
        mappings = list_mappings(self._checker.lowered, logs.guesses)
        identity, *other_mappings = mappings
        if len(mappings) > MOST_MAPPINGS:
            names = " and ".join(f"`{id_type.name}`" for id_type in identity)
            advice = "name them under `[nodes]` or `[values]` in a rules file"
            return first.retract(f"the ids of {names} may be in the wrong order; {advice}")

        reports = [first]
        for mapping in other_mappings:
            renumbered = renumber(self._system, logs, mapping)
            chosen = self._check_interleavings(renumbered, first.skew, max_states)
            reports.append(chosen)
            if chosen.conforms or isinstance(chosen.reason, Stop):
                break
        else:
            chosen = min(reports, key=lambda report: _rate_fit(logs, report))
        return replace(chosen, states=sum(report.states for report in reports))


def _describe_damage(logs: Logs, place: str) -> str:
    """Return how a damaged file could explain a divergence at a place, or the empty string."""
    for file in logs.files:
        if file.gap:
            return f"the logs do not fit, but an event may be lost at {file.gap}"
    for file in logs.files:
        if file.doubtful and place == f"{file.name}:{file.doubtful}":
            return f"a log may end early: the id at {place} may be cut short"
    return ""


def _list_other_interleavings(logs: Logs, skew: float | None) -> Iterator[Logs]:
    """Yield the logs with the lines of each node's files merged in other ways than they were read."""
    orders_by_node = [
        islice(list_orders(lines, skew), _MOST_ORDERS + 1) for lines in logs.entries.values()
    ]
    for orders in islice(product(*orders_by_node), 1, None):
        yield replace(logs, entries=dict(zip(logs.entries, orders, strict=True)))


def _rate_fit(logs: Logs, report: LogReport) -> tuple[bool, int, int]:
    """Return a sort key that prefers no divergence, then few lines left, then a late first failure."""
    unexplained = {line.place for line in report.unexplained}
    lines_left = 0
    for lines in logs.entries.values():
        for position, line in enumerate(lines):
            if line.place in unexplained:
                lines_left += len(lines) - position
    first_failure = report.unexplained[0].line if report.unexplained else 0
    return report.verdict is LogVerdict.DIVERGES, lines_left, -first_failure


# ---------------------------------------------------------------- doubts
# Settles the doubts about a spec that need a search, and that can make logs pass wrongly.
#
# Most such doubts say that the spec lacks runs of the design, as when a fault can never occur. Logs that need
# such a run diverge, so they do not pass anyway. But some say that a guarantee is blind to what happens in
# a run, as when it ignores a vote. It is then just as blind on the run that matches the logs.

_OF_GUARANTEES = ("D853", "D865", "D884", "D885", "D886", "D887")
_UNDECIDED = "D849"


def settle_doubts(job: Job) -> str:
    """Raise `Mistakes` for a doubt that a search confirms. Return why one stays open, if one does."""
    suspected = (suspect.warning for suspect in list_unconfirmed_suspects(job))
    places = {warning.span for warning in suspected if warning.code in _OF_GUARANTEES}
    if not places:
        return ""
    from dsmc.checker.readings.decide import add_readings
    from dsmc.checker.review.warnings import find_warnings

    found = find_warnings(job, add_readings=add_readings)
    refuse_errors(warning for warning in found if warning.code in _OF_GUARANTEES)
    for warning in found:
        if warning.code == _UNDECIDED and warning.span in places:
            return f"{warning.message} ({warning.span}: {warning.label})"
    return ""


# ---------------------------------------------------------------- numbering
# The other ways to map the ids in logs to nodes and symbols, where reading had to guess.
#
# A guess does not matter among values that the spec treats alike. Otherwise a divergence may only mean that
# the wrong id became `Replica.1`.

#: The most mappings that are tried.
MOST_MAPPINGS = 24


def list_mappings(system: System, guesses: Mapping[Named, Guess]) -> list[Permutation]:
    """Return the permutations of the guesses that the spec can tell apart, starting with the identity.

    The list stops once it is longer than `MOST_MAPPINGS`.
    """
    guessed_types = [id_type for id_type, guess in guesses.items() if len(guess.free) > 1]
    distinct_counts = _count_distinct(system, guessed_types) if guessed_types else {}
    choices = {}
    for id_type in guessed_types:
        distinct = distinct_counts.get(id_type, id_type.size)
        orders = list(islice(_permute(id_type, guesses[id_type], distinct), MOST_MAPPINGS + 1))
        if len(orders) > 1:
            choices[id_type] = orders
    combined = islice(product(*choices.values()), MOST_MAPPINGS + 1)
    return [dict(zip(choices, orders, strict=True)) for orders in combined]


def _count_distinct(system: System, types: list[Named]) -> dict[Named, int]:
    """Return how many first values of a type are not interchangeable. If all are distinct, it is left out."""
    # Each type gets a variable, so that symmetry detection considers it.
    placeholders = [internal(own(id_type.name), t.Set(id_type)) for id_type in types]
    system = replace(
        system,
        variables=(*system.variables, *placeholders),
        init=s.map_emits(system.init, _replace_emit),
        actions=tuple(replace(a, body=s.map_emits(a.body, _replace_emit)) for a in system.actions),
        properties=(),
    )
    return count_pinned(symmetry(restore_symmetry(system)).group)


def _replace_emit(emit: s.Mark) -> s.Block:
    """Replace an `emit` by code that reads and writes a log of its node. Symmetry ignores marks."""
    node = emit.args[0]
    code = []
    for arg in emit.args:
        log = internal(own("log"), t.Map(node.type, arg.type))
        code.append(assign(log, read(log, node), node))
        code.append(assign(log, arg, node))
    return tuple(code)


def _permute(id_type: Named, guess: Guess, distinct: int) -> Iterator[tuple[int, ...]]:
    """Yield a permutation for each way to give the special ordinals to guessed ids, the identity first.

    The ordinals below `distinct` are special. The spec treats the others alike, so one order will do.
    """
    yield tuple(range(id_type.size))

    special = [ordinal for ordinal in guess.free if ordinal < distinct]
    alike = [ordinal for ordinal in guess.free if ordinal >= distinct]
    identity = {ordinal: ordinal for ordinal in guess.used if ordinal < distinct}
    fewest = max(0, len(guess.used) - len(alike))
    most = min(len(guess.used), len(special))
    for count in range(fewest, most + 1):
        for sources in combinations(guess.used, count):
            # The other ids of the logs come first, so that they get ordinals that are alike.
            other_sources = sorted(
                set(guess.free) - set(sources), key=lambda n: n not in guess.used
            )
            for targets in permutations(special, count):
                mapping = dict(zip(sources, targets, strict=True))
                if mapping != identity:
                    other_targets = [n for n in (*alike, *special) if n not in targets]
                    mapping.update(zip(other_sources, other_targets, strict=True))
                    yield tuple(mapping.get(n, n) for n in range(id_type.size))


def renumber(system: System, logs: Logs, mapping: Permutation) -> Logs:
    """Return the logs with their nodes and symbols permuted."""
    field_types = collect_field_types(system)

    def renumber_node(node: int) -> int:
        return int(permuted(t.NodeId(system.roles), node, mapping))

    def renumber_line(line: Entry) -> Entry:
        values = tuple(
            None if value is None else permuted(field, value, mapping)
            for field, value in zip(field_types[line.event], line.values, strict=True)
        )
        return replace(line, node=renumber_node(line.node), values=values)

    entries = {
        renumber_node(node): tuple(map(renumber_line, lines))
        for node, lines in logs.entries.items()
    }
    files = tuple(replace(file, nodes=tuple(map(renumber_node, file.nodes))) for file in logs.files)
    ids = {renumber_node(node): id for node, id in logs.ids.items()}
    return replace(logs, entries=entries, ids=ids, files=files)
