"""Ordinary designs pass a strict check without a warning. That they are correct is model-labelled."""

from typing import NamedTuple

import pytest

from dsmc import Options, check_strictly, load
from tests.support.common import ROOT, words

FOLDER = ROOT / "tests/data/correct_designs"


class Remedy(NamedTuple):
    """What the report on a design advises, and the replacements that follow this advice."""

    advice: str
    replacements: dict[str, str]


REMEDIES = {
    "crdt_counter": Remedy(
        "excuses convergent_recovered", {"on restart {": "on restart { c.show(total());"}
    ),
    "saga_savepoint": Remedy(
        "record each attempt as a step of its own",
        {
            # Step 4 is the second attempt at step 2.
            "1..3": "1..4",
            "run(2)": "run(2 * attempt)",
            "undo(2)": "undo(2 * attempt)",
            "s.end;": "s.end(true, {1, 2 * attempt, 3});",
            "s.end\n": "s.end(false)\n",
        },
    ),
    "work_queue": Remedy("b[Worker].deliver", {"b.deliver": "b[Worker].deliver"}),
}


@pytest.mark.not_in_ci("abd", "presumed_commit", "random_retry")
@pytest.mark.parametrize("path", sorted(FOLDER.glob("*.dsm")), ids=lambda path: path.stem)
def test_the_report_is_clean(run_dsmc, spec, path):
    text = path.read_text()
    if remedy := REMEDIES.get(path.stem):
        assert remedy.advice in run_dsmc("check", path).output
        for old, new in remedy.replacements.items():
            text = text.replace(old, new)

    (report,) = check_strictly(load(spec(text)), Options(hunt=False))
    assert not report.surprises
    assert not report.warnings
    assert set(words(report).values()) == {"holds"}
