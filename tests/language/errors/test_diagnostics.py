"""Diagnostics: every code has a page whose example is true; carets stand under the wrong words."""

from __future__ import annotations

import re
from collections.abc import Callable
from pathlib import Path

import pytest
from click.testing import CliRunner

from dsmc.base.diagnostics import Diagnostic, Mistakes
from dsmc.base.diagnostics.codes import CODES
from dsmc.base.diagnostics.render import render, render_all
from dsmc.base.source import Source, Span
from dsmc.checker.api import check, compile_job, load
from dsmc.cli import main
from dsmc.frontend.project import Overrides
from tests.support.common import ROOT
from tests.support.spec_files import list_diagnostics as found

#: These need a second or missing file, a command line, a thousand brackets, or a bug in dsmc.
NO_EXAMPLE = {
    "D104",
    "D407",
    "D408",
    "D409",
    "D410",
    "D421",
    "D422",
    *(f"D61{n}" for n in range(7)),
    "D818",
    "D830",
    "D847",
    "D849",
    *(f"D82{n}" for n in range(7)),
    *(code for code in CODES if code.startswith("D7")),
}

Write = Callable[..., Path]


# ---------------------------------------------------------------- pages


def test_every_code_that_is_used_has_a_page_and_every_page_is_used() -> None:
    sources = (ROOT / "dsmc").rglob("*.py")
    text = "\n".join(p.read_text(encoding="utf-8") for p in sources)
    used = set(re.findall(r"[\"\[](D\d\d\d)[\"\]]", text))
    assert used == set(CODES)


@pytest.mark.parametrize("code", sorted(CODES))
def test_the_example_of_a_page_is_refused_and_mended(code: str, spec: Write) -> None:
    page = CODES[code]
    assert (not page.wrong) == (code in NO_EXAMPLE)
    if page.wrong:
        problems = found(spec(page.wrong))
        assert [p.code for p in problems] == [code], render_all(problems)
    if page.right:
        problems = found(spec(page.right))
        assert not problems, render_all(problems)


@pytest.mark.parametrize("code", sorted(CODES))
def test_a_page_can_be_asked_for(code: str) -> None:
    answer = CliRunner().invoke(main, ["explain", code])
    assert answer.exit_code == 0
    assert answer.output.startswith(f"{code}: {CODES[code].title}\n")


def test_a_code_that_does_not_exist_has_no_page() -> None:
    answer = CliRunner().invoke(main, ["explain", "D999"])
    assert answer.exit_code != 0
    assert "Unknown diagnostic code" in answer.output


# ---------------------------------------------------------------- places

HISTORY = "history h: register<0..1> = 0\n"
VAR = "var x: 0..3 = 0\n"
ROLES = "message M(n: 0..3)\nrole A[2] {\n  var y: 0..3 = 0\n  on M(n) from a { y := n }\n}\n"

