"""`dsmc mutate`: puts small faults into a spec, one at a time, and finds the property that notices each."""

from __future__ import annotations

import enum
import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from functools import partial
from typing import Any

from dsmc.base.diagnostics import Diagnostic, Mistakes
from dsmc.base.executor import WorkerLost
from dsmc.base.frozen import Frozen, Node, replace
from dsmc.base.source import Source, Span
from dsmc.checker.api import Options, Report, check, check_readings, check_variant
from dsmc.checker.cache.key import key_of
from dsmc.checker.coverage.annotate import place
from dsmc.checker.expectations import list_pins, unexpected
from dsmc.checker.inputs.unused import TIME_AND_MEMORY, list_unused
from dsmc.checker.options import apply_settings
from dsmc.checker.parallel import find_memory_limit, run_checks
from dsmc.checker.readings.decide import list_readings
from dsmc.checker.readings.rows import find_reading_result
from dsmc.checker.results import Result, Surprise
from dsmc.checker.verdicts import find_result
from dsmc.engine.outcome import Verdict
from dsmc.engine.progress import Watcher
from dsmc.engine.time_left import TimeLeft, TimeShares
from dsmc.frontend.compile import program_of
from dsmc.frontend.project import Job
from dsmc.frontend.sizes import TOO_LARGE
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.parser import Parsed
from dsmc.frontend.syntax.spans import join_lines
from dsmc.frontend.syntax.trees import inside, replace_nodes
from dsmc.frontend.typecheck.models import (
    ExpectAll,
    Expectation,
    ExpectClass,
    ExpectCovered,
    ExpectProperty,
    ExpectTolerance,
)
from dsmc.frontend.variants import JobVariant, derive
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.ops import Op
from dsmc.ir.protocol import Program, QuorumHandler
from dsmc.ir.system import Function, System

# ---------------------------------------------------------------- report
# What became of mutants, as rows and as data.

FORMAT = "dsmc-mutation-1"
#: Longer texts are cut.
_WIDTH = 40


def row(mutant: Mutant, *, models: bool) -> tuple[str, str, str, str]:
    """What became of it, where it is, what was changed, who noticed (in which of several `models`)."""
    change = mutant.mutation
    return mutant.fate.value, str(change.span), changed(mutant), noticed(mutant, models=models)


def changed(mutant: Mutant) -> str:
    """The text before and after."""
    change = mutant.mutation
    if change.after == NOTHING:
        return f"{change.rule} removed: {_cut(change.before)}"
    return f"{_cut(change.before)} → {_cut(change.after)}"


def noticed(mutant: Mutant, *, models: bool) -> str:
    """By what it was noticed; why that is not known."""
    model = f"{mutant.model}: " if models and mutant.model else ""
    if mutant.fate is Fate.SURVIVED:
        return ""
    if mutant.fate is Fate.UNKNOWN or not mutant.property:
        return f"{model}{mutant.note}"
    steps = (
        f" in {mutant.steps} step{'s' * (mutant.steps != 1)}" if mutant.steps is not None else ""
    )
    return f"{model}{mutant.property} {mutant.note}{steps}"


def summary(found: Mutated) -> str:
    """The numbers."""
    counts = [f"{found.count(Fate.KILLED)} killed", f"{found.count(Fate.SURVIVED)} survived"]
    if unknown := found.count(Fate.UNKNOWN):
        counts.append(f"{unknown} unknown")
    told = f"{len(found.mutants)} mutants: {', '.join(counts)}"
    for count, what in ((found.same, "equivalent to the original"), (found.invalid, "invalid")):
        told += f"; {count} more {'is' if count == 1 else 'are'} {what}" if count else ""
    verb = "was" if found.left == 1 else "were"
    return told + (f"; {found.stopped}: {found.left} {verb} not tried" if found.left else "")


def as_data(file: str, models: list[str], found: Mutated) -> dict[str, Any]:
    """Mutants as dictionaries and lists. The form is versioned by `format`."""
    return {
        "format": FORMAT, "file": file, "models": models, "same": found.same, "left": found.left,
        "invalid": found.invalid, "mutants": [_data(mutant) for mutant in found.mutants],
    }  # fmt: skip


