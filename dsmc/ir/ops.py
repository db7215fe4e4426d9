"""The operators: one row each. A row says how it is written, what it takes and gives, what it
means on plain values, and examples that are true; they are its documentation and its tests in
every back end.

Division and remainder floor, as in Python: `-7 div 2 == -4`, `-7 mod 2 == 1`.
"""

from __future__ import annotations

import enum
import operator
from collections.abc import Callable
from typing import Any, TypeAlias

from dsmc.base.budget import ELEMENT, spend
from dsmc.base.frozen import Frozen
from dsmc.base.limits import polled
from dsmc.ir import signatures as s
from dsmc.ir import types as t
from dsmc.ir.signatures import Rule


class RangeError(Exception):
    """An operator was applied where it has no value. `reason` is shown to the user."""

    def __init__(self, reason: str) -> None:
        super().__init__(reason)
        self.reason = reason


class CallDepthError(RangeError):
    """Calls of functions were nested too deeply. That is a limit of dsmc, and may be no error of the spec."""


class Op(enum.Enum):
    """Names of the operators; see `OPS`."""

    __hash__ = object.__hash__  # that of `Enum` is written in Python, and every expression has one

    ADD = enum.auto()
    SUB = enum.auto()
    MUL = enum.auto()
    DIV = enum.auto()
    MOD = enum.auto()
    NEG = enum.auto()
    LEAST = enum.auto()
    GREATEST = enum.auto()
    EQ = enum.auto()
    NE = enum.auto()
    LT = enum.auto()
    LE = enum.auto()
    GT = enum.auto()
    GE = enum.auto()
    NOT = enum.auto()
    AND = enum.auto()
    OR = enum.auto()
    IMPLIES = enum.auto()
    IFF = enum.auto()
    ALL = enum.auto()
    RANGE = enum.auto()
    SUBSETS = enum.auto()
    IN = enum.auto()
    UNION = enum.auto()
    INTERSECT = enum.auto()
    MINUS = enum.auto()
    SUBSET = enum.auto()
    COUNT = enum.auto()
    MAJORITY = enum.auto()
    GET = enum.auto()
    PUT = enum.auto()
    LEN = enum.auto()
    FIRST = enum.auto()
    LAST = enum.auto()
    AT = enum.auto()
    CONCAT = enum.auto()
    SLICE = enum.auto()
    INSERT = enum.auto()
    REMOVE = enum.auto()
    REPLACE = enum.auto()
    CONTAINS = enum.auto()
    BAG_LEN = enum.auto()
    BAG_ADD = enum.auto()
    BAG_REMOVE = enum.auto()
    BAG_HAS = enum.auto()
    BAG_DISTINCT = enum.auto()
    INDEX = enum.auto()
    NODE_AT = enum.auto()
    REVERSE = enum.auto()


class Form(enum.Enum):
    """How an operator is written."""

    INFIX = "a op b"
    PREFIX = "op a"
    FUNCTION = "op(a, b)"
    MEMBER = "a.op"
    METHOD = "a.op(b)"
    INDEXED = "a[b]"
    INTERNAL = "written by the tool"


Spelling: TypeAlias = tuple[Form, str]


def _never(_: tuple[t.Type, ...]) -> bool:
    return False


def _for_any_types(_: tuple[t.Type, ...]) -> bool:
    return True


def _if_divisor_may_be_zero(args: tuple[t.Type, ...]) -> bool:
    return not isinstance(args[1], t.Int) or args[1].low <= 0 <= args[1].high


class OpInfo(Frozen):
    """A row of the table.

    `spellings` is how it may be written; `rule` gives the types of its arguments and result;
    `evaluate` is its meaning on plain values (it raises `RangeError` where there is none);
    `examples` are true; `lazy` operators evaluate their second argument only if it matters.
    `can_fail` says whether arguments of the given types can cause a range error. Reductions drop and
    reorder operators that cannot, so a row that leaves it out is taken to fail.
    """

    spellings: tuple[Spelling, ...]
    rule: Rule
    evaluate: Callable[..., Any]
    doc: str
    examples: tuple[str, ...]
    lazy: bool = False
    can_fail: Callable[[tuple[t.Type, ...]], bool] = _for_any_types


