"""Protocols that calculate with chosen integers, for the symbolic engine.

Their type `Amount` is `LOW..HIGH`. It has a few values, and the specs stay valid if these constants are
given a real width. In a template, `$name` stands for a random entry of the table with that name.
"""

from __future__ import annotations

import re

from dsmc.histories.isolation.levels import LEVELS
from tests.support.guarantees import GUARANTEES, OF_REGISTERS

AMOUNT = "type Amount = LOW..HIGH"
_RANGES = ((0, 3), (-2, 1), (-2, 2), (1, 4), (-3, 0), (0, 2), (-1, 1), (-4, 4), (0, 8), (-7, 1))

_TABLES = {
    "constant": ("0", "1", "2", "(-1)", "LOW", "HIGH", "(HIGH div 2)", "(HIGH - 1)"),
    "divisor": ("2", "2", "3", "(-2)", "(-3)"),
    "compare": ("<", "<=", "==", "!=", ">", ">="),
    "int": (
        *("$name",) * 5,
        *("($name + $int)", "($int - $name)", "($name + $constant)") * 2,
        "(-$name)",
        "($divisor * $name)",
        "(2 * $name - 3 * $name)",
        *("($int div $divisor)", "($int mod $divisor)") * 2,
        *("((5 * $name - $name) div $divisor)", "((5 * $name + $name) mod $divisor)"),
        "($name * ($name mod 2))",
        "($name div (1 + $name mod 2))",
        *("($name << 2)", "($name >> 1)", "($name * 2 ** ($name mod 3))"),
        "$product",
        "min($int, $name)",
        "max($int, $constant)",
        "(if $bool then $name else $int)",
    ),
    "product": (
        *("($name * $name)",) * 3,
        "(($name + $constant) * ($name - $name))",
        "($name * $name * $name)",
        "($name * $name div $divisor)",
        "($int div ($name - LOW + 1))",
        "($name mod ($name - HIGH - 1))",
    ),
    "bool": (
        *("$int $compare $name", "$int $compare $constant") * 4,
        "($bool and $bool)",
        "($bool or $bool)",
        "$name in $constant..$int",
        "$name in {LOW, 1}",
        "($name, $name) <= ($name, $constant)",
    ),
    "amount": (
        *("$name",) * 4,
        *("max(LOW, min(HIGH, $int))", "LOW + $int mod (HIGH - LOW + 1)") * 2,
        "min($name, $name)",
    ),
    "domain": (
        *("Amount",) * 6,
        "LOW..$state",
        "$state..HIGH",
        "$state + 1..HIGH",
        "$state..$state",
        "Amount where $bool",
    ),
    "step": (
        *("$target := $amount",) * 6,
        *("if $int in LOW..HIGH { $step }", "require $bool; $step", "flag := $bool") * 2,
        *("if true { let t = $int; require t in LOW..HIGH; $target := t }",) * 3,
        *("if true { let t = $divisor * $name + $constant; require t in LOW..HIGH; $target := t }",)
        * 2,
        "if true { let t = $product; require t in LOW..HIGH; $target := t }",
        "require $name mod $divisor == 0; $step",
        "if $bool { $step } else { $step }",
        "either { $step } or { $step }",
        "assert $bool or $bool; $step",
    ),
    "risky step": (
        "$target := $int",
        "$target += 1",
        "flag := 2 div $name > 0",
        "flag := [1, 0][$name] == 1",
        "assert $bool; $target -= 1",
    ),
}

