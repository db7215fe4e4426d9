"""The shipped protocol modules fit the logging, values and packages of ordinary projects."""

import pytest

from tests.support.drivers import LANGUAGES, exchange, needs_node, write_program

GO = "event done\nrole A { on start { emit done } }"
LOGGING = {
    "py": """
import logging, os, sys
logging.basicConfig(stream=sys.stdout)
from protocol import emit, serve
logging.warning("imported")
async def handle(r):
    logging.warning("request")
    os.write(1, b"from a library in C")
    if r["op"] == "start":
        emit("done")
serve(print, handle)
""",
    "js": """
const { emit, serve } = require("./protocol");
console.log("imported");
serve(console.log, async ({ op }) => {
  process.stdout.write("request");
  if (op === "start") emit("done");
});
""",
}
VALUES = """enum Phase { idle, busy }
role A {
  var phase: Phase = idle
  var code: option<1..2> = none
  var recent: seq<Phase, 1> = []
  var by_name: partial_map<Phase, bool> = {}
  var by_number: partial_map<1..2, bool> = {}
  var by_option: partial_map<option<1..2>, bool> = {}
  var by_pair: partial_map<(1..2, bool), bool> = {}
  action work when phase == idle {
    phase := busy; code := some(2); recent += busy
    by_name[busy] := true; by_name[idle] := true; by_number[2] := true
    by_option[none] := true; by_option[some(2)] := true; by_pair[(1, true)] := true
  }
}"""
STATES = {
    "py": """
import collections, enum
from protocol import serve
Number, Name = enum.IntEnum("Number", "IDLE BUSY"), enum.Enum("Name", "IDLE BUSY")
after = dict(
    phase=Number.BUSY, code=Number.BUSY, recent=collections.deque([Name.BUSY]),
    by_name={Number.BUSY: True, Name.IDLE: True}, by_number={Number.BUSY: True},
    by_option={None: True, Number.BUSY: True}, by_pair={(1, True): True},
)
async def handle(r):
    global state
    state = after if r["op"] == "action" else {"by_pair": {}}
serve(print, handle, inspect=lambda _: {"state": state})
""",
    "js": """
let by_pair;
const handle = async ({ op }) => void (by_pair = new Map(op === "action" ? [[[1, true], true]] : []));
require("./protocol").serve(() => {}, handle, { inspect: () => ({ state: { by_pair } }) });
""",
}


def assert_conforms(run_drive, path, command):
    result = run_drive(path, "--runs=2", "--", *command)
    assert result.exit_code == 0, result.output


@LANGUAGES
def test_the_code_may_log_to_standard_output(run_drive, spec, language):
    assert_conforms(run_drive, spec(GO), write_program(spec, language, LOGGING[language]))


@LANGUAGES
def test_the_values_of_the_language_are_converted(run_drive, spec, language):
    assert_conforms(run_drive, spec(VALUES), write_program(spec, language, STATES[language]))


@pytest.mark.parametrize("variable", ["phase", "code"])
def test_a_wrong_member_of_an_integer_enum_differs(run_drive, spec, variable):
    code = STATES["py"].replace(f"{variable}=Number.BUSY", f"{variable}=Number.IDLE")
    result = run_drive(spec(VALUES), "--", *write_program(spec, "py", code))
    assert f"code: A.{variable} is" in result.stdout


def test_greeting_and_inspection_may_be_async_and_the_disk_keeps_numbers(spec):
    code = """
import http
from protocol import serve
disk = {}
async def greet(_):
    disk["status"] = http.HTTPStatus.OK
async def handle(_):
    pass
async def inspect(_):
    return {"disk": disk}
serve(greet, handle, inspect=inspect)
"""
    answers = exchange(write_program(spec, "py", code), "hello", "create")
    assert answers[-1]["disk"] == {"status": 200}


@needs_node
def test_an_es_module_may_sleep_on_an_unreferenced_timer(run_drive, spec):
    code = """
import { setTimeout as sleep } from "node:timers/promises";
import { emit, serve } from "./protocol.cjs";
serve(() => {}, async ({ op }) => {
  await sleep(5, null, { ref: false });
  await new Promise((wake) => setTimeout(wake, 5).unref());
  if (op === "start") emit("done");
});
"""
    command = write_program(spec, "js", code)
    folder = spec('{"type": "module"}', "package.json").parent
    (folder / "protocol.js").rename(folder / "protocol.cjs")
    assert_conforms(run_drive, spec(GO), command)
