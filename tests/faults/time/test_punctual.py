"""Time waits for a thread only if it is declared `punctual`."""

import pytest

from dsmc import Mistakes, load
from dsmc.checker.api import compile_job
from dsmc.checker.checkpoints.corrections import list_corrections
from dsmc.frontend.syntax.format import format_source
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
    assert "D840" not in list_codes(report)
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


WAITS = [
    "sleep 0",
    "if never { sleep 1 }",
    "receive { timeout after 0 { skip } }",
    "rest()",
]


@pytest.mark.parametrize("wait", WAITS)
def test_a_wait_does_not_make_a_thread_punctual(wait, explained):
    text = write(f"proc rest() {{ sleep 0 }}\nprocess {{ {wait}; RACE }}")
    report = explained(text)
    assert words(report)["within_lease"] == "violated"
    assert report.configuration.punctual == ()
    with open_text(text) as job:
        assert compare(job).agrees


@pytest.mark.parametrize("detail", ["brief", "normal"])
def test_a_run_that_needs_a_late_thread_names_the_word(detail, run_dsmc, spec):
    result = run_dsmc("check", spec(write("process { sleep 0; RACE }")), "--detail", detail)
    assert "unless it is declared `punctual`" in " ".join(result.stdout.split())


@pytest.mark.parametrize(
    ("code", "is_outdated"),
    [
        ("process { sleep 1 }", True),
        ("process { rest() }", True),
        ("punctual process { rest() }\nprocess { RACE }", False),
        ("not punctual process { sleep 1 }", False),
    ],
)
def test_saved_work_is_outdated_if_a_wait_made_its_thread_punctual(spec, code, is_outdated):
    (job,) = load(spec(write(f"proc rest() {{ sleep 1 }}\n{code}")))
    names = [one.name for one in list_corrections(job, compile_job(job))]
    assert ("inferred-punctuality" in names) == is_outdated
