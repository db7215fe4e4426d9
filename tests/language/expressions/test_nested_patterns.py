"""Constructors and tuples at any depth, in every construct that has a pattern."""

from itertools import product
from random import Random

import pytest

from dsmc.base.source import Source
from dsmc.checker.api import compile_job, load
from dsmc.checker.checkpoints.corrections import list_corrections
from dsmc.cli.lsp.document import Document, Names
from dsmc.cli.lsp.users import Index
from dsmc.frontend.syntax.format import format_source
from dsmc.frontend.syntax.parser import parse
from tests.support.common import words
from tests.support.meaning.assertions import assert_agrees
from tests.support.spec_files import list_problems
from tests.support.specs import NESTED_TYPES

pytestmark = pytest.mark.verdicts


# ---------------------------------------------------------------- match and let


@pytest.mark.parametrize(
    ("of", "pattern", "meaning"),
    [
        ("option<Result>", "some(ok(v))", "exists n in 0..2: a == some(ok(n))"),
        ("option<Result>", "some(ok(K))", "a == some(ok(1))"),
        ("option<Result>", "some(Result.ok(v: 2))", "a == some(ok(2))"),
        ("option<Result>", "some(failed(nope))", "a == some(failed(nope))"),
        ("option<Result>", "some(Result.busy)", "a == some(busy)"),
        ("option<option<bool>>", "some(none)", "a == some(none)"),
        ("option<option<bool>>", "some(some(false))", "a == some(some(false))"),
        ("option<Colour>", "some(Colour.2)", "a == some(Colour.2)"),
        ("Signed", "(-1, 7)", "false"),
        ("Signed", "(-1, _)", "a.0 == -1"),
        ("Both", "(some(n), ok(== n))", "a.0 != none and a.1 == ok(a.0?)"),
        ("Span", "Span(high: some(n), low: == n)", "a.high == some(a.low)"),
    ],
)
def test_an_arm_means_its_comparisons(checked, of, pattern, meaning):
    text = f"""{NESTED_TYPES}
    type Signed = (-1..1, 0..1)
    type Both = (option<0..2>, Result)
    var a: {of} in {of}
    var taken: option<bool> = none
    action test when taken == none {{
      match a {{ {pattern} => {{ taken := some(true) }} else => {{ taken := some(false) }} }}
    }}
    invariant value {{ (match a {{ {pattern} => true, else => false }}) iff ({meaning}) }}
    invariant statement {{ taken != none implies (taken? iff ({meaning})) }}
    """
    assert words(checked(text)) == {"value": "holds", "statement": "holds"}
    assert_agrees(text)


def test_a_subject_with_calls_is_evaluated_once_and_in_order(checked):
    text = """
    var calls: 0..3 = 0
    var got: 0..3 = 0
    proc take(): option<0..3> { calls += 1; return some(calls) }
    action go when calls == 0 {
      match (take(), take()) {
        (none, _) => { skip }
        (some(2), _) => { skip }
        (some(1), some(n)) => { got := n }
        else => { skip }
      }
    }
    invariant twice { (calls, got) in {(0, 0), (2, 2)} }
    reachable done { got == 2 }
    """
    assert words(checked(text)) == {"twice": "holds", "done": "reachable"}


def test_let_and_a_callback_take_tuples_apart(checked):
    text = """
    import "std/rpc.dsm"
    use rpc: RemoteCall<Client, Server, (0..2, (bool, 0..2)), (0..2, (0..2, bool))>
    role Client {
      var got: 0..2 = 0
      process {
        match rpc.call(Server, (1, (true, 2))) {
          some(answer) => { let (_, (n, _)) = answer; let (_, m) = (0, n); got := m }
          none => { skip }
        }
      }
    }
    role Server { on rpc.serve(_, (a, (flag, b))) { return (a, (b, flag)) } }
    reachable answered { Client.got == 2 }
    """
    assert words(checked(text))["answered"] == "reachable"
    assert_agrees(text)


# ---------------------------------------------------------------- missing and unreachable arms


