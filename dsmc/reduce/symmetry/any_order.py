"""Restore symmetry where only the order of an iteration distinguishes nodes or symbols.

Example: in a process, `for p in Peer { send Ping to p }` reaches `Peer.1` first, so the peers are not
interchangeable. They are once the loop may visit them in any order. docs/design/reductions.md lists the three
constructs that are rewritten, under "Symmetry despite order".

The rewritten system has every step of the original, or a range error in its place. What holds in it
therefore holds in the original, while its counterexamples need a replay. The new range errors come from
quantifiers that no longer stop early, and none may go unnoticed:

1. `explore while` stays as it is, and so do the functions if it calls any (`_may_rewrite_functions`).
2. A state in which a goal has become undefined is reported (`_may_become_undefined`).

A loop that a crash interrupts must also keep every path through an iteration that finishes (`_always_exits`).
In a step whose rest is tried after the crash, at most one iteration may stop (`_find_stop_flag`).
"""

from __future__ import annotations

from collections.abc import Callable
from math import factorial, log2, prod

from dsmc.base.frozen import replace
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.build import apply
from dsmc.ir.expr import is_first_of
from dsmc.ir.flow import list_jumps_out
from dsmc.ir.fresh import rename_locals
from dsmc.ir.names import name_trial_flag, own
from dsmc.ir.ops import Op
from dsmc.ir.simplify import simplify_block
from dsmc.ir.system import map_action, map_property
from dsmc.ir.total import total
from dsmc.ir.traversal import list_assignments, map_blocks
from dsmc.reduce.symmetry.permute import Named, names_in

#: An interrupted loop tries every subset of its domain, so a larger one keeps its order.
_MAX_INTERRUPTED = 8


def allow_any_order(system: y.System, types: set[Named]) -> y.System:
    """Rewrite the iterations over these types so that their order does not matter."""
    rewriter = _Rewriter(system, types)
    functions = system.functions
    if _may_rewrite_functions(system):
        functions = tuple(
            replace(function, body=rewriter.make_strict(function.body)) for function in functions
        )
    actions = tuple(map(rewriter.rewrite_action, system.actions))
    properties = tuple(map(rewriter.rewrite_property, system.properties))
    return replace(system, functions=functions, actions=actions, properties=properties)


def _may_rewrite_functions(system: y.System) -> bool:
    """Return whether no function can make `explore while` undefined, which would hide states."""
    return not _has_call(system.within)


def _may_become_undefined(original: y.Property, rewritten: y.Reachable) -> bool:
    """Return whether a goal may have new range errors, now that quantifiers evaluate all their elements.

    That is so if the rewriting has changed it, or may have changed a function that it calls.
    """
    return rewritten != original or _has_call(rewritten.expr)


def _has_call(expression: x.Expr) -> bool:
    return any(isinstance(part, x.Call) for part in x.walk(expression))


