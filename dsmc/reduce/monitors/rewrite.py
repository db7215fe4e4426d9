"""Replaces the observers of a system by monitors. Actions and properties keep their numbers."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence

from dsmc.base.frozen import Frozen, replace
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.access import inline_names, of_property, reads, variables_in
from dsmc.ir.build import disj, me
from dsmc.ir.history import FAULT
from dsmc.ir.names import SELF
from dsmc.ir.ops import Op
from dsmc.ir.show import node_name
from dsmc.ir.simplify import simplify, simplify_block
from dsmc.ir.system import Observer, map_property
from dsmc.reduce.declined import Refusal, Remedy, decline
from dsmc.reduce.monitors.broadcast import BroadcastMonitor, list_destination_types
from dsmc.reduce.monitors.commitment import CommitMonitor, SagaEffectMonitor, SagaMonitor
from dsmc.reduce.monitors.dependencies import DependencyMonitor
from dsmc.reduce.monitors.monitor import Checks, Event, Monitor
from dsmc.reduce.monitors.replicas import ReplicaMonitor
from dsmc.reduce.monitors.sessions import SessionMonitor
from dsmc.reduce.monitors.transactions import TransactionMonitor
from dsmc.reduce.symmetry.observed import NODE_EVENTS, find_all_events, find_events, narrow

#: Those that support a guarantee are tried in this order.
_MONITORS: tuple[type[Monitor], ...] = (
    BroadcastMonitor,
    CommitMonitor,
    ReplicaMonitor,
    SagaEffectMonitor,
    SagaMonitor,
    SessionMonitor,
    TransactionMonitor,
    DependencyMonitor,
)


class Monitored(Frozen):
    """A system with monitors. A run that decides one of the `alarms` may be no counterexample."""

    system: y.System
    alarms: frozenset[int]
    #: The alarms, and the properties whose observers can be dropped once they are decided.
    removable: frozenset[int]


def add_monitors(
    system: y.System, wanted: Collection[int], false_alarms: Sequence[int] = ()
) -> Monitored | None:
    """The system with monitors for the `wanted` properties; None if no observer can be replaced.

    Each false alarm of a property moves it on to its next monitor, and in the end back to its observer.
    """
    numbers = {
        observer: {
            n for n, prop in enumerate(system.properties) if prop.name in observer.properties
        }
        for observer in system.observers
        if observer.refines is None and not observer.history.is_database  # already finite
    }
    active = [observer for observer, own in numbers.items() if not own.isdisjoint(wanted)]
    shared: dict[tuple[str, Checks], Monitor] = {}
    monitors: dict[str, Monitor] = {}
    alarms: set[int] = set()
    removable: set[int] = set()
    for observer, own in numbers.items():
        kinds = [kind for kind in _MONITORS if kind.supports(observer)]
        clients = _find_clients(system, observer)
        if not kinds or not clients or observer.history.definition is not None:
            if observer in active:
                decline("monitors", *_explain_no_monitor(observer))
            continue
        kind, checks = kinds[0], Checks()
        if observer in active:
            removable |= own.intersection(wanted)
            group = [other for other in numbers if other.history == observer.history]
            failures = sum(n in own for n in false_alarms)
            attempts = [
                (one, checks)
                for one in kinds
                for checks in one.list_checks(observer, group)
                if one.fits(checks, clients)
            ]
            if failures >= len(attempts):
                kind = attempts[-1][0] if attempts else kind
                reason = f"a run that satisfies `{observer.promise.guarantee}` raised the alarm"
                if failures:
                    decline(
                        "monitors",
                        f"{reason}{kind.false_alarm}",
                        observer.history.span,
                        Remedy.NONE,
                    )
                continue
            if not own.issubset(wanted):
                continue
            if failures:
                kind, checks = attempts[failures]
            else:
                checks = kind.list_checks(observer, [one for one in group if one in active])[0]
            alarms |= own
        monitor = kind(
            observer,
            checks,
            clients,
            is_sequential=is_sequential(system, observer),
            may_restart=has_restarting_client(system),
        )
        monitors[observer.variable] = shared.setdefault((observer.history.name, checks), monitor)
    if not monitors:
        return None
    return Monitored(_Rewriter(monitors).rewrite(system), frozenset(alarms), frozenset(removable))


def has_restarting_client(system: y.System) -> bool:
    """Can a node that begins operations recover from a crash?"""

    def invokes(action: y.Action) -> bool:
        return any(isinstance(st, s.Mark) and st.kind == "begin" for st in s.walk(action.body))

    clients = {action.origin.role for action in system.actions if invokes(action)}
    restarted = {a.origin.role for a in system.actions if a.origin.fault in ("restart", "outage")}
    return not clients.isdisjoint(restarted)


def _explain_no_monitor(observer: y.Observer) -> Refusal:
    """Blame the types of the history if a monitor would follow it with Boolean arguments."""
    history, name = observer.history, observer.promise.guarantee
    methods = tuple(replace(one, asks=(t.BOOL,) * len(one.asks)) for one in history.methods)
    small = replace(observer, history=replace(history, methods=methods))
    gained = (kind for kind in _MONITORS if kind.supports(small) and not kind.supports(observer))
    if history.definition is None and any(kind.list_checks(small, [small]) for kind in gained):
        reason = f"the types of `{history.name}` have too many values for a monitor of `{name}`"
        return Refusal(reason, history.span, Remedy.NARROW_TYPE)
    return Refusal(f"no monitor follows `{name}` on this history", history.span, Remedy.NONE)


def _find_clients(system: y.System, observer: Observer) -> tuple[t.Type, ...]:
    """The type of a client's node, and of its thread if it has several. Empty if there is no such type."""
    events = [
        e
        for e in find_all_events(system, observer)
        if observer.occasions[e.event].kind not in NODE_EVENTS
    ]
    nodes = {narrow(event.args[1]).type for event in events}
    nodes |= {role for role in system.roles if node_name(role, 0) in observer.members}
    nodes |= list_destination_types(observer)
    if not events or (len(nodes) > 1 and any(isinstance(of, t.Int) for of in nodes)):
        return ()
    node = nodes.pop() if len(nodes) == 1 else t.NodeId(system.roles)
    threads = {n for event in events for n in t.values(event.args[2].type)}
    return (node,) if len(threads) == 1 else (node, t.Int(min(threads), max(threads)))


