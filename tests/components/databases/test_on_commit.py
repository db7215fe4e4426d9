"""When the ghost updates of a transaction take effect: `atomic`, `on commit`, and unmarked ones."""

import json
import re

import pytest
from pygments.token import Keyword

from dsmc import load
from dsmc.base.diagnostics import Mistakes
from dsmc.checker.api import compile_job
from dsmc.cli.textmate import render_grammar
from dsmc.frontend.static_warnings import estimate_warnings
from dsmc.frontend.syntax.format import format_source
from dsmc.frontend.syntax.highlight import DsmLexer
from tests.support.meaning.compare import compare
from tests.support.meaning.sample import Sample
from tests.support.results import list_failed
from tests.support.specs.transactions import BOOK

pytestmark = pytest.mark.verdicts

DATABASE = 'import "std/database.dsm"\nghost g: 0..3 = 0\nuse db: Database<0..0, bool>'
TOGETHER = """invariant together { (g == 1) == (db.saved != none) }
reachable commits { g == 1 }"""


@pytest.fixture
def failed(checked, spec):
    """Return the properties that fail, after comparing the spec with the reference interpreter."""

    def check(text):
        outcome = compare(Sample(spec(text)))
        assert not outcome.skipped
        assert not outcome.differences
        return list_failed(checked(text))

    return check


def list_warnings(spec, text):
    return [one for one in estimate_warnings(*load(spec(text))) if one.code in ("D850", "D851")]


@pytest.mark.not_in_ci(
    but=["lose reply of risk at most 1", "on commit { g += 1 }; risk: db.finish()"]
)
@pytest.mark.parametrize(
    ("code", "faults"),
    [
        ("on commit { g += 1 }; either { db.finish() } or { db.undo() }", ""),
        ("on commit { g += 1 }; either { db.finish() } or { throw }", ""),
        ("on commit { g += 1 }; db.finish()", "crash R at most 1"),
        ("on commit { g := 1 }; db.finish()", "restart R at most 1"),
        ("on commit { g += 1 }; risk: db.finish()", "fail risk at most 1"),
        (
            "try { risk: on commit { g += 1 } } catch { skip }; db.finish()",
            "lose reply of risk at most 1",
        ),
        ("try { on commit { g += 1 }; db.finish() } or { skip }", ""),
        ("on commit { g += 2 }; assert g == 0; on commit { g -= 1 }; db.finish()", ""),
        ("on commit { add(1) }; db.finish()", ""),
        ("if g == 0 { on commit of db { g += 1 } }; db.finish()", ""),
        (
            "x := 1; on commit { let v = g; if x == 1 { g := v + x }; assert g == 1 }; x := 2; db.finish()",
            "",
        ),
        ("x := 1; on commit { g := plus_x(1) }; x := 2; db.finish()", ""),
        ("x := 1; g := plus_x(1); x := 2; db.finish()", ""),
        ("x := 1; g := twice() - 1; x := 0; db.finish()", ""),
        (
            "var v = 1; on commit { for i in 0..1 { g += i * v } }; v := 2; for i in 0..0 { db.finish() }",
            "",
        ),
    ],
)
def test_an_update_coincides_with_the_commit(failed, code, faults):
    text = f"""fun plus_x(n: 0..1): 0..3 = sum_of_both() * n
    fun sum_of_both(): 0..3 = g + x
    fun twice(): 0..2 = 2 * x
    role R {{
      proc add(n: 0..1) {{ if x > 0 {{ return }}; g += n }}
      process {{ db.start(); db.stage(true); {code} }}
    }}
    faults {{ {faults} }}
    """
    assert not failed(BOOK + text + TOGETHER)


@pytest.mark.not_in_ci(but=["atomic { plain() }", "try { atomic { risk: g += 1 } } catch { skip }"])
@pytest.mark.parametrize(
    ("code", "faults"),
    [
        ("atomic { g += 1 }", ""),
        ("bump()", ""),
        ("atomic { plain() }", ""),
        ("early()", ""),
        ("if g == 0 { atomic { g += 1 } }", ""),
        ("on commit { g += 2 }; atomic { g += 1 }", ""),
        ("try { atomic { g += 1; throw } } catch { skip }", ""),
        ("try { try { await false } or { g += 1 } } catch { skip }", ""),
        ("try { risk: atomic { g += 1 } } catch { skip }", "lose reply of risk at most 1"),
        ("try { atomic { risk: g += 1 } } catch { skip }", "lose reply of risk at most 1"),
    ],
)
def test_atomic_means_at_once(failed, spec, code, faults):
    text = f"""role R {{
      atomic proc bump() {{ g += 1 }}
      proc plain() {{ g += 1 }}
      proc early() {{ atomic {{ g += 1; return }} }}
      process {{ db.start(); {code}; x := 1; db.undo() }}
    }}
    faults {{ {faults} }}
    invariant at_once {{ x == 1 implies g == 1 }}
    reachable ends {{ R.1.finished and x == 1 }}"""
    assert not failed(BOOK + text)
    assert not list_warnings(spec, BOOK + text)


