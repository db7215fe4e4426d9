"""`--explain-reductions` names the line that prevented a reduction."""

from dsmc import Options, check, load
from dsmc.reduce.plan import Reductions
from dsmc.reports.commands.check import reductions_text

STATIC = Reductions(after=0, nonblocking=False)


def explain(path):
    (job,) = load(path)
    options = Options(reductions=STATIC, engine="python", minimise=False, handler_coverage=False)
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
    assert "symmetry of C" in [line for line in text.splitlines() if "prepare" in line][-1]


def test_a_quorum_names_its_line(spec):
    path = spec("""spec s
network fifo
message Vote
role S[2] { start { send Vote to C.1 } }
role C { var won: bool
  process { receive 2 of Vote from S as votes { won := true } } }
invariant i { not C.1.won }""")
    assert f"transitions: a waiting vote could block its FIFO link ({path}:6)" in explain(path)
