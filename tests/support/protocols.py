"""An independent semantics of protocols: handlers, quorums, processes and faults on plain tuples.

The text of a protocol goes through the tool; `states` explores the same protocol here, from the
language's reference and not from what the tool makes of it. Both must find as many states.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Iterator
from dataclasses import dataclass, replace
from itertools import chain, combinations

from tests.support.common import TooLarge

Node = tuple[str, int]
Message = tuple[str, int, Node, Node]  # kind, value, from, to
Statement = tuple[str, ...]  # set var value | send kind value target | broadcast kind value role
Test = tuple[str, str, int]  # var or "v", "==" or "!=", number


@dataclass(frozen=True)
class Quorum:
    """Messages from `count` senders. The `form` is a key of `QUORUM_FORMS`."""

    count: int
    form: str


QUORUM_FORMS = {
    "any": "(_)",
    "round": "(self.b)",
    "members": "(_) from p in {q for q in A if b == 1 or q.index == a}",
    "values": "(w) as got",  # the body sees the greatest as `v`
}


@dataclass(frozen=True)
class Code:
    """An action (`message` is empty) or a handler; in a `receive`, a timeout or an arm."""

    message: str
    tests: tuple[Test, ...]
    body: tuple[Statement, ...]
    quorum: Quorum | None = None

    def text(self, number: int) -> str:
        return f"  {'on ' * bool(self.message)}{self.arm(f'action act{number}')}"

    def arm(self, otherwise="timeout"):
        head = f"{self.message}(v) from s" if self.message else otherwise
        if self.quorum:
            head = f"{self.quorum.count} of {self.message}{QUORUM_FORMS[self.quorum.form]}"
        tests = " and ".join(f"{a} {op} {n}" for a, op, n in self.tests)
        body = "; ".join(map(_statement, self.body)) or "skip"
        if self.quorum and self.quorum.form == "values":
            body = f"let v = max(w for w in got); {body}"
        return f"{head}{f' when {tests}' if tests else ''} {{ {body} }}"


def _statement(statement: Statement) -> str:
    match statement:
        case ("set", var, value):
            return f"{var} := {value}"
        case ("send", kind, value, "s"):
            return f"reply {kind}({value})"
        case ("send", kind, value, target):
            return f"send {kind}({value}) to {target}"
        case (_, kind, value, role):
            return f"broadcast {kind}({value}) to {role}"
        case _:
            raise AssertionError(statement)


@dataclass(frozen=True)
class Role:
    name: str
    size: int
    variables: tuple[tuple[str, str], ...]  # name, storage; all are 0..1 and begin with 0
    start: tuple[Statement, ...]
    code: tuple[Code, ...]
    process: tuple[tuple[Code, ...], ...] = ()  # the arms of each `receive`
    loops: bool = False
    on_start: tuple[Statement, ...] = ()

    def text(self) -> str:
        lines = [f"  {storage} {name}: 0..1 = 0" for name, storage in self.variables]
        if self.start:
            lines.append(f"  start {{ {'; '.join(map(_statement, self.start))} }}")
        if self.on_start:
            lines.append(f"  on start {{ {'; '.join(map(_statement, self.on_start))} }}")
        if self.process:
            body = "; ".join(
                f"receive {{ {' '.join(map(Code.arm, arms))} }}" for arms in self.process
            )
            lines.append(f"  process {{ {f'loop {{ {body} }}' if self.loops else body} }}")
        lines += [code.text(i) for i, code in enumerate(self.code)]
        return "\n".join([f"role {self.name}[{self.size}] {{", *lines, "}"])


@dataclass(frozen=True)
class Fault:
    """`crash A`, `restart A`, `omit send A`, `omit receive A`, `slow A`, `byzantine A`, `lose`, `duplicate`,
    `corrupt`, `reorder`, `partition [asymmetric] [heals]`, with a limit on occurrences or nodes.
    """

    name: str
    role: str
    limit: int | None  # `Meaning` needs a number
    whole: bool = False  # between steps
    flags: str = ""  # of `byzantine`: `from start`, `replaying`

    def text(self) -> str:
        words = f"{self.name} {self.role}".strip()
        limit = "" if self.limit is None else f" at most {self.limit}"
        return f"  {words}{limit}{' between steps' if self.whole else ''} {self.flags}".rstrip()


@dataclass(frozen=True)
class Protocol:
    network: str
    roles: tuple[Role, ...]
    faults: tuple[Fault, ...]
    counted: bool = False

    @property
    def signed(self):
        return any("replaying" in fault.flags for fault in self.faults)

    def text(self) -> str:
        options = " counted" * self.counted + " signed" * self.signed
        faults = "\n".join(["faults {", *(f.text() for f in self.faults), "}"])
        kinds = "\n".join(f"message {kind}(v: 0..1){options}" for kind in "MN")
        parts = [f"network {self.network}", kinds, *(r.text() for r in self.roles), faults]
        return "spec random_protocol\n" + "\n".join(parts) + "\n"


# ---------------------------------------------------------------- what it means

TOP = (0, None, 0)


@dataclass(frozen=True)
class State:
    """What is in the variables, who is down (`gone`: for ever), what is in flight, what may happen, and to
    whom it has happened.
    """

    values: tuple[tuple[Node, str, int], ...]
    down: frozenset[Node]
    gone: frozenset[Node]
    flying: tuple[Message, ...]  # in the order in which they were sent
    left: tuple[int, ...]
    struck: tuple[frozenset[Node], ...]
    cut: frozenset[tuple[Node, Node]] = frozenset()
    started: frozenset[Node] = frozenset()
    votes: frozenset = (
        frozenset()
    )  # (collector, sender, value); a collector is (node, "on" or "receive", index)
    positions: frozenset = (
        frozenset()
    )  # (node, (receive, arm or None, statement)) unless at the top
    signatures: frozenset = frozenset()  # (kind, value, signer), if a node can replay

    def position(self, node):
        return dict(self.positions).get(node, TOP)

    def move(self, node, position):
        positions = dict(self.positions) | {node: position}
        return replace(self, positions=frozenset(p for p in positions.items() if p[1] != TOP))

    def forget(self, *collector):
        """Drop the votes of the collectors that begin like this."""
        return replace(
            self, votes=frozenset(v for v in self.votes if v[0][: len(collector)] != collector)
        )

    def get(self, node: Node, var: str) -> int:
        return next(value for n, name, value in self.values if (n, name) == (node, var))

    def put(self, node: Node, var: str, value: int) -> State:
        values = tuple((n, a, value if (n, a) == (node, var) else x) for n, a, x in self.values)
        return replace(self, values=values)

    def spend(self, fault: int) -> State:
        left = tuple(n - (i == fault) for i, n in enumerate(self.left))
        return replace(self, left=left)

    def strike(self, fault: int, node: Node) -> State:
        """It happens to a node; once is for ever."""
        if node in self.struck[fault]:
            return self
        struck = (s | {node} if i == fault else s for i, s in enumerate(self.struck))
        return replace(self.spend(fault), struck=tuple(struck))

    def may_strike(self, fault: int, node: Node) -> bool:
        return self.left[fault] > 0 or node in self.struck[fault]


class Meaning:
    """The steps of a protocol."""

    def __init__(self, protocol: Protocol) -> None:
        self.protocol = protocol
        self.roles = {role.name: role for role in protocol.roles}
        self.fifo = protocol.network == "fifo"

    def nodes(self, role: str) -> list[Node]:
        return [(role, i) for i in range(1, self.roles[role].size + 1)]

    def canonical(self, state: State) -> State:
        """In a bag no order counts, in queues that of one pair."""
        key = (lambda m: (m[2], m[3])) if self.fifo else None
        return replace(state, flying=tuple(sorted(state.flying, key=key)))

    def list_initial(self):
        """The initial states, for all choices of nodes that are Byzantine from the start."""
        choices = [()]
        for number, fault in enumerate(self.protocol.faults):
            nodes = self.nodes(fault.role) if "from start" in fault.flags else []
            choices = [
                (*chosen, *((number, node) for node in more))
                for chosen in choices
                for size in range(len(nodes) + 1)
                for more in combinations(
                    [n for n in nodes if n not in {c[1] for c in chosen}], size
                )
                if size <= fault.limit
            ]
        return list(dict.fromkeys(map(self.initial, choices)))

    def initial(self, liars=()) -> State:
        nodes = [n for role in self.protocol.roles for n in self.nodes(role.name)]
        values = tuple((n, var, 0) for n in nodes for var, _ in self.roles[n[0]].variables)
        limits = tuple(f.limit for f in self.protocol.faults)
        struck = (frozenset[Node](),) * len(limits)
        state = State(values, frozenset(), frozenset(), (), limits, struck)
        for number, node in liars:
            state = self.turn(state, number, node)
        for node in nodes:
            if node not in state.down:
                *_, state = self.run(self.roles[node[0]].start, state, node, None)
        return self.canonical(state)

    # ------------------------------------------------------------ code

    def run(
        self, body: tuple[Statement, ...], state: State, me: Node, taken: Message | None
    ) -> Iterator[State]:
        """The state before the first statement, and wherever a crash may fall; the end comes last."""
        yield state
        for statement in body:
            value = statement[-1] if statement[0] == "set" else statement[2]
            number = self.value(value, state, me, taken)
            if statement[0] == "set":
                state = state.put(me, statement[1], number)
            else:
                to = self.targets(statement, taken)
                some = chain.from_iterable(combinations(to, n) for n in range(len(to)))
                yield from (self.sent(state, statement[1], number, me, part) for part in some)
                state = self.sent(state, statement[1], number, me, to)
            yield state

    def targets(self, statement: Statement, taken: Message | None) -> tuple[Node, ...]:
        match statement:
            case ("broadcast", _, _, role):
                return tuple(self.nodes(role))
            case (_, _, _, "s"):
                assert taken is not None
                return (taken[2],)
            case (_, _, _, target):
                role, _, number = target.partition(".")
                return ((role, int(number)),)
            case _:
                raise AssertionError(statement)

    def sent(self, state: State, kind: str, value: int, me: Node, to: tuple[Node, ...]) -> State:
        new = tuple((kind, value, me, node) for node in to if node not in state.gone)
        return replace(
            self.sign(state, [(kind, value, me)] if to else []), flying=(*state.flying, *new)
        )

    def sign(self, state, messages):
        return replace(
            state, signatures=state.signatures.union(messages if self.protocol.signed else ())
        )

    def value(self, text: str, state: State, me: Node, taken: Message | None) -> int:
        if text == "v":
            assert taken is not None
            return taken[1]
        return int(text) if text.isdigit() else state.get(me, text)

    def accepts(self, code: Code, state: State, me: Node, taken: Message | None) -> bool:
        return all(
            (self.value(a, state, me, taken) == n) is (op == "==") for a, op, n in code.tests
        )

    # ------------------------------------------------------------ steps

    def successors(self, state: State) -> Iterator[State]:
        for body, before, node, taken in self.steps(state):
            if self.protocol.network == "synchronous":  # with crashes between steps only
                yield from self.rendezvous(body, before, node, taken)
                continue
            states = list(self.run(body, before, node, taken))
            yield states[-1]
            for number, fault in self.crashes(state, node):
                if not fault.whole:
                    # A crash before `on start` has had any effect is a crash before it.
                    cuts = (
                        states
                        if before.started == state.started
                        else (s for s in states if s != before)
                    )
                    yield from (self.stopped(s.spend(number), node, fault) for s in cuts)
        yield from self.faults(state)

    def rendezvous(self, body, state, me, taken):
        """The states after code whose messages are handled as they are sent."""
        states = {state}
        for statement in body:
            before, states = states, set()
            for one in before:
                value = self.value(statement[2], one, me, taken)
                if statement[0] == "set":
                    states.add(one.put(me, statement[1], value))
                    continue
                reached = {self.sign(one, [(statement[1], value, me)])}
                for to in self.targets(statement, taken):
                    if to not in one.down and (me, to) not in one.cut:
                        steps = [
                            step
                            for s in reached
                            for step in self.arrivals((statement[1], value, me, to), s)
                        ]
                        reached = {s for step in steps for s in self.rendezvous(*step)}
                states |= reached
        return states

    def steps(self, state):
        """The enabled steps, each as the arguments of `run`."""
        for taken, rest in (*self.deliverable(state), *self.made_up(state)):
            ready = self.has_started(state, taken[3]) or self.protocol.network == "synchronous"
            if ready and taken[2:] not in state.cut:
                yield from self.arrivals(taken, rest)
        for taken in self.replayed(state):
            if self.has_started(state, taken[3]) or self.protocol.network == "synchronous":
                yield from self.arrivals(taken, state)
        for node in self.everyone() - state.down:
            role = self.roles[node[0]]
            if not self.has_started(state, node):
                yield role.on_start, replace(state, started=state.started | {node}), node, None
                continue
            for collector, code in self.listening(state, node):
                if code.quorum:
                    yield from self.complete(collector, code, state)
                elif not code.message and self.accepts(code, state, node, None):
                    yield self.enter(collector, code, state, None)
            index, arm, done = state.position(node)
            if arm is not None:
                body = role.process[index][arm].body[done : done + 1]
                yield body, self.advance(state, node, index, arm, done + 1), node, None

    def everyone(self):
        return {node for role in self.roles for node in self.nodes(role)}

    def has_started(self, state, node):
        return node in state.started or not self.roles[node[0]].on_start

    def listening(self, state, node):
        """A node's actions and handlers, and the arms of the `receive` that it waits at."""
        role = self.roles[node[0]]
        yield from (((node, "on", i), code) for i, code in enumerate(role.code))
        index, arm, _ = state.position(node)
        if arm is None and index < len(role.process):
            yield from (((node, "receive", i), code) for i, code in enumerate(role.process[index]))

    def enter(self, collector, code, state, taken):
        """A handler runs at once; an arm only moves the process to its first statement."""
        node, sort, arm = collector
        if sort == "on":
            return code.body, state.forget(*collector), node, taken
        return (
            (),
            self.advance(state.forget(node, sort), node, state.position(node)[0], arm, 0),
            node,
            None,
        )

    def advance(self, state, node, index, arm, done):
        role = self.roles[node[0]]
        if done < len(role.process[index][arm].body):
            return state.move(node, (index, arm, done))
        return state.move(
            node, TOP if role.loops and index + 1 == len(role.process) else (index + 1, None, 0)
        )

    def arrivals(self, message, state):
        """The steps that can take a message."""
        kind, value, sender, node = message
        takers = [
            (collector, code)
            for collector, code in self.listening(state, node)
            if code.message == kind
            and (
                self.matches(code, state, node, sender, value)
                if code.quorum
                else self.accepts(code, state, node, message)
            )
        ]
        if self.protocol.counted and (handlers := [one for one in takers if one[0][1] == "on"]):
            tallied = state
            for collector, code in handlers:
                tallied = self.vote(collector, code, tallied, message) if code.quorum else tallied
            bodies = [code.body for _, code in handlers if not code.quorum] or [()]
            yield from ((body, tallied, node, message) for body in bodies)
            takers = takers[len(handlers) :]
        for collector, code in takers:
            if not code.quorum:
                yield self.enter(collector, code, state, message)
            elif (voted := self.vote(collector, code, state, message)) != state:
                yield from self.complete(collector, code, voted) or [((), voted, node, None)]
            elif self.protocol.counted or self.protocol.network != "unordered":
                yield (), state, node, None

    def matches(self, code, state, node, sender, value):
        a, b = state.get(node, "a"), state.get(node, "b")
        member = sender[0] == "A" and (b == 1 or sender[1] == a + 1)
        return {"round": value == b, "members": member}.get(code.quorum.form, True)

    def valid_votes(self, collector, code, state):
        return {
            sender: value
            for c, sender, value in state.votes
            if c == collector and self.matches(code, state, c[0], sender, value)
        }

    def vote(self, collector, code, state, message):
        _, value, sender, _ = message
        if sender in self.valid_votes(collector, code, state):
            return state
        others = frozenset(v for v in state.votes if v[:2] != (collector, sender))
        kept = value if code.quorum.form in ("round", "values") else 0
        return replace(state, votes=others | {(collector, sender, kept)})

    def complete(self, collector, code, state):
        votes = self.valid_votes(collector, code, state)
        if len(votes) < code.quorum.count or not self.accepts(code, state, collector[0], None):
            return []
        return [self.enter(collector, code, state, (code.message, max(votes.values())))]

    def deliverable(self, state: State) -> Iterator[tuple[Message, State]]:
        """The messages that may arrive, each with the state without it."""
        pairs: set[tuple[Node, Node]] = set()
        for place, (_, _, sender, to) in enumerate(state.flying):
            first = (sender, to) not in pairs
            pairs.add((sender, to))
            if to not in state.down and (first or not self.fifo):
                rest = state.flying[:place] + state.flying[place + 1 :]
                yield state.flying[place], replace(state, flying=rest)

    def made_up(self, state: State) -> Iterator[tuple[Message, State]]:
        """What a byzantine node may say: of the kinds that its role sends, or nobody."""
        for fault, struck in zip(self.protocol.faults, state.struck, strict=True):
            for liar in struck if fault.name == "byzantine" else ():
                for role in self.protocol.roles:
                    for to in set(self.nodes(role.name)) - state.down:
                        yield from (((*m, to), state) for m in self.sayable(liar))

    def sayable(self, liar):
        unsent = {"M", "N"}.difference(*map(self.sent_by, self.roles))
        return [(kind, v, liar) for kind in unsent | self.sent_by(liar[0]) for v in (0, 1)]

    def replayed(self, state):
        """Whatever has been signed, to every node that a replaying node can reach."""
        for fault, struck in zip(self.protocol.faults, state.struck, strict=True):
            for liar in struck if "replaying" in fault.flags else ():
                reached = (to for to in self.everyone() - state.down if (liar, to) not in state.cut)
                yield from ((*message, to) for to in reached for message in state.signatures)

    def turn(self, state, number, node):
        """A node becomes Byzantine."""
        silent = tuple(m for m in state.flying if m[2] != node)
        state = self.sign(replace(state.strike(number, node), flying=silent), self.sayable(node))
        return self.stopped(state, node, self.protocol.faults[number])

    def sent_by(self, role: str) -> set[str]:
        code = self.roles[role]
        bodies = (
            code.start,
            code.on_start,
            *(part.body for part in chain(code.code, *code.process)),
        )
        return {statement[1] for body in bodies for statement in body if statement[0] != "set"}

    def crashes(self, state: State, node: Node) -> Iterator[tuple[int, Fault]]:
        for number, fault in enumerate(self.protocol.faults):
            stops = fault.name in ("crash", "restart")
            if (
                stops
                and fault.role == node[0]
                and state.left[number] > 0
                and node not in state.down
            ):
                yield number, fault

    def stopped(self, state: State, node: Node, fault: Fault) -> State:
        for var, storage in self.roles[node[0]].variables:
            if storage == "volatile":
                state = state.put(node, var, 0)
        state = replace(state.forget(node).move(node, TOP), down=state.down | {node})
        if fault.name == "restart":
            return state
        flying = tuple(m for m in state.flying if m[3] != node)
        return replace(state, gone=state.gone | {node}, flying=flying)

    def faults(self, state: State) -> Iterator[State]:
        for role in self.protocol.roles:
            for node in self.nodes(role.name):
                for number, fault in self.crashes(state, node):
                    yield self.stopped(state.spend(number), node, fault)
        for node in state.down - state.gone:
            yield replace(state, down=state.down - {node})
        for number, fault in enumerate(self.protocol.faults):
            yield from self.struck(state, number, fault)
            if "heals" in fault.name:
                yield replace(state, cut=frozenset())
            if state.left[number] == 0:
                continue
            if fault.name.startswith("partition"):
                cuts = set(self.cuts(fault)) - {state.cut}
                yield from (replace(state.spend(number), cut=cut) for cut in cuts)
            for place, message in enumerate(state.flying):
                rest = state.flying[:place] + state.flying[place + 1 :]
                if fault.name == "lose":
                    yield replace(state.spend(number), flying=rest)
                behind = self.fifo and any(m[2:] == message[2:] for m in state.flying[:place])
                if fault.name == "reorder" and behind:
                    yield replace(state.spend(number), flying=(message, *rest))
                if fault.name == "corrupt":
                    other = (message[0], 1 - message[1], *message[2:])
                    changed = (*state.flying[:place], other, *state.flying[place + 1 :])
                    yield replace(state.spend(number), flying=changed)
                if fault.name == "duplicate":
                    copied = (*state.flying[:place], message, *state.flying[place:])
                    yield replace(state.spend(number), flying=copied)

    def cuts(self, fault):
        nodes = self.everyone()
        for side in chain.from_iterable(combinations(nodes, n) for n in range(1, len(nodes))):
            out = frozenset((a, b) for a in side for b in nodes.difference(side))
            yield out if "asymmetric" in fault.name else out | {(b, a) for a, b in out}

    def struck(self, state: State, number: int, fault: Fault) -> Iterator[State]:
        """What happens to nodes that goes on to happen."""
        for node in self.nodes(fault.role) if fault.role else ():
            new = state.left[number] > 0 and node not in state.struck[number]
            if fault.name == "slow" and new:
                yield state.strike(number, node)
            may_turn = fault.name == "byzantine" and "from start" not in fault.flags
            if may_turn and new and node not in state.down:
                yield self.turn(state, number, node)
            for place, message in enumerate(state.flying):
                end = {"omit send": message[2], "omit receive": message[3]}.get(fault.name)
                if end == node and state.may_strike(number, node):
                    rest = state.flying[:place] + state.flying[place + 1 :]
                    yield replace(state.strike(number, node), flying=rest)


def states(protocol: Protocol, limit: int) -> int:
    """How many states a protocol has."""
    meaning = Meaning(protocol)
    waiting = deque(meaning.list_initial())
    seen = set(waiting)
    while waiting:
        for successor in map(meaning.canonical, meaning.successors(waiting.popleft())):
            if successor not in seen:
                seen.add(successor)
                waiting.append(successor)
        if len(seen) > limit:
            raise TooLarge
    return len(seen)
