"""Writes a trace as a `scenario`, in a file with a model that checks it.

Each step has candidate lines, the most precise first. A line is used only if it type-checks and
matches the step, because not every value has a literal. `expect` lines resolve nondeterminism.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator
from itertools import takewhile

from dsmc.backends.python.machine import PythonMachine, TracedStep
from dsmc.base.diagnostics import Mistakes
from dsmc.base.frozen import replace
from dsmc.base.source import Source
from dsmc.frontend.compile import compile_job, unchosen
from dsmc.frontend.project import Job
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.format import format_source
from dsmc.frontend.syntax.parser import parse
from dsmc.frontend.typecheck.expansion import list_items
from dsmc.ir import system as y
from dsmc.ir.faults import REACTIONS, STOPPING, Trait, list_faults
from dsmc.ir.names import is_own
from dsmc.ir.show import show
from dsmc.traces.record.changes import apart, chosen
from dsmc.traces.record.data import Change, Step, TraceData
from dsmc.traces.scenarios.enact import enact, match_steps

_NAME = re.compile(r"\w+(\.\w+)*")
#: `reproduces` gives up after this many states.
_STATE_LIMIT = 100_000
_REVIEW = (
    "# A correct protocol may take the same steps, so the property itself guards the fix.",
    "# If the fix does rule them out, enable the next line too.",
)

#: Steps that a scenario calls by their title.
_STEP_WORDS = {*list_faults(Trait.SCRIPTED), *REACTIONS} - {*STOPPING}


def export_scenario(job: Job, trace: TraceData, spec_path: str) -> str:
    """Return a file that imports the spec from `spec_path`. A counterexample must be `impossible`."""
    assert trace.execution is not None
    is_violation = trace.verdict == "violated"
    name = re.sub(r"\W", "_", f"{trace.name}_{'regression' if is_violation else 'path'}")
    while any(prop.name == name for prop in trace.execution.system.properties):
        name += "_2"
    instance = job.instance
    settings = (
        instance.faults,
        instance.network,
        instance.detector,
        *instance.explore,
        *_find_settings(job, trace),
    )
    lines = [
        *([f"## A run that violated {trace.name}."] if is_violation else []),
        f"scenario {name}{' impossible' * is_violation} {{",
        *_write_script(job, trace),
        "}\n",
        f"model {name} {{",
        *(f"const {ident.text} = {value.span.text}" for ident, value in instance.constants),
        *(setting.span.text for setting in settings if setting is not None),
        *_write_expectations(job, trace, name),
        "}\n",
    ]
    return f'import "{spec_path}"\n\n' + format_source(name, "\n".join(lines))


def reproduces(job: Job, exported: str) -> bool:
    """Can the job's system, as it is now, follow an exported scenario to its end?"""
    parsed = parse(Source("scenario", exported))
    if parsed.problems:  # an import cannot name a path that contains a quotation mark
        return False
    (name,) = (item.name.text for item in parsed.file.items if isinstance(item, ast.Scenario))
    system = compile_job(replace(job, files=(parsed, *job.files)), (name,))
    (scenario,) = (prop for prop in system.properties if isinstance(prop, y.Scenario))
    return enact(PythonMachine(system), scenario, within=lambda n: n <= _STATE_LIMIT).stuck is None


def _find_settings(job: Job, trace: TraceData) -> Iterator[ast.Setting]:
    """Yield the model's limits and search settings, without which its check might not end.

    No line can expect an assertion by name, so stopping at another violation would let it pass.
    """
    for model in parse(job.span.source).file.items if job.settings else ():
        if isinstance(model, ast.Model) and model.name.text == job.name:
            settings = (item for item in model.items if isinstance(item, ast.Setting))
            yield from (s for s in settings if not (_is_assertion(trace) and "until" in s.words))


def _is_assertion(trace: TraceData) -> bool:
    assert trace.execution is not None
    assertions = (p for p in trace.execution.system.properties if isinstance(p, y.Assertion))
    return any(p.name == trace.name and not p.is_deadline for p in assertions)


def _write_expectations(job: Job, trace: TraceData, name: str) -> list[str]:
    """Expect only what every correct fix satisfies.

    The property itself is always expected, since any edit may make this one run impossible.
    """
    if trace.verdict != "violated":
        return [f"expect {name} possible"]
    # An assertion's name changes with its line, and every model expects assertions to hold.
    guard = f"expect {'no_range_error' if _is_assertion(trace) else trace.name} holds"
    if _negate_invariant(job, trace):
        return [guard, f"expect {name} impossible"]
    return [guard, *_REVIEW, f"# expect {name} impossible"]


