"""The executor, and the values that it sends between processes."""

import multiprocessing
import operator
import os
import pickle
import time
from functools import partial

import pytest

from dsmc.base.diagnostics import Mistakes
from dsmc.base.diagnostics.render import render_all
from dsmc.base.executor import WorkerLost, open_executor
from dsmc.checker.api import Options, check, load
from dsmc.traces.render import RENDERERS
from tests.support.common import ROOT


@pytest.mark.parametrize("workers", [1, 2])
def test_results_and_exceptions_come_in_task_order(workers):
    tasks = [partial(time.sleep, 0.2), partial(abs, -1), partial(abs, -2), partial(int, "x")]
    done = []
    with open_executor(workers) as executor:
        results = executor.map(operator.call, tasks, lambda: done.append(1))
        assert [next(results) for _ in range(3)] == [None, 1, 2]
        assert len(done) >= 3
        with pytest.raises(ValueError, match="invalid literal"):
            next(results)


def test_a_dead_worker_loses_only_its_task():
    tasks = [partial(os._exit, 7), partial(os._exit, 7), partial(abs, -1)]
    lost = WorkerLost("the worker process exited with code 7")
    with open_executor(2) as executor:
        assert list(executor.map(operator.call, tasks)) == [lost, lost, 1]


def test_cancelling_stops_running_tasks():
    with open_executor(2) as executor:
        results = executor.map(time.sleep, [0, 600, 600])
        next(results)
        results.close()
        assert list(executor.map(abs, [-1, -2, -3])) == [1, 2, 3]
    assert not multiprocessing.active_children()


def transfer(value):
    return pickle.loads(pickle.dumps(value))


@pytest.mark.not_in_ci("linearizable_register")
@pytest.mark.parametrize(("name", "index"), [("peterson", 2), ("linearizable_register", 0)])
def test_jobs_and_reports_survive_pickling(name, index):
    def draw(report):
        return [show(r.trace) for r in report.results if r.trace for show in RENDERERS.values()]

    job = load(ROOT / "models" / f"{name}.dsm")[index]
    assert draw(transfer(check(transfer(job)))) == draw(check(job)) != []


@pytest.mark.parametrize("value", ["true", "missing"])
def test_errors_keep_their_places_without_the_file(spec, value):
    path = spec(f"spec s\nvar x: bool = {value}\n")
    job = transfer(load(path)[0])
    path.unlink()
    with pytest.raises(Mistakes) as raised:
        check(job, Options(properties=("absent",)))
    text = render_all(transfer(raised.value).diagnostics)
    assert text == render_all(raised.value.diagnostics)
    assert ("spec.dsm:2:15" in text) == (value == "missing")
