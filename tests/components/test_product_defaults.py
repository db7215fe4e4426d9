"""A declaration from the manual's table of products finds the bugs of that product's default client."""

import re

import pytest

from dsmc import load
from dsmc.checker.details import evaluate_configuration
from tests.support.common import ROOT, words
from tests.support.name_errors import is_corrected

pytestmark = pytest.mark.verdicts
CLAIMANT = """role Client { var is_refused: bool = false
  process { is_refused := not kv.put_if_absent(1, 1) } }
invariant safe { not Client.is_refused }"""
TWO_UPDATES = """role Source { start { jobs.publish_ordered(0, 1); jobs.publish_ordered(0, 2) } }
role Consumer[%d] {
  on jobs.deliver(item) { %s; applied += item }
}
var applied: set<Item> = {}
var has_failed: bool = false
invariant safe { 2 in applied implies 1 in applied }"""
FAILS_ONCE = "if not has_failed { has_failed := true; throw }"
OUTBOX = """role Relay { stable is_sent: bool = false
  timeout relay when not is_sent { events.publish(0, 1); %s is_sent := true } }
role Consumer { on events.deliver(_, _, _) { is_handled := true } }
var is_handled: bool = false
faults { restart Relay at most 1 }
quiescent safe { is_handled }"""
#: For each bug: the product, a design that has it, and the constant without which it goes unnoticed.
BUGS = {
    "S3 resends": ("S3", CLAIMANT, "RESENDS = false"),
    "Redis resends": ("Redis", CLAIMANT, "RESENDS = false"),
    "librdkafka commits early": (
        "Kafka with librdkafka",
        """role Consumer { stable is_handled: bool = false
          on events.deliver(_, _, _) { is_handled := true } }
        role Shop { process { await 0 in events.started[0]; events.publish(0, 1) } }
        invariant safe { events.committed[0][0] == 1 implies Consumer.is_handled }""",
        "COMMIT = events.after_deliver",
    ),
    "a producer dies with its buffer": (
        "Kafka with careful librdkafka settings",
        OUTBOX % "",
        "BUFFERS = false",
    ),
    "one lag makes two reads stale": (
        "Kubernetes API",
        """role Client { var is_missing: bool = false
          process { kv.put(1, 1); let one = kv.get(1); let all = kv.list()
            is_missing := one == none and all.len == 0 } }
        invariant safe { not Client.is_missing }""",
        "STALE_READS = 0",
    ),
    "an item is overtaken": ("RabbitMQ", TWO_UPDATES % (1, FAILS_ONCE), "PREFETCH = false"),
    "two consumers keep no order": ("RabbitMQ", TWO_UPDATES % (2, "skip"), "PREFETCH = false"),
    "controller-runtime reads a cache": (
        "Kubernetes API",
        """role Client { var is_missing: bool = false
          process { kv.put(1, 1); is_missing := kv.get(1) == none } }
        invariant safe { not Client.is_missing }""",
        "STALE_READS = 0",
    ),
}


def read_declarations():
    """Return the `use` line of each product."""
    page = (ROOT / "docs/components.md").read_text(encoding="utf-8")
    return dict(re.findall(r"(?m)^\| ([^|]+) \| `(use [^`]+)`", page))


def write_spec(declaration, design):
    component = re.search(r": (\w+)<", declaration)[1]
    file = "rpc" if component == "RemoteCall" else component.lower()
    types = "\n".join(f"type {name} = 1..2" for name in ("Key", "Value", "Item"))
    return f'import "std/{file}.dsm"\n{types}\n{declaration}\n{design}\n'


@pytest.mark.parametrize("bug", BUGS)
def test_the_declaration_finds_the_bug(checked, bug):
    product, design, setting = BUGS[bug]
    text = write_spec(read_declarations()[product], design)
    assert words(checked(text))["safe"] == "violated"

    name = setting.split()[0]
    others = re.sub(rf"const {name} = [\w.]+;?", "", text)
    report = checked(others.replace("> {", f"> {{ const {setting};", 1))
    assert words(report)["safe"] == "holds"


def test_one_consumer_that_never_fails_keeps_the_order(checked):
    text = write_spec(read_declarations()["RabbitMQ"], TWO_UPDATES % (1, "skip"))
    assert words(checked(text))["safe"] == "holds"


