"""What people see: reports as text, and tables. Colour only on a terminal."""

from __future__ import annotations

import textwrap
from collections.abc import Iterator, Mapping, Sequence
from typing import TYPE_CHECKING

import click

from dsmc.base.aliases import forward
from dsmc.base.frozen import replace
from dsmc.base.source import COMMAND_LINE, Span
from dsmc.checker.api import Report, within
from dsmc.checker.coverage.annotate import Row, never_received, pages
from dsmc.checker.expectations import is_ruled_out
from dsmc.checker.results import LogEntry, Result
from dsmc.engine.liveness.graph import many
from dsmc.engine.outcome import Engine, Verdict
from dsmc.ir import types as t
from dsmc.ir.names import shown
from dsmc.ir.system import Action, NoError, System
from dsmc.reduce.declined import Declined
from dsmc.reduce.plan import SWITCHES
from dsmc.reduce.symmetry.detect import explain_asymmetry
from dsmc.reports.basis import get_basis
from dsmc.traces.render.text import render
from dsmc.traces.why import said

if TYPE_CHECKING:
    from dsmc.analyses.prove import Proof
    from dsmc.analyses.simulation import Simulation, Tests
    from dsmc.checker.tolerance.results import Tolerance
    from dsmc.engine.simulate import Simulated
    from dsmc.frontend.project import Job
    from dsmc.traces.model import Trace

_COLOURS = {Verdict.HOLDS: "green", Verdict.VIOLATED: "red", Verdict.UNKNOWN: "yellow"}
_NO_PROPERTIES = "the spec has no properties; add one, such as `invariant NAME { … }`"
#: Other attempts are mentioned if they took this many seconds.
_NOTICEABLE = 5.0
#: A longer list of reductions gets several lines.
_WIDTH = 110
#: The variants that search changed programs, and decide no property of the report.
_OTHER_PROGRAMS = ("coverage", "fault analysis")

__getattr__ = forward(__name__, "dsmc.cli.process.progress", "progress")


def report_text(
    report: Report, *, traces: bool = True, printed: Mapping[str, Trace] | None = None
) -> str:
    """A report: the traces of what went wrong, a line for each property, what was covered."""
    told = _traces(report, printed) if traces else ()
    return "\n".join([*told, _summary(report)]) + _explosion(report)


def _explosion(report: Report) -> str:
    found = report.explosion
    if found is None:
        return ""
    verified: dict[tuple[str, ...], list[str]] = {}
    for result in report.results:
        verified.setdefault(result.verified, []).append(result.name)
    sections = {
        "verified": [
            f"{', '.join(names)}: no violation {'; none '.join(scopes)}"
            for scopes, names in verified.items()
            if scopes
        ],
        f"distinct values in {found.sample:,} sampled states": [
            f"{count:>6,}  {label}" for label, count in found.values
        ],
        f"faults multiply the states within {many(found.steps, 'step')} by": [
            f"{factor:>6}  {fault}" for fault, factor in found.faults
        ],
        "to try next": list(found.advice),
    }
    blocks = ("\n    ".join([f"  {head}:", *lines]) for head, lines in sections.items() if lines)
    return "\n" + "\n".join(blocks) + "\n"


def is_counterexample(job: Job, result: Result) -> bool:
    """Whether the result has a trace that a report prints."""
    is_violated = result.trace is not None and result.verdict is Verdict.VIOLATED
    return is_violated and not is_ruled_out(job, result)


def _traces(
    report: Report | Simulation | Proof, printed: Mapping[str, Trace] | None = None
) -> Iterator[str]:
    """Yield the counterexamples. Of those already `printed`, only the required faults are new."""
    for result in report.results:
        if (trace := result.trace) is None or not is_counterexample(report.job, result):
            continue
        early = (printed or {}).get(trace.name)
        if early is None:
            yield render(trace)
        elif _measure(trace) < _measure(early):
            yield f"A smaller counterexample to {trace.name} was found.\n{render(trace)}"
        elif _needs_other_steps(trace, early):
            yield f"The fault analysis of {trace.name} used another counterexample.\n{render(trace)}"
        elif trace.needs and not early.needs:
            yield "".join([f"{trace.name}:\n", *(f"  {need.text}\n" for need in trace.needs)])


