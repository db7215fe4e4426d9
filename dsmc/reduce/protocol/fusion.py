"""Extends each action to a transaction: right movers, at most one other step, then left movers.

A later step runs only if it is enabled, so a transaction never blocks. Each control point occurs at most once
in each phase, so a loop cannot postpone other nodes. All actions stay, for the points at which one ends.
"""

from __future__ import annotations

import itertools
import math
from collections.abc import Callable, Iterable, Mapping, Sequence

from dsmc.base.frozen import replace
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir.build import any_of, conj
from dsmc.ir.fresh import rename_locals
from dsmc.ir.names import own
from dsmc.ir.simplify import simplify, simplify_block
from dsmc.ir.total import total
from dsmc.reduce.dead import followed_by
from dsmc.reduce.plan import Generation
from dsmc.reduce.protocol.local import Process, find_condition, is_exclusive
from dsmc.reduce.protocol.network import Envelope, Network, Route, Step, without_drop

#: The label of the phase that the first step which is no right mover ends.
_PHASE = own("right_movers")
#: The most paths through the right movers of a transaction. Paths that rejoin are searched only once
#: if the state between them is stored.
_MAX_PATHS = 256


class Fusion:
    """Adds the steps of one process to one action. `merged` names them, and `moved` the movers."""

    def __init__(self, process: Process) -> None:
        self._process, self._network = process, process.network
        self._numbers = itertools.count()
        self.merged: set[str] = set()
        self.moved: set[str] = set()

    def extend(self, original: str, action: y.Action) -> y.Action:
        """Return the transaction that begins with an action, which was made from the `original`."""
        process, network = self._process, self._network
        own_steps = ((point, st) for point, steps in process.points.items() for st in steps)
        start = next(
            (p for p, st in own_steps if st.action.name == original and not st.crashes), None
        )
        if start is None:
            is_plain = action in network.system.actions
            return replace(action, body=self._receive(action, action.body)) if is_plain else action
        body, first = action.body, [action.body]
        if start in self._list_stops():  # elsewhere the code would rarely run
            middle, reached = self._defer(start, original, body)
            body = followed_by(self._call(original, body), *middle)
            first += (step.body for step in reached)
        tail = self._advance(first)
        within = network.system.within
        if tail and self._may_leave(body):
            # No step is taken from a state outside the constraint.
            names = {name: name + own(".within") for name in x.bound_in(within)}
            is_total = total(within, network.functions)
            tail = (s.If(x.renamed(within, names), tail, ()),) if is_total else ()
        return replace(action, body=followed_by(body, *tail))

    def _list_stops(self) -> set[int]:
        """The control points at which a transaction usually ends."""
        process = self._process
        steps = (step for steps in process.points.values() for step in steps)
        ends = [step.body for step in steps if step.action.name not in process.right]
        ends += (step.body for step in process.receipts)
        ends += (st.body for p in self._sort(ends, process.local) for st in process.local[p])
        stops = (process.points.keys() - process.open).union(*map(process.list_targets, ends))
        passed = {*process.local, *map(process.find_point, process.receipts)}
        return (stops - passed) | process.entries

    def _may_leave(self, body: s.Block) -> bool:
        return bool(s.assigned(body) & self._network.reads(self._network.system.within))

    def _sort(
        self,
        first: Iterable[s.Block],
        points: Mapping[int, list[Step]],
        goes_on: Callable[[Step], bool] = lambda _: True,
    ) -> list[int]:
        """Return the points that can follow some blocks, each before its successors except in a loop."""
        seen: set[int] = set()
        order: list[int] = []

        def visit(body: s.Block) -> None:
            for point in self._process.list_targets(body):
                if point in points and point not in seen:
                    seen.add(point)
                    for step in filter(goes_on, points[point]):
                        visit(step.body)
                    order.insert(0, point)

        for body in first:
            visit(body)
        return order

    def _note(self, steps: Iterable[Step], *, are_movers: bool) -> None:
        names = {step.action.name for step in steps}
        self.merged |= names
        self.moved |= names if are_movers else set()

    # ------------------------------------------------------------ right movers

    def _defer(self, start: int, name: str, body: s.Block) -> tuple[s.Block, list[Step]]:
        """Return the code and the steps that follow a right mover, up to the first other step."""
        process = self._process
        points = {point: steps for point, steps in process.open.items() if point != start}
        order = self._sort([body], points, lambda step: step.action.name in process.right)
        if process.generation > Generation.RELEASE_CF67BFBE:
            order = self._limit_paths(order)
        steps = [step for point in order for step in process.points[point]]
        has_call = any(step.action.name in process.requests for step in steps)
        if name not in process.leading or not (has_call or {*order} - {*process.local}):
            return (), []

        def run(step: Step) -> s.Block:
            code = self._call(step.action.name, step.body)
            code = embed(code, own(f".step{next(self._numbers)}"))
            return code if step.action.name in process.right else (*code, s.Leave(_PHASE))

        self._note(steps, are_movers=False)
        self.moved |= {name, *(step.action.name for step in steps)} & process.right
        code = (_take_any(points[point], run) for point in order)
        tests = (rename_locals((st,), own(f".first{n}")) for n, st in enumerate(code))
        return (s.Scoped(_PHASE, tuple(itertools.chain(*tests))),), steps

    def _limit_paths(self, order: list[int]) -> list[int]:
        """Drop the points at which a transaction would have too many paths; it ends there instead."""
        process, kept = self._process, list[int]()
        paths = dict.fromkeys(order, 1)
        for point in order:
            steps = process.open[point]
            counts = [_count_picks(step.body) for step in steps]
            count = paths[point] * (max(counts) if is_exclusive(steps) else sum(counts))
            if count <= _MAX_PATHS or not kept:
                kept.append(point)
            for target in (p for step in steps for p in process.list_targets(step.body)):
                paths[target] = max(paths.get(target, 1), count)
        return kept

    def _call(self, name: str, body: s.Block) -> s.Block:
        """Let the handler of a request run right after the step that sends it, if it is enabled."""
        network, route = self._network, self._process.requests.get(name)
        handlers = network.deliveries(route) if route else []
        if route is None or not handlers:
            return body
        self._note(handlers, are_movers=False)
        self.moved.add(name)
        suffix = own(f".call{next(self._numbers)}")

        def run(step: Step) -> s.Block:
            code = self._receive(step.action, step.body)
            return embed(code, own(f".handler{next(self._numbers)}"))

        names = (local.name for local in route.locals)
        (answer,) = rename_locals((_take_any(handlers, run),), suffix, names)
        assert isinstance(answer, s.If)
        at_once = x.Local(own("at_once") + suffix, x.TRUE.type)
        code: s.Block = ()
        for st in body:
            if message := network.sent_by(without_drop(st)):
                is_kept = x.TRUE if without_drop(st) is st else x.negation(*s.exprs_of(st))
                marks = () if without_drop(st) is st else s.blocks_of(st)[-1][1:]
                code += _bind(route, message, suffix)
                code += (s.Let(at_once.name, conj(is_kept, answer.condition)),)
                code += (s.If(at_once, marks, (st,)),)
            else:
                code += (st,)
        return (*code, replace(answer, condition=at_once))

    # ------------------------------------------------------------ left movers

    def _advance(self, first: Iterable[s.Block]) -> s.Block:
        """Return the code of the left movers that can follow some steps of the process."""
        local = self._process.local
        tail: s.Block = ()
        for number, point in enumerate(self._sort(first, local)):
            self._note(self._process.points[point], are_movers=True)
            choice: s.Block = ()
            for step in local[point]:
                choice = (s.If(step.guard, step.body, choice),)
            tail += embed(choice, own(f".then{number}"))
        return tail

    def _receive(self, action: y.Action, body: s.Block) -> s.Block:
        """Replace each reply that an action sends by its receipt, if the process is waiting for it."""
        receipts = self._process.receipts

        def receive(message: Envelope, send: s.Statement) -> s.Block:
            routes = (step.route for step in receipts if step.route)
            route = next((route for route in routes if route.carries(message) == x.TRUE), None)
            if route is None:
                return (send,)
            steps = [step for step in receipts if step.route == route]
            suffix = own(f".{self._process.role.name}.reply{next(self._numbers)}")
            self._note(steps, are_movers=True)
            code: s.Block = (send,)
            for point in dict.fromkeys(map(self._process.find_point, steps)):
                here = [step for step in steps if self._process.find_point(step) == point]
                (test,) = rename_locals(
                    (_take_any(here, run),), suffix, (local.name for local in route.locals)
                )
                assert isinstance(test, s.If)
                code = (replace(test, orelse=code),)
            return simplify_block((*_bind(route, message, suffix), *code))

        def run(step: Step) -> s.Block:
            code = (*step.body, *self._advance([step.body]))
            return embed(code, own(f".arm{next(self._numbers)}"))

        if not (receipts and action.origin.kind.is_own) or self._may_leave(body):
            return body
        return replace_sends(self._network, body, receive)


