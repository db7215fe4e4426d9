"""What a pattern matches, in every construct that has one and on every network."""

import pytest

from dsmc.base.diagnostics import Mistakes
from tests.support.common import words

OPTIONS = ["", "fifo", "synchronous", "fair", "fifo fair"]


@pytest.mark.parametrize("options", OPTIONS)
def test_a_field_is_compared_with_the_sender(checked, options):
    text = f"""
    message M(who: S) {options}
    role S[2] {{ on start {{ send M(S.1) to R.1 }} }}
    role R {{
      var heard: set<S> = {{}}
      on M(p) from p {{ heard += p }}
    }}
    reachable first {{ S.1 in R.1.heard }}
    reachable second {{ S.2 in R.1.heard }}
    """
    assert words(checked(text)) == {"first": "reachable", "second": "unreachable"}


@pytest.mark.parametrize("options", [*OPTIONS, "counted"])
@pytest.mark.parametrize(
    "code",
    [
        "on M(x, x) { got := x }",
        "on 1 of M(b: x, a: x) { got := x }",
        "process { receive { M(x, x) { got := x } } }",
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
      match pair(i, j) { pair(k, k) => k == i and k == j, pair(_, _) => i != j }
    }
    law member(c in Color) { match some(c) { some(red) => c == red, else => c == green } }
    """
    assert words(checked(text)) == {"repeated": "holds", "member": "holds"}


@pytest.mark.parametrize(
    ("code", "error"),
    [
        ("on M(0, a: 1) { skip }", "D202"),
        ("on M from p in 0..1 { skip }", "D301"),
        ("action a { match M(0, 1) { M(k, k) => { skip } } }", "D313"),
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
      {head} M(node, wide) {{ got := true }}
      invariant pending {{ M(node, wide) in network iff fits() and network.len == 1 }}
      quiescent matched {{ got iff fits() }}
    }}
    """
    found = words(checked(text))
    assert found == {"pending": "holds", "matched": "holds"}
