"""`byzantine R`: a node that no longer follows its code, and from which any message may come.

To the others it is a node that has stopped (see `crash.py`, which notes who did so in `R.lies`), and any
message that its type allows may be received from it at any time. So nothing is kept of what it has sent.
With `replaying`, so may any message that another node has signed (see `signatures.py`).

Needs: `R.lies`. Leaves: one action more for each step that takes a message, for one that was made up.
"""

from __future__ import annotations

import math
from collections.abc import Container, Iterator

from dsmc.base.diagnostics import Diagnostic, Mistakes
from dsmc.base.frozen import replace
from dsmc.frontend.lower.build import between
from dsmc.frontend.lower.network.wire import can_be, mark, receiving
from dsmc.ir import expr as x
from dsmc.ir import types as t
from dsmc.ir.build import conj, disj, exists, is_node_of, narrowed, read, status_of
from dsmc.ir.faults import BYZANTINE, FORGING, REPLAYING
from dsmc.ir.names import FROM, SELF, SIGNED, own
from dsmc.ir.protocol import Fault, MessageDecl, Program, Step
from dsmc.ir.system import Action, Fairness, Kind, Param, Variable
from dsmc.ir.width import can_choose_symbolically, make_domain


def lies_of(role: t.Role) -> Variable:
    """`R.lies`: which nodes say anything?"""
    return status_of(role, "lies")


def track_powers(program: Program, role: t.Role, flags: Container[str]) -> tuple[Variable, ...]:
    """`R.forges` and `R.replays`, for the `flags` that only some Byzantine nodes of the role have."""
    faults = [f for f in program.faults if (f.name, f.role) == (BYZANTINE, role)]
    return tuple(
        status_of(role, name)
        for flag, name in ((FORGING, "forges"), (REPLAYING, "replays"))
        if flag in flags and len({flag in fault.flags for fault in faults}) > 1
    )


def made_up(program: Program, decl: MessageDecl, step: Step) -> list[Action]:
    """The step, for a message that nobody has sent by his code."""
    sender = x.Local(FROM, decl.sender)
    liars = [f for f in program.faults if f.name == BYZANTINE]
    me = x.Local(SELF, step.params[0].type)
    lies = [c for fault in liars for c in _may_say(program, fault, decl, sender, me)]
    if not lies:
        return []
    fields, said = anything(decl, liars[0])
    by = Param(FROM, decl.sender, x.whole(decl.sender))
    params = (step.params[0], by, *said, *step.params[1:])
    told = tuple(mark(what, decl, program, sender, me, fields) for what in ("send", "receive"))
    action = receiving(step, params, sender, fields, disj(*lies), told)
    whole = action.origin.whole and f"{action.origin.whole}_{own('made_up')}"
    origin = replace(action.origin, kind=Kind.FAULT, fault=BYZANTINE, whole=whole)
    return [replace(
        action, name=f"{step.name}_{own('made_up')}", origin=origin, fairness=Fairness.NONE, key=(), owed=""
    )]  # fmt: skip


def _may_say(
    program: Program, fault: Fault, decl: MessageDecl, sender: x.Expr, to: x.Expr
) -> Iterator[x.Expr]:
    """When may a node of the fault's role, that is not cut off, send a message as this sender?"""
    role = fault.role
    assert role is not None

    def lies(node: x.Expr) -> x.Expr:
        return conj(read(lies_of(role), node), between(program.delivery, program, node, to))

    def has(power: str) -> x.Expr:
        node = x.Local(own("liar"), role)
        flags = (read(flag, node) for flag in track_powers(program, role, [power]))
        return exists(node, x.whole(role), conj(*flags, lies(node)))

    if REPLAYING in fault.flags and decl.signed:
        record = next(v for v in program.variables if v.name == f"{SIGNED}.{decl.kind.name}")
        yield conj(has(REPLAYING), read(record, sender, *anything(decl, fault)[0]))
    if FORGING in fault.flags and not decl.signed:
        yield has(FORGING)
    elif can_be(sender.type, role):
        yield conj(is_node_of(sender, role), lies(narrowed(sender, role)))


def anything(decl: MessageDecl, fault: Fault) -> tuple[tuple[x.Expr, ...], tuple[Param, ...]]:
    """What a message may say: each field, any value, as parameters. Raises `Mistakes` if it is too much."""
    fields = [(own(f"said.{name}"), of) for name, of in decl.kind.fields]
    for _, of in fields:
        if (t.size(of) or math.inf) > t.MAX_DOMAIN and not can_choose_symbolically(of):
            what = f"a field of `{decl.kind.name}` has too many values to forge: `{t.show(of)}`"
            help = "narrow the type of the field"
            raise Mistakes((Diagnostic("D306", what, fault.span, "", help),))
    params = tuple(Param(name, of, make_domain(of)) for name, of in fields)
    return tuple(x.Local(name, of) for name, of in fields), params
