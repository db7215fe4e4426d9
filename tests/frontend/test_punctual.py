"""`punctual` and `not punctual`, and the warnings about threads that are only inferred to be punctual."""

import pytest

from dsmc import Limits, Mistakes, Options, check, load
from dsmc.checker.api import compile_job
from dsmc.checker.cache.store import Cache, Store
from dsmc.checker.checkpoints.corrections import list_corrections
from dsmc.checker.review import punctuality
from dsmc.engine.stop import Cause, Stop, raise_stop
from dsmc.frontend.syntax.format import format_source
from dsmc.reports.basis import find_basis
from tests.support.common import words
from tests.support.meaning.compare import compare
from tests.support.meaning.sample import open_text

#: `CODE` contains `RACE`, which is safe only if no time passes between its statements.
LEASE = """const RETRIES = 0
message M
role Holder {
  timer lease: 0..2 = 2
  var writing: bool = false
  var never: bool = false
  var tries: 0..RETRIES = 0
  CODE
}
invariant within_lease { Holder.writing implies Holder.lease > 0 }
"""
RACE = "if lease > 0 { writing := true }; writing := false"
SERVED = """import "std/rpc.dsm"
use rpc: RemoteCall<Client, Holder, bool, bool>
role Client { process { rpc.call_and_wait(Holder, true) } }
"""
HEADS = {
    "process": ("process", ""),
    "threads": ("process worker[2]", ""),
    "handler": ("on M", "role Sender { start { send M to Holder } }"),
    "timeout": ("timeout write", ""),
    "action": ("action write", ""),
    "fair action": ("strong fair action write", ""),
    "start": ("on start", ""),
    "restart": ("on restart", "faults { restart Holder at most 1 }"),
    "callback": ("on rpc.serve(_, _)", SERVED),
}


def write(code, rest=""):
    return LEASE.replace("CODE", code.replace("RACE", RACE)) + rest


def list_codes(report):
    return [one.code for one in report.warnings if one.code != "D802"]


@pytest.mark.not_in_ci(but=["process", "punctual-await true-holds-restart"])
@pytest.mark.parametrize("kind", HEADS)
@pytest.mark.parametrize(
    ("declared", "wait", "verdict"),
    [("punctual", "await true", "holds"), ("not punctual", "sleep 0", "violated")],
)
def test_a_declaration_decides(kind, declared, wait, verdict, checked):
    head, rest = HEADS[kind]
    text = write(
        f"{declared} {head} {{ {wait}; RACE{'; return true' * (kind == 'callback')} }}", rest
    )
    report = checked(text)
    assert words(report)["within_lease"] == verdict
    assert bool(report.configuration.punctual) == (declared == "punctual")
    assert not {"D840", "D845", "D846"} & {*list_codes(report)}
    with open_text(text) as job:
        assert compare(job).agrees


def test_a_thread_that_is_not_punctual_sleeps_at_least_as_long(checked):
    rest = "".join(
        f"reachable at{n} {{ Holder.writing and Holder.lease == {n} }}\n" for n in range(3)
    )
    found = words(checked(write("not punctual process { sleep 1; writing := true }", rest)))
    assert [found[f"at{n}"] for n in range(3)] == ["reachable", "reachable", "unreachable"]


def test_a_declared_thread_must_not_stop_time(checked):
    with pytest.raises(Mistakes, match="without waiting"):
        checked(write("punctual process { loop { never := true } }"))


@pytest.mark.parametrize(
    "code",
    [
        "punctual timeout write { RACE }",
        "not punctual action write { RACE }",
        "punctual deadline write when writing { writing := false }",
        "punctual on start { RACE }",
        "punctual on 1 of M { RACE }",
    ],
)
def test_a_declaration_on_one_step_has_no_effect(code, explained):
    report = explained(write(code))
    assert "D840" in list_codes(report)
    assert report.configuration.punctual == ()


def test_not_punctual_overrules_a_callback(explained):
    component = "component Loop { callback run()\n not punctual process { run() } }"
    report = explained(write("use c: Loop\npunctual on c.run() { RACE }", component))
    assert words(report)["within_lease"] == "violated"
    (warning,) = (one for one in report.warnings if one.code == "D840")
    assert warning.span.text == "punctual"


