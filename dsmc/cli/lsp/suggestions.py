"""Completion and hover, from the declarations in scope and the tables of the language."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator

from dsmc.base.frozen import Frozen
from dsmc.base.source import Span
from dsmc.checker.expectations import PropertyNode
from dsmc.cli.lsp.document import Document, Names
from dsmc.cli.lsp.histories import find_program, find_program_without, list_meanings
from dsmc.cli.lsp.members import find_members, select_public
from dsmc.cli.lsp.symbols import Symbol
from dsmc.frontend.guarantees import find_parts, list_properties, write_guarantee
from dsmc.frontend.prelude.library import is_prelude
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.parser import keywords
from dsmc.frontend.typecheck.histories.objects import OBJECTS, guarantees
from dsmc.frontend.typecheck.models import CAP_CLASSES, COUNTS, OUTCOMES
from dsmc.frontend.typecheck.scope import BUILT_IN
from dsmc.histories.declarations import Declaration
from dsmc.ir.faults import FAULTS
from dsmc.ir.ops import OPS, Form
from dsmc.ir.protocol import Detector, Program

#: Names that both `SymbolKind` and `CompletionItemKind` of the protocol have.
_KINDS = {
    ast.SpecName
    | ast.Model
    | ast.ImportFile
    | ast.Use
    | ast.Faults
    | ast.Network
    | ast.Detector: "Module",
    ast.Const: "Constant",
    ast.Enum | ast.Symbols: "Enum",
    ast.Variant: "EnumMember",
    ast.Record | ast.TypeAlias_: "Struct",
    ast.Message | ast.EventDeclaration: "Event",
    ast.Role | ast.Object | ast.Component: "Class",
    ast.Function | ast.Procedure | ast.Operation | ast.Callback: "Function",
    PropertyNode | ast.Guarantee | ast.NoAnomaly | ast.NoDeadlock: "Property",
}


class Suggestion(Frozen):
    """A word with its description. `doc` is plain text."""

    name: str
    kind: str = "Keyword"
    signature: str = ""
    doc: str = ""


def describe(symbol: Symbol) -> Suggestion:
    """Return the kind, signature and documentation of a symbol."""
    default = "Method" if hasattr(symbol.node, "body") else "Variable"
    kind = next((k for nodes, k in _KINDS.items() if isinstance(symbol.node, nodes)), default)
    doc = symbol.doc or (symbol.owner and f"Member of `{symbol.owner}`.")
    return Suggestion(symbol.name, kind, symbol.signature, doc)


def explain_word(document: Document, word: Span) -> list[Suggestion]:
    """Return the descriptions of a declared name, a guarantee, an operator or a fault."""
    names = Names(document, word)
    if any(isinstance(node, ast.Faults) for node in names.enclosing):
        rest = document.source.text[word.start :]
        if faults := [f for f in _list_faults() if re.match(rf"{f.name}\b", rest)]:
            return [max(faults, key=lambda fault: len(fault.name))]
    if meanings := _explain_guarantee(document, names, word):
        return meanings
    operators = [operator for operator in _list_operators(names) if operator.name == word.text]
    return [describe(symbol) for symbol in names.resolve()] or operators


def complete(document: Document, offset: int) -> list[Suggestion]:
    """Return the words that fit at an offset, most specific first. The editor filters them."""
    word = document.find_word(offset)
    if word is None:
        return []
    document = document.edit(word.start, word.end, "x")  # `p.x` parses where `p.` does not
    by_name: dict[str, Suggestion] = {}
    for suggestion in _suggest(document, Span(document.source, word.start, word.start + 1)):
        by_name.setdefault(suggestion.name, suggestion)
    return list(by_name.values())


def _suggest(document: Document, word: Span) -> Iterable[Suggestion]:
    names = Names(document, word)
    if names.is_abstract:
        return _suggest_abstract(names, document.read_line_before(word.start))
    if members := names.list_qualified():
        return map(describe, select_public(names, members))
    if names.is_qualified:
        return _suggest_members(document, names, word)
    visible = [describe(symbol) for symbol in names.list_visible(word) if symbol.place != word]
    around = {type(node) for node in names.enclosing}

    def select(kind: str) -> list[Suggestion]:
        return [suggestion for suggestion in visible if suggestion.kind == kind]

    statement_so_far = re.split("[{;]", document.read_line_before(word.start))[-1]
    match statement_so_far.split():
        case [] if ast.Faults in around:
            return _list_faults()
        case ["expect"] if ast.Model in around:
            words = ("all hold", "covered", *COUNTS, *(f"cap {name}" for name in CAP_CLASSES))
            stated = _list_guarantee_properties(find_program_without(document, word))
            return [*select("Property"), *stated, *map(Suggestion, words)]
        case ["expect", subject] if ast.Model in around and subject not in COUNTS:
            return map(Suggestion, ["hold"] if subject == "all" else OUTCOMES)
        case ["const"] if ast.Model in around:
            return select("Constant")
        case ["use", _]:
            return (
                describe(s) for s in names.list_visible(word) if isinstance(s.node, ast.Component)
            )
        case ["detector"]:
            return (Suggestion(kind.value) for kind in Detector)
        case ["guarantee"]:
            return map(Suggestion, _list_guarantees(document, word))
        case ["history", _]:
            visible = [*(Suggestion(name, "Class") for name in OBJECTS), *visible]
        case ["on"] if ast.Block in around:
            return [Suggestion("commit")]
        case ["timeout"] if ast.Block in around:
            return map(Suggestion, ("after", "when"))
        case ["punctual"] | ["not", "punctual"] if ast.Block not in around:
            return map(Suggestion, ("process", "on", "timeout", "action", "fair", "strong"))
        case ["on" | "send" | "broadcast" | "reply"] | [*_, "punctual", "on"]:
            visible = [*select("Event"), *visible]
    words = (
        "bool",
        "enabled",
        "partial_map",
        "punctual",
        "servers",
        "signed",
        "sleep",
        "suspects",
        *BUILT_IN,
    )
    return [*visible, *_list_operators(names), *map(Suggestion, (*words, *sorted(keywords())))]


def _suggest_members(document: Document, names: Names, word: Span) -> list[Suggestion]:
    """Return what can follow a value and a dot: the members of its type, or else of any in the spec."""
    operators = _list_operators(names)
    members = find_members(document, names, word)
    if members is None:
        own = (member for member in names.list_members() if not is_prelude(member.place.source))
        return [*map(describe, own), *operators]
    known = {operator.name: operator for operator in reversed(operators)}
    built_in = (known.get(name, Suggestion(name, "Function")) for name in members.built_in)
    return [*map(describe, members.declared), *built_in]


def _suggest_abstract(names: Names, line: str) -> list[Suggestion]:
    """Return what can stand on the left side of a line of `refines`."""
    words = re.split("[{;]", line)[-1].split()
    keyword = words[0] if words else ""
    kinds: dict[str, tuple[type, ...]] = {
        "const": (ast.Const,),
        "type": (ast.Symbols, ast.Role, ast.TypeAlias_),
        "hide": (ast.Variable, ast.Clock, ast.Role),
    }
    wanted = kinds.get(keyword, kinds["hide"])
    in_scope = (symbol for symbol in names.abstract if bool(symbol.owner) == names.is_qualified)
    suggestions = [describe(symbol) for symbol in in_scope if isinstance(symbol.node, wanted)]
    if not keyword:
        suggestions += map(Suggestion, kinds)
    return suggestions


def _list_guarantees(document: Document, word: Span) -> list[str]:
    """Return the guarantees that apply to the spec's histories, if the other lines have no error."""
    program = find_program_without(document, word)
    histories = program.histories if program else ()
    return [name for history in histories for name in guarantees(history)]


