"""Advice on idle servers, growing counters and long durations."""

import re

import pytest

from dsmc.checker.api import compile_job, load
from dsmc.checker.explanations.advice.next_steps import advise_on_durations, advise_on_symmetry
from dsmc.reduce.symmetry.detect import explain_asymmetry
from tests.support.common import words
from tests.support.specs import SERVICE


def find_help(report, code):
    return next((warning.help for warning in report.warnings if warning.code == code), None)


def follow(text, help):
    """Make the edits that the help describes."""
    lines = text.splitlines()
    for label, n in re.findall(r"write `(\w+:)` before the wait on line (\d+)", help):
        lines[int(n) - 1] = re.sub("receive|await", rf"{label} \g<0>", lines[int(n) - 1], count=1)
    for n, name in re.findall(r"name the process on line (\d+) `(\w+)`", help):
        lines[int(n) - 1] = lines[int(n) - 1].replace("process", f"process {name}")
    return "\n".join([*lines, re.search("add `(.*?)`", help)[1]])


CLIENT = """spec s
message Ask; message Answer
role Client { process { send Ask to Server.1; receive { Answer { skip } } } }
"""
SERVE = "receive { Ask from c { send Answer to c } }"
SERVERS = {
    "one": f"role Server {{ process {{ loop {{ {SERVE} }} }} }}",
    "several": f"role Server[2] {{ process {{ while true {{ {SERVE} }} }} }}",
    "labelled": f"role Server {{ process {{ loop {{ ready: {SERVE} }} }} }}",
    "in a procedure": f"role Server {{ process {{ loop {{ serve() }} }}\nproc serve() {{ {SERVE} }} }}",
    "threads": f"role Server {{ process pool[2] {{ loop {{ {SERVE} }} }} }}",
    "crashing": f"""role Server[2] {{ process {{ loop {{ {SERVE} }} }} }}
        faults {{ crash Server when self != Server.1 }}""",
    "name taken": f"""role Server {{ process main {{ skip }}
        process {{ skip }}
        process serve {{ loop {{ {SERVE} }} }} }}""",
    "worker": f"""role Server {{ var jobs: bool
        process {{ jobs := true }}
        process work {{ loop {{ await jobs; jobs := false }} }}
        process serve {{ loop {{ {SERVE} }} }} }}""",
}


@pytest.mark.not_in_ci(but=["in a procedure"])
@pytest.mark.parametrize("name", SERVERS)
def test_the_proposed_final_allows_idle_servers_and_no_stuck_client(checked, name):
    text = CLIENT + SERVERS[name]
    text = follow(text, find_help(checked(text), "D824"))
    assert words(checked(text))["no_deadlock"] == "holds"
    assert words(checked(text, "lose"))["no_deadlock"] == "violated"


@pytest.mark.parametrize(
    "text",
    [
        CLIENT + SERVERS["one"].replace("send Answer to c", "skip"),
        CLIENT + SERVERS["one"].replace("Answer to c }", "Answer to c } Answer { break }"),
        CLIENT + SERVERS["one"] + "\nfinal { Client.1.finished and Server.1.finished }",
        CLIENT + SERVERS["one"] + "\nmodel m { expect no_deadlock violated }",
        CLIENT.replace("Server.1;", "Server.1; send Answer to Server.1;")
        + SERVERS["one"].replace("Answer to c }", "Answer to c } Answer when false { skip }"),
        CLIENT + SERVERS["in a procedure"].replace("loop { serve()", "loop { serve(); serve()"),
    ],
    ids=["stuck client", "awaited exit", "own final", "expected", "refused message", "second call"],
)
def test_other_deadlocks_get_no_advice(checked, text):
    report = checked(text)
    assert (words(report)["no_deadlock"], find_help(report, "D824")) == ("violated", None)


@pytest.mark.parametrize("loop", ["loop { skip }", "loop { }", "while true { skip }"])
def test_an_empty_loop_is_no_idle_server(checked, loop):
    report = checked(f"role W {{ var done: bool; process {{ done := true; {loop} }} }}")
    assert (words(report)["no_deadlock"], find_help(report, "D824")) == ("violated", None)


