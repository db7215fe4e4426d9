"""The public functions give the same results in several threads as alone, and leave the process as it was."""

import os
import random
import subprocess
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import dsmc
from dsmc.analyses.prove import prove
from dsmc.backends.c.toolchain import build
from dsmc.backends.python.machine import numbered
from dsmc.base.caching import cached_property
from dsmc.checker import api
from dsmc.frontend.compile import compile_job
from dsmc.histories.budget import Budget
from dsmc.histories.formats.reading import read_transactions
from dsmc.histories.isolation.solve import choose
from dsmc.smt import scalar as sc
from dsmc.smt.translation import get_context
from dsmc.smt.workspace import new_workspace
from tests.support.definitions.driving import decide

ROOT = Path(__file__).parents[3]
BALLOTS = """
spec ballots
message Ask
message Vote
role Candidate[2] {
  var won: bool = false
  on start { broadcast Ask to Voter }
  on 4 of Vote from Voter { won := true }
}
role Voter[7] {
  volatile voted: bool = false
  on Ask when not voted { voted := true; reply Vote }
}
invariant one_winner { count(c for c in Candidate if c.won) <= 1 }
"""
#: Z3 cannot decide the invariant.
CUBES = """
spec cubes
var x: 1..100000 in 1..100000
var y: 1..100000 in 1..100000
var z: 1..100000 in 1..100000
invariant fermat { x * x * x + y * y * y != z * z * z }
"""


def load(name, model=""):
    jobs = dsmc.load(ROOT / name)
    return next(job for job in jobs if job.name == model) if model else jobs[0]


def describe(results):
    return [(r.name, r.verdict, r.note, r.trace and r.trace.render("text")) for r in results]


def check(name, model="", **options):
    report = api.check(load(name, model), dsmc.Options(**{"threads": 1, **options}))
    attempts = [(a.reason, a.statistics and a.statistics.states) for a in report.attempts]
    counts = report.statistics.states, report.statistics.transitions
    return describe(report.results), counts, attempts, report.warnings


def run_out_of_time(path):
    options = dsmc.Options(engine="z3", limits=dsmc.Limits(seconds=0.3))
    report = api.check(load(path), options)
    assert report.result("fermat").verdict is dsmc.Verdict.UNKNOWN
    return report.interrupted


def choose_orders(seed):
    """Run the solver of the isolation checker on random clauses."""
    draw = random.Random(seed)
    clauses = {
        frozenset((n, draw.random() < 0.5) for n in draw.sample(range(12), 3)) for _ in range(70)
    }

    def test(made):
        return made, {clause for clause in clauses if all(made[n] == way for n, way in clause)}

    solved = choose(12, test, Budget(None))
    return solved.choice, solved.cycles


def check_logs():
    (job,) = dsmc.load(ROOT / "specs/etcd_election.dsm", dsmc.Overrides(constants=("TERMS=1000",)))
    logs = sorted(ROOT.glob("specs/recordings/etcd_election/*.gz"))
    report = dsmc.check_logs(job, logs, rules=ROOT / "specs/etcd_election.toml", skew=1)
    return report.verdict, report.steps, report.states


