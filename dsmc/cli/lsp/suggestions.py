"""Completion and hover, from the declarations in scope and the tables of the language."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator
from typing import NamedTuple

from dsmc.base.frozen import Frozen, Node
from dsmc.base.source import Span
from dsmc.checker.expectations import PropertyNode
from dsmc.cli.lsp.document import Document, Names
from dsmc.cli.lsp.symbols import Symbol, contains
from dsmc.frontend.guarantees import find_parts, list_properties, list_recordable, write_guarantee
from dsmc.frontend.prelude.library import is_prelude
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.parser import keywords
from dsmc.frontend.typecheck.histories.objects import OBJECTS, guarantees
from dsmc.frontend.typecheck.interfaces import is_public
from dsmc.frontend.typecheck.models import CAP_CLASSES, COUNTS, OUTCOMES
from dsmc.frontend.typecheck.program import check_spec
from dsmc.frontend.typecheck.scope import BUILT_IN
from dsmc.histories.declarations import DECLARATIONS, Declaration, expand_guarantee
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


# ---------------------------------------------------------------- members
# What can follow a dot, judged by the types that declarations write out.

_READABLE = ast.Variable | ast.Clock | ast.Function | ast.Use
_BUILT_IN = {
    "set": ("len",),
    "seq": ("len", "first", "last", "insert", "remove", "reverse"),
    "bag": ("len", "add", "remove", "distinct"),
    "partial_map": ("len", "keys", "get", "remove"),
    "map": (),
    "option": (),
}
_SELECTOR = r"\.\w+|\?|\[[^][]*\]"


class Members(NamedTuple):
    """The members of a type: those that the spec declares, and the names of the language's own."""

    declared: Iterable[Symbol] = ()
    built_in: Iterable[str] = ()


def select_public(names: Names, symbols: Iterable[Symbol]) -> list[Symbol]:
    """Return the symbols without the internals of components."""
    components = [
        symbol.node for symbol in names.declared if isinstance(symbol.node, ast.Component)
    ]

    def is_internal(symbol: Symbol) -> bool:
        for component in components:
            is_inside = component is not symbol.node and contains(component.span, symbol.place)
            if is_inside and not is_public(component, symbol.name):
                return True
        return False

    return [symbol for symbol in symbols if not is_internal(symbol)]


def find_members(document: Document, names: Names, word: Span) -> Members | None:
    """Return the members of what precedes the dot before a word, or None if its type is unknown."""
    line = document.read_line_before(word.start)
    path = re.search(rf"(?:(?<![\w.])|(?<=\.\.))(\w+)((?:{_SELECTOR})*)\.$", line)
    if path is None:
        return None
    types = _WrittenTypes(names, word)
    receiver = types.find_root(path[1])
    for selector in re.findall(_SELECTOR, path[2]):
        receiver = types.select(receiver, selector)
    match receiver:
        case ast.Role(name):
            own = names.list_inside(receiver)
            built_in = ["index", "up"]
            if any(isinstance(member, ast.Process) for member in receiver.members):
                built_in += ["at", "finished"]
            if path[0] == f"{name.text}.":  # the role itself, and not one of its nodes
                built_in.append("len")
            return Members(
                [symbol for symbol in own if isinstance(symbol.node, _READABLE)], built_in
            )
        case ast.History():
            return Members((), list_methods(document, word, receiver))
        case ast.Record():
            return Members(names.list_inside(receiver))
        case ast.Enum(name) if path[0] == f"{name.text}.":
            return Members(names.list_inside(receiver), ["len"])
        case ast.Enum() | ast.Symbols():
            return Members((), ["index"])
        case ast.GenericType(kind) if kind in _BUILT_IN:
            return Members((), _BUILT_IN[kind])
        case ast.RangeType() | ast.TupleType() | ast.TypeName(ast.Ident("bool")):
            return Members()
    return None


