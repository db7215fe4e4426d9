"""Values and names in patterns that cannot mean what they seem to."""

import pytest

from dsmc.checker.api import compile_job, load
from dsmc.checker.checkpoints.corrections import list_corrections
from tests.support.common import words
from tests.support.meaning.assertions import assert_agrees
from tests.support.spec_files import list_problems


def list_codes(tmp_path, text):
    return [one.code for one in list_problems(tmp_path, text)]


# ---------------------------------------------------------------- values outside a range

FOLLOWER = """enum Entry { put(n: 0..3), noop }
record Slot { n: 0..3, entry: option<Entry> = none }
message Append(entry: FIELD)
const TOP = 3
role Leader { on start { send Append(SENT) to Follower } }
role Follower {
  var last: 0..3 in {2, 3}
  var took: bool = false
  on Append(WANTED) { took := true }
}
invariant only_next { Follower.took implies Follower.last == 2 }
reachable taken { Follower.took }
invariant unsent { Follower.last == 3 implies Append(TESTED) not in network }
"""


@pytest.mark.parametrize(
    ("field", "value"),
    [
        ("Entry", "put(N)"),
        ("Entry", "Entry.put(n: N)"),
        ("option<Entry>", "some(put(N))"),
        ("(Entry, bool)", "(put(N), true)"),
        ("Slot", "Slot(N)"),
        ("Slot", "Slot(entry: some(put(N)), n: 0)"),
    ],
)
def test_a_constructor_with_a_value_out_of_range_matches_nothing(checked, field, value):
    text = FOLLOWER.replace("FIELD", field).replace("SENT", value.replace("N", "3"))
    text = text.replace("WANTED", value.replace("N", "last + 1"))
    text = text.replace("TESTED", value.replace("N", "Follower.last + 1"))
    assert words(checked(text)) == {"only_next": "holds", "taken": "reachable", "unsent": "holds"}
    assert_agrees(text)


def test_a_constant_out_of_range_matches_nothing_and_corrects_saved_work(checked, spec):
    text = FOLLOWER.replace("FIELD", "Entry").replace("SENT", "put(3)")
    text = text.replace("WANTED", "put(TOP + 1)").replace("TESTED", "put(TOP + 1)")
    assert words(checked(text)) == {"only_next": "holds", "taken": "unreachable", "unsent": "holds"}
    (job,) = load(spec(text))
    assert "variant-out-of-range" in [one.name for one in list_corrections(job, compile_job(job))]


NUMBERS = """enum Entry { put(n: 0..3), noop }
message M(o: option<0..3>, pair: (0..3, bool), many: set<0..3>)
var o: option<0..3>
var deep: option<(Entry, bool)>
action change(n in 0..3, m in option<0..3>) { o := m }
role S[2] { on start { send M(o, (0, true), {}) to R } }
role R { MEMBER }
"""


@pytest.mark.parametrize(
    ("member", "item"),
    [
        ("", "fun f() = match o { some(N) => 1, else => 0 }"),
        ("", "action a { match deep { some((put(N), _)) => { o := none } else => { } } }"),
        ("", "invariant i { M(some(N), _, _) not in network }"),
        ("", "invariant i { enabled(change(_, some(N))) }"),
        ("", "scenario s { change(N, _) }"),
        ("on M(some(N), _, _) { }", ""),
        ("on M(_, (N, true), _) { }", ""),
        ("on M(_, _, {1, N}) { }", ""),
        ("on 2 of M(o: some(N)) { }", ""),
        ("process { receive { M(some(N), _, _) { } } }", ""),
    ],
)
def test_a_number_out_of_range_is_reported(tmp_path, member, item):
    def list_for(number):
        code = (part.replace("N", number) for part in (member, item))
        return list_codes(tmp_path, NUMBERS.replace("MEMBER", next(code)) + next(code))

    assert list_for("3") == []
    assert list_for("4") in (["D831"], ["D302"])


def test_an_arm_for_another_value_of_a_constant_gets_no_warning(tmp_path):
    text = "const MODE = 1\nfun f(b: bool) = match (MODE, b) { (0, true) => 1, else => 0 }"
    assert list_codes(tmp_path, text) == []