def _data(mutant: Mutant) -> dict[str, Any]:
    change = mutant.mutation
    known = mutant.fate is not Fate.SURVIVED
    return {
        "fate": mutant.fate.value, "rule": change.rule, "before": change.before,
        "after": change.after, **place(change.span),
        "model": mutant.model if known else "", "property": mutant.property,
        "steps": mutant.steps, "note": mutant.note,
    }  # fmt: skip


def _cut(text: str) -> str:
    return text if len(text) <= _WIDTH else f"{text[: _WIDTH - 1]}…"


# ---------------------------------------------------------------- run
# Checks each mutant, and finds the property that kills it.

#: The settings of a model that apply. The others would leave verdicts unknown.
_SETTINGS = (*TIME_AND_MEMORY, "states", "order", "store")
#: The expectations that the verdicts of one check do not decide.
_FURTHER = (ExpectTolerance, ExpectCovered, ExpectClass)


class Fate(enum.Enum):
    """What became of a mutant."""

    KILLED = "killed"
    SURVIVED = "survived"
    UNKNOWN = "unknown"


class _Omission(enum.Enum):
    """Why a mutation gives no mutant."""

    EQUIVALENT = enum.auto()
    INVALID = enum.auto()


class Mutant(Frozen):
    """A mutation that some model notices, or none does: by which property of it, in how many steps."""

    mutation: Mutation
    fate: Fate
    model: str = ""
    property: str = ""
    steps: int | None = None
    note: str = ""
    #: Whether more time might decide its fate.
    has_timed_out: bool = False


class Scope(Frozen):
    """What qualifies the results in a model: its `explore while` bound, and its unused lines."""

    within: str
    unused: tuple[str, ...]


class Mutated(Frozen):
    """All that was found out. `same` mutations make the same system in every model, so there is nothing
    to notice. `left` were not looked at when it was `stopped`. Models with `mistakes` were not asked.
    """

    mutants: tuple[Mutant, ...]
    same: int
    left: int = 0
    stopped: str = ""
    mistakes: tuple[Diagnostic, ...] = ()
    #: The lasso counterexamples of the unchanged spec, each with the name of its model.
    lassos: tuple[tuple[str, Result], ...] = ()
    #: By the name of the model.
    scopes: Mapping[str, Scope] = {}
    #: The number of mutations that give no valid spec, or else the same system, in every model.
    invalid: int = 0

    def count(self, fate: Fate) -> int:
        """How many mutants ended so."""
        return sum(mutant.fate is fate for mutant in self.mutants)


#: Told before each mutant: which of how many it is, and what was found so far. Gives who watches.
Teller = Callable[[int, int, Sequence[Mutant]], Watcher | None]


def mutate(jobs: Sequence[Job], options: Options, tell: Teller | None = None) -> Mutated:
    """Mutate the spec of some models, each of which brings its time: all searches share it. Models that have
    mistakes before any change are left out. Raises `Mistakes` if all have some, and `KeyboardInterrupt` if
    Ctrl-C is pressed before any change.
    """
    options = replace(options, minimise=False)  # nobody sees the runs
    seconds = options.limits.seconds
    seconds_left = TimeLeft(None if seconds is None else seconds * len(jobs))
    models, mistakes = _models(jobs, replace(options, cluster=""), seconds_left)
    every = tuple(dict.fromkeys(m for model in models for m in model.mutations))

    def list_mutants(results: Sequence[Mutant | WorkerLost | _Omission]) -> tuple[Mutant, ...]:
        return tuple(
            Mutant(mutation, Fate.UNKNOWN, note=r.reason) if isinstance(r, WorkerLost) else r
            for mutation, r in zip(every, results, strict=False)
            if not isinstance(r, _Omission)
        )

    found, stopped = run_checks(
        partial(_try, models),
        every,
        replace(options, limits=options.limits.with_left(seconds_left())),
        lambda position, done: tell(position + 1, len(every), list_mutants(done)) if tell else None,
        has_timed_out=lambda result: isinstance(result, Mutant) and result.has_timed_out,
    )
    lassos = tuple(lasso for model in models for lasso in model.lassos)
    left = len(every) - len(found)
    scopes = {model.name: model.scope for model in models}
    same, invalid = found.count(_Omission.EQUIVALENT), found.count(_Omission.INVALID)
    return Mutated(list_mutants(found), same, left, stopped, mistakes, lassos, scopes, invalid)