def _count_picks(body: s.Block) -> int:
    """Return the most choices that the `pick`s of a step have. An unknown domain counts as two."""
    domains = (simplify(st.domain) for st in s.walk(body) if isinstance(st, s.Pick))
    return math.prod(len(e.value) if isinstance(e, x.Lit) else 2 for e in domains)


def _take_any(steps: Sequence[Step], run: Callable[[Step], s.Block]) -> s.If:
    """Return code that takes one of the enabled steps, unless the system may rest without them."""
    test = any_of(find_condition(step) for step in steps if step.action.origin.kind.is_work)
    if is_exclusive(steps):
        first, *second = map(run, steps)
        return s.If(test, (s.If(steps[0].guard, first, *second),) if second else first)
    return s.If(test, (s.Choose(tuple((s.Require(step.guard), *run(step)) for step in steps)),))


def _bind(route: Route, message: Envelope, suffix: str) -> s.Block:
    return tuple(s.Let(name + suffix, e) for name, e in route.bind(message).items())


def replace_sends(
    network: Network, block: s.Block, change: Callable[[Envelope, s.Statement], s.Block]
) -> s.Block:
    """Return a block in which each statement that sends a message has been changed."""

    def visit(statement: s.Statement) -> s.Block:
        if message := network.sent_by(statement):
            return change(message, statement)
        return (s.map_parts(statement, lambda e: e, lambda b: replace_sends(network, b, change)),)

    return tuple(made for statement in block for made in visit(statement))


def embed(body: s.Block, suffix: str, free: Iterable[str] = ()) -> s.Block:
    """Return the body of a step as a part of another, with a suffix on its names, labels and `free` names."""

    def relabel(block: s.Block) -> s.Block:
        inner = (s.map_parts(st, lambda e: e, relabel) for st in block)
        return tuple(
            replace(st, name=st.name + suffix) if isinstance(st, s.Scoped | s.Leave) else st
            for st in inner
        )

    code = relabel(rename_locals(body, suffix, free))
    return (s.Scoped(suffix, code),) if s.Leave() in s.walk(body) else code
