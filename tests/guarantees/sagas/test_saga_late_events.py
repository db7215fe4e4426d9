"""Warning D851 reports a saga's event that belongs in the transaction before it, and no outside work."""

import pytest

from tests.support.spec_files import list_diagnostics

SAVE = "db.begin(); db.write(1, true); db.commit()"


@pytest.fixture
def find_warnings(spec):
    def run(code):
        faults = "faults { fail risk; lose reply of risk }" if "risk:" in code else ""
        text = f"""import "std/database.dsm"
        use db: Database<1..2, bool>
        history s: saga<1..2>
        guarantee all_or_compensated(s)
        message Done
        var charged: bool = false
        role R {{ var busy: bool = false
          process {{ {code} }}
          on start {{ s.begin }}
          on Done {{ skip }}
        }}
        {faults}"""
        found = list_diagnostics(spec(text))
        assert all(one.code.startswith("D8") for one in found), found
        return [one for one in found if one.code == "D851"]

    return run


@pytest.mark.parametrize(
    "code",
    [
        f"{SAVE}; s.step(1)",
        f"{SAVE}; s.compensate(1)",
        f"{SAVE}; busy := false; s.step(1); send Done to self",
        f"{SAVE}; for k in 1..2 {{ s.step(k) }}",
        f"for k in 1..2 {{ {SAVE}; s.step(k) }}",
        f"for k in 1..2 {{ {SAVE} }}; s.step(1)",
        f"either {{ {SAVE}; s.step(1) }} or {{ skip }}",
        f"{SAVE}; if busy {{ send Done to self }}; s.step(1)",
        f"{SAVE}; charged := true; s.begin",
        "db.begin(); let ok = db.update_if(1, false, true); db.commit(); if ok { s.step(1) }",
        "db.begin(); db.write(1, true); s.step(1); db.write(2, true); db.commit(); s.step(2)",
        "db.begin(); db.write(1, true); atomic { s.step(1) }; db.commit(); s.step(2)",
        "db.begin(); db.write(1, true); risk: db.commit(); s.step(1)",
    ],
)
def test_an_event_that_stands_for_the_rows_is_reported(find_warnings, code):
    assert len(find_warnings(code)) == 1


@pytest.mark.parametrize(
    "code",
    [
        f"{SAVE}; either {{ s.step(1) }} or {{ s.end(false) }}",
        f"{SAVE}; pick ok in bool; if ok {{ s.step(1) }}",
        f"{SAVE}; risk: busy := true; s.step(1)",
        f"{SAVE}; charged := true; s.step(1)",
        f"{SAVE}; send Done to self; s.step(1)",
        f"{SAVE}; atomic {{ s.step(1) }}",
        f"{SAVE}; s.end(false)",
        f"for k in 1..2 {{ s.step(k); {SAVE} }}",
        f"try {{ {SAVE}; if busy {{ throw }} }} catch {{ s.compensate(1) }}",
        "try { db.begin(); db.write(1, true); risk: db.commit() } catch { s.compensate(1) }",
        "db.begin(); let row = db.read(1); db.commit(); s.step(1)",
        "db.begin(); db.write(1, true); s.step(1); db.commit(); s.step(2)",
        "db.begin(); db.write(1, true); on commit { s.step(1) }; db.commit(); s.step(2)",
        f"{SAVE}; let row = db.read(1); s.step(1)",
    ],
)
def test_outside_work_is_not(find_warnings, code):
    assert find_warnings(code) == []


def test_the_help_does_not_assume_what_a_step_stands_for(find_warnings):
    (warning,) = find_warnings(f"{SAVE}; s.step(1)")
    assert (
        "work outside the database, leave it here and write `atomic { s.step(1) }`" in warning.help
    )
