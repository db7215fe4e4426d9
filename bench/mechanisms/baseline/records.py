"""The file of the baseline, and what counts as a regression."""

from __future__ import annotations

import csv
from collections.abc import Mapping
from pathlib import Path
from typing import NamedTuple

from bench.mechanisms.baseline.costs import Costs, find_growth

#: A row fails if it needs this many times its recorded work, or one of its recorded costs.
TOLERANCE = 1.5
FILE = Path(__file__).with_name("work.tsv")


class Record(NamedTuple):
    """What a check decided, and at which cost."""

    #: None if the time limit stopped the check, because its work then depends on the machine.
    work: float | None
    #: The attempts that decided its properties.
    technique: str
    #: The verdict of each decided property, by name.
    verdicts: Mapping[str, str]
    #: None if the check was stopped, or if the file has no columns for them.
    costs: Costs | None = None


def find_regression(recorded: Record, now: Record) -> str:
    """Return how a row has become worse, or an empty string."""
    for name, verdict in recorded.verdicts.items():
        if (found := now.verdicts.get(name, "unknown")) != verdict:
            return f"{name} was {verdict}, and is {found}"
    if recorded.work is None:
        return ""
    if now.work is None:
        return "it reached the time limit"
    if now.work >= TOLERANCE * recorded.work and now.work > recorded.work:
        return f"its work rose from {recorded.work:g} to {now.work:g}"
    if recorded.costs and now.costs:
        return find_growth(recorded.costs, now.costs, TOLERANCE)
    return ""


def read_records(path: Path) -> dict[str, Record]:
    """Return the record of each row, by name."""
    with path.open(encoding="utf-8", newline="") as file:
        return {
            line["row"]: Record(
                float(line["work"]) if line["work"] else None,
                line["technique"],
                dict(pair.rsplit("=", 1) for pair in line["verdicts"].split("; ") if pair),
                _read_costs(line),
            )
            for line in csv.DictReader(file, delimiter="\t")
        }


def _read_costs(line: Mapping[str, str]) -> Costs | None:
    if not line.get("modules"):
        return None
    return Costs(*(int(line[column]) for column in Costs._fields))


def write_records(path: Path, records: Mapping[str, Record]) -> None:
    """Write one line for each row, in the order of their names."""
    with path.open("w", encoding="utf-8", newline="") as file:
        writer = csv.writer(file, delimiter="\t", lineterminator="\n")
        writer.writerow(("row", "work", "technique", "verdicts", *Costs._fields))
        for name, record in sorted(records.items()):
            verdicts = "; ".join(map("=".join, record.verdicts.items()))
            writer.writerow((name, record.work, record.technique, verdicts, *(record.costs or ())))
