"""The order of operations and outputs is compared, and code that cannot stop is not blamed."""

import asyncio
import json
import shutil
import threading

import pytest

from dsmc import CodeMismatch, check_code
from tests.support.drivers import make_class, needs_node

SAVE = """import "std/database.dsm"
use db: Database<1..2, bool>
message Save
event saved
event lost
role Client { on start { send Save to Store; send Save to Store } }
role Store { on Save { db.write(1, true); db.write(2, true); emit saved } }
"""
OVERLAPPING = SAVE.replace("on Save", "on[2] Save")
#: A program that cannot stop. `MISSING` stands for what it does without an outcome.
BLOCKING = """
HELLO = {"compare": ["operations"]}
def step(r):
    if r["op"] != "deliver":
        return
    a = {"operations": []}
    for key in (1, 2):
        a["operations"].append({"name": "db.write", "arguments": {"key": key, "value": True}})
        if len(r["outcomes"]) < key:
            MISSING
    return a | {"events": [{"name": "saved"}]}
"""
REACTIONS = {
    "fails": 'return a | {"error": "no outcome"}',
    "crashes": "sys.exit(1)",
    "handles the error": 'return a | {"events": [{"name": "lost"}]}',
    "rolls back": 'return {"operations": [*a["operations"], {"name": "db.rollback"}]}',
    "gives up": "return a",
    "runs on": "pass",
}
EACH_REACTION = pytest.mark.parametrize("reaction", REACTIONS)


def write_blocking(reaction):
    return BLOCKING.replace("MISSING", REACTIONS[reaction])


@pytest.mark.not_in_ci(but=["handles the error"])
@EACH_REACTION
def test_a_blocking_program_conforms_but_lacks_coverage(drive, reaction):
    result = drive(SAVE, write_blocking(reaction), "--role=Store", "--require-coverage", "--json")
    (report,) = json.loads(result.stdout)
    assert (result.exit_code, report["verdict"]) == (1, "conforms")
    assert (report["not_compared"]["order"], report["calls"]) == (["Store"], 10)


@pytest.mark.not_in_ci(but=["handles the error"])
@EACH_REACTION
def test_the_real_bug_of_a_blocking_program_is_reported(drive, reaction):
    result = drive(SAVE, write_blocking(reaction).replace('"saved"', '"lost"'), "--role=Store")
    assert result.exit_code == 1
    assert "spec: Store emits saved()" in result.stdout
    assert "resume" not in result.stdout


@pytest.mark.not_in_ci("True", "no-2")
@pytest.mark.parametrize(
    ("value", "exit_code", "text"),
    [
        (False, 0, "not compared: the order of operations and outputs of Store"),
        (True, 1, "no outcome"),
        ("no", 2, "`can_stop` must be true or false"),
    ],
)
def test_a_program_can_say_whether_it_stops(drive, value, exit_code, text):
    result = drive(SAVE, write_blocking("fails") + f'HELLO["can_stop"] = {value!r}', "--role=Store")
    assert result.exit_code == exit_code
    assert text in result.output


@pytest.mark.parametrize(("reaction", "exit_code"), [("fails", 1), ("crashes", 2)])
def test_handlers_that_overlap_need_resume(drive, reaction, exit_code):
    result = drive(OVERLAPPING, write_blocking(reaction), "--role=Store", "--runs=20")
    assert result.exit_code == exit_code
    assert "wait for `resume`" in result.output


@pytest.mark.not_in_ci("0", "2", "3")
@pytest.mark.parametrize("seed", range(4))
def test_a_blocking_program_may_treat_a_missing_outcome_like_a_real_one(drive, seed):
    text = """import "std/rpc.dsm"
use bank: RemoteCall<Store, Bank, bool, bool>
event paid(ok: bool)
role Store { process { let got = bank.call(Bank, true); emit paid(got == some(true)) } }
role Bank { on bank.serve(_, _) { pick ok in bool; return ok } }"""
    code = """
HELLO = {"compare": ["operations"]}
def step(r):
    if r["op"] == "process":
        ok = any(outcome.get("result") for outcome in r["outcomes"])
        call = {"name": "bank.call", "arguments": {"request": True}}
        return {"operations": [call], "events": [{"name": "paid", "fields": {"ok": ok}}]}
"""
    result = drive(text, code, "--role=Store", "--runs=20", f"--seed={seed}")
    assert "conforms (not compared: the order" in result.output


