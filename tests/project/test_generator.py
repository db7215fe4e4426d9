"""The generator covers the language, and the comparisons built on it can fail."""

import re
from contextlib import suppress
from itertools import combinations_with_replacement
from random import Random

import pytest

from dsmc.base.diagnostics import Mistakes
from dsmc.checker.api import program_of
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.trees import inside
from dsmc.ir.faults import FAULTS
from dsmc.smt.values import Unsupported
from tests.planted.edits import Edit, StaleFault
from tests.planted.faults import FAULTS as PLANTED
from tests.planted.planting import edit_source, plant
from tests.support.common import ROOT, is_many_profile
from tests.support.fuzz import __main__ as command
from tests.support.fuzz.compare import Comparison, Way
from tests.support.fuzz.coverage import find_constructs, find_reductions, list_constructs
from tests.support.fuzz.shrink import shrink
from tests.support.fuzz.trial import find_failure, run_trial
from tests.support.generator import apply_edit, forms, generate, load_text
from tests.support.generator.code import Code
from tests.support.generator.constructs import CONSTRUCTS, add_service
from tests.support.generator.draft import Draft, Unavailable
from tests.support.generator.faults import add_fault, add_fault_condition
from tests.support.generator.grafts import GRAFTS, add_refusal
from tests.support.generator.mutations import MUTATIONS
from tests.support.generator.properties import MIXES
from tests.support.generator.rewrites import REWRITES, count_in_loops, hold_field, hold_variables
from tests.support.generator.shapes import SHAPES
from tests.support.meaning import tiny
from tests.support.meaning.sample import open_text

HOST = """spec host
message M(v: 0..2)
role R[2] {
  var n: 0..2 = 0
  action go when n == 0 { n := 1; broadcast M(n) to others }
  on M(v) { n := v }
}
"""


#: It has a place for every mutation, graft and rewrite.
BUSY = """spec busy
message M(v: 0..2)
event got(v: 0..2)
role R[2] {
  stable n: 0..2 = 0
  action go when n == 0 and self == R.1 { n += 1; broadcast M(n) to R }
  on M(v) when n < 2 {
    if v > n { n := max(n, v); emit got(n) } else { n += 1 }
    assert n != 2 or v == 1
  }
}
faults { lose at most 1 when R.1.n == 1 }
invariant low { R.1.n < 2 }
"""
ALL_REWRITES = tuple(dict.fromkeys(sum(REWRITES, ())))


def expand_every_form():
    draft = Draft(Random(0), HOST)
    draft.spare_variables, (role,) = len(forms.TYPES) * 2, draft.roles
    templates = [*forms.STATEMENTS, *forms.PARTIAL_STATEMENTS, *sum(forms.UPDATES.values(), ())]
    for table in (forms.EXPRESSIONS, forms.PARTIAL_EXPRESSIONS):
        templates += [f"@{of} := {form}" for of in table for form in table[of]]
    for template in dict.fromkeys(templates):
        body = Code(draft, role).expand(template, 0)
        draft.add(role, f"action {draft.name('use')} {{ {body} }}")
    return draft.text


def draw_texts(seed):
    """Yield one text for each construct, fault and shape."""
    rng = Random(seed)
    edits = [
        *dict.fromkeys(CONSTRUCTS),
        *(lambda d, name=name: add_fault(d, name) for name in FAULTS),
    ]
    for edit in edits:
        with suppress(Unavailable):
            edit(draft := Draft(rng, HOST))
            yield draft.text
    for shape in (*SHAPES.values(), *[SHAPES["history"]] * 8):
        written = shape.write(rng)
        yield written if isinstance(written, str) else written.text()
    kinds = tuple(kind for kind in dict.fromkeys(sum(MIXES, ())) if kind != "refinement")
    yield generate(
        seed, ["stages"], [(*kinds * 3, "refinement")]
    ).text  # a text has one abstract spec


def test_every_construct_and_fault_is_generated():
    """A new node of the syntax tree, keyword or row of `FAULTS` fails this until it is generated."""
    job = load_text(expand_every_form())
    program_of(job)
    missing = list_constructs() - find_constructs(job)
    for text in (text for seed in range(100) for text in draw_texts(seed)):
        with suppress(Mistakes):
            if found := missing & find_constructs(job := load_text(text)):
                program_of(job)
                missing -= found
        if not missing:
            break
    assert not missing


def summarise(text):
    """Return what a rewrite preserves. An assertion is named after its line, which may change."""
    report = Comparison(text).reference
    return report.statistics.states, [(result.word, result.steps) for result in report.results]


@pytest.mark.parametrize("rewrite", ALL_REWRITES)
def test_a_rewrite_keeps_states_and_verdicts(rewrite):
    texts = {apply_edit(Random(seed), BUSY, [rewrite]) for seed in range(4)}
    assert BUSY not in texts
    assert [summarise(text) for text in texts] == [summarise(BUSY)] * len(texts)


