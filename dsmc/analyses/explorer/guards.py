"""Why actions are disabled in a state: the conjuncts of each guard, with their values."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Iterator
from contextlib import suppress
from itertools import product
from typing import NamedTuple, TypeAlias

from dsmc.backends.python.machine import TracedStep
from dsmc.base.frozen import replace
from dsmc.base.source import NOWHERE, Span
from dsmc.frontend.prelude.library import is_prelude
from dsmc.frontend.syntax.spans import join_lines
from dsmc.ir import expr as x
from dsmc.ir import names as n
from dsmc.ir import stmt as s
from dsmc.ir.access import variables_in
from dsmc.ir.evaluate import World, evaluate
from dsmc.ir.faults import CASCADE, DRIFT, MISCONFIGURE
from dsmc.ir.marks import find_receipt
from dsmc.ir.ops import Op, RangeError
from dsmc.ir.show import show, show_message
from dsmc.ir.system import Action, Construct, Kind, Origin, Purpose, System, Variant
from dsmc.traces.explanation.why import Condition, Names, Why, decide, is_bound
from dsmc.traces.page.document import Data
from dsmc.traces.page.trace_view import locate
from dsmc.traces.record.changes import find_lock, shown
from dsmc.traces.record.code import is_quotable
from dsmc.traces.record.components import is_internal
from dsmc.traces.record.phrases import join
from dsmc.traces.replay import lanes
from dsmc.traces.wording.actions import find_instance, list_read_instances
from dsmc.traces.wording.blocked import choices
from dsmc.traces.wording.conditions import describe_facts, list_operands
from dsmc.traces.wording.impossible import CANNOT_COMPLETE, impossible

_Arguments: TypeAlias = tuple[object, ...]

#: Conditions added by lowering, by the purpose of the variable that they read.
_IMPLICIT = {
    Purpose.BUDGET: "needs a fault left in the budget",
    Purpose.PARTITION: "needs other links to be up or down",
    Purpose.CHANNEL: "needs a matching message",
    Purpose.QUORUM: "needs a quorum of matching messages",
    **dict.fromkeys(
        (Purpose.COUNTER, Purpose.LOOP, Purpose.LOCK), "the thread has not reached this statement"
    ),
    Purpose.RECEIVED: "needs a quorum of matching messages",
    Purpose.SCRATCH: "the call has another result",
}
#: Conditions on a node's status: that the flag is set, and that it is not.
_FLAGS = {
    "up": ("needs the node to be up", "needs the node to be down"),
    "paused": ("needs the node to be paused", "needs the node to resume"),
    "slow": ("needs the node to be slow", "needs the node not to be slow"),
    "starting": ("has already run", "needs `on start` to run first"),
}


def list_disabled(
    system: System,
    world: World,
    enabled: Iterable[TracedStep],
    enabled_titles: Collection[tuple[int | None, str]],
) -> list[Data]:
    """Describe each disabled step. A process is listed only where it currently waits. See `merge_rows`."""
    enabled_arguments: dict[str, set[_Arguments]] = defaultdict(set)
    enabled_names = set()
    for step in enabled:
        parameters = step.labels[: len(step.action.params)]
        enabled_arguments[step.action.name].add(tuple(value for _, value, _ in parameters))
        names = {name: value for name, value, _ in step.labels}
        enabled_names.add(_name_step(system, world, step.action, names))

    disabled: list[DisabledStep] = []
    for action in filter(_is_listed, system.actions):
        for row in _explain_action(system, world, action, enabled_arguments[action.name]):
            # A message that can be collected may still be unable to complete its quorum.
            is_completion = row.name in enabled_names and _takes_quorum(action)
            if is_completion or action.origin.construct is Construct.LATE_QUORUM:
                title = f"complete the quorum of {n.written(action.origin.receives)}"
                row = row._replace(name=row.name._replace(title=title))
            disabled.append(row)
    return merge_rows([*disabled, *_list_finished(system, world)], enabled_names, enabled_titles)


def _is_listed(action: Action) -> bool:
    """Is it worth listing?

    A component's own steps are not, nor faulty variants of handlers, nor steps that only collect a vote.
    """
    origin = action.origin
    if (
        origin.whole
        or origin.construct is Construct.DETECTOR
        or origin.fault == MISCONFIGURE
        or find_instance(origin)
    ):
        return False
    if origin.written_kind is Kind.TIMEOUT and any(
        map(_is_library_code, x.conjuncts(action.guard))
    ):
        return False
    return not ((origin.fault or _only_collects(action)) and _find_input(action))


def _only_collects(action: Action) -> bool:
    return any(isinstance(st, s.Mark) and st.text == "collected" for st in action.body)


def _takes_quorum(action: Action) -> bool:
    return any(map(_is_quorum_test, x.list_written_conjuncts(action.guard)))


def _is_quorum_test(part: x.Expr) -> bool:
    """Does a conjunct say that enough senders have been counted?"""
    match part:
        case x.Apply(Op.GE, (counted, _)) if not part.span.text:
            folds = x.find_all(counted, x.Fold)
            return any(fold.quantifier is x.Quantifier.SUM for fold in folds)
    return False


def _is_library_code(condition: x.Expr) -> bool:
    return is_prelude(condition.span.source)


def _explain_action(
    system: System, world: World, action: Action, enabled: set[_Arguments]
) -> Iterator[DisabledStep]:
    """Yield a row for each choice of an action's arguments that is not among the `enabled` ones."""
    origin = action.origin
    try:
        instances = list(choices(world, action))
    except RangeError:  # listed as an enabled step that fails
        return
    position_tests = _list_position_tests(system, action)
    if origin.kind is not Kind.FAULT:
        yield from _list_without_arguments(system, world, action, instances)

    for names in instances:
        if _is_enabled(action, names, enabled):
            continue
        if all(decide(test, world, names) for test in position_tests):
            is_empty_queue = _find_input(action) and not _find_message(system, world, action, names)
            yield DisabledStep(
                _name_step(system, world, action, names),
                _explain_guard(system, world, action, names),
                is_fault=origin.kind is Kind.FAULT,
                lacks_message=bool(is_empty_queue),
            )


