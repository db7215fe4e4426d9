"""Events that join an operation of a `Store` happen exactly when the store executes it."""

import pytest

from tests.support.common import words
from tests.support.meaning.compare import compare
from tests.support.meaning.lowered import Lowered
from tests.support.meaning.sample import open_text
from tests.support.spec_files import list_diagnostics

pytestmark = pytest.mark.verdicts
RESENDS = "const UNKNOWN_OUTCOMES = 1"
LOSES = f"{RESENDS}; const RESENDS = false"
CRASH = "faults { crash Writer at most 1 }"
READER = "role Reader { process { tx.begin; let v = kv.get(1)?; tx.read(1, v); tx.commit } }"


def write_spec(constants, *lines):
    head = f"""import "std/store.dsm"
    use kv: Store<1..2, 0..3> {{ {constants} }}
    init {{ kv.values[1] := 0 }}
    history tx: transactions<1..2, 0..3> = 0
    ghost applied: 0..3 = 0"""
    return "\n".join((head, *lines, ""))


def write_writer(code, members=""):
    return f"role Writer {{ {members}\n process {{ {code} }} }}"


def catch(code, handler="skip"):
    return f"try {{ {code} }} catch unknown_outcome {{ {handler} }}"


def write_transaction(commit):
    writer = write_writer(f"tx.begin; tx.write(1, 1); {catch(commit, 'tx.unknown')}")
    return writer, READER, CRASH, "guarantee no_uncommitted_read(tx)"


