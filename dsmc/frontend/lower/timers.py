"""Relative time: timers and message delays count down together, and deadlines hold time back.

Example: with `timer lease` and `deadline step_down when leading and lease == 0`, the tick subtracts one
from every running timer, and has the guard that no node can step down. One step changes all timers, so
they agree on the time that has passed. Only the tick gets a guard, so every other step stays possible.

Needs: all other actions, because time waits for exactly those that are enabled. Leaves: one tick for
timers, delays and synchronised clocks, and the steps by which `drift` makes timers gain or lose a tick.
"""

from __future__ import annotations

from collections.abc import Container, Iterator

from dsmc.base.diagnostics import Diagnostic, Mistakes
from dsmc.base.frozen import replace
from dsmc.base.source import Span
from dsmc.frontend.lower.build import Budget, all_nodes, caption, names_of, unique
from dsmc.frontend.lower.deadlines import Urgent, find_urgent, may_need_fault, refuse_blocking
from dsmc.frontend.lower.scratch import scratch
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.build import apply, conj, disj, exists, me, read, up_of
from dsmc.ir.faults import DRIFT, MISSED_TICK
from dsmc.ir.names import DUE, SELF, numbered, own
from dsmc.ir.ops import Op
from dsmc.ir.protocol import Fault, Program
from dsmc.ir.system import Action, Construct, Fairness, Kind, Origin, Storage, Variable


def timers(program: Program) -> Program:
    """Let timers and delays run down, and keep every tick from passing a deadline."""
    timed_channels = [c.variable for c in program.channels if any(m.delay for m in c.kinds)]
    has_punctual = any(action.origin.holds_time for action in program.actions)
    has_node_timer = any(v.owner for v in program.variables if v.name in program.timers)
    if not (has_node_timer or has_punctual):
        _check_drift(program)
    if not (
        program.timers
        or timed_channels
        or program.deadlines
        or program.timely_quorums
        or has_punctual
    ):
        return program
    if has_punctual or any(may_need_fault(a) for a in program.actions if a.origin.kind.is_work):
        program = scratch(program)  # whether such a step can run may depend on its mutable locals

    counting = [v for v in program.variables if v.name in (*program.timers, *timed_channels)]
    time = _Time(program, counting)
    actions = [a for a in program.actions if a.origin.construct is not Construct.TICK]
    actions += time.build_ticks()
    program = replace(program, actions=tuple(actions), watched=(*program.watched, *timed_channels))
    for fault in program.faults:
        if fault.name == DRIFT and program.timers:
            program = time.add_drift(program, fault)
    return program


def _check_drift(program: Program) -> None:
    """Reject `drift` if nothing can drift. The type checker counts even a `sleep` that cannot run."""
    has_clocks = any(action.origin.construct is Construct.TICK for action in program.actions)
    for fault in program.faults:
        if fault.name == DRIFT and not has_clocks:
            message = "`drift` requires a role with a clock or a timer"
            help = "the constants turn off every `sleep` and `timeout after`"
            raise Mistakes((Diagnostic("D405", message, fault.span, "", help),))


