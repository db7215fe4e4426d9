"""What the reviewer of a pull request sees: the summary, annotations, trace files and overview."""

import json
import shutil
from pathlib import Path

import pytest
from markdown_it import MarkdownIt

from dsmc.reports import github
from tests.support.common import ROOT
from tests.support.pages import launch_browser, read_page

MERMAID = ROOT / "build/mermaid/mermaid.min.js"
NEEDS_DOT = pytest.mark.skipif(shutil.which("dot") is None, reason="Graphviz is not installed")
SPEC = """spec shop
const GUARDED = false
message Order
role Client { on start { send Order to Shop; send Order to Shop } }
role Shop {
  var sold: 0..2 = 0
  on Order {
    if sold == 0 or not GUARDED { sold += 1 }
  }
}
## Nothing is sold twice.
invariant once { Shop.sold < 2 }
"""
UNGUARDED = SPEC.replace("if sold == 0 or not GUARDED { sold += 1 }", "sold += 1")
CRASH = """message Pay
role Client {
  stable has_paid: bool = false
  action pay when not has_paid {
    send Pay to Bank
    has_paid := true
  }
}
role Bank { var paid: 0..2 = 0; on Pay { paid += 1 } }
faults { restart Client at most 1 }
invariant once { Bank.paid < 2 }
"""
UNSENT = """message Pay
role Client {
  stable has_paid: bool = false
  on start {
    has_paid := true
    send Pay to Bank
  }
}
role Bank { var is_paid: bool = false; on Pay { is_paid := true } }
faults { restart Client at most 1 }
quiescent arrives { Client.has_paid implies Bank.is_paid }
"""
COMMIT = (ROOT / "specs/guide/atomic_commit.dsm").read_text(encoding="utf-8")
#: Its names are keywords of Mermaid, and its texts are syntax of Mermaid, Markdown and HTML.
AWKWARD = """message Note(rect: set<bool>)
role End { on start { send Note({true}) to Participant } }
role Participant {
  var alt: bool = false
  var opt: bool = false
  on Note(_) { alt := true; assert false, "``` <b>a</b>; #1 %%{init: 1}%% $$x$$ wrap: & -->> é" }
  timeout activate { opt := not opt }
}
## <i>Never</i> | `alt` ** [x](y)
invariant title { not (Participant.alt and Participant.opt) }
eventually autonumber { false }
"""


@pytest.fixture(autouse=True)
def _in_a_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("GITHUB_STEP_SUMMARY", "summary.md")


def write_design(name, text, expectations="expect all hold"):
    Path(f"{name}.dsm").write_text(text, encoding="utf-8")
    Path(f"{name}_model.dsm").write_text(f'model main of "{name}.dsm" {{ {expectations} }}')


@pytest.fixture
def run(run_dsmc):
    def run(command):
        return run_dsmc(*command.split(), catch_exceptions=False)

    return run


def read_summary():
    return Path("summary.md").read_text(encoding="utf-8")


def test_each_failure_has_its_headline_files_and_diagram(run):
    write_design("a", SPEC)
    write_design("b", SPEC)
    run("test --github --out out --trace-format svg")
    opening, *failures, shared, headlines = read_summary().split("\n### ")
    assert "shop, in all 2 models: constants: GUARDED = false" in shared
    assert "a_model.dsm::main, b_model.dsm::main: once is violated: " in headlines
    assert "| a_model.dsm::main | not as expected | once |" in opening
    for failure, folder in zip(failures, ("main", "main-2"), strict=True):
        visible, folded = failure.split("<details>")
        assert "**once is violated: “Nothing is sold twice”, but Shop.sold is 2" in visible
        assert f"- traces: out/{folder}/once.svg\n\n```text\n  --> " in visible
        assert "```mermaid\nsequenceDiagram" in visible
        assert "once violated in 3 steps" in folded


def test_the_steps_are_omitted_before_the_diagram(run, monkeypatch):
    write_design("a", SPEC)
    run("test --markdown whole.md")
    limit = Path("whole.md").stat().st_size - 100
    monkeypatch.setattr(github, "_MAX_SUMMARY", limit)
    run("test --github")
    summary = read_summary()
    assert len(summary.encode()) <= limit
    assert ("```mermaid" in summary, "<details>" in summary) == (True, False)