@pytest.mark.not_in_ci("atomic")
@pytest.mark.parametrize(("form", "violated"), [("atomic", ["one_mail"]), ("on commit", [])])
def test_the_form_decides_whether_a_failed_insert_counts(failed, form, violated):
    text = f"""
    role R[2] {{ process {{ db.begin(); {form} {{ g += 1 }}; db.insert(0, true); db.commit() }} }}
    invariant one_mail {{ g <= 1 }}"""
    assert failed(DATABASE + text) == violated


def test_a_block_runs_with_a_late_commit(failed):
    text = """ { const DISCONNECTS = 1 }
    role R { process { db.begin(); db.write(0, true); on commit { g += 1 }; db.commit() } }
    invariant together { g == db.rows.len }
    transition in_time { not (old(R.1.finished) and g != old(g)) }"""
    assert failed(DATABASE + text) == ["in_time"]


def test_a_cancelled_handler_drops_its_block(checked):
    text = """
    import "std/rpc.dsm"
    use rpc: RemoteCall<C, S, bool, bool> { const CANCELLATIONS = 1 }
    role C { process { rpc.call(S.1, true) } }
    role S {
      ghost passed: bool
      on rpc.serve(_, v) {
        db.begin(); db.write(0, v); on commit { g += 1 }; atomic { passed := true }; db.commit()
        return v
      }
    }
    invariant together { g == db.rows.len }
    reachable cancelled { S.1.passed and g == 0 and db.open == {} }"""
    assert not list_failed(checked(DATABASE + text))


def test_a_block_waits_for_the_instance_that_it_names(failed):
    text = """use other: Ledger<bool>
    role R { process {
      other.start(); db.start(); db.stage(true); on commit of db { g += 1 }; other.finish(); db.finish()
    } }
    """
    assert not failed(BOOK + text + TOGETHER)


def test_a_block_in_a_component_names_its_own_instance(failed):
    text = """component Store {
      use inner: Ledger<bool>
      ghost saves: 0..1
      process { inner.start(); inner.stage(true); on commit of inner { saves += 1 }; inner.finish() }
    }
    role R { use store: Store }
    invariant together { (R.1.store.saves == 1) == (store.inner.saved != none) }"""
    assert not failed(BOOK + text)


def test_outside_a_transaction_a_block_runs_at_once(failed, spec):
    text = """const ON = false
    role R { process { if ON { db.start() }; on commit { g += 1 }; x := 1 } }
    invariant at_once { x == 1 implies g == 1 }"""
    assert not failed(BOOK + text)
    assert [one.code for one in list_warnings(spec, BOOK + text)] == ["D850"]


def test_an_instance_in_an_imported_file_gets_its_warnings(spec, tmp_path):
    text = """const ON = false
    role R { process { if ON { db.start() }; on commit { g += 1 } } }"""
    library = tmp_path / "library.dsm"
    library.write_text(spec(BOOK + text).read_text())
    importer = tmp_path / "importer.dsm"
    importer.write_text('spec importer\nimport "library.dsm"\n')
    assert [warning.code for warning in estimate_warnings(*load(importer))].count("D850") == 1


@pytest.mark.parametrize("update", ["g += 1", "on commit { g += 1 }"])
def test_a_transaction_spans_the_runs_of_a_handler(checked, update):
    text = f"""message Do(command: 0..2) fifo
    role User {{ on start {{ for c in [0, 1, 1, 2] {{ send Do(c) to R }} }} }}
    role R {{
      on Do(c) {{ if c == 0 {{ db.start() }} else if c == 1 {{ {update} }} else {{ db.finish() }} }}
    }}
    invariant all_or_none {{ g != 1 }}
    reachable both {{ g == 2 }}"""
    assert not list_failed(checked(BOOK + text))


def test_a_transaction_that_survives_a_restart_keeps_its_blocks(failed):
    text = BOOK.replace("on crash { if owner != none and owner?.0 == self { undo() } }", "")
    text = text.replace("require owner == none; ", "")
    text += """role R { process { db.start(); on commit { g += 1 }; db.finish() } }
    faults { restart R at most 1 }
    transition one_by_one { g <= old(g) + 1 }"""
    assert failed(text) == ["one_by_one"]


