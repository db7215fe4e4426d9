"""`a | b` in every construct that has a pattern."""

from itertools import product
from random import Random

import pytest

from dsmc.checker.api import load
from dsmc.cli.lsp.document import Document, Names
from dsmc.cli.lsp.users import Index
from dsmc.frontend.syntax.format import format_source
from dsmc.frontend.typecheck.expressions.alternatives import MAX_COMBINATIONS
from tests.support.common import words
from tests.support.engines import PROVERS, run_engine
from tests.support.meaning.assertions import assert_agrees
from tests.support.spec_files import list_problems
from tests.support.specs import NESTED_TYPES

pytestmark = pytest.mark.verdicts

REPLIES = NESTED_TYPES + "enum Reply { fresh(v: 0..1), cached(age: bool, v: 1..3), gone }\n"


@pytest.mark.parametrize(
    ("of", "pattern", "value", "meaning"),
    [
        ("Result", "ok | busy", "1", "if a in {failed(yes), failed(nope)} then 9 else 1"),
        ("option<Answer>", "some(yes) | none", "1", "if a == some(nope) then 9 else 1"),
        ("option<0..3>", "some(0 | K | 0x3)", "1", "if a in {none, some(2)} then 9 else 1"),
        ("Span", "Span(high: none | some(2), low: n)", "n",
         "if a.high in {none, some(2)} then a.low else 9"),
        ("(0..2, 0..2)", "(0, n) | (n, 1)", "n", "if a.0 == 0 then a.1 else if a.1 == 1 then a.0 else 9"),
        ("(0..2, 0..2)", "(0 | 1, 1 | 2)", "1", "if a.0 < 2 and a.1 > 0 then 1 else 9"),
        ("((0..2, 0..2), 0..2)", "((n, _) | (_, n), == n)", "n", "if a.1 in {a.0.0, a.0.1} then a.1 else 9"),
        ("option<Reply>", "some(fresh(n) | cached(true, n))", "n",
         "match a { some(fresh(n)) => n, some(cached(true, n)) => n, else => 9 }"),
    ],
)  # fmt: skip
def test_an_arm_takes_the_values_of_its_alternatives(checked, of, pattern, value, meaning):
    text = f"""{REPLIES}var a: {of} in Subject
    type Subject = {of}
    var got: option<0..9> = none
    fun expected(): 0..9 = {meaning}
    action run {{ match a {{ {pattern} => {{ got := some({value}) }} else => {{ got := some(9) }} }} }}
    invariant as_value {{ (match a {{ {pattern} => {value}, else => 9 }}) == expected() }}
    invariant as_statement {{ got in {{none, some(expected())}} }}
    """
    assert set(words(checked(text)).values()) == {"holds"}
    assert_agrees(text)


@pytest.mark.parametrize(
    ("arms", "problems"),
    [
        ("some(ok(_) | busy) | none => 0, some(failed(yes | nope)) => 1", []),
        ("some(ok(_) | busy) | none => 0, some(failed(yes)) => 1", [("D313", "match")]),
        ("some(ok(_) | busy) => 0, some(busy) => 1, else => 2", [("D314", "some(busy)")]),
        ("some(busy) => 0, some(ok(_) | busy) => 1, else => 2", [("D314", "busy")]),
        ("none | some(_) | some(ok(1 | 2)) => 0", [("D314", "some(ok(1 | 2))")]),
        ("none | some(_) => 0, else => 1", [("D314", "else")]),
        ("some(ok(n)) | none => n, else => 1", [("D327", "n")]),
        ("some(busy | bussy) => 0, else => 1", [("D327", "bussy")]),
        ("some(ok(n) | failed(n)) => 0, else => 1", [("D327", "n")]),
        ("some(ok(1 | 7)) => 0, else => 1", [("D831", "7")]),
        ("none | nothing => 0, else => 1", [("D313", "nothing")]),
    ],
)
def test_coverage_and_names(tmp_path, arms, problems):
    found = list_problems(
        tmp_path, f"{NESTED_TYPES}fun f(r: option<Result>) = match r {{ {arms} }}"
    )
    assert [(one.code, one.span.text.partition(" r {")[0]) for one in found] == problems


