"""A range error in one property's observer gives the others the same verdicts with and without `-p`."""

import pytest

from dsmc.checker.api import Options, check, load
from dsmc.engine.stop import CUT_OFF
from dsmc.reduce.plan import Reductions, at_once

#: The write to `h` lacks a `begin`.
ILL_FORMED = """history h: transactions<bool, 0..2> = 0
history x: register<0..1> = 0
message Do
message Done
role Client {
  var done: bool
  process {
    send Do to Server; h.write(true, 1); receive { Done {} }
    begin x.read; end x.read -> 0; done := true
  }
}
role Server { on Do { reply Done } }
guarantee serializable(h)
guarantee linearizable(x)
invariant busy { not Client.done }
reachable ends { Client.done }
eventually finishes { Client.done }
scenario answers { ...; expect Client.done }
"""
#: Whether `stall` makes progress depends on the observer, so `stuck` cannot do without it.
NEEDS_OBSERVER = """history h: transactions<bool, 0..2> = 0
role Client {
  var n: 0..1
  fair action stall { h.write(true, 1) }
  action count { n := 1 }
}
guarantee serializable(h)
quiescent stuck { Client.n == 1 }
invariant small { Client.n <= 1 }
"""
UNDEFINED_MAPPING = """var y: 0..1 = 1
action down when y > 0 { y -= 1 }
invariant positive { y > 0 }
invariant small { y <= 1 }
refines r of "abstract.dsm" { x = 1 div y; hide z }
"""
OVERFLOW = """history x: register<0..1> = 0
role Client { var n: 0..1; action count { n += 1; begin x.read; end x.read -> 0 } }
guarantee linearizable(x)
invariant small { Client.n <= 1 }
"""
CASES = {
    "ill-formed": (
        ILL_FORMED,
        {
            "serializable": "unknown",
            "busy": "violated",
            **dict.fromkeys(
                ("no_deadlock", "linearizable", "ends", "finishes", "answers"), "holds"
            ),
        },
    ),
    "needs the observer": (
        NEEDS_OBSERVER,
        {"serializable": "unknown", "stuck": "unknown", "small": "holds"},
    ),
    "mapping": (UNDEFINED_MAPPING, {"r": "unknown", "positive": "violated", "small": "holds"}),
    "the protocol's own error": (OVERFLOW, {"linearizable": "unknown", "small": "unknown"}),
}
REDUCED = at_once(Reductions())


@pytest.mark.not_in_ci(but=["mapping-reduced", "the protocol's own error-plain"])
@pytest.mark.parametrize("reductions", [Reductions(), REDUCED], ids=["plain", "reduced"])
@pytest.mark.parametrize("case", CASES)
def test_a_selection_changes_no_verdict(spec, case, reductions):
    text, expected = CASES[case]
    path = spec(text)
    path.with_name("abstract.dsm").write_text("var x: 0..3 = 1\nvar z: bool")
    (job,) = load(path)

    def list_verdicts(*names):
        options = Options(properties=names, reductions=reductions, minimise=False)
        return {result.name: result.verdict.value for result in check(job, options).results}

    verdicts = list_verdicts()
    assert verdicts == expected | {"no_range_error": "violated"}
    assert {name: list_verdicts(name)[name] for name in verdicts} == verdicts


def test_a_large_system_beyond_the_error_is_left_unknown(spec, monkeypatch):
    monkeypatch.setattr("dsmc.checker.plan.schedule.CUT_OFF_WORK", 0.0)
    text = """history h: transactions<bool, 0..2> = 0
    role Client {
      var n: 0..1000000000
      action count when n < 1000000000 { n += 1; h.write(true, 1) }
    }
    guarantee serializable(h)
    invariant small { Client.n < 1000000000 }
    """
    (job,) = load(spec(text))
    report = check(job, Options(threads=1))
    assert report.result("small").note == CUT_OFF
    assert any("--property, may decide more" in note for note in report.notes)
