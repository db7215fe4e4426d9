"""--jobs and --cluster. The tests share one Ray instance with two nodes on loopback."""

from __future__ import annotations

import json
import operator
import os
import shutil
import signal
import socket
import subprocess
import sys
import time
from contextlib import contextmanager, suppress
from functools import partial
from pathlib import Path
from subprocess import PIPE

import psutil
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from dsmc.analyses.simulation import simulate
from dsmc.backends.python.machine import PythonMachine
from dsmc.base import cluster
from dsmc.base.diagnostics import Mistakes
from dsmc.base.executor import WorkerLost, open_executor
from dsmc.base.frozen import replace
from dsmc.checker.api import Options, check, compile_job, load
from dsmc.checker.plan.placement import Obstacle, find_obstacle
from dsmc.checker.plan.requests import Attempt, Reason
from dsmc.checker.plan.supervisors import Deadline
from dsmc.engine.outcome import Engine, Limits, SearchConfig
from dsmc.engine.simulate import Plan
from dsmc.engine.stop import Cause
from dsmc.frontend.project import Overrides
from dsmc.ir.system import APART
from dsmc.reduce.plan import NO_REDUCTIONS, Reductions
from dsmc.traces.runs.validate import decides
from tests.support import plain_search
from tests.support.agreement import all_of
from tests.support.common import ROOT, jobs_of, system_of, words
from tests.support.processes import heed_interrupts, lives, until
from tests.support.random_systems import all_kinds

STORE = """spec store
const V: 0..1 = 1
message Put
message Done
message Get
message Got(v: 0..1)
history reg: register<0..1> = 0
role Server {
  volatile value: 0..1 = 0
  on Put from c { value := V; reply Done }
  on Get from c { reply Got(value) }
}
role Client {
  process {
    begin reg.write(1)
    send Put to Server.1
    receive { Done { end reg.write } }
    begin reg.read
    send Get to Server.1
    receive { Got(v) { end reg.read -> v } }
  }
}
"""
LINEARIZABLE = STORE.replace("role Client", "role Client[3]") + "guarantee linearizable(reg)\n"
COUNTER = """spec counter
const N: 1..4 = 2
var x: 0..5 = 0
action up { require x < N; x += 1 }
invariant small { x < 3 }
model low { const N = 2 }
model high { const N = 4 }
"""
GROWING = """spec growing
message M
role A {
  var n: 0..1 = 0
  action go { send M to A.1 }
  on M { n := 1 }
}
invariant small { A.1.n < 2 }
"""
INDEPENDENT = """spec independent
role A[4] {
  var n: 0..3 = 0
  action up when n < 3 { n += 1 }
}
invariant unfinished { exists a in A: a.n < 3 }
"""
ENDLESS = """spec endless
var x: 0..1000000 = 0
var y: 0..1000000 = 0
action right { require x < 1000000; x += 1 }
action up { require y < 1000000; y += 1 }
invariant near { x + y < 2 }
invariant natural { x + y >= 0 }
eventually far { x == 1000000 }
"""
COMMANDS = {
    "test": (COUNTER,),
    "classify": (STORE,),
    "mutate": (COUNTER,),
    "solve": (COUNTER, "-m", "low", "--for", "N"),
    "simulate": (COUNTER, "--runs", "5"),
}


UNREDUCED = Options(
    engine="c",
    threads=1,
    reductions=NO_REDUCTIONS,
    minimise=False,
    hunt=False,
)
REDUCED = replace(UNREDUCED, reductions=Reductions(after=0))


def load_twophase(size):
    return load(ROOT / "bench/peers/twophase.dsm", Overrides((f"N={size}",)))[0]


def load_model(file, name):
    job = next(job for job in jobs_of(ROOT / f"models/{file}.dsm") if job.name == name)
    return replace(job, expectations=())


def summarise(report):
    s = report.statistics
    results = [(r.name, r.verdict, r.steps) for r in report.results]
    return results, s.states, s.transitions, s.initial, s.depth, s.unreduced, s.complete, s.stopped


