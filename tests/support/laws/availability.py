"""The law that availability does not depend on how sends, aborts and waits are written."""

from __future__ import annotations

from dsmc import Mistakes
from dsmc.analyses.cap import cap
from dsmc.frontend.syntax import ast
from tests.support.laws.law import Law, compare_verdicts, confirm, differ
from tests.support.laws.subject import ORDINARY, list_verdicts, strip_model
from tests.support.meaning.outcome import describe_rejection
from tests.support.meaning.rewrites import (
    append_inside,
    edit_text,
    find_nodes,
    list_locals,
    parse_text,
    replace_node,
)

#: The share of the comparisons that include the class, which takes many checks.
_WITH_CLASS = 0.15
_WAITS = ast.Receive | ast.AwaitStatement


def _list_statements(file, kinds):
    """Yield statements of roles with their role and member. One with a label keeps its first step."""
    for role in find_nodes(file, ast.Role):
        for member in role.members:
            for block in find_nodes(member, ast.Block):
                yield from ((role, member, one) for one in block.items if isinstance(one, kinds))


def _is_one_step(member):
    is_routine = isinstance(member, ast.Action | ast.Timeout | ast.Handler | ast.Hook)
    return is_routine and not find_nodes(member, _WAITS | ast.Lock | ast.Sleep)


def _reads_locals(node, member):
    names = {name.ident.text for name in find_nodes(node, ast.Name)}
    return not names.isdisjoint(list_locals(member))


def list_send_rewrites(file):
    """Pass a message, or its fields, through a `let` or a procedure. A thread takes no further step."""
    messages = {one.name.text: one for one in find_nodes(file, ast.Message)}
    for role, member, send in _list_statements(file, ast.Send | ast.Broadcast):
        if isinstance(send, ast.Broadcast) and not _is_one_step(member):
            continue  # a crash cannot interrupt it inside `atomic`
        word, message, to = send.span.text.split()[0], send.message, send.to.span.text
        wrap = "{}" if _is_one_step(member) else "atomic {{ {} }}"
        code = f"let moved = {message.span.text}; {word} moved to {to}"
        yield [replace_node(send, wrap.format(code))]
        declared = isinstance(message, ast.Call) and messages.get(message.function.span.text)
        if not declared or len(declared.fields) != len(message.arguments):
            continue
        if find_nodes(message, ast.NamedArgument):
            continue
        values = {f"moved{n}": one.span.text for n, one in enumerate(message.arguments)}
        sending = f"{word} {declared.name.text}({', '.join(values)}) to {to}"
        lets = "".join(f"let {name} = {value}; " for name, value in values.items())
        yield [replace_node(send, wrap.format(lets + sending))]
        if not _reads_locals(send.to, member):
            fields = zip(values, declared.fields, strict=True)
            parameters = ", ".join(f"{name}: {field.type.span.text}" for name, field in fields)
            yield [
                replace_node(send, wrap.format(f"moved({', '.join(values.values())})")),
                append_inside(role, f"proc moved({parameters}) {{ {sending} }}"),
            ]


def list_abort_rewrites(file):
    """Move an abort into a procedure, a `try` or a constant `if`."""
    for role, _, statement in _list_statements(file, ast.CallStatement):
        history, _, event = statement.span.text.partition(".")
        if event == "abort" and history.isidentifier():
            text = statement.span.text
            for parameter, argument, body in (
                ("", "", text),
                ("wanted: bool", "true", f"if wanted {{ {text} }}"),
            ):
                procedure = append_inside(role, f"proc moved({parameter}) {{ {body} }}")
                yield [replace_node(statement, f"moved({argument})"), procedure]
            yield [replace_node(statement, f"try {{ {text} }} catch {{ skip }}")]


def list_wait_rewrites(file):
    """Put the wait that begins a branch into a `try`, a procedure or another `either`, or after `emit`."""
    end = len(file.span.source.text)
    for role, member, either in _list_statements(file, ast.Either):
        for wait in (one for branch in either.branches for one in branch.items[:1]):
            if not isinstance(wait, _WAITS) or find_nodes(wait, ast.Labelled | ast.ThrowStatement):
                continue
            text = wait.span.text
            yield [replace_node(wait, f"either {{ {text} }} or {{ {text} }}")]
            if not find_nodes(wait, ast.Call):  # nothing in it can throw
                yield [replace_node(wait, f"try {{ {text} }} catch {{ skip }}")]
            yield [replace_node(wait, f"emit moved; {text}"), (end, end, "\nevent moved\n")]
            jumps = ast.BreakStatement | ast.ReturnStatement | ast.Reply
            if not (_reads_locals(wait, member) or find_nodes(wait, jumps)):
                yield [
                    replace_node(wait, "moved()"),
                    append_inside(role, f"proc moved() {{ {text} }}"),
                ]


def list_rewritten(text):
    """Return every text that one rewrite makes of a spec."""
    file = parse_text(text)
    rewrites = (list_send_rewrites, list_abort_rewrites, list_wait_rewrites)
    return [edit_text(text, edits) for rewrite in rewrites for edits in rewrite(file)]


def _classify(subject, text):
    found = cap(strip_model(subject.load(text)), ORDINARY).cap_class
    return found.value if found else "unknown"


def keep_availability(subject, rng):
    """A rewrite keeps the verdict of each `available`, and the class."""
    names = [name for name in subject.verdicts if name.startswith("available")]
    if not names:
        return
    subject = subject.unbounded
    expected = {name: subject.verdicts[name] for name in names}
    texts = list_rewritten(subject.text)
    for text in rng.sample(texts, min(3, len(texts))):
        change = " / ".join(line.strip() for line in text.splitlines() if line not in subject.text)
        try:
            found = list_verdicts(subject.check(text))
        except Mistakes as mistakes:
            yield differ("rejected", f"{describe_rejection(mistakes)} after writing: {change}")
            continue
        yield from compare_verdicts(expected, found, f"after writing: {change}")
        if rng.random() < _WITH_CLASS and (known := _classify(subject, subject.text)) != "unknown":
            yield confirm(_classify(subject, text), known, f"the class after writing: {change}")


LAWS = (
    Law(
        "availability",
        "Availability does not depend on how sends, aborts and waits are written.",
        keep_availability,
        rate=4.0,
    ),
)
