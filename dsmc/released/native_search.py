"""`explore` of earlier releases' `dsmc.backends.c.search.explore`, as a wrapper of the one loop."""

from __future__ import annotations

import time
from contextlib import closing

from dsmc.backends.python.machine import PythonMachine
from dsmc.base.frozen import replace
from dsmc.engine.outcome import Limits, SearchConfig, Statistics
from dsmc.engine.progress import Watcher
from dsmc.engine.stop import catch_stop
from dsmc.reduce.symmetry.permute import Symmetric
from dsmc.released.search import Explored, convert_result, make_goal
from dsmc.search import loop
from dsmc.search.native.checkpoint.checkpointer import Checkpoint
from dsmc.search.native.space import NativeSpace


def explore(
    machine: PythonMachine,
    wanted: frozenset[int],
    *,
    manner: SearchConfig = SearchConfig(),  # noqa: B008 - immutable
    limits: Limits = Limits(),  # noqa: B008 - immutable
    to_the_end: bool = False,
    watch: Watcher | None = None,
    asked: float | None = None,
    checkpoint: Checkpoint | None = None,
    symmetric: tuple[Symmetric, ...] = (),
) -> Explored:
    """Search with the C engine, whose time limit runs from `asked`. Raises `CompileError`."""
    goal = make_goal(wanted, limits, to_the_end=to_the_end)
    config = replace(manner, checkpoint="")
    if checkpoint is not None:
        config = replace(
            manner,
            checkpoint=str(checkpoint.path),
            resume=checkpoint.resume,
            provenance=checkpoint.provenance,
        )
    requested = time.perf_counter() if asked is None else asked
    with catch_stop() as caught:
        space = NativeSpace(machine, goal, config, limits, symmetric, requested)
    if caught.reason:
        return Explored({}, Statistics(0, 0, 0, 0, 0, stopped=caught.reason))
    with closing(space):
        return convert_result(loop.explore(space, goal, limits, watch))
