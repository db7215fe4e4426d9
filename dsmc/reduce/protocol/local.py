"""Classifies the steps of a process as left and right movers (Lipton, CACM 1975).

A step that shares nothing with other code and that no property can see moves both ways. A send and the
response to an operation move only left; a receipt and an invocation move only right. `fusion` joins the
steps into transactions, and docs/design/movers.md has the argument.
"""

from __future__ import annotations

import itertools
from collections.abc import Collection, Iterator, Sequence

from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.access import Keys, of_property, reads
from dsmc.ir.build import conj, me, read
from dsmc.ir.joining import ends_of
from dsmc.ir.names import FROM
from dsmc.ir.ops import Op
from dsmc.ir.simplify import simplify
from dsmc.ir.system import LOST
from dsmc.ir.width import count_elements
from dsmc.reduce.plan import Generation
from dsmc.reduce.protocol.formulas import evaluated
from dsmc.reduce.protocol.network import Network, Route, Step, without_drop
from dsmc.reduce.protocol.operations import Operations
from dsmc.reduce.protocol.replies import Calls


def find_processes(
    network: Network,
    taken: Collection[str] = (),
    operations: Operations | None = None,
    generation: Generation = Generation.CURRENT,
) -> Iterator[Process]:
    """Yield the processes that have movers. Other reductions move the actions that are `taken`.

    Without `operations`, only left movers are found, and no event of an operation is one.
    """
    for variable in y.Purpose.COUNTER.select(network.system.variables).values():
        process = Process(network, variable, operations, taken, generation)
        if generation.is_narrow and isinstance(t.parts(variable.type)[-1], t.Map):
            continue  # threads
        if process.local or process.receipts or process.right or process.requests:
            yield process


