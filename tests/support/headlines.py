"""Finds the names in a report's headlines and summary that the user has never written."""

import re

from dsmc.base.frozen import replace
from dsmc.checker.api import Options
from dsmc.checker.expectations import unexpected
from dsmc.cli.suite.cases import Settings, _summarise_report
from dsmc.reports.cases import list_remarks
from dsmc.reports.failures import list_failures

#: Generated names have an underscore. Plain words may be English.
_NAME = re.compile(r"\b[a-z]\w*_\w+")
#: A line that the report offers for pasting has the names that `expect` needs.
_OFFERED = re.compile(r"`(expect|guarantee|never stuck) [^`]*`")


def list_undeclared_names(report):
    """Return those that `dsmc test` would print if the model expected everything to hold."""
    job = replace(report.job, expectations=())
    failed = replace(report, job=job, surprises=tuple(unexpected(job, report.results)))
    case = _summarise_report(failed, Settings(Options(), use_cache=False))

    lines = [finding.heading for finding in case.findings]
    lines += [failure.describe() for failure in list_failures([case])]
    lines += [
        remark.message for level in ("note", "warning") for remark in list_remarks([case], level)
    ]
    printed = _NAME.findall(_OFFERED.sub("", "\n".join(lines)))

    sources = [job.span.source, *(file.source for file in job.all_files)]
    written = re.findall(r"\w+", " ".join(f"{source.name} {source.text}" for source in sources))
    # `reliable(b, recovered)` is called `reliable_recovered`, and an assertion after its line.
    names = (result.name for result in report.results)
    properties = {name for name in names if not name.endswith(("_at_rest", "_on_recovery"))}
    return sorted(set(printed) - set(written) - properties)