class _Time:
    """Builds the steps in which time passes. `counting` has the timers and the channels with delays."""

    def __init__(self, program: Program, counting: list[Variable]) -> None:
        self._program = program
        self._counting = counting
        self._urgent = list(find_urgent(program))
        for urgent in self._urgent:
            refuse_blocking(urgent.action)

    def build_ticks(self) -> list[Action]:
        """The ticks of the clocks, extended to everything that counts down."""
        ticks = [a for a in self._program.actions if a.origin.construct is Construct.TICK]
        drifting = {tick.origin.role: tick for tick in ticks if tick.origin.role}
        if self._counting and drifting:
            message = "a drifting clock cannot be combined with timers or bounded delay"
            span = next(iter(drifting.values())).span
            help = "replace the clock with a `timer`; the fault `drift` applies to timers too"
            raise Mistakes((Diagnostic("D523", message, span, "", help),))
        if self._counting:
            tick = ticks[0] if ticks else self._build_empty_tick()
            guard = disj(tick.guard, *map(self._is_running_anywhere, self._counting))
            ticks = [replace(tick, guard=guard, body=(*tick.body, *self._advance()))]
        if self._urgent:  # weak fairness would let an endless series of deadlines stop time
            ticks = [_strengthen_fairness(tick) for tick in ticks]
        return [replace(a, guard=conj(a.guard, *self._list_waits(a, drifting))) for a in ticks]

    def _build_empty_tick(self) -> Action:
        """Return the tick of a program without clocks, which has nothing to advance yet."""
        from dsmc.frontend.lower.clocks import TICK

        span = self._locate_tick()
        origin = Origin(Kind.RECOVERY, TICK, construct=Construct.TICK).at(span)
        return Action(
            own("tick"),
            params=(),
            names=(),
            guard=x.FALSE,
            body=(),
            fairness=Fairness.WEAK,
            origin=origin,
        ).at(span)

    def _locate_tick(self) -> Span:
        """Return the place of the first timer, or for a hidden `shared timer` that of its `use`."""
        first = self._counting[0]
        if first.owner is None and first.is_hidden:
            uses = {instance.name: instance.span for instance in self._program.instances}
            return uses.get(first.subject, first.span)
        return first.span

    def _list_waits(self, tick: Action, drifting: Container[str]) -> list[x.Expr]:
        """Return the conditions that no urgent step holds a tick back.

        A node with a drifting clock holds back only the ticks of its own clocks.
        """
        if tick.params:  # it is the tick of one such node
            return self._list_own_waits(tick.origin.role, self._urgent)
        clocks = s.assigned(tick.body)
        roles = {v.owner.name for v in self._program.variables if v.owner and v.name in clocks}
        held = (u for u in self._urgent if u.role in roles or u.role not in drifting)
        return [x.negation(u.enabled()) for u in held]

    def add_drift(self, program: Program, fault: Fault) -> Program:
        """Add steps in which the timers of one node tick alone, or miss a tick."""
        budget = Budget(fault, names_of(program.variables))
        taken = names_of(program.actions)
        actions = list(program.actions)
        for role in program.roles:
            origin = Origin(Kind.FAULT, DRIFT, SELF, role.name, DRIFT).at(fault.span)
            for title, guard, body in self._list_drifts(role):
                action = Action(
                    name=unique(f"{role.name}.{own(DRIFT)}", taken),
                    params=(all_nodes(role),),
                    names=(),
                    guard=conj(budget.left, guard),
                    body=(*body, *budget.spend, caption(title)),
                    fairness=Fairness.NONE,
                    origin=origin,
                )
                actions.append(action.at(fault.span))
        variables = (*program.variables, *budget.variables)
        return replace(program, actions=tuple(actions), variables=variables)

    def _list_drifts(self, role: t.Role) -> Iterator[tuple[str, x.Expr, s.Block]]:
        """Yield the title, guard and body of each way in which the timers of a node can drift."""
        node = me(role)
        own_timers = [variable for variable in self._counting if _is_timer_of(variable, node)]
        if not own_timers:
            return
        is_running = disj(x.FALSE, *(self._is_running_at(timer, node) for timer in own_timers))

        # No real time passes in a gained tick, so only the node's own deadlines hold it back.
        deadlines = [
            urgent
            for urgent in self._urgent
            if urgent.action.name in self._program.deadlines or urgent.action.origin.holds_time
        ]
        own_waits = self._list_own_waits(role.name, deadlines)
        tick_alone = tuple(self._advance_at(timer, node) for timer in own_timers)
        yield "timers gain a tick", conj(is_running, *own_waits), tick_alone

        waits = [x.negation(urgent.enabled()) for urgent in self._urgent]
        yield MISSED_TICK, conj(is_running, *waits), self._advance(but=node)

    def _list_own_waits(self, role: str, steps: list[Urgent]) -> list[x.Expr]:
        """Return the conditions that none of these steps is due at the acting node."""
        return [x.negation(step.enabled(at_self=True)) for step in steps if step.role == role]

    def _is_running_anywhere(self, variable: Variable) -> x.Expr:
        if variable.owner is None:
            return _is_running(read(variable))
        node = x.Local(own("node"), variable.owner)
        return exists(node, x.whole(node.type), self._is_running_at(variable, node))

    def _is_running_at(self, variable: Variable, node: x.Expr) -> x.Expr:
        """A volatile timer stays at its initial value while its node is down."""
        assert variable.owner is not None
        up = up_of(variable.owner)
        may_crash = up.name in names_of(self._program.variables)
        stops = may_crash and variable.storage is Storage.VOLATILE
        return conj(read(up, node) if stops else x.TRUE, _is_running(read(variable, node)))

    def _advance(self, but: x.Expr | None = None) -> s.Block:
        """Count everything down, `but` the timers of one node."""
        body: list[s.Statement] = []
        for variable in self._counting:
            if variable.owner is None:
                body.append(_count_down(s.Place(x.Global(variable.name, variable.type))))
                continue
            node = x.Local(own("node"), variable.owner)
            each = self._advance_at(variable, node)
            if but is not None and _is_timer_of(variable, but):
                each = s.If(apply(Op.NE, node, but), (each,))
            body.append(s.For(node.name, node.type, x.whole(node.type), (each,)))
        return tuple(body)

    def _advance_at(self, variable: Variable, node: x.Expr) -> s.Statement:
        place = s.Place(x.Global(variable.name, variable.type), (s.Key(node),))
        return s.If(self._is_running_at(variable, node), (_count_down(place),))


