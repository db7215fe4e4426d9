"""Quorum handlers: collect one message per sender, and run once there are enough.

Needs: roles as steps. Leaves: for each handler a variable that maps senders to their messages, and up
to three steps: one collects (or discards a repeat), one completes the quorum and runs the handler,
and one runs it without a message, when a change of state has enabled it. The collection is cleared
when the handler runs, and by a crash.

A handler that waits for equal values has one collection for each value.

A `counted` message is instead added to all matching collections by whichever step receives it, and
its quorum handlers always run as separate steps.
"""

from __future__ import annotations

from dsmc.base.diagnostics import Diagnostic, Mistakes
from dsmc.base.frozen import replace
from dsmc.base.source import NOWHERE
from dsmc.frontend.lower.analyses.patterns import accepts, bind_all, rebind, wildcard
from dsmc.frontend.lower.build import all_nodes, unique
from dsmc.frontend.prelude.library import is_written_by_user
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.access import reads_state
from dsmc.ir.build import apply, assign, conj, default, disj, exists, get, me, of_role, read
from dsmc.ir.names import SELF, own
from dsmc.ir.ops import Op
from dsmc.ir.protocol import (
    MessageDecl,
    NetworkKind,
    Process,
    Program,
    QuorumHandler,
    RoleCode,
    Step,
)
from dsmc.ir.simplify import simplify
from dsmc.ir.system import Construct, Fairness, Kind, Origin, Param, Purpose, Storage

_VOTER = own("voter")


class Collection:
    """What was said so far: `held` is a map from the senders to options of elements.

    Where the pattern asks for values that change (`Ack(round)`), these are kept beside each element:
    what was said of another round counts no more, and its sender may speak again. Likewise a sender
    counts only while it is in the pattern's set of senders.
    """

    def __init__(self, held: x.Expr, pattern: s.Pattern) -> None:
        assert isinstance(held.type, t.Map)
        self.held = held
        self.said = held.type
        assert isinstance(self.said.value, t.Option)
        self._entry = self.said.value.of
        self._matched = _changing(pattern)
        self._sender = pattern.sender
        self._is_per_sender = any(pattern.sender in x.free_names(e) for e in self._matched)
        self._membership = pattern.senders if reads_state(pattern.senders) else x.TRUE

    def _counts(self, sender: x.Expr) -> x.Expr:
        """Has this sender said something that counts now?"""
        entry = apply(Op.GET, self.held, sender, type=self.said.value)
        kept = x.Field(entry, 1, 0, self._entry)
        values = (x.substitute(e, {self._sender: sender}) for e in self._matched)
        still = (x.equal(x.Field(kept, 0, i, e.type), e) for i, e in enumerate(values, start=1))
        return conj(x.IsCase(entry, 1), *still)

    def new_from(self, sender: x.Expr) -> x.Expr:
        """Has this sender said nothing yet?"""
        if self._matched:
            return x.negation(self._counts(sender))
        return x.IsCase(apply(Op.GET, self.held, sender, type=self.said.value), 0)

    def _voters(self) -> tuple[x.Binder, x.Expr]:
        """Those who said something, and what each said."""
        voter = x.Local(_VOTER, self.said.key)
        entry = apply(Op.GET, self.held, voter, type=self.said.value)
        matches = self._counts(voter)
        is_member = x.substitute(self._membership, {self._sender: voter})
        # A sender's own value may be defined only for members.
        counts = conj(is_member, matches) if self._is_per_sender else conj(matches, is_member)
        binder = x.Binder(_VOTER, self.said.key, x.whole(self.said.key), counts)
        kept = x.Field(entry, 1, 0, self._entry)
        if not self._matched:
            return binder, kept
        assert isinstance(self._entry, t.Tuple)
        return binder, x.Field(kept, 0, 0, self._entry.items[0])

    def number(self, more: int = 0) -> x.Expr:
        """How many have said something, with `more` further senders?"""
        binder, _ = self._voters()
        size = t.size(self.said.key) or 0
        number = x.Fold(x.Quantifier.SUM, (binder,), x.number(1), t.Int(0, size))
        return x.Apply(Op.ADD, (number, x.number(more)), t.Int(more, size + more))

    def enough(self, count: x.Expr, more: int) -> x.Expr:
        """Is `count` reached with `more` further senders?"""
        return apply(Op.GE, self.number(more), count)

    def may_complete_silently(self, count: x.Expr) -> bool:
        """Can `count` be reached without a message: is it zero, or can it or the counted senders change?"""
        number = simplify(count)
        is_fixed = isinstance(number, x.Lit) and number.value > 0
        return self._membership != x.TRUE or self._is_per_sender or not is_fixed

    def entry(self, element: x.Expr) -> x.Expr:
        """What is kept of a sender that says `element`."""
        if self._matched:
            element = x.Make(self._entry, (element, *self._matched))
        return x.Make(self.said.value, (element,), 1)

    def with_one(self, sender: x.Expr, element: x.Expr) -> x.Expr:
        """What was said, with what one more sender says."""
        return x.Apply(Op.PUT, (self.held, sender, self.entry(element)), self.said)

    def all(self, of: t.Type) -> x.Expr:
        """A bag of everything that was said."""
        binder, said = self._voters()
        return x.Fold(x.Quantifier.BAG, (binder,), said, of)

    def all_with(self, element: x.Expr, of: t.Type) -> x.Expr:
        """A bag of everything that was said, with one more element."""
        return x.Apply(Op.BAG_ADD, (self.all(of), element), of)


