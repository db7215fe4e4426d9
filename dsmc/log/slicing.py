"""Cuts a spec down to what one node can do on its own, whatever the rest of the system does.

A variable is *private* if only steps of its node assign it, from private values. Everything else is
foreign: shared variables, timers, fault budgets, partitions. A condition on foreign state may go either
way, and every network becomes an inbox that the caller fills. So each run of the spec, seen from one
node, is a run of the slice.
"""

from __future__ import annotations

import math
from typing import NamedTuple

from dsmc.base.frozen import replace
from dsmc.frontend.lower import PASSES, lower
from dsmc.frontend.lower.network import network
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.access import looked_at
from dsmc.ir.build import conj, internal, narrowed, read
from dsmc.ir.channels import Send, classify_write, is_queued
from dsmc.ir.faults import BYZANTINE, STOPPING, TRANSPORT, Trait, list_faults
from dsmc.ir.names import CUT, MESSAGE, own
from dsmc.ir.ops import Op
from dsmc.ir.protocol import NetworkKind, Program
from dsmc.ir.system import Action, Param, Purpose, Storage, System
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
    """Make all asynchronous channels unordered and reliable. An inbox covers what their faults do."""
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
    types = {variable.name: variable.type for variable in whole.variables}
    private = {
        variable.name
        for variable in relaxed.variables
        if variable.owner
        and variable.storage is not Storage.GHOST
        and types.get(variable.name) == variable.type
    }
    try:
        sliced = _slice_actions(relaxed, private)
    except _NotSeparableError:
        return None

    # The original channels keep their places in a state, but the relaxed ones take their names.
    variables = [
        replace(v, name=own(v.name)) if v.name in whole.channels else v for v in whole.variables
    ]
    variables += (variable for variable in relaxed.variables if variable.name in relaxed.channels)
    variables.append(internal(ACTING, t.NodeId(whole.roles)))
    actions = tuple(action for action, _ in sliced)
    system = replace(relaxed, variables=tuple(variables), actions=actions, init=())

    budgets = (fault.limit for fault in program.faults if fault.name in _CRASHES)
    most_crashes = sum(math.inf if limit is None else limit for limit in budgets)
    return Slice(system, tuple(facts for _, facts in sliced), frozenset(private), most_crashes)


def _slice_actions(system: System, private: set[str]) -> list[tuple[Action, SlicedAction]]:
    """Slice the actions of the nodes. This shrinks `private`, and so repeats until that is stable."""
    while True:
        count_before = len(private)
        results = [_Slicer(system, action, private).slice_action() for action in system.actions]
        if len(private) == count_before:
            return [result for result in results if result is not None]


