"""Finds the requests that a node repeats, and the variables that only pace them.

Soundness needs only that no property reads those variables, that each read of one can be replaced, and
that more messages in the channels disable nothing. The other conditions select the protocols that are
likely to be correct however often, and whenever, their requests are sent.
"""

from __future__ import annotations

import itertools
from collections.abc import Collection, Iterator, Sequence

from dsmc.base.frozen import Frozen, replace
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.access import Read, head_of, reads, reads_state, variables_in
from dsmc.ir.total import total
from dsmc.reduce.dead import followed_by
from dsmc.reduce.declined import decline
from dsmc.reduce.late import Unnoticed
from dsmc.reduce.protocol.formulas import evaluated
from dsmc.reduce.protocol.inert import inert_condition
from dsmc.reduce.protocol.network import Network, Step

#: A step that reads a pacing variable has one transition for each of its values.
_MAX_VALUES = 32
_PRESERVED = (y.Invariant, y.Reachable, y.Assertion, y.NoError, y.Fires)
_LEAVES = (t.Int, t.Bool, t.Enum, t.Option, t.Set)


class Pacing(Frozen):
    """The actions that send requests, and the variables that only say when and what they send."""

    senders: frozenset[str]
    #: The bags of the requests and of all that answers them. More messages in these disable nothing.
    channels: frozenset[str]
    variables: frozenset[str]
    #: The integers among them from which requests are computed, each with a sequence of the same node
    #: that it probably points into.
    cursors: tuple[tuple[y.Variable, y.Variable], ...]


def find_pacing(system: y.System, properties: Sequence[y.Property]) -> Pacing | None:
    """Return None unless some step only sends a request, and may do so again after an answer."""
    for prop in properties:
        if not isinstance(prop, _PRESERVED):
            decline("saturation", f"`{prop.name}` is not a property of single states", prop.span)
            return None
    analysis = _Analysis(Network(system))
    candidates = [step.action.origin.span for step in analysis.senders]
    if not analysis.narrow():
        decline("saturation", "no step only sends a request that it repeats", *candidates[-1:])
        return None
    analysis.senders = list(filter(analysis.is_idempotent, analysis.senders))
    return analysis.conclude() if analysis.narrow() else None


