"""A `refines` declaration: instantiates the abstract spec, and checks the mapping to its variables."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from pathlib import PurePath
from typing import TypeAlias

from dsmc.base.diagnostics import Diagnostic, Note, Problems
from dsmc.base.frozen import Node, replace
from dsmc.base.source import Span
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.parser import Parsed
from dsmc.frontend.typecheck import expressions, program
from dsmc.frontend.typecheck.conversion import poisoned
from dsmc.frontend.typecheck.declarations.abstract_names import AbstractNames
from dsmc.frontend.typecheck.declarations.properties import PROPERTY
from dsmc.frontend.typecheck.declarations.protocol import Items
from dsmc.frontend.typecheck.expansion import Expanded, expand
from dsmc.frontend.typecheck.expansion.threads import ThreadCount
from dsmc.frontend.typecheck.expressions import (
    abstract_constants,
    abstract_values,
    constants,
    defaults,
    names,
    types,
    variables,
)
from dsmc.frontend.typecheck.instance import Instance
from dsmc.frontend.typecheck.scope import CONSTANT, Corrected, Scope, Visible
from dsmc.ir import expr as x
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.build import conj, defined
from dsmc.ir.names import own
from dsmc.ir.protocol import Abstraction, Program
from dsmc.ir.retype import retype
from dsmc.ir.show import show

_ALWAYS_HIDDEN = (y.Storage.INTERNAL, y.Storage.CONTROL, y.Storage.LOCAL)
#: The value of a thread count that is not set.
_UNSET = ast.Nothing()

#: The values of abstract constants, by name.
_Values: TypeAlias = "dict[str, ast.Expr | x.Lit]"


def check_refinements(
    scope: Scope, declared: Iterable[tuple[ast.Refines, Parsed]]
) -> Iterator[tuple[y.Transition, Abstraction]]:
    """Yield the placeholder of each property (see `Abstraction`) that has no error."""
    specs: dict[str, _AbstractSpec] = {}
    for node, parsed in declared:
        assert isinstance(parsed, Expanded)
        home = next(file for file in parsed.files if file.source is node.span.source)
        files = dict(home.refined).get(node.path.text)
        if files is None or any(isinstance(item, ast.Broken) for item in node.items):
            continue  # already reported

        key = files[-1].source.name
        if key not in specs:
            specs[key] = _AbstractSpec(files)
        with scope.unit():
            checked = _Refines(scope, node, specs[key]).check(parsed.doc(node))
        if checked:
            yield checked


class _AbstractSpec:
    """The files of a spec, their expansions, and its valid instances by their constants and types."""

    def __init__(self, files: tuple[Parsed, ...]) -> None:
        self._files = files
        self._expansions: dict[Instance, tuple[tuple[Parsed, ...], tuple[Diagnostic, ...]]] = {}
        self.instances: dict[object, tuple[Scope, Program]] = {}

    def declare(self, values: _Values) -> tuple[Scope, Items]:
        """Return a new scope with the declarations of the spec, in which some constants have `values`.

        The expansion depends on them: a standard component runs threads only if their count is set, and
        has a delay bound only if that is not 0.
        """
        stand_ins = ((ast.Ident(name), _choose_stand_in(value)) for name, value in values.items())
        instance = Instance(tuple(stand_ins))
        if instance not in self._expansions:
            files, _, errors = expand(self._files, instance)
            self._expansions[instance] = files, errors

        files, errors = self._expansions[instance]
        scope, items = program.scope_of(files, Instance(), Problems())
        scope.problems.extend(errors)
        scope.overrides |= {name: value for name, value in values.items() if value != _UNSET}
        return scope, items


def _choose_stand_in(value: ast.Expr | x.Lit) -> ast.Expr:
    """Return a value that gives the same expansion, so that blocks with other numbers can share it."""
    if value == _UNSET:
        return _UNSET
    is_zero = isinstance(value, x.Lit) and value.value == 0
    return ast.Number(0 if is_zero else 1)


class _Refines:
    """Checks one `refines` block. `_scope` is that of the concrete spec, and `_abstract` the other one."""

    def __init__(self, scope: Scope, node: ast.Refines, spec: _AbstractSpec) -> None:
        self._scope = scope
        self._node = node
        self._spec = spec
        self._earlier_errors = len(scope.problems)
        self._abstract, self._items = spec.declare({})
        #: The concrete type for each role of the abstract spec that has one.
        self._roles: dict[t.Role, t.Type] = {}
        #: The concrete types that replace abstract symbols and aliases, each with the place that says so.
        self._replacements: list[tuple[t.Type, Span]] = []
        #: The abstract constants that have no line in the block, and take the value of a concrete namesake.
        self._namesakes: list[str] = []

    @property
    def _has_failed(self) -> bool:
        return len(self._scope.problems) > self._earlier_errors

    def check(self, doc: str) -> tuple[y.Transition, Abstraction] | None:
        """Return the placeholder of the property and its abstraction, or None after an error."""
        abstract = None if self._abstract.problems else self._instantiate()
        self._scope.problems.extend(self._abstract.problems.sorted())
        if abstract is None or self._has_failed:
            return None
        mapped = self._map_variables(abstract)
        if self._has_failed or None in mapped.values():
            return None
        if not mapped:
            message = f"no variable of `{self._node.path.text}` is mapped, so any spec refines it"
            help = "name a spec that declares variables, and map at least one of them"
            self._scope.problems.add("D610", self._node.path.span, message, help=help)
            return None

        mappings = [mapping for mapping in mapped.values() if mapping]
        values = [mapping.value for mapping in mappings]
        all_exist = conj(*(mapping.exists for mapping in mappings))
        keeps_entries = conj(*(mapping.keeps_entries for mapping in mappings))
        name = self._node.name
        observed = _observe(all_exist, keeps_entries, *values)
        placeholder = y.Transition(name.text, observed, doc).at(name.span)
        return placeholder, self._build_abstraction(abstract, tuple(mapped))

    def _build_abstraction(self, abstract: Program, mapped: tuple[str, ...]) -> Abstraction:
        """Replace the properties of the abstract program by one that reads its `mapped` variables."""
        state = [
            x.Global(variable.name, variable.type)
            for variable in abstract.variables
            if variable.name in mapped
        ]
        abstract = replace(abstract, properties=(y.Transition("", _observe(*state)),), promises=())
        if not any(isinstance(item, ast.SpecName) for item, _ in self._items):
            abstract = replace(abstract, name=PurePath(self._node.path.text).stem)
        return Abstraction(self._node.name.text, abstract, mapped, tuple(self._roles.items()))

    def _index_lines(
        self, entries: Iterable[tuple[str, Node]], what: str, known: list[str]
    ) -> dict[str, Node]:
        """Index some lines of the block by the abstract name that each of them sets."""
        lines: dict[str, Node] = {}
        for name, line in entries:
            if name not in known:
                what_of = f"{what} of `{self._node.path.text}`:"
                self._scope.unknown(name, line.span, what_of, known, few=True)
            elif name in lines:
                notes = (Note(lines[name].span, "first mentioned here"),)
                message = f"`{name}` is mentioned twice"
                help = "remove one of them"
                self._scope.problems.add("D613", line.span, message, help=help, notes=notes)
            else:
                lines[name] = line
        return lines

    def _list_declared(self, *kinds: type[Node]) -> list[str]:
        declarations = self._abstract.declared.items()
        return [name for name, declared in declarations if isinstance(declared.node, kinds)]

    # ------------------------------------------------------------ constants and types

    def _instantiate(self) -> Program | None:
        """Check the abstract spec with the concrete constants and types, ignoring its own `refines`."""
        values = self._choose_constants()
        if not self._has_failed:
            self._abstract, self._items = self._spec.declare(values)
            self._bind_types()
        if self._has_failed:
            return None

        # Blocks with the same constants and types share one checked program.
        key = tuple(self._abstract.overrides.items()), tuple(self._abstract.types.items())
        if key not in self._spec.instances or self._abstract.problems:
            items: Items = [
                (item, file) for item, file in self._items if not isinstance(item, ast.Refines)
            ]
            checked = program.check_items(self._abstract, items, Instance())
            if self._abstract.problems:
                return None
            self._spec.instances[key] = self._abstract, checked
        self._abstract, checked = self._spec.instances[key]
        self._scope.corrected |= self._abstract.corrected
        self._check_namesakes()
        return checked

    def _check_namesakes(self) -> None:
        """Report each concrete constant that would replace another value of the abstract spec in silence."""
        for name in self._namesakes:
            declared = self._abstract.declared[name].node
            assert isinstance(declared, ast.Const)
            if declared.value is None:
                continue
            if abstract_constants.has_declared_value(self._abstract, name):
                continue

            concrete = self._scope.constants[name]
            message = (
                f"`{name}` is {show(concrete.type, concrete.value)} here,"
                f" but `{self._node.path.text}` gives it another value"
            )
            help = (
                f"add `const {name} = {name}` to this block to use the concrete value,"
                " or a `const` line with the abstract value to keep that"
            )
            notes = (Note(declared.value.span, "the abstract value"),)
            self._scope.problems.add("D421", self._node.name.span, message, help=help, notes=notes)

    def _choose_constants(self) -> _Values:
        """Return the value of each abstract constant that has a line in the block, or a concrete namesake."""
        scope = self._scope
        known = self._list_declared(ast.Const)
        lines = [(item.name.text, item) for item in self._node.items if isinstance(item, ast.Const)]
        given = self._index_lines(lines, "constant", known)
        values: _Values = {}
        for name in known:
            line = given.get(name)
            declared = self._abstract.declared[name].node
            if isinstance(declared, ThreadCount) and self._leaves_unset(declared, line):
                values[name] = _UNSET
            elif isinstance(line, ast.Const) and line.value is not None:
                values[name] = self._evaluate(line.value)
            elif twin := scope.constants.get(name):
                values[name] = _export(twin, self._node.name.span, self._abstract)
                self._namesakes.append(name)
            elif isinstance(declared, ast.Const) and declared.value is None:
                message = f"the constant `{name}` of `{self._node.path.text}` has no value"
                help = f"add `const {name} = …`"
                scope.problems.add("D612", self._node.name.span, message, help=help)

        if any(isinstance(self._abstract.declared[name].node, ThreadCount) for name in values):
            scope.corrected.add(Corrected.ABSTRACT_COMPONENT)
        return values

    def _leaves_unset(self, count: ThreadCount, line: Node | None) -> bool:
        """Does an abstract thread count have the line `none`, or no line and a value in neither spec?"""
        if isinstance(line, ast.Const) and line.value is not None:
            return line.value == ast.Nothing()
        name = count.name.text
        twin = self._scope.declared.get(name)
        if twin is None or not isinstance(twin.node, ThreadCount):
            return False
        concrete = self._scope.overrides.get(name, twin.node.value)
        return concrete is twin.node.default and count.value is count.default

    def _evaluate(self, written: ast.Expr) -> ast.Expr | x.Lit:
        """Evaluate a `const` line. A member of an abstract enum is left for the abstract spec to resolve."""
        scope = self._scope
        if isinstance(written, ast.Name) and written.ident.text in self._abstract.members:
            name = written.ident
            namesake = scope.constants.get(name.text)
            if namesake is None:
                return written
            if isinstance(namesake.type, t.Enum | t.Message):
                names.report_abstract_namesake(scope, name, scope.declared[name.text].node)
        e = expressions.infer(scope, written, CONSTANT)
        return _export(constants.value_of(scope, e), written.span, self._abstract)

    def _bind_types(self) -> None:
        """Replace each abstract type by that in its line of the block, or by a concrete one of its name."""
        known = self._list_declared(ast.Symbols, ast.Role, ast.TypeAlias_)
        lines = [
            (item.name.text, item) for item in self._node.items if isinstance(item, ast.TypeAlias_)
        ]
        given = self._index_lines(lines, "replaceable type", known)
        for name in known:
            line = given.get(name)
            declared = self._abstract.declared[name].node
            twin = self._scope.types.get(name)
            if isinstance(line, ast.TypeAlias_):
                self._bind_type(declared, name, types.resolve(self._scope, line.type), line)
            elif twin and not isinstance(declared, ast.TypeAlias_):
                self._bind_type(declared, name, twin, None)

    def _bind_type(self, declared: Node, name: str, to: t.Type, line: Node | None) -> None:
        if to != t.UNKNOWN and isinstance(declared, ast.Symbols | ast.Role):
            self._check_replacement(declared, name, to, line)
        if isinstance(declared, ast.Role):
            self._abstract.types[own(name)] = to
        else:
            self._abstract.types[name] = to
            self._abstract.concrete_fields.update(defaults.export_fields(self._scope, to))
            self._replacements.append((to, (line or self._node.name).span))

    def _check_replacement(
        self, declared: ast.Symbols | ast.Role, name: str, to: t.Type, line: Node | None
    ) -> None:
        """Report a concrete type that cannot replace abstract symbols or an abstract role.

        Other code may depend on the constant that gives a size, so the sizes must agree. Only an explicit
        `line` can resize symbols, and only if their count is a literal.
        """
        span = (line or self._node.name).span
        count = declared.count
        size = 1 if count is None else constants.count(self._abstract, count, name, 1)
        is_literal = isinstance(count, ast.Number | None)
        is_resizable = is_literal and isinstance(declared, ast.Symbols)
        is_resized = line and is_resizable and t.size(to)

        if size != t.size(to) and not is_resized:
            noun = "value" if size == 1 else "values"
            message = (
                f"`{name}` has {size} {noun} in `{self._node.path.text}`,"
                f" but `{t.show(to)}` has {t.size(to) or 'infinitely many'} here"
            )
            help = f"add `type {name} = {name}` to resize it" if is_resizable else ""
            if count is not None and not is_literal:
                help = f"its size is `{count.span.text}`: set that with a `const` line"
            self._scope.problems.add("D616", span, message, help=help)
        elif isinstance(declared, ast.Role) and not isinstance(to, t.Role | t.Symbols | t.Enum):
            message = f"the role `{name}` can stand only for a role, symbols or an enum"
            self._scope.problems.add("D616", span, message)

    # ------------------------------------------------------------ variables

    def _map_variables(self, abstract: Program) -> dict[str, abstract_values.Converted | None]:
        """Return the value of each abstract variable that is not hidden, or None if it has an error."""
        bound = {role: self._abstract.types.get(own(role.name), role) for role in abstract.roles}
        self._roles = {role: to for role, to in bound.items() if to != role}

        declared = [
            variable for variable in abstract.variables if variable.storage not in _ALWAYS_HIDDEN
        ]
        known = [variable.name for variable in declared]
        given = self._index_lines(self._list_mentioned_variables(), "variable", known)

        abstract_names = AbstractNames(self._scope, self._abstract, self._roles)
        for to, place in self._replacements:
            abstract_names.check_replacement(to, place)
        lines = (item for item in self._node.items if isinstance(item, ast.Mapped))
        abstract_names.check_mappings(line.value for line in lines)
        visible = abstract_names.build_visible()

        mapped = {}
        for variable in declared:
            line = given.get(variable.name)
            if line is None or isinstance(line, ast.Mapped):  # otherwise `hide` names it
                mapped[variable.name] = self._map_variable(visible, variable, line)
        return mapped

    def _list_mentioned_variables(self) -> Iterator[tuple[str, Node]]:
        """Yield each variable that the block names, with its mapping or with its name in `hide`."""
        for item in self._node.items:
            if isinstance(item, ast.Mapped):
                yield _join_name(item.variable), item
            elif isinstance(item, ast.Hide):
                for name in item.variables:
                    yield _join_name(name), name

    def _map_variable(
        self, visible: Visible, variable: y.Variable, line: ast.Mapped | None
    ) -> abstract_values.Converted | None:
        """Return the value of an abstract variable: that of its line, or of its concrete namesake."""
        scope = self._scope
        name = variable.name
        to = retype(variable.type, self._roles)
        span = line.value.span if line else self._node.name.span
        notes = (Note(variable.span, f"the abstract variable has type `{t.show(to)}`"),)
        help = f"map it with `{name} = …`, or write `hide {name}`"
        if line:
            with scope.checking_mapping(visible):
                e = expressions.infer(scope, line.value, PROPERTY, to)
        elif twin := self._find_twin(variable):
            e = x.Global(twin.name, twin.type)
        else:
            message = f"the variable `{name}` of `{self._node.path.text}` is not mapped"
            scope.problems.add("D612", span, message, help=help, notes=notes)
            return None
        if poisoned(e) or t.UNKNOWN in t.inside(e.type):
            return None

        try:
            return abstract_values.Converter(scope, self._roles).convert(e, to)
        except abstract_values.MismatchError as error:
            if line:
                help = "compute a value of the abstract type, for example with `match` or `if`"
            message = f"cannot map `{name}`: {error}"
            help = error.help or help
            label = f"this is `{t.show(e.type)}`" if line else f"here it is `{t.show(e.type)}`"
            scope.problems.add(error.code, span, message, label=label, help=help, notes=notes)
            return None

    def _find_twin(self, variable: y.Variable) -> y.Variable | None:
        """Return the concrete variable that has the name of an abstract one, if there is any."""
        if variable.owner is None:
            name = variable.name
            declared = self._scope.declared.get(name)
            is_variable = declared is not None and isinstance(declared.node, ast.Variable)
            return variables.shared(self._scope, name) if is_variable else None
        role = self._roles.get(variable.owner, variable.owner)
        name = variable.name.removeprefix(f"{variable.owner.name}.")
        return variables.of_role(self._scope, role, name) if isinstance(role, t.Role) else None


def _join_name(name: ast.Dotted) -> str:
    return ".".join(part.text for part in name.items)


def _export(constant: x.Lit, span: Span, abstract: Scope) -> ast.Expr | x.Lit:
    """Return a concrete constant as the value of an abstract one. Enum members match by name."""
    if isinstance(constant.type, t.Enum):
        member = constant.type.members[constant.value].rpartition(".")[2]
        if member not in abstract.declared:  # or else the name would mean that declaration
            return ast.Name(ast.Ident(member).at(span)).at(span)
    return replace(constant).at(span)


def _observe(*values: x.Expr) -> x.Expr:
    """A condition that reads the values, and is true if they are defined."""
    return defined(x.Make(t.Tuple(tuple(value.type for value in values)), values))
