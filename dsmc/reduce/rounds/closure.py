"""Proves that every run of a protocol can be sorted by round, and finds each step's place in that order.

Example: a Raft server adopts the term of a newer message before it acts on it. So nothing that happens in
term 2 affects a step in term 1, and it is enough to explore the runs that take all steps of term 1 first.
`term` is the server's *clock*. Such a protocol is called communication-closed.

Sorting preserves invariants, reachability, assertions and range errors. It needs the conditions of
`sharing`, and that:

1. no step lowers a clock (`_Proof._find_lowering_step`);
2. a tag of a message is at least its sender's clock (`TagProver.list_tags`);
3. a message has no effect before its receiver's clock has reached a tag (`TagProver.waits_for`);
4. a step that is placed by its new clock raises the clock before it sends or may fail (`_Proof._find_stamp`);
5. a step that breaks 3 sends nothing, and can be postponed to the end of the run (`_Proof._list_postponed`);
6. a write to a shared variable disables no step, and enables none in an earlier round
   (`_Proof._check_shared_write`).

The argument is in docs/design/rounds.md. `clocks` guesses the clocks, `order` enforces the order, and
`forget` and `blanks` reset the values that finished rounds leave behind.
"""

from __future__ import annotations

import enum
import itertools
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from typing import TYPE_CHECKING

from dsmc.base.frozen import Frozen
from dsmc.base.source import NOWHERE
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.access import (
    variables_in,
)
from dsmc.ir.build import (
    any_of,
    apply,
    conj,
    implies,
)
from dsmc.ir.labels import label_variable
from dsmc.ir.ops import Op
from dsmc.reduce.protocol.formulas import (
    evaluated,
)
from dsmc.reduce.protocol.network import Network, Route, Step
from dsmc.reduce.protocol.quorums import Quorum
from dsmc.reduce.rounds.clocks import list_constants, list_counters, list_fields
from dsmc.reduce.rounds.sharing import (
    END,
    Component,
    NotClosedError,
    Sharing,
    mark_end,
    split_tests,
)
from dsmc.reduce.rounds.tags import Receipt, TagProver, at_most
from dsmc.reduce.unobserved import may_follow

if TYPE_CHECKING:
    from dsmc.smt.abstraction import Prover

#: The number of counters that are tried as the clock of a component.
_MAX_COUNTERS = 3
#: The number of choices of clocks for which a proof is attempted.
_MAX_ATTEMPTS = 12
#: The number of choices that are enumerated to find those.
_MAX_CHOICES = 144
#: A system with more kinds of step is not analysed.
_MAX_STEPS = 200


class Timing(enum.Enum):
    """When a step is taken."""

    #: In the round of its node's clock before the step.
    BEFORE = enum.auto()
    #: The same, but if it raises the clock, after all other steps of that round.
    LEAVING = enum.auto()
    #: In the round of the clock after the step.
    JOINING = enum.auto()
    #: After all rounds.
    LAST = enum.auto()


class Stamp(Frozen):
    """The place of an action among the rounds."""

    clock: x.Expr
    timing: Timing
    #: For a joining action, a field of its message above which it never raises the clock, if any.
    limit: x.Expr | None = None


class Closure(Frozen):
    """The stamp of each action of a node, and the tags of each route."""

    stamps: Mapping[str, Stamp]
    tags: Mapping[Route, Sequence[x.Expr]]

    def list_variables(self) -> tuple[str, ...]:
        """Return the variables that hold clocks."""
        return tuple(sorted(variables_in(stamp.clock for stamp in self.stamps.values())))

    def is_simultaneous(self, steps: Sequence[Step]) -> bool:
        """Return whether these steps of a node all get the same place when a run is sorted by round.

        That assumes that the node takes no other step between them. The place depends only on a step's
        stamp and on the node's clock, so the stamps must be equal, and no step may change a clock.
        """
        stamps = {self.stamps.get(step.action.name) for step in steps}
        clock_variables = self.list_variables()
        return len(stamps) == 1 and all(step.writes.isdisjoint(clock_variables) for step in steps)