COMMIT = "atomic { kv.put(1, 1); tx.commit }"
COUNTED = "atomic { kv.put(1, 1); applied += 1 }"
#: Specs, and the properties that fail in them.
CASES = {
    "a crash after a plain write": (
        write_spec("", *write_transaction("kv.put(1, 1); tx.commit")),
        {"no_uncommitted_read"},
    ),
    "a crash after a joined write": (write_spec("", *write_transaction(COMMIT)), set()),
    "a late commit": (write_spec(LOSES, *write_transaction(COMMIT)), set()),
    "a late write after the crash": (
        write_spec(
            LOSES,
            write_writer(
                f"tx.begin; {catch('atomic { kv.put(1, 1); tx.write(1, 1); tx.commit }')}"
            ),
            READER,
            CRASH,
            "guarantee serializable(tx)",
        ),
        set(),
    ),
    "an abort although the write may come": (
        write_spec(
            LOSES,
            write_writer(f"tx.begin; {catch(COMMIT, 'tx.abort')}"),
            "guarantee serializable(tx)",
        ),
        {"no_range_error", "no_deadlock", "serializable"},
    ),
    "lost, late, or after the crash": (
        write_spec(
            LOSES,
            write_writer(catch(COUNTED, "gave_up := true"), "stable gave_up: bool = false"),
            CRASH,
            "invariant exact { kv.values[1] == applied }",
            "reachable lost { Writer.gave_up and applied == 0 }",
            "reachable late { Writer.gave_up and applied == 1 }",
            "transition only_while_up { applied != old(applied) implies Writer.up }",
        ),
        {"only_while_up"},
    ),
    "a retry takes effect twice": (
        write_spec(
            "const UNKNOWN_OUTCOMES = 2",
            write_writer(f"loop {{ {catch(COUNTED + '; break')} }}"),
            "reachable thrice { applied == 3 }",
        ),
        set(),
    ),
    "a resent write records each execution": (
        write_spec(
            RESENDS,
            write_writer(catch(f"{COUNTED}; seen := applied"), "ghost seen: 0..3 = 0"),
            "invariant exact { (kv.values[1] == 1) == (applied > 0) }",
            "reachable twice_before_the_answer { Writer.seen == 2 }",
            "reachable again_after_the_answer { Writer.seen == 1 and applied == 2 }",
            "invariant once { applied <= 1 }",
        ),
        {"once"},
    ),
    "the client learns only the result of its resend": (
        write_spec(
            RESENDS,
            write_writer(
                "var won = true\n"
                + catch("atomic { won := kv.put_if_absent(2, n); if won { applied += 1 } }")
                + "\nis_refused := not won",
                "var is_refused: bool = false; var n: 1..2 = 1; action change { n := 2 }",
            ),
            "invariant exact { (2 in kv.values) == (applied == 1) }",
            "reachable refused_by_itself { Writer.is_refused and applied > 0 }",
        ),
        set(),
    ),
    "a resent conditional write commits once": (
        write_spec(
            RESENDS, *write_transaction("atomic { if kv.put_if_value(1, 0, 1) { tx.commit } }")
        ),
        set(),
    ),
    "a resent plain write would commit twice": (
        write_spec(
            RESENDS,
            write_writer(f"tx.begin; {catch(COMMIT, 'tx.unknown')}"),
            "guarantee serializable(tx)",
        ),
        {"no_range_error", "no_deadlock", "serializable"},
    ),
    "the client does not learn a late result": (
        write_spec(
            LOSES,
            write_writer(
                "var won = false\n"
                + catch(
                    "atomic { if kv.put_if_absent(2, 1) { won := true }; if won { applied += 1 } }",
                    "await 2 in kv.values; assert not won; gave_up := true",
                ),
                "var gave_up: bool = false",
            ),
            "invariant exact { (2 in kv.values) == (applied == 1) }",
            "reachable late { Writer.gave_up }",
        ),
        set(),
    ),
    "a late request is refused, and gets its version": (
        write_spec(
            f"{LOSES}; const VERSIONS = 3",
            write_writer(catch("atomic { let v = kv.put_if_version(1, 1, 1); note(v) }")),
            "proc note(v: option<kv.Version>) { if v == none { applied := 1 } else { applied := v? } }",
            "role Rival { process { kv.put(1, 2) } }",
            "invariant exact { kv.revision == 3 or kv.values[1] == 1 implies applied == 2 }",
            "reachable refused { applied == 1 }",
        ),
        set(),
    ),
    "variables are read before the operation": (
        write_spec(
            LOSES,
            write_writer(
                catch("tx.begin; atomic { kv.put(1, n); tx.write(1, n); tx.commit }"),
                "var n: 1..2 = 1; action change { n := 2 }",
            ),
            READER,
            "guarantee serializable(tx)",
            "transition is_current { kv.values != old(kv.values) implies kv.values[1] == Writer.n }",
        ),
        {"is_current"},
    ),
    "even if every request is answered": (
        write_spec(
            "",
            write_writer("atomic { kv.put(1, n) }", "var n: 1..2 = 1; action change { n := 2 }"),
            "transition is_current { kv.values != old(kv.values) implies kv.values[1] == Writer.n }",
        ),
        {"is_current"},
    ),
    "an unanswered read records nothing": (
        write_spec(
            LOSES,
            write_writer(
                catch("atomic { let v = kv.get(1); applied += 1 }", "gave_up := true"),
                "var gave_up: bool = false",
            ),
            "invariant nothing { Writer.gave_up implies applied == 0 }",
        ),
        set(),
    ),
    "a write whose lease has ended records nothing": (
        write_spec(
            f"{LOSES}; const LEASES = 1",
            write_writer(
                "let lease = kv.grant(); kv.revoke(lease)\n"
                "try { atomic { kv.put(1, 1, lease); applied += 1 } } catch { skip }"
            ),
            "invariant nothing { applied == 0 }",
        ),
        set(),
    ),
    "each thread has its own request": (
        write_spec(
            "const UNKNOWN_OUTCOMES = 2; const RESENDS = false",
            "message Put(key: 1..2)",
            "role Api { on start { send Put(1) to Writer; send Put(2) to Writer } }",
            """role Writer { on[2] Put(key) {
              tx[(self, key)].begin
              atomic { kv.put(key, 1); tx[(self, key)].write(key, 1); tx[(self, key)].commit }
            } }""",
            "reachable both { kv.values == [1: 1, 2: 1] }",
            "guarantee serializable(tx)",
        ),
        set(),
    ),
    "a late commit would end the next transaction": (
        write_spec(LOSES, write_writer(f"tx.begin; {catch(COMMIT, 'tx.unknown')}; tx.begin")),
        {"no_range_error", "no_deadlock"},
    ),
    "the next transaction has its own session": (
        write_spec(
            LOSES,
            write_writer(f"tx.begin; {catch(COMMIT, 'tx.unknown')}; tx[(self, 1)].begin"),
            "guarantee serializable(tx)",
        ),
        set(),
    ),
    "a request that is fenced off records nothing later": (
        write_spec(
            LOSES,
            write_writer(
                "tx.begin\n"
                + catch(
                    "atomic { if kv.put_if_absent(2, 1) { tx.commit } }",
                    "atomic { if kv.put_if_absent(2, 0) { tx.abort } }",
                )
                + "\ntx.begin"
            ),
            "guarantee serializable(tx)",
        ),
        set(),
    ),
    "a store that belongs to a role": (
        write_spec(
            "",
            write_writer(
                catch("atomic { other.put(1, 1); applied += 1 }"),
                f"use other: Store<1..1, 1..1> {{ {LOSES} }}",
            ),
            "invariant exact { (1 in other.values) == (applied == 1) }",
        ),
        set(),
    ),
    "the step of a saga": (
        write_spec(
            LOSES,
            "history trip: saga<1..1>",
            write_writer(
                catch(
                    "trip.begin; atomic { kv.put(1, 1); trip.step(1) }; trip.end(true, {1})",
                    "trip.end(false)",
                )
            ),
            "guarantee all_or_compensated(trip)",
        ),
        {"all_or_compensated", "all_or_compensated_at_rest"},
    ),
    "a delivery after the crash": (
        write_spec(
            LOSES,
            "history b: broadcast<1..1>",
            write_writer(
                f"b.send(1); {catch('atomic { kv.put(1, 1); b.deliver(1) }')}; b.deliver(1)"
            ),
            CRASH,
            "guarantee no_duplication(b)",
        ),
        {"no_duplication"},
    ),
}


