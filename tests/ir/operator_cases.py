"""Every operator, quantifier and implicit conversion, applied to variables of small types."""

import itertools
import random

from dsmc.frontend.typecheck.conversion import _related
from dsmc.ir import expr as x
from dsmc.ir import types as t
from dsmc.ir.build import apply, narrowed
from dsmc.ir.expr import Quantifier
from dsmc.ir.ops import OPS, Op
from dsmc.ir.total import fits

A, B = t.Role("A", 2), t.Role("B", 1, 2)
NODE = t.NodeId((A, B))
BIT, HIGH, SIGNED, ONLY = t.Int(0, 1), t.Int(1, 2), t.Int(-2, 1), t.Int(2, 2)
INDEX = t.Int(-1, 2)
COMMAND = t.Message((t.MessageKind("stop", ()), t.MessageKind("put", (("v", HIGH),))), "Command")
#: It has no constant table in the SMT encoding, and is wider than a word in C.
WIDE = t.Tuple((t.Int(0, 2**40), t.Int(-(2**30), 2**30)))

INTS = [BIT, HIGH, SIGNED, ONLY]
SCALARS = [t.BOOL, *INTS, t.Enum("E", ("a", "b", "c")), t.Symbols("V", 2), A, B, NODE]
VARIANTS = [
    *map(t.Option, (BIT, HIGH, ONLY, A, NODE, t.Option(BIT), t.Option(HIGH))),
    t.Tuple((HIGH, A)),
    t.Tuple((BIT, NODE)),
    t.Record("R", (("flag", t.BOOL), ("n", HIGH))),
    COMMAND,
]
SETS = list(
    map(
        t.Set,
        (BIT, HIGH, ONLY, A, NODE, t.Option(HIGH), t.Option(ONLY), t.Seq(ONLY, 1), t.Seq(HIGH, 1)),
    )
)
SEQS = [
    t.Seq(BIT, 1),
    t.Seq(HIGH, 2),
    t.Seq(ONLY, 2),
    t.Seq(HIGH),
    t.Seq(t.Option(ONLY), 1),
    t.Seq(WIDE, 2),
]
BAGS = [t.Bag(BIT, 1), t.Bag(HIGH, 2), t.Bag(HIGH), t.Bag(t.Option(ONLY), 2), t.Bag(WIDE, 2)]
MAPS = [
    t.Map(A, BIT),
    t.Map(A, HIGH),
    t.Map(HIGH, t.Seq(ONLY)),
    t.Map(t.Option(BIT), t.BOOL),
    t.partial_map(B, HIGH),
]
TYPES = [*SCALARS, *VARIANTS, *SETS, *SEQS, *BAGS, *MAPS, WIDE]
ELEMENTS = [BIT, HIGH, A, NODE, t.Option(HIGH), t.Option(ONLY), t.Seq(ONLY, 1), WIDE]


def _operands(names, *types):
    return {Op[name]: types for name in names.split()}


#: The candidate types of each operand. An operator's typing rule selects among them.
OPERANDS = {
    **_operands("ADD SUB MUL DIV MOD LEAST GREATEST LT LE GT GE RANGE", INTS[1:], INTS[1:]),
    **_operands("NEG", INTS),
    **_operands("EQ NE", TYPES, TYPES),
    **_operands("NOT", [t.BOOL]),
    **_operands("AND OR IMPLIES IFF", [t.BOOL], [t.BOOL]),
    **_operands("SUBSETS COUNT MAJORITY", SETS),
    **_operands("UNION INTERSECT MINUS SUBSET", SETS[:4] + SETS[6:7], SETS[1:6]),
    **_operands("IN", ELEMENTS, SETS),
    **_operands("GET", MAPS, ELEMENTS),
    **_operands(
        "PUT", MAPS, [A, B, BIT, t.Option(ONLY)], [t.BOOL, HIGH, t.Seq(ONLY, 2), MAPS[-1].value]
    ),
    **_operands("LEN FIRST LAST REVERSE", SEQS),
    **_operands("AT REMOVE", SEQS, [INDEX]),
    **_operands("CONCAT", SEQS, SEQS),
    **_operands("SLICE", SEQS, [INDEX], [INDEX]),
    **_operands("INSERT REPLACE", SEQS, [INDEX], [BIT, t.Option(ONLY), WIDE]),
    **_operands("CONTAINS", ELEMENTS, SEQS),
    **_operands("BAG_LEN BAG_DISTINCT", BAGS),
    **_operands("BAG_ADD BAG_REMOVE", BAGS, ELEMENTS),
    **_operands("BAG_HAS", ELEMENTS, BAGS),
    **_operands("INDEX", [A, B]),
}


def list_values(of):
    """All values of a type. An unbounded collection has up to two elements, and `WIDE` two values."""
    match of:
        case _ if of == WIDE:
            return [(0, 0, 2**30), (0, 2**40, -(2**30))]
        case t.Seq(element, bound) | t.Bag(element, bound):
            choose = itertools.combinations_with_replacement if isinstance(of, t.Bag) else _repeat
            return [one for n in range((bound or 2) + 1) for one in choose(list_values(element), n)]
        case t.Map(key, value):
            return list(_repeat(list_values(value), t.size(key)))
    return list(t.values(of))


