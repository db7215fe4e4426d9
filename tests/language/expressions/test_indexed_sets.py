"""An index into a set of nodes selects one of its members, and not a node of the whole role."""

import pytest

from dsmc import Options, Reductions, load
from dsmc.checker.api import check
from dsmc.checker.checkpoints.corrections import list_corrections
from dsmc.frontend.compile import compile_job

SPEC = """const Backups: set<R> = {{R.2, R.3}}
const Everyone: set<R> = R
fun head(nodes: set<R>): R = nodes[0]
role R[3] {{
  var peers: set<R> = {{R.2, R.3}}
  var chosen: option<R> = none
  action select when self == R.1 {{ chosen := some({expression}) }}
}}
invariant avoids {{ R.1.chosen != some({node}) }}
"""
MEMBERS = {
    "others": ("others[0]", "R.2"),
    "a variable": ("peers[1]", "R.3"),
    "a constant": ("Backups[0]", "R.2"),
    "a parameter": ("head(peers)", "R.2"),
    "a parameter with all nodes": ("head(R)", "R.1"),
    "the role": ("R[1]", "R.2"),
}


def load_job(spec, expression, node="R.1"):
    text = SPEC.format(expression=expression, node=node)
    if "head" not in expression:
        text = text.replace("fun head(nodes: set<R>): R = nodes[0]\n", "")
    (job,) = load(spec(text))
    return job


@pytest.mark.parametrize("name", MEMBERS)
def test_an_index_selects_a_member(spec, name):
    report = check(load_job(spec, *MEMBERS[name]))
    assert report.result("avoids").word == "violated"


def test_an_index_beyond_the_members_is_a_range_error(spec):
    assert check(load_job(spec, "peers[2]")).result("no_range_error").word == "violated"


def test_the_first_member_breaks_symmetry(spec):
    text = """role R[3] {}
    var added: set<R> = {}
    var last: option<R> = none
    action add(p in R) when added.len < 2 and p not in added { added += p; last := some(p) }
    invariant ascends { added.len < 2 or some(added[0]) != last }"""
    (job,) = load(spec(text))
    report = check(job, Options(reductions=Reductions(after=0)))
    assert report.result("ascends").word == "violated"


@pytest.mark.parametrize(
    ("expression", "is_affected"),
    [("others[0]", True), ("Backups[0]", True), ("Everyone[0]", False), ("R[0]", False)],
)
def test_saved_work_is_discarded_only_if_the_set_was_ignored(spec, expression, is_affected):
    job = load_job(spec, expression)
    names = [correction.name for correction in list_corrections(job, compile_job(job))]
    assert ("indexed-set" in names) == is_affected


def test_saved_work_is_discarded_if_a_constant_ignored_the_set(spec):
    text = """role R[3] {}
    const Backups: set<R> = {R.2, R.3}
    const First = Backups[0]
    invariant is_backup { First in Backups }"""
    (job,) = load(spec(text))
    names = [correction.name for correction in list_corrections(job, compile_job(job))]
    assert "indexed-set" in names