def at_depth(depth, action):
    """Return a watcher that acts once."""
    pending = [action]
    return lambda now: pending and now.depth == depth and pending.pop()()


def kill_first_worker():
    with cluster.connect("local") as connection:
        kill_actor(connection.actors[0])


def kill_actor(actor):
    psutil.Process(*cluster.fetch([actor.__ray_call__.remote(lambda _: os.getpid())])).kill()


def press_ctrl_c(*_):
    raise KeyboardInterrupt


def before_observer_query(monkeypatch, number, action):
    """Call `action` with the observer server, while a worker waits. List each query's batch."""
    from dsmc.search.cluster.observers import ObserverServer

    class Server(ObserverServer):
        def __init__(self, *arguments):
            super().__init__(*arguments)
            self._original, self._resolve = self._resolve, self._count

        def _count(self, query):
            queries.append(self._queries)
            if len(queries) == number:
                action(self)
            return self._original(query)

    queries = []
    monkeypatch.setattr("dsmc.search.cluster.space.ObserverServer", Server)
    return queries


@pytest.fixture
def invoke(run_dsmc):
    return partial(run_dsmc, catch_exceptions=False)


def assert_same_output(invoke, spec, command, *where):
    def drop_times(pairs):
        return {k: v for k, v in pairs if not isinstance(v, float) and "second" not in k}

    text, *rest = COMMANDS[command]
    runs = [invoke(command, spec(text), *rest, "--json", *flags) for flags in ((), where)]
    assert runs[0].exit_code == runs[1].exit_code < 2, runs[1].output
    serial, parallel = (json.loads(run.stdout, object_pairs_hook=drop_times) for run in runs)
    assert serial == parallel


@pytest.mark.not_in_ci("mutate")
@pytest.mark.parametrize("command", ["mutate", "simulate"])
def test_local_jobs_give_the_serial_output(invoke, spec, command):
    assert_same_output(invoke, spec, command, "--jobs", 2)


def test_a_search_of_a_few_seconds_stays_local():
    attempt = Attempt(Reason.SHORTEST_TRACE, frozenset(), SearchConfig(engine="c", cluster="local"))
    assert not find_obstacle(attempt)
    assert find_obstacle(replace(attempt, supervisors=(Deadline(3),))) == Obstacle(
        "the search is short", on_worker=False
    )


def test_a_check_stays_connected(spec, monkeypatch):
    events = []

    @contextmanager
    def connect(*_):
        yield
        events.append("closed")

    monkeypatch.setattr(cluster, "connect", connect)
    check(load(spec(COUNTER))[0], Options(cluster="local"), lambda _: events.append("progress"))
    assert events[-2:] == ["progress", "closed"]


def test_only_the_folders_of_killed_runs_are_removed(tmp_path, monkeypatch):
    monkeypatch.setenv("RAY_TMPDIR", str(tmp_path))
    (tmp_path / "dsmc-unknown").mkdir()
    script = "import os, dsmc.base.cluster as c\nwith c._make_folder(): os._exit(0)"
    with cluster._make_folder() as running:
        subprocess.run([sys.executable, "-c", script], cwd=ROOT, check=True)
        assert len([*tmp_path.iterdir()]) == 3
        with cluster._make_folder():
            pass
        assert {*tmp_path.iterdir()} == {Path(running), tmp_path / "dsmc-unknown"}


def test_missing_ray_is_a_coded_error(invoke, spec, monkeypatch):
    monkeypatch.setitem(sys.modules, "ray", None)
    result = invoke("test", spec(COUNTER), "--cluster", "local")
    assert result.exit_code == 2
    assert "D732" in result.stderr
    assert 'pip install "ray>=' in result.stderr


@pytest.mark.parametrize("address", ["127.0.0.1:{}", "127.0.0.1", "127.0.0.1:99999"])
def test_an_unreachable_cluster_is_a_coded_error(invoke, spec, address):
    pytest.importorskip("ray")
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        address = address.format(closed.getsockname()[1])
        result = invoke("mutate", spec(COUNTER), "--cluster", address, "--json")
    assert result.exit_code == 2
    assert json.loads(result.stdout)[0]["mistakes"][0]["code"] == "D740"


