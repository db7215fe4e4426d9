"""The control flow of processes.

A test whose outcome is evident, such as `if x == x`, takes no step, unless that step commits the thread
(see `commitment`). Only the graph shows which step of a branch is the first, since jumps and constants take
none. So a process with evident tests is built once with all of them, in order to find those that it needs.
"""

from __future__ import annotations

from functools import partial

from dsmc.frontend.lower.flow.graph import Graph
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.protocol import Process, Program


def flow(body: s.Block, holder: x.Expr, process: Process, program: Program) -> Graph:
    """The graph of a process's code; `holder` is the thread as the holder of a mutex.

    The code of a task is one loop, at whose entry the thread is idle.
    """
    from dsmc.frontend.lower.flow.build import Builder

    make_builder = partial(Builder, holder, process.thread, program, is_task=process.is_task)
    numbered = body
    if process.count == 1:
        numbered = s.substitute_in(body, {process.thread: x.Lit(0, t.Int(0, 0))})

    builder = make_builder(kept_tests=())
    graph = builder.whole(numbered)
    # The number of the only thread is evident too, but the builder has taken it for a constant.
    if builder.has_dropped_test or numbered != body:
        with_all_tests = make_builder(kept_tests=None)
        with_all_tests.whole(body)
        if needed := with_all_tests.commitments.find_needed():
            graph = make_builder(kept_tests=needed).whole(numbered)
    return graph.pruned()
