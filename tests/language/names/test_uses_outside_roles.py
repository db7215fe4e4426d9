"""Code outside the roles neither escapes `misconfigure`, nor silently passes over a role's member."""

import pytest

from tests.support.common import words
from tests.support.name_errors import list_errors

pytestmark = pytest.mark.verdicts

MISCONFIGURED = """const N: 0..3 = 1
record Setting { size: 0..3 = N }
DECLARATIONS
role R { var copy: 0..3; var is_changed: bool
  action read { copy := N; is_changed := not TEST }
  invariant unchanged { not is_changed } }
faults { misconfigure N in {2} at most 1 }"""


def misconfigure(declarations, test):
    return MISCONFIGURED.replace("DECLARATIONS", declarations).replace("TEST", test)


@pytest.mark.parametrize(
    ("declarations", "test"),
    [
        ("fun fits(o: option<0..3>) = o == some(N)", "fits(some(1))"),
        ("fun fits(o: option<0..3>) = match o { some(N) => true, else => false }", "fits(some(1))"),
        ("const K = match some(1) { some(N) => true, else => false }", "K"),
        ("fun fits() = Setting().size == 1", "fits()"),
        ("const K = Setting().size == 1", "K"),
        ("fun is_one(n: 0..3 = N) = n == 1; fun fits() = is_one()", "fits()"),
        ("fun fits() = exists s in set<0..N>: s.len == 2", "fits()"),
        ("fun limit<T>(t: T) = N; var first: 0..3 = limit(true)", "true"),
    ],
)
def test_no_top_level_use_escapes_misconfigure(spec, declarations, test):
    (error,) = list_errors(spec, misconfigure(declarations, test))
    assert error.code == "D405"
    assert "uses `N` outside a role" in error.message


@pytest.mark.parametrize(
    ("declarations", "test"),
    [
        ("", "(Setting().size == 1)"),
        ("fun is_one(n: 0..3 = N) = n == 1", "is_one()"),
        ("const K: 0..N = 1; fun same(n: 0..N) = n; fun one() = same(K)", "(N == one())"),
    ],
)
def test_a_role_reads_its_own_setting_beside_defaults_and_types(checked, declarations, test):
    assert words(checked(misconfigure(declarations, test)))["unchanged"] == "violated"


@pytest.mark.parametrize(
    "members",
    [
        "fun max(a: 0..3, b: 0..3) = 0; const K = max(1, 2)",
        "fun double(n: 0..1) = 0; const K = double(1)",
        "fun double(n: 0..1) = 0; const K = (1).double()",
        "fun double(n: 0..1) = 0; type Small = 0..double(1)",
        "fun double(n: 0..1) = 0; message M(n: 0..3 = double(1))",
        "fun double(n: 0..1) = 0; assume double(1) == 2",
        "proc max(a: 0..3, b: 0..3): 0..3 { return 0 }; record P { n: 0..3 = max(1, 2) }",
        "var Node: set<0..3>; const K = Node.len",
    ],
)
def test_a_definition_in_a_role_does_not_pass_over_a_member(spec, members):
    text = f"fun double(n: 0..3) = 2 * n\nrole R {{ {members} }}"
    assert [error.code for error in list_errors(spec, text)] == ["D219"]


@pytest.mark.parametrize(
    "text",
    [
        "role R { fun max(a: 0..3, b: 0..3) = 0 }\nconst K = max(1, 2)",
        "role R { fun max(a: 0..3, b: 0..3) = 0 }\nrole S { const K = max(1, 2) }",
        "role R { proc max() { skip }; const K = max(1, 2) }",
        "role R { var Node: bool; message M(p: Node) }",
        "role R { var n: bool; const K = sum(n for n in 1..2) }",
    ],
)
def test_a_definition_may_use_a_name_that_fits_no_member_around_it(spec, text):
    assert not list_errors(spec, text)