@pytest.mark.parametrize("edit", dict.fromkeys((*MUTATIONS, *GRAFTS)))
def test_mutations_and_grafts_give_other_valid_specs(edit):
    text = apply_edit(Random(0), BUSY, [edit])
    assert text != BUSY
    program_of(load_text(text))


def list_nodes(text, kind):
    return [node for node in inside(load_text(text).files[-1].file) if isinstance(node, kind)]


@pytest.mark.parametrize("of", ["bag<0..2>", "bag<0..2, 1>", "seq<0..2>", "set<(0..2, 0..9999)>"])
def test_collections_reach_the_places_that_reductions_analyse(of):
    texts = (apply_edit(Random(seed), BUSY, [hold_variables]) for seed in range(50))
    text = next(text for text in texts if f"n: {of}" in text and " in n then" in text)
    for kind in (ast.Action, ast.Handler, ast.FaultClause):
        assert all("else 0" in node.when.span.text for node in list_nodes(text, kind))
    for kind in (ast.AssertStatement, ast.Emit, ast.Broadcast, ast.Formula):
        assert all("else 0" in node.span.text for node in list_nodes(text, kind))
    assert summarise(text) == summarise(BUSY)


def test_collections_reach_messages():
    texts = (apply_edit(Random(seed), BUSY, [hold_field]) for seed in range(20))
    types = {list_nodes(text, ast.Message)[0].fields[0].type.span.text[:3] for text in texts}
    assert types >= {"bag", "seq", "set"}


def test_some_values_are_read_only_by_loop_conditions():
    def is_only_in_loops(text):
        uses = [node for node in list_nodes(text, ast.Name) if node.ident.text == "v"]
        tests = [loop.condition.span.text.split() for loop in list_nodes(text, ast.WhileStatement)]
        return len(uses) == 1 + sum("v" in words for words in tests)  # the pattern binds it

    assert not is_only_in_loops(BUSY)
    texts = (apply_edit(Random(seed), BUSY, [count_in_loops]) for seed in range(20))
    assert any(map(is_only_in_loops, texts))


def test_faults_depend_on_variables_and_on_settings():
    host = HOST + "faults { lose at most 1 }\n"
    texts = [apply_edit(Random(seed), host, [add_fault_condition]) for seed in range(8)]
    conditions = [list_nodes(text, ast.FaultClause)[0].when.span.text for text in texts]
    assert any("R.1.n" in condition for condition in conditions)
    assert any(condition.startswith("setting") for condition in conditions)


@pytest.mark.not_in_ci("epochs")
@pytest.mark.parametrize(
    ("shape", "role", "grafts", "reductions"),
    [
        ("tallies", "L", [add_refusal], {"tallies", "rejections"}),
        ("epochs", "C", [], {"rounds", "rejections", "dead_messages"}),
    ],
)
def test_several_reductions_apply_at_once(shape, role, grafts, reductions):
    def find_applied(rng):
        text = apply_edit(rng, SHAPES[shape].write(rng), grafts)
        goal = f"invariant bounded {{ {role}.1.got <= 3 }}"
        report = Comparison(text + goal).compare(Way("reduced", ("python", "no-slices")))
        return find_reductions(report)

    assert any(reductions <= find_applied(Random(seed)) for seed in range(40))


@pytest.mark.not_in_ci(but=["4", "5", "6", "7"])
@pytest.mark.parametrize("seed", range(1_000 if is_many_profile() else 12))
def test_generated_specs(seed):
    trial = run_trial(seed)
    assert trial.failure is None, f"{command.COMMAND} --seed {seed} --specs 1"


def test_an_unsupported_encoding_is_counted_as_skipped(monkeypatch):
    def refuse(*_):
        raise Unsupported("this system")

    monkeypatch.setattr("tests.support.fuzz.compare.assert_same_steps", refuse)
    trial = run_trial(0, way=Way("encoding"))
    assert trial.failure is None
    assert trial.counts["comparisons", "encoding (skipped: unsupported)"] > 0
    assert trial.counts["comparisons", "encoding"] == 0


def test_a_seed_gives_the_same_spec():
    assert generate(3).text == generate(3).text != generate(4).text


def test_shrinking_keeps_only_what_fails():
    def fails(text):
        with suppress(Mistakes):
            return program_of(load_text(text)) and "n := v" in text
        return False

    text, is_minimal = shrink(HOST, fails, 60)
    assert is_minimal
    assert " ".join(text.split()) == (
        "spec host message M(v: 0..2) role R[1] { var n: 0..2 = 0 on M(v) { n := v } }"
    )


