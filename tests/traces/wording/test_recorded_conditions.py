"""A sentence on a condition has the values of its evaluation, never those of a namesake or another state.

The law `causes` evaluates each of these sentences in the reference interpreter.
"""

import pytest

import dsmc
from dsmc.base.frozen import replace
from dsmc.checker import api
from dsmc.traces.record.phrases import Equation, Phrase, list_parts
from dsmc.traces.record.terms import Shown
from dsmc.traces.wording import words
from tests.support.laws.conditions import confirm_conditions
from tests.support.laws.law import AGREES


@pytest.fixture
def check(tmp_path):
    def run(text):
        (tmp_path / "spec.dsm").write_text(text)
        (job,) = dsmc.load(tmp_path / "spec.dsm")
        report = api.check(job, dsmc.Options(engine="python", threads=1))
        return job, next(result.trace for result in report.results if result.trace)

    return run


@pytest.fixture
def explain(check):
    def run(text):
        job, trace = check(text)
        assert set(confirm_conditions(job, trace)) <= {AGREES}
        return trace.render()

    return run


STEP = """const FIXED = false
role A {
  var busy: bool = false
  var n: 0..3 = 1
  var done: bool = false
  action go when not done { %s }
}
invariant p { not A.done }"""
SAVED = "let was = busy; busy := true; if not was { done := true }"
CHANGED = {
    SAVED: "`was` is false, as `busy` was false",
    "let low = n < 2; n := 3; if low { done := true }": "`low` is true, as `n < 2` was true: 1 < 2",
    "let m = n; n := 2; if m < n { done := true }": "1 < 2, where `m` is the earlier `n`",
    "let m = n + 1; n := 3; if m < 3 { done := true }": "`m` is the earlier `n + 1`: 1 + 1 = 2",
    "n := 3; let high = n > 2; if high { done := true }": "then `n > 2`: 3 > 2",
    "n := 0; for i in 1..n { return }; done := true": "then there is no `i in 1..n`: 1..0",
    "n := 3; require n + 1 > 2; done := true": "then `n + 1 > 2`: 3 + 1 > 2",
}


@pytest.mark.parametrize("code", CHANGED)
def test_a_sentence_says_if_its_step_has_changed_a_variable(explain, code):
    assert CHANGED[code] in explain(STEP % code)


def test_the_path_through_a_step_is_the_one_that_sends_its_messages(explain):
    text = explain("""message Low; message High
    role A { var sent: bool; action go when not sent {
      pick v in 0..1
      if v + 1 < 2 { send Low to B } else { send High to B }
      sent := true
    } }
    role B { var high: bool; on Low { skip }; on High { high := true } }
    invariant p { not B.high }""")
    assert "`v + 1 < 2` is false: 1 + 1 >= 2" in text


def test_the_senders_of_a_handler_are_no_condition(explain):
    text = explain("""message Ping
    role A[2] { on start { send Ping to B } }
    role B { var last: A = A.2; var got: bool; on Ping from self.last { got := true } }
    invariant p { not B.got }""")
    assert "`last` is" not in text


def test_a_compared_sender_is_no_condition(explain):
    text = explain("""message Ping
    role A[2] { on start { send Ping to B } }
    role B { var got: bool; process { pick a in A; receive { Ping from == a { got := true } } } }
    invariant p { not B.got }""")
    assert "receive Ping from A.1" in text
    assert "`a` is true" not in text


def test_a_quantifier_does_not_read_an_earlier_name_that_is_spelled_alike(explain):
    text = explain("""var x: map<0..1, 0..1>
    var done: bool
    action go { for i in 0..1 { x[i] := 0 }; if forall i in 0..1: x[i] < 1 { done := true } }
    invariant p { not done }""")
    assert "x[i] < 1` is true with x = [0: 0, 1: 0]" in text


THREAD = """const ON = true
role A {
  var n: 0..3 = 1
  var seen: set<0..3> = {1}
  var done: bool = false
  process { %s }
  action shift when done { n := 0; seen := {} }
}
invariant p { not A.done }"""
LABELLED = {
    "n > 1 and ON": "`n > 1` is false: 1 <= 1",
    "n not in seen": "`n not in seen` is false: 1 in {1}, so skips `stop`",
    "ON implies n > 1": "`n > 1` is false: 1 <= 1",
}


@pytest.mark.parametrize("condition", LABELLED)
def test_a_false_test_does_not_take_its_branch(explain, condition):
    text = explain(THREAD % f"test: if {condition} {{ stop }}; done := true")
    assert LABELLED[condition] in text
    assert "goes on to" not in text


