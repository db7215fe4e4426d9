"""The errors and warnings about quorums."""

import pytest

from dsmc.base.diagnostics import Mistakes
from dsmc.checker.api import check, load
from dsmc.frontend.static_warnings import list_unconfirmed_suspects
from tests.support.spec_files import check_warnings

# ----------------------------------------------------------------
# D811 appears where saving a repeated vote for the next quorum changes a verdict.

SPEC = """message M(v: 0..1)
message Go
role A[2] {{ {} }}
role B {{ stable n: 0..9; var round: 0..1; {} }}
quiescent done {{ B.1.n >= 2 }}
{}"""
SEND = "send M(0) to B.1"
TWICE = f"start {{ {SEND}; {SEND} }}"
COUNT = "on 2 of M(_) { n += 1 }"


def list_repeats(job):
    return [suspect for suspect in list_unconfirmed_suspects(job) if suspect.warning.code == "D811"]


@pytest.mark.not_in_ci(but=["loop", "restart"])
@pytest.mark.parametrize(
    ("sender", "receiver", "faults"),
    [
        (f"start {{ {SEND}; send M(1) to B.1 }}", COUNT, ""),
        (f"start {{ for i in 0..1 {{ {SEND} }} }}", COUNT, ""),
        (f"process p[2] {{ {SEND} }}", COUNT, ""),
        (f"start {{ broadcast Go to A }}; on Go {{ {SEND} }}", COUNT, ""),
        (TWICE, "on 2 of M(self.round) { n += 1 }", ""),
        (TWICE, "timeout t { round := 1 }; on 1 of M(_) when round == 1 { n += 1 }", ""),
        (TWICE, "on 2 of M(_) { n := 2 }", "faults { restart B at most 1 between steps }"),
    ],
    ids=["two values", "loop", "threads", "relay", "same round", "guard", "restart"],
)
def test_warns_if_the_verdict_depends_on_a_repeat(spec, sender, receiver, faults):
    text = SPEC.format(sender, receiver, faults)
    for option, verdict in (("", "holds"), (" counted", "violated")):
        (job,) = load(spec(text.replace("\n", option + "\n", 1)))
        assert check(job).result("done").word == verdict
        assert ("D811" in [w.code for w in check_warnings(job)]) == (verdict == "holds")


@pytest.mark.parametrize(
    ("sender", "receiver"),
    [
        (f"start {{ either {{ {SEND} }} or {{ send M(1) to B.1 }} }}", COUNT),
        ("on Go { reply M(0) }", "start { broadcast Go to A }; " + COUNT),
        (TWICE, "on 2 of M(self.round) { round += 1 }"),
    ],
)
def test_no_warning_without_a_usable_repeat(spec, sender, receiver):
    (job,) = load(spec(SPEC.format(sender, receiver, "")))
    assert "D811" not in [w.code for w in check_warnings(job)]


@pytest.mark.parametrize(
    ("process", "is_suspect"),
    [
        ("process { either { collect() } or { collect() } }", False),
        ("process { collect(); collect() }", True),
        ("process { either { collect(); collect() } or { skip } }", True),
        ("process p[2] { either { collect() } or { collect() } }", True),
    ],
)
def test_quorums_in_exclusive_branches_do_not_follow_each_other(spec, process, is_suspect):
    receiver = f"{process}; proc collect() {{ receive 2 of M(_) {{ n += 1 }} }}"
    (job,) = load(spec(SPEC.format(TWICE, receiver, "")))
    assert {suspect.likely for suspect in list_repeats(job)} == ({True} if is_suspect else set())


ONCE = f"start {{ {SEND} }}"
RECEIVE = "receive 2 of M(_) { n += 1 }"
FIRST = "on 2 of M(_) when not done { done := true; n += 1 }; var done: bool"


@pytest.mark.parametrize(
    ("sender", "receiver", "faults"),
    [
        (ONCE, COUNT, "faults { restart B at most 1 }"),
        (TWICE, f"process {{ {RECEIVE} }}", ""),
        (ONCE, f"process {{ {RECEIVE} }}", "faults { lose; duplicate }"),
        (ONCE, FIRST, "faults { duplicate }"),
    ],
    ids=["no repeat", "one quorum", "one quorum and duplicates", "one handler and duplicates"],
)
def test_the_code_rules_out_a_saved_repeat(spec, sender, receiver, faults):
    (job,) = load(spec(SPEC.format(sender, receiver, faults)))
    assert not list_repeats(job)


