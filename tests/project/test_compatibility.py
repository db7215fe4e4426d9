"""Programs and stored data from release 893ff9a7 keep working.

That release wrote the report, flags, module list and checkpoints in `tests/data/release`. Never
regenerate them with a later version.
"""

import importlib
import json
import shutil
import subprocess
import sys
from collections import defaultdict
from functools import partial
from pathlib import Path

import click
import pytest

import dsmc
from dsmc.base.frozen import replace
from dsmc.cli import main, options
from tests.support.common import ROOT
from tests.support.released_names import list_names

GRID = ("grid.dsm", "-D", "N=5")
#: Internal modules of earlier releases that no longer exist.
REMOVED_MODULES = {
    "dsmc.reports.fixes",
    "dsmc.traces.explanation.outdated",
    "dsmc.traces.explanation.resends",
    "dsmc.base.background",
    "dsmc.checker.review.foresight",
}


@pytest.fixture(autouse=True)
def _in_a_copy(tmp_path, monkeypatch):
    monkeypatch.chdir(shutil.copytree(ROOT / "tests/data/release", tmp_path / "release"))


@pytest.fixture
def run(run_dsmc):
    return partial(run_dsmc, catch_exceptions=False)


def resume(run, *args):
    return run("check", *args, "--threads", "1", "--checkpoint", "checkpoint", "--resume")


def read_checkpoints():
    return {path: path.read_bytes() for path in Path("checkpoint").glob("*/*") if path.is_file()}


def key_paths(value, path=""):
    if isinstance(value, dict):
        for key, item in value.items():
            yield f"{path}/{key}"
            yield from key_paths(item, f"{path}/{key}")
    elif isinstance(value, list):
        for item in value:
            yield from key_paths(item, path)


@pytest.mark.parametrize("release", sorted(path.name for path in ROOT.glob("tests/data/release*")))
def test_every_module_path_imports_and_shadows_nothing(release):
    for name in (ROOT / "tests/data" / release / "modules.txt").read_text().split():
        if name in REMOVED_MODULES:
            continue
        package, _, child = name.rpartition(".")
        names = vars(importlib.import_module(package or name))
        before = names.get(child)
        try:
            importlib.import_module(name)
        except ModuleNotFoundError as error:
            if error.name != "ray":  # it is optional, and the newest Python may lack it
                raise
        assert before is None or names[child] is before, name


@pytest.mark.parametrize(
    "path", ["broken.is_broken", "steps.components.add_lanes", "steps.components.hide_internals"]
)
def test_a_moved_trace_function_is_found_at_its_old_path(path):
    module, _, name = f"dsmc.traces.{path}".rpartition(".")
    assert getattr(importlib.import_module(module), name).__name__ == name


def test_python_api():
    from dsmc.session import Options, Report

    from dsmc.histories.formats.reading import read_transactions
    from dsmc.histories.isolation.levels import decide
    from dsmc.reduce.plan import Reductions

    for name in "Diagnostic Job Mistakes Overrides Result Statistics Trace Verdict".split():
        assert isinstance(getattr(dsmc, name), type)
    (job,) = dsmc.load("forgetful_commit.dsm")
    report = dsmc.check(job, Options(reductions=Reductions(), limits=dsmc.Limits(states=1000)))
    assert isinstance(report, Report)
    assert ("agreement", "holds") in [(r.name, r.verdict.value) for r in report.results]
    assert len(dsmc.state_graph(job)) == 51
    verdict = decide(read_transactions(Path("transactions.edn")), "read_committed", 60.0)
    assert type(verdict).__name__ == "Holds"


def test_a_run_is_shown_and_believed():
    from dsmc.engine.search import explore

    from dsmc.backends.python.machine import PythonMachine
    from dsmc.checker.api import believed, compile_job, shown
    from dsmc.traces.runs.validate import Artefact

    faults = dsmc.Overrides(faults="restart Coordinator at most 1")
    (job,) = dsmc.load("forgetful_commit.dsm", faults)
    machine = PythonMachine(compile_job(job))
    number, prop = next(p for p in enumerate(machine.system.properties) if p[1].name == "agreement")
    run = explore(machine, frozenset({number})).decided[number]
    result = shown(job, machine, prop, dsmc.Verdict.VIOLATED, run)
    assert (believed(result).word, result.trace.length) == ("violated", run.length)
    merged = replace(result, artefacts=frozenset({Artefact.MISSING_STEP}))
    assert believed(merged).word == "unknown"


