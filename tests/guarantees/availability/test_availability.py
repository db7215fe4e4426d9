"""Each form of `available` against its definition, and the servers and clients that dsmc infers."""

import random
from itertools import product
from typing import NamedTuple

import pytest

from dsmc.checker.api import Options, check, load, program_of
from dsmc.frontend.lower.analyses.topology import find_topology
from tests.support.meaning.compare import compare
from tests.support.meaning.sample import open_text
from tests.support.specs import AVAILABILITY_FORMS

# ---------------------------------------------------------------- against the definition

SERVERS = {"Server.1", "Server.2", "Server.3"}


class Fault(NamedTuple):
    """A line of the `faults` block, and its effect on the client."""

    text: str
    unreachable: set = frozenset()
    ends: bool = False


FAULTS = [
    Fault(""),
    Fault("partition {Client} | {Server.1} at most 1", {"Server.1"}),
    Fault("partition {Server.1} | {Server.2} at most 1"),
    Fault("partition {Client} | {Server.2, Server.3} at most 1", {"Server.2", "Server.3"}),
    Fault("partition asymmetric {Server} | {Client} at most 1", SERVERS),
    Fault("partition {Client} | {Server} at most 1 heals", SERVERS, ends=True),
    Fault("crash Server.1 at most 1", {"Server.1"}),
    Fault("outage Server at most 1 between steps", SERVERS, ends=True),
]
#: The code of each event. `choose` is an abort that the client is free to choose.
CODE = {
    "register": {
        "begin": "begin h.read",
        "end": "end h.read -> 0",
        "refuse": "refused h.read",
        "give up": "unknown h.read",
    },
    "transactions": {
        "begin": "h.begin",
        "end": "h.commit",
        "refuse": "h.refuse",
        "choose": "either { h.cancel } or { h.commit }",
    },
}
TYPES = {"register": "register<0..1>", "transactions": "transactions<0..0, 0..1>"}


def draw_script(rng, kind):
    """Return steps that each have one or two events, or the name of a server to send to."""
    script, is_pending = [], False
    for _ in range(rng.randint(1, 4)):
        script.append([])
        for _ in range(rng.randint(1, 2)):
            if rng.random() < 0.3:
                script[-1].append(rng.choice(sorted(SERVERS)))
            else:
                script[-1].append(rng.choice(list(CODE[kind])[1:]) if is_pending else "begin")
                is_pending = not is_pending
    return script


def write_spec(kind, script, fault, start):
    """The client runs the script, and the fault may occur from step `start` on. The handler of
    `Ack` never runs, but makes the servers matter."""
    steps = []
    for number, events in enumerate(script):
        code = "; ".join(CODE[kind].get(event, f"send Ask to {event}") for event in events)
        steps.append(f"timeout step{number} when done == {number} {{ done += 1; {code} }}")
    lines = "\n".join(steps)
    guarantees = "\n".join(f"guarantee available(h{form})" for form in AVAILABILITY_FORMS.values())
    condition = fault.text and f"when Client.1.done >= {start}"
    return f"""message Ask
    message Ack
    history h: {TYPES[kind]} = 0
    role Server[3] {{ on Ask {{ reply Ack }} }}
    role Client {{
      var done: 0..9 = 0
      on Ack when done == 9 {{ done := 0; {CODE[kind]["begin"]} }}
      {lines}
    }}
    faults {{ {fault.text} {condition} }}
    {guarantees}"""


def is_available(form, script, fault, faulty):
    """The definition, on the run in which the fault lasts during the steps `faulty`. The run stutters
    in step `len(script)`."""
    is_pending, contacted = False, set()

    def is_entitled(step):
        reached = SERVERS - fault.unreachable if step in faulty else SERVERS
        if form == "available_majority":
            return len(reached) >= 2
        return form == "available" or contacted <= reached

    for step, events in enumerate(script):
        for event in events:
            if event in ("refuse", "give up") and is_entitled(step):
                return False
            if event in SERVERS:
                contacted.add(event)
            else:
                is_pending = event == "begin"
    return not (is_pending and is_entitled(len(script)))


def decide(form, script, fault, start):
    last = len(script) + 1
    runs = [range(0)]
    for first, end in product(range(start, last), range(last + 1)):
        if fault.text and (end < last if fault.ends else end == last):
            runs.append(range(first, end))
    return all(is_available(form, script, fault, faulty) for faulty in runs)


