"""What a violation needs, in words."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Sequence

from dsmc.backends.python.events import Stopped
from dsmc.base.frozen import replace
from dsmc.checker.fault_analysis.fewer import Group, copies, first_of
from dsmc.checker.results import KindResult, Result
from dsmc.engine.outcome import Verdict
from dsmc.ir.faults import (
    BYZANTINE,
    FAULTS,
    SLOW,
    STOPPING,
    THROWING,
    Trait,
    list_faults,
)
from dsmc.ir.names import is_within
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
from dsmc.traces.wording.titles import throws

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
