"""Writes constraints on unknowns in the names of a spec.

The symbolic engine numbers its unknowns. If the operand `a` is unknown 0, the constraint `unknown 0 <= 9`
is written `a <= 9`. An operand that is not a single unknown gets an equation, such as `held == a + 5`.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Sequence
from typing import NamedTuple

from dsmc.backends.symbolic.paths import linearise
from dsmc.frontend.syntax.spans import join_lines
from dsmc.ir import expr as x
from dsmc.ir import types as t
from dsmc.ir.names import prime_until_unused, written
from dsmc.ir.show import node_name, show
from dsmc.ir.system import Purpose, Variable
from dsmc.ir.types import Type, Value
from dsmc.smt.linear.constraints import Constraint, Linear, Relation, name_unknown, unpack_form
from dsmc.smt.linear.products import list_factors

_SYMBOLS = {
    Relation.AT_MOST: "<=",
    Relation.AT_LEAST: ">=",
    Relation.EQUAL: "==",
    Relation.DIFFERENT: "!=",
}
#: The name of an unknown that nothing holds any more, such as an earlier choice or a quotient.
_UNNAMED = "k"


class Named(NamedTuple):
    """An integer, and what the spec calls it."""

    name: str
    value: Linear


def name_integers(name: str, of: Type, value: Value) -> Iterator[Named]:
    """Yield each integer in a value, with its path from the name of the whole.

    Example: a map `balance` gives `balance[Account.1]`, and a record `order` gives `order.cents`.
    """
    match of:
        case t.Int():
            yield Named(name, linearise(value))
        case t.Map(keys, inner):
            for key, part in zip(t.values(keys), value, strict=True):
                yield from name_integers(f"{name}[{show(keys, key)}]", inner, part)
        case t.Seq(inner) | t.Bag(inner):
            for index, part in enumerate(value):
                yield from name_integers(f"{name}[{index}]", inner, part)
        case t.Option(inner):
            for part in value[1:]:
                yield from name_integers(f"{name}?", inner, part)
        case t.Tuple() | t.Record() | t.Message():
            case, *parts = value
            _, fields = t.cases(of)[case]
            for (field, inner), part in zip(fields, parts, strict=True):
                yield from name_integers(f"{name}.{written(field)}", inner, part)


def name_variable(variable: Variable, value: Value) -> Iterator[Named]:
    """Yield each integer in a state variable."""
    if variable.purpose is Purpose.CHANNEL:
        yield from name_integers(written(variable.subject) or "network", variable.type, value)
    elif variable.owner and isinstance(variable.type, t.Map):
        for ordinal, part in enumerate(value):
            name = f"{node_name(variable.owner, ordinal)}.{written(variable.short_name)}"
            yield from name_integers(name, variable.type.value, part)
    else:
        yield from name_integers(written(variable.name), variable.type, value)


def name_operands(reads: Iterable[tuple[x.Expr, Value]], first_new_unknown: int) -> list[Named]:
    """Return the integers that a condition has read, each with its source text as its name.

    A name that has had several values, as under a quantifier, is left out. So is a value with an unknown from
    `first_new_unknown` on: the condition itself has introduced that, so it explains nothing.
    """
    values: dict[str, set[Linear]] = {}
    for operand, value in reads:
        for named in name_integers(_quote(operand), operand.type, value):
            values.setdefault(named.name, set()).add(named.value)

    operands = []
    for name, (value, *others) in values.items():
        if not others and all(unknown < first_new_unknown for unknown in unpack_form(value.form)):
            operands.append(Named(name, value))
    return operands


def _quote(operand: x.Expr) -> str:
    """Return the source text of an operand, as a name that can stand in an equation."""
    # The value that `held += a` reads has the span of that whole statement.
    name = re.sub(r" ?[-+*]=.*", "", join_lines(operand.span))
    is_old = any(isinstance(part, x.Global) and part.old for part in x.walk(operand))
    if is_old and "old(" not in name:
        return f"old({name})"
    return f"({name})" if " " in name else name


def write_example(
    core: Sequence[Constraint], operands: Sequence[Named], context: Iterable[Named]
) -> tuple[str, ...]:
    """Write out why a condition had only one outcome: its operands' values, and the `core` of constraints.

    Example: `("held == a + 5", "a <= 9")`. The `context` names the unknowns that no operand equals.
    """
    writer = _Writer(operands, context)
    lines = []
    for operand in operands:
        value = writer.write(operand.value)
        if value != operand.name:
            lines.append(f"{operand.name} == {value}")
    lines += map(writer.write_constraint, core)
    return tuple(lines)


class _Writer:
    """Calls each unknown after the first thing that equals it. Primes keep different things apart."""

    def __init__(self, operands: Sequence[Named], context: Iterable[Named]) -> None:
        self._context = list(context)
        self._taken = {operand.name for operand in operands}
        self._names: dict[Linear, str] = {}
        for operand in operands:
            self._names.setdefault(operand.value, operand.name)

    def _name(self, unknown: int) -> str:
        """Return the name of an unknown: that of an operand or variable which equals it, or else `k`."""
        value = name_unknown(unknown)
        if value not in self._names:
            holders = (named.name for named in self._context if named.value == value)
            self._names[value] = prime_until_unused(next(holders, _UNNAMED), self._taken)
            self._taken.add(self._names[value])
        return self._names[value]

    def write(self, value: Linear) -> str:
        """Return a linear expression as text, with the positive terms first, as in `2 * a + 5 - b`."""
        added: list[str] = []
        subtracted: list[str] = []
        for unknown, weight in value.form:
            product = " * ".join(map(self._name, list_factors(unknown)))
            if abs(weight) != 1:
                product = f"{abs(weight)} * {product}"
            (added if weight > 0 else subtracted).append(product)
        if value.offset:
            (added if value.offset > 0 else subtracted).append(str(abs(value.offset)))

        if added:
            return " - ".join([" + ".join(added), *subtracted])
        return f"-{' - '.join(subtracted)}" if subtracted else "0"

    def write_constraint(self, constraint: Constraint) -> str:
        """Return a constraint with its negative terms on the right: `a <= b`, not `a - b <= 0`."""
        left = Linear(tuple((unknown, weight) for unknown, weight in constraint.form if weight > 0))
        right = left.plus(constraint.difference, -1)
        return f"{self.write(left)} {_SYMBOLS[constraint.relation]} {self.write(right)}"
