"""Protocols with a history and named guarantees, which some of them keep."""

from dsmc.histories.isolation.levels import LEVELS
from tests.support.guarantees import GUARANTEES, OF_REGISTERS
from tests.support.specs.unseen_events import (
    write_outbox,
    write_top_level_request,
    write_unfinished_writer,
)

_OF_SAGAS = ["all_or_compensated", "exactly_once"]
_STRICTER_SESSIONS = (
    "read_your_writes(h, real_time)",
    "monotonic_reads(h, real_time)",
    "read_your_writes(h, recovered)",
    "sequential(h, recovered)",
)


def write_history(rng):
    kinds = (
        broadcast,
        broadcast,
        multicast,
        register,
        tentative,
        transactions,
        served,
        logged,
        replayed,
        sharded,
        impatient,
        abandoning,
        mirrored,
        commit,
        commits,
        saga,
        saga_effects,
        replicas,
        custom_object,
        late_write,
        outbox,
        unfinished,
        nested_options,
        top_level_request,
    )
    text, names, faults = rng.choice(kinds)(lambda *ways: rng.choice(ways))
    chosen = rng.sample(names, rng.randint(1, min(3, len(names))))
    lines = [f"guarantee {name}{'' if '(' in name else '(h)'}" for name in chosen]
    if len(lines) > 1 and "never stuck" not in lines[-1]:
        lines[-1] += " excuses stuck"
    guarantees = "".join(f"{line}\n" for line in lines)
    return f"spec history\n{text}\n{guarantees}faults {{ {rng.choice(faults)} }}\n"


def broadcast(either):
    nodes, posts, who = either(
        (2, 1, "true"), (2, 2, "true"), (3, 1, "self != Peer.1"), (3, 1, "self == Peer.1")
    )
    accepts = either("n == seen[p] + 1", "n > seen[p]", "true")
    handler = either(f"when {accepts} {{ if true", f"{{ if {accepts}")
    faults = [
        "",
        "lose at most 1",
        "crash Peer at most 1",
        "restart Peer at most 1",
        "duplicate at most 1",
        "partition at most 1",
    ]
    text = f"""message Post(n: 0..{posts})
network {either("unordered", "unordered", "fifo")}
history h: broadcast<(Peer, 0..{posts})>
role Peer[{nodes}] {{
  {either("var", "stable", "stable")} seen: map<Peer, 0..{posts}>
  action post when {who} and seen[self] < {posts} {{
    seen[self] += 1
    {either("", "", "", "if seen[self] > 1 { h.deliver((self, 0)) }")}
    h.send((self, seen[self]))
    {either("h.deliver((self, seen[self]))", "h.deliver((self, seen[self]))", "")}
    broadcast Post(seen[self]) to others
  }}
  on Post(n) from p {handler} {{ seen[p] := n; h.deliver((p, n)) }} }}
}}"""
    return text, (*GUARANTEES, "available"), faults + ["duplicate"] * 3 * (accepts != "true")


def multicast(either):
    """Messages with keys go to some peers, which may answer with one of their own."""
    key, to = either("true", "n == 0", "self == Peer.1"), either("others", "Peer minus {p}", "{p}")
    named = either(f", to: {to}", f", to: {to}", ", to: p", "")
    ready = either("self == Peer.1", "self == Peer.1 or heard", "true")
    nodes, posts = (2, 2) if ready == "true" else either((3, 1), (2, 2))
    text = f"""message Post(key: bool, n: 0..1)
network {either("unordered", "fifo")}
history h: broadcast<bool, (Peer, 0..1)>
role Peer[{nodes}] {{
  stable n: 0..2 = 0
  var heard: bool = false
  action post(p in others) when ({ready}) and n < (if self == Peer.1 then {posts} else 1) {{
    h.send({key}, (self, n){named})
    broadcast Post({key}, n) to {to}
    n += 1
  }}
  on Post(key, i) from p {{ heard := true; {either("h", "h", "h[Peer]")}.deliver(key, (p, i)) }}
}}"""
    orders = [name for name in GUARANTEES if name.endswith("_order")]
    names = [*GUARANTEES, *(f"{name}(h, per_key)" for name in orders)]
    names += ["total_order(h, global)", "uniform_total_order(h, per_key, global)", "available"]
    return text, names, ["", "", "lose at most 1", "crash Peer.1 at most 1", "duplicate at most 1"]