@pytest.mark.parametrize(
    ("of", "arms", "expected"),
    [
        ("option<Result>", "some(ok(_)); some(failed(_)); some(busy); none", ""),
        ("option<Result>", "some(ok(_)); some(busy); none", "D313 `some(failed(_))`"),
        (
            "option<Result>",
            "some(ok(_)); some(failed(yes)); some(busy)",
            "D313 `none`, `some(failed(nope))`",
        ),
        ("option<Answer>", "some(yes); some(nope); none", ""),
        ("option<Answer>", "some(yes); some(nope); none; else", ""),
        ("(Answer, bool)", "(yes, _); (_, true)", "D313 `(nope, false)`"),
        ("(Answer, bool)", "(yes, _); (_, true); (nope, false)", ""),
        ("(Answer, bool)", "(yes, _); (nope, _); (_, true)", "D314 an earlier arm"),
        ("(Answer, bool)", "(_, true); (_, false); else", "D314 an earlier arm"),
        ("(Answer, Answer)", "(b, == b); (yes, nope); (nope, yes)", "D313 `(yes, yes)`"),
        ("option<0..1>", "some(0); some(1); none", "D313 `some`"),
        ("option<0..1>", "some(0); some(0); else", "D314 an earlier arm"),
        ("option<Result>", "some(ok(K)); some(ok(1)); else", ""),
        ("option<Result>", "some(ok(_)); some(ok(K)); else", "D314 an earlier arm"),
        ("option<Result>", "ok(v); else", "D313 write `some(ok(v))`"),
        ("option<Result>", "some(okay(v)); else", "D201 did you mean `ok`?"),
        ("option<Result>", "some(ok(v, w)); else", "D311 `ok` has 1 field"),
        ("option<Result>", "some(ok(w: _)); else", "D311 write `ok(v)`"),
        ("option<Result>", "some(ok(some(v))); else", "D313 `some` is not a case of `0..2`"),
        ("option<Result>", "some((v, w)); else", "D313 `(v, w)` is not a case of `Result`"),
        ("(Answer, bool)", "(_, _, _); else", "D311 has 2 components"),
        ("(Answer, bool)", "some(v); else", "D313 `(_, _)`"),
        ("(Answer, bool)", "(a, _)", "D203 `a` shadows"),
        ("(Answer, bool)", "(nopes, true); else", "D828 resembles a case of `Answer`"),
        ("option<Result>", "some(failed(nopes)); else", "D828 resembles a case of `Answer`"),
        ("option<Answer>", "some(nopes); none", "D828 did you mean `nope`?"),
        ("option<Result>", "some(o); none", ""),
        ("(0..1, bool)", "(0, _); (1, _)", "D313 an arm with a number"),
        ("option<Result>", "some(ok(K)); none", "D313 an arm with a number"),
        ("option<Result>", "some(ok(w: 1)); else", "D311 `ok` has no field `w`"),
    ],
)
def test_the_arms_are_checked(tmp_path, of, arms, expected):
    body = ", ".join(f"{arm} => 0" for arm in arms.split("; "))
    found = list_problems(tmp_path, f"{NESTED_TYPES}fun f(a: {of}): 0..1 = match a {{ {body} }}")
    code, _, text = expected.partition(" ")
    assert [problem.code for problem in found] == ([code] if code else [])
    assert all(text in f"{problem.message} {problem.help}" for problem in found)


def test_missing_and_unreachable_arms_agree_with_enumeration(tmp_path):
    truths = {"true": {True}, "false": {False}, "_": {True, False}}
    options = {f"some({text})": values for text, values in truths.items()}
    options |= {"none": {None}, "_": {None, True, False}}
    columns, rng = (options, truths, options), Random(0)
    lines, expected = [], []
    for line in range(1, 151):
        arms = [
            [rng.choice([*column, "_"]) for column in columns] for _ in range(rng.randint(1, 7))
        ]
        left = set(product(*(column["_"] for column in columns)))
        for arm in arms:
            taken = set(product(*(column[text] for column, text in zip(columns, arm, strict=True))))
            expected += [(line, "D314")] * left.isdisjoint(taken)
            left -= taken
        expected += [(line, "D313")] * bool(left)
        body = ", ".join(f"({', '.join(arm)}) => 0" for arm in arms)
        lines.append(
            f"fun f{line}(a: (option<bool>, bool, option<bool>)): 0..1 = match a {{ {body} }}"
        )
    found = list_problems(tmp_path, "\n".join(lines))
    places = [(one.span.source.position(one.span.start)[0], one.code) for one in found]
    assert sorted(places) == sorted(expected)


# ---------------------------------------------------------------- messages

