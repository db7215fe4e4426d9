"""A saga that has recorded its `begin` must always be able to end."""

import pytest

from dsmc import Options, load
from dsmc.base.diagnostics import Mistakes
from dsmc.base.frozen import replace
from dsmc.checker.api import check
from dsmc.reduce.plan import Reductions
from tests.support.generator.shapes.sagas import HEARTBEAT, STYLES, write_saga
from tests.support.laws.stuck import decide_by_interpreter
from tests.support.laws.subject import Spec
from tests.support.laws.table import LAWS
from tests.support.laws.trial import run_trial, try_source

AT_REST = "all_or_compensated_at_rest"
PLAIN = Options(threads=1, hunt=False)
WITH_MONITORS = replace(PLAIN, engine="c", reductions=Reductions(after=0))
DATABASE = 'import "std/database.dsm"\nuse db: Database<bool, bool>\n'


def write(roles, *, faults=""):
    return (
        f"history s: saga<1..1>\n{roles}\nfaults {{ {faults} }}\nguarantee all_or_compensated(s)\n"
    )


def write_outbox(place, faults="restart Shop at most 1"):
    """Return a shop whose relay ends the saga once the row is saved."""
    shop = f"""role Shop {{
      stable placed: bool
      stable row: bool
      action place when not placed {{ {place} }}
      timeout relay when row {{ atomic {{ row := false; s.end }} }}
    }}"""
    return write(shop, faults=faults)


SAVE = "placed := true; row := true"
SPIN = "var lit: bool; timeout spin { lit := not lit }"
#: Either saga can end, but the first keeps the lock. Neither has a step.
KEPT_LOCK = f"""var taken: bool
role Shop[2] {{ {SPIN}
  var open: bool
  on start {{ open := true; s.begin }}
  timeout finish when open and not taken {{ taken := true; open := false; s.end }} }}"""
#: Only the second saga is stuck. The first can be refused forever, but it can also time out and end.
ONE_OF_TWO = """message Ask
message Refused
role Shop {
  start { s[(self, 1)].begin; s[(self, 2)].begin }
  process {
    loop { send Ask to Bank; receive { Refused { skip }; timeout { break } } }
    s[(self, 1)].end } }
role Bank { on Ask { reply Refused } }
role Clock { var lit: bool; fair action spin { lit := not lit } }"""
#: The shop has handlers for three messages, but only `Done` would change anything.
SECOND_ANSWER = """message Early
message Done
message Ping
role Shop { var phase: 0..2
  on start { s.begin; phase := 1 }
  on Early { if phase == 0 { phase := 1 } }
  on Ping { skip }
  on Done when phase == 1 { phase := 2; s.end } }"""
DESIGNS = {
    "never begun": (write("role Shop { action idle when false { s.begin } }"), "holds"),
    "at rest": (write("role Shop { on start { s.begin } }"), "violated"),
    "in a loop": (write(f"role Shop {{ {SPIN}; on start {{ s.begin }} }}"), "violated"),
    "only a plain action ends it": (
        write(f"role Shop {{ {SPIN}; on start {{ s.begin }}; action close {{ s.end }} }}"),
        "violated",
    ),
    "repeated after the end": (
        write("role Shop { on start { s.begin; s.end }; action again { s.begin } }"),
        "holds",
    ),
    "repeated for another node": (
        write("role Shop { on start { s[self].end }; timeout again { s[self].begin } }"),
        "holds",
    ),
    "undone without an end": (
        write("role Shop { on start { s.begin; s.step(1); s.compensate(1) } }"),
        "violated",
    ),
    "kept lock": (write(KEPT_LOCK), "violated"),
    "released lock": (write(KEPT_LOCK.replace("taken := true; ", "")), "holds"),
    "one of two": (
        write("role Shop { start { s[(self, 1)].begin; s[(self, 2)].begin; s[(self, 1)].end } }"),
        "violated",
    ),
    "outbox": (write_outbox(f"atomic {{ {SAVE}; s.begin }}"), "holds"),
    "lost row": (write_outbox("atomic { placed := true; s.begin }; row := true"), "violated"),
    "early begin": (write_outbox(f"s.begin; atomic {{ {SAVE} }}"), "violated"),
    "begin after a saved write": (
        write(
            """role Shop { stable placed: bool; var is_active: bool
              action place when not placed { atomic { placed := true; is_active := true } }
              timeout relay when is_active { s.begin; is_active := false; s.end } }""",
            faults="restart Shop at most 1",
        ),
        "violated",
    ),
    "crash for good": (write_outbox(f"atomic {{ {SAVE}; s.begin }}", "crash Shop"), "violated"),
    "rolled back": (
        DATABASE + write("role Shop { process { db.begin(); s.begin; db.rollback() } }"),
        "holds",
    ),
    "committed": (
        DATABASE + write("role Shop { process { db.begin(); s.begin; db.commit() } }"),
        "violated",
    ),
}


