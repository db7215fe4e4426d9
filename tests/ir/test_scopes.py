"""Locals and properties whose names are equal stay distinct."""

from random import Random

import pytest

import dsmc
from dsmc.base.frozen import replace
from dsmc.checker import api
from dsmc.frontend.compile import program_of
from dsmc.frontend.lower import lower
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.scopes import NameClashError, check_names
from dsmc.reduce.interface import Goal, list_names
from dsmc.reduce.passes import reduce_system
from tests.support.common import MODELS, ROOT, VARIED_SPECS, compile_once, jobs_of, system_of, words
from tests.support.shared_names import share_names

DATA = ROOT / "tests/data/names"
P, Q = x.Local("p", t.BOOL), x.Local("q", t.BOOL)
FLIP = "var b: bool\naction flip(p in bool) { b := p }\ninvariant any { b or not b }\n"


def exists(name, body, domain=None):
    binder = x.Binder(name, t.BOOL, domain or x.whole(t.BOOL), x.TRUE)
    return x.Fold(x.Quantifier.EXISTS, (binder,), body, t.BOOL)


def test_substitution_renames_a_binder_that_would_capture():
    made = x.substitute(exists("p", x.equal(P, Q)), {"q": P})
    name = made.binders[0].name
    assert name != "p"
    assert made == exists(name, x.equal(x.Local(name, t.BOOL), P))


def test_substitution_leaves_bound_occurrences():
    inner = exists("p", x.equal(P, Q))
    assert x.substitute(inner, {"p": x.TRUE}) == inner
    made = x.substitute(x.Let("p", P, x.negation(P), t.BOOL), {"p": x.TRUE})
    assert made == x.Let(made.name, x.TRUE, x.negation(x.Local(made.name, t.BOOL)), t.BOOL)


def test_substitution_renames_a_binder_of_the_value_that_would_hide():
    made = x.substitute(exists("p", x.equal(P, Q)), {"q": exists("p", P)})
    assert made.binders[0].name == "p"
    assert x.find_usage(made).hidden == x.find_usage(made).free == set()


@pytest.mark.parametrize(
    "bind",
    [
        lambda name, body: (s.Let(name, x.TRUE), *body),
        lambda name, body: (s.Pick(name, t.BOOL, x.whole(t.BOOL)), *body),
        lambda name, body: (s.For(name, t.BOOL, x.whole(t.BOOL), body),),
        lambda name, body: (s.If(x.TRUE, (s.Let(name, x.TRUE), *body)),),
    ],
)
def test_substitution_in_statements_avoids_capture(bind):
    made = s.substitute_in(bind("p", (s.Require(x.equal(P, Q)),)), {"q": P})
    (name,) = s.find_block_usage(made).bound
    assert name != "p"
    assert made == bind(name, (s.Require(x.equal(x.Local(name, t.BOOL), P)),))


@pytest.mark.parametrize(
    "changes",
    [
        {"guard": exists("p", P)},
        {"body": (s.Let("p", x.TRUE),)},
        {"body": (s.Let("q", x.TRUE), s.If(x.TRUE, (s.Require(exists("q", Q)),)))},
    ],
)
def test_a_hidden_local_is_rejected(changes):
    system = system_of(FLIP)
    check_names(system, "lowering")
    with pytest.raises(NameClashError, match="hides another in `flip`"):
        check_names(replace(system, actions=(replace(system.actions[0], **changes),)), "a pass")


def test_a_pass_that_repeats_a_property_is_rejected(spec):
    def repeat(program):
        return replace(program, properties=program.properties * 2)

    (job,) = dsmc.load(spec(FLIP))
    with pytest.raises(NameClashError, match="after `repeat`: 2 properties are named `any`"):
        lower(program_of(job), (repeat,))


@pytest.mark.not_in_ci(but=VARIED_SPECS)
@pytest.mark.parametrize("path", [*MODELS, *sorted(DATA.iterdir())], ids=lambda p: p.stem)
def test_passes_keep_equal_names_of_different_declarations_apart(path):
    job = jobs_of(path)[-1]
    system = lower(share_names(program_of(job), Random(1)))
    assert [a.name for a in system.actions] == [a.name for a in compile_once(job).actions]
    names = list_names(p for p in system.properties if not isinstance(p, y.APART))
    (part,) = reduce_system(system, Goal(names, names, dsmc.Reductions()))
    check_names(part.system, "all reductions")


@pytest.mark.parametrize(
    ("name", "expected"),
    [
        ("goal_binds_parameter_name", {"all_raised": "violated"}),
        ("tally_guard_rebinds_field", {"never_wins": "violated"}),
        (
            "own_no_deadlock_hides_deadlock",
            {"no_deadlock": "reachable", "no_deadlock'": "violated"},
        ),
    ],
)
def test_a_reduced_search_keeps_names_apart(name, expected):
    (job,) = dsmc.load(DATA / f"{name}.dsm")
    report = api.check(job, dsmc.Options(minimise=False))
    assert expected.items() <= words(report).items()


@pytest.mark.parametrize("chosen", [(), ("no_range_error'",)])
def test_the_range_check_yields_its_name(spec, chosen):
    text = "var n: 0..1\naction up { n += 1 }\nreachable no_range_error { n == 1 }\n"
    text += "invariant open { n >= 0 }\n"
    (job,) = dsmc.load(spec(text))
    found = words(api.check(job, dsmc.Options(properties=chosen)))
    assert found.pop("no_range_error'") == "violated"
    assert found == ({} if chosen else {"no_range_error": "reachable", "open": "unknown"})


def test_the_quiescent_part_of_a_guarantee_yields_its_name():
    system = system_of("""
        history b: broadcast<0..1>
        role Peer[2] { on start { b.deliver(0) } }
        guarantee exactly_once(b)
        invariant exactly_once_at_rest { true }
    """)
    kinds = {prop.name: type(prop) for prop in system.properties}
    assert kinds["exactly_once_at_rest"] is y.Invariant
    assert kinds["exactly_once_at_rest'"] is y.Quiescent