@pytest.mark.parametrize("command", [*COMMANDS, "check", "tolerate"])
@pytest.mark.parametrize("error", ["invariant {", "invariant wrong { x }"])
def test_errors_are_reported_before_ray_starts(invoke, spec, monkeypatch, command, error):
    monkeypatch.delattr(cluster, "start_private")
    rest = COMMANDS.get(command, ())[1:]
    arguments = command, spec(COUNTER + error), *rest
    assert invoke(*arguments, "--cluster", "local").stderr == invoke(*arguments).stderr
    with pytest.raises(Mistakes):
        check(load(arguments[1])[0], Options(cluster="local"))


@pytest.mark.parametrize(
    ("version", "address"), [("2.60.1", "local"), ("2.62.0", "local"), ("2.51.0", "auto")]
)
def test_an_untested_ray_is_refused(invoke, spec, monkeypatch, version, address):
    monkeypatch.setattr(pytest.importorskip("ray"), "__version__", version)
    monkeypatch.delattr(cluster, "_make_folder")
    monkeypatch.delattr(cluster, "_find_cluster")
    result = invoke("check", spec(COUNTER), "--cluster", address)
    assert result.exit_code == 2
    assert "D760" in result.stderr


#: Stock Ray listens on all interfaces and probes outside addresses, so it gets its own namespaces.
ISOLATED = "unshare --map-root-user --net --pid --fork --kill-child --mount-proc".split()
JOIN = """
ip link set lo up && ip address add 10.9.0.1/32 dev lo || exit
dsmc() { "$0" -m dsmc check bench/peers/twophase.dsm -D N=3 --no-reductions --engine c --json "$@"; }
dsmc --cluster auto > "$RAY_TMPDIR/absent"
export RAY_AUTH_MODE=token RAY_AUTH_TOKEN=right
"$0" -m ray.scripts.scripts start --head --node-ip-address 10.9.0.1 --num-cpus 1 \\
  --object-store-memory 100000000 --include-dashboard false --disable-usage-stats || exit
dsmc --cluster localhost:6379 > "$RAY_TMPDIR/localhost"
dsmc --cluster auto --search depth > "$RAY_TMPDIR/auto"
RAY_AUTH_TOKEN=wrong dsmc --cluster auto > "$RAY_TMPDIR/refused"
"""


def test_an_ordinary_head_node_is_joined():
    pytest.importorskip("ray")
    if not all(map(shutil.which, ("unshare", "ip"))) or subprocess.call([*ISOLATED, "true"]):
        pytest.skip("needs network namespaces")
    with cluster._make_folder() as folder:
        own = {name: value for name, value in os.environ.items() if not name.startswith("RAY_")}
        run = subprocess.run(
            [*ISOLATED, "sh", "-c", JOIN, sys.executable],
            env=own | {"RAY_TMPDIR": folder, "HOME": folder},
            cwd=ROOT,
            capture_output=True,
            text=True,
            check=False,
        )
        for name, expected in {
            "absent": "no Ray cluster is running",
            "localhost": "partitioned among 1 worker",
            "auto": "searched on one worker",
            "refused": "RAY_AUTH_TOKEN",
        }.items():
            assert expected in Path(folder, name).read_text(), run.stderr


@pytest.mark.not_in_ci("2")
@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGKILL])
def test_a_signal_leaves_no_process_behind(number):
    pytest.importorskip("ray")
    arguments = "check bench/peers/twophase.dsm -D N=11 --no-reductions --cluster local --workers 2"
    command = [sys.executable, "-m", "dsmc", *arguments.split()]
    with psutil.Popen(
        command,
        cwd=ROOT,
        stdout=PIPE,
        stderr=PIPE,
        text=True,
        preexec_fn=heed_interrupts,
        process_group=0,
    ) as process:
        children = set()

        def is_searching():
            assert process.poll() is None, process.communicate()
            time.sleep(0.2)  # listing the processes is expensive
            children.update(process.children(recursive=True))
            with suppress(psutil.Error):
                return any(
                    "Worker.exchange" in " ".join(c.cmdline()) for c in children if lives(c.pid)
                )

        try:
            until(is_searching, 300)
        finally:
            with suppress(ProcessLookupError):
                os.killpg(process.pid, number)
        output, errors = process.communicate()
    if number == signal.SIGINT:
        assert (process.returncode, errors) == (3, "")
        assert "interrupted" in output
    until(lambda: not any(lives(child.pid) for child in children), 10)


