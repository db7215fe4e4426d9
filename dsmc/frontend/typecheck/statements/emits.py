"""`event` declarations and `emit` statements: what the nodes of a spec log."""

from __future__ import annotations

import re
from itertools import count, takewhile
from string import Formatter

from dsmc.base.frozen import replace
from dsmc.frontend.prelude.components import find_sense
from dsmc.frontend.syntax import ast
from dsmc.frontend.typecheck import expressions
from dsmc.frontend.typecheck.expressions import calls, types
from dsmc.frontend.typecheck.scope import Env, Scope
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.descriptions import ARROW, BECOMES, Description, Template
from dsmc.ir.system import EventDecl
from dsmc.ir.types import Type

#: In the text of an `emit`, the words before a result and before a new value.
_RESULT = (ARROW,)
_BECOMES = (BECOMES,)


def declare_event(scope: Scope, node: ast.EventDeclaration) -> None:
    """Add an event to the scope. Events have their own namespace, because only `emit` names them."""
    name = node.name.text
    if name in scope.events:
        return  # the resolver has reported it
    fields: dict[str, Type] = {}
    for field in node.fields:
        if field.name.text in fields:
            scope.problems.add("D202", field.name.span, f"`{field.name.text}` is declared twice")
        fields[field.name.text] = types.resolve(scope, field.type)
    scope.noted(_fields_key(name), node.fields, fields)
    scope.events[name] = EventDecl(name, tuple(fields.items())).at(node.name.span)


def check_emit(scope: Scope, written: ast.Emit, env: Env) -> s.Block:
    """Check an `emit`, and return its mark. Like an assertion, it may read ghost variables."""
    name = written.event.text
    event = scope.events.get(name)
    if event is None:
        help = "" if scope.events else f"declare it outside the roles: `event {name}`"
        scope.unknown(name, written.event.span, "event", scope.events, few=True, help=help)
        return ()
    if env.role is None or env.me is None:
        scope.problems.add(
            "D540", written.span, "events can be emitted only from inside a role",
            help="move this code into a role; a role may have a single node",
        )  # fmt: skip
        return ()
    if env.role not in event.roles:
        scope.events[name] = replace(event, roles=(*event.roles, env.role))

    fields = scope.fields[_fields_key(name)]
    with_ghosts = replace(env, ghost=True)
    values = calls.check_fields(scope, name, fields, written.arguments, with_ghosts, written.span)
    return () if values is None else (s.Mark(s.EMIT, (env.me, *values), name),)


def check_description(scope: Scope, written: ast.Describe, env: Env) -> s.Block:
    """Check an `emit` with a text, by which a component describes its step, and return its mark."""
    if not written.instance:
        message = "only a component can emit a text"
        help = "declare an `event`, and emit that"
        scope.problems.add("D540", written.span, message, help=help)
    word = written.word
    if word and word.text not in s.FAILURE_TYPES:
        scope.unknown(word.text, word.span, "kind of text", s.FAILURE_TYPES, few=True)

    # The first value names the instance. The name of its type shows whether the step is a failure.
    type_name = s.FAILURE_TYPES.get(word.text if word else "", written.instance)
    instance = x.Lit(0, t.Enum(type_name, (written.instance,)))
    values = (expressions.infer(scope, name, replace(env, ghost=True)) for name in written.values)
    description = replace(_read_description(written), role=env.role.name if env.role else "")
    return (s.Mark(s.DESCRIBE, (instance, *values), written.text, description),)


def _read_description(written: ast.Describe) -> Description:
    """Return the structure of a text, with shorter forms for narrow pictures.

    `read {} for update → {}` also has the forms `read {} → {}` and `read {} for update`.
    """
    words = _split_words(written.text)
    forms = [words]
    if _RESULT in words[3:] and _BECOMES not in words:
        without_middle = words[:2] + words[words.index(_RESULT) :]
        forms.append(without_middle)
    elif _RESULT in words and _BECOMES in words:
        forms += _shorten_conditional_write(words)
    without_outcome = list(takewhile(lambda word: word not in (_RESULT, _BECOMES), words))
    forms.append(without_outcome)

    first_word = re.search(r"\w+", written.text)
    verb = first_word[0] if first_word else ""
    return Description(
        verb=verb,
        forms=tuple(map(_join_words, forms)),
        has_result=_RESULT in words,
        sense=find_sense(written.library, verb),
        group=written.group,
    )


def _shorten_conditional_write(words: list[Template]) -> list[list[Template]]:
    """Return forms that keep the result: `put {} := {} if absent → {}` gives `put {} if … → {}`."""
    becomes, result = words.index(_BECOMES), words.index(_RESULT)
    condition = words[becomes + 2 : result]
    ending = [*condition[:1], ("…",), *words[result:]]
    return [words[:becomes] + ending, words[:1] + ending]


def _split_words(text: str) -> list[Template]:
    """Split a text at its spaces, and number its `{}`: `put k{}` gives `[("put",), ("k", 0)]`."""
    words: list[list[str | int]] = [[]]
    numbers = count()
    for literal, field, _, _ in Formatter().parse(text):
        for index, piece in enumerate(literal.split(" ")):
            if index > 0:  # a space precedes the piece
                words.append([])
            if piece:
                words[-1].append(piece)
        if field is not None:
            words[-1].append(next(numbers))
    return [tuple(word) for word in words if word]


def _join_words(words: list[Template]) -> Template:
    parts: list[str | int] = []
    for word in words:
        parts += [" ", *word] if parts else word
    return tuple(parts)


def _fields_key(event: str) -> str:
    return f"event {event}"
