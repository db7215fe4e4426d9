"""Each modifier and option of the grammar, in each place, changes what is checked or gets a diagnostic."""

import pytest

from dsmc import load
from dsmc.base.diagnostics import Mistakes
from dsmc.checker.api import check
from dsmc.frontend.compile import compile_job
from dsmc.frontend.static_warnings import estimate_warnings
from dsmc.ir.faults import FAULTS, SEPARATELY, TORN, Takes

STORAGE = ("stable", "buffered", "ghost")
FAIRNESS = ("fair", "strong fair")
NETWORKS = ("fifo", "synchronous")
RESTART = "\nfaults { restart R }"
DISK = "component D { shared var n: bool\nhide n\nproc io() { n := true } }\nuse d: D\n"
SENDER = "role S[2] { on start { send M(true) to R.1 } }\n"
STATE = "var v: bool\nvar w: bool\n"
RECEIVERS = {
    "handler": "on M(b) @ { v := b }",
    "thread": "on M(b) @ { await w; v := b }",
    "quorum": "on 1 of M(_) @ { v := true }",
    "arm": "process { receive { M(b) @ { v := b } } }",
    "collect": "process { receive 1 of M(_) @ { v := true } }",
}
CALLERS = {
    "handler": "message M\nstart { send M to self }\non M { f() }",
    "action": "action a { f() }",
    "timeout": "timeout t { f() }",
}
LIBRARY = "const N: 0..3 = 1\nvar n: 0..3 = N\naction a { n := 0 }\n"
FAULTY = """const Q = 1
message M(b: bool) signed
message U(b: bool)
network fifo delay at most 1
role R[3] {
  stable v: bool
  timer t: 0..1 = 1
  action go when Q == 1 and t == 1 { v := true; call: send M(v) to R.1; send U(v) to R.1; v := false }
  on M(b) { v := b }
  on U(b) { v := b }
}
"""
_TARGETS = {Takes.ROLE: "R", Takes.LABEL: "call", Takes.CONSTANT: "Q in 1..2", Takes.CODE: "go"}


def write_receiver(receiver, options="", clause=""):
    code = RECEIVERS[receiver].replace("@", clause)
    return f"{STATE}message M(b: bool) {options}\n{SENDER}role R {{ {code} }}"


def list_for_code():
    """Yield a spec with `@`, what stands there by default, and the modifiers that must change it."""
    yield "@ v: bool", "var", ["ghost"]
    yield "var v: bool @", "", ["= true", "in bool"]
    for scope in ("role R { # }", "component C { # }\nrole R { use c: C }"):
        yield scope.replace("#", "@ v: bool") + RESTART, "var", STORAGE
        yield scope.replace("#", "@ timer t: 0..1 = 1") + RESTART, "", ["stable", "ghost"]
        yield scope.replace("#", "timer t: 0..1 @"), "", ["= 1", "in 0..1"]
        for body in ("v := true", "await w", "d.io()")[: 2 if "use" in scope else 3]:
            in_scope = STATE + DISK + scope
            yield in_scope.replace("#", f"@ action a {{ {body} }}"), "", FAIRNESS
            yield in_scope.replace("#", f"timeout@ t {{ v := w; {body} }}"), "", ["[2]"]
            for head in ("action a", "timeout t", "on start", "on restart"):
                yield in_scope.replace("#", f"{head} @ {{ {body} }}") + RESTART, "", ["when w"]
            for head in ("action a", "timeout t"):
                yield in_scope.replace("#", f"{head}(b in bool @) {{ {body} }}"), "", ["where b"]
    yield STATE + "@ action a { v := true }", "", FAIRNESS
    yield STATE + "role R { on crash @ { v := true } }" + RESTART, "", ["when w"]
    yield STATE + "role R { @ t when not v { v := true } }", "timeout", ["deadline"]
    yield "role R[2] { clock now: 0..2 @ }", "", ["drift at most 1"]
    yield STATE + "role R@ { process { v := true } }", "", ["[2]"]
    yield STATE + "role R { process p@ { v := true } }", "", ["[2]"]
    yield "var m: rwlock\nrole R { process { lock m @ { skip } } }", "", ["shared"]
    for caller in ("process", "action a"):
        code = f"role R {{ @ proc p() {{ v := true; w := true }}\n{caller} {{ p() }} }}"
        yield STATE + code + RESTART, "", ["atomic"]
    yield STATE + "role R { process { receive { timeout @ { v := true } } } }", "", ["when w"]
    yield STATE + "action a { pick b in bool @; v := b }", "", ["where b"]
    yield STATE + "action a { for b in bool @ { v := not v } }", "", ["where b"]
    yield STATE + "action a { assert v@ }", "", [', "why"']
    for receiver in RECEIVERS:
        options = [*NETWORKS, "lossy", "fair", "delay at most 1"]
        yield write_receiver(receiver, "@"), "", options
        yield write_receiver(receiver, "@") + "\nfaults { corrupt }", "", ["signed"]
        yield write_receiver(receiver, clause="@"), "", ["from S.1", "from s in {S.1}", "when w"]
    for receiver in ("quorum", "collect"):
        yield write_receiver(receiver, "@"), "", ["counted"]
        yield write_receiver(receiver).replace("1 of", "@ of"), "1", ["2", "all", "quorum"]
    for receiver in ("handler", "thread"):
        yield write_receiver(receiver).replace("on M", "on@ M"), "", ["[2]"]
    yield write_receiver("handler").replace("on M", "on@ M"), "", ["[1]"]