#: What is written; where the carets stand, under what, and the suggestion.
PLACES = [
    ("= for ==", VAR + "action a when x = 0 { x := 1 }", "D102 2:17 =", "did you mean `==`?"),
    ("= for :=", VAR + "action a { x = 1 }", "D102 2:14 =", "did you mean `:=`?"),
    ("== for :=", VAR + "action a { x == 1 }", "D102 2:14 ==", "did you mean `:=`?"),
    (":= for =", "var x: 0..3 := 0", "D102 1:13 :=", "did you mean `=`?"),
    ("a type of all numbers", "var x: int = 0", "D201 1:8 int", "integer types are ranges, such as `0..9`"),
    ("&&", VAR + "action a when x == 0 && x != 1 { skip }", "D101 2:22 &&", "write `and`"),
    ("!", VAR + "action a when !(x == 0) { skip }", "D101 2:15 !", "write `not`"),
    ("%", VAR + "invariant i { x % 2 == 0 }", "D101 2:17 %", "write `mod`"),
    ("prime", VAR + "transition t { x' == x }", "D101 2:17 '",
     "write `x := e` to set the next value, and `old(x)` for the previous value"),
    ("another language's word", "node A[1] { var x: 0..1 = 0 }", "D102 1:1 node", "did you mean `role`?"),
    ("another in a role", "role A[1] { durable x: 0..1 = 0 }", "D102 1:13 durable", "did you mean `stable`?"),
    ("misspelt word", VAR + "action a whn x == 0 { x := 1 }", "D102 2:10 whn", "did you mean `when`?"),
    ("misspelt declaration", VAR + "invarant i { x < 4 }", "D102 2:1 invarant",
     "did you mean `invariant`?"),
    ("missing guard", VAR + "action a x == 0 { x := 1 }", "D102 2:10 x", "put `when` before it"),
    ("missing end of statement", VAR + "action a { x := 1 x := 2 }", "D102 2:19 x", "put `;` before it"),
    ("missing end of block", VAR + "action a { if x == 0 { x := 1 } skip }\naction b { skip }",
     "D102 2:33 skip", "put `;` before it"),
    ("missing end of a type", "const M: map<0..1, set<0..1> = [0: {0}, 1: {1}]", "D102 1:30 =",
     "put `>` before it"),
    ("missing parenthesis", VAR + "invariant i { (x + 1 < 3 }", "D102 2:26 }", "put `)` before it"),
    ("missing bracket", "const N = (1 + 2\nvar x: 0..N = 0", "D102 1:17 ", "put `)` before it"),
    ("missing parenthesis at the end", "const N = (1 + 2", "D103 1:11 (", "add the missing `)`"),
    ("missing brace", VAR + "role R {\n  action a { x := 1\n  action b { x := 2 }\n}", "D103 3:12 {",
     "add the missing `}`"),
    ("missing brace of a role", VAR + "role R {\n  action a { x := 1 }\ninvariant i { x < 4 }",
     "D103 2:8 {", "add the missing `}`"),
    ("missing brace at the end", VAR + "invariant i { x < 4", "D103 2:13 {", "add the missing `}`"),
    ("one brace too many", VAR + "action a { x := 1 } }", "D102 2:21 }", "remove `}`"),
    ("word as a name", "var set: 0..3 = 0\naction a { set := 1 }", "D105 1:5 set",
     "choose another name, such as `set_`"),
    ("missing do", VAR + "action a { if x == 0 x := 1 }", "D102 2:22 x", "put `{` before it"),
    ("nearest variable", "var count_of: 0..3 = 0\naction a { cuont_of := 1 }", "D201 2:12 cuont_of",
     "did you mean `count_of`?"),
    ("a role is not its node", "message M\nrole A[2] { start { send M to A } }", "D301 2:31 A",
     "`broadcast` sends to a set; `A.1` is a single node"),
    ("a variable's node", "role A[2] { var x: 0..1 = 0\n var p: A = A.2\n action a { p.x := 1 } }",
     "D501 3:15 x", "send a message, or use a top-level `var`"),
    ("a limit", "role A { }\nfaults { crash A 1 }", "D102 2:18 1", "put `at most` before it"),
    ("nearest truth", "var x: bool = fals", "D201 1:15 fals", "did you mean `false`?"),
    ("nearest type", "var x: boole = true", "D201 1:8 boole", "did you mean `bool`?"),
    ("nearest message", "message Vote\nrole B { on Vot { skip } }", "D201 2:13 Vot",
     "did you mean `Vote`?"),
    ("nearest member", "enum E { red, green }\nvar e: E = gren", "D201 2:12 gren",
     "did you mean `green`?"),
    ("nearest field", "record R { low: bool }\nvar r: R\ninvariant i { r.lov }", "D201 3:17 lov",
     "did you mean `low`?"),
    ("nearest procedure", VAR + "proc reset() { x := 0 }\naction a { rest() }", "D201 3:12 rest",
     "did you mean `reset`?"),
    ("nearest fault", ROLES + "faults { crsh A at most 1 }", "D201 6:10 crsh", "did you mean `crash`?"),
    ("nearest label", "role A { process { here: skip } }\ninvariant i { not exists a in A: a.at(her) }",
     "D201 2:39 her", "did you mean `here`?"),
    ("until elsewhere", VAR + "ltl a { (x == 0) U (x == 1) }", "D102 2:18 U", "did you mean `until`?"),
    ("always elsewhere", VAR + "ltl a { [] (x == 1) }", "D307 2:9 []",
     "the temporal operators are written `always` and `eventually`"),
    ("eventually elsewhere", VAR + "ltl a { <> x == 1 }", "D101 2:9 <>", "write `eventually`"),
    ("always before a name", VAR + "ltl a { [] x == 1 }", "D102 2:12 x", "write `always` for `[]`"),
    ("a record in braces", "record R { a: bool }\nvar r: R = { a: true }", "D102 2:15 :",
     "write a record as `R(a: 1)` and a map as `[a: 1]`"),
    ("cases of numbers", VAR + "action a { match x { 0 => { skip } } }", "D102 2:22 0",
     "`match` applies to options, enums, messages, tuples and records;"
     " use `if` for numbers and Booleans"),
    ("cases of truth values", VAR + "action a { match x == 0 { else => { skip } } }",
     "D313 2:12 match x == 0 { else => { skip } }", "use `if` instead"),
    ("an event's word", HISTORY + "role A { action a { h.begin(read) } }", "D201 2:21 h.begin",
     "the keyword comes first: `begin h.write`"),
    ("a condition that is counted", "role R[2] { var x: bool }\ninvariant a { count(r.x for r in R) < 2 }",
     "D301 2:21 r.x", "write the condition as a filter: `count(x for x in S if …)`"),
    ("an event of what is done", "history s: saga<1..1>\nrole A { action a { end s } }", "D201 2:25 s",
     "write `s.step`, `s.compensate`, `s.end`, `s.cancel`, `s.begin`"),
    ("an anomaly as a promise", "history t: transactions<0..1, bool>\nguarantee lost_update(t)",
     "D201 2:11 lost_update", "write `no lost_update(t)`"),
    ("one's own place", "role A { var x: 0..1 = 0\n action a { x := index } }", "D201 2:18 index",
     "write `self.index`"),
    ("choose a step", VAR + "action a { choose { x := 1 } or { x := 2 } }", "D102 2:12 choose",
     "write `either { … } or { … }` for steps, `pick x in S` for values"),
    ("how many elsewhere", "var s: set<0..3>\ninvariant a { Cardinality(s) < 2 }",
     "D201 2:15 Cardinality", "write `s.len`"),
    ("a filter elsewhere", "var s: set<0..3>\ninvariant a { s == {y in s : y > 1} }", "D102 2:28 :",
     "write `{x for x in S if p}`"),
    ("a change elsewhere", "var m: map<0..1, 0..1>\naction a { m := [m EXCEPT] }", "D102 2:20 EXCEPT",
     "write `f with [k: e]`"),
    ("no change elsewhere", VAR + "action a { UNCHANGED x }", "D102 2:22 x",
     "remove it: variables that a step does not assign are unchanged"),
    ("a method elsewhere", "var s: set<0..3> = {}\naction a { s.add(1) }", "D201 2:14 add", "write `s += 1`"),
    ("a function elsewhere", "var s: set<0..3> = {}\ninvariant a { len(s) < 2 }", "D201 2:15 len",
     "write `s.len`"),
    ("a member elsewhere", "var s: seq<0..3, 2> = []\ninvariant a { s.size < 2 }", "D201 2:17 size",
     "write `s.len`"),
    ("implies elsewhere", VAR + "invariant a { x > 0 => x > 1 }", "D102 2:21 =>",
     "did you mean `implies`?"),
    ("at most elsewhere", VAR + "invariant a { x =< 1 }", "D101 2:17 =<", "write `<=`"),
    ("adding elsewhere", VAR + "action a { x =+ 1 }", "D101 2:14 =+", "write `+=`"),
    ("and elsewhere", VAR + "invariant a { x > 0 /\\ x > 1 }", "D101 2:21 /\\", "write `and`"),
    ("all elsewhere", VAR + "invariant a { \\A i in 0..1: x > i }", "D101 2:15 \\A", "write `forall`"),
    ("not in elsewhere", VAR + "invariant a { x \\notin {1} }", "D101 2:17 \\notin", "write `not in`"),
    ("counting up", VAR + "action a { x++ }", "D102 2:13 +", "write `+= 1`"),
    ("a variable without a type", "role A { var x = 0 }", "D102 1:16 =",
     "a variable needs a type: `x: 0..9 = 0`"),
    ("a block after then", VAR + "action a { if x == 0 then { x := 1 } }", "D102 2:22 then",
     "a block needs no `then`: `if c { … }`"),
    ("a block after a colon", VAR + "action a { if x == 0: x := 1 }", "D102 2:21 :",
     "put the block in braces, without a colon: `{ … }`"),
    ("conditions on lines", VAR + "invariant a {\n  x < 4\n  x >= 0\n}\ninvariant b { x < 4 }",
     "D102 3:8 ", "did you mean `and`?"),
    ("a fold that does not say of what", VAR + "invariant i { count(y in S where y) > 1 }",
     "D102 2:28 where", "give the element before `for`: `count(x for x in S if p)`"),
    ("a property without a name", VAR + "invariant { x < 4 }", "D102 2:11 {", "put a name before it"),
    ("a word that begins a formula", "message M\nrole A { start { send M to next } }", "D105 2:28 next",
     "choose another name, such as `next_`"),
    ("nothing elsewhere", "var o: option<0..3> = null", "D201 1:23 null", "write `none`"),
    ("nothing with a capital", "var o: option<0..3> = None", "D201 1:23 None", "did you mean `none`?"),
    ("a type elsewhere", "var l: list<0..3> = []", "D201 1:8 list<0..3>",
     "write `seq<T, N>` for a sequence of up to N values"),
    ("a text", 'var x: 0..3 = "a"', 'D102 1:15 "a"',
     "there is no string type; use an enum: `enum Name { a, b }`"),
    ("an element added to a sequence", "var l: seq<0..3> = []\naction a { l := l + 1 }", "D307 2:17 l + 1",
     "to add one element, write `+ [x]`"),
    ("an order of nodes", "role A[2] { }\ninvariant a { forall p, q in A: p < q }", "D307 2:33 p < q",
     "compare node indices instead: `p.index`"),
    ("an empty map", "var m: map<0..1, bool> = []", "D301 1:26 []",
     "a map has a value for each key: `[k: e for k in K]`; a `partial_map` need not"),
    ("a set in brackets", "var s: set<0..1> = []", "D301 1:20 []", "sets are written in braces: `{a, b}`"),
    ("a sequence in braces", "var s: seq<0..1> = {}", "D301 1:20 {}",
     "sequences and bags are written in brackets: `[a, b]`"),
    ("a choice as a value", VAR + "action a { x := pick y in 0..3 }", "D102 2:17 pick",
     "`pick x in S` is a separate statement that binds `x` to an element of `S`"),
    ("a choice by a function", VAR + "action a { x := random(0, 3) }", "D201 2:17 random",
     "write `pick x in S` for a nondeterministic choice"),
    ("a condition elsewhere", VAR + "action a { x := x > 1 ? 0 : 1 }", "D102 2:25 0",
     "write `if c then a else b`"),
    ("a clock", "role A { timeout 5 { skip } }", "D102 1:10 timeout",
     "write `timeout after 3 { … }` in a `receive` to wait for 3 ticks; in a role, write"
     " `timeout name when c { … }`, where `c` may test a `timer`"),
    ("to nobody", "message M\nrole A { start { send M } }", "D102 2:25 }",
     "add the recipient: `send M to p` or `broadcast M to others`"),
    ("a constant of a model", "const N = 3\nvar x: 0..N = 0\nmodel m { N = 4 }", "D102 3:11 N",
     "put `const` before it"),
    ("a constant without a value", "const N = 3\nmodel m { const N = }", "D102 2:19 =",
     "add the missing right-hand side"),
    ("an assignment without a value", VAR + "action a { x := }", "D102 2:14 :=",
     "add the missing right-hand side"),
    ("any property", VAR + "property p { x < 4 }", "D102 2:1 property", "did you mean `invariant`?"),
    ("a fault elsewhere", ROLES + "faults { drop M at most 1 }", "D201 6:10 drop", "write `lose`"),
    ("a misspelt value in a pattern", "message M(b: bool)\nrole A { on M(True) { skip } }",
     "D201 2:15 True", "did you mean `true`?"),
    ("a sender's role", ROLES.replace("from a", "from B"), "D201 4:16 B", "the choices are `A`"),
    ("the next node", "role A[3] { var right: A = self + 1 }", "D307 1:28 self + 1",
     "use `p.index` for the index of a node, and `Replica[i]` for the node at an index"),
    ("a message received", "message M\nrole A { process { receive M } }", "D102 2:30 }",
     "put the messages in braces: `receive { M(x) { … } }`"),
    ("perhaps a node", "message M\nrole A { var o: option<A> = none\n start { send M to o } }",
     "D301 3:20 o", "unwrap the option with `?`, or use `match`"),
    ("a node's variable without the node", "role A[2] { var x: 0..3 = 0 }\ninvariant a { x < 4 }",
     "D201 2:15 x", "name the node: `A.1.x`, or `forall p in A: p.x …`"),
    ("the type of a field in a pattern", "message M(b: bool)\nrole A { on M(b: bool) { require b } }",
     "D301 2:15 b: bool", "the message declares the types; to bind its fields, write `M(b)`"),
    ("a role that is called Node", "message M(n: Node)\nrole Node[2] { }\n", "D202 2:6 Node",
     "choose another name"),
    ("a fault of nobody", "role A { }\nfaults { crash }", "D405 2:10 crash", "write `crash A at most 1`"),
    ("fair timeout", "role A { fair timeout t when true { skip } }", "D102 1:10 fair", "remove `fair`"),
    ("nearest statement", VAR + "action a { skp }", "D201 2:12 skp", ""),
    ("form of a guarantee", HISTORY + "guarantee available(h, most)", "D201 2:24 most",
     "the choices are `majority`, `sticky`"),
    ("nearest guarantee", HISTORY + "guarantee linearisable(h)", "D201 2:11 linearisable",
     "did you mean `linearizable`?"),
    ("nearest anomaly", HISTORY.replace("register<0..1>", "transactions<0..1, 0..1>")
     + "no lost_updates(h)", "D201 2:4 lost_updates", "did you mean `lost_update`?"),
    ("objects of histories", "history h: heap<0..1>", "D201 1:12 heap<0..1>",
     "the choices are `register`, `cas_register`, `kv`, `counter`, `queue`, `set`, `lock`, `transactions`, "
     "`broadcast`, `commit`, `saga`, `replicas`"),
    ("no effect", VAR + "action a { x }", "D323 2:12 x", ""),
    ("declared twice", VAR + "const x = 1", "D202 2:7 x", "rename this one, for example to `x2`"),
    ("wrong type", VAR + "action a { x := true }", "D301 2:17 true", "write `if … then 1 else 0`"),
    ("truth as a number", "var b: bool = true\nvar x: 0..3 = 0\naction a { x := b }", "D301 3:17 b",
     "write `if … then 1 else 0`"),
    ("option as its content", "var o: option<0..3> = none\n" + VAR + "action a { x := o }",
     "D301 3:17 o", "unwrap the option with `?`, or use `match`"),
    ("content as an option", "var o: option<0..3> = none\naction a { o := 1 }", "D301 2:17 1",
     "wrap it: `some(…)`"),
    ("element as a set", "var s: set<0..3> = {}\naction a { s := 1 }", "D301 2:17 1",
     "a set of one element is written in braces: `{…}`"),
    ("number as a guard", VAR + "action a when x { skip }", "D301 2:15 x",
     "compare the number, or write `true` or `false`"),
    ("out of range", VAR + "action a { x := 7 }", "D302 2:17 7", "change the value, or widen the type"),
    ("option compared", "var o: option<0..3> = none\ninvariant i { (o, 1) < (2, 1) }",
     "D307 2:15 (o, 1) < (2, 1)", "unwrap the option with `?`, or use `match`"),
    ("order of nodes", "role A[2] { }\ninvariant i { forall a in A, b in A: (1, a) <= (2, b) }",
     "D307 2:38 (1, a) <= (2, b)", "compare node indices instead: `p.index`"),
    ("option as a node", "message M\nrole A { var p: option<A> = none\n action a { send M to p } }",
     "D301 3:23 p", "unwrap the option with `?`, or use `match`"),
    ("a member of another type", "var s: set<0..3> = {}\ninvariant a { true in s }", "D307 2:15 true in s",
     "the right operand must be a set, a sequence or a bag of values of the left one's type"),
    ("+ of sets", "var s: set<0..3> = {}\naction a { s := s + {1} }", "D307 2:17 s + {1}",
     "use `union` to combine sets"),
    ("arguments", "fun f(a: 0..3): 0..3 = a\nvar x: 0..3 = f(1, 2)", "D311 2:15 f(1, 2)",
     "it is declared as `f(a: 0..3)`"),
    ("greatest of a set", VAR + "action a { x := max({x, 2}) }", "D311 2:17 max({x, 2})",
     "write `max(x for x in {x, 2})`"),
    ("sum of a set", VAR + "action a { x := sum({x, 2}) }", "D201 2:17 sum",
     "write `sum(x for x in {x, 2})`"),
    ("no message", "var m: option<message> = none", "D305 1:15 message",
     "declare one, or use another type"),
    ("no node", "var n: map<Node, bool>", "D305 1:12 Node", "declare one, or use another type"),
    ("missing case", "fun f(o: option<0..3>): 0..3 = match o { some(x) => x }",
     "D313 1:32 match o { some(x) => x }", "add the missing cases, or `else => …`"),
    ("a variable's name in an arm", VAR + "invariant i { match some(1) { some(x) => true, none => false } }",
     "D203 2:36 x", "to compare, write `== x`; to bind, rename it and its uses, for example to `x2`"),
    ("the caller's name in what is left out", "fun f(n: 0..3, k: 0..3 = a): 0..6 = n + k\n"
     "invariant i { forall a in 0..3: f(a) >= a }", "D201 1:26 a", ""),
    ("value of a field that is always given", "record R { a: 0..3 = true }\nvar r: R = R(1)",
     "D301 1:22 true", "write `if … then 1 else 0`"),
    ("value of a field that is never sent", "message M(a: 0..3 = b)", "D201 1:21 b", ""),
    ("assigned constant", "const N = 1\naction a { N := 2 }", "D320 2:12 N", ""),
    ("first values in a circle", "var x: 0..3 = y\nvar y: 0..3 = x", "D204 1:5 x", ""),
    ("another node", ROLES.replace("y := n", "y := a.y"), "D501 4:27 y",
     "send a message, or use a top-level `var`; only properties can read every node"),
    ("ghost in code", VAR + "ghost g: 0..3 = 0\naction a { x := g }", "D502 3:17 g",
     "declare `g` as `var`, or use it in properties and other ghosts only"),
    ("break in atomic", "role A { process { loop { atomic { break } } } }", "D505 1:36 break",
     "move it after the block, inside an `if`"),
    ("await in an action", VAR + "action a { await x == 1 }", "D505 2:12 await x == 1",
     "move the code to a role's `process`, or to a handler with threads: `on[1] M { … }`"),
    ("sync in a crash", "role A { buffered x: bool = true\n on crash { sync x } }",
     "D511 2:13 sync x", "call `sync` before the crash, for example before the node sends its reply"),
    ("called sync in a crash", "role A { buffered x: bool = true\n proc p(b: bool) { if b { sync } }\n"
     "proc q() { p(true) }\n on crash { if x { q() } } }", "D511 4:20 q()",
     "call `sync` before the crash, for example before the node sends its reply"),
    ("old outside", VAR + "invariant i { x >= old(x) }", "D601 2:20 old(x)",
     "to use an earlier value elsewhere, record it in a `ghost` variable"),
]  # fmt: skip


