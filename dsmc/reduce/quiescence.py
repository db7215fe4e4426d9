"""Restates temporal properties as `quiescent` properties, for a system whose runs all end.

Example: if a commit protocol takes only finitely many steps and a decision is never withdrawn, then
`eventually decided` says that `decided` holds wherever no fair step is left. The safety search can check
that, with all its reductions and without a state graph.

A fair run of such a system stutters forever in a *last state*, in which no fair step changes anything. Weak
and strong fairness do not differ on it. If the restated property holds and no range error is reachable, the
temporal one holds, provided that:

1. no run changes the state infinitely often (`prove_termination`), and no `explore while` cuts one short;
2. every last state is quiescent, although faults, requests and unfair steps may be enabled
   (`_ignore_unfair`);
3. the condition on the last state implies the formula. For `p leads to q` it is `p implies q`, if `p` lasts
   until `q` (`_needs_no_ghost`); otherwise a ghost variable records that `q` is awaited. `eventually q` is
   similar. Any other formula must hold even if each `eventually` is met only at the end (`find_sufficient`).

Slicing comes after the proof of termination. It only removes steps and changes, so it only adds quiescent
states. Every safety reduction that is used with `quiescent` also keeps them or adds some. A violation may
thus be spurious: docs/design/liveness-reductions.md says how it is confirmed.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Sequence
from typing import NamedTuple

from dsmc.base.frozen import Frozen, replace
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir import temporal as f
from dsmc.ir import types as t
from dsmc.ir.build import assign, conj, disj, implies, narrowed, quantify, ranging, read
from dsmc.ir.names import own
from dsmc.ir.scopes import check_names, rename_hiding
from dsmc.ir.simplify import simplify
from dsmc.reduce.dead import followed_by
from dsmc.reduce.declined import Remedy, decline
from dsmc.reduce.interface import Applied, Goal, Identity, Reduced, list_names
from dsmc.reduce.protocol.network import Network, blocks
from dsmc.reduce.slice import Slice, slice_with_fairness
from dsmc.reduce.termination import prove_termination
from dsmc.smt.abstraction import Prover
from dsmc.smt.interrupts import heeded


@heeded()
def restate_as_quiescence(system: y.System, goal: Goal) -> Reduced | None:
    """Return a system in which `quiescent` properties replace the temporal ones of the same names.

    If every run ends, `eventually decided` can be checked in the last states, by a safety search. If such
    a property holds without a range error, so does the temporal one. Of the other undecided properties,
    the system keeps those that are `reachable`. Return None if termination is not proved, or nothing can
    be restated.
    """
    undecided = goal.select(system)
    temporal = _select_restatable(system, undecided)
    # Only the spec's own properties have a `form`. The others just test those for vacuity.
    if not any(prop.form for prop in temporal):
        return None
    if system.has_backlogs:
        # A backlog stands for any number of copies of a message, so a run may send and deliver forever
        # without changing the state.
        deliveries = (a.origin for a in system.actions if a.drains is y.Supply.BACKLOG)
        if delivery := next(deliveries, None):
            reason = f"`{delivery.receives}` may be sent and received forever"
            decline("quiescence", reason, delivery.span, Remedy.BOUND_STEP)
        return None
    if system.within != x.TRUE:
        decline("quiescence", "`explore while` cuts runs short", system.within.span, Remedy.GUARDS)
        return None

    witnesses = [prop for prop in undecided if isinstance(prop, y.Reachable)]
    other_properties = (*witnesses, *_list_failures(system))
    source = replace(system, properties=(*temporal, *other_properties))
    if not prove_termination(Network(source)):
        return None

    sliced = Slice(source, left_out=())
    if goal.allowed.slices:
        # Once range errors have been excluded, the slice need not keep code that could cause one.
        may_fail = any(isinstance(prop, y.NoError) for prop in undecided)
        sliced = slice_with_fairness(source, may_fail=may_fail)

    restater = _Restater(sliced.system)
    restated = [restater.restate(prop, list_clauses(system, prop.formula)) for prop in temporal]
    actions = y.order_actions(map(_ignore_unfair, restater.system.actions))
    result = replace(restater.system, actions=actions, properties=(*restated, *other_properties))
    check_names(result, "quiescence")

    record = Applied(
        switches=("quiescence",),
        source=source,
        lift=Identity(),  # lassos are found along its runs, not lifted
        proves=list_names(result.properties) - sliced.unchecked,
        exact=frozenset(),
        shortest=frozenset(),
        phrases=("every run ends, so only quiescent states are checked",),
    )
    return Reduced(result, (record,))


@heeded()
def restate_as_stalls(system: y.System, names: Collection[str], *, fair: bool) -> y.System:
    """Return a system in which `quiescent` properties test some temporal ones where a fair run can end.

    This is a heuristic for finding counterexamples. Runs need not end, so nothing follows if the properties
    hold. The system has the variables of the original, and perhaps ghost variables after them.
    """
    restater = _Restater(system)
    restated = []
    for prop in system.properties:
        if isinstance(prop, y.Temporal) and prop.name in names:
            clauses = list_clauses(system, weaken(prop.formula))
            restated.append(restater.restate(prop, map(_weaken_to_end, clauses)))

    actions = [_classify_by_fairness(action, fair=fair) for action in restater.system.actions]
    return replace(
        restater.system,
        actions=y.order_actions(actions),
        properties=(*restated, *_list_failures(system)),
    )


def can_restate(system: y.System, prop: y.Temporal) -> bool:
    """Return whether the last state of a run can show that the run satisfies a property.

    It can for `eventually q`, `p leads to q` and `always eventually q`. It cannot for `always p`, because `p`
    may have been false earlier.
    """
    if f.has_next(prop.formula):
        return False
    return all(
        match_obligation(clause.formula) or find_sufficient(clause.formula) != x.FALSE
        for clause in list_clauses(system, prop.formula)
    )


def find_invariant(formula: f.Formula) -> x.Expr | None:
    """Return `p` if a formula says only `always p`, as `not eventually q` and `always q and always r` do."""
    conditions = []
    for conjunct in f.list_conjuncts(normalise(formula)):
        if not isinstance(conjunct, f.Always):
            return None
        inner = conjunct.of
        while isinstance(inner, f.Always):
            inner = inner.of
        if not isinstance(inner, f.Now):
            return None
        conditions.append(inner.expr)
    return conj(*conditions)


def _has_until_or_next(formula: f.Formula) -> bool:
    match formula:
        case f.Not(inner) | f.Always(inner) | f.Eventually(inner):
            return _has_until_or_next(inner)
        case f.Both(left, right) | f.Either(left, right):
            return _has_until_or_next(left) or _has_until_or_next(right)
    return isinstance(formula, f.Until | f.Next)


def _select_restatable(system: y.System, properties: Iterable[y.Property]) -> list[y.Temporal]:
    """Return the temporal properties that can be restated, and record why the spec's others cannot."""
    restatable = []
    for prop in properties:
        if not isinstance(prop, y.Temporal):
            continue
        if can_restate(system, prop):
            restatable.append(prop)
        elif prop.form:  # the spec declares it, unlike a generated test for vacuity
            reason = f"`{prop.name}` depends on more than the end of a run"
            remedy = Remedy.SIMPLE_FORMULA if _has_until_or_next(prop.formula) else Remedy.NONE
            decline("quiescence", reason, prop.span, remedy)
    return restatable


