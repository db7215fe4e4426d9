"""Restates temporal properties as `quiescent` properties, for a system whose runs all end.

A fair run of such a system stutters forever in a state that enables no fair step, so the safety search, with
its reductions, can decide them. docs/design/liveness-reductions.md has the argument.
"""

from __future__ import annotations

from collections.abc import Collection, Sequence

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


class _Clause(Frozen):
    """A conjunct of a property, for all values of some `names`."""

    formula: f.Formula
    names: tuple[x.Local, ...] = ()


@heeded()
def restate_as_quiescence(system: y.System, goal: Goal) -> Reduced | None:
    """Return a system in which `quiescent` properties replace the temporal ones of the same names.

    If one of them holds without a range error, so does the temporal property. Of the other
    undecided properties, the system keeps those that are `reachable`.
    """
    asked = [prop for prop in goal.select(system) if isinstance(prop, y.Temporal)]
    clauses = {prop.name: _list_clauses(system, prop.formula) for prop in asked}
    temporal = [prop for prop in asked if _is_supported(prop, clauses[prop.name])]
    if not any(prop.form for prop in temporal):
        return None
    if system.within != x.TRUE:
        decline("quiescence", "`explore while` cuts runs short", system.within.span, Remedy.GUARDS)
        return None
    others = [p for p in goal.select(system) if isinstance(p, y.Reachable)]
    errors = [p for p in system.properties if isinstance(p, y.NoError | y.Assertion)]
    source = replace(system, properties=(*temporal, *others, *errors))
    if not prove_termination(Network(source)):
        return None
    smaller = Slice(source, ())
    # Once range errors have been excluded, the slice need not keep code that could cause one.
    may_fail = any(isinstance(prop, y.NoError) for prop in goal.select(system))
    if goal.allowed.slices:
        smaller = slice_with_fairness(source, may_fail=may_fail)
    ghosts = _Ghosts(smaller.system)
    restated = [
        y.Quiescent(prop.name, conj(*map(ghosts.restate, clauses[prop.name]))).at(prop.span)
        for prop in temporal
    ]
    result = replace(
        ghosts.system,
        actions=y.order_actions(map(_ignore_unfair, ghosts.system.actions)),
        properties=(*restated, *others, *errors),
    )
    check_names(result, "quiescence")
    record = Applied(
        ("quiescence",),
        source,
        Identity(),  # lassos are found along its runs, not lifted
        proves=list_names(result.properties) - smaller.unchecked,
        exact=frozenset(),
        shortest=frozenset(),
        phrases=("every run ends, so only quiescent states are checked",),
    )
    return Reduced(result, (record,))


@heeded()
def restate_as_stalls(system: y.System, names: Collection[str], *, fair: bool) -> y.System:
    """Return a system in which `quiescent` properties test some temporal ones where a fair run can end.

    Runs need not end, so nothing follows if they hold. A violation suggests a counterexample. The system
    has the variables of the original, and perhaps ghost variables after them.
    """
    ghosts, restated = _Ghosts(system), []
    for prop in system.properties:
        if isinstance(prop, y.Temporal) and prop.name in names:
            clauses = _list_clauses(system, _weaken(prop.formula))
            conditions = (ghosts.restate(_at_end(clause)) for clause in clauses)
            restated.append(y.Quiescent(prop.name, conj(*conditions)).at(prop.span))
    errors = [p for p in system.properties if isinstance(p, y.NoError | y.Assertion)]
    actions = (_oblige(action, fair=fair) for action in ghosts.system.actions)
    return replace(ghosts.system, actions=y.order_actions(actions), properties=(*restated, *errors))


def _oblige(action: y.Action, *, fair: bool) -> y.Action:
    """Make an action prevent quiescence if and only if it has a fairness constraint."""
    if not fair or action.fairness is y.Fairness.NONE:
        return _ignore_unfair(replace(action, fairness=y.Fairness.NONE))
    kind = action.origin.kind if action.origin.kind.is_work else y.Kind.ACTION
    return replace(action, origin=replace(action.origin, kind=kind))


def can_restate(system: y.System, prop: y.Temporal) -> bool:
    """Return whether the last state of a run can show that the run satisfies a property."""
    return _is_decided_at_end(prop, _list_clauses(system, prop.formula))