def test_a_mapping_without_a_value(spec: Write) -> None:
    path = spec('refines r of "x.dsm" { x = }')
    path.with_name("x.dsm").write_text(VAR)
    assert [(p.code, p.help) for p in found(path)] == [("D102", "add the missing right-hand side")]


def test_a_property_may_be_called_as_a_type_is(spec: Write) -> None:
    """Nobody speaks of it in the spec, and `mutex` is what many would call it."""
    text = "role A { var l: mutex }\ninvariant mutex { forall a in A: a.l.holder == none }"
    assert not found(spec(text))


@pytest.mark.parametrize(
    ("text", "place", "help"), [p[1:] for p in PLACES], ids=[p[0] for p in PLACES]
)
def test_one_mistake_one_place_one_suggestion(
    text: str, place: str, help: str, spec: Write
) -> None:
    problems = found(spec(text))
    assert len(problems) == 1, render_all(problems)
    (problem,) = problems
    line, column = problem.span.source.position(problem.span.start)
    assert f"{problem.code} {line}:{column} {problem.span.text}" == place
    assert problem.help == help
    shown = render(problem).splitlines()
    row = next(i for i, one in enumerate(shown) if one.strip().startswith("^") or " ^" in one)
    start = shown[row].index("^")
    wrong = problem.span.text
    assert shown[row - 1][start : start + len(wrong)] == wrong
    assert shown[row][start:].split(" ")[0] == "^" * max(1, len(wrong))


