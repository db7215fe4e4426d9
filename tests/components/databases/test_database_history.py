"""A `Database` records its own history if a guarantee names it."""

from importlib import resources

import pytest

from dsmc import Options, load
from dsmc.base.diagnostics import Mistakes
from dsmc.base.frozen import Node, replace
from dsmc.checker.api import check, compile_job
from dsmc.frontend.static_warnings import estimate_warnings
from dsmc.frontend.syntax import ast
from dsmc.reports.acid import describe_acid
from tests.support.common import words
from tests.support.laws.sentences.reading import confirm_sentences
from tests.support.meaning.compare import compare
from tests.support.meaning.sample import Sample

TABLE = """import "std/database.dsm"
use db: Database<0..2, 0..2>
init { db.rows[0] := 0; db.rows[1] := 0 }
"""


def write_clients(*scripts, rest=""):
    """Return a spec in which A, B and so on each run one script."""
    roles = (
        f"role {name} {{ process {{ try {{ {script} }} catch {{ skip }} }} }}\n"
        for name, script in zip("ABC", scripts, strict=False)
    )
    return f"{TABLE}{''.join(roles)}guarantee serializable(db)\n{rest}"


def transact(statements, level=""):
    return f"db.begin({level}); {statements}; db.commit()"


INCREMENT = "let n = db.read(0)?; db.write(0, (n + 1) mod 3)"
LOCKED_INCREMENT = INCREMENT.replace("read", "read_for_update")
REREAD = transact("db.read(0); db.read(0)")
ONE_DISCONNECT = "model m { const db.DISCONNECTS = 1 }"
ONE_RESTART = "faults { restart B at most 1 }"
#: A spec and its headline, or None if it is serializable.
CASES = {
    "autocommitted write": (
        write_clients(transact(INCREMENT), "db.update(0, 0)"),
        "Lost update: A's read of db.rows[0] missed B's update; A overwrote B's update of db.rows[0].",
    ),
    "locking read": (write_clients(transact(LOCKED_INCREMENT), "db.update(0, 1)"), None),
    "failed comparison": (
        write_clients(transact("db.read(0); db.update_if(0, 0, 1)"), "db.delete(0)"),
        "Non-repeatable read: A's read of db.rows[0] missed B's delete; A saw B's delete of db.rows[0].",
    ),
    "phantom": (
        write_clients(transact("db.scan(); db.scan()"), "db.insert(2, 0)"),
        "Phantom: A's search missed B's insert of db.rows[2]; A saw B's insert of db.rows[2].",
    ),
    "insert beside a scan": (
        write_clients(transact("db.scan({0, 1}); db.scan()"), "db.insert(2, 0)"),
        None,
    ),
    "snapshot": (
        write_clients(transact("db.scan(); db.scan()", "snapshot_isolation"), "db.delete(0)"),
        None,
    ),
    "joined tables": (
        write_clients(
            transact("db.read(0); audit.read(true)"),
            "db.update(0, 1); audit.insert(true, true)",
            rest="use audit: Database<bool, bool> with db",
        ),
        "Read skew: A's read of db.rows[0] missed B's update; B#2 began after B had committed;"
        " A saw B#2's insert of audit.rows[true].",
    ),
    "skipped insert": (
        write_clients(transact(f"db.insert_if_absent(0, 0); {LOCKED_INCREMENT}"), "db.write(0, 1)"),
        None,
    ),
    "insert skipped after a read": (
        write_clients(transact("db.read(2); db.insert_if_absent(2, 0)"), "db.insert(2, 1)"),
        "Non-repeatable read: A's read of db.rows[2] missed B's insert; A saw B's insert of db.rows[2].",
    ),
    "skipped lock": (
        write_clients(*[transact("db.update(db.claim(0, {0, 1})?, 1); db.write(2, 0)")] * 2),
        None,
    ),
    "row deleted during a wait": (write_clients(transact("db.delete(0)"), "db.update(0, 1)"), None),
    "row replaced during a wait": (
        write_clients(transact("db.delete(0); db.insert(0, 0)"), "db.update(0, 1)"),
        "Non-repeatable read: B's read of db.rows[0] missed A's update; B saw A's update of db.rows[0].",
    ),
    "rollback": (
        write_clients(REREAD, "db.begin(); db.write(0, 1); db.rollback(); db.read(1)"),
        None,
    ),
    "crash": (
        write_clients(REREAD, "db.read(1); db.begin(); db.write(0, 1)", rest=ONE_RESTART),
        None,
    ),
    "late write": (
        write_clients(f"try {{ db.write(0, 1) }} catch {{ {REREAD} }}", rest=ONE_DISCONNECT),
        "Non-repeatable read: A's read of db.rows[0] missed A#2's update; A saw A#2's update of db.rows[0].",
    ),
    "late commit": (
        write_clients(
            f"try {{ {transact('db.write(0, 1)')} }} catch {{ db.read(0) }}", rest=ONE_DISCONNECT
        ),
        None,
    ),
}