def prove_closure(
    network: Network, prover: Prover, quorums: Sequence[Quorum], unsent: Mapping[Route, x.Expr]
) -> Closure:
    """Prove that every run can be sorted by round, and return each action's place in that order.

    This guesses a *clock* for each part of a node, such as `term`, and tries the likeliest guesses in turn.
    Raises `NotClosedError` if none works.

    The votes of each of the `quorums` are received in one step. `unsent` gives the messages that another
    reduction lets a node receive although nobody has sent them.
    """
    sharing = Sharing(network, prover)
    steps = sharing.steps or network.steps
    span = steps[0].action.origin.span if steps else NOWHERE
    if len(sharing.steps) > _MAX_STEPS:
        raise NotClosedError(f"there are more than {_MAX_STEPS} kinds of step", span)

    proof = _Proof(network, prover, sharing, quorums, unsent)
    failures = []
    for clocks in itertools.islice(proof.list_clock_choices(), _MAX_ATTEMPTS):
        try:
            return proof.close(clocks)
        except NotClosedError as error:
            failures.append(error)

    # Report the obstacle for the likeliest clocks.
    obstacles = proof.decreasing_counters + failures
    if obstacles:
        raise obstacles[0]
    raise NotClosedError("no variable counts rounds", span)


def _enumerate_by_rank(rankings: Sequence[Sequence[x.Expr]]) -> Iterator[list[x.Expr]]:
    """Yield every choice of one element from each list, in ascending order of the sum of their indices.

    Each list has its best element first. For `[a, b]` and `[c, d]`, the order is ac, bc, ad, bd.
    """
    same_sum = [(0,) * len(rankings)]
    while same_sum:
        next_sum = []
        for indices in same_sum:
            yield [ranking[index] for ranking, index in zip(rankings, indices, strict=True)]
            for column, index in enumerate(indices):
                if index + 1 < len(rankings[column]):
                    next_sum.append((*indices[:column], index + 1, *indices[column + 1 :]))
        same_sum = list(dict.fromkeys(next_sum))