def test_the_word_remains_a_name(checked):
    text = """message M
    role A {
      var late: bool = true
      proc rest(punctual: bool) { late := not punctual }
      start { send M to A }
      on M { rest(true) }
    }
    role B {
      var punctual: bool = true
      var late: bool = not punctual
      action go { punctual := not punctual }
      fun is_late(): bool = not punctual
      process { skip }
    }
    role C { process punctual { skip } }
    punctual: A.late leads to not A.late
    model punctual { expect all hold }"""
    assert words(checked(text))["punctual"] == "holds"


def test_the_formatter_keeps_the_declaration():
    text = "role A {\n  not punctual on[2] M(x)\n      when x > 0 { skip }\n  punctual process { skip }\n}\n"
    assert format_source("a.dsm", text.replace(" p", "   p").replace("    when", "when")) == text


UNREACHED = [
    "if never { sleep 1 }",
    "while tries < RETRIES { sleep 1; tries += 1 }",
    "match (RETRIES, never) { (1, true) => { sleep 1 } else => { skip } }",
    "for n in 0..1 where never { sleep 1 }",
    "try { push: never := false } catch { sleep 1 }",
    "receive { timeout after 1 when tries < RETRIES { skip } timeout { skip } }",
]


@pytest.mark.parametrize("wait", UNREACHED)
def test_a_wait_that_no_run_reaches_is_reported(wait, explained):
    report = explained(write(f"process writer {{ {wait}; RACE }}"))
    assert words(report)["within_lease"] == "holds"
    assert list_codes(report) == ["D845"]
    assert any("`Holder.writer` is taken to be punctual" in w.message for w in report.warnings)


@pytest.mark.parametrize(
    ("code", "rest"),
    [
        ("process { if never { sleep 1 }; sleep 0; RACE }", ""),
        ("process w[2] { if w == 1 and not never { sleep 1 } }", ""),
        ("process { try { push: never := false } catch { sleep 1 } }", "faults { fail push }"),
        (
            "process { receive { timeout after 9 { skip } timeout after 0 when never { skip } } }",
            "",
        ),
        ("punctual process { if never { sleep 1 }; RACE }", ""),
    ],
)
def test_one_reached_wait_or_a_declaration_is_enough(code, rest, explained):
    assert list_codes(explained(write(code, rest))) == []


#: Random walks are too short to reach the `sleep`.
DEEP = "var n: 0..400 = 0\nprocess { while n < 400 { n += 1 }; if not never { sleep 1 } }"


def test_a_search_finds_the_wait_that_walks_miss(explained):
    assert list_codes(explained(write(DEEP))) == []


def test_an_inconclusive_search_is_reported(spec, monkeypatch):
    monkeypatch.setattr("dsmc.checker.nested.purposes.WARNING_STATES", 10)
    (job,) = load(spec(write(DEEP)))
    report = check(job)
    assert words(report)["within_lease"] == "holds"
    assert "D846" in [one.code for one in find_basis(job).warnings]
    undecided = check(job, Options(limits=Limits(states=10)))
    assert list_codes(undecided) == []


def test_a_limit_does_not_hide_the_inference(explained, monkeypatch):
    monkeypatch.setattr(
        punctuality, "examine_waits", lambda *_, **__: raise_stop(Stop(Cause.TIME_LIMIT))
    )
    assert list_codes(explained(write("process { sleep 0; RACE }"))) == ["D846"]


def test_a_cached_check_warns_again(spec, tmp_path):
    (job,) = load(spec(write("process { if never { sleep 1 }; RACE }")))
    cache = Cache(Store(tmp_path / "answers"), Store(tmp_path / "last"))
    assert [list_codes(check(job, cache=cache)) for _ in range(2)] == [["D845"]] * 2


@pytest.mark.parametrize(("switch", "is_outdated"), [("is_on()", True), ("never", False)])
def test_saved_work_is_outdated_only_if_the_inference_has_changed(spec, switch, is_outdated):
    code = f"fun is_on(): bool = RETRIES > 0\nprocess {{ if {switch} {{ sleep 1 }}; never := is_on() }}"
    (job,) = load(spec(write(code, "faults { misconfigure RETRIES in {1} at most 1 }")))
    names = [one.name for one in list_corrections(job, compile_job(job))]
    assert ("punctual-by-budget" in names) == is_outdated


def test_a_misconfiguration_in_a_function_makes_no_thread_punctual(checked):
    code = "fun is_on(): bool = RETRIES > 0\nprocess { if is_on() { sleep 1 }; RACE }"
    text = write(code, "faults { misconfigure RETRIES in {1} at most 1 }")
    assert words(checked(text))["within_lease"] == "violated"
