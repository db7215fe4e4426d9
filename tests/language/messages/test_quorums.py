"""Handlers that wait for many: the counts and verdicts are derived from the manual."""

from __future__ import annotations

from collections.abc import Callable

import pytest

from dsmc.checker.api import Report
from tests.support.common import size, words

pytestmark = pytest.mark.verdicts

Checked = Callable[..., Report]

VOTES = """spec votes
message Vote(yes: bool)
role Voter[3] {{ start {{ send Vote(self != Voter.3) to Counter.1 }} }}
role Counter {{
  var rounds: 0..3 = 0
  var agreed: 0..3 = 0
  {handler}
}}
reachable counted {{ Counter.1.rounds > 0 }}
reachable twice {{ Counter.1.rounds > 1 }}
reachable two_yes {{ Counter.1.agreed == 2 }}
reachable one_yes {{ Counter.1.agreed == 1 }}
"""
COUNT = "rounds += 1; agreed := count(v for v in votes if v)"


def votes(handler: str) -> str:
    return VOTES.format(handler=handler)


def test_a_majority(checked: Checked) -> None:
    """Two of three; the third is collected for a next time that never comes."""
    report = checked(votes(f"on quorum of Vote(yes) from Voter as votes {{ {COUNT} }}"))
    assert words(report) == {
        "counted": "reachable", "twice": "unreachable", "two_yes": "reachable",
        "one_yes": "reachable",
    }  # fmt: skip
    # Nobody, one of 3, two of 3 (which have been counted), and then the third.
    assert size(report) == (1 + 3 + 3 + 3, 3 + 6 + 3)


@pytest.mark.parametrize(("number", "rounds"), [(1, 3), (2, 1), (3, 1)])
def test_so_many(checked: Checked, number: int, rounds: int) -> None:
    """What was collected is forgotten when the handler runs: three votes are one round of three,
    one of two, three of one."""
    report = checked(
        votes(f"on {number} of Vote(yes) from Voter as votes {{ {COUNT} }}")
        + f"quiescent rounds {{ Counter.1.rounds == {rounds} }}\n"
    )
    assert words(report)["rounds"] == "holds"


def test_different_senders(checked: Checked) -> None:
    """Two messages of one node are one voice; the second stays in flight."""
    report = checked("""spec voices
        message Vote
        role Voter[2] {
          start { if self == Voter.1 { send Vote to Counter.1; send Vote to Counter.1 } }
        }
        role Counter {
          var done: bool = false
          on 2 of Vote from Voter { done := true }
        }
        reachable done { Counter.1.done }
        """)
    assert words(report) == {"done": "unreachable"}
    assert size(report) == (2, 1)


def test_a_duplicate_is_no_voice(checked: Checked) -> None:
    """A copy of a vote makes no majority."""
    text = """spec copies
        message Vote
        role Voter[3] { start { if self == Voter.1 { send Vote to Counter.1 } } }
        role Counter {
          var done: bool = false
          on quorum of Vote from Voter { done := true }
        }
        reachable done { Counter.1.done }
        """
    assert words(checked(text, "duplicate at most 2"))["done"] == "unreachable"
    both = text.replace("self == Voter.1", "self != Voter.3")
    assert words(checked(both, "duplicate at most 1"))["done"] == "reachable"


def test_a_guard_over_what_was_collected(checked: Checked) -> None:
    """It runs when there are enough and the guard accepts them: here with the one who said no."""
    report = checked(
        votes(
            "on 2 of Vote(yes) from Voter as votes when exists v in votes: not v "
            "{ rounds += 1; agreed := count(v for v in votes if v) }"
        )
        + "invariant with_a_no { Counter.1.rounds > 0 implies Counter.1.agreed < 3 }\n"
        + "quiescent done { Counter.1.rounds == 1 }\n"
    )
    found = words(report)
    assert found["with_a_no"] == found["done"] == "holds"
    assert found["two_yes"] == "reachable"  # all three, the last of them said no
    assert found["one_yes"] == "reachable"


