"""What a pattern matches, in every construct that has one and on every network."""

import pytest

from dsmc.base.diagnostics import Mistakes
from dsmc.frontend.project import Overrides, jobs_in
from dsmc.frontend.typecheck.program import check_spec
from tests.support.common import words

pytestmark = pytest.mark.verdicts

OPTIONS = ["", "fifo", "synchronous", "fair", "fifo fair"]


@pytest.mark.parametrize("options", OPTIONS)
def test_a_field_is_compared_with_the_sender(checked, options):
    text = f"""
    message M(who: S) {options}
    role S[2] {{ on start {{ send M(S.1) to R.1 }} }}
    role R {{
      var heard: set<S> = {{}}
      on M(== p) from p {{ heard += p }}
    }}
    reachable first {{ S.1 in R.1.heard }}
    reachable second {{ S.2 in R.1.heard }}
    """
    assert words(checked(text)) == {"first": "reachable", "second": "unreachable"}


@pytest.mark.parametrize("options", [*OPTIONS, "counted"])
@pytest.mark.parametrize(
    "code",
    [
        "on M(x, == x) { got := x }",
        "on 1 of M(b: x, a: == x) { got := x }",
        "process { receive { M(x, == x) { got := x } } }",
    ],
)
def test_a_repeated_name_compares(checked, code, options):
    text = f"""
    message M(a: 0..2, b: 0..3) {options}
    role S {{ on start {{ either {{ send M(1, 3) to R.1 }} or {{ send M(2, 2) to R.1 }} }} }}
    role R {{ var got: 0..3 = 0; {code} }}
    final {{ true }}
    invariant only_equal {{ R.1.got in {{0, 2}} }}
    reachable equal {{ R.1.got == 2 }}
    """
    assert set(words(checked(text)).values()) == {"holds", "reachable"}


def test_an_arm_of_match_compares_a_repeated_name_and_an_enum_member(checked):
    text = """
    enum Color { red, green }
    enum Cmd { pair(a: 0..1, b: 0..1) }
    law repeated(i in 0..1, j in 0..1) {
      match pair(i, j) { pair(k, == k) => k == i and k == j, pair(_, _) => i != j }
    }
    law member(c in Color) { match some(c) { some(red) => c == red, else => c == green } }
    """
    assert words(checked(text)) == {"repeated": "holds", "member": "holds"}


@pytest.mark.parametrize(
    ("code", "error"),
    [
        ("on M(0, a: 1) { skip }", "D202"),
        ("on M from p in 0..1 { skip }", "D301"),
        ("action a { match M(0, 1) { M(k, == k) => { skip } } }", "D313"),
    ],
)
def test_a_condition_of_a_pattern_is_never_dropped(lowered, code, error):
    with pytest.raises(Mistakes) as raised:
        lowered(f"message M(a: 0..1, b: 0..1)\nrole R {{ {code} }}")
    assert [d.code for d in raised.value.diagnostics] == [error]


@pytest.mark.parametrize(
    ("nodes", "heard"), [("[S.2]", "{S.2}"), ("bag(q for q in {S.2})", "{S.2}"), ("{}", "{}")]
)
def test_any_collection_of_nodes_restricts_the_sender(checked, nodes, heard):
    text = f"""
    message M
    role S[2] {{ on start {{ broadcast M to [R.1] }} }}
    role R {{ var heard: set<S> = {{}}; on M from p in {nodes} {{ heard += p }} }}
    quiescent listed {{ R.1.heard == {heard} }}
    """
    assert words(checked(text)) == {"listed": "holds"}


