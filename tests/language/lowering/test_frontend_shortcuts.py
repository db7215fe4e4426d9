"""The shortcuts of the front end give the same results as the long way."""

from copy import copy
from importlib import resources

import pytest
from lark import Lark, Tree

from dsmc.base.budget import count_steps, get_steps_left
from dsmc.base.diagnostics import Mistakes
from dsmc.base.source import Source
from dsmc.checker.api import compile_job, load, program_of
from dsmc.frontend.project import Overrides
from dsmc.frontend.syntax import parser, tree
from dsmc.frontend.syntax.layout import Layout
from dsmc.frontend.typecheck.expansion import expand
from tests.support.common import MODELS, SPECS, words

DATABASE = """spec s
import "std/database.dsm"
use db: Database<0..0, bool> { const DISCONNECTS = %d }
role A { action put { db.write(0, true) } }
"""
COUNTER = """spec s
const STEP = 1
component Counter {
  var n: 0..2 = 0
  proc bump() { n := n + STEP }
  action go when n == 0 { bump() }
}
"""


def describe_ours(part):
    if not isinstance(part, tree.Tree):
        return part
    offsets = None if part.start == tree.NO_OFFSET else (part.start, part.end)
    return part.rule, offsets, list(map(describe_ours, part.children))


def describe_larks(part):
    if not isinstance(part, Tree):
        return part
    offsets = None if part.meta.empty else (part.meta.start_pos, part.meta.end_pos)
    return part.data, offsets, list(map(describe_larks, part.children))


def test_the_parse_tree_is_that_of_lark():
    grammar = resources.files("dsmc.frontend.syntax").joinpath("grammar.lark").read_text("utf-8")
    lark = Lark(grammar, parser="lalr", lexer="basic", propagate_positions=True)
    for path in (*SPECS, *MODELS):
        tokens = list(Layout().arrange(parser.tokenize(Source.read(path))))
        theirs = lark.parse_interactive("")
        for token in tokens:
            theirs.feed_token(token)
        expected = describe_larks(theirs.feed_eof(tokens[-1]))
        assert describe_ours(tree.make_tree(lark, tokens)) == expected, path


@pytest.mark.parametrize("disconnects", [0, 1])
def test_only_the_possible_steps_of_a_standard_component_have_code(spec, disconnects):
    (job,) = load(spec(DATABASE % disconnects))
    is_checked = any("run_unanswered" in proc.name for proc in program_of(job).procs)
    assert is_checked == bool(disconnects)


@pytest.mark.parametrize(
    "text",
    [
        DATABASE % 0 + "role B { action off when false { db.write(0, 7) } }",
        "spec s\ncomponent C {\nvar b: bool\nhide b\naction off when false { b := 7 } }\n"
        "role B { use c: C }",
    ],
)
def test_an_impossible_step_of_the_user_is_checked(spec, text):
    with pytest.raises(Mistakes, match="D301"):
        compile_job(*load(spec(text)))


@pytest.mark.parametrize("order", [1, -1])
def test_a_role_cannot_capture_a_name_in_code_that_it_shares(checked, order):
    roles = ["role A { use c: Counter }\n", "role B { var STEP: 0..2 = 2\n use c: Counter }\n"]
    with pytest.raises(Mistakes, match="D203"):
        checked(COUNTER + "".join(roles[::order]))


def test_the_error_of_one_instance_does_not_reach_the_next(spec, checked):
    text = COUNTER + "role A { use c: Counter }\ninvariant small { A.1.c.n <= 1 }\n"
    with pytest.raises(Mistakes, match="D212"):
        compile_job(*load(spec(text), Overrides(("STEP=c.missing",))))
    assert words(checked(text))["small"] == "holds"


def test_a_repeated_expansion_costs_the_same_steps(spec):
    (job,) = load(spec(COUNTER + "role A { use c: Counter }"))
    left = []
    for _ in range(2):
        with count_steps(100_000):
            expand(job.files, job.instance)
            left.append(get_steps_left())
    assert left[0] == left[1]


def test_a_rule_that_is_loaded_again_keeps_its_shape(monkeypatch):
    """Threads that load a state at the same time replace each other's rules, which are then freed."""
    lark = parser._lark()
    tokens = list(Layout().arrange(parser.tokenize(Source("s.dsm", COUNTER))))
    expected = describe_ours(tree.make_tree(lark, tokens))
    table = lark.parse_interactive("").parser_state.parse_conf.parse_table
    states = table.states

    class Reloading:
        def __getitem__(self, state):
            return {kind: (action, copy(to)) for kind, (action, to) in states[state].items()}

    monkeypatch.setattr(table, "states", Reloading())
    assert describe_ours(tree.make_tree(lark, tokens)) == expected
