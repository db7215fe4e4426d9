"""Properties and guards that mention `network` read the channels.

Needs: the channels. Leaves: no `network`. A quantifier is split by message kind, and the kinds that cannot
affect it are left out, so reductions still apply to their channels.
"""

from __future__ import annotations

from collections.abc import Iterator
from functools import reduce

from dsmc.base.diagnostics import Diagnostic, Mistakes
from dsmc.base.frozen import replace
from dsmc.frontend.lower.build import as_node, node_type
from dsmc.frontend.lower.faults.copies import is_copied
from dsmc.frontend.lower.network.wire import record_of
from dsmc.frontend.lower.selection import list_step_observers
from dsmc.ir import expr as x
from dsmc.ir import types as t
from dsmc.ir.access import of_property, variables_in
from dsmc.ir.build import conj, internal, read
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


class _Rewriter:
    def __init__(self, program: Program) -> None:
        self._program = program
        self.observed: set[str] = set()
        self._messages = program.message_type

    def rewrite(self, e: x.Expr) -> x.Expr:
        match e:
            case x.Fold(kind, (first, *rest)) if kind in _SPLITTABLE and any(
                _find_envelope(binder.domain) for binder in e.binders
            ):
                if rest:
                    e = replace(e, binders=(first,), body=replace(e, binders=tuple(rest)))
                if _find_envelope(first.domain):
                    return self._combine(e)
            case x.Apply(Op.BAG_LEN, (bag,)) if envelope := _find_envelope(bag):
                binder = x.Binder(own(envelope.name), self._messages, bag, x.TRUE)
                count = x.Fold(x.Quantifier.SUM, (binder,), x.number(1), e.type)
                return self._combine(count.at(e.span))
            case _ if envelope := _find_envelope(e):
                message = x.Local(own(envelope.name), self._messages)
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
                (*outer, last), ends, message = self._enumerate(channel, decl, binder.name)
                if envelope.domain == x.before(envelope.domain):
                    last = replace(last, domain=x.before(last.domain))
                whole = x.Make(envelope.type, (*ends, message))
                where = conj(_specialise(envelope.where, envelope.name, whole), binder.where)
                where, body = (
                    simplify(self.rewrite(_specialise(part, binder.name, message)))
                    for part in (where, fold.body)
                )
                if where == x.FALSE or body == neutral:
                    continue
                if is_copied(self._program, decl):
                    text = (
                        f"cannot observe `{decl.kind.name}` in flight under unlimited duplication"
                    )
                    help = "give the fault a budget: `duplicate at most 2`"
                    raise Mistakes((Diagnostic("D604", text, binder.domain.span, "", help),))
                self.observed.add(channel.variable)
                last = replace(last, where=conj(last.where, where))
                yield replace(fold, binders=(*outer, last), body=body)

    def _enumerate(
        self, channel: Channel, decl: MessageDecl, name: str
    ) -> tuple[list[x.Binder], list[x.Expr], x.Make]:
        """Binders over the messages of one kind, with their sender and receiver and the message."""
        program, nodes = self._program, node_type(self._program)
        variable = next(v for v in program.variables if v.name == channel.variable)
        is_fifo = channel.network is NetworkKind.FIFO
        keys = [x.Local(own(f"{name}.{end}"), nodes) for end in ("from", "to") if is_fifo]
        domain, case = read(variable, *keys), channel.kinds.index(decl)
        element = x.Local(name, t.parts(domain.type)[0])
        types = t.field_types(element.type, case)
        parts: list[x.Expr] = [
            *keys,
            *(x.Field(element, case, i, of) for i, of in enumerate(types)),
        ]
        binders = [x.Binder(key.name, nodes, x.whole(nodes), x.TRUE) for key in keys]
        binders.append(
            x.Binder(name, element.type, domain, x.IsCase(element, case) if is_fifo else x.TRUE)
        )
        fields = tuple(parts[2 : 2 + len(decl.kind.fields)])
        message = x.Make(self._messages, fields, self._messages.kinds.index(decl.kind))
        return binders, [as_node(program, end) for end in parts[:2]], message
