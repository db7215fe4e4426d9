"""The cache key omits only what no result depends on."""

import re

import pytest

from dsmc.base.frozen import Frozen, replace
from dsmc.checker.api import Options, check, load
from dsmc.checker.cache.findings import as_data
from dsmc.checker.cache.key import UNKEYED, key_of
from dsmc.checker.cache.store import Cache, Store
from dsmc.checker.strategies import caching
from dsmc.checker.strategies.caching import UNKEYED_OPTIONS
from dsmc.engine.outcome import Limits
from dsmc.frontend.compile import compile_job

SPEC = """
## A value.
message Put(v: 1..2)
## A client.
role Client { on start { send Put(1) to Server.1; send Put(2) to Server.1 } }
role Server {
  ## The last value.
  volatile last: 0..2 = 0
  ## It stores the value.
  on Put(v) { last := v }
}
faults { lose at most 1; restart Server at most 1 }
## Something arrives.
quiescent stored { Server.1.last > 0 }
## The antecedent is never true.
invariant vacuous { Server.1.last > 2 implies false }
## It can be two.
reachable two { Server.1.last == 2 }
## It becomes two.
eventually settles { Server.1.last == 2 }
## Numbers are small.
law small(k in 0..9) { k < 9 }
## A message can arrive.
scenario arrives {
  ...
  Server on Put
}
"""
LABELS = """
role A {
  var x: 0..2 = 0
  process { either { left: x := 1 } or { right: x := 2 } }
}
scenario s impossible {
  A step left
  expect A.1.x == 2
}
"""
OTHER_OPTIONS = {
    "fail_on_caveats": {"fail_on_caveats": True},
    "explain_expected": {"explain_expected": False},
    "traces_witnesses": {"traces_witnesses": False},
    "first": {"first": True},
    "keep_going": {"keep_going": True},
    "checkpoint": {"checkpoint": "saved"},
    "resume": {"checkpoint": "saved", "resume": True},
    "coverage": {"coverage": True},
    "counterexamples": {"counterexamples": 2},
    "strict": {"strict": True},
    "explicit": {"explicit": frozenset({"order"})},
    "limits": {"limits": Limits(seconds=600, memory=1 << 40)},
}


@pytest.fixture
def run(spec, tmp_path, monkeypatch):
    """Check a text, with the test's own cache unless `cached` is false."""
    monkeypatch.chdir(tmp_path)
    cache = Cache(Store(tmp_path / "answers"))

    def run(text, cached=True, **options):
        (job,) = load(spec(text))
        return check(job, Options(**options), cache=cache if cached else None)

    return run


def list_records(value):
    if isinstance(value, Frozen):
        yield value
        value = tuple(getattr(value, field) for field in value._fields)
    if isinstance(value, tuple | frozenset):
        for part in value:
            yield from list_records(part)


def test_every_other_field_changes_the_key(spec):
    system = compile_job(load(spec(SPEC + LABELS))[0])
    examples = {type(record): record for record in list_records(system)}
    assert len(examples) > 25
    for record in examples.values():
        for field in set(record._fields) - UNKEYED:
            assert key_of(replace(record, **{field: "other"})) != key_of(record), field


def test_no_result_depends_on_comments_or_positions(run):
    assert {"doc"} == UNKEYED
    run(SPEC)
    edited = re.sub(r"## .*", "\n## Other words.", SPEC)
    cached = run(edited)
    assert cached.cached
    assert cached.results == run(edited, cached=False).results


THREADS = """
var total: 0..2 = 0
role Writer[2] {
  process {
    let seen = total
    assert seen < 2
    assert seen < 1
    total := seen + 1
  }
}
"""


def test_a_comment_may_rename_points_and_assertions(run):
    run(THREADS)
    cached = run("# A comment.\n" + THREADS)
    assert cached.cached
    assert cached.result("assert_line_8").word == "violated"
    assert cached.results == run("# A comment.\n" + THREADS, cached=False).results


def test_a_selected_line_may_have_another_assertion_after_a_comment(run):
    selected = ("assert_line_7",)
    assert run(THREADS, properties=selected).result("assert_line_7").word == "violated"
    moved = run("# A comment.\n" + THREADS, properties=selected)
    assert moved.result("assert_line_7").word == "holds"


def test_a_name_of_the_user_is_no_line(run):
    text = (
        "enum Belt { line_1, line_2 }\nvar belt: Belt = line_1\ninvariant first { belt == line_1 }"
    )
    run(text)
    assert not run(text.replace("line_2", "line_3")).cached


def test_a_note_that_names_a_line_is_not_reused_after_a_comment(run, monkeypatch):
    monkeypatch.setattr(
        caching, "as_data", lambda *args: as_data(*args) | {"graph_note": "at line 5"}
    )
    run(THREADS)
    assert run(THREADS).cached
    assert not run("# A comment.\n" + THREADS).cached


@pytest.mark.not_in_ci(but=["first", "traces_witnesses"])
@pytest.mark.parametrize("name", [*UNKEYED_OPTIONS, "limits"])
def test_no_result_depends_on_an_omitted_option(run, name):
    text = SPEC
    if name == "first":  # it stores no violation
        text = re.sub(r"(?m)^(## .*\n)(quiescent|eventually) .*", "", SPEC)
    run(text, **OTHER_OPTIONS[name])
    cached = run(text)
    assert cached.cached
    assert cached.results == run(text, cached=False).results


def test_a_label_that_moves_changes_the_verdict(run):
    assert run(LABELS).result("s").verdict.value == "holds"
    swapped = LABELS.replace("left: x := 1", "right: x := 1").replace(
        "right: x := 2", "left: x := 2"
    )
    assert run(swapped).result("s").verdict.value == "violated"


def test_needed_faults_follow_the_fault_lines(run):
    text = """
    message M
    role A { on start { send M to B.1 } }
    role B { var got: bool = false; on M { got := true } }
    invariant never { not B.1.got }
    """
    run(text)
    edited = text + "faults { lose at most 0 }"
    assert run(edited).results == run(edited, cached=False).results


def test_a_note_gives_the_current_line(run):
    text = "var x: 0..1 = 0\naction a { x := 0 }\nscenario s impossible {\n  a\n  expect 1 div x == 1\n}\n"
    assert "line 5" in run(text).result("s").note
    assert "line 7" in run("\n\n" + text).result("s").note
