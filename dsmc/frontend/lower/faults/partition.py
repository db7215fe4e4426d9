"""`partition`: while it lasts nothing passes between the groups. `flap`: one that may heal, again and again.

Needs: steps, no network yet. Leaves: the variable `cut`, the set of ordered pairs of nodes between
which nothing passes; the steps that start, change and heal a partition; a condition on delivery.
What was in flight stays in flight.
"""

from __future__ import annotations

from collections.abc import Iterable

from dsmc.base.frozen import replace
from dsmc.frontend.lower.build import Budget, names_of, node_type, unique
from dsmc.frontend.lower.faults.kept_links import KeptLinks
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.build import apply, assign, conj, disj, internal, lit, read
from dsmc.ir.faults import FLAP, SEPARATING, number_nodes, separated
from dsmc.ir.names import CUT, FROM, TO, own
from dsmc.ir.ops import Op
from dsmc.ir.protocol import Fault, Program, ServerSplit, Step
from dsmc.ir.system import Fairness, Kind, Origin, Param, Purpose, Variable

_NEW, _SIDE, _A, _B = own("new"), own("side"), own("a"), own("b")


def partition(program: Program) -> Program:
    """Let the network be split."""
    faults = [f for f in program.faults if f.name in SEPARATING]
    if not faults:
        return program
    nodes = node_type(program)
    pair = t.Tuple((nodes, nodes))
    cut = internal(CUT, t.Set(pair), None, Purpose.PARTITION)
    ends = x.Make(pair, (x.Local(FROM, nodes), x.Local(TO, nodes)))
    passes = x.negation(apply(Op.IN, ends, read(cut)))
    if links := _find_kept_links(program, faults):
        program = links.track_requests()
        sender, receiver = ends.args
        is_kept = disj(links.is_kept(cut, sender, receiver), links.is_kept(cut, receiver, sender))
        passes = apply(Op.OR, passes, is_kept)
    lasting = _Lasting(faults)
    budgets: list[Variable] = [*lasting.variables]
    taken, counted = names_of(program.steps), names_of(program.variables)
    steps = list(program.steps)
    for fault in faults:
        name = unique(own("partition"), taken)
        budget = Budget(fault, counted)
        budgets += list(budget.variables)
        steps.append(_split(name, fault, budget, cut, program, lasting))
    if any(map(must_heal, faults)):
        steps.append(_heal(cut, lasting))
    return replace(
        program, variables=(*program.variables, cut, *budgets), steps=tuple(steps),
        delivery=conj(program.delivery, passes),
    )  # fmt: skip


def _find_kept_links(program: Program, faults: list[Fault]) -> KeptLinks | None:
    """Return the links that clients keep, unless some partition is meant to cut clients off."""
    split = program.server_split
    if split is None or not any(client.requests for client in split.quorum_clients):
        return None
    possible = [fault for fault in faults if fault.limit != 0]
    return KeptLinks(program, split) if possible and all(map(program.get_split, possible)) else None


def must_heal(fault: Fault) -> bool:
    """Return whether a fault is a partition that ends in every fair run."""
    return "heals" in fault.flags or fault.name == FLAP


class _Lasting:
    """Which partitions heal: where some do and some do not, a variable says it of the present one."""

    def __init__(self, faults: list[Fault]) -> None:
        mixed = len(set(map(must_heal, faults))) > 1
        self.variables = (
            (internal(f"{CUT}.heals", t.BOOL, None, Purpose.PARTITION),) if mixed else ()
        )

    def made_by(self, fault: Fault) -> s.Block:
        """What a fault notes of itself."""
        return tuple(assign(v, lit(must_heal(fault), t.BOOL)) for v in self.variables)

    @property
    def healing(self) -> x.Expr:
        """May the present one heal?"""
        return conj(*(read(v) for v in self.variables))