def is_sequential(system: y.System, observer: Observer) -> bool:
    """Does each node record only its own events, in one process, and each thread only its own?"""
    processes: dict[t.Role, set[str]] = {}
    for action in system.actions:
        for event in find_events(inline_names(action).body):
            if event.observer != observer.variable:
                continue
            if observer.occasions[event.event].kind in NODE_EVENTS:
                continue
            role = next((role for role in system.roles if role.name == action.origin.role), None)
            counters = y.Purpose.COUNTER.select(system.variables).keys() & s.assigned(action.body)
            if role is None or not counters:
                return False
            node = dict(action.names).get(SELF, me(role))  # in a receipt, a field of the message
            if narrow(event.args[1]) not in (simplify(me(role)), narrow(node)):
                return False
            threads = {p.keys[1:] for p in reads(action.guard) if p.variable in counters}
            if threads - {(), (event.args[2],)}:
                return False
            processes.setdefault(role, set()).update(counters)
    return all(len(counters) == 1 for counters in processes.values())


class _Rewriter:
    def __init__(self, monitors: Mapping[str, Monitor]) -> None:
        self._monitors = monitors

    def rewrite(self, system: y.System) -> y.System:
        monitors = dict.fromkeys(self._monitors.values())
        init = (*(st for monitor in monitors for st in monitor.init), *self._block(system.init))
        actions = tuple(map(self._action, system.actions))
        properties = tuple(map_property(prop, self._condition) for prop in system.properties)
        code = (*init, *(st for action in actions for st in action.body))
        used = variables_in([*s.all_exprs(code), *(e for p in properties for e in of_property(p))])
        used |= s.assigned(code)
        variables = [v for v in system.variables if v.name not in self._monitors]
        variables += [v for monitor in monitors for v in monitor.variables if v.name in used]
        return replace(
            system,
            variables=tuple(variables),
            init=init,
            actions=actions,
            properties=properties,
            observers=tuple(o for o in system.observers if o.variable not in self._monitors),
        )

    def _action(self, action: y.Action) -> y.Action:
        for monitor in self._monitors.values():
            monitor.begin_action()
        return replace(action, body=self._block(action.body))

    def _block(self, block: s.Block) -> s.Block:
        code: list[s.Statement] = []
        for st in block:
            if not isinstance(st, s.Assign) or st.place.base.name not in self._monitors:
                code.append(s.map_parts(st, lambda e: e, self._block))
            elif isinstance(st.value, x.Observe):
                monitor = self._monitors[st.value.observer]
                if monitor.observer.variable == st.value.observer:  # once for all that share it
                    code += simplify_block(_translate(monitor, st.value))
        return tuple(code)

    def _condition(self, e: x.Expr) -> x.Expr:
        """Properties test only that an observer is not violated, or that it is inconclusive."""
        match e:
            case x.Apply(Op.NE, (x.Global(name), _)) if name in self._monitors:
                return x.negation(self._monitors[name].is_alarmed())
            case x.Apply(Op.NE, (x.Observe(name), _)) if name in self._monitors:
                monitor = self._monitors[name]
                unfinished = monitor.is_unfinished() if monitor.checks else x.FALSE
                return simplify(x.negation(disj(monitor.is_alarmed(), unfinished)))
            case x.Apply(Op.EQ, (x.Global(name), _)) if name in self._monitors:
                return x.FALSE
        return e


def _translate(monitor: Monitor, event: x.Observe) -> s.Block:
    occasion, clients = monitor.observer.occasions[event.event], monitor.clients
    if occasion.kind == FAULT:
        return monitor.translate_fault()
    _, node, thread, *args = event.args
    if not isinstance(clients[0], t.NodeId):
        node = narrow(node)
        if node.type != clients[0]:
            return monitor.translate_outsider()
    if occasion.kind in NODE_EVENTS:
        clients = clients[:1]
    values = [*(node, thread)[: len(clients)], *args]
    names = tuple(map(monitor.fresh, (*clients, *occasion.types[2:])))
    bindings = (
        s.Let(name.name, value if value.type == name.type else x.Convert(value, name.type))
        for name, value in zip(names, values, strict=True)
    )
    client, rest = names[: len(clients)], names[len(clients) :]
    return (*bindings, *monitor.translate(Event(occasion.kind, occasion.method, client, rest)))
