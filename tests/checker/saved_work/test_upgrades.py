"""Saved work survives another version of dsmc, and is never used for other inputs."""

import os
import re
import shutil
import subprocess
import sys

import pytest

from dsmc import Limits, Mistakes, Options, Overrides, Reductions, load
from dsmc.base.frozen import replace
from dsmc.checker.api import check
from dsmc.checker.checkpoints import corrections, saved_library
from dsmc.checker.checkpoints.corrections import list_corrections
from dsmc.checker.checkpoints.corrections.table import Correction
from dsmc.checker.checkpoints.inputs import identify_inputs
from dsmc.frontend import project
from dsmc.frontend.compile import compile_job
from dsmc.frontend.lower.faults.blocking import Blocking
from dsmc.reduce.plan import at_once
from tests.support.checkpoints import become_next_version, change_lowering
from tests.support.common import ROOT, words
from tests.support.results import has_note

RETRY = """import "std/retry.dsm"
const MOST = 2
role Sensor[2] {
  use link: Retry<Sensor, Hub, bool>
  action report when link.can_request() { link.request(Hub.1, true) }
}
role Hub {
  use link: Retry<Sensor, Hub, bool>
  var readings: 0..4 = 0
  on link.deliver(sensor, value) { readings += 1 }
}
invariant no_repeats { Hub.1.readings <= MOST }
"""
COUNTERS = """var flag: bool = false
action flip { flag := not flag }
role A[3] {
  var n: 0..6 = 0
  fair action count when n < 6 { n += 1; assert n != 5 or flag }
}
invariant small { forall a in A: (a.n < 7 or flag) }
invariant uneven { sum(a.n for a in A) != 2 }
reachable late { sum(a.n for a in A) == 17 }
"""
LIVE = """var flag: bool = false
action flip { flag := not flag }
role A[3] {
  var n: 0..6 = 0
  fair action count when n < 6 { n += 1 }
}
eventually ends { count(a for a in A if a.n == 6 or (flag and a.n > 6)) == 3 }
"""
OPTIONS = Options(engine="c", compiler="tcc", threads=1, hunt=False)
REDUCTIONS = pytest.mark.parametrize(
    "reductions", [Reductions.none(), at_once(Reductions())], ids=["plain", "reduced"]
)


@pytest.fixture(autouse=True)
def _in_a_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(os, "fsync", lambda _: None)


def run(path, states=None, overrides=None, **changes):
    saved = {"checkpoint": "saved", "resume": True, "reductions": Reductions.none()}
    options = replace(OPTIONS, limits=Limits(states), **saved | changes)
    return check(load(path, overrides or Overrides())[0], options)


@pytest.fixture
def upgrade(monkeypatch):
    """Become another version, with an edit of the library or another order of variables and actions."""

    def become(library=("", ""), reorder=False, correction=None):
        become_next_version(monkeypatch)
        read = project._prelude
        monkeypatch.setattr(
            project,
            "_prelude",
            lambda name: project._parsed(
                f"prelude/{name}", read(name).source.text.replace(*library)
            ),
        )
        if reorder:
            change_lowering(monkeypatch)
        if correction:
            monkeypatch.setattr(corrections, "CORRECTIONS", (*corrections.CORRECTIONS, correction))

    return become


SWITCHED = """component Counter {
  shared var is_fast: bool = false
  shared var n: 0..99 = 0
  hide is_fast
  atomic proc count() { n := (n + (if is_fast then 2 else 1)) mod 100 }
}
use counter: Counter
role A { action count { counter.count() } }
invariant small { counter.n < 100 }
"""


def test_a_search_of_unspecialised_components_continues(spec, upgrade):
    """Releases up to 0.7.0 kept the unused code of components."""
    path = spec(SWITCHED)
    options = replace(OPTIONS, limits=Limits(10), checkpoint="saved", reductions=Reductions.none())
    check(replace(load(path)[0], specialises=False), options)
    upgrade()
    for resumed in (run(path, 20), run(path)):
        assert resumed.statistics.earlier
        assert has_note(resumed, "compiles the spec differently")


WIDER = ("  role Client {", "  role Client {\n    var unused: 0..5 = 0\n")


