"""Checks for comparisons that know only the properties which a spec declares."""

from dsmc.base.frozen import replace
from dsmc.checker import api


def check(*arguments, **named):
    """Like `api.check`, but the stricter readings are only in `Report.readings`."""
    report = api.check(*arguments, **named)
    return replace(report, results=list_declared(report))


def list_declared(report):
    """Return the results without those of stricter readings."""
    return tuple(result for result in report.results if not result.reading)
