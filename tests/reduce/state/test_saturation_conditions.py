"""For each condition of saturation, a small spec or piece of code that violates only that one."""

import pytest

from dsmc.base.frozen import replace
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.build import apply, default, exists, read
from dsmc.ir.channels import (
    Sweep,
)
from dsmc.ir.ops import Op
from dsmc.reduce.saturation.channels import (
    build_set_send,
    build_set_sweep,
    get_inbox,
    list_monotone,
)
from dsmc.reduce.saturation.choice import list_unobserved
from dsmc.reduce.saturation.facts import Facts
from dsmc.reduce.saturation.members import split_sets
from dsmc.reduce.saturation.rewrite import _always_consumes, _Saturator, express_busy
from dsmc.reduce.saturation.silent import find_silent
from tests.support.common import system_of
from tests.support.monitors import find_decided
from tests.support.saturation import compare, write_cancel

pytestmark = pytest.mark.quick


def write_spec(client="", server="", rest="invariant p { not C.1.wrong }"):
    """Both kinds of message become facts, and `acks` becomes a record."""
    return f"""message Ask
message Answer
message Note
role C {{
  var acks: map<S, bool>
  var wrong: bool
  var zero: 0..1
  timeout ask(s in S) when not acks[s] {{ send Ask to s }}
  on Answer from s {{ acks[s] := true }}
  {client}
}}
role S {{
  on Ask {{ reply Answer }}
  {server}
}}
faults {{ duplicate }}
{rest}
"""


NOTICE = "if not acks[S.1] { wrong := true }"
RESET = "acks[S.1] := false"
SPECS = {
    "old value": write_spec(f"action a {{ {NOTICE} }}"),
    "write in a branch": write_spec(
        f"action a when acks[S.1] {{ if zero == 0 {{ {RESET} }}; {NOTICE} }}"
    ),
    "write in a loop": write_spec(
        f"action a when acks[S.1] {{ for i in {{zero, 1}} {{ {NOTICE}; {RESET} }} }}"
    ),
    "possibly dead message": write_spec(
        "on Note when not acks[S.1] { wrong := true }",
        server="var told: bool\naction tell when not told { told := true; send Note to C.1 }",
    ),
    "assertion": write_spec("action a { assert not acks[S.1] }"),
    "transition": write_spec(rest="transition p { C.1.wrong != old(C.1.wrong) }"),
    "failing guard": write_spec("action a when 1 div zero == 1 { skip }"),
    "request": write_cancel(sort="action"),
    "blocked handler": write_spec(
        server="var is_open: bool\naction open { is_open := true }",
        rest="quiescent p { S.1.is_open }",
    ).replace("on Ask", "on Ask when is_open"),
}


@pytest.mark.parametrize("name", SPECS)
def test_the_violation_remains(name):
    assert compare(system_of(SPECS[name]), limit=300)


@pytest.mark.parametrize(
    "changes",
    [
        {"rest": "invariant p { C.1.acks[S.1] }"},
        {"client": f"action a {{ while acks[S.1] {{ {RESET} }} }}"},
    ],
    ids=["property", "while"],
)
def test_an_observed_variable_is_no_record(changes):
    unobserved = {variable.name for variable in list_unobserved(system_of(write_spec(**changes)))}
    assert "C.zero" in unobserved
    assert "C.acks" not in unobserved


def test_the_answer_to_a_fact_does_not_show_that_the_source_is_busy():
    system = system_of("""message Ask
role A { action ask { send Ask to self }; on Ask { reply Ask } }""")
    assert express_busy(system, Facts(frozenset(system.channels))) == x.FALSE


BOX = """var box: set<0..1> = {0, 1}
var count: 0..2
action drain { for j in box { box := {}; count += 1 } }
reachable goal { count == 2 }"""


def test_a_loop_runs_over_the_old_members_of_a_split_set():
    system = system_of(BOX)
    assert find_decided(split_sets(system, ["box"])) == find_decided(system) == {"goal"}


