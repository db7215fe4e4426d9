"""A limit ends the search for fair components, and leaves the property unknown."""

import pytest

import dsmc
from dsmc.base.limits import Interrupts, LimitReached, make_interrupter
from dsmc.checker import api
from dsmc.engine.liveness import patterns
from dsmc.reduce.plan import NO_REDUCTIONS
from dsmc.search.native.binding import graph

#: Each decomposition removes only one chunk, so there are as many as chunks.
UPLOAD = """
var sent: 0..5 = 0
strong fair action send_chunk(n in 0..4) when sent == n { sent := n + 1 }
action break_connection when sent < 5 { sent := 0 }
eventually uploaded { sent == 5 }
"""


@pytest.fixture
def check_upload(tmp_path):
    (tmp_path / "spec.dsm").write_text(UPLOAD)
    (job,) = dsmc.load(tmp_path / "spec.dsm")

    def check(engine):
        options = dsmc.Options(engine=engine, reductions=NO_REDUCTIONS, hunt=False)
        return api.check(job, options).result("uploaded")

    return check


def reach_limit():
    make_interrupter()(LimitReached("time", 7))


def test_c_gives_up_when_it_is_cancelled(check_upload, monkeypatch):
    assert check_upload("c").verdict is dsmc.Verdict.HOLDS
    handles = []
    close = graph.FairComponents.close

    class CancelledAtOnce(Interrupts):
        """Does what the timer thread does at a limit."""

        def __enter__(self):
            super().__enter__()
            reach_limit()
            self.cancel()

    def record_handle(components):
        handles.append(components._handle)
        close(components)

    monkeypatch.setattr(graph, "Interrupts", CancelledAtOnce)
    monkeypatch.setattr(graph.FairComponents, "close", record_handle)
    result = check_upload("c")
    assert (result.verdict, result.note) == (dsmc.Verdict.UNKNOWN, "the limit of 7 seconds")
    assert handles == [None], "C must return no result"


def test_python_polls_while_it_decomposes(check_upload, monkeypatch):
    find_fair_components = patterns.find_fair_components
    finished = []

    def search_after_limit(*arguments):
        reach_limit()
        finished.append(list(find_fair_components(*arguments)))
        return finished[-1]

    monkeypatch.setattr(patterns, "find_fair_components", search_after_limit)
    result = check_upload("python")
    assert (result.verdict, result.note) == (dsmc.Verdict.UNKNOWN, "the limit of 7 seconds")
    assert not finished
