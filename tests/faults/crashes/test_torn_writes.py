"""What a crash leaves of unsynced writes, and what reports say about the disk."""

from pathlib import Path

import pytest

from dsmc import CodeMismatch, Mistakes, check_code, load
from dsmc.checker.checkpoints.corrections import list_corrections
from dsmc.frontend.compile import compile_job
from dsmc.frontend.syntax.format import format_source
from dsmc.reduce.symmetry.detect import find_group
from dsmc.reports.basis import get_basis
from dsmc.traces.render.text import render
from dsmc.traces.scenarios.export import export_scenario, reproduces
from tests.support.common import words
from tests.support.meaning.compare import compare
from tests.support.meaning.sample import open_text
from tests.support.name_errors import is_corrected

TORN = "restart P at most 1"
REDO_LOG = Path(__file__).parents[3] / "specs" / "guide" / "redo_log.dsm"
ROWS = "map<0..1, 0..2>"


def write_store(declaration, code):
    return f"""record Pair {{ a: 0..2, b: 0..2 }}
    role P {{
      buffered x: {declaration}
      stable done: bool = false
      on start {{ {code}; done := true }}
    }}
    """


@pytest.mark.verdicts
@pytest.mark.parametrize(
    ("declaration", "code", "survivors"),
    [
        ("0..3", "x := 1; x := 3", ["0", "1", "3"]),
        ("0..3", "x := 1; x := 2; sync; x := 3", ["2", "3"]),
        (ROWS, "x := [0: 1, 1: 2]", ["[0: 0, 1: 0]", "[0: 1, 1: 0]", "[0: 0, 1: 2]", "[0: 1, 1: 2]"]),
        (ROWS, "x[0] := 1; x[x[0] - 1] := 2", ["[0: 0, 1: 0]", "[0: 1, 1: 0]", "[0: 2, 1: 0]"]),
        ("Pair", "x := Pair(1, 1); x.b := 2", ["Pair(0, 0)", "Pair(1, 1)", "Pair(1, 2)"]),
        ("seq<0..2, 3> = [0]", "x := [0, 1, 2]", ["[0]", "[0, 1]", "[0, 1, 2]"]),
        ("seq<0..2, 3> = [0]", "x := []; x := [1, 2]", ["[0]", "[]", "[1]", "[1, 2]"]),
        ("option<seq<0..2, 2>>", "x := some([]); x := some([1, 2])",
            ["none", "some([])", "some([1])", "some([1, 2])"]),
        ("set<0..2>", "x += 0; x += 1", ["{}", "{0}", "{1}", "{0, 1}"]),
        ("set<0..2> = {0, 2}", "x := {1, 2}", ["{2}", "{0, 2}", "{1, 2}", "{0, 1, 2}"]),
        ("set<0..2>", "x += 0; x -= 0; x += 1", ["{}", "{0}", "{1}", "{0, 1}"]),
        ("set<0..19> = {0}", "x -= 0; x += 19", ["{}", "{0}", "{19}", "{0, 19}"]),
        ("set<0..99999>", "x += 7; x -= 7; x += 9", ["{}", "{7}", "{9}", "{7, 9}"]),
        ("bag<0..1, 3>", "x := [0, 0]; x += 1", ["[]", "[0, 0]", "[1]", "[0, 0, 1]"]),
        ("bag<0..1, 1> = [0]", "x -= 0; x += 1; x -= 1", ["[]", "[0]", "[1]"]),
        ("(set<0..1>, bool)", "x := ({0, 1}, true)", ["({}, false)", "({0, 1}, true)"]),
    ],
)  # fmt: skip
def test_exactly_these_values_survive(checked, declaration, code, survivors):
    tests = [f"P.x == {value}" for value in survivors]
    text = write_store(declaration, code)
    text += f"invariant no_other {{ P.done and not P.up implies ({' or '.join(tests)}) }}\n"
    for number, test in enumerate(tests):
        text += f"reachable left_{number} {{ P.done and not P.up and {test} }}\n"
    assert set(words(checked(text, TORN)).values()) == {"holds", "reachable"}