@pytest.mark.not_in_ci("transactions")
@pytest.mark.parametrize("kind", CODE)
def test_each_form_agrees_with_its_definition(spec, kind):
    rng, seen = random.Random(0), set()
    for fault in FAULTS * 2:
        script = draw_script(rng, kind)
        start = rng.randint(0, len(script))
        text = write_spec(kind, script, fault, start)
        report = check(*load(spec(text)), Options(engine="python", minimise=False, hunt=False))
        for form in AVAILABILITY_FORMS:
            expected = "holds" if decide(form, script, fault, start) else "violated"
            assert report.result(form).word == expected, (form, text)
            seen.add((form, expected))
    assert len(seen) == 2 * len(AVAILABILITY_FORMS)


@pytest.mark.parametrize("engine", ["python", "c"])
@pytest.mark.parametrize("kind", CODE)
def test_a_second_request_is_a_range_error(spec, kind, engine):
    text = write_spec(kind, [["begin"], ["begin"], ["end"]], FAULTS[0], 0)
    report = check(*load(spec(text)), Options(engine=engine))
    assert report.result("available").word != "holds"
    assert "before its last one has ended" in report.result("no_range_error").trace.reasons[0]


def test_the_interpreter_rejects_a_second_operation_too():
    text = """history reg: register<0..1> = 0
role A { process { begin reg.read; begin reg.read; end reg.read -> 0 } }
guarantee available(reg)
"""
    with open_text(text) as sample:
        outcome = compare(sample)
    assert outcome.agrees, str(outcome)


@pytest.mark.parametrize("client", ["c", "c in Node"])
def test_a_server_may_end_the_transaction(checked, client):
    text = f"""message Run
    history tx: transactions<0..0, 0..1>
    role Db {{ on Run from {client} {{ tx[c].commit }} }}
    role Client[2] {{ on start {{ tx.begin; send Run to Db }} }}
    guarantee available(tx)"""
    assert checked(text).result("available").word == "holds"
    assert checked(text, "partition at most 1").result("available").word == "violated"


# ---------------------------------------------------------------- replicas

APPLY = "seen := true; c.apply(0)"
REPLICAS = {
    "local update": (
        f"on start {{ c.request; {APPLY}; broadcast Update(true) to others }}",
        "holds",
    ),
    "broadcast to itself": ("on start { c.request; broadcast Update(true) to Site }", "holds"),
    "polling": (
        f"on start {{ if self == Site.1 {{ c.request; {APPLY} }} }}\n"
        "timeout poll when not sent { sent := true; send Submit to Site.1 }",
        "holds",
    ),
    "sequencer": ("on start { c.request; send Submit to Site.1 }", "violated"),
    "sequencer, in a process": ("process { c.request; send Submit to Site.1 }", "violated"),
    "primary": (
        f"on start {{ c.request; if self == Site.1 {{ {APPLY} }} else {{ send Submit to Site.1 }} }}",
        "violated",
    ),
}


@pytest.mark.not_in_ci(but=["polling"])
@pytest.mark.parametrize("design", REPLICAS)
def test_replicas_are_available_if_updates_need_no_other_node(checked, design):
    code, verdict = REPLICAS[design]
    text = f"""message Submit
    message Update(value: bool)
    history c: replicas<0..0, bool>
    role Site[2] {{
      var seen: bool = false
      var sent: bool = false
      {code}
      on Submit {{ broadcast Update(true) to Site }}
      on Update(true) {{ {APPLY} }}
    }}
    guarantee available(c)"""
    assert checked(text).result("available").word == "holds"
    assert checked(text, "partition at most 1").result("available").word == verdict


#: The code of each event at `Site.1`: an update, or a request that `Site.2` answers or keeps to itself.
UPDATES = {"apply": "c.apply(0)", "ask": "send Ask to Site.2", "tell": "send Tell to Site.2"}


@pytest.mark.not_in_ci("partition at most 1 heals")
@pytest.mark.parametrize("fault", ["", "partition at most 1", "partition at most 1 heals"])
def test_replicas_agree_with_the_definition(checked, fault):
    """Any later update at its node answers a request."""
    for events in (*product(UPDATES, repeat=1), *product(UPDATES, repeat=2)):
        text = f"""message Ask
        message Tell
        message Answer
        history c: replicas<0..0, bool>
        role Site[2] {{
          on start {{ if self == Site.1 {{ c.request; {"; ".join(map(UPDATES.get, events))} }} }}
          on Ask {{ reply Answer }}
          on Tell {{ c.apply(0) }}
          on Answer {{ c.apply(0) }}
        }}
        guarantee available(c)"""
        is_answered = "apply" in events or ("ask" in events and fault != "partition at most 1")
        verdict = checked(text, fault).result("available").word
        assert verdict == ("holds" if is_answered else "violated"), events