VERDICTS = {"no_deadlock": "holds", "only_two": "holds", "two": "reachable"}
SENDER = f"""{NESTED_TYPES}
message M(result: option<Result>, tag: (0..2, bool)) OPTIONS
role S {{
  on start {{
    pick result in {{none, some(busy), some(ok(1)), some(ok(2))}}
    send M(result, (2, true)) to R.1
  }}
}}
no deadlock
final {{ true }}
invariant only_two {{ R.1.got in {{0, 2}} }}
reachable two {{ R.1.got == 2 }}
"""


@pytest.mark.not_in_ci(
    but=[
        "on M(some(ok(v)), (== v, _)) { got := v }-counted",
        "on M(some(ok(v)), (== v, _)) { got := v }-fair",
    ]
)
@pytest.mark.parametrize("options", ["", "fifo", "synchronous", "fair", "counted"])
@pytest.mark.parametrize(
    "code",
    [
        "on M(some(ok(v)), (== v, _)) { got := v }",
        "on M(some(ok(v)), _) when v > 1 { got := v }",
        "on M(tag: (n, _), result: some(ok(self.wanted))) { got := n }",
        "on 1 of M(some(ok(v)), (== v, true)) { got := v }",
        "process { receive { M(some(ok(v)), (== v, _)) { skip; got := v } } }",
        "process { receive 1 of M(some(ok(v)), (== v, _)) { got := v } }",
    ],
)
def test_a_message_pattern_nests(checked, code, options):
    text = SENDER.replace("OPTIONS", options)
    text += f"role R {{ var got: 0..2 = 0; var wanted: 0..2 = 2; {code} }}"
    assert words(checked(text)) == VERDICTS
    assert_agrees(text)


def test_mutate_ignores_the_guard_but_not_the_pattern(checked):
    text = SENDER.replace("OPTIONS", "") + "faults { mutate M at most 1 }\n"
    text += "role R { var got: 0..2 = 0; on M(some(ok(v)), (== v, _)) when false { got := v } }"
    assert words(checked(text)) == VERDICTS


def test_a_quorum_agrees_in_a_nested_name_and_drops_stale_votes():
    assert_agrees("""
    message Vote(ballot: option<(0..1, 0..1, bool)>)
    role S[2] { on start { pick b in 0..1; pick v in 0..1; send Vote(some((b, v, true))) to R.1 } }
    role R {
      var round: 0..1 = 0
      var chosen: option<(0..1, 0..1)> = none
      action advance when round == 0 { round := 1 }
      on 2 of Vote(some((self.round, v, _))) { chosen := some((round, v)) }
    }
    reachable late { R.1.chosen == some((1, 1)) }
    """)


def test_a_handler_counts_a_message_whose_fields_it_names_like_the_quorum(checked, spec):
    text = """
    message M(a: 0..1, b: 0..1) counted
    role S { on start { send M(0, 1) to R.1 } }
    role R {
      var counted: bool = false
      on M(w, v) { skip }
      on 1 of M(v, 1) { counted := true }
    }
    quiescent done { R.1.counted }
    """
    assert words(checked(text)) == {"done": "holds"}
    for handler, expected in (("M(w, v)", ["counted-field-names"]), ("M(w, u)", [])):
        (job,) = load(spec(text.replace("M(w, v)", handler)))
        assert [one.name for one in list_corrections(job, compile_job(job))] == expected


@pytest.mark.parametrize(
    ("pattern", "code"),
    [
        ("ok(v)", "D313"),
        ("some(ok(v, _))", "D311"),
        ("some(ok(V))", "D201"),
        ("some((v, _))", "D313"),
    ],
)
def test_a_wrong_message_pattern_has_one_error(tmp_path, pattern, code):
    use = "let w = v" * ("v" in pattern)
    text = f"{NESTED_TYPES}message M(r: option<Result>)\nrole R {{ on M({pattern}) {{ {use} }} }}"
    assert [problem.code for problem in list_problems(tmp_path, text)] == [code]


@pytest.mark.parametrize(
    ("handler", "expected"),
    [
        ("M(bussy) { skip }", ["D828"]),
        ("M(result) { skip }", []),
        ("M(some(bussy)) { skip }", ["D828"]),
        ("M(some(failed(nopes))) { skip }", ["D828"]),
        ("M(some(failed(nopes))) { assert nopes == yes }", []),
        ("M(some(okk(v))) { assert v > 0 }", ["D201"]),
    ],
)
def test_a_misspelt_case_in_a_message_pattern_is_reported(tmp_path, handler, expected):
    text = f"{NESTED_TYPES}message M(r: option<Result>)\nrole R {{ on {handler} }}"
    assert [problem.code for problem in list_problems(tmp_path, text)] == expected


