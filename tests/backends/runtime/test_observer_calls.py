"""How the C engine asks observers: its cache of answers, and their exceptions."""

from __future__ import annotations

import ctypes

import pytest

from dsmc.backends.c.toolchain import build
from dsmc.backends.c.toolchain.tinycc import InMemory
from dsmc.backends.observing import Numbered
from dsmc.backends.python.machine import PythonMachine
from dsmc.checker.api import Options, check, compile_job, load
from dsmc.checker.checkpoints.corrections import list_corrections
from dsmc.engine.outcome import Limits, SearchConfig
from dsmc.reduce.plan import NO_REDUCTIONS
from dsmc.search.api import search
from dsmc.search.goal import Goal
from tests.support.common import ROOT, jobs_of, words

# ----------------------------------------------------------------
# The cache of observer answers in C never confuses two queries.

#: These arguments make a query of more than 65,535 words.
PARAMETERS = ", ".join(f"unused{number}: set<1..4096>" for number in range(1024))
ARGUMENTS = ", ".join(["{}"] * 1024)
#: The invocations of `keep` and `raise` differ only in their events. Only `raise` explains the read.
WIDE_EVENTS = f"""object latch {{
  var level: 0..1 = 0
  fun keep({PARAMETERS}) = level
  fun raise({PARAMETERS}) = 1
  fun get -> seen: 0..1 when seen == level = level
}}
history h: latch
var has_begun: bool
role Writer {{
  on start {{
    atomic {{
      either {{ begin h.raise({ARGUMENTS}) }} or {{ begin h.keep({ARGUMENTS}) }}
      has_begun := true
    }}
  }}
}}
role Reader {{ process {{ await has_begun; begin h.get; end h.get -> 1 }} }}
guarantee linearizable(h)
"""


def test_long_queries_with_different_events(spec):
    (job,) = load(spec(WIDE_EVENTS))
    system = compile_job(job)
    goal = Goal(frozenset(range(len(system.properties))), exhaustive=True)
    found = search(PythonMachine(system), goal, SearchConfig(engine="c", compiler="tcc"), Limits())

    assert found.statistics.engine.name == "c"
    assert [system.properties[number].name for number in found.runs] == ["linearizable"]
    assert "long-observer-query" in [one.name for one in list_corrections(job, system)]


#: Asks each of several queries twice, through a worker's cache and a shared one. It returns how many
#: reached the observer, or -1 after a wrong answer. Two queries differ in their event or their last word.
DRIVER = """
static int calls;
static u64 query_words[1 << 17];

static u32 answer_query(u32 observer, u32 event, const u64 *words, u32 count)
{
    calls++;
    return 2 * words[count - 1] + event;
}

int ask_twice(u32 queries, u32 length)
{
    mutex lock;
    init_mutex(&lock);
    memory shared = {0}, local = {.shared = &shared, .lock = &lock};
    settings options = {.ask_observer = answer_query};
    ctx c = {.memory = &local, .settings = &options};

    int is_right = 1;
    calls = 0;
    for (u32 i = 0; i < 2 * queries; i++) {
        u32 number = i % queries;
        query_words[length - 1] = number / 2;
        is_right &= observe(&c, 0, number % 2, query_words, length) == number;
    }
    forget_answers(&local);
    forget_answers(&shared);
    return is_right ? calls : -1;
}
"""


@pytest.mark.parametrize(("queries", "length"), [(70_000, 2), (4, 70_000)], ids=["many", "long"])
def test_each_query_is_asked_once(queries, length):
    library = InMemory(build.search_text() + DRIVER)
    signature = ctypes.CFUNCTYPE(ctypes.c_int, ctypes.c_uint32, ctypes.c_uint32)
    assert signature(library.address("ask_twice"))(queries, length) == queries


# ----------------------------------------------------------------
# An exception in an observer stops the C engine.


def test_an_observer_without_memory_gives_unknown(monkeypatch):
    def fail(*_):
        raise MemoryError

    monkeypatch.setattr(Numbered, "after", fail)
    jobs = {job.name: job for job in jobs_of(ROOT / "models/linearizable_register.dsm")}
    report = check(jobs["stale"], Options(engine="c", reductions=NO_REDUCTIONS, hunt=False))
    assert words(report)["linearizable"] == "unknown"
    assert "memory" in report.statistics.stopped
