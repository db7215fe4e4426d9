"""The fields of a step are declared in groups."""

from dsmc.traces.record.data import Step


def test_each_field_belongs_to_one_group():
    grouped = [field for group in Step.__bases__ for field in group._fields]
    assert sorted(grouped) == sorted(Step._fields)
