"""Writes a trace as a `scenario`, in a file with a model that checks it.

Each step has candidate lines, the most precise first. A line is used only if it type-checks and
matches the step, because not every value has a literal. `expect` lines resolve nondeterminism.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from itertools import groupby, takewhile
from typing import NamedTuple

from dsmc.backends.accelerated.wide import build_machine
from dsmc.backends.python.events import MessageEvent
from dsmc.backends.python.machine import PythonMachine, TracedStep
from dsmc.base.diagnostics import Mistakes
from dsmc.base.escaping import can_import
from dsmc.base.frozen import Node, replace
from dsmc.base.source import Source
from dsmc.engine.machine import State
from dsmc.frontend.compile import compile_job, unchosen
from dsmc.frontend.prelude.library import is_prelude
from dsmc.frontend.project import Job
from dsmc.frontend.quoting import describe_clause, list_fault_clauses, quote_qualified
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.format import format_source
from dsmc.frontend.syntax.parser import parse
from dsmc.frontend.syntax.trees import inside
from dsmc.frontend.typecheck.expansion import list_items
from dsmc.frontend.typecheck.expansion.networks import UNORDERED
from dsmc.frontend.typecheck.ineffective import depends_on_network
from dsmc.frontend.typecheck.program import check_spec
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.faults import REACTIONS, STOPPING, Trait, list_faults
from dsmc.ir.names import is_own, make_identifier, split_qualified
from dsmc.ir.types import NodeId, Role, node_role
from dsmc.traces.record.changes import apart, chosen
from dsmc.traces.record.choices import rebuild_machine
from dsmc.traces.record.data import Change, Step, TraceData
from dsmc.traces.record.phrases import Part, Phrase, fill, map_values
from dsmc.traces.record.terms import Shown, Term, expand
from dsmc.traces.record.threads import find_node
from dsmc.traces.record.timers import is_tick
from dsmc.traces.scenarios.enact import enact, match_steps
from dsmc.traces.scenarios.matching import OF_MESSAGES

#: `reproduces` gives up after this many states.
_STATE_LIMIT = 100_000
_REVIEW = (
    "# A correct protocol may take the same steps, so the property itself guards the fix.",
    "# If the fix does rule them out, enable the next line too.",
)
#: Why `can_import` is false.
UNIMPORTABLE = "an import cannot name a path with a quotation mark, a line break or invalid UTF-8"
_RENAME = f"# Rename the spec and import it here:\n# {UNIMPORTABLE}."

#: Steps that a scenario calls by their title.
_STEP_WORDS = {*list_faults(Trait.SCRIPTED), *REACTIONS} - {*STOPPING}


class _Line(NamedTuple):
    """A line of a scenario. A vague one matches many steps, so a comment says which it stands for."""

    text: str
    is_vague: bool = False
    is_expectation: bool = False


_ANY_STEPS = _Line("...", is_vague=True)


def export_scenario(job: Job, trace: TraceData, spec_path: str) -> str:
    """Return a file that imports the spec from `spec_path`. A counterexample must be `impossible`."""
    is_violation = trace.verdict == "violated"
    name = name_scenario(trace)

    lines = []
    for asked in job.asked:
        if asked.name == trace.property_name:  # the spec does not declare it
            lines.append(f"{asked.keyword} {asked.name} {{ {asked.condition} }}\n")
    if is_violation:
        lines += [
            f"## A run that violated {trace.property_name}.",
            f"scenario {name} impossible {{",
        ]
    else:
        lines.append(f"scenario {name} {{")
    lines += [*_write_script(job, trace), "}\n", *_write_model(job, trace, name)]
    header = f'import "{spec_path}"' if can_import(spec_path) else _RENAME
    return f"{header}\n\n" + format_source(name, "\n".join(lines))


def name_scenario(trace: TraceData) -> str:
    """Return the name of an exported scenario, which no property of the spec has."""
    assert trace.execution is not None
    suffix = "regression" if trace.verdict == "violated" else "path"
    name = make_identifier(f"{trace.property_name}_{suffix}")
    while any(prop.name == name for prop in trace.execution.system.properties):
        name += "_2"
    return name


def _write_model(job: Job, trace: TraceData, name: str) -> list[str]:
    """Return the lines of a model that checks the scenario in the job's own configuration."""
    settings = (*job.instance.explore, *_find_settings(job, trace))
    lines = [f"model {name} {{", *write_environment(job)]
    lines += [setting.span.text for setting in settings]
    return [*lines, *_write_expectations(job, trace, name), "}\n"]


