"""Cuts a spec down to what one node can do on its own, whatever the rest of the system does.

A variable is *private* if only steps of its node assign it, from private values. Everything else is
foreign: shared variables, timers, fault budgets, partitions. A condition on foreign state may go either
way, and every network becomes an inbox that the caller fills. So each run of the spec, seen from one
node, is a run of the slice.
"""

from __future__ import annotations

import math
from collections.abc import Iterable
from typing import NamedTuple

from dsmc.base.frozen import replace
from dsmc.frontend.lower import PASSES, lower
from dsmc.frontend.lower.network import network
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.access import looked_at
from dsmc.ir.build import conj, internal, narrowed, read
from dsmc.ir.channels import (
    Send,
    classify_write,
    is_queued,
)
from dsmc.ir.faults import (
    BYZANTINE,
    STOPPING,
    TRANSPORT,
    Trait,
    list_faults,
)
from dsmc.ir.names import CUT, MESSAGE, own
from dsmc.ir.ops import Op
from dsmc.ir.protocol import NetworkKind, Program
from dsmc.ir.system import Action, Purpose, Storage, System
from dsmc.ir.traversal import map_blocks

#: The mark of a send. Its text is the channel, and its argument is the message with its two ends.
POST = "post"
#: The variable that says which node takes the steps.
ACTING = own("acting")
_CRASHES = set(STOPPING) - {BYZANTINE}
_COVERED_BY_INBOX = list_faults(TRANSPORT | Trait.DELAYS)


class SlicedAction(NamedTuple):
    """What the search needs to know about an action of the slice."""

    role: str
    #: The channel of the message that it receives, if any.
    channel: str
    is_fault: bool
    is_crash: bool
    #: It assigns foreign state, so it matters even if the node's own state stays the same.
    has_foreign_effect: bool
    #: A range error in it may be spurious and abort the enumeration of real steps.
    is_fragile: bool


class Slice(NamedTuple):
    """The variables of `system` start with those of the whole system, so states share their layout."""

    system: System
    actions: tuple[SlicedAction, ...]
    private: frozenset[str]
    #: The sum of the budgets of all faults that crash nodes.
    most_crashes: float


class _NotSeparableError(Exception):
    """A node's events or messages depend on foreign state."""


def lower_relaxed(program: Program) -> System:
    """Lower a program with unordered channels that have no faults, and outages that hit single nodes."""
    faults = (replace(f, name="restart") if f.name == "outage" else f for f in program.faults)
    program = replace(program, faults=tuple(faults), properties=(), within=x.TRUE)
    # A hidden variable that is constant without those faults need not be so in the whole system.
    program = replace(program, specialises=False)
    at = PASSES.index(network)
    return lower(program, (*PASSES[:at], _relax_network, *PASSES[at:]))


def _relax_network(program: Program) -> Program:
    messages = tuple(
        decl
        if decl.network is NetworkKind.SYNCHRONOUS
        else replace(decl, network=NetworkKind.UNORDERED, lossy=False, delay=0)
        for decl in program.messages
    )
    faults = tuple(fault for fault in program.faults if fault.name not in _COVERED_BY_INBOX)
    is_async = all(decl.network is NetworkKind.UNORDERED for decl in messages)
    return replace(
        program, messages=messages, faults=faults, gone=x.FALSE if is_async else program.gone
    )


def slice_system(program: Program, whole: System, relaxed: System) -> Slice | None:
    """Return the slice, or None if the nodes cannot be followed separately."""
    types = {v.name: v.type for v in whole.variables}
    private = {
        v.name
        for v in relaxed.variables
        if v.owner and v.storage is not Storage.GHOST and types.get(v.name) == v.type
    }
    try:
        while True:
            before = len(private)
            slicers = [_Slicer(relaxed, action, private) for action in relaxed.actions]
            made = [one for slicer in slicers if (one := slicer.slice_action())]
            if len(private) == before:
                break
    except _NotSeparableError:
        return None
    variables = (
        *(replace(v, name=own(v.name)) if v.name in whole.channels else v for v in whole.variables),
        *(v for v in relaxed.variables if v.name in relaxed.channels),
        internal(ACTING, t.NodeId(whole.roles)),
    )
    system = replace(relaxed, variables=variables, actions=tuple(a for a, _ in made), init=())
    budgets = (fault.limit for fault in program.faults if fault.name in _CRASHES)
    most_crashes = sum(math.inf if limit is None else limit for limit in budgets)
    return Slice(system, tuple(facts for _, facts in made), frozenset(private), most_crashes)


