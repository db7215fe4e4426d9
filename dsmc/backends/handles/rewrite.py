"""Rewrites a system so that handles take the place of the wide integers that a choice can reach."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from typing import NamedTuple

from dsmc.backends.assertions import instrument_init
from dsmc.backends.c.codegen.support import find_obstacle
from dsmc.backends.c.codegen.unused import choose_omitted, drop_variables
from dsmc.backends.handles.expressions import Expressions
from dsmc.backends.handles.integers import ZERO, Integers, is_too_large
from dsmc.backends.handles.interface import STORE, Operation, Primitive
from dsmc.backends.handles.tokens import REPORTED, Tokeniser
from dsmc.backends.handles.values import get_element_type, is_held, list_fields
from dsmc.backends.symbolic.flow import find_unused_after_init
from dsmc.backends.symbolic.machine import SymbolicMachine
from dsmc.backends.symbolic.paths import UnsupportedError
from dsmc.backends.symbolic.statements import make_block
from dsmc.base.frozen import replace
from dsmc.frontend.lower.procs import append_to_exits
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.joining import ends_of
from dsmc.ir.ops import Op
from dsmc.ir.types import Type
from dsmc.ir.width import has_wide_integer, is_wide_domain
from dsmc.reduce.delays.step import find_delay


class Rewritten(NamedTuple):
    """A system with handles, and the code that goes through those of a state.

    Each action has all its code in its body. The system's last two variables are `REPORTED` and `STORE`.
    """

    system: y.System
    operations: list[Operation]
    may_be_nonlinear: bool
    #: The number of the delay step, if there is one.
    delay: int | None
    #: Passes each handle to `add_slot`. States of one shape have theirs in the same order.
    list_slots: s.Block
    #: The same for the variables that only the initialisation writes.
    list_parameters: s.Block
    #: Gives a shape its handles from `take_slot`, in that order.
    fill_slots: s.Block
    rename_handles: s.Block
    #: Sets each handle to 0, and empties the store.
    erase_handles: s.Block
    #: Resets the variables whose values differ from those in a concrete run.
    erase_hidden: s.Block
    #: Whether a step leaves the shape as it was, and if so, whether it leaves all values.
    has_same_shape: x.Expr
    has_same_values: x.Expr
    #: The variables that none of this code mentions, so that C need not store them.
    omitted: frozenset[str]


def rewrite_system(machine: SymbolicMachine) -> Rewritten:
    """Rewrite the system of a machine, with the same unknowns as that has. Raises `UnsupportedError`."""
    return _Rewriter(machine).rewrite()


class _Rewriter:
    def __init__(self, machine: SymbolicMachine) -> None:
        self._source, self._narrow = machine.system, machine.narrow
        self._ints = ints = Integers(machine.flow.termless, machine.few)
        self._tokeniser = Tokeniser(machine.reported, ints)
        reported = y.Variable(REPORTED, machine.reported.type, y.Storage.INTERNAL)
        self._variables = (*self._source.variables, reported)
        reached = machine.flow.variables | {REPORTED}
        #: The type in the spec of each held variable.
        self._held = {
            v.name: v.type
            for v in self._variables
            if has_wide_integer(v.type, ints.narrow) and (v.name in reached or is_too_large(v.type))
        }
        self._types = {name: ints.hold_type(of) for name, of in self._held.items()}
        self._e = Expressions(self._source, ints, self._types)

    def rewrite(self) -> Rewritten:
        ints, comparer = self._ints, self._e.comparer
        omitted = choose_omitted(self._source).difference(self._held)
        source = drop_variables(self._source, omitted)
        unused = find_unused_after_init(source)
        # Generated code starts with the default of each rewritten type, and a handle's is 0.
        init = (
            *self._reset(self._held),
            *append_to_exits(instrument_init(source), self._reset(unused)),
        )
        variables = [
            replace(v, type=self._types.get(v.name, v.type), start=y.Start())
            for v in self._variables
        ]
        system = replace(
            source,
            variables=tuple(variables),
            init=self._rewrite_step(init),
            actions=tuple(map(self._rewrite_action, source.actions)),
            properties=tuple(map(self._rewrite_property, source.properties)),
            within=self._e.rewrite(source.within),
            expanded=x.TRUE,
        )
        compared = [v for v in variables[:-1] if v.name not in omitted]
        pairs = [(x.Global(v.name, v.type, old=True), x.Global(v.name, v.type)) for v in compared]
        pairs.sort(key=lambda pair: (not t.fixed(pair[0].type), is_held(pair[0].type)))
        shapes = x.conjunction([comparer.compare_shapes(*pair) for pair in pairs])
        values = x.conjunction([comparer.compare_values(*p) for p in pairs if is_held(p[0].type)])
        system = replace(system, functions=self._e.list_functions())
        if obstacle := find_obstacle(replace(system, init=(*system.init, s.Require(values)))):
            raise UnsupportedError(obstacle)
        store = y.Variable(STORE.name, STORE.type, y.Storage.INTERNAL)
        hidden = unused | {REPORTED, *(observer.variable for observer in source.observers)}
        written = {name for action in system.actions for name in s.assigned(action.body)}
        return Rewritten(
            replace(system, variables=(*variables, store)),
            ints.operations,
            ints.may_be_nonlinear,
            source.actions.index(delay) if (delay := find_delay(source)) else None,
            tuple(self._list_slots(self._held)),
            tuple(self._list_slots(name for name in self._held if name not in written)),
            self._assign_held(
                lambda e, of: self._map_handles(e, of, lambda _: Primitive.TAKE_SLOT.call())
            ),
            self._assign_held(lambda e, of: self._map_handles(e, of, Primitive.RENAME_HANDLE.call)),
            (*self._assign_held(self._erase), *_assign_defaults([store])),
            _assign_defaults(v for v in variables if v.name in hidden),
            shapes,
            values,
            omitted,
        )

    def _reset(self, names: Iterable[str]) -> s.Block:
        chosen = set(names)
        return _assign_defaults(v for v in self._variables if v.name in chosen)

    def _rewrite_action(self, action: y.Action) -> y.Action:
        body = self._rewrite_step(make_block(action))
        return replace(action, params=(), names=(), guard=x.TRUE, body=body, key=())

    def _rewrite_property(self, prop: y.Property) -> y.Property:
        match prop:
            case y.Transition(name, expr, initial=initial):
                return y.Transition(name, self._e.rewrite(expr), initial=self._e.rewrite(initial))
            case y.Invariant(name, expr) | y.Quiescent(name, expr) | y.Reachable(name, expr):
                return type(prop)(name, self._e.rewrite(self._tokeniser.rewrite_condition(expr)))
            case y.NoDeadlock(name, final):
                return y.NoDeadlock(name, self._e.rewrite(final))
        return y.Invariant(prop.name, x.TRUE) if isinstance(prop, y.APART) else prop

    # ------------------------------------------------------------ statements

    def _rewrite_step(self, block: s.Block) -> s.Block:
        return self._rewrite_block(self._tokeniser.rewrite(block))

    def _rewrite_block(self, block: s.Block) -> s.Block:
        return tuple(made for statement in block for made in self._rewrite_statement(statement))

    def _rewrite_statement(self, statement: s.Statement) -> Iterator[s.Statement]:
        e, ints = self._e, self._ints
        match statement:
            case s.Mark():
                pass
            case s.Assign(place, value):
                holds = place.base.name in self._held
                new = (ints.hold if holds else ints.release)(e.rewrite(value), place.type)
                base = replace(place.base, type=self._types.get(place.base.name, place.base.type))
                path = (
                    s.Key(e.rewrite_plain(p.key)) if isinstance(p, s.Key) else p for p in place.path
                )
                yield s.Assign(s.Place(base, tuple(path)), new)
            case s.Let(name, value):
                yield s.Let(name, e.bind_local(name, value))
            case s.Pick():
                yield from self._rewrite_pick(statement)
                yield from self._rewrite_statement(s.Require(statement.where))
            case s.Require(condition):
                yield from (s.Require(e.rewrite(part)) for part in x.conjuncts(condition))
            case s.For(name, of, domain, body):
                elements = e.rewrite_domain(domain, is_ordered=True)
                yield s.For(
                    name, e.bind_element(name, of, elements), elements, self._rewrite_block(body)
                )
            case s.If() | s.While() | s.Choose() | s.Assert() | s.Scoped() | s.Leave():
                yield s.map_parts(statement, e.rewrite, self._rewrite_block)
            case _:
                raise AssertionError(statement)

    def _rewrite_pick(self, pick: s.Pick) -> Iterator[s.Statement]:
        """Yield a choice without its condition. Generated code cannot fork inside a `Pick`."""
        e = self._e
        if not is_wide_domain(pick.domain, self._narrow):
            domain = e.rewrite_domain(pick.domain, is_ordered=False)
            of = e.bind_element(pick.name, pick.type, domain)
            code: list[s.Statement] = []
            if isinstance(domain, x.Apply) and domain.op in (Op.RANGE, Op.SUBSETS, Op.ALL):
                domain = replace(domain, args=tuple(self._evaluate(a, code) for a in domain.args))
            else:
                domain = self._evaluate(domain, code)
            yield from (*code, s.Pick(pick.name, of, domain))
            return
        code = []
        if ends := ends_of(pick.domain):
            value = self._ints.fit(self._choose_between(*ends, code), pick.type)
        else:
            value = self._choose_value(pick.type, code)
        e.locals[pick.name] = value.type
        yield from (*code, s.Let(pick.name, value))

    def _evaluate(self, value: x.Expr, code: list[s.Statement]) -> x.Expr:
        """Return a name for a rewritten value that calls some function, and add the code that binds it."""
        if not any(isinstance(part, x.Call) for part in x.walk(value)):
            return value
        local = self._ints.make_local(value.type)
        code.append(s.Let(local.name, value))
        return local

    def _choose_between(self, low: x.Expr, high: x.Expr, code: list[s.Statement]) -> x.Expr:
        ends = [
            self._evaluate(self._ints.hold_integer(self._e.rewrite(end)), code)
            for end in (low, high)
        ]
        code.append(s.Require(self._ints.compare(Op.LE, *ends)))
        return self._evaluate(Primitive.CHOOSE_TERM.call(*ends), code)

    def _choose_value(self, of: Type, code: list[s.Statement]) -> x.Expr:
        """Return any value of a type with wide integers. All parts are chosen, also those of other cases."""
        ints = self._ints

        def pick(own: Type) -> x.Expr:
            local = ints.make_local(own)
            code.append(s.Pick(local.name, own, x.whole(own)))
            return local

        def select(values: list[x.Expr]) -> x.Expr:
            number, result = pick(t.Int(0, len(values) - 1)), values[0]
            for n, value in enumerate(values[1:], 1):
                result = x.Cond(x.equal(number, x.number(n)), value, result, result.type)
            return result

        def choose_each(types: Iterable[Type]) -> list[x.Expr]:
            return [self._choose_value(own, code) for own in types]

        if not has_wide_integer(of, self._narrow):
            return pick(of)
        match of:
            case t.Int(low, high):
                return self._choose_between(x.number(low), x.number(high), code)
            case t.Map(key, value):
                return ints.make(x.Make(of, ()), choose_each([value] * (t.size(key) or 0)))
            case t.Seq(element, int(bound)):
                parts = choose_each([element] * bound)
                return select([ints.make(x.Make(of, ()), parts[:n]) for n in range(bound + 1)])
        assert isinstance(of, t.VARIANTS)
        cases = [choose_each(t.field_types(of, case)) for case in range(len(t.cases(of)))]
        return select([ints.make(x.Make(of, (), case), parts) for case, parts in enumerate(cases)])

    # ------------------------------------------------------------ the handles of a state

    def _map_handles(self, value: x.Expr, of: Type, change: Callable[[x.Expr], x.Expr]) -> x.Expr:
        return self._ints.map_integers(value, of, of, value.type, lambda handle, *_: change(handle))

    def _erase(self, value: x.Expr, of: Type) -> x.Expr:
        return self._map_handles(value, of, lambda _: ZERO)

    def _assign_held(self, change: Callable[[x.Expr, Type], x.Expr]) -> s.Block:
        variables = ((x.Global(name, self._types[name]), of) for name, of in self._held.items())
        return tuple(
            s.Assign(s.Place(variable), change(variable, of)) for variable, of in variables
        )

    def _list_slots(self, names: Iterable[str]) -> Iterator[s.Statement]:
        ints = self._ints

        def add_slot(handle: x.Expr, _: t.Int) -> s.Block:
            return (s.Let(ints.make_local(handle.type).name, Primitive.ADD_SLOT.call(handle)),)

        def sort_by_shape(bag: x.Expr, of: Type) -> x.Expr:
            element, own = get_element_type(bag.type), get_element_type(of)
            pair = t.Tuple((element, element))
            pairs = ints.fold(
                x.Quantifier.BAG, bag, lambda e: x.Make(pair, (self._erase(e, own), e)), t.Bag(pair)
            )
            return ints.fold(
                x.Quantifier.SEQ, pairs, lambda e: list_fields(e, 0)[1], t.Seq(element)
            )

        for name in names:
            yield from ints.visit_integers(
                x.Global(name, self._types[name]), self._held[name], add_slot, sort_by_shape
            )


def _assign_defaults(variables: Iterable[y.Variable]) -> s.Block:
    return tuple(
        s.Assign(s.Place(x.Global(v.name, v.type)), x.Lit(t.default(v.type), v.type))
        for v in variables
    )
