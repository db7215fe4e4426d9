"""A client that makes a bounded number of remote calls, in each form of `RemoteCall`."""

#: The client makes two calls. A reply to the first would show if it were taken for the second.
BOUNDED = """
import "std/rpc.dsm"
use rpc: RemoteCall<Client, Server, 1..2, 1..2> {{ const CALLS = 2; {constants} }}
role Client {{
  stable asked: 0..2 = 0
  var got: map<1..2, option<1..2>>
  atomic proc count_call(): 1..2 {{ require asked < 2; asked += 1; return asked }}
  timeout[{threads}] ask {{
    let n = count_call()
    got[n] := {call}
  }}
}}
role Server {{
  var last: 0..2 = 0
  on rpc.serve(_, n) {{ last := n; return n }}
}}
faults {{ {faults} }}
"""
CALL = "rpc.call(Server, n)"
WAIT, INSIST = (f"some(rpc.{name}(Server, n))" for name in ("call_and_wait", "call_until_answered"))
TIMED = "const TIMEOUT = 1; const DELAY = 1"
#: The constants, the number of threads, and the call.
FORMS = {
    "plain": ("", 1, CALL),
    "retry": ("const RETRIES = 1", 1, CALL),
    "slow handler": ("const WORKERS = 1", 1, CALL),
    "two handlers": ("const WORKERS = 2", 1, CALL),
    "cancelled": ("const WORKERS = 1; const CANCELLATIONS = 1", 1, CALL),
    "two threads": ("", 2, CALL),
    "wait": ("const RETRIES = 1", 1, WAIT),
    "until answered": ("", 1, INSIST),
    "timed": (TIMED, 1, CALL),
    "timed retry": (f"{TIMED}; const RETRIES = 1", 1, CALL),
    "timed wait": (f"{TIMED}; const RETRIES = 1", 1, WAIT),
    "timed until answered": (TIMED, 1, INSIST),
    "timeout alone": ("const TIMEOUT = 2", 1, CALL),
    "delay alone": ("const DELAY = 2", 1, CALL),
}
FAULTS = [
    "restart Client at most 1",
    "restart Server at most 1",
    "crash Client, Server at most 1",
    "outage Client at most 1",
    "pause Client, Server at most 1",
    "slow Server at most 1",
    "partition at most 1 heals",
    "flap asymmetric at most 1",
    "lose at most 1",
    "duplicate at most 1",
    "omit send Server at most 1",
    "omit receive Server at most 1",
    "cascade Client over 1",
]


def write_bounded(form, faults, endless):
    constants, threads, call = FORMS[form]
    constants = f"const ENDLESS = {endless}; {constants}"
    return BOUNDED.format(constants=constants, threads=threads, call=call, faults=faults)