class _Analysis:
    """Starts with every candidate for a sender and for a pacing variable."""

    def __init__(self, network: Network) -> None:
        self._network, system = network, network.system
        routed = {route.channel.name for route in network.routes}.difference(system.watched)
        bags = Unnoticed(system).bags & routed
        whole = (
            st for st in network.steps if not st.crashes and not st.action.origin.is_interrupted
        )
        self._steps = [st for st in whole if st.action.name not in network.transport]
        self.senders = [
            st
            for st in self._steps
            if st.route is None and st.action.origin.kind.is_own and self._list_sent([st])
            if self._list_channels([st]) <= bags
        ]
        stored = (y.Storage.VOLATILE, y.Storage.STABLE)
        self._variables = {v.name for v in system.variables if v.owner and v.storage in stored}
        self._variables -= network.observed | variables_in(f.body for f in system.functions)
        for action in system.actions if self.senders else ():
            self._variables.difference_update(self._list_irregular(action))

    def narrow(self) -> bool:
        """Remove candidates until the others meet the conditions. Return whether a sender is left."""
        while self.senders:
            senders = list(filter(self._repeats, self.senders))
            handlers = self._list_answer_handlers(senders)
            variables = self._variables & {v for st in (*senders, *handlers) for v in st.writes}
            variables &= {v for st in senders for v in self._list_reads(st)}
            for step in self._steps:
                variables.difference_update(self._list_misused(step))
            if (senders, variables) == (self.senders, self._variables):
                return True
            self.senders, self._variables = senders, variables
        return False

    def conclude(self) -> Pacing:
        """Return what is left."""
        return Pacing(
            frozenset(step.action.name for step in self.senders),
            frozenset(self._list_channels(self.senders)),
            frozenset(self._variables),
            tuple(dict(pair for step in self.senders for pair in self._list_cursors(step)).items()),
        )

    def _list_cursors(self, sender: Step) -> Iterator[tuple[y.Variable, y.Variable]]:
        network, system = self._network, self._network.system
        sent = {
            v for st, sources in self._trace(sender.body) if network.sent_by(st) for v in sources
        }
        stores = (st for a in system.actions for st in s.walk(a.body) if isinstance(st, s.Assign))
        places = (st.place for st in stores)
        irregular = {p.base.name for p in places if not (p.path and self._is_fixed(p.path[0]))}
        used = self._list_reads(sender) - irregular
        for cursor, log in itertools.product(
            (v for v in system.variables if v.name in used), repeat=2
        ):
            match get_leaf_type(cursor.type), log.type:
                case t.Int(), t.Map(role, t.Seq(_, int())) if role == cursor.owner:
                    yield from [(cursor, log)] * (cursor.name in sent)

    # ------------------------------------------------------------ messages

    def _list_sent(self, steps: Sequence[Step]) -> set[str]:
        code = (st for step in steps for st in s.walk(step.body))
        return {message.channel.name for message in map(self._network.sent_by, code) if message}

    def _list_handlers(self, channels: Collection[str]) -> list[Step]:
        return [st for st in self._steps if st.route and st.route.channel.name in channels]

    def _list_channels(self, senders: Sequence[Step]) -> set[str]:
        """Return the channels of the requests, of their answers, of the answers to those, and so on."""
        found = self._list_sent(senders)
        while more := self._list_sent(self._list_handlers(found)) - found:
            found |= more
        return found

    def _list_answer_handlers(self, senders: Sequence[Step]) -> list[Step]:
        return self._list_handlers(self._list_channels(senders) - self._list_sent(senders))

    def _repeats(self, sender: Step) -> bool:
        """Does the step only send, either without end or under the control of the answers?"""
        written = sender.writes.difference(self._network.system.channels)
        updated = {v for step in self._list_answer_handlers([sender]) for v in step.writes}
        is_paced = bool(updated & self._variables & self._list_reads(sender))
        return not written or (written <= self._variables and is_paced)

    def is_idempotent(self, sender: Step) -> bool:
        """Does a second receipt of a request or an answer change pacing variables at most?"""
        from dsmc.smt.abstraction import Prover
        from dsmc.smt.interrupts import heeded

        def strip(block: s.Block) -> s.Block:
            kept = (st for st in block if not self._is_update(st))
            return tuple(s.map_parts(st, lambda e: e, strip) for st in kept)

        with heeded():
            prover = Prover(self._network.system)
            for step in self._list_handlers(self._list_channels([sender])):
                rest = replace(step, body=strip(step.body))
                again = s.Require(
                    x.negation(inert_condition(self._network, rest, lambda _: x.TRUE))
                )
                twice = (*step.head, *followed_by(step.body, again))
                if not prover.proves_after(x.TRUE, [twice], x.FALSE):
                    reason = f"`{step.action.origin.title}` may act again on a repeated message"
                    decline("saturation", reason, step.action.origin.span)
                    return False
        return True

    # ------------------------------------------------------------ variables

    def _list_reads(self, step: Step) -> set[str]:
        return self._network.reads(*evaluated(step.block))

    def _is_update(self, statement: s.Statement) -> bool:
        return isinstance(statement, s.Assign) and statement.place.base.name in self._variables

    def _list_irregular(self, action: y.Action) -> Iterator[str]:
        """Yield the variables whose reads cannot be replaced by choices before their statements."""
        yield from variables_in(head_of(replace(action, guard=x.TRUE)))
        for st in s.walk(action.body):
            if isinstance(st, s.While):
                yield from variables_in([st.condition])
            if isinstance(st, s.Assign) and not all(self._is_fixed(key) for key in st.place.path):
                yield st.place.base.name
        for e in (action.guard, *evaluated(action.body)):
            for place in (p for p in reads(e) if p.variable in self._variables):
                if not self._is_leaf(place, set(x.bound_in(e))):
                    yield place.variable

    def _is_leaf(self, place: Read, bound: set[str]) -> bool:
        """Is it a small value, under keys that are defined and known before the statement?"""
        of = place.e.type
        is_small = isinstance(of, _LEAVES) and (t.size(of) or _MAX_VALUES + 1) <= _MAX_VALUES
        return is_small and all(
            key and self._is_fixed(s.Key(key)) and x.free_names(key).isdisjoint(bound)
            for key in place.keys
        )

    def _is_fixed(self, step: s.Step) -> bool:
        """Is it a key that is defined and the same in every state?"""
        functions = self._network.functions
        return isinstance(step, s.Key) and total(step.key, functions) and not reads_state(step.key)

    def _trace(self, block: s.Block) -> Iterator[tuple[s.Statement, set[str]]]:
        """Yield each statement with the pacing variables that it reads, directly or through names."""
        named: dict[str, set[str]] = {}
        for st in s.walk(block):
            used = [] if isinstance(st, s.Mark) else s.exprs_of(st)
            sources = variables_in(used) & self._variables
            sources = sources.union(*(named.get(n, ()) for e in used for n in x.free_names(e)))
            named |= dict.fromkeys(s.binds(st), sources)
            yield st, sources

    def _list_misused(self, step: Step) -> Iterator[str]:
        """Yield the variables on which the step does more than update them or send requests.

        The handler of an answer may test what the sender wrote, such as whether an answer is due. A step
        that only updates them, such as a retransmission timeout, may test any.
        """
        harmless = self._variables | self._list_sent(self.senders)
        tested: set[str] = set()
        if step in self.senders or step.writes <= self._variables:
            tested = self._variables
        elif step in self._list_answer_handlers(self.senders):
            tested = {name for sender in self.senders for name in sender.writes}
        for st, sources in self._trace(step.block):
            leaves = any(isinstance(one, s.Leave | s.Require) for one in s.walk((st,)))
            if isinstance(st, s.Assert) or leaves or not s.assigned((st,)) <= harmless:
                yield from sources - tested if isinstance(st, s.If | s.Require) else sources


def get_leaf_type(of: t.Type) -> t.Type:
    """Return the type under all keys of nested maps."""
    return get_leaf_type(of.value) if isinstance(of, t.Map) else of