@pytest.mark.parametrize(
    ("text", "help"),
    [
        ("a: x == 1 ~> x == 2", "write `name: p leads to q`"),
        ("var m: map<0..1, 0..1> = [k in 0..1 |-> 0]", "write a map as `[k: e for k in S]`"),
    ],
)
def test_signs_of_others_in_whose_place_nothing_can_be_put(
    text: str, help: str, spec: Write
) -> None:
    assert found(spec(VAR + text))[0].help == help


def test_every_mistake_is_reported_once(spec: Write) -> None:
    text = VAR + "action a when x = 0 { y := 1 }\naction b { x := true }\ninvariant i { z > 0 }\n"
    assert [(p.code, p.span.line) for p in found(spec(text))] == [
        ("D102", 2), ("D301", 3), ("D201", 4),
    ]  # fmt: skip


def test_a_forgotten_brace_hides_no_other_mistake(spec: Write) -> None:
    text = ROLES.replace("y := n }", "y := n") + "invariant i { z > 0 }\n"
    assert [(p.code, p.span.text) for p in found(spec(text))] == [("D103", "{"), ("D201", "z")]


def test_lines_may_stand_anywhere_if_the_braces_have_partners(spec: Write) -> None:
    text = (
        VAR + "role R {\nvar y: bool = true\naction a {\nx := 1\n}\n    }\ninvariant i { x < 4 }\n"
    )
    assert not found(spec(text))


