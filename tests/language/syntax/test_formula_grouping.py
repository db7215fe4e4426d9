"""A formula has one grouping: where it could have two, the error shows both."""

import re
from random import Random

import pytest

from dsmc import load
from dsmc.base.source import Source
from dsmc.checker.checkpoints.saved_library import list_texts, replace_library
from dsmc.frontend.compile import compile_job
from dsmc.frontend.syntax.format import format_source
from dsmc.frontend.syntax.parser import parse
from dsmc.search.native.checkpoint.systems import hash_system
from tests.support.common import words
from tests.support.laws.corpus import Spec
from tests.support.laws.indentation import Writer, compare_twins
from tests.support.laws.subject import open_subject
from tests.support.meaning.rewrites import edit_text
from tests.support.spec_files import list_errors

#: Each formula, with the reading that its author may mean, and that of the grammar.
AMBIGUOUS = [
    ("forall k in S: f(k)\nand p", "(forall k in S: f(k)) and p", "forall k in S: (f(k) and p)"),
    (
        "forall k in S: p or f(k) and q and r",
        "(forall k in S: p or f(k)) and q and r",
        "forall k in S: (p or f(k) and q and r)",
    ),
    (
        "not forall k in S: f(k) iff p",
        "(forall k in S: f(k)) iff p",
        "forall k in S: (f(k) iff p)",
    ),
    (
        "forall k in S: f(k) and forall j in S: f(j)",
        "(forall k in S: f(k)) and forall j in S: f(j)",
        "forall k in S: (f(k) and forall j in S: f(j))",
    ),
    (
        "forall k in S: exists j in S: j > k or p",
        "(forall k in S: exists j in S: j > k) or p",
        "forall k in S: exists j in S: (j > k or p)",
    ),
    (
        "forall k in S: exists j in S: j > k or f(k)",
        "(exists j in S: j > k) or f(k)",
        "exists j in S: (j > k or f(k))",
    ),
    (
        "forall k in S: let v = f(k): v and p",
        "(forall k in S: let v = f(k): v) and p",
        "forall k in S: let v = f(k): (v and p)",
    ),
    (
        "forall k in S: f(k) and r.k",
        "(forall k in S: f(k)) and r.k",
        "forall k in S: (f(k) and r.k)",
    ),
    (
        "forall max in S: f(max) and max(x, y) > 0",
        "(forall max in S: f(max)) and max(x, y) > 0",
        "forall max in S: (f(max) and max(x, y) > 0)",
    ),
    (
        "exists k in S: f(k) or p implies g(k)",
        "exists k in S: (f(k) or p) and g(k)",
        "exists k in S: (f(k) or p implies g(k))",
    ),
    (
        "exists k in S: let v = k: f(v) implies g(v)",
        "exists k in S: let v = k: f(v) and g(v)",
        "exists k in S: let v = k: (f(v) implies g(v))",
    ),
    (
        "not exists k in S: f(k) and p",
        "(exists k in S: f(k)) and p",
        "exists k in S: (f(k) and p)",
    ),
    (
        "q implies forall k in S: f(k) or p",
        "(forall k in S: f(k)) or p",
        "forall k in S: (f(k) or p)",
    ),
    (
        "always exists k in S: f(k) and p",
        "(exists k in S: f(k)) and p",
        "exists k in S: (f(k) and p)",
    ),
    (
        "exists k in S: f(k) and p or q",
        "(exists k in S: f(k)) and p or q",
        "exists k in S: (f(k) and p or q)",
    ),
    (
        "exists k in S: f(k) or g(k) and p",
        "(exists k in S: f(k) or g(k)) and p",
        "exists k in S: (f(k) or g(k) and p)",
    ),
    (
        "forall k in S: f(k) or p and q",
        "(forall k in S: f(k) or p) and q",
        "forall k in S: (f(k) or p and q)",
    ),
    (
        "forall k in S: f(k) or p implies q",
        "(forall k in S: f(k)) or p implies q",
        "forall k in S: (f(k) or p implies q)",
    ),
    (
        "forall k in S: exists j in S: j > k and p",
        "(forall k in S: exists j in S: j > k) and p",
        "forall k in S: exists j in S: (j > k and p)",
    ),
    (
        "exists k in S: not let v = f(k): v and p",
        "(exists k in S: not let v = f(k): v) and p",
        "exists k in S: not let v = f(k): (v and p)",
    ),
    ("not let v = x: v or p", "(let v = x: v) or p", "let v = x: (v or p)"),
    ("x == the k in S: f(k) and p", "(the k in S: f(k)) and p", "the k in S: (f(k) and p)"),
    (
        "if p then q else if r then s else t  # why\nand u",
        "(if p then q else if r then s else t) and u",
        "if p then q else if r then s else (t and u)",
    ),
    ("always (p) or (q)", "always ((p) or (q))", "(always (p)) or (q)"),
    ("always p or always q", "always (p or always q)", "(always p) or always q"),
    ("not always p and always q", "not always (p and always q)", "not (always p) and always q"),
    ("always p until q", "always (p until q)", "(always p) until q"),
    ("p until q or r", "p until (q or r)", "(p until q) or r"),
    ("p or q until r", "(p or q) until r", "p or (q until r)"),
    ("p implies q implies r", "(p implies q) implies r", "p implies (q implies r)"),
    (
        "p implies q or r\nand s implies t",
        "(p implies q or r) and (s implies t)",
        "p implies (q or r and s implies t)",
    ),
    ("p implies q\nand r", "(p implies q) and r", "p implies (q and r)"),
    ("p and\nq implies r", "p and (q implies r)", "(p and q) implies r"),
    ("p\nor q\nand r or s", "p or q and (r or s)", "p or (q and r) or s"),
    ("p\n  or q\nand r", "(p or q) and r", "p or (q and r)"),
    (
        "p or match x {\nnone => q\nelse => r\n}\nand s",
        "(p or match x { none => q; else => r }) and s",
        "p or (match x { none => q; else => r } and s)",
    ),
]


