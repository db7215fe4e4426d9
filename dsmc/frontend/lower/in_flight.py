"""Properties and guards that mention `network` read the channels.

Example: `network.len` becomes the number of `Ping`s in their channel plus that of `Pong`s in theirs. Each
message is in exactly one channel, so `forall`, `exists` and `sum` can be computed for each kind and then
combined. Any other use gets one bag of all messages. Unlimited duplication merges copies, so a property
may not observe the kinds that it affects (D604).

Needs: the channels. Leaves: no `network`. A quantifier is split by message kind, and the kinds that cannot
affect it are left out, so reductions still apply to their channels.
"""

from __future__ import annotations

from collections.abc import Iterator
from functools import reduce
from typing import NamedTuple

from dsmc.base.diagnostics import Diagnostic, Mistakes
from dsmc.base.frozen import replace
from dsmc.frontend.lower.build import as_node, node_type
from dsmc.frontend.lower.faults.copies import is_copied
from dsmc.frontend.lower.network.wire import record_of
from dsmc.frontend.lower.selection import list_step_observers
from dsmc.ir import expr as x
from dsmc.ir import types as t
from dsmc.ir.access import of_property, variables_in
from dsmc.ir.build import conj, fields_of, internal, read
from dsmc.ir.names import NETWORK, own
from dsmc.ir.ops import Op
from dsmc.ir.protocol import Channel, MessageDecl, NetworkKind, Program
from dsmc.ir.simplify import simplify
from dsmc.ir.system import map_property

#: How the parts of a split quantifier combine, and its value on no messages.
_SPLITTABLE = {
    x.Quantifier.FORALL: (Op.AND, x.TRUE),
    x.Quantifier.EXISTS: (Op.OR, x.FALSE),
    x.Quantifier.SUM: (Op.ADD, x.number(0)),
}


def in_flight(program: Program) -> Program:
    """Replace `network` by the channels."""
    rewriter = _Rewriter(program)
    within = rewriter.rewrite(program.within)
    # Guards only ask whether a message is in flight, so merged copies make no difference to them.
    guards = _Rewriter(replace(program, faults=()))
    actions = tuple(
        replace(a, guard=guards.rewrite(_drop_dead_reads(a.guard))) for a in program.actions
    )
    rewriter.observed |= guards.observed
    watched = (*program.watched, *sorted(rewriter.observed))  # these may be bounded
    properties = tuple(map_property(prop, rewriter.rewrite) for prop in program.properties)
    channels = tuple(replace(c, observed=c.variable in rewriter.observed) for c in program.channels)
    program = replace(program, properties=properties, within=within, actions=actions)
    return replace(program, channels=channels, watched=watched)


def _drop_dead_reads(guard: x.Expr) -> x.Expr:
    """Remove the uses of `network` that constants turn off, because a channel that is read is not merged."""
    return guard if variables_in([guard]).isdisjoint({NETWORK}) else simplify(guard)


def is_observed(program: Program, decl: MessageDecl) -> bool:
    """Before there are channels: does a property or the state constraint read messages of a kind?"""
    bag = internal(own("probe"), t.Bag(record_of(decl), None))
    channel = Channel(bag.name, (decl,), NetworkKind.UNORDERED)
    rewriter = _Rewriter(replace(program, variables=(bag,), channels=(channel,), faults=()))
    properties = list_step_observers(program)
    for e in (program.within, *(e for prop in properties for e in of_property(prop))):
        rewriter.rewrite(e)
    return bool(rewriter.observed)


def _find_envelope(e: x.Expr) -> x.Binder | None:
    """The binder of (sender, receiver, message), if the expression is `network(…)`."""
    match e:
        case x.Fold(_, (x.Binder(domain=x.Global(name)) as binder,)) if name == NETWORK:
            return binder
    return None


def _ranges_over_network(fold: x.Fold) -> bool:
    return any(_find_envelope(binder.domain) for binder in fold.binders)


def _specialise(e: x.Expr, name: str, value: x.Make) -> x.Expr:
    """The expression for a known case of a local variant."""
    local = x.Local(name, value.type)

    def rewrite(part: x.Expr) -> x.Expr:
        match part:
            case x.IsCase(of, case) if of == local:
                return x.Lit(case == value.case, t.BOOL)
            case x.Field(of, value.case, index) if of == local:
                return replace(value.args[index]).at(part.span)
        return value if part == local else x.map_children(rewrite, part)

    return simplify(rewrite(simplify(e)))


class _Enumeration(NamedTuple):
    """The binders that range over the messages of one kind, and the parts of the bound message."""

    #: The binders of the two nodes that select a queue. A bag needs none.
    queue: list[x.Binder]
    element: x.Binder
    sender: x.Expr
    receiver: x.Expr
    message: x.Make


