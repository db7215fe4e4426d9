"""Tallies, such as `on Vote from v { votes += v }`, are filled only just before a step reads them.

A receipt that only records commutes with every later step that does not depend on it (Lipton, CACM 1975).
So it takes a lock, which lets only further receipts of that node happen, or a reader, which releases it.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Sequence
from contextlib import suppress
from typing import TYPE_CHECKING

from dsmc.base.frozen import replace
from dsmc.base.source import NOWHERE
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.access import reads
from dsmc.ir.build import any_of, assign, conj, default, internal, me, picks, read
from dsmc.ir.faults import BYZANTINE
from dsmc.ir.names import FROM, SELF, own
from dsmc.ir.ops import Op
from dsmc.ir.scopes import rename_hiding
from dsmc.ir.simplify import simplify
from dsmc.reduce.dead import followed_by
from dsmc.reduce.declined import Remedy, decline
from dsmc.reduce.errors import RangeErrors
from dsmc.reduce.protocol.formulas import evaluated, has_mark, unbound
from dsmc.reduce.protocol.network import Network, Step, without_drop

if TYPE_CHECKING:
    from dsmc.smt.abstraction import Prover

#: With fewer senders, the lock tends to add more states than it saves.
_MIN_SENDERS = 3
_SHARED = "the tally, or a variable that decides what is recorded, is not private to one node"
_DECLARED = (y.Storage.VOLATILE, y.Storage.STABLE, y.Storage.BUFFERED)


class _NoTallyError(Exception):
    """The receipts that write the variables cannot be postponed."""


def _require(condition: object, step: Step, reason: str, remedy: Remedy = Remedy.NONE) -> None:
    if not condition:
        decline("tallies", reason, step.action.origin.span, remedy)
        raise _NoTallyError


def find_tallies(network: Network, prover: Prover, taken: Collection[Step]) -> list[Tally]:
    """Tallies that share no action with each other, and use no step `taken` by another reduction."""
    candidates = dict.fromkeys(_list_candidates(network))
    rest = next((prop for prop in network.system.properties if isinstance(prop, y.AT_REST)), None)
    if candidates and rest:
        decline(
            "tallies", f"`{rest.name}` needs every message to be received", rest.span, Remedy.APART
        )
        return []
    if candidates and any(route.is_fifo for route in network.routes):
        queued = (st.action.origin.span for st in network.steps if st.route and st.route.is_fifo)
        reason = "a postponed message would block its FIFO queue"
        decline("tallies", reason, next(queued, NOWHERE), Remedy.UNORDERED)
        return []
    found: list[Tally] = []
    for role, variables in candidates:
        with suppress(_NoTallyError):
            tally = Tally(network, prover, role, variables)
            apart = [other for other in found if other.actions.isdisjoint(tally.actions)]
            if joined := [other.variables for other in found if other not in apart]:
                tally = Tally(network, prover, role, variables.union(*joined))
            for step in (*taken, *(step for other in apart for step in other.steps)):
                is_free = step.action.name not in tally.actions
                _require(is_free, step, "another reduction applies to a step that uses the tally")
            found = [*apart, tally]
    return found


def _list_candidates(network: Network) -> Iterator[tuple[t.Role, frozenset[str]]]:
    """For each handler that accumulates messages of several nodes, what it writes where it only records."""

    def list_records(block: s.Block, role: t.Role) -> Iterator[s.Assign]:
        stores = [st for st in block if isinstance(st, s.Assign)]
        written = (network.system.variable(st.place.base.name) for st in stores)
        if not any(_is_visible(network, st) for st in block) and all(
            v.owner == role and v.storage in _DECLARED and v.name not in network.observed
            for v in written
        ):
            yield from stores
            for inner in (inner for st in block for inner in s.blocks_of(st)):
                yield from list_records(inner, role)

    def accumulates(store: s.Assign) -> bool:
        by_sender = any(FROM in x.free_names(e) for e in x.children(store.place.value))
        return by_sender or store.place.base.name in network.reads(store.value)

    for step in network.steps:
        route = step.route
        peers = route.sender.size - (route.sender == route.receiver) if route else 0
        if route and peers >= _MIN_SENDERS and not step.crashes:
            body = s.substitute_constants(step.body, lambda e: isinstance(e, x.Local), {})
            records = tuple(list_records(body, route.receiver))
            if any(map(accumulates, records)):
                yield route.receiver, s.assigned(records)


def _is_visible(network: Network, statement: s.Statement) -> bool:
    """Does the statement count as an effect, whatever the state?"""
    match without_drop(statement):
        case s.Assert() | s.While() | s.Assign(_, x.Observe()):
            return True
        case s.For(body=body):
            return network.sends(body)
        case other:
            return network.sent_by(other) is not None


class Tally:
    """Some `variables` of a role that no property reads, with the steps that fill and read them.

    A *recorder* is a receipt that may change nothing else. A *reader* is a step of the same node past which
    such a receipt cannot be postponed. A recorder is also a reader if it may have another effect.
    """

    def __init__(
        self, network: Network, prover: Prover, role: t.Role, variables: frozenset[str]
    ) -> None:
        self._network, self._prover, self._role = network, prover, role
        self._errors = RangeErrors(network, prover)
        self.variables = variables
        self.lock = internal(f"{min(variables)}.{own('lock')}", t.Option(role))
        self._node = simplify(me(role))
        self._release = assign(self.lock, default(self.lock.type))
        self.recorders = [step for step in network.steps if self._may_record(step)]
        #: What the recorders read where they only record, and the other conjuncts of their guards.
        self._inputs: set[str] = set()
        self._tests: dict[x.Expr, None] = {}
        for step in self.recorders:
            self._add_recorder(step)
        readers = list(filter(self._is_reader, network.steps))
        if not (self.recorders and readers):
            raise _NoTallyError
        self.steps = (*self.recorders, *readers)
        self.actions = {step.action.name for step in self.steps}
        self._recording = {step.action.name for step in self.recorders}
        for step in network.steps:  # an action has a step for each role that sends to it
            is_uniform = (step.action.name in self._recording) == (step in self.recorders)
            _require(is_uniform, step, "the handler records the messages of only some roles")
        #: Holds for a node whenever one of its readers can run, whatever the tally.
        self.ready = any_of(map(self._relax_guard, readers))

    # ------------------------------------------------------------ recognition

    def _may_record(self, step: Step) -> bool:
        is_receipt = step.route or (
            step.action.origin.fault == BYZANTINE and has_mark(step.body, "receive")
        )
        return bool(
            is_receipt
            and not (step.crashes or step.action.name in self._network.fired)
            and step.writes & self.variables
            and not any(_is_visible(self._network, st) for st in step.body)
        )

    def _add_recorder(self, step: Step) -> None:
        network = self._network
        if step.route:
            channel = step.route.channel.name
            is_watched, merges = channel in network.system.watched, channel in network.merging
            _require(not is_watched, step, "the messages in flight matter to other steps")
            _require(not (merges and step.consumes), step, "equal messages are merged")
        tests = [c for c in x.conjuncts(step.guard) if not self._is_read_by(c)]
        recording = self._mark_effects(step.body, ends=True)
        used = [c for c in x.conjuncts(step.guard) if c not in tests]
        used += evaluated((*picks(step.params), *recording))
        changing = {
            name for name in network.reads(*used) if any(name in st.writes for st in network.steps)
        }
        _require(self._reads_only_own(changing, *used), step, _SHARED)
        counters = y.Purpose.COUNTER.select(network.system.variables).keys()
        is_process = counters & (network.reads(step.guard) | step.writes)
        _require(not is_process, step, "the message is received by a process", Remedy.PLAIN_TALLY)
        self._inputs |= changing
        self._tests |= dict.fromkeys(tests)

    def _is_reader(self, step: Step) -> bool:
        network, prover = self._network, self._prover
        shared = step.writes & (self.variables | self._inputs)
        for test in self._tests:
            written = step.writes & network.reads(test)
            if written and not prover.proves_after(test, [step.block], test):
                _require(self._reads_only_own(written, test), step, _SHARED)
                shared |= written
        is_reading = self._is_read_by(*evaluated(step.block))
        competes = step.route and any(step.route == one.route for one in self.recorders)
        if not (shared or is_reading or competes):
            return False
        _require(self._is_local(step, self.variables | shared), step, _SHARED)
        if step in self.recorders:
            has_effects = self._mark_effects(step.body) != step.body
            return has_effects or not self._errors.are_impossible_in(step.block, [])
        return is_reading or not self._resets(step)

    def _resets(self, step: Step) -> bool:
        """Does the step overwrite the whole tally of its node? Earlier receipts then need not happen."""
        cleared = {
            st.place.base.name: x.equal(st.place.value, st.value)
            for st in s.walk(step.body)
            if isinstance(st, s.Assign)
            and st.place.base.name in self.variables
            and len(st.place.path) == 1
            and unbound(st.value) <= {SELF}
            and not self._network.reads(st.value)
        }
        if cleared.keys() != self.variables:
            return False
        kept = s.Require(x.negation(conj(*cleared.values())))
        return self._prover.proves_after(
            x.TRUE, [(*step.head, *followed_by(step.body, kept))], x.FALSE
        )

    def _is_read_by(self, *expressions: x.Expr) -> bool:
        return not self.variables.isdisjoint(self._network.reads(*expressions))

    def _is_local(self, step: Step, written: Collection[str]) -> bool:
        """Is it the step of a node that reads only its own tally, and writes these only for itself?"""
        action = step.action
        bound = {*(param.name for param in action.params), *dict(action.names)}
        places = (st.place.value for st in s.walk(step.body) if isinstance(st, s.Assign))
        return (
            me(self._role) in step.locals
            and (SELF in bound or isinstance(self._node, x.Lit))
            and self._reads_only_own(self.variables, *evaluated(step.block))
            and self._reads_only_own(written, *places)
        )

    def _reads_only_own(self, variables: Collection[str], *expressions: x.Expr) -> bool:
        """Do the expressions read these variables only at the acting node?"""
        network = self._network
        calls = (part for e in expressions for part in x.walk(e) if isinstance(part, x.Call))
        hidden = network.reads(*(network.functions[call.function].body for call in calls))
        return hidden.isdisjoint(variables) and all(
            place.keys[:1] == (self._node,)
            for e in expressions
            for place in reads(e)
            if place.variable in variables
        )

    def _relax_guard(self, reader: Step) -> x.Expr:
        """The conjuncts of the guard that depend only on the node, not on its tally, and hide no error."""
        network, errors = self._network, self._errors
        if not errors.are_impossible_in(picks(reader.params), []):
            return x.TRUE
        tests = x.conjuncts(reader.guard)
        count = next((n for n, c in enumerate(tests) if not errors.is_defined(c, tests[:n])), None)
        filled = {*self.variables, *network.system.channels}
        kept = (c for c in tests[:count] if unbound(c) <= {SELF} and not network.reads(c) & filled)
        return conj(*filter(errors.is_defined, kept))

    # ------------------------------------------------------------ rewriting

    def _mark_effects(self, block: s.Block, *, ends: bool = False) -> s.Block:
        """Release the lock before each effect other than recording. With `ends`, omit what follows one."""
        marked: s.Block = ()
        for n, st in enumerate(block):
            if _is_visible(self._network, st):
                return (*marked, self._release, *(() if ends else block[n:]))
            match st:
                case s.Assign(place, x.Apply(Op.BAG_REMOVE)) if (
                    place.base.name in self._network.system.channels
                ):
                    pass
                case s.Assign(place, value) if place.base.name not in self.variables:
                    marked += (s.If(x.negation(x.equal(place.value, value)), (self._release,)),)
            marked += (s.map_parts(st, lambda e: e, lambda b: self._mark_effects(b, ends=ends)),)
        return marked

    def use_lock(self, action: y.Action) -> y.Action:
        """Make a recorder take the lock, and a reader release it."""
        if action.name in self._recording:
            take = assign(self.lock, x.Make(self.lock.type, (self._node,), 1))
            guard = conj(self.ready, action.guard)
            body = (take, *self._mark_effects(action.body))
            return rename_hiding(replace(action, guard=guard, body=body))
        if action.name in self.actions:
            return replace(action, body=(self._release, *action.body))
        return action

    def allows(self, action: y.Action) -> x.Expr:
        """The condition under which the lock lets an action run."""
        lock = read(self.lock)
        is_own = x.equal(lock, x.Make(lock.type, (self._node,), 1))
        return any_of((x.IsCase(lock, 0), is_own if action.name in self.actions else x.FALSE))


def wait_for_locks(tallies: Sequence[Tally], action: y.Action) -> y.Action:
    """Disable an action while the lock of a tally excludes it."""
    if not tallies:
        return action
    return replace(action, guard=conj(*(tally.allows(action) for tally in tallies), action.guard))