def grouped_type(said: t.Type, pattern: s.Pattern) -> t.Type:
    """The type of one collection for each value of the fields that must be equal."""
    for key in reversed(pattern.same_fields):
        said = t.Map(key.type, said)
    return said


def select(groups: x.Expr, keys: tuple[x.Expr, ...]) -> x.Expr:
    """The collection for some values."""
    for key in keys:
        groups = get(groups, key)
    return groups


def store(groups: x.Expr, keys: tuple[x.Expr, ...], held: x.Expr) -> x.Expr:
    """All collections, with that for some values replaced."""
    if not keys:
        return held
    inner = store(select(groups, keys[:1]), keys[1:], held)
    return apply(Op.PUT, groups, keys[0], inner, type=groups.type)


def said_type(pattern: s.Pattern, element: t.Type) -> t.Map:
    """The type of what was said so far."""
    matched = tuple(e.type for e in _changing(pattern))
    return t.Map(
        pattern.sender_type, t.Option(t.Tuple((element, *matched)) if matched else element)
    )


def _changing(pattern: s.Pattern) -> tuple[x.Expr, ...]:
    """The values that a pattern asks for and that may be others later."""
    return tuple(e for e in pattern.equal if e and reads_state(e))


def quorums(program: Program) -> Program:
    """Make steps of the quorum handlers."""
    taken = {step.name for step in program.steps}
    steps = list(program.steps)
    variables = list(program.variables)
    timely: list[tuple[str, x.Expr]] = []
    codes: list[RoleCode] = []
    for code in program.codes:
        counting: dict[MessageDecl, list[_Quorum]] = {}
        for handler in code.quorum_handlers:
            quorum, decl = _Quorum(code.role, handler, taken), program.message(handler.pattern.kind)
            variables.append(quorum.variable)
            if decl.counted:
                counting.setdefault(decl, []).append(quorum)
            else:
                steps += quorum.receiving_steps(decl)
            silent = quorum.collection.may_complete_silently(handler.count)
            if decl.counted or silent or handler.when != x.TRUE:
                steps.append(quorum.late_step())
                if decl.delay or decl.network is NetworkKind.SYNCHRONOUS:
                    timely.append((steps[-1].name, quorum.collection.enough(x.number(1), 0)))
        processes = list(code.processes)
        for decl, group in counting.items():
            arrival = _Arrival(decl, group)
            steps = list(map(arrival.add_to_step, steps))
            processes = list(map(arrival.add_to_thread, processes))
            steps.append(arrival.build_step())
        codes.append(replace(code, quorum_handlers=(), processes=tuple(processes)))
    return replace(
        program,
        codes=tuple(codes),
        steps=tuple(steps),
        variables=tuple(variables),
        timely_quorums=tuple(timely),
    )


class _Quorum:
    """The variable and the steps of one quorum handler."""

    def __init__(self, role: t.Role, handler: QuorumHandler, taken: set[str]) -> None:
        self.role = role
        self.handler = handler
        self.name = unique(f"{role.name}.{own('quorum')}_{handler.pattern.kind}", taken)
        said = said_type(handler.pattern, handler.element.type)
        every = grouped_type(said, handler.pattern)
        keys = (me(role), *handler.pattern.same_fields)
        votes = of_role(self.name, role, every, Storage.CONTROL, default(every))
        self.variable = replace(votes, purpose=Purpose.QUORUM, subject=handler.pattern.kind)
        self.collection = Collection(read(self.variable, *keys), handler.pattern)
        self._clear = assign(self.variable, default(said), *keys)
        sender = x.Local(handler.pattern.sender, handler.pattern.sender_type)
        self._is_new = self.collection.new_from(sender)
        self._add = assign(self.variable, self.collection.entry(handler.element), *keys, sender)

    def receiving_steps(self, decl: MessageDecl) -> list[Step]:
        """The step that only takes a message, and the one that completes the quorum with it."""
        role, handler, name = self.role, self.handler, self.name
        everything = self.collection.all_with(handler.element, handler.bound_type)
        fires = guard_quorum(handler, self.collection.enough(handler.count, 1), everything)
        completes = conj(self._is_new, fires)
        waits, add = conj(self._is_new, negate_quorum(fires)), self._add
        if decl.discards_repeats:
            waits, add = negate_quorum(completes), s.If(self._is_new, (add,))
        progress = s.Mark("set", (self.collection.number(),), "collected")
        run = (s.Let(handler.bound, everything), self._clear, *handler.body)
        return [
            _step(role, handler, name, waits, (add, progress), name),
            _step(role, handler, f"{name}_{own('complete')}", completes, run, name),
        ]

    def late_step(self) -> Step:
        """The step that runs the handler on the messages already collected."""
        handler = self.handler
        everything = self.collection.all(handler.bound_type)
        guard = guard_quorum(handler, self.collection.enough(handler.count, 0), everything)
        body = (s.Let(handler.bound, everything), self._clear, *handler.body)
        step = _step(self.role, handler, f"{self.name}_{own('late')}", guard, body)
        values = (Param(v.name, v.type, x.whole(v.type)) for v in handler.pattern.same_fields)
        params = (*step.params, *values)
        step = replace(step, origin=replace(step.origin, construct=Construct.LATE_QUORUM))
        return replace(step, params=params, receive=None, key=tuple(p.name for p in params))

    def count(self, message: s.Pattern) -> s.Statement:
        """Add the message that `message` has bound, if it matches and its sender is new."""
        pattern = self.handler.pattern
        add = s.map_exprs((self._add,), lambda e: rebind(e, pattern, message))
        return s.If(accepts(pattern, message, self._is_new), add)


