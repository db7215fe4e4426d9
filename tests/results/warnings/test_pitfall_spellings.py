"""A warning depends on what the code does, and not on the order or the form of its statements."""

import pytest

from dsmc.base.diagnostics.codes import CODES
from dsmc.checker.api import load, program_of
from tests.support.spec_files import find_pitfalls

pytestmark = pytest.mark.quick


@pytest.fixture
def list_codes(spec):
    def list_for(text):
        (job,) = load(spec(text))
        return {warning.code for warning in find_pitfalls(program_of(job))}

    return list_for


STORE = """history tx: transactions<1..2, 0..1> = 0
role Store {
  stable rows: map<1..2, 0..1>
  var small: bool = false
  proc put(k: 1..2) { atomic { tx.write(k, 1); rows[k] := 1 } }
  on restart { tx.recover(rows) }
  CODE
}
guarantee atomicity(tx)
"""


@pytest.mark.parametrize(
    ("code", "is_torn"),
    [
        ("put(1); if small { tx.commit; return }; put(2); tx.commit", True),
        ("atomic { put(1); if small { tx.commit; return } }; put(2); tx.commit", True),
        ("put(1)", True),
        ("put(1); if small { tx.commit } else { tx.abort }", False),
        ("if small { put(1); tx.commit; return }; put(2); tx.commit", False),
        ("atomic { put(1); put(2) }; tx.commit", False),
    ],
)
def test_a_commit_ends_only_its_own_path(list_codes, code, is_torn):
    text = STORE.replace("CODE", f"on start {{ tx.begin; {code} }}")
    assert ("D865" in list_codes(text)) == is_torn


@pytest.mark.parametrize(
    ("code", "is_separable"),
    [
        ("if b {} else { send M to B.1 }; if not b { send M to B.2 }", True),
        ("var c: bool = b; if c { send M to B.1 }; c := false; if not c { send M to B.2 }", True),
        ("send M to B.1; atomic { send M to B.2 }", True),
        ("if b { send M to B.1; return }; send M to B.2", False),
        ("atomic { send M to B.1; broadcast M to B }", False),
    ],
)
def test_two_sends_on_one_path_of_start(list_codes, code, is_separable):
    text = CODES["D806"].wrong.replace("start { broadcast M to B", "var b: bool; start { " + code)
    assert ("D806" in list_codes(text)) == is_separable


SAGA = """message Done
history s: saga<1..1>
var waiting: bool = true
fun is_waiting(): bool = waiting
role Service { on start { send Done to Shop } }
role Shop {
  start { s.begin }
  timeout give_up when waiting { waiting := false; s.end }
  HANDLER
}
guarantee all_or_compensated(s)
"""


@pytest.mark.parametrize(
    "handler",
    [
        "on Done when is_waiting() { s.step(1) }",
        "on Done { require waiting; s.step(1) }",
        "on Done { let wanted = waiting; if wanted { s.step(1) } }",
        "on 1 of Done when waiting { s.step(1) }",
    ],
)
def test_any_test_can_discard_a_late_reply(list_codes, handler):
    assert "D819" in list_codes(SAGA.replace("HANDLER", handler))


@pytest.mark.parametrize(
    ("code", "is_linked"),
    [
        ("for k in 1..2 { if k == 2 { send Go to A.2 }; b.send(k) }", True),
        ("either { send Go to A.2 } or { b.send(1) }", True),
        ("send Go to A.2; b.send(1)", False),
    ],
)
def test_a_side_channel_may_stand_before_the_event(list_codes, code, is_linked):
    text = CODES["D884"].wrong.replace("b.send(1); broadcast M(1) to A; send Go to A.2", code)
    assert ("D884" in list_codes(text)) == is_linked


@pytest.mark.parametrize(
    "code",
    [
        "process { receive 2 of M { skip } }; process { receive { M { skip } } }",
        "on 2 of M { skip }; on M when {a for a in A if is_same(a, peer)}.len == 1 { skip }",
    ],
)
def test_any_receiver_can_compete_with_a_quorum(list_codes, code):
    assert "D804" in list_codes(f"""message M
        role A[3] {{ start {{ send M to B.1 }} }}
        fun is_same(a: A, b: A): bool = a == b
        role B {{ var peer: A = A.1; {code} }}""")


@pytest.mark.parametrize(("asked", "told"), [("others", "A"), ("A", "others")])
def test_a_reply_belongs_to_its_own_handler(list_codes, asked, told):
    codes = list_codes(f"""message Ask
        message Tell
        message Ack
        role A[2] {{
          on start {{ broadcast Ask to {asked}; broadcast Tell to {told} }}
          on Ask from p {{ send Ack to p }}
          on Tell from p {{ skip }}
          on all of Ack {{ skip }}
        }}""")
    assert ("D827" in codes) == (asked == "others")


@pytest.mark.parametrize(
    ("code", "is_lost"),
    [
        ("for k in 1..2 { kept := seen; seen := true }", False),
        ("for k in 1..2 { kept := seen }; seen := true", True),
    ],
)
def test_the_next_iteration_can_read_a_write_in_on_crash(list_codes, code, is_lost):
    role = f"role A {{ var seen: bool; stable kept: bool; on crash {{ {code} }} }}"
    assert bool(list_codes(role + "\nfaults { restart A }")) == is_lost