def test_missing_and_unreachable_alternatives_agree_with_enumeration(tmp_path):
    members, rng = "abcd", Random(0)
    lines, expected = ["enum E { a, b, c, d }"], set()
    for line in range(2, 60):
        count = rng.randint(1, 6)
        arms = [[rng.sample(members, rng.randint(1, 4)) for _ in "xy"] for _ in range(count)]
        left = set(product(members, members))
        for arm in arms:
            taken = left & set(product(*arm))
            if any({pair[n] for pair in taken} != set(arm[n]) for n in (0, 1)):
                expected.add((line, "D314"))
            left -= taken
        expected |= {(line, "D313")} if left else set()
        body = ", ".join(f"({' | '.join(x)}, {' | '.join(y)}) => 0" for x, y in arms)
        lines.append(f"fun f{line}(pair: (E, E)) = match pair {{ {body} }}")
    found = list_problems(tmp_path, "\n".join(lines))
    assert {(one.span.line, one.code) for one in found} == expected


@pytest.mark.parametrize(("name", "hint"), [("ok", "`ok(_)`"), ("bussy", "`busy`"), ("r2", "`_`")])
def test_a_name_in_one_alternative_gets_a_hint(tmp_path, name, hint):
    text = f"{NESTED_TYPES}fun f(r: option<Result>) = match r {{ some({name} | failed(_)) => 0, else => 1 }}"
    (error,) = (one for one in list_problems(tmp_path, text) if one.code != "D828")
    assert hint in error.help


def test_too_many_combinations_are_an_error(tmp_path):
    def list_codes(count):
        of, pattern = (", ".join([part] * count) for part in ("0..2", "0 | 1"))
        text = f"fun f(r: ({of})) = match r {{ ({pattern}) => 0, else => 1 }}"
        return [one.code for one in list_problems(tmp_path, text)]

    assert list_codes(6) == []
    assert list_codes(40) == ["D419"]


MEMBERS = [f"m{number}" for number in range(MAX_COMBINATIONS)]
MANY = " | ".join(MEMBERS)


@pytest.mark.not_in_ci(but=["nested", "unreachable"])
@pytest.mark.parametrize(
    ("of", "arms", "problems"),
    [
        ("E", f"{MANY} => 0, last => 1", []),
        ("E", f"{MANY} => 0", [("D313", "the match does not cover `last`")]),
        ("E", f"{MANY} => 0, m1000 => 1, else => 2", [("D314", "an earlier arm already covers this case")]),
        ("E", " | ".join(f"E.{one}" for one in MEMBERS) + " => 0, last => 1", []),
        ("option<E>", f"some({MANY}) => 0, none => 1", [("D313", "the match does not cover `some(last)`")]),
        ("(bool, E)", f"(true, {MANY}) => 0, (_, {MANY}) => 1, (_, last) => 2", []),
    ],
    ids=["complete", "missing", "unreachable", "qualified", "nested", "two arms"],
)  # fmt: skip
def test_an_arm_may_have_as_many_members_as_the_limit_says(tmp_path, of, arms, problems):
    text = f"enum E {{ {', '.join(MEMBERS)}, last }}\nfun f(e: {of}) = match e {{ {arms} }}"
    assert [(one.code, one.message) for one in list_problems(tmp_path, text)] == problems


SENDER = f"""{REPLIES}message M(r: option<Reply>, n: 0..3) OPTION
role S[2] {{
  var has_sent: bool = false
  action go(r in {{none, some(gone), some(fresh(1)), some(cached(true, 2))}}) when not has_sent {{
    has_sent := true
    send M(r, self.index + 1) to R
  }}
}}
"""


@pytest.mark.not_in_ci(but=["for a in acks", "synchronous"])
@pytest.mark.parametrize(
    ("option", "code"),
    [
        ("", "on M(none | some(gone), n) { got := n }"),
        ("fifo", "on M(some(fresh(v) | cached(_, v)), _) when v > got { got := v }"),
        ("synchronous", "on M(some(fresh(v) | cached(_, v)), == v) { got := v }"),
        ("fair", "on M(n: got + 1 | 3) { got := got + 1 }"),
        ("", "on M(some(fresh(v) | cached(_, v)), == v | 1) { got := v }"),
        ("", "process { let k = got + 2\n"
             "receive { M(some(fresh(v) | cached(_, v)), == k | 0) { skip; got := v } } }"),
        ("", "on[2] M(some(fresh(v) | cached(_, v)), _) { await got < v; got := v }"),
        ("", "on 2 of M(some(fresh(v) | cached(_, v)), n) as acks { got := sum(a.0 * a.1 for a in acks) }"),
        ("", "process { receive 1 of M(none | some(gone), n) { got := n } }"),
        ("counted", "on 2 of M(none | some(gone), _) { got := 9 }\n"
                    "on M(some(gone | fresh(_)), n) { got := n }"),
    ],
)  # fmt: skip
def test_message_patterns_agree_with_the_reference_interpreter(option, code):
    assert_agrees(
        SENDER.replace("OPTION", option)
        + f"role R {{\n  var got: 0..9 = 0\n  {code}\n}}\nreachable takes {{ R.got > 0 }}"
    )


