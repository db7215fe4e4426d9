"""Finds the words of a default report that are about dsmc, and not about the design.

A report may use the names of its spec, the terms in the index of the manual, and plain English. So it
must have no name that neither the spec nor the manual has, and no word for a method of the checker.
"""

import functools
import re
from unittest import mock

import click
import pytest

from dsmc.cli.suite import cases
from dsmc.pytest_plugin import ModelItem
from dsmc.reduce.plan import SWITCHES
from dsmc.reports.commands.check import report_text
from tests.support.common import MODELS, ROOT

#: Reductions, abstractions, methods of proof and the plan. `SWITCHES` has the name of each reduction.
_METHODS = (
    r"reduc(e|ed|tions?)",
    r"abstraction",
    r"approximation",
    r"identical messages",
    r"fresh messages",
    r"symmetry",
    r"saturation",
    r"monitors?",
    r"observers?",
    r"lassos?",
    r"inductive",
    r"lemmas?",
    r"proved by",
    r"widened",
    r"coarse",
    r"transitions",
    r"state graph",
    r"checked (again|on|with|without)",
    r"AC\d\)",
)
#: Generated names have an underscore. Plain words may be English, and quoted code may end in mid-word.
_NAME = re.compile(r"(?<![\w…])[a-z]\w*_\w+(?![\w…])")
#: An assertion is named after its line.
_ASSERTION = re.compile(r"assert_\w+")


def list_foreign_terms(report):
    """Return the terms and names in the default report of a check that its user need not know."""
    text = click.unstyle(report_text(report))
    sources = [report.job.span.source, *(file.source for file in report.job.all_files)]
    written = " ".join(f"{source.name} {source.text}" for source in sources)

    # A title of one word, such as "rounds", is also plain English.
    titles = (re.escape(switch.title) for switch in SWITCHES.values() if " " in switch.title)
    terms = []
    for pattern in (*_METHODS, *titles):
        found = re.search(rf"\b{pattern}(?!\w)", text)
        if found and found[0] not in written:
            terms.append(found[0])

    # A row has the name that an `expect` line needs.
    known = {*_NAME.findall(written), *_list_documented_names()}
    known.update(result.name for result in report.results)
    names = {name for name in _NAME.findall(text) if not _ASSERTION.fullmatch(name)}
    return [*terms, *sorted(names - known)]


@functools.cache
def _list_documented_names():
    pages = [*ROOT.glob("docs/*.md"), *ROOT.glob("docs/reference/*.md")]
    return {name for page in pages for name in _NAME.findall(page.read_text(encoding="utf-8"))}


class VocabularyCheck:
    """A plugin that reads the report of each shipped model that pytest checks anyway."""

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_call(self, item):
        if not isinstance(item, ModelItem) or item.path not in MODELS:
            return (yield)
        with mock.patch.object(
            cases, "_summarise_report", wraps=cases._summarise_report
        ) as summarise:
            outcome = yield
        for call in summarise.call_args_list:
            report, _ = call.args
            assert not list_foreign_terms(report), report.job.name
        return outcome
