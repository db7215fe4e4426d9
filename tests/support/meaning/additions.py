"""Declarations that a spec does not use, and that must not change its verdicts.

Each function returns None if the spec ranges over what it would add.
"""

from __future__ import annotations

import re

from dsmc.frontend.syntax import ast
from tests.support.meaning.rewrites import (
    PREFIX,
    append_inside,
    edit_text,
    find_nodes,
    parse_text,
    replace_node,
)

#: These faults invent messages, or the values of their fields.
_INVENTING = r"\b(byzantine|corrupt|misconfigure)\b"


def _mentions(text, pattern):
    """Search the code and the attached files, but not the comments."""
    return re.search(pattern, re.sub(r"#(?![>|]).*", "", text)) is not None


def add_plain_member(text, rng):
    return _add_enum_member(text, rng, f"{PREFIX}unused")


def add_member_with_field(text, rng):
    return _add_enum_member(text, rng, f"{PREFIX}unused(field: bool)")


def _add_enum_member(text, rng, member):
    if _mentions(text, rf"{_INVENTING}|\brefines\b"):
        return None
    file = parse_text(text)
    enums = [one for one in find_nodes(file, ast.Enum) if not _is_ranged_over(file, one.name.text)]
    for enum in rng.sample(enums, len(enums)):
        edits = [_cover_new_member(match) for match in _list_complete_matches(file, enum)]
        if None not in edits:
            end = enum.members[-1].span.end
            return edit_text(text, [(end, end, f", {member}"), *edits])
    return None


def _is_ranged_over(file, name):
    """Is the type, or one that contains it, a domain, a value or the key of a total map?"""
    names = _list_containing_types(file, name)
    places = [getattr(node, "domain", None) for node in find_nodes(file, ast.Node)]
    places += [one.arguments[0] for one in find_nodes(file, ast.GenericType) if one.name == "map"]
    places += [one.type for one in find_nodes(file, ast.History)]
    for place in filter(None, places):
        if names.intersection(re.findall(r"\w+", place.span.text)):
            return True
    types = find_nodes(file, (ast.GenericType, ast.Use))
    exempt = {id(argument) for one in types for argument in one.arguments}
    exempt |= {id(one.of) for one in find_nodes(file, ast.Member)}
    exempt |= {id(one.function) for one in find_nodes(file, ast.Call)}
    return any(
        one.ident.text in names and id(one) not in exempt for one in find_nodes(file, ast.Name)
    )


def _list_containing_types(file, name):
    declarations = find_nodes(file, (ast.Enum, ast.Record, ast.TypeAlias_, ast.Message))
    names = {name}
    for _ in declarations:
        for one in declarations:
            if names.intersection(re.findall(r"\w+", one.span.text)[1:]):
                names.add("message" if isinstance(one, ast.Message) else one.name.text)
    return names


def _list_complete_matches(file, enum):
    """Return the matches that name every member of the enum at some depth, and have no `else`."""
    members = {member.name.text for member in enum.members}
    found = []
    for match in find_nodes(file, (ast.MatchValue, ast.MatchStatement)):
        words = {word for arm in match.arms for word in re.findall(r"\w+", arm.pattern.span.text)}
        if members <= words and not isinstance(match.arms[-1].pattern, ast.ElsePattern):
            found.append(match)
    return found


def _cover_new_member(match):
    """Return the edit that gives a match an `else`, or None if there is no value for that arm."""
    last = match.arms[-1]
    if not all(isinstance(arm.pattern, ast.NamePattern) for arm in match.arms):
        return None
    if not last.pattern.bound:
        return replace_node(last.pattern, "else")
    if isinstance(match, ast.MatchStatement):
        return last.span.end, last.span.end, " else => { skip }"
    plain = [arm for arm in match.arms if not arm.pattern.bound]
    if not plain:
        return None
    return last.span.end, last.span.end, f", else => {plain[0].span.text.partition('=>')[2]}"


def add_message(text, rng):
    file = parse_text(text)
    is_type = any(one.name.text == "message" for one in find_nodes(file, ast.TypeName))
    if is_type or not find_nodes(file, ast.Message) or _mentions(text, _INVENTING):
        return None
    messages = {one.name.text for one in find_nodes(file, ast.Message)}
    if any(one.name in messages for one in find_nodes(file, ast.NamePattern)):
        return None
    return f"{text}\nmessage LawUnused{rng.choice(['', '(field: 0..2)'])}\n"


def add_variable(text, rng):
    roles = find_nodes(parse_text(text), ast.Role)
    variable = f"{PREFIX}unused: {rng.choice(['bool', 'set<0..1>', 'option<0..2>'])}"
    if not roles or rng.random() < 0.3:
        return f"{text}\nvar {variable}\n"
    member = f"{rng.choice(['var', 'stable', 'ghost'])} {variable}"
    return edit_text(text, [append_inside(rng.choice(roles), member)])
