"""For each condition of a message reduction, a small spec whose behaviours would change without it."""

import pytest

from dsmc.base.frozen import replace
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.build import default, read
from dsmc.reduce.protocol.network import Network
from dsmc.reduce.protocol.quorums import may_be_collection
from dsmc.reduce.protocol.rewrite import Rewriter
from dsmc.reduce.protocol.tallies import find_tallies
from dsmc.reduce.protocol.transitions import drop_unread_collections
from dsmc.smt.abstraction import Prover
from tests.support.altered import (
    add_property,
    change_writes,
    take_code,
    watch_actions,
    watch_budget,
)
from tests.support.common import system_of
from tests.support.rewritten import compare


def write_pair(sender, receiver, rest=""):
    """Two nodes, and an invariant that observes `got`."""
    return f"""spec pair
message M(n: 0..2)
message N(n: 0..2)
role A {{ {sender} }}
role B {{
  stable got: 0..2 = 0
  {receiver}
}}
invariant low {{ B.1.got < 2 }}
{rest}
"""


def write_votes(receiver, rest="", voters=2, voter="start { send Vote(0) to B.1 }", kind=""):
    """Some voters, their receiver, and an invariant that observes `got`."""
    return f"""spec votes
message Vote(v: 0..1) {kind}
message Go
role A[{voters}] {{ {voter} }}
role B {{
  stable got: 0..2 = 0
  {receiver}
}}
invariant low {{ B.1.got < 2 }}
{rest}
"""


def write_tally(*members):
    code = "\n".join(("stable tally: 0..4 = 0", *members))
    return write_votes(code, voters=3)


SEND_ONCE = "var sent: bool\n action go when not sent { sent := true; send M(1) to B.1 }"
SEND_BOTH = "start { send M(1) to B.1; send M(2) to B.1 }"
AT_REST = "quiescent done { B.1.got == 2 }"

SPECS = {
    "undefined_fault": write_pair(
        SEND_BOTH, "on M(_) { skip }", "faults { lose M when 2 div (2 - n) > 0 }"
    ),
    "live_reply": write_pair(
        "on N(n) { reply M(n) }", "start { send N(2) to A.1 }\n on M(n) { got := n }"
    ),
    "guarded_notification": write_pair(SEND_ONCE, "on M(n) when n == 2 { got := 2 }"),
    "read_notification": write_pair(
        SEND_ONCE.replace("to B.1", "to B.1; send N(0) to B.1"),
        "var seen: bool\n on M(_) { seen := true }\n on N(_) when not seen { got := 2 }",
    ),
    "leaves_constraint": write_pair(
        SEND_ONCE, "on M(_) { got := 2 }", "explore while not A.1.sent"
    ),
    "two_refusals": write_pair(
        """stable term: 0..2 = 0
        on N(n) {
          if n == 0 { term := max(term, 1) } else if n == 1 { reply M(term) } else { reply M(n) }
        }""",
        "start { send N(2) to A.1 }\n on M(n) { got := max(got, n) }",
    ),
    "blocking_refusal": write_pair(
        """stable term: 0..2 = 1
        on N(n) { if n > term { term := n; reply N(n) } else { reply M(term) } }""",
        """start { send N(0) to A.1; send N(2) to A.1 }
        on M(n) when n == 0 { got := 2 }
        on N(_) { got := 2 }""",
        f"network fifo\n{AT_REST}",
    ),
    "vote_counts_again": write_votes(
        """stable round: 0..1 = 0
        on Go { round := 1 }
        action back when round == 1 { round := 0; send Go to A.2 }
        on 2 of Vote(self.round) from A { got := 2 }""",
        "network fifo",
        voter="""start { if self == A.1 { send Vote(0) to B.1; send Go to B.1 } }
        on Go { reply Vote(0) }""",
    ),
    "queued_rival": write_votes(
        """on 2 of Vote(_) from A when got == 2 { got := 0 }
        on Vote(_) when got == 0 { got := 1 }
        on Go when got == 1 { got := 2 }""",
        "network fifo",
        voter="start { send Vote(0) to B.1; send Go to B.1 }",
    ),
    "counted_vote_lost": write_votes(
        "on 2 of Vote(_) from A when got == 0 { got := 2 }",
        f"faults {{ restart B at most 1 between steps }}\n{AT_REST}",
        kind="counted",
    ),
    "stepwise_partner": write_votes(
        """stable ready: bool
        on 1 of Vote(_) from A when not ready { ready := true }
        on 2 of Vote(_) from A { got := min(2, got + 1) }""",
        kind="counted",
    ),
    "busy_collector": write_votes(
        "on Vote(_) { got := 1 }\n on 2 of Vote(_) from A when got == 1 { got := 2 }",
        kind="counted",
    ),
    "partial_reset": write_tally(
        "on Vote(_) when got == 0 { tally := min(4, tally + 1) }",
        "action close when got != 1 { if got == 2 { tally := 0 }; got := 1 }",
        "action decide when got == 1 and tally == 3 { got := 2 }",
    ),
    "changed_input": write_tally(
        "on Vote(_) { if got == 0 { tally := min(4, tally + 1) } }",
        "action advance when got == 0 { got := 1 }",
        "action decide when got == 1 and tally == 3 { got := 2 }",
    ),
    "two_sending_roles": write_tally(
        "on Vote(_) from voter { if voter in A { tally := min(4, tally + 1) } else { got := 1 } }",
        "action decide when got == 1 and tally == 3 { got := 2 }",
    )
    + "role C { start { send Vote(0) to B.1 } }",
    "used_field": write_pair(
        "stable term: 0..2 = 2\n on N(n) { if n == 0 { term := 2 } else { reply Stale(term, n) } }",
        "start { send N(2) to A.1 }\n on Stale(_, n) { got := n }",
        "message Stale(term: 0..2, n: 0..2)",
    ),
    "early_reply": write_pair(
        "start { send M(2) to B.1 }\n on N(_) { reply M(0) }",
        "var last: 0..2\n process { send N(0) to A.1; receive { M(n) { last := n } }; got := last }",
    ),
    "foreign_request": write_pair(
        "on N(n) { reply M(n) }",
        """var last: 0..2
        var asked: bool
        action ask when not asked { asked := true; send N(2) to A.1 }
        process { send N(0) to A.1; receive { M(n) { last := n } }; got := last }""",
    ),
    "second_reader": write_pair(
        "on N(n) { reply M(n) }",
        "on M(_) { got := 2 }\n process { send N(0) to A.1; receive { M(_) { skip } } }",
    ),
    "reply_or_timeout": write_pair(
        "stable served: bool\n on N(n) { served := true; reply M(n) }",
        "process { send N(0) to A.1; receive { M(_) { skip } timeout { got := 2 } } }",
    ),
}