def reproduces(job: Job, exported: str) -> bool:
    """Can the job's system, as it is now, follow an exported scenario to its end?"""
    parsed = parse(Source("scenario", exported))
    if parsed.problems:
        return False
    (script,) = (item for item in parsed.file.items if isinstance(item, ast.Scenario))
    parsed = replace(
        parsed, file=ast.File((script,))
    )  # the job has all else that the file declares
    system = compile_job(replace(job, files=(parsed, *job.files)), (script.name.text,))
    (scenario,) = (prop for prop in system.properties if isinstance(prop, y.Scenario))
    return enact(build_machine(system), scenario, within=lambda n: n <= _STATE_LIMIT).stuck is None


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
    guard = f"expect {'no_range_error' if _is_assertion(trace) else trace.property_name} holds"
    if _negate_invariant(job, trace):
        return [guard, f"expect {name} impossible"]
    return [guard, *_REVIEW, f"# expect {name} impossible"]


def _write_script(job: Job, trace: TraceData) -> list[str]:
    """Return the lines of the scenario: its initial state, its steps, and how it ends."""
    assert trace.execution is not None
    start = trace.steps[0]
    script = _expect(trace, start.changes)
    for lane in start.crashed:
        script.append(_Line(f"expect not {trace.lanes[lane].name}.up", is_expectation=True))
    script += _write_steps(job, trace)

    invariant = _negate_invariant(job, trace)
    if not invariant:
        stated = set(takewhile(lambda line: line.is_expectation, reversed(script)))
        final = _expect(trace, chosen(trace.execution.system, trace.states[-1], trace.states))
        script += [line for line in final if line not in stated]
    valid = _compile(job, [line for line in script if line.is_expectation])
    return [line.text for line in script if line in valid or not line.is_expectation] + invariant


def _write_steps(job: Job, trace: TraceData) -> Iterator[_Line]:
    """Yield a line for each step, and `expect` lines that rule out the other steps which it matches."""
    run = trace.execution
    assert run is not None
    machine = rebuild_machine(run)
    steps = list(zip(run.steps, trace.steps[1:], strict=True))
    candidates = [list(_propose(trace, taken, step)) for taken, step in steps]
    compiled = _compile(job, [line for lines in candidates for line in lines])
    waits = {step.number: wait for wait in _list_waits(trace) for step in wait}

    state = run.first
    for (taken, step), lines in zip(steps, candidates, strict=True):
        if taken.target is None:
            yield _Line(f"# The next step fails: {step.title}")
            return
        if step.number - 1 == trace.loop:
            yield _Line("# The cycle starts here.")

        wait = waits.get(step.number)
        if wait is None:
            valid = {line: compiled[line] for line in lines if line in compiled}
            line, targets = _choose_line(machine, state, taken.target, valid)
            yield _Line(f"{line.text}  # {step.title}") if line.is_vague else line
            other_states = map(machine.decode, apart(taken.target, targets))
            yield from _expect(trace, chosen(run.system, trace.states[step.number], other_states))
        elif step is wait[-1]:
            yield from _write_wait(trace, wait)
        state = taken.target


def _choose_line(
    machine: PythonMachine, source: State, target: State, candidates: dict[_Line, y.ScriptStep]
) -> tuple[_Line, set[State]]:
    """Return the first line that can lead from one state to another, and all states that it leads to."""
    for line, take in candidates.items():
        assert isinstance(take, y.Take)
        matching = match_steps(machine, source, take)
        targets = {step.target for step in matching if step.target is not None}
        if target in targets:
            return line, targets
    return _ANY_STEPS, {source}


def _list_waits(trace: TraceData) -> Iterator[list[Step]]:
    """Yield each series of ticks that has a leap."""
    assert trace.execution is not None
    steps = zip(trace.execution.steps, trace.steps[1:], strict=True)
    for are_ticks, group in groupby(steps, lambda pair: is_tick(pair[0])):
        wait = [step for _, step in group]
        if are_ticks and any(step.leap for step in wait):
            yield wait


