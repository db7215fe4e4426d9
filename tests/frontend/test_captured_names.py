"""A name means what it does where it is written, whatever the code that uses its declaration has named."""

import pytest

from dsmc import load
from dsmc.checker.api import check
from dsmc.checker.checkpoints.corrections import list_corrections
from dsmc.frontend.compile import compile_job

CALLER = """const K = 1
fun k(): 0..1 = 1
{declaration}
var y: 0..1 = 0
role R[1] {{
  {member}
  action go {{ {statement} }}
}}
invariant claim {{ y == 0 }}
"""
QUEUE = """import "std/queue.dsm"
fun remove<T>(s: seq<T, 6>, i: 0..5): seq<T, 6> = s
use jobs: Queue<C, bool> { const TIMEOUTS = 0 }
var is_sent: bool
role C[1] {
  var has_item: bool
  on start { jobs.publish(true); is_sent := true }
  on jobs.deliver(_) { has_item := true }
}
faults { lose jobs at most 1 }
invariant claim { is_sent and jobs.items() == [] implies C.1.has_item }
"""


def write_caller(declaration, statement, member="var K: 0..1 = 0"):
    return CALLER.format(declaration=declaration, statement=statement, member=member)


#: In each spec, `claim` would hold if the name were captured.
CAPTURES = {
    "a constant": """const A = g(5)
        const N = 1
        const M = N + 1
        fun g<N>(c: 0..N): 0..9 = M
        invariant claim { M != 2 }""",
    "a type": """const N = 1
        message Q(b: Box<5>)
        type Box<N> = (0..N, Other)
        type Other = 0..N
        invariant claim { exists o in Other: o == 5 }""",
    "a default in a generic function": """const N = 1
        fun f(a: 0..9 = N): 0..9 = a
        fun g<N>(c: 0..N): 0..9 = f()
        invariant claim { g(5) != 1 }""",
    "a function's default": write_caller("fun f(a: 0..1 = K): 0..1 = a", "y := f()"),
    "a procedure's default": write_caller("proc p(a: 0..1 = K) { y := a }", "p()"),
    "a field's default": write_caller("record Q { a: 0..1 = K }", "y := Q().a"),
    "a default with self": write_caller("record Q { a: (R, 0..1) = (self, K) }", "y := Q().a.1"),
    "a call in a default": write_caller(
        "fun f(a: 0..1 = k()): 0..1 = a", "y := f()", member="fun k(): 0..1 = 0"
    ),
    "a read in a procedure": write_caller("proc p() { y := K }", "p()"),
    "a write in a procedure": write_caller("proc p() { y := 1 }", "p()", member="var y: 0..1 = 0"),
    "a call in a procedure": write_caller(
        "proc p() { y := k() }", "p()", member="fun k(): 0..1 = 0"
    ),
    "a call in a procedure, beside the role's procedure": write_caller(
        "proc p() { y := k() }", "p()", member="proc k(): 0..1 { return 0 }"
    ),
    "a built-in method": QUEUE,
    "a method of an enum in a component": """enum E { a, b }
        var y: 0..2 = 0
        component C { fun size(s: set<E>) = s.len; process { y := E.size() } }
        role R[1] { fun size(s: set<E>) = 0; use c: C }
        invariant claim { y == 0 }""",
}


def list_correction_names(job):
    return {correction.name for correction in list_corrections(job, compile_job(job))}


@pytest.mark.parametrize("name", CAPTURES)
def test_a_name_keeps_its_meaning(spec, name):
    (job,) = load(spec(CAPTURES[name]))
    assert check(job).result("claim").word == "violated"
    assert list_correction_names(job) & {"captured-name", "hidden-built-in"}


