"""The names in a spec by which code under test refers to its nodes, steps, messages and state."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Sequence

from dsmc.base.diagnostics import did_you_mean
from dsmc.base.frozen import replace
from dsmc.drive.adapter import AdapterError, CallKind, SpecNode
from dsmc.drive.ports import DATABASE, list_queues
from dsmc.drive.probes import Probe
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.names import DUE, written
from dsmc.ir.protocol import Program
from dsmc.ir.show import show

#: The name of the role, and of its node, that has the actions and variables outside roles.
TOP_LEVEL = "spec"
_HOOKS = (CallKind.START, CallKind.CRASH, CallKind.RESTART)


class Vocabulary:
    """The names of a spec, the `roles` that have code, and the messages and events to `ignore`.

    Raises `AdapterError` for a name that the spec lacks.
    """

    def __init__(
        self,
        program: Program,
        system: y.System,
        probes: Mapping[str, Probe],
        roles: Collection[str],
        ignore: Collection[str],
    ) -> None:
        self.program = program
        self.probes = probes
        self.roles = roles
        self.ignore = ignore
        self.routines = {probe.routine for probe in probes.values() if probe.routine}

        #: By ordinal. The last is the top level.
        self.nodes = [
            SpecNode(show(role, index), role.name)
            for role in system.roles
            for index in range(role.size)
        ]
        self.nodes.append(SpecNode(TOP_LEVEL, TOP_LEVEL))
        self.node_by_name = {node.name: node for node in self.nodes}

        kinds = [message.kind for message in program.messages]
        #: The types of the fields of each message, and of each event.
        self.messages = {kind.name: name_fields(kind.fields) for kind in kinds}
        self.events = {event.name: name_fields(event.fields) for event in system.events}
        self.networks = {message.kind.name: message.network for message in program.messages}

        #: The variables of the roles that have code, by their full names.
        self.variables = {
            name: variable
            for name, variable in y.Purpose.DECLARED.select(system.variables).items()
            if find_role(variable) in roles
        }
        #: The variables that change between a node's steps: timers and clocks, and suspicions.
        self.times = _select_times(program, self.variables.values())
        self.detectors = _list_detectors(system)

        step_names = dict.fromkeys(name_step(action) for action in system.actions)
        #: The names of the actions, timeouts and labels.
        self.actions = [name for name in step_names if name]

        self.instances = {instance.name for instance in program.instances}
        ports = [
            (probe.role, probe.port) for probe in probes.values() if probe.port and probe.port.name
        ]
        #: The roles with code, each with the standard components whose operations it makes.
        self.ports = sorted({(role, port.instance) for role, port in ports})
        #: The database of each operation that rolls back, and the acknowledgement of each queue's callback.
        self.rollbacks = {
            f"{port.instance}.rollback": port.group
            for _, port in ports
            if port.component == DATABASE
        }
        self.acknowledgements = {
            f"{queue}.deliver": f"{queue}.ack" for queue in list_queues(program)
        }

        self._all_roles = [*(role.name for role in system.roles), TOP_LEVEL]
        check_names("role", roles, self._all_roles)
        check_names("message or event", ignore, [*self.messages, *self.events])

    def check_steps(self, names: Iterable[str]) -> None:
        """Raise `AdapterError` unless each name is that of a step, with or without its role."""
        steps = [*(hook.value for hook in _HOOKS), *self.messages, *self.actions]
        for probe in self.probes.values():
            steps.append(probe.routine.name if probe.routine else probe.label)
        qualified = (f"{role}.{step}" for role in self._all_roles for step in steps)
        check_names("step", names, [*steps, *qualified])

    def list_nodes(self, role: str) -> list[str]:
        """Return the names of the nodes of a role."""
        return [node.name for node in self.nodes if node.role == role]

    def list_variables(self, role: str) -> dict[str, y.Variable]:
        """Return the variables of a role that has code, by their short names."""
        own = (variable for variable in self.variables.values() if find_role(variable) == role)
        return {variable.short_name: variable for variable in own}

    def find_instance(self, name: str) -> str:
        """Return the instance of a component to which a name belongs, or nothing."""
        *qualifiers, _ = name.split(".")  # the names of imports may come first
        for length, qualifier in enumerate(qualifiers, 1):
            if qualifier in self.instances:
                return ".".join(qualifiers[:length])
        return ""


def _select_times(program: Program, variables: Iterable[y.Variable]) -> list[y.Variable]:
    """Return the timers and clocks among some variables, except the ghosts."""
    clocks = [clock.variable for code in program.codes for clock in code.clocks]
    names = {*program.timers, *clocks}
    return [
        variable
        for variable in variables
        if variable.name in names and variable.storage is not y.Storage.GHOST
    ]


def _list_detectors(system: y.System) -> list[y.Variable]:
    """Return the variables of the failure detectors, each as if the suspecting role owned it."""
    return [
        replace(detector, owner=detector.type.key)
        for detector in y.Purpose.DETECTOR.select(system.variables).values()
        if isinstance(detector.type, t.Map) and isinstance(detector.type.key, t.Role)
    ]


def check_names(what: str, given: Iterable[str], known: Collection[str]) -> None:
    """Raise `AdapterError` for a name that the spec lacks, since it would leave something unchecked."""
    for name in given:
        if name not in known:
            problem = f"the spec has no {what} `{name}`"
            hint = did_you_mean(name, known)
            raise AdapterError(f"{problem}; {hint}" if hint else problem)


def name_fields(fields: Sequence[tuple[str, t.Type]]) -> dict[str, t.Type]:
    """Return the types of the fields that the spec declares, by name."""
    return {name: of for name, of in fields if name != DUE}


def find_role(variable: y.Variable) -> str:
    """Return the name of the role that has a variable."""
    return variable.owner.name if variable.owner else TOP_LEVEL


def find_type(variable: y.Variable) -> t.Type:
    """Return the type that a variable has at one node."""
    of = variable.type
    return of.value if variable.owner and isinstance(of, t.Map) else of


def name_step(action: y.Action) -> str:
    """Return the name of a step that takes no message, or nothing if the code has no such step."""
    origin = action.origin
    if origin.construct is y.Construct.START:
        return CallKind.START.value
    if origin.kind is y.Kind.STEP:
        return origin.labels[-1] if origin.labels else ""
    if origin.kind is y.Kind.RECOVERY:
        return ""  # the end of a pause or partition is not declared in the spec
    if origin.fault or origin.receives or origin.construct is not y.Construct.OTHER:
        return ""
    return written(action.name).removeprefix(f"{origin.role}.")
