"""Small specs to which each reduction applies, and specs that a reduction refuses."""

#: Small specs, each with the switches that must take effect in it.
SPECS = {
    "voting": (
        """message Ask
message Vote(v: bool)
role Voter[3] { var asked: bool; on Ask { asked := true; reply Vote(true) } }
role Leader {
  var done: bool
  start { broadcast Ask to Voter }
  on 2 of Vote(_) when not done { done := true }
}
faults { lose at most 1 }
invariant waits { not Leader.1.done }
invariant informed { Leader.1.done implies exists v in Voter: v.asked }""",
        "symmetry dead_messages quorums late",
    ),
    "counting": (
        """message Vote
role Voter[3] { start { send Vote to Leader.1 } }
role Leader {
  var votes: set<Voter>
  var done: bool
  on Vote from v { votes += v }
  action decide when not done and votes.len >= 2 { done := true }
}
invariant waits { not Leader.1.done }
invariant either_way { Leader.1.done or not Leader.1.done }""",
        "tallies",
    ),
    "terms": (
        """message Ask(t: 0..2, v: bool)
role Peer[2] {
  var term: 0..2
  var asked: bool
  var late: bool
  action stand(p in others) when term < 2 { term += 1; asked := false; send Ask(term, true) to p }
  on Ask(t, v) {
    if t > term { term := t; asked := false }
    if t < term { late := true } else if not asked { asked := v }
  }
}
invariant punctual { exists n in Peer: not n.late }
invariant begun { forall n in Peer: n.late implies n.term == 2 }""",
        "rounds",
    ),
    "ballots": (
        """message Ask(b: 0..2)
message Stale(b: 0..2)
role Server {
  var seen: 0..2
  on Ask(b) { if b < seen { reply Stale(seen) } else { seen := b } }
}
role Client[2] {
  var ballot: 0..2
  var told: bool
  action ask when ballot < 2 { ballot += 1; send Ask(ballot) to Server.1 }
  on Stale(b) when b > ballot { ballot := b; told := true }
}
invariant behind { exists c in Client: c.ballot >= Server.1.seen }
invariant fresh { forall c in Client: not c.told }""",
        "rejections",
    ),
    "timeouts": (
        """message Ask(id: 0..3)
message Answer(id: 0..3)
role Server { var served: 0..3; on Ask(id) { served := min(3, served + 1); reply Answer(id) } }
role Client {
  var id: 0..3
  var done: bool
  timeout ask when id < 3 and not done { id += 1; send Ask(id) to Server.1 }
  on Answer(n) when n == id { done := true }
}
invariant once { not Client.1.done or Server.1.served < 3 }
invariant served { Client.1.done implies Server.1.served > 0 }""",
        "abandoned_requests",
    ),
    "polling": (
        """message Ask(n: 0..1)
message Answer(n: 0..1)
role Server { var seen: 0..1; on Ask(n) { seen := max(seen, n); reply Answer(seen) } }
role Client {
  var want: 0..1
  var got: 0..1
  var busy: set<Server>
  action raise { want := 1 }
  action ask(s in Server) when s not in busy { busy += s; send Ask(want) to s }
  on Answer(n) from s { busy -= s; got := max(got, n) }
}
invariant behind { Client.1.got <= Client.1.want }""",
        "saturation",
    ),
    "calls": (
        """message Request
message Answer
role Server[2] { on Request { reply Answer } }
role Client {
  var done: bool
  var steps: 0..2
  process {
    pick s in Server
    send Request to s
    receive { Answer from == s { done := true } }
    steps += 1
    steps += 1
  }
}
faults { crash Server at most 1 }
reachable answered { Client.1.done }""",
        "symmetry dead_values unobserved_faults local_steps",
    ),
    "locks": (
        """var held: bool
var unused: 0..1
role Worker[2] {
  process {
    held := true
    critical: unused := 1 - unused
  }
}
invariant exclusive { count(w for w in Worker if w.at(critical)) <= 1 }
invariant marked { forall w in Worker: (w.at(critical) implies held) }""",
        "nonblocking",
    ),
    "leases": (
        """role Holder[2] {
  timer lease: 0..2 = 2
  var uses: 0..2
  var noise: bool
  action use when uses < 2 { uses += 1 }
  action flip { noise := not noise }
}
invariant rare { forall h in Holder: h.lease > 0 implies h.uses < 2 }""",
        "safe_states slices",
    ),
    "letters": (
        """symbols Box[3]
var sent: set<Box> = Box
var opened: set<Box>
var answered: set<Box>
fair action open(b in sent) { sent -= b; opened += b }
fair action answer(b in opened) { opened -= b; answered += b }
invariant unfinished { count(answered) < 3 }
quiescent finished { answered == Box }""",
        "partial_order symmetry",
    ),
    "broadcast": (
        """message News
role Peer[3] { var got: bool; on News { got := true } }
role Source { on start { for p in Peer { send News to p } } }
faults { crash Source }
quiescent uniform { forall p, q in Peer: p.got == q.got }
invariant any { forall p in Peer: p.got or not p.got }""",
        "any_order",
    ),
    "witnesses": (
        """message Claim(v: bool)
role Witness[2] {
  var spoke: bool
  action speak when not spoke { spoke := true; send Claim(true) to Judge.1 }
}
role Judge { var verdict: option<bool>; on Claim(v) { verdict := some(v) } }
faults { byzantine Witness at most 1 }
invariant just { Judge.1.verdict != some(false) }
invariant informed { Judge.1.verdict != none implies exists w in Witness: w.spoke or not w.up }""",
        "early_byzantine",
    ),
    "jobs": (
        """message Do
message Did
role Server { var work: set<Client>; on Do from c { work += c; reply Did } }
role Client[2] { var done: bool; start { send Do to Server.1 }; on Did { done := true } }
faults { lose at most 1 }
invariant recorded { forall c in Client: c.done implies c in Server.1.work }
invariant waiting { not Client.2.done }
quiescent finished { forall c in Client: c.done }""",
        "subsystems",
    ),
    "sessions": (
        """history h: register<0..2> = 0
role Client[2] {
  var at_: 0..2
  action write when at_ == 0 { begin h.write(1); end h.write; at_ := 1 }
  action read(v in 0..1) when at_ == 1 { begin h.read; end h.read -> v; at_ := 2 }
}
guarantee read_your_writes(h)
guarantee monotonic_reads(h)""",
        "monitors symmetry",
    ),
}