def list_for_models():
    for place in ("\n@", "\nmodel m { @ }"):
        networks = [f"network {kind}" for kind in (*NETWORKS, "unordered delay at most 1")]
        yield (
            write_receiver("handler") + place,
            "",
            [*networks, "explore while v", "faults { lose }"],
        )
        detected = "role R[2] { var v: bool\naction a when suspects(R.1) { v := true } }"
        yield detected + place, "", ["detector perfect", "detector eventually perfect"]
    strategies = ("depth first", "by fingerprints", "by lineage", "until first violation")
    limits = (f"at most 5 {unit}" for unit in ("states", "seconds", "MiB", "GiB"))
    yield LIBRARY + "model m { @ }", "", [f"explore {one}" for one in (*strategies, *limits)]
    yield LIBRARY + "model m { @ }", "", ["const N = 2"]
    yield LIBRARY + "@", "", ["no deadlock", "init { n := 2 }"]
    yield LIBRARY + "no deadlock\n@", "", ["final { n == 0 }"]
    yield LIBRARY + "scenario s @ { a }", "", ["impossible"]
    yield LIBRARY + "@\ninvariant i { n < 3 }", "", ["## Why."]
    for use in ("role R { use c: C @ }", "use c: C @\nrole R {}"):
        yield f"component C {{ const N = 1\nvar n: 0..3 = N }}\n{use}", "", ["{ const N = 2 }"]
    yield "component C { @ var n: bool }\nrole R[2] { use c: C }", "", ["shared"]
    yield "component C { shared @ n: bool }\nrole R { use c: C }", "var", ["ghost"]
    yield "component C { var n: bool\n@ }\nrole R { use c: C }", "", ["hide n"]
    for caller in CALLERS.values():
        component = f"{STATE}component C {{ callback f() {{ @ }}\n{caller} }}\n"
        yield component + "role R { use c: C }", "skip", ["v := true"]
        handled = "role R { use c: C\non@ c.f() { v := true } }"
        yield component.replace("@", "skip") + handled, "", ["[2]"]
    served = "role R { on start { rpc.call(R, true) }\non rpc.serve(_, b) { return b } }"
    rpc = f'import "std/rpc.dsm"\nuse rpc: RemoteCall<R, R, bool, bool> {{ @ }}\n{served}'
    yield rpc, "", ["const WORKERS = 1", "const WORKERS = 2", "const RETRIES = 1"]
    reads = "role R { action a { begin h.read; end h.read -> true } }\nguarantee linearizable(h)"
    yield f"history h: register<bool> @\n{reads}", "", ["= true"]


