"""What a step of a process is called: its statement as written, never cut short."""

from __future__ import annotations

import re

from dsmc.ir import stmt as s
from dsmc.ir.system import Construct

#: A longer `atomic` block is not quoted. A trace titles its step by what it did.
_LONGEST_BLOCK = 60
LONG_BLOCK = "atomic block"


def title(statement: s.Statement | s.Arm | s.Collect) -> str:
    """A simple statement on one line, or the head of a compound one."""
    lines = [line.split("#", 1)[0].strip() for line in _cut_body(statement).split("\n")]
    if isinstance(statement, s.Atomic):
        text = _joined(lines)
        return text if len(text) <= _LONGEST_BLOCK else LONG_BLOCK
    head = next((n for n, line in enumerate(lines, 1) if line.endswith("{")), len(lines))
    has_body = isinstance(statement, s.Arm | s.Collect) or s.blocks_of(statement)
    text = " ".join(filter(None, lines[:head] if has_body else lines)).rstrip("{").strip()
    return text.partition(" {")[0] if isinstance(statement, s.Lock) else text


def classify(statement: s.Statement | s.Arm | s.Collect) -> Construct:
    """Return the construct of a step that is titled by this statement."""
    match statement:
        case s.Atomic():
            return Construct.ATOMIC
        case s.Send() | s.Broadcast() | s.Event():
            return Construct.EFFECT
        case s.For() | s.While() | s.Require():
            return Construct.CONTROL
        case s.If() | s.Await() if statement.span.text.startswith("require "):
            return Construct.CONTROL
        case s.Let() if is_match(statement):
            return Construct.MATCH
    return Construct.OTHER


def is_match(statement: s.Let) -> bool:
    """Return whether a `let` evaluates the subject of a `match`."""
    return re.match(r"match\b", statement.span.text) is not None


def unlabelled(statement: s.Labelled) -> str:
    """The title of what stands behind a label."""
    return title(statement).partition(":")[2].lstrip()


def _cut_body(statement: s.Statement | s.Arm | s.Collect) -> str:
    """The source of a statement; of a branch or loop, up to the brace that opens its body."""
    whole = statement.span
    if isinstance(statement, s.Let) and is_match(statement):
        return _cut_last_block(whole.text)
    if isinstance(statement, s.If | s.While | s.For):
        head = (statement.domain if isinstance(statement, s.For) else statement.condition).span
        if head.source == whole.source and whole.start < head.end < whole.end:
            brace = re.compile(r"[\s)]*\{").match(whole.text, head.end - whole.start)
            return whole.text[: brace.end()] if brace else whole.text
    return whole.text


def _cut_last_block(text: str) -> str:
    """The text before the brace that its last brace closes."""
    opened, end = [], len(text)
    for token in re.finditer(r'#.*|"[^"\n]*"|[{}]', text):
        if token[0] == "{":
            opened.append(token.start())
        elif token[0] == "}" and opened:
            end = opened.pop()
    return text[:end]


def _joined(lines: list[str]) -> str:
    text = ""
    for line in filter(None, lines):
        opens = not text or text.endswith("{")
        text += line if not text else f" {line}" if opens or line.startswith("}") else f"; {line}"
    return text
