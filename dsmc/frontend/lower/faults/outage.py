"""An outage may interrupt a step of each node at once.

Needs: the actions that an outage interrupts (see `crash.py`), with their channels. Leaves: for each
outage one more action, in which two or more nodes each run such an action up to the interruption.
"""

from __future__ import annotations

from dsmc.base.frozen import replace
from dsmc.frontend.lower.build import names_of, unique
from dsmc.frontend.lower.procs import redirect_exits
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.build import apply, build_head, conj, default, me
from dsmc.ir.fresh import Fresh, code_of, rename_locals
from dsmc.ir.names import CUT_BY, SELF, own
from dsmc.ir.ops import Op
from dsmc.ir.protocol import Program
from dsmc.ir.system import Action, Variant
from dsmc.ir.traversal import map_blocks

_OUTAGE = "outage"


def outages(program: Program) -> Program:
    """Let each outage interrupt several nodes."""
    actions, taken = list(program.actions), names_of(program.actions)
    for fault in program.faults:
        role = fault.role
        if fault.name != _OUTAGE or role is None or role.size < 2 or "between steps" in fault.flags:
            continue
        ours = [a for a in program.actions if a.origin.role == role.name]
        cuts = [a for a in ours if a.origin.interrupted_by == _OUTAGE]
        if not cuts:
            continue
        plain = next(a for a in ours if a.span == fault.span and not a.origin.node)
        torn = _interrupt_nodes(role, cuts, Fresh(code_of(program)))
        origin = plain.origin.vary(Variant.INTERRUPTED, _OUTAGE)
        actions.append(
            replace(
                plain,
                name=unique(f"{plain.name}_{CUT_BY}_{_OUTAGE}", taken),
                guard=x.TRUE,
                body=(*torn, s.Require(plain.guard), *plain.body),
                origin=replace(origin, interrupted_by=_OUTAGE, whole=plain.name),
            )
        )
    return replace(program, actions=tuple(actions))


def _interrupt_nodes(role: t.Role, cuts: list[Action], fresh: Fresh) -> s.Block:
    """Code in which two or more nodes, in any order, each begin one of the actions."""
    nodes, turns = t.Set(role), t.Int(0, role.size - 1)
    busy, turn = x.Local(own("interrupted"), nodes), x.Local(own("turn"), turns)
    begins = (_begin(action, role, busy, fresh.suffix()) for action in cuts)
    ends = (s.Require(apply(Op.GT, turn, x.number(1))),)
    loop = s.For(turn.name, turns, x.whole(turns), (s.Choose((*begins, ends)),))
    return s.SetLocal(busy.name, nodes, default(nodes)), loop


def _begin(action: Action, role: t.Role, busy: x.Local, suffix: str) -> s.Block:
    """The code of an interrupted action, without the outage, for a node that is not yet `busy`."""
    is_free = x.negation(apply(Op.IN, me(role), busy))
    head = build_head(replace(action, guard=conj(is_free, action.guard)))
    scope = f"begun{suffix}"
    body = s.Scoped(scope, redirect_exits(_without_outage(action.body, role), scope))
    node = x.Make(busy.type, (x.Local(SELF + suffix, role),))
    joins = s.SetLocal(busy.name, busy.type, x.Apply(Op.UNION, (busy, node), busy.type))
    return (*rename_locals((*head, body), suffix), joins)


def _without_outage(block: s.Block, role: t.Role) -> s.Block:
    """Of each outage only its mark stays. Its condition precedes that, and a loop over the nodes ends it."""
    for place, statement in enumerate(block):
        mark = (statement.kind, *statement.args) if isinstance(statement, s.Mark) else ()
        if mark == (_OUTAGE, me(role)):
            end = next(n for n in range(place, len(block)) if isinstance(block[n], s.For))
            return (*block[: place - 1], statement, *block[end + 1 :])
    return tuple(map_blocks(st, lambda b: _without_outage(b, role)) for st in block)