def test_a_call_that_returns_false_is_not_true(explain):
    text = explain("""import "std/rpc.dsm"
    use api: RemoteCall<Client, Server, bool, bool>
    role Client { var no: bool; process { if api.call_and_wait(Server, true) { skip } else { no := true } } }
    role Server { on api.serve(_, _) { return false } }
    invariant p { not Client.no }""")
    assert "true)` is true" not in text
    assert "skips `no := true`" not in text


@pytest.mark.parametrize(("code", "value"), [("got", "{7}"), ("(got union {9})", "{7, 9}")])
def test_a_set_of_a_large_type_is_shown_as_a_set(check, code, value):
    _, trace = check(f"""role A {{
      var got: set<0..1000000000> = {{7}}
      var done: bool
      process {{ pick id in {{7, 8}}; if id in {code} {{ skip }} else {{ done := true }} }}
    }}
    invariant p {{ not A.done }}""")
    assert f" = {value}, so skips" in trace.render()


ASSERTIONS = {
    "var a: bool; var b: bool = true\naction go { assert a and b; a := true; b := false }": (
        "at the assertion, `a` is false"
    ),
    "role R { var n: 0..9 = 3; action go(k in 2..3) { let fee = n + k; assert fee <= n } }": (
        "`fee <= n` is false: 5 > 3, where `fee` is `n + k`: 3 + 2 = 5"
    ),
    "role R[2] { var n: 0..2; action go when n < 2 { n += 1; assert n < 2 } }": (
        "`n < 2` is false: 2 >= 2"
    ),
    "role R { var n: 0..2 = 2; process { let k = n; n := 0; assert k < n } }": (
        "`k < n` is false: 2 >= 0"
    ),
    "var n: 0..2\naction go { for i in 0..2 { assert i + n < 2 } }": "2 + 0 >= 2",
    "var n: 0..2\naction go { pick i in 0..2; assert i + n != 1 }": "1 + 0 == 1",
    "var s: set<0..1>\naction go { s += 0; assert not (1 not in s) }": "`1 not in s`: 1 not in {0}",
    "role R[2] { var n: 0..2; timer t: 0..1; deadline d when t == 0 and n < 2 { n += 1 } }": (
        "`n < 2`: 1 < 2"
    ),
}


@pytest.mark.parametrize("text", ASSERTIONS)
def test_a_failed_assertion_has_its_values(check, text):
    job, trace = check(text)
    assert trace.reasons[-1].endswith(ASSERTIONS[text])
    assert words.title(trace).endswith(ASSERTIONS[text])
    assert list(confirm_conditions(job, trace)) == [AGREES]


def test_an_assertion_that_fails_in_the_initialisation_has_its_values(tmp_path):
    (tmp_path / "spec.dsm").write_text("var n: 0..2 = 2; init { let k = 1; assert n < k; n := 0 }")
    (job,) = dsmc.load(tmp_path / "spec.dsm")
    notes = [result.note for result in api.check(job).results]
    assert "during initialisation: `n < k` is false: 2 >= 1" in notes


def test_a_parameter_is_not_taken_for_a_bound_name_that_is_spelled_alike(check):
    _, trace = check("""var x: map<0..1, 0..3>
    fun is_near(a: 0..1, b: 0..1): bool = x[a] <= x[b] + 1
    action go when x[1] < 3 { x[1] += 1 }
    invariant p { forall a in 0..1, b in 0..1: is_near(b, a) }""")
    assert trace.reasons[:2] == ("with a = 0, b = 1:", "  with a = 1, b = 0:")


NAMESAKE = """const STRICT = false
message Add(n: 0..2)
role S { on start { send Add(1) to D } }
role D {
  var total: 0..3 = 0
  proc store(n: 0..3) { if n > 1 and STRICT { return }; total := n }
  on Add(n) { store(n + 1) }
}
invariant small { D.total <= 1 }"""


def test_an_overruled_operand_has_its_own_values(explain):
    assert "although `n > 1` is true (n = 2), because" in explain(NAMESAKE)
    code = "n := 3; if n > 2 and FIXED { return }; done := true"
    assert "although `n > 2` is true (n = 3), because" in explain(STEP % code)


@pytest.mark.parametrize(
    ("other", "name"),
    [
        ("role Other { use west: Bank { const LIMIT = 3 } }", "east.LIMIT"),
        ("role Other { use west: Bank { const LIMIT = 0 } }", "LIMIT"),
    ],
)
def test_a_constant_is_the_one_that_the_code_reads(explain, other, name):
    text = explain(f"""component Bank {{ const LIMIT = 1
    var paid: 0..2; action pay when paid < 2 {{ if paid > 0 and LIMIT > 0 {{ return }}; paid += 1 }} }}
    role Branch {{ use east: Bank {{ const LIMIT = 0 }} }}
    {other}
    invariant once {{ Branch.east.paid <= 1 }}""")
    assert f"paid = 1), because {name} is 0" in text


