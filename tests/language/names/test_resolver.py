"""Where a name is visible, it has one meaning."""

import random
import re

import pytest

from dsmc import SpecError, check, load
from dsmc.base.diagnostics import Mistakes
from dsmc.base.source import Source
from dsmc.checker.checkpoints.corrections import list_corrections
from dsmc.frontend.compile import compile_job
from dsmc.frontend.prelude.components import STANDARD_FILES
from dsmc.frontend.project import load_draft
from dsmc.frontend.syntax.format import format_source
from dsmc.frontend.syntax.parser import parse
from dsmc.frontend.typecheck.resolver import resolve
from tests.support.common import ROOT, words
from tests.support.generator import generate
from tests.support.laws.renaming import Renamings, compare_renamed, rename_declarations
from tests.support.laws.subject import Spec, open_subject
from tests.support.meaning.assertions import assert_agrees
from tests.support.meaning.rewrites import edit_text
from tests.support.name_errors import is_corrected, list_errors

pytestmark = pytest.mark.verdicts

SENDER = "message M(v: 0..2)\nrole S[2] { on start { send M(1) to R } }\n"


def write_role(members, top_level=""):
    return f"{SENDER}{top_level}\nrole R {{ var n: 0..2\n{members} }}"


#: A spec, its error, and the new text of each edit.
CLASHES = {
    "an outer pattern": (
        write_role("process { receive { M(v) { receive { M(v) { n := v } } } } }"),
        "D203",
        ["== v", "v2"],
    ),
    "the same pattern": (
        write_role("on P(b, b) { skip }", "message P(l: bool, r: bool)"),
        "D203",
        ["== b", "b2"],
    ),
    "a variable": (write_role("on M(n) { skip }"), "D203", ["self.n", "n2"]),
    "a constant": (write_role("on M(v) { n := v }", "const v = 1"), "D203", ["== v", "v2"]),
    "a sender": (write_role("var p: S = S.1; on M from p { skip }"), "D203", ["self.p", "p2"]),
    "a member of another enum": (write_role("on M(e) { n := e }", "enum E { e }"), "D203", ["e2"]),
    "a quorum": (write_role("on 2 of M(v) { n := v; for v in 0..1 { n := v } }"), "D832", ["v2"]),
    "a parameter": (
        write_role("proc p(n: 0..1) { self.n := n }; on start { p(1) }"),
        "D203",
        ["n2"],
    ),
    "a type parameter": ("const N = 1\nfun f<N>(c: 0..N) = c", "D203", ["N2"]),
    "a top-level variable": (
        write_role("on M { n := 1 }", "ghost n: 0..2") + "\ninvariant i { R.n < n }",
        "D203",
        ["n2"],
    ),
    "an enum member": (write_role("on M { n := 1 }", "enum E { n }"), "D203", ["n2"]),
    "a constant and an enum member": ("enum E { a }\nconst a = 1", "D202", ["a2"]),
    "a function": (write_role("fun f() = 1; on M { n := f() }", "fun f() = 2"), "D203", ["f2"]),
    "a procedure": (
        write_role("proc p() { skip }; on M { p() }", "proc p() { skip }"),
        "D203",
        ["p2"],
    ),
    "a step": (write_role("action go { skip }", "action go { skip }"), "D203", ["go2"]),
    "a component": (
        "const K = 1\ncomponent C { const K = 2; var n: 0..K }\nrole R { use c: C }",
        "D203",
        ["K2"],
    ),
    "the library": ('import "std/database.dsm"\nconst serializable = 1', "D202", ["serializable2"]),
    "a standard component": ('import "std/store.dsm"\ncomponent Store {}', "D202", ["Store2"]),
    "leads to": (
        "var n: 0..1\np: forall i in 0..1: n == i leads to n != i or exists i in 0..1: n != i",
        "D203",
        ["i2"],
    ),
    "quorum": (
        write_role("on quorum of M { n := quorum }", "const quorum = 1"),
        "D219",
        ["quorum2"],
    ),
    "all": (write_role("var all: 0..2; on all of M { n := all }"), "D219", ["all2"]),
    "majority": (
        write_role("on majority of M { skip }", "const majority = 1"),
        "D219",
        ["majority2"],
    ),
    "to": (
        write_role("on M { skip }", "var to: bool\nfaults { lose M when to == R.1 }"),
        "D219",
        ["to2"],
    ),
    "a field": (
        write_role("on M { skip }", "const v = 1\nfaults { lose M when v == 1 }"),
        "D219",
        ["v2"],
    ),
    "no self": (write_role("on M { p() }", "proc p() { n := 1 }"), "D220", ["self.n"]),
    "no self in a call": (
        write_role("proc q() { skip }; on M { p() }", "proc p() { q() }"),
        "D220",
        ["self.q"],
    ),
    "no self in a default": (
        write_role("on M { n := f() }", "fun f(a: 0..2 = n) = a"),
        "D220",
        ["self.n"],
    ),
}


@pytest.mark.parametrize("name", CLASHES)
def test_a_second_meaning_is_an_error_that_its_edits_mend(spec, name):
    text, code, new_texts = CLASHES[name]
    (error,) = list_errors(spec, text)
    assert error.code == code
    assert error.notes
    assert [fix.edits[0][1] for fix in error.fixes] == new_texts
    for fix in error.fixes:
        edits = [(place.start, place.end, new) for place, new in fix.edits]
        assert list_errors(spec, edit_text(text, edits)) == ()


@pytest.mark.parametrize(
    ("before", "component", "code", "help"),
    [
        ("", "q.Queue", "D210", 'write `Queue`, and add `import "std/queue.dsm"`'),
        ('import "std/queue.dsm"', "q.Queue", "D210", "write `Queue`;"),
        ('import "std/queue.dsm" as q', "q.Queue", "D102", "write a plain `import"),
        ('import "std/queue.dsm" as q', "Queue", "D102", "write a plain `import"),
        ("component C {}", "C.Inner", "D210", "declare it"),
        ("component C { const K = 1 }\nuse c: C", "c.K", "D210", "declare it"),
    ],
)
def test_a_component_that_is_not_found_is_one_error(spec, before, component, code, help):
    with pytest.raises(Mistakes) as raised:
        compile_job(*load(spec(f"{before}\nuse jobs: {component}")))
    (error,) = raised.value.diagnostics
    assert error.code == code
    assert error.help.startswith(help)