class _Slicer:
    """Slices one action, and removes from `private` what the action shows to be foreign."""

    def __init__(self, system: System, action: Action, private: set[str]) -> None:
        self._system = system
        self._action = action
        self._private = private
        self._functions = system.functions_by_name
        self._ghosts = {v.name for v in system.variables if v.storage is Storage.GHOST}
        self._budgets = Purpose.BUDGET.select(system.variables)

        local_types = {param.name: param.type for param in action.params}
        local_types |= {name: value.type for name, value in action.names}
        role = local_types.get(action.origin.node)
        self._node = x.Local(action.origin.node, role) if isinstance(role, t.Role) else None
        #: The expressions that denote the acting node.
        self._selves: set[x.Expr] = {self._node} if self._node else set()
        self._selves |= {value for name, value in action.names if name == action.origin.node}
        if isinstance(role, t.Role) and role.size == 1:
            self._selves.add(x.Lit(0, role))

        #: The local names with foreign values.
        self._foreign_names: set[str] = set()
        self._has_foreign_effect = False
        #: Whether a dropped condition may let code run with values that the spec excludes.
        self._is_weakened = False

    def slice_action(self) -> tuple[Action, SlicedAction] | None:
        """Return the action without its foreign parts, or None if it belongs to no node."""
        action = self._action
        if self._node is None:
            self._private -= s.assigned(action.body)
            marks = s.find_all(action.body, s.Mark)
            if any(mark.kind in ("send", s.EMIT) for mark in marks):
                raise _NotSeparableError
            return None

        params, channel = self._slice_params(self._node)
        names = tuple((name, value) for name, value in action.names if self._bind(name, value))
        guard = self._weaken(action.guard)
        body = self._slice_block(action.body)
        sliced = replace(action, params=params, names=names, guard=guard, body=body, key=())

        body_chooses = any(isinstance(statement, s.Choose | s.Pick) for statement in s.walk(body))
        return sliced, SlicedAction(
            role=action.origin.role,
            channel=channel,
            is_fault=not action.origin.kind.is_own,
            is_crash=action.origin.fault in _CRASHES,
            has_foreign_effect=self._has_foreign_effect,
            is_fragile=self._is_weakened and (len(params) > 1 or body_chooses),
        )

    def _slice_params(self, node: x.Local) -> tuple[tuple[Param, ...], str]:
        """Return the parameters that are kept, and the channel that the action receives from, if any."""
        params = []
        channel = ""
        for param in self._action.params:
            if param.name == MESSAGE and isinstance(param.domain, x.Global):
                channel = param.domain.name
                params.append(replace(param, where=self._weaken(param.where)))
            elif param.name == node.name:
                nodes = t.NodeId(self._system.roles)
                is_acting = x.equal(narrowed(node, nodes), read(internal(ACTING, nodes)))
                params.append(replace(param, where=conj(is_acting, self._weaken(param.where))))
            elif self._bind(param.name, param.domain):
                params.append(replace(param, where=self._weaken(param.where)))
        return tuple(params), channel

    def _slice_block(self, block: s.Block) -> s.Block:
        return tuple(kept for statement in block for kept in self._slice_statement(statement))

    def _slice_statement(self, statement: s.Statement) -> s.Block:
        """Return what remains of a statement without foreign state."""
        match statement:
            case s.Assign():
                return self._slice_assignment(statement)
            case s.Let(name, value):
                if value in self._selves:
                    self._selves.add(x.Local(name, value.type))
                return (statement,) if self._bind(name, value) else ()
            case s.Pick(name, _, domain, where):
                if not self._bind(name, domain):
                    return ()
                return (replace(statement, where=self._weaken(where)),)
            case s.Require(condition):
                return (s.Require(self._weaken(condition)),)
            case s.Mark(s.EMIT, args):
                emitter = args[0]
                if emitter not in self._selves or any(map(self._is_foreign, args)):
                    raise _NotSeparableError
                return (statement,)
            case s.Mark() | s.Assert():
                return ()
            case s.If(condition, then, orelse) if self._is_foreign(condition):
                # Either branch may run.
                branches = tuple(dict.fromkeys(map(self._slice_block, (then, orelse))))
                if not any(branches):
                    return ()
                self._is_weakened = True
                return (s.Choose(branches),)
            case s.For(_, _, head, body) | s.While(head, body) if self._is_foreign(head):
                # The iterations are unknown, so the loop is dropped. It must not send, emit or jump.
                self._foreign_names.update(s.binds(statement))
                self._private -= s.assigned(body)
                kept = s.walk(self._slice_block(body))
                if any(isinstance(inner, s.Mark | s.Leave) for inner in kept):
                    raise _NotSeparableError
                return ()
            case _:
                return (map_blocks(statement, self._slice_block),)

    def _slice_assignment(self, statement: s.Assign) -> s.Block:
        """Keep a write to a private variable, turn a send into a `POST` mark, and drop anything else."""
        name = statement.place.base.name
        if name in self._system.channels:
            send = classify_write(statement, self._system.channels)
            if not isinstance(send, Send) or is_queued(send):
                return ()
            message = send.message
            if not isinstance(message, x.Make | x.Lit) or self._is_foreign(message):
                raise _NotSeparableError
            return (s.Mark(POST, (message,), name),)

        path = statement.place.path
        is_own = bool(path) and isinstance(path[0], s.Key) and path[0].key in self._selves
        if not is_own or any(map(self._is_foreign, s.exprs_of(statement))):
            self._private.discard(name)
        if name in self._private:
            return (statement,)
        if name not in self._budgets and name not in self._ghosts:
            self._has_foreign_effect = True
        return ()

    def _bind(self, name: str, value: x.Expr) -> bool:
        """Record a local name as foreign if its value is. Return whether the name is kept."""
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
                if any(name != CUT and name not in self._budgets for name in names):
                    self._is_weakened = True
        return conj(*kept)

    def _is_foreign(self, e: x.Expr) -> bool:
        """Does an expression depend on anything but the acting node's private variables?"""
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
