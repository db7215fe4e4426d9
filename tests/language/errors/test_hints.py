"""Each mistake gets one error with a true hint: the spec compiles once the hint is followed."""

import pytest

from tests.support.spec_files import list_errors
from tests.support.specs import SERVICE

SPEC = """message M(v: bool)
message Ack
enum Phase { idle, busy }
record Row { id: 0..2 }
symbols Key[2]
var x: 0..2
var s: set<0..2>
var q: seq<0..2, 2>
var m: partial_map<0..2, bool>
var phase: Phase
"""


def role(members):
    return f"role R[2] {{\n  var acks: set<R>\n  {members}\n}}"


def step(code):
    return role(f"action a {{\n    {code}\n  }}")


def process(code):
    return role(f"process {{\n    {code}\n  }}")


def edit(text, hint, old, new):
    return pytest.param(text, hint, text.replace(old, new), id=old)


def move(declaration, wrong, hint, right):
    return pytest.param(wrong(declaration), hint, right(declaration), id=declaration)


def top(declaration):
    return f"{declaration}\n{role('')}"


def model(item):
    return top(f"model all_of_it {{\n  {item}\n}}")


def faults(item):
    return top(f"faults {{ {item} }}")


CASES = [
    move("reachable done { x == 1 }", role, "belongs at the top level", top),
    move("faults { lose }", role, "belongs at the top level", top),
    move("network fifo", step, "belongs at the top level", top),
    move("invariant low { x < 2 }", model, "belongs at the top level", top),
    move("enum E { a }", step, "belongs in a role", role),
    move("on M(v) { skip }", top, "belongs in a role", role),
    move("timeout t { skip }", top, "belongs in a role", role),
    move("expect all hold", top, "belongs in a model", model),
    move("expect states 3", role, "belongs in a model", model),
    move("crash R at most 1", top, "belongs in a `faults` block", faults),
    move("broadcast Ack to R", role, "`process { … }`", process),
    move("x := 1", top, "`process { … }`", process),
    edit(step("x +=\n    broadcast Ack to R"), "nothing follows `+=`", "+=", "+= 1"),
    edit(step("x := x -\n    x := 2"), "nothing follows `-`", "x -", "x - 1"),
    edit(step("x -=\n    skip"), "nothing follows `-=`", "-=", "-= 1"),
    edit(step("x := ; broadcast Ack to R"), "nothing follows `:=`", ":= ;", ":= 1;"),
    edit(step("x := 1 + ; x := 2"), "nothing follows `+`", "+ ;", "+ 1;"),
    edit("invariant p { x == 1 or }", "nothing follows `or`", "or }", "or true }"),
    edit(
        "ltl l { x == 0 leads to x == 1 }",
        "`name: p leads to q`",
        "ltl l { x == 0 leads to x == 1 }",
        "l: x == 0 leads to x == 1",
    ),
    edit(
        "ltl l {\n  (x == 0 leads to x == 1)\n}",
        "always (p implies eventually q)",
        "(x == 0 leads to",
        "always (x == 0 implies eventually",
    ),
    edit("x == 0 leads to x == 1", "`name: p leads to q`", "x == 0", "l: x == 0"),
    edit("invariant p: x < 2", "braces", ": x < 2", " { x < 2 }"),
    edit(
        "type T = a | b(n: bool)",
        "`enum Name",
        "type T = a | b(n: bool)",
        "enum T { a, b(n: bool) }",
    ),
    edit("type T =\n  | a\n  | b", "`enum Name", "type T =\n  | a\n  | b", "enum T { a, b }"),
    edit("type T = { n: bool }", "`record Name", "type T =", "record T"),
    edit("var p: Phase | none", "`option<T>`", "Phase | none", "option<Phase>"),
    edit("var p: Phase? = none", "`option<T>`", "Phase?", "option<Phase>"),
    edit("var p: Phase = none", "`option<Phase>`", "Phase", "option<Phase>"),
    edit("var n: 0..2\ninvariant p { n != none }", "`option<0..2>`", "0..2", "option<0..2>"),
    edit("var n: option<0..2>\ninvariant p { n != x }", "`some(…)`", "!= x", "!= some(x)"),
    edit("module bank {\n}", "`spec NAME`", "module bank {\n}", "spec bank"),
    edit("package bank", "`spec NAME`", "package", "spec"),
    edit("network causal", "`fifo`", "causal", "fifo"),
    edit("message N reliable", "`fifo`", "reliable", "fifo"),
    edit("invariant p { Row(number: 1).id == 1 }", "`id`", "number", "id"),
    edit(
        "invariant p { s.exists(n => n > 0) }",
        "`exists x in S: p`",
        "s.exists(n => n > 0)",
        "exists n in s: n > 0",
    ),
    edit(
        "invariant p { s.all(n -> n > 0) }",
        "`forall x in S: p`",
        "s.all(n -> n > 0)",
        "forall n in s: n > 0",
    ),
    edit(
        "invariant p { forall(n in s, n > 0) }",
        "`forall x in S: p`",
        "(n in s, n > 0)",
        " n in s: n > 0",
    ),
    edit(
        "invariant p { s.filter(n => n > 0) == s }",
        "`{e for x in S if p}`",
        "s.filter(n => n > 0)",
        "{n for n in s if n > 0}",
    ),
    edit(step("acks += R[2]"), "`R[1]`, or `R.2`", "+= R[2]", "+= R.2"),
    edit("var k: Key = Key[0]", "`Key.1`", "Key[0]", "Key.1"),
    edit(role("on Ack { acks += sender }"), "`Ack from sender`", "on Ack", "on Ack from sender"),
    edit(role("on M(v) from R { acks += src }"), "`M(v) from src in R`", "from R", "from src in R"),
    edit(role("on Ack from p { acks += sender }"), "calls the sender `p`", "sender", "p"),
    edit(
        role("on M { assert msg.v }"), "`M(v) from p`", "M { assert msg.", "M(v) from p { assert "
    ),
    edit(role("on init { skip }"), "`on start`", "init", "start"),
    edit(role("on recover { skip }"), "`on restart`", "recover", "restart"),
    edit(role("on M(b: bool) { assert b }"), "`M(b)`", "b: bool", "b"),
    edit(process("receive { M(b: int) { assert b } }"), "`M(b)`", "b: int", "b"),
    edit(step("s := s.union({1})"), "`a union b`", ".union({1})", " union {1}"),
    edit(step("x := mod(x, 2)"), "`a mod b`", "mod(x, 2)", "x mod 2"),
    edit(step("let r = Row(id = 1)"), "`name: value`", "id =", "id:"),
    edit(
        step("match x > 0 { true => { skip } }"),
        "use `if`",
        "match x > 0 { true =>",
        "if x > 0 { if true",
    ),
    edit(role("on Ack { reply Ack to self }"), "`send M to p`", "reply", "send"),
    edit(role("") + "\ninvariant p { R.1.alive }", "`R.1.up`", "alive", "up"),
    edit(role("") + "\ninvariant p { R.1.crashed }", "`not R.1.up`", "R.1.crashed", "not R.1.up"),
    edit(
        "guarantee linearizable",
        "`history h: register<Value>`",
        "guarantee linearizable",
        "history h: register<bool>\nguarantee linearizable(h)",
    ),
    edit(
        "invariant p { max(r for r in Row).id == 2 }",
        "`choose x in S: forall y in S: x.id >= y.id`",
        "max(r for r in Row)",
        "(choose a in Row: forall b in Row: a.id >= b.id)",
    ),
    edit("enum Op { set(v: bool) }", "`set_`", "set(", "set_("),
    edit(
        "invariant p { union(x) }\nfun union(n: 0..2): bool = true", "`union_`", "union", "union_"
    ),
    edit(role("on Ack if x == 0 { skip }"), "`when`", " if ", " when "),
    edit(role("on Ack | M { skip }"), "one handler for each", " | ", " { skip }; on "),
    edit(role("timeout t after 5 { skip }"), "`timeout name when c", "after 5", "when true"),
    edit(role("on timeout { skip }"), "`timeout name when c", "on timeout", "timeout t"),
    edit(
        role("on R.1.index + 1 of Ack { skip }"), "`(e) of M`", "R.1.index + 1", "(R.1.index + 1)"
    ),
    edit(process("receive M(v) { skip }"), "`receive { M(x)", "M(v) { skip }", "{ M(v) { skip } }"),
    edit(process("receive { Ack => { skip } }"), "remove `=>`", "=> ", ""),
    edit(process("receive { on Ack { skip } }"), "remove `on`", "on Ack", "Ack"),
    edit(process("receive { Ack { skip } else { skip } }"), "`timeout { … }`", "else", "timeout"),
    edit(step("self.send(Ack)"), "`send Ack to self`", "self.send(Ack)", "send Ack to self"),
    edit(step("send Ack -> self"), "`to`", "->", "to"),
    edit(step("let r = Row{id: 1}"), "`R(a: 1)`", "{id: 1}", "(id: 1)"),
    edit(step("const n = 1"), "`let x = e`", "const", "let"),
    edit(
        step("let n = q.pop()"), "`let x = q.first; q.remove(0)`", "q.pop()", "q.first; q.remove(0)"
    ),
    edit(step("m.delete(1)"), "`m -= 1`", "m.delete(1)", "m -= 1"),
    edit(
        step("let all = m.values()"), "`bag(m[k] for k in m)`", "m.values()", "bag(m[k] for k in m)"
    ),
    edit(step("q := q.reverse"), "`q.reverse()`", "reverse", "reverse()"),
    edit(step("match phase { idle => { skip } _ => { skip } }"), "`else`", "_ =>", "else =>"),
    edit(step("match phase { idle => skip, busy => skip }"), "in braces", "skip", "{ skip }"),
]