def test_properties_and_scenarios_take_wildcards_at_any_depth(checked):
    text = f"""{NESTED_TYPES}
    message M(result: option<Result>)
    role S {{
      var sent: option<Result> = none
      action tell(r in {{some(busy), some(ok(1)), some(ok(2))}}) when sent == none {{
        sent := r
        send M(r) to R.1
      }}
    }}
    role R {{ on M(_) {{ skip }} }}
    faults {{ lose at most 1 }}
    invariant pending {{ M(some(ok(_))) in network iff network.len == 1 and S.sent != some(busy) }}
    invariant offered {{ enabled(S.tell(some(ok(_)))) iff S.sent == none }}
    invariant withheld {{ not enabled(S.tell(some(failed(_)))) }}
    scenario received {{ S.1.tell(some(ok(_))); R.1 on M(some(ok(_))); expect S.sent == some(ok(2)) }}
    scenario lost {{ S.1.tell(some(_)); lose M(some(ok(_))) }}
    scenario other_case impossible {{ S.1.tell(some(busy)); R.1 on M(some(ok(_))) }}
    scenario other_action impossible {{ S.1.tell(some(failed(_))) }}
    """
    found = words(checked(text))
    assert (found.pop("received"), found.pop("lost")) == ("possible", "possible")
    assert set(found.values()) == {"holds"}
    assert_agrees(text)


def test_patterns_name_the_cases_of_an_import(tmp_path):
    library = f"""{NESTED_TYPES}
    fun low(a: (option<Result>, Span)): 0..2 = match a {{
      (some(Result.ok(K)), Span(low: n, high: _)) => n
      (some(failed(Answer.yes)), _) => 2
      else => 0
    }}
    """
    (tmp_path / "library.dsm").write_text(library)
    text = """
    import "library.dsm"
    enum Own { ok, yes }
    message M(r: option<Result>)
    role R { on M(some(ok(v))) { assert v > 0 }; on M(some(Result.failed(_))) { skip } }
    fun f(a: option<Result>): 0..2 = match a {
      some(ok(K)) => 1
      some(Result.ok(n)) => n
      some(failed(yes)) => 0
      some(failed(Answer.nope)) => 0
      some(busy) => 0
      none => 0
    }
    """
    assert list_problems(tmp_path, text) == []


def test_the_names_in_a_components_patterns_are_its_own(checked):
    text = """
    component Cell {
      enum Op { put(n: 0..2), clear }
      record Box { op: option<Op>, flag: bool }
      message Do(box: Box)
      var value: 0..2 = 0
      proc submit(k: 0..2) { send Do(Box(some(put(k)), true)) to self }
      on Do(Box(some(Op.put(got)), _)) {
        match (Box(some(put(got)), true), clear) {
          (Box(op: some(put(wanted)), flag: true), Op.clear) => { value := wanted }
          else => { skip }
        }
      }
    }
    role R { use c: Cell; var got: 0..2 = 0; var wanted: 0..2 = 2; on start { c.submit(1) } }
    quiescent stored { R.c.value == 1 }
    """
    assert words(checked(text)) == {"stored": "holds"}
    assert_agrees(text)


def test_the_symbolic_engine_follows_nested_patterns(checked):
    text = """
    type Money = 0..1000000000
    message Paid(amount: option<(Money, Money)>)
    role Bank {
      var done: bool = false
      action pay(cents in Money) when not done {
        done := true
        send Paid(if cents > 5 then some((cents, 777777)) else none) to Shop
      }
    }
    role Shop {
      var got: Money = 0
      on Paid(some((v, == v))) { got := v }
      on Paid(amount) { match amount { some((123456789, _)) => { got := 1 } else => { skip } } }
    }
    invariant only { Shop.got in {0, 1, 777777} }
    reachable literal { Shop.got == 1 }
    scenario same { Bank.1.pay(_); Shop.1 on Paid(some((777777, _))); expect Shop.got == 777777 }
    """
    assert words(checked(text)) == {"only": "holds", "literal": "reachable", "same": "possible"}


# ---------------------------------------------------------------- tools


