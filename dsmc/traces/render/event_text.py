"""The verdicts on recorded sagas, commits and broadcasts, as text and as data."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from dsmc.base.plurals import many
from dsmc.histories.events.findings import Anomaly, EventFinding, name_ids
from dsmc.histories.events.model import NOUNS, Events
from dsmc.histories.findings import Finding
from dsmc.histories.verdict import Undecided
from dsmc.traces.render import history_text

_NAME_WIDTH = len("uniform_total_order")


def describe_size(recording: Events) -> str:
    """Return a text such as `412 events of 60 sagas at 2 nodes`."""
    ids = many(len(recording.by_id), NOUNS[recording.subject])
    return f"{many(recording.size, 'event')} of {ids} at {many(len(recording.nodes), 'node')}"


def format_row(finding: EventFinding, recording: Events) -> str:
    """Return the line of a guarantee in the table of verdicts."""
    noun = NOUNS[recording.subject]
    counts = [f"{len(anomaly.ids):,} × {anomaly.name}" for anomaly in finding.anomalies]
    details = []
    if counts:
        total = many(len(recording.by_id), noun)
        details.append(f"in {len(finding.violating):,} of {total}: {', '.join(counts)}")
    if finding.undecided:
        details.append(f"{many(len(finding.list_undecided()), noun)} without a verdict")
    if finding.unfinished:
        details.append(many(len(finding.unfinished), f"unfinished {noun}"))
    if finding.vacuity:
        details.append(finding.vacuity)
    verdict = history_text.word(finding.verdict)
    name = f"{finding.guarantee:<{_NAME_WIDTH}}"
    if not details:
        return f"  {name}  {verdict}\n"
    return f"  {name}  {verdict:<8}  {'; '.join(details)}\n"


def explain_all(findings: Sequence[EventFinding], recording: Events) -> str:
    """Return what follows the table. An example that several guarantees share appears once."""
    paragraphs: dict[object, str] = {}
    for finding in findings:
        for anomaly in finding.anomalies:
            key = (anomaly.example.explanation.sentence, *anomaly.ids)
            paragraphs.setdefault(key, explain_anomaly(finding.guarantee, anomaly))
    if remarks := list_remarks(findings, recording):
        paragraphs[None] = "".join(history_text.wrap(remark) for remark in remarks)
    return "".join(f"\n{paragraph}" for paragraph in paragraphs.values())


def explain_anomaly(guarantee: str, anomaly: Anomaly) -> str:
    """Return the explanation of the first id that has an anomaly, and a list of the others."""
    text = history_text.one(Finding(guarantee, anomaly.example))
    if others := anomaly.ids[1:]:
        text += history_text.wrap(f"Likewise: {name_ids(others)}.", indent="  ")
    return text


def list_remarks(findings: Sequence[EventFinding], recording: Events) -> list[str]:
    """Return the undecided ids, the unfinished ones, the notes, and how to accept a reading."""
    undecided = []
    unfinished = []
    notes = []
    helps = []
    for finding in findings:
        for reason, ids in finding.undecided.items():
            undecided.append(f"{finding.guarantee} is unknown for {name_ids(ids)}: {reason}")
        if finding.unfinished:
            unfinished.append(
                f"unfinished {NOUNS[recording.subject]}s: {name_ids(finding.unfinished)}"
            )
        if finding.unfinished and not finding.undecided and isinstance(finding.verdict, Undecided):
            helps.append("help: give --complete if no work was to follow, or else --partial")
        if finding.reading_of and finding.anomalies:
            helps.append(
                f"help: {finding.guarantee} is an extra property of {finding.reading_of};"
                f" if that is acceptable, give --excuses {finding.guarantee}"
            )
        notes += [f"note: {note}" for note in finding.notes]
    return list(dict.fromkeys([*undecided, *unfinished, *notes, *helps]))


def as_data(finding: EventFinding) -> dict[str, Any]:
    """Return a finding for JSON. The keys that other histories have describe the first anomaly."""
    anomalies = []
    for anomaly in finding.anomalies:
        example = history_text.as_data(Finding(finding.guarantee, anomaly.example))
        explanation = {key: example[key] for key in ("anomaly", "summary", "lines")}
        anomalies.append({**explanation, "ids": anomaly.ids})
    return {
        **history_text.as_data(finding),
        "violating": list(finding.violating),
        "anomalies": anomalies,
        "undecided": finding.list_undecided(),
        "unfinished": list(finding.unfinished),
        "vacuous": bool(finding.vacuity),
        "reading_of": finding.reading_of or None,
    }
