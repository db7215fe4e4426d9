"""A named import keeps its own network and faults, and gives the verdicts that it gives alone."""

import json
import re
import shutil

import pytest

from dsmc import load
from dsmc.base.diagnostics import Mistakes
from dsmc.checker.api import check, compile_job, program_of, warnings
from dsmc.checker.details.configuration import read_configuration
from dsmc.frontend.project import Overrides, load_draft
from dsmc.ir.print import print_system
from tests.support.common import ROOT, SPECS, VARIED_SPECS
from tests.support.meaning.lowered import Lowered
from tests.support.spec_files import check_verdicts, load_files

OTHER_NETWORK = "network fifo delay at most 1\n"
LATE = """message Note
role Sender { start { send Note to Receiver.1 } }
role Receiver { timer left: 0..2 = 2; var got: bool = false; on Note { got := true } }
invariant in_time { Receiver.1.left == 0 implies Receiver.1.got }
"""
TWO = """component Two<X, Y> {
  message A
  message B
  role X { on start { send A to Y.1; send B to Y.1 } }
  role Y { var a: bool; var bad: bool; on A { a := true }; on B { bad := not a } }
}
"""
STORE = """enum State { idle, busy }
const LIMIT = 2
message Put
role Client { on start { broadcast Put to Store } }
role Store[2] { var state: State = idle; on Put { state := busy } }
quiescent survives { exists s in Store: s.state == busy }
"""
DETECTING = "role R[2] { var b: bool; action a(q in R) when suspects(q) { b := true } }\n"
WAITING = "role R { var b: bool; process { await b } }\n"


@pytest.fixture
def invoke(run_dsmc):
    def invoke(*words):
        answer = run_dsmc(*words, catch_exceptions=False)
        return answer.exit_code, answer.stdout

    return invoke


@pytest.mark.parametrize("line", ["", "network unordered\n"])
@pytest.mark.parametrize("path", ["late.dsm", "middle.dsm"])
def test_an_import_takes_neither_the_kind_nor_the_delay_of_another_network(tmp_path, line, path):
    middle = f'import "late.dsm" as b\n{OTHER_NETWORK}'
    text = f'import "{path}" as a\n{OTHER_NETWORK}'
    (job,) = load_files(tmp_path, text, late=line + LATE, middle=middle)
    assert [(m.network.value, m.delay) for m in program_of(job).messages] == [("unordered", 0)]
    assert "; unordered without delay bound for a." in read_configuration(job).network
    assert list(check_verdicts(job).values()) == ["violated"]


def test_the_network_of_a_model_replaces_that_of_an_import(tmp_path):
    text = 'import "late.dsm" as a\nmodel m { network fifo delay at most a.D }'
    (job,) = load_files(tmp_path, text, late=f"const D = 1\nnetwork unordered\n{LATE}")
    assert check_verdicts(job) == {"a.in_time": "holds"}


@pytest.mark.parametrize(("line", "verdict"), [("network unordered\n", "violated"), ("", "holds")])
def test_a_component_uses_the_network_of_its_file_or_else_its_users(tmp_path, line, verdict):
    text = """import "two.dsm" as lib
    network fifo
    role S { use t: lib.Two<S, T> }
    role T { use t: lib.Two<S, T> }
    invariant ordered { not T.1.t.bad }"""
    (job,) = load_files(tmp_path, text, two=line + TWO)
    assert check_verdicts(job) == {"ordered": verdict}
    assert not warnings(job)


@pytest.mark.parametrize(
    ("written", "shown"),
    [
        ("crash Store at most LIMIT - 1", "crash a.Store at most a.LIMIT - 1"),
        ("crash Store.2, Client when Store.1.up", "crash a.Store.2, a.Client when a.Store.1.up"),
        ("crash Store when state == State.busy", "crash a.Store when state == a.State.busy"),
        ("lose Put when to == from # why\n", "lose a.Put when to == from"),
        ("partition {Client} | {Store.1}", "partition {a.Client} | {a.Store.1}"),
    ],
)
def test_an_imported_fault_is_shown_as_the_importer_would_write_it(tmp_path, written, shown):
    (job,) = load_files(tmp_path, 'import "store.dsm" as a', store=f"{STORE}faults {{ {written} }}")
    assert read_configuration(job).faults == (shown,)
    (restated,) = load(job.path, Overrides(faults=shown))
    assert program_of(restated).faults == program_of(job).faults


def test_a_partition_of_numbers_keeps_its_role(tmp_path):
    ring = "role R[2] {}\nfaults { partition {1} | {2} }"
    (job,) = load_files(tmp_path, 'role Q {}\nimport "ring.dsm" as a', ring=ring)
    assert [fault.groups for fault in program_of(job).faults] == [({1}, {2})]
    assert read_configuration(job).faults == ("partition {a.R.1} | {a.R.2}",)