def _models(
    jobs: Sequence[Job], options: Options, seconds_left: TimeLeft
) -> tuple[list[_Model], tuple[Diagnostic, ...]]:
    """The models without mistakes, and the mistakes of the others. Half of the time is for the changes."""
    found: dict[int, _Model] = {}
    mistakes: list[Diagnostic] = []
    shares = TimeShares[int](seconds_left(among=2))
    for number, seconds in shares.take_all_turns(range(len(jobs))):
        limits = options.limits.with_left(seconds)
        try:
            found[number] = _Model(jobs[number], replace(options, limits=limits))
        except Mistakes as mistaken:
            mistakes += mistaken.diagnostics
        else:
            if found[number].has_timed_out:
                shares.record_timeout(number)
    if not found:
        raise Mistakes(tuple(dict.fromkeys(mistakes)))
    return list(found.values()), tuple(dict.fromkeys(mistakes))


def _try(
    models: Sequence[_Model], mutation: Mutation, options: Options, watch: Watcher | None
) -> Mutant | _Omission:
    """Return the mutant's fate in the first model that notices, or why no model has this mutant."""
    fates: dict[_Model, Mutant | _Omission] = {}
    shares = TimeShares[_Model](options.limits.seconds)
    for model, seconds in shares.take_all_turns(models):
        share = options.limits.with_left(seconds)
        share = replace(share, memory=model.memory or share.memory)
        found = fates[model] = model.fate(mutation, replace(options, limits=share), watch)
        if isinstance(found, Mutant) and found.fate is Fate.KILLED:
            return found
        if isinstance(found, Mutant) and found.has_timed_out:
            shares.record_timeout(model)

    mutants = [found for found in fates.values() if isinstance(found, Mutant)]
    if not mutants:
        return _Omission.INVALID if _Omission.INVALID in fates.values() else _Omission.EQUIVALENT
    unknown = [mutant for mutant in mutants if mutant.fate is Fate.UNKNOWN]
    timed_out = [mutant for mutant in unknown if mutant.has_timed_out]
    return (timed_out or unknown or mutants)[0]


