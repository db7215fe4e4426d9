"""Sending, and which messages a handler or a `receive` takes."""

from __future__ import annotations

from functools import reduce
from typing import TYPE_CHECKING

from dsmc.base.diagnostics import did_you_mean
from dsmc.base.frozen import replace
from dsmc.base.source import Span
from dsmc.frontend.syntax import ast
from dsmc.frontend.typecheck import expressions, statements
from dsmc.frontend.typecheck.conversion import OPEN, POISON, as_only_node, convert
from dsmc.frontend.typecheck.elsewhere import a_message
from dsmc.frontend.typecheck.expansion.markers import BoundName
from dsmc.frontend.typecheck.expressions import binding, field_patterns, names, patterns, types
from dsmc.frontend.typecheck.scope import Corrected, Env, Scope
from dsmc.frontend.typecheck.statements import durations
from dsmc.ir import expr as x
from dsmc.ir import names as ir_names
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.faults import number_nodes
from dsmc.ir.ops import Op
from dsmc.ir.signatures import UNBOUNDED
from dsmc.ir.simplify import simplify
from dsmc.ir.types import Type

if TYPE_CHECKING:
    from dsmc.frontend.typecheck.statements import Frame


# ---------------------------------------------------------------- sending


def sending(
    scope: Scope, written: ast.Send | ast.Broadcast | ast.Reply, frame: Frame
) -> tuple[s.Statement, ...]:
    """`send`, `broadcast` and `reply`."""
    env = frame.env
    if env.me is None:
        scope.problems.add("D503", written.span, "messages can be sent only from inside a role")
        return ()
    message = _message(scope, written.message, env)
    match written:
        case ast.Reply():
            if frame.sender is None:
                scope.problems.add(
                    "D510",
                    written.span,
                    "there is no message to reply to",
                    help="`reply` is allowed only in a handler; elsewhere use `send … to …`",
                )
                return ()
            return (s.Send(message, env.me, frame.sender),)
        case ast.Send(_, to):
            hint = scope.node_type() if isinstance(to, ast.Name) else None
            node = as_only_node(expressions.infer(scope, to, env, hint))
            _expect(scope, node, (t.Role, t.NodeId), to.span, "a node", _one_of(node.type))
            return (s.Send(message, env.me, node),)
        case ast.Broadcast(_, to):
            return (
                s.Broadcast(message, env.me, binding.check_node_set(scope, to, env, env.me.type)),
            )


def _one_of(nodes: t.Type) -> str:
    """What to do about several nodes, or perhaps none, where one is wanted."""
    match nodes:
        case t.Option(t.Role() | t.NodeId()):
            return "unwrap the option with `?`, or use `match`"
        case t.Set(t.Role(name)):
            return f"`broadcast` sends to a set; `{name}.1` is a single node"
        case t.Option():
            return OPEN
        case _:
            return ""


def _message(scope: Scope, written: ast.Expr, env: Env) -> x.Expr:
    message = expressions.infer(scope, written, env, scope.message_type())
    is_enum = isinstance(message.type, t.Message) and message.type.name
    _expect(scope, message, () if is_enum else (t.Message,), written.span, "a message", "")
    if isinstance(message.type, t.Message) and not is_enum and message.type != scope.message_type():
        # It has come through `refines` in a concrete type, and its number means another message here.
        text = "expected a message of this spec, found one of the spec that refines it"
        help = "declare the type that holds the message in both specs"
        scope.problems.add("D301", written.span, text, help=help)
    return message


def _expect(
    scope: Scope, e: x.Expr, kinds: tuple[type, ...], span: Span, wanted: str, help: str
) -> None:
    if not isinstance(e.type, (*kinds, t.Unknown)):
        scope.problems.add("D301", span, f"expected {wanted}, found `{t.show(e.type)}`", help=help)


# ---------------------------------------------------------------- patterns


class Matched:
    """A checked pattern, what it binds, and the environment with that bound."""

    def __init__(
        self, pattern: s.Pattern, sender: list[x.Expr], fields: field_patterns.FieldChecker
    ) -> None:
        self.pattern = pattern
        self.env = fields.env
        self.bound = [*sender, *fields.bound]
        self.from_alternatives = fields.from_alternatives
        self._selection = fields.selection

    def on_arrival(self, e: x.Expr) -> x.Expr:
        """Complete an expression in the pattern's scope that is evaluated as the message is taken."""
        let = self._selection
        return x.substitute(e, {let.name: let.value}) if let else e

    def enclose(self, body: s.Block) -> s.Block:
        """Complete the code in the pattern's scope, so that its names keep the values that they had."""
        let = self._selection
        return (let, *body) if let and let.name in s.find_block_usage(body).free else body

    @property
    def sender(self) -> x.Expr:
        """Who sent it."""
        return x.Local(self.pattern.sender, self.pattern.sender_type)