#: Collections of collections, whose order depends on their types: both kinds, and two elements.
_NESTED = (
    ("set", "seq<Amount>", "[$name, $name]", "[$name]"),
    ("set", "seq<Amount, 2>", "[$name, LOW]", "[LOW, $name]"),
    ("bag", "seq<Amount, 2>", "[$name, LOW]", "[LOW, $name]"),
    ("bag", "bag<Amount>", "[$name, HIGH]", "[$name]"),
    ("set", "set<Amount>", "{$name, HIGH}", "{$name}"),
)
#: For a variable `box` of each type: its first value, the statements that change it, and tests of it.
_CONTAINERS = {
    "option<Amount>": (
        "none",
        (
            "box := some($amount)",
            "if box != none { $target := box?; box := none }",
            "match (box, $name) { (some(e), == e) => { box := none }"
            " (some(e), _) => { $target := e } (none, _) => { skip } }",
        ),
        ("box == some($name)", "(box != none and box? $compare $int)"),
    ),
    "set<Amount>": (
        "{}",
        ("box += $name", "box -= $name", "box := box union {$name, $name}", "$loop", "$take"),
        ("$name in box", "box.len == 2", "box subset {$name, LOW}", "box == {$name}", "$fold"),
    ),
    "set<(Amount, 0..9999)>": (
        "{}",
        ("box += ($name, 1)", "box -= ($name, 1)", "for e in box { $target := e.0 }"),
        ("($name, 1) in box", "box.len == 2", "(exists e in box: e.0 $compare $name)"),
    ),
    "bag<Amount, 3>": (
        "[]",
        ("if box.len < 2 { box += $name }", "if x in box { box -= x }", "$loop", "$take"),
        ("$name in box", "box == [$name, $name]", "$fold", "$fold"),
    ),
    "seq<Amount, 2>": (
        "[]",
        (
            "if box.len < 2 { box += $name }",
            "if box != [] { $target := box.first; box.remove(0) }",
            "box := [$name, $name]",
            "$loop",
        ),
        ("$name in box", "box == [$name]", "(x in 0..box.len - 1 and box[x] > y)", "$fold"),
    ),
    "seq<bag<Amount, 2>, 1>": (
        "[]",
        (
            "box := [[$name, $name]]",
            "if box != [] { for e in box.first { $target := e } }",
            "if true { var p: Flags = [true]; p += $bool;"
            " var seen: map<Flags, bool> = [k: false for k in Flags];"
            " seen[p] := p in Flags; flag := seen[[false, true]] }",
        ),
        ("box == [[$name, $name]]", "(exists e in box: $name in e)"),
    ),
    **{
        f"{outer}<{inner}>": (
            "{}" if outer == "set" else "[]",
            (
                f"var p: {inner} = {pair}; var q: {inner} = {other}; require box.len == 0;"
                " box += p; box += q",
                "for e in box { for n in e { $target := n } }",
                "if box.len > 0 { $target := max(n for n in (choose e in box: true)) }",
            ),
            (
                "(box.len > 0 and (choose e in box: true).len == 1)",
                "(box.len > 0 and $name in (choose e in box: true))",
            ),
        )
        for outer, inner, pair, other in _NESTED
    },
    "map<bool, Amount>": (
        "[k: LOW for k in bool]",
        ("box[$bool] := $amount", "$target := box[flag]"),
        ("box[true] $compare box[false]", "box[flag] $compare $int"),
    ),
    "partial_map<0..1, Amount>": (
        "{}",
        ("box[$name mod 2] := $amount", "box -= $name mod 2"),
        ("box.get(0) == some($name)", "($name mod 2) in box"),
    ),
    "(Amount, Amount)": (
        "(LOW, HIGH)",
        ("box := ($amount, $name)", "box := max(box, ($name, $name))"),
        ("box < ($name, $name)", "box.0 $compare $int"),
    ),
}
_OF_CONTAINERS = {
    "loop": ("for e in box { $target := e }", "for e in box where e > x { flag := not flag }"),
    "take": ("if box.len > 0 { pick e in box; $target := e }",),
    "fold": (
        "sum(e for e in box) $compare $int",
        "(forall e in box: e $compare $name)",
        "count(e for e in box if e $compare $name) == 1",
        "(box.len > 0 and max(e for e in box) $compare $name)",
        "(box.len > 0 and (choose e in box: true) $compare $name)",
    ),
}
_PROPERTIES = (
    "invariant NAME { $claim }",
    "reachable NAME { not ($claim) }",
    "quiescent NAME { $claim }",
    "quiescent NAME { $claim }",
    "transition NAME { old($claim) implies ($claim) }",
)


