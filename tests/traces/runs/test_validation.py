"""The validator rejects every kind of wrong counterexample, and notices what merging may have caused."""

import pytest

from dsmc.backends.python.machine import PythonMachine
from dsmc.engine.outcome import Run
from dsmc.traces.runs.steps import ReplayError
from dsmc.traces.runs.validate import validate
from tests.support.common import words

COUNTER = """spec counter
var n: 0..4 = 0
var blink: bool = false
{fairness} action up when n < 4 {when} {{ n += 1 }}
fair action toggle {{ blink := not blink }}
invariant small {{ n < 2 }}
invariant tiny {{ n < 4 }}
transition still {{ n < 4 }}
quiescent rests {{ false }}
eventually grows {{ n > 0 }}
eventually blinks {{ blink }}
explore while n < 3
"""


@pytest.fixture
def validated(lowered):
    def run(name, path, fairness="", when="", fair=True, **details):
        machine = PythonMachine(lowered(COUNTER.format(fairness=fairness, when=when)))
        number = [prop.name for prop in machine.system.properties].index(name)
        states = [machine.encode({"n": n, "blink": bool(blink)}) for n, blink in path]
        if details.get("in_step"):
            details["target"] = states.pop()
        return validate(machine, number, Run(tuple(states), **details), fair=fair)

    return run


UP = [(n, 0) for n in range(5)]
BLINK = [(0, 0), (0, 1), (0, 0)]


@pytest.mark.parametrize(
    ("name", "path", "details"),
    [
        ("small", UP[:3], {}),
        (
            "small",
            UP[:4],
            {},
        ),  # the successors of the last states within the constraint are checked
        ("grows", BLINK, {"start": 0}),
        ("grows", BLINK, {"start": 0, "fairness": "fair", "when": "and blink"}),
        ("grows", BLINK, {"start": 0, "fairness": "strong fair", "fair": False}),
    ],
)
def test_real_counterexamples_are_accepted(validated, name, path, details):
    assert validated(name, path, **details) == frozenset()


@pytest.mark.parametrize(
    ("name", "path", "details", "why"),
    [
        ("small", UP[1:3], {}, "initial state"),
        ("small", [UP[0], UP[2]], {}, "no step leads"),
        ("small", UP[:2], {}, "does not decide"),
        ("tiny", UP, {}, "explore while"),
        ("still", UP, {"in_step": True}, "does not decide"),
        ("rests", UP[:1], {}, "does not decide"),
        ("blinks", BLINK, {"start": 0}, "does not decide"),
        ("grows", BLINK[:2], {"start": 0}, "does not return"),
        ("grows", BLINK[:1], {"start": 0}, "fairness constraint of toggle"),
        ("grows", BLINK, {"start": 0, "fairness": "fair"}, "fairness constraint of up"),
        ("grows", BLINK, {"start": 0, "fairness": "strong fair", "when": "and blink"}, "of up"),
    ],
)
def test_wrong_counterexamples_are_rejected(validated, name, path, details, why):
    with pytest.raises(ReplayError, match=why):
        validated(name, path, **details)


RETRY = """spec retry
message Ping
role Client {{
  var gave_up: bool = false
  {client}
}}
role Server[2] {{
  var listening: bool = false
  on Ping when listening {{ skip }}
}}
{claim}
"""
GIVES_UP = "eventually p { Client.1.gave_up }"
SEND = "send Ping to Server.1"


@pytest.mark.parametrize("faults", ["", "duplicate", "duplicate; lose", "lose at most 1"])
@pytest.mark.parametrize(
    ("client", "claim", "verdict"),
    [
        (f"timeout t {{ either {{ {SEND} }} or {{ gave_up := true }} }}", GIVES_UP, "violated"),
        (
            "timeout t { either { broadcast Ping to Server } or { gave_up := true } }",
            GIVES_UP,
            "violated",
        ),
        (f"timeout t {{ {SEND} }}; timeout u {{ gave_up := true }}", GIVES_UP, "holds"),
        (f"timeout t {{ {SEND} }}", "quiescent p { false }", "holds"),
        (f"action t {{ {SEND} }}", "quiescent p { false }", "violated"),
    ],
)
def test_a_merged_send_is_a_step(checked, client, claim, verdict, faults):
    assert words(checked(RETRY.format(client=client, claim=claim), faults)) == {"p": verdict}


def test_a_lasso_takes_the_fair_steps_that_only_send(checked):
    report = checked(RETRY.format(client=f"timeout t {{ {SEND} }}", claim=GIVES_UP))
    trace = report.result("p").trace
    assert trace.steps[trace.loop + 1].title == "t"


def test_next_counts_merged_sends(checked):
    client = f"start {{ {SEND} }}; action t {{ {SEND} }}; timeout u {{ gave_up := true }}"
    text = RETRY.format(client=client, claim="ltl p { next Client.1.gave_up }")
    assert words(checked(text, "duplicate")) == {"p": "violated"}


def test_a_merged_message_still_blocks_its_queue(checked):
    text = """spec queue
        network fifo
        message M
        message Done
        role A { start { send M to B.1; send M to B.1; send Done to B.1 } }
        role B {
          var n: 0..2 = 0
          var done: bool = false
          on M { n := min(n + 1, 2) }
          on Done { done := true }
        }
        invariant both { B.1.done implies B.1.n == 2 }
    """
    assert words(checked(text, "duplicate")) == {"both": "holds"}
    assert words(checked(text, "duplicate; lose M at most 1")) == {"both": "violated"}


def test_a_synchronous_receipt_does_not_explain_a_message_in_flight(checked):
    report = checked("""spec rings
        message Ring synchronous
        message Late
        role Caller {
          var armed: bool = false
          start { send Late to self }
          timeout call when armed { broadcast Ring to Phone }
          on Late when armed { skip }
        }
        role Phone[2] { var rang: bool = false; on Ring { rang := true } }
        eventually rings { exists p in Phone: p.rang }
    """)
    assert "Caller does not accept it: `armed` is false" in report.result("rings").trace.reasons[-1]
