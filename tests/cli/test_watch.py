"""`dsmc check --watch`, as a real process."""

import hashlib
import json
import os
import re
import shutil
import subprocess
import sys

import psutil
import pytest

from dsmc.cli.watch.inputs import Inputs
from dsmc.cli.watch.outputs import Outputs
from tests.support.common import ROOT
from tests.support.processes import lives, until
from tests.support.watching import STATUS, Watcher

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="needs process groups and /proc")

WITHOUT_FORK = "import os; del os.fork"
#: Leaves the events of the file system as the only way to notice a save.
EVENTS_ONLY = "from dsmc.cli.watch import loop; loop._IDLE_TICK = 600"
ENDLESS = """spec counter
var x: 0..1000000000000 = 0
action up { x := (x + 1) mod 1000000000000 }
invariant small { x != 999999999999 }
"""


def counter(bound, name="small"):
    """Return a spec whose invariant is violated in `bound` steps, and holds for 9."""
    return f"""spec counter
var x: 0..9 = 0
action up when x < 8 {{ x += 1 }}
invariant {name} {{ x < {bound} }}
"""


@pytest.fixture
def spec(tmp_path):
    path = tmp_path / "counter.dsm"
    path.write_text(counter(2))
    return path


def run_plainly(folder, *args):
    done = subprocess.run(
        [sys.executable, "-m", "dsmc", "check", *args],
        cwd=folder,
        env={**os.environ, "PYTHONPATH": str(ROOT)},
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        encoding="utf-8",
        check=False,
    )
    return done.returncode, done.stdout


def strip_times(output):
    return re.sub(r"  time: .*|\d+\.\d+ s\b", "", STATUS.sub("", output))


def read_tree(folder):
    return {
        path.relative_to(folder).as_posix(): path.read_bytes()
        for path in folder.rglob("*")
        if path.is_file()
    }


@pytest.mark.not_in_ci(but=["no fork"])
@pytest.mark.parametrize("setup", ["", WITHOUT_FORK], ids=["fork", "no fork"])
def test_each_result_equals_that_of_a_plain_check(tmp_path, spec, setup):
    voter = (ROOT / "specs/forgetful_voter.dsm").read_text()
    args = "counter.dsm", "--threads", "1"
    with Watcher(tmp_path, *args, setup=setup) as watcher:
        watcher.read_check()
        for text in ("spec counter\nvar x: = 1\n", voter, counter(3)):
            spec.write_text(text)
            watched = watcher.read_check()
            code, plain = run_plainly(tmp_path, *args)
            assert "counter.dsm changed; checking again" in watched
            assert strip_times(watched) == strip_times(plain)
        assert watcher.interrupt() == (code, "") == (1, "")


def test_json_gives_one_list_for_each_check(tmp_path, spec):
    with Watcher(tmp_path, spec, "--json") as watcher:
        first = watcher.read_check()
        spec.write_text(counter(9))
        lists = [json.loads(STATUS.sub("", text)) for text in (first, watcher.read_check())]
    assert [report["as_expected"] for (report,) in lists] == [False, True]


def test_every_way_of_saving_is_noticed(tmp_path, spec):
    elsewhere = tmp_path / "elsewhere" / "target.dsm"
    elsewhere.parent.mkdir()

    def rename_over(text):
        (tmp_path / ".swap").write_text(text)
        (tmp_path / ".swap").replace(spec)

    def move_away_first(text):
        spec.rename(tmp_path / "counter.dsm~")
        spec.write_text(text)

    def link(text):
        elsewhere.write_text(text)
        spec.unlink()
        spec.symlink_to(elsewhere)

    ways = spec.write_text, rename_over, rename_over, move_away_first, link, elsewhere.write_text
    with Watcher(tmp_path, spec.name, setup=EVENTS_ONLY) as watcher:
        watcher.read_check()
        for bound, save in enumerate(ways, 3):
            save(counter(bound))
            assert f"violated in {bound} steps" in watcher.read_check()
        elsewhere.write_text(counter(8))  # the same text again
        assert "violated in 8 steps" in watcher.read_check()


def test_saves_with_the_same_time_and_size_differ(spec):
    inputs, status = Inputs([spec]), spec.stat()
    assert inputs.list_changed() == []
    spec.write_text(counter(3))
    os.utime(spec, ns=(status.st_atime_ns, status.st_mtime_ns))
    assert inputs.list_changed() == [spec]


