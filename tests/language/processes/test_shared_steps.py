"""A `shared` step is the same step with or without a node, also for the reference interpreter."""

import pytest

from dsmc import check_code
from dsmc.checker.api import Options, check, compile_job, load
from dsmc.checker.checkpoints.corrections import list_corrections
from dsmc.frontend.compile import unchosen
from dsmc.traces.scenarios.export import export_scenario, reproduces
from tests.support.meaning.compare import compare
from tests.support.meaning.sample import open_text
from tests.support.spec_files import find_pitfalls

pytestmark = pytest.mark.verdicts


def write_spec(body="result := 1", *, faults="", rest="", roles="role Client {}"):
    """Return a spec whose shared step is enabled only after a crash."""
    return f"""const LEASE = 1
event expired(node: Node)
message Note
component Sessions {{
  shared var is_orphan: bool = false
  shared var result: 0..2 = 0
  var own: 1..2 = 1
  fun lease(): 0..2 = LEASE
  fun read_own(): 0..2 = own
  callback lost() {{ }}
  on crash {{ is_orphan := true }}
  shared timeout expire(k in 0..1) when is_orphan and result == 0 and k == 1 {{ {body} }}
}}
use zk: Sessions
{roles}
faults {{ crash Client; {faults} }}
{rest}
"""


@pytest.fixture
def decide(checked):
    def run(text):
        with open_text(text) as sample:
            outcome = compare(sample)
        assert outcome.agrees, f"{outcome}\n{text}"
        return {result.name: result.word for result in checked(text).results}

    return run


def list_codes(path):
    return [warning.code for warning in find_pitfalls(unchosen(*load(path)))]


NAMING = """reachable runs by action zk.expire
reachable runs_for_role by action Client.zk.expire
invariant never { not enabled(zk.expire) }
invariant never_for_node { forall c in Client: not enabled(c.zk.expire(1)) }
invariant never_with_zero { not enabled(zk.expire(0)) }
scenario bare { crash Client; zk.expire(1) }
scenario with_node { crash Client; Client.zk.expire }
scenario with_zero impossible { crash Client; zk.expire(0) }"""


@pytest.mark.parametrize("line", ["skip", "emit expired(self)", 'emit "at {own}"'])
def test_properties_and_scenarios_see_the_step(decide, line):
    verdicts = decide(write_spec(f"result := 1; {line}", rest=NAMING))
    assert verdicts == {
        **dict.fromkeys(["runs", "runs_for_role"], "reachable"),
        **dict.fromkeys(["bare", "with_node"], "possible"),
        **dict.fromkeys(["never", "never_for_node"], "violated"),
        **dict.fromkeys(["never_with_zero", "with_zero"], "holds"),
    }


@pytest.mark.parametrize(
    ("body", "faults"),
    [
        ("result := lease() + 1", ""),
        ("result := LEASE", "misconfigure LEASE in 1..2 at most 1"),
        ("result := lease()", "misconfigure LEASE in 1..2 at most 1"),
        ("require is_orphan; result := 2 - k", "mutate zk.expire at most 1"),
        ("require is_orphan; result := 2 - k", "mutate zk.expire when self == Client.1"),
        ("result := 2; tidy: result := 1", "fail zk.tidy at most 1"),
    ],
)
def test_functions_and_faults_do_not_tie_the_step_to_a_node(decide, spec, body, faults):
    text = write_spec(body, faults=faults, rest="invariant small { zk.result < 2 }")
    assert decide(text)["small"] == "violated"
    assert "D858" not in list_codes(spec(text))


@pytest.mark.parametrize("first", ["seen := 1", "seen := 1; mine := true"])
@pytest.mark.parametrize("faults", ["", "crash Admin"])
def test_each_role_keeps_its_callback(decide, first, faults):
    roles = f"""var seen: 0..2 = 0
role Admin {{ var mine: bool; on zk.lost() {{ {first} }} }}
role Client {{ on zk.lost() {{ seen := 2 }} }}"""
    rest = "transition on_time { old(Client.up) or old(seen) == 2 or seen != 2 }"
    text = write_spec("result := 1; lost()", roles=roles, faults=faults, rest=rest)
    assert decide(text)["on_time"] == "violated"


@pytest.mark.parametrize("line", ["skip", "emit expired(self)"])
def test_it_stands_in_only_when_all_nodes_are_down(decide, line):
    rest = """invariant exact { forall c in Client: enabled(c.zk.expire) ==
  (zk.is_orphan and zk.result == 0 and (c.up or not (Admin.up or exists d in Client: d.up))) }
ltl ends { always (zk.is_orphan implies eventually zk.result == 1) }"""
    roles = "role Admin {}\nrole Client[2] {}"
    text = write_spec(f"result := 1; {line}", roles=roles, faults="restart Admin", rest=rest)
    assert set(decide(text).values()) == {"holds"}


@pytest.mark.parametrize("body", ["result := own", "result := read_own()", "send Note to self"])
def test_a_step_that_needs_its_node_gets_a_warning(decide, spec, body):
    text = write_spec(body, rest="reachable runs by action zk.expire")
    assert decide(text)["runs"] == "unreachable"
    assert "D858" in list_codes(spec(text))
    assert "D858" not in list_codes(spec(text.replace("crash Client", "pause Client")))


def test_a_standard_component_gets_no_warning(spec):
    text = """import "std/queue.dsm"
use q: Queue<Worker, bool> { const TIMEOUTS = 1 }
role Worker { on q.deliver(_) { skip } }
faults { crash Worker }"""
    assert "D858" not in list_codes(spec(text))


LOGGING = write_spec("result := 1; emit expired(self)", rest="invariant kept { zk.result == 0 }")


@pytest.mark.parametrize(
    ("imports", "name", "line"),
    [
        ('import "store.dsm"', "kept", " zk.expire(1)"),
    ],
)
def test_an_exported_scenario_names_the_step(spec, imports, name, line):
    path = spec(imports)
    path.with_name("store.dsm").write_text(LOGGING)
    (job,) = load(path)
    trace = check(job, Options(engine="python")).result(name).trace
    exported = export_scenario(job, trace, path.name)
    assert line in exported
    assert reproduces(job, exported)


def test_saved_work_is_discarded(spec):
    (job,) = load(spec(LOGGING))
    names = [correction.name for correction in list_corrections(job, compile_job(job))]
    assert "shared-step-without-node" in names


def test_code_is_asked_to_log_only_at_a_running_node(spec):
    class Client:
        def __init__(self, node):
            self.node = node

        def expire(self):
            self.node.emit("expired")

    path = spec("""event expired
component Sessions { shared var n: 0..2; shared timeout expire when n < 2 { n += 1; emit expired } }
role Client { use zk: Sessions; on start { skip } }""")
    report = check_code(path, roles={"Client": Client}, steps={"zk.expire": "expire"}, runs=10)
    assert report.calls > 0


@pytest.mark.parametrize(("last", "word"), [("1", "reachable"), ("c.index + 1", "unreachable")])
def test_a_recursive_function_may_take_the_node(checked, last, word):
    rest = f"""fun descend(c: Client, n: 0..2): 0..2 = if n > 0 then descend(c, n - 1) else {last}
    reachable expires {{ zk.result == 1 }}"""
    roles = "role Client { on zk.lost() { assert descend(self, 2) == 1 } }"
    text = write_spec("lost(); result := 1", rest=rest, roles=roles)
    assert checked(text).result("expires").word == word
