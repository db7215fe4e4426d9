"""Traces read the parts of a phrase and the syntax tree, never printed text, apart from `READERS`."""

import ast
import pickle

import pytest

from dsmc.backends.python.machine import PythonMachine
from dsmc.base.source import Source, Span
from dsmc.checker.api import Options, check, compile_job, load
from dsmc.frontend.syntax.spans import join_lines
from dsmc.traces.record.phrases import Phrase, StepRef
from dsmc.traces.record.terms import Shown, expand
from dsmc.traces.story.build import build_story
from dsmc.traces.wording.evaluations import describe_test
from tests.support.common import ROOT
from tests.support.phrases import BUILDERS

TRACES = ROOT / "dsmc/traces"
#: The methods that search a string or take it apart.
SEARCHES = {
    *"startswith endswith partition rpartition split rsplit splitlines removeprefix".split(),
    *"removesuffix strip lstrip rstrip rfind rindex replace translate".split(),
    *"isalnum isalpha isdigit isspace isidentifier".split(),
}
#: The ways to lex or parse a string. The syntax of a span comes from `dsmc.frontend.syntax.spans`.
LEXERS = {"tokenize", "parse", "Source", "DsmLexer"}
#: The only functions that may read a string, by the reason why none can change what a trace states.
READERS = {
    "They wrap finished text, and change only its white space and where it is cut": {
        "render/frame.py:_VALUE",
        "render/frame.py:frame",
        "render/frame.py:indent_text",
        "render/frame.py:wrap_values",
        "render/history_text.py:line",
        "render/mermaid.py:_join",
        "render/text.py:_frame",
        "story/wrapping.py:_UNBROKEN",
        "story/wrapping.py:_glue",
        "story/wrapping.py:wrap_caption",
        "wrapping.py:_CLAUSE_END",
        "wrapping.py:_WORD",
        "wrapping.py:_wrap_line",
        "wrapping.py:wrap_lines",
    },
    "They escape finished text or a name for the place where it is printed": {
        "page/trace_view.py:name_variable",
        "render/itf.py:_rename_for_python",
        "wording/witness.py:_quote_if_long",
    },
    "Their input is no text of a trace, but prose without parts: a doc comment, an error message,"
    " or the words of a history checker": {
        "page/trace_view.py:_view_header",
        "render/history_text.py:gloss_anomaly",
        "render/history_text.py:list_details",
        "render/history_text.py:listed",
        "story/excerpts.py:_list_words",
        "wording/words.py:_quote_claim",
        "wording/words.py:summarise",
    },
    "It shortens a sentence that the cache and checkpoints store as plain text": {
        "record/data.py:claim",
    },
    "They read a whole source file, to highlight it or to save a scenario": {
        "page/document.py:highlight",
        "scenarios/export.py:_compile",
        "scenarios/export.py:_find_settings",
        "scenarios/export.py:reproduces",
    },
}
#: The code below `render/` that may use `str.join`, since its result is no phrase.
PRINTERS = (
    "record/phrases.py",
    "record/terms.py",
    "wording/beginning.py",
    "wording/growth.py",
    "wording/states.py",
    "wording/words.py:summarise",
)
#: The fields of a trace that hold printed text.
PRINTED = ("title", "plain_title", "sentence", "headline", "label", "was", "now")


def is_search(node):
    match node:
        case ast.Attribute(value=ast.Name("re")) | ast.ImportFrom(module="re" | "fnmatch"):
            return True
        case ast.Import(names=names):
            return any(one.name == "fnmatch" or (one.name == "re" and one.asname) for one in names)
        case ast.Call(func=ast.Name(name)):
            return name in LEXERS
        case ast.Call(func=ast.Attribute(attr="find"), args=[_] | [ast.Constant(), *_]):
            return True
        case ast.Attribute(value=ast.Constant()):
            return False
        case ast.Compare(left=ast.Constant(str(text)), ops=[ast.In() | ast.NotIn()]) if (
            not text.isidentifier()
        ):
            return True
        case ast.Attribute(attr=name):
            return name in SEARCHES
        case ast.Compare(left=left, ops=[ast.In() | ast.NotIn()], comparators=[right]):
            return is_text(right) or (isinstance(left, ast.JoinedStr) and not is_name(left))
        case ast.Compare(left=ast.Attribute(attr=name), comparators=[ast.Constant(str(text))]):
            return name in PRINTED and bool(text)
        case ast.Subscript(value=value) | ast.For(iter=value) | ast.comprehension(iter=value):
            return is_text(value)
    return False


def is_text(node):
    """Is it certainly a string: an f-string, or a field of a trace that holds text?"""
    is_field = isinstance(node, ast.Attribute) and node.attr in (*PRINTED, "text", "name", "code")
    return is_field or isinstance(node, ast.JoinedStr)


def is_name(node):
    """Is it a dotted name, such as that of a variable?"""
    return all(part.value == "." for part in node.values if isinstance(part, ast.Constant))


def is_plain_join(node):
    match node:
        case ast.Attribute(value=ast.Constant(str()) | ast.Name("str"), attr="join"):
            return True
        case ast.BinOp(left=ast.Constant(str()), op=ast.Mod()):
            return True
    return False


