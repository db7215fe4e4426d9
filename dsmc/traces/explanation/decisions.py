"""Instruments a program, so that a replay can reverse one decision of the user's code at a time.

A decision, or *switch*, is a condition on constants. Each becomes a call of the function `DECIDE`,
which returns its last argument unless a replay redefines it.
"""

from __future__ import annotations

import operator
from collections import defaultdict
from collections.abc import Iterable, Iterator
from itertools import compress, permutations
from typing import Any, NamedTuple

from dsmc.base.frozen import Node, replace
from dsmc.base.source import Span
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.spans import find_expression
from dsmc.frontend.typecheck.program import Checked
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.access import reads_state
from dsmc.ir.build import apply
from dsmc.ir.names import DECIDE
from dsmc.ir.ops import Op
from dsmc.ir.protocol import Program
from dsmc.ir.show import show
from dsmc.ir.simplify import simplify
from dsmc.ir.system import System
from dsmc.traces.explanation.computations import Computation
from dsmc.traces.record.code import is_inside, is_written
from dsmc.traces.record.findings import Overruled, Reversal, Switch
from dsmc.traces.record.phrases import Argument

_NUMBER = t.Int(0, 1 << 30)
_PARAMETERS = (("number", _NUMBER), ("copy", _NUMBER), ("value", t.BOOL))
_VALUE = x.Local("value", t.BOOL)
_CONNECTIVES = (Op.NOT, Op.AND, Op.OR)
_EXPRESSIONS = (x.Lit, x.Apply, x.Let, x.Cond, x.Fold, x.Call, x.Local, x.Global, x.Field, x.IsCase)


class _Operand(NamedTuple):
    """An operand that `and` or `or` joins to a switch.

    If it has this `value`, the switch decides. Without the switch, the condition would then have `result`.
    """

    operand: x.Expr
    value: bool
    result: bool


class _Context(NamedTuple):
    """Where an operand stands: in the `condition` of an `owner` such as an `if`, beside `others`."""

    condition: x.Expr
    owner: Node
    others: tuple[_Operand, ...] = ()
    #: Whether it is under an even number of negations.
    is_positive: bool = True


class _Site(NamedTuple):
    """An evaluation of a `copy` of a switch, with the `others` that it is joined to."""

    copy: int
    others: tuple[Computation, ...]
    elements: tuple[Argument, ...]


class Decisions:
    """An instrumented `program`, and its decisions by number.

    The copies of one piece of code, such as an inlined function, make the same decision. They may belong
    to different statements, so each also has a number of its own.
    """

    def __init__(self, program: Program, checked: Checked) -> None:
        values = dict(checked.constants)
        self._constants = defaultdict[Span, dict[str, x.Lit]](dict)
        for span, name in checked.constant_uses:
            self._constants[span][name] = values[name]
        self.all: list[Switch] = []
        self._copies: list[Switch] = []
        self._numbers: dict[tuple[Node, Span], int] = {}
        parts = {
            name: self._visit(getattr(program, name))
            for name in ("codes", "procs", "actions", "functions")
        }
        parts["functions"] += (x.Function(DECIDE, _PARAMETERS, t.BOOL, _VALUE),)
        self.program = replace(program, **parts)

    def _visit(self, node: Any, loop: s.For | None = None) -> Any:
        """Instrument any part of a program. `loop` is the one whose elements it selects."""
        if isinstance(node, tuple):
            items = tuple(self._visit(item, loop) for item in node)
            return node if all(map(operator.is_, items, node)) else items
        if not isinstance(node, Node) or isinstance(node, x.Lit | s.Assert):
            return node
        parts = {}
        for name in node._fields:
            part = getattr(node, name)
            if isinstance(part, _EXPRESSIONS) and part.type == t.BOOL:
                owner = loop if loop and name == "where" else node
                parts[name] = self._visit_condition(part, _Context(part, owner))
            elif isinstance(node, s.For) and isinstance(part, x.Fold):
                parts[name] = self._visit(part, node)
            else:
                parts[name] = self._visit(part, loop if name == "binders" else None)

        if all(part is getattr(node, name) for name, part in parts.items()):
            return node  # a copy would lack what lowering has cached on it
        return replace(node, **parts)

    def _visit_condition(self, part: x.Expr, context: _Context) -> x.Expr:
        """Instrument the constant operands in a part of a condition."""
        literals = list(x.find_all(part, x.Lit))
        uses_constant = any(map(self._find_constant, literals))
        is_fixed = uses_constant and not (x.free_names(part) or reads_state(part))
        if is_fixed and is_written(part.span) and isinstance(known := simplify(part), x.Lit):
            return self._instrument_operand(part, bool(known.value), context)
        if not (uses_constant and isinstance(part, x.Apply) and part.op in _CONNECTIVES):
            return self._visit(part)  # type: ignore[no-any-return]

        if part.op is Op.NOT:
            context = context._replace(is_positive=not context.is_positive)
        # With this value, an operand leaves the decision to the other.
        neutral = part.op is Op.AND
        result = neutral == context.is_positive
        operands = []
        for operand in part.args:
            siblings = [
                _Operand(other, neutral, result) for other in part.args if other is not operand
            ]
            inner = context._replace(others=(*context.others, *siblings))
            operands.append(self._visit_condition(operand, inner))
        return replace(part, args=tuple(operands))

    def _instrument_operand(self, operand: x.Expr, value: bool, context: _Context) -> x.Expr:
        """Make a switch of an operand with a fixed value, if constants of the spec decide that value."""
        constants = dict(filter(None, map(self._find_constant, _list_deciding(operand))))
        # A component's code has the place of its `use` or its handler, so it cannot be quoted.
        is_in_component = isinstance(find_expression(operand.span), ast.Ident | ast.Pattern)
        if not constants or is_in_component:
            return operand

        holds = value == context.is_positive
        overruled = [other for other in reversed(context.others) if other.result != holds]
        switch = Switch(
            operand,
            value,
            constants=tuple(constants.items()),
            condition=context.condition,
            owner=context.owner,
            holds=holds,
            overruled=tuple((other.operand, other.value) for other in overruled),
        )
        return self._mark(switch)

    def _find_constant(self, literal: x.Lit) -> tuple[str, str] | None:
        """Return the name and the value of the constant that a literal stands for, if any.

        The instances of an imported file share its code. Only its value then shows whose constant it is.
        """
        constants = list(self._constants.get(literal.span, {}).items())
        if len(constants) > 1:
            constants = [(name, known) for name, known in constants if known.value == literal.value]
        if not constants:
            return None
        name, known = constants[0]
        if len(constants) > 1:
            name = literal.span.text
        return name, show(known.type, known.value)

    def _mark(self, switch: Switch) -> x.Expr:
        """Number a copy of a switch, and return its operand inside a call of `DECIDE`."""
        operand = switch.operand
        number = self._numbers.setdefault((operand, operand.span), len(self.all))
        if number == len(self.all):
            self.all.append(switch)
        copy = len(self._copies)
        self._copies.append(switch)

        arguments = x.Lit(number, _NUMBER), x.Lit(copy, _NUMBER), operand
        return x.Call(DECIDE, arguments, t.BOOL).at(operand.span)

    def add_evaluation(
        self, reversal: Reversal, number: int, computations: Iterable[Computation]
    ) -> Reversal:
        """Return a reversal with the operands that its switch overrules where it first decides.

        If it decides in none of the computations, no operand is stated.
        """
        sites = (site for computation in computations for site in _list_sites(computation, number))
        site = next(sites, None)
        if site is None:
            return replace(reversal, switch=self._drop_ambiguous_owner(reversal.switch))

        switch = self._copies[site.copy]
        parts = [part for other in site.others for part in _split_connectives(other)]
        overruled = []
        for operand, value in switch.overruled:
            inputs = []
            for part in parts:
                if is_inside(part.span, operand.span) and not _states_value(part):
                    inputs += part.list_inputs()
            overruled.append(Overruled(operand.span, value, tuple(inputs)))
        return replace(reversal, switch=switch, overruled=tuple(overruled), elements=site.elements)

    def _drop_ambiguous_owner(self, switch: Switch) -> Switch:
        """Return a switch without its statement, if its copies belong to several statements."""
        operand = switch.operand
        copies = [copy for copy in self._copies if copy.operand.span == operand.span]
        if all(copy.owner.span == switch.owner.span for copy in copies):
            return switch
        return replace(switch, condition=operand, owner=operand, holds=switch.value)


