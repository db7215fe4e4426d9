"""Converts the value of a refinement mapping to the type of its abstract variable.

The two specs declare their types separately, so messages, enum members and record fields match by name,
and nodes by their role and their number in it.

A conversion must not lose an entry, or the abstract invariants would say nothing about it. Two lock holders
could look like one in two ways:

1. A map has an entry for a node or a message that the abstract spec lacks (`_build_unmapped_keys_test`).
2. Two elements of a set differ only in fields that the abstract spec lacks (`_convert_collection`).
"""

from __future__ import annotations

from collections.abc import Callable, Container, Mapping, Sequence
from contextlib import suppress
from typing import NamedTuple, TypeGuard

from dsmc.frontend.typecheck import sparse_sets
from dsmc.frontend.typecheck.expressions import defaults
from dsmc.frontend.typecheck.scope import Corrected, Scope
from dsmc.ir import expr as x
from dsmc.ir import types as t
from dsmc.ir.build import any_of, apply, conj, disj, get, is_node_of, narrowed
from dsmc.ir.ops import Op
from dsmc.ir.signatures import UNBOUNDED, join
from dsmc.ir.total import fits

_COMPREHENSIONS: dict[type, x.Quantifier] = {
    t.Set: x.Quantifier.SET,
    t.Bag: x.Quantifier.BAG,
    t.Seq: x.Quantifier.SEQ,
    t.Map: x.Quantifier.MAP,
}


class _Case(NamedTuple):
    """One case of a type, such as a member of an enum."""

    number: int
    fields: dict[str, t.Type]


class MismatchError(Exception):
    """No conversion exists. `code` is that of the diagnostic."""

    def __init__(self, code: str, reason: str, help: str = "") -> None:
        super().__init__(reason)
        self.code = code
        self.help = help


class Converted(NamedTuple):
    """A value in the abstract type, and the condition that the concrete value has one."""

    value: x.Expr
    exists: x.Expr = x.TRUE
    #: The condition that no entry of a map or a set is lost. Evaluate it only where the value `exists`.
    keeps_entries: x.Expr = x.TRUE
    #: Whether the abstract type lacks some fields, so that different values may become equal.
    drops_fields: bool = False


