"""Runs of shipped and generated specs, judged as recordings of events."""

import random
import re
from dataclasses import replace

import pytest

from dsmc.histories.declarations import Subject
from dsmc.histories.events.guarantees import list_recordable
from tests.support.common import MODELS, SPECS, is_many_profile
from tests.support.definitions.event_histories import SETTINGS
from tests.support.generator.shapes import histories
from tests.support.laws.corpus import read_specs
from tests.support.laws.subject import Spec, open_subject
from tests.support.laws.table import LAWS

LAW = LAWS["exported-runs"]
HAS_EVENTS = re.compile(r"(?m)^history (\w+): (saga|commit|broadcast)")
SHIPPED = sorted(path.stem for path in SPECS if HAS_EVENTS.search(path.read_text()))


def count_agreements(spec, seed=1):
    with open_subject(spec) as subject:
        outcomes = list(LAW.apply(subject, random.Random(seed)))
    differences = [difference for outcome in outcomes for difference in outcome.differences]
    assert not differences, f"{spec.name}: {differences[0].kind}: {differences[0].detail}"
    return sum(not outcome.skipped for outcome in outcomes)


def state_all_guarantees(spec):
    """Some specs leave their guarantees to `dsmc classify`."""
    declared = HAS_EVENTS.search(spec.text)
    if declared is None:
        return spec
    history, kind = declared.groups()
    names = [one.name for one in list_recordable(Subject(kind)) if not one.variant]
    missing = [name for name in names if not re.search(rf"(?m)^[^#\n]*\b{name}\b", spec.text)]
    stated = "".join(f"guarantee {name}({history})\n" for name in missing)
    return replace(spec, text=spec.text + stated)


@pytest.mark.not_in_ci(but=["order_saga", "atomic_commit", "causal_chat"])
@pytest.mark.parametrize("name", SHIPPED)
def test_shipped_specs(name):
    (path,) = (path for path in MODELS if path.stem == name)
    assert sum(count_agreements(state_all_guarantees(spec)) for spec in read_specs(path))


@pytest.mark.parametrize("shape", ["broadcast", "multicast", "commit", "saga_effects"])
def test_generated_specs(shape):
    rng = random.Random(shape)
    agreements = 0
    for number in range(30 if is_many_profile() else 3):
        text, names, faults = getattr(histories, shape)(lambda *ways: rng.choice(ways))
        stated = "".join(f"guarantee {name}{'' if '(' in name else '(h)'}\n" for name in names)
        spec = Spec(f"{shape} {number}", f"{text}\n{stated}faults {{ {rng.choice(faults)} }}\n")
        agreements += count_agreements(spec, number)
    assert agreements


@pytest.mark.not_in_ci(but=["pool"])
@pytest.mark.parametrize("name", ["broadcast", "multicast", "keys", "pool", "commit"])
def test_specs_that_record_anything(name):
    setting = SETTINGS[name]
    stated = "".join(f"guarantee {guarantee}\n" for guarantee in setting.guarantees)
    assert count_agreements(Spec(name, setting.text + stated))
