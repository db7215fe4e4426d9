"""Who asks something of a history, and where."""

from __future__ import annotations

from dsmc.base.source import Source, Span
from dsmc.frontend.guarantees import is_recovery, is_update_request
from dsmc.frontend.lower.build import node_type
from dsmc.frontend.lower.recorders import list_recorders
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.build import apply, default, lit
from dsmc.ir.faults import number_nodes
from dsmc.ir.history import NO_NODE, REQUEST
from dsmc.ir.ops import Op
from dsmc.ir.protocol import NetworkKind, Program


def group_clients(program: Program, history: str) -> list[Clients]:
    """Return the clients of a history. Top-level code that makes requests beside roles is a second group."""
    clients = Clients(program, history)
    top_level = [event for event in clients.events if get_node_type(event) == NO_NODE]
    of_requests = (is_invocation, is_completion, is_update_request)
    has_requests = any(is_part(event) for event in top_level for is_part in of_requests)
    has_broadcasts = any(event.method == "send" and event.kind == "does" for event in top_level)
    if clients.roles and (has_requests or has_broadcasts):
        return [clients, Clients(program, history, is_top_level=True)]
    return [clients]


class Clients:
    """The `roles` whose nodes have events of a history, the type of a client's
    `node` and of its `threads`. With `is_top_level`, the only client is the code outside the roles.
    """

    def __init__(self, program: Program, history: str, *, is_top_level: bool = False) -> None:
        #: Keeps the names of the variables of two groups apart.
        self.suffix = ".top_level" if is_top_level else ""
        self._history = history
        self._program = program
        self.events = [
            st
            for block in _code(program)
            for st in s.find_all(block, s.Event)
            if st.history == history and not is_recovery(st)
        ]  # fmt: skip
        self._recorders = list_recorders(program, history)
        candidates = () if is_top_level else program.roles
        self.roles = [r for r in candidates if self.has_events(r)]
        self.node: t.Type = node_type(program) if self.roles else NO_NODE
        self.threads = t.Int(0, max((_threads(e) for e in self.events), default=0))

    def has_events(self, role: t.Role) -> bool:
        """Return whether an event of the history may belong to a node of a role."""
        return any(_is_by(event, role) for event in self.events)

    def list_remote(self) -> list[int]:
        """Return the clients that request updates of replicas, but are no replicas themselves."""
        others = [event for event in self.events if not is_update_request(event)]
        written = {one.nodes for one in self._recorders if one.method != REQUEST}
        if not self.roles:
            return [] if NO_NODE in written else [0]
        roles = (role for role in self.roles if role not in written)
        remote = [role for role in roles if not any(_is_by(event, role) for event in others)]
        return sorted(number_nodes(remote))

    def find_pool(self, event: s.Event) -> t.Role | None:
        """Return the role that records an event of a broadcast, if it counts as one receiver."""
        (history,) = (known for known in self._program.histories if known.name == self._history)
        return next((pool for pool in history.pools if _is_by(event, pool)), None)

    def addresses_sender(self, send: s.Event, node: x.Expr) -> x.Expr:
        """Return the condition that a node is a destination of its own message to a broadcast history."""
        group = {one.nodes for one in self._recorders if one.method == "deliver"}
        if get_node_type(send) == NO_NODE:  # `to:` cannot name top-level code
            return x.TRUE if NO_NODE in group and len(send.args) == 1 else x.FALSE
        if len(send.args) > 1:
            nodes = t.Set(self.node)
            named = send.args[1] if send.args[1].type == nodes else x.Convert(send.args[1], nodes)
            if pool := self.find_pool(send):
                workers = apply(Op.INTERSECT, named, lit(number_nodes([pool]), nodes), type=nodes)
                return apply(Op.NE, workers, default(nodes))
            return apply(Op.IN, node, named)
        is_member = any(role in group and _is_by(send, role) for role in self.roles)
        return x.TRUE if is_member else x.FALSE

    def renewing(self) -> list[s.Event]:
        """The events that answer a request in a step that may then begin another one."""
        return [e for code in self._steps() for e in _renewed(code)]

    def _steps(self) -> list[list[s.Event]]:
        """The events of this history in each step, in their order. On a synchronous network handlers
        run, in any order, in the steps that send.
        """
        found = [self._in_order(block) for block in _code(self._program)]
        if all(m.network is not NetworkKind.SYNCHRONOUS for m in self._program.messages):
            return found
        handled = [step.body for step in self._program.steps if step.receive is not None]
        sending = [block for block in _code(self._program) if any(map(_sends, s.walk(block)))]
        joined = [event for block in (*handled, *sending) for event in self._in_order(block)]
        return [*found, joined + joined]

    def _in_order(self, block: s.Block) -> list[s.Event]:
        found: list[s.Event] = []
        for st in block:
            if isinstance(st, s.Event) and st.history == self._history:
                found.append(st)
            inner = [event for body in s.blocks_of(st) for event in self._in_order(body)]
            found += inner * (2 if isinstance(st, s.For | s.While) else 1)
        return found

    def each(self, of: t.Type) -> t.Map:
        """A value for each client."""
        return t.Map(self.node, t.Map(self.threads, of))

    def place(self, node: x.Expr, thread: x.Expr) -> tuple[x.Expr, x.Expr]:
        """Where a client's value is."""
        return node, x.Convert(thread, self.threads)


def is_invocation(event: s.Event) -> bool:
    """Return whether an event begins an operation or a transaction."""
    return event.kind == "begin" or (event.kind, event.method) == ("does", "begin")


def is_success(event: s.Event) -> bool:
    """Return whether an event ends an operation or commits a transaction."""
    return event.kind == "end" or (event.kind, event.method) == ("does", "commit")


def is_completion(event: s.Event) -> bool:
    """Return whether an event ends an operation or a transaction, successfully or not."""
    if event.kind == "does":
        return event.method in ("commit", "abort", "unknown")
    return event.kind in ("end", "refused", "unknown")


def _renewed(events: list[s.Event]) -> list[s.Event]:
    begins = [
        n for n, event in enumerate(events) if is_invocation(event) or is_update_request(event)
    ]
    last = begins[-1] if begins else 0
    return [event for event in events[:last] if is_completion(event) or _is_update(event)]


def _is_update(event: s.Event) -> bool:
    return (event.kind, event.method) == ("does", "apply")


def said(text: str) -> Span:
    """Words for what nobody has written."""
    return Span(Source("", text), 0, len(text))


def _code(program: Program) -> list[s.Block]:
    return [
        *(step.body for step in program.steps),
        *(a.body for a in program.actions),
        program.init,
    ]


def _sends(statement: s.Statement) -> bool:
    return isinstance(statement, s.Send | s.Broadcast)


def _is_by(event: s.Event, role: t.Role) -> bool:
    of = get_node_type(event)
    return of == role or (isinstance(of, t.NodeId) and is_invocation(event))


def get_node_type(event: s.Event) -> t.Type:
    """Return the role or other type of the node to which an event belongs."""
    assert isinstance(event.client, x.Make)
    return event.client.args[0].type


def _threads(event: s.Event) -> int:
    assert isinstance(event.client, x.Make)
    of = event.client.args[1].type
    assert isinstance(of, t.Int)
    return of.high