@pytest.mark.parametrize("options", ["", "fifo", "counted"])
@pytest.mark.parametrize("head", ["on", "on 1 of"])
def test_a_value_outside_the_type_of_its_field_matches_nothing(checked, head, options):
    text = f"""
    message M(who: S, n: option<0..1>) {options}
    role S {{ start {{ send M(self, some(1)) to R.1 }} }}
    role R {{
      var node: Node in Node
      var wide: option<0..3> in {{some(1), some(3)}}
      var got: bool = false
      fun fits(): bool = node == S.1 and wide == some(1)
      {head} M(self.node, self.wide) {{ got := true }}
      invariant pending {{ M(node, wide) in network iff fits() and network.len == 1 }}
      quiescent matched {{ got iff fits() }}
    }}
    """
    found = words(checked(text))
    assert found == {"pending": "holds", "matched": "holds"}


# ---------------------------------------------------------------- names that bind or compare

ANSWERS = ["enum Answer { yes, nope }", "enum Answer { yes, nope, later(n: 0..1) }"]


def list_codes(tmp_path, text, library=""):
    (tmp_path / "library.dsm").write_text(library)
    (tmp_path / "main.dsm").write_text(text)
    job = jobs_in(tmp_path / "main.dsm", Overrides())[0]
    found = check_spec(job.files, job.instance)
    return [problem.code for problem in (*found.problems, *found.ambiguities)]


@pytest.mark.parametrize("enum", ANSWERS)
@pytest.mark.parametrize(
    ("subject", "miss", "hit"),
    [
        ("some(nope)", "some(yes)", "some(nope)"),
        ("box(nope, 1)", "box(yes, _)", "box(nope, n)"),
        ("box(nope, 1)", "box(_, TWO)", "box(a, ONE)"),
        ("some(Pong)", "some(Ping)", "some(Pong)"),
    ],
)
def test_an_arm_compares_members_and_constants(checked, enum, subject, miss, hit):
    text = f"""
    {enum}
    enum Box {{ box(answer: Answer, n: 0..2), empty }}
    message Ping; message Pong; const ONE = 1; const TWO = 2
    invariant second {{ match {subject} {{ {miss} => false, {hit} => true, else => false }} }}
    """
    assert words(checked(text)) == {"second": "holds"}


@pytest.mark.parametrize(
    ("arm", "codes"),
    [
        ("some(later) => true", ["D311"]),
        ("some(other) => other == yes", []),
        ("some(Yes) => true", ["D828"]),
        ("some(X) => X == yes", []),
        ("some(red) => true", ["D203"]),
        ("some(last) => true", ["D203"]),
        ("some(yes) => true", ["D313"]),
    ],
)
def test_an_ambiguous_name_in_an_arm_is_reported(tmp_path, arm, codes):
    text = f"""
    {ANSWERS[1]}; enum Colour {{ red }}; var last: option<Answer>
    invariant i {{ match last {{ {arm}, none => true }} }}
    """
    assert list_codes(tmp_path, text) == codes


@pytest.mark.parametrize(
    "code",
    [
        "invariant i { match some(c.nope) { some(yes) => true, else => false } }",
        "role S { on c.Said(yes) { skip } }",
    ],
)
def test_a_member_without_its_instance_does_not_bind(tmp_path, code):
    component = (
        f"component C {{ {ANSWERS[0]}; message Said(answer: Answer) }}\nrole R {{ use c: C }}"
    )
    assert list_codes(tmp_path, f"{component}\n{code}") == ["D828"]


@pytest.mark.parametrize(("name", "code"), [("Ping", "D203"), ("yes", "D203"), ("own", "D203")])
def test_the_handler_of_a_callback_cannot_compare(tmp_path, name, code):
    text = f"""
    {ANSWERS[0]}; message Ping
    component C {{ callback take(m: message); on start {{ take(Ping) }} }}
    role R {{ var own: bool; use c: C; on c.take({name}) {{ skip }} }}
    """
    assert list_codes(tmp_path, text) == [code]


