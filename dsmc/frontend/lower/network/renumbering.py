"""`Renumber`: the messages and handlers of an earlier remote call give up its number.

Example: a client reuses the number of a call that has timed out, while its reply is still in flight. That
reply gets the default number, so the new call cannot mistake it for its own. The number is reset wherever
it can be: in requests, in replies and in running handlers. Nothing is dropped, so the old request may
still run.
"""

from __future__ import annotations

from collections.abc import Iterable

from dsmc.base.frozen import replace
from dsmc.frontend.lower.build import as_node
from dsmc.frontend.lower.network.wire import mark, record_of
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.build import assign, conj, default, fields_of, read
from dsmc.ir.channels import build_send
from dsmc.ir.fresh import Fresh
from dsmc.ir.protocol import HandledMessage, Program
from dsmc.ir.system import Variable

#: The positions of the ends and the number in a message in flight.
_SENDER, _RECEIVER, _NUMBER = range(3)


def renumber(
    program: Program, statement: s.Renumber, bags: Iterable[Variable], fresh: Fresh
) -> s.Block:
    """Return the assignments to the bags of the requests and replies, and to the locals of handlers."""
    by_kind = {bag.subject: bag for bag in bags}
    handlers = (
        handled for handled in program.handled_messages if handled.kind == statement.request
    )
    return (
        *_renumber_bag(program, statement, by_kind[statement.request], _SENDER, fresh),
        *_renumber_bag(program, statement, by_kind[statement.reply], _RECEIVER, fresh),
        *(_renumber_threads(program, statement, handled, fresh) for handled in handlers),
    )


def _belongs_to_call(
    program: Program, statement: s.Renumber, client: x.Expr, number: x.Expr
) -> x.Expr:
    is_own = x.equal(as_node(program, client), as_node(program, statement.node))
    return conj(is_own, x.equal(number, statement.number))


def _renumber_bag(
    program: Program, statement: s.Renumber, bag: Variable, client_field: int, fresh: Fresh
) -> s.Block:
    """Remove the call's messages and add them again one by one, so that they merge as sent ones do."""
    decl = program.message(bag.subject)
    record = record_of(decl)
    message = x.Local(fresh.make_own("earlier"), record)
    old = fields_of(message)
    new: tuple[x.Expr, ...] = (*old[:_NUMBER], default(old[_NUMBER].type), *old[_NUMBER + 1 :])
    belongs = _belongs_to_call(program, statement, old[client_field], old[_NUMBER])

    def select(where: x.Expr) -> x.Expr:
        binder = x.Binder(message.name, record, read(bag), where)
        return x.Fold(x.Quantifier.BAG, (binder,), message, bag.type)

    fields = slice(_NUMBER, _NUMBER + len(decl.kind.fields))
    before = mark(s.RENUMBER, decl, program, old[_SENDER], old[_RECEIVER], old[fields])
    after = mark(s.RENUMBER, decl, program, old[_SENDER], old[_RECEIVER], new[fields])
    *_, new_content = after.args
    trace_mark = replace(before, args=(*before.args, new_content))

    add = build_send(s.Place(x.Global(bag.name, bag.type)), x.Make(record, new))
    removed = x.Local(fresh.make_own("removed"), bag.type)
    return (
        s.Let(removed.name, select(belongs)),
        assign(bag, select(x.negation(belongs))),
        s.For(message.name, record, removed, (add, trace_mark)),
    )


def _renumber_threads(
    program: Program, statement: s.Renumber, handled: HandledMessage, fresh: Fresh
) -> s.Statement:
    """Return code that resets the number in each thread that is handling the call."""
    # The variables are maps from the server, and from the thread if there are several.
    keys = []
    entry_type = handled.first_field.type
    while isinstance(entry_type, t.Map):
        keys.append(x.Local(fresh.make_own("handler"), entry_type.key))
        entry_type = entry_type.value

    client = read(handled.sender, *keys)
    number = read(handled.first_field, *keys)
    reset = assign(handled.first_field, default(entry_type), *keys)
    code: s.Statement = s.If(_belongs_to_call(program, statement, client, number), (reset,))
    for key in reversed(keys):
        code = s.For(key.name, key.type, x.whole(key.type), (code,))
    return code
