"""What was found, settled: the smallest runs that show it, and which faults they need."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Container, Iterable, Mapping, Sequence
from functools import partial
from typing import NamedTuple, TypeAlias

from dsmc.backends.python.events import Stopped
from dsmc.backends.python.machine import PythonMachine
from dsmc.base.frozen import Frozen, replace
from dsmc.checker.cache.last import retrace, taken
from dsmc.checker.findings import FaultlessRun, Findings
from dsmc.checker.inputs.fault_lines import FaultLine, list_fault_lines, list_loss_lines
from dsmc.checker.ledger import is_witness
from dsmc.checker.results import KindResult, Result
from dsmc.engine.outcome import Run, Verdict
from dsmc.frontend.project import Job
from dsmc.frontend.syntax import ast
from dsmc.frontend.variants import JobVariant, derive, make_reliable, set_budget
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir.faults import (
    BYZANTINE,
    DRIFT,
    FAULTS,
    OMISSIONS,
    OMIT_SEND,
    SLOW,
    STOPPING,
    THROWING,
    TOGETHER,
    Trait,
    list_faults,
)
from dsmc.ir.names import is_within
from dsmc.ir.protocol import Fault, Program
from dsmc.ir.show import show
from dsmc.ir.system import Kind
from dsmc.traces.model import Trace
from dsmc.traces.record.components import (
    describe_operations,
    is_failed_wait,
    list_component_faults,
    list_failures,
)
from dsmc.traces.record.data import NO_FAULT, Message, Need, Step
from dsmc.traces.runs.validate import validate
from dsmc.traces.wording.titles import throws


class Scope(NamedTuple):
    """Keeps the explanations in an approximation true of the original program."""

    #: The properties whose counterexamples are runs of that program.
    numbers: Container[int]
    #: Whether another run for one of them is, too.
    is_real: Callable[[int, Run], bool]


def minimise(found: Findings, machine: PythonMachine, numbers: Container[int]) -> Findings:
    """Minimise the counterexamples to some properties, as far as the least budget allows."""
    return _Settling(found, machine, 1, Scope(numbers, lambda _number, _run: True)).minimise()


def explain(
    found: Findings,
    machine: PythonMachine,
    effort: int,
    job: Job,
    ask: Ask,
    fair: bool = True,
    scope: Scope | None = None,
) -> Findings:
    """Finish minimising with `effort` times the budget, and add the faults that the counterexamples
    need. A counterexample with fewer faults replaces one that is not shorter. A longer one without
    faults is kept beside it.
    """
    return _Settling(found, machine, effort, scope).explain(job, ask, fair=fair)


def violations(found: Findings, system: y.System) -> dict[int, Run]:
    """The runs that show violations, by the numbers of the properties."""
    claims = (n for n, prop in enumerate(system.properties) if not is_witness(prop))
    runs = found.outcome.ledger.select(set(claims)).runs  # without those of probes
    return {n: run for n, run in runs.items() if run.states}


class _Settling:
    def __init__(
        self, found: Findings, machine: PythonMachine, effort: int, scope: Scope | None = None
    ) -> None:
        self._found, self._machine, self._effort = found, machine, effort
        self._runs = violations(found, machine.system)
        self._scope = scope
        if scope:
            self._runs = {n: run for n, run in self._runs.items() if n in scope.numbers}
        self._needs: dict[int, tuple[Need, ...]] = {}
        self._spent = set(found.unminimised)
        self._without_faults: dict[int, Trace] = {}

    def minimise(self) -> Findings:
        for number in self._runs:
            self._make_smaller(number)
        return self._result()

    def explain(self, job: Job, ask: Ask, *, fair: bool) -> Findings:
        for number in self._spent & self._runs.keys() if self._effort > 1 else ():
            self._make_smaller(number)
        left = set(self._runs)
        while left:
            left = self._asked(job, left, ask)
        faultless = {}
        for number, trace in self._without_faults.items():
            if found := self._adopt_faultless(job, number, trace, fair=fair):
                faultless[number] = found
        return replace(self._result(), faultless=faultless)

    def _adopt_faultless(
        self, job: Job, number: int, trace: Trace, *, fair: bool
    ) -> FaultlessRun | None:
        """Return a trace of the system without faults as a run of this one, if the reported run has any."""
        reported = self._trace(job, number)
        run = retrace(self._machine, number, trace, fair=fair) if fault_count(reported) else None
        if run is None:
            return None
        from dsmc.traces.minimal import minimal

        run = minimal(self._machine, number, run, self._effort).run
        own = self._told(job, number, run)
        if fault_count(own) or validate(self._machine, number, run, fair=fair):
            return None
        return FaultlessRun(run, describe_faultless(own, reported, self._runs[number].length))

    def _is_real(self, number: int, run: Run) -> bool:
        return self._scope is None or self._scope.is_real(number, run)

    def _make_smaller(self, number: int) -> None:
        from dsmc.traces.minimal import minimal

        found = minimal(self._machine, number, self._runs[number], self._effort)
        if self._is_real(number, found.run):
            self._runs[number] = found.run
        self._spent = self._spent | {number} if found.spent else self._spent - {number}

    def _asked(self, job: Job, numbers: Iterable[int], ask: Ask) -> set[int]:
        """Ask what some violations need; of which of them there are runs with fewer faults."""
        names = {self._machine.system.properties[n].name: n for n in numbers}
        found = needs(job, {name: self._trace(job, n) for name, n in names.items()}, ask)
        self._needs |= {names[name]: told for name, told in found.needs.items()}
        self._without_faults |= {names[n]: t for n, t in found.faultless.items() if n in names}
        return {
            names[name] for name, one in found.fewer.items() if self._takes(job, names[name], one)
        }

    def _trace(self, job: Job, number: int) -> Trace:
        return self._told(job, number, self._runs[number])

    def _told(self, job: Job, number: int, run: Run) -> Trace:
        from dsmc.checker.tracing.trace_building import record_run

        trace = record_run(job, self._machine, number, run)
        assert trace is not None
        return trace

    def _takes(self, job: Job, number: int, trace: Trace) -> bool:
        """Take a run that was found without some of the faults, if it is one with them, too. It has fewer:
        of two runs that each need another fault, neither takes the place of the other.
        """
        run = taken(self._machine, number, trace)
        if run is None or run.length > self._runs[number].length:
            return False
        if fault_count(self._told(job, number, run)) >= fault_count(self._trace(job, number)):
            return False
        if not self._is_real(number, run):
            return False
        self._runs[number] = run
        self._make_smaller(number)
        return True

    def _result(self) -> Findings:
        found = self._found
        outcome = replace(found.outcome, ledger=found.outcome.ledger.with_runs(self._runs))
        return Findings(outcome, found.enacted, self._needs, frozenset(self._spent))


# ---------------------------------------------------------------- needs
# Which faults a violation needs: the property is asked again without them.
#
# For each fault in a counterexample it is searched without the lines that declare it; at first, where the run
# has several by one line, with one fewer. If no fault is needed by itself, it is searched without any.
# The faults of a component instance are left out together. Whether the property holds then, the checker says.

#: The result of each selected property, under the name that it has with all faults.
Answer: TypeAlias = Mapping[str, Result | KindResult]
#: Checks a variant within the budget of the fault analysis.
Ask: TypeAlias = Callable[[JobVariant], Answer]
#: Traces by the names of their properties.
Traces: TypeAlias = Mapping[str, Trace]


class Found(Frozen):
    """The needs of each violation; and the runs of others that do with fewer faults."""

    needs: dict[str, tuple[Need, ...]]
    fewer: dict[str, Trace]
    #: The counterexamples without any fault, of whatever length.
    faultless: dict[str, Trace]


def fault_count(trace: Trace) -> int:
    """How many faults a run has."""
    return len(list_fault_steps(trace))


def needs(job: Job, traces: Traces, ask: Ask) -> Found:
    """What the violations need, that traces show."""
    searches = _Searches(job, traces, ask)
    told = {
        name: (*_needs(trace, searches), *describe_failures(trace))
        for name, trace in traces.items()
    }
    return Found(told, searches.not_longer(traces), searches.list_faultless())


class _Searches:
    """Searches with fewer faults: each is made once, for all properties, when it is first asked for."""

    def __init__(self, job: Job, traces: Traces, ask: Ask) -> None:
        self._job, self._ask = job, ask
        self.lines = (*list_fault_lines(job), *list_loss_lines(job))
        self.faults = tuple(fault for line in self.lines for fault in line.faults)
        self._names = [
            name
            for name, trace in traces.items()
            if groups(self.faults, trace) or list_component_faults(trace)
        ]
        self._answers: dict[tuple[Clauses, frozenset[str]], Answer] = {}

    def decide(
        self, name: str, faults: Clauses, reliable: Iterable[str] = ()
    ) -> Result | KindResult:
        """Return the result of a property with these faults, and none in the `reliable` instances."""
        key = faults, frozenset(reliable)
        if key not in self._answers:
            rewrite = partial(_remove_other_faults, key[1])
            variant = derive(self._job, faults=faults, properties=self._names, rewrite=rewrite)
            self._answers[key] = self._ask(variant)
        return self._answers[key][name]

    def not_longer(self, traces: Traces) -> dict[str, Trace]:
        """Of the runs that were found and are not longer those with the fewest faults."""
        answers = (answer.items() for answer in self._answers.values())
        runs = [(name, one.trace) for results in answers for name, one in results if one.trace]
        runs.sort(key=lambda found: fault_count(found[1]), reverse=True)
        return {n: run for n, run in runs if n in traces and run.length <= traces[n].length}

    def list_faultless(self) -> dict[str, Trace]:
        """Return the shortest counterexample without faults that was found for each property."""
        may_drift = any(fault.name == DRIFT for fault in self.faults)
        found: dict[str, Trace] = {}
        for (clauses, _), answer in self._answers.items():
            if may_drift and clauses:  # no step shows whether a run relies on drift
                continue
            for name, result in answer.items():
                trace = result.trace
                if trace is None or fault_count(trace):
                    continue
                if name not in found or trace.length < found[name].length:
                    found[name] = trace
        return found


def _needs(trace: Trace, searches: _Searches) -> Iterable[Need]:
    """The sentences on one violation: they are true together, and none follows from another."""
    faults, instances = searches.faults, _list_faulty_instances(trace)
    found, struck = groups(faults, trace), list_component_faults(trace)
    if not found and not struck:  # where there may be faults this is worth a word
        return [NO_FAULT] if faults and not has_undeclared_fault(trace) else []
    told = [need for group in found for need in _of(group, trace, searches)]
    clauses = tuple(line.clause for line in searches.lines)
    for instance in struck:
        result = searches.decide(trace.name, clauses, [instance])
        told.append(describe_instance_need(trace, instance, result))
    is_only = (
        found[0].lines == faults and not instances if found else not faults and len(instances) == 1
    )
    if _is(Verdict.HOLDS, told) or is_only:
        return told
    whole = need_of_any(trace, searches.decide(trace.name, (), instances))
    return [whole] if _is(Verdict.VIOLATED, [whole]) else [whole, *told]


def _list_faulty_instances(trace: Trace) -> set[str]:
    """Return the component instances that can commit a fault in the system of a trace."""
    actions = trace.execution.system.actions if trace.execution else ()
    return {s.find_faulty_instance(st) for action in actions for st in s.walk(action.body)} - {""}


def _remove_other_faults(instances: frozenset[str], program: Program) -> Program:
    """Remove the faults that no line declares: of `lossy` messages, and of some instances."""
    return replace(make_reliable(program), reliable_instances=instances)


def _of(group: Group, trace: Trace, searches: _Searches) -> list[Need]:
    """What is said of a group: that it needs all of it; else whether some of it."""
    told: list[Need] = []
    for most, left in lessened(searches.lines, group):
        need = need_of(trace, group, most, searches.decide(trace.name, left))
        told = [need] if _is(Verdict.VIOLATED, [need]) else [need, *told]
        if _is(Verdict.HOLDS, [need]):
            break
    return told


def _is(verdict: Verdict, told: Iterable[Need]) -> bool:
    """Is this the verdict on one of them?"""
    return any(need.verdict == verdict.value for need in told)


# ---------------------------------------------------------------- words
# What a violation needs, in words.

#: What a node is after a fault that does not stop it.
_TURNED = {BYZANTINE: "byzantine", SLOW: "slow"}
_LOSSES = list_faults(Trait.REMOVES | Trait.ALTERS)
#: The `Need.fault` of the steps that run an `emit fault`.
COMPONENT = "component"


def need_of(trace: Trace, group: Group, most: int, result: Result | KindResult) -> Need:
    """What becomes of the violation if there are at `most` so many faults of the group."""
    several = len(first_of(group.steps)) > 1 and not most and result.verdict is Verdict.HOLDS
    if several or not group.steps:
        what = _many(group.kind, 1)
    else:  # the search shows that the kind of fault is needed, not its place in this run
        what = _described(trace, group.steps)
        if result.verdict is not Verdict.VIOLATED:
            one, many = _words(group.kind)
            what += f", or other {many}" if most else f", or another {one}"
    numbers = tuple(step.number for step in group.steps)
    text = _text(what, _less(group, most), trace, result)
    return Need(group.kind, numbers, most, result.verdict.value, text, _less(group, most))


def describe_instance_need(trace: Trace, instance: str, result: Result | KindResult) -> Need:
    """Say what becomes of the violation without the faults of a component instance."""
    numbers, texts = zip(*list_component_faults(trace)[instance], strict=True)
    what = f"{' and '.join(dict.fromkeys(texts))} in {instance}"
    restriction = f"without failures of {instance}"
    text = _text(what, restriction, trace, result)
    return Need(
        COMPONENT, tuple(dict.fromkeys(numbers)), 0, result.verdict.value, text, restriction
    )


def list_fault_steps(trace: Trace) -> list[Step]:
    """Return the steps that commit a declared fault, or that of a component."""
    return [st for st in trace.steps if st.fault or any(one.is_fault for one in st.operations)]


def need_of_any(trace: Trace, result: Result | KindResult) -> Need:
    """What becomes of it without any fault."""
    steps = list_fault_steps(trace)
    what = _described(trace, steps) if result.verdict is Verdict.VIOLATED else "at least one fault"
    restriction = "without any fault"
    text = _text(what, restriction, trace, result)
    return Need(
        "", tuple(step.number for step in steps), 0, result.verdict.value, text, restriction
    )


def describe_failures(trace: Trace) -> list[Need]:
    """Say which failures of components are in the run, apart from faults. No search asks about them."""
    others = (
        (s, [o for o in s.operations if o.is_failure and not o.is_fault]) for s in trace.steps
    )
    failures = {
        step.number: describe_operations(found)
        for step, found in others
        if found and not _follows_loss(trace, step, found[0].instance)
    }
    listed = "; ".join(f"{text} (step {number})" for number, text in failures.items())
    text = f"uses {_name_failures(trace, failures)} that no fault causes: {listed}"
    return [Need("", tuple(failures), 0, Verdict.UNKNOWN.value, text)] if failures else []


def _name_failures(trace: Trace, numbers: Iterable[int]) -> str:
    """Return what to call the failures of components in some steps."""
    are_timeouts = all(is_failed_wait(trace, trace.steps[number]) for number in numbers)
    return "a timeout" if are_timeouts else "a failure"


def has_undeclared_fault(trace: Trace) -> bool:
    """Does a run use a failure of a component, or a detector's mistake? No fault line declares those."""
    has_mistake = any(step.sort == Kind.FAULT.value and not step.fault for step in trace.steps)
    return has_mistake or bool(describe_failures(trace))