class _Writer:
    """Expands templates. `states` are the variables of type `Amount`, and `chosen` the local names."""

    def __init__(self, rng, states, chosen=(), **tables):
        self._rng = rng
        names = {"name": (*states, *chosen, *chosen), "state": states, "target": states}
        self._tables = _TABLES | _OF_CONTAINERS | names | tables

    def expand(self, template, depth=3):
        def fill(match):
            table = match[1]
            if depth <= 0 and table in ("int", "bool", "step"):
                leaves = {"int": "$name", "bool": "$name $compare $name", "step": "skip"}
                return self.expand(leaves[table], depth)
            is_risky = table == "step" and self._rng.random() < 0.04
            options = self._tables["risky step" if is_risky else table]
            return self.expand(self._rng.choice(options), depth - 1)

        return re.sub(r"\$([a-z]+)", fill, template)


def _write_head(rng, name, most):
    low, high = rng.choice([(low, high) for low, high in _RANGES if high - low < most])
    return f"spec {name}\nconst LOW = {low}\nconst HIGH = {high}\n{AMOUNT}\n"


def _write_properties(rng, writer):
    """Return properties of each kind, most of which few states violate."""
    templates = rng.sample(_PROPERTIES, rng.randint(2, 4))
    lines = [one.replace("NAME", f"claim{n}") for n, one in enumerate(templates)]
    lines += ["no deadlock\nfinal { $claim }"] * (rng.random() < 0.3)
    lines += ["model bounded { explore while $bound }"] * (rng.random() < 0.12)
    return writer.expand("".join(f"{line}\n" for line in lines))


def write_amounts(rng, *, has_properties=False):
    """Two or three actions on shared variables. Without a container, they may go on for ever."""
    container = rng.choice([*_CONTAINERS, *[None] * 6])
    start, updates, tests = _CONTAINERS.get(container, ("", (), ()))
    tables = {
        "step": (*_TABLES["step"], *updates * 5),
        "bool": (*_TABLES["bool"], *tests * 2),
        "claim": ("$bool or $bool", "$bool or $bool or flag", "$bool or $bool or $bool"),
        "bound": ("$bool", "$bool or $bool", "not flag", "steps < 1 or flag"),
    }
    outside, inside = (_Writer(rng, ("x", "y"), chosen, **tables) for chosen in ((), ("v",)))
    first = rng.choice(("= LOW", "= HIGH", "in Amount", "in Amount"))
    is_endless = not container and rng.random() < 0.4
    text = _write_head(rng, "amounts", 4 if container or is_endless else 9)
    text += f"var steps: 0..2 = 0\nvar flag: bool = {rng.choice(('false', 'true'))}\n"
    text += f"var x: Amount {first}\nvar y: Amount = {rng.choice(('LOW', 'HIGH', 'x'))}\n"
    text += f"var box: {container} = {start}\n" * bool(container)
    counts = "require steps < 2; steps += 1; " * (not is_endless)
    for number in range(rng.choice((2, 2, 3))):
        domain = rng.choice(_TABLES["domain"])
        update = rng.choice(updates) if updates and number == 0 else "$step"
        update += "; $target := v" * (rng.random() < 0.4)
        template = rng.choice(
            (
                f"fair action act{number}(v in {domain}) {{ {counts}{update}; $step }}",
                f"fair action act{number}(v in {domain}) when $bool {{ {counts}{update} }}",
                f"fair action act{number} {{ {counts}$target := $state; pick v in {domain}; {update} }}",
            )
        )
        text += inside.expand(template) + "\n"
    text += "type Flags = bag<bool, 2>\n" * ("Flags" in text)
    return text + (_write_properties(rng, outside) if has_properties else "")