def commit(either):
    give_up = "timeout give_up when wait == 0 and not done { done := true; h.decide(false) }"
    bound = either("", "delay at most 1")
    timer = either("", f"timer wait: 0..2 = 2\n  {give_up}")
    start = "on start { pick yes in bool;" if timer else "action vote(yes in bool) when not voted {"
    text = f"""message Vote(yes: bool)
message Decide(yes: bool)
network unordered {bound}
history h: commit<Member>
role Member[2] {{
  {either("var", "stable")} voted: bool = false
  {start}
    voted := true; h.vote(yes); send Vote(yes) to Leader.1
    {either("", "if not yes { h.decide(false) }")}
  }}
  on Decide(yes) {{ h.decide(yes) }}
}}
role Leader {{
  var votes: set<Member> = {{}}
  {timer}
  {either("var", "stable")} done: bool = false
  on Vote(yes) from m when not done {{
    votes += m
    if not yes or votes.len >= {either(1, 2, 2)} {{
      done := true; broadcast Decide(yes) to Member
      {either("", "h.decide(yes)")}
    }}
  }}
  {either("", "on restart { broadcast Decide(false) to Member }")}
}}"""
    faults = ["", "lose", "restart Leader at most 1", "restart Member at most 1"]
    faults += [bound or "duplicate", "partition at most 1 heals", "pause Member at most 1"]
    return text, list_commit_guarantees(), faults


def list_commit_guarantees():
    parts = ("", ", ac1", ", ac2", ", ac3", ", ac4", ", ac5", ", ac1, ac5, recovered")
    names = ["atomicity(h)", "no_blocking(h)", "no_blocking(h, recovered)"]
    return [*names, *(f"atomic_commit(h{part})" for part in parts)]


def commits(either):
    """Two transactions share their messages, and a member may confuse their outcomes."""
    ids = either("type Tx = 1..2", "symbols Tx[2]", "enum Tx { buy, sell }")
    own, answer = "h[t].decide(yes)", "reply Decide(t, yes)"
    text = f"""{ids}
message Vote(t: Tx, yes: bool)
message Decide(t: Tx, yes: bool)
history h: commit<Member>
role Member {{
  {either("var", "stable")} voted: set<Tx> = {{}}
  ghost seen: set<Tx> = {{}}
  action vote(t in Tx, yes in bool) when t not in voted {{
    voted += t; send Vote(t, yes) to Leader
    {either("h[t].vote(yes)", "if t not in seen { seen += t; h[t].vote(yes) }")}
  }}
  on Decide(t, yes) {{ {either(own, own, "for u in voted { h[u].decide(yes) }")} }}
}}
role Leader {{
  on Vote(t, yes) {{
    {either("", own)}
    {either(answer, answer, f"if yes {{ {answer} }}", "reply Decide(t, false)")}
  }}
}}"""
    return text, list_commit_guarantees(), ["", "", "lose at most 1", "restart Member at most 1"]