def _split(
    name: str, fault: Fault, budget: Budget, cut: Variable, program: Program, lasting: _Lasting
) -> Step:
    assert isinstance(cut.type, t.Set)
    params, new = _choice(fault, program, cut.type)
    differs = apply(Op.NE, new, read(cut))
    pair = x.Local(_NEW, cut.type)
    guard = conj(budget.left, fault.when, x.Let(_NEW, new, differs, t.BOOL) if params else differs)
    body = (
        s.Let(_NEW, new),
        assign(cut, pair),
        *lasting.made_by(fault),
        *budget.spend,
        s.Mark("partition", (pair,)),
    )
    origin = Origin(Kind.FAULT, "partition", "", "", fault.name).at(fault.span)
    return Step(name, params, None, guard, body, Fairness.NONE, origin).at(fault.span)


def _choice(fault: Fault, program: Program, of: t.Set) -> tuple[tuple[Param, ...], x.Expr]:
    """What can be chosen of a partition, and the pairs of nodes that it separates."""
    if fault.groups:
        return (), lit(separated(fault.groups, one_way="asymmetric" in fault.flags), of)
    nodes = node_type(program)
    everyone = t.Set(nodes)
    side = x.Local(_SIDE, everyone)
    a, b = x.Local(_A, nodes), x.Local(_B, nodes)
    in_a, in_b = apply(Op.IN, a, side), apply(Op.IN, b, side)
    members: x.Expr = x.whole(nodes)
    where, first = apply(Op.NE, side, lit(frozenset(), everyone)), 0
    if split := program.get_split(fault):
        numbers = number_nodes(split.roles)
        members, first = lit(numbers, everyone), min(numbers, default=0)
        where = _require_servers(split, side, nodes)
    if "asymmetric" in fault.flags:
        where = conj(where, apply(Op.NE, side, members))
        apart = conj(in_a, x.negation(in_b))
    else:  # the side without the first node: each split once
        where = conj(where, x.negation(apply(Op.IN, lit(first, nodes), side)))
        apart = apply(Op.NE, in_a, in_b)
    binders = (x.Binder(_A, nodes, members, x.TRUE), x.Binder(_B, nodes, members, apart))
    pairs = x.Fold(x.Quantifier.SET, binders, x.Make(of.of, (a, b)), of)
    subsets = x.Apply(Op.SUBSETS, (members,), t.Set(everyone)).at(fault.span)
    return (Param(_SIDE, everyone, subsets, where),), pairs


def _require_servers(split: ServerSplit, side: x.Expr, nodes: t.NodeId) -> x.Expr:
    """Return the condition that both sides have a server, and each quorum client one that it uses.

    It treats the nodes of a role alike, and the two sides too, as the symmetry reduction assumes.
    """

    def has_server(roles: Iterable[t.Role], is_inside: x.Expr) -> x.Expr:
        servers = lit(number_nodes(roles), side.type)
        is_there = apply(Op.EQ, apply(Op.IN, x.Local(_A, nodes), side), is_inside)
        binder = x.Binder(_A, nodes, servers, x.TRUE)
        return x.Fold(x.Quantifier.EXISTS, (binder,), is_there, t.BOOL)

    conditions = [has_server(split.servers, x.TRUE), has_server(split.servers, x.FALSE)]
    for client in split.quorum_clients:
        if client.servers != split.servers:  # otherwise either side will do
            binder = x.Binder(_B, nodes, lit(number_nodes([client.role]), side.type), x.TRUE)
            is_served = has_server(client.servers, apply(Op.IN, x.Local(_B, nodes), side))
            conditions.append(x.Fold(x.Quantifier.FORALL, (binder,), is_served, t.BOOL))
    return conj(*conditions)


def _heal(cut: Variable, lasting: _Lasting) -> Step:
    empty = lit(frozenset(), cut.type)
    origin = Origin(Kind.RECOVERY, "heal", "", "")
    body = (assign(cut, empty), s.Mark("heal", ()))
    guard = conj(apply(Op.NE, read(cut), empty), lasting.healing)
    return Step(own("heal"), (), None, guard, body, Fairness.WEAK, origin)