def write_transfers(rng, *, has_properties=False):
    """Symmetric peers send amounts to each other, through a network with faults."""
    field, value, bound = rng.choice(
        (
            ("Amount", "$amount", "let v = sent"),
            ("Amount", "v", "let v = sent"),
            ("option<Amount>", "some(v)", "let v = sent?"),
            ("(bool, Amount)", "($bool, v)", "let v = sent.1"),
        )
    )
    faults = ("lose at most 1", "duplicate at most 1", "duplicate", "lose", "crash Peer at most 1")
    fault = rng.choice((*faults, "restart Peer at most 1", "partition at most 1", *[""] * 5))
    body = f"""message Transfer(sent: {field})
network {rng.choice(("unordered", "unordered", "fifo"))}
var offers: 0..2 = 0
role Peer[2] {{
  {rng.choice(("var", "stable"))} held: Amount = {rng.choice(("LOW", "HIGH"))}
  var flag: bool = false
  action offer(v in $domain) when offers < {1 if fault else 2} {{
    offers += 1
    broadcast Transfer({value}) to {rng.choice(("others", "others", "Peer" if fault else "{self}"))}
    {rng.choice(("", "", "$step"))}
  }}
  on Transfer(sent) {{ {bound}; $step }}
}}
faults {{ {fault} }}
"""
    text = _write_head(rng, "transfers", 3) + _Writer(rng, ("held",), ("v",)).expand(body, 2)
    claims = (
        "forall p in Peer: forall q in Peer: ($bool or $bool)",
        "exists p in Peer: forall q in Peer: (p.flag or $bool)",
    )
    outside = _Writer(
        rng,
        ("p.held", "q.held"),
        claim=claims,
        bound=("forall p in Peer: not p.flag", "exists p in Peer: p.held != HIGH"),
    )
    return text + (_write_properties(rng, outside) if has_properties else "")


# ---------------------------------------------------------------- time

#: Conditions on a choice `v` that have test points.
_TESTS_OF_CHOICES = {
    "term": (
        *("v", "v", "(v + $state)", "($state - v)", "($divisor * v + $constant)"),
        *("(v div $divisor)", "(v + (3 * v + $state) div $divisor)", "((v - $state) mod $divisor)"),
        *("min(v, $state)", "max($constant, $state - v)", "(if flag then v else -v)"),
        *("fee(v)", "(v * (1 + $state mod 2))", "(let w = v + 1: w - $constant)"),
    ),
    "limit": (*("$state", "$constant") * 3, "($state - $state)", "fee($state)"),
    "test": (
        *("$term $compare $limit",) * 8,
        *("($test and $test)", "($test or $test)", "not ($test)", "(flag implies $test)"),
        *("v in $limit..$limit", "v in {LOW, $state}", "(v, flag) == ($state, true)"),
        *("(cap != none and v $compare cap?)", "cap == some(v)", "v in log"),
        *("(forall e in log: e $compare v)", "(exists u in LOW..HIGH: u > $state and u + v == 1)"),
        "fee(v + 1) $compare $limit",
    ),
}
TESTED_STATE = """var x: Amount in Amount
var y: Amount = HIGH
var flag: bool = false
var cap: option<Amount> = none
var log: seq<Amount, 1> = []
fun fee(n: Amount): Amount = n div 2
"""


def write_test_of_choice(rng):
    """Return a condition on `v` and the variables of `TESTED_STATE`."""
    return _Writer(rng, ("x", "y"), **_TESTS_OF_CHOICES).expand("$test", 9)


