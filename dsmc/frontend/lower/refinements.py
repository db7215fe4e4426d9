"""Each `refines` becomes a property.

If the mapping determines the abstract state, that is a `Transition`: the mapped state stutters or takes an
abstract action. Reductions treat it like one written by hand. Otherwise an observer tracks the abstract
states that fit the run (`backends.tracking`), and an invariant says that there is one.

Example: the abstract spec has only `action add { n += 1 }`, and the mapping is `n = log.len`. The
property is then `log.len == old(log.len) or log.len == old(log.len) + 1`, with a test of the initial
state. By induction over its steps, every concrete run maps to an abstract one.

Needs: simplified actions, and the placeholders described at `Abstraction`. Leaves: no placeholders.
"""

from __future__ import annotations

import functools
from collections.abc import Callable, Mapping
from typing import TypeAlias

from dsmc.base.frozen import replace
from dsmc.frontend.lower.procs import append_to_exits
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.access import is_partitioned, variables_in
from dsmc.ir.build import (
    any_of,
    apply,
    assign,
    build_head,
    conj,
    default,
    get,
    internal,
    quantify,
    ranging,
    read,
    replace_part,
)
from dsmc.ir.fresh import Fresh, code_of, rename_locals
from dsmc.ir.history import BROKEN, INITIAL, MOST, History, Occasion, Promise
from dsmc.ir.names import own
from dsmc.ir.ops import Op
from dsmc.ir.protocol import Program
from dsmc.ir.retype import retype
from dsmc.ir.simplify import simplify
from dsmc.ir.system import Observer
from dsmc.ir.total import Functions, total

_NUMBER = t.Int(0, MOST)


def replace_placeholders(program: Program, lower: Callable[[Program], y.System]) -> Program:
    """Give each `refines` its property. `lower` turns an abstract spec into a system."""
    lower_once = functools.cache(lower)
    abstractions = {abstraction.property: abstraction for abstraction in program.abstractions}
    for prop in program.properties:
        if prop.name not in abstractions or not isinstance(prop, y.Transition):
            continue
        abstraction = abstractions[prop.name]
        fresh = Fresh(code_of(program))
        suffix = fresh.suffix(f"s{len(program.variables)}")
        all_exist, keeps_entries, *values = _read_mapping(prop, suffix)
        abstract = lower_once(abstraction.program)
        fits = conj(all_exist, keeps_entries)
        refines = y.Refinement(
            abstract, abstraction.variables, tuple(values), fits, abstraction.roles
        )
        if keeps_entries != x.TRUE:
            refines = replace(refines, loses_entry=conj(all_exist, x.negation(keeps_entries)))

        lowered: y.Property
        try:
            program, lowered = _build_transition(program, prop, refines, fresh)
        except InexpressibleError:
            program, lowered = _add_observer(program, prop, refines)
        properties = tuple(lowered if p is prop else p for p in program.properties)
        program = replace(program, properties=properties)
    return program


def _read_mapping(placeholder: y.Transition, suffix: str) -> list[x.Expr]:
    """Return the conditions that the mapped values exist and that they lose no entry, then those values."""
    assert placeholder.shown is not None
    mapping = x.children(placeholder.shown)[0]
    mapping = x.renamed(mapping, {name: name + suffix for name in x.bound_in(mapping)})
    return [_simplify(part) for part in x.children(mapping)]


def _simplify(e: x.Expr) -> x.Expr:
    """Simplify a mapped value. A copy such as `[a: a.votes for a in Acceptor]` is the variable itself."""
    match e := simplify(e):
        case x.Fold(
            x.Quantifier.MAP, (key,), x.Apply(Op.GET, (x.Global() as whole, x.Local(name)))
        ):
            return whole if name == key.name and whole.type == e.type else e
    return e


