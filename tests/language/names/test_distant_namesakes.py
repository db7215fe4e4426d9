"""A name keeps its meaning beside the members of other roles, and where its value is not available."""

import pytest

from tests.support.common import words
from tests.support.name_errors import is_corrected, list_errors

pytestmark = pytest.mark.verdicts

CORRECTION = "member-of-other-role"


@pytest.mark.parametrize("namesake", ["var NAME: bool", "action NAME { skip }"])
@pytest.mark.parametrize(
    ("call", "rival"),
    [
        ("a.merge(2)", "fun merge(x: lamport<9>, y: lamport<9>) = x"),
        ("merge(a, 2)", "proc merge(x: lamport<9>, y: lamport<9>): lamport<9> { return x }"),
    ],
)
def test_no_role_lets_another_capture_a_components_call(spec, checked, namesake, call, rival):
    text = f"""component K {{ var a: lamport<9> = 1
      proc advance() {{ a := {call} }}
      action go when a == 1 {{ advance() }} }}
    role A {{ use c: K; {namesake} }}
    role B {{ use c: K; {rival} }}
    invariant i {{ B.c.a < 3 }}"""
    for name in ("merge", "other"):
        renamed = text.replace("NAME", name)
        assert words(checked(renamed))["i"] == "violated"
        assert is_corrected(spec(renamed), CORRECTION) == (name == "merge")


@pytest.mark.parametrize("name", ["max", "other"])
def test_another_roles_procedure_hides_no_function_from_a_fault(spec, checked, name):
    text = f"""role A {{ proc {name}() {{ skip }} }}
    role B {{ var x: bool; fun max(a: 0..3, b: 0..3) = 0
      action a when false {{ x := true }}
      invariant i {{ not x }} }}
    faults {{ mutate a at most 1 when max(1, 2) == 0 }}"""
    assert words(checked(text))["i"] == "violated"
    assert is_corrected(spec(text), CORRECTION) == (name == "max")


UNAVAILABLE = {
    "a local in a range": "role R { action a { let NAME = {1}; pick p in (0..NAME.len, 0..1) } }",
    "a local as a domain": """role R { action a { let NAME = {1}
      var n: 0..count(p for p in NAME) = 0 } }""",
    "a parameter in a range": """fun f(NAME: set<0..3>) = count(p for p in (0..NAME.len, 0..1))
      role R { invariant i { f({0}) > 0 } }""",
    "a component's local": """component K { action a { let NAME = {1}; pick p in (0..NAME.len, 0..1) } }
      role R { use c: K; var NAME: 0..1 }""",
    "a number of threads": "role R { var NAME: set<0..1>; process w[NAME.len] { skip } }",
    "an instance's constant": """component K { const N = 0; invariant i { N < 2 } }
      role R { var NAME: set<0..1>; use c: K { const N = NAME.len } }""",
    "an outage": """role R { var NAME: set<0..1> }
      faults { outage R between steps at most 1 when NAME.len == 0 }""",
    "one of two roles": """role A { var NAME: set<0..1> }
      role B { var x: 0..1 }
      faults { restart A, B at most 1 when NAME.len == 0 }""",
    "one of two messages": """message M(NAME: set<0..1>); message L
      role R { on start { send L to self }; on L { skip }; on M { skip } }
      faults { duplicate M, L at most 1 when NAME.len == 0 }""",
}


@pytest.mark.parametrize("case", UNAVAILABLE)
@pytest.mark.parametrize("name", ["Node", "bool", "other"])
def test_an_unavailable_value_is_not_taken_for_a_built_in_type(spec, case, name):
    errors = list_errors(spec, UNAVAILABLE[case].replace("NAME", name))
    assert [error.code for error in errors] == ["D201"]


def test_a_type_parameter_may_have_the_name_of_a_built_in_type(checked):
    text = """fun size<Node>(s: set<Node>) = count(x for x in Node) + Node.len
    role R[3] { invariant i { size({true}) == 4 } }"""
    assert words(checked(text))["i"] == "holds"


def test_roles_share_an_instance_of_a_built_in_type_beside_its_namesake(spec):
    text = """component K<T> { var seen: set<T> }
    role A { var Node: bool; use c: K<Node> }
    role B { use c: K<Node> }"""
    assert not list_errors(spec, text)
