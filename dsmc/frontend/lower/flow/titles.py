"""What a step of a process is called: its statement as written, never cut short."""

from __future__ import annotations

from dsmc.ir import stmt as s

#: A longer `atomic` block is not quoted. A trace titles its step by what it did.
_LONGEST_BLOCK = 60


def title(statement: s.Statement | s.Arm | s.Collect) -> str:
    """A simple statement on one line, or the head of a compound one."""
    lines = [line.split("#", 1)[0].strip() for line in statement.span.text.split("\n")]
    if isinstance(statement, s.Atomic):
        text = _joined(lines)
        return text if len(text) <= _LONGEST_BLOCK else "atomic block"
    head = next((n for n, line in enumerate(lines, 1) if line.endswith("{")), len(lines))
    has_body = isinstance(statement, s.Arm | s.Collect) or s.blocks_of(statement)
    text = " ".join(filter(None, lines[:head] if has_body else lines)).rstrip("{").strip()
    return text.partition(" {")[0] if isinstance(statement, s.Lock) else text


def unlabelled(statement: s.Labelled) -> str:
    """The title of what stands behind a label."""
    return title(statement).partition(":")[2].lstrip()


def _joined(lines: list[str]) -> str:
    text = ""
    for line in filter(None, lines):
        opens = not text or text.endswith("{")
        text += line if not text else f" {line}" if opens or line.startswith("}") else f"; {line}"
    return text
