"""A summary cites a line only if the failing operation was located."""

from dsmc.histories.linearization import linearizable


def summarise(run_dsmc, path):
    output = run_dsmc("history", "check", "--keyed", "-g", "linearizable", path).output
    return [line for line in output.splitlines() if line.strip().startswith("key ")]


def test_a_limit_in_the_search_for_the_culprit_blames_no_line(run_dsmc, tmp_path, monkeypatch):
    path = tmp_path / "history.edn"
    events = [
        f"{{:process 0, :type :{phase}, :f :{method}, :value [{key} {value}]}}"
        for key in (1, 2)
        for method, value in (("write", 1), ("read", 2), ("write", 3))
        for phase in ("invoke", "ok")
    ]
    path.write_text("\n".join(events))
    assert [", line " in line for line in summarise(run_dsmc, path)] == [True, True]

    def run_out(*_):
        raise MemoryError

    monkeypatch.setattr(linearizable, "narrowed", run_out)
    assert [", line " in line for line in summarise(run_dsmc, path)] == [False, False]