def test_a_word_that_is_no_name_is_reported_once(spec: Write) -> None:
    text = (
        "var set: set<0..3> = {}\naction a when set == {} { set := {1} }\naction b { set += 2 }\n"
    )
    assert [(p.code, p.span.line) for p in found(spec(text))] == [("D105", 1)]


def test_what_a_broken_part_declares_is_not_unknown(spec: Write) -> None:
    problems = found(spec("var x: 0..3 == 0\naction a { x := 1 }"))
    assert [p.code for p in problems] == ["D102"]


# ---------------------------------------------------------------- drawing


def shown(text: str, start: int, end: int) -> list[str]:
    problem = Diagnostic("D201", "m", Span(Source("f.dsm", text), start, end), "here")
    return render(problem).splitlines()


def test_carets_stand_under_the_words() -> None:
    assert shown("one two three", 4, 7)[1:] == ["  --> f.dsm:1:5", "   1 | one two three",
                                               "           ^^^ here"]  # fmt: skip


def test_tabs_take_their_columns() -> None:
    line, carets = shown("\tone\ttwo", 5, 8)[2:]
    assert line[carets.index("^") :].startswith("two")


def test_wide_characters_take_two_columns() -> None:
    carets = shown("# 錯 two", 4, 7)[3]
    assert carets.index("^") == len("   1 | ") + len("# xx ")


