"""dsmc and the reference interpreter agree on the manual's specs, the shipped ones and generated ones."""

import re

import pytest

from dsmc.frontend.project import jobs_in
from tests.support.manual import EXAMPLES
from tests.support.meaning.compare import compare
from tests.support.meaning.sample import Sample, open_text
from tests.support.meaning.shipped import NAMES, open_shipped


def name_example(text):
    return re.search(r"(?m)^spec (\w+)", text)[1]


@pytest.mark.sampled
@pytest.mark.parametrize("text", EXAMPLES, ids=name_example)
def test_every_model_in_the_manual(text):
    with open_text(text) as sample:
        for job in jobs_in(sample.path):
            outcome = compare(Sample(sample.path, job.name))
            assert outcome.agrees, f"{job.name}: {outcome}"


@pytest.mark.slow
@pytest.mark.parametrize("name", NAMES)
def test_shipped_specs(name):
    with open_shipped(name) as sample:
        outcome = compare(sample)
    assert outcome.agrees, str(outcome)