def test_two_copies_of_a_file_have_separate_budgets(invoke, tmp_path):
    text = 'import "store.dsm" as a\nimport "store.dsm" as b'
    load_files(tmp_path, text, store=f"{STORE}faults {{ crash Store at most LIMIT }}")
    code, output = invoke("tolerate", tmp_path / "main.dsm", "--threads", "1")
    assert code == 0
    assert "crash a.Store at most 1; crash b.Store at most 2" in output
    assert "crash a.Store at most 2; crash b.Store at most 1" in output


@pytest.mark.parametrize(
    ("text", "one", "other", "warned", "confirmation"),
    [
        ('import "one.dsm"\nnetwork fifo', LATE, "", "network fifo", "model m { network fifo }"),
        (f'import "one.dsm"\n{LATE}', "network fifo", "", "network fifo", "network fifo"),
        ("", "detector perfect", DETECTING, "detector perfect", "model m { detector perfect }"),
        ("", "final { true }", WAITING, "final { true }", "final { b.R.1.b }"),
        ("", "faults { lose }", LATE, "lose", "model m { faults { lose } }"),
    ],
)
def test_an_effect_on_another_file_is_reported(tmp_path, text, one, other, warned, confirmation):
    text = text or 'import "one.dsm" as a\nimport "other.dsm" as b'
    (job,) = load_files(tmp_path, text, one=one, other=other)
    assert [(w.code, w.span.text) for w in check(job).warnings] == [("D818", warned)]
    assert not warnings(*load_files(tmp_path, f"{text}\n{confirmation}"))


def test_a_file_with_a_detector_can_be_imported_twice(tmp_path):
    text = 'import "one.dsm" as a\nimport "one.dsm" as b'
    library = f"{DETECTING}invariant trusting {{ forall r in R: not r.b }}\n"
    for kind, verdict in (("perfect", "holds"), ("unreliable", "violated")):
        (job,) = load_files(tmp_path, text, one=f"detector {kind}\n{library}")
        assert check_verdicts(job) == {"a.trusting": verdict, "b.trusting": verdict}
        assert not warnings(job)


@pytest.mark.parametrize("names", ["a", "ab"])
def test_two_detectors_in_an_imported_file_are_one_error(tmp_path, names):
    text = "\n".join(f'import "one.dsm" as {name}' for name in names)
    library = f"detector perfect\ndetector unreliable\n{DETECTING}"
    with pytest.raises(Mistakes) as raised:
        program_of(*load_files(tmp_path, text, one=library))
    assert [(d.code, d.span.line) for d in raised.value.diagnostics] == [("D202", 2)]


@pytest.mark.parametrize(
    ("others", "help"), [({}, ""), ({"mains": ""}, "did you mean `mains.dsm`?")]
)
def test_the_importer_is_not_suggested_for_a_missing_import(tmp_path, others, help):
    with pytest.raises(Mistakes) as raised:
        load_files(tmp_path, 'import "maine.dsm"', **others)
    assert [(d.code, d.help) for d in raised.value.diagnostics] == [("D701", help)]


def test_each_copy_of_a_fault_is_covered(tmp_path):
    text = 'import "r.dsm" as a\nimport "r.dsm" as b\nmodel m { expect covered }'
    (job,) = load_files(tmp_path, text, r="role R {}\nfaults { byzantine R at most 1 from start }")
    assert not check(job).surprises


def test_a_bare_sync_covers_nested_instances(tmp_path):
    text = """component Inner { buffered n: bool = false; proc put() { n := true } }
    component Outer { use inner: Inner; proc save() { inner.put(); sync } }
    role R { use c: Outer; stable saved: bool = false; action go { c.save(); saved := true } }
    faults { restart R at most 1 }
    invariant durable { R.1.saved implies R.1.c.inner.n }"""
    assert check_verdicts(*load_files(tmp_path, text)) == {"durable": "holds"}


# ---------------------------------------------------------------- the shipped examples


def describe(job):
    """Return what determines the verdicts of a job, without the name of the import."""
    program = program_of(job)
    lines = print_system(compile_job(job)).splitlines()
    lines += [f"{m.kind.name} {m.network} {m.delay}" for m in program.messages]
    return [re.sub(r"imported[._]", "", line) for line in lines if not line.startswith("spec ")]


