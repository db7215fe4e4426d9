"""Maps the ids in logs to the nodes and symbols of a spec."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from typing import NamedTuple

from dsmc.base.line_errors import BAD_NODE, BAD_VALUE, LineError, quote
from dsmc.ir import types as t
from dsmc.log.reading.model import Guess
from dsmc.log.reading.ranges import OutOfRange

#: The size of a type that takes any number of ids. Its values are interchangeable.
UNLIMITED = 1 << 30
_NUMBERED = re.compile(r"(?P<stem>.*?)(?P<number>\d{1,6})")
_LIST_THEM = 'list the ids of each role in the rules file, under `[nodes]`: `Role = ["id", …]`'


class Author(NamedTuple):
    """A node that has events: the index of the first file that has one, and its role."""

    first_file: int
    role: t.Role


class Ordinals:
    """The ordinals of the ids of one role or type of symbols. They may exceed its size."""

    def __init__(self, id_type: t.Role | t.Symbols, listed: Sequence[str] = ()) -> None:
        self.type = id_type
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
        match = re.fullmatch(rf"{re.escape(self.type.name)}\.([1-9]\d{{0,5}})", id)
        if match:
            return int(match[1]) - 1
        return 0 if id == self.type.name and self.type.size == 1 else None

    def adopt_numbering(self, ids: Iterable[str]) -> None:
        """Use the numbers in the ids, if they differ in nothing else and fit the role."""
        if self._is_listed or self.type.size >= UNLIMITED:
            return
        stems = set()
        numbers = []
        for id in ids:
            match = _NUMBERED.fullmatch(id)
            if match is None:
                return
            stems.add(match["stem"])
            numbers.append(int(match["number"]))
        first = 0 if 0 in numbers else 1
        if len(stems) == 1 and max(numbers) - first < self.type.size:
            self._numbering = (stems.pop(), first)

    def add(self, id: str) -> int:
        """Return the ordinal of an id. A new id gets the one that it names, or the first free one."""
        if id in self.ordinals:
            return self.ordinals[id]
        ordinal = self.parse_name(id)
        if ordinal is None:
            ordinal = self._choose_ordinal(id)
        elif ordinal in self._ids:
            message = (
                f"{quote(id)} and {quote(self._ids[ordinal])} would be the same `{self.type.name}`"
            )
            raise LineError(BAD_NODE, message, "use either the spec's names or the log's ids", id)
        self.ordinals[id] = ordinal
        self._ids[ordinal] = id
        return ordinal

    def _choose_ordinal(self, id: str) -> int:
        """Number an id that is no name of the spec: by its own number, as an alias, or by a guess."""
        is_full = len(self._ids) >= self.type.size
        if self._is_listed and is_full:
            message = f"{quote(id)} is not among the ids of `{self.type.name}` in the rules file"
            raise LineError(BAD_NODE, message, "add it under `[nodes]`", id)

        if self._numbering and (match := _NUMBERED.fullmatch(id)):
            stem, first = self._numbering
            ordinal = int(match["number"]) - first
            if match["stem"] == stem and 0 <= ordinal < self.type.size and ordinal not in self._ids:
                return ordinal

        if self.unknown and is_full:
            file_name = self.unknown.pop(0)
            self.aliased.append(file_name)
            return self.ordinals[file_name]

        while self._first_free in self._ids:
            self._first_free += 1
        self.guessed[self._first_free] = id
        return self._first_free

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
        guesses = {}
        for table in (*self._roles.values(), *self._symbols.values()):
            if table.guessed:
                fixed = set(table.ordinals.values()).difference(table.guessed)
                size = 0 if table.type.size == UNLIMITED else table.type.size
                free = tuple(ordinal for ordinal in range(size) if ordinal not in fixed)
                guesses[table.type] = Guess(
                    tuple(table.guessed), free, tuple(table.guessed.values())
                )
        return guesses

    def add_authors(self, authors: Mapping[str, Author]) -> None:
        """Number the nodes that have events, by file and then by id. The spec's own names go first."""
        by_role: dict[t.Role, list[str]] = defaultdict(list)
        for id in sorted(authors, key=lambda id: (authors[id].first_file, _pad_numbers(id))):
            by_role[authors[id].role].append(id)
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
        """Return the role that an id has or names, or else the only one that is possible, similar or free."""
        for role, table in self._roles.items():
            if id in table.ordinals or table.parse_name(id) is not None:
                return role
        roles = list(candidates or self._roles)
        free = [role for role in candidates if len(self._roles[role].ordinals) < role.size]
        stem = re.sub(r"(?<![\W\d_])[\W\d_]+$", "", id).lower()  # `replica` for `Replica-2`
        similar = [role for role in roles if stem and role.name.lower().startswith(stem)]
        for choices in (roles, similar, free):
            if len(choices) == 1:
                return choices[0]

        if candidates:
            names = " or ".join(f"`{role.name}`" for role in roles)
            message = f"{quote(id)} could be a node of {names}"
        else:
            message = f"no single role emits all the events of {quote(id)}"
        raise LineError(BAD_NODE, message, _LIST_THEM, id)

    def find_node(self, id: str, role: t.Role) -> int:
        """Return the ordinal, among all nodes, of a node of a role."""
        return role.first + self._roles[role].find(id)

    def find(self, id: str, id_type: t.Role | t.NodeId | t.Symbols) -> int:
        """Return the value of a type that an id stands for."""
        if isinstance(id_type, t.Symbols):
            return self._symbols.setdefault(id_type, Ordinals(id_type)).find(id)
        role = self.choose_role(id, id_type.roles if isinstance(id_type, t.NodeId) else (id_type,))
        if isinstance(id_type, t.NodeId):
            return self.find_node(id, role)
        if role != id_type:
            message = f"{quote(id)} is a node of `{role.name}`, not of `{id_type.name}`"
            raise LineError(BAD_VALUE, message, "", id)
        return self._roles[role].find(id)


def _pad_numbers(id: str) -> str:
    return re.sub(r"\d+", lambda digits: digits[0].zfill(40), id)
