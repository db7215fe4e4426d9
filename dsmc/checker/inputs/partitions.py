"""The partitions under which `cap` checks a spec, as fault lines that `--faults` accepts."""

from __future__ import annotations

import enum

from dsmc.base.frozen import Frozen, replace
from dsmc.frontend.lower.analyses.topology import Topology, list_nodes
from dsmc.frontend.lower.servers import find_cap_topology
from dsmc.frontend.project import Job
from dsmc.frontend.quoting import describe_clause, list_fault_clauses
from dsmc.frontend.syntax import ast
from dsmc.ir.faults import FLAP, PARTITION, SEPARATING, SERVERS
from dsmc.ir.protocol import Program

_ASYMMETRIC = "asymmetric"
_HEALS = "heals"
_ONCE = "at most 1"


class PartitionScope(enum.Enum):
    """Which nodes a partition separates. The value explains it."""

    NONE = "none, because there are fewer than two nodes to separate"
    DECLARED = "as declared"
    ANY = "any split of the servers"
    SERVERS = "any split of the servers; each client keeps the servers that it uses"
    ONE_SERVER = "there is only one server, so any split that separates clients from it"
    ALL = "any split of all nodes, because `partition servers` would infer other servers"
    CLIENTS = (
        "any split of all nodes, because the design loses nothing while clients keep their servers"
    )


class Faults(Frozen):
    """The faults of one check."""

    others: tuple[ast.FaultClause, ...]
    partitions: tuple[str, ...] = ()

    @property
    def lines(self) -> tuple[str, ...]:
        """The lines of the `faults` block."""
        return (*map(describe_clause, self.others), *self.partitions)

    @property
    def text(self) -> str:
        """The argument of `--faults`."""
        return "; ".join(self.lines)


NO_FAULTS = Faults(())


class _Line(Frozen):
    """The words of a line that declares a partition."""

    name: str = PARTITION
    only_servers: bool = False
    direction: str = ""
    groups: str = ""
    budget: str = _ONCE
    condition: str = ""

    def limit_to_servers(self) -> _Line:
        """Return the line as `partition servers`, which leaves each client connected to its servers.

        A client may starve while the split keeps changing, so only one split forms, unless the spec itself
        asks for more.
        """
        return self if self.only_servers else replace(self, only_servers=True, budget=_ONCE)

    def render(self, *, heals: bool) -> str:
        """Return the text of the line, for a partition that `heals` or for one that may last forever."""
        name = self.name if heals else PARTITION
        end = _HEALS if heals and name != FLAP else ""
        scope = SERVERS if self.only_servers else ""
        words = (name, scope, self.direction, self.groups, self.budget, end, self.condition)
        return " ".join(filter(None, words))


class Partitions(Frozen):
    """The partitions of a spec, and its other faults."""

    topology: Topology
    scope: PartitionScope
    others: tuple[ast.FaultClause, ...]
    lines: tuple[_Line, ...]
    is_declared: bool

    def build_widest(self, *, heals: bool) -> Faults:
        """Return the spec's faults with its partitions, not narrowed to the servers. `heals` makes them end.

        If the scope is all nodes, a declared `partition servers` is widened to those.
        """
        lines = self.lines
        if self.scope in (PartitionScope.CLIENTS, PartitionScope.ALL):
            lines = tuple(replace(line, only_servers=False) for line in lines)
        return Faults(self.others, tuple(line.render(heals=heals) for line in lines))

    def build_faults(self, *, heals: bool) -> Faults:
        """Return the faults under which `cap` decides the class. `heals` makes the partitions end.

        Usually only the servers are split. But consistency must hold under a declared partition in full, as
        it must in `check`.
        """
        if self.scope is not PartitionScope.SERVERS or (heals and self.is_declared):
            return self.build_widest(heals=heals)
        lines = [line.limit_to_servers().render(heals=heals) for line in self.lines]
        return Faults(self.others, tuple(dict.fromkeys(lines)))


def find_partitions(job: Job, program: Program, topology: Topology) -> Partitions:
    """Choose the partitions under which `cap` checks a spec: its own, or else a single one.

    The scope says which nodes they separate. That is normally the servers, but a lone server is cut off from
    its clients instead.
    """
    # A line with `at most 0` is neither a partition to check nor one of the other faults.
    possible = {f.span for f in program.faults if f.name in SEPARATING and f.limit != 0}
    separating = {f.span for f in program.faults if f.name in SEPARATING}
    clauses = list_fault_clauses(job)
    others = tuple(clause for clause in clauses if clause.span not in separating)
    declared = tuple(_read_line(clause) for clause in clauses if clause.span in possible)
    servers = list_nodes(topology.servers)
    clients = list_nodes(topology.clients)
    if any(line.groups for line in declared):
        scope = PartitionScope.DECLARED
    elif len(servers) + len(clients) < 2:
        return Partitions(topology, PartitionScope.NONE, others, declared, bool(declared))
    elif len(servers) == 1:
        scope = PartitionScope.ONE_SERVER
    elif clients and topology != find_cap_topology(program):
        scope = PartitionScope.ALL  # the fault would miss some splits of these servers
    else:
        scope = PartitionScope.SERVERS if clients else PartitionScope.ANY
    return Partitions(topology, scope, others, declared or (_Line(),), bool(declared))


def _read_line(clause: ast.FaultClause) -> _Line:
    """Split a `partition` or `flap` line into its words, so that they can be changed one by one."""
    line = _Line(budget="")
    for part in clause.parts:
        text = describe_clause(ast.FaultClause((part,)).at(part.span))
        match part:
            case ast.Word(word) if word in SEPARATING:
                line = replace(line, name=word)
            case ast.Word(word) if word == _ASYMMETRIC:
                line = replace(line, direction=word)
            case ast.Word(word) if word == SERVERS:
                line = replace(line, only_servers=True)
            case ast.Groups():
                line = replace(line, groups=text)
            case ast.AtMost():
                line = replace(line, budget=text)
    if clause.when:
        condition = describe_clause(ast.FaultClause((), clause.when).at(clause.when.span))
        line = replace(line, condition=f"when {condition}")
    return line