@pytest.mark.parametrize(
    ("declaration", "member"),
    [
        ("", "var K: 0..1 = 0; fun f(a: 0..1 = K): 0..1 = a"),
        ("fun f(a: 0..1 = own): 0..1 = a", "var own: 0..1 = 0"),
        ("proc f(): 0..1 { K := 0; return k2() }\nproc k2(): 0..1 { return K }", "var K: 0..1 = 1"),
        (
            "fun zero(n: 0..1): 0..1 = 0\nproc f(): 0..1 { K.zero(); return K }",
            "var K: 0..1 = 1",
        ),
        ("proc f(): 0..1 { return self.K }", "var K: 0..1 = 0"),
        ("proc f(): 0..1 { return self.k() }", "var K: 0..1 = 0; fun k(): 0..1 = K"),
        ("proc f(): 0..1 { return k(0) }", "proc k(n: 0..1): 0..1 { return n }"),
        ("proc f(): 0..1 { return p() }", "var K: 0..1 = 0; proc p(): 0..1 { return K }"),
    ],
)
def test_a_member_of_the_role_stays_visible_where_it_is_meant(spec, declaration, member):
    (job,) = load(spec(write_caller(declaration, "y := f()", member)))
    assert check(job).result("claim").word == "holds"


def list_namesake_warnings(job):
    return [warning for warning in check(job).warnings if warning.code == "D894"]


@pytest.mark.parametrize(
    ("name", "member"),
    [("a write in a procedure", "y"), ("a field's default", "K"), ("a call in a procedure", "k")],
)
def test_a_name_with_two_readings_gets_a_warning(spec, name, member):
    (job,) = load(spec(CAPTURES[name]))
    (warning,) = list_namesake_warnings(job)
    assert f"`{member}`" in warning.message


def check_file(spec, text, *, is_named_import):
    """Return the verdict of `claim` and the number of warnings about namesakes."""
    if is_named_import:
        spec(text, "design.dsm")
        text = 'import "design.dsm" as m'
    (job,) = load(spec(text))
    claim = "m.claim" if is_named_import else "claim"
    return check(job).result(claim).word, len(list_namesake_warnings(job))


def move_names(spec, text, imported):
    """Move the top-level values of a caller to a file that it reaches through `imported`, if given."""
    if not imported:
        return text
    moved = ["const K = 1\n", "fun k(): 0..1 = 1\n", "var y: 0..1 = 0\n"]
    spec("".join(moved), "names.dsm")
    spec('import "names.dsm"', "between.dsm")
    kept = [line for line in text.splitlines(keepends=True) if line not in moved]
    return f'import "{imported}"\n' + "".join(kept)


DEFAULTS = ["a function's default", "a procedure's default", "a field's default"]
PROCEDURES = ["a read in a procedure", "a write in a procedure", "a call in a procedure"]


@pytest.mark.parametrize("imported", ["", "names.dsm", "between.dsm"])
@pytest.mark.parametrize(
    ("name", "is_named_import"),
    [*((name, False) for name in DEFAULTS + PROCEDURES), *((name, True) for name in PROCEDURES)],
)
def test_a_namesake_from_any_file_gets_a_warning(spec, name, imported, is_named_import):
    text = move_names(spec, CAPTURES[name], imported)
    verdict = "holds" if imported else "violated"  # the member wins only against another file
    assert check_file(spec, text, is_named_import=is_named_import) == (verdict, 1)


@pytest.mark.parametrize(("suffix", "warnings"), [("", 1), (" as m", 0)])
@pytest.mark.parametrize(
    ("name", "moved"),
    [("a read in a procedure", "const K = 1"), ("a call in a procedure", "fun k(): 0..1 = 1")],
)
def test_the_importer_is_a_rival_only_without_a_name(spec, name, moved, suffix, warnings):
    spec(CAPTURES[name].replace(moved, ""), "design.dsm")
    (job,) = load(spec(f'import "design.dsm"{suffix}\n{moved}'))
    assert check(job).result("m.claim" if suffix else "claim").word == "holds"
    assert len(list_namesake_warnings(job)) == warnings


@pytest.mark.parametrize("imported", ["", "names.dsm"])
@pytest.mark.parametrize("name", DEFAULTS)
def test_a_default_of_a_named_import_keeps_its_constant(spec, name, imported):
    text = move_names(spec, CAPTURES[name], imported)
    assert check_file(spec, text, is_named_import=True) == ("violated", 0)