def _write_wait(trace: TraceData, wait: list[Step]) -> list[_Line]:
    """Return the lines for many ticks: a gap, and the values of the timers that say how long it is."""
    assert trace.execution is not None
    before = trace.states[wait[0].number - 1]
    after = trace.states[wait[-1].number]
    ticks = sum(step.leap or 1 for step in wait)
    gap = _Line(f"{_ANY_STEPS.text}  # {ticks:,} ticks pass")
    return [gap, *_expect(trace, chosen(trace.execution.system, after, [before]))]


def _propose(trace: TraceData, taken: TracedStep, step: Step) -> Iterator[_Line]:
    """Yield lines that may match a step, the most precise first."""
    origin = taken.action.origin
    actor = find_node(taken)  # the step's lane may be that of a component
    node = trace.lanes[actor.lane].name if actor else ""
    title = "start" if origin.construct is y.Construct.START else origin.title

    is_plain = not (origin.labels or origin.variants)
    is_named = is_plain and (step.thread is None or step.starts_thread)
    if origin.written_kind in (y.Kind.ACTION, y.Kind.REQUEST, y.Kind.TIMEOUT) and is_named:
        yield from _propose_calls(taken, node, title)
    if origin.component_fault:
        yield _Line(title)
    yield from _propose_message_lines(trace, taken)
    if step.cut is not None:
        if not step.cut.pairs:
            yield _Line("heal")
        elif step.cut.groups:
            yield _Line(f"partition {step.cut.text}")

    if step.fault or origin.written_kind in (y.Kind.RECOVERY, y.Kind.FAULT):
        yield from _propose_fault_lines(trace, step, node, title)
    elif node:
        if origin.labels:
            yield _Line(f"{node} step {origin.labels[0]}")
        yield _Line(f"{node} step", is_vague=True)


def _propose_calls(taken: TracedStep, node: str, title: str) -> Iterator[_Line]:
    """Yield lines such as `Client.1.put(2)`, with and without the arguments."""
    origin = taken.action.origin
    calls = [f"{node}.{title}" if node else title]
    calls += [f"{host}.1.{title}" for host in origin.hosts]  # if two imports have the step

    declared = {param.name for param in taken.action.params if not is_own(param.name)}
    arguments = []
    for name, value, value_type in taken.labels:
        if name in declared and name != origin.node:
            arguments.append(_write_values(Shown(value_type, value)))

    for call in calls:
        if arguments:
            yield _Line(f"{call}({', '.join(arguments)})")
        yield _Line(call)


def _propose_message_lines(trace: TraceData, taken: TracedStep) -> Iterator[_Line]:
    """Yield lines such as `B on Put(1) from A` or `lose Put from A to B`, with and without the fields."""
    fault = taken.action.origin.fault
    for event in MessageEvent.among(taken.events):
        if event.kind not in OF_MESSAGES:
            continue
        sender, receiver = (trace.lanes[lane].name for lane in event.link)
        message = expand(Shown(event.message_type, event.content))
        for text in (_write_values(message), message.head):
            if event.kind == "receive":
                yield _Line(f"{receiver} on {text} from {sender}")
            else:
                verb = fault if fault in list_faults(Trait.ALTERS) else event.kind
                yield _Line(f"{verb} {text} from {sender} to {receiver}")


def _propose_fault_lines(trace: TraceData, step: Step, node: str, title: str) -> Iterator[_Line]:
    """Yield lines such as `crash A` or `restart A`. For a step of no node, try every node."""
    if title in _STEP_WORDS:
        verbs = [title]
    elif step.fault:
        verbs = ["crash", "byzantine", "fault"]
    else:
        verbs = ["restart", "tick"]
    nodes = [node] if node else [lane.name for lane in trace.lanes]
    for verb in verbs:
        for name in nodes:
            yield _Line(f"{verb} {name}", is_vague=verb == "fault")


def _write_values(text: Part) -> str:
    """Return a text with its values as expressions."""
    return map_values(Phrase(text), _number_nodes)


def _number_nodes(term: Term) -> Term:
    """Number the only node of a role: in an expression, the role's name is the set of its nodes."""
    match term.source:
        case Shown(Role() as role):
            pass
        case Shown(NodeId() as of, value):
            role, _ = node_role(of, value)
        case _:
            items = []
            for item in term.items:
                key = None if item.key is None else _number_nodes(item.key)
                items.append(item._replace(term=_number_nodes(item.term), key=key))
            return term._replace(items=tuple(items))
    return term._replace(head=f"{role.name}.1") if role.size == 1 else term


