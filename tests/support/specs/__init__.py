"""Spec texts and size limits that several test files use."""

from __future__ import annotations

SKEW = """spec skew
history tx: transactions<0..1, 0..2> = 0
var store: map<0..1, 0..2> = [0: 0, 1: 0]
role Tx[2] {
  var seen: map<0..1, 0..2> = [0: 0, 1: 0]
  process {
    atomic { tx.begin; seen := store }
    atomic { tx.read(0, seen[0]); tx.read(1, seen[1]) }
    atomic {
      tx.write(self.index, self.index + 1)
      store[self.index] := self.index + 1
      tx.commit
    }
  }
}
guarantee serializable(tx)
guarantee snapshot_isolation(tx)
no write_skew(tx)
no lost_update(tx)
"""

#: Larger models take the reference too long to be compared.
LARGE = 20_000
#: What is easily done wrong in C.
HARD = {
    "the content of `none`": """symbols S[3]
var x: S in S
reachable same { x == none? }
action lose { x := none? }
""",
    "a function without a value": """var x: 0..9 = 0
fun half(n: 0..9): 0..4 = n div (n mod 2)
action up when x < 9 { x := x + 1 }
action down when half(x) > 1 { x := 0 }
action other when x > 5 { x := half(x) + half(x - 1) }
""",
    "functions that call themselves": """var x: 0..20 = 0
fun sum(n: 0..20): 0..210 = if n == 0 then 0 else n + sum(n - 1)
fun deep(n: 0..2000): 0..2000 = if n == 0 then 0 else deep(n - 1)
action up when sum(x) < 100 { x := x + 1 }
action fall when x == 3 and deep(1500) == 0 { x := 0 }
invariant small { sum(x) <= 50 }
""",
    "an assertion that another property only tries out": """var x: 0..3 = 0
action a when x < 3 { assert x < 2
  x := x + 1 }
reachable fired by action a
reachable never { x > 3 }
""",
    "sets and maps wider than a word": """var s: set<0..99> = {}
var m: map<0..40, 0..3> = [k: 0 for k in 0..40]
action add(i in {3, 64, 99}) when i not in s { s += i
  m[i mod 41] := s.len }
action drop when s.len == 3 { s := s minus {64} }
action fill when 99 in s { m := [k: if k in s then 1 else m[k] for k in 0..40] }
invariant members { s subset {3, 64, 99} and (exists k in 0..40: m[k] == 2) implies s.len > 0 }
invariant same { m == [k: m[k] for k in 0..40] }
""",
    "members at the ends of words": """type I = 0..127
var s: set<I> = {}
var sum: 0..254 = 0
action add(i in {0, 63, 64, 127}) when i not in s { s += i }
action add_up when s.len > 0 { sum := 0
  for i in s { sum := sum + i } }
action drop(i in s) when i != 64 { s -= i }
invariant last { forall i in s: (i < 127 or sum < 254) }
""",
    "wide records in bags and sequences": """record R { a: set<0..69>, b: 0..3 }
var q: seq<R> = []
var b: bag<R>
action give(i in {0, 69}) when b.len < 2 { b := b.add(R(a: {i}, b: 1))
  q := q + [R(a: {i, 3}, b: 2)] }
action take(r in b) { b := b.remove(r)
  q := q[1..q.len - 1] }
invariant known { forall r in b: r.b == 1 and R(a: r.a union {3}, b: 2) in q }
""",
    "subsets, choices in loops and in choices": """var s: set<0..3> = {}
var n: 0..12 = 0
action go(t in subsets({0, 2, 3})) when n == 0 {
  for i in t { pick j in 0..1 where j <= i
    either { n := n + j } or { require i != 2
      s += i } }
  s := s union t
}
action back when n > 0 { n := 0 }
no deadlock
""",
    "a word whose bits are all 1": """type I = 0..63
var b: map<I, bool> = [i: false for i in I]
action fill { b := [i: true for i in I] }
invariant not_all { exists i in I: not b[i] }
""",
    "a handler that a crash cuts, whose sender may be down": """network fifo
message M(v: 0..1)
message N(v: 0..1)
role A[2] {
  on M(v) from s { skip }
  on N(v) from s { skip }
}
role B[1] {
  on M(v) from s { skip }
  on N(v) from s { send M(0) to A.1
    reply M(0) }
}
faults { crash B at most 1 }
""",
    "negative numbers": """var x: -7..7 = -7
var y: -3..3 = 0
action up when x < 7 { x := x + 1
  y := (x div -3) mod 4 - 1 }
action down when x mod 3 == 2 { x := max(-7, x - 5)
  y := min(y, x div 4) }
invariant small { y * x <= 14 and -x <= 7 }
""",
}

GROWING = """spec growing
{network}
message Ping
message Pong
role A {{ action ask {{ send Ping to B.1; send Pong to B.1 }} }}
role B {{
  var heard: 0..1 = 0
  on Ping {{ heard := 1 }}
  on Pong when heard == 2 {{ skip }}
}}
invariant quiet {{ B.1.heard < 2 }}
invariant deaf {{ B.1.heard == 0 }}
reachable silent {{ not A.1.up }}
"""

SEATS = """spec seats
message Book
message Restore
role Guest[3] { on start { either { send Book to Hall } or { send Restore to Hall } } }
role Hall {
  var sold: 0..3 = 0
  on Book { if sold <= 1 { sold += 1 } }
  on Restore { sold += 1 }
}
invariant p { Hall.sold <= 1 }
"""

DEEP = """var x: map<0..11, 0..9>
action count(i in 0..11) when x[i] < 9 { x[i] += 1 }
invariant small { sum(x[i] * (i + 1) for i in 0..11) != 400 }
"""

SYMMETRIC = """role A[4] {
  var n: 0..9 = 0
  fair action count when n < 9 { n += 1 }
}
invariant small { forall a in A: a.n < 10 }
invariant uneven { sum(a.n for a in A) != 30 }
"""

#: `shallow` is violated during the first attempt, and `deep` needs a second one.
TWO_COUNTERS = """spec two
var x: 0..99
var y: 0..99
action right when x < 99 { x += 1 }
action up when y < 99 { y += 1 }
invariant shallow { x < 2 }
invariant deep { x + y < 999 }
"""

SERVICE = """import "std/rpc.dsm"
import "std/database.dsm"
use api: RemoteCall<Client, Server, bool, bool>
use db: Database<0..0, 0..1>
record Period {
  start:
    0..1
}
init { db.rows[0] := 1 }
role Client[2] { process { let r = api.call(Server, true); if r == some(true) { skip } } }
role Server {
  on api.serve(client, request) {
    db.begin(serializable); let v = db.read(0); db.write(0, 0); db.commit(); return true
  }
}
faults { restart Server at most 1; lose api.Call at most 1 }
"""

NESTED_TYPES = """
enum Answer { yes, nope }
enum Result { ok(v: 0..2), failed(why: Answer), busy }
record Span { low: 0..2, high: option<0..2> }
symbols Colour[2]
const K = 1
"""

AVAILABILITY_FORMS = {
    "available": "",
    "available_majority": ", majority",
    "available_sticky": ", sticky",
}

TIMED_MODELS = [
    "commit_wait",
    "redlock",
    "lease_renew_forever",
    "guide/fenced_lock",
    "wall_clock_timeout",
]