class _Model:
    """A model, and its results before any mutation."""

    def __init__(self, job: Job, options: Options) -> None:
        self.name = job.name
        self.memory = find_memory_limit(job, options)
        self.mutations = list_mutations(job)
        system = derive(job).system
        missing = _list_missing(job, system)
        job = _drop_expectations(job, missing)
        self._job = replace(job, settings=tuple(one for one in job.settings if one[0] in _SETTINGS))
        # A search continues for range errors only if their property is named.
        self._names = [
            prop.name
            for prop in system.properties
            if not options.properties
            or prop.name in options.properties
            or isinstance(prop, y.NoError)
        ]
        original = derive(job, properties=self._names)
        self._key = key_of(original.system)
        self._properties = original.system.properties
        self._readings = list_readings(original)
        self._report = _check(original, options, None)
        compared: tuple[type[Expectation], ...] = (ExpectAll, ExpectProperty, *_FURTHER)
        try:
            self._unmet = _check_further(self._job, options, None)
        except Mistakes:  # an invalid `tolerates` line does not affect the verdicts
            self._job = _drop_expectations(self._job, list_pins(job))
            self._unmet = _check_further(self._job, options, None)
            compared = (ExpectAll, ExpectProperty, ExpectCovered, ExpectClass)
        if options.properties:  # `check` then skips `expect cap`
            compared = tuple(kind for kind in compared if kind is not ExpectClass)
        unused = list_unused(job, _SETTINGS, compared)
        unused += tuple(dict.fromkeys(f"expect {one.name} …" for one in missing))
        self.has_timed_out = self._report.has_timed_out
        self.scope = Scope(self._report.within, unused)
        results = self._report.results
        self.lassos = [(job.name, r) for r in results if r.trace and r.trace.loop is not None]

    def fate(
        self, mutation: Mutation, options: Options, watch: Watcher | None
    ) -> Mutant | _Omission:
        """Return what becomes of a mutant in this model, or why the model has no such mutant."""
        seconds_left = TimeLeft(options.limits.seconds)
        job = apply_mutation(self._job, mutation)
        mutant = derive(job, properties=self._names)
        try:
            if key_of(mutant.system) == self._key:
                return _Omission.EQUIVALENT
        except Mistakes as mistakes:
            error = mistakes.diagnostics[0]
            if error.code == TOO_LARGE:
                return Mutant(mutation, Fate.UNKNOWN, self.name, note=error.message)
            return _Omission.INVALID
        try:
            report = _check(mutant, self._stop_when_killed(mutant.system, options), watch)
            found = self._compare_verdicts(mutation, mutant.system, report)
            if found.fate is Fate.SURVIVED:
                removed = _list_missing(job, derive(job).system) if list_pins(job) else []
                options = replace(options, limits=options.limits.with_left(seconds_left()))
                unmet = _check_further(_drop_expectations(job, removed), options, watch)
                found = self._compare_unmet(mutation, unmet, {one.name for one in removed})
                # These checks divide their time themselves, and their failures do not name the limit.
                is_open = found.fate is Fate.UNKNOWN and any(failure.unknown for failure in unmet)
                return replace(found, has_timed_out=is_open)
        except Mistakes as mistakes:  # for example, there is no initial state
            error = mistakes.diagnostics[0]
            fate = Fate.UNKNOWN if error.code == TOO_LARGE else Fate.KILLED
            return Mutant(mutation, fate, self.name, note=error.message)
        return found

    def _stop_when_killed(self, system: System, options: Options) -> Options:
        """Let the search end at a counterexample to a property that the original satisfies."""
        enough = frozenset(
            number
            for number, prop in enumerate(system.properties)
            if not isinstance(prop, (y.Reachable, y.Fires, *y.APART))
            and find_result(self._report, prop).verdict is Verdict.HOLDS
        )
        return replace(options, limits=replace(options.limits, enough=enough))

    def _compare_verdicts(self, mutation: Mutation, system: System, report: Report) -> Mutant:
        """Compare the properties of both systems: a mutation can remove an assertion, or add one."""
        changed, undecided = [], []
        pairs = []
        for prop in (*self._properties, *system.properties):
            pairs.append((find_result(self._report, prop), find_result(report, prop)))
        for stated in self._readings:
            pair = find_reading_result(self._report, stated), find_reading_result(report, stated)
            if not all(result.follows_from for result in pair):
                pairs.append(pair)
        for before, after in pairs:
            if after.verdict is Verdict.UNKNOWN:
                undecided.append(after)
            elif before.verdict is Verdict.UNKNOWN:
                undecided.append(replace(before, note=f"the original is unknown: {before.note}"))
            elif before.verdict is not after.verdict:
                changed.append(after)
        if changed:
            # The shortest counterexample says most. A witness that is gone has no steps.
            first = min(changed, key=lambda r: (bool(r.reading), r.steps is None, r.steps or 0))
            return Mutant(mutation, Fate.KILLED, self.name, first.name, first.steps, first.word)
        if undecided:
            return Mutant(
                mutation,
                Fate.UNKNOWN,
                self.name,
                undecided[0].name,
                note=undecided[0].note,
                has_timed_out=report.has_timed_out,
            )
        return Mutant(mutation, Fate.SURVIVED, self.name)

    def _compare_unmet(
        self, mutation: Mutation, unmet: list[Surprise], removed: set[str]
    ) -> Mutant:
        before = {one.expected: one for one in self._unmet if one.property not in removed}
        after = {one.expected: one for one in unmet}
        undecided = None
        for expected, one in (before | after).items():
            if one.unknown or (expected in before and before[expected].unknown):
                undecided = undecided or (one if one.unknown else before[expected])
            elif (expected in before) != (expected in after):
                found = one.found if expected in after else "is as expected"
                note = found if one.property else f"expected: {expected}; found: {found}"
                return Mutant(mutation, Fate.KILLED, self.name, one.property, note=note)
        if undecided:
            return Mutant(
                mutation, Fate.UNKNOWN, self.name, undecided.property, note=undecided.found
            )
        return Mutant(mutation, Fate.SURVIVED, self.name)