@pytest.fixture
def report_on(spec):
    def run(text, options=PLAIN):
        return check(*load(spec(text)), options, on_smaller=None)

    return run


@pytest.mark.not_in_ci("committed", "kept lock", "released lock", "rolled back")
@pytest.mark.parametrize("name", DESIGNS)
def test_the_definition(report_on, spec, name):
    text, verdict = DESIGNS[name]
    result = report_on(text, replace(PLAIN, minimise=False)).result(AT_REST)
    assert (result.word, result.excuses) == (verdict, ())
    assert decide_by_interpreter(spec(text))[AT_REST] == verdict


@pytest.mark.not_in_ci(but=["repeated for another node", "undone without an end"])
@pytest.mark.parametrize("name", DESIGNS)
def test_the_monitors_agree(report_on, name):
    text, verdict = DESIGNS[name]
    assert report_on(text, WITH_MONITORS).result(AT_REST).word == verdict


@pytest.mark.not_in_ci(but=["one of two", "only a plain action ends it", "undone without an end"])
@pytest.mark.parametrize("name", [name for name in DESIGNS if DESIGNS[name][1] == "violated"])
def test_every_sentence_is_true(name):
    outcomes = run_trial(Spec(name, DESIGNS[name][0]), [LAWS["causes"]], 0).outcomes["causes"]
    assert not [outcome for outcome in outcomes if outcome.differences]


@pytest.mark.not_in_ci(but=["batching gateway-True", "timeout"])
@pytest.mark.parametrize("is_correct", [True, False])
@pytest.mark.parametrize("style", STYLES)
def test_an_endless_first_request_is_a_violation(report_on, style, is_correct):
    text = write_saga(style, is_correct=is_correct)
    result = report_on(text, replace(PLAIN, minimise=False)).result(AT_REST)
    assert (result.word, result.excuses) == ("holds" if is_correct else "violated", ())


def test_a_saga_that_need_not_begin_has_no_excuse(report_on):
    text = write_saga("outbox", extra=HEARTBEAT).replace("started := true;", "")
    text = text.replace("s[self].begin", "if false { s[self].begin }") + "\nmessage Ping"
    result = report_on(text, replace(PLAIN, fail_on_caveats=True)).result(AT_REST)
    assert (result.word, result.excuses) == ("holds", ())


@pytest.mark.parametrize(
    ("text", "clause"),
    [
        (
            write_saga("timeout", is_correct=False),
            "Shop sends `Charge` forever, and gets no `Answer`",
        ),
        (
            write(SECOND_ANSWER),
            "Shop waits for `Done`",
        ),
        (
            write("var go: bool\nrole Shop { process { s.begin; await go; s.end } }"),
            "Shop waits at `await go`",
        ),
        (DESIGNS["in a loop"][0], "Shop repeats `spin` forever"),
        (DESIGNS["crash for good"][0], "Shop is down"),
    ],
    ids=["request", "message", "statement", "step", "down"],
)
def test_the_headline_says_what_the_saga_waits_for(report_on, text, clause):
    sentence = report_on(text).result(AT_REST).trace.diagnosis.sentence
    assert sentence == f"Unfinished saga: the saga of Shop has begun, but can never end; {clause}."


@pytest.mark.parametrize(
    ("code", "heading", "label"),
    [
        ("s.step(1)", "Unfinished saga", "never ends"),
        ("s.step(1); s.step(2); s.compensate(2)", "Missing compensation", "never compensates"),
    ],
    ids=["underway", "failed"],
)
def test_only_a_saga_that_has_failed_misses_a_compensation(report_on, code, heading, label):
    text = write(f"role Shop {{ on start {{ s.begin; {code} }} }}").replace("1..1", "1..2")
    trace = report_on(text).result(AT_REST).trace
    assert trace.diagnosis.sentence.startswith(f"{heading}: ")
    assert [tag.text for tag in trace.tags if tag.step is None] == [label]
    assert trace.diagnosis.name == "missing compensation"  # programs read this


def test_a_loop_says_that_a_saga_stays_unfinished(report_on):
    trace = report_on(DESIGNS["kept lock"][0]).result(AT_REST).trace
    assert trace.turning_point == "at least one saga of `s` stays unfinished, whatever work is done"


def test_the_headline_names_the_saga_that_cannot_end(report_on):
    trace = report_on(write(ONE_OF_TWO)).result(AT_REST).trace
    assert "saga 2 of Shop has begun" in trace.diagnosis.sentence


