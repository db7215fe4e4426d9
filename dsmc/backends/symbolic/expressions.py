"""Translates expressions to Python code that works on terms as well as on integers.

No text of the spec enters the code. Names are numbered, and constants are passed in its namespace.

Example: `a + 1 < b` keeps its form, because a `Term` has these operators. A key of a map must be a number, so
it is *settled*: the path forks on each value that the term can have. So is a result of a narrow type, which
is why code for such types never meets a term.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, assert_never

from dsmc.backends.symbolic import operations as run
from dsmc.ir import expr as x
from dsmc.ir import types as t
from dsmc.ir.elimination.quantifiers import restrict_quantifier
from dsmc.ir.evaluate import evaluate, field, members
from dsmc.ir.joining import ends_of
from dsmc.ir.ops import OPS, Op
from dsmc.ir.system import System
from dsmc.ir.total import Functions, total
from dsmc.ir.types import Type
from dsmc.ir.width import count_elements, has_wide_integer, is_wide_integer

#: The operators that Python's own syntax evaluates correctly, on terms too.
_TEMPLATES = {
    Op.ADD: "({0} + {1})",
    Op.SUB: "({0} - {1})",
    Op.NEG: "(-{0})",
    Op.LT: "({0} < {1})",
    Op.LE: "({0} <= {1})",
    Op.GT: "({0} > {1})",
    Op.GE: "({0} >= {1})",
    Op.NOT: "(not {0})",
    Op.IMPLIES: "(not {0} or {1})",
    Op.LEN: "len({0})",
    Op.BAG_LEN: "len({0})",
    Op.BAG_ADD: "(*{0}, {1})",
}
#: The operators whose own semantics works on terms too, because it only compares or moves them.
_ACCEPTING_TERMS = {Op.LEAST, Op.GREATEST, Op.FIRST, Op.LAST, Op.CONCAT, Op.REVERSE}
#: The operators on a sequence that take positions in it, with the number of those arguments.
_POSITIONS = {Op.AT: 1, Op.INSERT: 1, Op.REMOVE: 1, Op.REPLACE: 1, Op.SLICE: 2}
#: The folds whose result does not depend on the order of the elements, even if their body can fail.
_COMMUTATIVE = {
    x.Quantifier.SUM,
    x.Quantifier.MIN,
    x.Quantifier.MAX,
    x.Quantifier.THE,
    x.Quantifier.SET,
    x.Quantifier.BAG,
}
#: What goes through a domain, for a report: the spec's own code, or a condition that lowering has derived.
_LOOP = "a loop or quantifier"
_ENABLED = "a test whether a step is enabled, with a choice"


class Expressions:
    """Writes the expressions of one system. A type of at most `narrow` integers holds no terms.

    A factor or divisor with at most `few` values forks. `observe` is called with the observer's variable,
    the number of an event and its arguments.
    """

    def __init__(self, system: System, narrow: int, few: int, observe: Callable[..., int]) -> None:
        self.narrow = narrow
        self._few = str(few)
        self.namespace: dict[str, Any] = {}
        self._observe = observe
        self._functions = system.functions_by_name
        self._variables = {variable.name: n for n, variable in enumerate(system.variables)}
        self._names: dict[tuple[str, object], str] = {}

    def name(self, kind: str, key: object) -> str:
        """Return the identifier of a local name, a function or an exit."""
        return self._names.setdefault((kind, key), f"{kind}_{len(self._names)}")

    def refer(self, constant: object) -> str:
        """Return the code for any Python object."""
        if isinstance(constant, int):
            return f"({constant})"
        name = self.name("constant", id(constant))
        self.namespace[name] = constant
        return name

    def call(self, function: Callable[..., Any], *args: str) -> str:
        """Return the code for a call of a Python function."""
        return f"{self.refer(function)}({', '.join(args)})"

    def write(self, e: x.Expr) -> str:
        """Return the code for the value of an expression."""
        match e:
            case x.Lit(value):
                return self.refer(value)
            case x.Local(name):
                return self.name("local", name)
            case x.Global(name, _, old):
                return f"{'old' if old else 'variable'}_{self._variables[name]}"
            case x.Apply():
                return self._settle_narrow(self._apply(e), e)
            case x.Make():
                return self._write_compound(e)
            case x.Field(of, case, index):
                assert isinstance(of.type, t.VARIANTS)
                if len(t.cases(of.type)) == 1:
                    return f"{self.write(of)}[{index + 1}]"
                return self.call(field, self.write(of), str(case), str(index))
            case x.IsCase(of, case):
                return f"({self.write(of)}[0] == {case})"
            case x.Cond():
                return self._write_conditional(e)
            case x.Let(name, value, body):
                local = self.name("local", name)
                return f"(lambda {local}: {self.write(body)})({self.write(value)})"
            case x.Fold():
                return self._fold(restrict_quantifier(e, self._functions, self.narrow))
            case x.Call(function, args):
                return f"{self.name('function', function)}({', '.join(map(self.write, args))})"
            case x.Convert(of, target):
                converter = run.make_converter(of.type, target, self.narrow, e.span)
                return self.call(converter, self.write(of)) if converter else self.write(of)
            case x.Observe(observer, event, args):
                head = self.refer(observer), str(event), self.refer(e.span)
                return self.call(self._observe, *head, *map(self.write, args))
            case _:
                assert_never(e)

    def _write_compound(self, e: x.Make) -> str:
        parts = list(map(self.write, e.args))
        if isinstance(e.type, t.VARIANTS):
            parts.insert(0, str(e.case))
        items = "".join(f"{part}, " for part in parts)
        return self._make_set(f"({items})", e) if isinstance(e.type, t.Set) else f"({items})"

    def _write_conditional(self, e: x.Expr) -> str:
        """Write a chain of conditions in one pair of parentheses, because Python nests only 200."""
        arms = []
        while isinstance(e, x.Cond):
            arms.append(f"{self.write(e.yes)} if {self.write(e.condition)} else ")
            e = e.no
        return f"({''.join(arms)}{self.write(e)})"

    def rank(self, key: x.Expr, of: Type) -> str:
        """Return the code for the position of a key in a map whose keys have this type."""
        known = self._settle(self.write(key), key.type, "a key of a map", key)
        if isinstance(of, t.SCALARS):
            return f"{known} - {self.refer(of.low)}" if isinstance(of, t.Int) else known
        return f"{self.refer(t.rank_values(of))}[{self._sort_bags(known, of)}]"

    def list_elements(self, domain: x.Expr, *, is_ordered: bool, use: str = _LOOP) -> str:
        """Return the code for the elements of a domain as a sequence, in type order if `is_ordered`."""
        if isinstance(domain, x.Apply | x.Lit) and _is_small_constant(domain):
            return self.refer(tuple(members(domain.type, evaluate(domain))))
        place = self.refer(use), self.refer(domain.span)
        if ends := ends_of(domain):
            return self.call(run.list_range, *map(self.write, ends), *place)
        match domain, domain.type:
            case x.Apply(Op.ALL), _:
                return self.call(run.refuse_loop, str(count_elements(domain)), *place)
            case _, t.Set(of):
                return self.call(run.sort_set, self.refer(of), self.write(domain))
            case _, t.Bag() if is_ordered:
                return self._sort_bags(self.write(domain), domain.type)
        return self.write(domain)

    # ------------------------------------------------------------ operators

    def _apply(self, e: x.Apply) -> str:
        op = e.op
        args = e.args
        if op in (Op.AND, Op.OR):
            connective = " and " if op is Op.AND else " or "
            return f"({connective.join(map(self.write, x.list_chain(e, e.op)))})"
        if op in (Op.ALL, Op.RANGE):
            return f"frozenset({self.list_elements(e, is_ordered=False)})"
        if op is Op.IN:
            return self._test_membership(*args)
        if op in (Op.GET, Op.PUT):
            assert isinstance(args[0].type, t.Map)
            whole = self.write(args[0])
            key = self.rank(args[1], args[0].type.key)
            if op is Op.GET:
                return f"{whole}[{key}]"
            return self.call(run.replace_item, whole, key, self.write(args[2]))
        values = list(map(self.write, args))
        if op in _TEMPLATES:
            return _TEMPLATES[op].format(*values)
        return self._call_operator(e, values)

    def _call_operator(self, e: x.Apply, values: list[str]) -> str:
        """Return the code for an operator that needs a function, given the code for its operands."""
        types = [arg.type for arg in e.args]
        span = self.refer(e.span)
        match e.op:
            case Op.EQ | Op.NE:
                test = self._test_equality(types, *values)
                return test if e.op is Op.EQ else f"(not {test})"
            case Op.MUL:
                factors = run.sort_factors(e, *values)
                return self.call(run.multiply, *factors, self._few, span)
            case Op.DIV | Op.MOD:
                both = self.call(run.divide, *values, self.refer(types[0]), self._few, span)
                return f"{both}[1]" if e.op is Op.MOD else f"{both}[0]"
            case Op.CONTAINS | Op.BAG_HAS:
                return self.call(run.contains, self.refer(types[0]), *values)
            case Op.BAG_REMOVE:
                return self.call(run.remove_element, self.refer(types[1]), *values)
            case Op.BAG_DISTINCT:
                return self.call(run.drop_repeats, self.refer(t.parts(e.type)[0]), *values)
            case Op.NODE_AT:
                return self._settle(values[1], types[1], "an index", e)
            case op if op in _POSITIONS:
                edit = self.refer(OPS[op].evaluate)
                return self.call(run.index_sequence, edit, str(_POSITIONS[op]), span, *values)
            case op if op in _ACCEPTING_TERMS:
                return self.call(OPS[op].evaluate, *values)
            case op:
                # Any other operator needs numbers. Settling declines a term with too many values.
                use = f"an operand of the operator {op.name}"
                operands = zip(values, types, strict=True)
                settled = [self._settle(value, of, use, e) for value, of in operands]
                return self.call(OPS[op].evaluate, *settled)

    def _test_equality(self, types: list[Type], left: str, right: str) -> str:
        is_plain = not any(run.has_bag(of) or has_wide_integer(of, self.narrow) for of in types)
        if is_plain or isinstance(types[0], t.Int):
            return f"({left} == {right})"
        return self.call(run.are_equal, self.refer(max(types, key=run.has_bag)), left, right)

    def _test_membership(self, element: x.Expr, among: x.Expr) -> str:
        value = self.write(element)
        if isinstance(element, x.Local) and among == x.whole(element.type):
            return "True"
        if ends := ends_of(among):
            return self.call(run.is_between, value, *map(self.write, ends))
        if not has_wide_integer(element.type, self.narrow):
            return f"({self._sort_bags(value, element.type)} in {self.write(among)})"
        elements = self.list_elements(among, is_ordered=False)
        return self.call(run.contains, self.refer(element.type), value, elements)

    def _sort_bags(self, code: str, of: Type) -> str:
        """Sort the bags in a value. Steps leave them unsorted, but a lookup by hash needs type order."""
        return self.call(run.sort_bags, self.refer(of), code) if run.has_bag(of) else code

    def _settle(self, code: str, of: Type, use: str, e: x.Expr) -> str:
        if not has_wide_integer(of, self.narrow):
            return code
        return self.call(run.settle, code, self.refer(use), self.refer(e.span))

    def _settle_narrow(self, code: str, e: x.Apply) -> str:
        """Keep terms out of narrow types, such as that of `amount mod 2`."""
        if isinstance(e.type, t.Int) and not is_wide_integer(e.type, self.narrow):
            for arg in e.args:
                if is_wide_integer(arg.type, self.narrow):
                    return self._settle(code, arg.type, "a narrow value", e)
        return code

    def _make_set(self, elements: str, e: x.Make | x.Fold) -> str:
        of = t.parts(e.type)[0]
        return f"frozenset({self._settle(elements, of, 'an element of a small set', e)})"

    # ------------------------------------------------------------ folds

    def _fold(self, e: x.Fold) -> str:
        """Write a quantifier or comprehension around a generator expression."""
        is_ordered = depends_on_order(e, self._functions)
        is_generated = e.quantifier is x.Quantifier.EXISTS and not e.binders[0].span.text
        use = _ENABLED if is_generated else _LOOP
        loops = "".join(
            f" for {self.name('local', binder.name)}"
            f" in {self.list_elements(binder.domain, is_ordered=is_ordered, use=use)}"
            f" if {self.write(binder.where)}"
            for binder in e.binders
        )
        body = self.write(e.body)
        first = self.name("local", e.binders[0].name)
        values = f"({body}{loops})"
        matches = f"({first}{loops} if {body})"

        match e.quantifier:
            case x.Quantifier.FORALL:
                return f"all{values}"
            case x.Quantifier.EXISTS:
                return f"any{values}"
            case x.Quantifier.SUM:
                return f"sum{values}"
            case x.Quantifier.MIN | x.Quantifier.MAX:
                return self.call(run.take_extreme, e.quantifier.value, values)
            case x.Quantifier.THE:
                return self.call(run.take_only, self.refer(e.type), matches)
            case x.Quantifier.CHOOSE:
                return self.call(run.take_first, matches)
            case x.Quantifier.SET:
                return self._make_set(f"tuple{values}", e)
            case _:
                return self.call(
                    run.check_capacity, values, self.refer(getattr(e.type, "bound", None))
                )


def depends_on_order(e: x.Fold, functions: Functions) -> bool:
    """Return whether the result of a fold, or a range error in it, depends on the order of its elements."""
    is_search = e.quantifier in (x.Quantifier.FORALL, x.Quantifier.EXISTS)
    return not (e.quantifier in _COMMUTATIVE or (is_search and total(e, functions)))


def _is_small_constant(domain: x.Apply | x.Lit) -> bool:
    return isinstance(domain, x.Lit) or (
        domain.op is Op.ALL and count_elements(domain) <= t.MAX_DENSE
    )