@pytest.mark.parametrize("at", [0, 500, 990])
def test_a_long_line_is_cut_around_the_carets(at: int) -> None:
    text = "x" * at + "WRONG" + "y" * (1000 - at)
    line, carets = shown(text, at, at + 5)[2:]
    assert len(line) <= 120
    assert line[carets.index("^") :].startswith("WRONG")
    assert ("…" in line[: carets.index("^")]) == (at > 0)
    assert line.endswith("…") == (at < 990)


# ---------------------------------------------------------------- files


def test_windows_line_ends_and_a_byte_order_mark_are_no_mistake(tmp_path: Path) -> None:
    path = tmp_path / "a.dsm"
    path.write_bytes(b"\xef\xbb\xbfspec a\r\nvar x: 0..1 = 0\r\naction a { x := 1 }\r\n")
    (job,) = load(path)
    assert check(job).statistics.states == 2


def test_a_place_in_a_file_with_windows_line_ends(tmp_path: Path) -> None:
    path = tmp_path / "a.dsm"
    path.write_bytes(b"spec a\r\nvar x: 0..1 = 0\r\naction a { x := y }\r\n")
    (problem,) = found(path)
    assert problem.span.source.position(problem.span.start) == (3, 17)
    assert "\r" not in render(problem)


def test_a_file_that_is_not_text(tmp_path: Path) -> None:
    path = tmp_path / "a.dsm"
    path.write_bytes(b"spec a\n\xff\xfe")
    assert [p.code for p in found(path)] == ["D702"]