def _list_without_arguments(
    system: System, world: World, action: Action, instances: list[Names]
) -> Iterator[DisabledStep]:
    """Yield a row for each node that an action has no instance for, such as one without a message."""
    origin = action.origin
    role = next((role for role in system.roles if role.name == origin.role), None)
    position_tests = _list_position_tests(system, action)
    titles: dict[int | None, str]
    if role is None or not origin.node or not (instances or position_tests):
        titles = {} if instances else {None: join(" ", [origin.role, origin.title])}
    else:
        nodes = _find_waiting(system, world, action, position_tests)
        # A node that depends on a wide parameter is unknown, and may be any.
        served = {names.get(origin.node) for names in instances}
        idle = [] if None in served else [node for node in nodes if node not in served]
        titles = {role.first + node: origin.title for node in idle}

    conjuncts = [_make_conjunct(_explain_no_arguments(system, action), value=False)]
    lacks_message = _find_input(action) is not None
    for lane, title in titles.items():
        yield DisabledStep(
            StepName(lane, title, origin.span), conjuncts, lacks_message=lacks_message
        )


def _name_step(system: System, world: World, action: Action, names: Names) -> StepName:
    origin = action.origin
    first_node = next((role.first for role in system.roles if role.name == origin.role), 0)
    lane = first_node + names[origin.node] if origin.node in names else None
    title = _find_message(system, world, action, names) or _write_title(action, names)
    return StepName(lane, title, origin.span)


