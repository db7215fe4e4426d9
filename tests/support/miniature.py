"""Make small searches in C behave like large ones: threads, growing tables and a change of compiler.

    with use_runtime(ScriptedRuntime(is_miniature=True, hand_over=5)):
        check(job, Options(engine="c", threads=3))

Otherwise a small search never starts a thread, and its compiler depends on the cache and the clock.
"""

from __future__ import annotations

import ctypes
import functools
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from unittest import mock

from dsmc.backends.c.toolchain import build
from dsmc.backends.c.toolchain.tier import Tier
from dsmc.backends.c.toolchain.tinycc import InMemory
from tests.support.instruments import compile_model, compile_runtime

#: A value for each macro of `runtime/thresholds.h`, which a spec of 50 states crosses.
THRESHOLDS = {
    "UNIT_STATES": 1,
    "MIN_PARALLEL_STATES": 2,
    "GRAPH_SHARE_NODES": 2,
    "BATCH_STATES": 2,
    "MAX_BUFFERED_STATES": 4,
    "KEY_GROUP_SIZE": 4,
    "PROBE_WINDOW": 2,
    "PREFETCH_DISTANCE": 1,
    "FIRST_CHOICES": 1,
    "FIRST_STATES": 1,
    "FIRST_NODES": 1,
    "SHARD_BITS": 1,
    "EXTRA_LINES": 2,
    "MIN_POPULATED_KEYS": 16,
    "SMALL_TABLE": 4,
    "LARGE_TABLE": 16,
    "NODE_CACHE_BITS": 2,
    "SENT_CACHE_WORDS": 32,
    "CHUNK_BYTES": 256,
    "COMMIT_WORDS": 8,
    "SPILL_PAGE_WORDS": 512,
    "SPILL_BLOCK_WORDS": 512,
    "FIRST_EDGES_PER_NODE": 0,
    "NODE_GROUP_SIZE": 2,
    "MAX_SCANNED_EDGES": 1,
    "EXTRA_ROOTS": 1,
    "LABEL_CACHE_SIZE": 2,
    "JOB_POLL_STEPS": 1,
    "FIRST_ANSWER_SLOTS": 2,
    "MAX_LOCAL_ANSWERS": 4,
    "COVER_POLL": 2,
    "FIRST_PATH_SLOTS": 4,
    "WALK_POLL_SUCCESSORS": 4,
}
#: The same for the Python code that drives the runtime.
_DRIVER_THRESHOLDS = {
    "dsmc.engine.progress._LEAST": 16,
    "dsmc.checker.run.searching.MOST_ON_ONE_THREAD": 10,
    "dsmc.search.native.space._MANY_STATES": 8,
    "dsmc.search.native.space._YOUNG": -1,
    "dsmc.search.native.lookahead._DELAY": 0,
    "dsmc.search.native.space.LEAST_WORDS": 1,
    "dsmc.search.temporal.native_builder.SLICE": 0,
    "dsmc.search.handles.space._SMALL_LEVEL": 2,
}
#: A lasso in a prefix ends a check before threads build its graph, so these are lowered separately.
_PREFIX_THRESHOLDS = {
    "dsmc.engine.liveness.prefixes.LARGE": 20,
    "dsmc.engine.liveness.prefixes.FIRST_SIZE": 4,
}

#: Every worker calls this function for each state that it expands.
_LOAD_STATE = "void load_state(worker *w, u64 handle)\n{"
#: Without a nap, the first worker finishes a small level before any other has started. The accesses
#: are relaxed, because synchronisation would hide races from the thread sanitizer.
_COUNTING_LOAD_STATE = f"""i64 shared_states, naps_left;
{_LOAD_STATE}
    if (w != w->search->workers)
        __atomic_fetch_add(&shared_states, 1, __ATOMIC_RELAXED);
    if (__atomic_load_n(&w->search->barrier.active, __ATOMIC_RELAXED) > 1
        && __atomic_fetch_sub(&naps_left, 1, __ATOMIC_RELAXED) > 0)
        usleep(1);
"""
#: A longer search gives the other workers enough time by itself.
_NAPS = 1_000

_compile_by_tinycc = functools.cache(InMemory)
_libraries = set()


def count_shared_states():
    """Return how many states the workers other than the first have expanded, in all scripted runtimes."""
    return sum(ctypes.c_int64.in_dll(library, "shared_states").value for library in _libraries)


@dataclass
class ScriptedRuntime:
    """Decides which code each search runs, and observes its workers."""

    is_miniature: bool = False
    #: The time slices of each search that TinyCC's runtime takes, on one thread, before gcc's does.
    hand_over: int = 0
    #: Whether gcc's code of the model takes over too, one slice later. Compiling it is slow.
    compiles_models: bool = False

    def __post_init__(self):
        self._tiers = []

    def count_slices(self):
        """Return the time slices of the longest search, including those of its liveness graphs."""
        return max((tier.slices for tier in self._tiers), default=0)

    def make_tier(self, text, flags, *, shared, compiler=""):
        """Stand in for the constructor of `Tier`."""
        if text == build.search_text() and compiler != "tcc":
            return self._make_runtime_tier(text)
        if self.compiles_models and not shared and not compiler:
            hand_over = self.hand_over + 1 if self.hand_over else 0
            return _ScriptedTier(lambda: InMemory(text), lambda: compile_model(text), hand_over)
        return Tier(text, flags, shared=shared, compiler=compiler or "tcc")

    def _make_runtime_tier(self, text):
        if self.is_miniature:
            text = "".join(f"#define {name} {value}\n" for name, value in THRESHOLDS.items()) + text
        assert text.count(_LOAD_STATE) == 1
        library = compile_runtime(text.replace(_LOAD_STATE, _COUNTING_LOAD_STATE))
        ctypes.c_int64.in_dll(library, "naps_left").value = _NAPS
        _libraries.add(library)

        tier = _ScriptedTier(lambda: _compile_by_tinycc(text), lambda: library, self.hand_over)
        self._tiers.append(tier)
        return tier


class _ScriptedTier(Tier):
    """Code by TinyCC, which gcc's replaces after a fixed number of time slices."""

    def __init__(self, make_slow, make_fast, hand_over):
        super().__init__("", (), shared=True, compiler="tcc")  # it orders nothing by itself
        self._make_fast = make_fast
        self._hand_over = hand_over
        self.slices = 0
        self._library = make_slow() if hand_over else make_fast()
        self.name = "tcc" if hand_over else "cc"

    def arrived(self):
        self.slices += 1
        if self.slices != self._hand_over:
            return False
        self._library = self._make_fast()
        self.name = "cc"
        return True


@contextmanager
def use_runtime(runtime):
    """Run the searches of a block on a `ScriptedRuntime`."""
    with mock.patch("dsmc.search.native.code.Tier", runtime.make_tier):
        yield runtime


@contextmanager
def lower_driver_thresholds(*, searches_prefixes=False):
    """Make small searches pause often, look ahead and spill, as large ones do."""
    thresholds = _DRIVER_THRESHOLDS | (_PREFIX_THRESHOLDS if searches_prefixes else {})
    with ExitStack() as patches:
        for name, value in thresholds.items():
            patches.enter_context(mock.patch(name, value))
        yield