@pytest.mark.parametrize("name", CASES)
def test_verdicts(checked, name):
    text, expected = CASES[name]
    verdicts = words(checked(text))
    assert {name for name in verdicts if verdicts[name] not in ("holds", "reachable")} == expected


@pytest.mark.parametrize("name", CASES)
def test_the_reference_interpreter_agrees(name):
    with open_text(CASES[name][0]) as sample:
        outcome = compare(sample)
    assert outcome.agrees, str(outcome)


# ---------------------------------------------------------------- a store that is spelled out

TWIN_HEAD = """enum Outcome { waiting, done, refused, unknown }
ghost executed: seq<(Client, bool), 4> = []
faults { crash Client at most 1 }
"""
WITH_STORE = """import "std/store.dsm"
use kv: Store<1..1, Client> {{ const UNKNOWN_OUTCOMES = {budget}; const RESENDS = {resends} }}
role Client[2] {{
  stable outcome: Outcome = waiting
  process {{
    var ok = false
    try {{
      atomic {{ ok := kv.{call}; executed += (self, ok) }}
      outcome := if ok then done else refused
    }} catch unknown_outcome {{ outcome := unknown }}
  }}
}}"""
WITH_SERVER = """message Ask(attempt: 0..2)
message Answer(attempt: 0..2, ok: bool)
var timeouts: 0..{budget} = 0
role Server {{
  var owner: option<Client> = none
  on Ask(attempt) from c {{
    let ok = {condition}
    if ok {{ owner := {value} }}
    executed += (c, ok)
    reply Answer(attempt, ok)
  }}
}}
role Client[2] {{
  stable outcome: Outcome = waiting
  process {{
    for attempt in 0..{budget} {{
      send Ask(attempt) to Server
      either {{
        receive {{
          Answer(answered, ok) when answered == attempt {{ outcome := if ok then done else refused }}
        }}
        stop
      }} or {{ atomic {{ await timeouts < {budget}; timeouts += 1 }} }}
      either {{ require {resends} }} or {{ outcome := unknown; stop }}
    }}
  }}
}}"""