@pytest.mark.parametrize(
    ("name", "is_advised"),
    [("early begin", True), ("lost row", False), ("begin after a saved write", False)],
)
def test_a_begin_before_the_first_write_gets_advice(report_on, name, is_advised):
    trace = report_on(DESIGNS[name][0]).result(AT_REST).trace
    assert ("Record `begin` in the `atomic`" in trace.render("text")) == is_advised


@pytest.mark.parametrize(
    ("roles", "events"),
    [
        ("role Shop { on start { s.begin } }", ["begins the saga"]),
        (
            "role Shop { on start { s[self].begin; s[(self, 1)].step(1); s[(self, 1)].end(true, {1}) } }",
            [
                "begins the saga of Shop",
                "performs step 1 in saga 1 of Shop",
                "ends saga 1 of Shop in success",
            ],
        ),
        (
            "role Customer { on start { s[self].begin } }\nrole Shop { on start { s[self].end } }",
            ["begins the saga of Customer", "ends the saga of Shop"],
        ),
        (
            "role Shop { process web { s[self].end }; process job { s[(self, 1)].begin } }",
            ["begins saga 1 of Shop", "ends the saga of Shop"],
        ),
    ],
    ids=["one", "numbers", "nodes", "threads"],
)
def test_steps_name_their_saga_if_there_are_several(report_on, roles, events):
    trace = report_on(write(roles)).result(AT_REST).trace
    assert sorted(text for step in trace.steps for text in step.said) == sorted(events)
    if len(events) > 1:
        assert events[0].removeprefix("begins ") in trace.diagnosis.sentence


@pytest.mark.parametrize(
    ("statement", "repaired"),
    [
        ("begin s[self]", "s[self].begin"),
        ("end s[(self, 1)](true)", "s[(self, 1)].end"),
        ("end s[owners[1]]", "s[owners[1]].end"),
    ],
)
def test_a_leading_keyword_is_moved_behind_the_saga(report_on, statement, repaired):
    with pytest.raises(Mistakes) as caught:
        report_on(write(f"role Shop {{ on start {{ atomic {{ skip; {statement} }} }} }}"))
    assert [error.help for error in caught.value.diagnostics] == [f"write `{repaired}`"]


def test_a_late_begin_is_an_error(spec, run_dsmc):
    text = write_outbox(f"{SAVE}; s.begin").replace("s.end", "s.step(1); s.end")
    result = run_dsmc("check", spec(text))
    assert "error[D819]" in result.output
    assert result.exit_code == 2, result.output


@pytest.mark.parametrize(
    ("place", "faults", "is_warned"),
    [
        (f"{SAVE}; s.begin", "restart Shop", True),
        ("placed := true; atomic { row := true; s.begin }", "restart Shop", True),
        (f"atomic {{ {SAVE}; s.begin }}; row := true; s.begin", "restart Shop", False),
        (
            f"if row {{ placed := true }} else {{ atomic {{ {SAVE}; s.begin }} }}",
            "restart Shop",
            False,
        ),
        (f"{SAVE}; s.begin", "restart Shop between steps", False),
        (f"{SAVE}; s.begin", "", False),
    ],
)
def test_a_begin_after_the_first_write_gets_a_warning(report_on, place, faults, is_warned):
    report = report_on(write_outbox(place, faults))
    assert ("D819" in [warning.code for warning in report.warnings]) == is_warned


@pytest.mark.not_in_ci("db.commit")
@pytest.mark.parametrize(
    ("code", "warnings"),
    [
        ("db.write(true, true); s.begin", ["D819"]),
        ("db.begin(); db.write(true, true); db.commit(); s.begin", ["D851"]),
        ("db.begin(); db.write(true, true); s.begin; db.commit()", []),
    ],
)
def test_a_begin_belongs_inside_the_transaction(report_on, code, warnings):
    shop = f"role Shop {{ process {{ {code}; s.end }} }}"
    report = report_on(DATABASE + write(shop, faults="restart Shop at most 1"))
    assert [warning.code for warning in report.warnings] == warnings


def test_a_step_may_be_named_begin(report_on):
    text = """enum Step { begin, finish }
    history s: saga<Step>
    role Shop { on start { s.begin; s.step(begin); s.compensate(begin); s.end } }
    guarantee all_or_compensated(s)"""
    assert report_on(text).result(AT_REST).word == "holds"
    assert report_on(text.replace("; s.end", "")).result(AT_REST).word == "violated"


def test_the_law_applies_to_a_generated_spec():
    (trial,) = try_source(149, ["saga-starts"], 149)
    assert trial.list_failures() == []
    assert sum(outcome.agrees for outcome in trial.outcomes["saga-starts"]) > 1
