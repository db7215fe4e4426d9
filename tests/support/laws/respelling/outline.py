"""The facts about a spec's text on which the conditions of rewrites depend.

Names are not resolved. Only a parameter may shadow another name, so spelling identifies most of them, and
each answer errs on the side that rules a rewrite out.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from dataclasses import dataclass
from functools import cached_property
from typing import Any, TypeAlias

from dsmc.frontend.syntax import ast
from tests.support.meaning.rewrites import PREFIX, find_nodes, parse_text

#: A range of the text, and what replaces it.
Edit: TypeAlias = tuple[int, int, str]

_WAITS = ast.AwaitStatement | ast.Lock | ast.Receive | ast.Sleep
_TRIGGERED = ast.Action | ast.Timeout | ast.Handler | ast.QuorumHandler
_CODE = _TRIGGERED | ast.Hook | ast.Process | ast.Procedure
#: A comment that starts with `#>` or `#|` is a line of an attached file.
_STRING_OR_COMMENT = re.compile(r'("[^"\n]*")|#(?![>|]).*')


def strip_comments(text: str) -> str:
    """Return a text without its comments. No line moves."""
    return _STRING_OR_COMMENT.sub(r"\1", text)


def list_words(*nodes: ast.Node | None) -> set[str]:
    """Return the names, keywords and numbers in the text of some nodes."""
    return {word for node in nodes if node for word in re.findall(r"\w+", node.span.text)}


def list_operands(expression: ast.Node, operator: str) -> list[ast.Node]:
    """Return the operands of a chain such as `a and b and c`, or else the expression itself."""
    if isinstance(expression, ast.Binary) and expression.op == operator:
        sides = (expression.left, expression.right)
        return [one for side in sides for one in list_operands(side, operator)]
    return [expression]


def insert_before(node: ast.Node, text: str) -> Edit:
    return node.span.start, node.span.start, text


def insert_after(node: ast.Node, text: str) -> Edit:
    return node.span.end, node.span.end, text


def begin_block(block: ast.Block, statements: list[str]) -> Edit:
    """Return the edit that puts statements at the beginning of a block."""
    start = block.span.start + 1
    return start, start, "".join(f" {statement};" for statement in statements)


def set_guard(member: Any, conditions: list[str]) -> Edit:
    """Return the edit that replaces the guard of an action or a handler by a conjunction."""
    start = end = member.body.span.start
    if member.when:
        start = member.span.source.text.rindex("when", member.span.start, member.when.span.start)
        start = len(member.span.source.text[:start].rstrip())
    guard = " and ".join(f"({condition})" for condition in conditions)
    return start, end, f" when {guard} " if guard else " "


@dataclass(frozen=True)
class Code:
    """A declaration that has statements, with its role unless it is at the top level."""

    role: ast.Role | None
    member: Any

    @property
    def blocks(self) -> list[ast.Block]:
        """Its blocks at any depth, except those of `on commit`, which allows only some statements."""
        deferred = find_nodes(self.member, ast.OnCommit)
        excluded = {id(block) for one in deferred for block in find_nodes(one, ast.Block)}
        return [block for block in find_nodes(self.member, ast.Block) if id(block) not in excluded]


class Outline:
    """A spec without comments. Rewrites edit its `text`, and leave the `imported` code alone."""

    def __init__(self, text: str, imported: str, *, has_range_error: bool) -> None:
        self.text, self.has_range_error = text, has_range_error
        self.imported = "\n".join([imported, *re.findall(r"(?m)^#[>|](.*)", text)])
        self.file: ast.File = parse_text(text)
        self._nodes: dict[Any, list[Any]] = {}

    # -------------------------------------------------------------- the whole spec

    def find(self, kinds: Any) -> list[Any]:
        """Return the nodes of some classes, at any depth."""
        if kinds not in self._nodes:
            self._nodes[kinds] = find_nodes(self.file, kinds)
        return self._nodes[kinds]

    def list_names(self, kinds: Any) -> list[str]:
        """Return the name of each declaration of some classes."""
        return [node.name.text for node in self.find(kinds)]

    def mentions(self, *words: str) -> bool:
        """Does the spec, or a file that it imports from outside the library, have one of the words?"""
        return not self._words.isdisjoint(words)

    @cached_property
    def _words(self) -> set[str]:
        return set(re.findall(r"\w+", f"{self.text}\n{self.imported}"))

    @cached_property
    def imported_words(self) -> set[str]:
        return set(re.findall(r"\w+", self.imported))

    @property
    def has_crashes(self) -> bool:
        """May a fault interrupt a step?"""
        return self.mentions("crash", "restart", "outage")

    @property
    def has_transactions(self) -> bool:
        """Has it a component with transactions, whose commit may be when a ghost or a history changes?"""
        return self.mentions("Database", "transaction")

    @property
    def counts_steps(self) -> bool:
        """Could a property notice a step that changes no variable, or where a thread is?"""
        asks_for_label = re.search(r"\.at\(", self.text + self.imported) is not None
        return asks_for_label or self.mentions("next", "transition", "scenario", "finished")

    @property
    def has_timed_steps(self) -> bool:
        """May time wait for a thread, or for the receipt of a message?"""
        return self.mentions("sleep", "after", "punctual", "delay", "TIMEOUT", "DELAY")

    # -------------------------------------------------------------- code

    @cached_property
    def roles(self) -> list[ast.Role]:
        return [item for item in self.file.items if isinstance(item, ast.Role)]

    @cached_property
    def code(self) -> list[Code]:
        """The code of the roles, and the top-level actions."""
        found = [Code(None, item) for item in self.file.items if isinstance(item, ast.Action)]
        members = ((role, member) for role in self.roles for member in role.members)
        return found + [Code(role, member) for role, member in members if isinstance(member, _CODE)]

    @cached_property
    def steps(self) -> list[Code]:
        """The actions, timeouts and handlers that are one step each."""
        return [code for code in self.code if self._is_one_step(code.member)]

    def _is_one_step(self, member: Any) -> bool:
        if not isinstance(member, _TRIGGERED) or getattr(member, "threads", None):
            return False
        parts = self.add_callees(member)
        waits = any(find_nodes(part, _WAITS) for part in parts)
        return not waits and self._foreign_names.isdisjoint(list_words(*parts))

    def list_step_blocks(self) -> Iterator[ast.Block]:
        """Yield the blocks in which a further statement takes no step of its own."""
        steps = {id(code.member) for code in self.steps}
        for code in self.code:
            scopes = (
                [code.member] if id(code.member) in steps else find_nodes(code.member, ast.Atomic)
            )
            inner = {id(block) for scope in scopes for block in find_nodes(scope, ast.Block)}
            yield from (block for block in code.blocks if id(block) in inner)

    def add_callees(self, *nodes: ast.Node) -> list[ast.Node]:
        """Return the nodes, and the functions and procedures that they may call, also indirectly."""
        found, remaining = list(nodes), list(self.find(ast.Function | ast.Procedure))
        for node in found:
            words = list_words(node)
            found += [one for one in remaining if one.name.text in words]
            remaining = [one for one in remaining if one.name.text not in words]
        return found

    def uses(self, node: ast.Node, names: set[str]) -> bool:
        """Does the node, or code that it may call, have one of the words?"""
        return not names.isdisjoint(list_words(*self.add_callees(node)))

    def calls_procedure(self, node: ast.Node) -> bool:
        return not list_words(node).isdisjoint(
            {*self.list_names(ast.Procedure), *self._foreign_names}
        )

    @cached_property
    def _foreign_names(self) -> set[str]:
        """The instances of components and the imported procedures, whose code is not examined."""
        imported = re.findall(r"\b(?:proc|use) (\w+)", self.imported)
        return {*self.list_names(ast.Use), *imported}

    @cached_property
    def variables(self) -> set[str]:
        """The names of the variables, timers and clocks."""
        declared = r"\b(?:var|stable|volatile|buffered|ghost|timer|clock) (\w+)"
        return {*self.list_names(ast.Variable | ast.Clock), *re.findall(declared, self.imported)}

    @cached_property
    def ghosts(self) -> set[str]:
        own = (one.name.text for one in self.find(ast.Variable) if one.storage == "ghost")
        return {*own, *re.findall(r"\bghost (?:timer )?(\w+)", self.imported)}

    def reads_state(self, node: ast.Node) -> bool:
        """May the value of an expression change while its locals stay the same?"""
        imported = set(re.findall(r"\bfun (\w+)", self.imported))
        changing = self.variables | self._foreign_names | imported | {"suspects", "signed", "up"}
        return self.mentions("misconfigure") or self.uses(node, changing)

    def find_message(self, name: str) -> ast.Message | None:
        return next((one for one in self.find(ast.Message) if one.name.text == name), None)

    # -------------------------------------------------------------- new declarations

    @cached_property
    def new_name(self) -> str:
        """A lower-case name with which no word of the spec begins."""
        numbers = re.findall(rf"(?i)\b{PREFIX}(\d+)", self.text)
        return f"{PREFIX}{max(map(int, numbers), default=0) + 1}"

    def declare(self, declaration: str, role: ast.Role | None = None) -> Edit:
        """Return the edit that adds a declaration at the end of a role, or else of the file."""
        end = role.span.end - 1 if role else len(self.text)
        return end, end, f"\n{declaration}\n"