def _list_failures(system: y.System) -> list[y.Property]:
    """Return the properties that the code of a step can violate: assertions and `no_range_error`."""
    return [prop for prop in system.properties if isinstance(prop, y.NoError | y.Assertion)]


def _weaken_to_end(clause: Clause) -> Clause:
    """Weaken `always p` to say only that `p` holds in the end. An obligation can be tested as it is.

    The last state repeats forever, so `always eventually always p` holds exactly if `p` holds there.
    """
    formula = clause.formula
    if isinstance(formula, f.Always) and not match_obligation(formula):
        return replace(clause, formula=f.Always(f.Eventually(formula)))
    return clause


def _classify_by_fairness(action: y.Action, *, fair: bool) -> y.Action:
    """Make an action prevent quiescence if and only if it has a fairness constraint, and `fair` is set.

    A fair run may stop wherever only actions without fairness are enabled. After this change, these are
    exactly the quiescent states, so a `quiescent` property tests each state in which a fair run can stop.
    """
    if not fair or action.fairness is y.Fairness.NONE:
        return _ignore_unfair(replace(action, fairness=y.Fairness.NONE))
    # A fault or a request does not prevent quiescence, so a fair one becomes an ordinary action.
    kind = action.origin.kind if action.origin.kind.is_work else y.Kind.ACTION
    return replace(action, origin=replace(action.origin, kind=kind))


