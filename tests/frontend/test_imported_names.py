"""The calls and faults of a named import mean what they do in its file, whatever the importer declares."""

import pytest

from dsmc import Options, load
from dsmc.checker.api import check
from dsmc.checker.checkpoints.corrections import list_corrections
from dsmc.frontend.compile import compile_job

CLOCK = "var c: lamport<3>; action go when c == 0 { c.tick() }; invariant claim { c == 0 }"
IDLE_TICK = "fun tick(n: 0..3): 0..3 = n"
#: The importer's declarations, and a file in which `claim` is violated.
CASES = {
    "a clock's function": (IDLE_TICK, CLOCK),
    "a clock's function beside the role's": (
        IDLE_TICK,
        f"role R {{ fun tick(): bool = true; {CLOCK} }}",
    ),
    "a built-in method": (
        "fun get(m: partial_map<bool, bool>, k: bool): option<bool> = none",
        """var m: partial_map<bool, bool> = [true: true]
        invariant claim { m.get(true) == none }""",
    ),
    "a built-in function": (
        "proc max(p: 0..1, q: 0..1): 0..1 { return 0 }",
        "var x: 0..1 = 0; action go { x := max(0, 1) }; invariant claim { x == 0 }",
    ),
    "a part of a tuple": (
        "symbols t[2]",
        """role R { var t: (bool, bool, bool); var x: bool; action go { x := t.1 == t.2 } }
        invariant claim { not R.x }""",
    ),
    "a field of a record": (
        "enum pair { left, right }",
        """record Pair { left: bool, right: bool }
        role R { var pair: Pair; var x: bool; action go { x := pair.left == pair.right } }
        invariant claim { not R.x }""",
    ),
    "a variable that is named like an enum member": (
        "",
        """enum Phase { idle, busy }
        proc copy() { idle := busy; phase := idle }
        role R { var phase: Phase; var idle: Phase; action go { copy() } }
        invariant claim { R.phase == Phase.idle }""",
    ),
    "a variable beside a constant of another file": (
        "",
        """import "constants.dsm"
        proc copy() { x := is_on }
        role R { var x: bool; var is_on: bool = true; action go { copy() } }
        invariant claim { not R.x }""",
    ),
    "an instance that is named like the import": (
        "",
        """var x: bool
        component C { var x: bool }
        role R { use a: C; action go { x := true } }
        invariant claim { not x }""",
    ),
    "such an instance in a top-level procedure": (
        "",
        """var x: bool
        proc touch() { a.x := true }
        component C { var x: bool }
        role R { use a: C; action go { touch() } }
        invariant claim { not R.a.x }""",
    ),
    "an instance that is named like the importer's": (
        "component D { symbols t[2] }\nrole S { use k: D }",
        """component C { var t: (bool, bool, bool); var x: bool; action go { x := t.1 == t.2 } }
        role R { use k: C }
        invariant claim { not R.k.x }""",
    ),
    "a method of a node": (
        "",
        """fun f(r: R): bool = true
        role R[2] { fun f(): bool = false }
        invariant claim { forall r in R: r.f() }""",
    ),
    "a top-level overload": (
        "fun f(n: 0..1): bool = false",
        """fun f(n: 0..1): bool = true
        role R { var x: bool; fun f(): bool = false; action go { x := f(1) } }
        invariant claim { not R.x }""",
    ),
    "a replaced procedure": (
        "",
        """proc helper() { skip }
        proc run() { helper() }
        role R { var x: bool; proc helper() { x := true }; action go { run() } }
        invariant claim { not R.x }""",
    ),
    "a member in a procedure of another file": (
        "var x: bool",
        """import "procedures.dsm"
        role R { var x: bool; action go { set_x() } }
        invariant claim { not R.x }""",
    ),
    "a label that is named like a fault": (
        "role S { process { try { delay: skip } catch { skip } } }",
        """role R { var x: bool; process { try { delay: skip } catch { x := true } } }
        faults { fail delay at most 1 }
        invariant claim { not R.x }""",
    ),
    "two actions of one name": (
        "",
        """var y: bool
        action go when y { skip }
        role R { var x: bool; action go when x { x := true } }
        faults { mutate go at most 1 }
        invariant claim { not R.x }""",
    ),
    "a handler and an action of one name": (
        "",
        """message go
        role S { var y: bool; on start { send go to self }; on go when y { y := true } }
        role R { action go when false { skip } }
        faults { mutate go at most 1 }
        invariant claim { not S.y }""",
    ),
    "a node's variable in a condition": (
        "",
        """var x: bool
        role R { var x: bool = true; var y: bool; action go when y { y := true } }
        faults { mutate go at most 1 when x }
        invariant claim { not R.y }""",
    ),
    "another target's field in a condition": (
        "var v: bool",
        """var v: bool = true
        message A(v: bool)
        message B
        role R { var got: bool; on start { send B to self }; on B { got := true } }
        faults { lose A, B at most 1 when v }
        quiescent claim { R.got }""",
    ),
    "a field and an end in a condition": (
        "var v: bool; var to: bool",
        """message A(v: bool)
        role R[1] { var got: bool; on start { send A(true) to self }; on A(_) { got := true } }
        faults { lose A at most 1 when v and to == R.1 }
        quiescent claim { R.1.got }""",
    ),
}


def decide(path, name):
    (job,) = load(path)
    return check(job, Options(engine="python")).result(name).word