def test_a_variable_that_hides_an_enum_member_is_no_second_error(spec):
    text = write_role("var e: E = a; on M { e := n }", "enum E { a, n }")
    assert [error.code for error in list_errors(spec, text)] == ["D203"]


@pytest.mark.parametrize("head", ["on", "process { receive"])
@pytest.mark.parametrize(
    ("pattern", "body"),
    [
        ("Vote(term, v)", "best := max(w for w in votes)"),
        ("Vote(term, v)", "best := if 1 in votes then (choose w in votes: true) else 0"),
        ("Vote(term, _)", "if self in votes { best := 1 }"),
    ],
)
def test_the_bag_of_a_quorum_with_a_shadowing_name_is_no_second_error(spec, head, pattern, body):
    code = f"{head} quorum of {pattern} as votes {{ {body} }}" + "}" * head.count("{")
    text = f"""message Vote(term: 0..1, value: 0..1)
    role R[3] {{
      var term: 0..1
      var best: 0..1
      on start {{ send Vote(0, 1) to self }}
      {code}
    }}"""
    assert [error.code for error in list_errors(spec, text)] == ["D203"]
    assert not list_errors(spec, text.replace("(term,", "(self.term,"))


def test_the_uses_of_a_duplicate_are_no_further_errors(spec):
    members = "var last: M = M(0, 1)\naction unrelated { n := true }"
    text = write_role(members, "record M { a: 0..1, b: 0..1 }")
    assert [error.code for error in list_errors(spec, text)] == ["D202", "D301"]


def test_assigning_to_a_hidden_variable_is_no_second_error(spec):
    (error,) = list_errors(spec, write_role("on M(n) { n := 0 }"))
    assert error.code == "D203"


@pytest.mark.parametrize(
    "text",
    [
        "fun f(b: bool) = 1\nfun f(n: 0..1) = 2\nrole R { fun f(s: set<R>) = f(true) + f(0) }",
        "enum A { x }\nenum B { x }\ncomponent C { enum D { x }; var d: D = x }\nrole R { use c: C }",
        write_role("proc max() { n := 1 }; on M { max() }", "proc get() { skip }"),
        "var x: bool\naction go { skip }\nscenario x { go }\nmodel x { }\nrecord P { x: bool }",
        write_role(
            "action put { let put = 1; n := put }", "enum Op { put2 }\ninvariant n2 { true }"
        ),
        write_role("on 2 of M(v) as values { n := max(v for v in values) }"),
        "const quorum = 2\nvar all: bool\ninvariant i { all or quorum > 1 }",
        "role R { var lamport: lamport<2>; timeout tick when lamport == 0 { lamport.tick() } }",
    ],
)
def test_names_that_cannot_be_confused_may_be_equal(spec, text):
    assert list_errors(spec, text) == ()


@pytest.mark.parametrize(
    "text",
    [
        "fun f(n: 0..1) = 1\nfun f(n: 0..2) = 2\nconst K = f(1)",
        "fun f(r: R) = true\nrole R[2] { fun f() = false }\ninvariant i { R.1.f() }",
        "enum E { busy }\ncomponent C { enum F { busy }; process { throw busy } }\nrole R { use c: C }",
    ],
)
def test_a_use_that_fits_two_declarations_is_an_error(spec, text):
    (error,) = list_errors(spec, text)
    assert (error.code, len(error.notes)) == ("D219", 2)


@pytest.mark.parametrize(
    "code",
    [
        "on M(== wanted) { n := 1 }",
        "on M(v: == wanted + 0 | 2) from == first { n := 1 }",
        "on M(v) { match some(v) { some(== wanted) => { n := 1 } else => {} } }",
        "on M(v) { n := match some(v) { some(self.wanted) => 1, else => 0 } }",
        "on M(v) { n := match (v, wanted) { (w, == w) => 1, else => 0 } }",
        "on M(v) { let it = some(wanted); match some(v) { == it => { n := 1 } else => {} } }",
        "process { let w = wanted; receive { 2 of M(== w) { n := 1 } timeout {} } }",
        "process { match some(1) { some(== wanted) => { n := 1 } else => {} } }",
    ],
)
def test_a_comparison_matches_only_its_value(checked, code):
    members = f"var wanted: 0..1 in 0..1\nvar first: S = S.1\n{code}"
    text = (
        write_role(members) + "\ninvariant only { R.n <= R.wanted }\nreachable ever { R.n == 1 }\n"
    )
    found = words(checked(text))
    assert (found["only"], found["ever"]) == ("holds", "reachable")
    assert code in format_source("spec.dsm", text)
    assert_agrees(text)


def test_a_comparison_stands_only_where_a_name_would_bind(spec):
    assert [error.code for error in list_errors(spec, "const K = max(== 1, 2)")] == ["D109"]


def test_a_top_level_procedure_reaches_its_role_through_self(checked):
    procedure = "proc p() { self.n := self.one(); self.wait() }"
    members = "fun one() = 1; proc wait() { await n == 1; n := 2 }; on M { p() }"
    text = write_role(members, procedure) + "\nreachable ends { R.n == 2 }\nfinal { true }"
    assert words(checked(text))["ends"] == "reachable"
    assert_agrees(text)


