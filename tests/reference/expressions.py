"""Expressions (language.md, "Expressions"; operators.md)."""

import operator
from itertools import combinations
from typing import Any, NamedTuple

from dsmc.frontend.syntax import ast
from dsmc.ir.ops import OPS, Op, RangeError
from tests.reference import datatypes, patterns, scopes
from tests.reference.dispatch import EXPRESSIONS, Table, Unsupported
from tests.reference.values import (
    Bag,
    Individual,
    Map,
    Record,
    Seq,
    SoleNode,
    Some,
    are_equal,
    as_node,
    as_nodes,
    contains,
    list_elements,
    make_bag,
    make_map,
    rank,
)

#: The value of a variable whose initialiser has not run yet.
UNSET = object()


class ReadsState(Unsupported):
    """An expression reads a variable where there is no state, or before it has a value."""


class Context(NamedTuple):
    """What an expression is evaluated in."""

    scope: Any
    state: Any = None
    node: Any = None
    locals: dict = {}  # noqa: RUF012 - never changed
    thread: int | None = None
    #: The state before the step, in a `transition` property.
    before: Any = None
    #: Whether the node's misconfigured constants apply.
    is_code: bool = False

    def bind(self, values):
        return self._replace(locals=self.locals | values)

    def enter(self, scope, values=None):
        return self._replace(scope=scope, locals=values or {})

    @property
    def role(self):
        return self.node.group if self.node else None

    def get_state(self):
        if self.state is None:
            raise ReadsState("a constant expression reads the state")
        return self.state

    def resolve(self, node):
        """Return the declaration that an expression names, or None."""
        name = scopes.spell(node)
        if name and name.partition(".")[0] in self.locals:
            return None
        return self.scope.resolve(node, self.role)


class Deferred(NamedTuple):
    """A `let` that abbreviates an expression, which is evaluated in the state of each use."""

    node: Any
    context: Context


class View(NamedTuple):
    """`p.c`: the part of an instance that is on one node."""

    node: Any
    instance: Any


#: `f(x)` and `x.f` where `f` is built in. A function gets the unevaluated arguments.
FUNCTIONS, MEMBERS, METHODS = Table(), Table(), Table()
#: `p.f(x)` where `p` is a node.
NODE_METHODS = Table()


def evaluate(node, context):
    return EXPRESSIONS[type(node)](node, context)


def bind_all(binders, context):
    """Yield the context for each choice of values for the binders, in order."""
    if not binders:
        yield context
        return
    binder, elements = binders[0], list_elements(evaluate(binders[0].domain, context))

    def bind_names(names, inner):
        if names:
            for element in elements:
                yield from bind_names(names[1:], inner.bind({names[0].text: element}))
        elif binder.where is None or evaluate(binder.where, inner):
            yield from bind_all(binders[1:], inner)

    yield from bind_names(binder.names, context)


def list_bound(binders, context):
    return tuple(context.locals[name.text] for binder in binders for name in binder.names)


def bind_each(each, context):
    for inner in bind_all(each.binders, context):
        if each.condition is None or evaluate(each.condition, inner):
            yield inner


# ---------------------------------------------------------------- names


@EXPRESSIONS(ast.Compared)
def evaluate_compared(node, context):
    return evaluate(node.value, context)


@EXPRESSIONS(ast.Name)
def evaluate_name(node, context):
    name = node.ident.text
    if name in context.locals:
        value = context.locals[name]
        if isinstance(value, Deferred):
            return evaluate(value.node, value.context._replace(state=context.state))
        return value
    found = context.scope.find(name, context.role)
    if found is None and name == "network":
        return FUNCTIONS["network"]((), context)
    return read(found, context, name)


def read(entity, context, name):
    """Return the value of a declared name."""
    if isinstance(entity, scopes.Variable):
        value = context.get_state().values[entity.find_slot(context.node)]
        if value is UNSET:
            raise ReadsState(f"{name} has no value yet")
        return value
    if isinstance(entity, scopes.Constant):
        if context.is_code and entity in context.scope.spec.misconfigured and context.node:
            return dict(context.get_state().of(context.node).settings).get(entity, entity.value)
        return entity.value
    if isinstance(entity, datatypes.Form):
        return entity.make(entity.fields.evaluate((), context))
    if isinstance(entity, scopes.Alias):
        entity = entity.type
    if isinstance(entity, datatypes.Type):
        is_sole = isinstance(entity, scopes.Role) and len(entity.values) == 1
        return (SoleNode if is_sole else frozenset)(entity.values)
    if isinstance(entity, scopes.Namespace) and context.node:
        return View(context.node, entity)
    raise Unsupported(f"{name} has no value")