def saga_effects(either):
    history, first, second = either(
        ("history h: saga<1..2>", "1", "2"),
        ("enum Step { pay, ship }\nhistory h: saga<Step>", "pay", "ship"),
    )
    owner, step = either("o", "(o, 1)"), f"if last then {second} else {first}"
    own = f"h[{owner.replace('o', 'self')}]"
    success, failure = either(
        ("", ""), (f"(true, {{{first}, {second}}})", "(false)"), (f"(true, {{{first}}})",) * 2
    )
    undo = either(
        f"{either('seen += last', 'skip')}; h[{owner}].{either('compensate', 'cancel')}({step})",
        f"seen := bool; h[{owner}].compensate({second}); h[{owner}].compensate({first})",
    )
    text = f"""{history}
message Do(last: bool)
message Did(last: bool)
message Undo(last: bool)
role Runner {{
  stable open: bool = true
  on start {{ {own}.begin; send Do(false) to Service.1 }}
  on Did(last) {{
    if {either("open and last", "open and last", "last")} {{ open := false; {own}.end{success} }}
    if open {{ send Do(true) to Service.1 }}
  }}
  timeout give_up when open {{
    open := false
    send Undo(false) to Service.1
    {either("send Undo(true) to Service.1", "send Undo(true) to Service.1", f"{own}.end{failure}")}
  }}
}}
role Service {{
  stable seen: set<bool> = {{}}
  on Do(last) from o {{
    if last not in seen {{ {either("seen += last", "skip")}; h[{owner}].step({step}) }}
    reply Did(last)
  }}
  on Undo(last) from o {{ {undo} }}
}}"""
    return text, _OF_SAGAS, ["", "lose at most 1", "duplicate at most 1"]


def saga(either):
    number = either("place", "place", "3 - place")
    history = either("history h: saga<1..2>", "enum Step { pay, ship }\nhistory h: saga<Step>")
    is_over = either("place == 2", "place == 2 or failed", "failed and place == 0")
    needed = either("{pay}", "Step") if "Step" in history else either("{1}", "1..2")
    outcome = either("", "", f"(not failed, {needed})", f"(place > 0, {needed})")
    opening = either(
        "start { h.begin }",
        "action open { h.begin }",
        "action open when place == 0 { h.begin; failed := true }",
    )
    if "Step" in history:
        number = f"if {number} == 1 then pay else ship"
    text = f"""{history}
role Runner[2] {{
  {either("var", "stable")} place: 0..2 = 0
  {either("var", "stable")} failed: bool = false
  fair action go when place < 2 and not failed {{ place += 1; h.step({number}) }}
  action give_up when {either("place == 1", "place == 1", "place > 0")} {{ failed := true }}
  fair action undo when place > 0 and failed {{ h.{either("compensate", "cancel")}({number}); place -= 1 }}
  fair action close when {is_over} {{ h.end{outcome} }}
  {opening}
}}"""
    return text, _OF_SAGAS, ["", "crash Runner at most 1", "restart Runner at most 1"]


def replicas(either):
    merge = either("max(value, v)", "max(value, v)", "v", "min(2, value + v)")
    text = f"""message Update(v: 1..2)
history h: replicas<Peer, 0..2>
role Peer[{either(2, 2, 3)}] {{
  stable done: bool = false
  {either("var", "stable")} value: 0..2 = 0
  {either("", "start { h.show(value) }")}
  {either("", "fair action look { h.show(value) }")}
  {either("", "on restart { h.forget; h.show(value) }", "on restart { if done { h.show(value) } }")}
  action update(v in 1..2) when not done and {either("true", "self != Peer.1")} {{
    done := true; take(self, v); broadcast Update(v) to others
  }}
  on Update(v) from p {{ take(p, v) }}
  proc take(p: Peer, v: 1..2) {{ value := {merge}; h.apply(p); h.show(value) }}
}}"""
    faults = ["", "lose at most 1", "duplicate", "crash Peer at most 1", "restart Peer at most 1"]
    return text, ["strong_convergence", "convergent", "convergent(h, recovered)"], faults