@pytest.mark.parametrize(
    ("receiver", "faults"),
    [
        (f"process {{ {RECEIVE}; {RECEIVE} }}", ""),
        (f"process {{ loop {{ {RECEIVE} }} }}", ""),
        (f"process {{ {RECEIVE} }}", "faults { restart B at most 1 }"),
        (f"process {{ {RECEIVE}; receive {{ M(_) {{ n += 1 }} }} }}", ""),
        (f"process {{ {RECEIVE} }}; on M(_) when n == 1 {{ n += 1 }}", ""),
        (f"process {{ {RECEIVE} }}; {FIRST}", ""),
        (f"action again {{ {RECEIVE} }}", ""),
        (f"{FIRST}; action reopen {{ done := false }}", ""),
        ("process { receive 2 of M(self.round) { n += 1 } }; action move { round := 1 }", ""),
    ],
    ids=[
        "two quorums", "loop", "restart", "plain arm", "plain handler", "quorum handler", "action",
        "reopened", "changing pattern",
    ],
)  # fmt: skip
def test_a_repeat_stays_suspect(spec, receiver, faults):
    (job,) = load(spec(SPEC.format(TWICE, receiver, faults)))
    assert list_repeats(job)


def test_a_register_that_writes_back_needs_no_search_for_repeats(spec):
    text = """message Get
        message Value
        message Put
        message Saved
        role Replica[N] { on Get { reply Value }; on Put { reply Saved } }
        role Reader[2] {
          var has_begun: bool; var reads: 0..3
          action read when not has_begun { has_begun := true; broadcast Get to Replica }
          on SIZE of Value from Replica { broadcast Put to Replica }
          on majority of Saved from Replica { reads += 1 }
        }
        const N = 4
        quiescent done { Reader.1.has_begun implies Reader.1.reads > 0 }"""
    (job,) = load(spec(text.replace("SIZE", "majority")))
    assert not list_repeats(job)

    (job,) = load(spec(text.replace("SIZE", "2")))  # four answers complete two such quorums
    assert [suspect.warning.span.line for suspect in list_repeats(job)] == [10]


def test_a_property_can_see_a_saved_repeat(spec):
    text = SPEC.format(TWICE, f"process {{ {RECEIVE} }}", "quiescent kept { network.len == 2 }")
    assert list_repeats(*load(spec(text)))


# ----------------------------------------------------------------
# D804 reports a handler only if it can take a message that a quorum is waiting for.

QUORUM = "on 2 of M(_) when not finished { finished := true; is_open := false }"


def list_codes(spec, members, options=""):
    text = f"""message M(r: 0..99) {options}
    role A[3] {{ on start {{ send M(1) to B }} }}
    role B {{ var finished: bool = false; var is_open: bool = true; var round: 0..99 = 1
      {members}
    }}"""
    (job,) = load(spec(text))
    return [warning.code for warning in check(job).warnings]


@pytest.mark.parametrize("options", ["", "synchronous"])
@pytest.mark.parametrize(
    "members",
    [
        f"{QUORUM}; on M(_) when finished {{ skip }}",
        f"{QUORUM}; on M(_) when not is_open {{ skip }}",
        "on 2 of M(r) when r == round { round := 2 }; on M(r) when r < round { skip }",
        """on 2 of M(r) as all when not finished and all.len > 1 { finished := true }
        on M(_) when finished { skip }""",
        """process { loop { receive {
          2 of M(_) when not finished { finished := true }
          M(_) when finished { break }
        } } }""",
    ],
)
def test_disjoint_guards_do_not_compete(spec, members, options):
    assert "D804" not in list_codes(spec, members, options)


@pytest.mark.parametrize("options", ["", "synchronous"])
@pytest.mark.parametrize(
    "members",
    [
        f"{QUORUM}; on M(_) {{ skip }}",
        f"{QUORUM}; on M(_) when is_open {{ skip }}",
        "on 2 of M(r) when r == round { round := 2 }; on M(r) when r <= round { skip }",
        "on 2 of M(r) as all when all.len > 2 { finished := true }; on M(_) { skip }",
        # Each quorum collects while its guard is false, so three senders never complete both.
        f"{QUORUM}; on 3 of M(_) when finished {{ skip }}",
    ],
)
def test_a_quorum_that_can_miss_a_message_is_reported(spec, members, options):
    assert "D804" in list_codes(spec, members, options)


# ----------------------------------------------------------------
# Taking an element of a quorum's bag for a message gives an error that says what it is.


@pytest.mark.parametrize("form", ["on {}", "process {{ receive {} }}"])
@pytest.mark.parametrize(
    ("fields", "value", "help"),
    [
        ("self.n, v", "max(a.v for a in answers)", "itself a value of `v`"),
        ("self.n, v", "answers.v", "itself a value of `v`"),
        ("i, v", "max(a.v for a in answers)", "a tuple `(i, v)`"),
        ("self.n, _", "max(a.v for a in answers)", "a sender"),
    ],
)
def test_the_help_names_the_elements(lowered, form, fields, value, help):
    quorum = form.format(f"2 of Got({fields}) as answers {{ n := {value} }}")
    with pytest.raises(Mistakes) as raised:
        lowered(f"""message Got(id: 0..1, v: 0..1)
        role Site[2] {{ on start {{ send Got(0, 1) to User }} }}
        role User {{ var n: 0..1 = 0; {quorum} }}""")
    (error,) = raised.value.diagnostics
    assert help in error.help
