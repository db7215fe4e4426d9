"""What is written in two ways that mean the same has the same states, steps and verdicts.

All ways to search agree on what the language was turned into; whether that is what was written shows only
here: no way of writing is compared with what the tool makes of it, but with another way of writing.
"""

from __future__ import annotations

from collections.abc import Callable

import pytest

from dsmc.checker.api import Report
from tests.support.common import size, words

Checked = Callable[..., Report]


def ways(context: str, *parts: str) -> list[str]:
    """The same text with each of the parts in the place of `…`."""
    return [context.replace("…", part) for part in parts]


def assert_same(checked: Checked, texts: list[str], faults: str | None = None) -> None:
    """They have the same verdicts, and as many states and transitions."""
    found = [checked(f"spec same\n{text}", faults) for text in texts]
    first, *others = [(words(report), size(report)) for report in found]
    for text, other in zip(texts[1:], others, strict=True):
        assert other == first, text


# ---------------------------------------------------------------- names

#: Code that is put into other code, and in each a name: `a` is also a name of the code around.
CALLED = """
    var x: 0..3 = 2
    proc p(n: 0..3) { … }
    action go(a in 1..2) when x == 2 { p(a); if x == 3 { x := a } }
    reachable x0 { x == 0 }
    reachable x1 { x == 1 }
    """
HANDLED = """
    network synchronous
    message M(n: 0..3)
    role C[2] { action go { let a = self.index + 1; send M(a) to S.1 } }
    role S {
      var x: 0..3 = 2
      …
    }
    reachable x1 { S.1.x == 1 }
    reachable x3 { S.1.x == 3 }
    """
CRASHED = """
    message M
    role C { start { send M to S.1 } }
    role S[2] {
      stable x: 0..3 = 0
      volatile v: 0..3 = count(… for … in R if … == 1)
      on M { let a = 3; let b = 1; x := a; x := b }
      on crash { if exists … in {x}: … == 3 { x := 2 } }
      on restart { for … in {x} { x := … } }
      on crash { let b = 0 }
    }
    const R = {1, 2}
    faults { restart S at most 1 }
    reachable x3 { S.1.x == 3 and not S.1.up }
    reachable x2 { S.1.x == 2 and S.1.v == 1 }
    """
STARTED = """
    var x: 0..3 = 0
    init { let a = 3; x := 1 }
    init { pick … in {1, 2}; x := … }
    role P[2] {
      var v: 0..3 = 0
      start { let a = 2; v := a }
      start { v := count(… for … in {v} if … == 2) }
      start { for … in {x} { v += … } }
    }
    reachable v2 { x == 1 and forall p in P: p.v == 2 }
    """


@pytest.mark.parametrize(
    "texts",
    [
        ways(CALLED, *(f"if exists {b} in {{x}}: {b} == n {{ x := 0 }} else {{ x := 3 }}" for b in "ab")),
        ways(CALLED, *(f"if (let {b} = x: {b} == n) {{ x := 0 }} else {{ x := 3 }}" for b in "ab")),
        ways(CALLED, *(f"let {b} = x; if {b} == n {{ x := 0 }} else {{ x := 3 }}" for b in "ab")),
        ways(HANDLED, *(f"on M(n) when exists {b} in {{x}}: {b} == 2 {{ x := n }}" for b in "ab")),
        ways(HANDLED, *(f"on M(n) {{ if (exists {b} in {{x}}: {b} > n) {{ x := 3 }} }}" for b in "ab")),
        ways(CRASHED, "a", "b", "c"),
        ways(STARTED, "a", "b"),
    ],
    ids=["bound", "let", "statement", "guard", "handler", "crash", "start"],
)  # fmt: skip
def test_names_are_their_own(checked: Checked, texts: list[str]) -> None:
    """What a name means where code is called says nothing of the name in that code."""
    assert_same(checked, texts)


def test_a_thread_is_not_named_like_the_node(checked: Checked) -> None:
    """What `at` asks of all threads of a node."""
    context = """
        role P[2] { volatile x: 0..2 = 0; process w[2] { here: x += 1 } }
        invariant there { forall … in P: ….at(here) iff ….x < 2 }
        """
    assert_same(checked, ways(context, "w", "p"))


