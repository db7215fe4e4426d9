"""A saga that retries forever before its first event is reported, however it asks for the step."""

import pytest

from dsmc import Options, check, load

ORCHESTRATORS = {
    "timeout": """timeout ask when started and not done { send Charge to Bank }
        on Answer when not done { finish() }""",
    "process": """process {
          await started
          loop { send Charge to Bank; receive { Answer { break }; timeout { skip } } }
          finish()
        }""",
    "gateway": """timeout ask when started and not done { send Order to Gateway }
        on Answer when not done { finish() }""",
    "queue": """process { await started; jobs.publish(self) }
        on Answer when not done { finish() }""",
    "call": """process {
          await started
          loop { let answer = bank.call(Bank, true); if answer == some(true) { break } }
          finish()
        }""",
}
SERVERS = {
    "gateway": "on Forwarded(o) { decide(o); if answers(o) { send Answer to o } }",
    "queue": "on jobs.deliver(o) { decide(o); if answers(o) { send Answer to o } else { throw } }",
    "call": "on bank.serve(o, request) { decide(o); return answers(o) }",
}
DECLARATIONS = {
    "gateway": """message Order
        message Forwarded(shop: Shop)
        role Gateway { on Order from o { send Forwarded(o) to Bank } }""",
    "queue": """import "std/queue.dsm"
        use jobs: Queue<Bank, Shop>""",
    "call": """import "std/rpc.dsm"
        use bank: RemoteCall<Shop, Bank, bool, bool>""",
}
DATABASE = 'import "std/database.dsm"\nuse db: Database<bool, bool>\n'
DIRECT = "on Charge from o { decide(o); if answers(o) { reply Answer } }"


def write_saga(style, *, is_correct=True, shops=1, extra=""):
    """The bank may decline a charge. Only the correct one then answers."""
    return f"""{DECLARATIONS.get(style, "")}
        message Charge
        message Answer
        history s: saga<1..1>
        role Shop[{shops}] {{
          var started: bool
          var done: bool
          action place when not started {{ started := true }}
          proc finish() {{ atomic {{ done := true; s[self].end }} }}
          {ORCHESTRATORS[style]}
          {extra}
        }}
        role Bank {{
          var seen: map<Shop, bool>
          var paid: map<Shop, bool>
          fun answers(o: Shop): bool = {"true" if is_correct else "paid[o]"}
          atomic proc decide(o: Shop) {{
            if not seen[o] {{ either {{ paid[o] := true; s[o].step(1) }} or {{ skip }} }}
            seen[o] := true
          }}
          {SERVERS.get(style, DIRECT)}
        }}
        never stuck finishes {{ forall o in Shop: o.done or not o.started }}
        guarantee all_or_compensated(s)"""


def check_saga(path, **options):
    """Return the excuses of the guarantee, and the verdict on the spec's own property."""
    report = check(*load(path), Options(hunt=False, fail_on_caveats=True, **options))
    result = report.result("all_or_compensated_at_rest")
    assert result.word == "holds"
    assert not result.excuse_doubt
    return [excuse.name for excuse in result.excuses], report.result("finishes").word


@pytest.mark.slow
@pytest.mark.parametrize("is_correct", [True, False])
@pytest.mark.parametrize(
    ("style", "shops"), [*((style, 1) for style in ORCHESTRATORS), ("timeout", 2)]
)
def test_the_excuse_agrees_with_an_explicit_property(spec, style, shops, is_correct):
    path = spec(write_saga(style, is_correct=is_correct, shops=shops))
    assert check_saga(path) == (([], "holds") if is_correct else (["stuck"], "violated"))


@pytest.mark.slow
def test_an_idle_orchestrator_with_a_heartbeat_is_not_stuck(spec):
    text = write_saga("timeout", extra="timeout beat { send Ping to self }\non Ping { skip }")
    assert check_saga(spec(f"message Ping\n{text} never stuck")) == ([], "holds")


@pytest.mark.slow
def test_a_declined_first_step_needs_an_end(spec):
    text = write_saga("timeout", extra="on Declined { done := true }")
    text = text.replace(
        "answers(o) { reply Answer }", "paid[o] { reply Answer } else { reply Declined }"
    )
    assert check_saga(spec(f"message Declined\n{text}")) == (["unended_saga"], "holds")


@pytest.mark.slow
@pytest.mark.parametrize("is_correct", [True, False])
@pytest.mark.parametrize("setting", ["faults { lose }", "network fifo"])
def test_the_c_engine_agrees(spec, setting, is_correct):
    path = spec(f"{write_saga('timeout', is_correct=is_correct)}\n{setting}")
    excuses, _ = check_saga(path, engine="c", threads=2)
    assert excuses == ([] if is_correct else ["stuck"])


@pytest.mark.slow
def test_a_heartbeat_to_the_serving_process_is_no_request(spec):
    text = write_saga("timeout", extra="timeout beat { send Ping to Bank }")
    arms = "Ping { skip }; Charge from o { decide(o); send Answer to o }"
    text = text.replace(DIRECT, f"process {{ loop {{ receive {{ {arms} }} }} }}")
    assert check_saga(spec(f"message Ping\n{text}")) == ([], "holds")


@pytest.mark.slow
def test_a_call_that_only_reads_is_no_request(spec):
    text = write_saga("call").replace("decide(o); return", "if request { decide(o) }; return")
    text = text.replace("await started", "bank.call_and_wait(Bank, false); await started")
    assert check_saga(spec(text)) == ([], "holds")


@pytest.mark.slow
def test_an_end_on_commit_counts(spec):
    ending = "db.begin(); on commit { s[self].end }; db.commit(); done := true"
    text = write_saga("process").replace("atomic { done := true; s[self].end }", ending)
    assert check_saga(spec(DATABASE + text)) == ([], "holds")


@pytest.mark.slow
def test_a_step_that_is_rolled_back_does_not_count(spec):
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
    text = write_saga("timeout").replace(DIRECT, server)
    assert check_saga(spec(DATABASE + text)) == (["stuck"], "violated")