class Process:
    """The steps at each control point of a process, and how they move."""

    #: The variables whose writes do not outlast their step.
    _scratch = frozenset[str]()
    #: The statements that a left mover may not contain.
    _NOT_LEFT: tuple[type, ...] = (s.Pick, s.Choose, s.Require, s.Leave)

    def __init__(
        self,
        network: Network,
        counter: y.Variable,
        operations: Operations | None,
        taken: Collection[str],
        generation: Generation = Generation.CURRENT,
    ) -> None:
        self.generation = generation
        assert counter.owner is not None
        self.network, self.role, self.counter = network, counter.owner, counter
        self.node, self._operations = simplify(me(self.role)), operations or Operations()
        #: The control point of the acting node, if it has one thread.
        self.position = read(counter, self.node)
        #: The node, and the thread if there are several.
        self._keys: Keys = (self.node,)
        self.points: dict[int, list[Step]] = {}
        others: list[Step] = []
        for step in network.steps:
            point = self.find_point(step)
            (others if point is None else self.points.setdefault(point, [])).append(step)
        own_steps = [step for steps in self.points.values() for step in steps]
        self._crashes = any(map(self._stops_or_restarts, others))
        self._note_sharing(own_steps, others)
        #: The control points at which the process starts.
        self.entries = {*self.list_targets(network.system.init)}
        self.entries.update(*(self.list_targets(step.body) for step in others))
        #: The control points at which the only possible step is a left mover.
        self.local: dict[int, list[Step]] = {}
        #: The left movers that may run as soon as their message is sent.
        self.receipts: list[Step] = []
        #: The control points at which a transaction may go on, whichever step comes next.
        self.open: dict[int, list[Step]] = {}
        #: The actions that are right movers under their guards in `open`, and those that always are.
        self.right, self.leading = set[str](), set[str]()
        #: For each action that moves right up to the handler of its request, the route of that request.
        self.requests: dict[str, Route] = {}
        self._may_defer = operations is not None
        self._classify(own_steps, others, taken)

    def _classify(self, own_steps: list[Step], _: list[Step], taken: Collection[str], /) -> None:
        """Find the movers, given the steps of the process and all others."""
        network = self.network
        calls = Calls(network, self.points, self.list_successors)
        is_caller = not (self._crashes or self._keys[1:])
        left = {
            point: steps
            for point, steps in self.points.items()
            if all(step.action.name not in taken and self._moves_left(step) for step in steps)
        }
        self.local = {point: steps for point, steps in left.items() if is_forced(steps)}
        self.receipts = [
            step
            for point, steps in left.items()
            if is_caller and calls.find_requests(point) is not None
            for step in steps
        ]
        movable = [st for st in own_steps if self._may_defer and st.action.name not in taken]
        self.right = self.leading = self._select_right(movable)
        self.open = {
            point: steps
            for point, steps in self.points.items()
            if all(not step.route and self._can_join(step, taken) for step in steps)
        }
        self.requests = {
            step.action.name: route
            for step in movable
            if is_caller
            and (route := self._find_request(step, calls))
            and all(st.consumes and self._can_join(st, taken) for st in network.deliveries(route))
        }

    def find_point(self, step: Step) -> int | None:
        """Return the control point of a step of this process."""
        if me(self.role) in step.locals and self.counter.name in step.writes:
            threads = tuple(x.Local(param.name, param.type) for param in step.params)
            for keys, point in filter(None, map(self._match_point, x.conjuncts(step.guard))):
                if keys == (self.node, *threads[: len(keys) - 1]):
                    self._keys = keys
                    return point
        return None

    def list_targets(self, body: s.Block) -> Iterator[int]:
        """Yield the control points that a block assigns."""
        for statement in s.walk(body):
            match statement:
                case s.Assign(s.Place(x.Global(self.counter.name)), x.Lit(point, t.Enum())):
                    yield point
                case s.Assign(s.Place(x.Global(self.counter.name)), x.Lit(points, t.Map(_, of))):
                    yield from points if isinstance(of, t.Enum) else ()

    def _match_point(self, test: x.Expr) -> tuple[Keys, int] | None:
        match test:
            case x.Apply(Op.EQ, (place, x.Lit(point, t.Enum()))):
                found = next(reads(place), None)
                if found and (found.variable, found.e) == (self.counter.name, place):
                    return found.keys, point
        return None

    def list_successors(self, point: int, step: Step) -> Iterator[int]:
        """The control points at which a step may leave the process."""
        moves = [st for st in s.walk(step.body) if self.counter.name in s.assigned((st,))]
        if any(isinstance(st, s.Assign) and not isinstance(st.value, x.Lit) for st in moves):
            yield from t.values(
                next(of for of in t.inside(self.counter.type) if isinstance(of, t.Enum))
            )
        yield from self.list_targets(step.body)
        always = any(isinstance(st, s.Assign) and st in step.body for st in moves)
        if not always or s.Leave() in s.walk(step.body):
            yield point

    # ------------------------------------------------------------ what is shared

    def _note_sharing(self, own_steps: Sequence[Step], others: Sequence[Step]) -> None:
        """Find what the properties, other code and other threads read and write."""
        network, system = self.network, self.network.system
        self._is_alone = not (
            self._keys[1:]
            or any(st.action.origin.role == self.role.name for st in others)
            or any(self._list_queuing(step.body) for step in others)
            or any(self._list_queuing(step.body) - {self.node} for step in own_steps)
        )
        visible = (p for p in system.properties if not isinstance(p, y.AT_REST))
        foreign = [system.within, *(e for prop in visible for e in of_property(prop))]
        foreign += [f.body for f in system.functions]
        foreign += [e for step in others for e in evaluated(step.block)]
        foreign += [e for step in own_steps for e in self._remote_reads(step.block)]
        self._watched: set[int] = set()
        self._read = network.reads(*map(self._note_watched, foreign))
        self._written = {v for st in others if not self._stops_or_restarts(st) for v in st.writes}
        for step in (*own_steps, *filter(self._stops_or_restarts, others)):
            if step.action.origin.fault != "outage":  # which resets the process of every node
                self._written |= self._remote_writes(step.body)
        self._changing = {name for step in network.steps for name in step.writes}

    def _stops_or_restarts(self, step: Step) -> bool:
        origin = step.action.origin
        restarts = origin.kind is y.Kind.RECOVERY and origin.construct is y.Construct.RESTART
        return origin.role == self.role.name and (step.crashes or restarts)

    def _note_watched(self, e: x.Expr) -> x.Expr:
        """Record the control points that an expression tests for, and return it without these tests."""
        if tested := self._match_point(e):
            self._watched.add(tested[1])
            keys = tuple(filter(None, tested[0]))
            return x.Make(t.Tuple(tuple(key.type for key in keys)), keys)
        return x.map_children(self._note_watched, e)

    def _is_own(self, variable: str, keys: Keys) -> bool:
        """Can no other thread of this process mean the same place?"""
        if self.generation.is_narrow and self.network.system.variable(variable).owner != self.role:
            return False
        is_single = self.role.size == 1 and not self._keys[1:]
        is_apart = is_single or keys[: len(self._keys)] == self._keys
        return is_apart and variable not in self.network.system.channels

    def _remote_reads(self, block: s.Block) -> list[x.Expr]:
        places = (place for e in evaluated(block) for place in reads(e))
        return [place.e for place in places if not self._is_own(place.variable, place.keys)]

    def _remote_writes(self, block: s.Block) -> set[str]:
        places = (next(reads(st.place.value)) for st in s.walk(block) if isinstance(st, s.Assign))
        return {p.variable for p in places if not self._is_own(p.variable, p.keys)}

    def _is_private(self, step: Step, body: s.Block, ignored: Collection[str]) -> bool:
        """Does the step share only `ignored` variables, if it had this body?"""
        network, action, point = self.network, step.action, self.find_point(step)
        assert point is not None
        if not action.origin.kind.is_own or action.name in network.fired or self._has_params(step):
            return False
        code, written = (s.Require(step.guard), *body), s.assigned(body) - self._scratch
        calls = (p for e in evaluated(code) for p in x.walk(e) if isinstance(p, x.Call))
        remote = (*self._remote_reads(code), *(network.functions[c.function].body for c in calls))
        shared = written & (self._read | self._written) | network.reads(*remote) & self._changing
        shared |= network.reads(*evaluated(code)) & self._written
        # A synchronous handler writes the variables of its own node, which outlast the sender.
        variables = map(network.system.variable, written)
        lasting = (v.storage not in LOST or v.owner != self.role for v in variables)
        return not (
            shared.difference(ignored)
            or self._watched & {point, *self.list_successors(point, step)}
            or (self._crashes and (any(lasting) or shared))
        )

    def is_hidden(self, step: Step) -> bool:
        """Is the step private, apart from receiving a message?"""
        is_seen = step.writes & self.network.reads(self.network.system.expanded)
        return not is_seen and self._is_private(step, step.body, ())

    def is_whole(self, place: s.Place) -> bool:
        """Is it the acting node's whole value of a variable?"""
        return place.path == (s.Key(self.node),)

    def _has_params(self, step: Step) -> bool:
        return any(x.Local(param.name, param.type) not in self._keys for param in step.params)

    # ------------------------------------------------------------ left movers

    def _moves_left(self, step: Step) -> bool:
        """A choice would also move left, but fewer states remain if it is made late."""
        if any(isinstance(st, self._NOT_LEFT) for st in s.walk(step.body)):
            return False
        early = {*y.Purpose.EARLY.select(self.network.system.variables)}
        if step.action.name in self._operations.responses:
            early |= self._operations.variables
        body = step.body if self._crashes else self._without_sends(step.body)
        return self._is_private(step, body, early)

    def _list_queuing(self, block: s.Block) -> set[x.Expr]:
        """The role's nodes that send on FIFO links in a block, perhaps from a synchronous handler."""
        network = self.network
        routes = (route for route in network.routes if route.is_fifo and route.sender == self.role)
        sent = filter(None, map(network.sent_by, s.walk(block)))
        return {
            simplify(route.bind(message)[FROM])
            for route, message in itertools.product(routes, sent)
            if route.carries(message) != x.FALSE
        }

    def _without_sends(self, block: s.Block, *, is_request: bool = False) -> s.Block:
        """The block with each send that commutes with all other steps replaced by what it evaluates."""
        network = self.network
        channels = {route.channel.name for route in network.routes} - network.merging
        result: s.Block = ()
        for st in map(without_drop, block):  # a later crash drops the message just the same
            sent = network.sent_by(st)
            owns_queue = self._is_alone and self._list_queuing((st,)) == {self.node}
            is_unordered = sent and (sent.case is None or owns_queue or is_request)
            if sent and sent.channel.name in channels and is_unordered:
                result += tuple(s.Let("", e) for e in (sent.sender, sent.receiver, *sent.fields))
            else:
                result += (s.map_parts(st, lambda e: e, self._without_sends),)
        return result

    # ------------------------------------------------------------ right movers

    def _select_right(self, steps: Sequence[Step]) -> set[str]:
        """Return the actions whose steps all move right."""
        fixed = (step.action.name for step in steps if not self._moves_right(step, step.body))
        return {step.action.name for step in steps}.difference(fixed)

    def _moves_right(self, step: Step, body: s.Block) -> bool:
        network, route = self.network, step.route
        changed = step.writes | ({route.channel.name} if route else set())
        is_invocation = step.action.name in self._operations.invocations
        return (
            (route is None or (step.consumes and self._can_wait(route)))
            and changed.isdisjoint(network.reads(network.system.expanded))
            and self._is_private(step, body, self._operations.variables if is_invocation else ())
        )

    def _can_wait(self, route: Route) -> bool:
        """Can a message stay in flight for longer without blocking another, or being discarded?"""
        network, channel = self.network, route.channel
        others = (step for step in network.steps if step.action.name not in network.transport)
        is_discarded = any(channel in network.list_disturbed(step) for step in others)
        return self._is_unordered(route) and not (self._crashes or is_discarded)

    def _is_unordered(self, route: Route) -> bool:
        """Return whether a message in flight has no effect on other messages or on guards."""
        network = self.network
        is_counted = route.channel.name in (*network.merging, *network.system.watched)
        return not (route.is_fifo or is_counted)

    def _find_request(self, step: Step, calls: Calls) -> Route | None:
        """The route of the step's only message, if the process can do nothing until that is received."""
        network, point = self.network, self.find_point(step)
        sent = [m for m in map(network.sent_by, map(without_drop, step.body)) if m]
        if point is None or step.route or len(sent) != 1 or s.Leave() in s.walk(step.body):
            return None
        route = next((r for r in network.routes if r.carries(sent[0]) == x.TRUE), None)
        is_only = sum(1 for st in s.walk(step.body) if network.sent_by(st)) == 1
        is_call = (
            route is not None
            and is_only
            and self._moves_right(step, self._without_sends(step.body, is_request=True))
            and all(calls.waits_for(target, route) for target in self.list_successors(point, step))
        )
        return route if is_call else None

    def _can_join(self, step: Step, taken: Collection[str]) -> bool:
        """May the step be a later part of a transaction? It must be possible whenever it is enabled."""
        name = step.action.name
        rest = step.body[1:] if find_condition(step) != step.guard else step.body
        blocks = (isinstance(st, s.Require) or _may_be_empty(st) for st in s.walk(rest))
        has_params = step.params if step.route else self._has_params(step)
        return not (name in taken or name in self.network.fired or has_params or any(blocks))