@pytest.mark.parametrize("name", SPECS)
def test_the_behaviours_are_kept(name):
    """`compare` asserts that every observation and violation of the unreduced search remains."""
    counts = compare(system_of(SPECS[name]))
    assert counts["unreplayed"] == counts["spurious"] == 0


# ---------------------------------------------------------------- shapes that no spec is known to have


def get_collection(system):
    (collection,) = filter(may_be_collection, system.variables)
    return collection


def build_merging(text):
    """Equal messages merge, as under `duplicate`, but every delivery consumes its message."""
    system = system_of(text + "var sent: 0..4\nfaults { duplicate }")
    actions = tuple(action for action in system.actions if not action.origin.fault)
    return replace(system, actions=actions)


VOTE_TWICE = (
    """action vote when sent < 4 and sent div 2 == self.index { sent += 1; send Vote(0) to B.1 }"""
)
COUNT_QUORUMS = "on 2 of Vote(_) from A { got := min(2, got + 1) }"
COUNT_VOTES = "stable tally: 0..4\n on Vote(_) { tally := min(4, tally + 1) }\n"
ONE_VOTE = "start { if self == A.1 { send Vote(0) to B.1 } }"
REFUSE = "stable term: 0..2\n on N(n) { if n > term { term := n } else { reply M(term) } }"
ASK_TWICE = "start { send N(2) to A.1; send N(2) to A.1 }\n"


def merge_votes():
    return build_merging(write_votes(COUNT_QUORUMS, voter=VOTE_TWICE))


def merge_tallied_votes():
    decide = "action decide when sent == 4 and tally == 4 { got := 2 }"
    return build_merging(write_votes(COUNT_VOTES + decide, voters=3, voter=VOTE_TWICE))


def record_without_consuming():
    others = "on Vote(_) { got := 1 }\n action decide when got == 1 and tally == 1 { got := 2 }"
    system = system_of(write_votes(COUNT_VOTES + others, voters=3, voter=ONE_VOTE))
    (route,) = Network(system).routes
    return change_writes(
        system,
        route.channel.name,
        lambda _: (),
        lambda action: "B.tally" in s.assigned(action.body),
    )


