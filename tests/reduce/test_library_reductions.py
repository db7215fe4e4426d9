"""Each operation of the standard library keeps the reductions that a plain variable or message would."""

from pathlib import Path

import pytest

from dsmc.checker.api import compile_job
from dsmc.frontend.prelude import library
from dsmc.frontend.prelude.components import COMPONENTS
from dsmc.reduce.nonblocking import prove_no_deadlock
from dsmc.reduce.plan import only
from tests.support.generator import load_text
from tests.support.rewritten import get_rewriting, reduce_whole

#: For each component: its file, its type arguments, and the callbacks of the user and of the server.
SETUPS = {
    "RemoteCall": ("rpc", "User, Server, bool, bool", "", "on it.serve(_, flag) { return flag }"),
    "Queue": ("queue", "User, bool", "on it.deliver(_) { skip }", ""),
    "Topic": ("topic", "User, bool", "on it.deliver(_, _, _) { skip }", ""),
    "Database": ("database", "1..2, bool", "", ""),
    "Store": ("store", "User, User", "on it.changed(_, _, _) { skip }", ""),
    "ReliableBroadcast": ("broadcast", "User, bool", "on it.deliver(_, _) { skip }", ""),
    "CausalBroadcast": ("broadcast", "User, bool", "on it.deliver(_, _) { skip }", ""),
    "Retry": ("retry", "User, Server, bool", "", "on it.deliver(_, _) { skip }"),
}
CALLS = {
    "RemoteCall": [
        "call(Server, true)",
        "call_and_wait(Server, true)",
        "call_until_answered(Server, true)",
    ],
    "Queue": ["publish(true)", "publish_ordered(1, true)", "extend(true)", "ack()"],
    "Topic": ["publish(0, true)", "flush()", "commit(0, 0)", "join(0)", "leave()"],
    "Database": [
        "begin()",
        "commit()",
        "rollback()",
        "read(1)",
        "scan()",
        "read_for_update(1)",
        "read_for_share(1)",
        "claim(true)",
        "write(1, true)",
        "update(1, true)",
        "update_if(1, true, false)",
        "insert(1, true)",
        "insert_if_absent(1, true)",
        "delete(1)",
    ],
    "Store": [
        "get(self)",
        "get_versioned(self)",
        "list()",
        "list_versioned()",
        "put(self, self)",
        "put_if_absent(self, self, it.with_ttl)",
        "put_if_value(self, self, self)",
        "put_if_version(self, 0, self)",
        "put_fenced(self, 0, self, self)",
        "delete(self)",
        "delete_if_value(self, self)",
        "delete_if_version(self, 1)",
        "delete_fenced(self, 1, self)",
        "grant()",
        "renew(it.grant())",
        "revoke(it.grant())",
        "expire(self)",
        "unwatch()",
        "watch()",
    ],
    "ReliableBroadcast": ["post(true)"],
    "CausalBroadcast": ["post(true)"],
    "Retry": ["request(Server, true)"],
}
#: The constants that some operations need.
NEEDED = {"Store": "const VERSIONS = 4"}
PRIVATE_STEP = "mine += 1"


def compile_user(component, code, constants="", rest=""):
    file, arguments, user, server = SETUPS[component]
    text = f"""spec users
import "std/{file}.dsm"
use it: {component}<{arguments}> {{ {constants or NEEDED.get(component, "")} }}
role Server {{ {server} }}
role User[2] {{
  var done: bool = false
  {user}
  process {{ var mine: 0..1 = 0; {code}; {PRIVATE_STEP}; done := mine == 1 }}
}}
invariant unfinished {{ exists user in User: not user.done }}
{rest}
"""
    return compile_job(load_text(text))


def assert_reduced(system):
    part = reduce_whole(system, only("symmetry", "local_steps"))
    assert "User" in [names.name for names in part.hints.symmetric]

    private = {action.name for action in system.actions if action.origin.text == PRIVATE_STEP}
    transactions = get_rewriting(part).combined
    assert any(private & (steps - {first}) for first, steps in transactions)


def test_every_documented_operation_is_listed():
    for component, row in COMPONENTS.items():
        text = (Path(library.__file__).parent / "std" / f"{SETUPS[component][0]}.dsm").read_text()
        body = text.partition(f"component {component}<")[2].partition("\n}")[0]
        operations = {name for name in row.documented.split() if f" proc {name}(" in body}
        assert operations == {call.partition("(")[0] for call in CALLS[component]}


@pytest.mark.not_in_ci(but=["RemoteCall", "Retry-request(Server, true)", "post(true)"])
@pytest.mark.parametrize(
    ("component", "call"), [(component, call) for component in CALLS for call in CALLS[component]]
)
def test_an_operation_keeps_symmetry_and_local_steps(component, call):
    assert_reduced(compile_user(component, f"it.{call}"))


@pytest.mark.not_in_ci("const DISCONNECTS = 1", "const ISOLATION = serializable")
@pytest.mark.parametrize(
    ("constants", "rest"),
    [
        ("const ISOLATION = snapshot_isolation", "faults { restart User at most 1 }"),
        ("const ISOLATION = serializable", "use other: Database<1..2, bool> with it"),
        ("const DISCONNECTS = 1", ""),
    ],
)
def test_a_transaction_keeps_them(constants, rest):
    code = "it.begin(); it.read(1); it.write(2, true); it.commit()"
    assert_reduced(compile_user("Database", code, constants, rest))


@pytest.mark.not_in_ci(but=["const SNAPSHOT_LISTS = false"])
@pytest.mark.parametrize(
    "constants",
    [
        "const UNKNOWN_OUTCOMES = 1; const COMPACTIONS = 1; const VERSIONS = 4",
        "const STALE_READS = 1",
        "const SNAPSHOT_LISTS = false; const CONTENT_VERSIONS = true",
        "const TTL = 2; const PROMPT_EXPIRY = true",
    ],
)
def test_the_constants_of_a_store_keep_them(constants):
    code = "if it.put_if_absent(self, self, it.grant()) { it.list() }"
    assert_reduced(compile_user("Store", code, constants))


def test_a_visibility_time_keeps_them():
    assert_reduced(
        compile_user("Queue", "it.publish(true); it.extend(true)", "const VISIBILITY = 2")
    )


@pytest.mark.not_in_ci("Database", "Queue", "RemoteCall", "Store", "Topic")
@pytest.mark.parametrize("component", CALLS)
def test_restarts_keep_them(component):
    faults = "faults { restart User at most 1 }"
    assert_reduced(compile_user(component, f"it.{CALLS[component][-1]}", rest=faults))


@pytest.mark.parametrize("retries", [0, 2])
@pytest.mark.parametrize(("call", "is_proved"), [("call", True), ("call_and_wait", False)])
def test_only_a_call_that_can_give_up_never_blocks(call, is_proved, retries):
    system = compile_user("RemoteCall", f"it.{call}(Server, true)", f"const RETRIES = {retries}")
    assert bool(prove_no_deadlock(system, ())) == is_proved
