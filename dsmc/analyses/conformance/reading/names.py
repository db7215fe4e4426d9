"""Maps the ids in logs to the nodes and symbols of a spec."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from itertools import count

from dsmc.analyses.conformance.reading.errors import BAD_NODE, BAD_VALUE, LineError, quote
from dsmc.analyses.conformance.reading.model import Guess
from dsmc.analyses.conformance.reading.ranges import OutOfRange
from dsmc.ir import types as t

#: The size of a type that takes any number of ids. Its values are interchangeable.
UNLIMITED = 1 << 30
_NUMBERED = re.compile(r"(.*?)(\d{1,6})")
_LIST_THEM = 'list the ids of each role in the rules file, under `[nodes]`: `Role = ["id", …]`'


class Ordinals:
    """The ordinals of the ids of one role or type of symbols. They may exceed its size."""

    def __init__(self, of: t.Role | t.Symbols, listed: Sequence[str] = ()) -> None:
        self.type = of
        self.ordinals = {id: ordinal for ordinal, id in enumerate(listed)}
        self._is_listed = bool(listed)
        self._ids = dict(enumerate(listed))
        self._first_free = 0
        #: The nodes that are only named after their files, and those that another id then stood for.
        self.unknown: list[str] = []
        self.aliased: list[str] = []
        self.guessed: dict[int, str] = {}
        #: The common stem of ids such as `n1` and `n2`, and the number of the first node.
        self._numbering: tuple[str, int] | None = None

    def parse_name(self, id: str) -> int | None:
        """Return the ordinal of a name as the spec writes it."""
        found = re.fullmatch(rf"{re.escape(self.type.name)}\.([1-9]\d{{0,5}})", id)
        if found:
            return int(found[1]) - 1
        return 0 if id == self.type.name and self.type.size == 1 else None

    def adopt_numbering(self, ids: Iterable[str]) -> None:
        """Use the numbers in the ids, if they differ in nothing else and fit the role."""
        parts = [_NUMBERED.fullmatch(id) for id in ids]
        stems, numbers = {part and part[1] for part in parts}, [int(p[2]) for p in parts if p]
        if numbers and len(stems) == 1 and not self._is_listed and self.type.size < UNLIMITED:
            first = min(*numbers, 1)
            if max(numbers) - first < self.type.size:
                self._numbering = (stems.pop() or "", first)

    def add(self, id: str) -> int:
        """Return the ordinal of an id. A new id gets the one that it names, or the first free one."""
        if id in self.ordinals:
            return self.ordinals[id]
        taken = self._ids
        ordinal, parts = self.parse_name(id), _NUMBERED.fullmatch(id)
        if ordinal in taken:
            message = (
                f"{quote(id)} and {quote(taken[ordinal])} would be the same `{self.type.name}`"
            )
            raise LineError(BAD_NODE, message, "use either the spec's names or the log's ids", id)
        if ordinal is None and self._is_listed and len(taken) >= self.type.size:
            message = f"{quote(id)} is not among the ids of `{self.type.name}` in the rules file"
            raise LineError(BAD_NODE, message, "add it under `[nodes]`", id)
        if ordinal is None and parts and self._numbering and parts[1] == self._numbering[0]:
            number = int(parts[2]) - self._numbering[1]
            ordinal = number if 0 <= number < self.type.size and number not in taken else None
        if ordinal is None and self.unknown and len(taken) >= self.type.size:
            self.aliased.append(self.unknown.pop(0))
            ordinal = self.ordinals[self.aliased[-1]]
        if ordinal is None:
            ordinal = self._first_free = next(n for n in count(self._first_free) if n not in taken)
            self.guessed[ordinal] = id
        self.ordinals[id], taken[ordinal] = ordinal, id
        return ordinal

    def find(self, id: str) -> int:
        """Like `add`, but raises `OutOfRange` for an ordinal beyond the type."""
        ordinal = self.add(id)
        if ordinal >= self.type.size:
            raise OutOfRange(self.type, ordinal + 1, id, self.ordinals)
        return ordinal


class Names:
    """All ids seen so far. Methods raise `LineError` or `OutOfRange`."""

    def __init__(self, roles: Sequence[t.Role], listed: Mapping[str, Sequence[str]]) -> None:
        self._roles = {role: Ordinals(role, listed.get(role.name, ())) for role in roles}
        self._symbols: dict[t.Symbols, Ordinals] = {}

    @property
    def ids(self) -> dict[int, str]:
        """The id of each node that has one."""
        return {
            role.first + ordinal: id
            for role, table in self._roles.items()
            for id, ordinal in table.ordinals.items()
            if ordinal < role.size
        }

    @property
    def guesses(self) -> dict[t.Role | t.Symbols, Guess]:
        """The types in which an id took the first free ordinal."""
        found = {}
        for table in (*self._roles.values(), *self._symbols.values()):
            if table.guessed:
                fixed = set(table.ordinals.values()).difference(table.guessed)
                size = 0 if table.type.size == UNLIMITED else table.type.size
                free = tuple(n for n in range(size) if n not in fixed)
                found[table.type] = Guess(tuple(table.guessed), free, tuple(table.guessed.values()))
        return found

    def add_authors(self, authors: Mapping[str, tuple[int, t.Role]]) -> None:
        """Number the nodes that have events, each given with its first file and its role."""
        by_role: dict[t.Role, list[str]] = defaultdict(list)
        for id in sorted(authors, key=lambda id: (authors[id][0], _sort_naturally(id))):
            by_role[authors[id][1]].append(id)
        for role, ids in by_role.items():
            table = self._roles[role]
            table.adopt_numbering(ids)
            for id in sorted(ids, key=lambda id: table.parse_name(id) is None):
                try:
                    table.add(id)
                except LineError:
                    continue  # it recurs at the id's first line

    def allow_aliases(self, ids: Sequence[str]) -> None:
        """Let further ids stand for some authors whose own ids are unknown, once their role is full."""
        for table in self._roles.values():
            table.unknown = [id for id in dict.fromkeys(ids) if id in table.ordinals]

    @property
    def aliased(self) -> list[str]:
        """The authors that another id was taken to stand for."""
        return [id for table in self._roles.values() for id in table.aliased]

    def choose_role(self, id: str, candidates: Sequence[t.Role]) -> t.Role:
        """Return the role of an id: the one it has or names, or else the only candidate."""
        for role, table in self._roles.items():
            if id in table.ordinals or table.parse_name(id) is not None:
                return role
        roles = list(candidates or self._roles)
        free = [role for role in roles if len(self._roles[role].ordinals) < role.size]
        stem = re.sub(r"(?<![\W\d_])[\W\d_]+$", "", id).lower()
        similar = [role for role in roles if stem and role.name.lower().startswith(stem)]
        for choices in (roles, similar, free if candidates else []):
            if len(choices) == 1:
                return choices[0]
        message = f"no single role emits all the events of {quote(id)}"
        if candidates:
            message = f"{quote(id)} could be a node of {' or '.join(f'`{r.name}`' for r in roles)}"
        raise LineError(BAD_NODE, message, _LIST_THEM, id)

    def find_node(self, id: str, role: t.Role) -> int:
        """Return the ordinal, among all nodes, of a node of a role."""
        return role.first + self._roles[role].find(id)

    def find(self, id: str, of: t.Role | t.NodeId | t.Symbols) -> int:
        """Return the value of a type that an id stands for."""
        if isinstance(of, t.Symbols):
            return self._symbols.setdefault(of, Ordinals(of)).find(id)
        role = self.choose_role(id, of.roles if isinstance(of, t.NodeId) else (of,))
        if isinstance(of, t.NodeId):
            return self.find_node(id, role)
        if role != of:
            message = f"{quote(id)} is a node of `{role.name}`, not of `{of.name}`"
            raise LineError(BAD_VALUE, message, "", id)
        return self._roles[role].find(id)


def _sort_naturally(id: str) -> str:
    return re.sub(r"\d+", lambda digits: digits[0].zfill(40), id)
