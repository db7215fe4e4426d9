"""Reads a spec into scopes: files, imports, roles, components and models (language.md, components.md)."""

from functools import cache
from importlib import resources
from pathlib import Path

from dsmc.base.source import Source
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.parser import parse
from tests.reference import datatypes, scopes
from tests.reference.dispatch import DECLARATIONS, Unsupported, walk
from tests.reference.scopes import Namespace, Scope

PRELUDE = Path(str(resources.files("dsmc.frontend") / "prelude"))


@cache
def parse_text(name, text):
    parsed = parse(Source(name, text))
    if parsed.problems:
        raise Unsupported(f"{name} has a syntax error")
    return parsed.file


def read(path, text=None):
    return parse_text(str(path), path.read_text(encoding="utf-8-sig") if text is None else text)


def find_file(quoted):
    """Return the file that a path in a spec names. A user's file precedes a standard one."""
    own = Path(quoted.span.source.name).parent / quoted.text
    return own if own.exists() else PRELUDE / quoted.text


def is_standard(node):
    return Path(node.span.source.name).is_relative_to(PRELUDE)


class Spec:
    """One instance of a spec: everything that its files, its model and the given constants declare."""

    def __init__(self):
        self.roles, self.messages, self.variables, self.histories = [], [], [], []
        self.actions, self.inits, self.properties, self.finals = [], [], [], []
        self.fault_blocks, self.constraints, self.assumptions, self.uses = [], [], [], []
        self.fault_handlers, self.instances = [], []
        self.named_servers = []
        #: The bodies of the functions in all scopes, by their unqualified names.
        self.function_bodies = {}
        self.detector = "unreliable"
        self.network = self.model_network = None
        #: The expression and scope that override each constant, by its full name.
        self.settings = {}
        #: The types that a `refines` block substitutes, by name.
        self.replaced = {}
        self.included, self.files = set(), []
        self.symbol_types = 0
        self.prelude = Scope(self, prefix="", names=scopes.make_built_in_names(self))
        declare(read(PRELUDE / "clocks.dsm").items, self.prelude)
        self.scope = Scope(self, self.prelude)

    def load(self, path, text=None, model=None, constants=None):
        items = ()
        if model is not None:
            chosen = find_model(read(path, text), model)
            items = chosen.items
            if chosen.spec:
                path, text = find_file(chosen.spec), None
        self.include(path, self.scope, text)
        self.apply_model(items)
        for name, value in (constants or {}).items():
            (constant,) = parse_text("-D", f"const given = {value}").items
            self.settings[name] = (constant.value, self.scope)
        return self

    def include(self, path, scope, text=None):
        if (path.resolve(), scope) not in self.included:
            self.included.add((path.resolve(), scope))
            self.files.append(read(path, text))
            if path.is_relative_to(PRELUDE):  # the library does not see its user's names
                scope.parent = Scope(self, scope.parent)
                scope = scope.parent
            declare(self.files[-1].items, scope)

    def apply_model(self, items):
        if any(isinstance(item, ast.Faults) for item in items):
            self.fault_blocks = []
        for item in items:
            if isinstance(item, ast.Const):
                self.settings[item.name.text] = (item.value, self.scope)
            elif isinstance(item, ast.Network):
                self.model_network = self.scope.locate(item)
            else:
                declare([item], self.scope)

    def find_network(self):
        """Return the `network` declaration that applies, or None."""
        return self.model_network or self.network

    def connect(self):
        """Create the instances of components, and give each role its members."""
        outside = list(self.uses)
        inside = [
            role.scope.parent.locate(member)
            for role in self.roles
            for member in role.node.members
            if isinstance(member, ast.Use)
        ]
        for use in sorted(outside + inside, key=lambda use: bool(use.node.leader)):
            instantiate(use.node, use.scope)
        users = find_users([use.scope.find(use.node.name.text) for use in outside], self.roles)
        for role in self.roles:
            for instance in users[role]:
                attach(instance, role)
            declare(role.node.members, role.scope)
            connect_callbacks(role)
        self.nodes = [node for role in self.roles for node in role.values]
        for position, node in enumerate(self.nodes):
            node.position = position
        if not all(one.scope.compute(one.node.condition) for one in self.assumptions):
            raise Unsupported("an `assume` is false")
        return self


def find_model(file, name):
    for item in file.items:
        if isinstance(item, ast.Model) and item.name.text == name:
            return item
    raise Unsupported(f"there is no model {name}")


def declare(items, scope):
    for item in items:
        DECLARATIONS[type(item)](item, scope)


@DECLARATIONS(ast.SpecName, ast.Model, ast.Expect, ast.Setting, ast.Hide, ast.Assumption)
@DECLARATIONS(ast.Joint)
def ignore(node, scope):
    """These do not affect the behaviour of the spec itself."""


@DECLARATIONS(ast.ImportFile)
def declare_import(node, scope):
    scope.spec.include(find_file(node.path), scope)