@pytest.mark.parametrize(
    ("procedure", "member"),
    [
        ("receive { M(n) { y := n } }", ""),
        ("y := max(0, 1)", "fun max(a: 0..1, b: 0..1) = 0"),
        ("var c: lamport<2> = 0; c.tick(); y := c", "fun tick(k: 0..2) = k"),
    ],
)
def test_a_top_level_procedure_does_not_see_the_role(spec, checked, procedure, member):
    top_level = f"var y: 0..2\nproc p() {{ {procedure} }}\ninvariant stays {{ y == 0 }}"
    text = write_role(f"process {{ p() }}\n{member}", top_level)
    assert words(checked(text))["stays"] == "violated"
    (job,) = load(spec(text))
    assert "unveiled-name" in [found.name for found in list_corrections(job, compile_job(job))]


@pytest.mark.parametrize("own_overload", ["", "fun tick(b: bool): bool = not b"])
def test_a_component_does_not_see_the_importers_overload(spec, checked, own_overload):
    code = "var c: lamport<3>; action go when c == 0 { c.tick() }; invariant stays { c == 0 }"
    spec(f"{own_overload}\ncomponent C {{ {code} }}", "library.dsm")
    text = 'import "library.dsm"\nfun tick(n: 0..3): 0..3 = n\nrole R { use k: C }'
    assert words(checked(text))["k.stays"] == "violated"


@pytest.mark.parametrize("claim", ["p.index == 0", "not p.finished", "self.index == 0"])
def test_a_role_does_not_hide_a_built_in_member_from_a_component(spec, checked, claim):
    body = f"process {{ skip }}; invariant claim {{ forall p in T: {claim} }}"
    spec(f"component C<T> {{ {body} }}", "library.dsm")
    role = "role R[2] { var index: 0..1 = 0; var finished: bool; use k: C<R> }"
    assert words(checked(f'import "library.dsm"\n{role}'))["k.claim"] == "violated"


def test_an_import_has_no_name(spec):
    spec("const N = 1", "other.dsm")
    with pytest.raises(Mistakes) as raised:
        load(spec('import "other.dsm" as east { const N = 2 }\nconst M = east.N'))
    (error,) = raised.value.diagnostics
    assert "plain `import" in error.help
    assert "`component`" in error.help
    assert "a type parameter for each role" in error.help


def test_an_import_sets_no_constants(spec):
    spec("const N = 1", "other.dsm")
    with pytest.raises(Mistakes) as raised:
        load(spec('import "other.dsm" { const N = 2 }'))
    (error,) = raised.value.diagnostics
    assert "`model m { const N = 2 }`" in error.help


@pytest.mark.parametrize("file", ["clocks.dsm", *STANDARD_FILES])
def test_the_library_keeps_the_rule(file):
    """Its clashes are not reported, for the sake of the earlier texts that checkpoints store."""
    text = (ROOT / "dsmc/frontend/prelude" / file).read_text(encoding="utf-8")
    resolution = resolve((parse(Source("as_a_user.dsm", text)),))
    clashing = {clash.inner.name for clash in resolution.clashes}
    assert clashing <= {"leave"}  # see `UsedComponent.qualify`


# ---------------------------------------------------------------- the law

VOTES = """message Vote(yes: bool)
role Shard[2] { on start { send Vote(self.index == 0) to Coordinator } }
role Coordinator {
  var commits: bool = true
  process {
    receive { Vote(first) from Shard.1 { receive { Vote(second) from Shard.2 { commits := second } } } }
  }
}
invariant kept { Coordinator.commits }
"""


def test_no_renaming_changes_a_verdict():
    with open_subject(Spec("votes", VOTES)) as subject:
        renamings = Renamings(subject.job)
        pairs = [pair for pair in renamings.pairs if pair[1] in re.findall(r"\w+", VOTES)]
        assert len(pairs) > 50
        for pair in pairs:
            outcomes = list(compare_renamed(subject, renamings.rename(*pair), pair[1]))
            assert all(outcome.agrees for outcome in outcomes), outcomes


def test_the_law_notices_a_name_that_compares():
    compared = VOTES.replace("Vote(second)", "Vote(== first)").replace("second", "first")
    with open_subject(Spec("votes", VOTES)) as subject:
        assert not all(outcome.agrees for outcome in compare_renamed(subject, compared, ""))


@pytest.mark.parametrize("source", ["two_phase_commit", "std_retry", 1, 2])
def test_a_sample_of_renamings_changes_no_verdict(source):
    if isinstance(source, str):
        text = (ROOT / "specs" / f"{source}.dsm").read_text(encoding="utf-8")
    else:
        text = generate(source).text
    with open_subject(Spec(str(source), text)) as subject:
        outcomes = list(rename_declarations(subject, random.Random(1)))
    assert outcomes
    assert not [outcome for outcome in outcomes if outcome.differences]