@pytest.mark.not_in_ci(but=["finished-plain", "stopped-plain"])
@REDUCTIONS
@pytest.mark.parametrize("states", [6, None], ids=["stopped", "finished"])
@pytest.mark.parametrize("edit", [WIDER, ("the previous request", "a request")])
def test_work_survives_a_change_of_the_library(spec, upgrade, reductions, states, edit):
    path = spec(RETRY)
    assert bool(run(path, states, reductions=reductions).statistics.stopped) == bool(states)
    upgrade(library=edit)
    fresh = run(path, checkpoint="", resume=False, reductions=reductions)
    resumed = run(path, None if states else 2, reductions=reductions)
    assert resumed.statistics.earlier
    assert (words(resumed), resumed.statistics.states) == (words(fresh), fresh.statistics.states)
    assert has_note(resumed, "text of the standard library") == (edit == WIDER)
    assert not has_note(resumed, "again")


@pytest.mark.not_in_ci(but=["liveness-finished-plain", "safety-stopped-reduced"])
@REDUCTIONS
@pytest.mark.parametrize("states", [40, None], ids=["stopped", "finished"])
@pytest.mark.parametrize("text", [COUNTERS, LIVE], ids=["safety", "liveness"])
def test_work_survives_a_change_of_the_lowering(spec, upgrade, reductions, states, text):
    path = spec(text)
    run(path, states, reductions=reductions)
    upgrade(reorder=True)
    fresh = run(path, checkpoint="", resume=False, reductions=reductions)
    if states:
        assert run(path, 60, reductions=reductions).statistics.stopped
    resumed = run(path, reductions=reductions)
    assert has_note(resumed, "compiles the spec differently")
    assert not has_note(resumed, "the search started again")
    assert resumed.statistics.earlier
    for report in (resumed, run(path, reductions=reductions)):
        assert {r.name: (r.word, r.steps) for r in report.results} == {
            r.name: (r.word, r.steps) for r in fresh.results
        }


@pytest.mark.not_in_ci("False-stopped", "plain-True-finished", "reduced-True")
@pytest.mark.parametrize("states", [12, None], ids=["stopped", "finished"])
@pytest.mark.parametrize("applies", [False, True])
@REDUCTIONS
def test_only_a_correction_that_applies_discards_work(spec, upgrade, reductions, states, applies):
    path = spec(RETRY)
    run(path, states and 6, reductions=reductions)
    twice = ("deliver(client, payload)", "deliver(client, payload); deliver(client, payload)")
    upgrade(library=twice, correction=Correction("new", "it delivered once", lambda *_: applies))
    resumed = run(path, reductions=reductions)
    assert resumed.result("no_repeats").word == ("violated" if applies else "holds")
    assert bool(resumed.statistics.earlier) != applies
    assert has_note(resumed, "it delivered once") == applies


@pytest.mark.parametrize("states", [12, None], ids=["stopped", "finished"])
@pytest.mark.parametrize(
    ("changes", "is_kept"),
    [
        ({}, True),
        ({"is_in_system": False}, False),
        ({"is_in_system": False, "switches": ("symmetry",)}, True),
    ],
)
def test_a_correction_that_leaves_the_system_unchanged(spec, upgrade, states, changes, is_kept):
    path = spec(RETRY)
    run(path, states)
    upgrade(correction=Correction("new", "an engine erred", lambda *_: True, **changes))
    resumed = run(path)
    assert bool(resumed.statistics.earlier) == is_kept
    assert has_note(resumed, "an engine erred") != is_kept


@pytest.mark.not_in_ci(but=["import-stopped-False", "own library-finished-True"])
@pytest.mark.parametrize("is_upgrade", [False, True])
@pytest.mark.parametrize("states", [12, None], ids=["stopped", "finished"])
@pytest.mark.parametrize("change", ["source", "import", "constant", "faults", "own library"])
def test_other_inputs_never_use_the_work(tmp_path, upgrade, is_upgrade, states, change):
    path, part = tmp_path / "main.dsm", tmp_path / "part.dsm"
    path.write_text('import "part.dsm"\n' + RETRY.replace("const MOST = 2\n", ""))
    part.write_text("const MOST = 2\n")
    run(path, states)
    if is_upgrade:
        upgrade(library=WIDER, reorder=True)
    overrides = {"constant": Overrides(("MOST=1",)), "faults": Overrides(faults="lose")}
    if change == "source":
        path.write_text(path.read_text().replace("<=", "<"))
    elif change == "import":
        part.write_text("const MOST = 1\n")
    elif change == "own library":
        shutil.copytree(ROOT / "dsmc/frontend/prelude/std", tmp_path / "std")
    if states and not is_upgrade:
        with pytest.raises(Mistakes, match="belongs to another model"):
            run(path, overrides=overrides.get(change))
    elif states:  # an upgrade step could have made the change
        report = run(path, overrides=overrides.get(change))
        assert not report.statistics.earlier
        assert has_note(report, "the search started again")
    else:
        report = run(path, overrides=overrides.get(change))
        assert not report.statistics.earlier
        assert has_note(report, "was not used")
        assert not has_note(report, "text of the standard library")