def _list_position_tests(system: System, action: Action) -> list[x.Expr]:
    """Return the generated conjuncts of a guard that test whether a thread has reached the action."""
    counters = {v.name for v in system.variables if v.purpose in (Purpose.COUNTER, Purpose.LOOP)}
    conjuncts = x.list_written_conjuncts(action.guard)
    return [part for part in conjuncts if variables_in([part]) & counters and not part.span.text]


def _explain_no_arguments(system: System, action: Action) -> str:
    """Say what an action lacks if no values fit its parameters."""
    for param in action.params:
        if variables_in((param.domain, param.where)).intersection(system.channels):
            return _IMPLICIT[Purpose.CHANNEL]
    filters = [join_lines(param.where.span) for param in action.params if not n.is_own(param.name)]
    return " and ".join(filter(None, filters)) or "needs a value for each parameter"


def _explain_guard(system: System, world: World, action: Action, names: Names) -> list[Data]:
    """Describe the conjuncts of a disabled step's guard. If none is false, add what else blocks it."""
    conjuncts = []
    for part in x.list_written_conjuncts(action.guard):
        conjunct = explain_conjunct(system, action.origin, part, world, names)
        if conjunct and conjunct["value"] is False and _is_quorum_test(part):
            conjunct = _count_missing(action, part, world, names)
        if conjunct and conjunct not in conjuncts:
            conjuncts.append(conjunct)

    values = [conjunct["value"] for conjunct in conjuncts]
    if any(param.name not in names for param in action.params):
        if False not in values:
            conjuncts.append(_make_conjunct("needs a value for each parameter", value=False))
    elif all(values):
        conjuncts.append(_explain_body(system, world, action, names))
    return conjuncts


def _count_missing(action: Action, test: x.Expr, world: World, names: Names) -> Data:
    """Say how many senders a quorum has yet to hear. Its test counts the message that the step takes."""
    assert isinstance(test, x.Apply)
    counted, needed = (evaluate(side, world, names) for side in test.args)
    missing = needed - counted + (1 if _find_input(action) else 0)
    messages = "message" if missing == 1 else "messages"
    return _make_conjunct(f"needs {missing} more {messages} for its quorum", value=False)


def _explain_body(system: System, world: World, action: Action, names: Names) -> Data:
    """Say where the code of a step blocks, or else in which components it can."""
    why = impossible(system, world, action, names)
    if why == [CANNOT_COMPLETE]:
        blocking = [st for st in s.walk(action.body) if isinstance(st, s.Require | s.Pick)]
        conditions = [condition for st in blocking for condition in s.exprs_of(st)]
        if instances := list_read_instances(system, conditions):
            return _describe_wait(instances)
    return _make_conjunct("needs its body to complete", value=False, why=why)


def _describe_wait(instances: list[str]) -> Data:
    return _make_conjunct(f"waits for {' or '.join(instances)}", value=False)


def _is_enabled(action: Action, names: Names, enabled: set[_Arguments]) -> bool:
    """Does an enabled step have these arguments? A wide parameter is not in `names`, and matches any."""
    given = {
        index: names[param.name] for index, param in enumerate(action.params) if param.name in names
    }
    if len(given) == len(action.params):
        return tuple(given.values()) in enabled
    complete = (arguments for arguments in enabled if len(arguments) == len(action.params))
    return any(
        all(arguments[index] == value for index, value in given.items()) for arguments in complete
    )


def _find_waiting(
    system: System, world: World, action: Action, position_tests: list[x.Expr]
) -> Iterator[int]:
    """Yield the nodes with a thread that stands before the action."""
    node = action.origin.node
    role = next(role for role in system.roles if role.name == action.origin.role)
    # Enumerate only the parameters that identify a thread.
    needed = {name for test in position_tests for name in x.free_names(test)} - {node}
    params = tuple(replace(param, where=x.TRUE) for param in action.params if param.name in needed)
    threads = list(choices(world, replace(action, params=params, names=())))
    for index, names in product(range(role.size), threads):
        if all(decide(test, world, {**names, node: index}) for test in position_tests):
            yield index


