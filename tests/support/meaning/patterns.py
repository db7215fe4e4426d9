"""Rewrites that spell out what a pattern means, or that give a spec the names of the library.

They decide by the manual which names compare. Each returns None if it finds no place.
"""

from __future__ import annotations

import re
from functools import cache
from pathlib import Path

from dsmc.frontend import prelude
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.pattern_names import list_pattern_names
from tests.reference.patterns import list_alternatives
from tests.support.meaning.rewrites import (
    PREFIX,
    PROPERTIES,
    edit_text,
    find_nodes,
    list_locals,
    parse_text,
    replace_node,
)

_RECEIVERS = (ast.Handler, ast.QuorumHandler, ast.MessageArm, ast.Collect)
_NAMED = (
    ast.Variant,
    ast.Variable,
    ast.Const,
    ast.Function,
    ast.Procedure,
    ast.Message,
    ast.Enum,
    ast.Record,
    ast.TypeAlias_,
    ast.Role,
    ast.Param,
)


def _list_constant_values(file):
    """Return the names of the constants, and of the enum members and messages without fields."""
    declared = find_nodes(file, (ast.Variant, ast.Message, ast.Const))
    return {one.name.text for one in declared if not getattr(one, "fields", ())}


# ------------------------------------------------------------------ match


def rewrite_match(text, rng):
    """Replace a `match` by a chain of `if`. One whose arms test fields is preferred."""
    file = parse_text(text)
    values = _list_constant_values(file)
    matches = find_nodes(file, ast.MatchValue)
    if not find_nodes(file, ast.Scenario) and not re.search(r"\bnext\b", text):  # `if` adds steps
        labelled = {id(one.statement) for one in find_nodes(file, ast.Labelled)}
        matches += [one for one in find_nodes(file, ast.MatchStatement) if id(one) not in labelled]
    rng.shuffle(matches)
    matches = [one for one in matches if len(one.arms) > 1]
    if not matches:
        return None
    fields = _list_constructors(file)

    def read(match):
        """Return each arm with each of its alternatives."""
        plain = ((arm, one) for arm in match.arms for one in list_alternatives(arm.pattern))
        return [(arm, _Arm(pattern, values, fields)) for arm, pattern in plain]

    match = max(matches, key=lambda one: any(len(arm.tests) > 1 for _, arm in read(one)))
    write = _write_value if isinstance(match, ast.MatchValue) else _write_statement
    return edit_text(text, [replace_node(match, write(match, read(match)))])


_SUBJECT = f"{PREFIX}subject"


def _list_constructors(file):
    """Return the declarations of the records, enum members and messages by name."""
    return {one.name.text: one for one in find_nodes(file, (ast.Record, ast.Variant, ast.Message))}


class _Arm:
    """The pattern of an arm as comparisons, and the expression that each of its names stands for."""

    def __init__(self, pattern, values, constructors):
        self._values, self._constructors = values, constructors
        self.tests, self.bound = [], {}
        self._read(pattern, _SUBJECT)

    def _read(self, pattern, value):
        match pattern:
            case ast.ElsePattern() | ast.Ident("_"):
                pass
            case ast.Ident(name) if name not in self._values and name not in self.bound:
                self.bound[name] = value
            case ast.Ident(name):
                self.tests.append(f"{value} == {self.bound.get(name, name)}")
            case ast.SomethingPattern(content):
                self.tests.append(f"{value} != none")
                self._read(content, f"({value}?)")
            case ast.TuplePattern(items):
                for index, item in enumerate(items):
                    self._read(item, f"({value}.{index})")
            case ast.NamePattern(name, arguments) if arguments or name not in self._values:
                self._read_fields(name, arguments, value)
            case _:
                self.tests.append(f"{value} == {pattern.span.text}")

    def _read_fields(self, name, arguments, value):
        """Only a `match` reads the case and the fields of a variant, so one of a single level remains."""
        declared = self._constructors.get(name.rpartition(".")[2])
        fields = [one.name.text for one in declared.fields] if declared else range(len(arguments))
        is_record = isinstance(declared, ast.Record)
        if not is_record:
            self.tests.append(f"(match {value} {{ {name} => true, else => false }})")
        for field, argument in zip(fields, arguments, strict=False):
            if isinstance(argument, ast.NamedArgument):
                field, argument = argument.name.text, argument.value
            own = f"{PREFIX}field{len(value)}"
            head = f"{name}({', '.join(own if one == field else '_' for one in fields)})"
            read = f"(match {value} {{ {head} => some({own}), else => none }})?"
            self._read(argument, f"({value}.{field})" if is_record else f"({read})")

    @property
    def test(self):
        return " and ".join(self.tests) or "true"


def _write_value(match, arms):
    chain = None
    for written, arm in reversed(arms):
        lets = "".join(f"let {name} = {value}: " for name, value in arm.bound.items())
        value = f"({lets}{written.span.text.partition('=>')[2]})"
        chain = f"(if {arm.test} then {value} else {chain})" if chain else value
    return f"(let {_SUBJECT} = ({match.subject.span.text}): {chain})"