def list_problems(formula):
    return parse(Source("spec", f"ltl claim {{\n{formula}\n}}")).problems


@pytest.mark.parametrize(("formula", "meant", "parsed"), AMBIGUOUS)
def test_the_error_shows_both_readings(formula, meant, parsed):
    (error,) = list_problems(formula)
    assert (error.code, error.help) == ("D111", f"write `{meant}` or `{parsed}`")


@pytest.mark.parametrize("formula", [formula for formula, _, _ in AMBIGUOUS])
def test_the_second_fix_keeps_the_grouping(formula):
    original = fixed = parse(Source("spec", f"ltl claim {{\n{formula}\n}}"))
    while fixed.problems:
        edits = [(span.start, span.end, text) for span, text in fixed.problems[0].fixes[1].edits]
        fixed = parse(Source("fixed", edit_text(fixed.source.text, edits)))
    assert fixed.file == original.file


@pytest.mark.parametrize(
    "formula",
    [
        "forall k in S: f(k) implies g(k)",
        "forall k in S: p implies f(k)",
        "forall k in S: f(k) and p and g(k)",
        "p and forall k in S: f(k) or g(k)",
        "p implies forall k in S: f(k) implies g(k)",
        "forall k in S: f(k) implies exists j in S: g(j) and j > k",
        "forall k in S: let v = f(k): v > 0 and v < 3",
        "exists k in S: forall j in S: f(j) implies j < k",
        "let v = x: v > 0 and p",
        "exists k in S: f(k) and p and q",
        "exists k in S where g(k): f(k)\nand p",
        "exists k in S: exists j in S: let v = j + k: v > 0 and p",
        "exists k in S: f(k) and forall j in S: f(j) or g(j)",
        "forall k in S: exists j in S: j > k and f(k)",
        "forall k in S: f(k) and g(k) or p",
        "forall k in S: f(k) implies g(k) or p",
        "forall k in S: (always f(k)) or (eventually p)",
        "not (forall k in S: f(k) or p)",
        "if p and q then r or s else t",
        "if p then q else forall k in S: f(k) or g(k)",
        "p and q implies r or s",
        "p and q\nor r and s",
        "p\nand q\nimplies r",
        "p implies\n  q\n  and r",
        "always p and always eventually q and always r",
        "eventually p or eventually q",
        "always (p implies q until r)",
        "always forall k in S: f(k) implies eventually g(k)",
    ],
)
def test_a_formula_with_one_reading_is_accepted(formula):
    assert list_problems(formula) == ()
    assert not parse(
        Source("formatted", format_source("", f"ltl claim {{\n{formula}\n}}"))
    ).problems


@pytest.mark.parametrize(
    "place",
    [
        "fun f(): bool = %s",
        "action a when %s { skip }",
        "action a { require %s }",
        "action a { let v = %s }",
        "role R { process { await %s } }",
        "role R { invariant p { %s } }",
        "p: %s leads to x",
        "p: forall j in 1..2: j in s leads to j > 1 or %s",
        "scenario p impossible { expect not (%s) }",
        "model m { explore while %s }",
    ],
)
def test_the_rule_applies_to_every_expression(spec, place):
    text = "var x: bool\nvar s: set<1..2>\n" + place % "exists k in s: k > 1 or x"
    (error,) = list_errors(spec(text))
    assert error.startswith("`exists` needs parentheses before `or`")


PARTIAL = """var p: bool
var s: set<1..2>
var seen: map<1..2, bool>
var vote: map<1..2, option<bool>>
var later: option<set<1..2>>
var log: seq<bool, 2>
fun has_seen(k: 1..2) = seen[k]
fun has_agreed(k: 1..2) = vote[k]?
"""