class _Arrival:
    """Makes a role count one kind of message in whichever step receives it."""

    def __init__(self, decl: MessageDecl, group: list[_Quorum]) -> None:
        self._decl, self._group, self._message = decl, group, wildcard(decl)
        self._unhandled = disj(*(accepts(one.handler.pattern, self._message) for one in group))

    def add_to_step(self, step: Step) -> Step:
        """Make a plain handler count the message."""
        pattern, role = step.receive, self._group[0].role
        if not pattern or (pattern.kind, step.origin.role) != (self._message.kind, role.name):
            return step
        _refuse_conditions(step.body, pattern.kind)
        self._exclude(accepts(pattern, self._message, step.guard))
        pattern = bind_all(pattern, self._decl)
        return replace(step, receive=pattern, body=(*self._count(pattern), *step.body))

    def add_to_thread(self, process: Process) -> Process:
        """Make a handler that waits count the message, which stays in flight while it is busy."""
        match process.is_handler and process.body:
            case (s.Receive((s.Arm(s.Pattern() as pattern) as arm,)) as receive,) if (
                pattern.kind == self._message.kind
            ):
                thread = x.Local(process.thread, t.Int(0, process.count - 1))
                self._exclude(
                    exists(thread, x.whole(thread.type), accepts(pattern, self._message, arm.when))
                )
                pattern = bind_all(pattern, self._decl)
                body = (replace(receive, arms=(replace(arm, pattern=pattern),)),)
                return replace(process, body=body, on_receipt=self._count(pattern, thread.name))
        return process

    def build_step(self) -> Step:
        """The step that only counts a message, because none of the added handlers accepts it."""
        first, message = self._group[0], self._message
        handler = replace(first.handler, pattern=message)
        return _step(first.role, handler, first.name, self._unhandled, self._count(message))

    def _exclude(self, is_handled: x.Expr) -> None:
        self._unhandled = conj(self._unhandled, x.negation(is_handled))

    def _count(self, pattern: s.Pattern, *outer: str) -> s.Block:
        """Return the code that counts, for a handler that binds a pattern and some `outer` names."""
        taken = {*s.pattern_binds(pattern), *outer}
        code = tuple(quorum.count(pattern) for quorum in self._group)
        return s.map_exprs(code, lambda e: x.avoid_names(e, taken))


def _refuse_conditions(body: s.Block, kind: str) -> None:
    """Raise `Mistakes` if a plain handler of a `counted` message may be disabled by a condition in its body.

    The message could then wait for the handler, or count for the quorums without it.
    """
    for statement in s.walk(body):
        match statement:
            case s.Require(condition) | s.Pick(_, _, _, condition):
                if is_written_by_user(statement.span.source) and simplify(condition) != x.TRUE:
                    message = f"this condition could keep a quorum from counting `{kind}`"
                    help = "test it in the handler's `when`, or in an `if`"
                    raise Mistakes((Diagnostic("D512", message, statement.span, help=help),))


def negate_quorum(condition: x.Expr) -> x.Expr:
    """Return the negation without a span, or explanations would quote it as the handler's guard."""
    return x.negation(condition).at(NOWHERE)


def guard_quorum(handler: QuorumHandler | s.Collect, enough: x.Expr, everything: x.Expr) -> x.Expr:
    """Is there a quorum that the handler's guard accepts?"""
    if handler.bound not in x.free_names(handler.when):
        return conj(enough, handler.when)
    return conj(enough, x.Let(handler.bound, everything, handler.when, t.BOOL))


def _step(
    role: t.Role, handler: QuorumHandler, name: str, guard: x.Expr, body: s.Block, owed: str = ""
) -> Step:
    """A step that takes a message: what is `owed` is that one of these steps takes it."""
    kind = handler.pattern.kind
    origin = Origin(Kind.HANDLER, f"on {kind}", SELF, role.name, "", Construct.QUORUM, kind)
    return Step(
        name, (all_nodes(role),), handler.pattern, guard, body, Fairness.WEAK, origin.at(handler.span),
        key=(SELF, handler.pattern.sender), owed=owed,
    ).at(handler.span)  # fmt: skip