def _list_missing(job: Job, system: System) -> list[ExpectProperty | ExpectTolerance]:
    """Return the expectations about properties that a system does not have."""
    known = {prop.name for prop in system.properties}
    known |= {stated.name for stated in list_readings(derive(job))}
    named = (e for e in job.expectations if isinstance(e, ExpectProperty | ExpectTolerance))
    return [one for one in named if one.name not in known]


def _drop_expectations(job: Job, dropped: Sequence[Expectation]) -> Job:
    return replace(job, expectations=tuple(e for e in job.expectations if e not in dropped))


def _check(variant: JobVariant, options: Options, watch: Watcher | None) -> Report:
    options = apply_settings(variant.job, options)
    seconds_left = TimeLeft(options.limits.seconds)
    report = check_variant(variant, options, watch)
    decisive = [report.system.properties[n] for n in options.limits.enough if report.is_compiled]
    if all(find_result(report, prop).verdict is not Verdict.VIOLATED for prop in decisive):
        options = replace(options, limits=options.limits.with_left(seconds_left()))
        report = check_readings(variant, report, options, watch)
    if report.interrupted:
        raise KeyboardInterrupt
    return report


def _check_further(job: Job, options: Options, watch: Watcher | None) -> list[Surprise]:
    """Return the unmet `tolerates`, `covered` and `cap` expectations of a job."""
    job = replace(job, expectations=tuple(e for e in job.expectations if isinstance(e, _FURTHER)))
    if not job.expectations:
        return []
    report = check(job, options, watch, on_smaller=None, judges_vacuity=False)
    if report.interrupted:
        raise KeyboardInterrupt
    of_verdicts = unexpected(job, report.results)
    return [one for one in report.surprises if one not in of_verdicts]


# ---------------------------------------------------------------- sites
# Lists the mutations of a spec's code. Its properties, bounds and initial values are not mutated.

#: The fields that hold a condition that a step waits for.
_GUARDS = frozenset({"when", "guard", "where"})
_WAITING = (s.Await, s.Require)
#: The library is taken to be right.
_LIBRARY = "prelude/"


def list_mutations(job: Job) -> list[Mutation]:
    """Return the mutations in the order of the text. Raises `Mistakes`.

    Code that the front end generates has no source to edit, and is left out.
    """
    files = tuple(map(_remove_hiding, job.files))
    program = program_of(job if files == job.files else replace(job, files=files))
    code = (program.codes, program.procs, program.actions, program.starts, _called(program))
    written: dict[Source, list[Node]] = {}
    for parsed in job.files:
        if not parsed.source.name.startswith(_LIBRARY):
            written[parsed.source] = list(inside(parsed.file))
    found = []
    for mutation in set(_find_mutations(code)):
        nodes = written.get(mutation.span.source, ())
        around = (node for node in nodes if node.span.start <= mutation.span.start < node.span.end)
        if any(edit_node(node, mutation) for node in around):
            found.append(mutation)
    return sorted(found, key=_order)


def _remove_hiding(parsed: Parsed) -> Parsed:
    """Remove the `hide` lines of the user's components, which move their steps to the `use`."""
    if parsed.source.name.startswith(_LIBRARY):
        return parsed
    items = tuple(
        replace(item, members=tuple(m for m in item.members if not isinstance(m, ast.Hide)))
        if isinstance(item, ast.Component)
        else item
        for item in parsed.file.items
    )
    return replace(parsed, file=replace(parsed.file, items=items))


def _called(program: Program) -> tuple[Function, ...]:
    """The functions that code calls, also through others: those of properties alone are not changed."""
    functions = program.functions_by_name
    names = list(_calls((program.codes, program.procs, program.actions, program.starts)))
    found: dict[str, Function] = {}
    for name in names:
        if name in functions and name not in found:
            found[name] = functions[name]
            names += _calls(functions[name].body)
    return tuple(found.values())


def _calls(value: Any) -> Iterator[str]:
    if isinstance(value, tuple):
        for part in value:
            yield from _calls(part)
    elif isinstance(value, Node) and not s.is_emit(value):
        if isinstance(value, x.Call):
            yield value.function
        for field in value._fields:
            yield from _calls(getattr(value, field))


