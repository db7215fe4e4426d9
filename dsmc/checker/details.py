"""The parts of a report other than its results."""

from __future__ import annotations

import shlex
from collections.abc import Iterator, Mapping
from typing import NamedTuple

from dsmc.base.caveats import Caveat, CaveatKind
from dsmc.base.frozen import Frozen, replace
from dsmc.base.source import COMMAND_LINE, NOWHERE, Span
from dsmc.engine.outcome import Statistics
from dsmc.frontend.guarantees import is_majority
from dsmc.frontend.lower.analyses.topology import NodeNames, find_topology
from dsmc.frontend.lower.servers import find_cap_topology
from dsmc.frontend.pitfalls.disks import describe_disk_assumptions
from dsmc.frontend.prelude.library import is_prelude
from dsmc.frontend.project import Job, Overrides
from dsmc.frontend.quoting import (
    describe_clause,
    list_fault_clauses,
    quote,
    quote_qualified,
)
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.spans import join_lines
from dsmc.frontend.typecheck.expansion import list_items
from dsmc.frontend.typecheck.expansion.networks import (
    UNORDERED,
)
from dsmc.frontend.typecheck.expansion.threads import ThreadCount, list_callees
from dsmc.frontend.typecheck.program import check_spec
from dsmc.frontend.unpartitioned import describe_kept_links, list_unpartitioned
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir.faults import PAUSE, SERVERS
from dsmc.ir.names import written
from dsmc.ir.protocol import Program
from dsmc.ir.show import show
from dsmc.ir.system import Origin

# ---------------------------------------------------------------- configuration
# The constants, faults and network to which a verdict applies.

#: A constant with a longer value is given by its definition.
_LONGEST_VALUE = 80
UNPARTITIONED = "both sides of a partition reach"
KEPT_LINKS = "may cross a partition"


class MajorityNodes(Frozen):
    """How the property `available(h, majority)` regards each node."""

    property: str
    nodes: NodeNames