MAX = "fun max(a: 0..3, b: 0..3): 0..3 = 0"
MAX_PROCEDURE = "proc max(a: 0..3, b: 0..3): 0..3 { return 0 }"
#: A spec in which a use could reach the namesake of what it means, and the error.
NAMESAKES = {
    "a procedure in a guard": (
        write_role(f"{MAX_PROCEDURE}; action a when max(1, 2) == 0 {{ skip }}"),
        "D209",
    ),
    "a procedure like a clock's": (
        "var c: lamport<1>\nproc tick(n: 0..1): 0..1 { return n }\naction a when tick(c) == 0 {}",
        "D209",
    ),
    "a variant": ("enum Op { max(a: 0..3, b: 0..3) }\nconst K = max(1, 2) == max(2, 1)", "D219"),
    "a member in a type": (write_role(f"{MAX}; var k: 0..max(1, 2)"), "D219"),
    "a member in a use": (
        write_role(f"{MAX}; use c: C {{ const K = max(1, 2) }}", "component C { const K = 0 }"),
        "D219",
    ),
    "a member of another role": (
        f"var n: 0..3\nproc p() {{ n := self.max(1, 2) }}\nrole A {{ {MAX_PROCEDURE} }}\n"
        "role B { action a { p() } }",
        "D219",
    ),
    "a method in a type": (
        write_role("fun remove(s: seq<0..1>, i: 0..1) = s; var k: 0..[1].remove(0).len"),
        "D219",
    ),
    "an overloaded method in a type": (
        write_role("fun f(a: 0..3) = 3; var k: 0..K.f()", "const K = 1\nfun f(a: 0..2) = 0"),
        "D219",
    ),
    "a variable like another role's member": (
        f"var n: 0..3\nproc p() {{ n := self.max(1, 2) }}\nrole A {{ {MAX_PROCEDURE} }}\n"
        "role B { var max: bool; action a { p() } }",
        "D219",
    ),
    "an action like `on start`": (
        write_role("on start { n := 2 }; action start { n := 1 }") + "\nscenario s { R.start }",
        "D219",
    ),
    "a function like `at`": (
        write_role("fun at(k: 0..1) = n == k; process { one: skip }", "const one = 1")
        + "\ninvariant i { R.at(one) }",
        "D219",
    ),
    "an enum member like a label": (
        write_role("process { one: skip }", "enum E { one }\nfun at(p: R, e: E) = true")
        + "\ninvariant i { R.1.at(one) }",
        "D219",
    ),
    "a component's constant like its label": (
        "component C { const one = 1; fun at(k: 0..1) = true; process { one: skip }\n"
        "invariant i { self.at(one) } }\nrole R { use c: C }",
        "D219",
    ),
    "a function of a set like that of its only node": (
        write_role("fun size() = n", "fun size<T>(s: set<T>) = s.len")
        + "\ninvariant i { R.size() <= 1 }",
        "D219",
    ),
    "a function like that of another role": (
        "role A { fun ok(p: B) = false; invariant i { forall p in B: p.ok() } }\n"
        "role B[2] { fun ok() = true }",
        "D219",
    ),
    "an action in a default": (
        write_role("action go { n := 1 }; invariant i { f() }", "fun f(b: bool = enabled(go)) = b"),
        "D220",
    ),
    "an action like `expect`": (
        "var x: bool\naction expect(b in bool) { x := b }\nscenario s impossible { expect(false) }",
        "D219",
    ),
    "an action like `heal`": (
        "var x: bool\naction heal { x := true }\nscenario s impossible { heal }",
        "D219",
    ),
    "an instance like a variable of another block": (
        "component D { shared var full: bool }\n"
        "component C<A, B> { role A { var box: bool }; role B { use box: D } }\n"
        "role R { use c: C<R, S> }\nrole S { use c: C<R, S> }",
        "D202",
    ),
    "an instance like a field": (
        write_role("use c: C", "component C { var k: bool }")
        + "\nrecord In { k: bool }\nrecord Out { c: In }\nvar r: Out\ninvariant i { r.c.k }",
        "D219",
    ),
    "an instance like a field before a method": (
        write_role("use c: C", "component C { shared fun reverse<T>(x: T) = [0] }")
        + "\nrecord Out { c: seq<0..1> }\nvar r: Out\ninvariant i { r.c.reverse() == [0] }",
        "D219",
    ),
    "a variable like a component's `index`": (
        "component C<T> { invariant i { forall p in T: p.index == 0 } }\n"
        "role R[2] { var index: 0..1; use c: C<R> }",
        "D219",
    ),
    "a thread's number like `majority`": (
        write_role("process majority[2] { receive majority of M { n := 1 } }"),
        "D219",
    ),
    "a labelled local like `Node`": (
        write_role("process { one: let Node = {self}; n := count(p for p in Node) }"),
        "D201",
    ),
    "a message like a hook": (write_role("on crash { n := 1 }", "message crash"), "D219"),
    "a message like a timeout": (
        write_role("process { receive { timeout { n := 1 } } }", "message timeout"),
        "D219",
    ),
    "a constant like the wildcard": (
        write_role("on M {}", "const _ = 0\ninvariant i { M(_) in network }"),
        "D219",
    ),
    "an alias like `bool`": (
        "type bool = 0..2\ninvariant i { count(v for v in bool) == 2 }",
        "D202",
    ),
    "a label like a message": (
        "proc p() { M: skip }\nconst v = 0\n"
        + write_role("on M {}", "faults { lose M when v == 0 }"),
        "D219",
    ),
}


@pytest.mark.parametrize("name", NAMESAKES)
def test_no_use_reaches_a_namesake_silently(spec, name):
    text, code = NAMESAKES[name]
    assert {error.code for error in list_errors(spec, text)} == {code}


#: Specs that violate `stays`, although one of their names has a namesake.
KEPT_MEANINGS = {
    "the field of a variant `at`": """enum Place { nowhere, at(v: 0..1) }
        proc go() { let x = 1; self.place := Place.at(x) }
        role R { var x: 0..1; var place: Place; action a { go() } }
        invariant stays { R.place != Place.at(1) }""",
    "the argument of a function `finished`": """
        proc go() { let x = 1; self.bad := self.finished(x) }
        role R { var x: 0..1; var bad: bool; fun finished(v: 0..1) = v == 1; action a { go() } }
        invariant stays { not R.bad }""",
    "the function of another block": """component C<A, B> {
          role A { var b: bool; proc max() { b := true }; action t { max() } }
          role B { var n: 0..2; fun max(x: 0..1, y: 0..1) = x + y; action u { n := max(1, 1) } } }
        use c: C<P, Q>
        role P { }
        role Q { }
        invariant stays { Q.c.n < 2 }""",
    "a variable like a type parameter": """fun can<n>(x: 0..n) = enabled(R.a(2))
        role R { var n: 0..2 = 2; var z: 0..1; action a(i in 0..n) { z := 1 } }
        invariant stays { not can(R.z) }""",
    "a record like `partial_map`": """record partial_map<K, V> { key: K, value: V }
        message Ping
        role A { var m: partial_map<message, bool>; on start { send m.key to B } }
        role B { var got: bool; on Ping { got := true } }
        role C { action a when B.len == 0 { send Ping to B } }
        invariant stays { not B.got }""",
    "the function of an only node": """fun size(b: bool) = 0
        role R { var n: 0..1; fun size() = n; action a { n := 1 } }
        invariant stays { R.size() == 0 }""",
    "a component's `index` of its own node": """
        component C { invariant own { self.index < 2 } }
        role R[2] { var index: 0..2; use c: C; action a { index := 2 } }
        invariant stays { R.1.index == 0 }""",
}


