"""Every engine agrees with the evaluator on every operator and implicit conversion.

The tests try all operands of small types, and include range errors. The engines are generated Python,
generated C, the SMT encoding, and the two symbolic searches for wide ranges.
"""

import functools
import itertools
from collections import defaultdict
from contextlib import closing

import pytest

from dsmc.backends.c.codegen.generate import generate
from dsmc.backends.c.codegen.layout import Layout
from dsmc.backends.handles import expressions as symbolic_c
from dsmc.backends.python.machine import PythonMachine
from dsmc.backends.symbolic import expressions as symbolic_python
from dsmc.engine.outcome import Verdict
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.build import assign, internal, read
from dsmc.ir.evaluate import World, evaluate
from dsmc.ir.ops import OPS, Op, RangeError
from dsmc.ir.simplify import certain, simplify
from dsmc.ir.width import has_wide_integer, make_domain
from dsmc.search.native.binding import Event, Search
from dsmc.search.native.code import NativeCode
from dsmc.smt import expressions as smt
from dsmc.smt import scalar as sc
from dsmc.smt import values as v
from dsmc.smt.solving import Clock, Solver
from tests.ir import operator_cases as cases
from tests.support.symbolic.compare import compare_exactly

UNDEFINED = "undefined"
OPERATORS, CONVERSIONS = list(cases.list_operators()), list(cases.list_conversions())
EXPRESSIONS = list(dict.fromkeys((*OPERATORS, *CONVERSIONS, *cases.list_other_forms())))
#: The expressions of a batch share one C compilation.
SIZE = 200
BATCHES = [EXPRESSIONS[n : n + SIZE] for n in range(0, len(EXPRESSIONS), SIZE)]
each_batch = pytest.mark.parametrize("batch", BATCHES, ids=range(len(BATCHES)))


def list_operands(e):
    return tuple(dict.fromkeys(part for part in x.walk(e) if isinstance(part, x.Global)))


def outcome(e, state):
    try:
        return evaluate(e, World(state=state))
    except RangeError:
        return UNDEFINED


@functools.cache
def tabulate(e):
    """Each assignment of the operands, with what the evaluator gives."""
    operands = list_operands(e)
    rows = itertools.product(*(cases.list_values(one.type) for one in operands))
    states = [{one.name: value for one, value in zip(operands, row, strict=True)} for row in rows]
    return [(state, outcome(e, state)) for state in states]


def test_everything_is_covered():
    assert {e.op for e in OPERATORS} == set(Op)
    assert {e.quantifier for e in EXPRESSIONS if isinstance(e, x.Fold)} == set(x.Quantifier)
    assert {type(e).__name__ for e in EXPRESSIONS} | {
        "Lit",
        "Local",
        "Global",
        "Call",
        "Observe",
    } == set(x.Expr.split(" | "))
    assert {type(of).__name__ for of in cases.TYPES} | {"Unknown", "Empty"} == set(
        t.Type.split(" | ")
    )
    kinds = {(type(e.of.type), type(e.type)) for e in CONVERSIONS if isinstance(e, x.Convert)}
    same = (t.Int, t.Option, t.Tuple, t.Set, t.Map, t.Seq, t.Bag)
    assert kinds == {(t.Role, t.NodeId), (t.NodeId, t.Role), *zip(same, same, strict=True)}


@each_batch
def test_the_simplifier_and_the_claims_of_totality(batch):
    for e in batch:
        simple, is_certain = simplify(e), certain(e)
        for state, expected in tabulate(e):
            assert outcome(simple, state) == expected, (e, state)
            assert not (is_certain and expected == UNDEFINED), (e, state)


def test_the_table_says_exactly_which_operators_can_fail():
    claimed, seen = defaultdict(bool), defaultdict(bool)
    for e in OPERATORS:
        if all(isinstance(arg, x.Global) for arg in e.args):
            claimed[e] = OPS[e.op].can_fail(tuple(arg.type for arg in e.args))
            seen[e] = any(expected == UNDEFINED for _, expected in tabulate(e))
    assert [e for e in claimed if claimed[e] != seen[e]] == []


# ---------------------------------------------------------------- generated code


def choose_constant(variable):
    """Return a statement that gives a variable any value, with one branch for each."""
    values = (x.Lit(value, variable.type) for value in cases.list_values(variable.type))
    return s.Choose(tuple((assign(variable, value),) for value in values))


def make_system(batch, choose=choose_constant):
    """Initial states choose an expression and its operands, and one step stores its value."""
    case, done = internal("case", t.Int(0, SIZE)), internal("done", t.BOOL)
    results = {e.type: internal(f"result: {t.show(e.type)}", e.type) for e in batch}
    operands = {one: internal(one.name, one.type) for e in batch for one in list_operands(e)}
    starts, actions = [], []
    for n, e in enumerate(batch):
        choices = [choose(operands[operand]) for operand in list_operands(e)]
        starts.append((assign(case, x.number(n)), *choices))
        guard = x.conjunction([x.equal(read(case), x.number(n)), x.negation(read(done))])
        body = (assign(results[e.type], simplify(e)), assign(done, x.TRUE))
        origin = y.Origin(y.Kind.ACTION, f"case{n}")
        actions.append(y.Action(origin.title, (), (), guard, body, y.Fairness.NONE, origin))
    variables = (case, done, *operands.values(), *results.values())
    init, roles = (s.Choose(tuple(starts)),), cases.NODE.roles
    return y.System("batch", roles, variables, (), init, tuple(actions), (y.NoError("no_error"),))


def search_in_python(machine):
    initial, found = machine.initial()[0], []
    for state in initial:
        machine.expand(state, found, [])
    return {*initial, *found}