@pytest.mark.not_in_ci(but=[">", "guarantee linearizable", "invariant low { x < 2 }"])
@pytest.mark.parametrize(("wrong", "hint", "repaired"), CASES)
def test_following_the_hint_repairs_the_spec(spec, wrong, hint, repaired):
    (error,) = list_errors(spec(SPEC + wrong))
    assert hint in error
    assert list_errors(spec(SPEC + repaired)) == []


def test_a_node_cannot_read_the_only_node_of_another_role(spec):
    (error,) = list_errors(spec(f"{SPEC}role Db {{ var n: 0..2 }}\n{step('x := Db.n')}"))
    assert "cannot read `n`" in error


def test_a_syntax_error_elsewhere_keeps_the_hint_for_a_sender(spec):
    errors = list_errors(spec(SPEC + role("on Ack { acks += sender }") + "\nconst N ="))
    assert "from sender" in errors[0]


@pytest.mark.not_in_ci(but=["<Client, Server", "db.read", "rpc.dsm"])
@pytest.mark.parametrize(
    ("right", "wrong", "hint"),
    [
        ("db.write", "db.put", "does not fit it: the operations of `db` are `begin`, `commit`,"),
        ("db.read", "db.get", "`rollback`, `read`, `scan`"),
        ("<Client, Server", "<Server, Client", "argument 2 of `RemoteCall` must be `Server`"),
        ("; lose", ", lose", "separate faults with `;`"),
        ("; lose", " lose", "separate faults with `;`"),
        ("r == some(true)", "r", "`r == some(true)`"),
        ("    0..1", "    0..", "nothing follows `..`"),
        ('import "std/rpc.dsm"', "", 'add `import "std/rpc.dsm"`'),
        ("serializable", "repeatable_read", "are `read_committed`, `snapshot_isolation`,"),
        ("(Server, true)", "(true)", "`api.call(server, request)`"),
        ("api.Call", "api", "`api.Call` and `api.Reply`"),
        ("db.rows[0] := 1", "db.write(0, 1)", "`db.rows[k] := v`"),
    ],
)
def test_a_mistake_in_a_service_gets_one_hint(spec, right, wrong, hint):
    (error,) = list_errors(spec(SERVICE.replace(right, wrong)))
    assert hint in error


@pytest.mark.parametrize("name", ["seen", "clock", "timer"])
@pytest.mark.parametrize("type", ["map[R, bool]", "Map<R, bool>", "map<R bool>", "[R]bool"])
@pytest.mark.parametrize(
    "text",
    [
        role("var NAME: TYPE = false\naction a { NAME[self] := not NAME[self] }"),
        role("var NAME: TYPE = false") + "\ninvariant p { forall r in R: r.NAME[r] }",
        step("var NAME: TYPE = false\nNAME[self] := true"),
        "component C {\nvar NAME: TYPE\n}\n" + role("use c: C\naction a { assert c.NAME[self] }"),
    ],
)
def test_a_wrong_type_does_not_undeclare_its_variable(spec, text, type, name):
    errors = list_errors(spec(text.replace("NAME", name).replace("TYPE", type)))
    assert len(errors) == 1, errors