class _Proof:
    """Proposes clocks for the components of a system, and checks the conditions for a choice of them."""

    def __init__(
        self,
        network: Network,
        prover: Prover,
        sharing: Sharing,
        quorums: Sequence[Quorum],
        unsent: Mapping[Route, x.Expr],
    ) -> None:
        self._network = network
        self._prover = prover
        self._sharing = sharing
        self._quorums = quorums
        #: The variables that only hold messages: channels, and the votes that quorums collect.
        self._buffers = {*network.system.channels, *(quorum.variable.name for quorum in quorums)}
        self._tag_prover = TagProver(network, prover, sharing.steps, unsent, self._buffers)
        #: For the report: why the likeliest counter of a component is no clock.
        self.decreasing_counters: list[NotClosedError] = []

        #: The steps of each action, and the messages that they use, by the action's name.
        self._steps: dict[str, list[Step]] = {}
        self._receipts: dict[str, list[Receipt]] = {}
        # The steps that collect a quorum are replaced by its firings, which receive all votes at once.
        replaced: set[str] = set()
        for quorum in quorums:
            replaced.update(step.action.name for step in quorum.steps)
        for step in sharing.steps:
            if step.action.name not in replaced:
                self._add_step(step, votes=())
        for quorum in quorums:
            for firing in quorum.firings:
                self._add_step(firing, _list_votes(quorum, firing))

    def _add_step(self, step: Step, votes: Iterable[Receipt]) -> None:
        """Record a step under its action's name, with the message and the quorum's votes that it receives."""
        self._steps.setdefault(step.action.name, []).append(step)
        receipts = self._receipts.setdefault(step.action.name, [])
        if step.route:
            receipts.append(Receipt(step, step.route, condition=x.TRUE, names={}))
        receipts.extend(votes)

    def _proves_at_end(self, step: Step, claim: x.Expr) -> bool:
        """Return whether the solver proves that a claim holds after the step, from any state."""
        return self._prover.proves_within(mark_end(step), [(END, claim)])

    # ------------------------------------------------------------ clocks

    def list_clock_choices(self) -> Iterator[list[x.Expr]]:
        """Yield guesses at which integer holds the round, such as `term`, the likeliest first.

        A guess has one such *clock* for each component, which is a group of steps that share variables.
        """
        components = self._sharing.components
        candidates = [self._list_clocks(component) for component in components]
        senders = [
            index for index, component in enumerate(components) if self._sends_messages(component)
        ]
        for clocks in itertools.islice(_enumerate_by_rank(candidates), _MAX_CHOICES):
            # If every message is sent in round 0, there is little to sort.
            has_only_round_0 = all(isinstance(clocks[index], x.Lit) for index in senders)
            if not has_only_round_0:
                yield clocks

    def _sends_messages(self, component: Component) -> bool:
        return any(self._network.sends(step.body) for step in component.steps)

    def _list_clocks(self, component: Component) -> list[x.Expr]:
        """Return the integers that never decrease and may be a component's round, likeliest first.

        They are counters such as `term`, and constants of a node such as `self.index + 1`. The last is 0,
        which puts all the component's steps in one round.
        """
        network = self._network
        own_constants = list_constants(network, component.role, component.steps)
        needs_counter = self._sends_messages(component) and not own_constants

        counters = []
        for rank, counter in enumerate(list_counters(network, component)[:_MAX_COUNTERS]):
            lowering_step = self._find_lowering_step(component, counter)
            if lowering_step is None:
                counters.append(counter)
            elif rank == 0 and needs_counter:
                # This was probably meant to be the round, so keep the reason in case no other clock works.
                (name,) = network.reads(counter)
                reason = f"{label_variable(network.system.variable(name))} may decrease"
                self.decreasing_counters.append(
                    NotClosedError(reason, lowering_step.action.origin.span)
                )

        other_constants = list_constants(network, component.role)
        return list(dict.fromkeys((*own_constants, *counters, *other_constants, x.number(0))))

    def _find_lowering_step(self, component: Component, counter: x.Expr) -> Step | None:
        """Return a step after which a counter may be lower than before, if there is one."""
        (name,) = self._network.reads(counter)
        is_not_lower = at_most(x.before(counter), counter)
        for step in component.steps:
            if name in step.writes and not self._proves_at_end(step, is_not_lower):
                return step
        return None

    # ------------------------------------------------------------ stamps

    def close(self, component_clocks: Sequence[x.Expr]) -> Closure:
        """Prove that runs can be sorted by these round numbers, such as `term`, or raise `NotClosedError`.

        There is one such *clock* for each group of steps that share variables, such as an acceptor's. The
        result gives each action a *stamp*, its place among the rounds.
        """
        clocks = {}
        for component, clock in zip(self._sharing.components, component_clocks, strict=True):
            for step in component.steps:
                clocks[step.action.name] = clock

        # For each kind of message, find its integers that are never below the sender's round.
        tags = {route: self._tag_prover.list_tags(route, clocks) for route in self._network.routes}
        stamps = {action: self._find_stamp(action, clocks[action], tags) for action in self._steps}

        # An action that fits no round comes after all rounds, and so must those that have to follow it.
        postponed: set[str] = set()
        for action, stamp in stamps.items():
            if stamp.timing is Timing.LAST:
                postponed |= self._list_postponed(action)
        for action in postponed:
            stamps[action] = Stamp(clocks[action], Timing.LAST)

        # Sorting also reorders the uses of the variables that nodes share, which only grow.
        for reader, writer in itertools.product(self._sharing.steps, repeat=2):
            if writer.writes & self._sharing.growing:
                may_be_later = _may_be_later(writer, reader, clocks, postponed)
                self._check_shared_write(writer, reader, may_be_later)
        return Closure(stamps, tags)

    def _find_stamp(
        self, action: str, clock: x.Expr, tags: Mapping[Route, Sequence[x.Expr]]
    ) -> Stamp:
        """Return a place for an action that is after the sends of its messages, and before their answers.

        An action that raises its clock is `LEAVING` its round, like a timeout, or `JOINING` a later one,
        like the receipt of a newer term. If neither is proved, it stays in the round of its old clock
        (`BEFORE`). If a message from a later round could affect it there, it comes `LAST`, and the caller
        must still show that it can be postponed.
        """
        steps = self._steps[action]
        clock_variables = self._network.reads(clock)

        def sets_clock(statement: s.Statement) -> bool:
            return isinstance(statement, s.Assign) and statement.place.base.name in clock_variables

        def sends(statement: s.Statement) -> bool:
            return self._network.sent_by(statement) is not None

        def may_fail(statement: s.Statement) -> bool:
            return isinstance(statement, s.Assert | s.While)

        # It fits the round of its old clock if no message from a later round has an effect on it.
        fits_old_round = self._find_awaited_tags(action, tags, x.before(clock)) is not None
        fallback = Stamp(clock, Timing.BEFORE if fits_old_round else Timing.LAST)

        if not any(step.writes & clock_variables for step in steps):
            return fallback
        if any(may_follow(step.body, sends, sets_clock) for step in steps):
            return fallback  # what it sends first may be received in the old round
        if fits_old_round and self._raises_by_at_most_one(steps, clock):
            return Stamp(clock, Timing.LEAVING)

        # A joining step is placed by its final clock. One that fails earlier never reaches that value.
        if any(may_follow(step.body, may_fail, sets_clock) for step in steps):
            return fallback
        awaited = self._find_awaited_tags(action, tags, clock)
        if awaited is None:
            return fallback
        return Stamp(clock, Timing.JOINING, self._find_limit(steps, clock, awaited))

    def _find_awaited_tags(
        self, action: str, tags: Mapping[Route, Sequence[x.Expr]], clock: x.Expr
    ) -> set[x.Expr] | None:
        """Return a tag for which an action waits from each of its messages, or None if one has none.

        A *tag* is an integer of a message that is at least its sender's round. The action *waits* for it if
        it has no effect while `clock` is lower. Sorting then keeps the receipt after the send.
        """
        awaited = set()
        for receipt in self._receipts[action]:
            for candidate in tags[receipt.route]:
                tag = x.renamed(candidate, receipt.names)
                if self._tag_prover.waits_for(receipt, tag, clock):
                    awaited.add(tag)
                    break
            else:
                return None
        return awaited

    def _raises_by_at_most_one(self, steps: Sequence[Step], clock: x.Expr) -> bool:
        """Return whether the steps stay in their round or go on to the next, like a timeout."""
        assert isinstance(clock.type, t.Int)
        next_type = scale_range(clock.type, factor=1, offset=1)
        next_round = apply(Op.ADD, x.before(clock), x.number(1), type=next_type)
        return all(self._proves_at_end(step, at_most(clock, next_round)) for step in steps)

    def _find_limit(
        self, steps: Sequence[Step], clock: x.Expr, awaited: set[x.Expr]
    ) -> x.Expr | None:
        """Return a field of the received message above which the steps never raise the clock, or None.

        For `if t > term { term := t }`, that is `t`: the step's round is at most `max(term, t)`. With such
        a limit, a guard can tell that a message is too late, so the message can be discarded.

        The only candidate is the field in `awaited`, which the clock must reach before the message has an
        effect.
        """
        if len(awaited) != 1:
            return None
        (tag,) = awaited
        if not all(step.route and tag in list_fields(step.route) for step in steps):
            return None

        is_limited = any_of((at_most(clock, x.before(clock)), at_most(clock, tag)))
        if all(self._proves_at_end(step, is_limited) for step in steps):
            return tag
        return None

    # ------------------------------------------------------------ postponed steps

    def _list_postponed(self, action: str) -> set[str]:
        """Return an action and all others that must move with it to the end of a run.

        Raises `NotClosedError` if one of them sends a message, whose receipt would have to move too.
        """
        postponed = {action}
        waiting = [action]
        while waiting:
            for step in self._steps[waiting.pop()]:
                if self._network.sends(step.body):
                    raise self._build_early_effect_error(action)
                for other in self._steps:
                    if other not in postponed and not self._can_move_after(step, other):
                        postponed.add(other)
                        waiting.append(other)
        return postponed

    def _build_early_effect_error(self, action: str) -> NotClosedError:
        """Return the error for an action that may act on a later round's message, and cannot come last."""
        receipt = self._receipts[action][0]
        reason = f"`{receipt.route.kind}` may have an effect in an earlier round than its own"
        return NotClosedError(reason, receipt.step.action.origin.span)

    def _can_move_after(self, step: Step, action: str) -> bool:
        """Return whether a step can be swapped with an action that follows it, with the same result.

        The action must write nothing that the step uses, and must not depend on the step's writes. Buffers
        of messages do not count: the step sends nothing, and its own messages can wait in flight.
        """
        step_writes = step.writes - self._buffers
        # Shared variables that only grow, as in `chosen += v`, are left to `_check_shared_write`.
        accessed = step_writes | self._sharing.list_reads(step)
        step_uses = accessed - self._buffers - self._sharing.growing
        step_uses |= self._list_vote_reads(step)

        followers = self._steps[action]
        # If the action completes a quorum, the step must not change which votes count.
        if step_writes & self._list_vote_reads(followers[0]):
            return False
        for follower in followers:
            if follower.writes & step_uses:
                return False
            if self._may_depend_on(follower, step):
                return False
        return True

    def _list_vote_reads(self, step: Step) -> set[str]:
        """Return the variables that decide which votes count, if a step acts on a complete quorum."""
        names: set[str] = set()
        for quorum in self._quorums:
            if step in quorum.firings:
                vote_conditions = quorum.lasting.values()
                names |= self._network.reads(*vote_conditions)
        return names

    def _may_depend_on(self, follower: Step, step: Step) -> bool:
        """Return whether `step` may enable `follower`, or change what it does.

        If not, the follower can be taken before the step as well. It does not matter if the step can
        disable it.
        """
        written = step.writes - self._buffers
        # The guard is examined below. Everything else that the follower reads must be unaffected.
        *parameter_picks, _guard = follower.head
        inputs = self._network.reads(*evaluated((*parameter_picks, *follower.body)))
        # `chosen += v` reads `chosen`, but such updates commute.
        inputs -= follower.writes & self._sharing.growing
        if written & inputs:
            return True

        # The step cannot enable the follower if each test that is false before it stays false.
        for test in x.conjuncts(follower.guard):
            is_affected = written & self._network.reads(test)
            if is_affected and not self._prover.proves_stable(x.negation(test), [step.block]):
                return True
        return False

    # ------------------------------------------------------------ shared variables

    def _check_shared_write(self, writer: Step, reader: Step, may_be_later: x.Expr) -> None:
        """Raise `NotClosedError` if sorting two users of a growing variable may disable the reader.

        The writer must make no test of the reader false. Under the condition `may_be_later`, sorting by round
        may move the writer behind the reader, so it must then make no test true either.

        Example: one node runs `signed += m`, and another requires `m in signed`. Sorting may move the write
        ahead of a reader, which is harmless here. But it must not move it behind a reader that needed it.
        """
        growing = self._sharing.growing
        tests, _ = split_tests(reader)
        # The tests so far that read no growing variable. The later ones matter only if these hold.
        private_tests = []

        for test in tests:
            shared = growing & self._network.reads(test)
            if not shared:
                private_tests.append(test)
            affected = shared & writer.writes
            if not affected:
                continue

            # Compare the test before and after the write, with the reader's own variables held fixed.
            premise = _rename_for_reader(x.before(conj(*private_tests)))
            held_before = _rename_for_reader(x.before(test))
            holds_after = _rename_for_reader(_read_old_except(test, growing))
            stays_true = implies(held_before, holds_after)
            is_not_enabled_late = implies(conj(holds_after, may_be_later), held_before)
            claim = implies(premise, conj(stays_true, is_not_enabled_late))
            if not self._proves_at_end(writer, claim):
                label = label_variable(self._network.system.variable(min(affected)))
                reason = f"a step may depend on what a node writes to {label} in another round"
                raise NotClosedError(reason, reader.action.origin.span)