def _repeat(values, count):
    return itertools.product(values, repeat=count)


def operand(place, of):
    return x.Global(f"operand{place}: {t.show(of)}", of)


def _convert(e, to):
    """As the type checker does: a wider range needs no conversion."""
    return e if isinstance(to, t.Int) and fits(e.type, to) else narrowed(e, to)


def _apply(op, *args):
    signature = OPS[op].rule(tuple(arg.type for arg in args))
    pairs = list(zip(args, signature.params, strict=True)) if signature else []
    if not pairs or not all(_related(arg.type, to) for arg, to in pairs):
        return None
    return x.Apply(op, tuple(_convert(*pair) for pair in pairs), signature.result)


def list_operators():
    """Each operator on variables, and again with one of them constant, which selects other code."""
    choose = random.Random(0).choice
    for op, candidates in OPERANDS.items():
        for types in itertools.product(*candidates):
            args = [operand(*pair) for pair in enumerate(types)]
            if (e := _apply(op, *args)) is None or (op is Op.NE and types[0] != types[1]):
                continue
            yield e
            for place, of in enumerate(types if len(types) > 1 else ()):
                constant = x.Lit(choose(list_values(of)), of)
                yield _apply(op, *args[:place], constant, *args[place + 1 :])
    yield from (x.whole(of.of) for of in SETS)
    yield from (_apply(Op.NODE_AT, x.whole(role), operand(0, INDEX)) for role in (A, B))
    for op in (Op.AND, Op.OR, Op.IMPLIES, Op.IFF):
        yield apply(op, operand(0, t.BOOL), _is_positive_quotient(operand(1, SIGNED)))
        yield apply(op, _is_positive_quotient(operand(1, SIGNED)), operand(0, t.BOOL))


def _is_positive_quotient(divisor):
    return apply(Op.GT, _apply(Op.DIV, x.number(2), divisor), x.number(0))


def list_conversions():
    """Every conversion that the type checker allows, alone and as an element of a set or a key."""
    for source, target in itertools.permutations(TYPES, 2):
        if _related(source, target):
            yield (e := x.Convert(operand(0, source), target))
            if t.fixed(target) and t.size(target) <= 8 and not isinstance(target, t.Bag):
                yield x.Make(t.Set(target), (e,))


def list_other_forms():
    """Constructors, fields, conditionals and quantifiers, with parts that can fail."""
    flag, number = operand(0, t.BOOL), operand(1, SIGNED)
    quotient = _apply(Op.DIV, x.number(2), number)
    for of in VARIANTS:
        for case in range(len(t.cases(of))):
            fields = list(enumerate(t.field_types(of, case)))
            yield x.IsCase(operand(0, of), case)
            yield x.Make(of, tuple(operand(*field) for field in fields), case)
            yield from (x.Field(operand(0, of), case, *field) for field in fields)
    for of in (t.Set(HIGH), t.Seq(HIGH, 2), t.Seq(HIGH), t.Bag(HIGH, 2), t.Map(A, HIGH)):
        yield x.Make(of, (operand(0, HIGH), x.Convert(number, HIGH)))
    yield from (
        x.Cond(flag, operand(1, of), operand(2, of), of) for of in (HIGH, COMMAND, *SEQS[1:4])
    )
    yield x.Cond(flag, quotient, x.number(1), quotient.type)
    for value in (quotient, x.Convert(number, HIGH)):
        name = x.Local("name", value.type)
        yield x.Let(name.name, value, x.Cond(flag, name, x.number(1), quotient.type), quotient.type)
    for domain in (t.Set(INDEX), t.Seq(INDEX, 2), t.Bag(INDEX, 2)):
        yield from _list_folds(operand(0, domain), operand(1, t.BOOL))
    key = x.Local("key", INDEX)
    entry = _apply(Op.DIV, key, number)
    every = x.Binder(key.name, INDEX, x.whole(INDEX), x.TRUE)
    yield x.Fold(Quantifier.MAP, (every,), entry, t.Map(INDEX, entry.type))


def _list_folds(domain, flag):
    one = x.Local("one", INDEX)
    quotient = _apply(Op.DIV, x.number(2), one)
    partial = apply(Op.NE, _is_positive_quotient(one), flag)
    safe = apply(Op.NE, apply(Op.GT, one, x.number(0)), flag)
    for where, test, number in (
        (x.TRUE, partial, quotient),
        (partial, safe, one),
        (safe, safe, one),
    ):
        binders = (x.Binder(one.name, INDEX, domain, where),)
        for quantifier, body, of in (
            (Quantifier.FORALL, test, t.BOOL),
            (Quantifier.EXISTS, test, t.BOOL),
            (Quantifier.THE, test, INDEX),
            (Quantifier.CHOOSE, test, INDEX),
            (Quantifier.SUM, number, t.Int(-8, 8)),
            (Quantifier.MIN, number, number.type),
            (Quantifier.MAX, number, number.type),
            (Quantifier.SET, number, t.Set(number.type)),
            (Quantifier.SEQ, number, t.Seq(number.type, 4)),
            (Quantifier.BAG, number, t.Bag(number.type, 4)),
        ):
            yield x.Fold(quantifier, binders, body, of)