@pytest.mark.not_in_ci(but=["map<bool, map<bool, bool>>"])
@pytest.mark.parametrize(
    ("declaration", "writes"),
    [
        ("0..2 in 0..1", ["x := 1", "x := 2; x := 0; require x == 0"]),
        ("map<bool, map<bool, bool>>", ["x[true][false] := true", "x[false] := x[true]"]),
        ("partial_map<0..1, 0..2>", ["x[0] := 1", "x[1] := 2; x.remove(0)"]),
        ("map<bool, seq<0..1, 2>>", ["x[true] := [0, 1]", "x[false] := x[true]; x[true] := []"]),
        ("set<0..2>", ["x += 0; x -= 1", "x := {1, 2}"]),
        ("set<0..99999>", ["x += 0; x -= 1", "x := {1, 2}"]),
        ("map<bool, set<0..1>>", ["x[true] += 0", "x := [k: {1} for k in bool]"]),
        ("bag<0..1, 3>", ["x += 0", "x := [1]"]),
        ("bag<0..1>", ["x += 0", "x := [1, 1]"]),
        ("(bool, seq<0..1, 2>)", ["x := (true, [])", "x := (false, [0, 1])"]),
    ],
)
def test_the_reference_interpreter_agrees(declaration, writes):
    branches = " or ".join(f"{{ {code} }}" for code in (*writes, "sync"))
    text = f"""role P {{
      buffered x: {declaration}
      stable turn: 0..3 = 0
      action write when turn < 3 {{ turn += 1; either {branches} }}
    }}
    faults {{ {TORN}; outage P at most 1 }}"""
    with open_text(text) as sample:
        outcome = compare(sample, 5000)
    assert not outcome.skipped
    assert not outcome.differences


def test_the_modifier_concerns_only_its_own_fault(checked):
    text = write_store("0..2", "x := 1; x := 2").replace("role P", "role P[2]")
    text += "reachable first { P.1.x == 1 }\nreachable second { P.2.x == 1 }\n"
    text += "transition stays { old(P.1.x) == 1 implies P.1.x == 1 }"
    report = checked(text, "restart P.1 at most 1; restart P at most 1 without torn writes")
    assert words(report) == {"first": "reachable", "second": "unreachable", "stays": "holds"}


@pytest.mark.not_in_ci("buffered")
@pytest.mark.parametrize("storage", ["stable", "buffered"])
def test_the_log_of_the_guide_must_be_written_before_its_rows(checked, storage):
    faults = "restart Bank at most 2 with torn writes"
    text = REDO_LOG.read_text().replace("stable rows", f"{storage} rows")
    report = checked(text, faults)
    assert set(words(report).values()) == {"holds"}
    assert not report.warnings

    update = "for a in Account { rows[a] := updated[a] }\n"
    rows_first = text.replace(update, "").replace("log += updated", f"{update} log += updated")
    assert words(checked(rows_first, faults))["atomicity"] == "violated"


def test_the_trace_says_what_survived(checked):
    text = write_store(ROWS, "x := [0: 1, 1: 2]; sync") + "invariant p { P.x[0] <= P.x[1] }"
    report = checked(text, TORN)
    trace = report.results[0].trace
    assert "unsynced x[0] = 1 survives" in render(trace)
    assert "unsynced x[1] = 2 is lost; the disk has 0" in render(trace)
    assert reproduces(report.job, export_scenario(report.job, trace, "spec.dsm"))


@pytest.mark.parametrize("fault", ["crash", "restart", "outage"])
@pytest.mark.parametrize(
    ("modifier", "verdict"),
    [("", "violated"), ("with torn writes", "violated"), ("without torn writes", "holds")],
)
def test_a_disk_tears_unless_the_fault_says_otherwise(checked, fault, modifier, verdict):
    text = write_store(ROWS, "x[0] := 1; x[1] := 1; sync")
    text += "invariant whole { P.up or P.x[0] == P.x[1] }"
    assert words(checked(text, f"{fault} P at most 1 {modifier}"))["whole"] == verdict


def test_both_modifiers_are_rejected(checked):
    with pytest.raises(Mistakes, match="cannot be both"):
        checked(write_store(ROWS, "x[0] := 1"), "crash P with torn writes without torn writes")


@pytest.mark.parametrize(
    ("code", "faults", "is_outdated"),
    [
        ("x := []", "restart P", True),
        ("x += true", "restart P", False),
        ("x := []", "restart P with torn writes", False),
        ("x := []", "restart P without torn writes", False),
    ],
)
def test_saved_work_is_outdated_if_its_disk_did_not_tear(spec, code, faults, is_outdated):
    (job,) = load(spec(f"{write_store('seq<bool, 1>', code)}faults {{ {faults} }}"))
    names = [one.name for one in list_corrections(job, compile_job(job))]
    assert ("untorn-disk" in names) == is_outdated