def _follows_loss(trace: Trace, step: Step, instance: str) -> bool:
    """Has a fault destroyed or held back a message of the operation that fails in a step?"""
    earlier = trace.steps[: step.number]
    own = (one for one in earlier if (one.lane, one.thread) == (step.lane, step.thread))
    begun = max((one.number for one in own if one.sent), default=step.number)
    sent = (
        m for m in trace.messages if begun <= m.sent < step.number and is_within(m.kind, instance)
    )
    lost = (m for m in sent if _is_kept_away(m, earlier))
    has_fault = any(one.fault for one in earlier)
    return has_fault and any(step.lane in (m.sender, m.receiver) for m in lost)


def _is_kept_away(message: Message, steps: Sequence[Step]) -> bool:
    """Is a message destroyed in the first steps of a run, or still in flight after meeting a partition?"""
    if message.ended is not None and message.ended < len(steps):
        return message.fate in ("lost", "dropped")
    before = [step.cut for step in steps[: message.sent] if step.cut]
    since = [step.cut for step in steps[message.sent :] if step.cut]
    return any((message.source, message.receiver) in cut.pairs for cut in before[-1:] + since)


def describe_faultless(trace: Trace, reported: Trace, steps: int) -> tuple[Need, ...]:
    """Say that a trace needs no fault, and how the `reported` one of so many `steps` differs."""
    claim = "needs no declared fault" if has_undeclared_fault(trace) else NO_FAULT.text
    text = f"{claim}; {trace.name} is also violated {_how(reported, steps)}"
    return (replace(NO_FAULT, text=text), *describe_failures(trace))


