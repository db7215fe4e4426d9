"""One asynchronous service, tested through the shipped protocol modules and through `check_code`."""

import json

import pytest

from dsmc import CodeMismatch, check_code
from tests.support.drivers import LANGUAGES, exchange, needs_node, write_program

STORE = """import "std/database.dsm"
use db: Database<1..2, bool>
message Save(key: 1..2)
message Saved(flag: bool)
event left(active: set<1..2>)
role Client { on start { send Save(1) to Store; send Save(2) to Store }; on Saved(_) { skip } }
role Store {
  stable ended: 0..2 = 0
  var active: set<1..2> = {}
  on[2] Save(key) {
    active += {key}
    pick early in bool
    db.write(key, true)
    db.read(key)
    pick late in bool
    send Saved(early and late) to Client
    emit left(active)
    active -= {key}
    ended += 1
  }
}
faults { restart Store at most 1 }
"""
PYTHON = """
import asyncio
class Store:
    def __init__(self, node, db):
        self.node, self.db, self.active = node, db, set()
        node.disk.setdefault("ended", 0)

    async def on_save(self, key, choose=None):
        node, db, choose = self.node, self.db, choose or self.node.choose
        self.active.add(key)
        try:
            await asyncio.sleep(0.001)
            async with asyncio.TaskGroup() as group:
                await group.create_task(db.write(key, True))
                group.create_task(asyncio.wait_for(db.read(key), 60))
            await asyncio.to_thread(print, "saved")
            node.send("Client", "Saved", flag=choose("early") & choose("late"))
        finally:
            node.emit("left", active=self.active)
            self.active.remove(key)
            node.disk["ended"] += 1
            await db.rollback()
"""
PYTHON_ADAPTER = """
from types import SimpleNamespace
from protocol import emit, operate, send, serve
db = SimpleNamespace(
    write=lambda key, value: operate("db.write", key=key, value=value),
    read=lambda key: operate("db.read", key=key),
    rollback=lambda: operate("db.rollback"),
)
async def handle(r):
    global store
    if r["op"] in ("create", "restart"):
        store = Store(SimpleNamespace(disk=r.get("disk") or {}, send=send, emit=emit), db)
    if r["op"] == "deliver":
        await store.on_save(r["fields"]["key"], lambda _: r["choices"].pop(0)["value"])
def inspect(node):
    return {"state": {"active": store.active, **store.node.disk}, "disk": store.node.disk}
serve(print, handle, inspect=inspect)
"""
JAVASCRIPT = """
const { emit, operate, send, serve } = require("./protocol");
let active, disk;
async function handle({ op, fields: { key } = {}, choices, disk: saved }) {
  if (op === "create" || op === "restart") [active, disk] = [new Set(), saved ?? { ended: 0 }];
  if (op !== "deliver") return;
  active.add(key);
  try {
    await new Promise((done) => setTimeout(done, 2));
    await operate("db.write", { key: BigInt(key), value: true });
    await operate("db.read", { key });
    await require("node:fs/promises").readFile(__filename);
    send("Client", "Saved", { flag: choices.every((one) => one.value) });
  } finally {
    emit("left", { active });
    active.delete(key);
    disk["ended"] += 1;
    operate("db.rollback");
  }
}
serve(() => {}, handle, { inspect: () => ({ state: { active, ...disk }, disk }) });
"""
#: Replacements in the code of either language, and a part of the mismatch.
BUGS = pytest.mark.parametrize(
    ("edits", "reason"),
    [
        ({'"Client"': '"Store"'}, "to Store"),
        ({"+= 1": "+= 0"}, "Store.ended is 0"),
        ({"True": "False", "true": "false"}, "differs in `value`"),
        (
            {"await group": "group", 'await operate("db.w': 'operate("db.w'},
            "calls db.read without waiting",
        ),
    ],
    ids=["message", "state", "argument", "parallel"],
)


def edit(code, edits):
    for old, new in edits.items():
        code = code.replace(old, new)
    return code


def drive_store(run_drive, spec, language, edits):
    code = edit(JAVASCRIPT if language == "js" else PYTHON + PYTHON_ADAPTER, edits)
    options = "--role", "Store", "--runs", 25, "--minimise-runs", 0, "--json"
    result = run_drive(spec(STORE), *options, "--", *write_program(spec, language, code))
    assert result.exit_code in (0, 1), result.output
    return json.loads(result.stdout)[0]


def check_store(spec, edits):
    path, names = spec(STORE), {}
    exec(edit(PYTHON, edits), names)
    roles = {"Store": lambda node: names["Store"](node, node.stub("db", is_async=True))}
    state = {"Store.active": "active", "Store.ended": lambda store: store.node.disk["ended"]}
    options = {"runs": 25, "minimise_runs": 0, "out": path.parent}
    return check_code(
        path, roles, state=state, faults=["restart"], compare=["operations"], **options
    )


@pytest.mark.not_in_ci("js")
@LANGUAGES
def test_a_program_may_wait_overlap_and_crash(run_drive, spec, language):
    report = drive_store(run_drive, spec, language, {})
    assert (report["verdict"], report["uncovered"]) == ("conforms", [])
    assert all(report["compared"][key] for key in ("messages", "events", "variables", "operations"))


@pytest.mark.not_in_ci("argument-js", "message-js", "parallel-py", "state-js")
@LANGUAGES
@BUGS
def test_a_wrong_program_differs(run_drive, spec, language, edits, reason):
    report = drive_store(run_drive, spec, language, edits)
    assert report["confirmed"]
    assert reason in report["trace"]["reasons"][-1]


def test_an_object_may_wait_overlap_and_crash(spec):
    assert check_store(spec, {}).uncovered == ()


@pytest.mark.not_in_ci(but=["parallel"])
@BUGS
def test_a_wrong_object_differs(spec, edits, reason):
    with pytest.raises(CodeMismatch) as caught:
        check_store(spec, edits)
    assert reason in caught.value.trace.reasons[-1]


#: `start` leaves a timer behind, which expires during `action`.
TIMERS = {
    "py": """
import asyncio, gc
from protocol import emit, serve
async def expire():
    try:
        await asyncio.sleep(0.1)
    finally:
        emit("expired")
async def handle(r):
    if r["op"] == "start":
        asyncio.create_task(expire())
    if r["op"] == "action":
        gc.collect()
        await asyncio.sleep(0.1)
serve(print, handle)
""",
    "js": """
const { emit, serve } = require("./protocol");
serve(() => {}, async ({ op }) => {
  if (op === "start") setTimeout(emit, 100, "expired");
  if (op === "action") await new Promise((done) => setTimeout(done, 100));
});
""",
}


@LANGUAGES
@pytest.mark.parametrize("end", ["crash", "reset"])
def test_the_timers_of_a_dropped_node_have_no_effect(spec, language, end):
    command = write_program(spec, language, TIMERS[language])
    assert not exchange(command, "start", end, "action")[-1].get("events")


@needs_node
def test_a_handler_that_nothing_can_wake_is_answered(run_drive, spec):
    code = 'require("./protocol").serve(() => {}, () => new Promise(() => {}));'
    text = "event done\nrole A { action go { emit done } }"
    assert "code: nothing" in run_drive(spec(text), "--", *write_program(spec, "js", code)).stdout
