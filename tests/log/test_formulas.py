"""`log check` judges temporal formulas on the run with its last state repeated."""

import json
from itertools import groupby
from random import Random

import pytest

import dsmc


@pytest.fixture
def judge(spec, tmp_path):
    def check(text, lines, **options):
        """Return the violated properties, or else the verdict. Without options the logs are complete."""
        log = tmp_path / "run.jsonl"
        log.write_text("".join(json.dumps(line) + "\n" for line in lines))
        report = dsmc.check_logs(spec(text), log, **(options or {"complete": True}))
        if report.conforms and report.violations:
            return [violation.name for violation in report.violations]
        return report.verdict

    return check


def log(*events):
    return [{"node": "Desk", "event": event} for event in events]


DESK = """event asked
event dropped
event served
enum Phase { idle, waiting, lost, done }
role Desk {
  var phase: Phase = idle
  action ask when phase != waiting { phase := waiting; emit asked }
  timeout drop when phase == waiting { phase := lost; emit dropped }
  timeout serve when phase == waiting { phase := done; emit served }
}
"""
ANSWERED = "answered: Desk.phase == waiting leads to Desk.phase == done"


@pytest.mark.parametrize(
    ("events", "expected"),
    [
        ("asked served", "conforms"),
        ("asked dropped", ["answered"]),
        ("asked dropped asked served", "conforms"),
        ("asked served asked dropped", ["answered"]),
    ],
)
def test_a_request_without_an_answer_violates_complete_logs(judge, events, expected):
    assert judge(DESK + ANSWERED, log(*events.split())) == expected


def test_the_answer_may_yet_come_unless_the_logs_are_complete(judge):
    assert judge(DESK + ANSWERED, log("asked", "dropped"), partial=True) == "conforms"
    assert judge(DESK + ANSWERED, log("asked", "dropped"), complete=False) == "unknown"


def test_another_matching_run_may_satisfy_the_formula(judge):
    text = DESK.replace("phase := lost;", "either { phase := lost } or { phase := done };")
    assert judge(text + ANSWERED, log("asked", "dropped", "asked", "dropped")) == "conforms"


@pytest.mark.parametrize(("value", "expected"), [("done", "conforms"), ("idle", ["answered"])])
def test_unlogged_work_after_the_last_line_counts(judge, value, expected):
    text = DESK.replace(
        "  timeout serve",
        f"  fair action mend when phase == lost {{ phase := {value} }}\n  timeout serve",
    )
    assert judge(text + ANSWERED, log("asked", "dropped")) == expected


def test_a_formula_hides_no_deadlock(judge):
    text = """event asked
    role Desk {
      var is_waiting: bool = false
      process { is_waiting := true; emit asked; await not is_waiting }
      timeout poll { is_waiting := is_waiting }
    }
    ltl settles { always (Desk.is_waiting implies (always Desk.is_waiting)) }"""
    assert judge(text, log("asked")) == ["no_deadlock"]


@pytest.mark.parametrize(
    "goal", ["Desk.answer? == 1", "Desk.answers.last == 1", "Desk.answers[0] == 1"]
)
def test_a_goal_may_be_undefined_until_it_is_true(judge, goal):
    text = f"""event asked
    event served
    role Desk {{
      var is_asked: bool = false
      var answer: option<0..1> = none
      var answers: seq<0..1, 1> = []
      action ask when not is_asked {{ is_asked := true; emit asked }}
      action serve when answer == none {{ answer := some(1); answers := [1]; emit served }}
    }}
    answered: Desk.is_asked leads to {goal}"""
    assert judge(text, log("asked", "served")) == "conforms"
    assert judge(text, log("asked")) == ["answered"]


def test_a_formula_sees_the_messages_in_flight(judge):
    text = """message Ping
    event asked
    role Desk { action ask { send Ping to Back; emit asked } }
    role Back { var is_done: bool = false; on Ping { is_done := %s } }
    answered: Ping in network leads to Back.is_done"""
    assert judge(text % "true", log("asked")) == "conforms"
    assert judge(text % "false", log("asked")) == ["answered"]


def test_availability_is_judged_too(judge):
    text = """event asked
    event served
    history r: register<bool> = false
    role Desk {
      var is_open: bool = false
      action ask when not is_open { is_open := true; begin r.read; emit asked }
      action serve when is_open { is_open := false; end r.read -> false; emit served }
    }
    guarantee available(r)"""
    assert judge(text, log("asked", "served")) == "conforms"
    assert judge(text, log("asked", "served", "asked")) == ["available"]
    assert judge(text, log("asked", "served", "asked"), partial=True) == "conforms"


