"""Explains a part of a fault line that follows its condition, as in `crash A when busy at most 1`."""

from __future__ import annotations

from lark import Token

from dsmc.frontend.syntax.context import find_start
from dsmc.ir.faults import FAULTS


def advise_on_late_modifier(tokens: list[Token], at: int) -> str:
    """Return the help for a modifier at which the parser stops after `when`, or nothing."""
    before = tokens[find_start(tokens, at) : at]
    if "when" not in before:
        return ""
    rest = " ".join(tokens[at:])
    for name, form in FAULTS.items():
        if name.partition(" ")[0] != before[0]:
            continue
        for modifier in ("at most", *form.words):
            if rest.startswith(f"{modifier} "):
                return f"move `{modifier}` before `when`: the condition ends a fault line"
    return ""