def _infix(symbol: str) -> tuple[Spelling, ...]:
    return ((Form.INFIX, symbol),)


def _function(name: str) -> tuple[Spelling, ...]:
    return ((Form.FUNCTION, name),)


def _member(name: str) -> tuple[Spelling, ...]:
    return ((Form.MEMBER, name),)


def _method(name: str) -> tuple[Spelling, ...]:
    return ((Form.METHOD, name),)


_INDEXED = ((Form.INDEXED, "[]"),)
_INTERNAL: tuple[Spelling, ...] = ()


def _divide(a: int, b: int) -> int:
    if b == 0:
        raise RangeError("division by zero")
    return a // b


def _remainder(a: int, b: int) -> int:
    if b == 0:
        raise RangeError("division by zero")
    return a % b


def _nth(s: tuple[Any, ...], i: int) -> Any:
    if not 0 <= i < len(s):
        raise RangeError(f"index {i} is out of range for a sequence of length {len(s)}")
    return s[i]


def _slice(s: tuple[Any, ...], i: int, j: int) -> tuple[Any, ...]:
    if not (0 <= i <= j + 1 <= len(s)):
        raise RangeError(f"slice {i}..{j} is out of range for a sequence of length {len(s)}")
    return s[i : j + 1]


def _insert(s: tuple[Any, ...], i: int, x: Any) -> tuple[Any, ...]:
    if not 0 <= i <= len(s):
        raise RangeError(f"index {i} is out of range for a sequence of length {len(s)}")
    return (*s[:i], x, *s[i:])


def _remove(s: tuple[Any, ...], i: int) -> tuple[Any, ...]:
    _nth(s, i)
    return s[:i] + s[i + 1 :]


def _replace(s: tuple[Any, ...], i: int, x: Any) -> tuple[Any, ...]:
    _nth(s, i)
    return (*s[:i], x, *s[i + 1 :])


def _take(bag: tuple[Any, ...], x: Any) -> tuple[Any, ...]:
    if x not in bag:
        raise RangeError("the element is not in the bag")
    i = bag.index(x)
    return bag[:i] + bag[i + 1 :]


def _interval(low: int, high: int) -> frozenset[int]:
    spend(max(0, high - low) * ELEMENT)
    return frozenset(polled(range(low, high + 1)))


def _subsets(s: frozenset[Any]) -> frozenset[frozenset[Any]]:
    spend(1 << min(len(s), 64))
    members = sorted(s)
    return frozenset(
        frozenset(m for i, m in enumerate(members) if bits >> i & 1)
        for bits in polled(range(1 << len(members)))
    )