def _needs_other_steps(trace: Trace, early: Trace) -> bool:
    """Would the required faults name nodes or steps that the `early` trace does not show?"""
    end = 1 + max((number for need in trace.needs for number in need.steps), default=-1)
    new, old = ([(step.lane, step.title) for step in one.steps[:end]] for one in (trace, early))
    return new != old


def _measure(trace: Trace) -> tuple[int, int]:
    return trace.length, sum(bool(step.fault) for step in trace.steps)


def simulation_text(simulation: Simulation) -> str:
    """A simulation: traces, verdicts, and how often each action was taken."""
    return "\n".join([*_traces(simulation), summarise_simulation(simulation), _actions(simulation)])


def summarise_simulation(simulation: Simulation) -> str:
    """Return the verdicts of a simulation and the runs behind them."""
    plan, found = simulation.plan, simulation.simulated
    rate = found.steps / max(found.seconds, 1e-9)
    runs = f"{found.runs:,} run{'s' * (found.runs != 1)} of up to {plan.depth:,} steps"
    stopped = f"; stopped: {found.stopped}" if found.stopped else ""
    covered = [
        f"{runs} ({plan.scheduler}, seed {plan.seed}): {found.steps:,} steps,"
        f" {found.states:,} distinct states{stopped}",
        f"in {found.seconds:.2f} s{_engine(found.engine, rate, 'steps')}",
        *filter(None, [found.engine.note]),
    ]
    return _told(
        simulation, [*covered, *(_describe_tests(simulation.tests) if simulation.tests else ())]
    )


def _describe_tests(tests: Tests) -> list[str]:
    suite = tests.suite
    covered = len(suite.points) - len(suite.uncovered)
    tried = f"{suite.tried:,}{'; stopped at half the time limit' * bool(suite.stopped)}"
    return [
        f"tests: {many(len(suite.runs), 'passing run')} in {tests.folder}, chosen from {tried}",
        f"they cover {covered} of {len(suite.points)} handlers, actions, branches and faults",
        *(
            click.style(f"not covered: {p.sort.value} `{p.name}`{_at(p.span)}", fg="yellow")
            for p in suite.uncovered
        ),
    ]


def proof_text(proof: Proof) -> str:
    """What was proved; how what is violated is violated, and why what is not proved is not."""
    unproved = [
        render(r.trace) for r in proof.results
        if r.trace is not None and r.verdict is Verdict.UNKNOWN
    ]  # fmt: skip
    left_out = f" ({proof.left_out:,} more were not tried)" if proof.left_out else ""
    covered = [
        f"k-induction up to k = {proof.k}, in {proof.seconds:.2f} s",
        f"{many(proof.candidates, 'candidate')} for auxiliary invariants{left_out},"
        f" from {many(proof.sample, 'state')}",
    ]
    return "\n".join([*_traces(proof), *unproved, _told(proof, covered)])


def _actions(simulation: Simulation) -> str:
    found = simulation.simulated
    rows: list[tuple[str, ...]] = [
        (shown(a.name), _line(a), f"{found.taken[n]:,}", f"{found.enabled[n]:,}", _never(found, n))
        for n, a in enumerate(simulation.system.actions)
    ]
    return table(rows, ("action", "line", "taken", "enabled", ""))


def _line(action: Action) -> str:
    """Where the action was written: several handlers may take one kind of message."""
    span = action.origin.span
    return str(span.line) if span.source.name not in ("", COMMAND_LINE) else ""


def _never(found: Simulated, number: int) -> str:
    if found.taken[number] or not found.steps:
        return ""
    return click.style("never taken" if found.enabled[number] else "never enabled", fg="yellow")


def title(report: Report | Simulation | Proof | Tolerance) -> str:
    """What was checked."""
    name = report.job.name
    return f"{report.system.name}: {name}" if name else report.system.name


def _summary(report: Report) -> str:
    based = _rounds(report) or _covered(report)
    notes: list[str] = []
    for note in report.notes:
        is_long_list = note == report.statistics.reductions and len(note) > _WIDTH
        notes += _list_reductions(note) if is_long_list else [note]
    covered = [*_unused_handlers(report), *notes, based, *_other_searches(report)]
    return _told(report, covered, get_basis(report).render_lines())