def find_invariant(formula: f.Formula) -> x.Expr | None:
    """Return `p` if a formula says only `always p`, as `not eventually q` and `always q and always r` do."""
    conditions = []
    for conjunct in f.list_conjuncts(_normalise(formula)):
        inner = conjunct
        while isinstance(inner, f.Always):
            inner = inner.of
        if not (isinstance(conjunct, f.Always) and isinstance(inner, f.Now)):
            return None
        conditions.append(inner.expr)
    return conj(*conditions)


def _is_decided_at_end(prop: y.Temporal, clauses: Sequence[_Clause]) -> bool:
    """Does the last state of a run say enough? A ghost variable may remember one obligation."""
    return not f.has_next(prop.formula) and all(
        _match_obligation(clause.formula) or _find_sufficient(clause.formula) != x.FALSE
        for clause in clauses
    )


def _is_supported(prop: y.Temporal, clauses: Sequence[_Clause]) -> bool:
    is_supported = _is_decided_at_end(prop, clauses)
    if prop.form and not is_supported:
        reason = f"`{prop.name}` depends on more than the end of a run"
        decline("quiescence", reason, prop.span, Remedy.SIMPLE_FORMULA)
    return is_supported


def _ignore_unfair(action: y.Action) -> y.Action:
    """A run may end although an unfair step is enabled, so that step must not prevent quiescence."""
    if action.fairness is not y.Fairness.NONE or not action.origin.kind.is_work:
        return action
    return replace(action, origin=replace(action.origin, kind=y.Kind.REQUEST))


# ---------------------------------------------------------------- formulas


def _normalise(formula: f.Formula, *, negated: bool = False) -> f.Formula:
    """Move negations into the conditions, except past `until` and `next`, and join adjacent conditions."""
    match formula:
        case f.Now(e):
            return f.Now(simplify(x.negation(e))) if negated else formula
        case f.Not(of):
            return _normalise(of, negated=not negated)
        case f.Always(of) | f.Eventually(of):
            kind = f.Always if isinstance(formula, f.Always) != negated else f.Eventually
            return kind(_normalise(of, negated=negated))
        case f.Both(left, right) | f.Either(left, right):
            is_both = isinstance(formula, f.Both) != negated
            left, right = (_normalise(part, negated=negated) for part in (left, right))
            if isinstance(left, f.Now) and isinstance(right, f.Now):
                return f.Now((conj if is_both else disj)(left.expr, right.expr))
            return (f.Both if is_both else f.Either)(left, right)
    return f.Not(formula) if negated else formula


def _weaken(formula: f.Formula) -> f.Formula:
    """Return a consequence of a formula that has no `until` and no `next`."""
    match _normalise(formula):
        case f.Until(_, goal) | f.Next(goal):
            return f.Eventually(_weaken(goal))
        case f.Not():
            return f.Now(x.TRUE)
        case (f.Always(of) | f.Eventually(of)) as outer:
            return type(outer)(_weaken(of))
        case (f.Both(left, right) | f.Either(left, right)) as outer:
            return type(outer)(_weaken(left), _weaken(right))
        case condition:
            return condition


def _at_end(clause: _Clause) -> _Clause:
    """What is always true is true in the last state. A ghost variable says more about an obligation."""
    if isinstance(clause.formula, f.Always) and not _match_obligation(clause.formula):
        return replace(clause, formula=f.Always(f.Eventually(f.Always(clause.formula.of))))
    return clause


def _list_clauses(system: y.System, formula: f.Formula) -> list[_Clause]:
    """Return the conjuncts. Those that differ only in a node become one again, which keeps symmetry."""
    left, clauses = dict.fromkeys(f.list_conjuncts(_normalise(formula))), []
    while left:
        first = next(iter(left))
        clause, members = _Clause(first), {first}
        for role in (role for role in system.roles if role.size > 1):
            node = x.Local(own(f"each.{role.name}"), role)
            template = _abstract(first, node, 0)
            instances = {
                next((one for one in left if _abstract(one, node, n) == template), None)
                for n in range(role.size)
            }
            if template != first and None not in instances:
                clause, members = _Clause(template, (node,)), set(filter(None, instances))
                break
        clauses.append(clause)
        left = {one: None for one in left if one not in members}
    return clauses