def find_condition(step: Step) -> x.Expr:
    """Return the guard of a step, and that a `pick` at its start has a choice.

    A range that is too wide to quantify over is left out, unless its ends alone decide that.
    """
    match step.body:
        case (s.Pick(name, of, domain, where) as first, *_) if _may_be_empty(first):
            if count_elements(domain) <= t.MAX_DENSE:
                binder = x.Binder(name, of, domain, x.TRUE)
                return conj(step.guard, x.Fold(x.Quantifier.EXISTS, (binder,), where, t.BOOL))
            if where == x.TRUE and (ends := ends_of(domain)):
                return conj(step.guard, x.Apply(Op.LE, ends, t.BOOL))
    return step.guard


def _may_be_empty(statement: s.Statement) -> bool:
    match statement:
        case s.Pick(_, of, domain, where):
            is_filled = domain == x.whole(of) or (isinstance(domain, x.Lit) and domain.value)
            return where != x.TRUE or not is_filled
    return statement == s.Choose(())


def is_forced(steps: Sequence[Step]) -> bool:
    """Are these plain steps, of which at most one is enabled?"""
    return is_exclusive(steps) and all(step.action.origin.kind is y.Kind.STEP for step in steps)


def is_exclusive(steps: Sequence[Step]) -> bool:
    """Is it a single step, or the two branches of a test?"""
    if len(steps) != 2:
        return len(steps) == 1
    first, second = (x.conjuncts(step.guard) for step in steps)
    yes = conj(*(c for c in first if c not in second))
    no = conj(*(c for c in second if c not in first))
    return x.negation(yes) == no or yes == x.negation(no)
