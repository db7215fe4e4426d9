"""Infers from a typed program which roles are servers, which are clients, and which are bystanders.

Example: a `User` begins reads and waits for a `Replica`, which also reports to a `Logger`. The user is a
client, since it invokes operations that others serve. No event depends on the logger, so it is a
bystander. The remaining role is the server.

Reports list the result, and a spec can override it with a line `servers A, B`. Of the roles that this rules
out, those that affect the verdict are clients. Without that line, only a role that records a client's
operation is a client. A standby that subscribes to a log looks just like a client that records nothing, so
the spec must then name its servers.

A client that waits for answers may reach both sides of a partition only if `contacts.py` proves that it
needs one server for each operation. Any other is on one side, and keeps only the links of
`faults/kept_links.py`. Operations that may share answers count as one (see `shared_answers.py`).
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator
from functools import partial

from dsmc.base.diagnostics import Diagnostic, Mistakes
from dsmc.base.frozen import Frozen
from dsmc.frontend.guarantees import find_subject, is_recovery, is_update_request
from dsmc.frontend.lower.analyses.clients import is_invocation
from dsmc.frontend.lower.analyses.routines import (
    Routine,
    Routines,
    Sending,
    find_receiver,
    is_wait,
    is_whole,
    list_kinds,
)
from dsmc.histories.declarations import Subject
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.protocol import Program, QuorumClient
from dsmc.ir.show import node_name


class NodeNames(Frozen):
    """A topology as reports state it."""

    servers: tuple[str, ...]
    clients: tuple[str, ...]
    bystanders: tuple[str, ...]

    def as_data(self) -> dict[str, list[str]]:
        """Return the nodes of each kind."""
        kinds = {"servers": self.servers, "clients": self.clients, "bystanders": self.bystanders}
        return {kind: list(nodes) for kind, nodes in kinds.items()}

    def describe(self) -> str:
        """Return one line that names every node."""
        nodes = {kind: ", ".join(names) for kind, names in self.as_data().items()}
        nodes["clients"] = nodes["clients"] or "at the servers"
        return "; ".join(f"{kind} {names}" for kind, names in nodes.items() if names)


class Topology(Frozen):
    """The roles of a program. Nothing that a bystander does affects a history or a property."""

    servers: tuple[t.Role, ...]
    clients: tuple[t.Role, ...]
    bystanders: tuple[t.Role, ...]
    quorum_clients: tuple[QuorumClient, ...]
    #: The sends with which some of the `servers` act as a client would.
    unclear_sends: tuple[Sending, ...]

    def require_known_servers(self) -> None:
        """Raise `Mistakes` if the spec must name its servers."""
        if not self.unclear_sends:
            return
        send = self.unclear_sends[0]
        role = next(server for server in self.servers if server == send.sender.type)
        servers = ", ".join(server.name for server in self.servers)
        others = ", ".join(server.name for server in self.servers if server != role)
        error = Diagnostic(
            "D893",
            f"it is not stated whether `{role.name}` is a server or a client",
            send.span,
            "it sends this on its own initiative, but records no client's operation",
            f"if it is a server, write `servers {servers}`; if not, write `servers {others}`",
        )
        raise Mistakes((error,))

    def name_nodes(self) -> NodeNames:
        """Return the nodes of each kind."""
        kinds = (self.servers, self.clients, self.bystanders)
        return NodeNames(*(tuple(list_nodes(roles)) for roles in kinds))


def list_nodes(roles: Iterable[t.Role]) -> list[str]:
    """Return the names of the nodes of some roles."""
    return [node_name(role, number) for role in roles for number in range(role.size)]


def find_topology(
    program: Program,
    histories: Collection[str],
    conditions: Iterable[x.Expr] = (),
) -> Topology:
    """Return the topology with respect to the events of some histories and to some state predicates."""
    routines = Routines(program)
    observed = set(routines.list_reads(conditions))
    seeds = []
    for routine in routines.all:
        records = any(event.history in histories for event in routine.events)
        if records or observed & s.assigned(routine.body):
            seeds.append(routine)
    relevant = routines.find_influences(seeds)
    roles = _Roles(routines, relevant, histories, observed)
    involved = [role for role in program.roles if roles.list_routines(role)]
    inferred_clients = roles.find_clients(involved)
    server_names = {role.name for role in involved if role not in inferred_clients}
    server_names -= program.declared_servers.ruled_out
    server_names |= program.declared_servers.named
    servers = tuple(role for role in program.roles if role.name in server_names)
    clients = [role for role in involved if role not in servers]

    cooperating = roles.find_cooperating(clients, servers)
    quorum_clients = []
    for client in clients:
        used = {role for role in servers if roles.addresses_all(client, role)}
        waits = roles.may_wait(client) and _needs_answers(program, client, histories, observed)
        requests: frozenset[str] = frozenset()
        if waits:
            if client in cooperating:
                used.update(roles.list_asked(client, servers))
            else:
                used.update(roles.list_jointly_needed(client, servers))
            requests = roles.list_tracked_kinds(client, servers, used)
        if used:
            ordered = tuple(sorted(used, key=servers.index))
            joins_operations = bool(requests) and roles.must_share_link(client)
            quorum_clients.append(QuorumClient(client, ordered, requests, joins_operations))
    bystanders = tuple(role for role in program.roles if role not in (*servers, *clients))
    unnamed = [role for role in servers if role.name not in program.declared_servers.named]
    unclear: list[Sending] = []
    if len(servers) > 1:
        unclear = [send for role in unnamed for send in roles.list_unclear_sends(role, clients)]
    return Topology(servers, tuple(clients), bystanders, tuple(quorum_clients), tuple(unclear))


def _needs_answers(
    program: Program, client: t.Role, histories: Collection[str], observed: Collection[str]
) -> bool:
    """Return whether a verdict may depend on the answers that a client gets.

    Updates of replicas and broadcasts are judged at the servers, so each request stands alone.
    """
    if any(v.owner == client and v.name in observed for v in program.variables):
        return True
    subjects = {find_subject(history) for history in program.histories if history.name in histories}
    return not subjects or not subjects <= {Subject.REPLICAS, Subject.BROADCAST}


class _Roles:
    """Classifies roles by the `relevant` routines, which are those in the cone of influence.

    The `observed` variables are those that the properties read.
    """

    def __init__(
        self,
        routines: Routines,
        relevant: list[Routine],
        histories: Collection[str],
        observed: Collection[str],
    ) -> None:
        self._routines = routines
        self._relevant = relevant
        self._histories = histories
        self._observed = observed

    def list_routines(self, role: t.Role) -> list[Routine]:
        return [routine for routine in self._relevant if routine.role == role]

    def find_clients(self, involved: list[t.Role]) -> list[t.Role]:
        """Return the roles that invoke operations for others to serve, or that only request updates."""
        invoking = [r for r in involved if any(map(is_invocation, self._list_events(r)))]
        clients = [role for role in invoking if not self._serves(role)]
        other_nodes = list_nodes(role for role in involved if role not in clients)
        if len(other_nodes) < 2:
            clients = [role for role in clients if self._receives(role)]  # a primary is no client

        for role in involved:
            events = [event for routine in self.list_routines(role) for event in routine.events]
            requests = [event for event in events if is_update_request(event)]
            has_request = any(request.history in self._histories for request in requests)
            if has_request and not self._list_events(role):
                clients.append(role)

        leaves_a_server = len(clients) < len(involved)
        return clients if leaves_a_server else []

    def list_unclear_sends(self, role: t.Role, clients: Collection[t.Role]) -> list[Sending]:
        """Return what a role without events sends on its own initiative, as a client does.

        It is evidently a server if it also receives messages, and either other roles are the `clients`,
        or it coordinates a group that records events.
        """
        if self._list_events(role):
            return []
        if self._receives(role):
            groups = {routine.role for routine in self._relevant if routine.role is not None}
            members = filter(self._list_events, groups)
            if clients or any(self.addresses_all(role, member) for member in members):
                return []
        return [send for routine in self.list_routines(role) for send in _list_initiatives(routine)]

    def addresses_all(self, client: t.Role, role: t.Role) -> bool:
        """Return whether a client may send a message to every node of a role without waiting in between."""
        blocks = [routine.body for routine in self.list_routines(client)]
        for block in blocks:  # the list grows meanwhile
            if role.size > 1 and _sends_to_all(block, role):
                return True
            for statement in block:
                blocks += s.blocks_of(statement)
        return False

    def may_wait(self, client: t.Role) -> bool:
        """Return whether a client may wait for a server, instead of only injecting requests."""
        return self._receives(client) or bool(self._list_events(client))

    def list_jointly_needed(self, client: t.Role, servers: Collection[t.Role]) -> list[t.Role]:
        """Return the roles that a client asks, unless it provably needs one node for each operation."""
        from dsmc.frontend.lower.analyses.contacts import ContactProof
        from dsmc.frontend.lower.analyses.shared_answers import AnswerCounter, SharedAnswers

        own = self.list_routines(client)
        requests = self._map_requests(client, servers)
        unsolicited = self._list_unsolicited(client, servers)
        serving = [routine for routine in self._relevant if routine.role in servers]
        counter = AnswerCounter(own, serving)
        build_proof = partial(
            ContactProof,
            self._routines,
            own,
            {request: counter.count_caused(request) for request in requests},
            self._histories,
            unsolicited=unsolicited,
        )
        awaits_quorum = any(routine.awaits_quorum for routine in own)
        proof = build_proof()
        if not awaits_quorum and proof.uses_one_server():
            sharing = SharedAnswers(self._routines, client, self._observed)
            shares_answers = proof.leaves_answer or sharing.pass_within_client()
            if not shares_answers or build_proof(joins_operations=True).uses_one_server():
                return []
        return self.list_asked(client, servers)

    def list_asked(self, client: t.Role, servers: Collection[t.Role]) -> list[t.Role]:
        """Return the roles that receive a client's requests, or all servers if it makes none."""
        asked = {role for roles in self._map_requests(client, servers).values() for role in roles}
        return [role for role in servers if role in asked] or list(servers)

    def find_cooperating(self, clients: list[t.Role], servers: Collection[t.Role]) -> set[t.Role]:
        """Return the clients that ask servers, and of which one also waits for another in an operation.

        Together they may need both sides, although each uses one server.
        """
        from dsmc.frontend.lower.analyses.shared_answers import SharedAnswers

        cooperating: set[t.Role] = set()
        asking = [client for client in clients if self._map_requests(client, servers)]
        for waiting in asking:
            sharing = SharedAnswers(self._routines, waiting, self._observed)
            for other in filter(sharing.come_from, asking):
                cooperating |= {waiting, other}
        return cooperating

    def must_share_link(self, client: t.Role) -> bool:
        """Return whether an operation of a client could profit from a link that is kept for another."""
        from dsmc.frontend.lower.analyses.shared_answers import SharedAnswers

        sharing = SharedAnswers(self._routines, client, self._observed)
        return sharing.pass_within_client() or sharing.pass_over_links()

    def list_tracked_kinds(
        self, client: t.Role, servers: Collection[t.Role], used: Collection[t.Role]
    ) -> frozenset[str]:
        """Return the kinds of a client's requests, unless each goes to all nodes of the `used` roles.

        The client's side has one of those nodes, so it then needs no further link.
        """
        requests = self._map_requests(client, servers)
        bodies = [routine.body for routine in self.list_routines(client)]
        for role in used:
            to_all = {send for body in bodies for send in _list_sends_to_all(body, role)}
            if not to_all.issuperset(requests):
                return frozenset(kind for send in requests for kind in list_kinds(send.message))
        return frozenset()

    def _map_requests(
        self, client: t.Role, servers: Collection[t.Role]
    ) -> dict[Sending, set[t.Role | None]]:
        """Return the sends of a client that may be answered, each with the roles that receive it."""
        serving = [routine for routine in self._relevant if routine.role in servers]
        answering = _list_answering(serving, self.list_routines(client))
        requests = {}
        for send in self._list_sends(client):
            if roles := {routine.role for routine in answering if routine.accepts(send)}:
                requests[send] = roles
        return requests

    def _list_unsolicited(self, client: t.Role, servers: Collection[t.Role]) -> list[str]:
        """Return the kinds of message that a server may send to a client that has not caused them."""
        kinds = []
        own = self.list_routines(client)
        others = [routine for routine in self._relevant if routine.role != client]
        unsolicited = [(routine, send) for routine in others for send in _list_initiatives(routine)]
        for sender, send in unsolicited:  # the list grows meanwhile
            is_pushed = sender.role in servers and not sender.is_reply(send)
            if is_pushed and any(routine.accepts(send) for routine in own):
                kinds += list_kinds(send.message)
            for receiver in [routine for routine in others if routine.accepts(send)]:
                others.remove(receiver)
                unsolicited += [(receiver, caused) for caused in receiver.sends]
        return kinds

    def _list_events(self, role: t.Role) -> list[s.Event]:
        events = [event for routine in self.list_routines(role) for event in routine.events]
        own = [event for event in events if event.history in self._histories]
        return [event for event in own if not is_update_request(event) and not is_recovery(event)]

    def _list_sends(self, role: t.Role) -> list[Sending]:
        return [send for routine in self.list_routines(role) for send in routine.sends]

    def _receives(self, role: t.Role) -> bool:
        return any(routine.patterns for routine in self.list_routines(role))

    def _serves(self, role: t.Role) -> bool:
        """Does a role that invokes operations also read its own copy, or answer its peers?"""
        sends = self._list_sends(role)
        for routine in self.list_routines(role):
            if self._reads_locally(routine):
                return True
            is_request = any(map(is_invocation, routine.events))
            if routine.sends and not is_request and any(map(routine.accepts, sends)):
                return True
        return False

    def _reads_locally(self, routine: Routine) -> bool:
        """Does a routine get a result for an operation before it waits for anything?"""
        is_immediate = False
        for statement in s.walk(routine.body):
            if is_wait(statement) or self._routines.is_synchronous(statement):
                is_immediate = False
            elif isinstance(statement, s.Event) and statement.history in self._histories:
                is_immediate = is_immediate or is_invocation(statement)
                if is_immediate and _has_result(statement):
                    return True
        return False


