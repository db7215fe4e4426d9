"""Specs with a `never stuck` property, and their verdicts."""

from tests.support.common import ROOT
from tests.support.laws import stuck

DESIGNS = {
    path.stem: stuck.restate(path.read_text()) for path in ROOT.glob("tests/data/stuck/*.dsm")
}

SPIN = "role A { var lit: bool; stable done: bool\n timeout spin when not done { lit := not lit }\n"
GOAL = "\nnever stuck p { A.done }"
RESEND = """message Put
message Ack
role A { var done: bool; timeout resend when not done { send Put to B }; on Ack { done := true } }
"""
#: One `Put` is sent to B, and others pile up at C, so they are merged.
NOISY = "message Put\nrole C { timeout noise { send Put to self }; on Put { skip } }\n"
COUNTER = "role B { var n: 0..3; on Put { n := min(n + 1, 3) } }\n"
TWO_PUTS = NOISY + COUNTER + "role A { on start { send Put to B; send Put to B } }\n"
#: One token circles forever, but the goal needs two at once.
ONE_TOKEN = """message Put
role A { var has: bool = true; var done: bool
  timeout forward when has { has := false; send Put to self }
  on Put { done := done or has; has := true } }
faults { duplicate }
never stuck p { A.done }"""
#: `Ask` piles up, so its replies are merged too. A second `Answer` would leave A stuck, but only one is sent.
ONE_ANSWER = """message Ask
message Greeting
message Answer(ok: bool)
role A { var n: 0..2
  timeout ask when n != 1 { send Ask to B }
  on Greeting { skip }
  on Answer(_) { n := min(n + 1, 2) } }
role B { var did: bool; on Ask { if not did { did := true; reply Greeting; reply Answer(true) } } }
never stuck p { A.n == 1 }
"""
#: The workers are never inside together. One of those that `TIRED` names may give up for good.
TURNS = """var holder: option<Worker> = none
var quitter: option<Worker> = none
role Worker[3] { var inside: bool
  action quit when holder == none and quitter == none and TIRED { quitter := some(self) }
  timeout enter when holder == none and quitter != some(self) { holder := some(self); inside := true }
  timeout leave when inside { holder := none; inside := false }
  never stuck p { inside } }
"""
#: The call is retried without end. `Audit` travels in a queue, and is sent wherever a test adds that.
AUDITED = """import "std/rpc.dsm"
use api: RemoteCall<A, B, bool, bool>
message Audit fifo
role A { var done: bool
  on start { AT_START }
  timeout retry when not done { let answer = api.call(B, true); if answer != none { done := true } } }
role B { var seen: bool; on api.serve(_, _) { IN_SERVE; seen := true; return true } }
role Log { on Audit { skip } }
never stuck p { A.done }
"""


def _audit(at_start="skip", in_serve="skip"):
    return AUDITED.replace("AT_START", at_start).replace("IN_SERVE", in_serve)


