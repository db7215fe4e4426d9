"""The conditions under which a clock may stop without the doubt `D855`."""

from __future__ import annotations

from tests.planted.edits import Edit, Fault

_TESTS = "faults/time/test_stopped_clocks.py::test_"
_CLOCKS = "checker.review.hazards.clocks"


def _miss(case: str, *edits: Edit, way: str = "sample") -> Fault:
    return Fault(f"{_TESTS}only_a_read_after_the_stop_is_a_doubt[{case}-{way}]", *edits)


FAULTS = {
    "clock reads: a guard reads although it is false": _miss(
        "a guard that stays false",
        Edit(_CLOCKS, "frozenset({self._clock.variable})", "frozenset()"),
    ),
    "clock reads: a parameter reads": _miss(
        "the filter of a parameter", Edit(_CLOCKS, "_any([in_head, in_body])", "in_body")
    ),
    "clock reads: a fault reads": _miss(
        "a fault",
        Edit(
            _CLOCKS,
            "is not y.Construct.TICK",
            "is not y.Construct.TICK and action.origin.kind.is_own",
        ),
    ),
    "clock reads: a step may open its own branch": _miss(
        "a branch that the step opens", Edit(_CLOCKS, "unknown |= s.assigned((statement,))", "pass")
    ),
    "clock reads: the other branch reads": _miss(
        "the other branch",
        Edit(_CLOCKS, "[x.negation(condition)], in_else", "[condition], in_else"),
    ),
    "clock reads: a disjunction reads if its other part is false": _miss(
        "a disjunction", Edit(_CLOCKS, "self._require(are_false,", "self._require(operands,")
    ),
    "clock reads: a formula reads": _miss(
        "a formula", Edit(_CLOCKS, "self._read_anywhere(of_property(prop))", "x.FALSE")
    ),
    "clock reads: a bound reads": _miss(
        "a bound", Edit(_CLOCKS, "[self._read_in(self._system.within, unknown)]", "[]")
    ),
    "clock reads: a reason has a value": _miss(
        "an undefined reason elsewhere",
        Edit(_CLOCKS, "(names) and total(e, self._system.functions_by_name)", "(names)"),
    ),
    "clock reads: a test may fail before a reason": _miss(
        "an index before a reason", Edit(_CLOCKS, "follows_read and not", "False and not")
    ),
    "clock reads: a constant lies before the bound": Fault(
        f"{_TESTS}a_clock_falls_behind_even_while_no_timer_runs",
        Edit(_CLOCKS, " and threshold < self._clock.type.high", ""),
    ),
    "clock reads: a clock falls behind without a timer": Fault(
        f"{_TESTS}a_clock_falls_behind_even_while_no_timer_runs",
        Edit(_CLOCKS, " if not _tests_bound([part], clock)", ""),
    ),
    "clock reads: a sample may miss the read": _miss(
        "a late message", Edit(_CLOCKS, "if sample.complete:", "if True:"), way="search"
    ),
}
