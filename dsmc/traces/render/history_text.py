"""What was found out about a recorded history, as text and as data."""

from __future__ import annotations

import textwrap
from collections.abc import Collection, Iterable, Mapping, Sequence
from itertools import groupby
from typing import Any, assert_never

from dsmc.base.escaping import show_controls
from dsmc.histories import words
from dsmc.histories.findings import Finding, Weaker, refuted_next, strongest, undecided
from dsmc.histories.guarantees import Known
from dsmc.histories.isolation.levels import LEVELS
from dsmc.histories.verdict import Explanation, Holds, Undecided, Verdict, Violated

_WIDE = 100
_SHOWN_LINES = 8
_SHOWN_ROWS = 20
_NAME = max(map(len, LEVELS))


def word(verdict: Verdict) -> str:
    """A verdict in a word."""
    match verdict:
        case Holds():
            return "holds"
        case Violated():
            return "violated"
        case Undecided():
            return "unknown"
        case _:
            assert_never(verdict)


def one(finding: Finding) -> str:
    """The verdict on one guarantee with what explains it, ended by a newline."""
    why = [f"  follows from {finding.by}"] if finding.by else _why(finding.verdict)
    return "\n".join([format_headline(finding.guarantee, finding.verdict), *why]) + "\n"


def format_headline(guarantee: str, verdict: Verdict) -> str:
    """The first line of a verdict in every format."""
    if isinstance(verdict, Violated):
        return f"{guarantee} is violated: {gloss_anomaly(verdict)}"
    return f"{guarantee} {'holds' if isinstance(verdict, Holds) else 'is unknown'}"


def gloss_anomaly(verdict: Violated) -> str:
    """The verdict's anomaly, and its name in words if that adds something: `G1a (dirty read)`."""
    code, breach = verdict.anomaly, verdict.explanation.breach
    if (
        breach is None
        or code.startswith(breach.name)
        or (code.islower() and not breach.is_specific)
    ):
        return code
    return breach.name if breach.name.startswith(code) else f"{code} ({breach.name})"


def list_details(verdict: Violated) -> list[str]:
    """The sentences of the proof, without one that the anomaly's sentence repeats."""
    return [one for one in verdict.sentences if one not in verdict.explanation.sentence]


def describe_keys(explanation: Explanation) -> list[str]:
    """Which keys fail, and which have no verdict."""
    failing = [f"  key {words.value(key)}: {summary}" for key, summary in explanation.failing]
    lines = [f"It is violated for {len(failing)} of {explanation.keys} keys:", *_shorten(failing)]
    if explanation.undecided:
        keys = _shorten([words.value(key) for key in explanation.undecided], indent="")
        lines.append(f"Keys without a verdict: {', '.join(keys)}.")
    return lines if failing else []


def _shorten(rows: Sequence[str], indent: str = "  ") -> list[str]:
    rest = len(rows) - _SHOWN_ROWS
    return [*rows[:_SHOWN_ROWS], *[f"{indent}and {rest} more (--json lists all)"] * (rest > 0)]


def _explain(verdict: Violated) -> list[str]:
    explanation = verdict.explanation
    width = max((len(one.place) for one in explanation.citations), default=0)
    places = _shorten([f"  {one.place:<{width}}  {one.text}" for one in explanation.citations])
    details = list_details(verdict)
    first, *rest = [explanation.sentence, *details] if explanation.sentence else details
    return [first, *places, *rest, *describe_keys(explanation)]


def _why(verdict: Verdict) -> list[str]:
    match verdict:
        case Holds():
            return []
        case Violated():
            return [line for sentence in _explain(verdict) for line in _fit(sentence)]
        case Undecided():
            return _fit(f"Reason: {verdict.why}.")
        case _:
            assert_never(verdict)


def _fit(text: str) -> list[str]:
    return textwrap.wrap(show_controls(text), _WIDE, initial_indent="  ", subsequent_indent="    ")