@pytest.mark.not_in_ci(but=["insert skipped after a read", "row deleted during a wait"])
@pytest.mark.parametrize("name", CASES)
def test_verdict_and_headline(spec, name):
    text, headline = CASES[name]
    (job,) = load(spec(text))
    report = check(job, Options(engine="python", threads=1))
    assert words(report)["serializable"] == ("violated" if headline else "holds")
    if headline:
        trace = report.result("serializable").trace
        assert trace.diagnosis.sentence == headline
        assert not any(step.said for step in trace.steps)  # only the titles show the statements
        assert [str(one) for one in confirm_sentences(job, trace) if one.differences] == []


@pytest.mark.not_in_ci("joined tables", "late write")
@pytest.mark.parametrize(
    "name",
    ["phantom", "joined tables", "locking read", "late write"],
)
def test_the_reference_interpreter_agrees(spec, name):
    outcome = compare(Sample(spec(CASES[name][0])))
    assert outcome.agrees, str(outcome)


def drop_recording(node):
    if isinstance(node, tuple):
        tests = [part for part in node if isinstance(part, ast.IfStatement)]
        dropped = [test for test in tests if test.condition.span.text == "transaction.is_recorded"]
        return tuple(drop_recording(part) for part in node if part not in dropped)
    if isinstance(node, Node):
        return replace(node, **{name: drop_recording(getattr(node, name)) for name in node._fields})
    return node


def test_the_recording_code_leaves_nothing_without_a_guarantee(spec):
    text = write_clients(transact(f"{INCREMENT}; db.scan(); db.claim(0); db.delete(1)"))
    (job,) = load(spec(text.replace("guarantee serializable(db)", "")))
    files = tuple(replace(parsed, file=drop_recording(parsed.file)) for parsed in job.files)
    assert files != job.files
    assert compile_job(replace(job, files=files)) == compile_job(job)


def test_a_copy_of_the_component_still_compiles(lowered):
    library = resources.files("dsmc.frontend.prelude").joinpath("std/database.dsm")
    user = "use db: Database<bool, bool>\nrole A { process { db.read(true) } }"
    assert not lowered(library.read_text(encoding="utf-8") + user).observers


@pytest.mark.verdicts
def test_clients_may_run_forever(checked):
    attempt = transact("db.read(0); db.write(0, 0)", "snapshot_isolation")
    script = f"loop {{ try {{ {attempt} }} catch {{ skip }} }}"
    verdicts = words(checked(write_clients(script, script, rest="no lost_update(db)")))
    assert (verdicts["serializable"], verdicts["no_lost_update"]) == ("holds", "holds")


@pytest.mark.verdicts
def test_a_guarantee_does_not_hide_endless_polling(checked):
    text = write_clients("loop { db.read(0) }")
    without = words(checked(text.replace("guarantee serializable(db)", "")))
    assert words(checked(text))["no_deadlock"] == without["no_deadlock"]


@pytest.mark.not_in_ci("read_for_update")
@pytest.mark.parametrize(("read", "verdict"), [("read", "violated"), ("read_for_update", "holds")])
def test_real_amounts(checked, read, verdict):
    text = f"""import "std/database.dsm"
    type Cents = 0..1000000000
    use db: Database<0..0, Cents>
    init {{ pick balance in Cents; db.rows[0] := balance }}
    role Clerk[2] {{ process {{
      pick amount in Cents
      {transact(f"let n = db.{read}(0)?; if n >= amount {{ db.write(0, n - amount) }}")}
    }} }}
    no lost_update(db)"""
    assert words(checked(text))["no_lost_update"] == verdict


def test_without_a_transaction_a_guarantee_is_vacuous(checked):
    result = checked(write_clients(INCREMENT, INCREMENT)).result("serializable")
    assert result.vacuity.whole
    assert "`db.begin()`" in str(result.vacuity)


def test_acid_checks_isolation_and_assumes_the_rest(spec):
    (job,) = load(spec(write_clients(transact(INCREMENT)).replace("serializable(", "acid(")))
    report = check(job, Options(engine="python", threads=1))
    assert {"atomicity", "durability"}.isdisjoint(words(report))
    _, atomicity, _, isolation, durability = describe_acid(compile_job(job), report.results)
    assert "holds" in isolation
    assert "assumed" in atomicity
    assert "assumed" in durability


@pytest.mark.parametrize(
    ("line", "code"),
    [
        ("guarantee available(db)", "D621"),
        ("guarantee atomicity(db)", "D621"),
        ("guarantee linearizable(db)", "D201"),
        ("guarantee pl_3(db.rows)", "D201"),
        ("use more: Database<bool, bool> with db\nguarantee serializable(more)", "D202"),
    ],
)
def test_errors(lowered, line, code):
    with pytest.raises(Mistakes) as raised:
        lowered(write_clients("db.read(0)", rest=line))
    assert [error.code for error in raised.value.diagnostics] == [code]


def test_only_direct_writes_after_the_start_get_a_warning(spec):
    (job,) = load(spec(write_clients("db.write(0, 1); db.rows -= 1")))
    assert [one.span.text for one in estimate_warnings(job) if one.code == "D867"] == [
        "db.rows -= 1"
    ]


def test_a_misspelt_database_is_suggested(lowered):
    with pytest.raises(Mistakes) as raised:
        lowered(write_clients("db.read(0)").replace("serializable(db)", "serializable(dbb)"))
    (error,) = raised.value.diagnostics
    assert (error.code, error.help) == ("D201", "did you mean `db`?")
