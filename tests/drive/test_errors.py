"""Specs that cannot be driven, and programs that misbehave."""

import errno
import os
import signal
import subprocess
import sys

import pytest

from dsmc.drive.external.process import resolve_launcher, start_on_windows
from tests.support.processes import find_worker, heed_interrupts, lives, until

PING = """message Ping(n: 0..1)
event done
role A { var n: 0..1 = 0; action go when n == 0 { n := 1; send Ping(n) to B; emit done } }
role B { on Ping(_) { skip } }
"""
posix_only = pytest.mark.skipif(os.name != "posix", reason="needs POSIX signals")


def in_first_step(statement):
    return f"""
def step(r):
    if r["op"] == "action":
        print("last words \\x1b[31m", file=sys.stderr, flush=True)
        {statement}
"""


def printing(line):
    return f"os.write(1, {line} + b'\\n'); sys.stdin.read(); sys.exit()"


def sending(**changes):
    return f"return {{'sent': [{ {'to': 'B', 'name': 'Ping', 'fields': {'n': 1}} | changes }]}}"


@pytest.mark.not_in_ci(
    but=["D794-repeats a key", "os.kill(os.getpid(), 9)-D792-killed by signal 9"]
)
@pytest.mark.parametrize(
    ("statement", "code", "text"),
    [
        ("sys.exit(7)", "D792", "exited with code 7"),
        ("sys.exit(0)", "D792", "exited with code 0"),
        ("1 / 0", "D792", "| ZeroDivisionError"),
        pytest.param("os.kill(os.getpid(), 9)", "D792", "killed by signal 9", marks=posix_only),
        ("os.close(1); input()", "D792", "closed its standard"),
        ("os.write(1, b'{\"id\"'); sys.exit(1)", "D792", 'output:  {"id"'),
        ("print('listening \\x07')", "D794", "output:  listening \\x07"),
        ("print()", "D794", "not valid JSON"),
        ('print(\'{"level": "info"}\')', "D794", "does not have the `id` 5"),
        ("print(json.dumps({'id': r['id'] - 1}))", "D794", "does not have the `id` 5"),
        ("print([])", "D794", "not a JSON object"),
        (printing("b'\\xff'"), "D794", "not valid JSON"),
        (printing("b'[' * 1_000_000"), "D794", "not valid JSON"),
        (printing("b'9' * 1_000_000"), "D794", "digits"),
        (printing('b\'{"id": 5, "id": 5}\''), "D794", "repeats a key"),
        ("return {'disk': float('nan')}", "D794", "not finite"),
        ("return {'disk': 'x' * 5_000_000}", "D794", "longer than 4 MiB"),
        ("while True: os.write(1, b'x' * 65536)", "D794", "longer than 4 MiB"),
        ("return {'send': []}", "D794", 'unknown key "send"; did you mean `sent`?'),
        ("return {'result': 1}", "D794", 'unknown key "result"'),
        ("return {'sent': {}}", "D794", "`sent` must be an array"),
        ("return {'error': 1}", "D794", "`error` must be a string"),
        ("return {'state': {'m': 1}}", "D794", '`state` has the unknown key "m"'),
        ("return {'events': [{'name': 'over'}]}", "D794", 'unknown name "over"; expected: done'),
        (sending(name="Pong"), "D794", '`sent[0].name` is the unknown name "Pong"'),
        (sending(to="C"), "D794", '`sent[0].to` is the unknown name "C"'),
        (sending(fields={}), "D794", "`sent[0].fields` lacks `n`"),
    ],
)
def test_an_error_names_the_step_and_shows_standard_error(drive, statement, code, text):
    result = drive(PING, in_first_step(statement))
    assert result.exit_code == 2
    assert f"error[{code}]: in step 1 of run 1, " in result.stderr
    assert '"op": "action", "node": "A", "role": "A", "name": "go"' in result.stderr
    assert text in result.stderr
    assert "| last words \\x1b[31m" in result.stderr
    assert len(result.stderr) < 3000


