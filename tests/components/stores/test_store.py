"""The standard component `Store` behaves as the manual says, and the reference interpreter agrees."""

import pytest

import dsmc
from tests.support.common import words
from tests.support.meaning.compare import compare
from tests.support.meaning.lowered import Lowered
from tests.support.meaning.sample import open_text
from tests.support.pictures.facts import find_falsehoods

pytestmark = pytest.mark.verdicts
VERSIONS = "const VERSIONS = 5"
LOGS_CHANGES = "var seen: seq<kv.Version, 4> = []; on kv.changed(_, _, version) { seen += version }"


def write_spec(constants, rest):
    return f'import "std/store.dsm"\nuse kv: Store<1..2, 0..3> {{ {constants} }}\n{rest}\n'


#: The constants and the rest of specs in which every property holds or is reachable.
CLAIMS = {
    "conditions": (
        "",
        """role A { process {
          assert kv.put_if_absent(1, 1); assert not kv.put_if_absent(1, 2)
          assert not kv.put_if_value(1, 2, 3); assert kv.put_if_value(1, 1, 3)
          assert not kv.delete_if_value(1, 1); assert kv.delete_if_value(1, 3)
          assert not kv.delete(1); assert kv.put_if_absent(2, 0)
        } }
        reachable ends { 2 in kv.values }""",
    ),
    "versions": (
        VERSIONS,
        """init { kv.values[1] := 0 }
        role A { process {
          assert kv.put_if_version(1, 1, 0) == some(2); assert not kv.delete_if_version(1, 1)
          assert kv.put_fenced(1, 1, 2, 3) == none; assert kv.put_fenced(1, 2, 2, 3) == some(3)
          kv.delete_fenced(2, 3, 1)
        } }
        reachable ends { kv.revision == 4 and kv.version_of(1) == 0 }""",
    ),
    "content versions": (
        "const CONTENT_VERSIONS = true",
        """init { kv.values[1] := 0 }
        role A { process {
          let etag = kv.get_versioned(1)?.version
          kv.put(1, 1); assert not kv.delete_if_version(1, etag)
          kv.delete(1); kv.put(1, 0); kv.put_if_version(1, etag, 3)
        } }
        reachable ends { kv.values.get(1) == some(3) }""",
    ),
    "unknown outcome": (
        "const UNKNOWN_OUTCOMES = 1",
        """role A {
          var is_refused: bool
          on crash { was_missing := 1 not in kv.values }
          process {
            try { kv.put(1, 1) } catch unknown_outcome {
              is_refused := not kv.put_if_absent(1, 2)
            }
          }
        }
        ghost was_missing: bool
        faults { crash A at most 1 }
        reachable fails_on_own_write { A.is_refused }
        reachable outlives_its_client { was_missing and 1 in kv.values }""",
    ),
    "stale reads": (
        "const STALE_READS = 1",
        """role A {
          var stale: 0..2
          var lags_again: bool
          process {
            kv.put(1, 1); assert kv.get(1, kv.latest) == some(1)
            while stale < 2 { if 1 in kv.list() { lags_again := kv.get(1) == none; break }; stale += 1 }
          }
        }
        reachable misses_own_write_twice { A.stale == 2 }
        invariant is_limited { A.lags_again implies A.stale == 0 }""",
    ),
    "listing without a snapshot": (
        "const SNAPSHOT_LISTS = false",
        """init { kv.values[2] := 0 }
        role Mover { process { kv.put(1, 0); kv.delete(2) } }
        role A { var found: 0..2 = 1; process { found := kv.list().len } }
        reachable misses_both { A.found == 0 }
        reachable finds_both { A.found == 2 }""",
    ),
    "lease without time": (
        "",
        """role A {
          var is_late: bool
          process {
            let lease = kv.grant()
            try { kv.put(1, 1, lease); kv.renew(lease) } catch lease_not_found { is_late := true }
          }
        }
        faults { crash A at most 1 }
        reachable expires_at_once { A.is_late }
        goes: 1 in kv.values leads to 1 not in kv.values""",
    ),
    "kept expiry": (
        "",
        """role A {
          var was_present: bool
          process {
            kv.put(1, 1, kv.with_ttl); kv.put(2, 1, kv.keep_ttl)
            was_present := kv.put_if_value(1, 1, 2, kv.keep_ttl)
          }
        }
        reachable updates { A.was_present }
        quiescent only_new_key_stays { kv.values.keys == {2} }""",
    ),
    "lease with time": (
        "const TTL = 3",
        """role A {
          var is_late: bool
          punctual process {
            let lease = kv.grant(2)
            kv.put(1, 1, lease); sleep 1; assert kv.renew(lease)
            sleep 1; assert kv.get(1) != none
            sleep 2; is_late := kv.get(1) != none
          }
        }
        faults { crash A at most 1 }
        reachable may_expire_late { A.is_late }
        quiescent goes { 1 not in kv.values }""",
    ),
    "prompt expiry": (
        "const TTL = 2; const PROMPT_EXPIRY = true; const UNKNOWN_OUTCOMES = 1;"
        f" const RESENDS = false; {VERSIONS}",
        """init { kv.values[2] := 1 }
        role A {
          var is_done: bool
          punctual process {
            kv.put(1, 1, kv.with_ttl); kv.expire(2, 1)
            sleep 1; assert kv.list().keys == {1}
            sleep 1; if kv.put_if_version(1, 0, 2, kv.no_lease) == none { assert false }
            is_done := true
          }
        }
        reachable ends { A.is_done }
        invariant stays { A.is_done implies 1 in kv.values }""",
    ),
    "watch": (
        VERSIONS,
        f"""role A {{
          process {{ kv.put(1, 1); kv.put(2, 1); kv.put(1, 1); kv.watch(2, {{1}}); kv.delete(1) }}
          {LOGS_CHANGES}
        }}
        reachable is_late {{ kv.revision == 5 and A.seen == [] }}
        quiescent is_complete {{ A.seen == [4, 5] }}""",
    ),
    "compaction": (
        f"const COMPACTIONS = 1; {VERSIONS}",
        """role A {
          var cancelled: 0..2; var is_busy: bool
          process { kv.put(1, 1); kv.put(1, 2); kv.watch(1) }
          on kv.changed(_, _, _) { is_busy := true; kv.get(2); assert cancelled == 0; is_busy := false }
          on kv.compacted(_) { assert not is_busy; cancelled += 1; if cancelled == 1 { kv.watch(1) } }
        }
        reachable is_cancelled { A.cancelled == 2 }
        quiescent cannot_resume { A.cancelled != 1 }""",
    ),
}