def _list_answering(serving: list[Routine], client: list[Routine]) -> list[Routine]:
    """Return the servers' routines whose receipt of a message may lead to an answer to a client."""
    replying = []
    for routine in serving:
        answers = [send for send in routine.sends if any(own.accepts(send) for own in client)]
        if routine.events or not all(map(routine.is_reply, answers)):
            return serving  # any message may be the cause of such an answer
        if answers:
            replying.append(routine)
    return replying or serving


def _has_result(event: s.Event) -> bool:
    if event.kind == "does":
        return event.method in ("read", "read_where")
    return event.kind == "end" and bool(event.args)


def _list_initiatives(routine: Routine) -> Iterator[Sending]:
    """Yield the messages that a routine sends before it has received any."""
    if routine.trigger:
        return
    for statement in s.walk(routine.body):
        if isinstance(statement, s.Receive):
            return
        if isinstance(statement, Sending):
            yield statement


def _list_sends_to_all(block: s.Block, role: t.Role) -> Iterator[Sending]:
    """Yield the broadcasts to a whole role, and the sends of the loops that do nothing else."""
    for statement in s.walk(block):
        match statement:
            case s.Broadcast(_, _, to) if is_whole(to, role):
                yield statement
            case s.For(name, _, domain, (s.Send() as send,)) if is_whole(domain, role):
                if send.to == x.Local(name, role):
                    yield send


def _sends_to_all(block: s.Block, role: t.Role) -> bool:
    """Do the statements of a block broadcast to nodes of a role, loop over them, or name each?"""
    receivers: dict[tuple[str, ...], set[x.Expr]] = {}
    for statement in block:
        match statement:
            case s.Broadcast(_, _, to) if to.type == t.Set(role) and not find_receiver(statement):
                return True
            case s.For(name, nodes, _, body) if nodes == role:
                inner = list(s.walk(body))
                sends = any(isinstance(st, s.Send) and st.to == x.Local(name, role) for st in inner)
                if sends and not any(map(is_wait, inner)):
                    return True
            case s.Send(message, _, to) if to.type == role:
                named = receivers.setdefault(tuple(list_kinds(message)), set())
                named.add(to)
                if len(named) == role.size:
                    return True
            case _ if any(map(is_wait, s.walk((statement,)))):
                receivers.clear()
    return False
