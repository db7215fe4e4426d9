"""Fills a tally only just before a step reads it.

Example: with `on Vote from v { votes += v }` and `action decide when votes.len >= 2`, every subset of the
votes is combined with every state of the other nodes. Only `decide` can tell, so the votes may as well
stay in flight, and arrive just before it.

A *tally* is a set of variables of a role. A *recorder* is a receipt that may change the tally and nothing
else. Whether it does is decided when it runs, for example below a threshold. A *reader* is a step of the
same node past which such a receipt cannot be postponed. A receipt that only records takes a lock, which
lets only recorders and readers of that node run. A reader releases it.

This only removes runs. It preserves safety properties, `reachable` goals and range errors, provided that:

1. no property is about quiescence or deadlock, and no message is in a queue (`_can_messages_wait`);
2. no property or `explore while` reads the tally (`_may_be_tally`);
3. a recorded message is not timed or merged (`Tally._check_channel`), or received by a process;
4. the tally, and the changing variables that a recorder reads, are used only at the acting node
   (`Tally._reads_only_own`);
5. a step is a reader if it uses the tally, changes what a recorder reads, may disable one, or takes the
   same messages (`Tally._is_reader`), unless it just overwrites the whole tally (`Tally._resets`);
6. a recorder is also a reader if it may have another effect or a range error (`Tally._may_do_more`);
7. a recorder is held back only while no reader can run or fail (`Tally._relax_guard`);
8. no other reduction moves one of these steps (`_check_disjoint`).

The argument, after Lipton (CACM 1975), is in docs/design/protocol-reductions.md, "Tallies".
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Sequence
from contextlib import suppress
from itertools import chain
from typing import TYPE_CHECKING

from dsmc.base.frozen import replace
from dsmc.base.source import NOWHERE
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.access import reads
from dsmc.ir.build import any_of, assign, conj, default, internal, me, picks, read
from dsmc.ir.channels import Take, classify_write, is_queued
from dsmc.ir.faults import BYZANTINE
from dsmc.ir.marks import has_mark
from dsmc.ir.names import FROM, SELF, own
from dsmc.ir.scopes import rename_hiding
from dsmc.ir.simplify import simplify
from dsmc.ir.traversal import list_assignments, map_blocks
from dsmc.reduce.declined import Remedy, decline
from dsmc.reduce.errors import RangeErrors
from dsmc.reduce.protocol.formulas import NONE, SOME, evaluated, inline_aliases, unbound
from dsmc.reduce.protocol.network import Network, Route, Step, without_drop
from dsmc.reduce.protocol.step_proofs import never_ends_in

if TYPE_CHECKING:
    from dsmc.smt.abstraction import Prover

#: With fewer senders, the lock tends to add more states than it saves.
_MIN_SENDERS = 3
_NOT_PRIVATE_REASON = (
    "the tally, or a variable that decides what is recorded, is not private to one node"
)
_DECLARED_STORAGE = (y.Storage.VOLATILE, y.Storage.STABLE, y.Storage.BUFFERED)


class _NoTallyError(Exception):
    """The receipts that write the variables cannot be postponed."""


def _require(condition: object, step: Step, reason: str, remedy: Remedy = Remedy.NONE) -> None:
    """Give up on the tally unless the condition holds, and tell the user which step prevents it."""
    if not condition:
        decline("tallies", reason, step.action.origin.span, remedy)
        raise _NoTallyError


def find_tallies(network: Network, prover: Prover, taken: Collection[Step]) -> list[Tally]:
    """Find the variables that count messages, and whose receipts can wait until a step reads the count.

    An example of such a *tally* is `votes` in `on Vote from v { votes += v }`. The tallies that are
    returned share no action with each other, and use no step that is `taken` by another reduction.
    """
    candidates = dict.fromkeys(_list_candidates(network))
    if not candidates or not _can_messages_wait(network):
        return []

    tallies: list[Tally] = []
    for role, variables in candidates:
        with suppress(_NoTallyError):  # a candidate that fails a check is skipped
            tally = Tally(network, prover, role, variables)

            # Tallies with a common step become one, so that they share a lock.
            separate = [other for other in tallies if other.actions.isdisjoint(tally.actions)]
            overlapping = [other.variables for other in tallies if other not in separate]
            if overlapping:
                tally = Tally(network, prover, role, variables.union(*overlapping))

            _check_disjoint(tally, taken)
            for other in separate:
                _check_disjoint(tally, other.steps)
            tallies = [*separate, tally]
    return tallies


def _can_messages_wait(network: Network) -> bool:
    """Return whether a message can stay in flight without a property or another message noticing."""
    for prop in network.system.properties:
        if isinstance(prop, y.AT_REST):
            reason = f"`{prop.name}` needs every message to be received"
            decline("tallies", reason, prop.span, Remedy.APART)
            return False

    if any(route.is_fifo for route in network.routes):
        handlers = [step for step in network.steps if step.route and step.route.is_fifo]
        span = handlers[0].action.origin.span if handlers else NOWHERE
        decline("tallies", "a postponed message would block its FIFO queue", span, Remedy.UNORDERED)
        return False
    return True


def _check_disjoint(tally: Tally, taken: Iterable[Step]) -> None:
    """Give up on a tally that uses one of the steps that another reduction has taken."""
    for step in taken:
        is_free = step.action.name not in tally.actions
        _require(is_free, step, "another reduction applies to a step that uses the tally")


def _list_candidates(network: Network) -> Iterator[tuple[t.Role, frozenset[str]]]:
    """Yield the role and the variables of each handler that accumulates messages of several nodes."""
    for step in network.steps:
        route = step.route
        if route is None or step.crashes or _count_other_senders(route) < _MIN_SENDERS:
            continue
        stores = tuple(_list_unobserved_stores(network, inline_aliases(step.body), route.receiver))
        if any(_accumulates(network, store) for store in stores):
            yield route.receiver, s.assigned(stores)


def _count_other_senders(route: Route) -> int:
    """Return how many nodes can send to a receiver on the route, apart from the receiver itself."""
    if route.sender == route.receiver:
        return route.sender.size - 1
    return route.sender.size


def _list_unobserved_stores(network: Network, block: s.Block, role: t.Role) -> Iterator[s.Assign]:
    """Yield the assignments in those branches of a handler that only update unobserved variables.

    In `votes += v; if votes.len == 2 { won := true; send Won }`, that is only `votes += v`.
    """
    if any(_is_visible(network, statement) for statement in block):
        return
    stores = [statement for statement in block if isinstance(statement, s.Assign)]
    if not all(_may_be_tally(network, store.place.base.name, role) for store in stores):
        return

    yield from stores
    for statement in block:
        for inner in s.blocks_of(statement):
            yield from _list_unobserved_stores(network, inner, role)


def _may_be_tally(network: Network, name: str, role: t.Role) -> bool:
    """Return whether the spec declares a variable in the role, and no property reads it."""
    variable = network.system.variable(name)
    is_declared_in_role = variable.owner == role and variable.storage in _DECLARED_STORAGE
    return is_declared_in_role and name not in network.observed


def _accumulates(network: Network, store: s.Assign) -> bool:
    """Return whether an assignment looks like `votes[sender] := v` or like `count := count + 1`."""
    is_by_sender = any(FROM in x.free_names(part) for part in x.children(store.place.value))
    return is_by_sender or store.place.base.name in network.reads(store.value)


def _is_visible(network: Network, statement: s.Statement) -> bool:
    """Return whether a statement does more than update variables: it sends, asserts or records an event.

    Callers examine each branch of an `if` by itself. A loop is judged as a whole, and a `while` is not
    examined at all, so it always counts.
    """
    match without_drop(statement):
        case s.Assert() | s.While() | s.Assign(_, x.Observe()):
            return True
        case s.For(body=body):
            return network.sends(body)
        case other:
            return network.sent_by(other) is not None


class Tally:
    """Some variables of a role that no property reads, with the steps that fill and read them.

    The constructor raises `_NoTallyError` if their receipts cannot be postponed.
    """

    def __init__(
        self, network: Network, prover: Prover, role: t.Role, variables: frozenset[str]
    ) -> None:
        """Find the receipts that only update `variables` (*recorders*), and the steps that must follow them.

        The latter are the *readers*. A recorder can wait until just before a reader of its node. Raises
        `_NoTallyError` if that would be unsound, or there is nothing to delay.
        """
        self._network = network
        self._prover = prover
        self._errors = RangeErrors(network, prover)
        self._role = role
        self._node = simplify(me(role))
        self.variables = variables
        #: Holds the node that has recorded a message and has not yet read its tally.
        self.lock = internal(f"{min(variables)}.{own('lock')}", t.Option(role))
        self._release = assign(self.lock, default(self.lock.type))

        self.recorders = [step for step in network.steps if self._may_record(step)]
        self._recording_actions = {step.action.name for step in self.recorders}
        #: The changing variables that decide what is recorded.
        self._inputs: set[str] = set()
        #: The conjuncts of the recorders' guards that do not read the tally, as an ordered set.
        self._enabling_tests: dict[x.Expr, None] = {}
        for step in self.recorders:
            self._add_recorder(step)  # this fills the two attributes above

        readers = [step for step in network.steps if self._is_reader(step)]
        if not (self.recorders and readers):
            raise _NoTallyError
        self._check_whole_actions()
        self.steps = (*self.recorders, *readers)
        self.actions = {step.action.name for step in self.steps}
        #: Holds for a node whenever one of its readers can run, whatever the tally.
        self.ready = any_of(map(self._relax_guard, readers))

    # ------------------------------------------------------------ recognition

    def _may_record(self, step: Step) -> bool:
        """Return whether a step is a receipt that writes the tally, and may have no other effect."""
        is_forged = step.action.origin.fault == BYZANTINE and has_mark(step.body, "receive")
        receives_message = step.route or is_forged
        if not receives_message:
            return False
        is_named_by_property = step.action.name in self._network.fired
        if step.crashes or is_named_by_property:
            return False
        if step.writes.isdisjoint(self.variables):
            return False
        return not any(_is_visible(self._network, statement) for statement in step.body)

    def _add_recorder(self, step: Step) -> None:
        """Check that a handler which records a message in the tally can be delayed, or give up on the tally.

        Also note what must not change meanwhile: the variables that decide what it records (`_inputs`),
        and the tests that keep it enabled (`_enabling_tests`).
        """
        network = self._network
        self._check_channel(step)

        # A test on the tally decides what is recorded. Any other test only has to stay true.
        deciding = []
        for test in x.conjuncts(step.guard):
            if self._is_read_by(test):
                deciding.append(test)
            else:
                self._enabling_tests[test] = None
        # So do its parameters and its body. A branch that has another effect is never delayed, so the body
        # is cut off at each such effect.
        recording_code = self._release_before_effects(step.body, truncate=True)
        deciding += evaluated((*picks(step.params), *recording_code))

        changing = set(chain.from_iterable(other.writes for other in network.steps))
        inputs = network.reads(*deciding) & changing
        _require(self._reads_only_own(inputs, *deciding), step, _NOT_PRIVATE_REASON)
        self._inputs |= inputs

        program_counters = set(y.Purpose.COUNTER.select(network.system.variables))
        is_handler = program_counters.isdisjoint(network.reads(step.guard) | step.writes)
        reason = "the receipt depends on where a process is"
        _require(is_handler, step, reason, Remedy.PLAIN_TALLY)

    def _check_channel(self, recorder: Step) -> None:
        """Give up on the tally unless the message that a handler records can wait in flight unnoticed.

        It cannot if a guard reads its channel, or if an equal message that is sent later would merge with it.
        """
        if recorder.route is None:
            return  # a Byzantine node makes the message up, so it is never in flight
        channel = recorder.route.channel.name
        is_watched = channel in self._network.system.watched
        _require(not is_watched, recorder, "the messages in flight matter to other steps")
        may_absorb = channel in self._network.merging and recorder.consumes
        _require(not may_absorb, recorder, "equal messages are merged")

    def _check_whole_actions(self) -> None:
        """Give up on the tally if a handler records the messages of some roles, but not those of others.

        An action has a step for each role that sends to it. But it is rewritten as a whole, so all its
        steps would be delayed.
        """
        for step in self._network.steps:
            if step.action.name in self._recording_actions:
                reason = "the handler records the messages of only some roles"
                _require(step in self.recorders, step, reason)

    def _is_reader(self, step: Step) -> bool:
        """Return whether a node's delayed receipts must happen before this step, because they do not commute.

        That is so if the step uses the tally, changes what a receipt records, may disable one, or takes
        the same messages. Give up on the tally if the step conflicts with the receipts of a node other
        than its own.
        """
        conflicting_writes = step.writes & (self.variables | self._inputs)
        conflicting_writes |= self._find_disabling_writes(step)
        reads_tally = self._is_read_by(*evaluated(step.block))
        if not (conflicting_writes or reads_tally or self._takes_same_messages(step)):
            return False

        is_private = self._uses_only_own_node(step, self.variables | conflicting_writes)
        _require(is_private, step, _NOT_PRIVATE_REASON)
        # Receipts that only record keep their order among themselves, so all can be postponed together.
        if step in self.recorders:
            return self._may_do_more(step)
        # A step that blindly overwrites the whole tally erases the earlier receipts, so it needs none.
        return reads_tally or not self._resets(step)

    def _find_disabling_writes(self, step: Step) -> set[str]:
        """Return the variables by which a step may falsify the guard of a receipt that records a message.

        The receipt cannot be delayed past such a step. Give up on the tally if the guard reads one of
        these variables at another node.
        """
        disabling: set[str] = set()
        for test in self._enabling_tests:
            written = step.writes & self._network.reads(test)
            if written and not self._prover.proves_after(test, [step.block], test):
                _require(self._reads_only_own(written, test), step, _NOT_PRIVATE_REASON)
                disabling |= written
        return disabling

    def _takes_same_messages(self, step: Step) -> bool:
        """Return whether a step receives a kind of message that the tally records, and so competes for it."""
        if step.route is None:
            return False
        return any(step.route == recorder.route for recorder in self.recorders)

    def _may_do_more(self, recorder: Step) -> bool:
        """Return whether a handler that updates the tally may also have another effect, or a range error.

        `votes += v; if votes.len == 2 { send Won }` does. The earlier receipts must then come before it.
        """
        # This inserts a statement before each other effect, so the body changes only if it has one.
        has_other_effects = self._release_before_effects(recorder.body) != recorder.body
        return has_other_effects or not self._errors.are_impossible_in(recorder.block, known=[])

    def _resets(self, step: Step) -> bool:
        """Return whether a step always overwrites the whole tally of its node, as a restart does.

        The receipts before it then need not happen at all.
        """
        # For each variable, the test that it has the value that the step assigns.
        has_reset_value = {}
        for store in list_assignments(step.body):
            name = store.place.base.name
            is_whole_value = len(store.place.path) == 1  # the only key is the node
            if name in self.variables and is_whole_value:
                reads_state = bool(self._network.reads(store.value))
                is_constant_for_node = unbound(store.value) <= {SELF} and not reads_state
                if is_constant_for_node:
                    has_reset_value[name] = x.equal(store.place.value, store.value)
        if has_reset_value.keys() != self.variables:
            return False

        # The assignments may be conditional, so prove that they take effect on every path.
        is_reset = conj(*has_reset_value.values())
        return never_ends_in(self._prover, [step], x.negation(is_reset))

    def _is_read_by(self, *expressions: x.Expr) -> bool:
        return not self.variables.isdisjoint(self._network.reads(*expressions))

    def _uses_only_own_node(self, step: Step, written: Collection[str]) -> bool:
        """Return whether a step reads the tally, and assigns the `written` variables, only at its own node.

        It then commutes with the receipts of all other nodes, so only its own node's must come before it.
        """
        if me(self._role) not in step.locals:
            return False  # no node of the tally's role takes this step

        # The action's guard will get a test of which node holds the tally's lock, so it must name its node.
        bound_names = {param.name for param in step.action.params}.union(dict(step.action.names))
        is_only_node = isinstance(self._node, x.Lit)
        if not (SELF in bound_names or is_only_node):
            return False

        if not self._reads_only_own(self.variables, *evaluated(step.block)):
            return False
        # The target of an assignment is checked like a read of the same place.
        targets = (store.place.value for store in list_assignments(step.body))
        return self._reads_only_own(written, *targets)

    def _reads_only_own(self, variables: Collection[str], *expressions: x.Expr) -> bool:
        """Return whether the expressions read these variables only at the acting node."""
        network = self._network
        parts = chain.from_iterable(map(x.walk, expressions))
        called = [
            network.functions[part.function].body for part in parts if isinstance(part, x.Call)
        ]
        if network.reads(*called).intersection(variables):
            return False  # a function might read them at any node

        places = chain.from_iterable(map(reads, expressions))
        return all(
            place.keys[:1] == (self._node,) for place in places if place.variable in variables
        )

    def _relax_guard(self, reader: Step) -> x.Expr:
        """Weaken the guard of a step that reads the tally to a condition that the receipts cannot change.

        Receipts are held back until it holds, so it must be true whenever the step can run or have a
        range error. For `when leading and votes.len >= 2`, it is `leading`.
        """
        errors = self._errors
        if not errors.are_impossible_in(picks(reader.params), known=[]):
            return x.TRUE  # choosing the parameters may fail before the guard is tested

        # Stop at the first test that may be undefined: its error occurs even if a later test is false.
        safe_tests: list[x.Expr] = []
        for test in x.conjuncts(reader.guard):
            if not errors.is_defined(test, list(safe_tests)):
                break
            safe_tests.append(test)

        changed_by_receipts = {*self.variables, *self._network.system.channels}
        kept = []
        for test in safe_tests:
            names_only_node = unbound(test) <= {SELF}  # a receipt lacks the reader's parameters
            is_unaffected = changed_by_receipts.isdisjoint(self._network.reads(test))
            # A test that is left out may have protected this one, so it must be defined by itself.
            if names_only_node and is_unaffected and errors.is_defined(test):
                kept.append(test)
        return conj(*kept)

    # ------------------------------------------------------------ rewriting

    def _release_before_effects(self, block: s.Block, *, truncate: bool = False) -> s.Block:
        """Make a handler release the tally's lock before each effect other than updating the tally.

        The lock holds other steps back until the tally is read. That is right only while the handler has
        done nothing that they could notice. With `truncate`, a block ends at its first certain effect,
        which leaves the code that only records.
        """

        def rewrite_inner(inner: s.Block) -> s.Block:
            return self._release_before_effects(inner, truncate=truncate)

        result: list[s.Statement] = []
        for position, statement in enumerate(block):
            if _is_visible(self._network, statement):
                result.append(self._release)
                if not truncate:
                    result += block[position:]
                break

            if isinstance(statement, s.Assign) and not self._is_part_of_recording(statement):
                # Writing another variable is an effect only if its value changes.
                changes_value = x.negation(x.equal(statement.place.value, statement.value))
                result.append(s.If(changes_value, (self._release,)))
            result.append(map_blocks(statement, rewrite_inner))
        return tuple(result)

    def _is_part_of_recording(self, store: s.Assign) -> bool:
        """Return whether an assignment writes the tally, or removes the received message."""
        write = classify_write(store, self._network.system.channels)
        is_removal = isinstance(write, Take) and not is_queued(write)
        return store.place.base.name in self.variables or is_removal

    def use_lock(self, action: y.Action) -> y.Action:
        """Rewrite an action so that messages are recorded in the tally only just before a step reads it.

        A handler that records waits until such a reader may follow (`ready`), and takes a lock that keeps
        all unrelated steps out. A reader releases the lock. Other actions are returned unchanged.
        """
        if action.name in self._recording_actions:
            take_lock = assign(self.lock, x.Make(self.lock.type, (self._node,), SOME))
            guard = conj(self.ready, action.guard)
            body = (take_lock, *self._release_before_effects(action.body))
            # `ready` comes from other actions, and may bind a name that this one has too.
            return rename_hiding(replace(action, guard=guard, body=body))
        if action.name in self.actions:
            return replace(action, body=(self._release, *action.body))
        return action

    def allows(self, action: y.Action) -> x.Expr:
        """Return the condition under which the tally's lock lets an action run.

        A node holds the lock from recording a message until it reads the tally. Meanwhile only its own
        steps that use the tally may run.
        """
        lock = read(self.lock)
        cases: list[x.Expr] = [x.IsCase(lock, NONE)]
        if action.name in self.actions:
            cases.append(x.equal(lock, x.Make(lock.type, (self._node,), SOME)))
        return any_of(cases)


def wait_for_locks(tallies: Sequence[Tally], action: y.Action) -> y.Action:
    """Disable an action while the lock of a tally excludes it."""
    if not tallies:
        return action
    permissions = [tally.allows(action) for tally in tallies]
    return replace(action, guard=conj(*permissions, action.guard))
