"""An outage may interrupt a step of each node at once.

Example: two nodes run `a := true; b := true`, and the power fails when both have written only `a`. The
steps from `crash.py` cannot reach that state, because the first interruption already stops every node.

So the new action runs the beginnings of several steps, and then the outage once. It chooses the nodes in
any order, and each at most once, which covers every order in which those steps could have begun.
`staggered.py` is about the runs with whole steps between them.

A synchronous handler has no action of its own. Where an outage interrupts one inside the step of its
sender, other nodes may therefore begin their steps right there.

Needs: the actions that an outage interrupts (see `crash.py`), with their channels. Leaves: for each
outage one more action, in which two or more nodes each run such an action up to the interruption.
"""

from __future__ import annotations

import functools
from collections.abc import Sequence

from dsmc.base.frozen import replace
from dsmc.frontend.lower.build import as_node, names_of, unique
from dsmc.frontend.lower.procs import redirect_exits
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.build import apply, build_head, conj, default, me
from dsmc.ir.faults import TOGETHER
from dsmc.ir.fresh import Fresh, code_of, rename_locals
from dsmc.ir.names import CUT_BY, SELF, own
from dsmc.ir.ops import Op
from dsmc.ir.protocol import Fault, Program
from dsmc.ir.system import Action, Variant
from dsmc.ir.traversal import map_blocks

_OUTAGE = "outage"


def list_simultaneous(fault: Fault, declared: Sequence[Fault]) -> list[Fault]:
    """Return the faults that always occur with one: itself, or one for each role of its `together` line."""
    if fault.name != _OUTAGE or TOGETHER not in fault.flags or not fault.shared:
        return [fault]
    return [other for other in declared if other.shared == fault.shared]


def list_joint_roles(program: Program, fault: Fault) -> tuple[t.Role, ...]:
    """Return the roles of a line such as `outage A, B together`, and nothing for any other fault."""
    line = list_simultaneous(fault, program.faults)
    if len(line) == 1:
        return ()
    return tuple(dict.fromkeys(other.role for other in line if other.role))


def interrupts_several(program: Program, fault: Fault) -> bool:
    """Is it an outage that stops two or more nodes, and can strike within their steps?"""
    if fault.name != _OUTAGE or fault.role is None:
        return False
    if fault.limit == 0 or "between steps" in fault.flags:
        return False
    roles = list_joint_roles(program, fault) or (fault.role,)
    return sum(role.size for role in roles) > 1


def outages(program: Program) -> Program:
    """Let each outage interrupt several nodes."""
    actions = list(program.actions)
    taken = names_of(actions)
    joined: set[t.Role] = set()
    for fault in program.faults:
        if fault.name != _OUTAGE or fault.role is None or "between steps" in fault.flags:
            continue
        roles = {role.name: role for role in list_joint_roles(program, fault) or (fault.role,)}
        if fault.role.name != next(iter(roles)) or sum(role.size for role in roles.values()) < 2:
            continue
        at_once = (a for a in program.actions if Variant.STAGGERED not in a.origin.variants)
        of_roles = [a for a in at_once if a.origin.role in roles]
        interrupted = [a for a in of_roles if a.origin.interrupted_by == _OUTAGE]
        if not interrupted:
            continue
        outage = next(a for a in of_roles if a.span == fault.span and not a.origin.node)
        fresh = Fresh(code_of(program))
        beginnings = _interrupt_nodes(roles, interrupted, fresh)
        # With several roles, the type checker rejects synchronous messages.
        if len(roles) == 1 and fault.role not in joined:
            joined.add(fault.role)  # once is enough for all its outages
            joiner = _HandlerOutages(program, fault.role, interrupted, fresh)
            actions = list(map(joiner.rewrite, actions))
        origin = outage.origin.vary(Variant.INTERRUPTED, _OUTAGE)
        actions.append(
            replace(
                outage,
                name=unique(f"{outage.name}_{CUT_BY}_{_OUTAGE}", taken),
                guard=x.TRUE,
                body=(*beginnings, s.Require(outage.guard), *outage.body),
                origin=replace(origin, interrupted_by=_OUTAGE, whole=outage.name),
            )
        )
    return replace(program, actions=tuple(actions))