class Converter:
    """`roles` has the concrete type for each abstract role that stands for another type.

    If the value is known, `used_cases` has each type in it with the number of a case that occurs. Only
    those cases need a counterpart.
    """

    def __init__(
        self,
        scope: Scope,
        roles: Mapping[t.Role, t.Type],
        used_cases: Container[tuple[t.Type, int]] | None = None,
    ) -> None:
        self._scope = scope
        self._roles = roles
        self._used_cases = used_cases

    def convert(self, e: x.Expr, to: t.Type) -> Converted:
        """Convert an expression to an abstract type. Raises `MismatchError`."""
        keeps_roles = not any(map(self._is_rebound, t.inside(to)))
        match e.type, to:
            case of, _ if of == to and keeps_roles:
                return Converted(e)
            case t.Empty(), _:  # there is no such value
                return Converted(x.Lit(t.default(to), to))
            case of, _ if join(of, to) == to and fits(of, to) and keeps_roles:
                return Converted(x.Convert(e, to))
            case t.Int(low, high), t.Int():
                if high < to.low or to.high < low:
                    raise MismatchError("D615", f"no value of `{low}..{high}` is in `{t.show(to)}`")
                limits = apply(Op.GE, e, x.number(to.low)), apply(Op.LE, e, x.number(to.high))
                return Converted(x.Convert(e, to), exists=conj(*limits))
            case t.NodeId(roles), t.Role() if to in roles:
                return Converted(x.Convert(e, to), exists=is_node_of(e, to))
            case t.NodeId() | t.Role() | t.Symbols() | t.Enum(), t.NodeId(roles):
                pairs = [(self._roles.get(role, role), role) for role in roles]
                return self._convert_node(e, to, pairs)
            case t.Map(key), t.Map() if key == to.key or isinstance(to.key, t.NodeId):
                return self._convert_collection(e, to)
            case t.Map(key), t.Map() if is_message(key) and is_message(to.key):
                return self._convert_collection(e, to)
            case (t.Seq(), t.Seq()) | (t.Bag(), t.Bag()):
                return self._convert_collection(e, to)
            case of, _ if t.element_of(of) and t.element_of(to):  # two sets
                return self._convert_collection(e, to)
            case of, _ if _find_family(of) and _find_family(of) == _find_family(to):
                return self._convert_variant(e, to)
        raise _report_mismatch(e.type, to)

    def _convert_collection(self, e: x.Expr, to: t.Type) -> Converted:
        """Convert a collection by a comprehension over its elements, or a map by one over its keys."""
        domain = x.whole(to.key) if isinstance(to, t.Map) else sparse_sets.unwrap(e)
        each = x.Local(self._scope.fresh("element"), t.parts(domain.type)[0])
        if each.type == t.EMPTY:
            return Converted(x.Lit(t.default(to), to))
        binders = (x.Binder(each.name, each.type, domain, x.TRUE),)

        element: x.Expr = each
        if isinstance(to, t.Map):
            key_type, value_type = t.parts(e.type)
            element = apply(Op.GET, e, self._find_key(each, key_type), type=value_type)
        body = self.convert(element, t.element_of(to) or t.parts(to)[-1])

        if t.is_sparse(to):
            bag = x.Fold(x.Quantifier.BAG, binders, body.value, t.Bag(body.value.type))
            value = sparse_sets.from_bag(bag)
        else:
            value = x.Fold(_COMPREHENSIONS[type(to)], binders, body.value, to)

        exists = _require_of_all(binders, body.exists)
        if isinstance(to, t.Seq | t.Bag) and to.bound is not None:
            exists = conj(apply(Op.LE, _count_elements(e), x.number(to.bound)), exists)

        keeps_own: x.Expr = x.TRUE
        if isinstance(to, t.Map):
            keeps_own = self._build_unmapped_keys_test(e, to)
        elif t.element_of(to) and body.drops_fields:
            keeps_own = x.equal(_count_elements(value), _count_elements(e))
        if keeps_own != x.TRUE:
            self._scope.corrected.add(Corrected.LOST_ENTRY)
        keeps_entries = conj(keeps_own, _require_of_all(binders, body.keeps_entries))
        return Converted(value, exists, keeps_entries, body.drops_fields)

    def _build_unmapped_keys_test(self, e: x.Expr, to: t.Map) -> x.Expr:
        """Return the condition that a map stores nothing under the keys that the abstract one lacks.

        Such an entry must be absent. In a total map, it must have the default value of its type.
        """
        key_type, value_type = t.parts(e.type)
        key = x.Local(self._scope.fresh("key"), key_type)
        # Even a constant has all keys, whichever cases its values use.
        has_counterpart = Converter(self._scope, self._roles).convert(key, to.key).exists
        if has_counterpart == x.TRUE:
            return x.TRUE

        default = x.Lit(defaults.constant(self._scope, value_type, e.span), value_type)
        binders = (x.Binder(key.name, key_type, x.whole(key_type), x.TRUE),)
        return _require_of_all(binders, disj(has_counterpart, x.equal(get(e, key), default)))

    def _convert_variant(self, e: x.Expr, to: t.Type) -> Converted:
        """Convert a message, enum, option, tuple or record by a chain of conditions, one for each case."""
        sources = _list_cases(e.type)
        targets = _list_cases(to)
        if (used := self._used_cases) is not None:
            sources = {
                name: case for name, case in sources.items() if (e.type, case.number) in used
            }
        placeholder = x.Lit(t.default(to), to)
        if not sources:  # such as the element of an empty set
            return Converted(placeholder)

        # `message` includes the private messages of a spec, which its variables may never hold.
        extra = [f"`{name}`" for name in sources if name not in targets]
        may_be_private = is_message(e.type) and used is None and len(extra) < len(sources)
        if extra and not may_be_private:
            raise MismatchError("D615", f"the abstract `{t.show(to)}` has no {' or '.join(extra)}")

        held = x.Local(self._scope.fresh("value"), e.type)
        cases: dict[int, Converted] = {}
        for name, source in sources.items():
            if name in targets:
                cases[source.number] = self._convert_case(held, source, to, targets[name])
            else:
                cases[source.number] = Converted(placeholder, exists=x.FALSE)

        return _join_cases(held, e, cases)

    def _convert_case(self, e: x.Expr, source: _Case, to: t.Type, target: _Case) -> Converted:
        """Convert a value of a known case, field by field. Further concrete fields are dropped."""
        if missing := [f"`{field}`" for field in target.fields if field not in source.fields]:
            raise MismatchError("D614", f"`{t.show(e.type)}` has no field {' or '.join(missing)}")
        if isinstance(to, t.Enum):
            return Converted(x.Lit(target.number, to), drops_fields=bool(source.fields))

        fields = {
            name: x.Field(e, source.number, position, of)
            for position, (name, of) in enumerate(source.fields.items())
        }
        parts = [self.convert(fields[name], of) for name, of in target.fields.items()]
        has_further_fields = len(source.fields) > len(target.fields)
        return Converted(
            x.Make(to, tuple(part.value for part in parts), target.number),
            exists=conj(*(part.exists for part in parts)),
            keeps_entries=conj(*(part.keeps_entries for part in parts)),
            drops_fields=has_further_fields or any(part.drops_fields for part in parts),
        )

    def _is_rebound(self, of: t.Type) -> bool:
        """Is this an abstract `Node` with a role that looks like a concrete one, but stands for another?"""
        roles = of.roles if isinstance(of, t.NodeId) else ()
        return any(role in self._roles and role in self._scope.roles for role in roles)

    def _find_compound_key(self, key: x.Local, to: t.Type) -> x.Expr:
        """Return the concrete key for an abstract one with messages or nodes in it.

        The keys must correspond one to one, apart from private messages.
        """
        self._scope.corrected.add(Corrected.SAME_NUMBER)
        abstract_roles = {
            twin: role for role, twin in self._roles.items() if isinstance(twin, t.Role)
        }
        with suppress(MismatchError):
            concrete = Converter(self._scope, abstract_roles).convert(key, to)
            if concrete.exists == x.TRUE and self._has_counterparts(to, key.type):
                return concrete.value
        help = (
            "give the keys the same fields and ranges in both specs, or map each entry explicitly"
        )
        raise MismatchError("D615", "the two maps do not have the same keys", help)

    def _has_counterparts(self, of: t.Type, to: t.Type) -> bool:
        """Return whether each concrete value but a private message converts. Raises `MismatchError`."""
        held = x.Local(self._scope.fresh("key"), of)
        if not is_message(of):
            return self.convert(held, to).exists == x.TRUE
        sources = _list_cases(of)
        targets = _list_cases(to).items()
        shared = (self._convert_case(held, sources[name], to, target) for name, target in targets)
        return all(case.exists == x.TRUE for case in shared)

    def _find_key(self, key: x.Local, to: t.Type) -> x.Expr:
        """Return the key of a concrete map for a key of the abstract one."""
        has_rebound_nodes = any(map(self._is_rebound, t.inside(key.type)))
        if is_message(key.type) or (has_rebound_nodes and not isinstance(key.type, t.NodeId)):
            return self._find_compound_key(key, to)
        if not isinstance(key.type, t.NodeId) or (key.type == to and not self._is_rebound(to)):
            return key
        pairs = [(role, self._roles.get(role, role)) for role in key.type.roles]
        for role, twin in pairs:
            if twin not in list_roles(to):
                raise MismatchError("D615", f"the map has no keys for the role `{role.name}`")
        return self._convert_node(key, to, pairs).value

    def _convert_node(
        self, e: x.Expr, to: t.Type, pairs: Sequence[tuple[t.Type, t.Type]]
    ) -> Converted:
        """Convert a node, since each spec numbers them differently. `pairs` has the target of each role."""
        held = x.Local(self._scope.fresh("node"), e.type)
        possible_roles = list_roles(e.type)
        pairs = [(source, target) for source, target in pairs if source in possible_roles]
        cases: list[tuple[x.Expr, x.Expr]] = []  # a test of the node, and the result if it holds
        for source, target in pairs:
            if source == target:
                cases.append((is_node_of(held, source), narrowed(narrowed(held, source), to)))
                continue
            for number in t.values(source):
                test = x.equal(held, narrowed(x.Lit(number, source), e.type))
                cases.append((test, narrowed(x.Lit(number, target), to)))
        if not cases:
            raise MismatchError("D614", f"no abstract role stands for `{t.show(e.type)}`")

        mapped_roles = [source for source, _ in pairs]
        exists: x.Expr = x.TRUE
        if set(mapped_roles).issuperset(possible_roles):
            _, value = cases.pop()  # the last case needs no test
        else:
            exists = x.Let(held.name, e, any_of(test for test, _ in cases), t.BOOL)
            value = _fail_outside_role(held, mapped_roles[0], to)
        for test, node in reversed(cases):
            value = x.Cond(test, node, value, to)
        return Converted(x.Let(held.name, e, value, to), exists)