def test_a_failure_is_saved_with_its_command(tmp_path, monkeypatch, capsys):
    def divide(*_):
        return 1 / 0

    arguments = ["--seed", "0", "--specs", "1", "--processes", "1", "--shrink", "0"]
    with monkeypatch.context() as patch:
        patch.setattr("tests.support.fuzz.compare.check_program", divide)
        assert command.main([*arguments, "--out", str(tmp_path)]) == 1
        again = (tmp_path / "0.dsm").read_text().splitlines()[1].removeprefix("# ")
        assert again in capsys.readouterr().out
    assert command.main(again.removeprefix(command.COMMAND).split()) == 0


def test_an_unknown_way_is_rejected():
    assert str(Way.parse("reduced,no-slices,python")) == "reduced,no-slices,python"
    with pytest.raises(ValueError, match="no-such"):
        Way.parse("reduced,no-such")


@pytest.mark.not_in_ci(but=["and", "delay step: timers run while their node is down", "hand"])
@pytest.mark.parametrize("name", PLANTED)
def test_planted_faults_match_the_source(name):
    """After changing such a line, update `tests/planted/faults.py`."""
    for edit in PLANTED[name].edits:
        assert edit_source(edit.module, [edit])


def test_a_planted_fault_is_caught_and_removed():
    text = """spec hidden
    var shown: bool = false
    var unseen: 0..1 = 0
    action count { unseen += 1 }
    invariant never { not shown }
    """
    with plant(PLANTED["slices: removed code cannot fail"].edits):
        assert find_failure(text, Way("reduced")).kind in (
            "hidden range error",
            "failed audit of slices",
        )
    assert find_failure(text, Way("reduced")) is None


LATE_VIOLATION = """spec late
const TOP = 9
role A {
  stable n: 0..9 = 0
  stable m: 0..9 = 0
  action count when n < TOP { n += 1 }
  action follow when m < n { m += 1 }
}
faults { crash A at most 1 }
invariant low { A.1.up or A.1.m < 9 }
quiescent full { A.1.up implies A.1.n == A.1.m }
"""


def test_checks_beside_the_search_keep_the_verdicts():
    assert find_failure(LATE_VIOLATION, Way("reduced", ("smaller", "no-slices"))) is None


def test_a_planted_fault_beside_the_search_is_caught():
    way = Way("reduced", ("smaller", "no-slices"))
    with plant(PLANTED["smaller instances: their verdicts carry over"].edits):
        assert find_failure(LATE_VIOLATION, way).kind == "verdict of Invariant"


@pytest.mark.not_in_ci(but=["python"])
@pytest.mark.parametrize("option", ["solver", "unordered", "finer", "python", "full"])
def test_the_other_options_of_a_reduced_check_can_compare_a_guarantee(option):
    text = (ROOT / "specs/guide/write_skew.dsm").read_text(encoding="utf-8")
    report = Comparison(text).compare(Way("reduced", (option,)))
    assert "monitors" in find_reductions(report)


def test_a_stale_fault_is_an_error():
    with pytest.raises(StaleFault, match="0 occurrences"):
        edit_source("reduce.slice", [Edit("reduce.slice", "no such text", "")])


def test_handlers_and_timeouts_with_several_threads_are_generated():
    texts = {apply_edit(Random(seed), HOST, [add_service]) for seed in range(12)}
    assert any("on[2]" in text for text in texts)
    assert any("timeout[2]" in text for text in texts)


def accept_tiny(spec):
    """Return the job of a tiny spec, or None if it does not type-check."""
    with open_text(spec.text) as sample, suppress(Mistakes):
        program_of(job := sample.load())
        return job
    return None


def test_tiny_specs_use_the_whole_language():
    """Models, imports and scenarios are included."""
    grammar = (ROOT / "dsmc/frontend/syntax/grammar.lark").read_text()
    missing = list_constructs(exempt=("Broken",)) | set(re.findall(r'"([a-z]+)"', grammar))
    for seed in range(3_000):
        spec = tiny.generate(seed)
        found = set()
        with open_text(spec.text) as sample, suppress(Mistakes):
            found = find_constructs(sample.load(), imports=True)
        found = missing & found.union(re.findall(r"\w+", spec.text))
        if found and accept_tiny(spec):
            missing -= found
        if not missing:
            break
    assert not missing


def test_tiny_specs_pair_every_two_constructs():
    """The profile `many` generates specs for all pairs, and the usual one for a sample."""
    missing = {
        frozenset(pair): pair for pair in tiny.list_pairs()[:: 1 if is_many_profile() else 80]
    }
    for key, pair in list(missing.items()):
        for seed in range(40):
            if key in missing and accept_tiny(spec := tiny.generate(f"{pair} {seed}", pair)):
                for both in combinations_with_replacement(spec.constructs, 2):
                    missing.pop(frozenset(both), None)
    assert not missing