class _HandlerOutages:
    """Lets an outage in a synchronous handler also interrupt steps of the other nodes of its role."""

    def __init__(self, program: Program, role: t.Role, cuts: list[Action], fresh: Fresh) -> None:
        self._program = program
        self._role = role
        self._cuts = cuts
        self._fresh = fresh

    def rewrite(self, action: Action) -> Action:
        """Return an action with those further runs."""
        if action.origin.interrupted_by == _OUTAGE:
            return action
        return replace(action, body=self._rewrite_block(action.body, ()))

    def _rewrite_block(self, block: s.Block, callers: tuple[x.Expr, ...]) -> s.Block:
        """The `callers` are the nodes that wait for the synchronous handler which has this code."""
        made: list[s.Statement] = []
        for statement in block:
            match statement:
                case s.Mark("receive", (sender, _, _)):
                    callers = (*callers, sender)
                    made.append(statement)
                case s.Mark(kind, (node,)) if kind == _OUTAGE and node.type == self._role:
                    if not isinstance(made[-1], s.Require):  # the outage is staggered
                        made.append(statement)
                        continue
                    condition = made.pop()
                    others = self._interrupt_others((*callers, as_node(self._program, node)))
                    made.append(s.Choose(((condition, statement), (statement, *others, condition))))
                case _:
                    rewrite = functools.partial(self._rewrite_block, callers=callers)
                    made.append(map_blocks(statement, rewrite))
        return tuple(made)

    def _interrupt_others(self, busy: tuple[x.Expr, ...]) -> s.Block:
        """Code in which one or more nodes that are not `busy` each begin a step."""
        names = [x.Local(self._fresh.make_own("busy"), node.type) for node in busy]
        acting = as_node(self._program, me(self._role))
        is_free = conj(*(apply(Op.NE, acting, name) for name in names))
        cuts = [replace(cut, guard=conj(is_free, cut.guard)) for cut in self._cuts]
        beginnings = _interrupt_nodes({self._role.name: self._role}, cuts, self._fresh, begun=1)
        lets = (s.Let(name.name, node) for name, node in zip(names, busy, strict=True))
        return (*lets, *self._fresh.apart(beginnings))


def _interrupt_nodes(
    roles: dict[str, t.Role], cuts: list[Action], fresh: Fresh, *, begun: int = 0
) -> s.Block:
    """Code in which nodes, in any order, each begin one of the actions.

    Together with the nodes that have `begun` a step already, they are two or more.
    """
    busy = {
        name: x.Local(own(f"interrupted{position or ''}"), t.Set(role))
        for position, (name, role) in enumerate(roles.items())
    }
    nodes = sum(role.size for role in roles.values())
    turn = x.Local(own("turn"), t.Int(begun, nodes - 1))
    beginnings = (
        _begin(cut, roles[cut.origin.role], busy[cut.origin.role], fresh.suffix()) for cut in cuts
    )
    skip_turn = (s.Require(apply(Op.GT, turn, x.number(1))),)  # but neither of the first two
    loop = s.For(turn.name, turn.type, x.whole(turn.type), (s.Choose((*beginnings, skip_turn)),))
    nobody_is_busy = (
        s.SetLocal(local.name, local.type, default(local.type)) for local in busy.values()
    )
    return (*nobody_is_busy, loop)


def _begin(action: Action, role: t.Role, busy: x.Local, suffix: str) -> s.Block:
    """The code of an interrupted action, without the outage, for a node that is not yet `busy`."""
    is_free = x.negation(apply(Op.IN, me(role), busy))
    head = build_head(replace(action, guard=conj(is_free, action.guard)))
    scope = f"begun{suffix}"
    beginning = _without_outage(action.body, role, len(action.origin.struck_roles))
    body = s.Scoped(scope, redirect_exits(beginning, scope))
    this_node = x.Make(busy.type, (x.Local(SELF + suffix, role),))
    becomes_busy = s.SetLocal(busy.name, busy.type, x.Apply(Op.UNION, (busy, this_node), busy.type))
    return (*rename_locals((*head, body), suffix), becomes_busy)


def _without_outage(block: s.Block, role: t.Role, loops: int) -> s.Block:
    """Return interrupted code in which only the mark of each outage is left.

    An outage consists of its condition, its mark, and code up to the `loops` that each stop a role.
    """
    for position, statement in enumerate(block):
        match statement:
            case s.Mark(kind, (node, *_)) if kind == _OUTAGE and node == me(role):
                condition = position - 1
                loop = next(n for n in range(position, len(block)) if isinstance(block[n], s.For))
                return (*block[:condition], statement, *block[loop + loops :])
    return tuple(map_blocks(st, lambda b: _without_outage(b, role, loops)) for st in block)