class Configuration(Frozen):
    """An instance of a spec, in the words of the language.

    `network` is empty for a spec without messages, and `detector` if none is declared. `fair` is
    false if the declared fairness was ignored.
    """

    constants: tuple[tuple[str, str], ...] = ()
    faults: tuple[str, ...] = ()
    network: str = ""
    detector: str = ""
    fair: bool = True
    has_roles: bool = False
    #: What component instances assume: pairs of an instance and a text.
    assumptions: tuple[tuple[str, str], ...] = ()
    majorities: tuple[MajorityNodes, ...] = ()
    #: The punctual threads: pairs of a role and the name of a process.
    punctual: tuple[tuple[str, str], ...] = ()
    #: The handlers whose transactions cannot overlap on a node, if a guarantee judges their isolation.
    serial_handlers: tuple[str, ...] = ()
    #: The text omits the constants of standard components that the user has not set, and what these
    #: components assume of the procedures that nothing calls.
    defaults: frozenset[str] = frozenset()
    uncalled: frozenset[str] = frozenset()
    #: How the fault `partition servers` regards each node, if the model has it.
    partitioned_nodes: NodeNames | None = None
    #: What the crashes assume about `buffered` variables.
    disk: tuple[str, ...] = ()
    #: The nodes, components and variables that both sides of every partition reach.
    unpartitioned: tuple[str, ...] = ()
    #: The clients that are on one side, but keep a link for the first request of each operation.
    kept_links: str = ""
    #: The roles for which the fault `pause` is declared.
    pausing_roles: frozenset[str] = frozenset()
    #: What limits the runs that are explored, such as `explore while`.
    bounds: tuple[Caveat, ...] = ()

    def list_caveats(self) -> list[Caveat]:
        """Return what limits the verdicts: bounds such as `explore while`, and dsmc's assumptions."""
        assumed = {UNPARTITIONED: ", ".join(self.unpartitioned)}
        assumed[KEPT_LINKS] = self.kept_links
        assumed.update(self._describe_assumptions())
        assumed |= {"disk": "; ".join(self.disk), "punctual": self._describe_punctual()}
        lines = (f"{name}: {text}" for name, text in assumed.items() if text)
        return [*self.bounds, *(Caveat(CaveatKind.ASSUMPTION, line) for line in lines)]

    def list_component_assumptions(self) -> list[str]:
        """Return the texts of those caveats that say what component instances assume."""
        return [f"{heading}: {text}" for heading, text in self._describe_instances()]

    def group_assumptions(self) -> dict[str, list[str]]:
        """Return the assumptions of each component instance."""
        by_instance: dict[str, list[str]] = {}
        for instance, text in self.assumptions:
            by_instance.setdefault(instance, []).append(text)
        return by_instance

    def describe(self) -> dict[str, str]:
        """Return a line of text for each part that applies to the spec."""
        constants = [
            f"{name} = {value}" for name, value in self.constants if name not in self.defaults
        ]
        parts = {"constants": ", ".join(constants)}
        if self.faults or self.has_roles:
            parts["faults"] = "; ".join(self.faults) or "none"
        if self.partitioned_nodes:
            parts["nodes"] = self.partitioned_nodes.describe()
        parts[UNPARTITIONED] = ", ".join(self.unpartitioned)
        parts[KEPT_LINKS] = self.kept_links
        parts.update(self._describe_assumptions())
        for majority in self.majorities:
            parts[majority.property] = majority.nodes.describe()
        parts |= {
            "disk": "; ".join(self.disk),
            "punctual": self._describe_punctual(),
            "network": self._summarise_network(),
            "detector": self.detector,
            "fairness": "" if self.fair else "none",
        }
        return {name: text for name, text in parts.items() if text}

    def _describe_assumptions(self) -> Iterator[tuple[str, str]]:
        """Yield a heading and a text for what the instances assume, and for isolation."""
        yield from self._describe_instances()
        if self.serial_handlers:
            handlers = ", ".join(self.serial_handlers)
            remedy = "to let transactions overlap there, write `on[2]` or `timeout[2]`, or raise `WORKERS`"
            yield "isolation assumes", f"each node runs {handlers} once at a time ({remedy})"

    def _describe_instances(self) -> Iterator[tuple[str, str]]:
        """Yield a heading and a text for each group of instances that assume the same."""
        groups: dict[str, list[str]] = {}  # such as the tables of one database
        for instance, texts in self.group_assumptions().items():
            relevant = (self._omit_uncalled(instance, text) for text in texts)
            groups.setdefault("; ".join(relevant), []).append(instance)
        for text, instances in groups.items():
            verb = "assumes" if len(instances) == 1 else "assume"
            yield f"{', '.join(instances)} {verb}", text

    def _omit_uncalled(self, instance: str, assumption: str) -> str:
        """Shorten a component's assumption by its clauses about procedures that the spec never calls.

        Clauses are separated by commas, and such a one ends with the procedure's name. The first always
        stays.
        """
        first, *clauses = assumption.split(", ")
        kept = [first]
        for clause in clauses:
            last_word = clause.rpartition(" ")[2]
            if f"{instance}.{last_word}" not in self.uncalled:
                kept.append(clause)
        return ", ".join(kept)

    def _summarise_network(self) -> str:
        """Return the description of the network, without the options of messages that only repeat its kind.

        Example: "fifo; fifo lossy for Ack" becomes "fifo; lossy for Ack".
        """
        common, *exceptions = self.network.split("; ")
        parts = [common]
        for exception in exceptions:
            options, _, messages = exception.rpartition(" for ")
            if words := [word for word in options.split() if word != common.split()[0]]:
                parts.append(f"{' '.join(words)} for {messages}")
        return "; ".join(parts)

    def list_punctual(self) -> list[str]:
        """Return the name of each punctual thread. A process without a name has that of its role."""
        return [".".join(filter(None, thread)) for thread in self.punctual]

    def _describe_punctual(self) -> str:
        """Name the threads between whose steps no time passes, and say how to drop that assumption."""
        if not self.punctual:
            return ""
        threads = ", ".join(self.list_punctual())
        roles = [role for role in dict(self.punctual) if role not in self.pausing_roles]
        pauses = ", ".join(f"`pause {role}`" for role in roles)
        remedy = f"allow {pauses} or remove `punctual`" if pauses else "remove `punctual`"
        several = len(self.punctual) > 1
        return (
            f"{threads} (time passes only while {'they wait' if several else 'it waits'}, or a node"
            f" is paused, slow or down; to drop this assumption, {remedy})"
        )

    def __str__(self) -> str:
        """Return a summary on one line, without the parts that are too long for a row of a table."""
        parts = replace(
            self, assumptions=(), serial_handlers=(), majorities=(), punctual=()
        ).describe()
        parts.pop("nodes", None)
        parts.pop("disk", None)
        parts.pop(UNPARTITIONED, None)
        parts.pop(KEPT_LINKS, None)
        lines = [f"{name}: {text}" for name, text in parts.items()]
        return "; ".join([*lines, *self.bounds])


