"""The types, expressions and statements of random code, as templates.

| In a template | Stands for |
|---|---|
| `$int` | An expression of that type; `$step` is a statement |
| `@int` | A variable of that type, the same one throughout the template |
| `$role` | The role that the code belongs to |
| `$message`, `$receiver` | A message, and a role that handles it |
| `X`, `Y` | Unused names |
| A name in `DEFINITIONS` | Itself, and the spec gets its declaration |
"""

from __future__ import annotations

from dataclasses import dataclass


@dataclass(frozen=True)
class Type:
    """`values` are literals, of which the first two can be initial. `tests` observe a variable `V`."""

    text: str
    values: tuple[str, ...]
    tests: tuple[str, ...] = ()


TYPES = {
    "bool": Type("bool", ("false", "true")),
    "bit": Type("0..1", ("0", "1")),
    "int": Type("0..2", ("0", "1", "2")),
    "option": Type("option<0..2>", ("none", "some(1)", "some(2)")),
    "narrow": Type("option<1..2>", ("some(1)", "none", "some(2)")),
    "set": Type("set<0..2>", ("{}", "{1}", "{0, 2}"), ("1 in V", "2 in V", "V == {}")),
    "options": Type("set<option<0..2>>", ("{}", "{}"), ("none in V", "some(1) in V", "V == {}")),
    "seq": Type("seq<0..2, 2>", ("[]", "[1]", "[2, 0]"), ("V.len == 2", "V == [1]", "V == []")),
    "log": Type("seq<0..1>", ("[]", "[1]"), ("V.len == 2", "V == [1]", "V == []")),
    "bag": Type("bag<0..2, 2>", ("[]", "[1]"), ("V.len == 2", "1 in V", "V.len == 0")),
    "pile": Type("bag<0..1>", ("[]", "[1]"), ("V.len == 2", "1 in V", "V.len == 0")),
    "large": Type("set<0..9999>", ("{}", "{1}"), ("V.len == 2", "1 in V", "V == {}")),
    "map": Type("map<0..1, 0..2>", ("[0: 0, 1: 0]", "[0: 1, 1: 2]"), ("V[0] == 1", "V[1] > V[0]")),
    "partial": Type("partial_map<0..1, 0..2>", ("{}", "[1: 1]"), ("0 in V", "V.get(1) == some(1)")),
    "pair": Type("(0..1, bool)", ("(0, false)", "(1, true)", "(1, false)")),
    "record": Type("Cell", ("Cell(0)", "Cell(low: 1, high: 0)"), ("V.low == 1", "V.high == 0")),
    "enum": Type("Cmd", ("noop", "put(1)", "put(v: 0)")),
    "symbol": Type("option<Token>", ("none", "none"), ("V == none",)),
    "peer": Type("option<$role>", ("none", "some(self)"), ("V == none", "V == some(p)")),
    "peers": Type("set<$role>", ("{}", "{self}"), ("V == {}", "p in V", "V.len == 2")),
    "seen": Type("set<option<Node>>", ("{}", "{}"), ("none in V", "V == {}")),
    "stamp": Type("lamport<2>", ("0", "1", "2")),
}

DEFINITIONS = {
    "Cell": "record Cell { low: 0..1, high: 0..1 = 1 }",
    "Cmd": "enum Cmd { noop, put(v: 0..1) }",
    "Token": "symbols Token[2]",
    "Small": "type Small = 0..2",
    "LIMIT": "const LIMIT: 0..2 = 1\nassume LIMIT >= 0",
    "TABLE": "const TABLE: seq<0..2, 2> = [2, 1]",
    "flipped": "fun flipped(k: 0..2, top: 0..2 = 2): 0..2 = max(0, top - k)",
    "clipped": "const TOP = 1\nfun topped(k: 0..2, top: 0..2 = TOP): 0..2 = min(k, top)\n"
    "fun clipped<MOST>(k: 0..MOST): 0..2 = topped(k)",
    "halved": "fun halved(k: 0..2): 0..2 = 2 div k",
    "parity": "fun parity(k: 0..2): 0..1 = if k == 0 then 0 else 1 - parity(k - 1)",
    "successor": "proc successor(k: 0..2): 0..2 { if k == 2 { return 0 }; return k + 1 }",
}