def test_json_keys(run):
    now = run(
        "check", "forgetful_commit.dsm", "--json", "--faults", "restart Coordinator at most 1"
    )
    released = json.loads(Path("report.json").read_text(encoding="utf-8"))
    assert now.exit_code == 1
    assert set(key_paths(released)) <= set(key_paths(json.loads(now.stdout)))


def test_commands_and_flags():
    context = click.Context(main)
    for words, flags in json.loads(Path("flags.json").read_text()).items():
        command = main
        for word in words.split():
            command = command.get_command(context, word)
        known = {flag for p in command.get_params(context) for flag in p.opts + p.secondary_opts}
        assert set(flags) <= known, words


def test_json_lines_history(run):
    result = run("history", "check", "history.jsonl", "-g", "linearizable")
    assert (result.exit_code, "violated" in result.stdout) == (1, True)


@pytest.mark.parametrize(
    ("args", "counts"),
    [
        (GRID, "100,000 states, 450,000 transitions"),
        (("bags.dsm", "--all"), "942 states, 3,278 transitions"),
        (("queues.dsm", "--all"), "262 states, 734 transitions"),
        (("quorums.dsm", "--all"), "126 states, 288 transitions"),
        (("histories.dsm", "--all", "-p", "small"), "710 states, 1,821 transitions"),
    ],
)
def test_checkpoints_resume(run, args, counts):
    result = resume(run, *args, "--detail", "full")
    assert result.exit_code == 0, result.output
    assert "resumed the checkpoint" in result.stdout
    assert counts in result.stdout


def test_a_search_that_used_partial_order_starts_again(run, monkeypatch):
    monkeypatch.chdir(shutil.copytree(ROOT / "tests/data/release_246d402c", Path("later")))
    original = {path: path.read_bytes() for path in Path("checkpoint").glob("counters/*/*")}
    result = resume(run, "counters.dsm", "--always-reduce", "--without", "partial-order")
    assert result.exit_code == 0, result.output
    assert "it was reduced differently (partial order" in result.stdout
    assert "625 states" in result.stdout
    assert len(original) == 4
    assert {path: path.read_bytes() for path in original} == original


def test_an_interrupted_migration_continues_and_keeps_the_original(run):
    original = read_checkpoints()
    assert " of 11 levels" in resume(run, *GRID, "--max-states", "500").stdout
    second = resume(run, *GRID, "--max-states", "9000").stdout
    assert "resumed from" in second
    assert "to validate" in second
    third = resume(run, *GRID).stdout
    assert "100,000 states" in third
    assert "validate" not in third
    assert read_checkpoints() == original


@pytest.mark.parametrize(
    ("old", "new", "code", "expected"),
    [
        ("1000 + m[1]", "2", 1, "violated in 1 step"),  # only among the stored states
        ("m[i] += 1", "assert m[i] + m[1] + m[2] > 0; m[i] += 1", 1, "violated in 1 step"),
        ("m[i] < 9", "m[i] < 8", 2, "D709"),
        ("m[i] < 9", "m[i] < 1", 2, "D709"),
    ],
)
def test_a_checkpoint_of_another_model_never_gives_holds(run, old, new, code, expected):
    spec = Path("grid.dsm")
    spec.write_text(spec.read_text().replace(old, new))
    result = resume(run, *GRID)
    assert (result.exit_code, expected in result.output) == (code, True), result.output


@pytest.mark.parametrize("name", ["states", "levels", "nodes"])
def test_a_damaged_checkpoint_is_rejected(run, name):
    path = Path("checkpoint/bags", name)
    path.write_bytes(path.read_bytes()[:-1])
    assert "D710" in resume(run, "bags.dsm", "--all").stderr


#: Names that release 246d402c replaced, and for which the language has no synonyms.
REPLACED = {
    *("air", "beside", "call_off"),
    *("receive_what_stays", "receive_what_comes", "hear_what_stays", "hear_what_comes"),
}


