"""The table of what each diagnostic code does to a check.

A code that is not listed is an error. An error whose code begins with `D8` is a *doubt*: the spec has a
defined meaning and can be searched, but a verdict may not be about the design that its author meant.
"""

from __future__ import annotations

import enum


class Severity(enum.Enum):
    """What a diagnostic does to a check. `dsmc explain` prints the value."""

    ERROR = "This is an error."
    HEURISTIC = (
        "This is an error. It rests on a heuristic, so `allow {code}` on its line accepts it."
    )
    VIOLATION = "This counts as a violation, so the exit code is 1."
    UNKNOWN = "This makes each verdict that could depend on it unknown, so the exit code is 3."
    WARNING = "This is a warning. It changes neither a verdict nor the exit code."


_CODES = {
    Severity.HEURISTIC: "D850 D853 D858 D871 D881 D884 D892",
    Severity.VIOLATION: "D813",
    Severity.UNKNOWN: "D816 D849 D855 D860",
    Severity.WARNING: (
        "D801 D802 D803 D812 D836 D844"  # lints
        " D808 D810 D814 D815 D824 D826 D859 D862"  # advice on a violation
        " D820 D821 D822 D823 D825 D847"  # failures of dsmc from which it has recovered
        " D830 D841"  # the reasons for an unknown reading, and for a vacuous check
    ),
}
SEVERITIES = {code: severity for severity, codes in _CODES.items() for code in codes.split()}


def get_severity(code: str) -> Severity:
    """Return what a diagnostic with this code does to a check."""
    return SEVERITIES.get(code, Severity.ERROR)