def give_constants(constants, outer, inner):
    for constant in constants:
        outer.spec.settings.setdefault(inner.prefix + constant.name.text, (constant.value, outer))


@DECLARATIONS(ast.Const)
def declare_constant(node, scope):
    scope.names[node.name.text] = scopes.Constant(node, scope)


@DECLARATIONS(ast.Enum)
def declare_enum(node, scope):
    forms = []
    for rank, member in enumerate(node.members):
        name, fields = member.name.text, scopes.Fields(member.fields, scope)
        forms.append(datatypes.Form(scope.prefix + name, name, rank, fields))
        scope.names.setdefault(name, forms[-1])
    scope.names[node.name.text] = made = datatypes.Enum(forms)
    for form in forms:
        form.members = made.forms


@DECLARATIONS(ast.Symbols)
def declare_symbols(node, scope):
    spec, name = scope.spec, scope.prefix + node.name.text
    spec.symbol_types += 1
    own = datatypes.Group(name, -spec.symbol_types, lambda: scope.compute(node.count))
    scope.names[node.name.text] = spec.replaced.get(name, own)


@DECLARATIONS(ast.Record, ast.TypeAlias_)
def declare_alias(node, scope):
    own = scopes.Alias(node, scope)
    scope.names[node.name.text] = scope.spec.replaced.get(scope.prefix + node.name.text, own)


@DECLARATIONS(ast.Message)
def declare_message(node, scope):
    scope.spec.messages.append(scopes.Message(node, scope, len(scope.spec.messages)))
    scope.names[node.name.text] = scope.spec.messages[-1]


@DECLARATIONS(ast.EventDeclaration)
def declare_event(node, scope):
    scope.names[f"event {node.name.text}"] = scopes.Fields(node.fields, scope)


@DECLARATIONS(ast.Function)
def declare_function(node, scope):
    scope.spec.function_bodies.setdefault(node.name.text, []).append(node.body)
    scope.names.setdefault(node.name.text, scopes.Functions()).append(scope.locate(node))


@DECLARATIONS(ast.Procedure, ast.Callback)
def declare_procedure(node, scope):
    scope.names[node.name.text] = scopes.Procedure(node, scope)


@DECLARATIONS(ast.Variable, ast.Timer, ast.Clock)
def declare_variable(node, scope):
    variable = scope.names[node.name.text] = scopes.Variable(node, scope, scope.role)
    (scope.role or scope.spec).variables.append(variable)


@DECLARATIONS(ast.Object, ast.Component)
def declare_template(node, scope):
    scope.names[node.name.text] = scope.locate(node)


@DECLARATIONS(ast.History)
def declare_history(node, scope):
    scope.spec.histories.append(scope.locate(node))
    scope.names[node.name.text] = scope.locate(node)


@DECLARATIONS(ast.Role)
def declare_role(node, scope):
    scope.spec.roles.append(scopes.Role(node, scope, len(scope.spec.roles)))
    scope.names[node.name.text] = scope.spec.roles[-1]


@DECLARATIONS(ast.Action, ast.Timeout, ast.Deadline, ast.Handler, ast.QuorumHandler)
@DECLARATIONS(ast.Hook, ast.StartCode, ast.Process)
def declare_routine(node, scope):
    if scope.role:
        scope.role.routines.append(scopes.Routine(node, scope))
    elif isinstance(node, ast.Action):  # a process outside a role never runs (warning D817)
        scope.spec.actions.append(scopes.Routine(node, scope))


@DECLARATIONS(ast.Network)
def declare_network(node, scope):
    scope.spec.network = scope.locate(node)


@DECLARATIONS(ast.Detector)
def declare_detector(node, scope):
    scope.spec.detector = node.kind


def collect_in(name):
    return lambda node, scope: getattr(scope.spec, name).append(scope.locate(node))


DECLARATIONS(ast.Servers)(collect_in("named_servers"))
DECLARATIONS(ast.Assume)(collect_in("assumptions"))
DECLARATIONS(ast.Init)(collect_in("inits"))
DECLARATIONS(ast.Faults)(collect_in("fault_blocks"))
DECLARATIONS(ast.Explore)(collect_in("constraints"))
DECLARATIONS(ast.Final)(collect_in("finals"))
DECLARATIONS(
    *(ast.Formula, ast.Law, ast.LeadsTo, ast.Witness, ast.WitnessAction, ast.NoDeadlock),
    *(ast.Scenario, ast.Guarantee, ast.NoAnomaly, ast.Refines),
)(collect_in("properties"))


# ---------------------------------------------------------------- components

#: The members of a component that exist once for each instance, not once for each role.
_COMMON = ast.Definition | ast.History | ast.Guarantee | ast.NoAnomaly | ast.Shared


@DECLARATIONS(ast.Shared)
def declare_shared(node, scope):
    declare([node.member], scope)


DECLARATIONS(ast.FaultHandler)(collect_in("fault_handlers"))