def evaluate_configuration(job: Job) -> Configuration:
    """Return the configuration with the values of its constants, which may take long to compute."""
    checked = check_spec(job.files, job.instance)
    configuration = read_configuration(job, evaluate_constants(job))
    if program := checked.program:
        pauses = (fault for fault in program.faults if fault.name == PAUSE)
        configuration = replace(
            configuration,
            majorities=tuple(_list_majorities(program)),
            disk=tuple(describe_disk_assumptions(program)),
            unpartitioned=list_unpartitioned(program),
            kept_links=describe_kept_links(program),
            pausing_roles=frozenset(fault.role.name for fault in pauses if fault.role),
        )
        punctual = tuple(
            (code.role.name, written(process.name))
            for code in program.codes
            for process in code.processes
            if process.is_punctual
        )
        configuration = replace(configuration, punctual=punctual)
        if program.promises:
            from dsmc.frontend.pitfalls.serial_handlers import list_serial_handlers

            handlers = tuple(list_serial_handlers(program))
            configuration = replace(configuration, serial_handlers=handlers)
        if any(SERVERS in fault.flags for fault in program.faults):
            nodes = find_cap_topology(program).name_nodes()
            configuration = replace(configuration, partitioned_nodes=nodes)
    if checked.assumptions:
        configuration = replace(configuration, uncalled=list_uncalled(job))
    return replace(configuration, assumptions=checked.assumptions)


def list_uncalled(job: Job) -> frozenset[str]:
    """Return the procedures that standard components add to roles, and that no code calls."""
    items = list_items(job.files, job.instance)
    members = (member for item in items if isinstance(item, ast.Role) for member in item.members)
    names = (member.name for member in members if isinstance(member, ast.Procedure))
    declared = frozenset(name.text for name in names if is_prelude(name.span.source))
    return declared.difference(*map(list_callees, items))


def evaluate_constants(job: Job) -> dict[str, str]:
    """Return the value of each constant, unless it is too long to print."""
    constants = check_spec(job.files, job.instance).constants
    values = {name: show(literal.type, literal.value) for name, literal in constants}
    values |= _list_unset(job)
    return {name: value for name, value in values.items() if len(value) <= _LONGEST_VALUE}


def _list_unset(job: Job) -> dict[str, str]:
    """Return the text "none" for each constant that would limit a number of threads, but has not been set.

    Its default is then ignored, so showing that value would misdescribe the model.
    """
    counts = (item for item in list_items(job.files, job.instance) if isinstance(item, ThreadCount))
    return {count.name.text: "none" for count in counts if count.is_ignored}


def _list_majorities(program: Program) -> Iterator[MajorityNodes]:
    """Yield which nodes count as servers and clients for each `available(h, majority)`."""
    for promise in program.promises:
        if is_majority(promise):
            nodes = find_topology(program, [promise.history]).name_nodes()
            yield MajorityNodes(promise.property, nodes)


def read_configuration(job: Job, values: Mapping[str, str] | None = None) -> Configuration:
    """Return the configuration as written, except for the constants that have one of the `values`."""
    instance = job.instance
    items = list_items(job.files, instance)
    definitions = {item.name.text: item.value for item in items if isinstance(item, ast.Const)}
    definitions |= {name.text: value for name, value in instance.constants}
    constants = {name: quote(value) if value else "?" for name, value in definitions.items()}
    constants |= _list_unset(job)
    constants.update(values or {})
    defaults = (
        name for name, value in definitions.items() if value and is_prelude(value.span.source)
    )

    detectors = [item for item in (*items, instance.detector) if isinstance(item, ast.Detector)]
    return Configuration(
        constants=tuple(constants.items()),
        faults=tuple(map(describe_clause, list_fault_clauses(job))),
        network="; ".join(_describe_network(job, items, constants)),
        detector=detectors[-1].kind if detectors else "",
        has_roles=any(isinstance(item, ast.Role) for item in items),
        defaults=frozenset(defaults),
        bounds=tuple(_list_bounds(job, items)),
    )


def _list_bounds(job: Job, items: list[ast.Declaration]) -> Iterator[Caveat]:
    """Yield a caveat for each `explore while`, since verdicts cover only the runs within it."""
    for item in (*items, *job.instance.explore):
        if isinstance(item, ast.Explore):
            yield Caveat(CaveatKind.BOUND, f"within `{quote(item.condition)}`", span=item.span)


def write_overrides(
    job: Job, constants: Mapping[str, str], budgets: Mapping[int, int | None]
) -> Overrides:
    """Return the `-D` and `--faults` settings of a job, with some constants and budgets changed.

    The keys of `budgets` are positions of fault lines. A budget of 0 removes its line.
    """
    values = {
        name.text: quote(value)
        for name, value in job.instance.constants
        if name.span.source.name == COMMAND_LINE
    }
    values.update(constants)

    block = job.instance.faults
    has_faults_option = block and block.span.source.name == COMMAND_LINE
    faults = None
    if budgets or has_faults_option:
        faults = "; ".join(
            describe_clause(clause, budgets.get(position))
            for position, clause in enumerate(list_fault_clauses(job))
            if budgets.get(position) != 0
        )
    return Overrides(tuple(f"{name}={value}" for name, value in values.items()), faults)


