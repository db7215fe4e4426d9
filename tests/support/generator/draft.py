"""A spec under construction: the text of a shape, an outline of it, and the edits made so far."""

from __future__ import annotations

import re
from dataclasses import dataclass, field
from itertools import count

from dsmc.base.source import Source
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.parser import parse
from dsmc.frontend.syntax.trees import inside

#: What a variable of a role can be, whatever its type.
STORAGE_CLASSES = ("var", "volatile", "stable", "buffered")


class Unavailable(Exception):
    """The draft lacks something that a template or construct needs. The caller tries another."""


@dataclass
class Owner:
    """A role, or the top level (`name` is empty). Variables map to the text of their types."""

    name: str
    size: int
    end: int
    variables: dict[str, str] = field(default_factory=dict)
    #: The variables whose type has a name. No property is derived for them.
    hidden: set[str] = field(default_factory=set)
    #: The messages that it handles, and its guarded actions and timeouts.
    handles: list[str] = field(default_factory=list)
    guarded: list[str] = field(default_factory=list)
    labels: list[str] = field(default_factory=list)
    #: Conditions that properties may test, besides those on variables. `p` is a node of the role.
    observations: list[str] = field(default_factory=list)


@dataclass(frozen=True)
class Site:
    """An action, handler, hook or process of the shape, with the message fields that it binds."""

    owner: Owner
    node: ast.Node
    names: dict[str, str]


def list_values(of):
    """Return the literals of `bool` or of a short range, and nothing for another type."""
    if bounds := re.fullmatch(r"(\d)\.\.(\d)", of):
        return [str(n) for n in range(int(bounds[1]), int(bounds[2]) + 1)]
    return ["false", "true"] * (of == "bool")


class Draft:
    """Edits refer to offsets of the shape's text, so its outline stays valid. They must not overlap."""

    def __init__(self, rng, text, model=None):
        self.rng, self._text = rng, text
        #: The same protocol for the independent semantics, if the shape has one.
        self.model = model
        #: How often an expression or statement is one that can fail.
        self.risk = rng.choice((0, 0, 0, 0.2, 0.4))
        #: How many more variables may be declared. Each multiplies the states.
        self.spare_variables = 2
        #: The variables declared so far. Properties prefer them.
        self.added = []
        #: The faults that the constructs added so far react to.
        self.relevant_faults = []
        #: Whether a channel is meant to grow without bound.
        self.is_unbounded = False
        self.top = Owner("", 1, len(text))
        self.roles, self.sites, self.messages = [], [], {}
        self._edits = []
        self._numbers = count(1 + max(map(int, re.findall(r"[a-z](\d+)\b", text)), default=0))
        parsed = parse(Source("shape", text))
        assert not parsed.problems, f"{parsed.problems[0].message} in\n{text}"
        self.declarations = parsed.file.items
        aliases = (node for node in self.declarations if isinstance(node, ast.TypeAlias_))
        self._aliases = {node.name.text: node.type.span.text for node in aliases}
        for node in self.declarations:
            if isinstance(node, ast.Message):
                self.messages[node.name.text] = {f.name.text: f.type.span.text for f in node.fields}
        for node in self.declarations:
            if isinstance(node, ast.Role):
                size = node.count.value if node.count else 1
                self.roles.append(Owner(node.name.text, size, node.span.end - 1))
                for member in node.members:
                    self._outline(self.roles[-1], member)
            else:
                self._outline(self.top, node)

    def _outline(self, owner, node):
        match node:
            case ast.Variable(storage, name, of) if storage != "ghost":
                owner.variables[name.text] = self._aliases.get(of.span.text, of.span.text)
                if of.span.text in self._aliases:
                    owner.hidden.add(name.text)
            case ast.Clock(name):
                owner.observations += [f"p.{name.text} == {n}" for n in range(3)]
            case ast.Handler(pattern):
                fields = zip(pattern.arguments, self.messages.get(pattern.message, {}).values())  # noqa: B905
                names = {a.span.text: of for a, of in fields if a.span.text.isalpha()}
                self.sites.append(Site(owner, node, names))
            case ast.QuorumHandler() | ast.Hook() | ast.Process():
                self.sites.append(Site(owner, node, {}))
            case ast.Action() | ast.Timeout():
                self.sites.append(Site(owner, node, {}))
                owner.guarded += [node.name.text] * bool(node.when)
        for part in inside(node):
            if isinstance(part, ast.Pattern) and part.message in self.messages:
                owner.handles.append(part.message)
            elif isinstance(part, ast.Labelled):
                owner.labels.append(part.label)

    @property
    def text(self):
        text = self._text
        for start, end, new in sorted(self._edits, key=lambda edit: edit[:2])[::-1]:
            text = text[:start] + new + text[end:]
        return text

    def list_nodes(self, kind):
        """Return the nodes of some classes in the syntax tree of the shape."""
        return [n for node in self.declarations for n in inside(node) if isinstance(n, kind)]

    def list_actions(self, owner):
        """Return the names of an owner's actions and timeouts, including those that were added."""
        items = parse(Source("draft", self.text)).file.items
        roles = (node for node in items if isinstance(node, ast.Role))
        members = next((role.members for role in roles if role.name.text == owner.name), items)
        return [node.name.text for node in members if isinstance(node, ast.Action | ast.Timeout)]

    def insert(self, offset, text):
        self.splice(offset, offset, text)

    def splice(self, start, end, text):
        self._edits.append((start, end, text))

    def replace(self, node, text):
        self.splice(node.span.start, node.span.end, text)

    def add(self, owner, member):
        """Add a member to a role, or a declaration to the top level."""
        self.insert(owner.end, f"\n{member}\n")

    def declare(self, declaration):
        """Add a declaration to the top level, unless it is there."""
        if declaration not in self.text:
            self.add(self.top, declaration)

    def name(self, stem):
        """Return an unused name."""
        return f"{stem}{next(self._numbers)}"

    def choose(self, options):
        """Return one of the options. Raises `Unavailable` if there are none."""
        options = list(options)
        if not options:
            raise Unavailable
        return self.rng.choice(options)

    def chance(self, probability):
        return self.rng.random() < probability