@pytest.mark.parametrize("is_nested", [False, True])
@pytest.mark.parametrize(
    ("declaration", "value"),
    [
        ("fun f(a: Phase = idle): Phase = a", "l.f()"),
        ("proc f(a: Phase = idle): Phase { return a }", "l.f()"),
        ("proc f(): Phase { return idle }", "l.f()"),
        ("proc f(): Phase { return FIRST }", "l.f()"),
        ("record Q { a: Phase = idle }", "l.Q().a"),
    ],
)
def test_the_importers_role_hides_no_name_of_an_import(spec, declaration, value, is_nested):
    spec(f"enum Phase {{ busy, idle }}\nconst FIRST = idle\n{declaration}", "phases.dsm")
    members = "var idle: l.Phase = l.busy; var FIRST: l.Phase = l.busy"
    statement = f"let phase = {value}; if phase == l.idle {{ y := 1 }}"
    text = write_caller('import "phases.dsm" as l', statement, members)
    assert check_file(spec, text, is_named_import=is_nested) == ("violated", 0)


@pytest.mark.parametrize("is_nested", [False, True])
@pytest.mark.parametrize("has_role", [False, True])
@pytest.mark.parametrize("namesake", ["var n: 0..1 = 0", "ghost n: 0..1 = 0", "const n = 0"])
@pytest.mark.parametrize(
    "procedure",
    [
        "proc p(): 0..1 { return n }",
        "proc p(a: 0..1 = n): 0..1 { return a }",
        "proc p(): 0..1 { n := 0; return 1 - self.n }",
    ],
)
def test_a_procedure_of_an_import_sees_the_role_and_not_the_importer(
    spec, procedure, namesake, has_role, is_nested
):
    role = "role Other[1] { var n: 0..1 = 0 }" if has_role else ""
    spec(f"{procedure}\n{role}", "procedures.dsm")
    declarations = f'import "procedures.dsm" as l\n{namesake}'
    text = write_caller(declarations, "y := l.p()", "var n: 0..1 = 1")
    assert check_file(spec, text, is_named_import=is_nested) == ("violated", 0)


@pytest.mark.parametrize("member", ["fun n(): 0..1 = 1", "proc n(): 0..1 { return 1 }"])
def test_a_procedure_of_an_import_calls_the_role_and_not_the_importer(spec, member):
    spec(f"proc p(): 0..1 {{ return n() }}\nrole Other[1] {{ {member} }}", "procedures.dsm")
    declarations = 'import "procedures.dsm" as l\nfun n(): 0..1 = 0'
    text = write_caller(declarations, "y := l.p()", member)
    assert check_file(spec, text, is_named_import=False) == ("violated", 0)


@pytest.mark.parametrize("role", ["", "role Other[1] { var n: bool }"])
@pytest.mark.parametrize("namesake", ["const n = 0", "role n[1] {}"])
@pytest.mark.parametrize(("senders", "verdict"), [("{R.1}", "violated"), ("{}", "holds")])
def test_a_procedure_of_an_import_receives_from_the_roles_variable(
    spec, senders, verdict, namesake, role
):
    procedure = "proc p(): 0..1 { receive { M from n { return 1 } } }"
    spec(f"message M\n{procedure}\n{role}", "procedures.dsm")
    declarations = f'import "procedures.dsm" as l\n{namesake}'
    members = f"var n: set<R> = {senders}\nprocess {{ send l.M to self; y := l.p() }}"
    text = write_caller(declarations, "skip", members)
    assert check_file(spec, text, is_named_import=False) == (verdict, 0)


@pytest.mark.parametrize(
    "namesake", ["const n = 0", "var n: set<l.R> = {}", "role n[1] {}", "type n = 0..0"]
)
@pytest.mark.parametrize(
    "members",
    [
        "process n { send M(1) to self }; on M(n) { y := n }",
        "process n { send M(1) to self }; on M from n { y := 1 }",
        "var n: set<R> = {R.1}; process { broadcast M(1) to n }; on M { y := 1 }",
        "var n: set<0..1> = {1}; process { for i in n { y := i } }",
        "var n: set<0..1> = {1}; process { if 1 in n { y := 1 } }",
    ],
)
def test_an_imported_role_does_not_see_the_importer(spec, members, namesake):
    spec(f"var y: 0..1 = 0\nmessage M(v: 0..1)\nrole R[1] {{ {members} }}", "roles.dsm")
    text = f'import "roles.dsm" as l\n{namesake}\ninvariant claim {{ l.y == 0 }}'
    assert check_file(spec, text, is_named_import=False) == ("violated", 0)


