"""Local names of the tool's own, in code in which users have given names too."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from dsmc.base.caching import cached_property
from dsmc.base.frozen import cache_on_node
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir.names import numbered, own, set_apart
from dsmc.ir.protocol import Program, RoleCode


class Fresh:
    """Makes names that some code does not use."""

    def __init__(self, code: Iterable[s.Block]) -> None:
        self._code = tuple(code)
        self._count = 0

    @cached_property
    def _names(self) -> frozenset[str]:
        return frozenset[str]().union(*map(local_names, self._code))

    @cached_property
    def _taken(self) -> str:
        """The names in the code, one to a line, so that one search finds an ending."""
        return "".join(f"{name}\n" for name in self._names)

    def suffix(self, kind: str = "") -> str:
        """What makes of any name one that nothing else has."""
        self._count += 1
        suffix = numbered("", f"{kind}{self._count}")
        return self.suffix(kind) if f"{suffix}\n" in self._taken else suffix

    def make_own(self, word: str, suffix: str = "") -> str:
        """Return a new internal name, with the given or the next suffix."""
        return set_apart(own(word + (suffix or self.suffix())), self._names)

    def apart(self, block: s.Block) -> s.Block:
        """Code that becomes a part of other code, with names that this does not have: what is put in the
        place of a name may neither hide another one nor be hidden.
        """
        return rename_locals(block, self.suffix())


def rename_locals(block: s.Block, suffix: str, more: Iterable[str] = ()) -> s.Block:
    """The block with a suffix on every name that it binds, and on some `more`."""
    names = set(more).union(*map(_find_bound_names, block))
    return s.rename_in(block, {name: name + suffix for name in names})


@cache_on_node
def _find_bound_names(statement: s.Statement) -> frozenset[str]:
    found: set[str] = set()
    for inner in s.walk((statement,)):
        found.update(s.binds(inner), *map(x.bound_in, s.exprs_of(inner)))
    return frozenset(found)


def local_names(block: s.Block) -> frozenset[str]:
    """The local names that code binds or uses."""
    return frozenset[str]().union(*map(_find_local_names, block))


@cache_on_node
def _find_local_names(statement: s.Statement) -> frozenset[str]:
    found = set(s.binds(statement))
    for block in s.blocks_of(statement):
        found.update(*map(_find_local_names, block))
    for e in s.exprs_of(statement):
        usage = x.find_usage(e)
        found.update(usage.free, usage.bound)
    return frozenset(found)


def code_of(program: Program) -> Iterator[s.Block]:
    """All code of a program."""
    yield from (program.init, *program.starts)
    for parts in (program.steps, program.actions, program.procs):
        yield from (part.body for part in parts)
    for code in program.codes:
        yield from list_blocks(code)


def list_blocks(code: RoleCode) -> Iterator[s.Block]:
    """Yield all code of a role."""
    yield from code.start
    for parts in (
        code.handlers, code.quorum_handlers, code.actions, code.on_crash, code.on_restart,
        code.processes,
    ):  # fmt: skip
        yield from (part.body for part in parts)