def _expect(trace: TraceData, values: Iterable[Change]) -> list[_Line]:
    lines = []
    for change in values:
        owner = "" if change.owner is None else Phrase(trace.lanes[change.owner].name, ".")
        text = fill("expect {}{} == {}", owner, change.name, change.now)
        lines.append(_Line(_write_values(text), is_expectation=True))
    return lines


def _negate_invariant(job: Job, trace: TraceData) -> list[str]:
    """Return the line that expects the violation, if the trace violates an `invariant`."""
    if split_qualified(trace.name)[0]:  # the names in its text lack the qualifier
        return []
    for item in list_items(job.files):
        match item:
            case ast.Formula("invariant", ast.Ident(trace.name), value):
                parts = [value.span.text]
                if isinstance(value, ast.ValueWithLocals):
                    parts = [f"let {v.name.text} = ({v.value.span.text}):" for v in value.locals]
                    parts.append(value.value.span.text)
                return ["expect not (", *parts, ")"]
    return []


def _compile(job: Job, lines: list[_Line]) -> dict[_Line, y.ScriptStep]:
    """Type-check scenario lines against the spec, leaving out those with errors."""
    lines = list(dict.fromkeys(lines))
    while lines:
        text = "\n".join(f"scenario _line_{n} {{ {line.text} }}" for n, line in enumerate(lines))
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


# ---------------------------------------------------------------- environment
# Writes the constants, faults and network of a job into the model of a saved scenario.
#
# A model inherits whatever it does not set. If the spec later dropped a fault or a node, an unfixed bug would
# pass its regression test. So the model also repeats what the spec itself declares, with two exceptions:
#
# * A constant such as `QUORUM = N / 2` is a formula, which a fix may correct.
# * A Boolean or enum constant selects code, as in `if FIXED`, unless a fault line uses it.


def write_environment(job: Job) -> list[str]:
    """Return the lines of a model that keeps the job's environment when its spec changes."""
    items = list_items(job.files, job.instance)
    lines = [*_write_constants(job, items), *_write_faults(job), *_write_network(job, items)]
    if detector := job.instance.detector:
        lines.append(detector.span.text)
    else:
        lines += [item.span.text for item in items if isinstance(item, ast.Detector)][-1:]
    return lines


def _write_constants(job: Job, items: list[ast.Declaration]) -> Iterator[str]:
    given = {name.text: value for name, value in job.instance.constants}
    for name, value in given.items():
        yield f"const {name} = {value.span.text}"

    values = dict(check_spec(job.files, job.instance).constants)
    computed = {item.name.text for item in items if isinstance(item, ast.Const | ast.Function)}
    in_faults = set[str]().union(*map(_list_names, list_fault_clauses(job)))
    for item in items:
        if not isinstance(item, ast.Const) or item.value is None:
            continue
        name = item.name.text
        if name in given or name not in values or is_prelude(item.value.span.source):
            continue
        if computed & _list_names(item.value):
            continue

        line = f"const {name} = {quote_qualified(item.value)}"
        if isinstance(values[name].type, t.Bool | t.Enum) and name not in in_faults:
            yield f"# {line}  (left to the spec, because it may switch a fix)"
        else:
            yield line


def _list_names(node: Node) -> set[str]:
    return {part.text for part in inside(node) if isinstance(part, ast.Ident)}


def _write_faults(job: Job) -> list[str]:
    program = unchosen(job)
    faults = [describe_clause(clause) for clause in list_fault_clauses(job)]
    for message in program.messages:
        loss = f"lose {message.kind.name}"
        if message.lossy and not is_prelude(message.span.source) and loss not in faults:
            faults.append(loss)
    if faults or program.roles or job.instance.faults:
        return [f"faults {{ {'; '.join(faults)} }}"]
    return []


def _write_network(job: Job, items: list[ast.Declaration]) -> list[str]:
    if job.instance.network:
        return [job.instance.network.span.text]
    messages = [item for item in items if isinstance(item, ast.Message)]
    declared = [item for item in items if isinstance(item, ast.Network)]
    network = declared[-1] if declared else UNORDERED
    if not any(depends_on_network(message, network) for message in messages):
        return []  # the line would have no effect, and draw a warning
    return [quote_qualified(network) if declared else "network unordered"]
