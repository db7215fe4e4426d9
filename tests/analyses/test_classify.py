"""Which guarantees are the strongest that hold."""

from __future__ import annotations

import json
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
from click.testing import CliRunner

from dsmc.analyses.classify import Row, classify
from dsmc.base.diagnostics import Mistakes
from dsmc.base.frozen import replace
from dsmc.checker.api import Options, Report, check, check_with_readings, load
from dsmc.cli import main
from dsmc.engine.outcome import Limits, Verdict
from dsmc.engine.stop import INTERRUPTED

Write = Callable[..., Path]

#: One server; where it may be restarted it forgets what it was told.
SERVER = """spec server
message Put
message Done
message Get
message Got(v: 0..1)
history reg: register<0..1> = 0
role Server {
  volatile value: 0..1 = 0
  on Put from c { value := 1; reply Done }
  on Get from c { reply Got(value) }
}
role Client {
  process {
    begin reg.write(1)
    send Put to Server.1
    receive { Done { end reg.write } }
    begin reg.read
    send Get to Server.1
    receive { Got(v) { end reg.read -> v } }
  }
}
faults { restart Server at most 1; partition at most 1 }
"""


def rows_of(text: str, spec: Write) -> tuple[Row, ...]:
    (job,) = load(spec(text))
    return classify(job, Options()).rows


def test_fault_classes(spec: Write) -> None:
    """Without faults the register is linearizable; a restart loses what was written; a cut blocks."""
    rows = {(row.faults, row.family.name): row for row in rows_of(SERVER, spec)}
    classes = ["no faults", "restart", "partition", "all faults"]
    assert [name for name, family in rows if family == "availability"] == classes
    assert rows["no faults", "consistency"].strongest == ("linearizable",)
    assert rows["no faults", "availability"].strongest == ("available",)
    assert rows["partition", "consistency"].strongest == ("linearizable",)
    assert rows["partition", "availability"].strongest == ("available majority", "available sticky")
    restarted = rows["restart", "consistency"]
    assert "read_your_writes" not in restarted.strongest
    assert "monotonic_reads" in restarted.strongest
    broken = {cell.guarantee for cell in restarted.boundary}
    assert "read_your_writes" in broken
    assert all(cell.result is not None and cell.result.trace for cell in restarted.boundary)


def test_what_follows_is_what_is_found(spec: Write) -> None:
    """Each verdict is that of the guarantee asked alone."""
    text = SERVER.replace("; partition at most 1", "")
    for row in rows_of(text, spec):
        faults = "" if row.faults == "no faults" else "\nfaults { restart Server at most 1 }"
        for cell in row.cells:
            word, *forms = cell.guarantee.split()
            asked = f"guarantee {word}({', '.join(['reg', *forms])})"
            (job,) = load(spec(text.split("faults {")[0] + asked + faults))
            verdict = check(job, Options()).result("_".join([word, *forms])).verdict
            if cell.by:
                assert verdict is not Verdict.VIOLATED
            else:
                assert verdict is cell.verdict


def test_isolation(spec: Write) -> None:
    from tests.support.specs import SKEW

    rows = rows_of(SKEW, spec)
    assert [row.strongest for row in rows] == [("strong_snapshot_isolation",)]
    assert any(cell.guarantee == "repeatable_read" for cell in rows[0].boundary)


#: Reads go on for ever; a copy of what was written may be lost.
STORE = """spec store
message Copy(v: 0..1)
history reg: register<0..1> = 0
role Store[2] {
  stable value: 0..1 = 0
  process client { loop { atomic { begin reg.read; end reg.read -> value } } }
  process writer {
    await self.index == 0
    atomic { begin reg.write(1); value := 1; broadcast Copy(1) to others; end reg.write }
  }
  on Copy(v) { value := v }
}
faults { lose at most 1 }
"""


def test_what_is_read_for_ever_may_settle(spec: Write) -> None:
    """Eventual consistency is asked where something shows it, and only there."""
    (job,) = load(spec(STORE))
    found = classify(job, Options(engine="python", limits=Limits(states=40)))
    settled = {row.faults: row.strongest for row in found.rows if row.family.name == "convergent"}
    assert settled == {"no faults": ("convergent",), "lose": ()}
    assert "convergent" not in {row.family.name for row in rows_of(SERVER, spec)}


def test_the_time_is_for_all_searches(spec: Write) -> None:
    """Most guarantees have to remember ever more here: they do not take the time of the others."""
    (job,) = load(spec(STORE))
    began = time.process_time()
    found = classify(job, Options(limits=Limits(seconds=4)))
    assert time.process_time() - began < 60  # there are 18 that would go on for ever
    cells = {cell.guarantee: cell for cell in found.rows[0].cells}
    assert cells["linearizable"].verdict is Verdict.VIOLATED
    assert cells["pram"].verdict is Verdict.UNKNOWN
    assert cells["pram"].note == "the limit of 4 seconds"


def test_interrupted(spec: Write, monkeypatch: pytest.MonkeyPatch) -> None:
    """What was found by then is told, the rest is unknown."""
    calls = iter(range(1))

    def second_is_cut_short(*asked: Any) -> Report:
        found = check_with_readings(*asked)
        return found if next(calls, None) is not None else replace(found, interrupted=True)

    monkeypatch.setattr("dsmc.analyses.families.check_with_readings", second_is_cut_short)
    (job,) = load(spec(SERVER))
    found = classify(job, Options())
    assert found.interrupted
    first, *_, last = (cell for row in found.rows for cell in row.cells)
    assert (first.verdict, last.verdict) == (Verdict.HOLDS, Verdict.UNKNOWN)
    assert last.note == INTERRUPTED


def test_command(spec: Write) -> None:
    path = spec(SERVER)
    told = CliRunner().invoke(main, ["classify", str(path), "--traces"])
    assert told.exit_code == 0, told.output
    assert "linearizable" in told.output
    assert "read_your_writes is violated" in told.output
    data = json.loads(CliRunner().invoke(main, ["classify", str(path), "--json"]).output)
    assert data[0]["rows"][0]["strongest"] == ["linearizable"]
    limited = CliRunner().invoke(main, ["classify", str(path), "--max-states", "3"])
    assert limited.exit_code == 3
    with pytest.raises(Mistakes) as refused:
        rows_of("spec s\nvar x: bool", spec)
    assert [d.code for d in refused.value.diagnostics] == ["D717"]
