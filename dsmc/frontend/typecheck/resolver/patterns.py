"""Decides for each name in a pattern whether it binds or compares. No other module does."""

from __future__ import annotations

from typing import TYPE_CHECKING

from dsmc.base.frozen import Node
from dsmc.frontend.prelude.library import is_prelude
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.pattern_names import list_pattern_names
from dsmc.frontend.syntax.trees import children
from dsmc.frontend.typecheck.resolver.namespaces import (
    ANY,
    CALLED,
    CASES,
    DATA,
    Declaration,
    Namespace,
    Reference,
)
from dsmc.frontend.typecheck.resolver.resolution import Occurrence
from dsmc.frontend.typecheck.resolver.uses import BUILT_IN
from dsmc.frontend.typecheck.traffic import is_capitalised

if TYPE_CHECKING:
    from dsmc.frontend.typecheck.resolver.code import CodeResolver

_CONSTRUCTORS = CASES | ast.Record


class PatternResolver:
    """Resolves the pattern of one `construct`, which is an arm of a `match` or takes a message."""

    def __init__(self, code: CodeResolver, outer: Namespace, construct: Node) -> None:
        self._code = code
        self._resolution = code.resolution
        self._construct = construct
        self._names = code.resolution.open(outer, construct.span)
        #: The names that any alternative has bound so far, and all words that stand for them.
        self._declared: dict[str, Declaration] = {}
        self._words: list[ast.Ident] = []

    def resolve_arm(self, pattern: Node) -> Namespace:
        """Resolve the pattern of an arm, and return the namespace of its code."""
        self._visit(pattern)
        self._code.begin_reading(self._words)
        return self._names

    def resolve_message(self, pattern: ast.Pattern, sender: ast.Sender | None) -> Namespace:
        """Resolve a message or a callback with its sender, and return the namespace of the code."""
        taken = self._code.use_text(
            pattern, pattern.message, self._names, ast.Message | ast.Callback
        )
        if taken.names(ast.Callback):  # its handler takes every call, so each name binds
            self._code.bind(list_pattern_names(pattern), self._names, pattern)
            return self._names

        if sender:
            self._visit_sender(sender)
        for argument in pattern.arguments:
            self._visit(argument)
        self._code.begin_reading(self._words)
        return self._names

    def _visit_sender(self, sender: ast.Sender) -> None:
        """The sender comes first, so that a field can be compared with it."""
        domain = sender.domain
        self._code.visit(domain.value if isinstance(domain, ast.Compared) else domain, self._names)
        if sender.name and domain:
            self._code.bind([sender.name], self._names, sender)
        elif sender.name:
            self._visit_name(sender.name, may_be_case=False)
        self._declared = {}

    def _visit(self, part: Node) -> None:
        match part:
            case ast.Ident():
                self._visit_name(part)
            case ast.Name(name):
                self._visit_name(name)
            case ast.Compared(value):
                self._visit_compared(value)
            case ast.OrPattern(items) | ast.Alternatives(items):
                self._visit_alternatives(items)
            case ast.NamedArgument(field, value):
                self._code.note_selector(field, ast.Param)
                self._visit(value)
            case ast.NamePattern(name, fields):
                if not self._code.use_text(part, name, self._names, _CONSTRUCTORS).declarations:
                    self._resolution.references.pop(id(part), None)  # the type has its own cases
                for subpattern in fields:
                    self._visit(subpattern)
            case ast.Call(callee, arguments):
                self._visit_call(callee, arguments)
            case ast.Something() | ast.SomethingPattern() | ast.TupleValue() | ast.TuplePattern():
                for inner in children(part):
                    self._visit(inner)
            case _:
                self._code.visit(part, self._names)

    def _visit_call(self, callee: ast.Expr, arguments: tuple[Node, ...]) -> None:
        """The arguments of a constructor are patterns, and those of a function are values."""
        called = self._code.use_expression(callee, self._names, CALLED)
        if isinstance(callee, ast.Member):
            called = self._resolution.references.get(id(callee.name), called)  # `Enum.member`
        # For a misspelt constructor, the type checker reports only its name.
        is_unknown = isinstance(callee, ast.Name) and callee.ident.text not in BUILT_IN
        is_constructor = called.names(_CONSTRUCTORS) if called.declarations else is_unknown
        for argument in arguments:
            if is_constructor:
                self._visit(argument)
            else:
                self._code.visit(argument, self._names)

    def _visit_alternatives(self, items: tuple[Node, ...]) -> None:
        """Each alternative binds the same names, and does not see those of the others."""
        before = self._names.table
        after = dict(before)
        for item in items:
            self._names.table = {name: list(row) for name, row in before.items()}
            self._visit(item)
            after |= self._names.table
        self._names.table = after

    def _visit_compared(self, value: Node) -> None:
        self._code.visit(value, self._names)
        if isinstance(value, ast.Name):
            self._note_repetition(value.ident)

    def _note_repetition(self, name: ast.Ident) -> None:
        """The type checker meets fields in their own order, so any occurrence of a name may be its first."""
        if self._declared.get(name.text) in self._resolution.references[id(name)].declarations:
            self._words.append(name)

    def _visit_name(self, name: ast.Ident, *, may_be_case: bool = True) -> None:
        if name.text == "_":
            return
        visible = Reference(self._names.find(name.text, ANY))
        is_in_arm = isinstance(self._construct, ast.Arm | ast.StatementArm)
        if is_capitalised(name.text) and (visible.declarations or not is_in_arm):
            self._code.use(name, self._names)
            self._note_repetition(name)
        elif visible.names(CASES) and may_be_case:
            self._code.use(name, self._names)
            self._resolution.cases.add(id(name))
        elif visible.names(DATA) and is_prelude(name.span.source):
            # Checkpoints store the library, and in that of earlier releases a visible name compares.
            self._code.use(name, self._names)
            self._note_repetition(name)
        else:
            self._bind(name)

    def _bind(self, name: ast.Ident) -> None:
        self._words.append(name)
        twin = self._declared.get(name.text)
        if twin and name.text not in self._names.table:  # another alternative has declared it
            self._names.table[name.text] = [twin]
            self._resolution.references[id(name)] = Reference((twin,))
            self._resolution.occurrences.append(Occurrence(name.span, (twin,)))
        else:
            declaration = self._resolution.declare(name, name, self._names, self._construct)
            declaration.may_compare = True
            self._declared[name.text] = declaration
