"""Protocols over shared variables, without messages."""

import re


def write_lock(rng):
    """Interchangeable nodes that compete for a lock forever. `noise` is never read; `kept` is often dead."""
    guards = ("true", "true", "true", "owner == none", "owner != some(self)", "flag", "not flag")
    effects = ("owner := some(self)", "owner := none", "owner := none", "flag := not flag", "skip")
    effects += ("noise := not noise", "kept := flag", "flag := kept", "kept := not kept")
    lines = [
        "spec competing\nvar owner: option<P> = none\nvar flag: bool = false\nvar noise: bool = false",
        f"role P[{rng.choice([2, 2, 2, 3])}] {{\nvar place: 0..2 = 0\nvar kept: bool = false",
    ]
    for n in range(rng.randint(3, 4)):
        fairness = rng.choice(["", *["fair"] * 5, *["strong fair"] * 3])
        body = f"{rng.choice(effects)}; place := {(n + rng.choice([1, 1, 1, 1, 0, 2])) % 3}"
        if rng.random() < 0.2:
            body = f"either {{ {body} }} or {{ {rng.choice(effects)} }}"
        guard = f"place == {n % 3} and {rng.choice(guards)}"
        lines.append(f"{fairness} action a{n} when {guard} {{ {body} }}")
    return "\n".join([*lines, "}\n"])


def write_stages(rng):
    """A variable that is written in one stage and read in a later one, or in a guard of any stage."""
    of, start, write, reads = rng.choice(
        (
            (
                "0..2",
                "1",
                "pick k in 0..2; held := k",
                ("held == 1", "held > 0", "2 div held == 1"),
            ),
            (
                "option<0..2>",
                "some(1)",
                "either { held := none } or { held := some(2) }",
                ("held == none", "held? == 2"),
            ),
            (
                "seq<0..2, 2>",
                "[1]",
                "either { held := [] } or { held := [2, 0] }",
                ("held != []", "held.last == 0"),
            ),
        )
    )
    tests = [rng.choice(reads), f"stage == {rng.choice('112')}"]
    rng.shuffle(tests)
    code = f"""var stage: 0..2 = 0
var held: {of} = {start}
var result: 0..2 = 0
{rng.choice(("", "fair"))} action fill when stage == 0 {{ {rng.choice((write, write, "skip"))}; stage := 1 }}
action pass when stage == 1 {{ {rng.choice((write, "skip"))}; stage := 2 }}
fair action use when {" and ".join(tests)} {{ result := min(2, result + 1); stage := {rng.choice("02")} }}
{rng.choice(("", f"action look when stage == 2 {{ if {reads[0]} {{ result := 2 }} }}"))}"""
    if rng.random() < 0.3:
        idle = "role Idle { var awake: bool = false; action wake { awake := true } }"
        return f"spec stages\n{code}\n{idle}\n"
    return f"spec stages\nrole Worker[{rng.choice('112')}] {{\n{code}\n}}\n"


def write_threads(rng):
    """Processes with private and shared steps, which may loop, block, or visit each other."""
    private = ("mine := min(2, mine + 1)", "mine := 2 - mine", "mine += 1", "done := not done")
    common = (
        "total := min(2, total + 1)",
        "total := mine",
        "mine := total",
        "await total != 1",
        "atomic { await not busy; busy := true }; busy := false",
        "for q in others { visited += q }",
        "for q in P { last := some(q) }",
        "if total == 0 { total := 2 }",
    )
    steps = [
        rng.choice(private if rng.random() < 0.5 else common) for _ in range(rng.randint(2, 3))
    ]
    steps.insert(rng.randint(1, len(steps)), f"inside: {rng.choice(private + common[:3])}")
    body = "; ".join(steps)
    return f"""spec threads
var total: 0..2 = 0
{"var busy: bool = false" * ("busy" in body)}
role P[{rng.choice("1222")}] {{
{rng.choice(("var", "stable"))} mine: 0..2 = 0
{"var done: bool = false" * ("done" in body)}
{"var visited: set<P> = {}" * ("visited" in body)}
{"var last: option<P> = none" * ("last" in body)}
process {{ {rng.choice((body, body, f"loop {{ {body} }}"))} }}
}}
"""


def write_choosers(rng):
    """Threads that choose, compute and wait in private between their shared steps."""
    private = (
        "pick v in 0..1; mine := v",
        "pick v in 0..2 where v > mine; mine := v",
        "either { mine := 0 } or { mine := min(2, mine + 1) }",
        "either { await mine == 1 } or { skip }",
        "if mine == 0 { mine := 2 }",
        "atomic { pick v in 0..1; await v == mine }",
        "slots[self] := mine",
        "own := mine",
    )
    common = (
        "total := mine",
        "mine := total",
        "await total != mine",
        "pick v in 0..2 where v < total; mine := v",
        "atomic { total := 1; await mine != 1 }",
        "either { await total == 1 } or { await total == 2; total := 0 }",
        "mine := slots[P.1]",
        "total := own",
        "while total == 1 { mine := 1 }",
    )
    steps = [*rng.sample(private, rng.randint(1, 2)), *rng.sample(common, rng.randint(1, 2))]
    if rng.random() < 0.6:
        rng.shuffle(steps)
    steps = [re.sub(r"\bv\b", f"v{n}", step) for n, step in enumerate(steps)]
    body = "; ".join(steps) + rng.choice(("", "", "; last: total := 2"))
    nodes, process = rng.choice(((2, "process"), (2, "process"), (1, "process worker[2]")))
    return f"""spec choosers
var total: 0..2 = {rng.choice("001")}
{"var slots: map<P, 0..2>" * ("slots" in body)}
role P[{nodes}] {{
{f"{rng.choice(('var', 'stable'))} own: 0..2 = 0" * ("own" in body)}
{process} {{ var mine: 0..2 = 0; {rng.choice((body, body, f"loop {{ {body} }}"))} }}
}}
"""


def write_phases(rng):
    """Processes that pass through a critical phase, usually only once."""
    enter = rng.choice(
        ("skip", "turn := 1 - turn", "if turn == 1 { stop }", "for q in P { last := some(q) }")
    )
    leave = rng.choice(
        ("turn := 0", "uses := min(2, uses + 1)", "uses += 1", "assert uses < 2; uses := 2")
    )
    body = f"{enter.replace('skip', 'uses := 1')}; inside: turn := 1; leaving: {leave}"
    return f"""spec phases
var turn: 0..1 = 0
var uses: 0..2 = 0
{"var last: option<P> = none" * ("last" in body)}
role P[{rng.choice("122")}] {{ process {{ {rng.choice((body, body, body, f"loop {{ {body} }}"))} }} }}
"""