def _require_of_all(binders: tuple[x.Binder, ...], condition: x.Expr) -> x.Expr:
    if condition == x.TRUE:
        return x.TRUE
    return x.Fold(x.Quantifier.FORALL, binders, condition, t.BOOL)


def _count_elements(collection: x.Expr) -> x.Expr:
    collection = sparse_sets.unwrap(collection)
    if isinstance(collection.type, t.Set):
        return apply(Op.COUNT, collection, type=t.Int(0, t.MAX_DENSE))
    length_op = Op.LEN if isinstance(collection.type, t.Seq) else Op.BAG_LEN
    return apply(length_op, collection, type=t.Int(0, UNBOUNDED))


def _join_cases(held: x.Local, e: x.Expr, cases: Mapping[int, Converted]) -> Converted:
    """Return the conversion of a variant `e`, given that of each case. These call the variant `held`."""
    first = cases[min(cases)]  # this one needs no test
    is_enum = isinstance(e.type, t.Enum)
    tested = [
        (x.equal(held, x.Lit(number, e.type)) if is_enum else x.IsCase(held, number), case)
        for number, case in cases.items()
        if number != min(cases)
    ]

    def join_conditions(get_condition: Callable[[Converted], x.Expr]) -> x.Expr:
        condition = get_condition(first)
        for test, case in tested:
            if get_condition(case) != condition:
                condition = x.Cond(test, get_condition(case), condition, t.BOOL)
        return x.TRUE if condition == x.TRUE else x.Let(held.name, e, condition, t.BOOL)

    value = first.value
    for test, case in tested:
        value = x.Cond(test, case.value, value, first.value.type)
    return Converted(
        x.Let(held.name, e, value, first.value.type),
        exists=join_conditions(lambda case: case.exists),
        keeps_entries=join_conditions(lambda case: case.keeps_entries),
        drops_fields=any(case.drops_fields for case in cases.values()),
    )