def write_timed_amounts(rng):
    """Time, or a property with `enabled`, depends on whether some amount lets a step run."""
    test, other = write_test_of_choice(rng), write_test_of_choice(rng)
    step = rng.choice(
        (
            f"deadline take(v in $domain) when not done and {test} {{ done := true; y := v }}",
            f"deadline take(v in Amount where {test}) when not done {{ done := true; y := v }}",
            f"punctual process {{ sleep 1; pick v in $domain where {test}; done := true; y := v }}",
            f"punctual process {{ pick v in $domain; sleep 1; await {test}; done := true }}",
            f"fair action take(v in $domain) when not done {{ require {test}; done := true; y := v }}",
            f"fair action take {{ pick v in $domain; y := v; require {test}; done := true }}",
        )
    )
    domains = ("Amount", "Amount", "LOW..$state", "$state..HIGH", "$state + 1..$state")
    text = f"""{TESTED_STATE}role Till {{
  var done: bool = false
  timer day: 0..2 = 2
  {step}
}}
fair action prepare(v in Amount) when cap == none and {other} {{ cap := some(v); log += v; flag := v > x }}
invariant in_time {{ Till.1.day > 0 or Till.1.done or $state $compare $constant }}
"""
    if "action take" in step:
        arguments = rng.choice(("", "($constant)", "($state)")) * ("take(" in step)
        text += (
            f"invariant able {{ enabled(Till.1.take{arguments}) or $state $compare $constant }}\n"
        )
    writer = _Writer(rng, ("x", "y"), domain=domains, constant=("0", "LOW", "HIGH"))
    return _write_head(rng, "timed", 5) + writer.expand(text)


#: Code whose constraints mostly form zones: clocks that advance, timers that run down, and expiry times.
_DIFFERENCES = {
    "constant": ("LOW", "HIGH", "(LOW + 1)", "(HIGH - 1)"),
    "gap": ("0", "1", "2", "(-1)"),
    "bool": (
        *("$state $compare $state", "$state $compare $constant") * 3,
        *("$state - $state $compare $gap", "$state + $gap $compare $state") * 2,
        *("($bool and $bool)", "($bool or $bool)", "flag"),
        "(exists e in due: e $compare $state)",
    ),
    "update": (
        *("$state := $constant", "$state := $state") * 2,
        *("$state := min(HIGH, $state + 1)", "$state := max($state, $state)"),
        *("$state := LOW + HIGH - $state", "flag := $bool", "if $bool { $update }"),
        *("if due.len < 2 { due += $state }", "if x in due { due -= x }"),
        "for e in due { if e $compare $state { z := e } }",
    ),
    "action": (
        *(
            "fair action NAME when $bool { $update }",
            "fair action NAME when $bool { $update; $update }",
        )
        * 2,
        *("fair action NAME(v in Amount) when v $compare $state { $state := v }",) * 2,
        "fair action NAME(v in $state..$state) { $state := v; $update }",
        "fair action NAME(v in 0..HIGH - LOW) when x + v <= HIGH { x += v }",
        "fair action NAME(v in 1..HIGH - LOW) when v + y <= $state { y += v; $update }",
        "fair action NAME(v in 1..HIGH - LOW) when x - v >= $state { x -= v }",
        "fair action NAME(v in 1..HIGH - LOW) when x == LOW or v <= x - LOW"
        " { x := max(LOW, x - v); y := max(LOW, y - v) }",
        "fair action NAME(v in 1..HIGH - LOW) when $bool"
        " { x := max(LOW, x - v); y := max(LOW, y - v); z := max(LOW, z - v) }",
    ),
    "claim": ("$bool or $bool", "$bool or $bool or $bool"),
    "bound": ("$bool or $bool",),
}


def write_differences(rng):
    """A few actions that mostly compare and shift three integers, which may be far from zero."""
    low = rng.choice((0, 0, -2, 1000, 10**12, 2**59 - 2))
    writer = _Writer(rng, ("x", "y", "z"), **_DIFFERENCES)
    actions = (
        writer.expand("$action", 9).replace("NAME", f"act{n}") for n in range(rng.randint(2, 4))
    )
    starts = [rng.choice(("= LOW", "= HIGH", "in Amount")) for _ in "xy"]
    return f"""spec differences
const LOW = {low}
const HIGH = {low + rng.choice((3, 4))}
{AMOUNT}
var x: Amount {starts[0]}
var y: Amount {starts[1]}
var z: Amount = HIGH
var flag: bool = false
var due: bag<Amount, 2> = []
{chr(10).join(actions)}
{_write_properties(rng, writer)}"""


# ---------------------------------------------------------------- machine words

#: The ends of `Word`. The C engine declines the first two, and arithmetic soon leaves the others.
_WORDS = ((0, 2**64 - 1), (-(2**63), 2**63 - 1), (-(2**60), 2**60 - 1), (0, 2**32 - 1))