def wrap(text: str, indent: str = "") -> str:
    """Return a paragraph as lines that fit the report. Names with hyphens stay whole."""
    lines = textwrap.wrap(
        show_controls(text),
        _WIDE,
        initial_indent=indent,
        subsequent_indent=f"{indent}  ",
        break_on_hyphens=False,
    )
    return "".join(f"{line}\n" for line in lines)


def summary(findings: Collection[Finding], weaker: Weaker) -> str:
    """Of all guarantees the strongest that hold, those that are not decided, then what breaks the next."""
    holding = ", ".join(strongest(findings, weaker)) or "none"
    open_ = ", ".join(undecided(findings))
    broken = refuted_next(findings, weaker)
    names = {finding.guarantee for finding in findings}
    skipped = ""
    if "linearizable" in names and "sequential" not in names:
        further = "" if "causal" in names else " and the weaker models"
        skipped = f"not checked: sequential{further} (-g sequential may take long)\n"
    return (
        f"strongest that hold: {holding}\n"
        + (f"not decided: {open_}\n" if open_ else "")
        + skipped
        + (f"\n{one(broken)}" if broken else "")
    )


def line(finding: Finding) -> str:
    """A line of the list of all guarantees, with its end."""
    match finding.verdict:
        case Violated() as found:
            said = f"  {gloss_anomaly(found)}"
        case Undecided() as found:
            said = f"  {found.why}"
        case _:
            said = ""
    said = f"  follows from {finding.by}" if finding.by else said
    return f"  {finding.guarantee:<{_NAME}}  {word(finding.verdict):<8}{said}".rstrip() + "\n"


def describe_skipped(skipped: Mapping[str, Sequence[int]]) -> list[str]:
    """One line per reason for which input was skipped."""
    notes = []
    for reason, lines in skipped.items():
        shown = ", ".join(map(str, lines[:_SHOWN_LINES]))
        if len(lines) > _SHOWN_LINES:
            shown += f" and {len(lines) - _SHOWN_LINES} more (--json lists all)"
        notes.append(f"skipped line{'s' * (len(lines) > 1)} {shown}: {reason}")
    return notes


def as_data(finding: Finding) -> dict[str, Any]:
    """A finding as JSON has it."""
    data: dict[str, Any] = {"guarantee": finding.guarantee, "verdict": word(finding.verdict)}
    if finding.by:
        return {**data, "follows_from": finding.by}
    match finding.verdict:
        case Holds(witness):
            return {**data, "witness": list(witness)}
        case Violated(anomaly, sentences, reasons, involved, explanation):
            steps = [
                {"kind": r.kind, "before": r.before, "after": r.after, "because": r.because}
                for r in reasons
            ]
            return {**data, "anomaly": anomaly, "sentences": list(sentences), "reasons": steps,
                    "involved": list(involved), **_explain_as_data(explanation)}  # fmt: skip
        case Undecided(why):
            return {**data, "why": why}
        case _:
            assert_never(finding.verdict)


def _explain_as_data(explanation: Explanation) -> dict[str, Any]:
    return {
        "name": explanation.breach.name if explanation.breach else None,
        "summary": explanation.sentence or None,
        "lines": [{"id": one.id, "line": one.line} for one in explanation.citations],
        "failing_keys": [words.write_whole(key) for key, _ in explanation.failing],
        "undecided_keys": [words.write_whole(key) for key in explanation.undecided],
    }


def listed(known: Iterable[Known]) -> str:
    """All that can be asked: by what it is about, with its meaning and other words for it."""
    lines = []
    for kind, ones in groupby(known, key=lambda one: one.kind):
        lines += ["", f"{kind.value}:"]
        for one in ones:
            others = f" (also {', '.join(one.others)})" if one.others else ""
            lines += [f"  {one.name}{others}", *_fit(f"  {one.meaning.removesuffix('.')}.")]
    return "\n".join(lines[1:]) + "\n"