def test_a_guard_that_becomes_true_later(checked: Checked) -> None:
    """A full quorum waits for its guard."""
    report = checked(
        votes(
            "var ready: bool = false\n"
            "  timeout get_ready when not ready { ready := true }\n"
            f"  on 3 of Vote(yes) from Voter as votes when ready {{ {COUNT} }}"
        )
        + "invariant ready_first { Counter.1.rounds > 0 implies Counter.1.ready }\n"
        + "quiescent done { Counter.1.rounds == 1 and Counter.1.agreed == 2 }\n"
    )
    assert words(report)["ready_first"] == words(report)["done"] == "holds"


def test_senders_as_what_is_bound(checked: Checked) -> None:
    """Where the pattern binds nothing, `as` names the senders."""
    report = checked("""spec senders
        message Vote
        role Voter[3] { start { send Vote to Counter.1 } }
        role Counter {
          var who: set<Voter> = {}
          on 2 of Vote from Voter as voters { who := {v for v in voters} }
        }
        invariant two_of_them { Counter.1.who.len in {0, 2} }
        reachable first_and_third { Counter.1.who == {Voter.1, Voter.3} }
        """)
    assert words(report) == {"two_of_them": "holds", "first_and_third": "reachable"}


def test_a_crash_forgets(checked: Checked) -> None:
    """Who comes back has heard nobody, so one vote before and one after are none of two."""
    text = votes(f"stable back: bool = false\n  on restart {{ back := true }}\n"
                 f"  on quorum of Vote(yes) from Voter as votes {{ {COUNT} }}")  # fmt: skip
    text = text.replace("Voter[3]", "Voter[2]").replace("Voter.3", "Voter.1")
    report = checked(
        text + "quiescent counted_or_back { Counter.1.rounds == 1 or Counter.1.back }\n"
        "quiescent always_counted { Counter.1.rounds == 1 }\n",
        "restart Counter at most 1 between steps",
    )
    assert words(report)["counted_or_back"] == "holds"
    assert words(report)["always_counted"] == "violated"


def test_receive_in_a_process(checked: Checked) -> None:
    """The same in sequential code."""
    report = checked(
        votes(
            "process { receive quorum of Vote(yes) from Voter as votes { atomic { "
            f"{COUNT} }} }} }}"
        )
        + "quiescent done { Counter.1.rounds == 1 }\n"
    )
    found = words(report)
    assert found["done"] == found["no_deadlock"] == "holds"
    assert found["two_yes"] == found["one_yes"] == "reachable"
    assert found["twice"] == "unreachable"


def test_the_answer_of_an_operation_is_what_was_collected(checked: Checked) -> None:
    """The end belongs to the step that takes the last message: it knows what that one brings."""
    report = checked("""spec reads
message Get
message Got(v: 0..1)
history reg: register<0..1> = 1
role Replica[2] { on Get { reply Got(1) } }
role Client {
  process {
    begin reg.read
    broadcast Get to Replica
    receive 2 of Got(v) from Replica as found { end reg.read -> if found.len == 2 then 1 else 0 }
  }
}
guarantee linearizable(reg)
""")
    assert words(report)["linearizable"] == "holds"


def test_a_quorum_or_something_else(checked: Checked) -> None:
    """Two quorums, a message and a timeout: whichever comes first; who waits again begins anew."""
    report = checked("""spec waits
message Vote(yes: bool)
role Voter[3] { start { pick yes in bool; send Vote(yes) to Counter.1 } }
role Counter {
  var got: 0..4 = 0
  process {
    receive {
      quorum of Vote(true) from Voter as votes { got := votes.len }
      2 of Vote(false) { got := 3 }
      timeout { receive { 3 of Vote(_) { got := 4 } timeout { got := 1 } } }
    }
  }
}
reachable yes { Counter.1.got == 2 }
reachable no_ { Counter.1.got == 3 }
reachable anew { Counter.1.got == 4 }
reachable late { Counter.1.got == 1 }
quiescent done { Counter.1.got != 0 }
""")
    assert words(report) == {
        "yes": "reachable", "no_": "reachable", "anew": "reachable", "late": "reachable",
        "done": "holds", "no_deadlock": "holds",
    }  # fmt: skip