def test_the_same_system_resumes_after_an_upgrade_step(spec, upgrade):
    path = spec(COUNTERS)
    run(path, 40)
    upgrade()
    path.write_text(COUNTERS + "const UNUSED = 1\n")
    assert run(path, 60).statistics.earlier
    assert run(path).result("small").word == "holds"


def test_a_proof_with_the_present_defaults_does_not_pass_to_another_text(spec, upgrade):
    text = "role A { var n: 0..3; process { sleep 1; n := 1 } }\ninvariant small { A.1.n < 2 }"
    path = spec(text)
    run(path)
    upgrade()
    path.write_text(text.replace("process", "punctual process"))
    assert has_note(run(path), "was not used")


@pytest.fixture
def save_with_former_defaults(monkeypatch):
    """Save work as a release that lacks the corrections of the new defaults, and then upgrade."""

    def save(path, states=None):
        new_defaults = ("inferred-punctuality", "untorn-disk")
        known = tuple(one for one in corrections.CORRECTIONS if one.name not in new_defaults)
        with monkeypatch.context() as earlier:
            earlier.setattr(corrections, "CORRECTIONS", known)
            run(path, states)
        become_next_version(monkeypatch)
        change_lowering(monkeypatch)

    return save


SLEEPER = """const OFF = 0
role A {
  var n: 0..3
  proc rest(ticks: 0..1) { if ticks > 0 { sleep ticks } }
  process { n := 1; CODE; n := 2 }
}
invariant small { A.1.n < 3 }
"""


@pytest.mark.parametrize(
    ("code", "was_punctual"),
    [
        ("sleep 1", True),
        ("if n > 0 { rest(1) }", True),
        ("for i in 0..1 { if i > OFF { sleep 1 } }", True),
        ("n := 0", False),
        ("if OFF > 0 { sleep 1 }", False),
        ("rest(OFF)", False),
        ("for i in 0..OFF { if i > 0 { sleep 1 } }", False),
        ("if self != A.1 { sleep 1 }", False),
    ],
)
def test_punctual_keeps_a_proof_only_where_it_was_inferred(
    spec, save_with_former_defaults, code, was_punctual
):
    path = spec(SLEEPER.replace("CODE", code))
    save_with_former_defaults(path)
    path.write_text(path.read_text().replace("process", "punctual process"))
    assert has_note(run(path), "was not used") != was_punctual


def test_a_name_is_not_taken_for_the_word_punctual(spec, save_with_former_defaults):
    path = spec("""enum Mode { early, }
        var mode: Mode = early
        action change(other in Mode) { mode := other }
        invariant known { mode == early }""")
    save_with_former_defaults(path)
    path.write_text(path.read_text().replace("early, }", "early, punctual }"))
    assert run(path).result("known").word == "violated"


def test_punctual_in_an_abstract_spec_keeps_no_proof(spec, tmp_path, save_with_former_defaults):
    role = "role R { clock now: 0..2; var x: 0..2; process { x := 1; x := 2 } }\n"
    abstract = tmp_path / "abstract.dsm"
    abstract.write_text(role)
    path = spec(role + 'refines same of "abstract.dsm" {}')
    save_with_former_defaults(path)
    abstract.write_text(role.replace("process", "punctual process"))
    assert run(path).result("same").word == "violated"


def test_an_upgrade_step_may_follow_a_check_that_started_again(spec, save_with_former_defaults):
    path = spec(SLEEPER.replace("CODE", "sleep 1").replace("role A", "role A[3]"))
    save_with_former_defaults(path, 20)
    assert has_note(run(path, 20), "started again")
    path.write_text(path.read_text().replace("process", "punctual process"))
    assert run(path).statistics.earlier


def test_a_backslash_in_a_string_hides_no_code_from_the_inputs(spec):
    text = 'var n: 0..2\naction put {{ assert n < 3, "\\"; assert n < 3, "#"; n := {} }}'
    one, two = (identify_inputs(load(spec(text.format(n)))[0], OPTIONS) for n in (1, 2))
    assert one != two