def test_a_value_outside_its_type_is_no_member_of_a_split_set():
    system = system_of(BOX)
    is_member = apply(Op.IN, x.number(2), read(system.variable("box")))
    system = replace(system, init=(*system.init, s.Require(x.negation(is_member))))
    assert find_decided(split_sets(system, ["box"])) == find_decided(system) == {"goal"}


class Sample:
    """A system with one channel, and pieces of code that use it."""

    def __init__(self):
        self.system = system_of("""message M(b: bool)
role A { var seen: bool; start { send M(true) to self }; on M(b) { seen := b } }""")
        (self.receipt,) = filter(get_inbox, self.system.actions)
        self.channel = read(self.system.variable(get_inbox(self.receipt)))
        self.facts = Facts(frozenset({self.channel.name}))
        element = x.Local("m", self.channel.type.of)
        message = default(element.type)
        self.has_message = exists(element, self.channel, x.TRUE)
        self.send = build_set_send(self.channel, message)
        self.discard = build_set_sweep(Sweep(self.channel, element, kept=x.FALSE, image=element))
        self.overwrite = build_set_sweep(Sweep(self.channel, element, kept=x.TRUE, image=message))

    def is_monotone(self, **changes):
        return self.channel.name in list_monotone(replace(self.system, **changes))


@pytest.fixture(scope="module")
def sample():
    return Sample()


def test_a_channel_in_which_more_messages_matter_is_not_monotone(sample):
    assert sample.is_monotone(init=(s.Require(sample.has_message),))
    assert not sample.is_monotone(init=(s.Require(x.negation(sample.has_message)),))
    assert not sample.is_monotone(within=sample.has_message)
    assert not sample.is_monotone(watched=(sample.channel.name,))

    through_name = (s.Let("any", sample.has_message), s.Require(x.negation(x.Local("any", t.BOOL))))
    assert not sample.is_monotone(init=through_name)

    variable = sample.system.variable(sample.channel.name)
    bounded = replace(variable, type=replace(variable.type, bound=1))
    assert not sample.is_monotone(variables=(bounded,))


def test_a_discarded_message_is_not_sent(sample):
    assert find_silent((sample.send,), sample.system, sample.facts)
    assert not find_silent((sample.send, sample.discard), sample.system, sample.facts)


def test_a_handler_that_may_leave_its_message_does_not_consume_it(sample):
    body = sample.receipt.body
    assert _always_consumes(body, sample.channel)
    assert not _always_consumes(body[1:], sample.channel)
    assert not _always_consumes((*body, sample.send), sample.channel)
    assert not _always_consumes((*body, s.Require(sample.has_message)), sample.channel)


def test_only_a_final_discard_on_every_path_is_optional(sample):
    split = _Saturator(sample.system, sample.facts, silent=())._split_final_sweeps
    assert split((sample.send, sample.discard)) == ((sample.send,), (sample.discard,))
    for body in ((sample.overwrite,), (s.If(sample.has_message, (s.Leave(),)), sample.discard)):
        assert split(body) == (body, ())


def test_a_step_that_changes_only_facts_is_no_work(sample):
    sender = replace(sample.receipt, params=(), names=(), guard=x.TRUE, body=(sample.send,))
    saturator = _Saturator(replace(sample.system, actions=(sender,)), sample.facts, silent=())
    (saturated,) = saturator.rewrite_actions(at_rest=True)
    assert sender.origin.kind.is_work
    assert not saturated.origin.kind.is_work


def test_an_empty_step_is_kept_if_a_property_asks_whether_it_runs(sample):
    idle = replace(sample.receipt, body=())
    saturator = _Saturator(replace(sample.system, actions=(idle,)), sample.facts, silent=())
    assert not list(saturator.rewrite_actions(at_rest=False))
    saturator._named_by_property.add(idle.name)
    assert list(saturator.rewrite_actions(at_rest=False))