def list_for_faults():
    for name, form in FAULTS.items():
        line = f"{name} {_TARGETS.get(form.takes, '')} {'over 1' * (name == 'cascade')}"
        limited = FAULTY + f"faults {{ {line} at most 1 @ }}"
        groups = ["{1} | {2}"] if form.groups else []
        conditions = [] if name == "drift" else ["when R.1.v"]
        if TORN in form.words:
            limited = limited.replace("stable v:", "buffered v:")
        if name == "outage":
            conditions = []  # they need `between steps`
            limited = limited.replace(
                "faults { outage R", "role S { var w: bool }\nfaults { outage R, S"
            )
        modifiers = [word for word in form.words if word not in (TORN, SEPARATELY)]  # the defaults
        yield limited, "", [*modifiers, *groups, *conditions]
        yield FAULTY + f"faults {{ {line} at most @ }}", "1", ["2"]
        if form.takes is Takes.MESSAGE:
            yield FAULTY + f"faults {{ {name} @ at most 1 }}", "", ["M", "U"]
        elif form.takes is Takes.ROLE and name != "outage":
            yield limited.replace(f"{name} R", f"{name} R@").replace("1 @", "1"), "", [".1"]
    yield FAULTY + "faults { partition {1} | {2} @ }", "", ["asymmetric", "heals"]


def list_diagnosed():
    """Yield a spec with `@`, what stands there by default, a modifier, and the code that it gets."""
    for storage in ("volatile", "buffered"):
        yield "@ v: bool", "var", storage, "D840"
        yield "component C { shared @ n: bool }\nrole R { use c: C }", "var", storage, "D840"
    for survives in ("stable", "buffered"):  # a crash may keep an unsynced write
        yield "role R { @ v: bool\non crash { v := true } }" + RESTART, survives, "volatile", "D840"
    yield "role R { @ timer t: 0..1 }", "", "buffered", "D102"
    in_hook = "role R { var v: bool\nproc p() { v := true }\non crash { p() }\n@ }" + RESTART
    yield in_hook, "action a { p() }", "", "D840"
    yield (
        "ghost g: bool\nrole R { var v: bool\non crash { v := true; @ } }",
        "g := v",
        "skip",
        "D840",
    )
    yield "object O { @ v: bool\nfun put = true }", "var", "stable", "D317"
    for receiver in ("handler", "thread", "arm"):
        yield write_receiver(receiver, "@"), "", "counted", "D840"
    yield write_receiver("handler", "@ fifo"), "", "synchronous", "D840"
    for option in ("lossy", "delay at most 1"):
        code = "D405" if option == "lossy" else "D523"
        yield write_receiver("handler", "synchronous @"), "", option, code
    for place in ("\n@", "\nmodel m { @ }"):
        yield write_receiver("handler", "unordered") + place, "", "network fifo", "D840"
        yield LIBRARY + place, "", "network fifo", "D840"
        yield LIBRARY + place, "", "detector perfect", "D840"
    yield LIBRARY + "@", "", "final { n == 0 }", "D840"
    yield LIBRARY + "@", "", "process { n := 2 }", "D817"
    for given in (
        LIBRARY + "model m { # }",
        "component C { const N = 1 }\nrole R { use c: C { # } }",
        LIBRARY + 'refines r of "library.dsm" { # }',
    ):
        yield given.replace("#", "const N@ = 1"), "", ": 1..2", "D840"
    for caller in ("process", "on start", "on crash", "start", "deadline d when not v"):
        component = f"{STATE}component C {{ callback f()\n{caller} {{ f() }} }}\n"
        yield component + "role R { use c: C\non@ c.f() { v := true } }", "", "[2]", "D840"
    component = f"{STATE}component C {{ callback f()\ntimeout@ t {{ f() }} }}\n"
    yield component + "role R { use c: C\non[2] c.f() { v := true } }", "", "[3]", "D840"
    handled = component.replace("@", "") + "role R { use c: C\non c.f() @ { v := true } }"
    yield from ((handled, "", clause, "D214") for clause in ("when w", "from R"))
    pair = "component C { callback f(a: bool, b: bool)\naction a { f(true, false) } }\n"
    yield pair + "role R { use c: C\non c.f(k, @) { skip } }", "_", "k", "D203"
    sides = "component C<A, B> { role A { var v: bool }\nrole B { action a { skip } } }\n"
    yield sides + "role R { use c: C<R, S> }\nrole S { @ }", "use c: C<R, S>", "", "D840"
    yield "component C { action a { skip } }\nuse c: C\n@", "role R {}", "", "D840"
    recorded = "history h: register<bool>\nrole R { action a { @ } }\nguarantee linearizable(h)"
    yield recorded, "begin h.write(true); end h.write", "skip", "D841"
    for asked in ("invariant i { not R.1.at(here) }", "scenario s impossible { R step here }"):
        for code in (
            "process { atomic { here: v := true } }",
            "action a { here: v := true }",
        ):
            yield f"{STATE}role R {{ @ }}\n{asked}", "process { here: v := true }", code, "D842"
    for code in ("process { either { @ } or { w := true } }", "timeout[1] t { @ }"):
        text = f"{STATE}role R {{ {code} }}\ninvariant i {{ not R.1.at(here) }}"
        yield text, "w := true; here: v := true", "here: v := true", "D842"
    for declared, other in (
        ("faults { lose }", "faults { duplicate }"),
        ("network fifo", "network unordered"),
        ("detector perfect", "detector eventually perfect"),
    ):
        text = f"{SENDER}message M(b: bool)\nrole R {{ {STATE}on M(_) {{ v := suspects(S.2) }} }}\n"
        for kept in ("", declared):
            yield text + f"{declared}\nmodel m {{ @ }}", kept, other, "D840"
    yield FAULTY + "faults { partition {1} | {2} @ }", "", "{2} | {3}", "D840"
    for misplaced in ("{1} | {2}", "over 1", "in 1..2", "heals", "at most 2"):
        yield FAULTY + "faults { crash R at most 1 @ }", "", misplaced, "D405"
    yield FAULTY + "faults { drift @ }", "", "when R.1.v", "D405"
    yield FAULTY + "faults { outage R@ }", "", ".1", "D405"