def test_a_procedure_speaks_for_who_calls_it(checked: Checked) -> None:
    """Each thread is a client of its own, also if all call the same code."""
    context = """
        history h: register<0..2>
        var v: 0..2 = 0
        role C {
          proc write(n: 0..2) { begin h.write(n); v := n; end h.write }
          process w[2] { write(1) }
          process { … }
        }
        guarantee linearizable(h)
        """
    assert_same(checked, ways(context, "write(2)", "begin h.write(2); v := 2; end h.write"))


def test_what_is_left_out(checked: Checked) -> None:
    """It has the value of the declaration, in messages, records, procedures and functions alike."""
    context = """
        message M(n: 0..3, k: 0..3 = 1)
        record Pair { n: 0..3, k: 0..3 = 1 }
        role R {
          var x: 0..3 = 1
          fun sum_(n: 0..3, k: 0..3 = x): 0..6 = n + k
          proc take(n: 0..3, k: 0..3 = 1) { x := n + k }
          start { … }
          on M(n, k) { x := n + k }
        }
        reachable x3 { R.1.x == 3 }
        """
    for call in ("send M(2…) to self", "x := Pair(2…).k + 2", "take(2…)", "x := sum_(2…)"):
        assert_same(checked, ways(context, *ways(call, "", ", 1")))
    asked = context.replace("…", "skip") + "reachable asked { R.1.sum_(2…) == 3 }"
    assert_same(checked, ways(asked, "", ", R.1.x"))


def test_a_message_of_which_nothing_is_said(checked: Checked) -> None:
    """It needs no parentheses, whether it has no fields or each has a value."""
    context = """
        message M(n: 0..3 = 2)
        role R {
          var last: option<message> = none
          start { send M… to self }
          on M(n) { last := some(M…) }
        }
        reachable heard { R.1.last == some(M(2)) }
        """
    assert_same(checked, ways(context, "()", ""))


def test_what_is_given_no_first_value(checked: Checked) -> None:
    """It has the values that the fields of its type are declared with, deep inside it too."""
    context = """
        message M(k: 0..3 = 1)
        record Inner<N> { k: 0..N = N, yes: bool }
        record R { a: 0..3 = 2, inner: Inner<2>, o: option<bool> }
        object cell {
          var value: …
          fun read -> a: 0..3 when a == value[true].0.a = value
        }
        history h: cell
        role S {
          volatile x: …
          on restart { begin h.read; end h.read -> x[false].0.a }
        }
        guarantee linearizable(h)
        reachable same { S.1.x[true].0.inner.k == 2 and S.1.x[false].1 == M(1) }
        """
    first = "[k: (R(inner: Inner(yes: false), o: none), M()) for k in bool]"
    of = "map<bool, (R, message)>"
    assert_same(checked, ways(context, of, f"{of} = {first}"), "restart S at most 1")


def test_self_is_who_runs_the_code(checked: Checked) -> None:
    """What a sender says of itself is not said of the receiver, though both act in one step."""
    for network in ("synchronous", "unordered"):
        context = f"""
            network {network}
            message M(c: C, n: 0..1)
            role C[2] {{ action go {{ send M(self, self.index) to S.1 }} }}
            role S[2] {{ var x: bool = false; … {{ x := true }} }}
            reachable heard {{ S.1.x }}
            """
        assert_same(checked, ways(context, "on M(C.2, _)", "on M(c, _) when c == C.2"))
        assert_same(checked, ways(context, "on M(_, 1)", "on M(_, n) when n == 1"))
        assert_same(checked, ways(context, "on M from c in {C.2}", "on M from c when c == C.2"))


def test_clocks_are_found_by_their_types(checked: Checked) -> None:
    """Whether a text needs the library does not depend on spaces."""
    context = "var c: …; action a when c < 2 { c += 1 }"
    assert_same(checked, ways(context, "lamport<2>", "lamport <2>", "lamport\n<2>"))
    context = "var lamport: 0..2 = 0; action a when … { lamport += 1 }"
    assert_same(checked, ways(context, "lamport < 2", "lamport<2"))
