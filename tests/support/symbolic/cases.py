"""Small specs on which the symbolic engines must agree with the reference engine."""

from collections import Counter

from tests.support.symbolic.trial import MAX_SKIPPED

HEAD = "spec tiny\ntype Amount = -4..4\nvar x: Amount = 0\nvar y: Amount = 0\nvar n: 0..2 = 0\n"
#: Each needs one part of the engine to be exact. Planted faults name most of them.
CASES = {
    "multiples": """
        action double(v in Amount) when n == 0 and 2 * v in Amount { n := 1; x := 2 * v }
        action any(v in Amount) when n == 1 { x := v }
        action stay(v in Amount) when n == 0 and x <= 3 * v and 3 * v <= x + 1 { n := 2; y := x }
        action start(v in Amount) when n == 0 { x := v }""",
    "quotients": """
        action split(v in Amount) when n == 0 { n := 1; x := v div 2; y := v mod (-2) }
        action third(v in Amount) when n == 0 { n := 2; x := (4 * v) mod 3; y := v }""",
    "disequalities": """
        action put(v in 0..2) when n == 0 { n := 1; x := v }
        action other(v in 0..1) when n == 1 and v != x and v != 1 - x { n := 2 }""",
    "growing regions": """
        action some_values(v in -2..2) when n == 0 and v != 0 { n := 1; x := v }
        action all_values(v in -2..2) when n == 1 { x := v }
        action more_values(v in -2..3) when n == 1 and x == 0 { x := v }""",
    "overlapping regions": """
        action below(v in Amount, w in Amount) when n == 0 and v < w { n := 1; x := v; y := w }
        action above(v in Amount, w in Amount) when n == 0 and v > w { n := 1; x := v; y := w }
        action any(v in Amount, w in Amount) when n == 1 { x := v; y := w }""",
    "regions apart": """
        action put(v in Amount) when n == 0 and (v < -1 or v > 1) { n := 1; x := v }""",
    "partial rest": """
        fair action put(v in Amount) when n == 0 { n := 1; x := v }
        fair action lower(v in Amount) when n == 1 and v < x { x := v }
        quiescent not_least { x != -4 }
        quiescent least { x == -4 }""",
    "steps that change nothing": """
        fair action put(v in Amount) when n == 0 { n := 1; x := v }
        fair action copy when n == 1 { y := x }
        quiescent differ { x != y }""",
    "hidden choices at rest": """
        fair action put(v in Amount) when n == 0 { n := 1; x := v }
        fair action halve(v in Amount) when n == 1 and 2 * v == x { n := 2 }
        quiescent halved { n == 2 }
        quiescent odd { n == 2 or x mod 2 == 1 }
        quiescent not_two { n == 2 or x != 2 }""",
    "own choices at rest": """
        fair action put(v in Amount) when n == 0 { n := 1; x := v }
        fair action above(v in -4..2) when n == 1 and 2 * v > x and 3 * v != x + 4 and 3 * v <= x + 6 {
          n := 2
        }
        quiescent zero_moves { n == 2 or x != 0 }
        quiescent one_moves { n == 2 or x != 1 }
        quiescent two_stays { n == 2 or x != 2 }
        quiescent only_high { n == 2 or x >= 2 }""",
    "products at rest": """
        fair action put(v in Amount) when n == 0 { n := 1; x := v }
        fair action root(v in Amount) when n == 1 and v * v == x { n := 2 }
        quiescent squares_move { n == 2 or not (x in {0, 1, 4}) }
        quiescent two_stays { n == 2 or x != 2 }""",
    "hidden factors": """
        action put(v in 2..4, w in -2..2) when n == 0 and v * w in Amount { n := 1; x := v * w }
        action square(v in Amount) when n == 1 and v * v + x in Amount { n := 2; y := v * v + x }
        invariant not_one { x != 1 }
        reachable three { x == 3 and y == 4 }""",
    "stored factors": """
        action put(v in Amount, w in Amount) when n == 0 and v * w == 2 * v + 2 { n := 1; x := v + 1; y := w }
        action cube when n == 1 and x * y * (x - y) in Amount { n := 2; x := x * y * (x - y) }""",
    "high degrees": """
        action put(v in -2..2) when n == 0 { n := 1; x := v; y := v * v * v * v * v mod 5 }""",
    "unknown divisors": """
        action split(v in Amount, w in Amount) when n == 0 and w != 0 { n := 1; x := v div w; y := v mod w }
        action share(w in Amount) when n == 1 and w != 0 and y == 3 { n := 2; x := (-3) div w }""",
    "faults at rest": """
        role R { stable z: Amount = 0; action put(v in 1..4) when z == 0 { z := v } }
        faults { crash R at most 1 }
        quiescent crashed { not R.1.up }""",
    "stale reads": """
        history h: register<Amount> = 0
        role C { process {
          atomic { pick v in 1..2; begin h.write(v); x := v; end h.write }
          atomic { pick v in 1..2; begin h.write(v); end h.write }
          atomic { begin h.read; end h.read -> x }
        } }
        guarantee linearizable(h)""",
    "initial values": """
        history h: register<Amount> = -4
        role C { process { atomic { pick v in Amount; begin h.read; x := v; end h.read -> v } } }
        guarantee linearizable(h)""",
    "counters": """
        history h: counter
        role C { process {
          atomic { pick v in 1..2; begin h.add(v); x := v; end h.add }
          atomic { begin h.add(1); end h.add }
          atomic { pick v in 0..4; begin h.read; y := v; end h.read -> v }
        } }
        guarantee linearizable(h)""",
    "a bag in its type": """
        type Pair = bag<bool, 2>
        var pair: Pair = [true]
        action put(v in Amount) when n == 0 { pair += false; x := v; n := if pair in Pair then 1 else 2 }""",
    "a bag in a narrower type": """
        type Pair = bag<0..1, 2>
        var pair: bag<0..2, 2> = [1]
        action put(v in 0..2) when n == 0 { pair += v; n := if pair in Pair then 1 else 2 }""",
    "a bag as a key": """
        var pair: bag<bool, 2> = [true]
        var seen: map<bag<bool, 2>, bool>
        action put(v in Amount) when n == 0 { n := 1; x := v; pair += false; seen[pair] := true }""",
    "a false variable ends the search": """
        var goes_on: bool = false
        action put(v in Amount) when n < 2 { n += 1; x := v }
        model bounded { explore while n == 0 or goes_on }""",
}


def assert_no_difference(trials):
    assert [(seed, trial.message) for seed, trial in trials.items() if trial.kind] == []
    skipped = Counter(trial.skipped for trial in trials.values() if trial.skipped)
    assert skipped.total() <= MAX_SKIPPED * len(trials), skipped
