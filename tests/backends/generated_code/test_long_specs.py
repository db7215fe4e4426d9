"""A spec that is long but not nested is compiled, although its generated code is nested."""

import pytest

from dsmc.checker.api import load
from tests.support.engines import list_found, run_engine


def repeat(count, template, separator="\n"):
    return separator.join(template.replace("#", str(n)) for n in range(count))


ENUM = f"enum State {{ {repeat(256, 's#', ', ')} }}\nvar state: State = s255\n"
CALLS = "\n".join(f"proc p{n + 1}() {{ if x == 3 {{ return }}; p{n}(); p{n}() }}" for n in range(5))
SPECS = {
    "match value": f"{ENUM}action a {{ x := match state {{ {repeat(255, 's# => # mod 2')}\nelse => 2 }} }}",
    "match with choices": f"""{ENUM}action a {{
      match state {{ {repeat(120, "s# => { pick v in 0..1; x := v }")}\nelse => {{ x := 2 }} }} }}""",
    "conditions": f"action a {{ x := {repeat(250, 'if x + 3 == # + 9 then 1 else', ' ')} 2 }}",
    "initial values": f"{repeat(110, 'var v#: 0..1 in 0..0')}\naction a when v109 == 0 {{ x := 2 }}",
    "parameters": f"action a({repeat(25, 'p# in x..x', ', ')}) {{ assert p24 == p0; x := 2 }}",
    "picks": f"var q: seq<0..2>\naction a when x == 0 {{ {repeat(25, 'pick p# in x..x; q += p#')}; x := 2 }}",
    "requirements": f"action a {{ {repeat(110, 'x := min(x, 1); require x != # + 2')}; x := 2 }}",
    "calls": f"{CALLS}\nproc p0() {{ x := 2 }}\naction a {{ p5() }}",
    "alternatives": f"action a {{ {repeat(110, 'either { require x == 3 } or { x := # mod 2 }')}; x := 2 }}",
}


@pytest.mark.not_in_ci(
    but=["calls-python", "initial values-c", "match value-python", "parameters", "picks-python"]
)
@pytest.mark.parametrize("way", ["python", "c", "symbolic"])
@pytest.mark.parametrize("form", SPECS)
def test_it_is_decided(spec, form, way):
    (job,) = load(spec(f"var x: 0..3 = 0\n{SPECS[form]}\nreachable two {{ x == 2 }}"))
    report = run_engine(job, way)
    assert (list_found(report), report.statistics.engine.name) == ({"two"}, way)