@pytest.mark.parametrize(("owner", "result"), [("", ("holds", 1)), ("self.", ("violated", 0))])
@pytest.mark.parametrize(
    ("declaration", "members"),
    [
        ("type n = 0..0", "var n: set<0..1> = {1}; process { for i in OWNER_n { y := i } }"),
        (
            "role n[1] { process { send M to self } }",
            "var n: set<R> = {R.1}; process { send M to self }; on M from q in OWNER_n { y := 1 }",
        ),
    ],
)
def test_a_type_that_comes_before_a_variable_gets_a_warning(
    spec, declaration, members, owner, result
):
    members = members.replace("OWNER_", owner)
    text = write_caller(f"message M\n{declaration}", "skip", members)
    assert check_file(spec, text, is_named_import=False) == result


@pytest.mark.parametrize(
    "members",
    [
        "var n: R = R.1; process { send M to self }; on M from n { y := 1 }",
        "var n: n = 0; process { for i in n { y := i } }",
    ],
)
def test_a_type_and_a_variable_with_one_reading_get_no_warning(spec, members):
    text = write_caller("message M\ntype n = 0..1", "skip", members)
    assert check_file(spec, text, is_named_import=False) == ("violated", 0)


@pytest.mark.parametrize("is_named_import", [False, True])
@pytest.mark.parametrize("namesake", ["type v = 0..0", "symbols v[1]", "enum v { a, b }"])
@pytest.mark.parametrize(
    ("field", "value", "condition"),
    [
        ("set<0..1>", "{1}", "1 in v"),
        ("set<0..1>", "{1}", "v.len == 1"),
        ("(0..1, 0..1)", "(0, 1)", "v.1 == 1"),
    ],
)
def test_a_field_comes_before_a_type_in_the_condition_of_a_fault(
    spec, field, value, condition, namesake, is_named_import
):
    faults = f"faults {{ duplicate M at most 1 when {condition} }}"
    handler = "on M { if seen { y := 1 }; seen := true }"
    members = f"var seen: bool; process {{ send M({value}) to self }}; {handler}"
    text = write_caller(f"{namesake}\nmessage M(v: {field})\n{faults}", "skip", members)
    assert check_file(spec, text, is_named_import=is_named_import) == ("violated", 0)


@pytest.mark.parametrize("namesake", ["", "const n = 0", "type n = 0..0"])
@pytest.mark.parametrize(
    ("declarations", "member"),
    [
        ("type n = 0..1", "action a(i in n) { y := i }"),
        (
            "role n[1] { process { send M to R.1 } }\nrole Z[2] { on M { send M to R.1 } }",
            "on quorum of M from n { y := 1 }",
        ),
    ],
)
def test_an_imported_process_hides_no_name_outside_its_body(spec, declarations, member, namesake):
    role = f"role R[1] {{ process n {{ assert n == 0 }}; {member} }}"
    spec(f"var y: 0..1 = 0\nmessage M\n{declarations}\n{role}", "roles.dsm")
    (job,) = load(spec(f'import "roles.dsm" as l\n{namesake}\ninvariant claim {{ l.y == 0 }}'))
    assert check(job).result("claim").word == "violated"
    assert "imported-name" in list_correction_names(job)


@pytest.mark.parametrize(
    ("declaration", "members"),
    [
        ("message M(v: 0..1)", "process { send M(1) to self }; on M(p) { y := p }"),
        ("const p = 1", "action a { y := p }"),
    ],
)
def test_a_process_outside_the_roles_does_not_reveal_the_importer(spec, declaration, members):
    role = f"role R[1] {{ {members} }}"
    spec(f"var y: 0..1 = 0\nprocess p {{ skip }}\n{declaration}\n{role}", "roles.dsm")
    text = 'import "roles.dsm" as l\nconst p = 0\ninvariant claim { l.y == 0 }'
    assert check_file(spec, text, is_named_import=False) == ("violated", 0)


def test_a_method_of_a_qualified_enum_is_that_of_its_import(spec):
    spec("enum E { a, b }\nfun size(s: set<E>) = s.len", "enums.dsm")
    text = """import "enums.dsm" as l
    fun size(s: set<l.E>) = 0
    invariant claim { l.E.size() == 0 }"""
    assert check_file(spec, text, is_named_import=False) == ("violated", 0)