def register(either):
    fresh = either("true", "seen <= stored[r]")

    def operation(n):
        value = either(n, f"self.index * 3 + {n}", f"self.index * 3 + {n}")
        end = either("end", "end", "end", "unknown", "refused")
        write = f"""begin h.write({value}){either("; ", " }; atomic { ")}pick r in Replica where {fresh}
      seen := {value}; stored[r] := seen
      {either("", "broadcast Copy(seen) to Replica minus {r};")} {end} h.write"""
        read = (
            f"begin h.read; pick r in Replica where {fresh}; seen := stored[r]; end h.read -> seen"
        )
        return f"atomic {{ {either(read, write) if n > 1 else write} }}"

    clients, process = either(
        (2, "process"), (1, "process"), (1, "process worker[2]"), (1, "process")
    )
    text = f"""message Copy(v: 0..6)
history h: register<0..6> = 0
var stored: map<Replica, 0..6>
role Replica[2] {{ on Copy(v) {{ stored[self] := {either("v", "max(v, stored[self])")} }} }}
role Client[{clients}] {{
  var seen: 0..6 = 0
  {process} {{ {"; ".join(map(operation, range(1, either(3, 4))))} }}
}}"""
    if either(False, False, False, True):
        text = text.replace("register<0..6> = 0", "register<option<0..6>>")
        text = text.replace("-> seen", "-> if seen == 0 then none else some(seen)")
    return (
        text,
        ["linearizable", "sequential", *OF_REGISTERS, *_STRICTER_SESSIONS],
        ["", "", "crash Replica at most 1", "crash Client at most 1", "duplicate"],
    )


def late_write(either):
    """A write is still in flight when its client gives up or crashes. A read may fence it off."""
    gives_up = either("timeout { unknown h.write }", "timeout { unknown h.write }", "")
    write = f"begin h.write(1); send Put to Store; receive {{ Done {{ end h.write }} {gives_up} }}"
    read = "begin h.read; send Get to Store; receive { Got(v) { end h.read -> v } }"
    reads = f"{read}; {read}"
    clients = either(
        f"role Writer {{ process {{ {write}; {reads} }} }}",
        f"role Writer {{ process {{ {write} }} }}\nrole Reader {{ process {{ {reads} }} }}",
    )
    text = f"""message Put
message Done
message Get
message Got(v: 0..1)
history h: register<0..1> = 0
role Store {{
  var value: 0..1 = 0
  var is_fenced: bool = false
  on Put {{ if not is_fenced {{ value := 1; reply Done }} }}
  on Get {{ is_fenced := {either("false", "false", "true")}; reply Got(value) }}
}}
{clients}"""
    faults = ["", "crash Writer at most 1", "crash Store at most 1", "lose at most 1"]
    return text, ["strict_linearizable", "linearizable"], faults


def tentative(either):
    """A write may be visible before its outcome is known, and may be undone if it is refused."""
    early, late = either(*[("stored := 1", "skip")] * 2, ("skip", "stored := 1"))
    undo = either("stored := 0", "stored := 0", "skip")
    failure = f"{undo}; {either('refused', 'refused', 'unknown')} h.write"
    read = "atomic { begin h.read; end h.read -> stored }"
    text = f"""history h: register<0..1> = 0
var stored: 0..1 = 0
role Writer {{
  process {{
    atomic {{ begin h.write(1); {early} }}
    atomic {{ either {{ {late}; end h.write }} or {{ {failure} }} }}
  }}
}}
role Reader[{either(1, 1, 2)}] {{ process {{ {either(read, read, f"{read}; {read}")} }} }}"""
    return text, ["linearizable", "sequential", *OF_REGISTERS], ["", "", "crash Writer at most 1"]


def transactions(either):
    install = "store[k] := some(self); h.write(k, self)"
    early, late = either((install, "skip"), ("skip", install), ("skip", install))
    read = f"atomic {{ pick k in Key; h.read(k, {either('snapshot', 'store')}[k]); reads += k }}"
    write = f"atomic {{ pick k in Key; writes += k; {early} }}"
    watched = either("reads", "writes", "reads union writes", "reads minus reads")
    text = f"""symbols Key[2]
history h: transactions<Key, Tx>
var store: map<Key, option<Tx>>
role Tx[2] {{
  var snapshot: map<Key, option<Tx>>
  var reads: set<Key> = {{}}
  var writes: set<Key> = {{}}
  process {{
    atomic {{ h.begin; snapshot := store }}
    {either(read, read, write)}
    {either(write, write, f"either {{ {read} }} or {{ {write} }}")}
    atomic {{
      if exists k in {watched}: store[k] != snapshot[k] {{ h.abort }} else {{
        for k in writes {{ {late} }}
        h.commit
      }}
    }}
  }}
}}"""
    return text, [*LEVELS, "no lost_update", "no write_skew"], ["", "", "crash Tx at most 1"]