def _text(what: str, less: str, trace: Trace, result: Result | KindResult) -> str:
    if trace.is_further_kind:
        holds = "this kind of violation is impossible"
        fails = "this kind of violation also occurs"
    else:
        holds = f"{trace.name} holds"
        fails = f"{trace.name} is also violated"

    match result.verdict:
        case Verdict.HOLDS:
            return f"needs: {what}; {holds} {less}"
        case Verdict.VIOLATED:
            assert result.steps is not None
            how = _how(result.trace, result.steps)
            return f"does not need: {what}; {fails} {less}, {how}"
        case _:
            return f"may need: {what}; it is unknown whether {holds} {less} ({result.note})"


def _how(trace: Trace | None, count: int) -> str:
    """`in 4 steps with a crash`. A limit can leave a run without its trace."""
    length = f"in {count} step{'s' * (count != 1)}"
    if trace is None:
        return length
    start, *steps = trace.steps
    kinds = Counter(start.fault for _ in start.crashed)
    kinds.update(step.fault for step in first_of(steps) if step.fault)
    failed_steps = list_failures(trace)
    failures = [_name_failures(trace, failed_steps)] if failed_steps else []
    faults = " and ".join([*(_many(kind, count) for kind, count in kinds.items()), *failures])
    return f"{length} with {faults}" if faults else length


