"""A `refines` declaration: instantiates the abstract spec, and checks the mapping to its variables."""

from __future__ import annotations

import copy
from collections.abc import Iterable, Iterator
from pathlib import PurePath

from dsmc.base.diagnostics import Note, Problems
from dsmc.base.frozen import Node, replace
from dsmc.base.source import Span
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.parser import Parsed
from dsmc.frontend.typecheck import (
    abstract_values,
    constants,
    expressions,
    program,
    types,
    variables,
)
from dsmc.frontend.typecheck.conversion import poisoned
from dsmc.frontend.typecheck.expansion import Expanded, expand
from dsmc.frontend.typecheck.instance import Instance
from dsmc.frontend.typecheck.properties import PROPERTY
from dsmc.frontend.typecheck.scope import CONSTANT, Scope
from dsmc.ir import expr as x
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.build import conj, defined
from dsmc.ir.names import own
from dsmc.ir.protocol import Abstraction, Program
from dsmc.ir.retype import retype

_ALWAYS_HIDDEN = (y.Storage.INTERNAL, y.Storage.CONTROL, y.Storage.LOCAL)


def check_refinements(
    scope: Scope, declared: Iterable[tuple[ast.Refines, Parsed]]
) -> Iterator[tuple[y.Transition, Abstraction]]:
    """Yield the placeholder of each property (see `Abstraction`) that has no error."""
    specs: dict[object, _AbstractSpec] = {}
    for node, parsed in declared:
        homes = parsed.files if isinstance(parsed, Expanded) else (parsed,)
        home = next(one for one in homes if one.source is node.span.source)
        files = dict(home.refined).get(node.path.text)
        if files is None or any(isinstance(item, ast.Broken) for item in node.items):
            continue  # already reported
        given = tuple(item.name for item in node.items if isinstance(item, ast.Const))
        if (key := (files[-1].source.name, given)) not in specs:
            specs[key] = _AbstractSpec(files, given)
        with scope.unit():
            checked = _Refines(scope, node, specs[key]).check(parsed.doc(node))
        if checked:
            yield checked


class _AbstractSpec:
    """An expanded spec, and its valid instances by their constants and types.

    The expansion depends on which constants are `given`, such as a thread count, but not on their values.
    """

    def __init__(self, files: tuple[Parsed, ...], given: tuple[ast.Ident, ...]) -> None:
        # Any placeholder will do, except 0, which asks for no threads.
        instance = Instance(tuple((name, ast.Number(1)) for name in given))
        self.files, _, self.errors = expand(files, instance)
        self.instances: dict[object, tuple[Scope, Program]] = {}