def test_mixed_calls_on_four_threads_give_the_results_of_single_calls(spec, unpack_release):
    ballots, cubes = spec(BALLOTS, "ballots.dsm"), spec(CUBES, "cubes.dsm")
    register, commit = "models/linearizable_register.dsm", "models/forgetful_commit.dsm"
    history = unpack_release("0.1.0") / "transactions.edn"
    calls = {
        "solver reductions": lambda: check(ballots),
        "python": lambda: check(commit, "restart", engine="python"),
        "c": lambda: check(commit, "restart", engine="c", threads=2),
        "bounded": lambda: check("models/peterson.dsm", "turn_first", engine="z3", depth=10),
        "lineage": lambda: check(commit, "restart", strategy="lineage"),
        "liveness": lambda: check("models/peterson.dsm", "flags_only"),
        "observer": lambda: check(register, "stale", engine="c"),
        "refinement": lambda: check("models/two_phase_refinement.dsm"),
        "state limit": lambda: check("specs/two_phase.dsm", limits=dsmc.Limits(states=20)),
        "time limit": lambda: run_out_of_time(cubes),
        "prove": lambda: describe(prove(load("specs/tcommit.dsm")).results),
        "graph": lambda: list(dsmc.state_graph(load("specs/tcommit.dsm")).edges(data="label")),
        "logs": check_logs,
        "history": lambda: decide(read_transactions(history), "serializable"),
        "version orders": lambda: [choose_orders(seed) for seed in range(3)],
    }
    order = [*calls, "c", "observer", "bounded", "version orders"]
    random.Random(0).shuffle(order)
    order[:0] = ["solver reductions"] * 4
    with ThreadPoolExecutor(4) as pool:
        together = list(pool.map(lambda name: calls[name](), order))
    alone = {name: call() for name, call in calls.items()}
    for name, result in zip(order, together, strict=True):
        assert result == alone[name], name


COUNTER = """
spec counter
var n: 0..3 = 0
action step when n < 3 { n += 1 }
invariant small { n < 2 }
"""
FIRST_USE = """
import gc, os, signal, sys, threading
from concurrent.futures import ThreadPoolExecutor

import dsmc

def describe_process():
    limits = sys.getrecursionlimit(), sys.get_int_max_str_digits(), gc.get_threshold()
    handlers = signal.getsignal(signal.SIGINT), signal.getsignal(signal.SIGTERM)
    return limits, handlers, dict(os.environ), os.getcwd(), threading.active_count()

def use(name):
    barrier.wait()
    getattr(dsmc, name)
    options = dsmc.Options(engine="z3" if name == "load" else "c", threads=1, depth=3)
    return dsmc.check(dsmc.load(sys.argv[1])[0], options).result("small").steps

before, barrier = describe_process(), threading.Barrier(4)
sys.setswitchinterval(1e-4)
with ThreadPoolExecutor(4) as pool:
    print(*pool.map(use, ("load", "Overrides", "check_logs", "Reductions")))
barrier = threading.Barrier(1)
use("load")  # only the main thread replaces signal handlers
assert describe_process() == before
assert sys.modules["z3.z3"]._main_ctx is None
"""


def test_the_first_use_may_be_in_several_threads_and_changes_no_settings(spec):
    done = subprocess.run(
        [sys.executable, "-c", FIRST_USE, spec(COUNTER)],
        env=os.environ | {"PYTHONPATH": str(ROOT)},
        capture_output=True,
        text=True,
        check=False,
    )
    assert (done.returncode, done.stdout, done.stderr) == (0, "2 2 2 2\n", "")


def test_a_workspace_shares_no_term_and_no_context():
    flag, context = sc.flag("a"), get_context()
    with new_workspace():
        assert sc.flag("a") is sc.flag("a") is not flag
        assert get_context() is not context
    assert (sc.flag("a"), get_context()) == (flag, context)


def test_a_compilation_continues_while_another_check_waits_for_it():
    text = "int shared_answer(void) { return 42; }"
    first, second = (build.order(text, build.MODEL_FLAGS) for _ in range(2))
    build.give_up(first)
    assert second.library().shared_answer() == 42


def test_the_numbers_of_an_observer_in_use_survive_eviction():
    observer = compile_job(load("models/linearizable_register.dsm", "stale")).observers[0]
    numbers = numbered(observer)
    numbered.cache_clear()
    assert numbered(observer) is numbers


def test_instances_compute_a_cached_property_at_the_same_time():
    barrier = threading.Barrier(2, timeout=60)

    class Waiter:
        @cached_property
        def arrival(self):
            return barrier.wait()

    with ThreadPoolExecutor(2) as pool:
        assert set(pool.map(lambda _: Waiter().arrival, range(2))) == {0, 1}
