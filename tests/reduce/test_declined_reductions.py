"""An unknown result and `--explain-reductions` name the line that prevented a reduction."""

import pytest

from dsmc import Limits, Options, load
from dsmc.checker.api import check
from dsmc.reduce.plan import Reductions
from dsmc.reports.attempts import reductions_text
from tests.support.specs.reductions import REFUSALS

STATIC = Reductions(after=0, nonblocking=False)


def explain(path):
    (job,) = load(path)
    options = Options(reductions=STATIC, engine="python", minimise=False)
    return reductions_text(check(job, options))


def test_faults_name_the_property_that_observes_them(spec):
    path = spec("""spec s
message M
role A { var got: bool; start { send M to self }; on M { got := true } }
faults { lose at most 1; crash A }
quiescent served { A.1.got }
invariant alive { A.1.up }""")
    text = explain(path)
    assert f"loss as delay: `served` can tell a lost message from a slow one ({path}:5)" in text
    assert f"declined unobserved faults: a crash of A may decide `alive` ({path}:6)" in text


def test_a_false_alarm_is_explained_and_keeps_symmetry(spec):
    path = spec("""spec s
history tx: transactions<0..0, 0..1> = 0
var stored: 0..1
role C[2] { process { tx.begin
  either { atomic { tx.write(0, 1); stored := 1 } } or { tx.read(0, stored) }
  tx.commit } }
guarantee read_committed(tx)""")
    text = explain(path)
    assert "declined monitors: a run that satisfies `read_committed` raised the alarm" in text
    prepared = [
        line for line in text.splitlines() if "prepare" in line and "termination" not in line
    ]
    assert "symmetry of C" in prepared[-1]


def test_a_quorum_names_its_line(spec):
    path = spec("""spec s
network fifo
message Vote
role S[2] { start { send Vote to C.1 } }
role C { var won: bool
  process { receive 2 of Vote from S as votes { won := true } } }
invariant i { not C.1.won }""")
    assert f"transitions: a waiting vote could block its FIFO link ({path}:6)" in explain(path)


@pytest.mark.parametrize(
    ("handlers", "reason"),
    [
        (
            "on 2 of Vote(v) from S as votes when true in votes { won := true }",
            "enough votes may not run the handler, which `quiescent` or `no deadlock` could notice",
        ),
        (
            "on 2 of Vote(v) from S as votes { won := true }; on Vote(v) when won { won := v }",
            "a waiting `Vote` could hide a deadlock or a quiescent state",
        ),
    ],
)
def test_a_quorum_that_could_hide_quiescence_names_its_line(spec, handlers, reason):
    path = spec(f"""spec s
message Vote(v: bool)
role S[3] {{ process {{ pick v in bool; send Vote(v) to C }} }}
role C {{ var won: bool
  {handlers} }}
quiescent decided {{ C.won }}""")
    assert f"{reason} ({path}:5)" in explain(path)


LARGE = """
var n: 0..999 = 0
action grow when n < 900 { n += 1 }
invariant small { n != 950 }"""


def list_refusals(path, states):
    reductions = Reductions(after=0, saturating=0, nonblocking=False, slices=False)
    options = Options(reductions=reductions, engine="python", limits=Limits(states), hunt=False)
    return [note for note in check(load(path)[0], options).notes if note.startswith("not reduced")]


@pytest.mark.not_in_ci(but=["dead messages", "monitors"])
@pytest.mark.parametrize("title", REFUSALS)
def test_an_unknown_result_says_what_to_write_instead(spec, title):
    text, advice, edit = REFUSALS[title]
    (note,) = list_refusals(path := spec(text + LARGE), 20)
    assert all(part in note for part in (f"by {title}:", f"({path}:1)", advice))
    assert not list_refusals(spec(text.replace(*edit) + LARGE), 20)


def test_a_decided_result_lists_no_refusals(spec):
    assert not list_refusals(spec(REFUSALS["dead messages"][0]), None)


def test_a_reduction_that_applies_in_part_is_not_denied(spec):
    text = """message M
role A { var got: bool; start { send M to self }; on M { got := true } }
faults { lose at most 1 }
quiescent served { A.1.got }"""
    (note,) = list_refusals(spec(text + LARGE), 20)
    assert note.startswith("not reduced fully by loss as delay")