def _list_votes(quorum: Quorum, firing: Step) -> Iterator[Receipt]:
    """Yield a receipt for each kind of vote that the firing of a quorum may use.

    The *firing* is the step that acts on a complete quorum. Its votes are renamed to `vote.…`, to keep
    their fields apart from its own local names.
    """
    for collector, vote_condition in quorum.lasting.items():
        route = collector.step.route
        if route is not None:
            # The names in the quorum's scope identify its collection, so they are equal in all its votes.
            own_names = [local.name for local in route.locals if local.name not in quorum.scope]
            names = {name: f"vote.{name}" for name in own_names}
            yield Receipt(firing, route, x.before(vote_condition), names)


def _may_be_later(
    writer: Step, reader: Step, clocks: Mapping[str, x.Expr], postponed: Collection[str]
) -> x.Expr:
    """Return a condition that holds if sorting by round may move one step, the writer, after the reader.

    It is evaluated at the end of the writer. The `postponed` actions come after all rounds.
    """
    if reader.action.name in postponed:
        return x.FALSE
    if writer.action.name in postponed:
        return x.TRUE
    # A step's round lies between its old and its new clock. Take the writer's highest, the reader's lowest.
    reader_clock = _rename_for_reader(x.before(clocks[reader.action.name]))
    return apply(Op.GT, clocks[writer.action.name], reader_clock)


def _rename_for_reader(expr: x.Expr) -> x.Expr:
    """Keep the local names of a reader, such as `self`, apart from those of the writer."""
    return x.renamed(expr, {name: f"reader.{name}" for name in x.free_names(expr)})


def _read_old_except(expr: x.Expr, current: Collection[str]) -> x.Expr:
    """Make an expression read the state before a step, except for the `current` variables."""
    if isinstance(expr, x.Global):
        return expr if expr.name in current else x.before(expr)
    return x.map_children(lambda child: _read_old_except(child, current), expr)


def scale_range(values: t.Int, *, factor: int, offset: int) -> t.Int:
    """Return the type of `factor * value + offset`, for a positive factor."""
    return t.Int(factor * values.low + offset, factor * values.high + offset)