@pytest.mark.parametrize(("name", "code"), [("none.dsm", "D701"), (".", "D701")])
def test_a_file_that_is_not_there(name: str, code: str, tmp_path: Path) -> None:
    assert [p.code for p in found(tmp_path / name)] == [code]


def test_a_file_that_imports_itself(spec: Write) -> None:
    (problem,) = found(spec('spec a\nimport "spec.dsm"'))
    assert (problem.code, problem.span.text) == ("D703", '"spec.dsm"')


def test_deep_nesting_is_a_mistake_not_a_crash(spec: Write) -> None:
    (problem,) = found(spec(f"var x: 0..3 = {'(' * 50000}0{')' * 50000}"))
    assert problem.code == "D104"


def test_an_expectation_of_nothing(spec: Write) -> None:
    (problem,) = found_in_check(spec("invariant small { true }\nmodel m { expect smal holds }"))
    assert (problem.code, problem.help) == ("D407", "did you mean `small`?")
    assert problem.span.text == "smal"


def test_an_expectation_of_nothing_beside_other_mistakes(spec: Write) -> None:
    """All of them are told at once; what the tool names itself is known."""
    text = (
        "const N = 1\nlaw small(x in 0..N) { x <= N }\n"
        "model m {\n  const M = 2\n  expect small holds\n  expect smal holds\n"
        "  expect no_range_error holds\n  expect assert_line_3 holds\n}"
    )
    assert [(p.code, p.span.text) for p in found_in_check(spec(text))] == [
        ("D201", "M"), ("D407", "smal"),
    ]  # fmt: skip


