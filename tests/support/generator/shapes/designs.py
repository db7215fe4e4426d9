"""Small designs, with their properties, whose verdicts rest on a rule that reads how they are written.

Each has places for the rewrites of the law of respelling that other specs seldom have. All are valid, and
have at most a few hundred states.
"""

from __future__ import annotations

from collections.abc import Callable
from random import Random
from typing import TypeAlias

#: Returns one of its arguments.
Either: TypeAlias = Callable[..., str]


def write_design(rng: Random) -> str:
    def either(*ways: str) -> str:
        return rng.choice(ways)

    return rng.choice(_DESIGNS)(either) + "\n"


def write_walk(either: Either) -> str:
    """A handler selects a part of a message by comparing another part with a variable that it changes."""
    edges = "; ".join(f"send Edge(({either(*'012')}, {either(*'012')})) to Walker" for _ in "ab")
    first, second = either("01", "10")
    selecting = f"let other = if ends.{first} == at then ends.{second} else ends.{first}"
    head = either(
        *[f"on Edge(ends) when ends.{first} == at or ends.{second} == at {{ {selecting};"] * 3,
        "on Edge((at, other) | (other, at)) {",
        "on Edge((other, at) | (0, other)) when other != at {",
    )
    body = either(
        "at := other; last := other",
        "last := other; at := other",
        "at := (at + 1) mod 3; last := other",
        "at := other; if other > 0 { send Edge((other, 0)) to self }",
    )
    return f"""message Edge(ends: (0..2, 0..2))
message Stop(code: 0..2)
role Map {{ on start {{ {edges}; send Stop({either(*"012")}) to Walker }} }}
role Walker {{
  var at: 0..2 = {either(*"012")}
  var last: 0..2 = 0
  var stopped: bool = false
  {head} {body} }}
  on Stop(code) when {either("code in {0, 2}", "code == 1 or code == at", "code == at")} {{ stopped := true }}
}}
faults {{ {either("", "", "lose at most 1", "restart Walker at most 1")} }}
invariant behind {{ Walker.last <= Walker.at }}
invariant ahead {{ Walker.last >= Walker.at }}
reachable level {{ Walker.last == Walker.at and Walker.at > 0 }}
quiescent halts {{ Walker.stopped }}"""


def write_log(either: Either) -> str:
    """A node appends to a buffered log, may sync it, and looks at it after a restart."""
    syncs = ("", "", "sync;", "sync log;", "sync count;")
    return f"""role Broker {{
  buffered log: {either("seq<0..1, 2>", "seq<0..1>")} = []
  buffered count: 0..2 = 0
  {either("buffered", "stable")} spare: seq<0..1, 2> = []
  stable writes: 0..2 = 0
  ghost found: 0..2 = 0
  action append when writes < 2 {{
    writes += 1; log += {either("0", "writes - 1")}; {either(*syncs)} count += 1; {either(*syncs)}
    {either("spare += 1", "skip", "if writes == 2 { log.remove(0) }")}
  }}
  on restart {{ found := log.len }}
}}
faults {{ restart Broker at most 1 {either("", "between steps", "with torn writes")} }}
reachable one_found {{ Broker.found == 1 }}
reachable two_found {{ Broker.found == 2 }}
invariant counted {{ Broker.found <= Broker.count }}
invariant mirrored {{ Broker.spare.len <= Broker.log.len }}"""


def write_local_transaction(either: Either) -> str:
    """A site reads its copy of a row, and may abort by what it has read or by what has not arrived."""
    read = either("tx.read(0, value)", "tx.read(0, value)", "tx.read(0, version)", "skip")
    test = either("version >= 1", "version >= 1", "value == 1", "value == 1 and version == 1")
    decide = f"if {test} {{ tx.commit }} else {{ tx.{either('cancel', 'refuse')} }}"
    code = either(
        f"process {{ tx.begin; {read}; {decide} }}",
        f"action run when not done {{ done := true; tx.begin; {read}; {decide} }}",
        f"action run(reads in bool) when not done {{\n"
        f"    done := true; tx.begin; if reads {{ {read}; tx.commit }} else {{ {decide} }}\n  }}",
    )
    return f"""message Update(v: 0..1)
history tx: transactions<0..0, 0..1>
role Primary {{ on start {{ send Update(1) to Site }} }}
role Site {{
  var value: 0..1 = 0
  var version: 0..1 = 0
  {"stable done: bool = false" * ("done" in code)}
  on Update(v) {{ value := v; version := 1 }}
  {code}
}}
faults {{ partition at most 1 {either("", "", "heals")} }}
guarantee available(tx)"""


