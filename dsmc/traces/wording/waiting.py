"""Where a system that cannot go on waits: each process, for what, and who waits for whom."""

from __future__ import annotations

from collections import Counter
from collections.abc import Container, Iterable

from dsmc.base.frozen import Frozen
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.access import variables_in
from dsmc.ir.evaluate import World, evaluate, field
from dsmc.ir.names import PLACE, UP, written
from dsmc.ir.ops import Op, RangeError
from dsmc.ir.show import node_name, show
from dsmc.ir.system import Action, Kind, Purpose, System, Variable
from dsmc.ir.types import Value
from dsmc.traces.explanation.holders import list_holders, list_members
from dsmc.traces.explanation.queues import list_queues
from dsmc.traces.explanation.why import Why
from dsmc.traces.record.changes import find_lock, holder, is_lock
from dsmc.traces.record.components import is_internal
from dsmc.traces.wording.awaited import awaited
from dsmc.traces.wording.blocked import blocked
from dsmc.traces.wording.impossible import impossible
from dsmc.traces.wording.titles import place

Names = dict[str, Value]
#: The point of a program counter at which a process has ended.
_STOPPED = 0


class Wait(Frozen):
    """One process that waits: where, for what, and for whom if that is known."""

    who: str
    text: str
    holders: tuple[str, ...]
    #: The names of its next actions, each with that of its node.
    steps: tuple[tuple[str, str], ...] = ()


def waiting(system: System, world: World, enabled: Container[tuple[str, str]] = ()) -> list[str]:
    """A sentence for each process that has not stopped, and one for a circle of locks.

    A process does not wait if one of its next actions is `enabled`, by its name and that of the node.
    """
    counters = _counters(system)
    numbered = _has_locks(system) and any(first + _threads(pc) > 1 for pc, first in counters)
    waits = [
        w for pc, first in counters for w in _waits(system, world, pc, first if numbered else None)
    ]
    waits = [w for w in waits if not any(step in enabled for step in w.steps)]
    circle = _circle({w.who: w.holders for w in waits})
    told = [*(w.text for w in waits), *_list_blocked_queues(system, world)]
    if len(circle) == 2:
        return [*told, f"{circle[0]} waits for itself"]
    return [*told, f"wait-for cycle: {' waits for '.join(circle)}"] if circle else told


def _list_blocked_queues(system: System, world: World) -> Iterable[str]:
    """The FIFO queues in which a message waits behind one that the node's handlers do not take."""
    counters = set(Purpose.COUNTER.select(system.variables))
    handlers = (a for a in system.actions if a.origin.kind is Kind.HANDLER)
    roles = {a.origin.role for a in handlers if not counters & variables_in([a.guard])}
    down = _down(system, world)
    for role in (role for role in system.roles if role.name in roles):
        for node in range(role.size):
            name = node_name(role, node)
            for queue in list_queues(system, world, role.first + node):
                if name not in down and len(queue.texts) > 1:
                    head, *behind = (f"`{text}`" for text in queue.texts)
                    yield (
                        f"{name} does not receive {head}, the head of the queue from"
                        f" {queue.sender}, which blocks {', '.join(behind)}"
                    )


def stuck(system: System, world: World) -> list[str]:
    """The same, and why the actions of no process are not taken."""
    counters = set(Purpose.COUNTER.select(system.variables))
    told = [*waiting(system, world), *blocked(system, world, counters)]
    return told or ["only a fault can change the state"]


def _counters(system: System) -> list[tuple[Variable, int]]:
    """The program counters; of each, how many threads of its node come before its own."""
    found: list[tuple[Variable, int]] = []
    before: Counter[t.Role | None] = Counter()
    for pc in Purpose.COUNTER.select(system.variables).values():
        found.append((pc, before[pc.owner]))
        before[pc.owner] += _threads(pc)
    return found


def _has_locks(system: System) -> bool:
    return any(is_lock(of) for v in system.variables for of in t.inside(v.type))


def _threads(pc: Variable) -> int:
    """How many threads of a node a program counter is for."""
    assert isinstance(pc.type, t.Map)
    of = pc.type.value
    return (t.size(of.key) or 1) if isinstance(of, t.Map) else 1


def _waits(system: System, world: World, pc: Variable, first: int | None) -> Iterable[Wait]:
    """The threads of a process have numbers from `first` on, as those who hold locks; or their own."""
    role = pc.owner
    assert role is not None
    up = world.state.get(f"{role.name}.{UP}")
    start = evaluate(pc.start.value, world, {}) if pc.is_hidden and pc.start.value else _STOPPED
    idle = start[0] if isinstance(start, tuple) else start
    for node in range(role.size):
        held = world.state[pc.name][node]
        points = held if isinstance(held, tuple) else (held,)
        for thread, point in enumerate(points):
            if point not in (_STOPPED, idle) and (up is None or up[node]):
                numbered = first is not None or len(points) > 1
                number = f" (thread {(first or 0) + thread})" if numbered else ""
                who = f"{node_name(role, node)}{number}"
                yield _Process(system, world, pc, node, thread).wait(who)


