"""The paths through some code and its procedures, for the rules of `available` that read the code."""

from typing import Any, NamedTuple

from dsmc.frontend.syntax import ast
from tests.reference import histories, patterns, processes, scopes, transactions, waits
from tests.reference.dispatch import list_children, walk
from tests.reference.expressions import Context, select_arm

#: The key of the paths that reach the end of a statement. The others are those of jumps.
NEXT = "next"
JUMPS = {ast.BreakStatement: "break", ast.StopStatement: "stop", ast.ReturnStatement: "return"}


class Value(NamedTuple):
    """What is known of a local."""

    #: The variables, and the names of parameters and message fields, from which it is computed.
    sources: frozenset
    #: Its value, if it is constant.
    constant: tuple = ()
    #: For a message: its type, and the sources of each field.
    form: Any = None
    fields: tuple = ()


class Place(NamedTuple):
    """Where a statement stands. `calls` has the statements that called its procedure."""

    scope: Any
    role: Any
    locals: dict
    calls: tuple = ()
    #: The sources of what the routine has assigned to each variable.
    stored: dict | None = None

    @property
    def known(self):
        return {name: one.constant[0] for name, one in self.locals.items() if one.constant}

    def compute(self, node):
        value = waits.compute_local(node, self.scope, self.known)
        return () if value is waits.VARIES else (value,)

    def decide(self, condition):
        return waits.decide(condition, self.scope, self.known)

    def trace(self, *nodes):
        """Return the sources of some expressions."""
        variables = set()
        for node in filter(None, nodes):
            variables |= transactions.list_variables(node, self.scope, self.role)
        found = variables.union(*(self.stored.get(variable, ()) for variable in variables))
        names = scopes.list_names(nodes) & self.locals.keys()
        return frozenset(found.union(*(self.locals[name].sources for name in names)))

    def describe(self, node):
        if isinstance(node, ast.Name) and node.ident.text in self.locals:
            return self.locals[node.ident.text]
        form = self.scope.resolve(getattr(node, "function", node), self.role)
        if not isinstance(form, scopes.Message):
            return Value(self.trace(node), self.compute(node))
        given = form.fields.name_arguments(getattr(node, "arguments", ()))
        fields = tuple(self.trace(given.get(name)) for name in form.fields.names)
        return Value(self.trace(node), (), form, fields)

    def bind(self, names, *nodes):
        return self._replace(locals=self.locals | dict.fromkeys(names, Value(self.trace(*nodes))))

    def bind_inputs(self, *nodes):
        """Bind the parameters of an action, or the fields and the sender of a message."""
        names = scopes.list_names(nodes)
        names |= {
            name.text for one in walk(nodes) if isinstance(one, ast.Binder) for name in one.names
        }
        new = (name for name in names if not self.scope.find(name, self.role))
        return self._replace(locals={name: Value(frozenset([name])) for name in new} | self.locals)

    def find_event(self, node, recorder):
        """Return the name of the event that a statement records in a history, or None."""
        event = isinstance(node, ast.CallStatement) and histories.split_event(node.call)
        return event[2] if event and self.scope.resolve(event[0]) is recorder.code else None


def join(*outcomes):
    joined = {}
    for outcome in outcomes:
        for key, facts in outcome.items():
            joined[key] = joined.get(key, frozenset()) | facts
    return joined


def land(outcome, *keys):
    """Let some jumps go on after the statement."""
    return join(*({NEXT if key in keys else key: facts} for key, facts in outcome.items()))


def follow(node, place, facts, visit):
    """Return the facts of the paths through a statement, by the way in which they end.

    `visit(statement, place, facts)` returns the facts that hold once the statement has begun.
    """
    if node is None:
        return {NEXT: facts}
    if isinstance(node, ast.Block):
        return follow_block(node, place, facts, visit)
    called = {NEXT: facts}
    for call, procedure in processes.list_calls(place.scope.locate(node), place.role.values[0]):
        inner = enter(call, procedure, place, node)
        body = procedure.body and procedure.body.node
        called = join(
            called, land(follow(body, inner, called.pop(NEXT, frozenset()), visit), "return")
        )
    facts = visit(node, place, called.pop(NEXT, frozenset()))
    return join(called, follow_parts(node, place, facts, visit))