def served(either):
    """A server ends the transactions that its clients began."""
    own, its = either(("h", "h[c]"), ("h[self]", "h[c]"), ("h[(self, 1)]", "h[(c, 1)]"))
    text = f"""message Finish(seen: option<Tx>)
history h: transactions<0..0, Tx>
var store: option<Tx> = none
role Tx[2] {{
  on start {{ atomic {{ {own}.begin; {own}.read(0, store); send Finish(store) to Server.1 }} }}
}}
role Server {{
  on Finish(seen) from c {{
    atomic {{
      if {either("seen == store", "seen == store", "true")} {{
        store := some(c); {its}.write(0, c); {its}.commit
      }} else {{ {its}.abort }}
    }}
  }}
}}"""
    return (
        text,
        [*LEVELS, "no lost_update"],
        ["", "crash Tx at most 1", "restart Tx, Server at most 1"],
    )


def logged(either):
    """A store writes two rows for each client, with a redo log that it may misuse."""
    h = either("h", "h[c]")
    log, install, commit = "log := some(c)", "for k in Key { rows[k] := some(c) }", f"{h}.commit"
    steps = either(
        (log, commit, install),
        (log, install, commit),
        (commit, log, install),
        (install, log, commit),
        (log, f"{h}.abort"),
    )
    redo = "if log != none { rows := [k: log for k in Key] }"
    recover = either("h.recover(rows)", "h.recover(rows)", "pick k in Key; h.recover([k: rows[k]])")
    rows = either("", ", Store.1.rows", ", [k: Store.1.rows[k] for k in Key if Store.1.up]")
    if rows:
        recover = either(recover, "skip")
    text = f"""symbols Key[2]
message Put
history h: transactions<Key, Tx>
role Tx[2] {{ start {{ send Put to Store.1 }} }}
role Store {{
  stable rows: map<Key, option<Tx>>
  {either("stable", "stable", "buffered")} log: option<Tx> = none
  on Put from c {{
    atomic {{ {h}.begin; for k in Key {{ {h}.write(k, c) }} }}
    {"; ".join(steps)}
  }}
  on restart {{ {either(redo, redo, "skip")}; {recover} }}
}}"""
    names = either(
        [f"acid(h{rows})", f"serializable_effects(h{rows})", f"no_lost_effect(h{rows})"],
        [f"atomicity(h{rows})", f"durability(h{rows})", "read_committed"],
    )
    return text, names, ["restart Store at most 1", "restart Store at most 2"]