ORDERS = """symbols Order[2]
event placed(order: Order)
event shipped(order: Order)
event lost(order: Order)
event restarted
role Desk {
  stable placed_orders: set<Order> = {}
  volatile open: set<Order> = {}
  stable sent: set<Order> = {}
  action place(o in Order) when o not in placed_orders {
    atomic { placed_orders += o; open += o; emit placed(o) }
  }
  action ship(o in open) { atomic { open -= o; sent += o; emit shipped(o) } }
  action lose(o in open) { atomic { open -= o; emit lost(o) } }
  on restart { emit restarted }
}
faults { restart Desk at most 1 }
"""
DELIVERED = "delivered: forall o in Order: o in Desk.open leads to o in Desk.sent"


def log_orders(ends):
    """Log 30 orders. `ends` has the last event of those that are not shipped, or None."""
    for order in range(1, 31):
        yield {"node": "Desk", "event": "placed", "order": order}
        if event := ends.get(order, "shipped"):
            yield {"node": "Desk", "event": event, "order": order}


@pytest.mark.parametrize(
    "formula",
    [
        DELIVERED,
        "ltl delivered { always (forall o in Order: (o in Desk.open implies (eventually o in Desk.sent))) }",
    ],
)
def test_a_formula_is_judged_for_each_of_many_ids(judge, formula):
    assert judge(ORDERS + formula, log_orders({})) == "conforms"
    assert judge(ORDERS + formula, log_orders({17: "lost"})) == ["delivered"]


def test_a_restart_after_the_last_line_of_an_id_counts(judge):
    formula = "ltl kept { forall o in Order: (always (o in Desk.open implies (eventually o in Desk.sent))) }"
    assert judge(ORDERS + formula, [*log_orders({}), *log("restarted")]) == "conforms"
    assert judge(ORDERS + formula, [*log_orders({30: None}), *log("restarted")]) == ["kept"]


def test_a_formula_about_all_ids_together_is_not_judged_for_each(judge):
    formula = "ltl some_order { exists o in Order: (eventually o in Desk.sent) }"
    assert judge(ORDERS + formula, log_orders({17: "lost"})) == "unknown"


DIAL = """event turned(value: 0..2)
role Desk {
  var value: 0..2 = 0
  action turn(v in 0..2) { value := v; emit turned(v) }
}
"""


def draw_formula(rng, depth):
    """Return a formula, and a function that evaluates it on the values of a run from some point on."""
    if depth == 0:
        value = rng.randrange(3)
        return f"(Desk.value == {value})", lambda run: run[0] == value
    left, holds = draw_formula(rng, depth - 1)
    right, other_holds = draw_formula(rng, rng.randrange(depth))

    def holds_until(run):
        return other_holds(run) or (holds(run) and len(run) > 1 and holds_until(run[1:]))

    meanings = {
        f"(not {left})": lambda run: not holds(run),
        f"({left} and {right})": lambda run: holds(run) and other_holds(run),
        f"({left} or {right})": lambda run: holds(run) or other_holds(run),
        f"(next {left})": lambda run: holds(run[1:] or run),
        f"(always {left})": lambda run: all(holds(run[n:]) for n in range(len(run))),
        f"(eventually {left})": lambda run: any(holds(run[n:]) for n in range(len(run))),
        f"({left} until {right})": holds_until,
    }
    return rng.choice(list(meanings.items()))


@pytest.mark.parametrize("seed", range(40))
def test_a_random_formula_means_what_its_definition_says(judge, seed):
    rng = Random(seed)
    formula, holds = draw_formula(rng, 3)
    text = (
        f"{DIAL}ltl drawn {{ next {formula} }}"
        if seed % 2
        else f"{DIAL}ltl drawn {{ eventually {formula} }}"
    )
    for _ in range(3):
        values = [rng.randrange(3) for _ in range(rng.randint(1, 5))]
        lines = [{"node": "Desk", "event": "turned", "value": value} for value in values]
        run = [
            value for value, _ in groupby([0, *values])
        ]  # a step that changes nothing is no step
        rests = [run[1:] or run] if seed % 2 else [run[n:] for n in range(len(run))]
        assert judge(text, lines) == ("conforms" if any(map(holds, rests)) else ["drawn"])