@pytest.fixture(scope="class")
def instance():
    pytest.importorskip("ray")
    with cluster.start_private([1, 1]) as instance, cluster.connect(instance.address) as connection:
        connection.divide(0, 0, None)  # while both nodes are free
        yield instance


@pytest.fixture(scope="class")
def address(instance):
    return instance.address


class TestOnRay:
    @pytest.mark.not_in_ci(but=["simulate"])
    @pytest.mark.parametrize("command", COMMANDS)
    def test_tasks_give_the_serial_output(self, invoke, address, spec, command):
        assert_same_output(invoke, spec, command, "--cluster", address)

    def test_every_socket_is_on_loopback(self, address):
        children = [p for p in psutil.Process().children(recursive=True) if p.status() != "zombie"]
        ends = {
            end.ip
            for p in children
            for c in p.net_connections()
            for end in (c.laddr, c.raddr)
            if end
        }
        assert {ip.removeprefix("::ffff:") for ip in ends} == {"127.0.0.1"}
        assert not any("dashboard.py" in word for p in children for word in p.cmdline())

    def test_another_version_is_refused(self, address, monkeypatch):
        monkeypatch.setattr("dsmc.base.version.__version__", "0.0.0")
        with pytest.raises(
            Mistakes, match=r"D741]: node 127.0.0.1 has .* but this is dsmc 0\.0\.0"
        ):
            cluster._check_versions(cluster.Cluster(address))

    def test_a_failing_task_affects_only_its_own_result(self, address):
        tasks = [partial(os._exit, 1), partial(abs, -1), partial(int, "x")]
        with open_executor(2, address) as executor:
            results = executor.map(operator.call, tasks)
            assert isinstance(next(results), WorkerLost)
            assert next(results) == 1
            with pytest.raises(ValueError, match="invalid literal"):
                next(results)

    def test_a_task_whose_worker_dies_has_three_attempts(self, address, tmp_path):
        attempts = tmp_path / "attempts"
        code = f"import os; print('.', end='', file=open({str(attempts)!r}, 'a'), flush=True); os._exit(1)"
        with open_executor(1, address) as executor:
            (result,) = executor.map(exec, [code])
        assert isinstance(result, WorkerLost)
        assert attempts.read_text() == "..."

    @pytest.mark.not_in_ci("2", "4")
    @pytest.mark.parametrize("workers", [1, 2, 4])
    def test_counts_and_trace_lengths_are_the_local_ones(self, address, workers):
        for job, name in (
            (load_twophase(4), "consistent"),
            (load_model("two_phase_commit", "unlogged_restart"), "agreement"),
        ):
            options = replace(UNREDUCED, properties=(name,), to_the_end=True)
            report = check(job, replace(options, cluster=address, workers=workers))
            assert f"partitioned among {workers}" in report.notes[0]
            assert summarise(report) == summarise(check(job, options))

    def test_actors_reserve_their_nodes_until_tasks_need_them(self, address):
        import ray

        check(load_twophase(4), replace(UNREDUCED, cluster=address))
        with cluster.connect(address) as connection:
            asked = [
                actor.__ray_call__.remote(
                    lambda worker: (
                        ray.get_runtime_context().get_node_id(),
                        ray.get_runtime_context().get_assigned_resources(),
                        worker._memory_limit,
                    )
                )
                for actor in connection.actors
            ]
            nodes, reserved, limits = zip(*cluster.fetch(asked), strict=True)
            assert sorted(nodes) == [*connection.list_nodes()]
        assert list(reserved) == [{"CPU": 1, "memory": limit} for limit in limits]
        until(lambda: not cluster._measure_free())
        with open_executor(2, address) as executor:
            assert list(executor.map(abs, [-1])) == [1]

    def test_another_job_keeps_its_node(self, address):
        import ray

        with cluster.connect(address) as connection:
            connection.kill_actors()
            busy, free = connection.list_nodes()
        other = ray.remote(**cluster.place_on(busy) | {"num_cpus": 1})(type("Job", (), {})).remote()
        until(lambda: [*cluster._measure_free()] == [free])
        shares = cluster.Cluster(address).divide(0, 0, None)
        ray.kill(other)
        assert [share.node for share in shares] == [free]

    def test_ray_is_not_patched_here(self, address):
        from ray._private import node, ray_constants, worker

        assert sys.platform != "linux" or ray_constants.ENABLE_RAY_CLUSTER
        assert worker.print_worker_logs.__module__ == worker.__name__
        assert node.Node.start_api_server.__module__ == node.__name__

    def test_notices_of_ray_stay_out_of_json(self, invoke, address, monkeypatch):
        from dsmc.search.cluster.space import Coordinator

        real_advance = Coordinator.advance

        def advance(self, before_round):
            monkeypatch.setattr(Coordinator, "advance", real_advance)
            kill_first_worker()
            until(lambda: sys.stderr.flush() or b"raylet" in sys.stderr.buffer.getvalue())
            self.advance(before_round)

        # Ray would withhold the notice if another test had killed a worker in the last five seconds.
        monkeypatch.setattr("ray._private.ray_logging.RAY_DEDUP_LOGS", False)
        monkeypatch.setattr(Coordinator, "advance", advance)
        arguments = "-D N=4 --no-reductions --engine c --no-cache --json --cluster".split()
        result = invoke("check", ROOT / "bench/peers/twophase.dsm", *arguments, address)
        assert "raylet" in result.stderr
        assert json.loads(result.stdout)[0]["spec"] == "twophase"

    @settings(max_examples=settings.default.max_examples // 2)
    @given(text=st.one_of(*all_kinds().values()))
    def test_random_systems(self, address, text):
        machine = PythonMachine(system_of(text))
        wanted = frozenset(
            n for n, p in enumerate(machine.system.properties) if not isinstance(p, APART)
        )
        search = partial(plain_search.search, machine, wanted, limits=Limits(5000), to_the_end=True)
        local = search(SearchConfig(engine="python"))
        if local.statistics.complete:
            found = search(SearchConfig(cluster=address))
            assert all_of(found)[0] == all_of(local)[0]
            assert {n: r.length for n, r in found.decided.items()} == {
                n: r.length for n, r in local.decided.items()
            }
            assert all(decides(machine, n, run) for n, run in found.decided.items())

    @pytest.mark.not_in_ci("exact")
    @pytest.mark.parametrize("store", ["exact", "fingerprint"])
    def test_a_reduced_search_survives_a_killed_worker(self, address, store):
        job, options = (
            load_model("paxos", "own_value"),
            replace(REDUCED, properties=("agreement",), store=store),
        )
        report = check(job, replace(options, cluster=address), at_depth(5, kill_first_worker))
        assert any("rollbacks" in a.statistics.engine.note for a in report.attempts if a.statistics)
        assert "symmetry" in report.statistics.reductions
        assert summarise(report) == summarise(check(job, options))

    def test_guarantees_are_partitioned_with_monitors(self, address):
        job, options = (
            load_model("session_guarantees", "sticky"),
            replace(REDUCED, properties=("read_your_writes",)),
        )
        report = check(job, replace(options, cluster=address))
        assert "partitioned" in report.notes[0]
        assert summarise(report) == summarise(check(job, options))

    @pytest.mark.parametrize(
        ("value", "options", "verdict"),
        [
            (1, UNREDUCED, "holds"),
            (0, replace(REDUCED, threads=2), "violated"),
        ],
    )
    def test_observer_states_survive_a_killed_worker(self, address, spec, value, options, verdict):
        (job,) = load(spec(LINEARIZABLE), Overrides((f"V={value}",)))
        options = replace(options, properties=("linearizable",))
        report = check(job, replace(options, cluster=address), at_depth(2, kill_first_worker))
        assert any("rollbacks" in a.statistics.engine.note for a in report.attempts if a.statistics)
        assert compile_job(job).observers
        assert ("symmetry" in report.statistics.reductions) == options.reductions.symmetry
        assert words(report)["linearizable"] == verdict
        assert summarise(report) == summarise(check(job, options))

    def test_an_unanswered_observer_query_is_unknown(self, address, spec, monkeypatch):
        monkeypatch.setattr(
            "dsmc.search.cluster.observers.ObserverServer.serve_until",
            lambda server, _: server.close(),
        )
        report = check(load(spec(LINEARIZABLE))[0], replace(UNREDUCED, cluster=address))
        assert report.statistics.cause is Cause.PARTITION_LOST
        assert words(report)["linearizable"] == "unknown"

    @pytest.mark.parametrize("guarantee", ["sequential", "causal"])
    def test_observers_survive_a_killed_relay(self, address, spec, monkeypatch, guarantee):
        text = LINEARIZABLE.replace("linearizable", guarantee)
        (job,) = load(spec(text), Overrides(("V=0",)))
        queries = before_observer_query(monkeypatch, 5, lambda server: kill_actor(server._relay))
        options = replace(UNREDUCED, to_the_end=True)
        report = check(job, replace(options, cluster=address))
        assert 5 < len(set(queries)) < len(queries) / 2
        assert words(report)[guarantee] == "violated"
        assert summarise(report) == summarise(check(job, options))

    def test_ctrl_c_during_an_observer_query(self, address, spec, monkeypatch):
        before_observer_query(monkeypatch, 5, press_ctrl_c)
        options = replace(UNREDUCED, cluster=address)
        report = check(load(spec(LINEARIZABLE))[0], options)
        assert report.interrupted
        assert words(report)["linearizable"] == "unknown"
        assert check(load_twophase(3), options).statistics.complete

    @pytest.mark.parametrize("options", [UNREDUCED, REDUCED, replace(REDUCED, engine="python")])
    def test_liveness_runs_on_one_worker(self, address, spec, options):
        liveness = "eventually done { forall a in A: a.n == 3 }\neventually beyond { exists a in A: a.n > 3 }"
        (job,) = load(spec(INDEPENDENT.replace("action", "fair action") + liveness))
        options = replace(options, reductions=options.reductions.without(["quiescence"]))
        report = check(job, replace(options, cluster=address))
        assert "searched on one worker: liveness" in report.notes[0]
        assert (words(report)["done"], words(report)["beyond"]) == ("holds", "violated")
        assert summarise(report) == summarise(check(job, options))

    def test_a_depth_first_trace_gets_local_observer_numbers(self, address, spec):
        (job,) = load(spec(LINEARIZABLE), Overrides(("V=0",)))
        check(job, UNREDUCED)  # numbers the observer's states in another order
        options = replace(UNREDUCED, order="depth", properties=("linearizable",))
        report = check(job, replace(options, cluster=address))
        assert "searched on one worker: the search is depth-first" in report.notes[0]
        assert words(report)["linearizable"] == "violated"
        assert summarise(report) == summarise(check(job, options))

    def test_ctrl_c_keeps_the_result_of_one_worker(self, address, spec):
        options = replace(UNREDUCED, cluster=address)
        report = check(load(spec(ENDLESS))[0], options, lambda now: now.decided and press_ctrl_c())
        assert report.interrupted
        assert [words(report)[p] for p in ("near", "natural", "far")] == [
            "violated",
            "unknown",
            "unknown",
        ]

    @pytest.mark.parametrize(
        ("limits", "cause"),
        [
            (Limits(states=100), Cause.STATE_LIMIT),
            (Limits(seconds=2), Cause.TIME_LIMIT),
            (Limits(memory=200 << 20), Cause.MEMORY_LIMIT),
        ],
    )
    def test_limits_apply_on_one_worker(self, address, spec, limits, cause):
        report = check(load(spec(ENDLESS))[0], replace(UNREDUCED, cluster=address, limits=limits))
        assert "searched on one worker" in report.notes[0]
        assert (report.statistics.cause, words(report)["natural"]) == (cause, "unknown")

    @pytest.mark.parametrize(("kills", "verdict"), [(1, "holds"), (3, "unknown")])
    def test_a_search_on_one_worker_starts_over(self, address, kills, verdict):
        pending = [kill_actor] * kills
        with cluster.connect(address) as connection:
            report = check(
                load_twophase(4),
                replace(UNREDUCED, cluster=address, order="depth"),
                lambda _: pending and pending.pop()(connection.actors[0]),
            )
        assert not pending
        assert words(report)["consistent"] == verdict

    @pytest.mark.parametrize(
        ("text", "scheduler", "engine"),
        [
            (INDEPENDENT, "uniform", "python"),
            (INDEPENDENT, "pct", "python"),
            (GROWING + "invariant idle { A.1.n == 0 }", "swarm", "c"),
            (LINEARIZABLE.replace(":= V", ":= 0"), "uniform", "python"),
        ],
        ids=["uniform", "pct", "bags", "observer"],
    )
    def test_divided_runs_are_the_serial_ones(self, address, spec, text, scheduler, engine):
        run = partial(
            simulate, *load(spec(text)), Plan(20, 30, 1, scheduler), engine=engine, minimise=False
        )
        serial, divided = (
            replace(run(parallel=where).simulated, seconds=0.0, engine=Engine())
            for where in (None, Options(cluster=address, workers=3))
        )
        assert serial.decided
        assert divided == serial

    def test_an_unbounded_channel_is_detected(self, address, spec):
        (job,) = load(spec(GROWING))
        report = check(job, replace(UNREDUCED, cluster=address, limits=Limits(200)))
        assert report.attempts[0].statistics.cause is Cause.UNBOUNDED_CHANNEL
        assert words(report) == words(check(job, UNREDUCED))

    def test_a_stopped_search_is_unknown(self, address):
        job, options = load_twophase(4), replace(UNREDUCED, cluster=address)
        limited = check(job, replace(options, limits=Limits(100)))
        interrupted = check(job, options, at_depth(3, press_ctrl_c))
        assert limited.statistics.cause is Cause.STATE_LIMIT
        assert interrupted.interrupted
        assert words(limited)["consistent"] == words(interrupted)["consistent"] == "unknown"

    def test_the_memory_limit_applies_to_workers(self, address):
        machine = PythonMachine(compile_job(load_twophase(4)))
        found = plain_search.search(
            machine,
            frozenset(),
            SearchConfig(cluster=address),
            limits=Limits(memory=1 << 20),
            to_the_end=True,
        )
        assert (found.statistics.cause, found.statistics.complete) == (Cause.MEMORY_LIMIT, False)

    def test_giving_up_on_a_worker_is_unknown(self, address, monkeypatch):
        monkeypatch.setattr("dsmc.search.cluster.space._ATTEMPTS", 1)
        report = check(
            load_twophase(4), replace(UNREDUCED, cluster=address), at_depth(5, kill_first_worker)
        )
        assert report.statistics.cause is Cause.PARTITION_LOST
        assert words(report)["consistent"] == "unknown"
        assert "was lost" in report.result("consistent").note
        assert any("ray status" in note for note in report.notes)

    def test_losing_a_node_with_its_saved_levels_is_unknown(self, instance):
        raylets = [p for p in psutil.Process().children(recursive=True) if p.name() == "raylet"]
        watch = at_depth(14, max(raylets, key=psutil.Process.create_time).terminate)
        report = check(load_twophase(8), replace(UNREDUCED, cluster=instance.address), watch)
        assert report.statistics.cause is Cause.PARTITION_LOST
        assert words(report)["consistent"] == "unknown"
