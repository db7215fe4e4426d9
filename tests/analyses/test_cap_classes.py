"""`cap` gives textbook designs their known class, and says how it cut them."""

import json
import re

import pytest

from dsmc.analyses.cap import cap
from dsmc.checker.api import Options, check, load
from dsmc.engine.outcome import Limits
from dsmc.frontend.project import Overrides
from dsmc.reports.commands.cap import as_data
from tests.support.common import ROOT

ROWS = r"^\| \[(\w+)\]\(\1\.dsm\) \| [^|]+ \| (CP|AP|neither) \|([^|]*)\|"
DESIGNS = re.findall(ROWS, (ROOT / "specs/README.md").read_text(encoding="utf-8"), re.MULTILINE)


def read_spec(name):
    return (ROOT / f"specs/{name}.dsm").read_text()


def classify(path, faults=None):
    return as_data(cap(*load(path, Overrides(faults=faults)), Options()))


def test_the_catalogue_has_twelve_asynchronous_designs_of_which_five_are_ap():
    assert len(DESIGNS) == 12
    assert [known for _, known, _ in DESIGNS].count("AP") == 5
    for name, known, _ in DESIGNS:
        assert re.search(rf"Known class:[\s#]+{known}\.", read_spec(name))
        assert f"expect cap {known}\n" in (ROOT / f"models/{name}.dsm").read_text()
        assert not re.search(r"\bsynchronous\b", read_spec(name))


@pytest.mark.not_in_ci(but=["certified_transactions", "follower_reads", "grow_only_counter"])
@pytest.mark.parametrize(("name", "known", "keeps"), DESIGNS, ids=[row[0] for row in DESIGNS])
def test_a_textbook_design_gets_its_class(name, known, keeps):
    table = cap(*load(ROOT / f"specs/{name}.dsm"), Options())
    assert table.cap_class.value == known
    assert [kept.promise.property for kept in table.keeps] == re.findall(r"\w+", keeps)


#: A client writes at one site and reads at the other.
SITES = """message Put
message Copy OPTION
message Get
message Ok(n: 0..1)
history h: register<0..1> = 0
role Site[2] {
  var n: 0..1 = 0
  on Put { n := 1; broadcast Copy to others; reply Ok(1) }
  on Copy { n := 1 }
  on Get { reply Ok(n) }
}
role User {
  process {
    begin h.write(1); send Put to Site.1; receive { Ok(_) { end h.write } }
    begin h.read; send Get to Site.2; receive { Ok(v) { end h.read -> v } }
  }
}
"""
PROMPT, LAZY = SITES.replace("OPTION", "synchronous"), SITES.replace("OPTION", "")
ONE_SITE = LAZY.replace("Get to Site.2", "Get to Site.1")
#: The class, and a part of the description of the cut.
CASES = {
    "a stale read": (PROMPT, None, "AP", "each client keeps"),
    "a declared partition": (PROMPT, "partition at most 1 heals", "AP", "each client keeps"),
    "one direction": (PROMPT, "flap asymmetric at most 1 when Site.1.n == 0", "AP", "each client"),
    "the fault of cap": (PROMPT, "partition servers at most 1", "AP", "each client keeps"),
    "no budget": (PROMPT, "partition at most 0", "AP", "each client keeps"),
    "named sides": (PROMPT, "partition {Site.1} | {Site.2, User} at most 1", "CP", "declared"),
    "a crash too": (LAZY, "crash Site at most 1", "AP", "each client keeps"),
    "a weaker guarantee": (LAZY + "guarantee monotonic_reads(h)", None, "AP", "each client"),
    "a spreading value": (
        LAZY + "copied: Site.1.n == 1 leads to Site.2.n == 1",
        None,
        "AP",
        "each",
    ),
    "a taken name": (LAZY + "invariant available { true }", None, "AP", "each client keeps"),
    "one site in use": (ONE_SITE, None, "CP", "any split of all nodes"),
    "one site in use, and the fault of cap": (ONE_SITE, "flap servers", "CP", "of all nodes"),
    "no read": (re.sub(r"begin h.read.*", "", LAZY), None, None, "each client keeps"),
}


@pytest.mark.not_in_ci(but=["a taken name", "one site in use, and the fault of cap"])
@pytest.mark.parametrize("case", CASES)
def test_the_class_and_the_cut_and_that_check_agrees(spec, monkeypatch, case):
    monkeypatch.setattr("dsmc.analyses.cap._check_family", lambda *_: ())  # for speed
    text, faults, known, cut = CASES[case]
    data = classify(spec(text), faults)
    assert (data["class"], cut in data["cut"]) == (known, True)
    assert (data["servers"], data["clients"]) == (["Site.1", "Site.2"], ["User"])
    for row in data["rows"] if case != "a taken name" else ():
        path = spec(f"{text}\n{row['declaration'] or ''}", "copy.dsm")
        for line in row["during"]["faults"]:
            report = check(
                *load(path, Overrides(faults=line)), Options(properties=(row["property"],))
            )
            assert report.result(row["property"]).word == row["during"]["verdict"]


def test_an_abort_after_a_timeout_loses_no_consistency(spec):
    text = read_spec("two_phase_abort").replace("k, ac1, ac2, ac4", "k")
    data = classify(spec(text))
    assert (data["rows"][0]["without"]["verdict"], data["class"]) == ("violated", "CP")