# ---------------------------------------------------------------- names

QUORUM = """message Vote(v: 0..1)
role Voter[2] { on start { send Vote(self.index) to Learner } }
role Learner { var own: option<0..1>; var got: 0..1; MEMBER }
"""
UNUSED = "match own { some(v) => { got := 1 } none => { } }"
USED = "match own { some(v) => { got := v } none => { } }"


@pytest.mark.parametrize(
    ("member", "codes"),
    [
        (f"on 2 of Vote(v) {{ {UNUSED} }}", ["D832"]),
        (f"on 2 of Vote(v) {{ if got == 0 {{ {USED} }} }}", ["D832"]),
        (f"on 2 of Vote(v) as votes {{ {UNUSED} }}", ["D832"]),
        (f"on 2 of Vote(v) as votes {{ {USED} }}", ["D832"]),
        (f"on 2 of Vote(v) {{ got := v; {UNUSED} }}", ["D832"]),
        (f"process {{ receive 2 of Vote(v) {{ {UNUSED} }} }}", ["D832"]),
        (
            "on 2 of Vote(v) when (match (own, 0) { (some(v), _) => true, else => false }) { }",
            ["D832"],
        ),
        (f"on 2 of Vote(w) {{ {UNUSED} }}", []),
        ("on 2 of Vote(v) as votes { for v in votes { got := v } }", []),
    ],
)
def test_an_arm_cannot_silently_rebind_a_field_of_a_quorum(tmp_path, member, codes):
    assert list_codes(tmp_path, QUORUM.replace("MEMBER", member)) == codes


SERVER = """import "std/rpc.dsm"
enum Op { fetch, store }
use rpc: RemoteCall<Client, Store, ((Op, bool), bool), bool>
role Client { process { let _ = rpc.call(Store.1, ((store, true), true)) } }
role Store { on rpc.serve(_, PATTERN) { BODY; return true } }
"""


@pytest.mark.parametrize(
    ("pattern", "body", "codes"),
    [
        ("((fetch, _), _)", "skip", ["D203"]),
        ("((fetch, _), _)", "assert fetch != store", ["D203"]),
        ("(pair, _)", "let (fetch, _) = pair", ["D203"]),
        ("((op, first), _)", "assert first or op == store", []),
    ],
)
def test_a_member_in_a_tuple_of_names_is_an_error(tmp_path, pattern, body, codes):
    assert list_codes(tmp_path, SERVER.replace("PATTERN", pattern).replace("BODY", body)) == codes


def test_the_wildcard_can_be_repeated(checked):
    text = """message M(v: bool)
    fun both(_: bool, _: bool) = forall _, _ in bool: true
    role R {
      var n: 0..4 = 0
      proc one(_: bool): bool { let _ = 0; return true }
      action idle(_ in bool, _ in bool) { let _ = n }
      on start { send M(true) to self }
      on M(_) from _ in R { for _ in bool { for _ in bool { n += 1 } } }
      process { let _ = one(true); let _ = one(false); pick _ in bool; let (_, _) = (n, n) }
    }
    quiescent counted { R.n == 4 and both(true, false) }"""
    assert checked(text).result("counted").word == "holds"


# ---------------------------------------------------------------- misconfigured constants


@pytest.mark.parametrize(
    "code",
    [
        "on M(v) { match some(v) { some(K) => { took := true } else => {} } }",
        "on M(v) { match (some(v), v) { (some(K), _) => { took := true } else => {} } }",
        "on M(v) { took := match some(v) { some(0 | K) => true, else => false } }",
        "on M(K) { took := true }",
        "process { receive { M(K) { took := true } } }",
    ],
)
def test_a_pattern_compares_with_the_value_that_its_node_has_for_a_constant(checked, code):
    text = f"""const K: 1..2 = 1
    message M(v: 0..2)
    role R {{
      var took: bool = false
      on start {{ send M(2) to self }}
      {code}
    }}
    faults {{ misconfigure K in 1..2 at most 1 }}
    reachable taken {{ R.took }}"""
    assert words(checked(text))["taken"] == "reachable"
    assert_agrees(text)
