"""A name whose value is not available is an error, and never falls back on a namesake."""

import pytest

from tests.support.common import words
from tests.support.name_errors import list_errors

pytestmark = pytest.mark.verdicts


def list_codes(spec, text):
    return [error.code for error in list_errors(spec, text)]


@pytest.mark.parametrize(
    ("member", "value"),
    [
        ("fun max(a: 0..3, b: 0..3) = 0", "max(1, 2)"),
        ("fun size(a: bool) = 0", "size(1)"),
        ("var Node: set<0..1>", "Node.len"),
    ],
)
def test_a_second_use_does_not_pass_over_a_member(spec, member, value):
    text = f"""component K {{ const N = 0; invariant i {{ N != 0 }} }}
    fun size(a: 0..3) = a
    role A {{ use c: K {{ const N = {value} }} }}
    role B {{ MEMBER; use c: K {{ const N = {value} }} }}"""
    assert list_codes(spec, text.replace("MEMBER", member)) == ["D215"]
    assert list_codes(spec, text.replace("MEMBER", "var other: bool")) == []


@pytest.mark.parametrize(
    "member", ["fun max(a: 0..3, b: 0..3) = 0", "var k: bool", "var Node: bool"]
)
@pytest.mark.parametrize("roles", [("A", "B"), ("B", "A")])
def test_roles_share_a_nested_instance_whatever_their_members(checked, member, roles):
    text = f"""component L<T, U> {{ const N = 0; invariant i {{ N + T.len + U.len != 9 }} }}
    component K {{ use d: L<0..max(1, 2), Node> {{ const N = max(1, count(k for k in 0..3)) }} }}
    role {roles[0]} {{ use c: K; {member if roles[0] == "A" else ""} }}
    role {roles[1]} {{ use c: K; {member if roles[1] == "A" else ""} }}"""
    assert words(checked(text)) == {"A.c.d.i": "violated", "B.c.d.i": "violated"}


@pytest.mark.parametrize("name", ["network", "other"])
@pytest.mark.parametrize("test", ["NAME.len == 1", "M in NAME"])
def test_a_name_of_a_pattern_is_not_taken_for_the_network(spec, name, test):
    text = f"""message M
    role R {{ on M {{ skip }} }}
    invariant i {{ match ({{M}}, true) {{ (NAME, == ({test})) => false, else => true }} }}"""
    assert list_codes(spec, text.replace("NAME", name)) == ["D201"]


@pytest.mark.parametrize("name", ["v", "other"])
def test_a_local_of_a_default_is_not_taken_for_a_variable_of_the_role(spec, checked, name):
    text = """fun f(a: bool = match (1, 2) { (NAME, SECOND) => NAME == 1, else => false }) = a
    role R { var v: 0..3; invariant i { not f() } }"""
    unavailable = text.replace("SECOND", "== NAME + 1").replace("NAME", name)
    assert list_codes(spec, unavailable) == ["D201"]
    available = text.replace("SECOND", "2").replace("NAME", name)
    assert words(checked(available))["i"] == "violated"


@pytest.mark.parametrize("name", ["Node", "bool", "network", "x", "other"])
@pytest.mark.parametrize(
    "routine",
    [
        "fun f(NAME: set<0..3>, n: 0..9 = NAME.len) = n",
        "fun f(NAME: set<0..3>, n: 0..NAME.len) = n",
        "proc p(NAME: set<0..3>, n: 0..9 = NAME.len) { skip }",
        "component K { callback f(NAME: set<0..3>, n: 0..9 = NAME.len) { skip } }",
        "object o { var s: bool; fun f(NAME: set<0..3>) -> n: 0..NAME.len = s }",
    ],
)
def test_a_parameter_is_not_taken_for_a_namesake_in_a_later_one(spec, routine, name):
    text = f"""message M
    role R[2] {{ var x: set<0..3>; on M {{ skip }} }}
    {routine}"""
    assert list_codes(spec, text.replace("NAME", name)) == ["D201"]


def test_a_default_cannot_declare_an_earlier_parameter_again(spec):
    text = "var v: bool; fun f(a: 0..3, b: bool = exists NAME in 0..1: NAME == 1) = b"
    assert list_codes(spec, text.replace("NAME", "a")) == ["D203"]
    assert list_codes(spec, text.replace("NAME", "other")) == []


@pytest.mark.parametrize("name", ["Node", "bool", "Thread"])
def test_a_parameter_hides_no_built_in_type_from_a_later_one(spec, name):
    text = f"""component K {{ fun f({name}: 0..3, b: {name}) = {name} + 1 }}
    role R {{ use c: K }}"""
    assert list_codes(spec, text) == []


@pytest.mark.parametrize("name", ["Node", "network", "other"])
@pytest.mark.parametrize(
    "member",
    [
        "process NAME[2] { skip }",
        "fun NAME() = {0, 1, 2}",
        "proc NAME(): set<0..2> { return {0, 1, 2} }",
    ],
)
def test_a_member_without_a_value_is_not_taken_for_a_built_in_name(spec, member, name):
    text = f"""message M
    role R[2] {{ {member}; on M {{ skip }}; invariant i {{ NAME.len < 3 }} }}"""
    assert list_codes(spec, text.replace("NAME", name)) == ["D201"]


@pytest.mark.parametrize("name", ["Node", "network"])
def test_a_procedure_without_a_result_hides_no_built_in_value(checked, name):
    text = f"""message M
    role R[2] {{ proc {name}() {{ skip }}; on M {{ skip }}; invariant i {{ {name}.len == 3 }} }}"""
    assert words(checked(text)) == {"i": "violated"}


@pytest.mark.parametrize("name", ["x", "other"])
@pytest.mark.parametrize(
    "code", ["(NAME: bool) { sync NAME }", "(b: bool) { let NAME = b; sync NAME }"]
)
def test_sync_does_not_take_a_local_for_a_variable_of_the_role(spec, code, name):
    text = f"""role R {{ buffered x: bool; action a {{ x := true; p(true) }} }}
    proc p{code}"""
    assert list_codes(spec, text.replace("NAME", name)) == ["D201"]


@pytest.mark.parametrize("name", ["Node", "bool", "network", "other"])
def test_a_components_type_parameter_may_have_a_built_in_name(checked, name):
    text = f"""component K<{name}> {{ invariant i {{ {name}.len < 3 }} }}
    role R {{ use c: K<0..5> }}"""
    assert words(checked(text)) == {"c.i": "violated"}