@pytest.mark.parametrize(
    ("of", "least"),
    [("{1, 2, 3}", 2), ("{1, 2, 3, 4}", 3), ("1..5", 3), ("Voter", 2), ("{1}", 1)],
)
def test_majority(checked: Checked, of: str, least: int) -> None:
    """The least number that is more than half, of any set."""
    report = checked(f"spec most\nrole Voter[3] {{}}\nlaw half() {{ majority({of}) == {least} }}\n")
    assert words(report) == {"half": "holds"}
    assert words(
        checked(f"spec most\nrole Voter[3] {{}}\nlaw half() {{ majority({of}) != {least} }}\n")
    ) == {"half": "violated"}


def test_majority_of_a_literal_set_in_a_step(checked: Checked) -> None:
    """Where nothing is constant but the set."""
    report = checked("""spec step
        var n: 0..3 = 0
        action up when n < majority({1, 2, 3}) { n += 1 }
        reachable two { n == 2 }
        reachable three { n == 3 }
        """)
    assert words(report) == {"two": "reachable", "three": "unreachable"}


def test_more_than_there_are(checked: Checked) -> None:
    """A constant may ask for more in one model than in another: nobody then says enough."""
    text = votes(f"on NEED of Vote(yes) from Voter as votes {{ {COUNT} }}")
    report = checked(text.replace("message", "const NEED: 1..4 = 4\nmessage", 1))
    assert words(report)["counted"] == "unreachable"
    assert "no_range_error" not in words(report)


@pytest.mark.parametrize("options", ["", "fifo", "synchronous", "counted"])
@pytest.mark.parametrize("form", ["on {}", "process {{ receive {} }}"])
def test_each_message_matches_the_value_of_its_own_sender(checked, form, options):
    code = form.format("2 of Ack(sent[f]) from f { committed := true }")
    text = f"""
    message Ack(n: 0..1) {options}
    role Follower[2] {{ on start {{ send Ack(self.index) to Leader.1 }} }}
    role Leader {{
      var sent: map<Follower, 0..1> = [f: f.index for f in Follower]
      var committed: bool = false
      {code}
    }}
    quiescent commits {{ Leader.1.committed }}
    """
    assert set(words(checked(text)).values()) == {"holds"}


def test_a_message_that_matches_again_completes_its_quorum(checked):
    text = """
    message Ack(n: 0..1)
    role Follower[2] { on start { send Ack(0) to Leader.1 } }
    role Leader {
      var sent: partial_map<Follower, 0..1> = [f: 0 for f in Follower]
      var committed: bool = false
      timeout toggle when Follower.1 in sent and sent[Follower.1] == 1 { sent[Follower.1] := 0 }
      action bump { sent[Follower.1] := 1 }
      on 2 of Ack(sent[f]) from f { committed := true }
    }
    quiescent commits { Leader.1.committed }
    """
    assert words(checked(text)) == {"commits": "holds"}
    leaving = text.replace("from f", "from f in sent").replace(
        "sent[Follower.1] := 1", "sent -= Follower.1"
    )
    assert words(checked(leaving)) == {"commits": "violated"}


SENDERS = """
message Ping
message Vote signed
message Pong {options}
{outer}
role Voter[2] {{ start {{ send Vote to Leader.1 }} }}
role Client[2] {{ {code} }}
role Leader {{
  var elected: bool = false
  on Ping {{ skip }}
  on Pong {{ skip }}
  on all of Vote {{ elected := true; assert signed(Vote, Voter) }}
}}
reachable elected {{ Leader.1.elected }}
"""


@pytest.mark.parametrize(
    ("outer", "code", "options"),
    [
        ("", "start { send (if self == Client.1 then Ping else Pong) to Leader.1 }", "fifo"),
        ("", "start { let m = Pong; broadcast m to Leader }", "synchronous"),
        ("proc post(m: message) { send m to Leader.1 }", "start { post(Pong) }", ""),
        ("fun Next(b: bool): message = Pong", "start { send Next(true) to Leader.1 }", ""),
        ("", "var m: message; start { send m to Leader.1 }", ""),
        ("var m: message = Pong", "start { send m to Leader.1 }", ""),
    ],
)
def test_a_computed_message_makes_its_role_a_sender_of_no_other(checked, outer, code, options):
    report = checked(SENDERS.format(outer=outer, code=code, options=options))
    assert set(words(report).values()) == {"reachable", "holds"}


