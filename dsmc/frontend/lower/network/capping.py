"""Caps the copies of a message in flight, in the variants that decide periodic traffic.

With `most_copies` = K, the K copies of a *full* entry stand for K or more. Messages are identical if their
remaining delays are equal too; in a queue, they must also be adjacent. Adding to a full entry changes
nothing, and taking from one may leave it full. See `docs/design/periodic-traffic.md`.

Example: with K = 2, five heartbeats in flight are stored as two, and a receipt leaves two or one.
Whatever the real number, one of those outcomes matches it. So the capped system has every real run, and
some more.

Needs: the final actions, before they are simplified. Leaves: no entry above the cap, and the mark
`TAKES_MERGED` wherever a step takes from a full entry.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator

from dsmc.base.frozen import Frozen, replace
from dsmc.frontend.lower.analyses.stuttering import always_writes
from dsmc.frontend.lower.build import names_of, unique
from dsmc.frontend.lower.faults.copies import ends_with_copies, has_fewer_copies
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.build import apply, assign, conj, default, disj, exists, internal, read
from dsmc.ir.channels import (
    Clear,
    Restore,
    Send,
    Sweep,
    Take,
    build_send,
    classify_write,
    is_queued,
)
from dsmc.ir.fresh import Fresh, code_of
from dsmc.ir.marks import find_received_kind
from dsmc.ir.names import FROM, PLACE, TO, own, set_apart
from dsmc.ir.ops import Op
from dsmc.ir.protocol import Channel, NetworkKind, Program
from dsmc.ir.system import Action, Construct, Fairness, Variable
from dsmc.ir.traversal import list_assignments, map_blocks

_POSITION = t.Int(-(1 << 20), (1 << 31) - 1)
#: Flips in a step that merges a message, so that the step changes the state as it does without a cap.
_PARITY = internal(own("capped"), t.BOOL)
_BEFORE = x.Local(own("capped_before"), t.BOOL)


def cap_copies(program: Program) -> Program:
    """Apply `most_copies` to every channel."""
    if not program.most_copies:
        return program
    capper = _Capper(program)
    actions = tuple(capped for action in program.actions for capped in capper.cap_action(action))
    return replace(
        program,
        variables=(*program.variables, *capper.variables),
        actions=actions,
        init=capper.cap_block(program.init, _Accounting()),
        enough=program.most_copies,
        watched=tuple(dict.fromkeys((*program.watched, *capper.channels))),
    )


def limit_load(program: Program) -> Program:
    """Explore only the states in which no bag or queue has more than `most_in_flight` messages."""
    if not program.most_in_flight:
        return program
    most = x.number(program.most_in_flight)
    within = program.within
    variables = {variable.name: variable for variable in program.variables}
    for channel in program.channels:
        variable = variables[channel.variable]
        if isinstance(variable.type, t.Map):
            ends = [x.Local(own(f"load.{end}"), variable.type.key) for end in (FROM, TO)]
            is_over = apply(Op.GT, _length(read(variable, *ends)), most)
            for end in reversed(ends):
                is_over = exists(end, x.whole(end.type), is_over)
        else:
            is_over = apply(Op.GT, _length(read(variable)), most)
        within = conj(within, x.negation(is_over))
    return replace(program, within=within)


class _Accounting(Frozen):
    """What the code of one action must record for the sake of liveness."""

    #: Whether a merge must flip the parity.
    flips: bool = False
    #: The credit that it costs to leave an entry full, if any.
    credit: Variable | None = None


class _Capper:
    """Rewrites the code that writes to channels."""

    def __init__(self, program: Program) -> None:
        self._most = program.most_copies
        self._fresh = Fresh(code_of(program))
        self._taken = names_of(program.actions)
        self.channels: dict[str, Channel] = {
            channel.variable: channel for channel in program.channels
        }
        #: Only for liveness. A merge sets the credit of its kind, and a fair step spends it.
        self._credits: dict[str, Variable] = {}
        if program.counts_merges:
            variables = {variable.name for variable in program.variables}
            for kind in (decl.kind.name for channel in program.channels for decl in channel.kinds):
                name = set_apart(own(f"credit.{kind}"), variables)  # a role may be called `credit`
                self._credits[kind] = internal(name, t.BOOL)

    @property
    def variables(self) -> tuple[Variable, ...]:
        """The variables that liveness needs."""
        return (_PARITY, *self._credits.values()) if self._credits else ()

    def cap_action(self, action: Action) -> Iterator[Action]:
        """Yield the capped action. If its fairness costs a credit, also yield an unfair one."""
        written = (assignment.place for assignment in list_assignments(action.body))
        changed = next((place for place in written if place.base.name in self.channels), None)
        chooses_position = any(param.name == PLACE for param in action.params)
        if chooses_position and changed is not None:
            yield replace(action, body=self._cap_queue_fault(action, changed))
            return
        if not self._credits or action.fairness is Fairness.NONE:
            yield replace(action, body=self.cap_block(action.body, _Accounting()))
            return

        kind = find_received_kind(s.walk(action.body))
        flips = not (action.origin.construct is Construct.TICK or always_writes(action))
        body = self.cap_block(action.body, _Accounting(flips, self._credits.get(kind)))
        yield replace(action, body=(s.Let(_BEFORE.name, read(_PARITY)), *body))
        if kind in self._credits:
            name = unique(f"{action.name}_{own('again')}", self._taken)
            body = self.cap_block(action.body, _Accounting())
            yield replace(action, name=name, body=body, fairness=Fairness.NONE, owed="")

    def cap_block(self, block: s.Block, accounting: _Accounting) -> s.Block:
        """Return the block with every write to a channel capped."""
        trials = self._find_trials(block)
        capped: list[s.Statement] = []
        for position, statement in enumerate(block):
            if position in trials:
                capped.append(statement)
            elif isinstance(statement, s.Assign) and statement.place.base.name in self.channels:
                capped += self._cap_write(statement, accounting)
            else:
                inner = map_blocks(statement, lambda b: self.cap_block(b, accounting))
                capped.append(inner)
        return tuple(capped)

    def _find_trials(self, block: s.Block) -> set[int]:
        """Return the positions of code that `build_trial` undoes: its scope, and the restoring writes."""
        undone: set[int] = set()
        scope = -1
        for position, statement in enumerate(block):
            match statement:
                case s.Scoped():
                    scope = position
                case s.Assign() if isinstance(classify_write(statement, self.channels), Restore):
                    undone |= {scope, position}
        return undone

    def _cap_write(self, write: s.Assign, accounting: _Accounting) -> s.Block:
        messages = write.place.value
        match classify_write(write, self.channels):
            case Send(_, message):
                return (self._add(write.place, message, accounting),)
            case Take(_, message) as take if not is_queued(take):
                is_full = x.negation(has_fewer_copies(message, messages, self._most))
                return (_take(write, is_full, accounting),)
            case Take(_, x.Lit(0)):
                return (_take(write, self._is_full_from(messages, x.number(0)), accounting),)
            case Clear():
                return (write,)
            case Sweep() as sweep if sweep.only_discards and not is_queued(sweep):
                return (write,)  # it drops whole entries
            case Sweep():  # a tick, after which messages of different ages may be identical
                return self._refill(write.place, write.value, accounting)
        raise AssertionError(f"cannot cap this write to {write.place.base.name}")

    def _add(self, place: s.Place, message: x.Expr, accounting: _Accounting) -> s.Statement:
        """Return code that adds a message, or merges it if its entry is full."""
        channel = self.channels[place.base.name]
        old = place.value
        if channel.network is NetworkKind.FIFO:
            is_full = ends_with_copies(message, old, self._most)
        else:
            is_full = x.negation(has_fewer_copies(message, old, self._most))

        on_merge = []
        if accounting.flips:
            on_merge.append(assign(_PARITY, x.negation(_BEFORE)))
        if self._credits:
            for case, decl in enumerate(channel.kinds):
                is_kind = x.IsCase(message, case) if channel.network is NetworkKind.FIFO else x.TRUE
                on_merge.append(s.If(is_kind, (assign(self._credits[decl.kind.name], x.TRUE),)))
        return s.If(is_full, tuple(on_merge), (build_send(place, message),))

    def _refill(self, place: s.Place, messages: x.Expr, accounting: _Accounting) -> s.Block:
        """Return code that empties a bag or queue, and adds the messages one by one."""
        assert isinstance(messages.type, t.Bag | t.Seq)
        kept = self._make_local("refilled", messages.type)
        each = self._make_local("each", messages.type.of)
        return (
            s.Let(kept.name, messages),
            s.Assign(place, default(messages.type)),
            s.For(each.name, each.type, kept, (self._add(place, each, accounting),)),
        )

    def _cap_queue_fault(self, action: Action, place: s.Place) -> s.Block:
        """Return the body of a fault that strikes a chosen position of the queue at `place`.

        It may strike in the middle of a full entry, and leave up to K copies on either side. So the
        entry first gets up to K + 1 `extra` copies, and the queue is capped afterwards. With `shift`,
        the fault can also strike behind all K copies.
        """
        queue = place.value
        chosen = x.Local(PLACE, action.params[-1].type)
        assert isinstance(queue.type, t.Seq)
        message = x.Apply(Op.AT, (queue, chosen), queue.type.of)
        lengthen = s.Assign(place, x.Apply(Op.INSERT, (queue, chosen, message), queue.type))
        is_full = self._for_some_offset(
            lambda back: self._is_full_from(queue, apply(Op.SUB, chosen, back, type=_POSITION))
        )

        extra = self._make_local("extra", t.Int(0, self._most + 1))
        shift = self._make_local("shift", t.Int(0, 1))
        copy = self._make_local("copy", extra.type)
        struck = self._make_local("struck", chosen.type)
        only_if_full = disj(x.equal(extra, x.number(0)), is_full)
        add_copy = s.If(apply(Op.LT, copy, extra), (lengthen,))
        return (
            s.If(is_full, (s.Mark(s.TAKES_MERGED, ()),)),
            s.Pick(extra.name, extra.type, x.whole(extra.type), only_if_full),
            s.Pick(shift.name, shift.type, x.whole(shift.type), apply(Op.LE, shift, extra)),
            s.For(copy.name, copy.type, x.whole(copy.type), (add_copy,)),
            s.Let(struck.name, apply(Op.ADD, chosen, shift, type=chosen.type)),
            *s.substitute_in(action.body, {PLACE: struck}),
            *self._refill(place, queue, _Accounting()),
        )

    def _is_full_from(self, queue: x.Expr, start: x.Expr) -> x.Expr:
        """Does a queue have K identical messages from this position on?"""
        assert isinstance(queue.type, t.Seq)
        first = x.Apply(Op.AT, (queue, start), queue.type.of)

        def differs(offset: x.Expr) -> x.Expr:
            position = apply(Op.ADD, start, offset, type=_POSITION)
            return apply(Op.NE, x.Apply(Op.AT, (queue, position), first.type), first)

        end = apply(Op.ADD, start, x.number(self._most), type=_POSITION)
        fits = conj(apply(Op.GE, start, x.number(0)), apply(Op.LE, end, _length(queue)))
        return conj(fits, x.negation(self._for_some_offset(differs)))

    def _for_some_offset(self, condition: Callable[[x.Expr], x.Expr]) -> x.Expr:
        offset = self._make_local("offset", t.Int(0, self._most - 1))
        return exists(offset, x.whole(offset.type), condition(offset))

    def _make_local(self, word: str, of: t.Type) -> x.Local:
        return x.Local(self._fresh.make_own(word), of)


def _take(removal: s.Assign, is_full: x.Expr, accounting: _Accounting) -> s.Statement:
    """Return code that removes a message, or may leave its entry full."""
    stays: s.Block = ()
    if accounting.credit:
        stays = (s.Require(read(accounting.credit)), assign(accounting.credit, x.FALSE))
    return s.If(is_full, (s.Mark(s.TAKES_MERGED, ()), s.Choose(((removal,), stays))), (removal,))


def _length(messages: x.Expr) -> x.Expr:
    op = Op.BAG_LEN if isinstance(messages.type, t.Bag) else Op.LEN
    return x.Apply(op, (messages,), t.Int(0, (1 << 31) - 1))
