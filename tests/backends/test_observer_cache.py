"""The cache of observer answers in C never confuses two queries."""

import pytest

from dsmc.backends.python.machine import PythonMachine
from dsmc.checker.api import compile_job, load
from dsmc.checker.checkpoints.corrections import list_corrections
from dsmc.engine.outcome import Limits, SearchConfig
from dsmc.search.api import search
from dsmc.search.goal import Goal

#: These arguments make a query of more than 65,535 words.
PARAMETERS = ", ".join(f"unused{number}: set<1..4096>" for number in range(1024))
ARGUMENTS = ", ".join(["{}"] * 1024)
#: The invocations of `keep` and `raise` differ only in their events. Only `raise` explains the read.
WIDE_EVENTS = f"""object latch {{
  var level: 0..1 = 0
  fun keep({PARAMETERS}) = level
  fun raise({PARAMETERS}) = 1
  fun get -> seen: 0..1 when seen == level = level
}}
history h: latch
var has_begun: bool
role Writer {{
  on start {{
    atomic {{
      either {{ begin h.raise({ARGUMENTS}) }} or {{ begin h.keep({ARGUMENTS}) }}
      has_begun := true
    }}
  }}
}}
role Reader {{ process {{ await has_begun; begin h.get; end h.get -> 1 }} }}
guarantee linearizable(h)
"""


@pytest.mark.slow
def test_long_queries_with_different_events(spec):
    (job,) = load(spec(WIDE_EVENTS))
    system = compile_job(job)
    goal = Goal(frozenset(range(len(system.properties))), exhaustive=True)
    found = search(PythonMachine(system), goal, SearchConfig(engine="c", compiler="tcc"), Limits())

    assert found.statistics.engine.name == "c"
    assert [system.properties[number].name for number in found.runs] == ["linearizable"]
    assert "long-observer-query" in [one.name for one in list_corrections(job, system)]
