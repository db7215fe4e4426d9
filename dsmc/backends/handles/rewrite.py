"""Rewrites a system so that handles take the place of the wide integers that a choice can reach.

Example: `pick amount in 1..1000000; balance := amount` becomes one call of `choose_term`, whose handle is
stored in `balance`. A wide counter that no such choice reaches stays a plain integer.

A value that goes into a plain variable or a key is released first, which forks on each of its values. So
the choice of the held variables affects the cost of a search, but never the behaviour of the system.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from typing import NamedTuple

from dsmc.backends.acting import make_block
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
        self._source = machine.system
        self._narrow = machine.narrow
        self._ints = ints = Integers(machine.flow.termless, machine.few)
        self._tokeniser = Tokeniser(machine.reported, ints)
        reported = y.Variable(REPORTED, machine.reported.type, y.Storage.INTERNAL)
        self._variables = (*self._source.variables, reported)
        reached = machine.flow.variables | {REPORTED}
        #: The type in the spec of each held variable.
        self._held: dict[str, Type] = {}
        for variable in self._variables:
            needs_handles = variable.name in reached or is_too_large(variable.type)
            if needs_handles and has_wide_integer(variable.type, ints.narrow):
                self._held[variable.name] = variable.type
        self._types = {name: ints.hold_type(of) for name, of in self._held.items()}
        self._expressions = Expressions(self._source, ints, self._types)

    def rewrite(self) -> Rewritten:
        omitted = choose_omitted(self._source).difference(self._held)
        source = drop_variables(self._source, omitted)
        system = self._rewrite_code(source)
        has_same_shape, has_same_values = self._compare_states(system, omitted | {REPORTED})
        system = replace(system, functions=self._expressions.list_functions())

        # C must support the comparison as well, so it is tested as a part of the system.
        with_comparison = replace(system, init=(*system.init, s.Require(has_same_values)))
        if obstacle := find_obstacle(with_comparison):
            raise UnsupportedError(obstacle)

        store = y.Variable(STORE.name, STORE.type, y.Storage.INTERNAL)
        observers = {observer.variable for observer in source.observers}
        hidden = find_unused_after_init(source) | observers | {REPORTED}
        written = {name for action in system.actions for name in s.assigned(action.body)}
        parameters = [name for name in self._held if name not in written]
        delay = find_delay(source)
        return Rewritten(
            system=replace(system, variables=(*system.variables, store)),
            operations=self._ints.operations,
            may_be_nonlinear=self._ints.may_be_nonlinear,
            delay=source.actions.index(delay) if delay else None,
            list_slots=tuple(self._list_slots(self._held)),
            list_parameters=tuple(self._list_slots(parameters)),
            fill_slots=self._replace_handles(_take_slot),
            rename_handles=self._replace_handles(Primitive.RENAME_HANDLE.call),
            erase_handles=(*self._replace_handles(_erase_handle), *_assign_defaults([store])),
            erase_hidden=_assign_defaults(v for v in system.variables if v.name in hidden),
            has_same_shape=has_same_shape,
            has_same_values=has_same_values,
            omitted=omitted,
        )

    def _rewrite_code(self, source: y.System) -> y.System:
        """Rewrite all parts of a system except its functions, which are copied as they are called."""
        # Generated code starts with the default of each rewritten type, and a handle's is 0.
        set_defaults = self._reset(self._held)
        forget_unused = self._reset(find_unused_after_init(source))
        init = (*set_defaults, *append_to_exits(instrument_init(source), forget_unused))
        variables = [
            replace(v, type=self._types.get(v.name, v.type), start=y.Start())
            for v in self._variables
        ]
        return replace(
            source,
            variables=tuple(variables),
            init=self._rewrite_step(init),
            actions=tuple(map(self._rewrite_action, source.actions)),
            properties=tuple(map(self._rewrite_property, source.properties)),
            within=self._expressions.rewrite(source.within),
            expanded=x.TRUE,
        )

    def _compare_states(self, system: y.System, ignored: frozenset[str]) -> tuple[x.Expr, x.Expr]:
        """Return whether a step keeps the shape of the state, and whether it keeps its held values."""
        comparer = self._expressions.comparer
        variables = [v for v in system.variables if v.name not in ignored]
        variables.sort(key=lambda v: (not t.fixed(v.type), is_held(v.type)))  # the cheapest first
        pairs = [(x.Global(v.name, v.type, old=True), x.Global(v.name, v.type)) for v in variables]
        shapes = [comparer.compare_shapes(old, new) for old, new in pairs]
        values = [comparer.compare_values(old, new) for old, new in pairs if is_held(old.type)]
        return x.conjunction(shapes), x.conjunction(values)

    def _reset(self, names: Iterable[str]) -> s.Block:
        chosen = set(names)
        return _assign_defaults(v for v in self._variables if v.name in chosen)

    def _rewrite_action(self, action: y.Action) -> y.Action:
        body = self._rewrite_step(make_block(action))
        return replace(action, params=(), names=(), guard=x.TRUE, body=body, key=())

    def _rewrite_property(self, prop: y.Property) -> y.Property:
        match prop:
            case y.Transition(name, expr, initial=initial):
                return y.Transition(
                    name,
                    self._expressions.rewrite(expr),
                    initial=self._expressions.rewrite(initial),
                )
            case y.Invariant(name, expr) | y.Quiescent(name, expr) | y.Reachable(name, expr):
                return type(prop)(
                    name, self._expressions.rewrite(self._tokeniser.rewrite_condition(expr))
                )
            case y.NoDeadlock(name, final):
                return y.NoDeadlock(name, self._expressions.rewrite(final))
        return y.Invariant(prop.name, x.TRUE) if isinstance(prop, y.APART) else prop

    # ------------------------------------------------------------ statements

    def _rewrite_step(self, block: s.Block) -> s.Block:
        return self._rewrite_block(self._tokeniser.rewrite(block))

    def _rewrite_block(self, block: s.Block) -> s.Block:
        return tuple(made for statement in block for made in self._rewrite_statement(statement))

    def _rewrite_statement(self, statement: s.Statement) -> Iterator[s.Statement]:
        expressions = self._expressions
        match statement:
            case s.Mark():
                pass
            case s.Assign(place, value):
                yield self._rewrite_assignment(place, value)
            case s.Let(name, value):
                yield s.Let(name, expressions.bind_local(name, value))
            case s.Pick():
                yield from self._rewrite_pick(statement)
                yield from self._rewrite_statement(s.Require(statement.where))
            case s.Require(condition):
                yield from (s.Require(expressions.rewrite(part)) for part in x.conjuncts(condition))
            case s.For(name, of, domain, body):
                elements = expressions.rewrite_domain(domain, is_ordered=True)
                yield s.For(
                    name,
                    expressions.bind_element(name, of, elements),
                    elements,
                    self._rewrite_block(body),
                )
            case s.If() | s.While() | s.Choose() | s.Assert() | s.Scoped() | s.Leave():
                yield s.map_parts(statement, expressions.rewrite, self._rewrite_block)
            case _:
                raise AssertionError(statement)

    def _rewrite_assignment(self, place: s.Place, value: x.Expr) -> s.Assign:
        value = self._expressions.rewrite(value)
        variable = place.base
        if variable.name in self._held:
            value = self._ints.hold(value, place.type)
            variable = replace(variable, type=self._types[variable.name])
        else:
            value = self._ints.release(value, place.type)

        path = [
            s.Key(self._expressions.rewrite_plain(step.key)) if isinstance(step, s.Key) else step
            for step in place.path
        ]
        return s.Assign(s.Place(variable, tuple(path)), value)

    def _rewrite_pick(self, pick: s.Pick) -> s.Block:
        """Return a choice without its condition. A wide one binds its name to new unknowns."""
        if not is_wide_domain(pick.domain, self._narrow):
            return self._rewrite_narrow_pick(pick)

        code: list[s.Statement] = []
        if ends := ends_of(pick.domain):
            value = self._ints.fit(self._choose_between(*ends, code), pick.type)
        else:
            value = self._choose_value(pick.type, code)
        self._expressions.locals[pick.name] = value.type
        return (*code, s.Let(pick.name, value))

    def _rewrite_narrow_pick(self, pick: s.Pick) -> s.Block:
        """Evaluate the domain before the choice, because generated code cannot fork inside a `Pick`."""
        domain = self._expressions.rewrite_domain(pick.domain, is_ordered=False)
        of = self._expressions.bind_element(pick.name, pick.type, domain)
        code: list[s.Statement] = []
        if isinstance(domain, x.Apply) and domain.op in (Op.RANGE, Op.SUBSETS, Op.ALL):
            # These are enumerated without being built, so only their operands are evaluated.
            domain = replace(domain, args=tuple(self._evaluate(arg, code) for arg in domain.args))
        else:
            domain = self._evaluate(domain, code)
        return (*code, s.Pick(pick.name, of, domain))

    def _evaluate(self, value: x.Expr, code: list[s.Statement]) -> x.Expr:
        """Return a name for a rewritten value that calls some function, and add the code that binds it."""
        if not any(isinstance(part, x.Call) for part in x.walk(value)):
            return value
        local = self._ints.make_local(value.type)
        code.append(s.Let(local.name, value))
        return local

    def _choose_between(self, low: x.Expr, high: x.Expr, code: list[s.Statement]) -> x.Expr:
        """Return a new unknown in a range, and add the code that creates it. An empty range blocks."""
        ends = [
            self._evaluate(self._ints.hold_integer(self._expressions.rewrite(end)), code)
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
            number = pick(t.Int(0, len(values) - 1))
            result = values[0]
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

    def _replace_handles(self, change: Callable[[x.Expr], x.Expr]) -> s.Block:
        """Return code that replaces each handle of the state."""
        code = []
        for name, of in self._held.items():
            variable = x.Global(name, self._types[name])
            code.append(s.Assign(s.Place(variable), self._map_handles(variable, of, change)))
        return tuple(code)

    def _list_slots(self, names: Iterable[str]) -> Iterator[s.Statement]:
        """Yield code that passes each handle in some variables to `add_slot`."""

        def add_slot(handle: x.Expr, _: t.Int) -> s.Block:
            unused = self._ints.make_local(handle.type)
            return (s.Let(unused.name, Primitive.ADD_SLOT.call(handle)),)

        for name in names:
            variable = x.Global(name, self._types[name])
            yield from self._ints.visit_integers(
                variable, self._held[name], add_slot, self._sort_by_shape
            )

    def _sort_by_shape(self, bag: x.Expr, of: Type) -> x.Expr:
        """Return the elements of a bag in the order that they would have with their handles erased."""
        element_type = get_element_type(bag.type)
        pair_type = t.Tuple((element_type, element_type))

        def pair_with_shape(element: x.Expr) -> x.Expr:
            shape = self._map_handles(element, get_element_type(of), _erase_handle)
            return x.Make(pair_type, (shape, element))

        fold = self._ints.fold
        pairs = fold(x.Quantifier.BAG, bag, pair_with_shape, t.Bag(pair_type))
        return fold(
            x.Quantifier.SEQ, pairs, lambda pair: list_fields(pair, 0)[1], t.Seq(element_type)
        )


def _take_slot(_handle: x.Expr) -> x.Expr:
    return Primitive.TAKE_SLOT.call()


def _erase_handle(_handle: x.Expr) -> x.Expr:
    return ZERO


def _assign_defaults(variables: Iterable[y.Variable]) -> s.Block:
    return tuple(
        s.Assign(s.Place(x.Global(v.name, v.type)), x.Lit(t.default(v.type), v.type))
        for v in variables
    )