@pytest.mark.not_in_ci("while True: os.write(2, b'flood ' * 9999)")
@pytest.mark.parametrize(
    ("code", "option", "place"),
    [
        ("time.sleep(600)", "--start-timeout", "at `hello`"),
        ("while True: os.write(2, b'flood ' * 9999)", "--start-timeout", "at `hello`"),
        (in_first_step("time.sleep(600)"), "--step-timeout", "in step 1 of run 1"),
    ],
)
def test_a_hang(drive, code, option, place):
    result = drive(PING, code, option, "1s")
    assert f"error[D793]: {place}, the program did not answer within 1 s" in result.stderr
    assert len(result.stderr) < 3000


def test_a_program_that_never_reads_cannot_block_a_request(drive):
    table = "const TABLE: map<1..4000, Long> = [k: a_name_that_fills_the_pipe for k in 1..4000]"
    text = f"enum Long {{ a_name_that_fills_the_pipe }}\n{table}\n{PING}"
    assert "D793" in drive(text, "time.sleep(600)", "--start-timeout", 0.2).stderr


CORRECT = """
def step(r):
    if r["op"] == "action":
        return {"sent": [{"to": "B", "name": "Ping", "fields": {"n": 1}}], "events": [{"name": "done"}]}
"""


def test_a_flood_on_standard_error_does_not_block_a_correct_program(drive):
    result = drive(PING, "os.write(2, b'x' * 3_000_000)" + CORRECT)
    assert (result.exit_code, result.stderr) == (0, "")


def test_answers_may_have_a_byte_order_mark_and_windows_line_ends(drive):
    setup = "sys.stdout.reconfigure(encoding='utf-8-sig', newline='\\r\\n')"
    assert drive(PING, setup + CORRECT).exit_code == 0


@pytest.mark.parametrize(
    ("hello", "end", "text"),
    [
        ({"protocol": 2}, "", "it has protocol 2, and this dsmc speaks only 1"),
        ({"protocol": None}, "", "`protocol` must be an integer"),
        ({"error": "wrong spec"}, "", 'refuses the test: "wrong spec"'),
        ({"implements": ["og"]}, "", "the spec has no step `og`"),
        ({}, "sys.exit(66)", "error[D792]: after the last run, the program exited with code 66"),
        ({}, "print('bye')", "error[D794]: after the last run"),
    ],
)
def test_errors_before_and_after_the_runs(drive, hello, end, text):
    result = drive(PING, f"HELLO = {hello}" + CORRECT, end=end)
    assert (result.exit_code, text in result.stderr) == (2, True)


def test_the_command_is_not_given_to_a_shell(run_drive, spec, tmp_path):
    for command in (f"echo > {tmp_path / 'made'}", tmp_path, ""):
        result = run_drive(spec(PING), "--", command)
        assert (result.exit_code, "error[D791]: cannot start" in result.stderr) == (2, True)
    assert not (tmp_path / "made").exists()


def test_a_batch_file_is_found_but_gets_no_command_as_an_argument(tmp_path, monkeypatch):
    launcher = tmp_path / "npx.cmd"
    launcher.touch(0o755)
    monkeypatch.setenv("PATH", str(tmp_path))
    assert resolve_launcher(["npx", "tsx", "a b.ts"]) == [str(launcher), "tsx", "a b.ts"]
    assert resolve_launcher(["other", "a&b"]) == ["other", "a&b"]
    with pytest.raises(ValueError, match="batch file"):
        resolve_launcher(["npx", "a&b"])


def test_a_batch_file_replaces_a_missing_program_or_a_shell_script(tmp_path, monkeypatch):
    def launch(number):
        def start(command):
            if command[0] == "./gradlew":
                raise OSError(number, "cannot start")
            return command

        return start_on_windows(start, ["./gradlew", "run"])

    monkeypatch.chdir(tmp_path)
    (launcher := tmp_path / "gradlew.bat").touch(0o755)
    assert launch(errno.ENOENT) == launch(errno.ENOEXEC) == [str(launcher), "run"]
    with pytest.raises(PermissionError):
        launch(errno.EACCES)


EARLY = "message M synchronous\nrole A { start { send M to B } }\nrole B { on M { skip } }"
UNLABELLED = (
    "message M\nevent e\nrole A { var b: bool; process { BODY } }\nrole B { on M { skip } }"
)


