"""`partition`: while it lasts nothing passes between the groups. `flap`: one that may heal, again and again.

Needs: steps, no network yet. Leaves: the variable `cut`, the set of ordered pairs of nodes between
which nothing passes; the steps that start, change and heal a partition; a condition on delivery.
What was in flight stays in flight.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable

from dsmc.base.frozen import replace
from dsmc.frontend.lower.build import Budget, names_of, node_type, unique
from dsmc.frontend.lower.faults.kept_links import KeptLinks
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.build import apply, assign, conj, disj, internal, lit, read
from dsmc.ir.faults import FLAP, SEPARATING, SERVERS, number_nodes, separated
from dsmc.ir.names import CUT, FROM, HEALS, KEEPS_LINKS, TO, own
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
    sender, receiver = x.Local(FROM, nodes), x.Local(TO, nodes)
    passes = x.negation(apply(Op.IN, x.Make(pair, (sender, receiver)), read(cut)))
    links = _find_kept_links(program, faults)
    traits = _Traits(faults, has_kept_links=links is not None)
    if links:
        program = links.track_requests(cut)
        is_kept = disj(links.is_kept(cut, sender, receiver), links.is_kept(cut, receiver, sender))
        passes = apply(Op.OR, passes, conj(traits.keeps_links, is_kept))
    budgets: list[Variable] = [*traits.variables]
    taken, counted = names_of(program.steps), names_of(program.variables)
    steps = list(program.steps)
    for fault in faults:
        name = unique(own("partition"), taken)
        budget = Budget(fault, counted)
        budgets += list(budget.variables)
        steps.append(_split(name, fault, budget, cut, program, traits))
    if any(map(must_heal, faults)):
        steps.append(_heal(cut, traits))
    return replace(
        program, variables=(*program.variables, cut, *budgets), steps=tuple(steps),
        delivery=conj(program.delivery, passes),
    )  # fmt: skip


def _find_kept_links(program: Program, faults: list[Fault]) -> KeptLinks | None:
    """Return the links that clients keep, if some partition separates only the servers."""
    split = program.server_split
    if split is None or not any(client.requests for client in split.quorum_clients):
        return None
    return KeptLinks(program, split) if any(map(_splits_servers, _list_possible(faults))) else None


def _list_possible(faults: list[Fault]) -> list[Fault]:
    return [fault for fault in faults if fault.limit != 0]


def _splits_servers(fault: Fault) -> bool:
    return SERVERS in fault.flags


def must_heal(fault: Fault) -> bool:
    """Return whether a fault is a partition that ends in every fair run."""
    return "heals" in fault.flags or fault.name == FLAP


class _Traits:
    """Whether the present partition heals, and whether clients keep links across it.

    Where the faults differ in such a trait, a variable says it.
    """

    def __init__(self, faults: list[Fault], *, has_kept_links: bool) -> None:
        self._tests: dict[Variable, Callable[[Fault], bool]] = {}
        #: The conditions that the present partition has each trait, given that some fault has it.
        self.heals = self._track(HEALS, must_heal, faults)
        possible = _list_possible(faults) if has_kept_links else []
        self.keeps_links = self._track(KEEPS_LINKS, _splits_servers, possible)

    def _track(self, name: str, test: Callable[[Fault], bool], faults: list[Fault]) -> x.Expr:
        if len(set(map(test, faults))) < 2:
            return x.TRUE
        variable = internal(name, t.BOOL, None, Purpose.PARTITION)
        self._tests[variable] = test
        return read(variable)

    @property
    def variables(self) -> tuple[Variable, ...]:
        """One for each trait in which the faults differ."""
        return tuple(self._tests)

    def record(self, fault: Fault) -> s.Block:
        """Return the code in which a fault notes its traits."""
        return tuple(assign(v, lit(test(fault), t.BOOL)) for v, test in self._tests.items())

    def list_changes(self, fault: Fault) -> list[x.Expr]:
        """Return for each trait the condition that a fault changes it."""
        tests = self._tests.items()
        return [x.negation(read(v)) if test(fault) else read(v) for v, test in tests]


def _split(
    name: str, fault: Fault, budget: Budget, cut: Variable, program: Program, traits: _Traits
) -> Step:
    assert isinstance(cut.type, t.Set)
    params, new = _choice(fault, program, cut.type)
    differs = disj(apply(Op.NE, new, read(cut)), *traits.list_changes(fault))
    pair = x.Local(_NEW, cut.type)
    guard = conj(budget.left, fault.when, x.Let(_NEW, new, differs, t.BOOL) if params else differs)
    body = (
        s.Let(_NEW, new),
        assign(cut, pair),
        *traits.record(fault),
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


def _heal(cut: Variable, traits: _Traits) -> Step:
    empty = lit(frozenset(), cut.type)
    origin = Origin(Kind.RECOVERY, "heal", "", "")
    body = (assign(cut, empty), s.Mark("heal", ()))
    guard = conj(apply(Op.NE, read(cut), empty), traits.heals)
    return Step(own("heal"), (), None, guard, body, Fairness.WEAK, origin)