def _fail_outside_role(node: x.Expr, role: t.Type, to: t.Type) -> x.Expr:
    """Return an expression of the type `to` that is a range error for a node of another role."""
    table = t.Map(role, to)
    return apply(Op.GET, x.Lit(t.default(table), table), narrowed(node, role), type=to)


def _report_mismatch(of: t.Type, to: t.Type) -> MismatchError:
    """Return the error for two types without a conversion. For maps, the hint is about their keys."""
    given = of.key if isinstance(of, t.Map) else of
    wanted = to.key if isinstance(to, t.Map) else to
    help = ""
    if isinstance(wanted, t.Symbols | t.Role) and isinstance(given, t.SCALARS):
        help = f"if they stand for each other, add `type {t.show(wanted)} = {t.show(given)}`"
    return MismatchError("D614", f"`{t.show(of)}` cannot be converted to `{t.show(to)}`", help)


def _find_family(of: t.Type) -> object:
    """Return a key that two types share if one converts to the other case by case, or else None."""
    match of:
        case t.Enum() | t.Message():
            return "entry" if t.is_entry(of) else t.Enum
        case t.Tuple(items):
            return len(items)
        case t.Option() | t.Record() if not t.is_sparse(of):
            return type(of)
    return None


def _list_cases(of: t.Type) -> dict[str, _Case]:
    """Return the cases of a type by name, without the qualifier of an import unless that is ambiguous."""
    if isinstance(of, t.Record):
        return {"": _Case(0, dict(of.fields))}
    assert isinstance(of, (t.Enum, *t.VARIANTS))
    declared = [(member, ()) for member in of.members] if isinstance(of, t.Enum) else t.cases(of)
    cases = {name: _Case(number, dict(fields)) for number, (name, fields) in enumerate(declared)}
    unqualified = {name.rpartition(".")[2]: case for name, case in cases.items()}
    return unqualified if len(unqualified) == len(cases) else cases


def is_message(of: t.Type) -> TypeGuard[t.Message]:
    """Is it the type `message`? An enum with fields has the same form, but also a name."""
    return isinstance(of, t.Message) and not of.name


def list_roles(of: t.Type) -> tuple[t.Type, ...]:
    """The roles of `Node`, or else the type itself."""
    return of.roles if isinstance(of, t.NodeId) else (of,)