class _MappedStates:
    """The abstract variables `before` and `after` a concrete step.

    A local stands for each computed value, so that the property evaluates it only once.
    """

    def __init__(self, refines: y.Refinement, defaults: Values, fresh: Fresh) -> None:
        self._fresh = fresh
        self._bindings: dict[str, x.Expr] = {}
        self.before = dict(defaults)
        self.after = dict(defaults)
        for variable, value in zip(refines.variables, refines.values, strict=True):
            self.after[variable] = self._abbreviate(value)
            self.before[variable] = self._abbreviate(x.before(value))

    def _abbreviate(self, value: x.Expr) -> x.Expr:
        name = f"mapped{self._fresh.suffix()}"
        if isinstance(value, x.Global):
            return value
        self._bindings[name] = value
        return x.Local(name, value.type)

    def bind(self, condition: x.Expr) -> x.Expr:
        """Return a condition with a `let` for each of these locals that it uses."""
        used = x.free_names(condition)
        for name, value in self._bindings.items():
            if name in used:
                condition = x.Let(name, value, condition, t.BOOL)
        return simplify(condition)


def _build_transition(
    program: Program, prop: y.Transition, refines: y.Refinement, fresh: Fresh
) -> tuple[Program, y.Transition]:
    """Return the program with the abstract functions, and the property that each step is allowed.

    Raises `InexpressibleError` if something is hidden, or if the abstract code has no relation.
    """
    abstract = retype(refines.abstract, dict(refines.roles))
    unmapped = [v for v in abstract.variables if v.name not in refines.variables]
    if any(v.purpose is not y.Purpose.SCRATCH for v in unmapped):
        raise InexpressibleError

    def qualify(e: x.Expr) -> x.Expr:
        """Prefix the names of abstract functions, which the concrete spec may use too."""
        counts_nodes = isinstance(e, x.Apply) and e.op in (Op.INDEX, Op.NODE_AT)
        if refines.roles and (counts_nodes or t.NodeId in map(type, t.inside(e.type))):
            raise InexpressibleError  # the two specs number their nodes differently
        e = x.map_children(qualify, e)
        return replace(e, function=f"{own(prop.name)}{e.function}") if isinstance(e, x.Call) else e

    def adopt(*code: s.Statement) -> s.Block:
        return rename_locals(s.map_exprs(code, qualify), fresh.suffix())

    added = [
        replace(f, name=f"{own(prop.name)}{f.name}", body=qualify(f.body))
        for f in abstract.functions
    ]
    functions = {f.name: f for f in (*program.functions, *added)}

    defaults = {v.name: default(v.type) for v in abstract.variables}
    mapped = _MappedStates(refines, defaults, fresh)
    relation = Relation(mapped.after, functions, fresh)
    steps = [relation.relate((), mapped.before)]  # stuttering
    for action in abstract.actions:
        steps.append(relation.relate(adopt(*build_head(action), *action.body), mapped.before))
    initial = relation.relate(adopt(*abstract.init), defaults)
    lowered = replace(
        prop,
        expr=conj(refines.fits, mapped.bind(any_of(steps))),
        shown=None,
        initial=conj(refines.fits, mapped.bind(initial)),
        refines=refines,
    )
    return replace(program, functions=tuple(functions.values())), lowered


def _add_observer(
    program: Program, prop: y.Transition, refines: y.Refinement
) -> tuple[Program, y.Invariant]:
    """Show each mapped state to an observer, and return the invariant that it accepts them."""
    variable = internal(f"{own('refines')}.{prop.name}", _NUMBER)
    broken = x.Lit(BROKEN, _NUMBER)
    observe = assign(
        variable, x.Observe(variable.name, 0, (read(variable), *refines.values), _NUMBER)
    )
    reads = variables_in((refines.fits, *refines.values))

    def if_fits(*code: s.Statement) -> s.Block:
        if refines.fits == x.TRUE:
            return code
        return (s.If(refines.fits, code, (assign(variable, broken),)),)

    def instrument(action: y.Action) -> y.Action:
        """A step that leaves the mapped state unchanged has no effect on the observer."""
        if not reads & s.assigned(action.body):
            return action
        if refines.fits != x.TRUE:  # the old value may not exist, so it cannot be compared
            return replace(action, body=append_to_exits(action.body, if_fits(observe)))
        names = (f"{own('old')}{n}_{prop.name}" for n in range(len(refines.values)))
        old = [s.Let(name, value) for name, value in zip(names, refines.values, strict=True)]
        changed = any_of(apply(Op.NE, st.value, x.Local(st.name, st.value.type)) for st in old)
        update = (s.If(changed, (observe,)),)
        return replace(action, body=(*old, *append_to_exits(action.body, update)))

    start = (assign(variable, x.Lit(INITIAL, _NUMBER)), *if_fits(observe))
    observer = Observer(
        variable.name,
        Promise(prop.name, "refines", ""),
        History("", "", ()).at(prop.span),
        (Occasion("state", "", tuple(value.type for value in refines.values)),),
        refines=refines,
    )
    program = replace(
        program,
        variables=(*program.variables, variable),
        init=append_to_exits(program.init, start),
        actions=tuple(map(instrument, program.actions)),
        observers=(*program.observers, observer),
    )
    holds = apply(Op.NE, read(variable), broken)
    return program, y.Invariant(prop.name, holds, prop.doc, refines=refines).at(prop.span)


