"""The unordered network proves a property at rest for FIFO links, unless a message can block a queue."""

from random import Random

import pytest

from dsmc.backends.python.machine import PythonMachine
from dsmc.checker.api import Options, check, program_of
from dsmc.checker.plan.unordered import list_preserved, without_order
from dsmc.frontend.lower import lower
from dsmc.ir.system import Quiescent, Storage
from tests.support.common import is_many_profile, words
from tests.support.generator import load_text

WINDOW = """spec window
network fifo
message Data(n: 1..2)
message Ack(n: 0..2)
role Sender {
  var acked: 0..2 = 0
  timeout resend when acked < 2 { send Data(1) to Receiver; send Data(2) to Receiver }
  on Ack(n) { acked := max(acked, n) }
}
role Receiver {
  var got: 0..2 = 0
  on Data(n) { if n == got + 1 { got := n }; reply Ack(got) }
}
quiescent complete { Receiver.got == 2 }
"""
OPEN = "on Open { got += 0 }"
#: The messages that are sent, and their handlers.
BLOCKED = {
    "guard": (["Data(1)", "Open"], [OPEN, "on Data(n) when 0 in got { got += n }"]),
    "content": (["Data(1)", "Data(2)"], ["on Data(2) { got += 2 }"]),
    "require": (["Data(1)", "Open"], [OPEN, "on Data(n) { require 0 in got; got += n }"]),
    "unhandled": (["Data(1)", "Open"], [OPEN]),
    "process": (["Data(1)", "Open"], ["process { receive { Open { got += 0 } } }"]),
}
DATA_HANDLERS = (
    "on Data(n) { got += n }",
    "on Data(n) { if 0 in got { got += n } }",
    "on Data(n) { got := {n}; send Open to B }",
    "on Data(n) when got.len < 2 { got += n }",
    "on Data(n) { await 0 in got; got += n }",
    "process { receive { Data(n) { got += n } timeout { skip } } }",
)
FAULTS = ("lose", "duplicate", "reorder", "partition", "crash B", "restart B", "pause B", "slow B")


def build_program(messages, handlers, faults=""):
    sends = "; ".join(f"send {message} to B" for message in messages)
    text = f"""spec s
    network fifo
    message Data(n: 1..2)
    message Open
    role A {{ on start {{ {sends} }} }}
    role B {{ var got: set<0..2> = {{}}; {"; ".join(handlers)} }}
    faults {{ {faults} }}
    """
    return program_of(load_text(text))


def list_values_at_rest(system):
    machine = PythonMachine(system)
    hidden = (Storage.INTERNAL, Storage.CONTROL)
    names = [variable.name for variable in system.variables if variable.storage not in hidden]
    pending = list(machine.initial()[0])
    seen = set(pending)
    at_rest = set()
    while pending:
        state = pending.pop()
        steps = [step for step in machine.steps_from(state) if step.target != state]
        if not any(step.action.origin.kind.is_work for step in steps):
            at_rest.add(tuple(map(machine.decode(state).get, names)))
        successors = {step.target for step in steps}
        pending += successors - seen
        seen |= successors
    return at_rest


def keeps_states_at_rest(program):
    queues = lower(program)
    bags = lower(without_order(program, queues))
    return list_values_at_rest(queues) <= list_values_at_rest(bags)


def allows_proof(program):
    system = lower(program)
    return without_order(program, system) and Quiescent in list_preserved(program, system)


@pytest.mark.parametrize("name", BLOCKED)
def test_a_blocked_queue_gets_no_proof(name):
    program = build_program(*BLOCKED[name])
    assert not keeps_states_at_rest(program)
    assert not allows_proof(program)


@pytest.mark.parametrize("seed", range(300 if is_many_profile() else 5))
def test_the_unordered_network_has_every_state_at_rest(seed):
    rng = Random(seed)
    while True:
        messages = rng.choices(("Data(1)", "Data(2)", "Open"), k=3)
        handlers = [OPEN, rng.choice(DATA_HANDLERS)]
        faults = "; ".join(f"{fault} at most 1" for fault in rng.sample(FAULTS, 2))
        program = build_program(messages, handlers, faults)
        if allows_proof(program):
            break
    assert keeps_states_at_rest(program)


def test_a_resent_window_is_proved():
    assert words(check(load_text(WINDOW), Options(threads=1))) == {"complete": "holds"}


def test_a_proof_at_rest_does_not_show_that_nothing_is_stuck():
    text = WINDOW.replace("quiescent", "never stuck").replace("n == got + 1", "n == 1")
    assert words(check(load_text(text), Options(threads=1)))["complete"] != "holds"
