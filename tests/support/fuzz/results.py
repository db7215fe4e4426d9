"""When the results of two checks of one spec disagree."""

from __future__ import annotations

from dsmc.engine.outcome import Verdict
from dsmc.engine.stop import Cause, cause_of
from dsmc.ir import system as y
from tests.support.unknowns import object_to_proof


class Disagreement(Exception):
    """Shrinking preserves the `kind`."""

    def __init__(self, kind, detail):
        super().__init__(f"{kind}: {detail}")
        self.kind = kind


def is_out_of_time(report):
    stops = [report.statistics.stopped, *(result.note for result in report.results)]
    stops += (a.statistics.stopped if a.statistics else a.prepared for a in report.attempts)
    return Cause.TIME_LIMIT in map(cause_of, stops)


def compare_results(reference, results, *, must_decide):
    """A search may end before a range error, but then it cannot claim that there is no run of some kind."""
    expected = {result.name: result for result in reference.results}
    has_error = any(_is_error(result) for result in reference.results)
    for found in results:
        known = expected.get(found.name)
        sort = type(found.prop).__name__
        change = (
            f"{found.name} is {known.word if known else 'not violated'}, but was found {found.word}"
        )
        if known is None:
            if _is_error(found) and not reference.statistics.stopped:
                raise Disagreement("invented range error", change)
        elif found.verdict is Verdict.UNKNOWN:
            # Which runs a range error cuts off depends on the order of the search.
            is_excused = has_error or isinstance(found.prop, y.NoError)
            if must_decide and known.verdict is not Verdict.UNKNOWN and not is_excused:
                raise Disagreement("undecided", f"{change} ({found.note})")
        elif known.verdict is Verdict.UNKNOWN:
            if has_error and found.steps is None:
                raise Disagreement("hidden range error", change)
            if objection := object_to_proof(known, found):
                raise Disagreement(objection, f"{change}, although {known.note}")
        elif found.verdict is not known.verdict:
            raise Disagreement(f"verdict of {sort}", change)
        elif must_decide and found.shortest and found.steps != known.steps and sort != "Temporal":
            raise Disagreement(
                f"length of {sort}", f"{found.name}: {known.steps} steps, not {found.steps}"
            )


def _is_error(result):
    return isinstance(result.prop, y.NoError) and result.verdict is Verdict.VIOLATED