def matched(scope: Scope, receiver: ast.Receiver, env: Env) -> Matched | None:
    """The pattern; None, reported, if it is of no message."""
    written = receiver.pattern
    kind = next((k for k in scope.messages if k.name == written.message), None)
    if kind is None:
        known = [k.name for k in scope.messages]
        hook = "" if did_you_mean(written.message, known) else a_message(written.message)
        scope.unknown(written.message, _head(written), "message", known, help=hook)
        return None
    raw_type = scope.senders[kind.name]
    raw = x.Local(scope.fresh("sender"), raw_type)
    bound: list[x.Expr] = []
    env, senders = _sender(scope, receiver, raw, env, bound)
    checker = field_patterns.FieldChecker(scope, env, (receiver.when, receiver.body))
    checker.check(field_patterns.order_arguments(scope, written, kind), kind)
    parts = (*checker.fields, *checker.nested.values())
    names_, equal = tuple(part.name for part in parts), tuple(part.equal for part in parts)
    pattern = s.Pattern(kind.name, names_, equal, raw.name, raw_type, senders)
    pattern = replace(pattern, nested=tuple(checker.nested), tests=checker.tests)
    return Matched(pattern.at(written.span), bound, checker)


def _head(written: ast.Pattern) -> Span:
    span = written.span
    return span._replace(end=span.start + len(span.text.partition("(")[0].rstrip()))


def _sender(
    scope: Scope, receiver: ast.Receiver, raw: x.Local, env: Env, bound: list[x.Expr]
) -> tuple[Env, x.Expr]:
    """The environment with the sender's name, and the condition on who the sender is."""
    if receiver.sender is None:
        return env, x.TRUE
    name, written = receiver.sender.name, receiver.sender.domain
    if name and not written and name.text != "_" and not isinstance(name, BoundName):
        named = names.find_type(scope, name, env)
        if isinstance(named, t.Role | t.NodeId):
            return env, _among(scope, raw, x.whole(named), name.span)
        if not names.is_value(scope, name.text, env):
            known = [role.name for role in scope.roles]
            scope.unknown(name.text, name.span, "role", known, few=True)
            return env, x.TRUE
        written, name = ast.Name(name).at(name.span), None
    if name is None:
        assert written is not None
        return env, _among(scope, raw, binding.check_nodes(scope, written, env), written.span)
    value: x.Expr = raw
    condition: x.Expr = x.TRUE
    if written is not None:
        domain = binding.check_node_set(scope, written, env, raw.type)
        if isinstance(domain.type, t.Set):
            condition = _among(scope, raw, domain, written.span)
            value = convert(scope, raw, domain.type.of, written.span)
    if name.text == "_":
        return env, condition
    bound.append(value)
    return env.bind(name.text, value), condition


def _among(scope: Scope, raw: x.Local, domain: x.Expr, span: Span) -> x.Expr:
    """Is the sender in a set of nodes? They are compared in the wider of the two types."""
    if domain == x.whole(raw.type):
        return x.TRUE
    of = t.element_of(domain.type)
    sender = convert(scope, raw, of, span) if isinstance(of, t.NodeId) else raw
    nodes = convert(scope, domain, t.Set(sender.type), span, "the senders")
    return x.Apply(Op.IN, (sender, nodes), t.BOOL).at(span)


# ---------------------------------------------------------------- receiving


def receive(scope: Scope, written: ast.Receive, frame: Frame) -> tuple[s.Statement, ...]:
    """`receive { … }`"""
    arms: list[s.Arm | s.Collect | None] = []
    for arm in written.arms:
        match arm:
            case ast.TimeoutArm(body, when, after):
                guard = expressions.guard(scope, when, frame.env)
                ticks = durations.check_timeout(scope, after, guard, frame.env) if after else None
                made = s.Arm(None, guard, statements.block(scope, body, frame), ticks)
                arms.append(made.at(arm.span))
            case ast.MessageArm():
                arms.append(_arm(scope, arm, frame))
            case ast.Collect():
                arms.append(_collect(scope, arm, frame))
    return (s.Receive(tuple(arm for arm in arms if arm is not None)),)


def _arm(scope: Scope, arm: ast.MessageArm, frame: Frame) -> s.Arm | None:
    found = matched(scope, arm, frame.env)
    if found is None:
        return None
    inner = replace(frame, env=found.env, sender=found.sender)
    when = found.on_arrival(expressions.guard(scope, arm.when, found.env))
    body = found.enclose(statements.block(scope, arm.body, inner))
    return s.Arm(found.pattern, when, body).at(arm.span)