@pytest.mark.not_in_ci(but=["kept expiry", "lease without time"])
@pytest.mark.parametrize("name", CLAIMS)
def test_a_claim_of_the_manual(name, checked):
    text = write_spec(*CLAIMS[name])
    verdicts = words(checked(text))
    assert set(verdicts.values()) <= {"holds", "reachable"}, verdicts

    with open_text(text) as sample:
        outcome = compare(sample)
    assert outcome.agrees, outcome


def test_fairness_does_not_end_a_lease_that_is_renewed_forever(checked):
    rest = """role A { process { let lease = kv.grant(); kv.put(1, 1, lease); loop { kv.renew(lease) } } }
    goes: 1 in kv.values leads to 1 not in kv.values"""
    assert words(checked(write_spec("", rest)))["goes"] == "violated"


def test_unused_features_add_no_states():
    def count_states(text):
        with open_text(text) as sample:
            return len(Lowered(sample.load(), 1000).graph.steps)

    roles = "role A[2] { process { loop { %s } } }"
    by_hand = roles % "values[1] := 1; values[2] := 2; values -= 1"
    with_store = roles % "kv.put(1, 1); kv.put(2, 2); kv.delete(1)"
    expected = count_states(f"var values: partial_map<1..2, 0..3>\n{by_hand}")
    assert count_states(write_spec("", with_store)) == expected