# ---------------------------------------------------------------- broadcast

#: The code of each event, its message, and whether it leaves that message undelivered at its sender.
BROADCASTS = [
    ("b.send(0)", 0, True),
    ("b.send(1, to: Peer)", 1, True),
    ("b.send(1, to: others)", 1, None),
    ("b.deliver(0)", 0, False),
    ("b.deliver(1)", 1, False),
]


@pytest.mark.not_in_ci(but=["b.send(1, to: Peer)"])
@pytest.mark.parametrize("first", BROADCASTS, ids=lambda event: event[0])
def test_a_sender_delivers_its_own_messages(checked, first):
    for second in BROADCASTS:
        events = (first, second)
        text = f"""history b: broadcast<0..2>
        role Peer[2] {{
          process {{ if self == Peer.1 {{ {first[0]}; {second[0]} }} else {{ b.deliver(0) }} }}
        }}
        guarantee available(b)"""
        is_pending = {message: pending for _, message, pending in events if pending is not None}
        result = checked(text).result("available")
        assert result.word == ("violated" if any(is_pending.values()) else "holds"), text
        assert bool(result.vacuity) == (not any(pending for _, _, pending in events)), text


def test_a_restart_ends_the_wait_for_a_broadcast(checked):
    text = """history b: broadcast<0..0>
    role Peer {
      stable has_sent: bool = false
      action post when not has_sent { has_sent := true; b.send(0) }
      timeout take when has_sent and is_fresh { is_fresh := false; b.deliver(0) }
      var is_fresh: bool = true
      on restart { is_fresh := not has_sent }
    }
    guarantee available(b)"""
    assert checked(text, "restart Peer at most 1 between steps").result("available").word == "holds"


# ---------------------------------------------------------------- servers and clients

MESSAGES = "".join(f"message {name}\n" for name in "Get Got Copy Ack Ping Pong".split())
READ = "process { begin h.read; send Get to B.1; receive { Got { end h.read -> 0 } } }"
PEERS = """role A[3] {
  on start { if self == A.1 { begin h.read; broadcast Get to A } }
  on Get { reply Got }
  on all of Got from A { end h.read -> 0; SEND }
  MEMBER
}"""
BYSTANDERS = {
    "idle": ("skip", "", ""),
    "collects": ("send Ping to Z", "", "on Ping { skip }"),
    "acknowledges": (
        "send Ping to Z",
        "var n: bool; on Pong { n := true }",
        "on Ping { reply Pong }",
    ),
    "polls": ("skip", "on Ping { reply Pong }", "on start { broadcast Ping to A }; on Pong {}"),
}


def write_peers(bystander):
    send, member, code = BYSTANDERS[bystander]
    peers = PEERS.replace("SEND", send).replace("MEMBER", member)
    return f"{MESSAGES}history h: register<0..1>\n{peers}\nrole Z {{ {code} }}\n"


@pytest.mark.parametrize("bystander", BYSTANDERS)
def test_a_bystander_is_not_counted_in_a_majority(run_dsmc, spec, bystander):
    path = spec(write_peers(bystander) + "guarantee available(h, majority)")
    result = run_dsmc("check", path, "--faults", "partition {A.1} | {A.3, Z}")
    assert "available_majority  violated" in result.output
    assert "servers A.1, A.2, A.3; clients at the servers; bystanders Z\n" in result.output


TOPOLOGIES = {
    "one server": (f"role A[2] {{ {READ} }}\nrole B {{ on Get {{ reply Got }} }}", "B", "A"),
    "two tiers": (
        f"role A {{ {READ} }}\nrole B {{ on Get {{ send Copy to C }}; on Ack {{ send Got to A }} }}\n"
        "role C { on Copy { reply Ack } }",
        "BC",
        "A",
    ),
    "a backup that nobody reads": (
        f"role A {{ {READ} }}\nrole B {{ on Get {{ reply Got; send Copy to C }} }}\n"
        "role C { var n: bool; on Copy { n := true } }",
        "B",
        "A",
    ),
    "a cache": (
        "role A[2] { var n: 0..1; on Copy { n := 1 }; action get { begin h.read; end h.read -> n } }\n"
        "role B { on Get { broadcast Copy to A } }\nrole C { on start { send Get to B } }\n"
        "servers A, B",
        "AB",
        "C",
    ),
    "a primary that only writes": (
        f"role A {{ {READ} }}\nrole B {{ var n: bool; on Copy {{ n := true }}; "
        "on Get when n { reply Got } }\n"
        "role C { on start { begin h.write(1); send Copy to B; end h.write } }",
        "BC",
        "A",
    ),
    "servers that record the operations": (
        "role A { on start { send Get to B.1 } }\n"
        "role B[2] { on Get { begin h.read; end h.read -> 0; reply Got } }\nservers B",
        "B",
        "A",
    ),
    "clients that talk": (
        "role A[2] { var n: bool; on start { broadcast Ping to others }; on Ping { n := true }\n"
        "  process { await n; begin h.read; send Get to B.1; receive { Got { end h.read -> 0 } } } }\n"
        "role B[2] { on Get { reply Got } }",
        "B",
        "A",
    ),
}


