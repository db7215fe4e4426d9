"""The law that `all_or_compensated` is violated exactly if a saga can get stuck at its first request.

It applies to the specs of `generator.shapes.sagas`. The oracle is a plain check of a `never stuck` property
for the end of their sagas, which needs no observer.
"""

from __future__ import annotations

from contextlib import nullcontext

from dsmc import Limits
from dsmc.backends.c.toolchain import build
from dsmc.backends.c.toolchain.tinycc import CompileError
from dsmc.base.frozen import replace
from dsmc.checker.api import check
from dsmc.reduce.plan import Reductions
from tests.support.generator.shapes.sagas import FINISHES, HEADER
from tests.support.laws.law import Law, confirm, skip
from tests.support.laws.subject import ORDINARY, list_verdicts
from tests.support.miniature import ScriptedRuntime, use_runtime

_SMALL = replace(ORDINARY, limits=Limits(states=20_000), hunt=False)
_IN_C = replace(_SMALL, engine="c", reductions=Reductions(after=0))
_WAYS = {
    "in Python": replace(_SMALL, engine="python"),
    "in C, with reductions": _IN_C,
    "with threads": replace(_IN_C, threads=3, compiler=""),
}


def check_saga_starts(subject, _rng):
    if not subject.text.startswith(HEADER):
        return
    expected = list_verdicts(subject.check(f"{subject.text}\n{FINISHES}"))["finishes"]

    ways = dict(_WAYS)
    try:
        build.compiler()
    except CompileError:
        del ways["with threads"]  # TinyCC has none

    for way, options in ways.items():
        miniature = use_runtime(ScriptedRuntime(is_miniature=True))
        with miniature if options.threads > 1 else nullcontext():
            result = check(subject.job, options).result("all_or_compensated_at_rest")
        if result.word == "unknown":
            yield skip("the guarantee is undecided")
        else:
            yield confirm(result.word, expected, way)


LAWS = (
    Law(
        "saga-starts",
        "A saga violates its guarantee exactly if it can get stuck at its first request.",
        check_saga_starts,
        rate=20.0,
        reads_traces=False,
    ),
)
