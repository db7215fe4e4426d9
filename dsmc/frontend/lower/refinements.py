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
from collections.abc import Callable

from dsmc.base.frozen import replace
from dsmc.frontend.lower.procs import append_to_exits
from dsmc.frontend.lower.relation import InexpressibleError, Relation, Values
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.access import variables_in
from dsmc.ir.build import any_of, apply, assign, build_head, conj, default, internal, read
from dsmc.ir.fresh import Fresh, code_of, rename_locals
from dsmc.ir.history import BROKEN, INITIAL, MOST, History, Occasion, Promise
from dsmc.ir.names import own
from dsmc.ir.ops import Op
from dsmc.ir.protocol import Program
from dsmc.ir.retype import retype
from dsmc.ir.simplify import simplify
from dsmc.ir.system import Observer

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
        fits, *values = _read_mapping(prop, fresh.suffix(f"s{len(program.variables)}"))
        abstract = lower_once(abstraction.program)
        refines = y.Refinement(
            abstract, abstraction.variables, tuple(values), fits, abstraction.roles
        )

        lowered: y.Property
        try:
            program, lowered = _build_transition(program, prop, refines, fresh)
        except InexpressibleError:
            program, lowered = _add_observer(program, prop, refines)
        properties = tuple(lowered if p is prop else p for p in program.properties)
        program = replace(program, properties=properties)
    return program


def _read_mapping(placeholder: y.Transition, suffix: str) -> list[x.Expr]:
    """Return the condition that the mapped values fit their abstract types, and then those values."""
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
