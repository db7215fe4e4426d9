"""Where in the middle of a step a node may stop.

It stops before an effect that follows another one, and in a broadcast. An effect is what somebody can
tell: a message, a change of a variable of which something is left after a crash (a ghost is such a one), or
of one whose values on the way are noticed (see `noticed.py`), a `sync`, an event of a history. At any other
place the crash is one before the step or after it. When logs are checked, an `emit` is an effect too.
"""

from __future__ import annotations

from dsmc.base.frozen import replace
from dsmc.frontend.lower.flow.titles import is_match
from dsmc.frontend.lower.network.wire import list_sends
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.build import apply, conj, lit
from dsmc.ir.fresh import Fresh
from dsmc.ir.names import own
from dsmc.ir.ops import Op
from dsmc.ir.protocol import NetworkKind, Program

#: Here the node stops.
STOP = s.Mark("stop", ())


def stops_in(block: s.Block) -> bool:
    """Is there a place in some code where the node may stop?"""
    return any(st == STOP for st in s.walk(block))


def find_nested(program: Program) -> set[str]:
    """The synchronous messages whose handler may run after another one in the same step."""
    kinds = {m.kind.name for m in program.messages if m.network is NetworkKind.SYNCHRONOUS}
    nested: set[str] = set()

    def visit(block: s.Block, after: bool) -> None:
        for statement in block:
            sent = kinds & {kind for kind, _ in list_sends((statement,), program)}
            if sent and (after or isinstance(statement, s.For | s.While)):
                nested.update(sent)
            elif sent:
                for inner in s.blocks_of(statement):
                    visit(inner, False)
            after = after or bool(sent)

    for step in program.steps:
        visit(step.body, step.receive is not None and step.receive.kind in kinds)
    return nested


def _is_written(statement: s.Statement, rest: s.Block) -> bool:
    """Does it complete a statement of the spec? The `let`s that begin a call or a `match` do not."""
    if not isinstance(statement, s.Let):
        return not isinstance(statement, s.Mark)
    following = next((one for one in rest if one.span.source.name), None)
    is_argument = isinstance(following, s.Scoped) and following.span == statement.span
    return bool(statement.span.source.name) and not (is_argument or is_match(statement))


class Cutter:
    """Puts stops into code: before each effect but the first, and into broadcasts.

    If the code `is_once`, it matters that it has begun: any statement then counts as a first effect.
    """

    def __init__(
        self, told: set[str], fresh: Fresh, *, at_emits: bool, is_once: bool = False
    ) -> None:
        self._is_once = is_once
        self._at_emits = at_emits
        self._told = told
        self._fresh = fresh

    def cut(self, block: s.Block, after: bool) -> tuple[s.Block, bool]:
        """The block with stops; `after`: may something be seen of what happened before it?"""
        made: list[s.Statement] = []
        for position, statement in enumerate(block, 1):
            pieces, after = self._statement(statement, after)
            made += pieces
            after = after or (self._is_once and _is_written(statement, block[position:]))
        return tuple(made), after

    def _statement(self, statement: s.Statement, after: bool) -> tuple[s.Block, bool]:
        match statement:
            case s.Broadcast():
                return (*self._before(after), self._partly(statement)), True
            case s.Send() | s.Sync() | s.Event():
                return (*self._before(after), statement), True
            case s.Mark(s.EMIT) if self._at_emits:
                return (*self._before(after), statement), True
            case s.Assign(place) if place.base.name in self._told:
                return (*self._before(after), statement), True
            case s.Atomic(body):
                if not self._has_effect(body):
                    return (statement,), after
                return (*self._before(after), statement), True
            case s.For() | s.While() if self._is_once and not after:
                return self._cut_first_loop(statement), True
            case s.For() | s.While():
                body, inside = self.cut(statement.body, self._has_effect(statement.body) or after)
                return (replace(statement, body=body),), inside
            case _:
                return self._inside(statement, after)

    def _cut_first_loop(self, loop: s.For | s.While) -> s.Block:
        """Cut a loop with which the code begins. A crash before its first iteration precedes the step."""
        if not self._has_effect(loop.body):
            return (loop,)
        begun = x.Local(own(f"begun{self._fresh.suffix()}"), t.BOOL)
        between = (s.If(begun, self._before(True)), s.SetLocal(begun.name, t.BOOL, x.TRUE))
        body = (*between, *self.cut(loop.body, False)[0])
        return s.SetLocal(begun.name, t.BOOL, x.FALSE), replace(loop, body=body)

    def _inside(self, statement: s.Statement, after: bool) -> tuple[s.Block, bool]:
        seen = after

        def block(inner: s.Block) -> s.Block:
            nonlocal seen
            made, inside = self.cut(inner, after)
            seen = seen or inside
            return made

        return (s.map_parts(statement, lambda e: e, block),), seen

    def _has_effect(self, body: s.Block) -> bool:
        """Does code do something that lasts, or that others see?"""
        return any(
            isinstance(st, s.Send | s.Broadcast | s.Sync | s.Event)
            or (self._at_emits and s.is_emit(st))
            or (isinstance(st, s.Assign) and st.place.base.name in self._told)
            for st in s.walk(body)
        )

    def _before(self, after: bool) -> s.Block:
        return (s.Choose(((), (STOP,))),) if after else ()

    def _partly(self, statement: s.Broadcast) -> s.Statement:
        """The broadcast; or some, but not all, of its messages, and a stop."""
        nodes = statement.to
        some = x.Local(f"reached{self._fresh.suffix()}", nodes.type)
        subsets = x.Apply(Op.SUBSETS, (nodes,), t.Set(nodes.type)).at(statement.span)
        proper = conj(apply(Op.NE, some, lit(frozenset(), nodes.type)), apply(Op.NE, some, nodes))
        pick = s.Pick(some.name, some.type, subsets, proper)
        return s.Choose(((statement,), (pick, replace(statement, to=some), STOP)))