class _Rewriter:
    """Rewrites the parts of a system that depend on the order of some types."""

    def __init__(self, system: y.System, types: set[Named]) -> None:
        self._symmetric_types = types
        self._roles = {role.name: role for role in system.roles}
        self._functions = system.functions_by_name

    def rewrite_action(self, action: y.Action) -> y.Action:
        """Return an action whose loops and quantifiers prefer no order."""
        body = self._unorder_block(action.body, action.origin)
        return map_action(replace(action, body=body), self.make_strict)

    def rewrite_property(self, prop: y.Property) -> y.Property:
        """Return a property whose quantifiers prefer no order, if it is checked state by state."""
        if isinstance(prop, y.APART):
            return prop  # a law, scenario or temporal property, which has a search of its own
        strict = map_property(prop, self.make_strict)
        if isinstance(strict, y.Reachable) and _may_become_undefined(prop, strict):
            # A state with an undefined goal would go unnoticed. As an invariant, it is reported.
            return y.Invariant(prop.name, x.negation(strict.expr)).at(prop.span)
        return strict

    def make_strict(self, expression: x.Expr) -> x.Expr:
        """Make the quantifiers that may be undefined evaluate all their elements.

        Otherwise the order decides whether one stops before it meets a range error. `exists p: body`
        becomes `true in {body for p}`, and `forall p: body` becomes `false not in {body for p}`.
        """
        expression = x.map_children(self.make_strict, expression)
        match expression:
            case x.Fold(x.Quantifier.FORALL | x.Quantifier.EXISTS as quantifier, binders, body):
                is_over_nodes_or_symbols = any(names_in(binder.type) for binder in binders)
                if is_over_nodes_or_symbols and not total(expression, self._functions):
                    results = x.Fold(x.Quantifier.SET, binders, body, t.Set(t.BOOL))
                    if quantifier is x.Quantifier.EXISTS:
                        return apply(Op.IN, x.TRUE, results)
                    return x.negation(apply(Op.IN, x.FALSE, results))
        return expression

    def _unorder_block(self, block: s.Block, origin: y.Origin) -> s.Block:
        return tuple(self._unorder(statement, origin) for statement in block)

    def _unorder(self, statement: s.Statement, origin: y.Origin) -> s.Statement:
        """Let the loops of a process, and those that a crash interrupts, run in any order.

        Either kind visits `Peer.1` first, and can be observed halfway, so its order would break symmetry.
        """
        match statement:
            case s.Let(name, x.Fold(binders=(unvisited,)) as value) if is_first_of(value):
                # A step of a process takes the first element that its loop has not yet visited.
                is_over_names = bool(names_in(unvisited.type) & self._symmetric_types)
                if is_over_names and self._is_worth_unordering(unvisited.type, origin):
                    return s.Pick(name, unvisited.type, unvisited.domain, x.TRUE).at(statement.span)
            case s.For(_, t.Role() | t.Symbols() as of, domain) if of in self._symmetric_types:
                is_small_set = isinstance(domain.type, t.Set) and of.size <= _MAX_INTERRUPTED
                if is_small_set and origin.kind is y.Kind.FAULT:
                    return self._interrupt_anywhere(statement, origin)
        return map_blocks(statement, lambda inner: self._unorder_block(inner, origin))

    def _is_worth_unordering(self, element_type: t.Type, origin: y.Origin) -> bool:
        """Estimate whether to let a process's loop run in any order, which restores symmetry but adds states.

        With n elements, each node's loop can be at any of 2^n subsets, instead of n + 1 prefixes. Symmetry
        divides the states by up to the number of permutations.
        """
        role = self._roles[origin.role]
        element_count = t.size(element_type) or 0
        if element_type == role:
            element_count -= 1  # such a loop is usually over `others`

        permutations = prod(factorial(names.size) for names in names_in(element_type))
        # For r nodes, compare (2^n)^r with permutations × (n + 1)^r, by their logarithms.
        log_unordered_states = element_count * role.size
        log_ordered_states = log2(element_count + 1) * role.size
        return log_unordered_states <= log2(permutations) + log_ordered_states

    def _interrupt_anywhere(self, loop: s.For, origin: y.Origin) -> s.Statement:
        """Rewrite a loop that a crash may interrupt, so that any of its iterations may precede the crash.

        The result either finishes the loop, or finishes a subset of the iterations and crashes in another.
        If the step is tried, the crash only sets a flag, and the remaining iterations follow it.
        """
        inner_labels = {inner.name for inner in s.find_all(loop.body, s.Scoped)}
        has_stopped = self._find_stop_flag(loop)
        if has_stopped is None:
            body = _drop_branches(loop.body, lambda branch: _always_exits(branch, inner_labels))
        else:
            body = _drop_branches(loop.body, lambda branch: _is_stop(branch, has_stopped))
        # If no branch was dropped, no crash happens inside this loop.
        if body == loop.body:
            return loop
        # A test that only guarded a crash point would seem to make the iterations depend on each other.
        uninterrupted = replace(loop, body=simplify_block(body))

        def repeat(label: str, domain: x.Expr) -> s.Block:
            copy = replace(uninterrupted, domain=domain)
            return rename_locals((copy,), own(f".{label}.{loop.name}"))

        sets = loop.domain.type
        finished = x.Local(own(f"before.{loop.name}"), sets)
        subsets = apply(Op.SUBSETS, loop.domain, type=t.Set(sets)).at(loop.span)
        unfinished = apply(Op.MINUS, loop.domain, finished, type=sets)
        # With the picks in this order the prefixes come first, so that traces tend to replay.
        picks = (
            s.Pick(finished.name, sets, subsets, x.TRUE),
            s.Pick(loop.name, loop.type, unfinished, x.TRUE),
        )
        up_to_crash = (*repeat("before", finished), *self._unorder_block(loop.body, origin))

        crash_midway: s.Block
        if has_stopped is None:
            # Only the paths that have jumped out of the loop remain.
            crash_midway = (*picks, *up_to_crash, s.Require(x.FALSE))
        else:
            remaining = x.Local(own(f"after.{loop.name}"), sets)
            current = x.Make(sets, (x.Local(loop.name, loop.type),))
            crash_midway = (
                s.Require(x.negation(has_stopped)),
                *picks,
                s.Let(remaining.name, apply(Op.MINUS, unfinished, current, type=sets)),
                *up_to_crash,
                s.Require(has_stopped),
                *repeat("after", remaining),
            )
        return s.Choose((repeat("whole", loop.domain), crash_midway))

    def _find_stop_flag(self, loop: s.For) -> x.Global | None:
        """Return the flag that a loop of a tried step sets at its crash points (see `lower/faults/tried.py`).

        The loop must never clear it. Each crash point requires that it is false, so a run takes at most one.
        """
        flags = set(map(name_trial_flag, self._roles))
        writes = {write for write in list_assignments(loop.body) if write.place.base.name in flags}
        match list(writes):
            case [s.Assign(place, value)] if value == x.TRUE:
                return place.base
        return None


def _is_stop(branch: s.Block, has_stopped: x.Global) -> bool:
    """Return whether a branch is a crash point of a tried step."""
    is_going = s.Require(x.negation(has_stopped))
    return branch[:2] == (is_going, s.Assign(s.Place(has_stopped), x.TRUE))


def _drop_branches(block: s.Block, is_crash: Callable[[s.Block], bool]) -> s.Block:
    """Remove from a loop's body the branches of choices in which the node crashes."""

    def drop_inside(inner: s.Block) -> s.Block:
        return _drop_branches(inner, is_crash)

    result: list[s.Statement] = []
    for statement in block:
        if isinstance(statement, s.Choose):
            staying = tuple(branch for branch in statement.branches if not is_crash(branch))
            if len(staying) == 1:
                result += drop_inside(staying[0])
                continue
            if staying:
                statement = replace(statement, branches=staying)
        result.append(map_blocks(statement, drop_inside))
    return tuple(result)


def _always_exits(branch: s.Block, inner_labels: set[str]) -> bool:
    """Return whether every path through a branch jumps out of the loop that has the `inner_labels`."""
    ends_with_jump = bool(branch) and isinstance(branch[-1], s.Leave)
    # An earlier jump, such as the `return` of a procedure, may bypass the last one.
    targets = {jump.name for jump in list_jumps_out(branch) if isinstance(jump, s.Leave)}
    return ends_with_jump and inner_labels.isdisjoint(targets)