def _write_statement(match, arms):
    chain = None
    for written, arm in reversed(arms):
        lets = "".join(f"let {name} = {value}\n" for name, value in arm.bound.items())
        body = f"{{ {lets}{written.body.span.text[1:]}"
        chain = f"if {arm.test} {body} else {chain}" if chain else body
    return f"let {_SUBJECT} = ({match.subject.span.text})\n{chain}"


# ------------------------------------------------------------------ message patterns


def rewrite_pattern(text, rng):
    """Move a compared field into the guard. In a quorum, make it an expression that cannot bind."""
    file = parse_text(text)
    places = [place for item in file.items for place in _list_compared(file, item)]
    if not places:
        return None
    receiver, value = rng.choice(places)
    written = re.sub(r"(?<=[(,:])\s*==", "", f"({value.span.text})")
    if isinstance(receiver, ast.QuorumHandler | ast.Collect) or re.search(r"\bmutate\b", text):
        return edit_text(text, [replace_node(value, f"(if true then {written} else {written})")])
    end = (receiver.sender or receiver.pattern).span.end
    guard = text[end : receiver.body.span.start].strip().removeprefix("when") or "true"
    test = f" when ({guard}) and {PREFIX}field == {written} "
    return edit_text(
        text, [replace_node(value, f"{PREFIX}field"), (end, receiver.body.span.start, test)]
    )


def _list_compared(file, item):
    """Yield each handler or arm of a declaration with each of its arguments that compares."""
    messages = {one.name.text for one in find_nodes(file, ast.Message)}
    variables = [one for one in file.items if isinstance(one, ast.Variable)]
    values, constructors = _list_constant_values(file), _list_constructors(file)
    values |= {one.name.text for one in (*variables, *find_nodes(item, ast.Variable))}
    receivers = [one for one in find_nodes(item, _RECEIVERS) if one.pattern.message in messages]
    for receiver in receivers:
        start, visible = receiver.span.start, set(values)
        for outer in receivers:
            if outer.span.start < start < outer.span.end:
                visible.update(list_locals(outer.pattern))
        for value in _list_values(receiver.pattern.arguments, visible - {"_"}, constructors):
            yield receiver, value


def _list_values(arguments, visible, constructors):
    """Yield the arguments that compare. Of a constructor that binds or has `_`, those inside it."""
    for argument in arguments:
        value = argument.value if isinstance(argument, ast.NamedArgument) else argument
        match value:
            case _ if find_nodes(value, ast.Alternatives):
                pass
            case ast.Compared():
                if visible.issuperset(name.ident.text for name in find_nodes(value, ast.Name)):
                    yield value
            case ast.Call(callee) if callee.span.text.rpartition(".")[2] not in constructors:
                yield value
            case _ if visible.issuperset(name.text for name in list_pattern_names(value)):
                yield value
            case ast.Something(content):
                yield from _list_values((content,), visible, constructors)
            case ast.TupleValue(inner) | ast.Call(_, inner):
                yield from _list_values(inner, visible, constructors)


# ------------------------------------------------------------------ the library's names


@cache
def _read_library(path):
    return parse_text(Path(prelude.__file__).parent.joinpath(path).read_text(encoding="utf-8"))


def _list_names(file):
    """Return the declared and the local names, each with the class of its declaration."""
    declared = {(one.name.text, type(one)) for one in find_nodes(file, _NAMED)}
    return declared | {(name, ast.Param) for name in list_locals(file) if name != "_"}


def _list_library_names(file):
    imports = (one.path.text for one in find_nodes(file, ast.ImportFile))
    paths = ["clocks.dsm", *(path for path in imports if path.startswith("std/"))]
    return {name for path in paths for name in _list_names(_read_library(path))}


def rename_like_library(text, rng):
    """Give a declaration or a local the name of one in the library, often one of the same kind."""
    file = parse_text(text)
    words = set(re.findall(r"\w+", text))
    properties = {one.name.text for one in find_nodes(file, PROPERTIES)}
    own = [one for one in _list_names(file) if one[0] not in properties]
    if not own:
        return None
    old, kind = rng.choice(sorted(own, key=str))
    free = [one for one in _list_library_names(file) if one[0] not in words]
    free = [one for one in free if one[0][0].isupper() == old[0].isupper()]
    alike = [one for one in free if one[1] is kind and rng.random() < 0.7]
    if not free:
        return None
    new = rng.choice(sorted(name for name, _ in alike or free))
    return re.sub(rf'"[^"\n]*"|\b{old}\b', lambda m: new if m[0] == old else m[0], text)


def declare_library_members(text, _):
    """Add an unused enum with the members of the library's enums."""
    file = parse_text(text)
    members = {name for name, kind in _list_library_names(file) if kind is ast.Variant}
    members -= {name for name, _ in _list_names(file)}
    return f"{text}\nenum LawUnused {{ {', '.join(sorted(members))} }}\n" if members else None