GROUP = """message Submit(m: 0..1)
message Post(m: 0..1)
network fifo
history b: broadcast<0..1>
role Peer[2] {
  on start { b.send(self.index); SEND }
  on Submit(m) { broadcast Post(m) to Peer }
  on Post(m) { b.deliver(m) }
}
guarantee reliable(b)"""


@pytest.mark.parametrize(
    ("send", "known", "keeps"),
    [
        ("broadcast Post(self.index) to Peer", "AP", ["reliable"]),
        ("send Submit(self.index) to Peer.1", "CP", []),
    ],
)
def test_only_a_totally_ordered_broadcast_is_cp(spec, send, known, keeps):
    table = cap(*load(spec(GROUP.replace("SEND", send))), Options())
    assert table.cap_class.value == known
    assert [kept.promise.property for kept in table.keeps] == keeps


@pytest.mark.parametrize("faults", [None, "lose at most 1"])
def test_a_broadcast_to_the_others_is_not_called_unavailable(spec, faults):
    text = GROUP.replace("SEND", "broadcast Post(self.index) to others")
    data = classify(spec(text.replace("reliable", "fifo_order")), faults)
    assert data["class"] is None
    assert data["verdict"].endswith("nothing was asked of availability")
    assert any("do not deliver their own messages in b" in note for note in data["notes"])


def test_a_limit_gives_no_class(spec):
    assert cap(*load(spec(LAZY)), Options(limits=Limits(states=3))).cap_class is None


def test_endless_reads_leave_only_the_remaining_guarantees_unknown(spec, monkeypatch):
    monkeypatch.setattr("dsmc.analyses.cap._REMAINDER_SECONDS", 0.5)
    text = """history h: register<0..1> = 0
    role Site[2] {
      var n: 0..1 = 0
      action write when n == 0 { begin h.write(1); n := 1; end h.write }
      action read { begin h.read; end h.read -> n }
    }"""
    data = classify(spec(text))
    assert (data["class"], data["keeps"]) == ("AP", [])
    assert any("it may also keep" in note for note in data["notes"])


def test_each_lost_property_is_drawn(run_dsmc, tmp_path):
    path = str(ROOT / "specs/follower_reads.dsm")
    result = run_dsmc("cap", path, "--json", "--out", tmp_path)
    assert json.loads(result.stdout)[0]["class"] == "neither"
    assert {svg.stem for svg in tmp_path.rglob("*.svg")} == {"linearizable", "available"}


@pytest.mark.not_in_ci("classify")
@pytest.mark.parametrize("command", ["cap", "classify"])
def test_a_limit_of_the_model_is_named_as_unused(run_dsmc, spec, command):
    path = spec(LAZY + "model m { explore at most 2 states; explore at most 9 seconds }")
    output = run_dsmc(command, path).output
    assert "not used: `explore at most 2 states`, `explore at most … seconds`" in output


CLASSES = {
    "token_log": "CP",
    "op_log_shipping": "AP",
    "hat_constraint": "AP",
    "versioned_request": "CP",
}


@pytest.mark.not_in_ci(but=["op_log_shipping"])
@pytest.mark.parametrize("name", CLASSES)
def test_requests_and_refusals_give_the_textbook_class(monkeypatch, name):
    monkeypatch.setattr("dsmc.analyses.cap._check_family", lambda *_: ())  # for speed
    data = classify(ROOT / f"tests/data/laws/availability/{name}.dsm")
    assert data["class"] == CLASSES[name]
    for finding in (row["without"] for row in data["rows"]):
        assert finding["faults"] == ([""] if finding["verdict"] == "violated" else [])


ARCHIVED_NEWS = """history b: broadcast<bool>
message News
message Copy
role Publisher { on start { b.send(true); send News to Reader } }
role Reader {
  var has: bool = false
  on News { b.deliver(true); has := true; send Copy to Archive }
}
role Archive {
  var has: bool = false
  on Copy { has := true }
}
guarantee no_creation(b)
archived: Reader.has leads to Archive.has
"""


def test_check_and_cap_split_the_roles_that_decide_a_one_way_broadcast(run_dsmc, spec):
    path = spec(ARCHIVED_NEWS)
    servers = ["Publisher", "Reader", "Archive"]
    found = classify(path)
    assert (found["class"], found["servers"]) == ("CP", servers)
    command = ["check", str(path), "--faults", "partition servers at most 1", "--json"]
    (report,) = json.loads(run_dsmc(*command).stdout)
    assert report["partitioned_nodes"]["servers"] == servers
    assert not report["as_expected"]


def test_a_broadcast_that_only_a_search_shows_to_be_one_way_has_the_same_servers(spec):
    text = ARCHIVED_NEWS.replace(
        "role Publisher {", "role Publisher { on News { b.deliver(true) }\n"
    )
    found = classify(spec(text))
    assert (found["class"], found["servers"]) == ("CP", ["Publisher", "Reader", "Archive"])


@pytest.mark.not_in_ci(but=["guarantee serializable(db)"])
@pytest.mark.parametrize("guarantee", ["", "guarantee serializable(db)"])
def test_the_guarantee_of_a_database_does_not_replace_the_invariants(spec, guarantee):
    text = """import "std/database.dsm"
        use db: Database<1..1, bool>
        message Copy
        role A {
          var has: bool = false
          process { db.begin(); db.write(1, true); db.commit(); has := true; send Copy to B }
        }
        role B {
          var has: bool = false
          on Copy { has := true }
        }
        servers A, B
        invariant same { A.has == B.has }
        copied: A.has leads to B.has
        """
    assert classify(spec(text + guarantee))["class"] == "neither"