def _list_reductions(used: str) -> Iterator[str]:
    """One reduction per line, under a heading for each search."""
    for number, item in enumerate(used.split("; ")):
        search, _, reduction = item.rpartition(": ")
        if search or not number:
            yield f"{search}, with reductions:" if search else "reductions:"
        yield from textwrap.wrap(reduction, _WIDTH, initial_indent="  ", subsequent_indent="    ")


def _unused_handlers(report: Report) -> list[str]:
    found = report.unused_handlers
    if found is None:
        return []
    what = "never ran" if found.certain else f"never ran in a partial search ({found.why})"
    return [click.style(f"handler {what}: {p.name}{_at(p.span)}", fg="yellow") for p in found.never]


def _other_searches(report: Report) -> list[str]:
    """Account for the time that the reported search does not explain."""
    total = sum(entry.seconds for entry in report.attempts)
    if (
        report.cached
        or len(report.attempts) <= 1
        or total - report.statistics.seconds < _NOTICEABLE
    ):
        return []
    return [f"{len(report.attempts)} attempts took {total:.1f} s; --explain-reductions lists them"]


def _rounds(report: Report) -> str:
    """What a lineage-driven search has looked at."""
    r = report.rounds
    if r is None:
        return ""
    runs = f"{r.runs:,} run{'s' * (r.runs != 1)} of {r.number} rounds"
    stopped = f"; stopped: {report.statistics.stopped}" if report.statistics.stopped else ""
    return (
        f"{runs}, faults up to round {r.with_faults}, in {report.statistics.seconds:.2f} s{stopped}"
    )


def _told(
    report: Report | Simulation | Proof, covered: list[str], basis: Sequence[str] = ()
) -> str:
    """The verdicts, what they are based on, and what was expected."""
    width = max((len(r.name) for r in report.results), default=0)
    lines = [click.style(title(report), bold=True)]
    for r in report.results:
        text = outcome(r, expected=is_ruled_out(report.job, r))
        lines.append(f"  {r.name:<{width}}  {text}")
    if not report.results and all(isinstance(p, NoError) for p in report.system.properties):
        lines.append(click.style(f"  {_NO_PROPERTIES}", fg="yellow"))
    lines += [f"  {line}" for line in (*covered, _bounds(report.system), *basis) if line]
    lines += [
        click.style(f"  expected: {s.expected}; found: {s.found}", fg="red") for s in report.surprises
        if report.job.expectations or not s.property
    ]  # fmt: skip
    return "\n".join(lines) + "\n"


def coverage_text(report: Report) -> str:
    """How often steps ran each part of the spec, beside its lines; what never was."""
    found = report.coverage
    if found is None:
        return ""
    s = found.statistics
    whole = "all" if s.complete else f"the first (stopped: {s.stopped})"
    lines = [f"  steps by line, from {whole} {s.states:,} states, counted by the Python engine", ""]
    for page in pages(found):
        lines += [*([f"  {page.file}"] if page.file else []), *map(_row, page.rows), ""]
    ends = {
        "never received": never_received(found),
        "never true": [f"`{said(span)}`{_at(span)}" for span in found.never_true],
        "never false": [f"`{said(span)}`{_at(span)}" for span in found.never_false],
    }
    lines += [f"  {what}: {', '.join(which)}" for what, which in ends.items() if which]
    return "\n".join(lines).rstrip() + "\n"


def _row(row: Row) -> str:
    text = f"{row.count or 'never':>9{',' if row.count else ''}}  {row.line or '':>4}  {row.text}"
    return text if row.count else click.style(text, fg="yellow")


def reductions_text(report: Report) -> str:
    """Why reductions were declined, and every attempt with its cost."""
    deciding = (e for e in report.attempts if not e.variant.startswith(_OTHER_PROGRAMS))
    declined = dict.fromkeys(one for entry in deciding for one in entry.declined)
    lines = [f"{r.sentence}{_at(r.span)}" for r in explain_asymmetry(report.system)]
    lines += [_describe_declined(one) for one in declined if one.switch == "symmetry"]
    lines = list(dict.fromkeys(lines)) or ["nothing in the spec breaks symmetry"]
    lines += [
        f"declined {SWITCHES[one.switch].title}: {_describe_declined(one)}"
        for one in declined
        if one.switch != "symmetry"
    ]
    if report.attempts:
        head = ("attempt", "engine", "states", "seconds", "outcome")
        lines += ["", *table(list(map(_attempt, report.attempts)), head).splitlines()]
    return "".join(f"  {line}".rstrip() + "\n" for line in lines)