def _words(kind: str) -> tuple[str, str]:
    return FAULTS[kind].nouns


def _many(kind: str, count: int) -> str:
    """`a crash`, `2 crashes`"""
    one, many = _words(kind)
    if count > 1:
        return f"{count} {many}"
    return f"{'an' if one[0] in 'aeiou' else 'a'} {one}"


def _less(group: Group, most: int) -> str:
    """`without crashes`, `with at most 2 losses of Ack`"""
    one, many = _words(group.kind)
    of = f" of {group.of}" if group.of else ""
    return (
        f"with at most {most} {one if most == 1 else many}{of}" if most else f"without {many}{of}"
    )


# ---------------------------------------------------------------- the faults of a run


def _described(trace: Trace, steps: Sequence[Step]) -> str:
    faults = [(_fault(trace, step), step.number) for step in first_of(steps)]
    in_cycle = {fault for fault, number in faults if trace.loop is not None and number > trace.loop}
    described = []
    for fault, times in Counter(fault for fault, _ in faults).items():
        how_often = "again and again" if fault in in_cycle else f"{times} times"
        described.append(f"{fault}, {how_often}" if times > 1 else fault)
    return " and ".join(described)


def _fault(trace: Trace, step: Step) -> str:
    """`loss of Vote(true) from A to B`, `crash of A after `vote``"""
    if step.fault in _LOSSES and step.lost:
        return f"{_words(step.fault)[0]} of {_way(trace, step.lost[0])}"
    if step.fault == "duplicate" and copies(trace, step):
        return f"duplicate of {_way(trace, copies(trace, step)[0])}"
    if not step.number:
        return f"{' and '.join(trace.lanes[n].name for n in step.crashed)} byzantine from the start"
    if step.lane is None:
        return step.title
    taken = trace.execution.steps[step.number - 1] if trace.execution else None
    if taken and (roles := taken.action.origin.joint_roles):
        return f"outage of {' and '.join(roles)} {_moment(trace, step)}"
    events = taken.events if taken else ()
    stops = Stopped.among(events)
    if step.fault in STOPPING and any(show(*e.node) != trace.lanes[step.lane].name for e in stops):
        # The node may be a synchronous receiver rather than the one that takes the step.
        return " and ".join(f"{e.kind} of {show(*e.node)} in `{e.text}`" for e in stops)
    node = trace.lanes[step.lane].name
    if step.fault in _TURNED:
        return f"{node} {_TURNED[step.fault]} {_moment(trace, step)}"
    if step.fault in THROWING and any(
        trace.message(n).receiver != step.lane for n in step.received
    ):
        return throws(events)
    if step.fault in THROWING and (thrown := throws(events)):
        return f"{thrown} at {node}"
    if step.fault not in STOPPING:
        return f"{step.plain_title} at {node}"
    return f"{step.fault} of {node} {_moment(trace, step)}"