def _ignore_unfair(action: y.Action) -> y.Action:
    """Turn an unfair action into a request, which does not prevent quiescence: a run may end without it."""
    if action.fairness is y.Fairness.NONE and action.origin.kind.is_work:
        return replace(action, origin=replace(action.origin, kind=y.Kind.REQUEST))
    return action


class _Restater:
    """Turns clauses into conditions on the last state, and adds the ghost variables that they need."""

    def __init__(self, system: y.System) -> None:
        #: The system with the ghost variables that have been added so far.
        self.system = system
        self._network = Network(system)
        self._prover = Prover(system)

    def restate(self, prop: y.Temporal, clauses: Iterable[Clause]) -> y.Property:
        """Return a `quiescent` property which says that the last state of a run satisfies a temporal one.

        `clauses` are the conjuncts of its formula. One with a bound node must hold for every node.
        """
        conditions = []
        for clause in clauses:
            condition = self._build_condition(clause)
            for_all_nodes = quantify(x.Quantifier.FORALL, map(ranging, clause.nodes), condition)
            conditions.append(simplify(for_all_nodes))
        return y.Quiescent(prop.name, conj(*conditions)).at(prop.span)

    def _build_condition(self, clause: Clause) -> x.Expr:
        """Return a condition on the last state of a run that implies the formula of a clause.

        For `p leads to q`, that is `p implies q` if `p` stays true until `q`. Otherwise a request could
        be forgotten unserved, so a ghost variable must remember it. For `eventually q` it is `q`, if `q`
        stays true.
        """
        obligation = match_obligation(clause.formula)
        if obligation is None:
            return find_sufficient(clause.formula)

        if not self._needs_no_ghost(obligation):
            is_awaited = self._add_ghost(obligation, clause.nodes)
            return x.negation(is_awaited)
        if obligation.trigger is None:
            return obligation.goal
        return implies(obligation.trigger, obligation.goal)

    def _needs_no_ghost(self, obligation: Obligation) -> bool:
        """Return whether the state itself shows if the goal of an obligation is still awaited.

        For example, `waiting leads to served` needs no ghost variable if only being served ends the
        waiting.
        """
        trigger, goal = obligation
        if trigger is None:
            # Once the goal holds, it must last.
            conditions = [goal]
            before = after = goal
        else:
            # The trigger must last until the goal holds.
            conditions = [trigger, goal]
            before = conj(trigger, x.negation(goal))
            after = disj(trigger, goal)

        is_defined = all(map(self._prover.proves_defined, conditions))
        # Every step from a state with `before` must lead to `after`. A step that leaves `before` true does.
        steps = blocks(self._network.writers(before))
        return is_defined and self._prover.proves_after(before, steps, after)

    def _add_ghost(self, obligation: Obligation, nodes: tuple[x.Local, ...]) -> x.Expr:
        """Add a ghost variable for `trigger leads to goal`, and return the expression that reads it.

        The variable becomes true with the trigger, and false with the goal. So a run that ends satisfies
        the formula exactly if it is false in the last state. If `nodes` binds a node, each node has its
        own entry.
        """
        system = self.system
        trigger, goal = obligation
        ghost_type = t.Map(nodes[0].type, t.BOOL) if nodes else t.BOOL
        ghost = y.Variable(own(f"awaited{len(system.variables)}"), ghost_type, y.Storage.GHOST)
        is_awaited = read(ghost, *nodes)

        def build_update(is_triggered: x.Expr) -> s.Statement:
            """Return `awaited := (is_triggered or awaited) and not goal`, for every node."""
            new_value = conj(disj(is_triggered, is_awaited), x.negation(goal))
            statement = assign(ghost, new_value, *nodes)
            for node in nodes:
                statement = s.For(node.name, node.type, x.whole(node.type), (statement,))
            return statement

        # A plain `eventually` is triggered in the initial state, and never again.
        first_update = build_update(trigger or x.TRUE)
        later_update = build_update(trigger or x.FALSE)
        watched = self._network.reads(trigger or x.TRUE, goal)

        def add_update(action: y.Action) -> y.Action:
            if watched.isdisjoint(s.assigned(action.body)):
                return action
            return rename_hiding(replace(action, body=followed_by(action.body, later_update)))

        self.system = replace(
            system,
            variables=(*system.variables, ghost),
            init=followed_by(system.init, first_update),
            actions=tuple(map(add_update, system.actions)),
        )
        return is_awaited


