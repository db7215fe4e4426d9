"""The benchmark of wide ranges reports what dsmc found, and fails on a wrong verdict."""

import pytest

from bench.designs.wide import main as wide
from tests.support.common import list_models


def run(monkeypatch, page, only):
    monkeypatch.setattr(wide, "prepare", lambda *_: None)  # it only takes work out of the times
    monkeypatch.setattr("sys.argv", ["bench", "--only", only, "--output", str(page)])
    with pytest.raises(SystemExit) as end:
        wide.main()
    return end.value.code


def test_every_design_expects_verdicts_of_its_bug_and_its_fix():
    assert len(wide.FILES) >= 12
    for path in wide.FILES.values():
        assert {model.name for model in list_models(path) if model.expectations} >= {*wide.MODELS}


def test_a_wrong_verdict_fails(tmp_path, monkeypatch):
    spec = tmp_path / "wrong.dsm"
    spec.write_text(
        "spec wrong\nvar x: 0..1000000000 in 0..1000000000\n"
        "invariant low { x < 500 }\nmodel fixed { expect all hold }\n"
    )
    monkeypatch.setitem(wide.FILES, "wrong", spec)
    assert run(monkeypatch, tmp_path / "page.md", "wrong fixed") == "wrong fixed: wrong verdict"


def test_the_default_is_compared_with_the_better_engine():
    case = wide.engines.CASES[0]
    assert wide.engines.Comparison(case, 3.0, 8.0, 2.0).list_cells()[-2:] == ["1.5", "5.0"]
    assert wide.engines.Comparison(case, 3.0, None, None).list_cells()[-3:] == ["-", "-", "-"]


@pytest.mark.parametrize("mechanism", wide.handles.MECHANISMS, ids=lambda one: one.name)
def test_each_mechanism_can_still_be_disabled(mechanism):
    with mechanism.disable() as replacement:
        assert replacement is not None