@pytest.mark.parametrize(
    ("text", "bound"),
    [
        ("role S { var v: 0..3; action up { v += 1 } }", "S.1.v < 3"),
        ("var v: 0..7\naction up { v := v + 3 }", "v < 5"),
        ("role S[2] { var v: 1..3 = 1; action up { v += 1 } }", "forall node in S: node.v < 3"),
        (
            "enum K { a, b }\nrecord R { on_: bool, n: 0..2 }\nvar m: map<K, R>\n"
            "action up(k in K) { m[k] := m[k] with { n: m[k].n + 1 } }",
            "forall key in K: m[key].n < 2",
        ),
        (
            "message M(t: 0..3)\nrole S { var term: 0..3; on start { send M(1) to self }\n"
            "on M(t) { term := t; send M(term + 1) to self } }",
            "S.1.term < 2",
        ),
    ],
)
def test_the_proposed_bound_removes_the_range_error(checked, text, bound):
    text = f"spec s\n{text}\ninvariant sane {{ true }}"
    help = find_help(checked(text), "D826")
    assert f"`explore while {bound}`" in help
    found = words(checked(follow(text, help)))
    assert found["sane"] == "holds"
    assert found.get("no_range_error") != "violated"


@pytest.mark.parametrize(
    "actions",
    ["action up { v += 1 }\naction down when v > 0 { v -= 1 }", "action down { v -= 1 }"],
)
def test_a_value_that_also_falls_gets_no_advice(checked, actions):
    report = checked(f"spec s\nvar v: 0..3\n{actions}")
    assert (words(report)["no_range_error"], find_help(report, "D826")) == ("violated", None)


@pytest.mark.parametrize(
    "change", ["wait := wait * 2", "wait += wait", "wait -= 60_000", "wait := (wait +\n wait)"]
)
@pytest.mark.parametrize(
    "place", ["action a { CODE }", "process { CODE }", "proc p() { CODE }; action a { p() }"]
)
def test_an_untyped_local_is_told_to_get_a_type(checked, place, change):
    code = f"var other = 0; other += 1; var wait = 20_000; {change}; assert wait != other"
    text = f"role R {{ {place.replace('CODE', code)} }}"
    (warning,) = checked(text).warnings
    assert warning.code == "D859"
    declaration = re.search("`(var wait: .*) = …`", warning.help)[1]
    assert "violated" not in words(checked(text.replace("var wait", declaration))).values()


def test_a_typed_local_gets_no_advice(checked):
    report = checked(
        "action a { var n = 0; n += 1; var wait: -32768..32767 = 20_000; wait += wait }"
    )
    assert (words(report)["no_range_error"], find_help(report, "D859")) == ("violated", None)


def test_advice_on_durations_proposes_no_values(spec):
    text = "spec s\nrole A { timer t: 0..30; var d: 0..30 = 6; action a when t < 10 { t := d } }"
    (advice,) = advise_on_durations(*load(spec(text)))
    assert "shorter durations" in advice
    assert not re.search(r"\d", advice)
    assert not list(advise_on_durations(*load(spec("spec s\nvar n: 0..9"))))


def test_a_sleep_gets_the_advice_on_durations(spec):
    assert list(
        advise_on_durations(*load(spec("spec s\nrole A { punctual process { sleep 30 } }")))
    )


@pytest.mark.parametrize("has_database", [True, False])
def test_symmetry_is_advised_where_the_spec_can_restore_it(spec, has_database):
    text = SERVICE.replace("Server {", "Server[2] {").replace("(Server,", "(Server.1,")
    (job,) = load(
        spec(text if has_database else re.sub(r"use db.*|init .*|db\.begin.*;", "", text))
    )
    system = compile_job(job)
    assert explain_asymmetry(system)
    advised = [line.split()[1] for line in advise_on_symmetry(job, system)]
    assert advised == ["Server"]


def test_symmetry_is_not_advised_where_the_library_needs_an_order(spec):
    text = """spec claims
import "std/database.dsm"
use db: Database<User, bool>
role User[2] { process { db.begin(); db.read(User.1); db.claim(true); db.commit() } }
"""
    (job,) = load(spec(text))
    system = compile_job(job)
    assert explain_asymmetry(system)
    assert not list(advise_on_symmetry(job, system))
