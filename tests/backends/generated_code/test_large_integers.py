"""The engines agree on integers around each power of two from 2^31 to 2^64, or C declines."""

from random import Random

import pytest

from dsmc.analyses.prove import prove
from dsmc.backends.c.codegen.emitter import Emitter
from dsmc.backends.c.codegen.layout import Layout
from dsmc.backends.c.codegen.pool import Pool
from dsmc.backends.c.codegen.support import UnrepresentableError, find_obstacle
from dsmc.base.diagnostics import Mistakes
from dsmc.checker.api import compile_job, load
from dsmc.checker.checkpoints.corrections import list_corrections
from dsmc.frontend.project import Overrides
from dsmc.ir import expr as x
from dsmc.ir import types as t
from dsmc.ir.ops import Op
from tests.support import agreement, encoding
from tests.support.common import is_many_profile, system_of, words
from tests.support.engines import FINDERS, PROVERS, get_engine, list_found, run_engine
from tests.support.generator.shapes.amounts import write_words
from tests.support.meaning.compare import compare
from tests.support.meaning.sample import open_text

POWERS = range(31, 65)
#: The bounds of a range, given a power of two.
RANGES = {
    "unsigned": lambda top: (0, top - 1),
    "one more": lambda top: (0, top),
    "negative": lambda top: (-top, 0),
    "signed": lambda top: (-top // 2, top // 2 - 1),
    "symmetric": lambda top: (-top, top),
    "narrow": lambda top: (top - 1, top + 1),
}
#: The bounds pass through every kind of place. A wrong value breaks `kept`, or hides the last step.
PLACES = """type Big = LOW..HIGH
record Pair { flag: bool, value: Big }
message Carry(value: Big, flag: bool)
history h: register<Big> = LOW
fun other(v: Big): Big = if v == LOW then HIGH else LOW
var stage: 0..3 = 0
var plain: Big = LOW
var pair: Pair = Pair(true, LOW)
var maybe: option<Big> = none
var table: map<bool, Big> = [k: HIGH for k in bool]
var short: seq<Big, 2> = [HIGH]
var long: seq<Big> = [LOW]
var heap: bag<Big> = [HIGH]
var some_of: set<Big> = {HIGH}
role Peer {
  action go(v in [LOW, HIGH]) when stage == 0 and v > LOW {
    var w: Big = other(v)
    stage := 1; plain := v; pair.value := v; maybe := some(w); table[true] := w
    short += w; long += v; heap += w; some_of += w
    begin h.write(v); end h.write
    send Carry(v, true) to self
  }
  on Carry(v, true) when v == HIGH { begin h.read; end h.read -> v; stage := 2 }
  action finish when stage == 2 and (choose e in heap: true) == LOW and table[false] > table[true] {
    stage := 3
  }
}
guarantee linearizable(h)
invariant kept {
  stage == 0 or
  plain == HIGH and pair == Pair(true, HIGH) and maybe == some(LOW)
  and short == [HIGH, LOW] and long.last == HIGH and LOW in some_of and some_of.len == 2
}
invariant unfinished { stage < 3 }
"""


def write_bounds(low, high):
    return f"const LOW = {low}\nconst HIGH = {high}\n"


@pytest.mark.not_in_ci(but=["31", "32", "63", "64"])
@pytest.mark.parametrize("shape", RANGES)
@pytest.mark.parametrize("power", POWERS)
def test_a_value_keeps_its_meaning_in_every_place(power, shape):
    low, high = RANGES[shape](1 << power)
    system = system_of(write_bounds(low, high) + PLACES)
    assert agreement.assert_agree(system).decided == {"unfinished": 3}
    assert bool(find_obstacle(system)) == (max(-low, high) > 1 << 62)
    if not find_obstacle(system):
        agreement.assert_c_agrees(system)


@pytest.mark.parametrize("power", range(31, 63))
def test_arithmetic_reaches_each_power(power):
    """The conditions give operands that C would take as 32-bit integers."""
    half, a, b = 1 << power - 1, 1 << power // 2, 1 << power - power // 2
    system = system_of(f"""var is_set: bool = false
    action flip {{ is_set := not is_set }}
    fun either_of(yes: bool, n: 0..{half}): 0..{half} = if yes then n else 0
    invariant product {{ not is_set or (if is_set then {a} else 0) * {b} == {2 * half} }}
    invariant total {{ ((if is_set then {half} else 0) + {half} > {half}) == is_set }}
    invariant difference {{ (-{half} - (if is_set then {half} else 0) < -{half}) == is_set }}
    invariant opposite {{ (-(if is_set then -{2 * half} else 0) > 0) == is_set }}
    invariant quotient {{ (-either_of(is_set, {half}) div {half - 1} == -2) == is_set }}""")
    assert agreement.assert_agree(system).decided == {}
    agreement.assert_c_agrees(system)
    encoding.assert_same_steps(system)


BEYOND = 1 << 63
#: Each has one number that C cannot hold, and violates `ok` in two steps.
LONE = {
    "literal": f"invariant ok {{ x < 2 or x > {2 * BEYOND} }}",
    "negative literal": f"invariant ok {{ x < 2 or x < -{2 * BEYOND} }}",
    "local": f"action test when x == 1 {{ var y = {BEYOND}; if y > x {{ x := 2 }} }}",
    "parameter": f"action test(v in {BEYOND}..{BEYOND}) when x == 1 and v > x {{ x := 2 }}",
    "function": f"fun above(n: 0..2): bool = {BEYOND} > n\ninvariant ok {{ x < 2 or not above(x) }}",
    "initial value": f"var y: bool in {{ {BEYOND} > x }}\ninvariant ok {{ x < 2 or not y }}",
    "bound": f"explore while x < {BEYOND}\ninvariant ok {{ x < 2 }}",
}


@pytest.mark.parametrize("place", LONE)
def test_one_large_number_is_enough(spec, place):
    text = LONE[place]
    most = 2 if "invariant" in text else 1
    text += "\ninvariant ok { x < 2 }" * (most == 1)
    (job,) = load(spec(f"var x: 0..2 = 0\naction up when x < {most} {{ x += 1 }}\n{text}"))
    assert list_found(run_engine(job, "c")) == {"ok"}


WATERMARK = """const LOW = 0
const HIGH = 1
var mark: LOW..HIGH = LOW
var n: 0..2 = 0
fair action count_up when n < 2 { n += 1 }
fair action finish when n == 2 and mark < HIGH { mark := HIGH }
invariant open { mark < HIGH }
invariant ends { mark == LOW or mark == HIGH }
"""


@pytest.mark.parametrize("way", PROVERS + FINDERS)
@pytest.mark.parametrize(
    "bounds", [(0, 2 * BEYOND - 1), (-BEYOND, BEYOND - 1), (-(1 << 62), 1 << 62)]
)
def test_every_way_to_check_finds_the_violation(spec, way, bounds):
    text = WATERMARK + "eventually closed { mark == HIGH }" * (way in PROVERS)
    (job,) = load(spec(text), Overrides((f"LOW={bounds[0]}", f"HIGH={bounds[1]}")))
    report = run_engine(job, way)
    assert list_found(report) == {"open"}
    if way in PROVERS:
        assert words(report)["ends"] == words(report)["closed"] == "holds"
    if way.endswith("c") and way != "symbolic":
        assert ("the C engine cannot run" in get_engine(report).note) == (bounds[1] > 1 << 62)


@pytest.mark.not_in_ci(but=["32", "63", "64"])
@pytest.mark.parametrize("shape", ["unsigned", "signed"])
@pytest.mark.parametrize("power", POWERS)
def test_the_symbolic_engine_finds_a_single_value(spec, power, shape):
    low, high = RANGES[shape](1 << power)
    (job,) = load(
        spec(f"""{write_bounds(low, high)}var x: LOW..HIGH = LOW
        action put(v in LOW..HIGH) when x == LOW and v != {high - 2} {{ x := v }}
        invariant missed {{ x != {high - 2} }}
        invariant hit {{ x <= {high - 3} or x == HIGH }}""")
    )
    report = run_engine(job, "symbolic")
    assert (words(report)["missed"], words(report)["hit"]) == ("holds", "violated")
    assert str(high - 1) in report.results[1].trace.render("text").replace(",", "")


@pytest.mark.parametrize("way", ["python", "c", "symbolic"])
@pytest.mark.parametrize(
    ("signs", "found"),
    [((1, 1, -1), {"zero"}), ((-1, -1, 1, 1), set()), ((1, 1), {"no_range_error"})]
    + [((sign,) * 4, {"no_range_error"}) for sign in (1, -1)],
)
def test_a_sum_beyond_the_limit_is_a_range_error(spec, way, signs, found):
    top = 1 << 62
    (job,) = load(
        spec(f"""var terms: seq<-{top}..{top}> = {[sign * top for sign in signs]}
        var total: -{top}..{top} = 0
        action add {{ total := sum(e for e in terms) }}
        invariant zero {{ total == 0 }}""")
    )
    report = run_engine(job, way)
    assert (list_found(report), report.statistics.engine.name) == (found, way)


@pytest.mark.parametrize("way", ["python", "c", "symbolic"])
@pytest.mark.parametrize("power", [61, 64])
def test_a_sum_of_few_large_terms_is_exact(spec, way, power):
    top = (1 << power) - 1
    (job,) = load(
        spec(f"""role Account[3] {{
          var balance: 0..{top} = {top}
          action close {{ balance := 0 }}
        }}
        invariant capped {{ sum(a.balance for a in Account) <= {3 * top} }}
        invariant never_two {{ sum(a.balance for a in Account) != {2 * top} }}""")
    )
    assert list_found(run_engine(job, way)) == {"never_two"}


@pytest.mark.parametrize("way", ["python", "c", "symbolic"])
def test_arithmetic_on_a_large_sum_is_exact(spec, way):
    top, total = 1 << 62, "sum(a.balance for a in Account)"
    (job,) = load(
        spec(f"""role Account[3] {{
          var balance: 0..{top} = {top}
          action close {{ balance := 0 }}
        }}
        invariant mean {{ {total} div 3 + 1 <= {top + 1} }}
        invariant debt {{ -{total} <= 0 }}
        invariant never_two {{ {total} div 2 != {top} }}""")
    )
    assert list_found(run_engine(job, way)) == {"never_two"}


def test_a_bound_need_not_fit_a_float(spec):
    (job,) = load(spec(WATERMARK), Overrides((f"HIGH={10**400}",)))
    assert words(prove(job)) == {"open": "violated", "ends": "holds", "no_range_error": "holds"}


def test_lower_says_why_there_is_no_c(run_dsmc, spec):
    path = spec(f"var x: 0..{BEYOND} = 0\naction a {{ x := 1 }}")
    done = run_dsmc("lower", path, "--to", "c")
    assert done.exit_code == 2
    assert "D721" in done.output


#: The types and literals fit the C engine. In 64 bits, `TOP * TOP` would be 0 and `ok` would hold.
INTERMEDIATE = {
    "guard": "action up when x * x div TOP == TOP { n := 1 }",
    "assignment": "action up { n := x * x div TOP div TOP }",
    "function": "fun f(v: 0..TOP): bool = v * v > v\naction up when f(x) { n := 1 }",
    "domain": "action up(v in 0..min(x * x, 1)) { n := v }",
    "term of a sum": "action up when sum(e * e for e in [x]) > 0 { n := 1 }",
}


@pytest.mark.not_in_ci(but=["simulate python", "term of a sum-simulate python"])
@pytest.mark.parametrize("way", PROVERS + FINDERS)
@pytest.mark.parametrize("place", INTERMEDIATE)
def test_an_intermediate_result_is_exact(spec, place, way):
    (job,) = load(
        spec(f"""const TOP = {1 << 32}
        var x: 0..TOP = TOP
        var n: 0..1 = 0
        action down when n == 1 {{ x := 0 }}
        {INTERMEDIATE[place]}
        invariant ok {{ n == 0 }}""")
    )
    report = run_engine(job, way)
    assert list_found(report) == {"ok"}
    if way in ("c", "simulate c"):
        assert f"intermediate result may be {1 << 64}" in get_engine(report).note


@pytest.mark.parametrize("way", PROVERS + FINDERS)
def test_an_overflow_is_a_range_error_unless_it_is_wrapped(spec, way):
    (job,) = load(
        spec("""type UInt64 = 0..2**64 - 1
        var plain: UInt64 = 2**64 - 1
        var wrapped: UInt64 = 2**64 - 1
        action square when wrapped > 1 { wrapped := wrapped * wrapped mod 2**64 }
        action count when wrapped == 1 { plain += 1 }
        invariant odd { wrapped mod 2 == 1 }""")
    )
    assert list_found(run_engine(job, way)) == {"no_range_error"}


@pytest.mark.parametrize(("power", "is_affected"), [(61, False), (62, True)])
def test_the_bound_that_a_guard_gives_a_choice_does_not_overflow(spec, power, is_affected):
    """The guard says that `k` is at most `(a - b) div 4`."""
    (job,) = load(
        spec(f"""const TOP = {1 << power}
        var a: 0..TOP = TOP
        var b: -TOP..0 = -TOP
        var taken: 0..2000 = 0
        action reset when taken == 2000 {{ a := 0; b := 0 }}
        action take(k in 0..2000) when k * 4 + b <= a {{ taken := k }}
        invariant ok {{ taken == 0 }}""")
    )
    report = run_engine(job, "c")
    assert (list_found(report), get_engine(report).name) == ({"ok"}, "c")
    names = [one.name for one in list_corrections(job, compile_job(job))]
    assert ("bound-overflow" in names) == is_affected


def test_c_declines_an_operation_whose_type_hides_its_overflow():
    emit = Emitter(Pool([]), Layout(system_of("var n: bool")))
    with pytest.raises(UnrepresentableError):
        emit.value(x.Apply(Op.MUL, (x.number(1 << 32),) * 2, t.Int(0, 1)))


def test_a_result_has_a_limit(lowered):
    head = "var x: 0..2**500 = 0\n"
    assert lowered(head + "invariant ok { x * x >= 0 }").properties
    with pytest.raises(Mistakes, match="D308"):
        lowered(head + "invariant ok { x * x + 1 >= 0 }")


@pytest.mark.not_in_ci(but=["2", "8"])
@pytest.mark.parametrize("seed", range(300 if is_many_profile() else 12))
def test_generated_arithmetic_on_machine_words(seed):
    text = write_words(Random(seed))
    with open_text(text) as sample:
        outcome = compare(sample)
    assert outcome.agrees, f"{outcome}\n{text}"
    system = system_of(text)
    agreement.assert_agree(system)
    encoding.assert_same_steps(system)
    if not find_obstacle(system):
        agreement.assert_c_agrees(system)