# ---------------------------------------------------------------- clauses
# Splits temporal formulas into clauses, and finds what they say about the last state of a run.
#
# Example: `forall n in Node: n.asked leads to n.served` is lowered to one conjunct for each node. These
# become one *clause* with a bound node. That clause is an *obligation*, with the trigger `n.asked` and
# the goal `n.served`. `quiescence` turns clauses into safety properties.


class Clause(Frozen):
    """A conjunct of a property, for all values of the bound `nodes`, of which there is at most one."""

    formula: f.Formula
    nodes: tuple[x.Local, ...] = ()


class Obligation(NamedTuple):
    """The formula `trigger leads to goal`, or `eventually goal` if there is no trigger."""

    trigger: x.Expr | None
    goal: x.Expr


def normalise(formula: f.Formula, *, negated: bool = False) -> f.Formula:
    """Move negations into the conditions, except past `until` and `next`, and join adjacent conditions.

    For example, `not always (p and q)` becomes `eventually` of the one condition `not p or not q`. With
    `negated`, the result stands for the negation of the formula.
    """
    match formula:
        case f.Now(condition):
            return f.Now(simplify(x.negation(condition))) if negated else formula
        case f.Not(inner):
            return normalise(inner, negated=not negated)
        case f.Always(inner):
            inner = normalise(inner, negated=negated)
            return f.Eventually(inner) if negated else f.Always(inner)
        case f.Eventually(inner):
            inner = normalise(inner, negated=negated)
            return f.Always(inner) if negated else f.Eventually(inner)
        case f.Both(left, right):
            join = _disjoin if negated else _conjoin
            return join(normalise(left, negated=negated), normalise(right, negated=negated))
        case f.Either(left, right):
            join = _conjoin if negated else _disjoin
            return join(normalise(left, negated=negated), normalise(right, negated=negated))
    return f.Not(formula) if negated else formula


def _conjoin(left: f.Formula, right: f.Formula) -> f.Formula:
    """Return `left and right`, as one condition if neither has a temporal operator."""
    if isinstance(left, f.Now) and isinstance(right, f.Now):
        return f.Now(conj(left.expr, right.expr))
    return f.Both(left, right)


def _disjoin(left: f.Formula, right: f.Formula) -> f.Formula:
    """Return `left or right`, as one condition if neither has a temporal operator."""
    if isinstance(left, f.Now) and isinstance(right, f.Now):
        return f.Now(disj(left.expr, right.expr))
    return f.Either(left, right)


def weaken(formula: f.Formula) -> f.Formula:
    """Return a formula without `until` and `next` that follows from the given one.

    A run that violates the result therefore violates the original.
    """
    match normalise(formula):
        case f.Until(_, goal) | f.Next(goal):
            return f.Eventually(weaken(goal))
        case f.Not():  # of an `until` or a `next`
            return f.Now(x.TRUE)
        case f.Always(inner):
            return f.Always(weaken(inner))
        case f.Eventually(inner):
            return f.Eventually(weaken(inner))
        case f.Both(left, right):
            return f.Both(weaken(left), weaken(right))
        case f.Either(left, right):
            return f.Either(weaken(left), weaken(right))
        case condition:
            return condition