#: One lost `Ack` leaves the client waiting. Reductions remove the heartbeat, which is the only loop.
_UNREAD_LOOP = """message Put
message Ack
role Client { var done: bool; on start { send Put to Server }; on Ack { done := true } }
role Server {
  var beat: bool
  var term: 0..9
  on Put { reply Ack }
  timeout heartbeat { beat := not beat }
  timeout elect when term < 9 { term += 1 }
}
faults { lose Ack at most 1 }
never stuck acknowledged { Client.done }
explore while Server.term < 3
"""
#: No code sets `done`, and all work ends.
COUNTED_TRIES = (
    "role A { var done: bool; var tries: 0..3; timeout again when tries < 3 { tries += 1 } }\n"
)
_APPROVAL = (
    SPIN + "timeout leave when approved { done := true } }" + GOAL + "\nvar approved: bool\n"
)
#: Specs at the limits of the definition, each with the verdicts that would be true of it.
LIMITS = {
    "unfair way out": (SPIN + "timeout leave when lit { done := true } }" + GOAL, "holds"),
    "plain action": (SPIN + "action leave { done := true } }" + GOAL, "violated"),
    "plain top-level action": (_APPROVAL + "action approve { approved := true }", "violated"),
    "fair top-level action": (_APPROVAL + "fair action approve { approved := true }", "holds"),
    "crash": (SPIN + "on restart { done := true } }\nfaults { restart A }" + GOAL, "violated"),
    "failed call": (
        SPIN
        + "on start { send Ask to self }\n"
        + "on Ask { try { ask: reply Again } catch { done := true } }; on Again { reply Ask } }\n"
        + "message Ask\nmessage Again\nfaults { fail ask }"
        + GOAL,
        "violated",
    ),
    "fault of a component": (
        SPIN
        + "use luck: Luck; on start { send Ask to self }\n"
        + "on Ask { done := luck.strikes(); reply Again }; on Again { reply Ask } }\n"
        + "message Ask\nmessage Again\ncomponent Luck { atomic proc strikes(): bool {\n"
        + 'either { emit fault "luck"; return true } or { return false } } }'
        + GOAL,
        "violated",
    ),
    "at rest": ("role A { var done: bool }" + GOAL, "violated"),
    "undefined": ("var x: option<bool>\n" + SPIN + "}\nnever stuck p { x? }", "violated"),
    "in a role": (SPIN + "never stuck p { done } }", "violated"),
    "nodes in turn": (TURNS.replace("TIRED", "false"), "holds"),
    "any one node": (TURNS.replace("TIRED", "true"), "violated"),
    "only the last node": (TURNS.replace("TIRED", "self == Worker.3"), "violated"),
    "restart": (RESEND + "role B { on Put { reply Ack } }\nfaults { restart B }" + GOAL, "holds"),
    "lossy queue": (
        "network fifo\n" + RESEND + "role B { on Put { reply Ack } }\nfaults { lose }" + GOAL,
        "holds",
    ),
    "merged resend": (
        RESEND
        + "role B { var ok: bool; on Put when ok { reply Ack } }\nfaults { duplicate }"
        + GOAL,
        "violated",
    ),
    "two copies arrive": (TWO_PUTS + "never stuck p { B.n >= 2 }", "holds"),
    "no third copy": (TWO_PUTS + "never stuck p { B.n == 3 }", "violated"),
    "only a copy helps": (ONE_TOKEN, "violated unknown"),
    "invented copy": (TWO_PUTS + "never stuck p { B.n < 3 }", "holds unknown"),
    "corrupted copy": (ONE_ANSWER + "faults { corrupt Answer at most 1 }", "holds"),
    "overtaking copy": (ONE_ANSWER + "network fifo\nfaults { reorder Answer at most 1 }", "holds"),
    "declared copy": (ONE_ANSWER + "faults { duplicate Answer at most 1 }", "violated"),
    "within the budget": (
        TWO_PUTS + "faults { lose at most 2 }\nnever stuck p { B.n > 0 }",
        "violated",
    ),
    "beyond the budget": (
        TWO_PUTS + "faults { lose at most 1 }\nnever stuck p { B.n > 0 }",
        "holds",
    ),
    "merged in a queue": (DESIGNS["bug_fifo_pair"], "violated unknown"),
    "beside a queue": (_audit(at_start="send Audit to Log"), "holds"),
    "one queued reply": (_audit(in_serve="if not seen { send Audit to Log }"), "holds"),
    "growing queued reply": (_audit(in_serve="send Audit to Log"), "holds unknown"),
    "fixed order": (DESIGNS["bug_fixed_order"], "violated"),
    "late copy": (DESIGNS["bug_late_copy"], "violated"),
    "loop at the bound": (DESIGNS["bug_network_bound"], "unknown"),
    "unread loop at the bound": (_UNREAD_LOOP, "unknown"),
    "cut by the bound": (DESIGNS["ok_explore_while"], "unknown"),
    "work ends beyond the bound": (COUNTED_TRIES + "explore while A.tries < 3" + GOAL, "unknown"),
    "way out within the bound": (
        RESEND + "role B { on Put { reply Ack } }\nexplore while network.len <= 2" + GOAL,
        "holds",
    ),
    "goal at the bound": (
        SPIN + "timeout leave { done := true } }\nexplore while not A.done" + GOAL,
        "holds",
    ),
    "side heartbeat": (DESIGNS["ok_side_heartbeat"], "holds"),
    "two credits": (DESIGNS["ok_two_credits"], "holds"),
}