def write_words(rng):
    """A few amounts select values near the ends of a machine word, which sums and products overflow."""
    first, last = rng.choice(_WORDS)
    tables = {
        "operand": ("a", "b", "a", "b", "FIRST", "LAST", "(LAST div 3)", "(LAST - v mod 3)", "v"),
        "result": (
            *("($operand + $operand)", "($operand - $operand)", "(-$operand)"),
            *("(a * b)", "($operand * $divisor)", "($operand * 6364136223846793005 + 1)"),
            *("($result div $divisor)", "($result div SIZE)", "min($result, $operand)"),
        ),
        "word": (*("($result - FIRST) mod SIZE + FIRST",) * 5, "max(FIRST, min(LAST, $result))"),
        "update": (
            *("$target := $word",) * 8,
            "if $result $compare $operand { $target := $word }",
            "$target := $result",
        ),
        "claim": ("a + b $compare a or steps < 2", "a * b $compare LAST or a - b $compare FIRST"),
        "bound": ("steps < 2",),
    }
    writer = _Writer(rng, ("a", "b"), **tables)
    text = f"""const FIRST = {first}
const LAST = {last}
const SIZE = LAST - FIRST + 1
type Word = FIRST..LAST
var steps: 0..2 = 0
var a: Word = {rng.choice(("FIRST", "LAST", "1"))}
var b: Word = {rng.choice(("LAST - 1", "LAST div 2 + 1"))}
fair action mix(v in 0..2) when steps < 2 {{ steps += 1; $update }}
fair action flip(v in Amount) when steps < 2 and v != 0 {{ steps += 1; $update }}
"""
    return _write_head(rng, "words", 4) + writer.expand(text, 9) + _write_properties(rng, writer)


# ---------------------------------------------------------------- histories

_REGISTER = (
    "pick v in Amount; begin h.write(v); $store; end h.write",
    "begin h.read; end h.read -> $seen",
)
_ORDERS = ("linearizable", "linearizable", "sequential")
_TRANSACTION = "h.begin; h.read($key, $seen); pick v in Amount; h.write($key, v); $store; h.commit"
#: The guarantees of each history, and two operations on it. Some variations of them are wrong.
HISTORIES = {
    "register<Amount> = LOW": ((*_ORDERS, *OF_REGISTERS), *_REGISTER),
    "register<Amount> = HIGH": (_ORDERS, *_REGISTER),
    "register<Amount>": ((*_ORDERS, *OF_REGISTERS), *_REGISTER),
    "register<option<Amount>>": (
        (*_ORDERS, *OF_REGISTERS),
        "pick v in Amount; begin h.write(some(v)); $store; end h.write",
        "begin h.read; end h.read -> if used then some($seen) else none",
    ),
    "cas_register<Amount> = LOW": (
        _ORDERS,
        "pick v in Amount; begin h.cas($seen, v); $store; end h.cas -> true",
        _REGISTER[1],
    ),
    "kv<Amount, Amount> = LOW": (
        (*_ORDERS, *OF_REGISTERS),
        "pick v in Amount; begin h.put($key, v); $store; end h.put",
        "begin h.get($key); end h.get -> $seen",
    ),
    "counter": (
        _ORDERS,
        "pick v in Amount; require not used; begin h.add(v); $store; end h.add",
        "begin h.read; end h.read -> if used then $seen else 0",
    ),
    "queue<Amount>": (
        _ORDERS,
        "pick v in Amount; begin h.enqueue(v); $store; end h.enqueue",
        "begin h.dequeue; end h.dequeue -> if used then some($seen) else none; used := false",
    ),
    "set<Amount>": (
        _ORDERS,
        "pick v in Amount; begin h.add(v); $store; end h.add",
        "pick v in Amount; begin h.contains(v); end h.contains -> used and v == $seen",
    ),
    "set<Amount> = {HIGH}": (
        _ORDERS,
        "pick v in Amount; begin h.add(v); $store; end h.add",
        "begin h.read; end h.read -> if used then {$seen, HIGH} else {HIGH}",
    ),
    "broadcast<Amount>": (
        GUARANTEES,
        "pick v in Amount; require not used or v != cell; h.send(v); $store; h.deliver(v)",
        "require used; h.deliver($seen)",
    ),
    "replicas<Amount, Amount>": (
        ("strong_convergence", "convergent"),
        "pick v in Amount; h.apply(v); $store; h.show($seen)",
        "if used { h.apply(cell) }; h.show($seen)",
    ),
    "replicas<bool, Amount>": (
        ("convergent",),
        "pick v in Amount; require v $compare $constant; h.show(v)",
        "skip",
    ),
    "transactions<Amount, Amount> = LOW": (
        (*LEVELS, "no lost_update", "no write_skew"),
        _TRANSACTION,
        "h.begin; h.read($key, $seen); h.commit",
    ),
    "transactions<bool, Amount> = LOW": (
        tuple(LEVELS),
        "h.begin; pick v in Amount; h.write(true, v); $store; h.commit",
        "h.begin; h.read_where(true, $seen, {LOW + 1, HIGH}); h.commit",
    ),
    "transactions<bool, Amount> = HIGH": (
        ("atomicity", "durability"),
        "h.begin; pick v in Amount; h.write(true, v); h.write(false, v); $store; h.commit",
        "h.recover([true: cell, false: $seen])",
    ),
    "transactions<0..1, Amount> = LOW": (
        ("atomicity(h, [0: cell, 1: LOW])", "durability(h, [0: cell])"),
        "h.begin; pick v in Amount; h.write(0, v); $store; h.commit",
        "h.begin; h.read(0, $seen); h.commit",
    ),
    "transactions<Amount, Amount> = HIGH": (
        ("atomicity", "durability"),
        "h.begin; pick v in Amount; h.write(LOW + 1, v); $store; h.commit",
        "h.recover([LOW + 1: $seen])",
    ),
    "largest": (_ORDERS, *_REGISTER),
}
_LARGEST = """object largest {
  var top: Amount = LOW
  fun write(v: Amount) = max(top, v)
  fun read -> v: Amount when v == top = top
}
"""