def write_session(either: Either) -> str:
    """A client makes several operations, at replicas that may lag."""

    def operate(kind: str, value: int) -> str:
        store = either("Store.1", "Store.2")
        if kind == "w":
            request = f"begin h.write({value}); send Put({value}) to {store}"
            return f"{request}; receive {{ Value(_) {{ end h.write }} }}"
        return f"begin h.read; send Get to {store}; receive {{ Value(v) {{ end h.read -> v }} }}"

    kinds = enumerate(either("wr", "wr", "wrr", "wwr"), 1)
    operations = "\n    ".join(operate(kind, value) for value, kind in kinds)
    spread = either("", "broadcast Copy(v) to others;")
    level = either("monotonic_reads", "monotonic_writes", "pram", "causal", "sequential")
    return f"""message Put(v: 0..2)
message Copy(v: 0..2)
message Get
message Value(v: 0..2)
history h: register<0..2> = 0
role Client {{
  process {{
    {operations}
  }}
}}
role Store[2] {{
  var value: 0..2 = 0
  on Put(v) {{ value := v; {spread} reply Value(v) }}
  on Copy(v) {{ value := v }}
  on Get {{ reply Value(value) }}
}}
guarantee linearizable(h)
guarantee read_your_writes(h)
guarantee {level}(h)"""


def write_group(either: Either) -> str:
    """A subscriber delivers a broadcast or shows a replica's value, unless a constant turns that off."""
    history, publishes, takes, guarantee = either(
        "broadcast<0..1>|h.send(1); h.deliver(1)|h.deliver(v)|reliable",
        "broadcast<0..1>|h.send(1); h.deliver(1)|h.deliver(v)|exactly_once",
        "replicas<0..1, 0..1>|h.apply(1); h.show(1)|h.show(v)|convergent",
    ).split("|")
    body = either(takes, *[f"if FIXED {{ {takes} }}"] * 2, f"if FIXED and v == 1 {{ {takes} }}")
    return f"""const FIXED = {either("true", "false", "false")}
message Event(v: 0..1)
history h: {history}
role Publisher {{ on start {{ {publishes}; broadcast Event(1) to Subscriber }} }}
role Subscriber[{either(*"12")}] {{ on Event(v) {{ {body} }} }}
faults {{ {either("", "", "lose at most 1", "duplicate at most 1", "crash Publisher at most 1")} }}
guarantee {guarantee}(h)"""


def write_component_user(either: Either) -> str:
    """The only user of a database or a queue may stop while the component still has work."""
    writes = either("db.begin(); db.write(true, true); db.commit()", "db.write(true, true)")
    use, code, state, empty = either(
        f'import "std/database.dsm"\nuse db: Database<bool, bool> {{ const DISCONNECTS = {either(*"011")} }}'
        f"|process {{ try {{ {writes} }} catch {{ skip }} }}|db.rows|{{}}",
        'import "std/queue.dsm"\nuse jobs: Queue<Worker, bool> { const CAPACITY = 2 }'
        "|on start { jobs.publish(true) }; on jobs.deliver(_) { skip }|jobs.items()|[]",
    ).split("|")
    return f"""{use}
role Worker {{ {code} }}
faults {{ {either("crash", "crash", "restart", "pause")} Worker at most 1 }}
transition needs_worker {{ old(Worker.up) or {state} == old({state}) }}
quiescent unused {{ {state} == {empty} }}"""