def enter(call, procedure, place, statement):
    given = procedure.fields.name_arguments(call.arguments)
    values = (given.get(one.name.text, one.default) for one in procedure.fields.parameters)
    locals = dict(zip(procedure.names, map(place.describe, values), strict=True))
    scope = procedure.body.scope if procedure.body else procedure.scope
    return place._replace(scope=scope, locals=locals, calls=(*place.calls, id(statement)))


def follow_block(block, place, facts, visit):
    outcome, place = {NEXT: facts}, place._replace(locals=dict(place.locals))
    for item in block.items:
        outcome = join(outcome, follow(item, place, outcome.pop(NEXT, frozenset()), visit))
        match item:
            case ast.Let((name,), value):
                place.locals[name.text] = place.describe(value)
            case ast.Let(names, value):
                place = place.bind(patterns.list_names(names), value)
            case ast.LocalVariable(name, _, value):
                place = place.bind([name.text], value)
            case ast.Pick(name, domain, where):
                place = place.bind([name.text], domain, where)
            case ast.Assign(target, _, value) if processes.find_root(target) in place.locals:
                place = place.bind([processes.find_root(target)], target, value)
    return outcome


def follow_parts(node, place, facts, visit):
    def go(part, place=place, facts=facts):
        return follow(part, place, facts, visit)

    match node:
        case ast.ThrowStatement(error):
            return {("throw", error and place.scope.resolve(error)): facts}
        case ast.IfStatement(condition, then, orelse):
            known, none = place.decide(condition), frozenset()
            return join(
                go(then, facts=none if known is False else facts),
                go(orelse, facts=none if known is True else facts),
            )
        case ast.Either(branches):
            return join(*map(go, branches))
        case ast.MatchStatement(subject, arms):
            if constant := place.compute(subject):
                context = Context(place.scope, None, None, place.known)
                arms = select_arm(arms, *constant, context)[:1]
            return join(
                *(go(a.body, place.bind(patterns.list_names(a.pattern), subject)) for a in arms)
            )
        case ast.Receive(arms):
            heads = [(getattr(a, "pattern", None), getattr(a, "sender", None)) for a in arms]
            return join(
                *(go(a.body, place.bind_inputs(*h)) for a, h in zip(arms, heads, strict=True))
            )
        case ast.ForStatement(name, domain, where, body):
            return land(
                join({NEXT: facts}, go(body, place.bind([name.text], domain, where))), "break"
            )
        case ast.Loop() | ast.WhileStatement():
            repeats = place.decide(getattr(node, "condition", None))
            body = go(node.body, facts=frozenset() if repeats is False else facts)
            outcome = join({NEXT: facts}, body)
            if repeats:
                del outcome[NEXT]
            return land(outcome, "break")
        case ast.TryStatement():
            return follow_try(node, place, facts, visit)
        case ast.Labelled(_, inner) | ast.Interruptible(inner) | ast.Atomic(inner):
            return go(inner)
        case ast.Lock(body=body):
            return go(body)
    if variable := find_assigned(node, place):
        place.stored[variable] = place.stored.get(variable, frozenset()) | place.trace(
            *list_inputs(node)
        )
    return {JUMPS.get(type(node), NEXT): facts}


def follow_try(node, place, facts, visit):
    """A handler that no `throw` reaches is visited, but its paths do not count."""
    outcome, code = follow(node.body, place, facts, visit), place.scope.locate(node)
    throws, handled = [key for key in outcome if isinstance(key, tuple)], []
    for handler in filter(None, (*(arm.body for arm in node.catches), node.handler)):
        caught = [outcome.pop(key) for key in throws if code.find_handler(key[1]) is handler]
        thrown = frozenset().union(*caught)
        after = follow(handler, place, thrown or facts, visit)
        handled += [after] if thrown else []
    return join(outcome, *handled)


def find_assigned(node, place):
    """Return the variable that a statement changes, or None."""
    target = getattr(node, "target", None) or getattr(getattr(node, "call", None), "function", None)
    found = (place.scope.resolve(part, place.role) for part in walk(target))
    return next((one for one in found if isinstance(one, scopes.Variable)), None)


def list_inputs(node):
    """Return the expressions that a statement itself reads."""
    if isinstance(node, ast.Assign) and node.op == ":=" and isinstance(node.target, ast.Name):
        return [node.value]
    if isinstance(node, ast.Receive):
        return [arm.when for arm in node.arms]
    inner = ast.Block | ast.IfStatement | ast.StatementArm | ast.Catch
    parts = () if isinstance(node, ast.Labelled) else list_children(node)
    return [part for part in parts if not isinstance(part, inner)]