def test_a_folder_named_prelude_is_not_the_library(tmp_path):
    path = tmp_path / "prelude/spec.dsm"
    path.parent.mkdir()
    path.write_text(RETRY)
    assert run("prelude/spec.dsm").result("no_repeats").word == "holds"
    path.write_text(RETRY.replace("<=", "<"))
    assert run("prelude/spec.dsm").result("no_repeats").word == "violated"


def test_work_survives_renamed_c_and_a_reworded_library(spec, tmp_path):
    """The other version is a real copy of the package."""
    path, package = spec(RETRY), tmp_path / "next/dsmc"
    for folder, states in (("stopped", 30), ("finished", None)):
        run(path, states, checkpoint=folder)
    shutil.copytree(ROOT / "dsmc", package, ignore=shutil.ignore_patterns("__pycache__"))
    renamed = 0
    for file in (package / "backends/c").rglob("*.*"):
        text, count = re.subn(r"\b(in_flight|CANCEL_POINT)\b", r"\1_2", file.read_text())
        renamed += count
        file.write_text(text)
    assert renamed
    library = package / "frontend/prelude/std/retry.dsm"
    text = re.sub(r"\bpending\b", "awaited", library.read_text()).replace(*WIDER)
    library.write_text("# Reworded.\n" + text)
    for folder, note in (("stopped", "resumed from"), ("finished", "phases that had finished")):
        flags = f"--no-reductions --no-cache --threads 1 --checkpoint {folder} --resume".split()
        done = subprocess.run(
            [sys.executable, "-m", "dsmc", "check", path, *flags],
            env=os.environ | {"PYTHONPATH": str(package.parent)},
            capture_output=True,
            text=True,
            check=True,
        )
        assert note in done.stdout
        assert "text of the standard library" in done.stdout
        assert not re.search("again|not used", done.stdout)


def test_another_library_leaves_the_saved_one_intact(spec, tmp_path):
    (job,) = load(spec(RETRY))
    older = {name: f"# Older.\n{text}" for name, text in saved_library.list_texts(job).items()}
    saved_library.write_library(tmp_path, "0" * 64, saved_library.replace_library(job, older))
    (first,) = tmp_path.glob("library-*.json")
    content = first.read_bytes()
    for _ in range(2):
        saved_library.write_library(tmp_path, "0" * 64, job)
    assert first.read_bytes() == content
    assert len(list(tmp_path.glob("library-*.json"))) == 2
    (library,) = saved_library.read_libraries(tmp_path).values()
    assert library.texts == saved_library.list_texts(job)


QUEUE = """import "std/queue.dsm"
use jobs: Queue<W, bool> {{ const TIMEOUTS = {} }}
var x: bool
role P {{ on start {{ jobs.publish(true) }} }}
role W {{ on jobs.deliver(j) {{ {} }} }}
"""
CALL = """import "std/rpc.dsm"
use rpc: RemoteCall<C, S, bool, bool> {{ const CANCELLATIONS = {} }}
var x: bool
role C {{ process {{ let r = rpc.call(S.1, true); x := true }} }}
role S {{ on rpc.serve(c, q) {{ return q }}; {} }}
message Beat
eventually done {{ x }}
"""
TABLE = """import "std/database.dsm"
use db: Database<bool, bool>
{} x: bool = false
role A {{ process {{ db.begin(); x := true; db.commit() }} }}
"""
TOPIC = """import "std/topic.dsm"
use feed: Topic<W, bool>
var x: bool
role P {{ on start {{ feed.publish(0, true) }} }}
role W {{ on feed.deliver(p, offset, item) {{ {} }}; on feed.revoked(p) {{ x := true }} }}
"""
STORE = """history h: transactions<bool, bool>
role A {{ on start {{ h.begin; h.write(true, true); h.commit }} }}
guarantee {}(h)
"""
COIN = """object coin {{ var last: bool = false; fun toss -> v: bool {} = v }}
history h: coin
role A {{ process {{ begin h.toss; end h.toss -> false }} }}
guarantee {}(h)
"""
WAITING = "message M\nrole A { process { try { here: receive { M { skip } } } or { skip } } }"
QUORUM = "message M\nrole A[2] {{ process {{ broadcast M to A; {} }} }}"