OPS: dict[Op, OpInfo] = {
    # integers
    Op.ADD: OpInfo(
        _infix("+"),
        s.ints(s.corners(operator.add)),
        operator.add,
        "Integer addition.",
        ("2 + 3 == 5", "-2 + 2 == 0"),
        can_fail=_never,
    ),
    Op.SUB: OpInfo(
        _infix("-"),
        s.ints(s.corners(operator.sub)),
        operator.sub,
        "Integer subtraction.",
        ("2 - 3 == -1",),
        can_fail=_never,
    ),
    Op.MUL: OpInfo(
        _infix("*"),
        s.ints(s.corners(operator.mul)),
        operator.mul,
        "Integer multiplication.",
        ("-2 * 3 == -6", "0 * -3 == 0"),
        can_fail=_never,
    ),
    Op.DIV: OpInfo(
        _infix("div"),
        s.ints(s.quotient),
        _divide,
        "Integer division, rounded down. Division by 0 is a range error.",
        ("7 div 2 == 3", "-7 div 2 == -4", "7 div -2 == -4", "-7 div -2 == 3", "0 div 5 == 0"),
        can_fail=_if_divisor_may_be_zero,
    ),
    Op.MOD: OpInfo(
        _infix("mod"),
        s.ints(s.remainder),
        _remainder,
        "The remainder of `div`, with the sign of the divisor. Division by 0 is a range error.",
        ("7 mod 2 == 1", "-7 mod 2 == 1", "7 mod -2 == -1", "-7 mod -2 == -1", "0 mod 5 == 0"),
        can_fail=_if_divisor_may_be_zero,
    ),
    Op.NEG: OpInfo(
        ((Form.PREFIX, "-"),),
        s.ints(lambda a: (-a[1], -a[0])),
        operator.neg,
        "Integer negation.",
        ("-(2 - 5) == 3",),
        can_fail=_never,
    ),
    Op.LEAST: OpInfo(
        _function("min"),
        s.ints(s.corners(min)),
        min,
        "The smaller of two values.",
        ("min(2, 3) == 2", "min(3, -2) == -2"),
        can_fail=_never,
    ),
    Op.GREATEST: OpInfo(
        _function("max"),
        s.ints(s.corners(max)),
        max,
        "The larger of two values.",
        ("max(2, 3) == 3", "max(3, -2) == 3"),
        can_fail=_never,
    ),
    # comparison
    Op.EQ: OpInfo(
        _infix("=="),
        s.equality,
        operator.eq,
        "Equality.",
        ("1 + 1 == 2", "{1, 2} == {2, 1}", "not (some(1) == none)"),
        can_fail=_never,
    ),
    Op.NE: OpInfo(
        _infix("!="),
        s.equality,
        operator.ne,
        "Inequality.",
        ("1 != 2", "[1, 2] != [2, 1]"),
        can_fail=_never,
    ),
    Op.LT: OpInfo(
        _infix("<"),
        s.comparison,
        operator.lt,
        "Less than.",
        ("-1 < 0", "not 1 < 1"),
        can_fail=_never,
    ),
    Op.LE: OpInfo(
        _infix("<="),
        s.comparison,
        operator.le,
        "Less than or equal to.",
        ("1 <= 1",),
        can_fail=_never,
    ),
    Op.GT: OpInfo(
        _infix(">"),
        s.comparison,
        operator.gt,
        "Greater than.",
        ("0 > -1", "not 1 > 1"),
        can_fail=_never,
    ),
    Op.GE: OpInfo(
        _infix(">="),
        s.comparison,
        operator.ge,
        "Greater than or equal to.",
        ("1 >= 1",),
        can_fail=_never,
    ),
    # truth values
    Op.NOT: OpInfo(
        ((Form.PREFIX, "not"),),
        s.truths,
        operator.not_,
        "Negation.",
        ("not false",),
        can_fail=_never,
    ),
    Op.AND: OpInfo(
        _infix("and"),
        s.truths,
        lambda a, b: a and b,
        "Conjunction. The second operand is evaluated only if the first is true.",
        ("true and true", "not (true and false)", "not (false and 1 div 0 == 1)"),
        lazy=True,
        can_fail=_never,
    ),
    Op.OR: OpInfo(
        _infix("or"),
        s.truths,
        lambda a, b: a or b,
        "Disjunction. The second operand is evaluated only if the first is false.",
        ("true or false", "not (false or false)", "true or 1 div 0 == 1"),
        lazy=True,
        can_fail=_never,
    ),
    Op.IMPLIES: OpInfo(
        _infix("implies"),
        s.truths,
        lambda a, b: not a or b,
        "Implication. The second operand is evaluated only if the first is true.",
        ("false implies false", "not (true implies false)"),
        lazy=True,
        can_fail=_never,
    ),
    Op.IFF: OpInfo(
        _infix("iff"),
        s.truths,
        operator.eq,
        "Logical equivalence.",
        ("false iff false",),
        can_fail=_never,
    ),
    # sets
    Op.ALL: OpInfo(
        _INTERNAL,
        lambda args: None,
        lambda: None,
        "The set of all values of a type.",
        (),
        can_fail=_never,
    ),
    Op.RANGE: OpInfo(
        _infix(".."),
        s.interval_set,
        _interval,
        "The integers between two inclusive bounds. The range is empty if the first exceeds the second.",
        ("1..3 == {1, 2, 3}", "2..1 == {}", "-1..1 == {-1, 0, 1}"),
        can_fail=_never,
    ),
    Op.SUBSETS: OpInfo(
        _function("subsets"),
        s.subsets,
        _subsets,
        "The subsets of a set, to choose from or to quantify over.",
        ("forall x in subsets({1, 2}): x subset {1, 2}", "count(x for x in subsets({1, 2})) == 4"),
        can_fail=_never,
    ),
    Op.IN: OpInfo(
        _infix("in"),
        s.membership(t.Set),
        lambda x, s: x in s,
        "Set membership.",
        ("2 in 1..3", "4 not in 1..3"),
        can_fail=_never,
    ),
    Op.UNION: OpInfo(
        _infix("union"),
        s.same_sets(lambda of: of),
        operator.or_,
        "Set union.",
        ("{1} union {2, 3} == {1, 2, 3}",),
        can_fail=_never,
    ),
    Op.INTERSECT: OpInfo(
        _infix("intersect"),
        s.same_sets(lambda of: of),
        operator.and_,
        "Set intersection.",
        ("{1, 2} intersect {2, 3} == {2}",),
        can_fail=_never,
    ),
    Op.MINUS: OpInfo(
        _infix("minus"),
        s.same_sets(lambda of: of),
        operator.sub,
        "Set difference.",
        ("{1, 2} minus {2, 3} == {1}",),
        can_fail=_never,
    ),
    Op.SUBSET: OpInfo(
        _infix("subset"),
        s.same_sets(lambda _: t.BOOL),
        operator.le,
        "Set inclusion. Every set is a subset of itself.",
        ("{1} subset {1, 2}", "{} subset {1}"),
        can_fail=_never,
    ),
    Op.COUNT: OpInfo(
        (*_function("count"), *_member("len")),
        s.cardinality,
        len,
        "The number of elements in a set.",
        ("count({1, 2, 2}) == 2", "{3, 4}.len == 2"),
        can_fail=_never,
    ),
    Op.MAJORITY: OpInfo(
        _function("majority"),
        s.cardinality,
        lambda s: len(s) // 2 + 1,
        "The size of the smallest majority of a set.",
        ("majority(1..3) == 2", "majority(1..4) == 3"),
        can_fail=_never,
    ),
    # maps
    Op.GET: OpInfo(
        _INDEXED,
        s.lookup,
        lambda m, k: m[k],
        "The value of a map at a key.",
        ("[k: k * k for k in 0..3][2] == 4",),
        can_fail=_never,
    ),
    Op.PUT: OpInfo(
        _INTERNAL,
        s.update,
        lambda m, k, v: (*m[:k], v, *m[k + 1 :]),
        "A copy of the map with one entry replaced: `m with [k: v]`.",
        ("([k: 0 for k in 0..2] with [1: 5])[1] == 5",),
        can_fail=_never,
    ),
    # sequences
    Op.LEN: OpInfo(
        (*_member("len"), *_function("count")),
        s.length(t.Seq),
        len,
        "The length of a sequence.",
        ("[5, 6].len == 2",),
        can_fail=_never,
    ),
    Op.FIRST: OpInfo(
        _member("first"),
        s.element,
        lambda s: _nth(s, 0),
        "The first element of a sequence. An empty sequence gives a range error.",
        ("[5, 6].first == 5",),
        can_fail=_for_any_types,
    ),
    Op.LAST: OpInfo(
        _member("last"),
        s.element,
        lambda s: _nth(s[-1:], 0),
        "The last element of a sequence. An empty sequence gives a range error.",
        ("[5, 6].last == 6",),
        can_fail=_for_any_types,
    ),
    Op.AT: OpInfo(
        _INDEXED,
        s.element,
        _nth,
        "The element at a zero-based index. An invalid index is a range error.",
        ("[5, 6][1] == 6",),
        can_fail=_for_any_types,
    ),
    Op.CONCAT: OpInfo(
        _infix("+"),
        s.concatenation,
        operator.add,
        "Sequence concatenation.",
        ("[1] + [2, 3] == [1, 2, 3]", "[] + [1] == [1]"),
        can_fail=_never,
    ),
    Op.SLICE: OpInfo(
        _INTERNAL,
        s.sliced,
        _slice,
        "`s[i..j]`: the elements at indices i to j, inclusive. An invalid index is a range error.",
        ("[5, 6, 7][1..2] == [6, 7]", "[5, 6][1..0] == []"),
        can_fail=_for_any_types,
    ),
    Op.INSERT: OpInfo(
        _method("insert"),
        s.edited(1, with_element=True),
        _insert,
        "A copy of the sequence with an element inserted at an index.",
        ("[5, 7].insert(1, 6) == [5, 6, 7]",),
        can_fail=_for_any_types,
    ),
    Op.REMOVE: OpInfo(
        _method("remove"),
        s.edited(0, with_element=False),
        _remove,
        "A copy of the sequence with the element at an index removed.",
        ("[5, 6, 7].remove(1) == [5, 7]",),
        can_fail=_for_any_types,
    ),
    Op.REPLACE: OpInfo(
        _INTERNAL,
        s.edited(0, with_element=True),
        _replace,
        "A copy of the sequence with the element at an index replaced: `s[i] := x`.",
        (),
        can_fail=_for_any_types,
    ),
    Op.REVERSE: OpInfo(
        _method("reverse"),
        s.same_sequence,
        lambda s: s[::-1],
        "The elements of a sequence, from the last to the first.",
        ("[5, 6, 7].reverse() == [7, 6, 5]", "[5, 6][1..0].reverse() == []"),
        can_fail=_never,
    ),
    Op.CONTAINS: OpInfo(
        _infix("in"),
        s.membership(t.Seq),
        lambda x, s: x in s,
        "Sequence membership.",
        ("6 in [5, 6]", "7 not in [5, 6]"),
        can_fail=_never,
    ),
    # bags
    Op.BAG_LEN: OpInfo(
        (*_member("len"), *_function("count")),
        s.length(t.Bag),
        len,
        "The number of elements in a bag, counting duplicates.",
        (),
        can_fail=_never,
    ),
    Op.BAG_ADD: OpInfo(
        _method("add"),
        s.bag_changed(1),
        lambda b, x: (*b, x),
        "The bag with one occurrence of an element added.",
        (),
        can_fail=_never,
    ),
    Op.BAG_REMOVE: OpInfo(
        _method("remove"),
        s.bag_changed(0),
        _take,
        "The bag with one occurrence of an element removed. A missing element is a range error.",
        (),
        can_fail=_for_any_types,
    ),
    Op.BAG_HAS: OpInfo(
        _infix("in"),
        s.membership(t.Bag),
        lambda x, b: x in b,
        "Bag membership.",
        (),
        can_fail=_never,
    ),
    Op.BAG_DISTINCT: OpInfo(
        _member("distinct"),
        s.same_bag,
        lambda b: tuple(dict.fromkeys(b)),
        "The bag with one occurrence of each of its elements.",
        ("bag(n mod 2 for n in 1..5).distinct == [0, 1]",),
        can_fail=_never,
    ),
    # names
    Op.INDEX: OpInfo(
        _member("index"),
        s.ordinal,
        lambda n: n,
        "The zero-based index of a node within its role.",
        (),
        can_fail=_never,
    ),
    Op.NODE_AT: OpInfo(
        _INDEXED,
        s.node_at,
        lambda _, i: i,
        "`R[i]`: the node of role R at a zero-based index. An invalid index is a range error.",
        (),
        can_fail=_never,  # its rule converts the index, and that conversion fails
    ),
}

#: How an operator is written, to the operators that are written so; the first that fits is meant.
WRITTEN: dict[Spelling, tuple[Op, ...]] = {}
for _op, _row in OPS.items():
    for _spelling in _row.spellings:
        WRITTEN[_spelling] = (*WRITTEN.get(_spelling, ()), _op)

#: The signs by how tightly they bind, the loosest first: the levels of the grammar.
LEVELS: tuple[tuple[str, ...], ...] = (
    ("iff",), ("implies",), ("or",), ("and",), ("not",), ("==", "!=", "<", "<=", ">", ">=", "in", "subset"),
    ("..",), ("+", "-", "union", "minus"), ("*", "div", "mod", "intersect"),
)  # fmt: skip
#: Signs that may be chained without parentheses: `a - b - c` is `(a - b) - c`.
CHAINED = frozenset({"iff", "or", "and", *LEVELS[-2], *LEVELS[-1]})