class _Process:
    """One thread of one node."""

    def __init__(self, system: System, world: World, pc: Variable, node: int, thread: int) -> None:
        self._system = system
        self._world = world
        self._pc = pc
        self._node, self._thread = node, thread

    def wait(self, who: str) -> Wait:
        """Where it stands, and why it cannot go on."""
        steps = [
            (action, others) for action in self._system.actions
            if action.origin.kind not in (Kind.FAULT, Kind.RECOVERY)
            and (others := self._here(action)) is not None
        ]  # fmt: skip
        reasons = list(
            dict.fromkeys(r for action, rest in steps for r in self._reasons(action, rest))
        )
        holders = tuple(dict.fromkeys(
            h for action, rest in steps for part in rest for h in self._holders(part, action)
        ))  # fmt: skip
        if not steps:
            return Wait(who, f"{who} is blocked forever ({self._point()})", ())
        what = " or ".join(dict.fromkeys(f"`{action.origin.title}`" for action, _ in steps))
        lines = list(dict.fromkeys(place(a.origin.span, self._system.file) for a, _ in steps))
        process = self._pc.subject and f" in `{self._pc.subject}`"
        told = f"{who} waits{process} at {what}"
        told += f" ({', '.join(line for line in lines if line)})" if any(lines) else ""
        # What is collected is told where it is known.
        reasons = [r for r in reasons if not any(o != r and o.startswith(r) for o in reasons)]
        text = "; ".join(map(str.strip, reasons)).replace(":; ", ": ")
        assert self._pc.owner is not None
        named = tuple((action.name, node_name(self._pc.owner, self._node)) for action, _ in steps)
        return Wait(who, f"{told}: {text}" if reasons else told, holders, named)

    def _point(self) -> str:
        """The name of the point where it stands: a label, or the line."""
        of, held = self._pc.type, self._world.state[self._pc.name][self._node]
        while isinstance(of, t.Map):
            of = of.value
        assert isinstance(of, t.Enum)
        number = held[self._thread] if isinstance(held, tuple) else held
        return written(of.members[number]).replace("line_", "line ")

    # ------------------------------------------------------------ the steps from here

    def _here(self, action: Action) -> list[x.Expr] | None:
        """The other conditions of an action that begins where the process stands."""
        parts = x.conjuncts(action.guard)
        at = [part for part in parts if self._speaks_of_counter(part)]
        if not at or not all(self._value(part, action) for part in at):
            return None
        return [part for part in parts if part not in at]

    def _speaks_of_counter(self, e: x.Expr) -> bool:
        return any(isinstance(part, x.Global) and part.name == self._pc.name for part in x.walk(e))

    def _names(self, action: Action) -> Names:
        """The node and the thread, by the names that the action has for them."""
        found: Names = {action.origin.node: self._node}
        for param in action.params:
            if isinstance(param.type, t.Int) and param.name not in (PLACE, action.origin.node):
                found[param.name] = self._thread
        return found

    def _value(self, e: x.Expr, action: Action) -> bool | None:
        names = self._names(action)
        if not x.free_names(e) <= {*names, *x.bound_in(e)}:
            return None
        try:
            return bool(evaluate(e, self._world, names))
        except RangeError:
            return None

    # ------------------------------------------------------------ why not

    def _reasons(self, action: Action, parts: list[x.Expr]) -> list[str]:
        if action.origin.kind is Kind.HANDLER:
            role = self._pc.owner
            assert role is not None
            return [awaited(self._system, self._world, action, role, self._names(action))]
        required = (st.condition for st in s.walk(action.body) if isinstance(st, s.Require))
        if is_internal(self._system, (*parts, *required), action.origin.span):
            holders = dict.fromkeys(list_holders(self._world, action.body, self._names(action)))
            return [f"the lock is held by {' and '.join(holders)}"] if holders else []
        wrong = [part for part in parts if self._value(part, action) is False]
        found = [reason for part in wrong for reason in self._reason(part, action)]
        return found if wrong else impossible(self._world, action, self._names(action))

    def _reason(self, part: x.Expr, action: Action) -> list[str]:
        lock = find_lock(part)
        names = self._names(action)
        if lock is None:
            return Why(self._world).false(part, names)
        gone = _down(self._system, self._world)
        held = (
            f"{who}, which is down" if who.partition(" ")[0] in gone else who
            for who in self._holders(part, action)
        )  # fmt: skip
        return [f"`{self._place(lock, names)}` is held by {' and '.join(held)}"]

    def _holders(self, part: x.Expr, action: Action) -> tuple[str, ...]:
        """Who has the lock that a condition waits for, or must leave its set of nodes."""
        if self._value(part, action) is not False:
            return ()
        if (lock := find_lock(part)) is None:
            return tuple(list_members(self._world, part, self._names(action)))
        assert isinstance(lock.type, t.Record)
        value = evaluate(lock, self._world, self._names(action))
        first = lock.type.fields[0][1]
        assert isinstance(first, t.Option)
        owner = field(value, 0, 0)
        readers = sorted(field(value, 0, 1)) if len(lock.type.fields) > 1 else []
        found = [owner[1]] if owner[0] else readers
        return tuple(holder(first.of, one) for one in found)

    def _place(self, e: x.Expr, names: Names) -> str:
        """A variable or an entry of one, with the values of the keys."""
        match e:
            case x.Apply(Op.GET, (inner, key)):
                value = show(key.type, evaluate(key, self._world, names))
                if isinstance(inner, x.Global) and isinstance(key.type, t.Role):
                    role, _, name = inner.name.partition(".")
                    if role == key.type.name:  # a node's own variable
                        return f"{value}.{name}"
                return f"{self._place(inner, names)}[{value}]"
            case x.Global(name):
                return name
            case _:
                return " ".join(e.span.text.split()) or "the lock"


def _down(system: System, world: World) -> set[str]:
    """The names of the nodes that are down."""
    return {
        node_name(role, node)
        for role in system.roles
        for node, up in enumerate(world.state.get(f"{role.name}.{UP}", ()))
        if not up
    }


def _circle(waits: dict[str, tuple[str, ...]]) -> list[str]:
    """Some who wait for each other in a circle, the first of them again at the end."""
    for first in waits:
        path = [first]
        while (after := next(iter(waits.get(path[-1], ())), None)) is not None:
            if after in path:
                return [*path[path.index(after) :], after]
            path.append(after)
    return []