def _strengthen_fairness(tick: Action) -> Action:
    """Make a fair tick strongly fair. One that only the fault `drift` allows need not occur."""
    if tick.fairness is Fairness.NONE:
        return tick
    return replace(tick, fairness=Fairness.STRONG)


def _is_timer_of(variable: Variable, node: x.Expr) -> bool:
    """Ghost timers measure real time, so they never drift."""
    return variable.owner == node.type and variable.storage is not Storage.GHOST


def _list_time_fields(value: x.Expr) -> Iterator[x.Field]:
    """The fields of an option, a map entry or a message that hold a remaining time: the last of a case."""
    assert isinstance(value.type, t.Option | t.Record | t.Message)
    is_timer = isinstance(value.type, t.Option) or t.is_entry(value.type)
    for case, (_, fields) in enumerate(t.cases(value.type)):
        if fields:
            last_name, last_type = fields[-1]
            if is_timer or last_name == DUE:
                yield x.Field(value, case, len(fields) - 1, last_type)


def _has_field(field: x.Field) -> x.Expr:
    return x.TRUE if isinstance(field.of.type, t.Record) else x.IsCase(field.of, field.case)


def _is_running(value: x.Expr, depth: int = 0) -> x.Expr:
    """Would a tick change this timer or channel?"""
    name = numbered("running", depth)
    match value.type:
        case t.Int():
            return apply(Op.GT, value, x.number(0))
        case t.Map(keys, of):
            key = x.Local(name, keys)
            entry = apply(Op.GET, value, key, type=of)
            return exists(key, x.whole(keys), _is_running(entry, depth + 1))
        case t.Bag(of) | t.Seq(of):
            return exists(x.Local(name, of), value, _is_running(x.Local(name, of)))
    return disj(
        *(conj(_has_field(field), _is_running(field)) for field in _list_time_fields(value))
    )


def _count_down(place: s.Place) -> s.Statement:
    if not isinstance(place.type, t.Map):
        return s.Assign(place, _decrement(place.value))
    key = x.Local(numbered(own("timer.key"), len(place.path)), place.type.key)
    entry = replace(place, path=(*place.path, s.Key(key)))
    return s.For(key.name, key.type, x.whole(key.type), (_count_down(entry),))


def _decrement(value: x.Expr) -> x.Expr:
    """Return a timer, message or channel one tick later. No remaining time falls below 0."""
    of = value.type
    if isinstance(of, t.Int):
        less = apply(Op.SUB, value, x.number(1), type=t.Int(-1, of.high - 1))
        return apply(Op.GREATEST, less, x.number(0), type=of)
    if isinstance(of, t.Bag | t.Seq):
        each = x.Binder(own("older"), of.of, value, x.TRUE)
        into = x.Quantifier.BAG if isinstance(of, t.Bag) else x.Quantifier.SEQ
        return x.Fold(into, (each,), _decrement(x.Local(each.name, of.of)), of)
    assert isinstance(of, t.Option | t.Record | t.Message)
    result = value
    for last in _list_time_fields(value):
        types = t.field_types(of, last.case)[:-1]
        kept = (x.Field(value, last.case, n, field) for n, field in enumerate(types))
        older = x.Make(of, (*kept, _decrement(last)), last.case)
        result = x.Cond(_has_field(last), older, result, of)
    return result
