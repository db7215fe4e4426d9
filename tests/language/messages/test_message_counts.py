"""The static bounds on the messages from one node to another are compared with an unreduced search."""

import math
import random

import pytest

from dsmc.checker.api import Options, check_variant, load
from dsmc.checker.verdicts import find_named_result
from dsmc.engine.outcome import Verdict
from dsmc.frontend.compile import unchosen
from dsmc.frontend.lower.procs import map_all, procs
from dsmc.frontend.pitfalls.run_counts import RunCounts
from dsmc.frontend.variants import derive
from dsmc.ir.simplify import simplify_block
from dsmc.reduce.plan import NO_REDUCTIONS

SPEC = """const MOST = 1
message M
message Go
role S[{senders}] {{ var done: bool; var count: 0..2; {sender} }}
role R[2] {{
  ghost got: map<S, 0..9>
  start {{ broadcast Go to S }}
  on M from s {{ got[s] := min(got[s] + 1, 9) }}
}}
faults {{ {faults} }}
invariant bounded {{ forall r in R, s in S: r.got[s] <= MOST }}"""
SEND = "send M to R.1"
FLAG = f"action once when not done {{ done := true; {SEND} }}"
RESTART = "restart S at most 1"

#: The code of the sender, the faults, and the bound. An infinite one stands for a real repeat.
CASES = {
    "start": (f"start {{ {SEND} }}", "", 1),
    "on start": (f"on start {{ {SEND} }}", "crash S at most 1; lose", 1),
    "broadcast and send": (f"start {{ broadcast M to R; {SEND} }}", "", 2),
    "branches": (f"process {{ either {{ {SEND} }} or {{ {SEND}; {SEND} }} }}", "", 2),
    "threads": (f"process p[2] {{ {SEND} }}", "", 2),
    "process and restart": (f"process {{ {SEND} }}", RESTART, math.inf),
    "loop": (f"start {{ for i in 0..1 {{ {SEND} }} }}", "", math.inf),
    "catch": (f"process {{ try {{ {SEND}; throw }} catch {{ {SEND} }} }}", "", 2),
    "duplicate": (f"start {{ {SEND} }}", "duplicate M at most 1", math.inf),
    "reply": ("on Go { reply M }", "", 1),
    "reply and restart": ("on Go { reply M }", RESTART, 1),
    "relay": (f"on Go {{ {SEND} }}", "", 2),
    "reply and relay": (f"on Go {{ reply M; {SEND} }}", "", 4),
    "quorum": (f"on 2 of Go {{ {SEND} }}", "", 1),
    "small quorum": (f"on 1 of Go {{ {SEND} }}", "", 2),
    "cycle": (f"on Go when count < 2 {{ count += 1; {SEND}; send Go to self }}", "", math.inf),
    "flag": (FLAG, "crash S at most 1", 1),
    "flag in a handler": (f"on Go when not done {{ done := true; {SEND} }}", "", 1),
    "flag and restart": (FLAG, RESTART, math.inf),
    "flag and outage": (FLAG, "outage R, S together at most 1", math.inf),
    "flag and mutate": (FLAG, "mutate once at most 1", math.inf),
    "flag that is reset": (f"{FLAG}; on Go {{ done := false }}", "", math.inf),
    "flag after a return": (
        f"action once when not done {{ {SEND}; if count < 1 {{ count += 1; return }}; done := true }}",
        "",
        math.inf,
    ),
    "flag in a disjunction": (
        f"action once when not done or count == 1 {{ done := true; count += 1; {SEND} }}",
        "",
        math.inf,
    ),
    "hook": (f"on restart {{ {SEND} }}", "restart S at most 2", math.inf),
}
#: The bound of this case is more than any run sends, since it counts the reply as a relay.
ROUGH = ("reply and relay",)


def find_bound(job):
    program = map_all(procs(unchosen(job)), simplify_block)
    codes = {code.role.name: code for code in program.codes}
    return RunCounts(program).count_sent("M", codes["S"], codes["R"].role)


def can_exceed(job, most):
    variant = derive(job, constants=[f"MOST={int(most)}"], properties=["bounded"])
    report = check_variant(variant, Options(reductions=NO_REDUCTIONS))
    verdict = find_named_result(report, "bounded").verdict
    assert verdict is not Verdict.UNKNOWN
    return verdict is Verdict.VIOLATED


@pytest.mark.parametrize("name", CASES)
def test_a_bound_is_exact(spec, name):
    sender, faults, bound = CASES[name]
    (job,) = load(spec(SPEC.format(senders=1, sender=sender, faults=faults)))
    assert find_bound(job) == bound
    if bound == math.inf:
        assert can_exceed(job, 1)
    else:
        assert not can_exceed(job, bound)
        assert name in ROUGH or can_exceed(job, bound - 1)


ROUTINES = (
    "start", "on start", "process", "on Go", "on 2 of Go", "on Go when not done",
    "action step when not done",
)  # fmt: skip
STATEMENTS = (
    SEND, "broadcast M to R", "done := true", "done := true", "done := not done",
    f"if done {{ {SEND} }}", f"either {{ {SEND} }} or {{ done := true }}", "broadcast Go to others",
)  # fmt: skip
FAULTS = ("", "", "crash S at most 1", RESTART, "restart R at most 1")


@pytest.mark.parametrize("seed", range(40))
def test_no_run_of_a_random_sender_exceeds_its_bound(spec, seed):
    choices = random.Random(seed)
    while True:
        routines = choices.sample(ROUTINES, 2)
        sender = "; ".join(
            f"{head} {{ {'; '.join(choices.sample(STATEMENTS, 2))} }}" for head in routines
        )
        text = SPEC.format(
            senders=choices.choice((1, 2)), sender=sender, faults=choices.choice(FAULTS)
        )
        (job,) = load(spec(text))
        bound = find_bound(job)
        if 0 < bound <= 2:
            break
    assert not can_exceed(job, bound), text