class Collected:
    """What a quorum is made of."""

    def __init__(self, count: x.Expr, found: Matched, element: x.Expr, name: str, of: Type) -> None:
        self.count = count
        self.pattern = found.pattern
        self.element = found.on_arrival(element)
        self.name = name
        self.type = of


def quorum(
    scope: Scope, written: ast.QuorumHandler | ast.Collect, env: Env
) -> tuple[Collected, Env] | None:
    """`2 of M(…) from R as acks`, and the environment with `acks` and the agreed fields bound."""
    count, bound = written.count, written.bound
    found = matched(scope, written, env)
    if found is None:
        return None
    agreed = _agree(scope, written, found) | _check_alternatives(scope, written, found)
    element = found.sender if not found.bound else found.bound[0]
    if len(found.bound) > 1:
        element = x.Make(t.Tuple(tuple(b.type for b in found.bound)), tuple(found.bound))
    voters = _voters(found)
    size = t.names_count(voters)
    if count.number is None or _is_majority(count):
        found.pattern = _restrict_to_senders(scope, found.pattern, written.sender, env)
    wanted = _threshold(scope, count, found.pattern, size, env)
    if count.is_lowered and isinstance(wanted.type, t.Int):
        bounds = t.Int(wanted.type.low - 1, wanted.type.high - 1)
        wanted = x.Apply(Op.SUB, (wanted, x.number(1)), bounds).at(count.span)
    of = t.Bag(element.type, size)
    name = scope.fresh(bound.text if bound else "replies")
    if bound is not None and _collects_broken_name(scope, found):
        env = env.bind(bound.text, POISON)
    elif bound is not None:
        env = env.bind(bound.text, x.Local(name, of))
        hint = f"`{bound.text}` holds no messages: {_describe_element(found)}"
        env = replace(env, quorum_bags=((of, hint), *env.quorum_bags))
    return Collected(wanted, found, element, name, of), replace(env, names=agreed | env.names)


def _collects_broken_name(scope: Scope, found: Matched) -> bool:
    """Return whether a collected name has an error. If it was meant to compare, the bag has another type."""
    collected = (name for name, local in found.env.names.items() if local in found.bound)
    return any(ir_names.unexpanded(name) in scope.forgiven for name in collected)


def _describe_element(found: Matched) -> str:
    """Say what a quorum keeps of each message."""
    spellings = {local: name for name, local in found.env.names.items()}
    match [spellings.get(local, "_") for local in found.bound]:
        case []:
            return "each element is a sender; to collect a field, give it a new name in the pattern"
        case [name]:
            return f"each element is itself a value of `{name}`"
        case several:
            return f"each element is a tuple `({', '.join(several)})`, so write `.0` for `{several[0]}`"


def _agree(
    scope: Scope, written: ast.QuorumHandler | ast.Collect, found: Matched
) -> dict[str, x.Expr]:
    """Make the messages of a quorum agree in the fields that its guard or body uses. Return these."""
    used = patterns.list_read_names(written.pattern)
    fields = [field and x.Local(*field) for field in found.pattern.bound]
    named = {name: e for name, e in found.env.names.items() if e in fields}
    agreed = {name: e for name, e in named.items() if name in used}
    for name, field in agreed.items():
        types.dense(scope, field.type, written.pattern.span, f"`{name}`, on which a quorum agrees,")
        found.bound.remove(field)
    same = tuple(n for n, field in enumerate(fields) if field in agreed.values())
    found.pattern = replace(found.pattern, same=same)
    return agreed


def _check_alternatives(
    scope: Scope, written: ast.QuorumHandler | ast.Collect, found: Matched
) -> dict[str, x.Expr]:
    """Report the alternatives that a quorum cannot count. Return the names that are in error."""
    parts = (part for test in found.pattern.tests for part in x.walk(test))
    if any(isinstance(part, x.Global | x.Call) for part in parts):
        message = "the alternatives in a quorum cannot read a variable or call a function"
        help = "bind the field, and count the matching values in the guard: `… as acks when …`"
        scope.problems.add("D328", written.pattern.span, message, help=help)
    used = patterns.list_read_names(written.pattern)
    wrong = [name for name in found.from_alternatives if name.text in used]
    for name in wrong:
        message = f"a quorum cannot agree on `{name.span.text}`, because alternatives bind it"
        help = "read its values from the bag that `as acks` binds"
        scope.problems.add("D328", name.span, message, help=help)
    return {name.text: POISON for name in wrong}