@pytest.mark.parametrize("name", KEPT_MEANINGS)
def test_a_use_keeps_its_meaning_beside_a_namesake(checked, name):
    verdicts = words(checked(KEPT_MEANINGS[name]))
    assert [found for found in verdicts if verdicts[found] == "violated"] == ["stays"]


def test_a_built_in_function_stays_where_its_namesake_cannot_be_meant(checked):
    text = """enum Op { max(a: 0..3, b: 0..3) }
    var n: 0..3
    proc min(k: 0..3) { n := max(k, 1); n := min(n, 3) }
    action a { min(2) }
    invariant stays { n != 2 }"""
    assert words(checked(text))["stays"] == "violated"


@pytest.mark.parametrize(
    ("code", "declaration", "errors"),
    [
        ("c := max(1, 2)", MAX, ["D219"]),
        ("c := max(1, 2)", MAX_PROCEDURE, ["D219"]),
        ("c.tick()", "fun tick(n: 0..3): 0..3 = n", ["D219"]),
        ("c.tick()", "fun tick(b: bool): bool = b", []),
        ("c := if tick(true) then 1 else 2", "fun tick(b: bool): bool = b", []),
    ],
)
def test_an_importer_replaces_no_built_in_function(spec, code, declaration, errors):
    spec(f"var c: lamport<3>\naction a {{ {code} }}", "library.dsm")
    found = list_errors(spec, f'import "library.dsm"\n{declaration}')
    assert [error.code for error in found] == errors


@pytest.mark.parametrize(
    ("library", "importer"),
    [
        ("fun f<T>(p: T) = p.index", "role R { var NAME: bool }\ninvariant i { f(R.1) == f(R.1) }"),
        (
            "fun f<T>(p: T) = p.finished",
            "role R { var NAME: bool; process { skip } }\ninvariant i { f(R.1) }",
        ),
        (
            "detector perfect\nproc p() { require self.suspects(self) }",
            "role R { fun NAME(q: R) = true; action a { p() } }",
        ),
        (
            "detector perfect\nproc p() { let dead = self.suspects(self) }",
            "role R { action a { p() }; proc NAME(q: R): bool { return true } }",
        ),
        ("message M\nrole R { on M {} }\ninvariant i { network.len == 0 }", "var NAME: set<bool>"),
        ("var c: lamport<3>", "type NAME<N> = 0..0"),
        ("invariant i { max(1, 2) != max(2, 1) }", "record NAME { a: 0..3, b: 0..3 }"),
    ],
)
def test_an_importer_replaces_no_built_in_name(spec, library, importer):
    spec(library, "library.dsm")
    text = f'import "library.dsm"\n{importer}'
    (name,) = set(re.findall("index|finished|suspects|network|lamport|max", library))
    assert not list_errors(spec, text.replace("NAME", "unrelated"))
    assert "D219" in [error.code for error in list_errors(spec, text.replace("NAME", name))]


@pytest.mark.parametrize("name", ["U", "T"])
def test_a_function_does_not_capture_the_parameter_of_a_type(spec, checked, name):
    text = f"""type Inner<A> = option<A>
    type Outer<{name}> = Inner<({name}, bool)>
    fun count_values<T>(unused: Outer<0..1>, sample: T) = {{value for value in T}}.len
    var o: Outer<0..1>
    var n: 2..3 = 2
    invariant i {{ count_values(o, n) != 2 }}"""
    assert words(checked(text)) == {"i": "violated"}
    assert is_corrected(spec(text), "nested-type-parameter") == (name == "T")


@pytest.mark.parametrize("label", ["waiting", "total"])
def test_joined_instances_share_no_label(spec, checked, label):
    text = f"""component C {{
      joint total
      shared var total: 0..1
      var k: 0..1
      proc go() {{ k := 1; {label}: await k == 0 }}
    }}
    use a: C
    use b: C with a
    role R {{ process {{ a.go(); b.go() }} }}
    invariant i {{ R.a.k == 1 implies R.at(b.{label}) }}"""
    assert words(checked(text))["i"] == "violated"
    assert is_corrected(spec(text), "joint-label") == (label == "total")


@pytest.mark.parametrize(
    ("members", "line"),
    [
        ("action a(k in {k for k in 0..2 if k != n}) { n := k }", "R.a(1)"),
        ("fun free() = {k for k in 0..2 if k != n}; action a(k in free()) { n := k }", "R.a(k: 1)"),
        ("action a(j in 0..1 where exists k in 0..1: k > n, k in 0..2) { n := k }", "R.a(1, 1)"),
        ("action a(thread in 0..2) { await n == 0; n := thread; await n == thread }", "R.a(1)"),
    ],
)
def test_a_scenario_finds_a_parameter_that_has_a_namesake(spec, checked, members, line):
    text = f"""role R {{ var n: 0..2; {members} }}
    scenario taken impossible {{ {line}; ...; expect R.n == 1 }}
    scenario other impossible {{ {line}; expect R.n == 2 }}"""
    verdicts = words(checked(text))
    assert (verdicts["taken"], verdicts["other"]) == ("violated", "holds")
    (job,) = load(spec(text))
    assert "scenario-namesakes" in [one.name for one in list_corrections(job, compile_job(job))]


@pytest.mark.parametrize("body", ["n := 1", "n := 1; await n == 1; n := 2"])
@pytest.mark.parametrize("line", ["crash R", "restart R", "tick R", "heal"])
def test_a_fault_line_matches_no_action(checked, line, body):
    name = line.split()[0]
    text = f"""role R {{ var n: 0..2; action {name} {{ {body} }} }}
    scenario as_fault {{ {line} }}
    scenario as_action {{ R.{name} }}"""
    verdicts = words(checked(text))
    assert (verdicts["as_fault"], verdicts["as_action"]) == ("impossible", "possible")