@pytest.mark.parametrize("name", CASES)
def test_an_import_means_what_the_file_does(spec, name):
    importer, imported = CASES[name]
    spec("proc set_x() { x := true }", "procedures.dsm")
    spec("const is_on = false", "constants.dsm")
    assert decide(spec(imported, "imported.dsm"), "claim") == "violated"

    path = spec(f'import "imported.dsm" as a\n{importer}')
    assert decide(path, "a.claim") == "violated"
    (job,) = load(path)
    assert "imported-name" in {found.name for found in list_corrections(job, compile_job(job))}


@pytest.mark.parametrize("own_overload", ["", "fun tick(b: bool): bool = not b"])
def test_a_component_does_not_see_the_importers_overload(spec, own_overload):
    spec(f"{own_overload}\ncomponent C {{ {CLOCK} }}", "library.dsm")
    path = spec(f'import "library.dsm"\n{IDLE_TICK}\nrole R {{ use k: C }}')
    assert decide(path, "k.claim") == "violated"


@pytest.mark.parametrize("claim", ["p.index == 0", "not p.finished", "self.index == 0"])
def test_a_role_does_not_hide_a_built_in_member_from_a_component(spec, claim):
    body = f"process {{ skip }}; invariant claim {{ forall p in T: {claim} }}"
    spec(f"component C<T> {{ {body} }}", "library.dsm")
    role = "role R[2] { var index: 0..1 = 0; var finished: bool; use k: C<R> }"
    assert decide(spec(f'import "library.dsm"\n{role}'), "k.claim") == "violated"


@pytest.mark.parametrize(
    ("top_level", "call", "member"),
    [
        ("fun f(): bool = true", "x := f()", "fun f(): bool = false"),
        ("proc f() { x := true }", "f()", "proc f() { skip }"),
        ("proc f(): bool { return true }", "x := f()", "proc f() { skip }"),
        ("", "x := max(0, 1) == 1", "fun max(p: 0..1, q: 0..1): 0..1 = 0"),
    ],
)
def test_an_imported_role_does_not_hide_a_callee_from_its_component(spec, top_level, call, member):
    imported = f"""var x: bool
    {top_level}
    component C {{ action go {{ {call} }} }}
    role R {{ use k: C; {member} }}
    invariant claim {{ not x }}"""
    spec(imported, "imported.dsm")
    assert decide(spec('import "imported.dsm" as a'), "a.claim") == "violated"


@pytest.mark.parametrize(
    ("statement", "member"),
    [
        ("phase := done", "var done: set<R>"),
        ("if phase != done { phase := Phase.done }", "var done: set<R>"),
        ("match phase { idle => { phase := Phase.done }, done => { skip } }", "var done: bool"),
        ("if Phase.done in done { phase := Phase.done }", "var done: set<Phase> = Phase"),
        ("send ack to self", "var ack: bool; on ack { phase := done }"),
        ("helper(); phase := done", "fun helper(): bool = true"),
        ("phase := helper()", "proc helper(): Phase { return done }"),
    ],
)
def test_an_imported_procedure_takes_the_only_namesake_that_fits(spec, statement, member):
    imported = f"""enum Phase {{ idle, done }}
    message ack
    proc helper() {{ skip }}
    proc finish() {{ {statement} }}
    role R {{ var phase: Phase = idle; {member}; on start {{ finish() }} }}
    invariant claim {{ R.phase == idle }}"""
    spec(imported, "imported.dsm")
    assert decide(spec('import "imported.dsm" as a'), "a.claim") == "violated"


def test_an_imported_step_and_its_parameter_may_have_namesakes(spec):
    imported = """enum Phase { idle }
    fun go(): bool = true
    role R { action go(idle in 0..1) { skip } }
    invariant claim { not enabled(R.go(idle: 1)) }
    scenario once { R.1.go(idle: 1) }"""
    spec(imported, "imported.dsm")
    assert decide(spec('import "imported.dsm" as a'), "a.claim") == "violated"


def test_the_importer_reaches_an_instance_that_is_named_like_the_import(spec):
    imported = """var x: bool
    action go when x { skip }
    component C { var x: bool; action go when x { x := true } }
    role R { use a: C }"""
    spec(imported, "imported.dsm")
    text = """import "imported.dsm" as a
    faults { mutate a.go at most 1 }
    invariant claim { a.x or not a.R.a.x }"""
    assert decide(spec(text), "claim") == "violated"


def test_the_importer_calls_both_functions_of_one_name(spec):
    spec("fun f(r: R): bool = true\nrole R[1] { fun f(): bool = false }", "imported.dsm")
    path = spec('import "imported.dsm" as a\ninvariant claim { a.f(a.R.1) and not a.R.1.f() }')
    assert decide(path, "claim") == "holds"


def test_the_importer_keeps_its_overload_and_those_of_clocks(spec):
    spec(CLOCK, "imported.dsm")
    text = f"""import "imported.dsm" as a
    {IDLE_TICK}
    var time: hlc<3, 3>
    invariant claim {{ tick(1) == 1 and time.tick(2).time == 2 }}"""
    assert decide(spec(text), "claim") == "holds"


def test_a_role_without_the_block_for_every_node_gets_a_warning(spec):
    text = """component C<T> {
      message Ping
      role T { proc ping(p: Node) { send Ping to p }; on Ping { skip } }
    }
    use c: C<Node>
    role A { on start { c.ping(B) } }
    role B { action idle { skip } }"""
    (job,) = load(spec(text))
    messages = [warning.message for warning in check(job).warnings if warning.code == "D840"]
    assert messages == ["the code of `c` for `B` has no effect"]
