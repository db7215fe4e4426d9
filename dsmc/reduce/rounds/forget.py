"""Forgets what cannot matter once a round is over: variables of nodes, and fields of old messages.

The solver proves that each expression has the same value whatever the forgotten value was.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence

from dsmc.base.frozen import Frozen, replace
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.access import list_conditions, reads, variables_in
from dsmc.ir.build import (
    any_of,
    assign,
    build_head,
    conj,
    default,
    implies,
    internal,
    picks,
    ranging,
    read,
)
from dsmc.ir.names import SELF, own
from dsmc.reduce.dead import followed_by
from dsmc.reduce.protocol.formulas import evaluated, rewrite
from dsmc.reduce.protocol.network import Envelope, Network, Route
from dsmc.reduce.rounds.clocks import list_fields
from dsmc.reduce.rounds.closure import Timing
from dsmc.reduce.rounds.order import Order
from dsmc.reduce.rounds.sharing import END
from dsmc.reduce.symmetry.permute import is_fixed, names_in
from dsmc.smt.abstraction import Prover
from dsmc.smt.interrupts import heeded

#: The most conditions, such as `state == follower`, that are tried for one variable.
_MAX_CONDITIONS = 12

# ---------------------------------------------------------------- variables


@heeded()
def forget_variables(
    system: y.System, order: Order, kept: Collection[str] = ()
) -> tuple[y.System, tuple[str, ...]]:
    """Reset the variables of each node where no step can read them again. Also return their names."""
    network = order.network
    hidden = variables_in(list_conditions(system)).union(kept)
    hidden |= network.reads(*(stamp.clock for stamp in order.closure.stamps.values()))
    written = {name for action in system.actions for name in s.assigned(action.body)}
    candidates = [
        v
        for v in system.variables
        if v.name in written - hidden and _is_resettable(v.type) and _get_role(v) is not None
        if v.storage is not y.Storage.CONTROL or not isinstance(t.parts(v.type)[1], t.Map)
    ]
    analysis = _Liveness(system, candidates, order.variable.name)
    found = {v: analysis.find_dead(v, list(_list_conditions(system, order, v))) for v in candidates}
    resets = [_reset(v, dead) for v, dead in found.items() if dead != x.FALSE]

    def extend(body: s.Block) -> s.Block:
        changed = s.assigned(body)
        return followed_by(body, *(r for r, used in resets if used & changed))

    actions = tuple(replace(action, body=extend(action.body)) for action in system.actions)
    names = tuple(v.name for v, dead in found.items() if dead != x.FALSE)
    init = followed_by(system.init, *(reset for reset, _ in resets))
    return replace(system, init=init, actions=actions), names


def _get_role(variable: y.Variable) -> t.Role | None:
    of = variable.type
    return of.key if isinstance(of, t.Map) and isinstance(of.key, t.Role) else None


def _is_resettable(of: t.Type) -> bool:
    """Is the type finite, with a default that keeps every symmetry?"""
    return t.fixed(of) and all(is_fixed(of, t.default(of), names) for names in names_in(of))


def _get_node(variable: y.Variable) -> x.Local:
    role = _get_role(variable)
    assert role is not None
    return x.Local(own(f"{role.name}.forgetting"), role)


def _list_conditions(system: y.System, order: Order, variable: y.Variable) -> Iterator[x.Expr]:
    """The conditions on a node under which the variable might be dead."""
    node, stamps = _get_node(variable), order.closure.stamps
    acting = (st for st in order.network.steps if x.Local(SELF, node.type) in st.locals)
    users = [st for st in acting if variable.name in st.writes and st.action.name in stamps]
    for clock in dict.fromkeys(stamps[step.action.name].clock for step in users):
        yield from (x.substitute(order.is_past(clock, n), {SELF: node}) for n in (0, 1))
    if any(stamp.timing is Timing.LAST for stamp in stamps.values()):
        yield order.is_over
    for control in system.variables:
        if control.owner == node.type and control.storage is not y.Storage.INTERNAL:
            place = read(control, node)
            if control != variable and isinstance(place.type, t.Enum | t.Bool):
                yield from (x.equal(place, x.Lit(v, place.type)) for v in t.values(place.type))


def _reset(variable: y.Variable, dead: x.Expr) -> tuple[s.Statement, set[str]]:
    """The statement that resets a variable, and the variables whose changes call for it."""
    node = x.Local(f"{variable.name}.{own('forgetting')}", _get_node(variable).type)
    dead = x.substitute(dead, {_get_node(variable).name: node})
    clear = s.If(dead, (assign(variable, default(read(variable, node).type), node),))
    loop = s.For(node.name, node.type, x.whole(node.type), (clear,))
    return loop, {variable.name, *variables_in([dead])}


class _Liveness:
    """Runs each action with a *shadow* of each variable, which may differ from it at one node."""

    def __init__(self, system: y.System, variables: Sequence[y.Variable], position: str) -> None:
        self._position = position
        self._shadows = {v.name: internal(own(f"shadow.{v.name}"), v.type) for v in variables}
        self._prover = Prover(
            replace(system, variables=(*system.variables, *self._shadows.values()))
        )
        start: s.Block = ()
        for variable in variables:
            shadow, node = self._shadows[variable.name], _get_node(variable)
            kept = x.Local(own(f"kept.{variable.name}"), read(shadow, node).type)
            start += (s.Let(kept.name, read(shadow, node)), assign(shadow, read(variable)))
            start += (assign(shadow, kept, node),)
        nodes = picks(map(ranging, dict.fromkeys(map(_get_node, variables))))
        #: Each action's code, and the same with the shadows.
        self._actions: list[tuple[s.Block, s.Block]] = []
        for action in system.actions:
            code = (*build_head(action), *followed_by(action.body, END))
            self._actions.append((code, (*nodes, *start, *self._mirror(code))))

    def _mirror(self, block: s.Block) -> s.Block:
        result: s.Block = ()
        for st in block:
            if isinstance(st, s.Assign) and (shadow := self._shadows.get(st.place.base.name)):
                base = x.Global(shadow.name, shadow.type)
                result += (s.Assign(s.Place(base, st.place.path), st.value),)
            result += (s.map_parts(st, lambda e: e, self._mirror),)
        return result

    def find_dead(self, variable: y.Variable, conditions: Sequence[x.Expr]) -> x.Expr:
        """Return the disjunction of the conditions that keep the variable unread until it is assigned."""
        node, shadow = _get_node(variable), self._shadows[variable.name]
        uses = [(block, list(self._list_uses(variable, code))) for code, block in self._actions]

        def is_unread(condition: x.Expr) -> bool:
            premise = x.before(condition)
            return all(
                self._prover.proves_within(block, [(st, implies(premise, c)) for st, c in claims])
                for block, claims in uses
            )

        def stays_dead(condition: x.Expr, dead: x.Expr) -> bool:
            is_renewed = x.equal(read(variable, node), read(shadow, node))
            claim = any_of((x.negation(x.before(condition)), dead, is_renewed))
            used = variables_in([condition]) - {self._position}  # which only increases
            writers = (block for code, block in self._actions if s.assigned(code) & used)
            return all(self._prover.proves_within(block, [(END, claim)]) for block in writers)

        kept = list(filter(is_unread, conditions[:_MAX_CONDITIONS]))
        while kept != (fewer := [c for c in kept if stays_dead(c, any_of(kept))]):
            kept = fewer
        for condition in reversed(list(kept)):
            if self._prover.proves(implies(condition, any_of(c for c in kept if c != condition))):
                kept.remove(condition)
        return any_of(kept)

    def _list_uses(
        self, variable: y.Variable, code: s.Block
    ) -> Iterator[tuple[s.Statement, x.Expr]]:
        """The statements that read a variable, each with the claim that its shadow would do as well."""
        shadow = self._shadows[variable.name]

        def agrees(e: x.Expr) -> x.Expr:
            paths = dict.fromkeys(p.keys[:1] for p in reads(e) if p.variable == variable.name)
            keys = (tuple(filter(None, path)) for path in paths)
            same = conj(*(x.equal(read(variable, *key), read(shadow, *key)) for key in keys))
            return any_of((same, x.equal(e, rewrite(e, {read(variable): read(shadow)}))))

        for st in dict.fromkeys(s.walk(code)):
            if (claim := conj(*map(agrees, _list_evaluated(st)))) != x.TRUE:
                yield self._mirror((st,))[0], claim


def _list_evaluated(statement: s.Statement) -> list[x.Expr]:
    """The expressions of a statement, and the place of an assignment if that may not exist."""
    if isinstance(statement, s.Mark):
        return []
    used = s.exprs_of(statement)
    if isinstance(statement, s.Assign) and any(isinstance(p, s.Part) for p in statement.place.path):
        used.append(statement.place.value)
    return used


# ---------------------------------------------------------------- fields


class Blank(Frozen):
    """Once a message on a route `is_old`, it may as well have these `values` in its fields."""

    route: Route
    is_old: x.Expr
    values: tuple[x.Expr, ...]


def find_blanks(
    network: Network,
    order: Order,
    dead: Mapping[Route, x.Expr],
    skipped: Collection[Route],
    unstored: Mapping[Route, x.Expr] | None = None,
) -> Iterator[Blank]:
    """Find the fields that no handler reads of a message that outlives its round.

    The `unstored` messages are discarded although they have an effect, so their test is a read too.
    """
    faults = [step for step in network.steps if step.action.name in network.transport]
    for route, tags in order.closure.tags.items():
        channel, fields = route.channel.name, route.locals[2:]
        tag = next((tag for tag in tags if tag in list_fields(route)), None)
        heads = (e for step in faults if channel in step.writes for e in evaluated(step.head))
        is_tested = any(isinstance(p, x.Field) and p.index > 1 for e in heads for p in x.walk(e))
        if tag is None or is_tested or route in skipped or channel in network.merging:
            continue
        is_old = order.is_past(tag)
        if order.prover.proves(implies(is_old, dead.get(route, x.FALSE))):
            continue
        values: list[x.Expr] = []
        tested = x.free_names((unstored or {}).get(route, x.FALSE))
        for field in fields:
            is_tag = field.name in x.free_names(tag)
            lowest = x.Lit(field.type.low, field.type) if isinstance(field.type, t.Int) else None
            blank = lowest or default(field.type)
            may_reset = _is_resettable(field.type) and (lowest is not None or not is_tag)
            may_reset &= field.name not in tested
            is_unread = may_reset and _ignores(network, order, route, is_old, {field.name: blank})
            values.append(blank if is_unread else field)
        if tuple(values) != fields:
            yield Blank(route, is_old, tuple(values))


def _ignores(
    network: Network, order: Order, route: Route, is_old: x.Expr, values: Mapping[str, x.Expr]
) -> bool:
    """Does every delivery of an old message do the same with these values in its fields?"""

    def agrees(e: x.Expr) -> x.Expr:
        changed = x.substitute(e, values)
        return x.TRUE if changed == e else x.equal(e, changed)

    for step in network.deliveries(route):
        body = s.substitute_constants(step.body, lambda e: isinstance(e, x.Local), {})
        block = order.constrain_step(replace(step, body=body)).block
        claims = []
        for st in dict.fromkeys(s.walk(block)):
            sent = network.sent_by(st)
            used = (sent.sender, sent.receiver, *sent.fields) if sent else _list_evaluated(st)
            if (same := conj(*map(agrees, used))) != x.TRUE:
                claims.append((st, implies(x.before(is_old), same)))
        if not order.prover.proves_within(block, claims):
            return False
    return True


def blank_fields(system: y.System, order: Order, blanks: Sequence[Blank]) -> y.System:
    """Make each step that may end a round blank the fields of the old messages."""
    sweeps = []
    for number, blank in enumerate(blanks):
        route, channel = blank.route, blank.route.channel
        element = x.Local(own(f"old{number}"), route.element)
        message = Envelope.in_bag(channel, element)
        names = route.bind(message)
        values = (x.substitute(value, names) for value in blank.values)
        blanked = x.Make(route.element, (message.sender, message.receiver, *values))
        is_old = conj(route.carries(message), x.substitute(blank.is_old, names))
        every = (x.Binder(element.name, element.type, channel, x.TRUE),)
        is_due = conj(is_old, x.negation(x.equal(element, blanked)))
        each = x.Cond(is_old, blanked, element, element.type)
        store = s.Assign(s.Place(channel), x.Fold(x.Quantifier.BAG, every, each, channel.type))
        sweeps.append(s.If(x.Fold(x.Quantifier.EXISTS, every, is_due, t.BOOL), (store,)))
    actions = (
        replace(a, body=followed_by(a.body, *sweeps))
        if order.variable.name in s.assigned(a.body)
        else a
        for a in system.actions
    )
    return replace(system, actions=tuple(actions))