@pytest.mark.parametrize(
    ("clause", "wrong"),
    [
        ("crash A at most 1 heals", "heals"),
        ("crash A between steps forever", "forever"),
        ("partition heals asymmetric now at most 1", "now"),
        ("crash at most 1", "crash"),
        ("lose M at most 1", "lose"),
    ],
)
def test_the_word_of_a_fault_that_is_wrong(spec: Write, clause: str, wrong: str) -> None:
    text = "network synchronous\nmessage M\nrole A[2] { on M { skip } }\nfaults { %s }"
    (problem,) = found(spec(text % clause))
    assert (problem.code, problem.span.text) == ("D405", wrong)


@pytest.mark.parametrize("text", ['import "none.dsm"', 'model m of "none.dsm" { expect all hold }'])
def test_the_name_of_a_file_that_is_not_there(spec: Write, text: str) -> None:
    (problem,) = found(spec(text))
    assert (problem.code, problem.span.text) == ("D701", '"none.dsm"')


def found_in_check(path: Path) -> tuple[Diagnostic, ...]:
    with pytest.raises(Mistakes) as caught:
        check(load(path)[0])
    return caught.value.diagnostics


MISTAKEN = [
    ("role C { action n when n == 0 { n := 1 }\n var n: 0..1 = 0 }", "D202"),
    ("role C { timeout n when n == 0 { n := 1 }\n var n: 0..1 = 0 }", "D202"),
    ("type Cell = 1..2 record Top { cell: 0..1 }\n"
     "object stack<V> {\n var items: seq<V> = []\n fun push(v: V) = items + [v]\n}\n"
     "history g: stack<Cell> = [c for c in 1..2]", "D102"),
]  # fmt: skip


@pytest.mark.parametrize(("text", "code"), MISTAKEN)
def test_what_follows_a_mistake_is_no_bug(
    spec: Callable[[str], Path], text: str, code: str
) -> None:
    with pytest.raises(Mistakes) as found:
        compile_job(load(spec(f"spec s\n{text}\n"))[0])
    assert code in [problem.code for problem in found.value.diagnostics]


@pytest.mark.parametrize(
    ("given", "says"), [("N=", "no value for `N`"), ("N", "no value"), ("=3", "no name")]
)
def test_a_constant_without_a_value(spec: Callable[[str], Path], given: str, says: str) -> None:
    """What the command line lacks is said of the command line."""
    with pytest.raises(Mistakes) as found:
        load(spec("spec s\nconst N = 1\nvar x: 0..N = 0\n"), Overrides((given,), None))
    (problem,) = found.value.diagnostics
    assert says in problem.message


def test_who_cannot_see_a_node(spec: Callable[[str], Path]) -> None:
    """An action of no node is none's code."""
    text = "role P { var x: bool }\naction a when P.1.x { skip }\n"
    with pytest.raises(Mistakes) as found:
        compile_job(load(spec(f"spec s\n{text}"))[0])
    (problem,) = found.value.diagnostics
    assert problem.message == "code outside a role cannot read `x` of a node"


@pytest.mark.parametrize(
    "text", ["role A { on", "role A { var x:\nrole B {}", "invariant i { 1 <", "const S = {1 +"]
)
def test_a_truncated_block_is_one_error(spec, text):
    assert [p.code for p in found(spec(text))] == ["D103"]


def test_an_oversized_quorum_names_the_message(spec):
    text = "message M\nrole A[2] { start { send M to self }; on 3 of M { skip } }"
    (problem,) = found(spec(text))
    assert problem.message == "a quorum of 3 needs more senders than the 2 that `M` can have"
