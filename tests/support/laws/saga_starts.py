"""The law that `all_or_compensated` has an excuse exactly if a saga can get stuck at its first request.

Each spec of `generator.shapes.sagas` has a `never stuck` property for the end of its sagas. That property
is checked without the variable that the stricter reading adds, so it serves as the oracle.
"""

from __future__ import annotations

from contextlib import nullcontext

from dsmc import Limits, check
from dsmc.backends.c.toolchain import build
from dsmc.backends.c.toolchain.tinycc import CompileError
from dsmc.base.frozen import replace
from dsmc.reduce.plan import Reductions
from tests.support.generator.shapes.sagas import HEADER
from tests.support.laws.law import Law, confirm, skip
from tests.support.laws.subject import ORDINARY
from tests.support.miniature import ScriptedRuntime, use_runtime

_STRICT = replace(ORDINARY, limits=Limits(states=20_000), hunt=False, fail_on_caveats=True)
_IN_C = replace(_STRICT, engine="c", reductions=Reductions(after=0))
_WAYS = {
    "in Python": replace(_STRICT, engine="python"),
    "in C, with reductions": _IN_C,
    "with threads": replace(_IN_C, threads=3, compiler=""),
}


def check_saga_starts(subject, _rng):
    if not subject.text.startswith(HEADER):
        return
    ways = dict(_WAYS)
    try:
        build.compiler()
    except CompileError:
        del ways["with threads"]  # TinyCC has none

    for way, options in ways.items():
        miniature = use_runtime(ScriptedRuntime(is_miniature=True))
        with miniature if options.threads > 1 else nullcontext():
            result = check(subject.job, options).result("all_or_compensated_at_rest")
        if result.word == "unknown" or result.excuse_doubt:
            yield skip("the reading is undecided")
        else:
            is_reported = result.word == "violated" or bool(result.excuses)
            claimed = "violated" if is_reported else "holds"
            yield confirm(claimed, subject.verdicts["finishes"], way)


LAWS = (Law("saga-starts", check_saga_starts, rate=20.0, reads_traces=False),)
