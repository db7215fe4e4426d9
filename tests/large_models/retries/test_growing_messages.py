"""Systems whose messages grow for ever are decided as those with a bound are, as far as they are alike."""

from __future__ import annotations

from collections.abc import Callable

from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from dsmc.checker.api import Report
from dsmc.engine.outcome import Limits, Verdict

#: With a bound, so often anything is asked for.
MOST = 3
CONDITIONS = st.sampled_from(["true", "x == 0", "x < 2", "y", "not y"])
CHANGES = st.sampled_from(["x := 1", "x := 0", "x := 2", "y := not y", "y := true"])
ASKED = st.sampled_from(["send P(0) to B.1", "send P(1) to B.1", "send Q to B.1"])
ANSWERED = st.sampled_from(["send Q to A.1", "skip"])
FACTS = st.sampled_from(
    ["A.1.x == 1", "A.1.x < 2", "B.1.x != 1", "B.1.y or A.1.x == 0", "B.1.x < 2"]
)
FAULTS = st.sampled_from([
    "", "lose at most 1", "duplicate at most 1", "crash B at most 1", "omit send B at most 1",
    "byzantine B at most 1", "corrupt at most 1",
])  # fmt: skip

TEXT = """spec repeated
{network}
message P(k: 0..1)
message Q
role A {{
  var sent: 0..{most} = 0
  var x: 0..2 = 0
  var y: bool = false
  action one when {if1}{bound} {{ {count}{do1}; {ask1} }}
  action two when {if2}{bound} {{ {count}{ask2}; {do2} }}
  on Q when {if3} {{ {do3} }}
}}
role B {{
  var x: 0..2 = 0
  var y: bool = false
  on P(k) when {if4} {{ {do4}; {answer1} }}
  on Q when {if5} {{ {answer2}; {do5} }}
}}
faults {{ {faults} }}
invariant always_ {{ {fact1} }}
"""
#: Whoever asks for this notices whether a message is lost.
WHOLE = """quiescent at_rest {{ {fact2} }}
eventually some_time {{ {fact3} }}
answered: {fact1} leads to {fact3}
final {{ true }}
"""
PARTS = st.fixed_dictionaries({
    "network": st.sampled_from(["", "network fifo"]), "faults": FAULTS,
    **{f"if{n}": CONDITIONS for n in range(1, 6)}, **{f"do{n}": CHANGES for n in range(1, 6)},
    **{f"ask{n}": ASKED for n in (1, 2)}, **{f"answer{n}": ANSWERED for n in (1, 2)},
    **{f"fact{n}": FACTS for n in range(1, 4)},
})  # fmt: skip


@settings(suppress_health_check=[HealthCheck.function_scoped_fixture])
@given(parts=PARTS, text=st.sampled_from([TEXT + WHOLE, TEXT]))
def test_what_holds_does_so_with_a_bound(
    parts: dict[str, str], text: str, checked: Callable[..., Report]
) -> None:
    """Clients need not ask, so each run with a bound is one without."""
    free = text.format(**parts, most=MOST, bound="", count="")
    bound = f" and sent < {MOST}"
    limits = Limits(states=5_000)
    without = checked(free, limits=limits)
    with_ = checked(
        text.format(**parts, most=MOST, bound=bound, count="sent += 1; "), limits=limits
    )
    wrong = without.result("always_")
    if wrong.verdict is Verdict.VIOLATED:  # by a run that asks for no more than it has steps
        many = text.format(
            **parts, most=wrong.steps, bound=f" and sent < {wrong.steps}", count="sent += 1; "
        )
        assert checked(many).result("always_").verdict is Verdict.VIOLATED, free
    for result in without.results:
        if result.verdict is Verdict.HOLDS:
            assert with_.result(result.name).verdict is not Verdict.VIOLATED, free