#: Forms that are always defined.
EXPRESSIONS = {
    "bool": (
        *("@bool", "not @bool", "@int == $int", "@int != $int", "@int < $int", "@int >= $int") * 3,
        "($bool and $bool)",
        "($bool or $bool)",
        "($bool implies $bool)",
        "($bool iff $bool)",
        "@int >= LIMIT",
        "@int in {0, 2}",
        "-@int < -1",
        "(@int, $bit) <= (1, 0)",
        "@option == $option",
        "(@option != none and @option? > $bit)",
        "$int in @set",
        "@set subset $set",
        "(forall X in @set: X > $bit)",
        "(exists X in 0..2 where X in @set: X >= $int)",
        "none in @options",
        "@narrow not in @options",
        "(@seq != [] and @seq.last == $int)",
        "$int in @bag",
        "@bag.len == 0",
        "@log.len < 2",
        "$bit in @log",
        "@pile.len == 0",
        "$bit in @pile",
        "$int not in @large",
        "$bit in @partial",
        "@pair.1",
        "@enum == $enum",
        "@symbol == none",
        "@peer == some(self)",
        "self in @peers",
        "@peers.len >= majority($role)",
        "none in @seen",
        "@stamp.before(1)",
    ),
    "bit": ("@int mod 2", "@int div 2", "@pair.0", "@record.low", "parity(@int)"),
    "int": (
        *("@int", "min(2, @int + 1)", "(@int + 1) mod 3") * 3,
        "$bit",
        "(0x2 >> @int)",
        "(($bit) << 1)",
        "max(@int, $int)",
        "(if $bool then $int else $int)",
        "(let X = $int: X ** 2 mod 3)",
        "(match @option { some(X) => X, none => $int })",
        "(match @enum { put(X) => X, else => 2 })",
        "(match some(@enum) { some(noop) => $int, some(put(_)) | none => 2 })",
        "(match (@option, @enum) { (some(X), put(== X)) | (none, put(X)) => X, else => $int })",
        "min(2, count(X for X in @set if X > 0))",
        "min(2, sum(X for X in @bag))",
        "@seq.len",
        "@map[$bit]",
        "@partial.len",
        "flipped(@int)",
        "clipped(@int)",
        "LIMIT",
    ),
    "option": ("some($int)", "@narrow", "@partial.get($bit)"),
    "set": (
        "{$int}",
        "(@set union {$int})",
        "(@set minus {$int})",
        "(@set intersect {1, 2})",
        "{2 - X for X in @set if X > 0}",
        "(0..@int)",
    ),
    "seq": ("[$int]", "[2 - X for X in @seq]", "@seq.reverse()", "@seq[0..]"),
    "map": ("@map with [$bit: $int]", "[X: $int for X in 0..1]"),
    "partial": ("@partial with [$bit: $int]", "@partial.remove($bit)"),
    "pair": ("($bit, $bool)",),
    "record": ("Cell($bit, $bit)", "(@record with { high: $bit })"),
    "enum": ("put($bit)",),
}

#: Forms that are undefined for some values of their variables.
PARTIAL_EXPRESSIONS = {
    "bool": (
        "TABLE[@int] == 1",
        "2 div @int == 1",
        "@option? == 1",
        "@seq.first > 0",
        "@seq[1..] == []",
        "@seq[..$bit] == [1]",
        "@peer? == self",
    ),
    "bit": ("1 div @int", "@int", "@narrow? - 1"),
    "int": (
        "@int + 1",
        "@int - 1",
        "2 div @int",
        "2 mod (2 - @int)",
        "halved(@int)",
        "TABLE[@int]",
        "@option?",
        "@seq.last",
        "@map[@int]",
        "@partial[$bit]",
        "max(X for X in @set)",
        "(the X in @set: X > 0)",
        "(choose X in 0..2: X > @int)",
    ),
}

#: Statements that change a variable of a type.
UPDATES = {
    **{name: (f"@{name} := ${name}",) for name in TYPES},
    "bool": ("@bool := not @bool", "@bool := true", "@bool := $bool"),
    "set": ("@set += $int", "@set -= $int", "@set := $set"),
    "options": ("@narrow := none; @options += @narrow", "@narrow := $narrow; @options += @narrow"),
    "seq": ("if @seq.len < 2 { @seq += $int }", "if @seq != [] { @seq.remove(0) }", "@seq := $seq"),
    "log": ("@log += $bit", "if @log.len < 2 { @log += $bit }", "@log := [$bit]", "@log.reverse()"),
    "pile": ("if @pile.len < 2 { @pile += $bit }", "if 1 in @pile { @pile -= 1 }"),
    "large": ("@large += $int", "@large -= $int"),
    "bag": ("if @bag.len < 2 { @bag += $int }", "if 1 in @bag { @bag -= 1 }"),
    "map": ("@map[$bit] := $int", "@map := $map"),
    "partial": ("@partial[$bit] := $int", "@partial -= $bit", "@partial := $partial"),
    "record": ("@record.low := $bit", "@record := $record"),
    "symbol": ("if true { pick X in Token; @symbol := some(X) }",),
    "peer": (
        "@peer := $peer",
        "if true { pick X in $role; @peer := some(X) }",
        "if @peers != {} { @peer := some(@peers[0]) }",
    ),
    "peers": ("@peers += self", "for X in others { @peers += X }", "@peers := $role"),
    "seen": ("@peer := $peer; @seen += @peer", "@peer := none; @seen += @peer"),
    "stamp": ("if @stamp < 2 { @stamp.tick() }",),
}

