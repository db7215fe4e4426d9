"""The fields of a step are declared in groups, and keep the positions of earlier releases."""

from dsmc.traces.model import Step


def test_each_field_belongs_to_one_group():
    grouped = [field for group in Step.__bases__ for field in group._fields]
    assert sorted(grouped) == sorted(Step._fields)


def test_positional_arguments_keep_their_released_meaning():
    step = Step(*range(49))
    assert (step.changes, step.crashed, step.said, step.thread, step.unsynced) == (
        11,
        13,
        17,
        29,
        48,
    )