@pytest.mark.not_in_ci("await write")
@needs_node
@pytest.mark.parametrize(
    ("body", "reason"),
    [
        ('emit("saved"); await write(1); await write(2)', "code: Store emits saved()"),
        ('await write(1); emit("saved"); await write(2)', "code: Store emits saved()"),
        ('await Promise.all([write(1), write(2)]); emit("saved")', "without waiting"),
        ('write(1); write(2); emit("saved")', "without waiting"),
        ('emit("saved"); await write(1)', "code: Store emits saved()"),
        ('write(1); emit("saved")', "code: Store emits saved()"),
    ],
)
def test_a_wrong_order_is_found_with_a_module_that_does_not_say_that_it_stops(
    run_drive, spec, unpack_release, body, reason
):
    code = f"""const {{ emit, operate, serve }} = require("./protocol");
const write = (key) => operate("db.write", {{ key, value: true }});
serve(() => {{}}, async ({{ op }}) => {{ if (op === "deliver") {{ {body} }} }});"""
    program = spec(code, "program.js")
    shutil.copy(unpack_release("0.7.0") / "protocol.js", program.parent)
    text = SAVE if "write(2)" in body else SAVE.replace("db.write(2, true); ", "")
    result = run_drive(spec(text), "--role=Store", "--runs=5", "--json", "--", "node", program)
    (report,) = json.loads(result.stdout)
    assert report["confirmed"]
    assert reason in report["trace"]["reasons"][-1]


@pytest.fixture
def check(spec, tmp_path):
    """Tests the role `Store` of a spec, given its handler."""

    def check(text, on_save, **options):
        roles = {"Store": make_class(on_save=on_save)}
        options = {"compare": ["operations"], "runs": 15, "out": tmp_path, **options}
        return check_code(spec(text), roles, **options)

    return check


def test_a_wrong_order_is_found_in_code_that_is_bound_to_its_thread(check):
    thread = threading.current_thread()

    def on_save(self):
        assert threading.current_thread() is thread
        self.node.stub("db").write(1, value=True)
        self.node.emit("saved")
        self.node.stub("db").write(2, value=True)

    with pytest.raises(CodeMismatch) as caught:
        check(SAVE, on_save, minimise_runs=0)
    reasons = ("before db.write has ended", "spec: nothing", "code: Store emits saved()")
    assert caught.value.trace.reasons == reasons


def test_a_run_that_ends_inside_a_method_needs_no_thread(check):
    threads, unfinished = set(), []

    def on_save(self):
        threads.add(threading.current_thread())
        unfinished.append(self)
        db = self.node.stub("db")
        try:
            db.write(1, value=True)
            db.write(2, value=True)
            unfinished.pop()
        finally:
            self.node.emit("saved")
            db.rollback()

    check(SAVE, on_save, depth=2)
    assert unfinished
    assert threads == {threading.current_thread()}


def test_an_event_during_an_operation_is_too_early(check):
    async def on_save(self):
        db = self.node.stub("db", is_async=True)
        await db.write(1, value=True)
        writing = asyncio.create_task(db.write(2, value=True))
        await asyncio.sleep(0)
        self.node.emit("saved")
        await writing

    with pytest.raises(CodeMismatch, match="code: Store emits saved"):
        check(SAVE, on_save)


@pytest.mark.parametrize("steps", [{}, {"Save": lambda store: store.on_save()}])
def test_async_methods_share_one_loop_when_they_overlap_or_crash(check, steps):
    loops = set()

    async def on_save(self):
        loops.add(asyncio.get_running_loop())
        for key in (1, 2):
            await self.node.stub("db", is_async=True).write(key, value=True)
        self.node.emit("saved")

    text = OVERLAPPING + "faults { restart Store at most 1 }"
    check(text, on_save, steps=steps, faults=["restart"], require_coverage=True)
    assert len(loops) == 1


def test_a_timeout_of_the_code_does_not_end_a_stopped_operation(check):
    expired = []

    async def on_save(self):
        for timeout in self.data:  # that of the other handler, which has stopped
            timeout.reschedule(0)
            expired.append(timeout)
        async with asyncio.timeout(None) as timeout:
            self.data[timeout] = True
            for key in (1, 2):
                await self.node.stub("db", is_async=True).write(key, value=True)
            del self.data[timeout]
        self.node.emit("saved")

    check(OVERLAPPING, on_save)
    assert expired


def test_an_async_method_can_stop_in_a_blocking_stub(check):
    async def on_save(self):
        for key in (1, 2):
            self.node.stub("db").write(key, value=True)
        self.node.emit("saved")

    assert check(OVERLAPPING, on_save).not_compared == ()