def _list_finished(system: System, world: World) -> Iterator[DisabledStep]:
    """Yield a row for each node whose process has stopped in all its threads."""
    for variable in Purpose.COUNTER.select(system.variables).values():
        assert variable.owner is not None
        title = join(" ", ["process", variable.subject])
        for lane, entry in enumerate(world.state[variable.name], variable.owner.first):
            counters = entry if isinstance(entry, tuple) else (entry,)
            if not any(counters):  # a stopped thread is at 0
                conjuncts = [_make_conjunct("has stopped", False)]
                yield DisabledStep(StepName(lane, title, NOWHERE), conjuncts)


def explain_conjunct(
    system: System, origin: Origin, part: x.Expr, world: World, names: Names
) -> Data | None:
    """Return a conjunct's text, value and reasons. A generated one is described only if it is false."""
    value = decide(part, world, names)
    if value is False and (test := _find_negated_test(system, origin, part)):
        return _make_conjunct(f"not ({join_lines(test.span)})", value)
    is_generated = not is_quotable(part.span) or is_internal(system, [part], origin.span)
    if is_generated and not _is_tick(origin):
        instances = list_read_instances(system, [part])
        if instances or _is_library_code(part):
            return _describe_wait(instances or ["a component"]) if value is False else None
    if not _is_tick(origin) and (text := join_lines(part.span)):
        needs_reason = not value and is_bound(part, names)
        return _make_conjunct(
            text, value, _explain_false(part, world, names) if needs_reason else []
        )
    if value is not False:
        return None
    if lock := find_lock(part):
        holders = shown(lock.type, evaluate(lock, world, names))
        return _make_conjunct("needs the lock", False, [f"it is {holders}"])
    return _make_conjunct(_describe_implicit(system, origin, part), False)


def _find_negated_test(system: System, origin: Origin, part: x.Expr) -> x.Expr | None:
    """Return the condition of an `if` or `while`, given the negation that guards its other branch."""
    if not origin.is_false_edge or part.span.text:
        return None
    if not (isinstance(part, x.Apply) and part.op is Op.NOT):
        return None
    (test,) = part.args
    is_written = is_quotable(test.span) and not is_internal(system, [test], origin.span)
    return test if is_written else None


def _explain_false(part: x.Expr, world: World, names: Names) -> list[str]:
    """Return why a conjunct is false, without repeating that it is."""
    lines: list[str] = []
    for fact in Why(world).explain(part, names, False):
        first, *details = describe_facts([fact])
        if (
            isinstance(fact, Condition)
            and fact.value is False
            and fact.code == join_lines(part.span)
        ):
            first = ", ".join(list_operands(fact))
        lines += [first, *details] if first else details
    return lines


def _is_tick(origin: Origin) -> bool:
    return origin.fault == DRIFT or origin.construct is Construct.TICK


def _describe_implicit(system: System, origin: Origin, part: x.Expr) -> str:
    """Describe a false condition that lowering has added, judging by the variables that it reads."""
    variables = [system.variable(name) for name in sorted(variables_in([part]))]
    purposes = [variable.purpose for variable in variables]
    negated = isinstance(part, x.Apply) and part.op is Op.NOT
    if purposes == [Purpose.STATUS] and (texts := _FLAGS.get(variables[0].subject)):
        needs_set, needs_unset = texts
        return needs_unset if negated else needs_set
    purpose = next((purpose for purpose in _IMPLICIT if purpose in purposes), None)
    if _is_tick(origin) and purpose is not Purpose.BUDGET:
        if not negated:
            return "needs a timer or clock that can advance"
        is_due = purpose in (Purpose.CHANNEL, Purpose.PARTITION)
        return "waits for a message that is due" if is_due else "waits for a deadline"
    if origin.fault == CASCADE and purpose is Purpose.CHANNEL:
        return "needs more messages in flight to the node"
    if purpose or not variables:
        return _IMPLICIT[purpose or Purpose.CHANNEL]
    return f"needs another value of {', '.join(n.written(v.name) for v in variables)}"


