"""Specs without roles, as they are written in TLA+: loosely coupled actions over plain variables."""


def write_letters(rng):
    """Messages are records in a set. Their fields are used as keys, compared, or only passed on.

    With several stamps there are too many letters to give each a transition of its own.
    """
    tests = (
        "letter.what > seen[letter.to]",
        "seen[letter.to] == 0",
        "letter.by not in heard",
        "count(letters) > 1",
        "exists other in letters: other.to == letter.to and other != letter",
        "true",
    )
    effects = (
        "seen[letter.to] := letter.what",
        "seen[letter.to] := max(seen[letter.to], letter.what)",
        "seen[letter.to] += 1",
        "heard += letter.by",
        "heard -= letter.by",
        "letters += Letter(2, letter.by, letter.what, letter.stamp)",
        "letters := {other for other in letters if other.by != letter.by}",
        "let node = letter.to; seen[3 - node] := 1",
        "either { heard += letter.by } or { seen[letter.to] := 0 }",
    )

    def write_action(name):
        body = rng.choice(effects)
        if rng.random() < 0.6:
            other = f" else {{ {rng.choice(effects)} }}" * (rng.random() < 0.25)
            body = f"if {rng.choice(tests[:-1])} {{ {body} }}{other}"
        taken = "letters -= letter; " * (rng.random() < 0.85)
        guard = rng.choice((*tests, "true", "true"))
        return f"fair action {name}(letter in letters) when {guard} {{ {taken}{body} }}"

    first = rng.choice(("n == w", "w == 1", "w == 2 or n == 1"))
    return f"""spec letters
symbols Writer[2]
record Letter {{ to: 1..2, by: Writer, what: 1..2, stamp: 0..{rng.choice("04")} }}
var seen: map<1..2, 0..2> = [n: 0 for n in 1..2]
var heard: set<Writer> = {{}}
var letters: set<Letter> = {{Letter(n, s, w, 0) for n in 1..2, s in Writer, w in 1..2 if {first}}}
{write_action("read")}
{write_action("skim") * (rng.random() < 0.5)}
"""


def write_latches(rng):
    """Wheels that turn almost independently, for a while or forever, and steps whose effect may last."""
    guard = rng.choice(("true", "place[w] < 2", "place[w] < 2", "w not in latched"))
    value = rng.choice(
        (
            "(place[w] + 1) mod 3",
            "min(2, place[w] + 1)",
            "min(2, place[w] + 1)",
            "1 - place[w] mod 2",
        )
    )
    release = "fair action unlatch(w in 1..3) when place[w] == 0 { latched -= w }"
    return f"""spec latches
var place: map<1..3, 0..2> = [w: 0 for w in 1..3]
var latched: set<1..3> = {{}}
var spare: bool = false
fair action turn(w in 1..3) when {guard} {{ place[w] := {value} }}
fair action latch(w in 1..3) when place[w] == {rng.choice("12")} and w not in latched {{ latched += w }}
{release * (rng.random() < 0.15)}
fair action idle(b in bool) when {rng.choice(("true", "not spare", "1 in latched"))} {{ spare := b }}
"""


def write_meters(rng):
    """A lock beside two counters. Their guards may just fail to exclude a range error."""
    counts = (
        "if entries < 3 { entries += 1 }",
        "if entries < 3 { entries += 1 } else { entries := 0 }",
        "entries := (entries + 1) mod 4",
        "if entries <= 3 { entries += 1 }",
        "if entries < 3 { entries += 1; if waiting == 2 { entries += 1 } }",
        "for n in 1..2 { if entries < 3 { entries += 1 } }",
        "if entries < 3 { entries += 1 } else { busy := true }",
    )
    drain = rng.choice(("waiting > 0", "waiting > 0", "waiting > 0 and not busy", "holder == 2"))
    return f"""spec meters
var holder: 0..2 = 0
var busy: bool = false
var entries: 0..3 = 0
var waiting: 0..2 = 0
fair action enter(p in 1..2) when holder == 0 {{ holder := p; busy := true; {rng.choice(counts)} }}
fair action leave when holder != 0 {{ holder := 0; busy := false }}
fair action arrive when waiting < 2 {{ waiting += 1 }}
fair action drain when {drain} {{ waiting -= 1 }}
"""