# ---------------------------------------------------------------- relation
# Turns the code of an abstract spec into a condition: can it lead from one state to another?
#
# This is symbolic execution. Each assignment binds a new local name, and each choice becomes `exists` or
# `or`.
#
# Example: `pick k in 1..2; n += k` becomes `exists k in 1..2: n + k == n'`, where `n'` is the value
# afterwards. Every variable that the code does not assign must keep its value. Code that cannot be
# translated is not approximated: `InexpressibleError` makes the caller track the abstract states instead.

#: The value of each abstract variable.
Values: TypeAlias = Mapping[str, x.Expr]
#: Builds the condition on the values at the end of a path.
_Finish: TypeAlias = Callable[[Values], x.Expr]

#: The code after a branch is copied into both sides, so the number of paths has a limit.
_MOST_PATHS = 256
#: The kind of mark that stands for the end of a `Scoped` block.
_END = "end of scope"


class InexpressibleError(Exception):
    """The code has a loop whose iterations depend on each other, or too many paths."""


class Relation:
    """Relates states to the state `after`. The local names of the code must differ from all others."""

    def __init__(self, after: Values, functions: Functions, fresh: Fresh) -> None:
        self._after = after
        self._functions = functions
        self._fresh = fresh
        self._paths = 0

    def relate(self, code: s.Block, before: Values) -> x.Expr:
        """Can the code end in the state `after`? Raises `InexpressibleError`."""
        self._paths = 0
        written = s.assigned(code)

        def compare(names: list[str], values: Values) -> x.Expr:
            pairs = ((values[name], self._after[name]) for name in names)
            return conj(*(x.equal(a, b) for a, b in pairs if a != b))

        unchanged = compare([name for name in before if name not in written], before)
        return conj(unchanged, self._run(code, before, lambda end: compare(sorted(written), end)))

    def _run(self, code: s.Block, values: Values, finish: _Finish) -> x.Expr:
        """Return the condition that some path leads from the `values` to ones that `finish` accepts."""
        if not code:
            self._paths += 1
            if self._paths > _MOST_PATHS:
                raise InexpressibleError
            return finish(values)
        first = code[0]
        rest = code[1:]

        def continue_with(*block: s.Statement) -> x.Expr:
            return self._run((*block, *rest), values, finish)

        match first:
            case s.Mark() | s.Assert():
                return continue_with()
            case s.Require(condition):
                return conj(_read(condition, values), continue_with())
            case s.Let(name, value):
                return x.Let(name, _read(value, values), continue_with(), t.BOOL)
            case s.Assign():
                return self._assign(first, rest, values, finish)
            case s.Pick():
                return self._pick(first, rest, values, finish)
            case s.If(condition, yes, no):
                return x.Cond(
                    _read(condition, values), continue_with(*yes), continue_with(*no), t.BOOL
                )
            case s.Choose(branches):
                return any_of(continue_with(*branch) for branch in branches)
            case s.Scoped(name, body):
                return continue_with(*body, s.Mark(_END, (), name))
            case s.Leave(name):
                end = rest.index(s.Mark(_END, (), name)) if name else len(rest)
                return self._run(rest[end:], values, finish)
            case s.For():
                return self._loop(first, rest, values, finish)
        raise InexpressibleError

    def _assign(self, assign: s.Assign, rest: s.Block, values: Values, finish: _Finish) -> x.Expr:
        """Bind the new value of a variable for the `rest`. A number out of range disables the step."""
        base = assign.place.base
        value = _read(assign.value, values)
        limits: tuple[x.Expr, ...] = ()
        if isinstance(value, x.Convert) and isinstance(of := value.type, t.Int):
            limits = (
                apply(Op.GE, value.of, x.number(of.low)),
                apply(Op.LE, value.of, x.number(of.high)),
            )
        new = x.Local(f"{base.name.rpartition('.')[2]}{self._fresh.suffix()}", base.type)
        body = self._run(rest, {**values, base.name: new}, finish)
        path = [
            s.Key(_read(step.key, values)) if isinstance(step, s.Key) else step
            for step in assign.place.path
        ]
        updated = replace_part(values[base.name], path, value)
        return conj(*limits, x.Let(new.name, updated, body, t.BOOL))

    def _pick(self, pick: s.Pick, rest: s.Block, values: Values, finish: _Finish) -> x.Expr:
        """Return the condition that the `rest` succeeds for some choice."""
        domain = _read(pick.domain, values)
        chosen = x.Local(pick.name, pick.type)
        where = _read(pick.where, values)
        if variable := _find_final_store(chosen, domain, rest):
            # Only its final value can be the right choice, and the domain may be huge.
            member = x.TRUE if domain == x.whole(variable.type) else apply(Op.IN, chosen, domain)
            body = conj(member, where, self._run(rest, values, finish))
            return x.Let(pick.name, self._after[variable.name], body, t.BOOL)

        body = conj(where, self._run(rest, values, finish))
        binders = (x.Binder(pick.name, pick.type, domain, x.TRUE),)
        has_names = any(isinstance(part, t.Role | t.Symbols) for part in t.inside(pick.type))
        if total(body, self._functions) or not has_names:
            return x.Fold(x.Quantifier.EXISTS, binders, body, t.BOOL)
        # `exists` could stop before a range error or after it, which would rule out symmetry.
        return apply(Op.IN, x.TRUE, x.Fold(x.Quantifier.SET, binders, body, t.Set(t.BOOL)))

    def _loop(self, loop: s.For, rest: s.Block, values: Values, finish: _Finish) -> x.Expr:
        """Turn a loop into `forall`, if each iteration gives the final values to its own map entries."""
        key = x.Local(loop.name, loop.type)
        written = s.assigned(loop.body)
        if written & s.assigned(rest) or not _has_independent_iterations(loop, values):
            raise InexpressibleError

        def compare(end: Values) -> x.Expr:
            pairs = ((end[name], self._after[name]) for name in sorted(written))
            return conj(*(x.equal(get(a, key), get(b, key)) for a, b in pairs))

        each = self._run(loop.body, values, compare)
        if loop.domain != x.whole(loop.type):
            is_visited = apply(Op.IN, key, _read(loop.domain, values))
            each = x.Cond(is_visited, each, compare(values), t.BOOL)
        final_values = {name: self._after[name] for name in written}
        later = self._run(rest, {**values, **final_values}, finish)
        return conj(quantify(x.Quantifier.FORALL, [ranging(key)], each), later)


def _find_final_store(chosen: x.Local, domain: x.Expr, rest: s.Block) -> x.Global | None:
    """Return the variable `v` if a `pick` is followed by `v := chosen`, and `v` keeps that value."""
    match rest:
        case (s.Assign(s.Place(variable, ()), value), *_) if value == chosen:
            if domain.type == t.Set(variable.type) and variable.name not in s.assigned(rest[1:]):
                return variable
    return None


def _has_independent_iterations(loop: s.For, values: Values) -> bool:
    """Return whether a loop visits a whole set, and uses the maps that it writes only at its element."""
    if loop.domain.type != t.Set(loop.type):
        return False
    if any(isinstance(statement, s.Leave) for statement in s.walk(loop.body)):
        return False
    written = s.assigned(loop.body)
    key_types = (t.parts(values[name].type)[0] for name in written)
    return is_partitioned(loop, written) and all(key_type == loop.type for key_type in key_types)


def _read(e: x.Expr, values: Values) -> x.Expr:
    if isinstance(e, x.Global):
        return values[e.name]
    return x.map_children(lambda child: _read(child, values), e)
