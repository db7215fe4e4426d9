"""Diagnostics that need a second look at the whole spec: `a # b`, unbound fields, calls of components."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence

from dsmc.base.diagnostics import Diagnostic
from dsmc.base.frozen import Node, replace
from dsmc.base.source import Source, Span
from dsmc.frontend.prelude.components import find_table
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.inequality import HELP, as_inequality
from dsmc.frontend.syntax.parser import Parsed, keywords, parse
from dsmc.frontend.syntax.trees import inside
from dsmc.frontend.typecheck.instance import Instance
from dsmc.frontend.typecheck.interfaces import describe_operations, is_public
from dsmc.frontend.typecheck.program import check_spec
from dsmc.frontend.typecheck.traffic import is_capitalised

#: What other languages call the sender of a message, and the message itself.
_SENDER = ("sender", "src", "source", "from", "caller", "origin", "requester")
_MESSAGE = ("msg", "m", "req", "request", "payload", "event", "it")


def warn_of_comments(files: tuple[Parsed, ...], instance: Instance) -> Iterator[Diagnostic]:
    """Warn of `#include` in a valid spec, and of each `#` that could be `!=` without an error."""
    message = "`#` begins a comment here"
    label = "the rest of this line is ignored"
    for parsed in files:
        for include in re.finditer(r'(?m)^ *(#include) *"', parsed.source.text):
            span = Span(parsed.source, *include.span(1))
            yield Diagnostic("D835", message, span, label, "write `import`")
        for sign in parsed.inequalities:
            if _may_join_conditions(sign, files) and not _check_with(sign, files, instance):
                help = "write `!=` for inequality, or reword the comment"
                yield Diagnostic("D835", message, sign, label, help)


def _may_join_conditions(sign: Span, files: tuple[Parsed, ...]) -> bool:
    """Could a `#` stand between two conditions? This rules out most comments without a type check.

    The spec is valid with the comment, so the operands of an intended `!=` must be Boolean.
    """
    text = sign.source.text
    _, _, line_before = text[: sign.start].rpartition("\n")
    follows_number_or_brace = re.search(r"(\b\d\w*|\}) *$", line_before)
    next_word = re.match(r"[ (]*([A-Za-z_]\w*)", text[sign.end :])
    if follows_number_or_brace or not next_word:
        return False

    word = next_word[1]
    outside_comments = rf"(?m)^[^#\n]*\b{word}\b"
    return word in keywords() or any(
        re.search(outside_comments, parsed.source.text) for parsed in files
    )


def improve_hints(
    errors: Sequence[Diagnostic], files: tuple[Parsed, ...], instance: Instance
) -> tuple[Diagnostic, ...]:
    """Return the errors of a spec, with a better suggestion where their cause is elsewhere."""
    signs = {_get_line(sign): sign for parsed in files for sign in parsed.inequalities}
    improved = []
    for error in suggest_bindings(errors, files):
        sign = signs.get(_get_line(error.span))
        if sign and _is_caused_by(sign, error, files, instance):
            error = replace(error, help=HELP)
        improved.append(_explain_call(error, files))
    return tuple(improved)


def _explain_call(error: Diagnostic, files: tuple[Parsed, ...]) -> Diagnostic:
    """Improve the error in a call of a component's internal member, or of a database in `init`."""
    at = error.span
    items = [item for parsed in files for item in parsed.file.items]
    around = _list_enclosing(at, items)
    is_in_init = any(isinstance(node, ast.Init) for node in around)
    calls = [node for node in around if isinstance(node, ast.Call)]
    for call in calls:
        name, _, _ = call.span.text.partition("(")
        instance, _, member = name.rpartition(".")
        component = _find_component(instance, items) if instance else None
        if component is None:
            continue

        if error.code in ("D301", "D311") and not is_public(component, member):
            message = (
                f"`{name}` is internal to `{component.name.text}`, and this call does not fit it"
            )
            help = describe_operations(component, instance)
            return replace(error, message=message, label="", help=help, notes=())
        if error.code == "D302" and (bound := _find_bound(component, member, call, at)):
            return replace(error, help=f"raise the constant `{bound}` in the `use` of `{instance}`")
        table = find_table(component.span.source.name)
        if error.code == "D201" and is_in_init and table and at.start == call.span.start:
            help = f"in `init`, use the {table} directly: `{instance}.{table}[k] := v`"
            return replace(error, help=help)
    return error


def _list_enclosing(place: Span, items: Sequence[ast.Declaration]) -> list[Node]:
    """Return the nodes that contain the beginning of a place, outer ones first."""
    in_file = (node for item in items if item.span.source is place.source for node in inside(item))
    return [node for node in in_file if node.span.start <= place.start < node.span.end]