def test_an_action_line_matches_no_restart(checked):
    text = """var n: 0..2
    role R { stable k: 0..2; on restart { k := 1; k := 2 }; action restart when n == 1 { skip } }
    faults { restart R at most 2 }
    scenario as_fault { crash R; restart R; crash R; expect R.k == 1 }
    scenario as_action { crash R; R.restart; ... }"""
    verdicts = words(checked(text))
    assert (verdicts["as_fault"], verdicts["as_action"]) == ("possible", "impossible")


def test_the_condition_of_a_partition_does_not_see_the_members_of_roles(spec):
    faults = "faults { partition when exists n in R: n.n == 1 }"
    assert not list_errors(spec, write_role("on M {}", faults))


@pytest.mark.parametrize(
    ("top_level", "members"),
    [
        (
            "component C { record P { k: 0..3 = max(1, 2) } }",
            f"use c: C; {MAX}; action a {{ n := c.P().k }}",
        ),
        ("fun f<n>(k: 0..n, d: 0..n = n) = d", "action a { n := f(n) }"),
    ],
)
def test_a_default_does_not_see_the_role(spec, checked, top_level, members):
    text = write_role(members, top_level) + "\ninvariant stays { R.n != 2 }"
    assert words(checked(text))["stays"] == "violated"
    (job,) = load(spec(text))
    assert "unveiled-name" in [found.name for found in list_corrections(job, compile_job(job))]


@pytest.mark.parametrize(
    ("code", "namesake"),
    [
        ("match some(1) { some(TOP) => {} none => {} }", "const TOP = 1"),
        ("match inner.last { some(ok) => {} none => {} }", "const ok = 1"),
        ("match inner.last { some(ok) => { inner.last := some(ok) } none => {} }", ""),
    ],
)
def test_a_name_that_looks_like_a_value_is_reported_despite_a_namesake(spec, code, namesake):
    inner = "component Inner { enum Status { ok, bad }; var last: option<Status> }"
    spec(f"{inner}\ncomponent C {{ use inner: Inner; action a {{ {code} }} }}", "library.dsm")
    (job,) = load(
        spec(f'import "library.dsm"\n{namesake}\nrole R {{ use c: C }}\ninvariant i {{ true }}')
    )
    with pytest.raises(SpecError) as raised:
        check(job)
    assert "D828" in [error.code for error in raised.value.diagnostics]


@pytest.mark.parametrize("label", ["other", "go"])
def test_a_label_is_not_the_action_of_its_name(spec, checked, label):
    text = f"""role R {{
      var a: bool
      var b: bool
      action go when a {{ await b; b := false }}
      process {{ {label}: b := true; b := false }}
    }}
    invariant i {{ R.at({label}) implies enabled(go) }}"""
    assert words(checked(text))["i"] == "violated"
    assert is_corrected(spec(text), "label-as-action") == (label == "go")


@pytest.mark.parametrize("name", ["other", "mode"])
def test_a_comparison_does_not_take_a_value_for_an_enum(spec, checked, name):
    spec("component C { enum mode { fast, slow }\nvar q: bool }", "library.dsm")
    text = f"""import "library.dsm"
    use c: C
    record P {{ fast: c.mode }}
    fun same(m: c.mode, {name}: P) = match m {{ == {name}.fast => true, else => false }}
    role R {{ var m: c.mode = c.slow }}
    invariant i {{ not same(R.m, P(c.slow)) }}"""
    assert words(checked(text))["i"] == "violated"
    assert is_corrected(spec(text), "compared-namesake") == (name == "mode")


@pytest.mark.parametrize("name", ["other", "mode"])
def test_a_comparison_does_not_take_a_role_for_an_enum(spec, checked, name):
    spec("component C { enum mode { fast, slow }\nvar q: bool }", "library.dsm")
    text = f"""import "library.dsm"
    use c: C
    role {name} {{ var fast: c.mode = c.slow }}
    role R {{ var m: c.mode = c.slow }}
    invariant i {{ match R.m {{ == {name}.fast => false, else => true }} }}"""
    assert words(checked(text))["i"] == "violated"
    assert is_corrected(spec(text), "compared-namesake") == (name == "mode")


@pytest.mark.parametrize("name", ["other", "mode"])
def test_a_comparison_does_not_take_a_function_for_a_variant(spec, checked, name):
    spec("component C { enum mode { stay, put(v: 0..1) }\nvar q: bool }", "library.dsm")
    text = f"""import "library.dsm"
    component D<T> {{ const V: T; shared fun put(v: 0..1) = V }}
    use c: C
    use {name}: D<c.mode> {{ const V = c.stay }}
    message A(m: c.mode)
    role R {{
      var x: bool
      var n: 0..2
      on start {{ send A(c.stay) to self }}
      on A(== {name}.put(n)) {{ x := true }}
    }}
    invariant i {{ not R.x }}"""
    assert words(checked(text))["i"] == "violated"
    assert is_corrected(spec(text), "compared-namesake") == (name == "mode")


def test_a_comparison_with_a_qualified_member_covers_its_case(spec, checked):
    text = """enum Mode { fast, slow }
    enum Op { stay, put(v: bool) }
    var m: Mode
    var op: Op
    invariant i { match m { == Mode.fast => true, == Mode.slow => false } }
    invariant j { match op { == Op.stay => true, put(_) => false } }"""
    assert words(checked(text)) == {"i": "holds", "j": "holds"}
    assert not is_corrected(spec(text), "compared-namesake")


