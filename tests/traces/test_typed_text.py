"""Below rendering, traces read the parts of a phrase instead of its text, apart from `EXEMPT`."""

import ast
import pickle

import pytest

from dsmc.backends.python.machine import PythonMachine
from dsmc.checker.api import Options, check, compile_job, load
from dsmc.traces.record.code import join_lines
from dsmc.traces.record.terms import Shown, expand
from dsmc.traces.story.build import build_story
from tests.support.common import ROOT

TRACES = ROOT / "dsmc/traces"
#: The methods that search a string or take it apart.
SEARCHES = {
    *"startswith endswith partition rpartition split rsplit splitlines removeprefix".split(),
    *"removesuffix strip lstrip rstrip find rfind rindex replace translate".split(),
}
#: The code that may use them, and what it reads.
EXEMPT = {
    "render/": "wraps and serialises text",
    "page/": "the same",
    "scenarios/export.py": "the lines of the spec that it is writing",
    "record/names.py": "names that lowering composes",
    "record/code.py:join_spaces": "source code",
    "record/components.py:split_description": "the text of an `emit` in a component",
    "wording/words.py:summarise": "a doc comment",
    "wording/words.py:_quote_claim": "a doc comment",
}


def is_search(node):
    match node:
        case ast.Attribute(value=ast.Name("re")) | ast.ImportFrom(module="re" | "fnmatch"):
            return True
        case ast.Import(names=names):
            return any(one.name == "fnmatch" or (one.name == "re" and one.asname) for one in names)
        case ast.Attribute(attr=name):
            return name in SEARCHES
        case ast.Compare(left=left, ops=[ast.In() | ast.NotIn()], comparators=[right]):
            return is_text(right) or (isinstance(left, ast.JoinedStr) and not is_name(left))
    return False


def is_text(node):
    """Is it certainly a string: an f-string, or a field of a trace that holds text?"""
    fields = ("title", "plain_title", "text", "label", "sentence", "headline", "name", "was", "now")
    is_field = isinstance(node, ast.Attribute) and node.attr in fields
    return is_field or isinstance(node, ast.JoinedStr)


def is_name(node):
    """Is it a dotted name, such as that of a variable?"""
    return all(part.value == "." for part in node.values if isinstance(part, ast.Constant))


def list_searchers(source):
    """Return the top-level definitions that search a string."""
    found = [top for top in ast.parse(source).body if any(map(is_search, ast.walk(top)))]
    return [getattr(top, "name", f"line {top.lineno}") for top in found]


@pytest.mark.parametrize(
    "breach",
    [
        'step.title.startswith("if ")',
        'text.partition("[")[0]',
        "map(str.strip, lines)",
        're.findall(r"step (\\d+)", caption)',
        "from re import match",
        "import re as patterns",
        '"old" not in leaf.text',
        "ARROW in one.text",
        'f", {name}, " in names',
    ],
)
def test_the_guard_finds_a_planted_search(breach):
    assert list_searchers(f"def planted():\n    {breach}") == ["planted"]


def test_no_module_below_rendering_searches_text():
    found = {
        f"{path.relative_to(TRACES).as_posix()}:{name}"
        for path in TRACES.rglob("*.py")
        for name in list_searchers(path.read_text("utf-8"))
    }
    assert {one for one in found if not one.startswith(tuple(EXEMPT))} == set()
    assert all(any(one.startswith(exempt) for one in found) for exempt in EXEMPT)


def test_a_term_prints_as_its_value(spec):
    (job,) = load(
        spec("""spec s
enum Shape { Dot, Line(length: 0..2) }
record Pair { left: option<Shape>, right: (bool, 0..1) }
role R[2] { var own: set<R> = {self} }
var pairs: seq<Pair, 2> = [Pair(left: some(Line(2)), right: (true, 0)), Pair(left: none, right: (false, 1))]
var shapes: bag<Shape, 3> = [Dot, Dot, Line(1)]
var known: partial_map<0..2, Shape> = [1: Dot]
var unknown: partial_map<0..2, bool> = {}
""")
    )
    machine = PythonMachine(compile_job(job))
    state = machine.decode(machine.initial()[0][0])
    values = [Shown(v.type, state[v.name]) for v in machine.system.variables]
    assert [str(expand(one)) for one in values] == [str(one) for one in values]
    assert "[2 × Dot, Line(1)]" in map(str, values)


@pytest.fixture
def explain(spec):
    def run(text):
        (job,) = load(spec(f"spec s\n{text}"))
        return next(r.trace for r in check(job, Options(engine="python")).results if r.trace)

    return run


def list_lines(trace):
    return [caption.text for row in build_story(trace).rows for caption in row.captions]


SKIPPED = """
role A {
  var n: 0..2 = 0
  var last: option<0..2> = none
  process { n := 1; if n == 0 { %s }; n := 2 }
}
invariant p { A.n < 2 }
"""


@pytest.mark.parametrize("code", ['assert n > 0, "a } b # c"', "last := some(n)"])
def test_skipped_code_is_quoted_as_written(explain, code):
    assert any(f"so skips `{code}`" in line for line in list_lines(explain(SKIPPED % code)))


def test_a_trace_keeps_its_parts_when_pickled(explain):
    trace = explain(SKIPPED % "skip")
    assert pickle.loads(pickle.dumps(trace)).render("svg") == trace.render("svg")


def test_lines_are_joined_around_strings_and_comments():
    assert (
        join_lines('on A {  # why\n  assert b, "#1; }"\n  c := 1\n}')
        == 'on A { assert b, "#1; }"; c := 1 }'
    )


def test_a_name_that_contains_old_keeps_its_old(explain):
    trace = explain("""
var unsold: 0..2 = 2
action sell when unsold > 0 { unsold := unsold - 1 }
transition p { old(unsold > 0) implies unsold == 2 }
""")
    assert trace.witness.context == "while old(unsold) is 2"


def test_a_local_named_quorum_is_a_local(explain):
    trace = explain("""
role A { var n: 0..2 = 0; process { let quorum = n + 1; n := quorum } }
invariant p { A.n == 0 }
""")
    assert "quorum = 1" in trace.render()
    assert "towards a quorum" not in trace.render()


def test_the_details_of_a_false_goal_are_indented_once(explain):
    trace = explain("""
role P[2] { var done: bool = false }
ltl p { eventually exists q in P: q.done }
""")
    assert trace.reasons[1:3] == ("  with q = P.1:", "    `q.done` is false")


@pytest.mark.parametrize("code", ["network.len", "count(m for m in network)"])
def test_a_count_of_several_kinds_of_message_has_one_value(explain, code):
    trace = explain(f"""
message A
message B
message C
role R {{
  on start {{ send A to self; send B to self; send B to self }}
  on A {{ send C to self }}
  on B {{ skip }}
  on C {{ skip }}
}}
invariant p {{ {code} < 2 }}
""")
    assert trace.reasons == (f"`{code} < 2` is false: `{code}` is 3",)