def find_on_node(owner, name, context):
    """Return the node of `p` or `p.c`, and the member of that name. Either may be None.

    In a component, `p.x` is the instance's variable if it has one of that name.
    """
    owner = as_node(owner)
    if isinstance(owner, View):
        return owner.node, scopes.find_member(owner.instance, name, owner.node.group)
    if isinstance(owner, Individual) and isinstance(owner.group, scopes.Role):
        own = scopes.find_member(context.scope.instance, name, owner.group)
        if isinstance(own, scopes.Variable) and owner in own.slots:
            return owner, own
        scope = owner.group.scope
        found = scope.names.get(name) or scope.find(name)
        return owner, found if name in scope.names or isinstance(found, scopes.Namespace) else None
    return None, None


@EXPRESSIONS(ast.Member)
def evaluate_member(node, context):
    name = node.name.text
    if (found := context.resolve(node)) is not None:
        return read(found, context, name)
    owner = evaluate(node.of, context)
    if isinstance(owner, Record) and name in owner.names:
        return owner[owner.names.index(name)]
    holder, member = find_on_node(owner, name, context)
    if member is not None and not isinstance(member, scopes.Functions | scopes.Procedure):
        return read(member, context._replace(node=holder), name)
    if holder and name not in MEMBERS:
        raise RangeError(f"{holder} has no variable {name}")
    return MEMBERS[name](owner, context)


MEMBERS.update(
    len=lambda of, context: len(of),
    keys=lambda of, context: frozenset(key for key, _ in of),
    first=lambda of, context: OPS[Op.FIRST].evaluate(of),
    last=lambda of, context: OPS[Op.LAST].evaluate(of),
    distinct=lambda of, context: make_bag(set(of)),
    index=lambda of, context: as_node(of).index,
    up=lambda of, context: context.get_state().of(as_node(of)).status == "up",
    thread=lambda of, context: (of, context.thread or 0),
    finished=lambda of, context: NODE_METHODS["finished"](as_node(of), (), context),
)


@EXPRESSIONS(ast.Numbered)
def evaluate_numbered(node, context):
    owner = evaluate(node.of, context)
    if isinstance(owner, frozenset):
        return select(owner, node.number - 1)
    return owner[node.number]


def select(owner, key):
    if isinstance(owner, Map):
        return owner.look_up(key)
    return OPS[Op.AT].evaluate(list_elements(owner), key)


@EXPRESSIONS(ast.Index)
def evaluate_index(node, context):
    owner = evaluate(node.of, context)
    if isinstance(node.key, ast.Interval) and isinstance(owner, Seq):
        return cut_slice(owner, node.key, context)
    return select(owner, evaluate(node.key, context))


@EXPRESSIONS(ast.OpenSlice)
def evaluate_open_slice(node, context):
    return cut_slice(evaluate(node.of, context), node, context)


def cut_slice(sequence, bounds, context):
    low = evaluate(bounds.low, context) if bounds.low else 0
    high = evaluate(bounds.high, context) if bounds.high else len(sequence) - 1
    return Seq(OPS[Op.SLICE].evaluate(sequence, low, high))


# ---------------------------------------------------------------- literals


def evaluate_items(node, context):
    return [as_node(evaluate(item, context)) for item in node.items]


def evaluate_entry(entry, context):
    return as_node(evaluate(entry.key, context)), evaluate(entry.value, context)


def evaluate_each(node, context):
    return [evaluate(node.value, inner) for inner in bind_each(node.each, context)]


