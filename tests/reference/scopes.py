"""Scopes, and what a name can stand for. A file, a role and a component instance are each a scope."""

from dataclasses import dataclass, field
from functools import cached_property
from math import inf
from typing import Any

from dsmc.frontend.syntax import ast
from tests.reference import datatypes, expressions, patterns
from tests.reference.dispatch import TYPES, Unsupported, walk
from tests.reference.values import Mutex, RwLock


class Scope:
    """Names and their meanings. `prefix` qualifies the names that are declared here."""

    def __init__(self, spec, parent=None, prefix=None, names=None):
        self.spec, self.parent = spec, parent
        self.prefix = parent.prefix if prefix is None else prefix
        self.names = {} if names is None else names
        self.role = parent.role if parent else None
        self.instance = parent.instance if parent else None
        self.codes = {}

    def list_chain(self):
        scope = self
        while scope:
            yield scope
            scope = scope.parent

    def find(self, name, role=None):
        """Return what a possibly dotted name means in code of the role, or None."""
        first, *rest = name.split(".")
        found = next((s.names[first] for s in self.list_chain() if first in s.names), None)
        for part in rest:
            found = find_member(found, part, role)
        return found

    def resolve(self, node, role=None):
        """Return the declaration that an expression or type names, or None if it is no name."""
        if role and isinstance(node, ast.Member) and isinstance(node.of, ast.OwnNode):
            member = (self if self.instance else role.scope).find(node.name.text, role)
            return member if isinstance(member, Procedure) else None
        name = spell(node)
        return self.find(name, role) if name else None

    def qualify(self, name):
        """Return the full names that a label or action name may stand for here."""
        scopes = (scope for scope in self.list_chain() if scope is not self.spec.prelude)
        return {scope.prefix + name for scope in scopes}

    def locate(self, node):
        if id(node) not in self.codes:
            self.codes[id(node)] = Code(node, self)
        return self.codes[id(node)]

    def compute(self, node):
        """Evaluate an expression that does not read the state."""
        return expressions.evaluate(node, expressions.Context(self))

    def make_type(self, node):
        return TYPES[type(node)](node, self)

    def make_argument(self, node):
        """Evaluate an argument of a generic type, which is a type or a number."""
        found = self.resolve(node)
        if isinstance(found, Constant):
            return found.value
        if found is not None or isinstance(node, ast.GenericType | ast.RangeType | ast.TupleType):
            return self.make_type(node)
        return self.compute(node)

    def bind_parameters(self, parameters, arguments):
        names = {
            parameter.text: Given(value) if isinstance(value, int) else value
            for parameter, value in zip(parameters, arguments, strict=True)
        }
        return Scope(self.spec, self, names=names)


def spell(node):
    """Return the dotted name that a node consists of, or None."""
    if isinstance(node, ast.Name):
        return node.ident.text
    if isinstance(node, ast.TypeName):
        return node.name.text
    if isinstance(node, ast.Member) and (start := spell(node.of)):
        return f"{start}.{node.name.text}"
    return None


def find_member(entity, name, role):
    if isinstance(entity, Namespace):
        scope = entity.scopes.get(role, entity.scope)
        return scope.names.get(name, entity.scope.names.get(name))
    if isinstance(entity, Alias) and not entity.node.parameters:
        entity = entity.type
    return entity.forms.get(name) if isinstance(entity, datatypes.Enum) else None


class Code:
    """A piece of syntax in its scope. Two pieces with the same text are still different."""

    def __init__(self, node, scope):
        self.node, self.scope = node, scope
        #: For a statement, its procedure calls in each role; for a function, its parameters.
        self.calls, self.fields = {}, None

    @cached_property
    def names(self):
        return list_names(self.node)

    @cached_property
    def handler_names(self):
        """For a `try` statement: the names that occur in its arms."""
        return list_names((self.node.catches, self.node.handler))

    def find_handler(self, error):
        """For a `try` statement: return the block that catches an error, or None."""
        arms = (arm for arm in self.node.catches if error in map(self.scope.resolve, arm.errors))
        return next((arm.body for arm in arms), self.node.handler)

    @cached_property
    def later_names(self):
        """For a block: the names that occur from each statement on."""
        return [list_names(self.node.items[i:]) for i in range(len(self.node.items) + 1)]


def list_names(node):
    """Return the names that a piece of syntax may read."""
    names = set()
    for part in walk(node):
        if isinstance(part, ast.Name):
            names.add(part.ident.text)
        elif isinstance(part, ast.Sender) and part.name:
            names.add(part.name.text)
    return names


def list_free_names(node):
    """Return the names that a piece of syntax reads and does not bind itself."""
    bound = []
    for part in walk(node):
        match part:
            case ast.Binder(names) | ast.Let(names) | ast.Arm(names) | ast.StatementArm(names):
                bound += patterns.list_names(names)
            case ast.LocalValue(name) | ast.LocalVariable(name):
                bound.append(name.text)
            case ast.ForStatement(name) | ast.Pick(name):
                bound.append(name.text)
    return list_names(node) - set(bound)