def test_released_names_remain_in_the_shipped_specs():
    released = defaultdict(set)
    for listing in ROOT.glob("tests/data/release*/names.txt"):
        for file, *names in map(str.split, listing.read_text().splitlines()):
            released[file].update(names)
    released["specs/two_phase_commit.dsm"].remove("obeys_the_old_one")  # declared with its models
    assert len(released) > 200
    for file, names in released.items():
        visible = [ROOT / file, ROOT / file.replace("models/", "specs/")]
        found = {name for path in visible for name in list_names(path)}
        assert names - REPLACED <= found, file


@pytest.mark.parametrize(
    ("spec", "old", "new"),
    [
        ("saga", "VERSION=as_written", "VERSION=naive"),
        ("causal_broadcast", "SENDINGS=2", "COPIES=2"),
    ],
)
def test_synonyms_of_constants_give_the_same_system(run, spec, old, new):
    default, *others = (
        run("lower", str(ROOT / f"specs/{spec}.dsm"), "--to", "python", *given).stdout
        for given in ((), ("-D", old), ("-D", new))
    )
    assert default != others[0] == others[1]


FIRST = "symmetry dead_values slices partial_order schedules late dead_steps".split()
SECOND = [*FIRST, *"monitors dead_messages rejections quorums local_steps safe_states".split()]
THIRD = [*SECOND, *"rounds saturation quiescence subsystems".split()]


@pytest.mark.parametrize("switches", [FIRST, SECOND, THIRD])
def test_turning_off_the_reductions_of_a_release_turns_off_all(switches):
    off = dict.fromkeys(switches, False)
    assert not dsmc.Reductions(**off).any
    assert dsmc.Reductions(**off | {"symmetry": True}).symmetry
    assert dsmc.Reductions(**off | {"subsystems": True}).subsystems
    flags = [f"--no-{name.replace('_', '-')}" for name in switches]
    command = click.command()(options.reductions(lambda reductions: reductions))
    assert not command(flags, standalone_mode=False).any
    assert command(flags[:-1] if switches is not FIRST else flags[1:], standalone_mode=False).any


@pytest.mark.parametrize("nothing", [{}, "", []])
def test_empty_overrides(nothing):
    (job,) = dsmc.load("forgetful_commit.dsm", dsmc.Overrides(nothing))
    assert dsmc.check(job).statistics.states == 51


def test_no_reductions_in_python():
    assert not dsmc.Reductions.none().any


@pytest.mark.parametrize(
    ("fields", "verdict"),
    [
        ({"rounds": 0, "fault_rounds": -1, "depth": -1}, "holds"),
        ({"rounds": 0, "strategy": "lineage"}, "unknown"),
        ({"rounds": -1, "strategy": "lineage"}, "unknown"),
        ({"fault_rounds": -1, "strategy": "lineage"}, "unknown"),
        ({"depth": -1, "engine": "z3"}, "unknown"),
        *(({"limits": dsmc.Limits(**{of: -1})}, "unknown") for of in ("seconds", "memory")),
        ({"limits": dsmc.Limits(states=-1), "engine": "python"}, "unknown"),
        ({"limits": dsmc.Limits(states=-1), "engine": "c"}, "holds"),
        ({"limits": dsmc.Limits(memory=-1), "engine": "c"}, "unknown"),
    ],
)
def test_numbers_out_of_range_give_the_released_verdict(fields, verdict):
    (job,) = dsmc.load("forgetful_commit.dsm")
    assert dsmc.check(job, dsmc.Options(**fields)).result("agreement").verdict.value == verdict


def test_a_moved_module_can_be_imported_from_its_moved_package():
    program = "from dsmc.checker.explicit import runner; print(runner.__name__)"
    done = subprocess.run(
        [sys.executable, "-c", program], capture_output=True, text=True, check=True
    )
    assert done.stdout == "dsmc.checker.run.runner\n"


def test_the_hooks_leave_the_stages_and_the_version_of_pre_commit_to_the_user():
    manifest = (ROOT / ".pre-commit-hooks.yaml").read_text(encoding="utf-8")
    assert manifest.count("- id: ") == 2
    assert "stages:" not in manifest
    assert "minimum_pre_commit_version" not in manifest