class _WrittenTypes:
    """Follows names to their types. A type is its syntax or its declaration, and None if unknown."""

    def __init__(self, names: Names, at: Span) -> None:
        self._names = names
        self._visible = {symbol.name: symbol.node for symbol in reversed(names.list_visible(at))}

    def find_root(self, name: str) -> Node | None:
        """Return the type of the first name of a path."""
        if name == "self":
            return next((n for n in self._names.enclosing if isinstance(n, ast.Role)), None)
        node = self._visible.get(name)
        domain = getattr(node, "domain", None)
        if not isinstance(domain, ast.Name):
            return self._resolve(node)
        collection = self._resolve(domain)
        if isinstance(collection, ast.GenericType):
            return self._resolve(collection.arguments[0])
        return collection

    def select(self, of: Node | None, selector: str) -> Node | None:
        """Return the type after `.name`, `.1`, `?` or `[key]`."""
        name = selector[1:]
        match of, selector[0]:
            case ast.Role() | ast.Symbols(), "." if name.isdecimal():
                return of
            case ast.History(), "[":  # the same history, for another client
                return of
            case ast.GenericType("map" | "partial_map", (_, value)), "[":
                return self._resolve(value)
            case ast.GenericType("seq"), "[" if ".." in selector:
                return of
            case ast.GenericType("seq" | "option", (item, *_)), sign:
                return self._resolve(item) if sign != "." or name in ("first", "last") else None
            case Node() as owner, ".":
                members = (
                    symbol.node for symbol in self._names.list_inside(owner) if symbol.name == name
                )
                return self._resolve(next(members, None))
        return None

    def _resolve(self, node: Node | None) -> Node | None:
        seen = set()  # an alias may refer to itself
        while id(node) not in seen:
            seen.add(id(node))
            match node:
                case ast.TypeName(name) | ast.Name(name):
                    node = self._visible.get(name.text, node)
                case ast.History():
                    break
                case _:
                    node = getattr(node, "type", node)
        return node


# ---------------------------------------------------------------- histories
# What the editor knows of histories and guarantees. Their names and members come from the type checker.

_STRING_OR_COMMENT = re.compile(r'"[^"\n]*"|#.*')
_INNERMOST_BRACKETS = re.compile(r"\([^(){}]*\)|\{[^(){}]*\}")


def find_program(document: Document, place: Span) -> Program | None:
    """Return a checked spec that includes the document, if any. Inside a model, that is the model's."""
    enclosing = document.list_enclosing(Span(document.source, place.start, place.start))
    models = {node.name.text for node in enclosing if isinstance(node, ast.Model)}
    own = [job for job in document.jobs if job.name in models]
    for job in own or (*document.jobs, *document.contexts):
        if program := check_spec(job.files, job.instance).program:
            return program
    return None


def find_program_without(document: Document, word: Span) -> Program | None:
    """Return the checked spec without the statement or declaration that is being typed at a word."""
    text = _blank_out(_STRING_OR_COMMENT, document.source.text)
    start = max(text.rfind(separator, 0, word.start) for separator in "{;\n") + 1

    # A separator within the arguments, as in `write({1})`, does not end the statement.
    following = text[word.end :]
    while _INNERMOST_BRACKETS.search(following):
        following = _blank_out(_INNERMOST_BRACKETS, following)
    rest_of_statement = re.split(r"[};\n]", following, maxsplit=1)[0]
    end = word.end + len(rest_of_statement)
    return find_program(document.edit(start, end, " " * (end - start)), word)


def _blank_out(pattern: re.Pattern[str], text: str) -> str:
    """Replace each match by spaces, so that all offsets stay the same."""
    return pattern.sub(lambda match: " " * len(match[0]), text)


def list_methods(document: Document, word: Span, history: ast.History) -> list[str]:
    """Return what can be recorded in a history. That is unknown while the rest of the spec has errors."""
    program = find_program_without(document, word)
    for checked in program.histories if program else ():
        if history.span.contains(checked.span):
            return [method.name for method in list_recordable(checked)]
    return []


def list_meanings(document: Document, line: ast.Guarantee | ast.NoAnomaly) -> list[Declaration]:
    """Return the guarantees that a line states. If the spec has errors, return all of that name."""
    program = find_program(document, line.span)
    if program is None:
        names = expand_guarantee(line.name)
        return [declaration for declaration in DECLARATIONS if declaration.title in names]
    promises = [promise for promise in program.promises if line.span.contains(promise.span)]
    parts = (part for promise in promises for part in find_parts(program, promise))
    return list({part.title: part for part in parts}.values())