def _find_bound(component: ast.Component, operation: str, call: ast.Call, at: Span) -> str:
    """Return the component's constant that limits the argument at a place, or nothing."""
    constants = {member.name.text for member in component.members if isinstance(member, ast.Const)}
    for node in inside(component):
        if not isinstance(node, ast.Procedure) or node.name.text != operation:
            continue
        for parameter, argument in zip(node.parameters, call.arguments, strict=False):
            if argument.span == at and isinstance(parameter.type, ast.RangeType):
                bound = parameter.type.high.span.text
                return bound if bound in constants else ""
    return ""


def _find_component(instance: str, items: Sequence[ast.Declaration]) -> ast.Component | None:
    uses = (node for item in items for node in inside(item) if isinstance(node, ast.Use))
    names = {use.component.text for use in uses if use.name.text == instance}
    components = (item for item in items if isinstance(item, ast.Component))
    return next((component for component in components if component.name.text in names), None)


def suggest_bindings(
    errors: Sequence[Diagnostic], files: tuple[Parsed, ...]
) -> Iterator[Diagnostic]:
    """Yield the errors, with a better suggestion for each unknown name that is or could be bound."""
    from dsmc.frontend.ended_scopes import explain_ended_scope

    for error in errors:
        if error.code != "D201":
            yield error
        elif explained := explain_ended_scope(error, files):
            yield explained
        else:
            help = _suggest_binding(error.span, files)
            yield replace(error, help=help, notes=()) if help else error


def _is_caused_by(
    sign: Span, error: Diagnostic, files: tuple[Parsed, ...], instance: Instance
) -> bool:
    """Does an error come from a `#` that was meant as `!=`?

    It does if a condition was expected directly before the sign, or if `!=` repairs the line.
    """
    between = sign.source.text[error.span.end : sign.start]
    if error.code in ("D301", "D307") and not between.strip() and "bool" in error.message:
        return True
    remaining = _check_with(sign, files, instance)
    return all(_get_line(other.span) != _get_line(sign) for other in remaining)


def _get_line(span: Span) -> tuple[str, int]:
    return span.source.name, span.source.position(span.end)[0]


def _check_with(
    sign: Span, files: tuple[Parsed, ...], instance: Instance
) -> tuple[Diagnostic, ...]:
    """Return the errors that the spec would have with `!=` in place of this sign."""
    edited = parse(Source(sign.source.name, as_inequality(sign.source.text, sign)))
    changed = tuple(
        replace(edited, imports=parsed.imports) if parsed.source is sign.source else parsed
        for parsed in files
    )
    return edited.problems or check_spec(changed, instance).problems


def _suggest_binding(name: Span, files: tuple[Parsed, ...]) -> str:
    """Return how to bind an unknown name, if it stands for a part of the message received."""
    items = [item for parsed in files for item in parsed.file.items]
    fields = {
        item.name.text: [field.name.text for field in item.fields]
        for item in items
        if isinstance(item, ast.Message)
    }
    receivers = [node for node in _list_enclosing(name, items) if isinstance(node, ast.Receiver)]
    if not receivers:
        return ""

    for receiver in receivers:
        message = receiver.pattern.message
        arguments = receiver.pattern.arguments
        may_omit_fields = all(isinstance(argument, ast.NamedArgument) for argument in arguments)
        if may_omit_fields and name.text in fields.get(message, ()):
            return f"bind the field in the pattern: `{message}({', '.join(fields[message])})`"

    innermost = receivers[-1]
    if name.text in _SENDER:
        return _suggest_sender(innermost, name.text)
    if name.text in _MESSAGE:
        message = innermost.pattern.message
        bound = f"({', '.join(fields[message])})" if fields.get(message) else ""
        return (
            f"a pattern names the fields and the sender, not the message: `{message}{bound} from p`"
        )
    return ""


def _suggest_sender(node: ast.Receiver, name: str) -> str:
    """Return how to refer to the sender, for code that uses an unbound name such as `src`."""
    if isinstance(node, ast.QuorumHandler | ast.Collect):
        return f"a quorum has many senders: `of {node.pattern.message} as senders` collects them"
    pattern = node.pattern.span.text
    nodes = ""
    match node.sender:
        case ast.Sender(ast.Ident(given), domain) if domain or not is_capitalised(given):
            return f"the pattern calls the sender `{given}`"
        case ast.Sender(role, domain) if among := role or domain:
            nodes = f" in {among.span.text}"
    return f"name the sender in the pattern: `{pattern} from {name}{nodes}`"