@pytest.mark.parametrize("callback", ["other", "job"])
def test_a_function_named_handled_asks_about_no_callback(spec, checked, callback):
    text = f"""component Inner {{
      var is_done: bool
      fun handled(v: bool) = v
      action go(job in {{true}}) {{ is_done := handled(job) }}
    }}
    component Outer {{
      use inner: Inner
      var unhandled: bool
      callback {callback}() {{ skip }}
    }}
    role R {{ use outer: Outer }}
    invariant i {{ not R.outer.inner.is_done }}"""
    assert words(checked(text))["i"] == "violated"
    assert is_corrected(spec(text), "own-handled") == (callback == "job")


@pytest.mark.parametrize("label", ["other", "K"])
def test_a_fault_strikes_the_label_of_the_instance_that_it_names(checked, label):
    text = f"""component C {{
      const K = 1
      joint K
      var has_failed: bool
      process {{ try {{ {label}: skip }} catch {{ has_failed := true }} }}
    }}
    use a: C
    use b: C with a
    role R {{}}
    faults {{ fail b.{label} at most 1 }}
    invariant i {{ not R.b.has_failed }}"""
    assert words(checked(text))["i"] == "violated"


def test_an_arm_names_no_case_by_the_namesake_of_its_enum(spec, checked):
    spec("component C { enum Mode { fast, slow }\nvar m: Mode }", "library.dsm")
    text = """import "library.dsm"
    use c: C
    enum Mode { fast, slow }
    role R { invariant i { match c.m { QUALIFIER.fast => false, else => true } } }"""
    assert [error.code for error in list_errors(spec, text.replace("QUALIFIER", "Mode"))] == [
        "D313"
    ]
    assert words(checked(text.replace("QUALIFIER", "c.Mode")))["i"] == "violated"


#: A spec whose `i` is violated, and the built-in name that its `NAME` takes.
BUILT_IN_NAMESAKES = {
    "each": """component C {
      var seen: bag<bool, 2>
      proc add(b: bool) { skip }
      action a when seen.len == 0 { var NAME: bag<bool, 2> = seen; NAME.add(true); seen := NAME }
    }
    role R { use c: C }
    invariant i { R.c.seen.len == 0 }""",
    "Node": """import "library.dsm"
    role R { use c: C }
    invariant NAME { true }
    invariant i { not R.c.inner.has_run }""",
    "max": """var n: 0..2
    proc NAME() { await n == 0 }
    role R { action a when n == 0 { n := max(1, 1); n := 2 } }
    transition i { n != 2 or old(n) != 0 }""",
    "tick": """var n: lamport<2>
    proc NAME() { await n == 0 }
    role R { action a when n == 0 { n := tick(n); n := 2 } }
    transition i { n != 2 or old(n) != 0 }""",
}


@pytest.mark.parametrize("is_taken", [False, True])
@pytest.mark.parametrize("name", BUILT_IN_NAMESAKES)
def test_a_declaration_changes_no_code_that_means_a_built_in_name(spec, checked, name, is_taken):
    library = """component Inner<T> { var has_run: bool; role T { action a { has_run := true } } }
    component C { use inner: Inner<Node> }"""
    spec(library, "library.dsm")
    text = BUILT_IN_NAMESAKES[name].replace("NAME", name if is_taken else "other")
    assert words(checked(text))["i"] == "violated"
    assert is_corrected(spec(text), "built-in-namesakes") == is_taken


@pytest.mark.parametrize(
    ("text", "renaming"),
    [
        (write_role("on M {}; on crash { skip }"), ("M", "crash")),
        ("type Slot = 0..2", ("Slot", "bool")),
        ("proc p() { skip }\nconst K = max(1, 2)", ("p", "max")),
        ("const K = 1\nrole R { process { first: skip } }", ("first", "K")),
        ('var s: bool\nrefines r of "abstract.dsm" { x = let k = s: idle }', ("k", "done")),
    ],
)
def test_the_law_draws_each_kind_of_name(spec, text, renaming):
    spec("enum Phase { idle, done }\nvar x: Phase", "abstract.dsm")
    (job,) = load(spec(text))
    assert renaming in [(declaration.name, name) for declaration, name in Renamings(job).pairs]


def test_the_part_of_a_guarantee_does_not_take_the_name_of_another(spec):
    text = """history a: saga<1..1>
    history a_at_rest: saga<1..1>
    role R { on start { a.begin(); a.step(1); a_at_rest.begin(); a_at_rest.step(1) } }
    guarantee all_or_compensated(a)
    guarantee all_or_compensated(a_at_rest)"""
    (job,) = load(spec(text))
    names = [result.name for result in check(job).results]
    assert "all_or_compensated_a_at_rest'" in names
    assert len(names) == len(set(names))


#: A spec whose `i` is violated, and a name for its `NAME` that could mean something else.
NAMED_LIKE_BUILT_IN = {
    "a function of the library": (
        """fun NAME(a: partial_map<bool, 0..3>, b: partial_map<bool, 0..3>) = b
        var n: 0..3 = 2
        var c: lamport<3>
        invariant i { NAME([k: n for k in bool], [k: 1 for k in bool])[true] == 2 }""",
        "merge",
    ),
    "the type in the body of a quorum": (
        """message M(v: bool)
        role S[2] { on start { send M(self == S.1) to R } }
        role R { var fired: bool; on 2 of M(NAME) { var ok: bool = true; fired := ok } }
        invariant i { not R.fired }""",
        "bool",
    ),
    "the filter of `leads to`": (
        """role C[2] { var w: bool = true; timeout s when w and self == C.1 { w := false } }
        i: forall c in C where c == C.1 or bool.len == 2, NAME in {{true}}: c.w leads to not c.w""",
        "bool",
    ),
    "the domain of two names": ("invariant i { forall NAME, b in bool: NAME == b }", "bool"),
    "two parameters": (
        """role R { action a(NAME in 0..1, _ in 0..1, x in 0..1) when x == 0 { skip } }
        invariant i { enabled(R.a(x: 1)) }""",
        "_",
    ),
}