def replayed(either):
    """A store applies the updates of clients that may never learn of it, and may not validate their reads."""
    writer = either("h", "h[c]")
    write = "h.write(own, self.index + 1)" if writer == "h" else "skip"
    late_write = "skip" if writer == "h" else "h[c].write(k, c.index + 1)"
    own, other = either(("1", "1"), ("self.index + 1", "2 - self.index"), ("1", "self.index + 1"))
    is_valid = either("rows[j] == seen", "rows[j] == seen", "j != k or rows[j] == seen", "true")
    recover = either("h.recover(rows)", "pick k in 1..2; h.recover([k: rows[k]])", "skip")
    rows = ", Store.1.rows" if recover == "skip" else either("", ", Store.1.rows")
    text = f"""message Put(k: 1..2, j: 1..2, seen: 0..2)
message Done(ok: bool)
history h: transactions<1..2, 0..2> = 0
var copy: map<1..2, 0..2>
role Tx[2] {{
  process {{
    atomic {{
      let own = {own}
      let other = {other}
      h.begin; h.read(other, copy[other]); {write}; send Put(own, other, copy[other]) to Store.1
    }}
    {either("receive { Done(ok) { if ok { h.commit } else { h.abort } } }", "h.unknown", "skip")}
  }}
}}
role Store {{
  stable rows: map<1..2, 0..2>
  on Put(k, j, seen) from c {{
    atomic {{
      let ok = {is_valid}
      if ok {{ rows[k] := c.index + 1; copy := rows; {late_write} }}
      reply Done(ok)
    }}
  }}
  on restart {{ {recover} }}
}}"""
    names = [f"serializable_effects(h{rows})", f"no_lost_effect(h{rows})"]
    return text, names, ["restart Store at most 1", "restart Store at most 1; crash Tx at most 1"]


def sharded(either):
    """A coordinator writes a row on each of two shards, and decides after a restart."""
    decide, announce = "atomic { open := false; won := true; h.commit }", "broadcast Apply to Shard"
    outcome = either("h.abort", "won := true; h.commit", "skip")
    recover = either("h.recover([self: row])", "if row { h.recover([self: row]) }", "skip")
    text = f"""message Apply
history h: transactions<Shard, bool> = false
role Leader {{
  stable open: bool = false
  stable won: bool = false
  on start {{
    atomic {{ open := true; h.begin; for s in Shard {{ h.write(s, true) }} }}
    {"; ".join(either((decide, announce), (announce, decide)))}
  }}
  on restart {{
    if open {{ atomic {{ open := false; {outcome} }} }}
    if won {{ {announce} }}
  }}
}}
role Shard[2] {{
  stable row: bool = false
  on Apply {{ row := true }}
  on restart {{ {recover} }}
}}"""
    rows = either("", ", [s: s.row for s in Shard]", ", [s: s.row for s in Shard if s.up]")
    names = [f"atomicity(h{rows})", f"durability(h{rows})", "strict_serializable"]
    faults = ["restart Leader at most 1", "restart Shard at most 2", "crash Shard at most 1"]
    return text, names, faults


def impatient(either):
    """A server records the two writes of a client that may give up."""
    ready = either("skip", "h.ready", "h.ready(1..2)")
    text = f"""message Put(k: 1..2)
message Done
history h: transactions<1..2, bool> = false
role Tx {{
  process {{
    h.begin
    for k in 1..2 {{ send Put(k) to Store.1 }}
    {ready}
    receive {{ Done {{ h.commit }} timeout {{ h.{either("unknown", "abort")} }} }}
  }}
}}
role Store {{
  stable rows: map<1..2, bool>
  var staged: set<1..2>
  on Put(k) from c in Tx {{
    h[c].write(k, true)
    staged += k
    {either("skip", "rows[k] := true")}
    if staged.len == 2 {{ rows := [j: true for j in 1..2]; reply Done }}
  }}
}}"""
    names = ["atomicity(h, Store.1.rows)", "durability(h, Store.1.rows)", "serializable"]
    return text, names, ["", "crash Tx at most 1", "lose at most 1"]


def abandoning(either):
    """A client begins a second transaction without an outcome of its first, which may take effect late."""
    text = f"""message Put(v: 1..2)
{either("", "network fifo")}
history h: transactions<1..1, 0..2> = 0
role Tx {{
  stable n: 0..2
  action put when n < 2 {{
    atomic {{ n += 1; h.begin; h.write(1, n) }}
    send Put(n) to Store.1
    {either("h.unknown", "h.ready; h.unknown", "h.commit")}
  }}
}}
role Store {{
  {either("stable", "stable", "var")} rows: map<1..1, 0..2>
  on Put(v) {{ rows[1] := v }}
  on restart {{ h.recover(rows) }}
}}"""
    faults = ["restart Store at most 2", "restart Tx at most 1; restart Store at most 1"]
    return text, ["atomicity", "durability", "serializable"], faults