@pytest.mark.parametrize(
    ("declaration", "code", "faults", "assumed"),
    [
        (ROWS, "x[0] := 1", "restart P without torn writes", "remove `without torn writes`"),
        (ROWS, "x[0] := 1", "restart P at most 0 without torn writes", None),
        (ROWS, "x[0] := 1", TORN, None),
        ("seq<bool, 1>", "x += true", "restart P without torn writes", None),
        (
            "seq<bool, 1>",
            "x += true; x := []",
            "outage P without torn writes",
            "remove `without torn writes`",
        ),
        (f"option<{ROWS}>", "x := some([0: 1, 1: 1])", TORN, "never tears"),
        ("option<set<0..1>>", "x := some({0, 1})", TORN, "never tears"),
    ],
)
def test_the_report_states_its_assumption(checked, declaration, code, faults, assumed):
    basis = get_basis(checked(write_store(declaration, code), faults))
    sentences = basis.as_data()["disk_assumptions"]
    if assumed:
        assert assumed in sentences[0]
        assert any(line.startswith("disk: ") for line in basis.render_lines())
    else:
        assert sentences == []


def test_a_line_with_nothing_to_tear_gets_a_warning(checked):
    text = write_store("bool", "x := true") + "role Q { on start { skip } }"
    assert [w.code for w in checked(text, "restart Q with torn writes").warnings] == ["D840"]
    assert not checked(text, "restart P, Q with torn writes").warnings


def test_no_word_is_reserved(checked, tmp_path):
    text = """const torn = 1
role writes {
  buffered x: map<0..1, bool>
  on start { x[0] := true }
}
faults { restart writes at most torn with torn writes when x with [0: false] != x }
reachable kept { not writes.up and writes.x[0] }
"""
    assert format_source("store.dsm", text) == text
    (tmp_path / "store.dsm").write_text(text)
    assert words(checked('import "store.dsm"')) == {"kept": "reachable"}


@pytest.mark.parametrize("modifier", ["with torn writes", "between steps", "at most 1"])
@pytest.mark.parametrize("condition", ["done", "x in {true}"])
def test_a_modifier_after_the_condition_is_told_to_move(lowered, modifier, condition):
    text = write_store("bool", "x := true")
    with pytest.raises(Mistakes) as caught:
        lowered(text + f"faults {{ restart P when {condition} {modifier} }}")
    (error,) = caught.value.diagnostics
    assert error.help.startswith(f"move `{modifier.removesuffix(' 1')}` before `when`")
    assert lowered(text + f"faults {{ restart P {modifier} when {condition} }}").actions


def test_driven_code_is_told_what_survived(spec, tmp_path):
    path = spec(f"""role P {{ buffered x: {ROWS}; action write {{ x := [0: 1, 1: 2] }} }}
        faults {{ {TORN} }}""")
    disks = set()

    class Store:
        def __init__(self, rows):
            self.rows = dict(rows)
            disks.add((rows[0], rows[1]))

        def write(self):
            self.rows = {0: 1, 1: 2}

    options = {"state": {"P.x": "rows"}, "faults": ["restart"], "out": tmp_path}
    check_code(path, roles={"P": lambda node: Store(node.variables["x"])}, **options)
    assert disks == {(0, 0), (1, 0), (0, 2), (1, 2)}
    with pytest.raises(CodeMismatch):
        check_code(path, roles={"P": lambda _: Store({0: 0, 1: 0})}, **options)


@pytest.mark.parametrize(
    ("declaration", "code", "faults", "is_wrong"),
    [
        ("set<0..1>", "x += 0", TORN, True),
        ("map<bool, bag<0..1, 2>>", "x[true] += 0", TORN, True),
        ("set<0..1>", "x += 0", f"{TORN} without torn writes", False),
        (ROWS, "x[0] := 1", TORN, False),
    ],
)
def test_work_on_sets_that_did_not_tear_is_discarded(spec, declaration, code, faults, is_wrong):
    path = spec(write_store(declaration, code) + f"faults {{ {faults} }}")
    assert is_corrected(path, "untorn-elements") == is_wrong


@pytest.mark.parametrize("declaration", ["set<0..12>", "map<bool, set<0..12>>"])
def test_a_large_set_is_hunted_one_element_at_a_time(checked, declaration):
    place = "x[true]" if "map" in declaration else "x"
    text = write_store(declaration, f"{place} := 0..12")
    text += f"invariant ordered {{ 12 in P.{place} implies 0 in P.{place} }}"
    assert words(checked(text, TORN))["ordered"] == "violated"


def test_a_set_of_nodes_that_tears_keeps_their_symmetry(spec):
    text = "role P[3] { buffered seen: set<P> = {}; on start { seen := others } }"
    (job,) = load(spec(f"{text}\nfaults {{ {TORN} }}"))
    assert find_group(compile_job(job))