def list_definitions(source, is_wanted=is_search):
    """Return the functions, methods and top-level names whose code has a wanted node."""
    tops = ast.parse(source).body
    parts = [one for top in tops for one in (top.body if isinstance(top, ast.ClassDef) else [top])]
    found = [one for one in parts if any(map(is_wanted, ast.walk(one)))]
    return [getattr(one, "name", None) or ast.unparse(one).partition(" =")[0] for one in found]


def find_places(paths, is_wanted):
    found = set()
    for path in paths:
        place = path.relative_to(TRACES if TRACES in path.parents else ROOT).as_posix()
        names = list_definitions(path.read_text("utf-8"), is_wanted)
        found.update(f"{place}:{name}" for name in names)
    return found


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
        'step.title == "start"',
        "step.title[:3]",
        "[char for char in message.label]",
        "takewhile(str.isalnum, text)",
        'code.find("(")',
        "tokenize(source)",
        'Source("", code)',
        '" " in code',
        "operand.code[:-1]",
    ],
)
def test_the_guard_finds_a_planted_search(breach):
    assert list_definitions(f"def planted():\n    {breach}") == ["planted"]


def test_only_the_listed_functions_read_text():
    paths = [*TRACES.rglob("*.py"), ROOT / "dsmc/analyses/explorer/guards.py"]
    assert find_places(paths, is_search) == set().union(*READERS.values())


def test_phrases_are_not_joined_as_strings():
    """`str.join` and `%` call no method of a phrase, so the fixture `lost_parts` cannot see them."""
    paths = [path for path in TRACES.rglob("*.py") if str(path).startswith(BUILDERS)]
    found = find_places(paths, is_plain_join)
    assert {one for one in found if not one.startswith(PRINTERS)} == set()
    assert all(any(one.startswith(printer) for one in found) for printer in PRINTERS)


@pytest.mark.parametrize("loss", ['f"{text}"', '"{}".format(text)', 'text + "."', '"at " + text'])
def test_a_planted_loss_of_parts_is_found(lost_parts, loss):
    place = str(TRACES / "wording/planted.py")
    eval(compile(loss, place, "eval"), {"text": Phrase("plain")})
    assert not lost_parts
    eval(compile(loss, place, "eval"), {"text": Phrase(StepRef(1))})
    assert lost_parts.pop() == f"{place}:1"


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
invariant p { A.n < 2 or A.last != none }
"""


@pytest.mark.parametrize("code", ['assert n > 0, "a } b # c"', "last := some(n)"])
def test_skipped_code_is_quoted_as_written(explain, code):
    assert any(f"so skips `{code}`" in line for line in list_lines(explain(SKIPPED % code)))


def test_a_trace_keeps_its_parts_when_pickled(explain):
    trace = explain(SKIPPED % "skip")
    assert pickle.loads(pickle.dumps(trace)).render("svg") == trace.render("svg")


def test_lines_are_joined_around_strings_and_comments():
    text = 'on A {  # why\n  assert b, "#1;  }"\n  c := f(\n 1 +  # one\n 2\n)\n}'
    span = Span(Source("a.dsm", text), 0, len(text))
    assert join_lines(span) == 'on A { assert b, "#1;  }"; c := f(1 + 2) }'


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


def test_a_condition_that_ends_in_no_can_hold(explain):
    trace = explain("""
role A[2] {
  var no: bool = true
  var n: 0..2 = 0
  process { n := 1; if forall a in A: no { n := 2 } }
}
invariant p { A.1.n < 2 }
""")
    sentence = describe_test(trace, trace.steps[2])
    assert "`forall a in A: no` is true" in sentence
    assert "skips" not in sentence


def test_a_label_that_looks_like_a_line_is_a_label(explain):
    trace = explain("""
role A { var n: 0..1 = 0; process { n := 1; line_9: either { require false } or { require false } } }
""")
    assert "line_9" in trace.render()
    assert "line 9" not in trace.render()


def test_the_lanes_of_two_handlers_of_a_message_name_it_alike(explain):
    trace = explain("""
message Go(n: 0..1)
role A {
  var begun: 0..2 = 0
  var ended: 0..2 = 0
  on start { send Go(0) to self; send Go(1) to self }
  on Go(0) { begun += 1; await begun == 2; ended += 1 }
  on Go(1) { await begun == 1; begun += 1 }
}
invariant p { A.ended == 0 }
""")
    assert {step.thread.title for step in trace.steps if step.thread} == {"on Go", "on Go.2"}


SPEAKER = """
component Speaker {
  shared var said: 0..1 = 0
  atomic proc say(word: 0..1) { emit "%s"; said := word }
}
use speaker: Speaker
role A { var n: 0..1 = 0; process { speaker.say(0); n := 1 } }
invariant p { A.n == 0 }
"""


@pytest.mark.parametrize(
    ("text", "label"),
    [
        ("rollback", "rollback"),
        ("defer {word}", "defer 0"),
        ("look up a rather long key → {word}", "look up → 0"),
        ("set {word} := a rather long value", "set 0 := …"),
        ("{word} returns a rather long value", "returns"),
    ],
)
def test_the_words_of_a_component_are_only_shortened(explain, text, label):
    trace = explain(SPEAKER % text)
    assert trace.steps[1].title == f"speaker: {text.format(word=0)}"
    assert [arrow.label for arrow in build_story(trace).arrows] == [label]