def format_flags(overrides: Overrides) -> str:
    """Return the options that set the overrides, quoted for a shell."""
    words = [word for constant in overrides.constants for word in ("-D", constant)]
    return shlex.join(words if overrides.faults is None else [*words, "--faults", overrides.faults])


def _describe_network(
    job: Job, items: list[ast.Declaration], constants: Mapping[str, str]
) -> Iterator[str]:
    """Yield the kind of network, and then the messages that have options of their own."""
    messages = [item for item in items if isinstance(item, ast.Message)]
    if not messages:
        return
    networks = [item for item in (*items, job.instance.network) if isinstance(item, ast.Network)]
    common = networks[-1] if networks else UNORDERED
    kind = common.kind.text
    yield f"{kind} {quote_qualified(common.delay)}" if common.delay else kind

    by_options: dict[str, list[str]] = {}
    for message in messages:
        if _is_unset(message.delay, constants):
            message = replace(message, delay=None)
        if options := _describe_options(message):
            by_options.setdefault(options, []).append(message.name.text)
    for options, names in by_options.items():
        yield f"{options} for {', '.join(names)}"


def _describe_options(message: ast.Message) -> str:
    words = [option.text for option in message.options]
    if message.delay:
        words.append(quote_qualified(message.delay))
    return " ".join(words)


def _is_unset(delay: ast.Delay | None, constants: Mapping[str, str]) -> bool:
    """Return whether a delay is a standard component's constant of 0, so that the network's applies."""
    match delay:
        case ast.Delay(limit=ast.Name(name)) if is_prelude(name.span.source):
            return constants.get(name.text) == "0"
    return False


# ---------------------------------------------------------------- kinds
# What makes two counterexamples differ.
#
# A kind consists of places in the spec. It has no node, value or step number, so runs that differ only in
# those have the same kind.


class Code(NamedTuple):
    """A handler or a statement, as a report quotes it."""

    text: str
    span: Span = NOWHERE


class Kind(NamedTuple):
    """A way to violate a property. All fields are empty if it is false from the start."""

    #: The handler, action, step of a process or fault that breaks the property, and the statement in it.
    handler: Code | None = None
    statement: Code | None = None
    #: For a guarantee, the name of the anomaly.
    anomaly: str = ""
    #: For a deadlock, the statements at which threads wait.
    waits: tuple[Code, ...] = ()


def name_handler(origin: Origin) -> Code:
    """Return the code that an action runs. The copies that faults make of a handler have the same."""
    return Code(f"{origin.role} `{origin.text}`".lstrip(), origin.span)


def classify_write(origin: Origin, write: s.Assign) -> Kind:
    """Return the kind of violation for which an assignment is to blame: its handler and its source text.

    An assignment that lowering has generated has no text of its own, so only its handler or fault is named.
    """
    span = write.value.span if isinstance(write.value, x.Observe) else write.span
    if span.text and span != origin.span:
        return Kind(name_handler(origin), Code(f"`{join_lines(span)}`", span))
    if origin.fault and not (span.text or origin.copy_of):
        # What a crash erases does not depend on the handler that it interrupts.
        return Kind(Code(f"{origin.role} `{origin.fault}`".lstrip()))
    return Kind(name_handler(origin))


# ---------------------------------------------------------------- pruning
# What `--explain-pruning` adds to a report.


class PrunedSide(Frozen):
    """An outcome of a condition that no values allowed, in at least one evaluation."""

    span: Span
    #: For a range check, the range that the value at `span` must lie in. Otherwise empty.
    range: str
    #: The outcome that was impossible.
    outcome: bool
    #: How often it was excluded with and without Z3, and how often the condition was evaluated in all.
    by_z3: int
    by_intervals: int
    evaluations: int
    #: Whether no evaluation had this outcome, including those on known values.
    every_time: bool
    #: The constraints that excluded it in one evaluation, in the names of the spec.
    example: tuple[str, ...]


class ProvedFact(Frozen):
    """Something that Z3 proved, and what needed it: a field of `Reductions`, or `invariant`."""

    purpose: str
    text: str


class Pruning(Frozen):
    """Z3's part in a check."""

    #: Whether the check itself called Z3.
    used_z3: bool
    facts: tuple[ProvedFact, ...] = ()
    sides: tuple[PrunedSide, ...] = ()
    #: The search that found the `sides`. There is none without wide values.
    statistics: Statistics | None = None