class _Slicer:
    """Slices one action, and removes from `private` what the action shows to be foreign."""

    def __init__(self, system: System, action: Action, private: set[str]) -> None:
        self._system, self._action, self._private = system, action, private
        self._functions = {function.name: function for function in system.functions}
        self._ghosts = {v.name for v in system.variables if v.storage is Storage.GHOST}
        self._budgets = Purpose.BUDGET.select(system.variables)
        bound = {p.name: p.type for p in action.params} | {n: e.type for n, e in action.names}
        of = bound.get(action.origin.node)
        self._node = x.Local(action.origin.node, of) if isinstance(of, t.Role) else None
        #: The expressions that denote the acting node, and the local names with foreign values.
        self._selves: set[x.Expr] = {self._node} if self._node else set()
        self._selves |= {value for name, value in action.names if name == action.origin.node}
        if isinstance(of, t.Role) and of.size == 1:
            self._selves.add(x.Lit(0, of))
        self._foreign_names: set[str] = set()
        self._has_foreign_effect = self._is_weakened = False

    def slice_action(self) -> tuple[Action, SlicedAction] | None:
        action, params, channel = self._action, [], ""
        if self._node is None:
            self._private -= s.assigned(action.body)
            if any(
                isinstance(st, s.Mark) and st.kind in ("send", s.EMIT) for st in s.walk(action.body)
            ):
                raise _NotSeparableError
            return None
        for param in action.params:
            where = param.where
            if param.name == MESSAGE and isinstance(param.domain, x.Global):
                channel = param.domain.name
            elif param.name == self._node.name:
                nodes = t.NodeId(self._system.roles)
                acts = x.equal(narrowed(self._node, nodes), read(internal(ACTING, nodes)))
                params.append(replace(param, where=conj(acts, self._weaken(where))))
                continue
            elif not self._bind(param.name, param.domain):
                continue
            params.append(replace(param, where=self._weaken(where)))
        names = tuple((name, value) for name, value in action.names if self._bind(name, value))
        guard, body = self._weaken(action.guard), self._slice_block(action.body)
        has_choices = len(params) > 1 or any(
            isinstance(st, s.Choose | s.Pick) for st in s.walk(body)
        )
        facts = SlicedAction(
            action.origin.role,
            channel,
            not action.origin.kind.is_own,
            action.origin.fault in _CRASHES,
            self._has_foreign_effect,
            self._is_weakened and has_choices,
        )
        return replace(
            action, params=tuple(params), names=names, guard=guard, body=body, key=()
        ), facts

    def _slice_block(self, block: s.Block) -> s.Block:
        return tuple(made for statement in block for made in self._slice_statement(statement))

    def _slice_statement(self, statement: s.Statement) -> s.Block:
        match statement:
            case s.Assign():
                return self._slice_assignment(statement)
            case s.Let(name, value):
                if value in self._selves:
                    self._selves.add(x.Local(name, value.type))
                return (statement,) if self._bind(name, value) else ()
            case s.Pick(name, _, domain, where):
                return (
                    (replace(statement, where=self._weaken(where)),)
                    if self._bind(name, domain)
                    else ()
                )
            case s.Require(condition):
                return (s.Require(self._weaken(condition)),)
            case s.Mark(s.EMIT, args):
                self._need_private(args, args[0] in self._selves)
                return (statement,)
            case s.Mark() | s.Assert():
                return ()
            case s.If(condition, then, orelse) if self._is_foreign(condition):
                branches = tuple(dict.fromkeys(map(self._slice_block, (then, orelse))))
                self._is_weakened |= any(branches)
                return (s.Choose(branches),) if any(branches) else ()
            case s.For(_, _, head, body) | s.While(head, body) if self._is_foreign(head):
                self._foreign_names.update(s.binds(statement))
                self._private -= s.assigned(body)
                kept = s.walk(self._slice_block(body))
                self._need_private((), not any(isinstance(st, s.Mark | s.Leave) for st in kept))
                return ()
            case _:
                return (map_blocks(statement, self._slice_block),)

    def _slice_assignment(self, statement: s.Assign) -> s.Block:
        name, path = statement.place.base.name, statement.place.path
        if name in self._system.channels:
            send = classify_write(statement, self._system.channels)
            if not isinstance(send, Send) or is_queued(send):
                return ()
            message = send.message
            self._need_private((message,), isinstance(message, x.Make | x.Lit))
            return (s.Mark(POST, (message,), name),)
        is_own = bool(path) and isinstance(path[0], s.Key) and path[0].key in self._selves
        if not is_own or any(map(self._is_foreign, s.exprs_of(statement))):
            self._private.discard(name)
        if name in self._private:
            return (statement,)
        self._has_foreign_effect |= not (name in self._budgets or name in self._ghosts)
        return ()

    def _need_private(self, values: Iterable[x.Expr], condition: bool) -> None:
        if not condition or any(map(self._is_foreign, values)):
            raise _NotSeparableError

    def _bind(self, name: str, value: x.Expr) -> bool:
        """Return whether a local name is kept."""
        if self._is_foreign(value):
            self._foreign_names.add(name)
            self._is_weakened = True
        return name not in self._foreign_names

    def _weaken(self, condition: x.Expr) -> x.Expr:
        """Drop the foreign conjuncts."""
        kept = []
        for part in x.conjuncts(condition):
            if not self._is_foreign(part):
                kept.append(part)
            else:
                names = looked_at((part,), self._functions)
                self._is_weakened |= not all(n == CUT or n in self._budgets for n in names)
        return conj(*kept)

    def _is_foreign(self, e: x.Expr) -> bool:
        match e:
            case x.Apply(Op.GET, (x.Global(name), key)) if name in self._private:
                return key not in self._selves
            case x.Global():
                return True
            case x.Local(name):
                return name in self._foreign_names
            case x.Call(name) if looked_at((self._functions[name].body,), self._functions):
                return True
            case _:
                return any(map(self._is_foreign, x.children(e)))