@pytest.mark.not_in_ci(but=["const CONTENT_VERSIONS = true-kv.watch()"])
@pytest.mark.parametrize(
    ("constants", "code", "advice"),
    [
        ("", "kv.get_versioned(1)", "const VERSIONS = 8"),
        ("const VERSIONS = 1", "kv.put(1, 1)", "no version left"),
        ("const LEASES = 1", "kv.grant(); kv.grant()", "no lease left"),
        ("", "kv.renew(kv.no_lease)", "not a lease"),
        (VERSIONS, "kv.watch()", "needs a handler"),
        ("const CONTENT_VERSIONS = true", "kv.watch()", "ordered versions"),
        (
            "const CONTENT_VERSIONS = true; const VERSIONS = 1",
            "kv.put(1, 1); kv.put(1, 2)",
            "too many values",
        ),
    ],
)
def test_a_misuse_is_reported_at_the_call(constants, code, advice, explained):
    report = explained(write_spec(constants, f"role A {{ process {{ {code} }} }}"))
    failed = [result for result in report.results if result.trace]
    assert all(result.name.startswith("assert_line_3") for result in failed)
    assert any(advice in result.trace.render("text") for result in failed)


@pytest.mark.parametrize(
    ("rest", "hint"),
    [
        ("role A { process { kv.grant(10) } }", "raise the constant `TTL`"),
        ("init { kv.put(1, 1) }\nrole A {}", "`kv.values[k] := v`"),
    ],
)
def test_a_likely_mistake_has_a_hint(rest, hint, lowered):
    with pytest.raises(dsmc.SpecError) as caught:
        lowered(write_spec("", rest))
    assert hint in caught.value.diagnostics[0].help


def test_faults_without_a_budget_add_no_actions(lowered):
    rest = "role A { process { kv.put(1, 1); kv.get(1) } }\nquiescent written { 1 in kv.values }"
    actions = lowered(write_spec("const TTL = 1; const PROMPT_EXPIRY = true", rest)).actions
    assert [action.origin.span.line for action in actions].count(3) == 2


def test_a_function_takes_the_types_of_an_instance(checked):
    rest = """fun is_first(entry: option<kv.Entry>): bool = entry != none and entry?.version == 2
    role A { var is_new: bool; process { kv.put(1, 1); is_new := is_first(kv.get_versioned(1)) } }
    reachable found { A.is_new }"""
    assert words(checked(write_spec(VERSIONS, rest)))["found"] == "reachable"


def test_a_trace_hides_the_internals_of_a_tested_call(explained):
    rest = """role A {
      var has_failed: bool
      process { try { if kv.put_if_absent(1, 1) { stop } } catch { has_failed := true } }
    }
    invariant fine { not A.has_failed }"""
    report = explained(write_spec("const UNKNOWN_OUTCOMES = 1", rest))
    text = report.results[0].trace.render("text")
    assert "kv: put 1 := 1 if absent, unknown outcome" in text
    assert "result" not in text


def test_an_expiry_and_its_notice_start_in_the_lane_of_the_store(explained):
    rest = f"""role A {{ process {{ kv.put(1, 1, kv.with_ttl); kv.watch(2) }}; {LOGS_CHANGES} }}
    invariant unaware {{ A.seen == [] }}"""
    trace = explained(write_spec(VERSIONS, rest)).results[0].trace
    names = [lane.name for lane in trace.lanes]

    (expiry,) = [step for step in trace.steps if "expires" in step.title]
    assert names[expiry.lane] == "kv"
    senders = {message.kind: names[message.sender] for message in trace.messages}
    assert senders == {"put": "A", "watch": "A", "notify": "kv"}
    assert not find_falsehoods(trace)


@pytest.mark.parametrize(
    ("imports", "own"),
    [
        ("", "role Store { on start { done := true } }"),
        ('import "std/store.dsm"', "role Store { on start { done := true } }"),
        ("", "component Store { on start { done := true } }\nrole A { use kv: Store }"),
    ],
)
def test_a_spec_keeps_its_own_store(imports, own, checked):
    text = f"{imports}\nvar done: bool\n{own}\nreachable runs {{ done }}"
    assert words(checked(text)) == {"runs": "reachable"}
