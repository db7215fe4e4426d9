"""Reads the row that stands for rounds which differ only in their numbers, and compares it with the run."""

import re

_TITLE = re.compile(
    r"([\d,]+) more rounds like steps? (\d+)(?: to (\d+))?, apart from .*|more steps like earlier ones"
)


def list_repeated(line):
    """Return the steps that such a row hides; nothing for another line."""
    if not _TITLE.fullmatch(line.texts[0].text):
        return []
    first, last = line.texts[1].text.partition(": ")[2].split(" to ")
    return list(range(int(first), int(last) + 1))


def is_repetition(run, line):
    """Do the hidden steps take the actions of the round that the row cites, as often as it says?"""
    rounds, first, last = _TITLE.fullmatch(line.texts[0].text).groups()
    steps = list_repeated(line)

    def list_actions(numbers):
        return [run.steps[n].action.name for n in numbers if not run.is_tick(n)]

    is_counted = line.texts[1].text.startswith(f"{len(steps):,} steps: ")
    if rounds:
        model = list_actions(range(int(first), int(last or first) + 1))
        is_alike = list_actions(steps) == model * int(rounds.replace(",", ""))
    else:
        is_alike = set(list_actions(steps)) <= set(list_actions(range(1, steps[0])))
    return is_counted and is_alike and steps[-1] == line.number