@pytest.mark.parametrize(
    ("outer", "code"),
    [
        ("fun Next(b: bool): message = Vote", "start { send true.Next() to Leader.1 }"),
        ("const M = Vote", "start { send M to Leader.1 }"),
        ("var m: message = Ping\ninit { m := Vote }", "start { send m to Leader.1 }"),
        ("type Any = message", "start { pick m in Any; send m to Leader.1 }"),
    ],
)
def test_a_computed_message_counts_for_a_quorum(checked, outer, code):
    text = SENDERS.format(outer=outer, code=code, options="").replace("all of", "4 of")
    assert set(words(checked(text)).values()) == {"reachable", "holds"}


@pytest.mark.parametrize("options", ["", "fifo", "synchronous", "fair"])
@pytest.mark.parametrize("threads", [1, 2])
def test_a_handler_that_waits_also_counts_its_message(checked, threads, options):
    text = f"""
    message Echo(n: 0..2, spare: bool) counted {options}
    role Peer[3] {{ on start {{ send Echo(self.index, true) to Learner.1 }} }}
    role Learner {{
      var seen: set<0..2> = {{}}
      var accepted: bool = false
      on[{threads}] Echo(n, _) when n > 0 {{ seen += n }}
      on 3 of Echo(_, true) {{ accepted := true }}
    }}
    quiescent both {{ Learner.1.seen == {{1, 2}} and Learner.1.accepted }}
    """
    assert set(words(checked(text)).values()) == {"holds"}


def test_a_guard_protects_the_pattern_of_a_counted_message(checked):
    text = """
    message Echo(n: 0..1) counted
    role Peer[2] { start { send Echo(0) to Learner.1 } }
    role Learner {
      var wanted: option<0..1> = none
      var accepted: bool = false
      on Echo(wanted?) when wanted != none { skip }
      on 2 of Echo { accepted := true }
    }
    quiescent accepts { Learner.1.accepted }
    """
    assert words(checked(text)) == {"accepts": "holds"}


def test_an_event_may_have_the_name_of_an_agreed_field(checked):
    text = """
    event value(n: 0..1)
    message Echo(value: 0..1)
    role Peer[2] { start { send Echo(self.index) to Learner.1 } }
    role Learner { var done: bool = false; on 2 of Echo(value) { emit value(value); done := true } }
    invariant disagree { not Learner.1.done }
    """
    assert words(checked(text)) == {"disagree": "holds"}


@pytest.mark.parametrize("head", ["on", "on[2]"])
def test_a_quorum_and_a_handler_of_a_counted_message_may_bind_the_same_name(checked, head):
    text = f"""message M(v: 0..1) counted
    role A[2] {{
      var n: 0..1
      start {{ broadcast M(1) to A }}
      on 2 of M(_) from p in {{k for k in A if k != self or n == 0}} {{ n := 1 }}
      {head} M(k) {{ assert k == 1 }}
    }}
    quiescent complete {{ A.1.n == 1 }}"""
    assert set(words(checked(text)).values()) == {"holds"}


@pytest.mark.parametrize(
    ("senders", "fewest"),
    [("VOTERS", 2), ("self.members", 2), ("p in {A.1, A.2, B.1}", 2), ("self.everyone", 3)],
)
def test_a_quorum_counts_only_the_roles_in_its_set(checked, senders, fewest):
    report = checked(f"""message Ack
        const VOTERS: set<Node> = {{A.1, A.2, B.1}}
        role Client {{
          var members: set<Node> = VOTERS
          var everyone: set<Node> = Node
          var size: 0..4
          on quorum of Ack from {senders} as acks {{ size := acks.len }}
        }}
        role A[2] {{ start {{ send Ack to Client }} }}
        role B {{ start {{ send Ack to Client }} }}
        reachable completes {{ Client.size == {fewest} }}""")
    assert words(report)["completes"] == "reachable"