def list_clauses(system: y.System, formula: f.Formula) -> list[Clause]:
    """Return the conjuncts of a formula. Those that differ only in a node merge, which keeps symmetry."""
    remaining = list(dict.fromkeys(f.list_conjuncts(normalise(formula))))
    clauses = []
    while remaining:
        clause, covered = _generalise_first(remaining, system.roles)
        clauses.append(clause)
        remaining = [conjunct for conjunct in remaining if conjunct not in covered]
    return clauses


def _generalise_first(
    conjuncts: Sequence[f.Formula], roles: Sequence[t.Role]
) -> tuple[Clause, set[f.Formula]]:
    """Return a clause for the first conjunct, and all the conjuncts that this clause stands for.

    It binds a node if the conjunct names a role's first node, and each other node has the same conjunct.
    So with two peers, `eventually Peer.1.done` and `eventually Peer.2.done` give `eventually n.done`.
    """
    first = conjuncts[0]
    for role in roles:
        if role.size <= 1:
            continue
        node = x.Local(own(f"each.{role.name}"), role)
        template = _abstract_node(first, node, index=0)
        if template == first:
            continue  # it does not name this role's first node

        instances = [_find_instance(conjuncts, template, node, index) for index in range(role.size)]
        if None not in instances:
            return Clause(template, (node,)), set(filter(None, instances))
    return Clause(first), {first}


def _find_instance(
    conjuncts: Sequence[f.Formula], template: f.Formula, node: x.Local, index: int
) -> f.Formula | None:
    """Return the conjunct that states a template for the node with this index, if there is one.

    For the template `eventually n.done` and the second peer, that is `eventually Peer.2.done`.
    """
    for conjunct in conjuncts:
        if _abstract_node(conjunct, node, index) == template:
            return conjunct
    return None


def _abstract_node(formula: f.Formula, node: x.Local, index: int) -> f.Formula:
    """Replace the constant for the node with this index, such as `Replica.2`, by the bound name `node`."""
    role = node.type
    assert isinstance(role, t.Role)

    def rename(expr: x.Expr) -> x.Expr:
        match expr:
            case x.Lit(value) if expr.type == role and value == index:
                return node
            case x.Lit(value, t.NodeId() as all_nodes):  # it numbers the nodes of all roles
                if t.node_role(all_nodes, value) == (role, index):
                    return narrowed(node, all_nodes)
        return x.map_children(rename, expr)

    return f.map_conditions(rename, formula)


def match_obligation(formula: f.Formula) -> Obligation | None:
    """Recognise `eventually q`, and `p leads to q` in its normal form `always (not p or eventually q)`."""
    match formula:
        case f.Eventually(f.Now(goal)):
            return Obligation(trigger=None, goal=goal)
        case f.Always(
            f.Either(f.Now(untriggered), f.Eventually(f.Now(goal)))
            | f.Either(f.Eventually(f.Now(goal)), f.Now(untriggered))
        ):
            return Obligation(trigger=simplify(x.negation(untriggered)), goal=goal)
    return None


def find_sufficient(formula: f.Formula, *, only_at_end: bool = False) -> x.Expr:
    """Return a condition on the last state under which a formula holds at every position of the run.

    With `only_at_end`, it need hold only in the last state, which repeats forever. The result is `false`
    if the last state cannot show that.
    For `always eventually p` it is `p`. For `always p` it is `false`, since `p` may have failed earlier.
    """
    match formula:
        case f.Now(condition) if only_at_end:
            return condition
        case f.Eventually(inner):
            return find_sufficient(inner, only_at_end=True)  # every position leads to the end
        case f.Always(inner):
            return find_sufficient(inner, only_at_end=only_at_end)
        case f.Both(left, right):
            parts = [find_sufficient(part, only_at_end=only_at_end) for part in (left, right)]
            return x.FALSE if x.FALSE in parts else conj(*parts)
        case f.Either(left, right):
            parts = [find_sufficient(part, only_at_end=only_at_end) for part in (left, right)]
            return disj(*(part for part in parts if part != x.FALSE))
    return x.FALSE