@pytest.mark.parametrize(
    ("code", "problems"),
    [
        ("on M(some(fresh(v) | gone), _) { got := v }", ["D327"]),
        ("on M(some(frehs(v) | cached(_, v)), _) { got := v }", ["D201"]),
        ("on M(_, self.got | 1 | true) { skip }", ["D301"]),
        ("on 2 of M(_, self.got | 1) { skip }", ["D328"]),
        ("on 2 of M(some(fresh(v) | cached(_, v)), _) { got := v }", ["D328"]),
        ("on M(_, min(1 | 2, 3)) { skip }", ["D109"]),
        ("action a { send M(none | some(gone), 1) to R }", ["D109"]),
    ],
)
def test_errors_in_message_patterns(tmp_path, code, problems):
    text = SENDER.replace("OPTION", "") + f"role R {{\n  var got: 0..9 = 0\n  {code}\n}}"
    assert [one.code for one in list_problems(tmp_path, text)] == problems


def test_patterns_in_properties_and_scenarios(checked):
    text = f"""{SENDER.replace("OPTION", "")}
    role R {{ var got: 0..3 = 0; on M(_, n) {{ got := n }} }}
    invariant same {{
      (M(none | some(fresh(_)), 1 | 3) in network)
        == (M(none, 1) in network or M(some(fresh(1)), 1) in network)
    }}
    invariant can_go {{ enabled(S.1.go(some(fresh(0) | gone))) != S.1.has_sent }}
    scenario first {{ S.1.go(none); R.1 on M(none | some(gone), 3 | 1) }}
    scenario second {{ S.1.go(some(fresh(0) | gone)); R.1 on M(none | some(gone), _) }}
    scenario neither {{ S.1.go(some(fresh(1))); R.1 on M(none | some(gone), _) }}
    """
    verdicts = words(checked(text))
    assert [verdicts[name] for name in ("same", "can_go", "first", "second", "neither")] == [
        "holds", "holds", "possible", "possible", "impossible",
    ]  # fmt: skip


@pytest.mark.parametrize("engine", PROVERS)
def test_every_engine_binds_a_wide_value(spec, engine):
    text = """enum Change { credit(n: 0..40), debit(n: 0..50), hold }
    message M(change: Change)
    role S {
      var sent: option<Change> = none
      action go(n in 1..40, kind in 0..2) when sent == none {
        let c = if kind == 0 then credit(n) else if kind == 1 then debit(n + 10) else hold
        sent := some(c); send M(c) to R
      }
    }
    role R { var got: 0..50 = 0; on M(credit(n) | debit(n)) { got := n } }
    invariant faithful { R.got == 0 or S.sent == some(debit(R.got)) or S.sent == some(credit(R.got)) }
    invariant small { R.got < 50 }
    """
    verdicts = words(run_engine(load(spec(text))[0], engine))
    assert (verdicts["faithful"], verdicts["small"]) == ("holds", "violated")


def test_alternatives_in_an_imported_file_and_a_component(tmp_path):
    (tmp_path / "lib.dsm").write_text(f"""{REPLIES}message M(r: Reply)
    fun age(r: Reply) = match r {{ fresh(K | 0) | gone => 0, cached(_, v) | fresh(v) => v }}
    component Count {{ var seen: bool = false; on M(gone | fresh(K)) {{ seen := true }} }}""")
    main = """import "lib.dsm"
    role R { use count: Count; on start { send M(gone) to R } }
    fun f(r: Reply) = match r { gone | fresh => 0, cached => age(r) }"""
    assert list_problems(tmp_path, main) == []


@pytest.mark.parametrize("use", ["n) =>", "n }", "w)) {", "w }"])
def test_the_language_server_joins_the_names_of_alternatives(tmp_path, use):
    text = f"""{REPLIES}message M(r: Reply)
    fun f(r: Reply) = match r {{ gone => 0, fresh(n) | cached(_, n) => n }}
    role R {{ var got: 0..3 = 0; on M(fresh(w) | cached(_, w)) {{ got := w }} }}"""
    document = Document(tmp_path / "main.dsm", {tmp_path / "main.dsm": text}, Index())
    found = Names(document, document.find_word(text.index(use))).resolve()
    assert [symbol.place.start for symbol in found] == [text.index(f"{use[0]}) |")]


def test_format():
    text = "fun f(r: R) = match r {\nsome(a|-1)|none=>0\n(b,c)\n|(c,b)=>1\n}\n"
    assert format_source("a.dsm", text).splitlines()[1:4] == [
        "  some(a | -1) | none => 0",
        "  (b, c)",
        "    | (c, b) => 1",
    ]