def _way(trace: Trace, number: int) -> str:
    message = trace.message(number)
    ends = (trace.lanes[n].name for n in (message.sender, message.receiver))
    return f"{message.label} from {' to '.join(ends)}"


def _moment(trace: Trace, step: Step) -> str:
    """When a node stops, by what it did before."""
    if step.interrupted_in:
        return f"in `{step.interrupted_in}`"
    for earlier in reversed(trace.steps[1 : step.number]):
        if earlier.lane == step.lane:
            return f"after `{earlier.plain_title}`"
        for message in map(trace.message, reversed(earlier.received)):
            if message.receiver == step.lane:  # synchronously, in the sender's step
                return f"after `on {message.label} from {trace.lanes[message.sender].name}`"
    return "before its first step"


# ---------------------------------------------------------------- fewer
# Fewer faults than a spec declares: what can be left out of those that a run has.

#: Lines of a `faults` block: checked, and as written.
Faults: TypeAlias = tuple[Fault, ...]
Clauses: TypeAlias = tuple[ast.FaultClause, ...]


class Group(Frozen):
    """The steps of a run that commit the same fault: one of a `kind` that strikes one role, message or
    label (`of`; or whatever there is, if that is empty). `lines` declare it, and count it so many `times`.
    """

    kind: str
    of: str
    steps: tuple[Step, ...]
    lines: Faults
    times: int


