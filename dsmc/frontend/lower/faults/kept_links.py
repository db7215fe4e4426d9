"""Keeps a client of `partition servers` connected to a receiver of its operation's first request.

Example: a client reads from its own replica, and also asks the other if that is slow. It may use both, so
a partition puts it on one side. But a cut from its own replica would stop its writes, which the same design
without the fallback never suffers. So that link stays. A client that needs both replicas is still blocked,
since it may be put on the side of the first, and then keeps no further link.

The *first request* is all that the earliest requesting step of a session's outermost operation sends.
Between operations, requests are treated in the same way. If a client records no operations, each plain
action starts a new one.

A thread, or a handler that ends an operation, receives only over the links of its own session. Otherwise
an operation that waits long for the far side would let the others reach both sides. Where operations may
share answers, that is not enough. All sessions then have the same first request, until none is open.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator

from dsmc.base.frozen import replace
from dsmc.frontend.lower.analyses.clients import is_completion, is_invocation
from dsmc.frontend.lower.analyses.routines import Sending, list_kinds
from dsmc.frontend.lower.build import as_node, node_type
from dsmc.frontend.lower.faults.byzantine import lies_of
from dsmc.frontend.lower.network.synchronous import takes_synchronous
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.access import variables_in
from dsmc.ir.build import apply, assign, conj, default, disj, exists, internal, lit, me, read
from dsmc.ir.faults import FORGING, number_nodes
from dsmc.ir.names import CUT, FIRST_ASKED, SELF, own
from dsmc.ir.ops import Op
from dsmc.ir.protocol import Program, ServerSplit, Step
from dsmc.ir.system import Kind, Purpose, Variable
from dsmc.ir.traversal import map_blocks


class KeptLinks:
    """The variables that remember each session's first request, and the links that follow from them."""

    def __init__(self, program: Program, split: ServerSplit) -> None:
        self._program = program
        self._requests: dict[t.Type, frozenset[str]] = {
            client.role: client.requests for client in split.quorum_clients if client.requests
        }
        self._joining = {client.role for client in split.quorum_clients if client.joins_operations}
        self._nodes = node_type(program)
        self._servers = lit(number_nodes(split.servers), t.Set(self._nodes))

        blocks = (program.init, *(step.body for step in program.steps))
        events = [event for block in blocks for event in self._list_boundaries(block)]
        self._recording = {_get_node(event).type for event in events if is_invocation(event)}
        self._histories = sorted({event.history for event in events})
        last_session = max((max(t.values(_get_session(event).type)) for event in events), default=0)
        self._session = x.Local(own("session"), t.Int(0, last_session))
        self._sessions_of_threads = self._map_threads()

        #: The receivers of the first request, and the numbers of the histories with an open operation.
        self._asked = self._declare(FIRST_ASKED, self._nodes)
        self._open = self._declare(f"{CUT}.open", t.Int(0, len(self._histories)))
        #: The sessions whose first request was sent before the current step.
        self._settled = x.Local(own("settled"), t.Set(self._session.type))

    def is_kept(self, cut: Variable, client: x.Expr, server: x.Expr) -> x.Expr:
        """Return the condition that a server got a first request, all of whose receivers are cut off."""
        is_kept = self._is_kept_by(self._session, cut, client, server)
        return exists(self._session, x.whole(self._session.type), is_kept)

    def _is_kept_by(self, session: x.Expr, cut: Variable, client: x.Expr, server: x.Expr) -> x.Expr:
        (link_type,) = t.parts(cut.type)
        receiver = x.Local(own("receiver"), self._nodes)
        links = (x.Make(link_type, (client, receiver)), x.Make(link_type, (receiver, client)))
        is_cut = disj(*(apply(Op.IN, link, read(cut)) for link in links))

        asked = read(self._asked, client, session)
        reaches_one = exists(receiver, asked, x.negation(is_cut))
        return conj(apply(Op.IN, server, asked), x.negation(reaches_one))

    def track_requests(self, cut: Variable) -> Program:
        """Return the program with the variables, and with the code that updates them."""
        program = self._program
        init = self._rewrite(program.init, None)
        if init != program.init:
            init = (self._set_settled(default(self._settled.type)), *init)
        steps = (self._restrict_receipt(step, cut) for step in program.steps)
        return replace(
            program,
            variables=(*program.variables, self._asked, self._open),
            steps=tuple(map(self._rewrite_step, steps)),
            init=init,
        )

    def _declare(self, name: str, element: t.Type) -> Variable:
        per_session = t.Map(self._session.type, t.Set(element))
        return internal(name, t.Map(self._nodes, per_session), None, Purpose.PARTITION)

    def _list_boundaries(self, block: s.Block) -> list[s.Event]:
        """Return the events that begin or end an operation of a tracked client."""
        events = list(s.find_all(block, s.Event))
        boundaries = [event for event in events if is_invocation(event) or is_completion(event)]
        return [event for event in boundaries if _get_node(event).type in self._requests]

    def _map_threads(self) -> dict[str, x.Expr]:
        """Return the session of each thread that has just one, by the name of its fairness constraint."""
        sessions = defaultdict[str, set[x.Expr]](set)
        for step in self._program.steps:
            for event in filter(is_invocation, self._list_boundaries(step.body)):
                session = _get_session(event)
                is_fixed = x.free_names(session) <= set(step.key) and not variables_in([session])
                if step.owed and is_fixed:
                    sessions[step.owed].add(session)
        return {thread: found.pop() for thread, found in sessions.items() if len(found) == 1}

    # ------------------------------------------------------------ rewriting

    def _restrict_receipt(self, step: Step, cut: Variable) -> Step:
        """Keep a step from receiving over a link that only other sessions keep."""
        role = _find_actor(step)
        own_session = self._sessions_of_threads.get(step.owed) or self._find_ended_session(step)
        if step.receive is None or own_session is None or role is None:
            return step
        if role not in self._requests or t.size(self._session.type) == 1:
            return step
        if takes_synchronous(step, self._program):
            return step  # a guard would block the sender, instead of dropping its message

        client = as_node(self._program, me(role))
        server = as_node(self._program, x.Local(step.receive.sender, step.receive.sender_type))
        (link_type,) = t.parts(cut.type)
        is_cut = apply(Op.IN, x.Make(link_type, (server, client)), read(cut))
        is_kept = self._is_kept_by(x.Convert(own_session, self._session.type), cut, client, server)
        passes = disj(x.negation(is_cut), is_kept, *self._list_forgeries())
        return replace(step, guard=conj(step.guard, passes))

    def _find_ended_session(self, step: Step) -> x.Expr | None:
        """Return the session whose operation a step may end, if that is always the same."""
        ends = filter(is_completion, self._list_boundaries(step.body))
        match list(set(map(_get_session, ends))):
            case [x.Lit() as session]:
                return session
        return None

    def _list_forgeries(self) -> Iterator[x.Expr]:
        """Yield the conditions under which a message may come over another link than its sender's."""
        for fault in self._program.faults:
            if fault.role and FORGING in fault.flags:
                node = x.Local(own("forger"), fault.role)
                yield exists(node, x.whole(fault.role), read(lies_of(fault.role), node))

    def _rewrite_step(self, step: Step) -> Step:
        body = self._rewrite(step.body, step)
        role = _find_actor(step)
        if body == step.body or role is None or role not in self._requests:
            return replace(step, body=body)

        node = as_node(self._program, me(role))
        has_asked = x.negation(_is_empty(read(self._asked, node, self._session)))
        session = self._session
        binder = x.Binder(session.name, session.type, x.whole(session.type), has_asked)
        settled = x.Fold(x.Quantifier.SET, (binder,), session, self._settled.type)
        body = (self._set_settled(settled), *body)
        if role not in self._recording and step.origin.kind is Kind.REQUEST:
            body = (_clear(self._asked, node), *body)
        return replace(step, body=body)

    def _rewrite(self, block: s.Block, step: Step | None) -> s.Block:
        """Add the updates to the code of a step, or to the initialisation if there is no step."""

        def is_acting_client(node: x.Expr) -> bool:
            return node.type in self._requests and (step is None or node.type == _find_actor(step))

        code: list[s.Statement] = []
        for statement in block:
            match statement:
                case s.Event(kind="crash") if _get_node(statement).type in self._requests:
                    node = as_node(self._program, _get_node(statement))
                    code += (_clear(self._asked, node), _clear(self._open, node))
                case s.Event() if is_acting_client(_get_node(statement)):
                    code += self._note_event(statement)
                case s.Send() | s.Broadcast() if is_acting_client(statement.sender):
                    code += self._note_send(statement, step)
            code.append(map_blocks(statement, lambda inner: self._rewrite(inner, step)))
        return tuple(code)

    def _note_send(self, send: Sending, step: Step | None) -> s.Block:
        """Return code that records the receivers of a request, if it is the first of its session."""
        if self._requests[send.sender.type].isdisjoint(list_kinds(send.message)):
            return ()
        node = as_node(self._program, send.sender)
        group = self._servers.type
        receivers = send.to
        if isinstance(send, s.Send):
            receivers = x.Make(group, (as_node(self._program, receivers),))
        elif receivers.type != group:
            receivers = x.Convert(receivers, group)
        servers = apply(Op.INTERSECT, receivers, self._servers, type=group)

        session = self._session
        own_session = self._sessions_of_threads.get(step.owed) if step else None
        is_concerned: x.Expr
        if send.sender.type in self._joining:
            is_concerned = x.TRUE
        elif own_session is not None:
            is_concerned = x.equal(x.Convert(own_session, session.type), session)
        else:
            # Code that begins no operation works for the open ones, or else for whichever comes next.
            is_open = x.negation(_is_empty(read(self._open, node, session)))
            is_concerned = disj(is_open, _is_empty(read(self._open, node)))

        is_first = x.negation(apply(Op.IN, session, self._settled))
        asked = apply(Op.UNION, read(self._asked, node, session), servers, type=group)
        record = assign(self._asked, asked, node, session)
        return (self._for_sessions(conj(is_concerned, is_first), (record,)),)

    def _note_event(self, event: s.Event) -> s.Block:
        """Return code that forgets the first request where an outermost operation begins or ends."""
        if not (is_invocation(event) or is_completion(event)):
            return ()
        node = as_node(self._program, _get_node(event))
        session = x.Convert(_get_session(event), self._session.type)
        histories = read(self._open, node, session)
        this_history = lit(frozenset({self._histories.index(event.history)}), histories.type)

        def update(op: Op) -> s.Statement:
            changed = apply(op, histories, this_history, type=histories.type)
            return assign(self._open, changed, node, session)

        if _get_node(event).type in self._joining:
            is_idle = _is_empty(read(self._open, node))
            forget = self._for_sessions(is_idle, self._forget(node, self._session))
        else:
            is_idle = _is_empty(read(self._open, node, self._session))
            forget = s.If(_is_empty(histories), self._forget(node, session))
        if is_completion(event):
            return update(Op.MINUS), forget

        # A request from before the operation must not give it a second link. One of this step is its own.
        is_stale = conj(is_idle, apply(Op.IN, self._session, self._settled))
        forget_stale = self._for_sessions(is_stale, self._forget(node, self._session))
        # A server may have recorded the end of the last operation, which is then still listed as open.
        return update(Op.MINUS), forget_stale, update(Op.UNION)

    def _forget(self, node: x.Expr, session: x.Expr) -> s.Block:
        sessions = self._settled.type
        others = apply(Op.MINUS, self._settled, x.Make(sessions, (session,)), type=sessions)
        return _clear(self._asked, node, session), self._set_settled(others)

    def _set_settled(self, sessions: x.Expr) -> s.Statement:
        return s.SetLocal(self._settled.name, self._settled.type, sessions)

    def _for_sessions(self, condition: x.Expr, body: s.Block) -> s.Statement:
        session = self._session
        return s.For(session.name, session.type, x.whole(session.type), (s.If(condition, body),))


def _find_actor(step: Step) -> t.Role | None:
    """Return the role whose node takes a step."""
    actor = next((param.type for param in step.params if param.name == SELF), None)
    return actor if isinstance(actor, t.Role) else None


def _get_node(event: s.Event) -> x.Expr:
    node, _ = x.children(event.client)
    return node


def _get_session(event: s.Event) -> x.Expr:
    _, session = x.children(event.client)
    return session


def _is_empty(value: x.Expr) -> x.Expr:
    return x.equal(value, default(value.type))


def _clear(variable: Variable, *keys: x.Expr) -> s.Statement:
    return assign(variable, default(read(variable, *keys).type), *keys)