@pytest.mark.parametrize(
    ("text", "options", "message"),
    [
        (PING, ["--role", "a"], "no role `a`; did you mean `A`?"),
        (PING, ["--ignore", "Pong"], "no message or event `Pong`"),
        (PING + "faults { omit send A at most 1 }", [], "`omit send` acts inside a step"),
        (EARLY, [], "`M` is handled before the program's nodes are created"),
        (UNLABELLED.replace("BODY", "send M to B"), [], "produce `M`: this step has no name"),
        (UNLABELLED.replace("BODY", "b := true; emit e"), [], "produce `e`"),
        (UNLABELLED.replace("process { BODY", "on start { await not b; emit e"), [], "produce `e`"),
    ],
)
def test_what_cannot_be_driven_is_rejected_before_the_start(
    run_drive, spec, text, options, message
):
    result = run_drive(spec(text), *options, "--", "no-such-program")
    assert (result.exit_code, "error[D790]" in result.stderr) == (2, True)
    assert message in result.stderr


@pytest.mark.parametrize(
    ("text", "options"),
    [
        (PING, ["--role", "B"]),
        (PING, ["--ignore", "Ping,done"]),
        (PING + "role C { }", ["--role", "C"]),
        (PING + "invariant never { false }", []),
    ],
)
def test_a_test_that_compares_nothing_fails(drive, text, options):
    result = drive(text, CORRECT, *options)
    assert (result.exit_code, "error[D795]" in result.stderr) == (2, True)


#: Starts a grandchild in the same process group and one in another, and writes down all three.
FAMILY = """
import subprocess
sleep = [sys.executable, "-S", "-c", "import time; time.sleep(600)"]
pids = [os.getpid(), *(subprocess.Popen(sleep, start_new_session=new).pid for new in SESSIONS)]
def publish():
    with open(__file__ + ".new", "w") as file:
        json.dump(pids, file)
    os.replace(__file__ + ".new", __file__ + ".pids")
"""


def read_pids(folder):
    path = folder / "program.py.pids"
    until(path.exists)
    return [int(pid) for pid in path.read_text().strip("[]").split(",")]


@pytest.mark.parametrize(
    ("code", "end", "options", "exit_code"),
    [
        (CORRECT, "", [], 0),
        (CORRECT, "time.sleep(600)", [], 0),
        (in_first_step("return {}"), "", [], 1),
        (in_first_step("os._exit(1)"), "", ["--step-timeout", 600], 2),
        (in_first_step("time.sleep(600)"), "", ["--max-time", 5], 3),
    ],
    ids=["conforms", "stays", "differs", "crashes", "time limit"],
)
def test_no_process_is_left_behind(drive, tmp_path, code, end, options, exit_code):
    family = f"SESSIONS = False, True{FAMILY}publish()"
    assert drive(PING, family + code, *options, end=end).exit_code == exit_code
    pids = read_pids(tmp_path)
    until(lambda: not any(map(lives, pids)))


@pytest.mark.not_in_ci("unknown (interrupted)", "worker")
@pytest.mark.skipif(
    sys.platform != "linux", reason="only Linux ends the children of a killed process"
)
@pytest.mark.parametrize(
    ("victim", "name", "text"),
    [
        ("group", "SIGINT", "unknown (interrupted)"),
        ("supervisor", "SIGTERM", "unknown (interrupted)"),
        ("supervisor", "SIGKILL", ""),
        ("worker", "SIGKILL", "D751"),
    ],
)
def test_no_process_outlives_a_signal(spec, program, tmp_path, victim, name, text):
    sessions = [False] if name == "SIGKILL" else [False, True]
    stall = "os.closerange(3, 256); publish(); time.sleep(600)"  # as ssh does
    code = f"SESSIONS = {sessions}{FAMILY}" + in_first_step(stall)
    command = [sys.executable, "-m", "dsmc", "drive", spec(PING), "--step-timeout", "600", "--"]
    with subprocess.Popen(
        [*command, *program(code)],
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        start_new_session=True,
        preexec_fn=heed_interrupts,  # noqa: PLW1509
    ) as dsmc:
        pids = read_pids(tmp_path)
        worker = find_worker(dsmc.pid)
        target = {"group": -dsmc.pid, "supervisor": dsmc.pid, "worker": worker}[victim]
        os.kill(target, getattr(signal, name))
        assert text in dsmc.communicate()[0]
    assert dsmc.returncode == (3 if text else -signal.SIGKILL)
    until(lambda: not any(map(lives, pids)))