def test_a_decision_in_a_function_belongs_to_the_statement_that_calls_it(explain):
    text = explain("""const FIXED = false
    var ready: bool
    var other: bool
    var done: bool
    fun may_go(): bool = ready or not FIXED
    action first when done { if may_go() { other := true } }
    action second { if may_go() { done := true } }
    invariant p { not done }""")
    assert "runs `done := true` although `ready` is false" in text


def test_a_decision_in_the_domain_of_a_loop_names_its_element(explain):
    text = explain("""const FIXED = false
    var done: set<1..2>
    role A { process {
      for id in 1..2 where id == 1 or 1 in done or not FIXED { either { done += id } or { skip } }
    } }
    invariant p { 2 in done implies 1 in done }""")
    assert "for id = 2 although `id == 1 or 1 in done` is false (done = {})" in text


def test_a_choice_of_a_domain_does_not_skip_the_loop(explain):
    code = "for i in (if FIXED then {0} else {1}) { n := i }; done := n == 1"
    assert "takes the `else` branch of `if FIXED then" in explain(STEP % code)


@pytest.mark.parametrize("code", ["let k = get()?; if k == 0 { stop }", "n := get()?; stop"])
def test_skipped_statements_are_quoted_whole(explain, code):
    text = explain(f"""const FIXED = false
    role A {{
      var n: 0..1
      var done: bool
      proc get(): option<0..1> {{ return some(n) }}
      process {{ if FIXED {{ {code} }}; done := true }}
    }}
    invariant p {{ not A.done }}""")
    assert f"skips `{code}`, because" in text


def test_a_heading_does_not_contrast_equal_values(check):
    _, trace = check("var a: 0..1; var b: 0..1 = 1; action go { a := 1 }; invariant p { a < b }")
    assert trace.witness.sentence == "a is 1, not below b, which is also 1"


def falsify(sentence):
    """Return a sentence with its last number or truth value changed."""
    parts = list(list_parts(sentence))
    for n, part in reversed(list(enumerate(parts))):
        shown = part.value if isinstance(part, Equation) else part
        if isinstance(shown, Shown):
            other = shown._replace(value=shown.value + 1)
            parts[n] = other if shown is part else Equation(other)
            return Phrase(*parts)
    return Phrase(*({"false": "true"}.get(part, part) for part in parts))


@pytest.mark.parametrize("code", [code for code in CHANGED if "for" not in code])
def test_the_law_rejects_a_false_value_in_a_step(check, code):
    job, trace = check(STEP % code)
    step = replace(trace.steps[1], branches=tuple(map(falsify, trace.steps[1].branches)))
    assert next(confirm_conditions(job, trace.with_steps([step]))).differences


@pytest.mark.parametrize("code", [SAVED, "let m = n; n := 2; if m < n { done := true }"])
def test_the_law_rejects_an_outdated_value_in_the_present_tense(check, code):
    job, trace = check(STEP % code)
    (line,) = trace.steps[1].branches
    parts = [{"was": "is", "the earlier ": ""}.get(part, part) for part in list_parts(line)]
    step = replace(trace.steps[1], branches=(Phrase("then " * (code == SAVED), *parts),))
    assert next(confirm_conditions(job, trace.with_steps([step]))).differences


def test_the_law_rejects_the_value_of_a_namesake(check):
    job, trace = check(NAMESAKE)
    culprits = tuple(replace(one, decision=falsify(one.decision)) for one in trace.culprits)
    assert next(confirm_conditions(job, replace(trace, culprits=culprits))).differences


def test_the_law_rejects_a_false_reason_for_an_assertion(check):
    job, trace = check(next(iter(ASSERTIONS)))
    false = replace(trace, reasons=tuple(map(falsify, trace.reasons)))
    assert next(confirm_conditions(job, false)).differences


@pytest.mark.parametrize(
    ("call", "sentence"),
    [
        ("above(high, low)", "is true, as `high > low`: 3 > 1"),
        ("not above(low, high)", "is false, as within the function `high > low` is false: 1 <= 3"),
    ],
)
def test_a_function_that_swaps_the_names_of_its_arguments_is_marked(explain, call, sentence):
    function = "fun above(high: 0..3, low: 0..3): bool = high > low\n"
    body = f"let high = n + 2; let low = n; if {call} {{ done := true }}"
    assert sentence in " ".join(explain(function + STEP % body).split())
