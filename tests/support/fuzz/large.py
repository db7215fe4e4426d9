"""The way `large`: a small spec crosses the thresholds of the search plan, as a large one does.

It is checked with threads, from a used cache, and after a checkpoint. Only the verdicts are compared.
"""

from __future__ import annotations

import tempfile
from pathlib import Path

from dsmc.backends.c.toolchain import build
from dsmc.backends.c.toolchain.tinycc import CompileError
from dsmc.base.frozen import replace
from dsmc.checker.cache.store import Cache, Store
from tests.support.fuzz.results import compare_results, is_out_of_time
from tests.support.miniature import ScriptedRuntime, lower_driver_thresholds, use_runtime
from tests.support.skips import NotCompared
from tests.support.thresholds import SOON, lower_plan_thresholds

_THREADS = 3


def compare_as_large(check, options, reference):
    """Compare `check(options, cache)` with a reference, and return the first report.

    Raises `Disagreement` and `NotCompared`.
    """
    try:
        build.compiler()
    except CompileError as error:
        raise NotCompared("no system compiler") from error

    def compare(report):
        is_cut_short = is_out_of_time(report) or reference.statistics.stopped
        compare_results(reference, report.results, must_decide=not is_cut_short)
        return report

    options = replace(options, reductions=SOON, threads=_THREADS, compiler="", hunt=False)
    with (
        lower_driver_thresholds(),
        lower_plan_thresholds(),
        use_runtime(ScriptedRuntime(is_miniature=True)),
        tempfile.TemporaryDirectory() as folder,
    ):
        cache = Cache(Store(Path(folder, "answers")))
        first = compare(check(options, cache))
        compare(check(options, cache))

        saving = replace(options, checkpoint=str(Path(folder, "saved")), resume=True)
        limits = replace(options.limits, states=1 + 3 * first.statistics.states // 4)
        stopped = check(replace(saving, limits=limits), None)
        compare_results(reference, stopped.results, must_decide=False)
        compare(check(saving, None))
    return first