@pytest.mark.parametrize(
    ("code", "help"),
    [
        ("let some(v) = o", "only names and tuples"),
        ("let (a, ok(v)) = o", "only names and tuples"),
        ("match o { some((a, b)) if a => { skip } }", "an arm has no guard"),
        ("let n = match o { some((a, b)) if a => 1, else => 0 }", "an arm has no guard"),
        ("match o { some((K + 1, b)) => { skip } }", "a pattern has no operators"),
        ("match o { some((0..1, b)) => { skip } }", "a pattern has no operators"),
        ("match o { yes, nope => { skip } }", "with `|`"),
        ("match o { some(yes) || none => { skip } }", "with `|`"),
        ("match o { yes or nope => { skip } }", "did you mean `|`?"),
        ("match o { | yes => { skip } }", "only between two alternatives"),
        ("match o { (yes | nope) => { skip } }", "remove the parentheses"),
        ("match o { yes | else => { skip } }", "every other value"),
        ("match o { 1 | 2 => { skip } }", "use `if` for numbers"),
        ("try { skip } catch a | b { skip }", "commas"),
        ("receive { Ack | Nack(_) { skip } }", "one arm for each message"),
    ],
)
def test_a_form_that_patterns_lack_gets_a_hint(code, help):
    (error,) = parse(Source("a.dsm", f"action a {{ {code} }}")).problems
    assert help in error.help


EDITED = """enum Result { ok(v: 0..2), busy }
message M(r: option<Result>, n: (0..2, 0..2))
role R {
  var round: 0..2 = 0
  on M(some(ok(got)), (self.round, == got)) {
    let (_, (inner, _)) = (0, (got, 1))
    match (some(ok(inner)), busy, got) {
      (some(ok(v: deep)), busy, == deep) => { round := deep }
      else => { skip }
    }
  }
}
"""


@pytest.mark.parametrize(
    ("use", "declaration"),
    [
        ("round, == got", "round: 0..2"),
        ("got)) {", "got)), "),
        ("got, 1", "got)), "),
        ("inner)), busy", "inner, _"),
        ("v: deep", "v: 0..2"),
        ("busy, == deep", "busy }"),
        ("deep) =>", "deep)), busy"),
        ("deep }", "deep)), busy"),
    ],
)
def test_the_language_server_finds_what_a_nested_name_means(tmp_path, use, declaration):
    document = Document(tmp_path / "main.dsm", {tmp_path / "main.dsm": EDITED}, Index())
    found = Names(document, document.find_word(EDITED.index(use))).resolve()
    assert [symbol.place.start for symbol in found] == [EDITED.index(declaration)]


def test_the_formatter_lays_out_nested_patterns():
    text = "action a {\nlet(b,( c,_ ))=d\nmatch(b,c){(some( ok(v:-1) ),_)=>{skip}(none,true)=>{skip}}\n}\n"
    assert format_source("a.dsm", text).splitlines()[1:3] == [
        "  let (b, (c, _)) = d",
        "  match (b, c) { (some(ok(v: -1)), _) => { skip } (none, true) => { skip } }",
    ]


@pytest.mark.parametrize(
    ("code", "where"),
    [
        ("atomic { let v = 1 }", "an `atomic` block"),
        ("if n == 0 { if true { var v = 1 } }", "a branch of an `if`"),
        ("either { pick v in 0..1 } or { skip }", "a branch of an `either`"),
        ("for v in 0..1 { skip }", "a `for` loop"),
        ("match (n, n) { (_, v) => { skip } }", "an arm of a `match`"),
        ("receive { M(some(v)) { skip } }", "an arm of a `receive`"),
        ("here: let v = 1", "a labelled statement"),
        ("skip", None),
    ],
)
@pytest.mark.parametrize("use", ["n := v", "v := 1"])
def test_a_name_of_an_ended_block_says_so(tmp_path, code, where, use):
    later = "w" if code.startswith("here:") else "v"  # after a labelled `let`, its name stays taken
    text = f"""
    message M(a: option<0..1>)
    role R {{
      var n: 0..1 = 0
      action other {{ let v = 1 }}
      process {{ {code}; {use}; atomic {{ let {later} = 0 }} }}
    }}
    """
    (error,) = list_problems(tmp_path, text)
    assert error.code == "D201"
    assert (f"was bound in {where} that has ended" in error.help) == bool(where)
    assert [note.span.text for note in error.notes if "bound" in note.text] == ["v"] * bool(where)