@pytest.fixture
def build(spec):
    """Return the codes of a spec's diagnostics, and what would be checked."""
    spec(LIBRARY, "library.dsm")

    def run(text, part):
        try:
            (job,) = load(spec(text.replace("@", part)))
            return {w.code for w in estimate_warnings(job)}, (compile_job(job), job.settings)
        except Mistakes as mistakes:
            return {error.code for error in mistakes.diagnostics}, None

    return run


@pytest.mark.not_in_ci(
    but=["role R { timer t: 0..1 @ }", "role R[2] { clock now: 0..2 @ }", "skip", "var"]
)
@pytest.mark.parametrize(
    ("text", "default", "modifiers"), [*list_for_code(), *list_for_models(), *list_for_faults()]
)
def test_a_modifier_takes_effect(build, text, default, modifiers):
    built = [build(text, part) for part in (default, *modifiers)]
    assert [codes for codes, checked in built if not checked or "D840" in codes] == []
    results = [checked for _, checked in built]
    assert [
        part for part, one in zip(modifiers, results[1:], strict=True) if one == results[0]
    ] == []


@pytest.mark.not_in_ci(but=["faults { lose }-faults { duplicate }-D840", "in 1..2-D405"])
@pytest.mark.parametrize(("text", "default", "modifier", "code"), [*list_diagnosed()])
def test_a_modifier_without_effect_gets_a_diagnostic(build, text, default, modifier, code):
    codes, checked = build(text, default)
    assert checked, codes
    assert code not in codes
    assert code in build(text, modifier)[0]


def test_one_model_that_keeps_the_faults_is_enough(spec):
    text = FAULTY + "faults { lose }\nmodel calm { faults {} }\nmodel as_declared {}"
    assert not [w for job in load(spec(text)) for w in estimate_warnings(job) if w.code == "D840"]


def test_a_check_reports_the_warnings(spec):
    text = "buffered b: bool\nhistory h: register<bool>\nguarantee linearizable(h)"
    assert [w.code for w in check(*load(spec(text))).warnings] == ["D840", "D841"]