def test_an_imported_role_hides_no_constant_from_the_importers_default(spec):
    spec("role R[1] { var K: 0..1 = 0 }", "roles.dsm")
    text = """import "roles.dsm" as l
    const K = 1
    fun f(a: 0..1 = K): bool = a == 1
    faults { crash l.R when f() }
    invariant claim { l.R.1.up }"""
    assert check_file(spec, text, is_named_import=False) == ("violated", 1)


def test_an_assignment_that_hides_a_constant_gets_a_warning(spec):
    procedures = "proc p() { y := K }\nproc unused() { K := 0 }"
    (job,) = load(spec(write_caller(procedures, "p()")))
    (warning,) = list_namesake_warnings(job)
    assert "prefer this `K` to the constant" in warning.message


def test_an_assignment_hides_no_constant_from_a_default(spec):
    declarations = "fun f(a: 0..1 = K): 0..1 = a\nproc reset() { K := 0 }"
    (job,) = load(spec(write_caller(declarations, "reset(); y := f()")))
    assert check(job).result("claim").word == "violated"
    assert "captured-name" in list_correction_names(job)


@pytest.mark.parametrize(
    ("value", "member"),
    [
        ("K", "action K { skip }"),
        ("self.k()", "fun k(): 0..1 = 0"),
        ("k(0)", "fun k(n: 0..1): 0..1 = n"),
        ("k()", "fun k(n: 0..1): 0..1 = n"),
    ],
)
def test_a_name_with_one_reading_gets_no_warning(spec, value, member):
    (job,) = load(spec(write_caller(f"proc p() {{ y := {value} }}", "p()", member)))
    assert not list_namesake_warnings(job)


@pytest.mark.parametrize("declaration", ["proc p() { y := self.K }", "proc p() { y := 1 }"])
def test_a_namesake_that_no_bare_name_could_mean_gets_no_warning(spec, declaration):
    (job,) = load(spec(write_caller(declaration, "p(); y := K")))
    assert not list_namesake_warnings(job)


def test_saved_work_stays_if_only_the_role_has_the_name(spec):
    (job,) = load(spec(write_caller("proc p() { y := own }", "p()", "var own: 0..1 = 0")))
    assert "captured-name" not in list_correction_names(job)


def test_a_component_reads_its_own_variable_of_a_node_named_like_an_enum(spec):
    text = """enum v { a, b }
    component C { var k: 0..1 = 1; invariant claim { forall v in Node: v.k == 0 } }
    role R[1] { var k: 0..1 = 0; use c: C }"""
    (job,) = load(spec(text))
    assert check(job).result("c.claim").word == "violated"
    assert "captured-name" in list_correction_names(job)


def test_saved_work_stays_if_a_component_names_a_member_of_an_enum(spec):
    text = CAPTURES["a method of an enum in a component"].replace("E.size()", "size({E.a})")
    (job,) = load(spec(text))
    assert "captured-name" not in list_correction_names(job)


@pytest.mark.parametrize("declaration", ["var network: bool", "fun network(): bool = true"])
def test_remote_calls_ignore_a_users_network(spec, declaration):
    text = f"""import "std/rpc.dsm"
    {declaration}
    use rpc: RemoteCall<C, S, bool, bool>
    role C[1] {{ var got: bool; process {{ got := rpc.call_and_wait(S.1, true) }} }}
    role S[1] {{ on rpc.serve(_, request) {{ return request }} }}
    reachable answered {{ C.1.got }}"""
    (job,) = load(spec(text))
    assert check(job).result("answered").word == "reachable"


def test_a_variable_of_several_roles_keeps_its_values(spec):
    text = """role A[1] { var n: 0..1 = 0 }
    role B[1] { var n: 0..5 = 3 }
    reachable three { exists p in Node: p.n == 3 }
    invariant small { forall p in Node: p.n <= 3 }"""
    (job,) = load(spec(text))
    report = check(job)
    assert report.result("three").word == "reachable"
    assert report.result("small").word == "holds"
    assert "narrowed-node-variable" in list_correction_names(job)