@pytest.mark.not_in_ci(but=VARIED_SPECS)
@pytest.mark.parametrize("path", SPECS, ids=lambda path: path.stem)
def test_an_imported_example_is_lowered_to_the_same_system(path):
    importer = path.with_name("importer.dsm")
    texts = {importer: f'import "{path.name}" as imported\n{OTHER_NETWORK}'}
    (imported,) = load_draft(importer, texts)[1]
    (alone,) = load_draft(importer, {importer: f'import "{path.name}"'})[1]
    if program_of(alone).abstractions:  # equal types of the two specs now need a conversion
        assert list(check_verdicts(imported).values()) == list(check_verdicts(alone).values())
    else:
        assert describe(imported) == describe(alone)


def list_results(data, path=""):
    """Yield the values of a JSON report, without those that depend on files, networks and time."""
    if not isinstance(data, dict | list):
        yield f"{path} = {data}".replace("imported.", "")
        return
    if path.endswith("/lemmas"):  # their order depends on the length of names
        data = sorted(data, key=lambda lemma: lemma["text"].replace("imported.", ""))
    for key, value in data.items() if isinstance(data, dict) else enumerate(data):
        if key not in VARYING:
            yield from list_results(value, f"{path}/{key}")


VARYING = {"file", "spec", "network", "seconds", "preparation", "time_spent", "trace"}
COMMANDS = [
    "check --coverage --threads 1",
    "tolerate --threads 1",
    "cap --threads 1",
    "simulate --runs 20 --seed 1",
    "classify --threads 1",
    "prove -k 1",
]


@pytest.mark.not_in_ci(but=["check", "simulate", "write_skew-test"])
@pytest.mark.parametrize(
    ("name", "command"),
    [
        *(("atomic_commit", command) for command in COMMANDS),
        ("quorum_reads", "cap -D {}N=2 --threads 1"),
        ("quorum_reads", "solve --for {0}R,{0}W -D {0}N=2 --threads 1"),
        ("write_skew", "test --threads 1"),
        ("write_skew", "mutate --threads 1"),
        ("write_skew", "selfcheck"),
    ],
)
def test_an_imported_example_gets_the_same_results(invoke, tmp_path, name, command):
    shutil.copy(ROOT / "specs" / "guide" / f"{name}.dsm", tmp_path / "example.dsm")
    network = "" if name == "write_skew" else OTHER_NETWORK  # without messages, it is warned of
    importers = {
        "": 'import "example.dsm"\n',
        "imported.": f'import "example.dsm" as imported\n{network}',
    }
    results = []
    for prefix, text in importers.items():
        (tmp_path / "main.dsm").write_text(f"{text}model m {{ expect all hold }}")
        code, output = invoke(*command.format(prefix).split(), tmp_path / "main.dsm", "--json")
        assert code in (0, 1, 3), output
        results.append([code, *list_results(json.loads(output))])
    assert results[0] == results[1]


def test_each_import_has_its_own_cascade(tmp_path):
    library = """const N = 1
    message Work
    role Client[N] { on start { send Work to Server } }
    role Server { on Work { skip } }
    faults { cascade Server over 1 }
    invariant stays_up { Server.1.up }"""
    text = 'import "busy.dsm" as big { const N = 2 }\nimport "busy.dsm" as small'
    (job,) = load_files(tmp_path, text, busy=library)
    assert check_verdicts(job) == {"big.stays_up": "violated", "small.stays_up": "holds"}


#: A line for each fault that can be aimed at the declarations of one import.
AIMED = {
    "lose": "lose Work",
    "duplicate": "duplicate Work",
    "corrupt": "corrupt Work",
    "reorder": "reorder Work",
    "cascade": "cascade Server over 0",
    "fail": "fail sending",
    "mutate": "mutate Work",
    "misconfigure": "misconfigure LIMIT in 0..1",
    "outage": "outage Server",
    "byzantine": "byzantine Client",
    **{name: f"{name} Client" for name in ("crash", "restart", "pause", "slow", "omit send")},
    "omit receive": "omit receive Server",
}


@pytest.mark.parametrize("fault", AIMED)
def test_two_imports_have_independent_faults(tmp_path, fault):
    library = f"""const LIMIT: 0..1 = 1
    message Work(urgent: bool) fifo
    role Client {{ on start {{ send Work(true) to Server; sending: send Work(false) to Server }} }}
    role Server {{ var last: bool; on Work(urgent) when LIMIT > 0 {{ last := urgent }} }}
    faults {{ {AIMED[fault]} at most 1 }}"""

    def count_states(*names):
        text = "\n".join(f'import "one.dsm" as {name}' for name in names)
        (job,) = load_files(tmp_path, text, one=library)
        return Lowered(job, 10_000).graph.state_count

    assert count_states("a", "b") == count_states("a") ** 2