STATEMENTS = (
    "skip",
    "if $bool { $step }",
    "if $bool { $step } else { $step }",
    "if $bool { return }",
    "either { $step } or { $step }",
    "require $bool",
    "assert $bool or $bool",
    'assert $bool, "text"',
    "let X = $int",
    "let X = $int; @int := X",
    "let X = @int; @int := $int; if X != @int { $step }",
    "var X: Small = $int; let Y = X; X := $int; if Y != X { $step }",
    "let (X, Y) = @pair; if Y { @int := X }",
    "var X: Small = $int; if $bool { X := 0 }; @int := X",
    "pick X in 0..2 where X != $int; @int := X",
    "for X in @set where X > 0 { @int := X } allow D881",
    "for X in $role { if X in @peers { @int := min(2, @int + 1) } }",
    "while @int > 0 { @int -= 1 }",
    "var X: 0..2 = 0; while X < 2 and (X == 0 or $bool) { X += 1 }; @int := X",
    "match @option { some(X) => { @int := X } none => { $step } }",
    "match @enum { put(X) => { @int := X } else => { $step } }",
    "match some(@enum) { some(noop) => { $step } some(X) => { @enum := noop } none => { skip } }",
    "match (some(@enum), $bool) { (some(put(X)), true) => { @int := X } (_, _) => { $step } }",
    "let (_, (X, Y)) = ($int, @pair); if Y { @int := X }",
    "atomic { $step; $step }",
    "@int := successor(@int)",
    *["if not @bool { @bool := true; broadcast $message to $receiver }"] * 2,
    "if @int == 0 { @int := 1; pick X in $receiver; send $message to X }",
    "if not @bool { @bool := true; for X in $receiver { send $message to X } }",
)

#: Statements for a role with several nodes. `$first` is its first node.
ORDER_DEPENDENT = (
    "atomic { for X in $role { @peer := some(X) } }",
    "atomic { for X in $role { if X == self { @int := 1 } else { @int := 2 } } }",
    "atomic { for X in $role { if @peers == {} { @peers += X } } }",
    "atomic { for X in others { @peers += X } }",
    "@peer := some(choose X in $role: true)",
    "@int := min(2, self.index)",
    "if self == $first { $step }",
)

PARTIAL_STATEMENTS = (
    "@int += 1",
    "@int -= 1",
    "@seq += $int",
    "@seq.remove(0)",
    "@bag -= 1",
    "@stamp.tick()",
    "let X = 2 div @int",
    "let X = TABLE[@int]",
)

#: A hidden component with shared state, whose operations wait, throw and return values.
SERVICE = """component Cell {
  shared var content: 0..2 = 0
  shared var holder: option<Thread> = none
  shared fun is_free(t: Thread): bool = holder in {none, some(t)}
  hide holder
  assume "the cell holds one value"
  shared on lose { require content > 0; content -= 1; emit "drop" }
  shared on duplicate { require content == 1; content := 2; emit "double" }
  shared on repeat { require content > 0; content := 2 }
  shared timeout expire when content == 2 { content := 0; content += 1 }
  atomic proc swap(v: 0..2): 0..2 {
    if v == 2 and content == 2 { emit failure "refuse {v}"; throw }
    if v == 1 and content == 2 { either { emit fault "skip {v}"; return content } or { skip } }
    let before = content
    content := v
    emit "swap {before} for {v}"
    return before
  }
  proc exchange(v: 0..2): 0..2 {
    atomic { require is_free(self.thread); holder := some(self.thread) }
    atomic { holder := none }
    return swap(v)
  }
  on crash { if holder != none and holder?.0 == self { holder := none } }
}"""

#: A component with transactions. Joined instances commit together.
LEDGER = """component Ledger<Item> {
  shared var saved: option<Item> = none
  shared var staged: option<Item> = none
  shared var owner: option<Thread> = none
  hide staged, owner
  joint owner
  shared fun is_clean(): bool = staged == none
  proc start() { atomic { require owner == none; owner := some(self.thread); transaction.begin(true, undo) } }
  proc stage(v: Item) { atomic { transaction.expect(); staged := some(v) } }
  proc finish() { atomic { if false in each.is_clean() { each.save() }; transaction.commit(true); undo() } }
  atomic proc save() { if staged != none { saved := staged } }
  atomic proc unstage() { staged := none }
  atomic proc undo() { each.unstage(); owner := none; transaction.abort(true) }
  on crash { if owner != none and owner?.0 == self { undo() } }
}"""

#: Their members and locals have names that the shapes use too.
COMPONENTS = """component Link<From, To, Item> {
  const COPIES: 1..2
  message Carry(v: Item)
  role From {
    stable used: bool = false
    proc give(v: Item) {
      if not used { used := true; for n in 1..COPIES { broadcast Carry(v) to To } }
    }
  }
  role To {
    callback take(v: Item)
    on Carry(v) { take(v) }
  }
}
component Wrapped<From, To, Item> {
  const COPIES = 2
  use inner: Link<From, To, Item> { const COPIES = COPIES }
  role From { proc give(v: Item) { inner.give(v) } }
  role To {
    callback take(v: Item) {}
    on inner.take(v) { take(v) }
  }
}"""