class _Rewriter:
    """Rewrites expressions, and collects in `observed` the channels that they then read."""

    def __init__(self, program: Program) -> None:
        self._program = program
        self.observed: set[str] = set()
        self._message_type = program.message_type

    def rewrite(self, e: x.Expr) -> x.Expr:
        """Return an expression that reads the channels in place of `network`."""
        match e:
            case x.Fold(kind, (first, *rest)) if kind in _SPLITTABLE and _ranges_over_network(e):
                if rest:  # nested quantifiers have one binder each
                    e = replace(e, binders=(first,), body=replace(e, binders=tuple(rest)))
                if _find_envelope(first.domain):
                    return self._combine(e)
            case x.Apply(Op.BAG_LEN, (bag,)) if envelope := _find_envelope(bag):
                # The length is the sum of 1 for each message.
                binder = x.Binder(own(envelope.name), self._message_type, bag, x.TRUE)
                count = x.Fold(x.Quantifier.SUM, (binder,), x.number(1), e.type)
                return self._combine(count.at(e.span))
            case _ if envelope := _find_envelope(e):
                # Any other use needs the messages themselves.
                message = x.Local(own(envelope.name), self._message_type)
                binder = x.Binder(message.name, message.type, e, x.TRUE)
                bags = tuple(self._split(x.Fold(x.Quantifier.BAG, (binder,), message, e.type)))
                element = x.Local(own(f"{envelope.name}.element"), message.type)
                return x.merge_bags(bags, element, own(f"{envelope.name}.bag")).at(e.span)
        return x.map_children(self.rewrite, e)

    def _combine(self, fold: x.Fold) -> x.Expr:
        op, neutral = _SPLITTABLE[fold.quantifier]
        parts: list[x.Expr] = list(self._split(fold, neutral)) or [neutral]
        return replace(reduce(lambda a, b: x.Apply(op, (a, b), fold.type), parts)).at(fold.span)

    def _split(self, fold: x.Fold, neutral: x.Expr | None = None) -> Iterator[x.Expr]:
        """The fold over the messages of each kind that matters to it."""
        (binder,) = fold.binders
        envelope = _find_envelope(binder.domain)
        assert envelope is not None
        for channel in self._program.channels:
            for decl in channel.kinds:
                bound = self._enumerate(channel, decl, binder.name)
                addressed = x.Make(envelope.type, (bound.sender, bound.receiver, bound.message))
                is_selected = _specialise(envelope.where, envelope.name, addressed)
                where = self._rewrite_for(conj(is_selected, binder.where), binder, bound.message)
                body = self._rewrite_for(fold.body, binder, bound.message)
                if where == x.FALSE or body == neutral:
                    continue

                self._reject_merged(decl, binder)
                self.observed.add(channel.variable)
                element = replace(bound.element, where=conj(bound.element.where, where))
                is_inside_old = envelope.domain == x.before(envelope.domain)
                if is_inside_old:
                    element = replace(element, domain=x.before(element.domain))
                yield replace(fold, binders=(*bound.queue, element), body=body)

    def _rewrite_for(self, e: x.Expr, binder: x.Binder, message: x.Make) -> x.Expr:
        """Rewrite a part of a quantifier, given the message that its binder stands for."""
        return simplify(self.rewrite(_specialise(e, binder.name, message)))

    def _reject_merged(self, decl: MessageDecl, binder: x.Binder) -> None:
        if is_copied(self._program, decl):
            text = f"cannot observe `{decl.kind.name}` in flight under unlimited duplication"
            help = "give the fault a budget: `duplicate at most 2`"
            raise Mistakes((Diagnostic("D604", text, binder.domain.span, "", help),))

    def _enumerate(self, channel: Channel, decl: MessageDecl, name: str) -> _Enumeration:
        """Bind `name` to each message of one kind in a channel."""
        program = self._program
        nodes = node_type(program)
        variable = next(v for v in program.variables if v.name == channel.variable)
        is_fifo = channel.network is NetworkKind.FIFO
        keys = [x.Local(own(f"{name}.{end}"), nodes) for end in ("from", "to")] if is_fifo else []
        messages = read(variable, *keys)
        element = x.Local(name, t.parts(messages.type)[0])
        case = channel.kinds.index(decl)
        has_kind = x.IsCase(element, case) if is_fifo else x.TRUE

        # The two nodes are the keys of a queue, or else the first fields of an element.
        parts: list[x.Expr] = [*keys, *fields_of(element, case)]
        sender, receiver, *stored = parts
        fields = tuple(stored[: len(decl.kind.fields)])  # without the remaining delay
        return _Enumeration(
            queue=[x.Binder(key.name, nodes, x.whole(nodes), x.TRUE) for key in keys],
            element=x.Binder(name, element.type, messages, has_kind),
            sender=as_node(program, sender),
            receiver=as_node(program, receiver),
            message=x.Make(self._message_type, fields, self._message_type.kinds.index(decl.kind)),
        )
