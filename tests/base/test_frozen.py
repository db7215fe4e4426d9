"""What records remember never changes an answer, a source location or a counted budget."""

import weakref

import pytest

from dsmc.backends.narrow import staged
from dsmc.backends.python.machine import PythonMachine
from dsmc.base.budget import BudgetError, count_steps, get_steps_left
from dsmc.base.frozen import cache_on_node, replace
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from tests.support.common import system_of

pytestmark = pytest.mark.quick

SPEC = "spec cached\nvar n: 0..9 = 0\naction up(p in 0..9) when p == n + 1 { n := p }\n"


def test_records_with_one_hash_may_differ():
    first, second, third = t.Int(-1, 0), t.Int(-2, 0), t.Int(-1, 0)
    assert hash(first) == hash(second) == hash(third)
    for _ in range(2):
        assert (first == second, first == third, second == third) == (False, True, False)


@pytest.mark.parametrize(
    ("args", "named", "message"),
    [
        ((0,), {}, "needs a value for 'high'"),
        ((0, 1, 2), {}, "takes 2 fields, got 3"),
        ((0, 1), {"low": 0}, "has no field low"),
        ((0,), {"high": 1, "step": 1}, "has no field step"),
    ],
)
def test_wrong_fields_are_rejected(args, named, message):
    with pytest.raises(TypeError, match=message):
        t.Int(*args, **named)


def test_a_result_belongs_to_one_node_and_is_freed_with_it():
    calls = []

    @cache_on_node
    def get_value(literal):
        calls.append(literal.value)
        return literal.value

    true, one = x.Lit(True, t.BOOL), x.Lit(1, t.BOOL)
    assert len({true, one}) == 1
    assert [type(get_value(e)) for e in (true, one, true, one)] == [bool, int, bool, int]
    assert len(calls) == 2
    reference = weakref.ref(one)
    del one
    assert reference() is None


def test_a_budget_is_charged_for_a_cached_result():
    e = x.conjunction([x.Local(f"v{n}", t.BOOL) for n in range(10)])
    assert len(x.free_names(e)) == 10
    with pytest.raises(BudgetError), count_steps(5):
        x.free_names(e)


def test_a_cached_result_costs_the_same_steps_every_time():
    e = x.conjunction([x.Local(f"v{n}", t.BOOL) for n in range(10)])
    with count_steps(100):
        first, left = x.collect_names(e), get_steps_left()
        assert x.collect_names(e) is first
        assert (left, get_steps_left()) == (91, 82)
    with pytest.raises(BudgetError), count_steps(5):
        x.collect_names(e)


def test_mapping_keeps_the_parts_that_do_not_change():
    key, value = x.Local("key", t.BOOL), x.Local("value", t.BOOL)
    assign = s.Assign(s.Place(x.Global("m", t.Map(t.BOOL, t.BOOL)), (s.Key(key),)), value)
    choice = s.Choose(((), (assign,), (s.Require(key),)))
    assert s.substitute_in((choice,), {"other": x.TRUE})[0] is choice
    (mapped,) = s.substitute_in((choice,), {"value": x.TRUE})
    assert mapped == s.Choose(((), (replace(assign, value=x.TRUE),), (s.Require(key),)))
    assert mapped.branches[1][0].place is assign.place
    assert mapped.branches[2] is choice.branches[2]


def test_an_action_is_staged_again_for_a_system_that_tries_all_values():
    system = system_of(SPEC)
    (action,) = system.actions
    assert staged(action, system).action.params != action.params
    assert staged(action, replace(system, tries_all=True)).action.params == action.params


def test_initial_states_need_no_code_for_the_actions(monkeypatch):
    monkeypatch.setattr("dsmc.backends.python.steps.Steps.expand", None)
    assert PythonMachine(system_of(SPEC)).initial() == ([0], [])