def groups(faults: Faults, trace: Trace) -> tuple[Group, ...]:
    """The faults of a run, in its order; last that clocks drift, which no step commits."""
    found: dict[tuple[str, str], list[Step]] = {}
    for step in trace.steps:
        if step.fault:
            found.setdefault((step.fault, _struck(faults, trace, step)), []).append(step)
    drift = _lines(faults, DRIFT, "")
    return (
        *(
            Group(kind, of, tuple(steps), _lines(faults, kind, of), _times(trace, kind, steps))
            for (kind, of), steps in found.items()
        ),
        *([Group(DRIFT, "", (), drift, 1)] if drift and (DRIFT, "") not in found else []),
    )


def lessened(lines: Sequence[FaultLine], group: Group) -> Iterable[tuple[int, Clauses]]:
    """The lines with fewer of a group, and how many: one fewer, if one line declares several; and none."""
    fewer = group.times - 1
    if fewer > 0 and len(group.lines) == 1 and not group.lines[0].shared:
        lowered = (
            set_budget(n.clause, fewer) if n.faults == group.lines else n.clause for n in lines
        )
        yield fewer, tuple(lowered)
    yield 0, tuple(filter(None, (line.remove_targets(group.lines) for line in lines)))


def _times(trace: Trace, kind: str, steps: Sequence[Step]) -> int:
    """A node may omit as many messages as it likes, and make up as many."""
    if kind not in OMISSIONS:
        return sum(1 if step.number else len(step.crashed) for step in first_of(steps))
    lost = (trace.message(number) for step in steps for number in step.lost)
    return len({m.sender if kind == OMIT_SEND else m.receiver for m in lost})


def first_of(steps: Sequence[Step]) -> Sequence[Step]:
    """Steps of one fault, without what a node makes up once it is byzantine."""
    return [step for step in steps if step.crashed or step.fault != BYZANTINE]


def _lines(faults: Faults, kind: str, of: str) -> Faults:
    return tuple(f for f in faults if f.name == kind and of in ("", _subject(f)))


def _subject(fault: Fault) -> str:
    """What a line strikes; empty if that is whatever there is."""
    return fault.role.name if fault.role else fault.message or (fault.label and f"`{fault.label}`")


def _struck(faults: Faults, trace: Trace, step: Step) -> str:
    """What a fault has struck, if lines tell it from others of its kind, and it is certain."""
    alike = [fault for fault in faults if fault.name == step.fault]
    if len({fault.span for fault in alike}) < len(alike):
        return ""  # one target stands for several roles, so no line can spare just one of them
    if any(TOGETHER in fault.flags for fault in alike):
        return ""  # without one of its roles, it would be another outage
    declared = {_subject(fault) for fault in alike}
    found = declared & _touched(trace, step)
    return found.pop() if len(found) == 1 < len(declared) and "" not in declared else ""


def _touched(trace: Trace, step: Step) -> set[str]:
    """The roles that stop or forge, the messages that are lost or doubled, the labels of what throws."""
    messages = map(trace.message, (*step.lost, *copies(trace, step)))
    forgers = (trace.message(n).source for n in step.received if step.fault == BYZANTINE)
    roles = (trace.lanes[n].role for n in (*step.crashed, *forgers))
    taken = trace.execution.steps[step.number - 1] if trace.execution and step.number else None
    labels = (
        f"`{event.text}`" for event in (taken.events if taken else ()) if event.kind == step.fault
    )
    return {*roles, *(m.kind for m in messages), *labels}


def copies(trace: Trace, step: Step) -> list[int]:
    """The messages that a step leaves in flight once more."""
    return [number for number in step.sent if trace.message(number).copy_of is not None]