EXPRESSIONS.update(
    {
        ast.Number: lambda node, context: node.value,
        ast.Truth: lambda node, context: node.value,
        ast.Nothing: lambda node, context: None,
        ast.Something: lambda node, context: Some([evaluate(node.value, context)]),
        ast.OwnNode: lambda node, context: context.node,
        ast.OtherNodes: lambda node, context: frozenset(context.role.values) - {context.node},
        ast.TupleValue: lambda node, context: tuple(evaluate(i, context) for i in node.items),
        ast.SetValue: lambda node, context: frozenset(evaluate_items(node, context)),
        ast.SeqValue: lambda node, context: Seq(evaluate_items(node, context)),
        ast.MapValue: lambda node, context: make_map(
            evaluate_entry(e, context) for e in node.items
        ),
        ast.SetComprehension: lambda node, context: frozenset(evaluate_each(node, context)),
        ast.SeqComprehension: lambda node, context: Seq(evaluate_each(node, context)),
        ast.GenericType: lambda node, context: frozenset(context.scope.make_type(node).values),
        ast.Negated: lambda node, context: not evaluate(node.value, context),
        ast.Negative: lambda node, context: -evaluate(node.value, context),
    }
)


@EXPRESSIONS(ast.MapComprehension)
def evaluate_map_comprehension(node, context):
    return make_map(evaluate_entry(node.entry, inner) for inner in bind_each(node.each, context))


@EXPRESSIONS(ast.Interval)
def evaluate_interval(node, context):
    return frozenset(range(evaluate(node.low, context), evaluate(node.high, context) + 1))


@EXPRESSIONS(ast.RecordUpdate)
def evaluate_record_update(node, context):
    record = evaluate(node.of, context)
    fields = dict(zip(record.names, record, strict=True))
    fields |= {update.name.text: evaluate(update.value, context) for update in node.updates}
    return record.type.fit(fields.values())


@EXPRESSIONS(ast.MapUpdate)
def evaluate_map_update(node, context):
    result = evaluate(node.of, context)
    for entry in node.entries:
        result = replace_entry(result, *evaluate_entry(entry, context))
    return result


def replace_entry(owner, key, value):
    if isinstance(owner, Seq):
        return Seq(OPS[Op.REPLACE].evaluate(owner, key, value))
    return Map(owner).put(key, value)


# ---------------------------------------------------------------- operators


def concatenate(a, b):
    if isinstance(a, Bag) or isinstance(b, Bag):
        return make_bag([*a, *b])
    return Seq(a + b) if isinstance(a, Seq) else a + b


def compare_with(relation):
    return lambda a, b: relation(rank(a), rank(b))


def require_natural(count):
    if count < 0:
        raise RangeError("negative exponent or shift count")
    return count


OPERATORS = Table(
    {
        "+": concatenate,
        "-": operator.sub,
        "*": operator.mul,
        "div": OPS[Op.DIV].evaluate,
        "mod": OPS[Op.MOD].evaluate,
        "**": lambda a, n: a ** require_natural(n),
        "<<": lambda a, n: a << require_natural(n),
        ">>": lambda a, n: a >> require_natural(n),
        "==": are_equal,
        "!=": lambda a, b: not are_equal(a, b),
        "<": compare_with(operator.lt),
        "<=": compare_with(operator.le),
        ">": compare_with(operator.gt),
        ">=": compare_with(operator.ge),
        "iff": operator.eq,
        "in": lambda a, b: contains(b, a),
        "not in": lambda a, b: not contains(b, a),
        "subset": operator.le,
        "union": operator.or_,
        "intersect": operator.and_,
        "minus": operator.sub,
    }
)


@EXPRESSIONS(ast.Binary)
def evaluate_binary(node, context):
    if node.op == "and":
        return evaluate(node.left, context) and evaluate(node.right, context)
    if node.op == "or":
        return evaluate(node.left, context) or evaluate(node.right, context)
    if node.op == "implies":
        return not evaluate(node.left, context) or evaluate(node.right, context)
    if node.op in ("in", "not in"):
        if isinstance(node.right, ast.Interval):
            value, bounds = evaluate(node.left, context), node.right
            low, high = evaluate(bounds.low, context), evaluate(bounds.high, context)
            return (low <= value <= high) == (node.op == "in")
        if scopes.spell(getattr(node.right, "function", node.right)) == "network":
            messages = evaluate(node.right, context)
            return any(is_like(m, node.left, context) for m in messages) == (node.op == "in")
    return OPERATORS[node.op](evaluate(node.left, context), evaluate(node.right, context))