CAREFUL_KAFKA = "Kafka with careful librdkafka settings"


def test_a_producer_that_flushes_loses_nothing(checked):
    text = write_spec(read_declarations()[CAREFUL_KAFKA], OUTBOX % "events.flush();")
    assert words(checked(text))["safe"] == "holds"


def test_a_consumer_that_stores_offsets_later_commits_nothing_at_a_throw(checked):
    design = f"""role Shop {{ on start {{ events.publish(0, 1) }} }}
    role Consumer {{ on events.deliver(_, _, _) {{ {FAILS_ONCE}; is_handled := true }} }}
    var has_failed: bool = false
    var is_handled: bool = false
    quiescent safe {{ is_handled }}"""
    assert words(checked(write_spec(read_declarations()[CAREFUL_KAFKA], design)))["safe"] == "holds"


def test_a_lag_ends(checked):
    design = """role Client { var has_seen: bool = false
      process { kv.put(1, 1); while not has_seen { has_seen := kv.get(1) != none } } }
    ltl safe { eventually Client.has_seen }"""
    declaration = "use kv: Store<Key, Value> { const STALE_READS = 1 }"
    assert words(checked(write_spec(declaration, design)))["safe"] == "holds"


#: The least that a spec needs to use each instance of the table.
USERS = {
    "db": "role Client { process { db.read(1) } }",
    "jobs": "role Consumer { on jobs.deliver(_) { skip } }",
    "events": "role Consumer { on events.deliver(_, _, _) { skip } }",
    "kv": "role Client { process { kv.get(1) } }",
    "rpc": """type Request = bool
    type Response = bool
    role Client { process { rpc.call(Server, true) } }
    role Server { on rpc.serve(_, _) { return true } }""",
}


def test_every_declaration_compiles(lowered):
    declarations = read_declarations()
    assert len(declarations) == 15
    for declaration in declarations.values():
        instance = re.match(r"use (\w+)", declaration)[1]
        assert lowered(write_spec(declaration, USERS[instance])).actions


def test_every_faults_block_compiles_with_its_declaration(lowered):
    page = (ROOT / "docs/components.md").read_text(encoding="utf-8")
    rows = re.findall(r"(?m)^\| [^|]+ \| `(use (\w+)[^`]+)` and `(faults [^`]+)` \|", page)
    assert len(rows) == 5
    for declaration, instance, faults in rows:
        assert lowered(write_spec(f"{declaration}\n{faults}", USERS[instance])).actions


LIKES = """import "std/database.dsm"
use db: Database<1..1, 0..2>
init { db.rows[1] := 0 }
message Like
role User[2] { on start { send Like to Web } }
role Web { %s { db.begin(); let n = db.read(1)?; db.write(1, n + 1); db.commit() } }
%s"""


@pytest.mark.parametrize(
    ("code", "guarantee", "is_stated"),
    [
        ("on Like", "no lost_update(db)", True),
        ("on Like", "guarantee serializable(db)", True),
        ("on Like", "", False),
        ("on[2] Like", "no lost_update(db)", False),
        ("on Like { skip }; on start", "no lost_update(db)", False),
    ],
)
def test_a_report_names_the_handler_that_runs_once_at_a_time(spec, code, guarantee, is_stated):
    (job,) = load(spec(LIKES % (code, guarantee)))
    caveats = evaluate_configuration(job).list_caveats()
    assert any("`on Like` of Web once at a time" in caveat for caveat in caveats) == is_stated
    assert any("once at a time" in caveat for caveat in caveats) == is_stated


@pytest.mark.parametrize(
    ("product", "faults", "corrected"),
    [
        ("Kubernetes API", "", ["one-stale-read"]),
        ("etcd", "", []),
        (CAREFUL_KAFKA, "faults { duplicate events at most 1 }", ["unrepeated-item"]),
        (CAREFUL_KAFKA, "", []),
    ],
)
def test_an_older_proof_that_may_be_wrong_is_not_reused(spec, product, faults, corrected):
    declaration = read_declarations()[product]
    path = spec(write_spec(declaration, f"{USERS[declaration.split()[1][:-1]]}\n{faults}"))
    names = ("one-stale-read", "unrepeated-item")
    assert [name for name in names if is_corrected(path, name)] == corrected