@dataclass(eq=False)
class Namespace:
    """A component instance. `scopes` has an instance's members for each role."""

    scope: Scope
    component: Any
    scopes: dict = field(default_factory=dict)
    #: The instances that `with` joins, itself included. The first has the joint members.
    group: list = field(default_factory=list)


def list_each(call, scope, role):
    """Return what `f` means in each joined instance if the node is a call `each.f(…)`, or else nothing."""
    first, _, name = (spell(getattr(call, "function", None)) or "").partition(".")
    if first != "each" or not scope.instance or scope.find("each"):
        return []
    return [find_member(instance, name, role) for instance in scope.instance.group]


class Constant:
    def __init__(self, node, scope):
        self.node, self.scope = node, scope
        self.name = scope.prefix + node.name.text

    @property
    def is_set(self):
        """A count of threads in a standard component is not set by the value `none`."""
        node, _ = self.scope.spec.settings.get(self.name, (None, None))
        is_unset = self.node.name.text == "WORKERS" and isinstance(node, ast.Nothing)
        return node is not None and not is_unset

    @cached_property
    def value(self):
        node, scope = (
            self.scope.spec.settings[self.name] if self.is_set else (self.node.value, self.scope)
        )
        if node is None:
            raise Unsupported(f"the constant {self.name} has no value")
        value = scope.compute(node)
        return self.scope.make_type(self.node.type).fit(value) if self.node.type else value


class Given(Constant):
    """An integer parameter of a type or component."""

    is_set = True

    def __init__(self, value):
        self.value = value


class Alias:
    """A record or a type alias, possibly with parameters."""

    def __init__(self, node, scope):
        self.node, self.scope = node, scope

    def instantiate(self, arguments):
        scope = self.scope.bind_parameters(self.node.parameters, arguments)
        if isinstance(self.node, ast.Record):
            return datatypes.RecordType(Fields(self.node.fields, scope))
        return scope.make_type(self.node.type)

    @cached_property
    def type(self):
        return self.instantiate([datatypes.Inferred() for _ in self.node.parameters])


class Fields:
    """The fields of a record, variant or message, or the parameters of a function or procedure."""

    def __init__(self, parameters, scope):
        self.parameters, self.scope = parameters, scope
        self.names = tuple(parameter.name.text for parameter in parameters)

    @cached_property
    def types(self):
        return [self.scope.make_type(parameter.type) for parameter in self.parameters]

    def name_arguments(self, arguments, skipped=0):
        """Map the name of each given field to its expression."""
        named = {}
        for position, argument in enumerate(arguments, skipped):
            if isinstance(argument, ast.NamedArgument):
                named[argument.name.text] = argument.value
            else:
                named[self.names[position]] = argument
        return named

    def evaluate(self, arguments, context, first=()):
        """Return the values of all fields. `first` has those that are already evaluated."""
        values = dict(zip(self.names, first, strict=False))
        for name, node in self.name_arguments(arguments, len(first)).items():
            values[name] = expressions.evaluate(node, context)
        for name, parameter in zip(self.names, self.parameters, strict=True):
            if name not in values:
                values[name] = expressions.evaluate(parameter.default, context.enter(self.scope))
        return [type.fit(values[name]) for name, type in zip(self.names, self.types, strict=True)]

    def make_defaults(self, context):
        for parameter, type in zip(self.parameters, self.types, strict=True):
            if parameter.default is None:
                yield type.make_default(context)
            else:
                yield type.fit(expressions.evaluate(parameter.default, context.enter(self.scope)))


class Message(datatypes.Form):
    is_message = True

    def __init__(self, node, scope, rank):
        name = scope.prefix + node.name.text
        super().__init__(name, name, rank, Fields(node.fields, scope))
        self.node, self.scope = node, scope
        self.options = {option.text for option in node.options}

    @cached_property
    def network(self):
        declared = self.scope.spec.find_network()
        own = self.options & {"unordered", "fifo", "synchronous"}
        return min(own) if own else declared.node.kind.text if declared else "unordered"

    @cached_property
    def bound(self):
        """The number of ticks after which a message is due, or None."""
        if own := self.node.delay and self.scope.compute(self.node.delay.limit):
            return own
        declared = self.scope.spec.find_network()
        if declared and declared.node.delay and self.network != "synchronous":
            return declared.scope.compute(declared.node.delay.limit)
        return None


class Variable:
    """A variable, timer or clock. `slots` gives its place in the state for each node, or for None."""

    def __init__(self, node, scope, role):
        self.node, self.scope, self.role = node, scope, role
        self.is_clock = isinstance(node, ast.Clock)
        self.storage = "stable" if self.is_clock else node.storage
        self.name = scope.prefix + node.name.text
        self.slots, self.durable_slots = {}, {}
        self.may_tear = False

    @cached_property
    def type(self):
        type = self.scope.make_type(self.node.type)
        is_empty = getattr(self.node, "start", None) == ast.StartsAs(ast.SetValue(()))
        if isinstance(type, datatypes.MapType) and is_empty:
            return datatypes.PartialMapType(type.key, type.value)
        return type

    def find_slot(self, node):
        return self.slots[node if self.role else None]


