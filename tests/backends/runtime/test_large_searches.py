"""The mechanisms of the C search that only large state spaces reach, on specs with known counts.

The runtime has lowered thresholds, and is compiled by TinyCC. Its workers take turns instead of running in
threads, so every test is quick and repeatable. `tests/search/test_machines.py` has real threads.
"""

import ctypes
import math
import mmap
from contextlib import ExitStack, closing
from itertools import pairwise, product

import pytest

from dsmc.backends.c.codegen.generate import generate
from dsmc.backends.c.codegen.layout import Layout
from dsmc.backends.c.toolchain import build, selftest, tier
from dsmc.backends.codec import width
from dsmc.reduce.symmetry.detect import find_group
from dsmc.search.native.binding import Event, Search
from dsmc.search.native.code import NativeCode
from tests.support.common import system_of
from tests.support.miniature import THRESHOLDS

CONTINUING = (Event.PAUSED, Event.DECIDED)
VARIABLES = "int turn, maps_fail, has_filled_table;\n"
EDITS = {
    # Each task goes to the next worker.
    "THREADS ? MAX_THREADS : 1": "MAX_THREADS",
    "is_parallel && s->worker_count >": "0 && s->worker_count >",
    "task(&s->workers[0], argument)": "task(&s->workers[turn++ % s->worker_count], argument)",
    # A table cannot grow once `maps_fail` is set.
    "= map_pages(pages->bytes)": "= maps_fail ? 0 : map_pages(pages->bytes)",
    # An insertion into a full table is noted, instead of probing forever.
    "line = get_next_line(set, hash, line);": """line = get_next_line(set, hash, line);
        if (line == get_home_line(set, hash)) { has_filled_table = 1; *is_new = 0; return line; }""",
}


class SmallRuntime:
    def __init__(self, resources, thresholds):
        defines = "".join(f"#define {name} {value}\n" for name, value in thresholds.items())
        self._text = defines + VARIABLES + build.search_text()
        for old, new in EDITS.items():
            assert self._text.count(old) == 1
            self._text = self._text.replace(old, new)
        self._resources = resources
        for name in ("turn", "maps_fail", "has_filled_table"):
            self.get_variable(name).value = 0

    def get_variable(self, name):
        return ctypes.c_int.from_address(tier._in_memory(self._text).address(name))

    def open(self, spec, *, uses_symmetry=False, **options):
        """Open a search for all properties of a spec."""
        system = system_of(spec)
        layout = Layout(system)
        source = generate(system, layout, find_group(system) if uses_symmetry else ())
        code = self._resources.enter_context(closing(NativeCode(source, "tcc", self._text)))
        properties = frozenset(range(len(system.properties)))
        return self._resources.enter_context(Search(code, system, layout, properties, **options))

    def explore(self, spec, **options):
        search = self.open(spec, max_states=10_000, **options)
        search.begin()
        finish(search)
        return search


@pytest.fixture
def runtime(monkeypatch, request):
    """Return a `SmallRuntime`. An indirect parameter overrides some of its thresholds."""
    monkeypatch.setattr(selftest, "require_tinycc", lambda _: None)
    with ExitStack() as resources:
        yield SmallRuntime(resources, THRESHOLDS | getattr(request, "param", {}))


def advance(search):
    """Expand a few states, so that most levels have several pauses."""
    return search.advance(math.inf, milestone=search.counts().transitions + 8)


def finish(search):
    while (event := advance(search)) in CONTINUING:
        pass
    assert event is Event.FINISHED


def restore(search, saved):
    extent = saved.extent()
    arrays = search.view_arrays(extent)
    for name, contents in saved.view_arrays(extent).items():
        arrays[name][:] = contents
    search.restore(extent, saved.list_decisions())


def write_grid(top):
    """Return a spec of four counters modulo 5. Their declared `top` decides how a state is stored."""
    counters = (
        f"var {name}: 0..{top}\naction raise_{name} {{ {name} := ({name} + 1) mod 5 }}\n"
        for name in "abcd"
    )
    return "".join(counters) + "reachable target { a == 1 and b == 2 and c == 3 and d == 4 }\n"


def assert_is_whole_grid(search):
    counts = search.counts()
    assert (counts.states, counts.transitions) == (5**4, 4 * 5**4)
    assert [hit.level for hit in search.list_decisions().values()] == [11]


def read_counters(search, key):
    """Return the values of a state whose variables are all integers from 0."""
    bits = search.decode(key)
    fields = [search.layout.packed[name] for name in sorted(search.layout.packed)]
    return tuple((bits >> field.offset) % 2 ** width(field.type) for field in fields)