@pytest.mark.parametrize(
    ("code", "warning"),
    [
        ("on start { match some(yes) { some(X) => { done := true } none => { } } }", "D828"),
        (
            "use d: D; process { try { d.go() } catch yes { } catch { done := true } }",
            "D829",
        ),
    ],
)
def test_a_doubtful_name_keeps_its_meaning(explained, code, warning):
    report = explained(f"""
    {ANSWERS[1]}; message Ping; message Pong; type Id = 0..1
    component C {{ callback take(m: message, b: bool); on start {{ take(Pong, true) }} }}
    component D {{ enum Error {{ yes }}; proc go() {{ throw Error.yes }} }}
    role R {{ var done: bool; {code} }}
    reachable runs {{ R.1.done }}
    """)
    assert words(report)["runs"] == "reachable"
    codes = {one.code for one in report.warnings} & {"D828", "D829", "D840"}
    assert codes == {warning} - {None}


@pytest.mark.parametrize("name", ["tick", "hlc", "rows"])
def test_a_name_that_only_the_library_declares_binds(tmp_path, name):
    text = f"""import "std/database.dsm"
    message M(v: 0..1)
    role R {{ var x: 0..1; on M({name}) {{ x := {name} }}; on M(_) from {name} {{ reply M(0) }} }}
    """
    assert list_codes(tmp_path, text) == []


@pytest.mark.parametrize(
    ("inner", "verdict"),
    [
        ("receive 1 of Second(== p) { done := true }", "unreachable"),
        ("receive { Second(who: == p) { done := true } }", "unreachable"),
        ("receive { Second(_) from == p { done := true } }", "unreachable"),
        ("for q in {S.2} { receive { Second(== q) { done := true } } }", "reachable"),
        ("receive { Second(_) from q in S { done := q == S.1 } }", "reachable"),
        ("let q = S.2; receive { Second(== q) { done := true } }", "reachable"),
    ],
)
def test_an_inner_pattern_compares_with_the_field_of_a_quorum(checked, inner, verdict):
    text = f"""
    message First(who: S); message Second(who: S)
    role S[2] {{ start {{ if self == S.1 {{ send First(S.2) to R; send Second(S.2) to R }} }} }}
    role R {{ var done: bool; process {{ receive 1 of First(p) {{ {inner} }} }} }}
    final {{ true }}
    reachable ends {{ R.1.done }}
    """
    if "from == p {" not in inner:
        text = text.replace("First(S.2)", "First(S.1)")
    assert words(checked(text))["ends"] == verdict


@pytest.mark.parametrize(
    ("statement", "codes"),
    [
        ("try { db.insert(0, true) } catch duplicate_key { }", ["D205"]),
        ("try { db.insert(0, true) } catch DatabaseError.duplicate_key { }", []),
    ],
)
def test_a_caught_name_must_not_fit_another_thrown_error(tmp_path, statement, codes):
    text = f"""import "std/database.dsm"
    enum Outcome {{ created, duplicate_key }}
    use db: Database<0..0, bool>
    role R {{ process {{ {statement} }} }}
    """
    assert list_codes(tmp_path, text) == codes


def test_the_error_of_an_instance_is_not_caught_by_a_homonym(tmp_path):
    text = """
    enum Own { busy }
    component C { enum Error { busy }; proc go() { throw Error.busy } }
    role R { use c: C; process { try { c.go() } catch %s { } } }
    """
    assert list_codes(tmp_path, text % "busy") == ["D829"]
    assert list_codes(tmp_path, text % "c.busy") == []


def test_the_subject_of_a_match_statement_may_be_a_match(checked):
    text = """
    var x: 0..1
    action a {
      match (match some(x) { some(v) => some(1 - v), none => none }) { some(w) => { x := w } none => { } }
    }
    reachable flips { x == 1 }
    """
    assert words(checked(text)) == {"flips": "reachable"}


@pytest.mark.parametrize("fields", ["ok(v), _", "ok(value: v), _", "_, some(v)", "_, some(ok(v))"])
def test_a_new_name_in_a_nested_constructor_binds(fields, tmp_path):
    text = f"""
    enum Res {{ ok(value: 0..1), retry }}
    message Resp(r: Res, o: option<Res>)
    role A {{
      var got: bool = false
      on Resp({fields}) {{ got := v == v }}
    }}
    """
    assert list_codes(tmp_path, text) == []
