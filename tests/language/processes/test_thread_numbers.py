"""The warning for code that assumes a thread number which another thread has taken."""

import pytest

from dsmc import load
from dsmc.frontend.static_warnings import estimate_warnings

QUEUE = 'import "std/queue.dsm"\nuse q: Queue<A, bool>\nmessage Go\nvar done: bool\n'
OTHER_THREADS = ["on q.deliver(ok) { done := ok }", "on Go { await done }"]


def list_warned(spec, text):
    return [one.span.text for one in estimate_warnings(*load(spec(text))) if one.code == "D852"]


def write_role(other, code):
    """Return a role A whose process is thread 1, or its only thread."""
    head = QUEUE if "q." in other else "message Go\nvar done: bool\n"
    return f"{head}role A {{ {other}\nprocess {{ {code} }} }}\n"


@pytest.mark.parametrize("other", [*OTHER_THREADS, ""])
@pytest.mark.parametrize(
    ("kind", "own", "remote", "warns"),
    [
        ("saga<1..1>", "h.end", "h[A.1].begin; h[A.1].step(1)", True),
        ("saga<1..1>", "h[self].end", "h[A.1].begin; h[A.1].step(1)", False),
        ("saga<1..1>", "h.end", "h[(A.1, 1)].begin; h[(A.1, 1)].step(1)", False),
        ("saga<1..1>", "h.end", "h[B.1].begin; h[B.1].step(1)", False),
        ("transactions<bool, bool>", "h.begin", "h[A.1].commit", True),
        ("transactions<bool, bool>", "h.begin; h.commit", "h.begin; h.commit", False),
    ],
)
def test_a_plain_event_beside_another_thread(spec, other, kind, own, remote, warns):
    text = f"history h: {kind}\n{write_role(other, own)}role B {{ process {{ {remote} }} }}"
    if kind.startswith("saga"):  # otherwise nothing is demanded of its events
        text += "\nguarantee all_or_compensated(h)"
    assert list_warned(spec, text) == ([own] if warns and other else [])


@pytest.mark.parametrize(("step", "warns"), [("h.commit", True), ("h.begin; h.commit", False)])
def test_a_step_that_ends_the_transaction_of_a_thread(spec, step, warns):
    role = write_role(f"on Go {{ await done }}; timeout finish {{ {step} }}", "h.begin")
    assert list_warned(spec, f"history h: transactions<bool, bool>\n{role}") == ["h.begin"] * warns


@pytest.mark.parametrize("other", [*OTHER_THREADS, ""])
@pytest.mark.parametrize(
    "test", ["m.holder == some((A.1, 0))", "m.holder?.1 != 0", "(A.1, 0) in rw.readers"]
)
def test_the_holder_of_a_lock(spec, other, test):
    role = write_role(other, "lock m { lock rw shared { skip } }")
    text = f"var m: mutex\nvar rw: rwlock\n{role}reachable held {{ m.holder != none and {test} }}"
    assert list_warned(spec, text) == ([test] if other else [])


def test_the_advice_ends_the_saga_that_the_service_names(checked):
    text = """import "std/queue.dsm"
    use answers: Queue<Shop, bool> { const TIMEOUTS = 0 }
    history order: saga<1..1>
    message Reserve
    role Shop {
      var reserved: bool
      process { order[self].begin; send Reserve to Stock; await reserved; order[self].end }
      on answers.deliver(ok) { reserved := ok }
    }
    role Stock { on Reserve from shop { order[shop].step(1); answers.publish(true) } }
    guarantee all_or_compensated(order)"""
    assert checked(text).result("all_or_compensated_at_rest").verdict.value == "holds"
    assert "D852" in [one.code for one in checked(text.replace("[self]", "")).warnings]