def _find_message(system: System, world: World, action: Action, names: Names) -> str:
    """Return the title of a step that takes a known message, and otherwise nothing."""
    if receipt := _find_input(action):
        with suppress(RangeError, KeyError):  # the body computes the message
            sender, _, message = (evaluate(arg, world, names) for arg in receipt.args)
            _, _, content = receipt.args
            return f"on {show_message(content.type, message)} from {lanes(system)[sender].name}"
    return ""


def _write_title(action: Action, names: Names) -> str:
    """Name a step after its action and its arguments."""
    origin = action.origin
    arguments = ", ".join(
        f"{n.written(param.name)} = {show(param.type, names[param.name])}"
        for param in action.params
        if param.name != origin.node and not n.is_own(param.name) and param.name in names
    )
    return f"{origin.title} ({arguments})" if arguments else origin.title


def _find_input(action: Action) -> s.Mark | None:
    """Return the receipt of a handler, of its copy for a slow node, or of a fault."""
    is_slow_copy = Variant.SLOW in action.origin.variants
    if action.origin.kind not in (Kind.HANDLER, Kind.FAULT) and not is_slow_copy:
        return None
    return find_receipt(action)


def _make_conjunct(text: str, value: bool | None, why: Iterable[str] = ()) -> Data:
    return {"text": text, "value": value, "why": list(why)}


# ---------------------------------------------------------------- rows
# Turns the disabled action instances of a state into a list in which each step of the spec stands once.
#
# Lowering makes several actions of one piece of code: one for each thread, one for a slow node, one for each
# way to split the network. A reader sees a single step in them, which is enabled if any of them is.


class StepName(NamedTuple):
    """What a reader takes to be one step: the node, the title and the code."""

    lane: int | None
    title: str
    span: Span


class DisabledStep(NamedTuple):
    """An action instance that cannot run, with the conditions of its guard."""

    name: StepName
    conjuncts: list[Data]
    is_fault: bool = False
    #: Whether it only says that there is no message for its handler.
    lacks_message: bool = False

    @property
    def obstacles(self) -> int:
        """The number of false conditions."""
        return sum(conjunct["value"] is False for conjunct in self.conjuncts)


def merge_rows(
    disabled: Iterable[DisabledStep],
    enabled: Collection[StepName],
    enabled_titles: Collection[tuple[int | None, str]],
) -> list[Data]:
    """Return a row for each step that is not enabled. Of its instances, the nearest to running explains it.

    `enabled_titles` has the lane and the title with which the page lists each enabled step.
    """
    nearest: dict[StepName, DisabledStep] = {}
    for step in disabled:
        if step.name in enabled:
            continue
        if step.name not in nearest or step.obstacles < nearest[step.name].obstacles:
            nearest[step.name] = step

    with_message = [*enabled, *(name for name, step in nearest.items() if not step.lacks_message)]
    busy_code = {(name.lane, name.span) for name in with_message}
    busy_code |= {(None, name.span) for name in with_message}
    steps = [
        step
        for name, step in nearest.items()
        if not (step.lacks_message and (name.lane, name.span) in busy_code)
    ]

    uses = Counter((step.name.lane, step.name.title) for step in steps)
    uses.update(enabled_titles)
    return [
        _view_row(step, is_ambiguous=uses[step.name.lane, step.name.title] > 1) for step in steps
    ]


def _view_row(step: DisabledStep, *, is_ambiguous: bool) -> Data:
    """A title that other code has too, as two handlers of one message do, gets the line of its own."""
    lane, title, span = step.name
    if is_ambiguous and span.source.name:
        title = f"{title} (line {span.line})"
    return {
        "lane": lane,
        "title": title,
        "fault": step.is_fault,
        "source": locate(span),
        "conjuncts": step.conjuncts,
    }