def trace_only_hit(search, seconds=1e9, **options):
    ((prop, hit),) = search.list_decisions().items()
    return [read_counters(search, key) for key in search.find_trace(prop, hit, seconds, **options)]


NARROW = write_grid(2**6 - 1)
TREE = write_grid(2**60 - 1)
with_long_batches = pytest.mark.parametrize(
    "runtime", [{"MAX_BUFFERED_STATES": 256}], indirect=True, ids=["batched"]
)
with_each_store = pytest.mark.parametrize(
    "fingerprints", [False, True], ids=["tree", "fingerprints"]
)


@with_long_batches
@pytest.mark.parametrize("bits", [24, 56], ids=["narrow", "wide"])
def test_a_growing_table_keeps_each_state_once(runtime, bits):
    """Every state is found nine times, so one that the table has lost is counted again."""
    spec = f"""var n: 0..{2**bits - 1}
    action scatter(k in 0..8) {{ n := (9 * n + k) mod 8192 }}
    """
    assert runtime.explore(spec).counts().states == 8192
    assert not runtime.get_variable("has_filled_table").value


@with_each_store
def test_states_of_several_words_have_their_own_keys(runtime, fingerprints):
    assert_is_whole_grid(runtime.explore(TREE, fingerprints=fingerprints))


#: Three digits in each layout of a box, as its type and a value with the digits `a`, `b` and `c`.
BOXES = {
    "narrow": ("seq<0..2 ** 20>", "[0, a, b, c]"),
    "wide": ("seq<0..2 ** 40>", "[a, b, c]"),
    "sparse": ("map<0..2, seq<0..4>>", "[k: [[a, b, c][k]] for k in 0..2]"),
    "variant": ("(0..4, 0..4, seq<0..4>)", "(a, b, [c])"),
}


@pytest.mark.parametrize("runtime", [{"NODE_CACHE_BITS": 5}], indirect=True, ids=["partly cached"])
@pytest.mark.parametrize("layout", BOXES)
def test_boxes_with_postponed_leaves_have_their_own_keys(runtime, layout):
    """Each state leads to every value, whose chain the cache knows up to a varying length."""
    box_type, value = BOXES[layout]
    spec = f"""fun make(a: 0..4, b: 0..4, c: 0..4): {box_type} = {value}
    var digits: {box_type} = make(0, 0, 0)
    action write(a in 0..4, b in 0..4, c in 0..4) {{ digits := make(a, b, c) }}
    """
    search = runtime.explore(spec)
    assert search.layout.boxed
    assert search.counts().states == 5**3


def test_a_box_that_extends_its_parents_has_its_own_key(runtime):
    """Without its postponed leaf, the box equals the parent's. Three cells put an inner node above it."""
    spec = """var first: seq<0..2 ** 20> = [0]
    var second: seq<0..1> = []
    var third: seq<0..1> = []
    action extend(k in 0..2) when first.len < 5 { first := first + [k] }
    action fill when second.len == 0 { second := [1]; third := [1] }
    """
    assert runtime.explore(spec).counts().states == 2 * (1 + 3 + 9 + 27 + 81)


def test_the_node_table_grows_if_each_level_adds_at_most_one_node(runtime):
    spec = """var count: 0..2 ** 60 - 1
    var phase: 0..2 ** 20 - 1
    action tick when phase == 0 and count < 2000 { phase := 1 }
    action tock when phase == 1 { phase := 0; count += 1 }
    """
    assert runtime.explore(spec).counts().states == 4001
    assert not runtime.get_variable("has_filled_table").value


def test_a_word_of_ones_survives_growth(runtime):
    spec = """var full: set<0..127> = {k for k in 0..127}
    var n: 0..99
    action count { n := (n + 1) mod 100; full := {k for k in 0..127} }
    action remove when n in full and full.len == 128 { full := {k for k in 0..127 if k != n} }
    """
    assert runtime.explore(spec).counts().states == 200


def test_the_states_of_every_worker_are_collected(runtime):
    search = runtime.explore(TREE, threads=3)
    assert_is_whole_grid(search)
    assert search.counts().unreduced == 5**4


def test_workers_join_in_the_middle_of_a_level(runtime, monkeypatch):
    search = runtime.open(TREE)
    search.begin()
    while search.counts().states < 200:
        advance(search)

    search.threads = 3
    with monkeypatch.context() as patch:
        patch.setattr(search._c, "upgrade", lambda: True)
        search.upgrade_code()
    finish(search)
    assert_is_whole_grid(search)