def start_with_votes():
    system = system_of(write_votes(COUNT_QUORUMS, voter=ONE_VOTE, kind="counted"))
    collection = read(get_collection(system))
    *_, full = t.values(collection.type)
    fill = s.Assign(s.Place(collection), x.Lit(full, collection.type))
    return replace(system, init=(*system.init, fill))


def fire_without_clearing():
    system = system_of(write_votes(COUNT_QUORUMS, kind="counted"))
    collection = get_collection(system).name
    return change_writes(
        system, collection, lambda _: (), lambda action: "B.got" in s.assigned(action.body)
    )


def store_time_of_arrival():
    handler = "on 2 of Vote(v) from A as vs when early == 0 { got := sum(v for v in vs) }"
    rest = "var early: 0..1 = 1\naction wait { early := 0 }"
    system = system_of(write_votes(handler, rest, kind="counted"))
    early = read(system.variable("early"))

    def replace_field(value):
        return early if value.type == early.type else x.map_children(replace_field, value)

    collection = get_collection(system).name
    return change_writes(
        system, collection, lambda store: [replace(store, value=replace_field(store.value))]
    )


def watch_collectors():
    system = system_of(write_votes(COUNT_QUORUMS, kind="counted"))
    return watch_actions(system, lambda action: "B.got" not in s.assigned(action.body))


def watch_losses():
    return watch_budget(
        system_of(write_pair(SEND_BOTH, "on M(_) { }", "faults { lose at most 1 }"))
    )


def watch_rejections():
    system = system_of(write_pair(REFUSE, ASK_TWICE + "on M(n) { got := n }"))
    return watch_actions(system, lambda action: action.origin.receives == "M")


def reject_in_another_name():
    text = write_pair(REFUSE, ASK_TWICE + "on M(n) from a when a == A.2 { got := n }")
    system = system_of(text.replace("role A", "role A[2]"))
    (route,) = (route for route in Network(system).routes if route.kind == "M")

    def forge(send):
        bag, message = send.value.args
        forged = replace(message, args=(x.Lit(1, route.sender), *message.args[1:]))
        return [replace(send, value=replace(send.value, args=(bag, forged)))]

    return change_writes(
        system, route.channel.name, forge, lambda action: action.origin.role == "A"
    )


ALTERED = (
    merge_votes,
    merge_tallied_votes,
    record_without_consuming,
    start_with_votes,
    fire_without_clearing,
    store_time_of_arrival,
    watch_collectors,
    watch_losses,
    watch_rejections,
    reject_in_another_name,
)


@pytest.mark.parametrize("build", ALTERED)
def test_an_altered_system_keeps_its_behaviours(build):
    assert compare(build())["unreplayed"] == 0


def test_a_collection_is_dropped_only_if_nothing_can_tell():
    def is_dropped(system):
        _, names = drop_unread_collections(Network(system))
        return bool(names)

    handler = "on 2 of Vote(_) from A when FAST { got := 2 }"
    rest = "const FAST = false\nvar n: 0..1\naction extra { require 1 div n == 1 }"
    system, (fallible,) = take_code(system_of(write_votes(handler, rest, kind="counted")), "extra")
    votes = read(get_collection(system))
    watched = add_property(system, y.Invariant("empty", x.equal(votes, default(votes.type))))
    failing = change_writes(system, votes.name, lambda store: [s.If(fallible.condition, (store,))])
    assert is_dropped(system)
    assert not is_dropped(watched)
    assert not is_dropped(failing)


def test_a_tally_leaves_the_steps_of_other_reductions_alone():
    system = system_of(SPECS["changed_input"])
    network = Network(system)
    (tally,) = find_tallies(network, Prover(system), taken=())
    assert find_tallies(network, Prover(system), taken=tally.recorders) == []


@pytest.mark.parametrize(("kind", "is_rewritten"), [("reachable", True), ("eventually", False)])
def test_a_temporal_property_prevents_the_rewriting(kind, is_rewritten):
    system = system_of(write_pair(SEND_BOTH, "on M(_) { }", f"{kind} p {{ B.1.got == 1 }}"))
    rewriter = Rewriter(system, dead_messages=True, quorums=True, local_steps=True, rejections=True)
    assert (rewriter.rewriting is not None) == is_rewritten