#: For each reduction: a spec whose first line prevents it, the advice, and the edit that follows that.
REFUSALS = {
    "monitors": (
        """history h: register<0..2**32 - 1> = 0
        role C { process { begin h.write(1); end h.write; begin h.read; end h.read -> 1 } }
        guarantee read_your_writes(h)""",
        "declare only the values that occur",
        ("2**32 - 1", "1"),
    ),
    "saturation": (
        """role C { var tries: 0..2**32 - 1 = 0
          timeout retry when tries < 5 { tries += 1; send M to S } }
        message M
        role S { var got: bool = false; on M { got := true }; action clear { got := false } }
        invariant either_way { S.got or not S.got }""",
        "declare only the values that occur",
        ("2**32 - 1", "5"),
    ),
    "dead messages": (
        """invariant once { not (A.got and M in network) }
        message M
        role A { var got: bool; ghost waits: bool = true
          start { send M to self }; on M { got := true; waits := false } }""",
        "in a ghost variable",
        ("M in network", "A.waits"),
    ),
    "quorum transitions": (
        """role C { process { receive 2 of Vote from S as votes { skip } } }
        message Vote fifo
        role S[2] { start { send Vote to C.1 } }""",
        "declare the messages `unordered`",
        ("fifo", "unordered"),
    ),
    "local steps": (
        """role C { punctual process { a.call(S, true) }
          punctual process { a.call(S, false) } }
        import "std/rpc.dsm"
        use a: RemoteCall<C, S, bool, bool> { const TIMEOUT = 3; const DELAY = 1 }
        use b: RemoteCall<C, S, bool, bool> { const TIMEOUT = 3; const DELAY = 1 }
        role S { on a.serve(_, v) { return v }; on b.serve(_, v) { return v } }""",
        "give each thread its own `RemoteCall`",
        ("a.call(S, false)", "b.call(S, false)"),
    ),
}