def write_valued_history(rng, history=None):
    """Two clients report chosen amounts to a history, which has one guarantee."""
    history = history or rng.choice(list(HISTORIES))
    guarantees, update, query = HISTORIES[history]
    guarantee = rng.choice(guarantees)
    clients = rng.choice(
        (
            f"role Client[2] {{ process {{ atomic {{ {update} }}; atomic {{ {query} }} }} }}",
            f"role Writer {{ process {{ atomic {{ {update} }}; atomic {{ {query} }} }} }}\n"
            f"role Reader {{ process {{ atomic {{ {query} }} }} }}",
            f"role Writer {{ process {{ {update} }} }}\n"
            f"role Reader {{ process {{ atomic {{ {query} }} }} }}",
        )
    )
    writer = _Writer(
        rng,
        ("cell",),
        store=(
            *("cell := v; used := true",) * 3,
            "cell := max(cell, v); used := true",
            "if v != $constant { cell := v }; used := true",
        ),
        seen=(*("cell",) * 5, "min(cell, HIGH - 1)", "max(cell, LOW + 1)"),
        key=("LOW", "LOW", "LOW", "cell"),
    )
    body = f"""{_LARGEST * (history == "largest")}history h: {history}
var cell: Amount = {"HIGH" if history.endswith("= HIGH") else "LOW"}
var used: bool = false
{clients}
guarantee {guarantee}{"" if "(" in guarantee else "(h)"}
"""
    return _write_head(rng, "valued", 4) + writer.expand(body)


def write_spec(rng):
    """Return a spec with random properties, of any shape whose regions are small enough to list."""
    if (share := rng.random()) < 0.2:
        return write_valued_history(rng)
    if share > 0.88:
        return write_timed_amounts(rng)
    write = write_transfers if rng.random() < 0.25 else write_amounts
    return write(rng, has_properties=True)