@pytest.mark.parametrize(
    ("formula", "is_refused"),
    [
        ("exists k in s: seen[k] and p", False),
        ("exists k in s: has_seen(k) and p", False),
        ("exists k in s: vote[k] != none and vote[k]? and p", False),
        ("exists i in 0..log.len - 1: exists k in s: log[i] == seen[k] and p", False),
        ("forall k in s: seen[k] or log[0] or not vote[1]?", False),
        ("forall k in later?: seen[k] or p", False),
        ("forall k in 1..2: (always seen[k]) or (eventually log[0])", False),
        ("exists k in s: vote[k]? and p", True),
        ("exists k in s: vote[k]? and p and p", True),
        ("exists k in s: log[k] and k in 1..2 and p", True),
        ("forall k in s: has_agreed(k) or p", True),
        ("forall k in s where vote[k]?: seen[k] or p", True),
        ("forall k in s: vote[k]? implies seen[k] or p", True),
        ("forall k in s: let v = vote[k]?: v or p", True),
        ("forall k in s, j in 0..2 div (k - 1): j == k or p", True),
        ("forall k in s: forall j in s: log[j] == seen[k] or p", True),
        ("forall k in 1..2: vote[k]? or (eventually p)", True),
    ],
)
def test_the_groupings_differ_if_an_earlier_operand_may_be_undefined(spec, formula, is_refused):
    errors = list_errors(spec(f"{PARTIAL}ltl claim {{ always ({formula}) }}"))
    assert ["needs parentheses" in error for error in errors] == [True] * is_refused


@pytest.mark.parametrize(
    "place",
    [
        "fun f(): bool = %s",
        "role R { process { await %s } }",
        "component C { var p: bool; var log: seq<bool, 2>; action a when %s { skip } }\n"
        "role R { use c: C }",
        "model m { explore while %s }",
    ],
)
def test_an_undefined_operand_is_found_in_every_expression(spec, place):
    variables = "" if place.startswith("component") else PARTIAL
    (error,) = list_errors(spec(variables + place % "exists k in 0..1: log[k] and p"))
    assert error.startswith("`exists` needs parentheses before `and`")


def test_a_forall_before_leads_to_has_two_readings():
    (error,) = parse(Source("spec", "p: forall k in S: f(k) leads to q")).problems
    assert re.findall("`(.*?)`", error.help) == [
        "p: (exists k in S: f(k)) leads to q",
        "p: (forall k in S: f(k)) leads to q",
    ]


def test_a_forall_that_covers_the_goal_cannot_end_in_the_trigger():
    assert not parse(Source("spec", "p: forall k in S: f(k) and q leads to g(k) or r")).problems


def test_brackets_that_follow_the_indentation_change_no_truth_value():
    names = ["p", "q", "r", "s"]
    text = "".join(f"var {name}: bool in {{false, true}}\n" for name in names)
    writer = Writer(Random(1), names)
    with open_subject(Spec("free", text, {})) as subject:
        outcomes = list(compare_twins(subject, [writer.draw_formula() for _ in range(1500)]))
    assert [str(outcome) for outcome in outcomes if not outcome.agrees] == []
    assert len(outcomes) > 100


def test_lowered_formulas_have_one_grouping(run_dsmc, spec):
    text = """var x: bool
    var s: set<1..2>
    action grow(k in 1..2) { s += k; x := not x }
    invariant tail { forall k in s: (k > 1 or x) }
    invariant weak { exists k in s: (x implies k > 1) }
    invariant branch { if x then 1 in s else (2 in s or s == {}) }
    invariant chain { x implies (1 in s implies 2 in s) }
    ltl start { (false until x) implies eventually 1 in s }"""
    assert list_errors(spec(run_dsmc("lower", spec(text)).stdout, "lowered.dsm")) == []


def test_a_scenario_that_an_earlier_release_exported_is_checked(checked):
    text = """var x: bool
    var s: set<1..2>
    action grow { s += 1 }
    invariant asked_invariant { forall k in s: k > 1 or x }
    scenario asked_invariant_regression impossible {
      grow
      expect not (
        forall k in s: k > 1 or x
      )
    }"""
    assert set(words(checked(text)).values()) == {"violated"}


@pytest.mark.parametrize(
    "claim", ["ltl p { false until x }", "scenario p impossible { expect not x }"]
)
@pytest.mark.parametrize(
    ("start", "verdict"), [("= true", "holds"), ("in {false, true}", "violated")]
)
def test_a_deliberate_claim_about_the_start(checked, claim, start, verdict):
    text = f"var x: bool {start}\nfair action flip {{ x := not x }}\n{claim}"
    assert words(checked(text)) == {"p": verdict}


def test_a_false_claim_about_the_start_names_its_condition(run_dsmc, spec):
    text = "var x: bool\nfair action set_x { x := true }\nltl p { false until x }"
    assert "`x` is false in the initial state" in run_dsmc("check", spec(text)).output


def test_the_library_of_a_checkpoint_may_lack_parentheses(spec):
    consumer = "use q: Queue<R, bool>\nrole R { on q.deliver(item) { skip } }"
    (job,) = load(spec('import "std/queue.dsm"\n' + consumer))
    chain = "entries.len < CAPACITY or Entry(item, none, none) not in entries"
    saved = {name: text.replace(f"({chain})", chain) for name, text in list_texts(job).items()}
    assert saved != list_texts(job)
    assert hash_system(compile_job(replace_library(job, saved))) == hash_system(compile_job(job))