def _order(m: Mutation) -> tuple[str, int, int, str, str]:
    return m.span.source.name, m.span.start, m.span.end, m.rule, m.after


def _find_mutations(value: Any) -> Iterator[Mutation]:
    if isinstance(value, tuple) and not isinstance(value, Span):
        for part in value:
            yield from _find_mutations(part)
    elif isinstance(value, Node) and not s.is_emit(value):  # no property can notice an `emit`
        yield from mutate_node(value)
        for field in value._fields:
            inner = getattr(value, field)
            if field in _GUARDS or (isinstance(value, _WAITING) and field == "condition"):
                yield from mutate_guard(inner)
            yield from _find_mutations(inner)


# ---------------------------------------------------------------- edits
# Applies a mutation to the syntax tree, so that a mutant means what the edited text would mean.
#
# The type checker inlines functions into properties, evaluates constants and omits range checks that the
# types make unnecessary. An edit of the checked program would miss all of that. Every node keeps its
# span, by which the assertions of a mutant are matched with the original's.

_STATEMENTS = (ast.Assign, ast.CallStatement, ast.Send, ast.Broadcast, ast.Reply, ast.Sync)
_ONE = ast.Number(1)


def apply_mutation(job: Job, mutation: Mutation) -> Job:
    """Return the job with the mutation in its spec."""
    return replace(job, files=replace_nodes(job.files, lambda node: edit_node(node, mutation)))


def edit_node(node: Node, mutation: Mutation) -> Node | None:
    """Return what a mutation makes of a node of the syntax tree, or None if it is not the site."""
    site = mutation.span
    if node.span != site:
        return _remove_bound(node, site) if mutation.edit is Edit.REMOVE_CONDITION else None
    match mutation.edit, node:
        case Edit.SWAP_COMPARISON, ast.Binary(_, op) if op in SWAPPED:
            return replace(node, op=SWAPPED[op])
        case Edit.LOWER_MAJORITY, ast.Call():
            return ast.Binary(node, "-", _ONE).at(site)
        case Edit.LOWER_THRESHOLD, ast.Count():
            return replace(node, is_lowered=True)
        case Edit.ALLOW_MISSING_NODE, ast.Binary(some, "==", whole):
            # `some == whole` becomes `(whole minus some).len <= 1`.
            difference = ast.Binary(whole, "minus", some).at(site)
            missing = ast.Member(difference, ast.Ident("len")).at(site)
            return ast.Binary(missing, "<=", _ONE).at(site)
        case Edit.ALLOW_EXCEPTION, ast.Quantified("forall", binders, body):
            # The body may be false for one value.
            exceptions = ast.Comprehension(binders, ast.Negated(body).at(body.span))
            count = ast.Fold(ast.Name(ast.Ident("count")), _ONE, exceptions).at(site)
            return ast.Binary(count, "<=", _ONE).at(site)
        case Edit.REMOVE_STATEMENT, _ if isinstance(node, _STATEMENTS):
            return ast.Skip().at(site)
        case Edit.REMOVE_CONDITION, _ if not isinstance(node, ast.Ident | ast.Pattern):
            return ast.Truth(True).at(site)
    return None


def _remove_bound(node: Node, site: Span) -> Node | None:
    """Return `x in low..high` without the bound at a site. Each bound is a conjunct of its own."""
    match node:
        case ast.Binary(value, "in", ast.Interval(low, high)):
            if site == low.span:
                return ast.Binary(value, "<=", high).at(node.span)
            if site == high.span:
                return ast.Binary(low, "<=", value).at(node.span)
    return None


# ---------------------------------------------------------------- rules
# The mutation rules, which find their sites in a checked program because they depend on types.
#
# Each imitates a common slip: a forgotten condition, a bound that is off by one, a quorum that is one short,
# or a missing line.

#: The text after a removal.
NOTHING = "nothing"
#: The operator that replaces each comparison.
SWAPPED = {"<": "<=", "<=": "<", ">": ">=", ">=": ">", "==": "!=", "!=": "=="}