def is_like(message, pattern, context):
    """Does a message equal an expression, in which `_` and omitted fields match any value?"""
    is_call = isinstance(pattern, ast.Call)
    form = context.resolve(pattern.function if is_call else pattern)
    if not isinstance(form, scopes.Message):
        return are_equal(message, evaluate(pattern, context))
    arguments = pattern.arguments if is_call else ()
    return message.form is form and fits(form.fields.names, message[1:], arguments, context)


def fits(names, values, arguments, context):
    """Do the values equal one of the alternatives of the given arguments, apart from `_`?"""
    plain = patterns.list_alternatives(tuple(arguments))
    return any(fits_plain(names, values, one, context) for one in plain)


def fits_plain(names, values, arguments, context):
    pairs = patterns.pair_arguments(names, values, arguments)
    parts = patterns.take_apart(pairs, "_".__eq__, context)
    return parts is not None and all(
        scopes.spell(part) == "_" or patterns.is_equal(part, value, context)
        for part, value in parts
    )


@EXPRESSIONS(ast.Opened)
def evaluate_opened(node, context):
    option = evaluate(node.value, context)
    if option is None:
        raise RangeError("`?` on none")
    return option[0]


@EXPRESSIONS(ast.OldValue)
def evaluate_old(node, context):
    return evaluate(node.value, context._replace(state=context.before))


# ---------------------------------------------------------------- binding forms


@EXPRESSIONS(ast.Quantified)
def evaluate_quantified(node, context):
    choices = bind_all(node.binders, context)
    if node.word == "forall":
        return all(evaluate(node.body, inner) for inner in choices)
    found = (list_bound(node.binders, inner) for inner in choices if evaluate(node.body, inner))
    first = next(found, None)
    if node.word == "exists":
        return first is not None
    if first is None or (node.word == "the" and any(other != first for other in found)):
        raise RangeError("`the` needs exactly one value, and `choose` at least one")
    return first[0] if len(first) == 1 else first


@EXPRESSIONS(ast.Conditional)
def evaluate_conditional(node, context):
    return evaluate(node.yes if evaluate(node.condition, context) else node.no, context)


@EXPRESSIONS(ast.ValueWithLocals)
def evaluate_with_locals(node, context):
    for local in node.locals:
        value = (evaluate if context.before is None else Deferred)(local.value, context)
        context = context.bind({local.name.text: value})
    return evaluate(node.value, context)


def select_arm(arms, subject, context):
    """Return the first arm of a `match` that fits, and the names that it binds."""
    for arm in arms:
        for pattern in patterns.list_alternatives(arm.pattern):
            if patterns.fits_arm(pattern, subject, bound := {}, context):
                return arm, bound
    raise RangeError("no arm matches")


@EXPRESSIONS(ast.MatchValue)
def evaluate_match(node, context):
    arm, bound = select_arm(node.arms, evaluate(node.subject, context), context)
    return evaluate(arm.value, context.bind(bound))


# ---------------------------------------------------------------- calls


def pick_extreme(choose):
    def pick(values):
        if not values:
            raise RangeError("the domain is empty")
        return choose(values, key=rank)

    return pick


FOLDS = Table(
    sum=sum,
    min=pick_extreme(min),
    max=pick_extreme(max),
    count=len,
    set=frozenset,
    seq=Seq,
    bag=make_bag,
)


@EXPRESSIONS(ast.Fold)
def evaluate_fold(node, context):
    return FOLDS[scopes.spell(node.function)](evaluate_each(node, context))


def list_subsets(elements):
    sizes = range(len(elements) + 1)
    return [frozenset(subset) for size in sizes for subset in combinations(elements, size)]


def remove(collection, what):
    if isinstance(collection, Seq):
        return Seq(OPS[Op.REMOVE].evaluate(collection, what))
    if isinstance(collection, Bag):
        return Bag(OPS[Op.BAG_REMOVE].evaluate(collection, what))
    if isinstance(collection, Map):
        return collection.drop(what)
    return frozenset(element for element in collection if not are_equal(element, what))


def add(collection, element):
    if isinstance(collection, frozenset):
        return collection | {as_node(element)}
    return concatenate(collection, Seq([element]))


