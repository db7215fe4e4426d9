"""Restores symmetry where only the order of an iteration distinguishes nodes or symbols.

The rewritten system has every step of the original, or a range error in its place. What holds in it
therefore holds in the original, while its counterexamples need a replay. See docs/design/reductions.md.
"""

from __future__ import annotations

from math import factorial, log2, prod

from dsmc.base.frozen import replace
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.build import apply
from dsmc.ir.expr import is_first_of
from dsmc.ir.fresh import rename_locals
from dsmc.ir.names import own
from dsmc.ir.ops import Op
from dsmc.ir.system import map_action, map_property
from dsmc.ir.total import total
from dsmc.reduce.symmetry.permute import Named, names_in

#: An interrupted loop tries every subset of its domain, so a larger one keeps its order.
_MAX_INTERRUPTED = 8


def allow_any_order(system: y.System, types: set[Named]) -> y.System:
    """Rewrite the iterations over these types so that their order does not matter."""
    rewriter, functions = _Rewriter(system, types), system.functions
    if not _calls(system.within):  # an undefined constraint would hide states
        functions = tuple(replace(f, body=rewriter.make_strict(f.body)) for f in functions)

    def rewrite_property(prop: y.Property) -> y.Property:
        strict = prop if isinstance(prop, y.APART) else map_property(prop, rewriter.make_strict)
        if isinstance(strict, y.Reachable) and (strict != prop or _calls(strict.expr)):
            # A state in which the goal has become undefined must be reported too.
            goal = x.negation(strict.expr)
            return y.Invariant(prop.name, goal).at(prop.span)
        return strict

    actions = (replace(a, body=rewriter.unorder(a.body, a.origin)) for a in system.actions)
    return replace(
        system,
        functions=functions,
        actions=tuple(map_action(action, rewriter.make_strict) for action in actions),
        properties=tuple(map(rewrite_property, system.properties)),
    )


def _calls(e: x.Expr) -> bool:
    return any(isinstance(part, x.Call) for part in x.walk(e))


class _Rewriter:
    def __init__(self, system: y.System, types: set[Named]) -> None:
        self._types = types
        self._roles = {role.name: role for role in system.roles}
        self._functions = {f.name: f for f in system.functions}

    def make_strict(self, e: x.Expr) -> x.Expr:
        """Make the quantifiers that may be undefined evaluate all their elements."""
        e = x.map_children(self.make_strict, e)
        match e:
            case x.Fold(x.Quantifier.FORALL | x.Quantifier.EXISTS as quantifier, binders, body):
                ordered = any(names_in(binder.type) for binder in binders)
                if ordered and not total(e, self._functions):
                    results = x.Fold(x.Quantifier.SET, binders, body, t.Set(t.BOOL))
                    if quantifier is x.Quantifier.EXISTS:
                        return apply(Op.IN, x.TRUE, results)
                    return x.negation(apply(Op.IN, x.FALSE, results))
        return e

    def unorder(self, block: s.Block, origin: y.Origin) -> s.Block:
        """Let the loops of a process, and those that a crash interrupts, run in any order."""

        def rewrite(st: s.Statement) -> s.Statement:
            match st:
                case s.Let(name, x.Fold(_, (rest,)) as first) if is_first_of(first):
                    if names_in(rest.type) & self._types and self._pays(rest.type, origin):
                        return s.Pick(name, rest.type, rest.domain, x.TRUE).at(st.span)
                case s.For(_, t.Role() | t.Symbols() as of, domain) if of in self._types:
                    is_small = isinstance(domain.type, t.Set) and of.size <= _MAX_INTERRUPTED
                    if is_small and origin.kind is y.Kind.FAULT:
                        return self._interrupt_anywhere(st, origin)
            return s.map_parts(st, lambda e: e, lambda inner: self.unorder(inner, origin))

        return tuple(map(rewrite, block))

    def _pays(self, of: t.Type, origin: y.Origin) -> bool:
        """Does symmetry outweigh that each node's loop can be at any subset, instead of a prefix?"""
        role = self._roles[origin.role]
        length = (t.size(of) or 0) - (of == role)  # usually `others`
        gain = prod(factorial(names.size) for names in names_in(of))
        return length * role.size <= log2(gain) + log2(length + 1) * role.size

    def _interrupt_anywhere(self, loop: s.For, origin: y.Origin) -> s.Statement:
        """Either finish the loop, or finish any of its iterations and crash in another."""
        inner = {st.name for st in s.walk(loop.body) if isinstance(st, s.Scoped)}
        whole = replace(loop, body=_drop_exits(loop.body, inner))
        if whole == loop:
            return loop
        done = x.Local(own(f"before.{loop.name}"), loop.domain.type)
        subsets = apply(Op.SUBSETS, loop.domain, type=t.Set(done.type)).at(loop.span)
        interrupted = (  # in this order the prefixes come first, so that traces tend to replay
            s.Pick(done.name, done.type, subsets, x.TRUE),
            s.Pick(
                loop.name, loop.type, apply(Op.MINUS, loop.domain, done, type=done.type), x.TRUE
            ),
            *rename_locals((replace(whole, domain=done),), own(f".before.{loop.name}")),
            *self.unorder(loop.body, origin),
            s.Require(x.FALSE),
        )
        return s.Choose((rename_locals((whole,), own(f".whole.{loop.name}")), interrupted))


def _drop_exits(block: s.Block, inner: set[str]) -> s.Block:
    """Remove the choices that end with a jump to a block other than the `inner` ones."""

    def stays(branch: s.Block) -> bool:
        return not (branch and isinstance(branch[-1], s.Leave) and branch[-1].name not in inner)

    result: s.Block = ()
    for st in block:
        if isinstance(st, s.Choose) and (kept := tuple(filter(stays, st.branches))):
            if len(kept) == 1:
                result += _drop_exits(kept[0], inner)
                continue
            st = replace(st, branches=kept)
        result += (s.map_parts(st, lambda e: e, lambda body: _drop_exits(body, inner)),)
    return result