@pytest.mark.parametrize("is_taken", [False, True])
@pytest.mark.parametrize("case", NAMED_LIKE_BUILT_IN)
def test_a_name_with_a_built_in_meaning_changes_no_verdict(spec, checked, case, is_taken):
    text, name = NAMED_LIKE_BUILT_IN[case]
    text = text.replace("NAME", name if is_taken else "other")
    assert words(checked(text))["i"] == "violated"
    assert is_corrected(spec(text), "misread-names") == is_taken


TIMES_OUT = "message M\nrole R { process { receive { M {} timeout {} } }; timeout timeout {} }\n"
BEATS = "role R[2] { fun beats(a: R = R.1, b: R = self) = a == b\naction go(q in R) when CALL {} }"
MAX_VARIANT = "enum E { max(a: 0..3, b: 0..3) }\nvar c: bool\n"


@pytest.mark.parametrize(
    ("text", "code"),
    [
        (MAX_VARIANT + "action a { let v = if c then none else some(max(1, 2)) }", "D219"),
        (MAX_VARIANT + "invariant i { (if c then {} else {max(1, 2)}).len < 2 }", "D219"),
        (TIMES_OUT + "scenario s { R.timeout }", "D219"),
        (BEATS.replace("CALL", "self.beats(q)"), "D219"),
        (BEATS.replace("CALL", "self.beats()"), "D219"),
        ("var n: 0..3\naction a(_ in 2..2) { n := _ }", "D201"),
        ("fun f(_: bool) = _", "D201"),
    ],
)
def test_a_word_without_one_meaning_is_an_error(spec, text, code):
    assert [error.code for error in list_errors(spec, text)] == [code]


@pytest.mark.parametrize(
    "code",
    [
        "role R { on M(Put) {} }",
        "role R { on M(C.Put) {} }",
        "role R { on M(noop | Put) {} }",
        "role R { on O(some(Put)) {} }",
        "role R { on O(some(get)) {} }",
        "invariant i { match o { some(Put) => false, else => true } }",
        "invariant i { match o { some(C.get) => false, else => true } }",
        "var m: option<message>\ninvariant i { match m { some(Ping) => false, else => true } }",
        "role R { on M {} }\nscenario s impossible { ...; R on M(Put) }",
        "role R { action a(c in C) {} }\ninvariant i { enabled(R.a(Put)) }",
    ],
)
def test_defaults_fill_no_bare_case_in_a_pattern(spec, code):
    text = """enum C { noop, Put(v: 0..1 = 0), get(v: 0..1 = 0) }
    message M(c: C)
    message O(c: option<C>)
    message Ping(n: 0..1 = 0)
    var o: option<C>
    """
    assert list_errors(spec, text + code)[0].message.endswith("has fields")


@pytest.mark.parametrize(
    ("library", "importer", "name"),
    [
        (
            "detector perfect\nrole R[2] { action a(p in R) { assert suspects(p) == suspects(p) } }",
            "enum Note { NAME(p: R) }",
            "suspects",
        ),
        (
            "message M\nrole R { on M {} }\ninvariant i { network == network }",
            "enum Layer { NAME }",
            "network",
        ),
    ],
)
def test_an_importers_variant_replaces_nothing_built_in(spec, library, importer, name):
    spec(library, "library.dsm")
    text = f'import "library.dsm"\n{importer}'
    assert not list_errors(spec, text.replace("NAME", "unrelated"))
    assert {error.code for error in list_errors(spec, text.replace("NAME", name))} == {"D219"}


def test_a_component_does_not_see_the_importers_object(spec):
    spec("component C { history h: Own }", "library.dsm")
    text = 'import "library.dsm"\nobject Own { var n: bool\nfun get = n }\nrole R { use c: C }'
    assert [error.code for error in list_errors(spec, text)] == ["D201"]


def test_a_method_of_self_may_default_to_self(spec):
    text = "role R[2] { fun leads(p: R = self) = p == R.1; action a when self.leads() {} }"
    assert not list_errors(spec, text)


@pytest.mark.parametrize(("name", "line"), [("outage", "R.1.outage"), ("crash", "crash R.1")])
def test_a_line_does_not_take_an_interruption_for_its_namesake(checked, name, line):
    text = f"""role R[2] {{ stable k: 0..2
      action {name} when {"false" if name == "outage" else "true"} {{ k := 1; k := 2 }}
      action other when {"true" if name == "outage" else "false"} {{ k := 1; k := 2 }} }}
    faults {{ {name} R at most 1 }}
    scenario s impossible {{ {line}; expect R.1.k == 1 }}"""
    assert words(checked(text))["s"] == "holds"


def test_a_models_constant_does_not_escape_misconfigure(spec):
    text = """const Q = 1
    const K = 1
    role R { var n: 0..3; action a { n := K + Q - 1 } }
    model m { const K = Q; faults { misconfigure Q in 1..2 } }"""
    assert [error.code for error in list_errors(spec, text)] == ["D405"]


@pytest.mark.parametrize(
    ("around", "line", "codes"),
    [
        ("const N = 3", "const K = N", {"D219", "D708"}),
        ("const N = 3\nmodel own {}", "const K = N", {"D219"}),
        ("fun max(a: 0..3, b: 0..3) = a\nmodel own {}", "explore while x < max(1, 2)", {"D219"}),
        ('import "other.dsm"\nmodel own {}', "const K = N", {"D219"}),
        ('import "library.dsm"\ninvariant tiny { x < 1 }', "expect all hold", {"D708"}),
        ('import "library.dsm"', "const K = N", set()),
        ("const K = 3\nmodel own {}", "const K = N", set()),
    ],
)
def test_a_model_with_of_ignores_nothing_around_it(spec, around, line, codes):
    spec("const N = 1\nconst K = 1\nvar x: 0..3", "library.dsm")
    spec("const N = 3", "other.dsm")
    path = spec(f'{around}\nmodel m of "library.dsm" {{ {line} }}')
    _, _, errors = load_draft(path, {})
    assert {error.code for error in errors} == codes