#: These take evaluated arguments, and `x.f(y)` means `f(x, y)`.
METHODS.update(
    min=lambda *values: FOLDS["min"](values if len(values) > 1 else values[0]),
    max=lambda *values: FOLDS["max"](values if len(values) > 1 else values[0]),
    count=len,
    majority=lambda of: len(of) // 2 + 1,
    subsets=lambda of: frozenset(list_subsets(of)),
    get=lambda of, key: Some([of.look_up(key)]) if contains(of, key) else None,
    insert=lambda of, index, element: Seq(OPS[Op.INSERT].evaluate(of, index, element)),
    reverse=lambda of: Seq(of[::-1]),
    remove=remove,
    add=add,
)


@EXPRESSIONS(ast.Call)
def evaluate_call(node, context):
    if id(node) in context.locals:  # a procedure call, which ran before the rest of its statement
        return context.locals[id(node)]
    callee, arguments = node.function, node.arguments
    if functions := scopes.list_each(node, context.scope, context.role):
        return Seq(call(one, (), arguments, context, context.node) for one in functions)
    found = context.scope.resolve(callee, context.role)
    if isinstance(callee, ast.GenericType):
        found = context.scope.make_type(callee)
    found = found.type if isinstance(found, scopes.Alias) else found
    if isinstance(found, datatypes.Form | datatypes.RecordType):
        return found.make(found.fields.evaluate(arguments, context))
    if isinstance(callee, ast.Name):
        name = callee.ident.text
        asked = name == "handled" and arguments and context.resolve(arguments[0])
        if isinstance(asked, scopes.Procedure):
            return asked.is_handled
        if name in FUNCTIONS and not isinstance(found, scopes.Functions):
            return FUNCTIONS[name](arguments, context)
        return call_by_name(name, (), arguments, context)
    if isinstance(found, scopes.Functions):
        return call(found, (), arguments, context, context.node)
    name, owner = callee.name.text, evaluate(callee.of, context)
    holder, member = find_on_node(owner, name, context)
    if isinstance(member, scopes.Functions):
        return call(member, (), arguments, context, holder)
    if holder and name in NODE_METHODS:
        return NODE_METHODS[name](holder, arguments, context)
    return call_by_name(name, (owner,), arguments, context)


def call_by_name(name, first, arguments, context):
    """Call the innermost function whose first parameter fits, or else a built-in one."""
    entities = (scope.names.get(name) for scope in context.scope.list_chain())
    overloads = [code for one in entities if isinstance(one, scopes.Functions) for code in one]
    if overloads and name not in METHODS:
        return call(overloads, first, arguments, context, context.node)
    values = (*first, *(evaluate(argument, context) for argument in arguments))
    if any(takes(code, values) for code in overloads):
        return call(overloads, values, (), context, context.node)
    return METHODS[name](*values)


def list_parameters(code):
    function, scope = code.node, code.scope
    if function.type_parameters:
        inferred = [datatypes.Inferred() for _ in function.type_parameters]
        scope = scope.bind_parameters(function.type_parameters, inferred)
        return scopes.Fields(function.parameters, scope)
    if code.fields is None:
        code.fields = scopes.Fields(function.parameters, scope)
    return code.fields


def takes(code, values):
    types = list_parameters(code).types
    return bool(types) == bool(values) and (not types or types[0].has_shape(values[0]))


def call(overloads, first, arguments, context, node):
    code = overloads[0]
    if len(overloads) > 1:
        if not first and arguments and not isinstance(arguments[0], ast.NamedArgument):
            first, arguments = (evaluate(arguments[0], context),), arguments[1:]
        code = next((one for one in overloads if takes(one, first)), code)
    fields = list_parameters(code)
    values = dict(zip(fields.names, fields.evaluate(arguments, context, first), strict=True))
    result = evaluate(
        code.node.body, context._replace(scope=fields.scope, locals=values, node=node)
    )
    return fields.scope.make_type(code.node.result).fit(result) if code.node.result else result


@FUNCTIONS("network")
def read_network(arguments, context):
    ends = {one.name.text: as_nodes(evaluate(one.value, context)) for one in arguments}
    return make_bag(
        letter.message
        for letter in context.get_state().network
        if letter.sender in ends.get("from", [letter.sender])
        and letter.receiver in ends.get("to", [letter.receiver])
    )