def _list_guarantee_properties(program: Program | None) -> Iterator[Suggestion]:
    """Yield the properties that the guarantees of a spec become, by the names that `expect` takes."""
    if program is None:
        return
    for promise in program.promises:
        doc = " ".join(map(_define, find_parts(program, promise)))
        for name in list_properties(program, promise):
            yield Suggestion(name, "Property", write_guarantee(promise), doc)


def _explain_guarantee(document: Document, names: Names, word: Span) -> list[Suggestion]:
    """Return the meaning of a guarantee's name, where it is stated or expected."""
    for node in names.enclosing:
        if isinstance(node, ast.Guarantee | ast.NoAnomaly) and node.name == word.text:
            meanings = list_meanings(document, node)
            return [
                Suggestion(part.name, "Property", part.title, _define(part)) for part in meanings
            ]
        if isinstance(node, ast.Model):
            properties = _list_guarantee_properties(find_program(document, word))
            return [prop for prop in properties if prop.name == word.text]
    return []


def _define(guarantee: Declaration) -> str:
    return " ".join(f"{part}." for part in (guarantee.safety, guarantee.progress) if part)


def _list_faults() -> list[Suggestion]:
    return [Suggestion(name, "Keyword", name, f.doc) for name, f in FAULTS.items()]


def _list_operators(names: Names) -> list[Suggestion]:
    qualified = names.is_qualified
    return [
        Suggestion(word, "Function", "\n".join(row.examples), row.doc)
        for row in OPS.values()
        for form, word in row.spellings
        if word.isidentifier() and (form in (Form.MEMBER, Form.METHOD)) == qualified
    ]
