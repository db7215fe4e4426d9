"""Input that expands beyond the front end's budget is rejected, and shared files are handled once."""

import pytest

import dsmc
from dsmc.base import budget
from dsmc.checker import api
from dsmc.frontend import lower, project
from dsmc.frontend.compile import compile_job
from dsmc.frontend.syntax import parser
from dsmc.frontend.typecheck import program
from tests.support.specs.chains import CHAINS, COUNTER, chain

#: `@` is a size.
COUNTS = {
    "range": "const S = 0..@",
    "subsets": "const S = subsets(0..@ mod 61)",
    "quantifier": "assume forall a in 0..@ mod 999, b in 0..@ mod 999: a + b >= 0",
    "formula": "ltl l { forall a in 0..@ mod 999, b in 0..@ mod 999: always (n == a until n == b) }",
    "threads": "role R { process m[@] { n := 1 } }",
}


@pytest.fixture(autouse=True)
def small_budget(monkeypatch):
    monkeypatch.setattr(budget, "BASE_STEPS", 4000)
    monkeypatch.setattr(budget, "STEPS_PER_CHARACTER", 0)


@pytest.fixture
def load(tmp_path):
    def load(text, name="spec"):
        path = tmp_path / f"{name}.dsm"
        path.write_text(text, encoding="utf-8")
        return dsmc.load(path)[0]

    return load


def expect_refusal(job):
    with pytest.raises(dsmc.SpecError) as raised:
        api.check(job)
    (error,) = raised.value.diagnostics
    assert error.code == "D419"
    assert error.span.source.name.endswith(".dsm")


@pytest.mark.parametrize("name", CHAINS)
def test_doubling_definitions_are_rejected(name, load):
    assert compile_job(load(chain(*CHAINS[name], 1))).actions
    expect_refusal(load(chain(*CHAINS[name], 40)))


@pytest.mark.parametrize("name", COUNTS)
def test_huge_counts_are_rejected(name, load):
    assert compile_job(load(COUNTER + COUNTS[name].replace("@", "2"))).actions
    expect_refusal(load(COUNTER + COUNTS[name].replace("@", "1000000555")))


def test_a_long_spec_has_a_larger_budget(load, monkeypatch):
    job = load(COUNTER + "".join(f"action a{i} when n == 1 {{ n := 0 }}\n" for i in range(150)))
    expect_refusal(job)
    monkeypatch.undo()
    monkeypatch.setattr(budget, "BASE_STEPS", 0)
    assert len(compile_job(job).actions) == 151


def test_a_long_chain_of_conditions_is_checked_in_linear_steps(load):
    chain = " else ".join(f"if n == {i % 3} {{ n := 0 }}" for i in range(40))
    assert compile_job(load(f"{COUNTER}action a {{ {chain} }}")).actions


def test_a_file_with_too_many_tokens_is_rejected(load, monkeypatch):
    monkeypatch.setattr(parser, "MAX_TOKENS", 20)
    with pytest.raises(dsmc.SpecError, match="D419"):
        load(COUNTER)


def count_calls(monkeypatch, owner, name):
    original, calls = getattr(owner, name), []
    monkeypatch.setattr(owner, name, lambda *args: calls.append(args) or original(*args))
    return calls


def test_a_spec_that_is_refined_twice_is_handled_once(load, monkeypatch):
    loaded, job = count_calls(monkeypatch, project, "_mentions"), load(COUNTER, "f0")
    for i in range(12):
        loaded.clear()
        refines = f'refines a of "f{i}.dsm" {{}}\nrefines b of "f{i}.dsm" {{}}'
        job = load(COUNTER + refines, f"f{i + 1}")
    assert len(loaded) == len(job.all_files) == 13
    checked = count_calls(monkeypatch, program, "check_items")
    lowered = count_calls(monkeypatch, lower, "_system")
    compile_job(job)
    assert len(checked) == len(lowered) == 2


def test_other_constants_give_another_abstract_spec(load):
    load("const N = 0\nvar n: 0..2 = 0\naction up when n < N { n += 1 }", "abstract")
    refines = (f'refines r{n} of "abstract.dsm" {{ const N = {n} }}' for n in (2, 1))
    report = api.check(load(COUNTER + "\n".join(refines)))
    assert [report.result(name).word for name in ("r2", "r1")] == ["holds", "violated"]


@pytest.mark.parametrize("line", ['import "@"', 'refines r of "@" {}'])
@pytest.mark.parametrize("name", ["loop.dsm", "loop.dsm/inner.dsm", "long" * 99, "/dev/zero"])
def test_an_unreadable_file_is_a_coded_error(line, name, load, tmp_path, monkeypatch):
    monkeypatch.setattr("dsmc.base.source.MAX_BYTES", 1000)
    (tmp_path / "loop.dsm").symlink_to("loop.dsm")
    with pytest.raises(dsmc.SpecError, match="D701"):
        load(COUNTER + line.replace("@", name))


@pytest.mark.parametrize(
    ("form", "start"),
    [
        ("@[0..]", "s"),
        ("(if @ in 1..2 then 1 else 0)", "n"),
        ("(if (@, 0) >= t then 1 else 0)", "n"),
        ("(if @ <= t then t else (0, 1))", "t"),
        ("max(@, (0, 1))", "t"),
        ("m.get(@)?", "n"),
        ("(if @ subset w then w else {})", "w"),
        ("@.p", "A.1"),
    ],
)
def test_expansions_that_repeat_an_operand_stay_linear(checked, form, start):
    nested = start
    for _ in range(18):
        nested = form.replace("@", nested)
    report = checked(f"""var s: seq<0..1, 3> = [1]
var n: 0..1 = 1
var t: (0..1, 0..1) = (1, 0)
var m: partial_map<0..1, 0..1> = [1: 1]
var w: set<0..100000> = {{7}}
role A {{ var p: Node = self }}
role B {{ var p: Node = self }}
invariant same {{ {nested} == {start} }}""")
    assert report.result("same").verdict.value == "holds"