def test_the_watched_files_follow_the_models_and_imports(tmp_path, spec):
    models, limits = tmp_path / "models.dsm", tmp_path / "lib" / "limits.dsm"
    models.write_text('model first of "counter.dsm" { }\n')
    with Watcher(tmp_path, models.name) as watcher:
        assert "watching 2 files" in watcher.read_check()
        spec.write_text(counter("BOUND") + 'import "lib/limits.dsm"\n')
        assert "there is no file `lib/limits.dsm`" in watcher.read_check()
        limits.parent.mkdir()
        limits.write_text("const BOUND = 4\n")
        output = watcher.read_check()
        assert "violated in 4 steps" in output
        assert "watching 3 files" in output
        models.write_text('model second of "counter.dsm" { const BOUND = 5 }\n')
        assert "violated in 5 steps" in watcher.read_check()
        spec.write_text(counter("BOUND") + "const BOUND = 1\n")
        assert "watching 2 files" in watcher.read_check()
        limits.write_text("no longer imported")
        models.write_text('model third of "counter.dsm" { }\n')
        assert "] models.dsm changed" in watcher.read_until("changed")


def test_a_missing_file_is_checked_once_it_exists(tmp_path):
    with Watcher(tmp_path, "counter.dsm") as watcher:
        assert "watching for counter.dsm;" in watcher.read_check()
        (tmp_path / "counter.dsm").write_text(counter(2))
        assert "violated in 2 steps" in watcher.read_check()


def test_a_local_file_that_replaces_a_standard_one_is_noticed(tmp_path, spec):
    spec.write_text(counter(9) + 'import "std/retry.dsm"\n')
    with Watcher(tmp_path, spec.name) as watcher:
        assert "watching 1 file;" in watcher.read_check()
        (tmp_path / "std").mkdir()
        (tmp_path / "std/retry.dsm").write_text("invariant local { false }\n")
        assert "local is violated" in watcher.read_check()


def test_it_survives_the_loss_of_the_file_and_its_folder(tmp_path):
    spec = tmp_path / "specs" / "counter.dsm"
    with Watcher(tmp_path, "specs/counter.dsm") as watcher:
        for bound in (2, 3):
            assert "error[D701]" in watcher.read_check()
            spec.parent.mkdir()
            spec.write_text(counter(bound))
            assert f"violated in {bound} steps" in watcher.read_check()
            shutil.rmtree(spec.parent)


def test_out_has_the_traces_of_the_latest_check_and_the_users_files(tmp_path, spec):
    folder = tmp_path / "out" / "counter"
    with Watcher(tmp_path, spec.name, "--out", "out") as watcher:
        watcher.read_check()
        shutil.copy(folder / "small.svg", folder / "copy.svg")
        (folder / "small.dot").write_text((folder / "small.dot").read_text() + "// restyled\n")
        own = {name: (folder / name).read_bytes() for name in ("copy.svg", "small.dot")}
        before = read_tree(folder)
        spec.write_text("spec counter\nvar")
        assert "error[" in watcher.read_check()
        assert read_tree(folder) == before

        spec.write_text(counter(3, "renamed"))
        assert "removed stale traces: out/counter/small." in watcher.read_check()
        run_plainly(tmp_path, spec.name, "--out", "fresh")
        assert read_tree(folder) == own | read_tree(tmp_path / "fresh" / "counter")

        spec.write_text(counter(9, "renamed"))
        watcher.read_check()
        assert read_tree(folder) == own


def test_the_files_of_a_cancelled_check_are_stale_whether_or_not_it_replaced_them(tmp_path):
    outputs, kept, replaced = Outputs(tmp_path), tmp_path / "m/a.txt", tmp_path / "m/b.txt"
    for text in (b"finished", b"cancelled"):
        outputs.begin_check()
        for path in (kept, replaced):
            outputs.add(path, hashlib.sha256(text).digest())
    kept.parent.mkdir()
    kept.write_bytes(b"finished")
    replaced.write_bytes(b"cancelled")
    outputs.begin_check()
    assert outputs.remove_stale() == [kept, replaced]
    assert read_tree(tmp_path) == {}


@pytest.fixture
def compiling(tmp_path, spec):
    """Return a function that starts a check whose C compiler never ends."""
    compiler = tmp_path / "cc"
    compiler.write_text(f"#!/bin/sh\ntouch '{tmp_path}/compiling'\nexec sleep 600\n")
    compiler.chmod(0o755)
    (tmp_path / "tmp").mkdir()
    spec.write_text(ENDLESS)
    variables = {"CC": str(compiler), "TMPDIR": str(tmp_path / "tmp")}
    return lambda setup="": Watcher(tmp_path, spec, "--threads", 1, setup=setup, **variables)


def list_check_processes(watcher, folder):
    until((folder / "compiling").exists)
    processes = watcher.process.children(recursive=True)
    return [one.pid for one in processes if "resource_tracker" not in read_command(one)]


def read_command(process):
    try:
        return " ".join(process.cmdline())
    except psutil.Error:
        return ""


