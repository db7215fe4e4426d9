"""Reads the verdicts and notes of a report."""

from dsmc.analyses.prove import Proof
from tests.support.common import words


def get_notes(proof: Proof) -> dict[str, str]:
    return {result.name: result.note for result in proof.results}


def list_violated(report):
    verdicts = words(report)
    assert "unknown" not in verdicts.values()
    return {
        name for name, word in verdicts.items() if word not in ("holds", "reachable", "possible")
    }


def list_needs(report, name):
    (result,) = (result for result in report.results if result.name == name)
    return [need.text for need in result.trace.needs]


def list_failed(report):
    return [name for name, word in words(report).items() if word not in ("holds", "reachable")]


def has_note(report, text):
    return any(text in note for note in report.notes)