@pytest.mark.parametrize(
    ("text", "line"),
    [
        (SPEC, 8),
        (UNGUARDED, 7),
        (UNGUARDED.replace("sold += 1", "assert false"), 8),
        (SPEC.replace("invariant once { Shop.sold < 2", "reachable more { Shop.sold > 2"), 12),
        (CRASH, 6),
        (COMMIT.replace("stable commit_logged", "volatile commit_logged"), 26),
        (UNSENT, 4),
    ],
    ids=["condition", "handler", "assertion", "no run", "prevented", "crash", "unsent"],
)
def test_the_cause_is_marked_in_the_spec(run, text, line):
    write_design("a", text)
    output = run("test --github --sarif log.sarif").stdout
    assert f"::warning file=a.dsm,line={line}," in output
    assert "::error file=a_model.dsm,line=1," in output

    (log,) = json.loads(Path("log.sarif").read_text())["runs"]
    results = {result["ruleId"]: result for result in log["results"]}
    (related,) = results["unmet-expectation"]["relatedLocations"]
    for location in (related, *results["violation-cause"]["locations"]):
        place = location["physicalLocation"]
        assert (place["artifactLocation"]["uri"], place["region"]["startLine"]) == ("a.dsm", line)


def test_an_expected_violation_has_no_annotation(run):
    write_design("a", SPEC, "expect once violated")
    assert "title=dsmc" not in run("test --github").stdout


@pytest.mark.not_in_ci(but=["svg,json"])
@pytest.mark.parametrize(
    "formats",
    [
        *("svg,json", "svg", "text", "dot", "mermaid", "itf"),
        *(pytest.param(image, marks=NEEDS_DOT) for image in ("png", "pdf")),
    ],
)
def test_a_namesake_neither_removes_nor_replaces_a_trace(run, formats):
    def check(name, flags=""):
        run(f"check {name}_model.dsm --out out --trace-format {formats} {flags}")
        return {path: path.read_bytes() for path in Path("out/main").iterdir()}

    write_design("a--1", SPEC)
    write_design("b", SPEC)
    files = check("a--1")
    assert files
    assert check("b", "-D GUARDED=true") == files
    assert check("b") == files
    assert check("a--1", "-D GUARDED=true") == {}
    assert len(list(Path("out/main-2").iterdir())) == len(files)


@NEEDS_DOT
def test_the_overview_has_the_roles_and_marks_expected_violations(run):
    text = SPEC + "invariant never { Shop.sold == 0 }"
    write_design("a", text, "expect once violated; expect all hold")
    run("test --html page.html")
    (section,) = read_page(Path("page.html"))["sections"]
    expected = {name["text"]: "expected" in verdict for name, verdict in section["rows"]}
    assert expected == {"once": True, "never": False}
    assert "Order" in section["roles"]


@pytest.mark.skipif(not MERMAID.exists(), reason="run .ci/install-mermaid")
def test_mermaid_draws_a_summary_with_awkward_names(run):
    write_design("a", AWKWARD)
    assert run("test --github").exit_code == 1
    with launch_browser() as browser:
        page = browser.new_page()
        page.set_content(MarkdownIt().enable("table").render(read_summary()))
        page.add_script_tag(path=MERMAID)
        page.evaluate("mermaid.run({querySelector: '.language-mermaid'})")  # raises on bad syntax
        assert page.locator(".language-mermaid > svg").count() == 3
        drawn = " ".join(page.locator("svg text").all_text_contents())
        assert page.locator("b, i, a").count() == 0
    for text in ("End", "Note({true})", "<b>a</b>;", "$$x$$", "forever"):
        assert text in drawn


def test_a_bug_in_many_models_leaves_annotations_for_another(run_dsmc, spec):
    text = """const N = 1
role Shop {
  var paid: bool = true
  var stock: -1..0 = 0
  action skip_payment when N > 0 { paid := false }
  action oversell when N == 0 { stock := -1 }
}
invariant is_paid { Shop.paid }
invariant in_stock { Shop.stock >= 0 }
"""
    models = "".join(f"model m{n} {{ const N = {n} }}\n" for n in (*range(1, 12), 0))
    path = spec(text + models.replace(" }", "; expect all hold }"))
    lines = run_dsmc("test", path, "--github").stdout.splitlines()

    errors = [line for line in lines if line.startswith("::error")]
    assert len(errors) == 12
    assert "in_stock" in errors[1]
    causes = [line for line in lines if "violation-cause" in line]
    assert len(causes) == 2
    assert "also m11" in causes[0]