def write_database_race(either: Either) -> str:
    """A statement may come between those of a transaction, and a guarantee names the database."""
    level = either("read_committed", "read_committed", "snapshot_isolation")
    first = either("read(true)", "read_for_update(true)", "scan()")
    second = either("write(true, true)", "update_if(true, false, true)", "scan()")
    rival = either("update_if(true, false, true)", "delete(true)", "insert(false, true)")
    guarantee = either("guarantee serializable", "no lost_update", "no phantom", "no read_skew")
    return f"""import "std/database.dsm"
use db: Database<bool, bool>
init {{ db.rows[true] := false }}
role Clerk {{ process {{
  try {{ db.begin({level}); db.{first}; db.{second}; db.commit() }} catch {{ skip }}
}} }}
role Rival {{ process {{ db.{rival} }} }}
{guarantee}(db)"""


def write_optional_features(either: Either) -> str:
    """A component has hidden variables, of which its user may leave some at their initial values."""

    def write_test() -> str:
        return either(
            "mode[key] == 1",
            "mode[key] != 2",
            "key in seen",
            "seen intersect {key} != {}",
            "(exists k in seen: mode[k] == 0)",
            "last != none and last? in seen",
            "last? in seen",
            "given == none",
            "found",
        )

    def write_effect() -> str:
        return either(
            f"mode[key] := {either(*'012')}",
            "mode[key] := mode[not key]",
            "seen += key",
            "seen -= key",
            "last := given",
            "found := not found",
            "assert not found",
            "throw",
            "return true",
        )

    def write_statement() -> str:
        guarded = f"if {write_test()} {{ {write_effect()} }}"
        return either(
            guarded,
            f"{guarded} else {{ {write_effect()} }}",
            f"for round in {either('seen', 'bool')} {{ {guarded}; found := true }}",
            f"either {{ {guarded} }} or {{ {write_effect()} }}",
        )

    call = f"answer := store.work(answer, {either('none', 'some(answer)')})"
    return f"""component Store {{
  shared var mode: map<bool, 0..2>
  shared var seen: set<bool> = {either("{}", "{}", "{true}")}
  shared var last: option<bool> = none
  hide mode, seen, last
  atomic proc work(key: bool, given: option<bool>): bool {{
    var found = false
    {"; ".join(write_statement() for _ in range(3))}
    return found
  }}
}}
use store: Store
role Client {{
  stable answer: bool = false
  {either("process", "action ask")} {{ try {{ {call} }} catch {{ {either("skip", "assert answer")} }} }}
}}
faults {{ {either("", "restart Client at most 1")} }}
reachable answered {{ Client.answer }}"""


def write_server(either: Either) -> str:
    """A component has a step of its own, while its only user may fail or has yet to start."""
    fault = either("crash", "restart", "restart", "outage", "pause", "slow")
    log_line = either("skip", "skip", "emit worked")
    deviation = either("", "", "mutate server.work at most 1")
    return f"""event worked
component Server {{
  shared var begun: bool = false
  shared var done: bool = false
  shared {either("action", "fair action", "timeout")} work when not begun {{
    begun := true; {log_line}; done := true
  }}
}}
use server: Server
role Client {{
  ghost asked: bool = false
  {either("on start", "process", "action ask")} {{ asked := not server.done }}
}}
faults {{
  {either("", f"{fault} Client", f"{fault} Client at most 1")}
  {deviation}
}}
invariant ready {{ server.begun or enabled(server.work) }}
invariant whole {{ server.begun == server.done }}
reachable unasked {{ server.done and not Client.asked }}
eventually finishes {{ server.done }}"""


def write_observer(either: Either) -> str:
    """A client repeats an operation for ever, perhaps beside a writer or with effects of its own."""
    effect = either("", "", "", "seen := value;", "await value;")
    writer = "process writer { begin h.write(true); value := true; end h.write }"
    return f"""history h: register<bool> = false
role Client {{
  var value: bool = false
  {"var seen: bool = false" * ("seen" in effect)}
  process reader {{ loop {{ {effect} begin h.read; end h.read -> value }} }}
  {either("", "", writer)}
}}
guarantee linearizable(h)"""


_DESIGNS = (
    write_walk,
    write_walk,
    write_log,
    write_local_transaction,
    write_session,
    write_group,
    write_component_user,
    write_database_race,
    write_optional_features,
    write_server,
    write_observer,
)
