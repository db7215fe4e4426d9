"""Other ways to run `dsmc check`, which must give the verdicts and needed faults of the plain check."""

from __future__ import annotations

import shlex
import tempfile
from contextlib import suppress
from dataclasses import replace as replace_field

from dsmc import Limits, Mistakes
from dsmc.base.frozen import replace
from dsmc.checker.api import program_of
from dsmc.ir.system import Temporal
from tests.support.declared import check
from tests.support.fuzz.compare import force_pauses, name_sizes
from tests.support.laws.edits import EDITS
from tests.support.laws.law import Law, confirm, skip
from tests.support.laws.needs import compare_needs, confirm_needs
from tests.support.laws.subject import (
    ORDINARY,
    RANGE_ERROR,
    Subject,
    get_verdict,
    identify,
    strip_model,
)

#: Only the C engine pauses for side checks and saves checkpoints.
_IN_C = replace(ORDINARY, engine="c")
#: A smaller search ends before its first pause.
_LEAST_STATES = 8


def _confirm_results(plain, results, detail):
    for result in results:
        verdict = get_verdict(plain, identify(result.prop))
        if result.verdict.value != "unknown" or verdict != "unknown":
            yield confirm(result.verdict.value, verdict, f"{result.name}, {detail}")


def _confirm_report(subject, report, detail):
    yield from _confirm_results(subject.report, report.results, detail)
    yield from confirm_needs(subject, report)


def check_needs(subject, _):
    return _confirm_report(subject, subject.ordinary_report, "in an ordinary check")


def select_property(subject, rng):
    """Prefer a property about progress, on which the other properties have the most ways to act."""
    results = [result for result in subject.report.results if result.name != RANGE_ERROR]
    if len(results) < 2:
        return
    weights = [1 + 4 * isinstance(result.prop, Temporal) for result in results]
    name = rng.choices(results, weights)[0].name
    options = replace(ORDINARY, properties=(name,))
    report = check(strip_model(subject.job), options, on_smaller=None)
    yield confirm(report.result(name).verdict.value, subject.verdicts[name], f"-p {name}")
    yield from confirm_needs(subject, report)
    if report.result(name).trace:
        yield from compare_needs(subject.ordinary_report, report, f"-p {name}")


def _count_states(subject):
    return subject.report.statistics.states


def save_checkpoint(subject, _rng):
    with tempfile.TemporaryDirectory(dir=subject.folder) as folder:
        options = replace(ORDINARY, checkpoint=folder)
        report = check(strip_model(subject.job), options, on_smaller=None)
    yield from _confirm_report(subject, report, "with a checkpoint")


def resume_checkpoint(subject, rng):
    """The first search stops at some point before the ordinary one would end."""
    states = subject.ordinary_report.statistics.states
    if states < _LEAST_STATES:
        return
    job, limits = strip_model(subject.job), Limits(states=rng.randrange(2, states - 1))
    with tempfile.TemporaryDirectory(dir=subject.folder) as folder:
        options = replace(_IN_C, checkpoint=folder)
        if not check(job, replace(options, limits=limits), on_smaller=None).is_limited:
            yield skip("the first search did not stop")
            return
        report = check(job, replace(options, resume=True), on_smaller=None)
    detail = f"resumed after {limits.states} states"
    yield from _confirm_report(subject, report, detail)
    yield from compare_needs(subject.ordinary_report, report, detail)


def edit_with_cache(subject, rng):
    """Check the spec with an empty cache, and then an edited text with that cache."""
    assert not subject.ordinary_report.cached
    for edit in rng.sample(EDITS, len(EDITS)):
        text = edit(subject, rng)
        if text and text != subject.text and _is_valid(subject, text):
            break
    else:
        return
    job, detail = strip_model(subject.load(text)), f"after {edit.__name__}"
    try:
        uncached = check(job, ORDINARY, on_smaller=None)
    except Mistakes:
        yield skip("the edited spec is rejected after type checking")
        return
    cached = check(job, ORDINARY, cache=subject.cache, on_smaller=None)
    yield from _confirm_results(uncached, cached.results, detail)
    yield from compare_needs(uncached, cached, detail)


def _is_valid(subject, text):
    with suppress(Mistakes):
        return bool(program_of(subject.load(text)))
    return False


def check_smaller_instances(subject, _):
    """Stop at a third of the states, and confirm each instance by the flags that the report prints."""
    states = subject.ordinary_report.statistics.states
    if states < 3 * _LEAST_STATES:
        return
    sized = Subject(replace_field(subject.spec, text=name_sizes(subject.text)), subject.folder)
    options, instances = replace(_IN_C, limits=Limits(states=states // 3), minimise=False), []
    with force_pauses():
        report = check(strip_model(sized.job), options, on_smaller=instances.append)
    decided = [result for result in report.results if result.verdict.value != "unknown"]
    yield from _confirm_results(subject.report, decided, "beside smaller instances")
    for instance in (*instances, *report.smaller):
        words = shlex.split(instance.flags)
        flags = list(zip(words[::2], words[1::2], strict=True))
        constants = [value for flag, value in flags if flag == "-D"]
        plain = sized.check(constants=constants, faults=dict(flags).get("--faults"))
        decided = [result for result in instance.results if result.verdict.value != "unknown"]
        yield from _confirm_results(plain, decided, f"with {instance.flags}")


LAWS = (
    Law(
        "needs",
        "An ordinary check gives the plain verdicts, and the faults that it calls needed are.",
        check_needs,
        rate=0.12,
    ),
    Law(
        "property", "A property that is checked alone keeps its verdict.", select_property, rate=0.1
    ),
    Law(
        "checkpoint",
        "Saving checkpoints changes no verdict.",
        save_checkpoint,
        rate=0.02,
    ),
    Law(
        "resume",
        "A check that is stopped and resumed gives the same verdicts.",
        resume_checkpoint,
        rate=0.02,
    ),
    Law(
        "edited-cache",
        "An edited spec gets the same verdicts with the cache of its old text.",
        edit_with_cache,
        rate=0.08,
    ),
    Law(
        "smaller",
        "A verdict on a smaller instance is that of a check with the printed flags.",
        check_smaller_instances,
        rate=0.05,
    ),
)
