"""The law that a brute-force search confirms the temporal verdicts under unbounded channels.

An ordinary check often finds a lasso before it turns to an abstraction, which would hide a wrong proof by
that abstraction. So the abstraction is also checked by itself, in several ways.
"""

from __future__ import annotations

from contextlib import nullcontext, suppress

from dsmc import Limits
from dsmc.backends.c.toolchain import build
from dsmc.backends.c.toolchain.tinycc import CompileError
from dsmc.base.frozen import replace
from dsmc.checker.api import check_program, compile_job, program_of
from dsmc.checker.plan.variants.approximations import Approximation, Approximations
from dsmc.checker.plan.variants.decisions import PlannedVariant
from dsmc.ir import system as y
from dsmc.ir.ops import RangeError
from dsmc.reduce.plan import Reductions, at_once, only
from tests.support import backlogs, lassos
from tests.support.common import TooLarge
from tests.support.laws.law import Law, confirm, skip
from tests.support.laws.subject import PLAIN, list_verdicts, omit_explanations, strip_model
from tests.support.miniature import ScriptedRuntime, use_runtime

_ORACLE_STATES = 3_000
_IN_C = replace(PLAIN, engine="c", to_the_end=False, audit_length=0, limits=Limits(states=20_000))
_ALL_REDUCTIONS = at_once(Reductions(partial_order=False))
ORDINARY = "an ordinary check"
#: All but the first check the abstraction. One reduction can mask another, so some run alone.
WAYS = {
    ORDINARY: replace(_IN_C, reductions=_ALL_REDUCTIONS),
    "Python": replace(_IN_C, engine="python"),
    "C": _IN_C,
    "symmetry": replace(_IN_C, reductions=at_once(only("symmetry"))),
    "dead messages": replace(_IN_C, reductions=at_once(only("dead_messages"))),
    "all reductions": replace(_IN_C, reductions=_ALL_REDUCTIONS),
    "threads": replace(_IN_C, reductions=_ALL_REDUCTIONS, threads=3, compiler=""),
}


def compare_with_brute_force(job, ways):
    """Yield an outcome for each temporal property of a job, in each of the named `WAYS`."""
    system = compile_job(job)
    temporal = [p for p in system.properties if isinstance(p, y.Temporal) and p.form]
    known = list(filter(lassos.knows, temporal))
    if not (known and backlogs.applies(system)):
        return
    try:
        expected = {prop.name: decide(system, prop) for prop in known}
    except RangeError:
        return
    if set(expected.values()) == {"unknown"}:
        yield skip("brute force is undecided")
        return

    program = program_of(job)
    abstraction = _merge_all(program, system)
    for way in ways:
        options = replace(WAYS[way], properties=tuple(expected))
        if way == ORDINARY:
            found = list_verdicts(check_program(strip_model(job), program, options))
        else:
            found = _check_abstraction(job, abstraction, options)
        for name, verdict in expected.items():
            if way != ORDINARY and (found[name], verdict) == ("violated", "holds"):
                yield skip("the abstraction has a spurious lasso")
            else:
                yield confirm(found[name], verdict, f"{name}, with {way}")


def decide(system, prop):
    """Return the verdict of the brute-force search."""

    def has_real_lasso(states):
        return backlogs.is_violated(backlogs.build_lower(system, states), prop.formula)

    if has_real_lasso(_ORACLE_STATES // 10):  # most are near the start
        return "violated"
    with suppress(TooLarge):
        if not backlogs.is_violated(backlogs.build_upper(system, _ORACLE_STATES), prop.formula):
            return "holds"
    return "violated" if has_real_lasso(_ORACLE_STATES) else "unknown"


def _merge_all(program, system):
    """Return the coarsest over-approximation of a program in which all channels grow."""
    kinds = frozenset(system.variable(name).subject for name in system.channels)
    approximations = Approximations(PlannedVariant(program), system)
    variants = (
        approximations.build(approximation, kinds)
        for approximation in (Approximation.ANY_LOSSES, Approximation.MERGED)
    )
    return next(filter(None, variants)).program


def _check_abstraction(job, program, options):
    """Return the verdicts. A lasso counts as a violation even if dsmc doubts that it is real."""
    miniature = use_runtime(ScriptedRuntime(is_miniature=True))
    with omit_explanations(), miniature if options.threads > 1 else nullcontext():
        report = check_program(strip_model(job), program, options)
    verdicts = list_verdicts(report)
    if report.is_limited:
        return verdicts
    return {name: "holds" if word == "holds" else "violated" for name, word in verdicts.items()}


def check_retries(subject, rng):
    if not any(attempt.variant for attempt in subject.report.attempts):
        return
    ways = list(WAYS)
    try:
        build.compiler()
    except CompileError:
        ways.remove("threads")  # TinyCC has none
    yield from compare_with_brute_force(subject.job, rng.sample(ways, 3))


LAWS = (
    Law(
        "endless-retries",
        "A brute-force search confirms the temporal verdicts under unbounded channels.",
        check_retries,
        max_skipped=0.3,
        rate=20.0,
    ),
)
