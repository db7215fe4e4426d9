"""The progress line names the work that follows a search."""

from dsmc.base.phases import get_phases
from dsmc.checker.api import Options, check, load
from dsmc.checker.review import warnings


def test_the_search_for_warnings_is_a_phase(spec, monkeypatch):
    seen = []
    monkeypatch.setattr(warnings, "_generate", lambda *_, **__: seen.extend(get_phases()) or ())
    check(load(spec("var x: bool\naction a { x := true }"))[0], Options(engine="python"))
    assert seen == ["looking for warnings"]