@pytest.mark.parametrize("design", TOPOLOGIES)
def test_servers_and_clients(spec, design):
    roles, servers, clients = TOPOLOGIES[design]
    program = program_of(*load(spec(f"{MESSAGES}history h: register<0..1>\n{roles}")))
    found = find_topology(program, ["h"])
    assert "".join(role.name for role in found.servers) == servers
    assert "".join(role.name for role in found.clients) == clients


@pytest.mark.parametrize(
    ("request_", "is_quorum"),
    [
        ("broadcast Get to B", True),
        ("for b in B { send Get to b }", True),
        ("send Get to B.1; send Get to B.2", True),
        ("either { send Get to B.1 } or { send Get to B.2 }", False),
        ("send Get to B.1; receive { Got {} }; send Get to B.2", True),
    ],
)
def test_quorum_clients(spec, request_, is_quorum):
    client = READ.replace("send Get to B.1", request_)
    roles = f"role A {{ {client} }}\nrole B[2] {{ on Get {{ reply Got }} }}"
    program = program_of(*load(spec(f"{MESSAGES}history h: register<0..1>\n{roles}")))
    assert bool(find_topology(program, ["h"]).quorum_clients) == is_quorum


STRAY = """history reg: register<0..1> = 0
role A { process { begin reg.write(1); end reg.write; begin reg.read; end reg.write } }
guarantee available(reg)
"""


@pytest.mark.parametrize("other", ["", "guarantee linearizable(reg)"])
def test_the_end_of_another_operation_is_no_response(spec, other):
    result = check(*load(spec(STRAY + other))).result("available")
    assert result.trace.diagnosis.sentence == "Unavailability: A's read is never answered."


def test_a_violation_of_consistency_does_not_let_a_request_hide_another(spec):
    overlap = "begin reg.read; end reg.read -> 0; begin reg.read; begin reg.write(0)"
    text = STRAY.replace("begin reg.read", overlap) + "guarantee linearizable(reg)"
    assert check(*load(spec(text))).result("available").word == "violated"


#: For each history: a safety guarantee, code that violates it, a request, and a response.
INCONSISTENT = {
    "register": (
        "linearizable",
        "begin h.read; end h.read -> 1",
        "begin h.read",
        "end h.read -> 0",
    ),
    "transactions": ("serializable", "h.begin; h.read(0, 1); h.commit", "h.begin", "h.commit"),
}
#: What a client does after that violation, and the verdict of `available`.
AFTER_VIOLATION = {
    "in turn": ("ASK; ANSWER; ASK; ANSWER", "holds"),
    "overlap": ("ASK; ASK; ANSWER", "violated"),
    "endless responses": ("ASK; ASK; loop { atomic { ANSWER; ASK } }", "violated"),
}


@pytest.mark.parametrize("kind", INCONSISTENT)
@pytest.mark.parametrize("case", AFTER_VIOLATION)
def test_an_overlapped_request_stays_unanswered(spec, case, kind):
    guarantee, violation, request, response = INCONSISTENT[kind]
    code, verdict = AFTER_VIOLATION[case]
    code = code.replace("ASK", request).replace("ANSWER", response)
    text = f"""history h: {TYPES[kind]} = 0
role A {{ process {{ {violation}; {code} }} }}
guarantee {guarantee}(h)
guarantee available(h)
"""
    assert check(*load(spec(text))).result("available").word == verdict
    if "loop" not in code:  # the interpreter records whole histories, so they must be finite
        with open_text(text) as sample:
            outcome = compare(sample)
        assert outcome.agrees, str(outcome)


@pytest.mark.parametrize("rest", ["", "; end reg.read -> 1"])
def test_the_interpreter_ignores_a_stray_end_too(rest):
    with open_text(STRAY.replace(" } }", rest + " } }")) as sample:
        outcome = compare(sample)
    assert outcome.agrees, str(outcome)