@pytest.mark.not_in_ci(but=["no fork"])
@pytest.mark.parametrize("setup", ["", WITHOUT_FORK], ids=["fork", "no fork"])
def test_a_save_cancels_the_check_with_its_compiler(tmp_path, spec, compiling, setup):
    with compiling(setup) as watcher:
        processes = list_check_processes(watcher, tmp_path)
        assert len(processes) >= 3
        spec.write_text(counter(4))
        output = watcher.read_until("changed")
        assert STATUS.sub("", output) == ""
        assert "the check was cancelled" in output
        assert not any(map(lives, processes))
        assert "violated in 4 steps" in watcher.read_check()
        assert list((tmp_path / "tmp").iterdir()) == []


def test_ctrl_c_ends_the_running_check(tmp_path, compiling):
    with compiling() as watcher:
        processes = list_check_processes(watcher, tmp_path)
        code, output = watcher.interrupt()
        assert (code, STATUS.sub("", output)) == (3, "")
        assert not any(map(lives, processes))
        assert list((tmp_path / "tmp").iterdir()) == []


def test_the_check_dies_with_a_killed_watcher(tmp_path, compiling):
    with compiling() as watcher:
        processes = list_check_processes(watcher, tmp_path)
        watcher.process.kill()
        until(lambda: not any(map(lives, processes)))


def test_the_check_dies_with_a_killed_watcher_without_the_help_of_the_kernel(tmp_path, spec):
    spec.write_text(ENDLESS)
    arguments = ("--engine", "python", "--no-reductions", "--threads", 1)
    with Watcher(tmp_path, spec, *arguments, setup="import fcntl; del fcntl.F_SETSIG") as watcher:
        until(lambda: any(one.children() for one in watcher.process.children()))
        processes = [one.pid for one in watcher.process.children(recursive=True)]
        watcher.process.kill()
        until(lambda: not any(map(lives, processes)))


def test_it_survives_a_check_that_the_system_kills(tmp_path, spec, compiling):
    with compiling() as watcher:
        list_check_processes(watcher, tmp_path)
        (supervisor,) = watcher.process.children()
        (worker,) = supervisor.children()
        worker.kill()
        assert "error[D751]" in watcher.read_check()
        spec.write_text(counter(9))
        assert "holds" in watcher.read_check()
        assert watcher.interrupt() == (0, "")


def test_it_ends_when_nobody_reads_its_output(tmp_path, spec):
    reader, writer = os.pipe()
    os.close(reader)
    command = [sys.executable, "-m", "dsmc", "check", "--watch", spec]
    done = subprocess.run(command, cwd=ROOT, stdout=writer, timeout=180, check=False)
    os.close(writer)
    assert done.returncode == 141


def test_a_forked_check_imports_nothing_and_starts_from_a_single_thread(tmp_path, spec):
    setup = """
import os, sys, threading
watcher = os.getpid()
def report(event, args):
    if event == "import" and os.getpid() != watcher and args[0].startswith(("dsmc", "lark", "z3")):
        print("late import of", args[0])
    if event == "import" and args[0] in ("ray", "networkx", "pygments"):
        print("needless import of", args[0])
    if event == "os.fork" and threading.active_count() > 1:
        print("fork with threads")
sys.addaudithook(report)
"""
    with Watcher(tmp_path, spec, "--always-reduce", "--out", "out", setup=setup) as watcher:
        output = watcher.read_check()
        shutil.copy(ROOT / "specs/forgetful_voter.dsm", spec)
        output += watcher.read_check()
    assert "one_leader" in output
    assert re.findall(r".*(?:import of|fork with).*", output) == []


@pytest.mark.not_in_ci("2G")
@pytest.mark.parametrize(("limit", "is_loaded"), [("200M", False), ("2G", True)])
def test_unused_code_does_not_count_towards_a_small_memory_limit(tmp_path, spec, limit, is_loaded):
    with Watcher(tmp_path, spec, "--max-memory", limit) as watcher:
        assert "violated in 2 steps" in watcher.read_check()
        assert any("libz3" in one.path for one in watcher.process.memory_maps()) is is_loaded


@pytest.mark.parametrize(
    "args",
    [
        ["--open"],
        ["--save-scenarios", "saved"],
        ["--checkpoint", "saved", "--resume"],
        ["--cluster", "local"],
    ],
    ids=lambda args: args[0],
)
def test_an_option_that_does_not_suit_it_is_an_error(run_dsmc, spec, args):
    result = run_dsmc("check", spec, "--watch", *args)
    assert result.exit_code == 2
    assert f"error[D733]: `--watch` cannot be combined with `{args[0]}`" in result.output


def test_other_errors_of_the_command_line_end_it_at_once(run_dsmc, tmp_path, spec):
    os.mkfifo(tmp_path / "pipe")
    for args, message in [
        ([tmp_path], "not a regular file"),
        ([tmp_path / "pipe"], "not a regular file"),
        ([spec, "--trace-format", "svg"], "needs --out"),
        ([spec, "--depth", 3], "needs --engine z3"),
    ]:
        result = run_dsmc("check", "--watch", *args)
        assert result.exit_code == 2
        assert message in result.output