def _describe_declined(one: Declined) -> str:
    return f"{one.reason} ({one.file}:{one.line})" if one.file else one.reason


def _attempt(entry: LogEntry) -> tuple[str, ...]:
    s = entry.statistics
    name = entry.description if s or entry.reason == "audit" else f"prepare {entry.description}"
    name = f"{entry.variant}: {name}" if entry.variant else name
    engine, states = (s.engine.name, f"{s.states:,}") if s else ("", "")
    return name, engine, states, f"{entry.seconds:.2f}", entry.outcome


def _at(span: Span) -> str:
    return f" ({span.source.name}:{span.line})" if span.source.name else ""


def outcome(result: Result, *, expected: bool = False) -> str:
    """A verdict in words; green if it is `expected`."""
    word = click.style(result.word, fg=_COLOURS[Verdict.HOLDS if expected else result.verdict])
    steps = (
        f" in {result.steps} step{'s' * (result.steps != 1)}" if result.steps is not None else ""
    )
    vacuous = f", {click.style(result.vacuity.text, fg='yellow')}" if result.vacuity else ""
    note = result.note or ("" if result.shortest else "may not be the shortest")
    return f"{word}{steps}{vacuous}" + (f" ({note})" if note else "")


def brief(result: Result) -> str:
    """A verdict for a table, without its reasons."""
    vacuity = result.vacuity and replace(result.vacuity, reasons=())
    return outcome(replace(result, note="", vacuity=vacuity))


def _covered(report: Report) -> str:
    statistics, cached = report.statistics, report.cached
    if statistics.engine.name == "z3":
        most = max(0, statistics.depth - 1)
        return f"bounded model checking up to {most} steps, in {statistics.seconds:.2f} s"
    counts = f"{many(statistics.states, 'state')}, {many(statistics.transitions, 'transition')}"
    rate = (statistics.transitions - statistics.earlier) / max(statistics.seconds, 1e-9)
    engine = _engine(statistics.engine, rate, "transitions")
    seconds = f"{statistics.seconds:.2f} s{engine}"
    if statistics.complete:
        how = "cached" if cached else f"in {seconds}"
        return f"{counts}, depth {statistics.depth}; exhaustive, {how}"
    why = statistics.stopped or "all properties are decided"
    depth = f"complete to depth {statistics.complete_depth}"
    if not statistics.depth:
        depth = "initial states not fully enumerated"
    return f"{counts}, {depth}; stopped{', cached' if cached else f' after {seconds}'}: {why}"


def _engine(engine: Engine, rate: float, what: str) -> str:
    """What ran, and how fast: worth saying of what took a while."""
    if engine.name == "python":
        return ""
    threads = f"{engine.threads} thread{'s' * (engine.threads != 1)}"
    speed = f"{rate / 1e6:.1f} M" if rate >= 1e5 else f"{rate:,.0f}"
    return f" (C by {engine.compiler}, {threads}, {speed} {what}/s)"


def _bounds(system: System) -> str:
    """For which sizes the verdicts are: they say nothing of others."""
    sizes = [f"{role.size} {role.name}" for role in system.roles]
    symbols = {
        part.name: part.size for v in system.variables for part in _inside(v.type)
        if isinstance(part, t.Symbols)
    }  # fmt: skip
    sizes += [f"{size} {name}" for name, size in symbols.items()]
    told = [f"for {', '.join(sizes)}"] if sizes else []
    told += [f"within `{within(system)}`"] if within(system) else []
    return ", ".join(told)


def _inside(of: t.Type) -> Iterator[t.Type]:
    yield of
    for part in t.parts(of):
        yield from _inside(part)


def table(rows: list[tuple[str, ...]], head: tuple[str, ...]) -> str:
    """Rows in columns; numbers to the right."""
    widths = [max(len(click.unstyle(row[i])) for row in (head, *rows)) for i in range(len(head))]
    lines = []
    for row in (head, *rows):
        cells = []
        for cell, width in zip(row, widths, strict=True):
            gap = " " * (width - len(click.unstyle(cell)))
            number = click.unstyle(cell).replace(",", "").replace(".", "").isdigit()
            cells.append(gap + cell if number else cell + gap)
        lines.append("  ".join(cells).rstrip())
    return "\n".join(lines) + "\n"