def mirrored(either):
    """A primary copies a row to a mirror, and both record their recoveries."""
    store, copy = "rows[1] := true", "send Copy to Mirror.1"
    steps = either((store, copy), (store, copy), (copy, store), (store, "h.commit", copy))
    heartbeat = either("", "var beat: bool; timeout tick { beat := not beat }")
    next_transaction = either("", "; if rows[1] { h.begin; h.write(1, true) }")
    other_rows = either("", "", "; if false { h.recover(spare) }")
    text = f"""message Copy
history h: transactions<1..1, bool> = false
role Primary {{
  stable rows: map<1..1, bool>
  on start {{ atomic {{ h.begin; h.write(1, true) }}; {"; ".join(steps)} }}
  on restart {{ h.recover(rows){next_transaction} }}
}}
role Mirror {{
  stable rows: map<1..1, bool>
  stable spare: map<1..1, bool>
  on Copy {{ {store}; spare := rows }}
  {heartbeat}
  on restart {{ h.recover(rows){other_rows} }}
}}"""
    return (
        text,
        ["atomicity", "durability"],
        ["restart Primary at most 1; restart Mirror at most 1"],
    )


def outbox(either):
    """A transaction delivers a question, and sends its answer."""
    deliver = either("b.deliver(question)", "on commit { b.deliver(question) }")
    send = either("b.send(answer, to: Reader.1)", "atomic { b.send(answer, to: Reader.1) }")
    echo = either("", "", "; atomic { b.deliver(answer) }")
    events = either(f"{deliver}; {send}", f"{deliver}; {send}{echo}", f"{send}; {deliver}")
    message = "send Show(answer) to Reader"
    ending = either(f"db.commit(); {message}", f"{message}; db.commit()")
    text = write_outbox(f"db.begin(); {events}; {ending}", waits=either(False, True), guarantees=())
    names = ["causal_order(b)", "no_creation(b)", "fifo_order(b)", "reliable(b)"]
    return text, names, ["", "crash Responder at most 1"]


def unfinished(either):
    """A transaction never ends, and has an access after another has committed."""
    access = either(
        "tx.write(1, 2)", "tx.write(2, 2)", "tx.read(1, 1)", "tx.read(1, 2)", "tx.read(2, 1)"
    )
    text = write_unfinished_writer(access, is_read=either(True, True, False))
    levels = ["read_committed(tx)", "snapshot_isolation(tx)", "serializable(tx)"]
    return text, levels, ["", "crash A at most 1"]


def top_level_request(either):
    """Code outside the roles makes a request, which may get no response."""
    kind = either("operation", "transaction", "update")
    text = write_top_level_request(kind, is_answered=either(False, True))
    return text, ["available"], ["", "crash Client at most 1"]


def nested_options(either):
    """Two replicas show collections that may differ only in the depth of a `none`."""
    type, form = either(
        ("seq<option<option<bool>>, 1>", "[{}]"), ("set<option<option<bool>>>", "{{{}}}")
    )
    first, second = (form.format(either("none", "some(none)", "some(some(true))")) for _ in "AB")
    text = f"""history h: replicas<1..1, {type}>
role A {{ on start {{ h.apply(1); h.show({first}) }} }}
role B {{ on start {{ h.apply(1); h.show({second}) }} }}"""
    return text, ["strong_convergence", "convergent"], [""]


def custom_object(either):
    take = either(
        "atomic { end h.take -> free; free := false }", "end h.take -> free; free := false"
    )
    text = f"""object ticket {{
  var unused: bool = true
  fun take -> got: bool when got == unused = false
}}
history h: ticket
var free: bool = true
role Client[2] {{ process {{ begin h.take; {take} }} }}"""
    return text, ["linearizable", "sequential", "available"], ["", "crash Client at most 1"]