class _Refines:
    def __init__(self, scope: Scope, node: ast.Refines, spec: _AbstractSpec) -> None:
        self._scope, self._node, self._instances = scope, node, spec.instances
        self._abstract, self._items = program.scope_of(spec.files, Instance(), Problems())
        self._abstract.problems.extend(spec.errors)
        #: In a file that is imported under a name, this qualifies the concrete names.
        self._prefix = node.name.text[: node.name.text.rfind(".") + 1]
        #: The concrete type for each role of the abstract spec that has one.
        self._roles: dict[t.Role, t.Type] = {}

    def check(self, doc: str) -> tuple[y.Transition, Abstraction] | None:
        errors = len(self._scope.problems)
        abstract = None if self._abstract.problems else self._instantiate()
        self._scope.problems.extend(self._abstract.problems.sorted())
        if abstract is None or len(self._scope.problems) > errors:
            return None
        mapped = self._map_variables(abstract)
        if len(self._scope.problems) > errors or None in mapped.values():
            return None
        if not mapped:
            message = f"no variable of `{self._node.path.text}` is mapped, so any spec refines it"
            help = "name a spec that declares variables, and map at least one of them"
            self._scope.problems.add("D610", self._node.path.span, message, help=help)
            return None
        values, conditions = zip(*filter(None, mapped.values()), strict=True)
        name = self._node.name
        prop = y.Transition(name.text, _observe(conj(*conditions), *values), doc).at(name.span)
        state = (x.Global(v.name, v.type) for v in abstract.variables if v.name in mapped)
        abstract = replace(abstract, properties=(y.Transition("", _observe(*state)),), promises=())
        if not any(isinstance(item, ast.SpecName) for item, _ in self._items):
            abstract = replace(abstract, name=PurePath(self._node.path.text).stem)
        return prop, Abstraction(name.text, abstract, tuple(mapped), tuple(self._roles.items()))

    def _select(
        self, entries: Iterable[tuple[str, Node]], what: str, known: list[str]
    ) -> dict[str, Node]:
        """Index some lines of the block by the abstract name that each of them sets."""
        found: dict[str, Node] = {}
        for name, item in entries:
            if name not in known:
                what_of = f"{what} of `{self._node.path.text}`:"
                self._scope.unknown(name, item.span, what_of, known, few=True)
            elif name in found:
                notes = (Note(found[name].span, "first mentioned here"),)
                message, help = f"`{name}` is mentioned twice", "remove one of them"
                self._scope.problems.add("D613", item.span, message, help=help, notes=notes)
            else:
                found[name] = item
        return found

    def _list_declared(self, *kinds: type[Node]) -> list[str]:
        return [n for n, d in self._abstract.declared.items() if isinstance(d.node, kinds)]

    # ------------------------------------------------------------ constants and types

    def _instantiate(self) -> Program | None:
        """Check the abstract spec with the concrete constants and types, ignoring its own `refines`."""
        errors = len(self._scope.problems)
        self._bind_constants()
        if len(self._scope.problems) == errors:
            self._bind_types()
        if len(self._scope.problems) > errors:
            return None
        key = tuple(self._abstract.overrides.items()), tuple(self._abstract.types.items())
        if key not in self._instances or self._abstract.problems:
            items = [pair for pair in self._items if not isinstance(pair[0], ast.Refines)]
            checked = program.check_items(self._abstract, items, Instance())
            if self._abstract.problems:
                return None
            self._instances[key] = self._abstract, checked
        self._abstract, checked = self._instances[key]
        return checked

    def _bind_constants(self) -> None:
        scope, known = self._scope, self._list_declared(ast.Const)
        lines = [item for item in self._node.items if isinstance(item, ast.Const)]
        given = self._select(((c.name.text, c) for c in lines), "constant", known)
        for name in known:
            line, declared = given.get(name), self._abstract.declared[name].node
            if isinstance(line, ast.Const) and line.value is not None:
                self._abstract.overrides[name] = self._evaluate(line.value)
            elif twin := scope.constants.get(self._prefix + name):
                self._abstract.overrides[name] = _export(twin, self._node.name.span)
            elif isinstance(declared, ast.Const) and declared.value is None:
                message = f"the constant `{name}` of `{self._node.path.text}` has no value"
                help = f"add `const {name} = …`"
                scope.problems.add("D612", self._node.name.span, message, help=help)

    def _evaluate(self, written: ast.Expr) -> ast.Expr | x.Lit:
        """A member of an abstract enum is left for the abstract spec to resolve."""
        name = written.ident.text if isinstance(written, ast.Name) else ""
        if name in self._abstract.members and name not in self._scope.constants:
            return written
        e = expressions.infer(self._scope, written, CONSTANT)
        return _export(constants.value_of(self._scope, e), written.span)

    def _bind_types(self) -> None:
        known = self._list_declared(ast.Symbols, ast.Role, ast.TypeAlias_)
        lines = [item for item in self._node.items if isinstance(item, ast.TypeAlias_)]
        given = self._select(((line.name.text, line) for line in lines), "replaceable type", known)
        for name in known:
            line, declared = given.get(name), self._abstract.declared[name].node
            twin = self._scope.types.get(self._prefix + name)
            if isinstance(line, ast.TypeAlias_):
                self._bind_type(declared, name, types.resolve(self._scope, line.type), line)
            elif twin and not isinstance(declared, ast.TypeAlias_):
                self._bind_type(declared, name, twin, None)

    def _bind_type(self, declared: Node, name: str, to: t.Type, line: Node | None) -> None:
        """Other code may depend on the constant that gives a size, so the sizes must agree."""
        span = (line or self._node.name).span
        if to != t.UNKNOWN and isinstance(declared, ast.Symbols | ast.Role):
            count = declared.count
            size = 1 if count is None else constants.count(self._abstract, count, name, 1)
            is_literal = isinstance(count, ast.Number | None)
            is_resizable = is_literal and isinstance(declared, ast.Symbols)
            if size != t.size(to) and not (line and is_resizable and t.size(to)):
                message = (
                    f"`{name}` has {size} value{'s' * (size != 1)} in `{self._node.path.text}`,"
                    f" but `{t.show(to)}` has {t.size(to) or 'infinitely many'} here"
                )
                help = f"add `type {name} = {name}` to resize it" if is_resizable else ""
                if count is not None and not is_literal:
                    help = f"its size is `{count.span.text}`: set that with a `const` line"
                self._scope.problems.add("D616", span, message, help=help)
            elif isinstance(declared, ast.Role) and not isinstance(to, t.Role | t.Symbols | t.Enum):
                message = f"the role `{name}` can stand only for a role, symbols or an enum"
                self._scope.problems.add("D616", span, message)
        self._abstract.types[own(name) if isinstance(declared, ast.Role) else name] = to

    # ------------------------------------------------------------ variables

    def _map_variables(self, abstract: Program) -> dict[str, tuple[x.Expr, x.Expr] | None]:
        """Return the value of each variable that is not hidden, and the condition that it has its type."""
        bound = {role: self._abstract.types.get(own(role.name), role) for role in abstract.roles}
        self._roles = {role: to for role, to in bound.items() if to != role}
        declared = [v for v in abstract.variables if v.storage not in _ALWAYS_HIDDEN]
        entries: list[tuple[ast.Dotted, Node]] = []
        for item in self._node.items:
            if isinstance(item, ast.Mapped):
                entries.append((item.variable, item))
            elif isinstance(item, ast.Hide):
                entries += ((name, name) for name in item.variables)
        named = ((".".join(part.text for part in name.items), item) for name, item in entries)
        given = self._select(named, "variable", [v.name for v in declared])
        scope = self._extend_scope()
        return {
            v.name: self._map_variable(scope, v, line)
            for v in declared
            if isinstance(line := given.get(v.name), ast.Mapped | None)
        }

    def _map_variable(
        self, scope: Scope, variable: y.Variable, line: ast.Mapped | None
    ) -> tuple[x.Expr, x.Expr] | None:
        name, to = variable.name, retype(variable.type, self._roles)
        span = line.value.span if line else self._node.name.span
        notes = (Note(variable.span, f"the abstract variable has type `{t.show(to)}`"),)
        help = f"map it with `{name} = …`, or write `hide {name}`"
        if line:
            e = expressions.infer(scope, line.value, PROPERTY, to)
        elif twin := self._find_twin(variable):
            e = x.Global(twin.name, twin.type)
        else:
            message = f"the variable `{name}` of `{self._node.path.text}` is not mapped"
            scope.problems.add("D612", span, message, help=help, notes=notes)
            return None
        try:
            return (
                None
                if poisoned(e) or t.UNKNOWN in t.inside(e.type)
                else abstract_values.Converter(scope, self._roles).convert(e, to)
            )
        except abstract_values.MismatchError as error:
            if line:
                help = "compute a value of the abstract type, for example with `match` or `if`"
            message, help = f"cannot map `{name}`: {error}", error.help or help
            label = f"this is `{t.show(e.type)}`" if line else f"here it is `{t.show(e.type)}`"
            scope.problems.add(error.code, span, message, label=label, help=help, notes=notes)
            return None

    def _find_twin(self, variable: y.Variable) -> y.Variable | None:
        """The concrete variable of the same name."""
        if variable.owner is None:
            name = self._prefix + variable.name
            declared = self._scope.declared.get(name)
            is_variable = declared is not None and isinstance(declared.node, ast.Variable)
            return variables.shared(self._scope, name) if is_variable else None
        role = self._roles.get(variable.owner, variable.owner)
        name = variable.name.removeprefix(f"{variable.owner.name}.")
        return variables.of_role(self._scope, role, name) if isinstance(role, t.Role) else None

    def _extend_scope(self) -> Scope:
        """The concrete scope, with the abstract enums, records and symbols that it does not declare."""
        scope, abstract = copy.copy(self._scope), self._abstract
        scope.declared, scope.types = dict(scope.declared), dict(scope.types)
        scope.members = dict(scope.members)
        scope.fields = {
            name: replace(of, types={f: retype(u, self._roles) for f, u in of.types.items()})
            for name, of in abstract.fields.items()
        } | scope.fields
        for name in self._list_declared(
            ast.Enum, ast.Record, ast.Symbols, ast.Role, ast.TypeAlias_
        ):
            of, key = retype(abstract.types.get(name), self._roles), name
            if of is None or of == scope.types.get(name):
                continue
            if name not in scope.declared:
                scope.declared[name] = abstract.declared[name]
            elif isinstance(of, t.Enum):  # its members are needed all the same
                key = own(name)
            else:
                continue
            scope.types[key] = of
            for member, enums in abstract.members.items():
                added = [(key, number) for enum, number in enums if enum == name]
                scope.members[member] = [*scope.members.get(member, ()), *added]
        return scope


def _export(constant: x.Lit, span: Span) -> ast.Expr | x.Lit:
    """A concrete constant as the value of an abstract one. Enum members match by name."""
    if isinstance(constant.type, t.Enum):
        member = constant.type.members[constant.value].rpartition(".")[2]
        return ast.Name(ast.Ident(member).at(span)).at(span)
    return replace(constant).at(span)


def _observe(*values: x.Expr) -> x.Expr:
    """A condition that reads the values, and is true if they are defined."""
    return defined(x.Make(t.Tuple(tuple(value.type for value in values)), values))