@pytest.mark.parametrize(
    "switched",
    [
        "if ON { CALL }",
        "if not ON { skip } else { CALL }",
        "let flag = ON; if flag { CALL }",
        "match MODE { fast => { skip } safe => { CALL } }",
        "either { await ON; CALL } or { await not ON }",
        "while ON { CALL; break }",
    ],
)
def test_code_that_a_constant_switches_off_does_not_count(checked, switched):
    start, finish = (switched.replace("CALL", f"db.{one}()") for one in ("start", "finish"))
    text = f"""const ON = true
    enum Mode {{ fast, safe }}
    const MODE = safe
    role R {{
      proc open() {{ {start} }}
      proc close() {{ {finish} }}
      process {{ open(); g += 1; db.stage(true); close(); assert g == 1 }}
    }}
    """
    assert not list_failed(checked(BOOK + text + TOGETHER))


@pytest.mark.parametrize(
    ("code", "labels"),
    [
        ("g += 1; db.finish()", ["waits for the commit"]),
        ("g += 1; g -= 1; db.finish()", ["at once", "at once"]),
        ("seen[0] := true; seen -= 0; db.finish()", ["waits for the commit"] * 2),
        ("try { risk: x := 1 } catch { g += 1 }; db.finish()", ["waits for the commit"]),
        ("db.finish(); g += 1", []),
        ("on commit { g += 1 }; atomic { g -= 1 }; db.finish()", []),
    ],
)
def test_each_unmarked_update_gets_both_forms(spec, code, labels):
    text = f"""ghost seen: partial_map<0..0, bool> = {{}}
    role R {{ process {{ db.start(); risk: skip; {code} }} }}
    faults {{ fail risk at most 1 }}""".replace("risk: skip;" if "risk" in code else "\0", "")
    found = list_warnings(spec, BOOK + text)
    for warning, label in zip(found, labels, strict=True):
        assert label in warning.label
        assert f"`atomic {{ {warning.span.text} }}`" in warning.help
        assert f"`on commit {{ {warning.span.text} }}`" in warning.help


@pytest.mark.parametrize(
    ("member", "code"),
    [
        ("process { db.start(); on commit { x := 1 } }", "D544"),
        ("process { db.start(); var v = 0; on commit { v := 1 } }", "D544"),
        ("process { db.start(); on commit { await x == 1 } }", "D544"),
        ("process { db.start(); on commit { throw } }", "D544"),
        ("process { db.start(); on commit { stop } }", "D544"),
        ("process { db.start(); on commit { pick v in 0..1; g := v } }", "D544"),
        ("process { db.start(); on commit { atomic { g := 1 } } }", "D544"),
        ("process { db.start(); on commit { on commit { g := 1 } } }", "D544"),
        ("proc real() { x := 1 }; process { db.start(); on commit { real() } }", "D544"),
        ("process { db.start(); on commit { db.finish() } }", "D505"),
        ("process { db.start(); atomic { on commit { g := 1 } } }", "D545"),
        ("process { on commit { g := 1 } }", "D545"),
        ("action a { on commit { g := 1 } }", "D545"),
        ("process { db.start(); on commit of nothing { g := 1 } }", "D545"),
        ("process { db.start(); other.start(); on commit { g := 1 } }", "D545"),
    ],
)
def test_misuse(spec, member, code):
    with pytest.raises(Mistakes) as raised:
        compile_job(*load(spec(f"{BOOK}use other: Ledger<bool>\nrole R {{ {member} }}")))
    assert [one.code for one in raised.value.diagnostics] == [code]


def test_commit_is_still_a_name(checked):
    text = """message commit
    role R { var done: bool; on start { send commit to self }; on commit { done := true } }
    reachable handled { R.1.done }"""
    assert not list_failed(checked(text))


def test_the_formatter_lays_out_a_block():
    written = "role R {\nprocess {\non   commit of db{\ng+=1\n}\n}\n}\n"
    expected = "role R {\n  process {\n    on commit of db {\n      g += 1\n    }\n  }\n}\n"
    assert format_source("spec", written) == expected


def test_editors_know_the_form():
    line = "process { on commit { g += 1 }; commit := 1 }"
    assert [text for kind, text in DsmLexer().get_tokens(line) if kind is Keyword] == [
        "process",
        "on commit",
    ]
    rules = [rule for rule in json.loads(render_grammar())["patterns"] if "keyword" in rule["name"]]
    assert [m[0] for m in re.finditer(rules[0]["match"], line)] == ["on commit"]


def test_the_help_does_not_ask_to_change_a_standard_component(spec):
    with pytest.raises(Mistakes) as raised:
        compile_job(*load(spec(DATABASE + "\nrole R { process { await db.errors == {} } }")))
    (error,) = raised.value.diagnostics
    assert "catch" in error.help
    assert "declare" not in error.help


def test_a_variable_beside_a_call_is_read_in_a_later_step(failed):
    text = """
    var x: bool
    role R { var same: bool; process { if db.read(0) == none and x { same := true } } }
    role W { process { db.write(0, true); x := true } }
    reachable torn { R.1.same }"""
    assert not failed(DATABASE + text)
