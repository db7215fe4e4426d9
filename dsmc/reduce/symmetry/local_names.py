"""Keep symmetry where a local name of a process holds a node or a symbol.

Example: after `pick peer in Peer`, a process stores `peer` in a variable. Outside its scope, that variable is
reset to `Peer.1`, which singles that node out. Here it becomes an `option<Peer>` that is reset to `none`.

The two systems have the same states and steps, one to one, so all properties are preserved. Each read turns
`none` back into the old default, and so gives the same value as before (`_rewrite_reads`).
`detect` ignores that default, so only a value that is never used may become `none` (`resets`).
"""

from __future__ import annotations

from functools import partial

from dsmc.base.frozen import replace
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.access import split_place
from dsmc.ir.build import default
from dsmc.ir.names import OPTIONAL
from dsmc.ir.system import map_action, map_property
from dsmc.ir.traversal import map_blocks
from dsmc.reduce.symmetry.permute import has_symmetric_default

#: The case of an option that has a value.
_SOME = 1


def make_locals_optional(system: y.System) -> y.System:
    """Return the system in which the local names that would break symmetry are options.

    A process keeps `peer` from `pick peer in Peer` in a variable, and resets it to `Peer.1` outside its
    scope. That singles out one node, whereas `none` does not.
    """
    for variable in list_asymmetric_locals(system):
        system = _OptionalLocal(system, variable).rewrite()
    return system


def list_asymmetric_locals(system: y.System) -> list[y.Variable]:
    """Return the variables of the local names whose default singles out a node or a symbol."""
    stored = (variable for variable in system.variables if variable.storage is y.Storage.LOCAL)
    return [variable for variable in stored if not has_symmetric_default(variable.type)]


def is_optional_local(e: x.Expr, system: y.System) -> bool:
    """Return whether an expression reads an option that stands for a local name."""
    base, _ = split_place(e)
    return isinstance(base, x.Global) and base.name in y.Purpose.OPTIONAL.select(system.variables)


class _OptionalLocal:
    """Replaces the variable of one local name by an option."""

    def __init__(self, system: y.System, variable: y.Variable) -> None:
        from dsmc.reduce.symmetry.resets import Resets

        self._system = system
        self._name = variable.name
        self._resets = Resets(system, variable)
        self._key_count = _count_keys(system, variable.name)
        new_type = _make_values_optional(variable.type, self._key_count)
        self._replacement = x.Global(variable.name + OPTIONAL, new_type)

    def rewrite(self) -> y.System:
        """Return the system with the option in place of the variable."""
        system = self._system
        old = system.variable(self._name)
        new = replace(
            old,
            name=self._replacement.name,
            type=self._replacement.type,
            start=y.Start(),
            purpose=y.Purpose.OPTIONAL,
            subject=old.name,
        )
        variables = tuple(new if variable is old else variable for variable in system.variables)
        return replace(
            system,
            variables=variables,
            init=self._rewrite_init(system.init),
            actions=tuple(map(self._rewrite_action, system.actions)),
            properties=tuple(map_property(prop, self._rewrite_reads) for prop in system.properties),
            within=self._rewrite_reads(system.within),
            expanded=self._rewrite_reads(system.expanded),
        )

    def _rewrite_action(self, action: y.Action) -> y.Action:
        with_new_writes = replace(action, body=self._rewrite_writes(action.body))
        return map_action(with_new_writes, self._rewrite_reads)

    def _rewrite_init(self, init: s.Block) -> s.Block:
        """Rewrite the initial code, so that the default with which the variable starts becomes `none`."""
        after_first_write = self._resets.find_start(init)
        start = self._rewrite_writes(init[:after_first_write], is_start=True)
        return (*start, *self._rewrite_writes(init[after_first_write:]))

    def _rewrite_writes(self, block: s.Block, *, is_start: bool = False) -> s.Block:
        """Let the assignments to the variable in a block write the option instead.

        An assignment of the default becomes `none` if it is a *reset*, whose value is never read.
        `is_start` marks the beginning of the initial code, where each such assignment is one.
        """
        reset_positions = (
            self._resets.list_candidates(block) if is_start else self._resets.list_resets(block)
        )
        rewrite_inner = partial(self._rewrite_writes, is_start=is_start)

        result = []
        for position, statement in enumerate(block):
            if isinstance(statement, s.Assign) and statement.place.base.name == self._name:
                result.append(
                    self._rewrite_assignment(statement, is_reset=position in reset_positions)
                )
            else:
                result.append(map_blocks(statement, rewrite_inner))
        return tuple(result)

    def _rewrite_assignment(self, assignment: s.Assign, *, is_reset: bool) -> s.Statement:
        """Return an assignment of `none` for a reset, and of `some(value)` otherwise."""
        place = s.Place(self._replacement, assignment.place.path)
        # The keys select a node and a thread. Only a reset leaves one out, to write all threads at once.
        resets_several_threads = len(place.path) < self._key_count
        if is_reset or resets_several_threads:
            return s.Assign(place, default(place.type))
        some_value = x.Make(place.type, (assignment.value,), _SOME)
        return s.Assign(place, some_value).at(assignment.span)

    def _rewrite_reads(self, expression: x.Expr) -> x.Expr:
        """Replace each read of the local name by the content of its option."""
        base, keys = split_place(expression)
        is_variable = isinstance(base, x.Global) and base.name == self._name
        if not is_variable or len(keys) != self._key_count:
            return x.map_children(self._rewrite_reads, expression)

        # A name is never read outside its scope. The default only keeps the read total.
        of = expression.type
        option = s.Place(self._replacement, tuple(map(s.Key, keys))).value
        return x.Cond(x.IsCase(option, _SOME), x.Field(option, _SOME, 0, of), default(of), of)


def _count_keys(system: y.System, variable: str) -> int:
    """Return how many keys select one value of a local name: the node, and the thread if it has several."""
    count = 0
    for action in system.actions:
        for statement in s.walk(action.body):
            if isinstance(statement, s.Assign) and statement.place.base.name == variable:
                count = max(count, len(statement.place.path))
    return count


def _make_values_optional(of: t.Type, key_count: int) -> t.Type:
    """Turn `map<K, V>` into `map<K, option<V>>`, and likewise for `key_count` nested maps."""
    if key_count and isinstance(of, t.Map):
        return t.Map(of.key, _make_values_optional(of.value, key_count - 1))
    return t.Option(of)
