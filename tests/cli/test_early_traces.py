"""A report after a counterexample that was printed during the search."""

from dsmc import check, load
from dsmc.base.frozen import replace
from dsmc.reports.commands.check import report_text


def test_required_faults_refer_to_a_printed_trace(spec):
    def crash(node):
        text = f"spec s\nrole R[2] {{}}\nfaults {{ crash R.{node} at most 1 }}\n"
        return check(load(spec(text + "invariant p { forall r in R: r.up }"))[0])

    report, other = crash(1), crash(2)
    same, different = (
        report_text(report, printed={"p": replace(early.result("p").trace, needs=())})
        for early in (report, other)
    )
    assert same.startswith("p:\n  needs: crash of R.1")
    assert "R.1 is down" not in same
    assert "R.1 is down" in different
    assert "needs: crash of R.1" in different