def search_in_c(system):
    layout = Layout(system)
    code = NativeCode(generate(system, layout, ()))
    with closing(code), Search(code, system, layout, frozenset()) as search:
        event = search.begin()
        while event is not Event.FINISHED:
            event = search.advance(1.0)
        return {search.decode(search.get_key(n)) for n in range(search.counts().states)}


@pytest.mark.not_in_ci(but=["4", "8"])
@each_batch
def test_generated_code(batch):
    machine = PythonMachine(make_system(batch))
    states, found = search_in_python(machine), {}
    for values in map(machine.decode, states):
        e = batch[values["case"]]
        if values["done"]:
            operands = (values[one.name] for one in list_operands(e))
            found[values["case"], *operands] = values[f"result: {t.show(e.type)}"]
    for n, e in enumerate(batch):
        for state, expected in tabulate(e):
            assert found.get((n, *state.values()), UNDEFINED) == expected, (e, state)
    differing = map(machine.decode, states ^ search_in_c(machine.system))
    assert {batch[values["case"]] for values in differing} == set()


# ---------------------------------------------------------------- symbolic searches


def can_be_unknown(of):
    """Return whether `choose_unknown` can put unknowns into a value of this type."""
    return has_wide_integer(of, narrow=1) and all(map(t.fixed, t.parts(of)))


def choose_unknown(variable):
    """Like `choose_constant`, but a symbolic search keeps the integers of the value unknown."""
    of = variable.type
    if not can_be_unknown(of):
        return choose_constant(variable)

    def pick(local):
        return s.Pick(local.name, local.type, make_domain(local.type))

    if not isinstance(of, t.Seq | t.Bag):
        value = x.Local(f"{variable.name} value", of)
        return s.Choose(((pick(value), assign(variable, value)),))
    branches = []
    for length in range((of.bound or 2) + 1):
        elements = tuple(x.Local(f"{variable.name} {n}", of.of) for n in range(length))
        branches.append((*map(pick, elements), assign(variable, x.Make(of, elements))))
    return s.Choose(tuple(branches))


def group_symbolic_cases():
    """Return the expressions that can have an unknown operand, by their operator or form."""
    groups = defaultdict(list)
    for e in EXPRESSIONS:
        if any(cases.WIDE in t.inside(part.type) for part in x.walk(e)):
            continue  # the comparison tries every integer up to the largest one
        if any(can_be_unknown(operand.type) for operand in list_operands(e)):
            name = e.op.name if isinstance(e, x.Apply) else type(e).__name__
            groups[name].append(e)
    return groups


SYMBOLIC_CASES = group_symbolic_cases()


@pytest.mark.not_in_ci(but=["ADD", "BAG_LEN", "Field", "IMPLIES", "IN", "LT", "Let", "MUL"])
@pytest.mark.parametrize("name", SYMBOLIC_CASES)
def test_symbolic_searches(name):
    compare_exactly(make_system(SYMBOLIC_CASES[name], choose_unknown), max_states=100_000)


def test_an_operator_without_a_symbolic_rule_is_declined(checked, monkeypatch):
    monkeypatch.delitem(symbolic_python._TEMPLATES, Op.NEG)
    monkeypatch.delitem(symbolic_c._RULES, Op.NEG)
    report = checked("""var total: -1000000000..0 = 0
        action spend(amount in 0..1000000000) { total := -amount }
        invariant above_floor { total mod 2 == 0 or total > -1000000000 }""")
    result = report.results[0]
    assert result.verdict is Verdict.UNKNOWN
    assert "the operator NEG" in result.note


# ---------------------------------------------------------------- SMT


def encode(e, state):
    """The symbolic value, and the condition under which it is undefined."""
    encoder = smt.Encoder(())
    return encoder.value(e, smt.World(state)), encoder.taken()


def may_lack_encoding(e):
    """The encoding may decline only unbounded sequences, bags of a large type, and the order of a bag."""
    types = {inner for part in x.walk(e) for inner in t.inside(part.type)}
    orders_bag = (
        isinstance(e, x.Fold)
        and e.quantifier is x.Quantifier.SEQ
        and isinstance(e.binders[0].domain.type, t.Bag)
    )
    return orders_bag or any(
        (isinstance(of, t.Seq) and of.bound is None)
        or (isinstance(of, t.Bag) and of.of == cases.WIDE)
        for of in types
    )


@each_batch
def test_smt_on_constants(batch):
    for e in batch:
        for state, expected in tabulate(e):
            constants = {
                one.name: v.constant(one.type, state[one.name]) for one in list_operands(e)
            }
            try:
                value, error = encode(e, constants)
            except v.Unsupported:
                assert may_lack_encoding(e), e
                break
            found = UNDEFINED if error else v.plain(e.type, value, lambda scalar: scalar)
            assert found == expected, (e, state)


@pytest.mark.not_in_ci(but=["1", "8"])
@each_batch
def test_smt_on_variables(batch):
    """Z3 finds no operands, whatever their padding, for which the encoding departs from the table."""
    for e in batch:
        fresh, solver, operands = v.Fresh(), Solver(Clock()), list_operands(e)
        try:
            symbolic = {one.name: fresh.value(one.type, one.name) for one in operands}
            value, error = encode(e, symbolic)
        except v.Unsupported:
            assert may_lack_encoding(e), e
            continue
        wrong = []
        for state, expected in tabulate(e):
            same = (
                v.equal(one.type, symbolic[one.name], v.constant(one.type, state[one.name]))
                for one in operands
            )
            is_right = (
                error
                if expected == UNDEFINED
                else sc.both(
                    (sc.negated(error), v.equal(e.type, value, v.constant(e.type, expected)))
                )
            )
            wrong.append(sc.both((*same, sc.negated(is_right))))
        solver.add(*fresh.facts)
        assert solver.model(sc.either(wrong)) is None, e
