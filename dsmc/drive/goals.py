"""Records what the runs of a test have covered, so that later runs can aim at the rest.

The *path* of a step is its action and the marks that it passes. A *goal* is two paths in consecutive steps
of one node, or a path that writes a variable or a row and a later one that reads it, with or without a
restart in between. Goals find bugs in what a step leaves behind, such as a forgotten vote.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Hashable, Iterable, Iterator, Mapping, Sequence
from typing import NamedTuple, TypeAlias

from dsmc.backends.python.events import Emitted
from dsmc.backends.python.machine import RawStep, TracedStep
from dsmc.checker.coverage.instrument import Instrument
from dsmc.checker.coverage.points import Point
from dsmc.drive.probes import BRANCH, Probe
from dsmc.drive.steps import list_acting
from dsmc.engine.simulate import Choice
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.access import summarise
from dsmc.ir.faults import STOPPING

#: How often a node is crashed on purpose after one write, for reads that may be impossible after that.
_MOST_AIMED_CRASHES = 20
#: The most repetitions of a path in one run that are distinguished. Timeouts need more, to exhaust retries.
_MOST_REPETITIONS = 3
MOST_TIMEOUTS = 10

_Values: TypeAlias = Mapping[str, t.Value]


class _Write(NamedTuple):
    """The path that last changed a variable or a row, and whether its node has crashed since."""

    variable: str
    path: int
    has_crashed: bool = False


class _Repetition(NamedTuple):
    """How often the current run has taken a path."""

    path: int
    times: int


class _Goal(NamedTuple):
    """A path after a write, another path or its own repetitions, or as the first one of its node."""

    earlier: _Write | _Repetition | int | None
    path: int


class CandidateStep(NamedTuple):
    """A step that a run could take next."""

    choice: Choice
    step: RawStep
    origin: y.Origin
    path: int
    #: The nodes that the step stops.
    victims: Sequence[int]
    goals: Sequence[_Goal]
    actor: int
    #: Does a component fail in it, as when a connection is lost or a call of the code times out?
    is_failure: bool
    #: Does a call of a role without code time out? Then its requests overlap, or are repeated.
    is_impatient: bool
    #: What it shares with its alternatives: the `either` of a thread, or else its action.
    decision: tuple[str, int]

    @property
    def is_clean(self) -> bool:
        """Whether no component fails in it, and no call times out."""
        return not (self.is_failure or self.is_impatient)

    @property
    def is_component_fault(self) -> bool:
        """Whether it is a failure that need never happen, unlike the timeout of a call to a dead server."""
        return self.is_failure and self.origin.kind is y.Kind.FAULT and not self.victims


class TakenStep(NamedTuple):
    """A step of a run, with the features that `Coverage.record` has returned for it."""

    candidate: CandidateStep
    step: TracedStep
    features: Sequence[Hashable]


class Coverage:
    """The points and goals that have been covered, and the writes of the current run."""

    def __init__(self, system: y.System, instrument: Instrument) -> None:
        self._system = system
        self._instrument = instrument
        self.points = instrument.list_points()
        self.uncovered = set(self.points)

        #: The role of each variable whose writes and reads make goals.
        self._owners = {
            variable.name: variable.owner
            for variable in y.Purpose.DECLARED.select(system.variables).values()
            if variable.owner and variable.storage is not y.Storage.GHOST
        }
        #: For each action, those of these variables that it reads.
        self._reads = [
            summarise(action).looks_at & self._owners.keys() for action in system.actions
        ]

        #: The number of each path, by its action and the kinds and texts of its marks.
        self._paths: dict[tuple[int, frozenset[tuple[str, str]]], int] = {}
        self._points_by_path: list[list[Point]] = []
        self._taken_paths: set[int] = set()
        #: The paths that have been taken after each path or write.
        self._covered: dict[_Write | _Repetition | int | None, set[int]] = defaultdict(set)
        self._aimed_crashes: Counter[_Write] = Counter()
        self.begin_run({})

    def begin_run(self, probes: Mapping[str, Probe]) -> None:
        """Forget the last run. The probes show which rows the code under test reads."""
        self._probes = probes
        #: The roles whose code makes operations.
        self._callers = {probe.role for probe in probes.values() if probe.port}
        #: The `CandidateStep.decision` for the mark of each branch.
        self._eithers = {
            text: (BRANCH, probe.either) for text, probe in probes.items() if probe.kind == BRANCH
        }
        #: How often the run has changed a row.
        self.row_writes = 0
        #: The variable with the committed rows, for each mark at the beginning of an operation on a table.
        self._tables = {
            text: f"{probe.port.instance}.{probe.port.table}"
            for text, probe in probes.items()
            if probe.port and probe.port.name and probe.port.table
        }
        self._repetitions: Counter[int] = Counter()
        #: For each node: its last path, and the last write to each of its variables.
        self._latest: dict[int, int] = {}
        self._writes: dict[int, dict[str, _Write]] = defaultdict(dict)
        #: For each table, the last write to each key.
        self._rows: dict[str, dict[t.Value, _Write]] = {name: {} for name in self._tables.values()}

    def count_goals(self) -> int:
        """Return the number of goals that have been covered."""
        return sum(map(len, self._covered.values()))

    def make_candidates(self, steps: Iterable[tuple[Choice, RawStep]]) -> Iterator[CandidateStep]:
        """Yield the steps that fail no assertion, with the goals that they would cover now."""
        for choice, step in steps:
            _, _, events, _ = step
            marks = frozenset((kind, text) for kind, _, _, text in events)
            if all(kind != "assert" for kind, _ in marks):
                yield self._make_candidate(choice, step, self._number_path(choice.action, marks))

    def _number_path(self, action: int, marks: frozenset[tuple[str, str]]) -> int:
        """Return the number of a path. A new path gets the next one."""
        path = self._paths.get((action, marks))
        if path is None:
            path = len(self._paths)
            self._paths[action, marks] = path
            points = self._instrument.list_passed(self._system.actions[action], marks)
            self._points_by_path.append(points)
        return path

    def _make_candidate(self, choice: Choice, step: RawStep, path: int) -> CandidateStep:
        """Describe a step by its nodes, its goals, and the kind of failure that it is, if any."""
        _, labels, events, _ = step
        action = self._system.actions[choice.action]
        origin = action.origin
        nodes = list_acting(self._system, action, labels)
        fails = bool(origin.component_fault) or _describes_failure(step)
        concerns_code = origin.kind is y.Kind.FAULT or origin.role in self._callers
        stops_nodes = (origin.interrupted_by or origin.fault) in STOPPING
        eithers = (self._eithers[text] for *_, text in events if text in self._eithers)
        return CandidateStep(
            choice,
            step,
            origin,
            path,
            victims=nodes if stops_nodes else (),
            goals=self._list_goals(choice, nodes, path, fails=fails),
            actor=nodes[0] if len(nodes) == 1 else choice.actor,
            is_failure=fails and concerns_code,
            is_impatient=fails and not concerns_code,
            decision=next(eithers, ("action", choice.action)),
        )

    def _list_goals(
        self, choice: Choice, nodes: Sequence[int], path: int, *, fails: bool
    ) -> list[_Goal]:
        """Pair a step's path with the last paths of its nodes, and with the writes that it reads."""
        goals = [_Goal(self._latest.get(node), path) for node in nodes or [choice.actor]]
        reads = self._reads[choice.action]
        for node in nodes:
            for write in self._writes[node].values():
                if write.variable in reads:
                    goals.append(_Goal(write, path))
        if fails:  # each further failure is a goal too, so that some run exhausts the retries
            times = min(self._repetitions[path], MOST_TIMEOUTS)
            goals.append(_Goal(_Repetition(path, times), path))
        return goals

    def is_new(self, candidate: CandidateStep) -> bool:
        """Return whether a step covers a new goal."""
        return any(goal.path not in self._covered[goal.earlier] for goal in candidate.goals)

    def is_untaken(self, candidate: CandidateStep) -> bool:
        """Return whether no run has taken the path of a step."""
        return candidate.path not in self._taken_paths

    def list_aims(self, candidate: CandidateStep) -> list[_Write]:
        """Return the writes that make a crash worthwhile: some path has read them, but never after one."""
        aims = []
        for node in candidate.victims:
            for write in self._writes[node].values():
                if self._aimed_crashes[write] >= _MOST_AIMED_CRASHES:
                    continue
                readers = self._covered[write] - {candidate.path}
                readers_after_crash = self._covered[write._replace(has_crashed=True)]
                if readers - readers_after_crash:
                    aims.append(write)
        return aims

    def record(
        self, taken: CandidateStep, step: TracedStep, before: _Values, after: _Values
    ) -> list[Hashable]:
        """Record a step. Return its *features*: how often the run has taken its path, and what it reads."""
        path = taken.path
        self._taken_paths.add(path)
        self.uncovered.difference_update(self._points_by_path[path])
        self._aimed_crashes.update(self.list_aims(taken))
        self._latest[taken.actor] = path
        self._repetitions[path] += 1
        self._record_variables(taken, before, after)
        self._record_rows(path, before, after)

        row_goals = [_Goal(write, path) for write in self._list_read_rows(step)]
        goals = [*taken.goals, *row_goals]
        for goal in goals:
            self._covered[goal.earlier].add(path)

        repetition = _Repetition(path, min(self._repetitions[path], _MOST_REPETITIONS))
        reads = [goal for goal in goals if isinstance(goal.earlier, _Write)]
        return [repetition, *reads]

    def _record_variables(self, taken: CandidateStep, before: _Values, after: _Values) -> None:
        """Note which variables a step writes, and which earlier writes it follows with a crash."""
        for name, role in self._owners.items():
            pairs = zip(before[name], after[name], strict=True)
            for node, (old, new) in enumerate(pairs, role.first):
                writes = self._writes[node]
                if node in taken.victims:
                    if name in writes:
                        writes[name] = writes[name]._replace(has_crashed=True)
                elif old != new:
                    writes[name] = _Write(name, taken.path)

    def _record_rows(self, path: int, before: _Values, after: _Values) -> None:
        """Note which rows of the tables a step writes."""
        for table, writes in self._rows.items():
            if before.get(table) == after.get(table):
                continue
            self.row_writes += 1
            key_type = t.parts(self._system.variable(table).type)[0]
            for key, old, new in zip(t.values(key_type), before[table], after[table], strict=True):
                if old != new:
                    writes[key] = _Write(table, path)

    def _list_read_rows(self, step: TracedStep) -> Iterator[_Write]:
        """Yield the last write to each row whose key an operation in a step has as an argument."""
        for event in Emitted.among(step.events):
            if table := self._tables.get(event.text):
                values = (field.value for field in event.fields)
                arguments = dict(zip(self._probes[event.text].names, values, strict=True))
                for key, write in self._rows[table].items():
                    if key == arguments.get("key") or key in arguments.get("keys", ()):
                        yield write


def _describes_failure(step: RawStep) -> bool:
    """Does a component report a failure in a step, such as the timeout of a call?"""
    _, _, events, _ = step
    return any(kind == s.DESCRIBE and s.is_failure(types[0]) for kind, _, types, _ in events)