def _restrict_to_senders(
    scope: Scope, pattern: s.Pattern, sender: ast.Sender | None, env: Env
) -> s.Pattern:
    """Unless `from` names its voters, count only the roles whose code sends the message."""
    name = sender and sender.name
    is_type = name and isinstance(names.find_type(scope, name, env), t.Role | t.NodeId)
    if pattern.senders != x.TRUE or is_type or (sender and sender.domain):
        return pattern
    sending = scope.sending_roles[pattern.kind]
    if not 1 < len(sending) < len(scope.roles):
        return pattern
    nodes = frozenset(role.first + n for role in sending for n in range(role.size))
    raw = x.Local(pattern.sender, pattern.sender_type)
    return replace(pattern, senders=x.Apply(Op.IN, (raw, x.Lit(nodes, t.Set(raw.type))), t.BOOL))


def _is_majority(count: ast.Count) -> bool:
    return count.number == ast.Name(ast.Ident("majority"))


def _threshold(scope: Scope, count: ast.Count, pattern: s.Pattern, size: int, env: Env) -> x.Expr:
    """How many senders, of `size` possible ones, a quorum needs."""
    senders = pattern.senders
    among = senders.args[1] if isinstance(senders, x.Apply) else x.whole(pattern.sender_type)
    match count.number:
        case None if count.is_all:
            return x.Apply(Op.COUNT, (among,), t.Int(0, size)).at(count.span)
        case None:
            return _size_quorum(scope, among).at(count.span)
        case _ if _is_majority(count):
            return x.Apply(Op.MAJORITY, (among,), t.Int(1, size // 2 + 1)).at(count.span)
        case ast.Number(value) if not 1 <= value <= size:
            scope.problems.add(
                "D302",
                count.span,
                f"a quorum of {value} needs more senders than the {size} that `{pattern.kind}` can have"
                if value
                else "a quorum needs at least one sender",
                help="each sender counts once; write `quorum of` for a majority",
            )
            return x.number(size)
        case number:
            # In some model a computed number may be zero, or more than there are senders.
            bounds = t.Int(1, size) if isinstance(number, ast.Number) else t.Int(0, UNBOUNDED)
            return expressions.check(scope, number, env, bounds, "the number of senders")


def _size_quorum(scope: Scope, among: x.Expr) -> x.Expr:
    """Return a majority of all nodes of the roles that have a node in a set."""
    match among:
        case x.Convert(nodes) if isinstance(t.element_of(nodes.type), t.Role):
            return _size_quorum(scope, nodes)
    of = t.element_of(among.type)
    if not isinstance(of, t.NodeId) or among == x.whole(of):
        return x.number(t.names_count(of) // 2 + 1 if isinstance(of, t.Role | t.NodeId) else 1)
    if not isinstance(among, x.Lit):
        scope.corrected.add(Corrected.QUORUM_OF_NODES)

    def list_nodes(role: t.Role) -> x.Expr:
        nodes = x.Lit(number_nodes([role]), among.type)
        empty = x.Lit(frozenset(), among.type)
        members = x.Apply(Op.INTERSECT, (among, nodes), among.type)
        return x.Cond(x.equal(members, empty), empty, nodes, among.type)

    parts = map(list_nodes, scope.roles)
    whole_roles = reduce(lambda a, b: x.Apply(Op.UNION, (a, b), a.type), parts)
    sizes = t.Int(1, t.names_count(of) // 2 + 1)
    size = simplify(x.Apply(Op.MAJORITY, (whole_roles,), sizes))
    return x.number(size.value) if isinstance(size, x.Lit) else size


def _voters(found: Matched) -> t.Role | t.NodeId:
    """The type of the nodes that can be counted."""
    match found.pattern.senders:
        case x.Apply(Op.IN, (_, x.Convert(x.Apply(Op.ALL, _, t.Set(t.Role() as role))))):
            return role
        case x.Apply(Op.IN, (x.Convert(_, t.NodeId() as nodes), _)):
            return nodes
    of = found.pattern.sender_type
    assert isinstance(of, t.Role | t.NodeId)
    return of


def _collect(scope: Scope, written: ast.Collect, frame: Frame) -> s.Collect | None:
    made = quorum(scope, written, frame.env)
    if made is None:
        return None
    of, env = made
    when = expressions.guard(scope, written.when, env)
    body = statements.block(scope, written.body, replace(frame, env=env))
    arm = s.Collect(of.count, of.pattern, of.element, of.name, of.type, body, when)
    return arm.at(written.span)
