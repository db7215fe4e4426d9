"""Arranges the parts of a draft as the text of a spec. The facts of the draft choose the arrangement."""

from __future__ import annotations

import re


def lay_out(draft):
    parts, facts = (
        {part: list(dict.fromkeys(lines)) for part, lines in draft.parts.items()},
        draft.facts,
    )
    system = [*parts["top"], *_write_roles(parts, facts)]
    assumptions = parts["assume"] + ["faults { " + "; ".join(parts["fault"]) + " }"] * bool(
        parts["fault"]
    )
    model = []
    if "in model" in facts:
        model, assumptions = _write_block("model chosen", [*assumptions, *parts["model"]]), []
    lines = [*system, *assumptions, *parts["check"]]
    if "import" in facts:
        lines = [*(f"#> {line}" for line in system), *assumptions, *parts["check"]]
    abstract = (f"#| {line}" for line in parts["abstract"])
    text = "\n".join([*lines, *parts["main"], *model, *abstract]) + "\n"
    return text.replace("@", "part." if "in component" in facts else "")


def _write_roles(parts, facts):
    members = parts["A"]
    if "in component" in facts:
        yield from _write_block("component Part", members)
        members = ["use part: Part"]
    yield from _write_block("role A[2]" if "two nodes" in facts else "role A", members)
    if parts["B"] or any(re.search(r"\bB\b", line) for lines in parts.values() for line in lines):
        yield from _write_block("role B[2]" if "two peers" in facts else "role B", parts["B"])


def _write_block(head, lines):
    if len(lines) <= 1:
        return [" ".join([head, "{", *lines, "}"])]
    return [f"{head} {{", *(f"  {line}" for line in lines), "}"]