_SYMBOLS = {Op.LT: "<", Op.LE: "<=", Op.GT: ">", Op.GE: ">=", Op.EQ: "==", Op.NE: "!="}
_REMOVED: dict[type, str] = {
    s.Assign: "update",
    s.SetLocal: "update",
    s.Send: "send",
    s.Broadcast: "send",
    s.Sync: "sync",
}


class Edit(enum.Enum):
    """What a mutation does to the source at its site."""

    SWAP_COMPARISON = enum.auto()
    LOWER_MAJORITY = enum.auto()
    LOWER_THRESHOLD = enum.auto()
    ALLOW_MISSING_NODE = enum.auto()
    ALLOW_EXCEPTION = enum.auto()
    REMOVE_STATEMENT = enum.auto()
    REMOVE_CONDITION = enum.auto()


class Mutation(Frozen):
    """A change of a spec, the same for all its models. `before` and `after` are for reports."""

    rule: str
    span: Span
    before: str
    after: str
    edit: Edit


def mutate_node(node: Node) -> Iterator[Mutation]:
    """Yield the mutations of an expression, statement or handler as a whole."""
    if isinstance(node, x.Apply) and _is_written_comparison(node):
        left, right = (join_lines(operand.span) for operand in node.args)
        after = f"{left} {SWAPPED[_SYMBOLS[node.op]]} {right}"
        yield _describe("comparison", node, after, Edit.SWAP_COMPARISON)
    match node:
        case x.Apply(Op.MAJORITY):
            yield _describe("quorum", node, f"{join_lines(node.span)} - 1", Edit.LOWER_MAJORITY)
        case QuorumHandler(count) | s.Collect(count) if not _is_one(count):
            text = join_lines(count.span)
            yield Mutation(
                "quorum", count.span, f"{text} of", f"{text} - 1 of", Edit.LOWER_THRESHOLD
            )
        case x.Apply(Op.EQ, (some, x.Apply(Op.ALL) as whole)):
            after = f"{join_lines(some.span)} is all of {join_lines(whole.span)} but one"
            yield _describe("quorum", node, after, Edit.ALLOW_MISSING_NODE)
        case x.Fold(x.Quantifier.FORALL, (x.Binder(_, t.Role(), x.Apply(Op.ALL)),)):
            after = f"{join_lines(node.span)}, with one exception"
            yield _describe("quorum", node, after, Edit.ALLOW_EXCEPTION)
        case _ if type(node) in _REMOVED and not _defines_local(node):
            yield _describe(_REMOVED[type(node)], node, NOTHING, Edit.REMOVE_STATEMENT)


def mutate_guard(guard: x.Expr) -> Iterator[Mutation]:
    """Yield the removal of each conjunct of a guard, and of each bound of `x in low..high`."""
    for part in x.list_written_conjuncts(guard):
        for site in _list_bounds(part) or (part,):
            yield _describe("guard", site, NOTHING, Edit.REMOVE_CONDITION)


def _list_bounds(test: x.Expr) -> tuple[x.Expr, ...]:
    """Return the ends of the range in `x in low..high`, and nothing for any other condition."""
    match x.conjuncts(test):
        case [x.Apply(Op.LE, (low, _)), x.Apply(Op.LE, (_, high))] if (
            low.span.source is test.span.source
            and test.span.start < low.span.start < high.span.start < test.span.end
        ):
            return low, high
    return ()


def _describe(rule: str, node: Node, after: str, edit: Edit) -> Mutation:
    return Mutation(rule, node.span, join_lines(node.span), after, edit)


def _is_written_comparison(node: x.Apply) -> bool:
    """Exclude the comparisons that the type checker makes of something else, such as `x in {a, b}`."""
    if node.op not in _SYMBOLS:
        return False
    left, right = node.args
    sources = {node.span.source, left.span.source, right.span.source}
    if len(sources) > 1 or left.span.end > right.span.start:
        return False
    between = Span(node.span.source, left.span.end, right.span.start)
    return between.text.strip(" ()\n") == _SYMBOLS[node.op]


def _is_one(count: x.Expr) -> bool:
    return isinstance(count, x.Lit) and count.value == 1


def _defines_local(node: Node) -> bool:
    """`var` and `return` also set a local, which would be undefined without them."""
    return isinstance(node, s.SetLocal) and bool(re.match(r"(var|return)\b", node.span.text))
