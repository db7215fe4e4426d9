"""Small specs whose counterexamples need each kind of explanation."""

GUARD = """
const CHECK = false
message Val(n: 0..2)
role A { on start { send Val(1) to B.1 } }
role B {
  var stamp: 0..2 = 2
  var valid: bool = false
  on Val(s) { if s == stamp or not CHECK { valid := true } }
}
invariant safe { not B.1.valid }
"""
THREAD = """
const UNDO = false
var held: bool = false
role A { process { held := true; if UNDO { held := false } } }
quiescent released { not held }
"""

LOST_UPDATE = """
var other: bool
var cell: map<0..1, 0..2>
role Host { process w[2] { other := true; let seen = cell[1]; cell[1] := seen + 1 } }
quiescent p { cell[1] == 2 }
"""

WORKER = """const ON = false
message Job(n: 0..1) %s
message Ask(v: 0..1) synchronous
role Source { var k: 0..1 = 0; on start { send Job(1) to Worker }; %s }
role Worker { var free: set<0..1> = {}; var cur: 0..1 = 0; var done: bool = false; %s }
eventually p { Worker.done }
"""
ASKS = "on Job(n) { send Ask(cur) to Source; done := true }"

ACKS = """message Ack %s
role S { on start { %s } }
role W[3] { process { if self == W.1 { receive { Ack { skip } } } } }
"""

UPDATE = """message Acquire
message Granted
message Put(value: 0..1)
message Copy(value: 0..1)
message Stored
history h: register<0..1> = 0
var log: 0..1 = 0
role Locks { on Acquire { reply Granted } }
role Db { on Put(value) { %s } }
role Backup { on Copy(_) { send Stored to Writer } }
role Writer { process {
  begin h.write(1)
  send Acquire to Locks; receive { Granted { skip } }
  send Put(1) to Db; receive { Stored { end h.write } }
} }
role Reader { action get { begin h.read; end h.read -> 0 } }
guarantee linearizable(h)
"""

UNDO = """message Undo
message Unknown
message Done
role Co {
  var open: bool = true
  var status: 0..2 = 0
  timeout expire when status == 0 { status := 1 }
  %s
  on Unknown { open := false }
  on Done { open := false }
}
role Rm {
  var st: 0..2 = 0
  process { st := 1 }
  on Undo { if st == 0 { reply Unknown } else { st := 2; reply Done } }
}
p: Rm.st == 1 leads to Rm.st == 2
"""
RETRY = "timeout %s when status == 1 %s { if open { send Undo to Rm } else { status := 2 } }\n"

PUSH = """message Push(v: 0..3) synchronous
role R[3] {
  var cell: 0..3 = self.index + 1
  var done: bool = false
  action push when self == R.1 and not done { %s; if cell == 1 { done := true } else { cell := 0 } }
  on Push(v) %s
}
invariant p { R.1.done implies R.3.cell == R.1.cell }
"""