def _abstract(formula: f.Formula, node: x.Local, number: int) -> f.Formula:
    """Replace the constant for one node of a role by a name."""
    role = node.type
    assert isinstance(role, t.Role)

    def rename(e: x.Expr) -> x.Expr:
        match e:
            case x.Lit(value, of) if (of, value) == (role, number):
                return node
            case x.Lit(value, t.NodeId() as of) if t.node_role(of, value) == (role, number):
                return narrowed(node, of)
        return x.map_children(rename, e)

    return f.map_conditions(rename, formula)


def _match_obligation(formula: f.Formula) -> tuple[x.Expr | None, x.Expr] | None:
    """Return the trigger and the goal of `leads to`. The trigger of `eventually` is None."""
    match formula:
        case f.Eventually(f.Now(goal)):
            return None, goal
        case f.Always(f.Either(f.Now(idle), f.Eventually(f.Now(goal)))):
            return simplify(x.negation(idle)), goal
        case f.Always(f.Either(f.Eventually(f.Now(goal)), f.Now(idle))):
            return simplify(x.negation(idle)), goal
    return None


def _find_sufficient(formula: f.Formula, *, is_last: bool = False) -> x.Expr:
    """A condition on the last state under which the formula holds everywhere, or in that state alone."""
    match formula:
        case f.Now(e) if is_last:
            return e
        case f.Eventually(of):
            return _find_sufficient(of, is_last=True)
        case f.Always(of):
            return _find_sufficient(of, is_last=is_last)
        case f.Both(left, right) | f.Either(left, right):
            parts = [_find_sufficient(part, is_last=is_last) for part in (left, right)]
            if x.FALSE not in parts:
                return (conj if isinstance(formula, f.Both) else disj)(*parts)
            if isinstance(formula, f.Either):
                return parts[parts[0] == x.FALSE]
    return x.FALSE


class _Ghosts:
    """Adds a ghost variable for each obligation that the state itself does not remember."""

    def __init__(self, system: y.System) -> None:
        self.system = system
        self._network, self._prover = Network(system), Prover(system)

    def restate(self, clause: _Clause) -> x.Expr:
        """Return the condition on the last state of a run."""
        obligation = _match_obligation(clause.formula)
        if obligation is None:
            condition = _find_sufficient(clause.formula)
        else:
            trigger, goal = obligation
            met = goal if trigger is None else implies(trigger, goal)
            is_plain = self._is_remembered(trigger, goal)
            condition = met if is_plain else x.negation(self._add(clause.names, trigger, goal))
        return simplify(quantify(x.Quantifier.FORALL, map(ranging, clause.names), condition))

    def _is_remembered(self, trigger: x.Expr | None, goal: x.Expr) -> bool:
        """Does the trigger last until the goal holds? Without a trigger, does the goal last?"""
        if trigger is None:
            before = after = goal
        else:
            before, after = conj(trigger, x.negation(goal)), disj(trigger, goal)
        is_defined = all(map(self._prover.proves_defined, filter(None, (trigger, goal))))
        steps = blocks(self._network.writers(before))
        return is_defined and self._prover.proves_after(before, steps, after)

    def _add(self, names: tuple[x.Local, ...], trigger: x.Expr | None, goal: x.Expr) -> x.Expr:
        """Add a variable that is true while the goal is awaited, and return its value."""
        system = self.system
        of = t.Map(names[0].type, t.BOOL) if names else t.BOOL
        ghost = y.Variable(own(f"awaited{len(system.variables)}"), of, y.Storage.GHOST)
        awaited = read(ghost, *names)

        def update(starts: x.Expr) -> s.Statement:
            statement = assign(ghost, conj(disj(starts, awaited), x.negation(goal)), *names)
            for name in names:
                statement = s.For(name.name, name.type, x.whole(name.type), (statement,))
            return statement

        watched = self._network.reads(trigger or x.TRUE, goal)
        actions = (
            rename_hiding(
                replace(action, body=followed_by(action.body, update(trigger or x.FALSE)))
            )
            if s.assigned(action.body) & watched
            else action
            for action in system.actions
        )
        self.system = replace(
            system,
            variables=(*system.variables, ghost),
            init=followed_by(system.init, update(trigger or x.TRUE)),
            actions=tuple(actions),
        )
        return awaited
