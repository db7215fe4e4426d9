"""Writes recordings of events, judges them, and lists the orders that they allow."""

import json

from dsmc.base.source import Source
from dsmc.histories.events.judging import RecordedEvents, make_assumptions
from dsmc.histories.formats import events
from dsmc.histories.judging import decide
from dsmc.traces.render.history_text import word


def make_row(node, method, argument=None, time=None, id="x", **others):
    """Return one line of a recording, as a dictionary."""
    row = {"session": node, "object": id, "f": method, "arg": argument, "time": time, **others}
    return {key: value for key, value in row.items() if value is not None}


def format_rows(rows):
    return "".join(json.dumps(row) + "\n" for row in rows)


def read_rows(rows):
    return events.read(Source("recording", format_rows(rows)))


def judge_rows(rows, guarantee, **assumptions):
    """Return `holds`, `violated` or `unknown`."""
    return word(decide(read_rows(rows), guarantee, **assumptions))


def judge_definition(rows, guarantee, *, steps=(), nodes=(), skew=0.0, complete=False):
    """Return the verdict by a guarantee's definition alone, without its readings or vacuity."""
    assumptions = make_assumptions(
        steps=steps, nodes=nodes, skew=skew, complete=complete, partial=not complete, excuses=()
    )
    recorded = RecordedEvents(read_rows(rows), assumptions)
    finding = next(recorded.judge(recorded.select([guarantee]), 60))
    return "holds" if finding.vacuity else word(finding.verdict)


def list_orders(items, precedes):
    """Yield each order of some items in which none comes before one that `precedes` it.

    `precedes` gets two positions in `items`.
    """

    def extend(order, left):
        if not left:
            yield [items[position] for position in order]
        for position in left:
            others = [other for other in left if other != position]
            if not any(precedes(other, position) for other in others):
                yield from extend([*order, position], others)

    return extend([], list(range(len(items))))
