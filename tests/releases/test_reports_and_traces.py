"""Today's reports and traces contain all that the stored ones do, so one program can read both."""

import json
from pathlib import Path

import pytest

#: Objects whose keys are names from the spec or phrases of the report.
OPEN_OBJECTS = (
    "/abstract/state",
    "/asked",
    "/component_assumptions",
    "/constant_values",
    "/constants",
    "/explosion/faults",
    "/explosion/values",
    "/ids/names",
    "/majorities",
    "/nodes",
    "/parameters",
    "/states",
    "/time_spent",
    "/verified",
)
#: The account of the search, whose entries depend on the engines that ran.
VARYING = ("/attempts/", "/reductions/", "/time_spent/")
#: The keys of ITF with text for people, or with the display of a message in flight.
PROSE = {"description", "format-description", "message"}


def read_json(path):
    return json.loads(Path(path).read_text(encoding="utf-8"))


def list_keys(value, path=""):
    if isinstance(value, dict):
        for key, item in value.items():
            yield f"{path}/{key}"
            yield from list_keys(item, f"{path}/{key}")
    elif isinstance(value, list):
        for item in value:
            yield from list_keys(item, path)


def list_typed_keys(value, path=""):
    """Yield the path of each value, followed by its type unless it is an object or null."""
    if isinstance(value, list):
        yield f"{path} list"
        for item in value:
            yield from list_typed_keys(item, path)
    elif isinstance(value, dict):
        yield path
        if not path.endswith(OPEN_OBJECTS):
            for key, item in value.items():
                yield from list_typed_keys(item, f"{path}/{key}")
    elif value is None:
        yield path
    elif path.endswith("/format"):
        yield f"{path} {value}"
    elif type(value) in (int, float):
        yield f"{path} number"
    else:
        yield f"{path} {type(value).__name__}"


def assert_keeps_typed_keys(stored, written):
    wanted = {key for key in list_typed_keys(stored) if not key.startswith(VARYING)}
    found = set(list_typed_keys(written))
    without_types = {key.rpartition(" ")[0] for key in found}  # a null may have become a value
    assert wanted <= found | without_types


def list_verdicts(reports):
    return {(result["name"], result["verdict"]) for result in reports[0]["properties"]}


def assert_contains_itf(stored, written, path=""):
    if isinstance(stored, dict):
        for key in stored.keys() - {"vars"}:
            assert key in written or key == "message", f"{path}/{key} is missing"
            if key not in PROSE:
                assert_contains_itf(stored[key], written[key], f"{path}/{key}")
    elif isinstance(stored, list):
        assert len(stored) == len(written), path
        for index, item in enumerate(stored):
            assert_contains_itf(item, written[index], f"{path}/{index}")
    else:
        assert stored == written, path


def test_the_first_report_keeps_its_keys(unpack_release, run_dsmc, monkeypatch):
    monkeypatch.chdir(unpack_release("0.1.0"))
    faults = "restart Coordinator at most 1"
    now = run_dsmc("check", "forgetful_commit.dsm", "--json", "--faults", faults)
    assert now.exit_code == 1
    assert set(list_keys(read_json("report.json"))) <= set(list_keys(json.loads(now.stdout)))


@pytest.mark.parametrize(
    ("version", "spec", "model", "name"),
    [
        ("0.11.0", "late.dsm", "unfenced", "strict_linearizable"),
        ("0.12.0", "handover.dsm", "bug", "no_duplication"),
    ],
)
def test_a_report_and_its_trace_keep_their_keys_types_and_verdicts(
    version, spec, model, name, unpack_release, run_dsmc, monkeypatch
):
    monkeypatch.chdir(unpack_release(version) / "stored")
    trace = Path("traces", model, f"{name}.json")
    stored_report, stored_trace = read_json("report.json"), read_json(trace)
    outdated = trace.read_text(encoding="utf-8").replace(stored_trace["headline"], "outdated")
    trace.write_text(outdated, encoding="utf-8")

    flags = "--threads 1 --out traces --trace-format json,text --json"
    report = json.loads(run_dsmc("check", f"../{spec}", "-m", model, *flags.split()).stdout)
    assert_keeps_typed_keys(stored_report, report)
    assert_keeps_typed_keys(stored_trace, read_json(trace))
    assert list_verdicts(stored_report) <= list_verdicts(report)

    # dsmc knows the stored trace as its own, and replaces it.
    assert read_json(trace)["headline"] != "outdated"
    assert not Path("traces", f"{model}-2").exists()


@pytest.mark.parametrize(
    ("name", "command", "code", "path"),
    [
        ("trace", "check --out out --trace-format itf,itf-py", 1, "unread.itf.json"),
        ("trace_py", "check --out out --trace-format itf,itf-py", 1, "unread.py.itf.json"),
        ("run", "simulate -p no_range_error --tests out", 0, "run_001.itf.json"),
    ],
    ids=["trace", "trace_py", "run"],
)
def test_an_itf_file_keeps_its_data(
    name, command, code, path, unpack_release, run_dsmc, monkeypatch
):
    monkeypatch.chdir(unpack_release("0.3.0.dev0-1"))
    assert run_dsmc(*command.split(), "values.dsm").exit_code == code
    stored, written = read_json(f"itf/{name}.json"), read_json(f"out/values/{path}")
    assert set(stored["vars"]) <= set(written["vars"])
    assert_contains_itf(stored, written)
