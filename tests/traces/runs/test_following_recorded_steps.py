"""Recorded steps are taken again by their action and parameters."""

from dsmc.backends.accelerated.wide import build_machine
from dsmc.backends.python.machine import PythonMachine
from dsmc.checker.api import Options, check, compile_job
from dsmc.checker.cache.last import retrace
from dsmc.traces.record.following import Follower, Path
from tests.support.generator import load_text

CHOICES = """spec s
var x: 0..4 = 0
action add(n in 1..2) { either { x += n } or { skip } }
invariant p { x < 4 }
"""
NODES = """spec s
message Ping
role Server[%d] {
  var pinged: bool
  on Ping from sender { pinged := true }
}
role Client { on start { send Ping to Server.1 } }
invariant p { not Server.1.pinged }
"""


def test_a_step_keeps_its_parameters_and_may_choose_again():
    machine = PythonMachine(compile_job(load_text(CHOICES)))
    (first,) = machine.initial()[0]
    key = next(step.key for step in machine.steps_from(first) if step.labels[0][1] == 2)
    charged = []
    follower = Follower(machine, charge=charged.append)
    paths = follower.advance(follower.advance([Path(first)], *key), *key)
    runs = [[machine.decode(state)["x"] for state in path.list_states()] for path in paths]
    assert runs == [[0, 2, 4], [0, 2, 2], [0, 0, 0]]
    assert len(charged) == 2
    assert follower.advance(paths[:1], *key) == []  # a range error
    assert follower.advance(paths, "missing", ()) == []


def test_a_step_is_found_in_an_instance_that_prints_and_numbers_its_nodes_differently():
    trace = check(load_text(NODES % 1), Options(("p",), engine="python")).result("p").trace
    machine = PythonMachine(compile_job(load_text(NODES % 3)))
    assert retrace(machine, 0, trace).length == trace.length


def test_a_wide_parameter_is_found_by_a_machine_that_samples():
    text = """spec s
        var x: 0..1000000 = 0
        var n: 0..2 = 0
        action put(v in 0..1000000) when n < 2 { x := v; n += 1 }
        invariant p { not (n == 2 and x == 777) }"""
    trace = check(load_text(text), Options(("p",), engine="symbolic")).result("p").trace
    machine = build_machine(compile_job(load_text(text)))
    assert machine.is_sampled
    assert machine.decode(retrace(machine, 0, trace).states[-1])["x"] == 777