@pytest.mark.not_in_ci(but=["broadcast M to A"])
@pytest.mark.parametrize(
    ("text", "names"),
    [
        (TABLE.format("var"), []),
        (TABLE.format("ghost"), ["transaction-effects"]),
        (QUEUE.format(1, "x := j"), []),
        (QUEUE.format(1, "await x"), ["failure-as-progress"]),
        (QUEUE.format(1, "while not x { skip }"), ["failure-as-progress"]),
        (QUEUE.format(1, "loop { if x { break } }"), ["failure-as-progress"]),
        (QUEUE.format(0, "await x"), []),
        (QUEUE.format(0, "x := j") + "faults { duplicate at most 1 }", ["late-duplicate"]),
        (CALL.format(0, "var y: bool"), []),
        (CALL.format(1, "var y: bool"), ["forced-cancellation"]),
        (CALL.format(0, "on start { send Beat to self }; on Beat { skip }"), ["starved-component"]),
        (CALL.format(0, "var y: bool") + "faults { lose; crash S }", []),
        (CALL.format(0, "var y: bool") + "faults { byzantine S at most 1 }", ["stray-reply"]),
        (
            CALL.format(0, "var y: bool") + "faults { corrupt at most 1 }",
            ["stray-reply", "visible-call-number", "altered-call-number"],
        ),
        (
            CALL.format(0, "on start { send rpc.Reply(1, true) to C.1 }"),
            ["stray-reply", "visible-call-number", "altered-call-number"],
        ),
        (TOPIC.format("x := item"), []),
        (TOPIC.format("if item { throw }"), ["revoked-after-throw"]),
        (TOPIC.format("if item { throw }").replace("feed.revoked", "feed.assigned"), []),
        (
            TOPIC.format("save: x := item") + "faults { fail save at most 1 }",
            ["failure-as-progress", "revoked-after-throw"],
        ),
        (QUEUE.format(0, "if j { throw }"), []),
        (STORE.format("no g1a"), ["read-after-own-write"]),
        (STORE.format("serializable"), []),
        (STORE.format("serializable").replace("on start", "process"), ["late-access"]),
        (COIN.format("", "sequential"), ["pending-results"]),
        (COIN.format("when v == last", "sequential"), []),
        (COIN.format("", "linearizable"), []),
        (QUORUM.format("receive { 2 of M { skip } }"), []),
        (QUORUM.format("try { receive { 2 of M { skip } } } or { skip }"), ["interrupted-quorum"]),
    ],
)
def test_a_correction_applies_only_to_the_specs_that_it_may_affect(spec, text, names):
    (job,) = load(spec(text))
    assert [one.name for one in list_corrections(job, compile_job(job))] == names


@pytest.mark.parametrize(
    ("mapping", "selected", "names"),
    [
        ("x = y; z = false", (), []),
        ("x = 1 div y; z = false", (), ["undefined-start"]),
        ("x = 1 div y; hide z", (), []),
        ("x = 1 div y; hide z", ("no_range_error",), ["unselected-mapping"]),
    ],
)
def test_a_correction_applies_only_to_mappings_that_may_fail(spec, mapping, selected, names):
    path = spec(f'var y: 0..3 in 0..3\nrefines r of "abstract.dsm" {{ {mapping} }}')
    path.with_name("abstract.dsm").write_text("var x: 0..1\nvar z: bool")
    (job,) = load(path)
    assert [one.name for one in list_corrections(job, compile_job(job, selected))] == names


@pytest.mark.parametrize(
    ("guarantee", "names"), [("no_duplication", []), ("exactly_once", ["rest-after-alarm"])]
)
def test_a_correction_applies_only_to_guarantees_with_two_parts(spec, guarantee, names):
    text = "history h: broadcast<bool>\nrole A { on start { h.send(true); h.deliver(true) } }"
    (job,) = load(spec(f"{text}\nguarantee {guarantee}(h)"))
    assert [one.name for one in list_corrections(job, compile_job(job))] == names


@pytest.mark.parametrize(
    ("faults", "names"), [(None, []), ("crash A when A.1.at(here)", ["interrupted-quorum"])]
)
def test_a_correction_sees_the_faults_of_the_command_line(spec, faults, names):
    (job,) = load(spec(WAITING), Overrides(faults=faults))
    assert [one.name for one in list_corrections(job, compile_job(job))] == names