class Functions(list):
    """The overloads of a function name in one scope, as `Code`."""


class Procedure:
    """A procedure or callback. The user's `on c.f(x)` replaces a callback's `body` and `names`."""

    def __init__(self, node, scope):
        self.node, self.scope = node, scope
        self.fields = Fields(node.parameters, scope)
        self.names = self.fields.names
        self.body = node.body and scope.locate(node.body)
        is_callback = isinstance(node, ast.Callback)
        self.is_atomic = not is_callback and node.is_atomic
        #: Whether code that calls it needs a thread.
        self.takes_steps = has_hide_line(scope) and not is_callback and not self.is_atomic
        #: The `n` of `on[n] c.f(x)`, as `Code`.
        self.threads, self.punctuality = None, ()
        self.is_handled = False

    @cached_property
    def result(self):
        return self.scope.make_type(self.node.result) if self.node.result else datatypes.ANY


def list_reached(code, role):
    """Return the bodies that some code may run, itself included, and the procedures that it may call."""
    bodies, procedures = [code], []
    for body in bodies:
        for part in walk(body.node):
            callee = isinstance(part, ast.Call) and body.scope.resolve(part.function, role)
            if isinstance(callee, Procedure) and callee not in procedures:
                procedures.append(callee)
                bodies += [callee.body] if callee.body else []
    return bodies, procedures


def has_hide_line(scope):
    """Is this the scope of a component whose operations take steps of their own?"""
    members = scope.instance.component.members if scope.instance else ()
    return any(isinstance(member, ast.Hide) for member in members)


class Role(datatypes.Group):
    def __init__(self, node, scope, rank):
        name = scope.prefix + node.name.text

        def count_nodes():
            size, where = scope.spec.settings.get(name, (node.count, scope))
            return where.compute(size) if size else 1

        super().__init__(name, rank, count_nodes)
        self.node = node
        self.scope = Scope(scope.spec, scope)
        self.scope.role = self
        self.variables, self.routines = [], []
        #: For each thread number: its routine, and its number among the threads of that routine.
        self.threads = []

    def list_routines(self, *kinds):
        return [routine for routine in self.routines if isinstance(routine.node, kinds)]

    def list_hooks(self, event):
        return [hook for hook in self.list_routines(ast.Hook) if hook.node.event == event]


class Routine:
    """An action, timeout, handler, hook or process. `threads` is empty if it runs as one step."""

    def __init__(self, node, scope):
        self.node, self.scope = node, scope
        name = getattr(node, "name", None)
        self.name = scope.prefix + name.text if name else None
        self.body = scope.locate(node.body)
        self.threads = []
        #: All syntax that it may run, including that of procedures.
        self.parts = []
        #: The answer of `name_server_step` for each role, which every state asks for.
        self.server_steps = {}


# ---------------------------------------------------------------- type expressions

_BUILT_IN = {
    "bool": datatypes.Boolean(),
    "mutex": datatypes.LockType(Mutex([None])),
    "rwlock": datatypes.LockType(RwLock([None, frozenset()])),
}
_GENERIC = {
    "option": datatypes.Option,
    "set": datatypes.SetType,
    "seq": datatypes.SeqType,
    "bag": datatypes.BagType,
    "map": datatypes.MapType,
    "partial_map": datatypes.PartialMapType,
}


def make_built_in_names(spec):
    return {
        **_BUILT_IN,
        "Node": datatypes.Listed(datatypes.Individual, lambda: spec.nodes),
        "message": datatypes.Listed(
            datatypes.Variant, lambda: (value for form in spec.messages for value in form.values)
        ),
    }


@TYPES(ast.TypeName, ast.Member, ast.Name)
def make_named_type(node, scope):
    found = scope.resolve(node)
    found = found.type if isinstance(found, Alias) else found
    if not isinstance(found, datatypes.Type):
        raise Unsupported(f"{spell(node)} is not a type")
    return found


@TYPES(ast.GenericType)
def make_generic_type(node, scope):
    arguments = [scope.make_argument(argument) for argument in node.arguments]
    if isinstance(found := scope.find(node.name), Alias):
        return found.instantiate(arguments)
    if node.name in ("seq", "bag") and isinstance(arguments[-1], datatypes.Inferred):
        arguments = arguments[:1]
    return _GENERIC[node.name](*arguments)


@TYPES(ast.RangeType)
def make_range_type(node, scope):
    def compute_bound(bound, unknown):
        is_inferred = any(isinstance(scope.find(n), datatypes.Inferred) for n in list_names(bound))
        return unknown if is_inferred else scope.compute(bound)

    return datatypes.Range(compute_bound(node.low, -inf), compute_bound(node.high, inf))


@TYPES(ast.TupleType)
def make_tuple_type(node, scope):
    return datatypes.Product([scope.make_type(item) for item in node.items])
