"""A note names each loop over a set whose order may matter, and the manual says how to try every order."""

import pytest

import dsmc
from dsmc.base.caveats import CaveatKind

SPEC = """message Item(n: 1..2) {network}
role Sink {{ on Item(_) {{ }} }}
role Host {{
  var held: set<1..2> = {{1, 2}}
  var prices: partial_map<1..2, bool> = [1: true, 2: true]
  var queue: seq<1..2, 2> = [1, 2]
  var latest: 0..2 = 0
  var seen: set<1..2> = {{}}
  proc take(n: 1..2) {{ latest := n }}
  {kind} {{ {code} }}
}}
quiescent ends_high {{ Host.latest != 1 }}
{faults}
"""


@pytest.fixture
def check(spec):
    def run(code, kind="on start", network="", faults=""):
        text = SPEC.format(code=code, kind=kind, network=network, faults=faults)
        return dsmc.check(*dsmc.load(spec(text)))

    return run


def list_noted_lines(report):
    notes = [caveat for caveat in report.caveats if "ascending order" in caveat]
    assert all(note.kind is CaveatKind.ASSUMPTION for note in notes)
    return [note.span.line for note in notes]


@pytest.mark.parametrize("kind", ["on start", "process"])
@pytest.mark.parametrize(
    "domain",
    [
        "held",
        "held where n > 0",
        "held minus seen",
        "prices.keys",
        "{1, 2}",
        "{k for k in 1..2 if k > latest}",
        "{k for k in queue}",
        "[k for k in held]",
    ],
)
def test_a_loop_that_does_not_commute_gets_a_note(check, domain, kind):
    report = check(f"for n in {domain} {{ take(n) }}", kind)
    assert list_noted_lines(report) == [10]
    assert not report.surprises


@pytest.mark.parametrize(
    "code",
    [
        "for n in held { seen += n }",
        "for n in queue { take(n) }",
        "for n in 1..held.len { take(n) }",
        "for n in 1..2 where n in held { take(n) }",
        "for n in [k for k in 1..2 if k > latest] { take(n) }",
        "if false { for n in held { take(n) } }",
    ],
)
def test_another_loop_gets_none(check, code):
    assert list_noted_lines(check(code)) == []


@pytest.mark.parametrize(("network", "lines"), [("", []), ("fifo", [10])])
def test_the_order_of_sends_matters_only_on_a_queue(check, network, lines):
    code = "for n in held { send Item(n) to Sink }"
    report = check(code, network=network, faults="faults { crash Host at most 1 }")
    assert list_noted_lines(report) == lines


def test_a_loop_with_pick_tries_every_order(check):
    report = check("var left = held; while left != {} { pick n in left; left -= n; take(n) }")
    assert report.result("ends_high").word == "violated"
