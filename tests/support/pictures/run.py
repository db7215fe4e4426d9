"""The facts of a run, taken from the machine's states, labels and events."""

import re
from typing import NamedTuple

from dsmc.backends.accelerated.wide import needs_sampling
from dsmc.backends.python.machine import PythonMachine
from dsmc.ir.access import head_of, looked_at
from dsmc.ir.names import UP, written
from dsmc.ir.show import node_name, show, show_message
from dsmc.ir.stmt import Assign, For, While, all_exprs, assigned, walk
from dsmc.ir.system import Construct, Purpose, Storage
from tests.support.pictures.values import ABSENT, Tree, follow, parse


class Transfer(NamedTuple):
    """An event of a message: `send`, `receive`, `lose`, `drop` or `duplicate`."""

    kind: str
    sender: str
    receiver: str
    content: Tree


class Run:
    """Lists have an entry for each step, and one for the start. `states` are those after the steps."""

    def __init__(self, execution, loop):
        system, self.loop = execution.system, loop
        machine = PythonMachine(system)
        self.system, self.steps = system, [None, *execution.steps]
        self.length = len(execution.steps)
        self.nodes = [node_name(role, n) for role in system.roles for n in range(role.size)]
        self.states = [machine.decode(execution.first)]
        for step in execution.steps:
            is_failed = step.target is None
            self.states.append(self.states[-1] if is_failed else machine.decode(step.target))
        self.events = [
            execution.first_events
            if needs_sampling(system)
            else machine.starts.get(execution.first, ()),
            *(s.events for s in execution.steps),
        ]
        names = [one.short_name for one in system.variables]
        #: The names of the instances of components.
        self.instances = {name[: dot.start()] for name in names for dot in re.finditer(r"\.", name)}
        self._variables = {}
        for variable in sorted(system.variables, key=lambda one: one.name == written(one.name)):
            if variable.owner is None:
                self._variables[written(variable.name)] = variable, None
            for n in range(variable.owner.size if variable.owner else 0):
                name = f"{node_name(variable.owner, n)}.{written(variable.short_name)}"
                self._variables[name] = variable, n

    def counts_down(self, number):
        """Is it a tick, or a step in which timers drift?"""
        return self.is_tick(number) or (
            number and self.steps[number].action.origin.fault == "drift"
        )

    def is_tick(self, number):
        return number > 0 and self.steps[number].action.origin.text == "time passes"

    def stops_a_node(self, number):
        flags = [v.name for v in self.system.variables if v.name.endswith(f".{UP}")]
        before, after = self.states[number - 1], self.states[number]
        if any(sum(before[name]) > sum(after[name]) for name in flags):
            return True
        return self.interrupts_recovery(number, self.find_actor(number))

    def interrupts_recovery(self, number, node):
        """Does a node crash while it restarts? It is then down both before and after the step."""
        origin = self.steps[number].action.origin
        is_restart = origin.construct is Construct.RESTART and self.find_actor(number) == node
        return is_restart and origin.is_interrupted

    def find_time(self, number):
        """Return the number of steps so far in which time passes for all nodes."""
        steps = range(1, number + 1)
        missed = [n for n in steps if any(e.text.startswith("time passes") for e in self.events[n])]
        return len(missed) + sum(self.is_tick(n) and not self.find_actor(n) for n in steps)

    def list_thread_timers(self, node):
        """Return the history of each timer that `sleep` and `timeout after` use on a node."""
        found = []
        for variable in Purpose.TIMER.select(self.system.variables).values():
            if (index := self.nodes.index(node) - variable.owner.first) in range(
                variable.owner.size
            ):
                threads = _History(self.states, variable, index, "")[0].items
                paths = [f"[{thread}]" for thread, _ in threads] or [""]
                found += [_History(self.states, variable, index, path) for path in paths]
        return found

    def list_lasting_changes(self, steps):
        """Return the declared variables, other than timers, that some steps leave with another value."""
        ticks = [a for a in self.system.actions if a.origin.text == "time passes"]
        timers, found = {name for action in ticks for name in assigned(action.body)}, []
        for name, (variable, node) in self._variables.items():
            is_local = variable.storage in (Storage.LOCAL, Storage.INTERNAL, Storage.CONTROL)
            if not (is_local or variable.is_hidden or variable.name in timers):
                history = _History(self.states, variable, node, "")
                changes = [n for n in steps if history[n - 1] != history[n]]
                found += [name] * bool(changes and history[changes[0] - 1] != history[changes[-1]])
        return found

    def is_cut(self, sender, receiver, number):
        events = [
            e for one in self.events[: number + 1] for e in one if e.kind in ("partition", "heal")
        ]
        pairs = events[-1].values[0] if events and events[-1].kind == "partition" else ()
        return any((self.nodes[a], self.nodes[b]) == (sender, receiver) for _, a, b in pairs)

    def find_actor(self, number):
        """Return the name of the node that takes a step, or nothing."""
        step = self.steps[number]
        for name, value, of in step.labels if step else ():
            if name == step.action.origin.node:
                return show(of, value)
        return ""

    def find_history(self, name, lane=""):
        """Return the values of `variable[key].field` after each step, as a lane names it; else None."""
        for full in (f"{lane}.{name}", name):
            for end in reversed([found.start() for found in re.finditer(r"[.\[]|$", full)]):
                if full[:end] in self._variables:
                    return _History(self.states, *self._variables[full[:end]], full[end:])
        return None

    def list_bindings(self, number):
        """Return the names and values of a step's parameters and local names."""
        labels = self.steps[number].labels if number else ()
        found = [(written(name), parse(show(of, value))) for name, value, of in labels]
        for event in self.events[number]:
            if event.kind == "set":
                found.append((event.text, parse(show(event.types[0], event.values[0]))))
        return found

    def list_recorded(self, number):
        """Return the values of each event that a step adds to a history."""
        events = [one for one in self.events[number] if one.kind in ("begin", "end", "does")]
        return [list(map(parse, map(show, one.types, one.values))) for one in events]

    def list_transfers(self, number, *kinds):
        found = []
        for event in self.events[number]:
            if event.kind in kinds:
                sender, receiver, content = event.values
                text = show_message(event.types[2], content)
                found.append(
                    Transfer(event.kind, self.nodes[sender], self.nodes[receiver], parse(text))
                )
        return found


class _History:
    def __init__(self, states, variable, node, path):
        self._states, self._variable, self._node, self._path = states, variable, node, path

    def __getitem__(self, number):
        of, value = self._variable.type, self._states[number][self._variable.name]
        if self._node is not None:
            of, value = of.value, value[self._node]
        return follow(parse(show(of, value)), self._path)

    @property
    def is_declared(self):
        """Is it a variable of the spec or a field of one, and not a local name or a length?"""
        is_hidden = self._variable.storage in (Storage.LOCAL, Storage.INTERNAL, Storage.CONTROL)
        return not is_hidden and self[0] != ABSENT

    def count_writes(self, step):
        """Return the number of assignments to the variable in a step's code. One in a loop counts twice."""
        loops = [one.body for one in walk(step.action.body) if isinstance(one, For | While)]
        statements = (one for block in (step.action.body, *loops) for one in walk(block))
        name = self._variable.name
        return sum(isinstance(one, Assign) and one.place.base.name == name for one in statements)

    def may_read(self, step, system):
        """Does the code of a step mention the variable in an expression?"""
        code = [*head_of(step.action), *all_exprs(step.action.body)]
        return self._variable.name in looked_at(code, {f.name: f for f in system.functions})

    def may_change(self, step):
        """Does the code of a step assign the variable?"""
        return self._variable.name in assigned(step.action.body)