def test_the_hits_of_every_worker_are_collected(runtime):
    witnesses = "".join(f"reachable is_{n} {{ n == {n} }}\n" for n in range(6))
    search = runtime.explore(
        f"var n: 0..5\naction up when n < 5 {{ n += 1 }}\n{witnesses}", threads=3
    )
    assert [hit.level for hit in search.list_decisions().values()] == [1, 2, 3, 4, 5, 6]


#: One step has 64 successors, half of which are outside the search.
FAN = """var a: 0..8
var b: 0..8
action spread when a == 0 { pick x in 1..8; pick y in 1..8; a := x; b := y }
explore while b <= 4
"""


def test_successors_are_stored_in_the_middle_of_a_step(runtime):
    search = runtime.explore(FAN + "invariant inside { not (a == 1 and b == 5) }")
    stored = {read_counters(search, search.get_key(n)) for n in range(search.counts().states)}
    assert stored == {(0, 0), *product(range(1, 9), range(1, 5))}
    assert len(search.list_decisions()) == 1


def test_a_depth_first_path_ends_at_its_hit(runtime):
    search = runtime.open(FAN + "reachable early { a == 1 and b == 2 }")
    search.begin()
    search.switch_to_depth_first()
    finish(search)
    assert search.counts().states == 33
    assert trace_only_hit(search) == [(0, 0), (1, 2)]


@pytest.mark.skipif(mmap.ALLOCATIONGRANULARITY > 4096, reason="the lowered page size is 4 KiB")
@with_each_store
@pytest.mark.parametrize("threads", [1, 2])
def test_spilled_states_are_still_read(runtime, threads, fingerprints, tmp_path):
    search = runtime.open(TREE, fingerprints=fingerprints, threads=threads)
    search.begin()
    with (tmp_path / "states").open("w+b") as file:
        while (event := advance(search)) in CONTINUING:
            if search.counts().states > search.count_stored_before(level=99):
                assert search.spill(file.fileno())  # in the middle of a level
        assert event is Event.FINISHED
        assert (tmp_path / "states").stat().st_size > 0
        assert_is_whole_grid(search)
        assert trace_only_hit(search) == trace_only_hit(runtime.explore(TREE))


@pytest.mark.parametrize("options", [{"nearest": True}, {"seconds": 0}], ids=["nearest", "hurried"])
def test_a_quick_trace_is_a_shortest_run(runtime, options):
    path = trace_only_hit(runtime.explore(NARROW), **options)
    assert (path[0], path[-1]) == ((0, 0, 0, 0), (1, 2, 3, 4))
    assert [math.dist(before, after) for before, after in pairwise(path)] == [1] * 10


def test_the_nearest_predecessors_do_not_depend_on_the_workers(runtime):
    searches = [runtime.explore(NARROW, threads=threads) for threads in (1, 2, 3)]
    assert len({tuple(trace_only_hit(search, nearest=True)) for search in searches}) == 1


def test_a_search_resumes_with_other_workers(runtime):
    saved = runtime.open(TREE, threads=3)
    saved.begin()
    while saved.counts().states < 200:
        advance(saved)

    resumed = runtime.open(TREE, threads=2)
    restore(resumed, saved)
    finish(resumed)
    assert_is_whole_grid(resumed)


#: Each state has only one counter above 0, and the canonical forms have it in a fixed place.
ONE_COUNTER = """symbols S[4]
var count: map<S, 0..{top}> = [s: 0 for s in S]
action up(s in S) when {guard} and count[s] < 200 {{ count[s] += 1 }}
"""


def test_tables_grow_while_canonical_forms_are_renewed(runtime):
    saved = runtime.explore(ONE_COUNTER.format(top=2**60 - 1, guard="s == S.2"))
    resumed = runtime.open(ONE_COUNTER.format(top=2**60 - 1, guard="true"), uses_symmetry=True)
    resumed.renew_forms()
    restore(resumed, saved)
    assert resumed.counts().nodes > 1.5 * saved.counts().nodes
    assert not runtime.get_variable("has_filled_table").value


@with_long_batches
def test_a_table_that_cannot_grow_ends_the_search(runtime):
    search = runtime.open("var n: 0..200\naction spread when n == 0 { pick k in 1..200; n := k }")
    search.begin()
    runtime.get_variable("maps_fail").value = 1
    assert advance(search) is Event.NO_MEMORY
    assert not runtime.get_variable("has_filled_table").value