def _write_script(job: Job, trace: TraceData) -> list[str]:
    assert trace.execution is not None
    system, state = trace.execution.system, trace.execution.first
    machine = PythonMachine(system)
    steps = list(zip(trace.execution.steps, trace.steps[1:], strict=True))
    candidates = [list(_propose(trace, taken, step)) for taken, step in steps]
    compiled = _compile(job, [line for lines in candidates for line in lines])
    script = _expect(trace, trace.steps[0].changes)
    script += [f"expect not {trace.lanes[lane].name}.up" for lane in trace.steps[0].crashed]
    for (taken, step), lines in zip(steps, candidates, strict=True):
        if taken.target is None:
            script.append(f"# The next step fails: {step.title}")
            break
        if step.number - 1 == trace.loop:
            script.append("# The cycle starts here.")
        line, others = "...", {state}
        for candidate in filter(compiled.__contains__, lines):
            take = compiled[candidate]
            assert isinstance(take, y.Take)
            matching = match_steps(machine, state, take)
            targets = {match.target for match in matching if match.target is not None}
            if taken.target in targets:
                line, others = candidate, targets
                break
        is_vague = line.startswith(("...", "fault ")) or line.endswith(" step")
        script.append(f"{line}  # {step.title}" if is_vague else line)
        state = taken.target
        alternatives = map(machine.decode, apart(state, others))
        script += _expect(trace, chosen(system, trace.states[step.number], alternatives))
    invariant = _negate_invariant(job, trace)
    if not invariant:
        stated = set(takewhile(lambda line: line.startswith("expect "), reversed(script)))
        final = _expect(trace, chosen(system, trace.states[-1], trace.states))
        script += [line for line in final if line not in stated]
    valid = _compile(job, [line for line in script if line.startswith("expect ")])
    return [line for line in script if line in valid or not line.startswith("expect ")] + invariant


def _propose(trace: TraceData, taken: TracedStep, step: Step) -> Iterator[str]:
    """Yield lines that may match a step, the most precise first."""
    origin = taken.action.origin
    node = "" if step.lane is None else trace.lanes[step.lane].name
    title = "start" if origin.construct is y.Construct.START else origin.title
    if origin.written_kind in (y.Kind.ACTION, y.Kind.REQUEST, y.Kind.TIMEOUT) and _NAME.fullmatch(
        title
    ):
        call = f"{node}.{title}".removeprefix(".")
        params = {p.name for p in taken.action.params if not is_own(p.name)} - {origin.node}
        arguments = [_write_value(show(of, v), trace) for n, v, of in taken.labels if n in params]
        yield from [f"{call}({', '.join(arguments)})", call] if arguments else [call]
    if origin.component_fault:
        yield title
    for event in taken.events:
        if event.kind in ("receive", "lose", "duplicate", "reorder", "delay"):
            sender, receiver = (trace.lanes[n].name for n in event.values[:2])
            message = _write_value(show(event.types[2], event.values[2]), trace)
            for text in (message, message.partition("(")[0]):
                if event.kind == "receive":
                    yield f"{receiver} on {text} from {sender}"
                else:
                    word = origin.fault if origin.fault in list_faults(Trait.ALTERS) else event.kind
                    yield f"{word} {text} from {sender} to {receiver}"
    if step.cut is not None and (step.cut.groups or not step.cut.pairs):
        yield f"partition {step.cut.text}" if step.cut.pairs else "heal"
    is_environment = step.fault or origin.written_kind in (y.Kind.RECOVERY, y.Kind.FAULT)
    if node and not is_environment:
        if origin.labels:
            yield f"{node} step {origin.labels[0]}"
        yield f"{node} step"
    elif is_environment:
        words = ("crash", "byzantine", "fault") if step.fault else ("restart", "tick")
        nodes = [node] if node else [lane.name for lane in trace.lanes]
        titled = [title] if title in _STEP_WORDS else []
        yield from (f"{word} {name}" for word in titled or words for name in nodes)


def _write_value(text: str, trace: TraceData) -> str:
    """Number the only node of a role: in an expression, the role's name is the set of its nodes."""
    for lane in trace.lanes:
        if lane.name and lane.name == lane.role:
            text = re.sub(rf"\b{lane.name}\b", f"{lane.name}.1", text)
    return text


def _expect(trace: TraceData, values: Iterable[Change]) -> list[str]:
    lines = []
    for one in values:
        owner = "" if one.owner is None else f"{trace.lanes[one.owner].name}."
        lines.append("expect " + _write_value(f"{owner}{one.name} == {one.now}", trace))
    return lines


def _negate_invariant(job: Job, trace: TraceData) -> list[str]:
    """Return the line that expects the violation, if the trace violates an `invariant`."""
    for item in list_items(job.files) if "." not in trace.name else ():  # its text is unqualified
        match item:
            case ast.Formula("invariant", ast.Ident(trace.name), value):
                parts = [value.span.text]
                if isinstance(value, ast.ValueWithLocals):
                    parts = [f"let {v.name.text} = ({v.value.span.text}):" for v in value.locals]
                    parts.append(value.value.span.text)
                return ["expect not (", *parts, ")"]
    return []


def _compile(job: Job, lines: list[str]) -> dict[str, y.ScriptStep]:
    """Type-check scenario lines against the spec, leaving out those with errors."""
    lines = list(dict.fromkeys(lines))
    while lines:
        text = "\n".join(f"scenario _line_{n} {{ {line} }}" for n, line in enumerate(lines))
        source = Source("scenario", text)
        try:
            program = unchosen(replace(job, files=(parse(source), *job.files)))
        except Mistakes as errors:
            invalid = {d.span.line for d in errors.diagnostics if d.span.source is source}
            if not invalid:
                raise
            lines = [line for n, line in enumerate(lines, start=1) if n not in invalid]
            continue
        return {
            lines[prop.span.line - 1]: prop.steps[0]
            for prop in program.properties
            if isinstance(prop, y.Scenario) and prop.span.source is source
        }
    return {}
