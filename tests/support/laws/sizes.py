"""Finds a small instance of each large model in the corpus, and adds it to `sizes.txt`.

Run `python -m tests.support.laws.sizes` after adding a model. To resize one, delete its line first.
"""

# ruff: noqa: T201

from __future__ import annotations

import functools
import re

from dsmc.checker.explanations.smaller.order import list_dimensions
from tests.support.fuzz.trial import prepare_process
from tests.support.laws import corpus
from tests.support.laws.faults import join_lines, list_lines
from tests.support.laws.subject import count_states, open_subject
from tests.support.meaning import shipped

_SMALL_STATES = 1_000
_QUIET = "explore while network.len <= {}"


def _list_candidates(spec):
    """Return ever smaller instances. Constants shrink first, because most laws are about faults."""
    with open_subject(spec) as subject:
        lines, dimensions = list_lines(subject.job), list_dimensions(subject.job)
    known = shipped.SIZES.get(spec.name.partition(":")[0].removeprefix("models/"), "")
    tried = dict(re.findall(r"const ([\w.]+) = (\w+)", known))
    bounds = re.findall(r"explore while [^;]+", known)
    sizes = [one for one in dimensions if not (one.fault or one.is_threshold or one.durations)]
    pairs = {one.name: max(one.values[0], 2) for one in sizes if one.values[-1] > 2} | tried
    least = tried | {one.name: one.values[0] for one in sizes}
    faults = [line.with_budget(1) if line.budget else line.text for line in lines]

    def write(constants, texts, *more):
        settings = [f"const {name} = {value}" for name, value in constants.items()]
        is_changed = texts != [line.text for line in lines]
        block = f"faults {{ {join_lines(texts)} }}" if is_changed else ""
        return join_lines([*settings, *bounds, *more, block])

    candidates = [] if known or "expect states" in spec.text else [""]
    for texts, more in (
        (faults, ""),
        (faults[:1], _QUIET.format(2)),
        ([], ""),
        ([], _QUIET.format(1)),
    ):
        candidates += [write(constants, texts, more) for constants in (pairs, least)]
    candidates += [write(tried, [], more) for more in ("", _QUIET.format(1))]
    return list(dict.fromkeys(candidates))


@functools.lru_cache(maxsize=64)
def _is_small(text, files):
    return 0 < count_states(corpus.Spec("", text, dict(files)), _SMALL_STATES) <= _SMALL_STATES


def _find_size(spec):
    """Return the lines of the first small instance, or None if there is none."""
    for lines in _list_candidates(spec):
        if _is_small(corpus.resize(spec, lines).text, tuple(spec.files.items())):
            return lines
    return None


def main():
    listed = corpus.read_sizes()
    for name, path in corpus.list_files().items():
        for spec in corpus.read_specs(path, name):
            stated = re.search(r"expect states (\d+)", spec.text)
            if spec.name in listed or ":" not in spec.name:
                continue
            if stated and int(stated[1]) <= _SMALL_STATES:
                continue
            lines = _find_size(spec)
            if lines is None:
                print(f"{spec.name}: no small instance found; write its line by hand", flush=True)
                continue
            with corpus.SIZES.open("a", encoding="utf-8") as table:
                print(f"{spec.name}\t{lines}".rstrip(), file=table)


if __name__ == "__main__":
    prepare_process()
    main()