@DECLARATIONS(ast.Use)
def declare_use(node, scope):
    if scope.role:
        attach(scope.find(node.name.text), scope.role)
    else:
        scope.spec.uses.append(scope.locate(node))


@DECLARATIONS(ast.Side)
def declare_side(node, scope):
    passed = scope.find(node.role.text)
    if passed is scope.role or passed is scope.spec.prelude.names["Node"]:
        declare(node.members, scope)


def instantiate(use, outer):
    """Declare the common members of an instance, unless another role has done so."""
    if use.name.text in outer.names:
        return
    component = outer.find(use.component.text)
    arguments = [outer.make_argument(argument) for argument in use.arguments]
    scope = component.scope.bind_parameters(component.node.type_parameters, arguments)
    scope.prefix = f"{outer.prefix}{use.name.text}."
    scope.instance = outer.names[use.name.text] = Namespace(scope, component.node)
    scope.instance.place = use.name.span
    outer.spec.instances.append(scope.instance)
    scope.names["Thread"] = datatypes.Listed(tuple, lambda: list_threads(scope.instance))
    give_constants(use.constants, outer, scope)
    members = component.node.members
    if use.leader:
        first = outer.find(use.leader.text).group[0]
        scope.instance.group = first.group
        joint = [name.text for m in members if isinstance(m, ast.Joint) for name in m.names]
        scope.names |= {name: first.scope.names[name] for name in joint}
        members = tuple(m for m in members if get_name(getattr(m, "member", m)) not in joint)
    scope.instance.group.append(scope.instance)
    declare([m for m in members if isinstance(m, _COMMON | ast.Procedure | ast.Function)], scope)
    for nested in walk(members):
        if isinstance(nested, ast.Use):
            instantiate(nested, scope)


def get_name(member):
    return getattr(getattr(member, "name", None), "text", None)


def list_threads(instance):
    roles = instance.scope.spec.roles
    count = max(1, *(len(role.threads) for role in roles))
    return [(node, k) for role in roles for node in role.values for k in range(count)]


def attach(instance, role):
    """Give a role its own copy of the members of an instance."""
    if role not in instance.scopes:
        scope = instance.scopes[role] = Scope(instance.scope.spec, instance.scope)
        scope.role = role
        declare([m for m in instance.component.members if not isinstance(m, _COMMON)], scope)


def is_used_by(instance, role, others):
    """Is the role passed to an instance that is declared outside the roles, or does it name it?

    It may do so in a procedure or component, or in one of the `others` that it has.
    """
    if any(entity is role for entity in instance.scope.names.values()):
        return True
    codes = [role.scope.parent.locate(role.node), *(o.scope.locate(o.component) for o in others)]
    for code in codes:
        for part in walk(code.node):
            name = part.message if isinstance(part, ast.Pattern) else scopes.spell(part)
            name = part.component.text if isinstance(part, ast.Use) else name
            if not name:
                continue
            if code.scope.find(name.partition(".")[0]) in instance.group:
                return True
            found = code.scope.find(name)
            found = found.body if isinstance(found, scopes.Procedure) else found
            if isinstance(found, scopes.Code) and found not in codes:
                codes.append(found)
    return False


def find_users(instances, roles):
    """Map each role to the instances outside the roles that it gets. An unused one goes to all."""
    found = {role: [] for role in roles}
    for _ in instances:
        for role in roles:
            found[role] = [one for one in instances if is_used_by(one, role, found[role])]
    unused = [one for one in instances if not any(one in own for own in found.values())]
    return {role: [one for one in instances if one in found[role] + unused] for role in roles}


def as_pattern(argument):
    """Return a name or a tuple in the handler of a callback as the pattern of a `let`."""
    if isinstance(argument, ast.Name):
        return argument.ident
    return ast.TuplePattern(tuple(map(as_pattern, argument.items)))


def connect_callbacks(role):
    """Make each `on c.f(x) { … }` the body of the callback that it names."""
    for routine in role.list_routines(ast.Handler):
        handler = routine.node
        callback = routine.scope.find(handler.pattern.message, role)
        if isinstance(callback, scopes.Procedure):
            if handler.when or handler.sender:
                raise Unsupported("a callback with a guard or a sender")
            role.routines.remove(routine)
            given = callback.fields.name_arguments(handler.pattern.arguments)
            tuples = {f"({n})": a for n, a in given.items() if isinstance(a, ast.TupleValue)}
            callback.names = [
                f"({name})" if f"({name})" in tuples else scopes.spell(given.get(name)) or "_"
                for name in callback.names
            ]
            lets = [ast.Let(as_pattern(a).items, ast.Name(ast.Ident(n))) for n, a in tuples.items()]
            body = ast.Block((*lets, *handler.body.items)) if lets else handler.body
            callback.body, callback.is_handled = routine.scope.locate(body), True
            callback.threads = handler.threads and routine.scope.locate(handler.threads)
            callback.punctuality = handler.punctuality
