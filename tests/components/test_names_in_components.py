"""A name in a component means what it would mean in a role, whatever else has that name."""

import pytest

from tests.support.common import words
from tests.support.name_errors import is_corrected, list_errors

pytestmark = pytest.mark.verdicts

CORRECTION = "built-ins-of-components"


def test_the_length_of_an_only_node_is_not_taken_for_its_variable(spec, checked):
    text = """component C<T> { var NAME: 0..3 = 3
      invariant i { T.NAME < 3 } }
    role R[SIZE] { use c: C<R> }"""
    of_one = text.replace("SIZE", "1")
    assert words(checked(of_one.replace("NAME", "size"))) == {"c.i": "violated"}
    assert [error.code for error in list_errors(spec, of_one.replace("NAME", "len"))] == ["D219"]
    assert words(checked(text.replace("SIZE", "2").replace("NAME", "len"))) == {"c.i": "holds"}


@pytest.mark.parametrize(
    "members",
    [
        "process waiter",
        "process majority",
        "fun majority(n: 0..3) = n; process",
        "enum Rule { majority }; process",
    ],
)
def test_majority_is_a_keyword_beside_a_namesake_that_is_no_size(spec, checked, members):
    text = """message M
    component C { var got: bool = false
      MEMBERS { receive majority of M { got := true } } }
    role S[3] { on start when self.index == 0 { send M to R } }
    role R { use c: C }
    reachable r { R.c.got }""".replace("MEMBERS", members)
    assert words(checked(text))["r"] == "unreachable"
    assert is_corrected(spec(text), CORRECTION) == (members == "process majority")


@pytest.mark.parametrize("name", ["other", "suspects"])
def test_no_role_replaces_a_built_in_method_in_a_component(spec, checked, name):
    text = """detector perfect
    component C<T> { invariant i { forall p in T: not p.suspects(self) } }
    role R { use c: C<S>; action a { skip } }
    role S { fun NAME(n: R) = false; action b { skip } }
    faults { crash R at most 1 }""".replace("NAME", name)
    assert words(checked(text)) == {"c.i": "violated"}
    assert is_corrected(spec(text), CORRECTION) == (name == "suspects")


@pytest.mark.parametrize("receiver", ["c", "self.c", "R.1.c"])
def test_the_function_at_of_an_instance_takes_no_label(checked, receiver):
    text = """component C { var v: 0..1 = 1; fun at(k: 0..1) = v == k }
    role R { use c: C
      invariant i { forall k in 1..1: not RECEIVER.at(k) } }"""
    assert words(checked(text.replace("RECEIVER", receiver))) == {"i": "violated"}


#: Code that takes `ok` for a member of the nested instance's enum, and the doubt about it.
DOUBTFUL = {
    "D828": "on inner.M(ok) { done := true }",
    "D829": "action a { try { inner.fail() } catch ok { skip }; done := true }",
}


@pytest.mark.parametrize("hide", ["", "hide z"])
@pytest.mark.parametrize("code", DOUBTFUL)
def test_hide_keeps_the_doubts_about_a_name(spec, run_dsmc, code, hide):
    spec(
        """component I { enum E { ok, bad }
        message M(e: E)
        atomic proc fail() { throw ok }
        on start { send M(bad) to self } }""",
        "inner.dsm",
    )
    own_enum = "enum F { ok }" if code == "D829" else ""
    text = f"""import "inner.dsm"
    component C {{ use inner: I; var z: bool; var done: bool
      {own_enum}
      {DOUBTFUL[code]}
      {hide} }}
    role R {{ use c: C }}
    invariant i {{ not R.c.z }}"""
    result = run_dsmc("check", spec(text), "--threads", 1)
    assert result.exit_code == 2
    assert code in result.output


def test_a_hidden_pattern_is_not_judged_by_the_name_of_its_instance(spec, run_dsmc):
    text = """message M(v: 0..1)
    component C { var z: bool; hide z
      on M(v) { z := true } }
    role R { use Inbox: C; on start { send M(0) to self } }
    reachable r { R.Inbox.z }"""
    assert run_dsmc("check", spec(text), "--threads", 1).exit_code == 0


@pytest.mark.parametrize("use", ["invariant set_up { R.d.c.x }", "invariant set_up { d.s.x }"])
def test_a_member_of_an_instance_is_not_taken_for_another_instance(spec, checked, use):
    library = """record Cell { x: bool }
    component Cells { var c: Cell; shared var s: Cell }
    component Flag { var x: bool = true }"""
    spec(library, "library.dsm")
    text = f"""import "library.dsm"
    role R {{ use d: Cells; use c: Flag; use s: Flag; action idle {{ skip }} }}
    {use}"""
    assert words(checked(text))["set_up"] == "violated"


#: Code that sets `x` through the instance `NAME`, with the spelling of a built-in form.
THROUGH_INSTANCE = [
    "atomic { NAME.detach() }; x := NAME.is_detached",
    "if NAME.is_recorded { x := true }",
    "x := NAME.is_ready()",
]


@pytest.mark.parametrize("name", ["other", "transaction", "each"])
@pytest.mark.parametrize("code", THROUGH_INSTANCE)
def test_an_instance_is_not_taken_for_a_built_in_qualifier(spec, checked, code, name):
    text = """component D { var is_detached: bool; var is_recorded: bool = true
      proc detach() { is_detached := true }
      fun is_ready() = true }
    component C { use NAME: D; var x: bool; on start { CODE } }
    role R { use c: C }
    invariant i { not R.c.x }"""
    text = text.replace("CODE", code).replace("NAME", name)
    assert words(checked(text)) == {"i": "violated"}
    assert is_corrected(spec(text), "instance-named-transaction") == (name == "transaction")


@pytest.mark.parametrize(
    "text",
    [
        "fun f(a: bool) = a; fun f(a: bool, b: bool) = b; invariant i { f(true) == f(true, true) }",
        """component C { shared fun f(a: bool) = a; shared fun f(a: bool, b: bool) = b
          invariant i { f(true) == f(true, true) } }
        role R { use c: C }""",
    ],
)
def test_calls_of_a_function_that_is_declared_twice_add_no_error(spec, text):
    assert [error.code for error in list_errors(spec, text)] == ["D202"]


@pytest.mark.parametrize("claim", ["reachable r by action NAME", "reachable r { enabled(NAME) }"])
def test_a_bare_action_of_two_roles_is_ambiguous(spec, checked, claim):
    text = "role A { action a when false { skip } }; role B { action a { skip } }\n" + claim
    [error] = list_errors(spec, text.replace("NAME", "a"))
    assert (error.code, error.help) == ("D219", "write `A.a` or `B.a`")
    assert words(checked(text.replace("NAME", "A.a")))["r"] == "unreachable"


def test_a_component_names_its_action_in_every_role(checked):
    text = """component C { action a { skip }; invariant i { enabled(a) } }
    role A { use c: C }; role B { use c: C }"""
    assert set(words(checked(text)).values()) == {"holds"}


def test_a_function_named_handled_is_not_the_built_in_one(spec):
    text = """component C { callback f() { skip }; fun NAME(a: bool) = a
      action a when handled(f) { f() } }
    role R { use c: C }"""
    assert not list_errors(spec, text.replace("NAME", "other"))
    assert list_errors(spec, text.replace("NAME", "handled"))
