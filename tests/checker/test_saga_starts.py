"""A saga that retries forever before its first event is reported, however it asks for the step."""

import pytest

from dsmc import Options, check, load
from tests.support.generator.shapes.sagas import FINISHES, HEARTBEAT, ON_CHARGE, STYLES, write_saga
from tests.support.laws.trial import try_source

DATABASE = 'import "std/database.dsm"\nuse db: Database<bool, bool>'


def list_excuses(path, **options):
    report = check(*load(path), Options(hunt=False, fail_on_caveats=True, **options))
    result = report.result("all_or_compensated_at_rest")
    assert result.word == "holds"
    assert not result.excuse_doubt
    return [excuse.name for excuse in result.excuses]


@pytest.fixture
def check_saga(spec):
    """Returns the excuses of the guarantee, and the verdict on an explicit property for the end."""

    def run(text):
        excuses = list_excuses(spec(text))
        explicit = load(spec(f"{text}\n{FINISHES}", "explicit.dsm"))
        report = check(*explicit, Options(hunt=False, properties=("finishes",)))
        return excuses, report.result("finishes").word

    return run


@pytest.mark.not_in_ci("1-False", "call", "outbox", "queue", "timeout-2-True")
@pytest.mark.parametrize("is_correct", [True, False])
@pytest.mark.parametrize(("style", "shops"), [*((style, 1) for style in STYLES), ("timeout", 2)])
def test_the_excuse_agrees_with_an_explicit_property(check_saga, style, shops, is_correct):
    text = write_saga(style, is_correct=is_correct, shops=shops)
    assert check_saga(text) == (([], "holds") if is_correct else (["stuck"], "violated"))


def test_an_idle_orchestrator_with_a_heartbeat_is_not_stuck(check_saga):
    text = write_saga("timeout", extra=HEARTBEAT)
    assert check_saga(f"{text} never stuck\nmessage Ping") == ([], "holds")


def test_a_declined_first_step_needs_an_end(check_saga):
    text = write_saga("timeout", extra="on Declined { done := true }")
    text = text.replace(
        "answers(o) { reply Answer }", "paid[o] { reply Answer } else { reply Declined }"
    )
    assert check_saga(f"{text}\nmessage Declined") == (["unended_saga"], "holds")


@pytest.mark.not_in_ci("faults { lose }-False", "network fifo-True")
@pytest.mark.parametrize("is_correct", [True, False])
@pytest.mark.parametrize("setting", ["faults { lose }", "network fifo"])
def test_the_c_engine_agrees(spec, setting, is_correct):
    path = spec(f"{write_saga('timeout', is_correct=is_correct)}\n{setting}")
    excuses = list_excuses(path, engine="c", threads=2)
    assert excuses == ([] if is_correct else ["stuck"])


def test_a_heartbeat_to_the_serving_process_is_no_request(check_saga):
    text = write_saga("timeout", extra="timeout beat { send Ping to Bank }")
    arms = "Ping { skip }; Charge from o { decide(o); send Answer to o }"
    text = text.replace(ON_CHARGE, f"process {{ loop {{ receive {{ {arms} }} }} }}")
    assert check_saga(f"{text}\nmessage Ping") == ([], "holds")


def test_a_call_that_only_reads_is_no_request(check_saga):
    text = write_saga("call").replace("decide(o); return", "if request { decide(o) }; return")
    text = text.replace("await started", "bank.call_and_wait(Bank, false); await started")
    assert check_saga(text) == ([], "holds")


def test_an_end_on_commit_counts(check_saga):
    ending = "db.begin(); on commit { s[self].end }; db.commit(); done := true"
    text = write_saga("process").replace("atomic { done := true; s[self].end }", ending)
    assert check_saga(f"{text}\n{DATABASE}") == ([], "holds")


def test_a_step_that_is_rolled_back_does_not_count(check_saga):
    server = """var is_open: bool
        start { either { is_open := true } or { skip } }
        on Charge from o {
          if not paid[o] {
            db.begin()
            s[o].step(1)
            if is_open { db.commit(); paid[o] := true } else { db.rollback() }
          }
          if paid[o] { send Answer to o }
        }"""
    text = write_saga("timeout").replace(ON_CHARGE, server)
    assert check_saga(f"{text}\n{DATABASE}") == (["stuck"], "violated")


@pytest.mark.parametrize("is_correct", [True, False])
def test_a_local_first_step_is_followed(check_saga, is_correct):
    text = f"""history s: saga<1..1>
        role Shop {{
          var started: bool
          var done: bool
          var backoff: 0..1
          var in_stock: bool
          start {{ either {{ in_stock := true }} or {{ skip }} }}
          action place when not started {{ started := true }}
          timeout reserve when started and not done {{
            if in_stock {{ s.step(1) }}
            if in_stock or {str(is_correct).lower()} {{ done := true; s.end }}
            backoff := 1 - backoff
          }}
        }}
        guarantee all_or_compensated(s)"""
    assert check_saga(text) == (([], "holds") if is_correct else (["stuck"], "violated"))


@pytest.mark.not_in_ci("True")
@pytest.mark.parametrize("waits", [False, True])
def test_a_saga_without_a_request_may_wait_for_a_plain_action(check_saga, waits):
    text = write_saga("batching gateway", extra=HEARTBEAT)
    if waits:  # the action then runs as a thread
        text = text.replace("{ started := true }", "{ started := true; await done }")
    assert check_saga(f"{text}\nmessage Ping") == ([], "holds")


@pytest.mark.not_in_ci(but=["s[self].end", "timeout"])
@pytest.mark.parametrize("style", ["timeout", "batching gateway"])
@pytest.mark.parametrize("ending", ["s[self].end", "let me = self; s[me].end", "record_end(self)"])
def test_one_shop_does_not_hide_another(check_saga, style, ending):
    text = write_saga(style, shops=2).replace("s[self].end", ending)
    text = text.replace("bool = true", "bool = o == Shop.1")
    text = text.replace("if not seen[o]", "if o == Shop.1 and not seen[o]")
    text += "\nproc record_end(o: Shop) { s[o].end }"
    assert check_saga(text) == (["stuck"], "violated")


@pytest.mark.parametrize(("extra", "excuse"), [("", "unended_saga"), (HEARTBEAT, "stuck")])
def test_a_saga_that_need_not_start_says_so_with_a_property(spec, extra, excuse):
    text = write_saga("batching gateway", extra=f"var left: bool\n{extra}")
    text = text.replace(
        "action place when not started",
        "action leave when not started { left := true }\naction place when not (started or left)",
    )
    text += "\nmessage Ping"
    assert list_excuses(spec(text)) == [excuse]
    assert list_excuses(spec(f"{text}\n{FINISHES}")) == []


def test_the_report_names_a_property_that_replaces_the_search(spec, run_dsmc):
    text = write_saga("batching gateway", is_correct=False)
    path = spec(f"{text}\nnever stuck unrelated {{ Shop.started or not Shop.done }}")
    output = " ".join(run_dsmc("check", path, "--strict").stdout.split())
    assert "stuck before its first step is assumed to violate `unrelated`" in output


@pytest.mark.not_in_ci("49")
@pytest.mark.parametrize("seed", [49, 149])
def test_the_law_applies_to_generated_specs(seed):
    (trial,) = try_source(seed, ["saga-starts"], seed)
    assert trial.list_failures() == []
    assert sum(outcome.agrees for outcome in trial.outcomes["saga-starts"]) > 1