def list_outcomes(text):
    with open_text(TWIN_HEAD + text) as sample:
        valuations = Lowered(sample.load(), max_states=20_000).graph.reachable
    return {
        frozenset(pair for pair in valuation if pair[0].endswith(("executed", "outcome")))
        for valuation in valuations
    }


@pytest.mark.parametrize(
    ("budget", "resends"), [(0, "true"), (1, "true"), (1, "false"), (2, "false")]
)
@pytest.mark.parametrize(
    ("call", "condition", "value"),
    [
        ("put_if_absent(1, self)", "owner == none", "some(c)"),
        ("delete(1)", "owner != none", "none"),
    ],
)
def test_a_server_has_the_same_outcomes(budget, resends, call, condition, value):
    client = {"budget": budget, "resends": resends}
    joined = list_outcomes(WITH_STORE.format(**client, call=call))
    served = list_outcomes(WITH_SERVER.format(**client, condition=condition, value=value))
    assert joined == served
    assert len(joined) > 10


# ---------------------------------------------------------------- what cannot be joined

MEMBERS = """var n: 0..3 = 0
proc bump() { n += 1 }
proc test() { if n == 0 { tx.commit } }
proc fetch(): 0..3 { return 1 }"""


@pytest.mark.parametrize(
    ("code", "said"),
    [
        ("kv.put(1, 1); kv.put(2, 1)", "two operations"),
        ("kv.put(1, kv.get(2)?)", "two operations"),
        ("let all = kv.list(); tx.commit", "cannot join `list`"),
        ("tx.commit; kv.put(1, 1)", "must come first"),
        ("if n == 0 { kv.put(1, 1) }", "must come first"),
        ("await n == 0; kv.put(1, 1)", "must come first"),
        ("kv.put(1, fetch())", "must come first"),
        ("n := kv.get(1)?", "a step of the client"),
        ("kv.put(1, 1); bump()", "a step of the client"),
        ("kv.put(1, 1); kv.values[2] := 1", "a step of the client"),
        ("kv.put(1, 1); send Done to self", "a step of the client"),
        ("let ok = kv.put_if_absent(1, 1); require ok", "a step of the client"),
        ("kv.put(1, 1); either { tx.commit } or { tx.abort }", "a step of the client"),
        ("kv.put(1, 1); throw", "a step of the client"),
        ("kv.put(1, 1); stop", "a step of the client"),
        ("kv.put(1, 1); here: tx.commit", "a step of the client"),
        ("kv.put(1, 1); tx.begin", "a step of the client"),
        ("kv.put(1, 1); end h.write", "a step of the client"),
        ("kv.put(1, 1); copy := n", "cannot read `Writer.n`"),
        ("kv.put(1, 1); test()", "cannot read `Writer.n`"),
        ("kv.put(1, 1); tx.write(1, kv.values[1])", "cannot read `kv.values`"),
    ],
)
def test_the_client_cannot_act_in_the_step_of_the_store(spec, code, said):
    writer = write_writer(f"var copy = 0; atomic {{ {code} }}", MEMBERS)
    text = write_spec("", "message Done", "history h: register<0..1>", writer)
    (error,) = list_diagnostics(spec(text))
    assert error.code == "D547"
    assert said in error.message


def test_a_fault_cannot_lose_the_reply_of_a_joined_block(spec):
    writer = write_writer(f"saving: {COUNTED}")
    (error,) = list_diagnostics(spec(write_spec("", writer, "faults { lose reply of saving }")))
    assert (error.code, "UNKNOWN_OUTCOMES" in error.help) == ("D547", True)


def test_a_second_operation_cannot_hide_in_a_procedure(spec):
    writer = write_writer("atomic { kv.put(1, 1); save() }", "proc save() { kv.put(2, 1) }")
    assert [error.code for error in list_diagnostics(spec(write_spec("", writer)))] == ["D505"]