@pytest.mark.parametrize(
    ("code", "names"),
    [
        ("let was = n; n := 1; if was != n { n := 2 }", ["saved-variable"]),
        ("let was = n; n := 1; if was != 1 { n := 2 }", []),
        (
            "var k: 0..2 = n; let was = k; k := 1; if was != k { n := 2 }",
            ["saved-variable", "saved-local"],
        ),
        ("for i in 0..1 { either { return } or { n := i } }", []),
        (
            "for i in 0..1 { try { either { if n == i { throw }; return } or { } } catch { } }",
            ["jump-within-loop"],
        ),
    ],
)
def test_a_correction_applies_only_where_a_path_may_have_been_lost(spec, code, names):
    (job,) = load(spec(f"var n: 0..2\nrole A {{ on crash {{ {code} }} }}\nfaults {{ crash A }}"))
    assert [one.name for one in list_corrections(job, compile_job(job))] == names


RECORDED = """history h: transactions<bool, bool> = false
role A {{ on start {{ h.begin; h.write(true, true); {} }} }}
guarantee {}(h)
"""
CLIENT = """history h: register<bool> = false
message M
role C { process { begin h.read; send M to S.1; receive { M { end h.read -> false } } } }
role S[2] { on M { reply M } }
guarantee available(h)
"""
HOOK = "role A { stable n: 0..2; on start { for i in 1..2 { n := i } } }\nfaults { restart A }"
OPENING = """var go: bool
fun leader(w: W): option<W> = if w == W.1 then none else some(W.1)
role W[2] { process { match leader(self) { none => { await go } else => { go := true } } } }
"""
FIRST = "(if forall w in W: w.index >= self.index then none else some(W.1))"
BROADCAST = """message M synchronous
var go: bool
role A { action tell { broadcast M to B; require go } }
role B[2] { on M { go := true } }
faults { crash A }
"""
SQUARE = "var n: 0..4000000000 = 1\naction a { n := n * n * n mod 3 }"
TOTAL = "var m: map<1..4, 0..4000000000000000000>\ninvariant small { sum(m[k] for k in 1..4) < 5 }"


@pytest.mark.parametrize(
    ("name", "text", "cause", "replacement"),
    [
        ("one-outcome", RECORDED.format("h.commit", "acid"), "acid", "serializable"),
        ("untimed-pl-ss", RECORDED.format("h.commit", "pl_ss"), "pl_ss", "strict_serializable"),
        ("forced-abort", RECORDED.format("h.cancel", "available"), "available", "serializable"),
        (
            "failed-observer",
            RECORDED.format("h.commit", "pl_3") + "var b: bool\nexplore while not b",
            "explore while not b",
            "",
        ),
        ("client-on-both-sides", CLIENT + "faults { partition servers }", " servers", ""),
        ("links-of-clients", CLIENT + "faults { partition servers }", " servers", ""),
        ("crash-before-start", HOOK, "for i", "n := 1; for i"),
        ("opening-match", OPENING, "match", "await go; match"),
        ("quantified-match", OPENING.replace("leader(self)", FIRST), FIRST, "leader(self)"),
        ("reordered-broadcast", BROADCAST, "; require go", ""),
        ("integer-overflow", SQUARE, "4000000000", "4"),
        ("sum-overflow", TOTAL, "4000000000000000000", "4"),
    ],
)
def test_a_nearby_spec_keeps_its_checkpoint(spec, name, text, cause, replacement):
    def is_corrected(text):
        (job,) = load(spec(text))
        return name in [correction.name for correction in list_corrections(job, compile_job(job))]

    assert is_corrected(text)
    assert not is_corrected(text.replace(cause, replacement))


REFUSED = """message Order synchronous
role Shop {
  stable noted: bool = false
  var visits: 0..9 = 0
  action visit when visits < 9 { visits += 1 }
  action place { noted := true; send Order to Stock }
}
role Stock { var open: bool = false; on Order when open { skip } }
faults { crash Shop at most 1 }
invariant never_noted { not Shop.noted }
invariant few { Shop.visits < 10 }
"""


@pytest.mark.parametrize("states", [8, None], ids=["stopped", "finished"])
def test_a_violation_that_a_later_version_rules_out_is_not_reused(
    spec, monkeypatch, upgrade, states
):
    """The proofs of that search are still right, since it had every run of the present system."""
    path = spec(REFUSED)
    with monkeypatch.context() as earlier:
        earlier.setattr(Blocking, "_is_accepted", lambda *_: True)
        assert words(run(path, states))["never_noted"] == "violated"
    upgrade()
    resumed = run(path)
    assert words(resumed) == {"never_noted": "holds", "few": "holds"}
    assert has_note(resumed, "compiles the spec differently")