def _list_deciding(e: x.Expr) -> Iterator[x.Lit]:
    """Yield the literals on which the value of a constant expression rests."""
    parts = list(x.children(e))
    match e, list(map(simplify, parts)):
        case x.Lit(), _:
            yield e
        case x.Apply(Op.AND | Op.OR | Op.IMPLIES as op), [x.Lit(left), x.Lit(right)]:
            left_suffices = left if op is Op.OR else not left
            right_suffices = not right if op is Op.AND else right
            if left_suffices or right_suffices:
                parts = list(compress(parts, (left_suffices, right_suffices)))
        case x.Cond(test, yes, no), [x.Lit(holds), _, _]:
            parts = [test, yes if holds else no]
    for part in parts:
        yield from _list_deciding(part)


def reverse_in(system: System, number: int) -> System:
    """Return an instrumented system in which one decision has the opposite value."""
    body = apply(Op.NE, _VALUE, x.equal(x.Local("number", _NUMBER), x.Lit(number, _NUMBER)))
    functions = (replace(f, body=body) if f.name == DECIDE else f for f in system.functions)
    return replace(system, functions=tuple(functions))


def _list_sites(
    computation: Computation, number: int, others: tuple[Computation, ...] = ()
) -> Iterator[_Site]:
    """Yield the places in a computation at which the switch with this number decides a condition.

    `others` are the operands that are joined to the computation by `and` or `or`.
    """
    match computation.expr:
        case x.Call(name, (x.Lit(decision), x.Lit(copy), _)) if (
            name == DECIDE and decision == number
        ):
            yield _Site(copy, others, computation.elements)
        case x.Apply(Op.AND | Op.OR as op):
            for part, other in permutations(computation.operands):
                leaves_result_open = other.value and other.is_true == (op is Op.AND)
                if leaves_result_open:
                    yield from _list_sites(part, number, (*others, other))
        case e if any(isinstance(part, x.Call) for part in x.walk(e)):
            kept = others if isinstance(e, x.Apply) and e.op is Op.NOT else ()
            for part in computation.list_evaluated():
                yield from _list_sites(part, number, kept)


def _states_value(condition: Computation) -> bool:
    """Is it a true comparison with a literal, whose code gives the value of its operand?"""
    match condition.expr:
        case x.Apply(Op.EQ | Op.NE as op, (_, x.Lit())):
            return condition.is_true == (op is Op.EQ)
    return False


def _split_connectives(condition: Computation) -> list[Computation]:
    """Return the conditions that the spec joins with `and`, `or` and `not`."""
    is_joined = isinstance(condition.syntax, ast.Binary) and condition.syntax.op in ("and", "or")
    is_operator = isinstance(condition.expr, x.Apply) and condition.expr.op in _CONNECTIVES
    if is_operator and (is_joined or isinstance(condition.syntax, ast.Negated | None)):
        return [part for operand in condition.operands for part in _split_connectives(operand)]
    return [condition]
