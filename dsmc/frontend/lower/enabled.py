"""`enabled(action)` in properties becomes a condition on the state.

Example: for `action a when x < 3 { x += 1; require x != y }`, it is `x < 3 and x + 1 != y`.

An action is enabled if its guard holds and some path without a fault passes every `require` and `pick`.
That condition is a weakest precondition, so engines and reductions see an ordinary expression. It is
exact: code for which it cannot be written is rejected (D606). Calls need no attention, because the type
checker inlines each function that reads a variable.

Earlier passes may have split an action. Both `enabled` and a property that names it cover all its parts.

Needs: actions with all their guards, and with core statements only. Leaves: no `enabled`.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from itertools import count, islice

from dsmc.base.diagnostics import Diagnostic, Mistakes
from dsmc.base.frozen import replace
from dsmc.base.source import Span
from dsmc.frontend.lower.analyses.clients import said
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.access import is_partitioned, variables_in
from dsmc.ir.build import apply, conj, disj, quantify, replace_part
from dsmc.ir.faults import STOPPING, THROWING
from dsmc.ir.flow import list_jumps_out
from dsmc.ir.names import ENABLED, HOST, is_own, numbered, written
from dsmc.ir.ops import Op
from dsmc.ir.protocol import Program
from dsmc.ir.simplify import simplify, simplify_block
from dsmc.ir.system import Action, Fires, Param, Property, Variant, map_property
from dsmc.ir.traversal import map_blocks

#: The most nodes in the condition of one action.
_MAX_SIZE = 10_000
#: What must hold after each block that a `Leave` can end.
_Exits = Mapping[str, x.Expr]


def enabled(program: Program) -> Program:
    """Expand each `enabled`. Raises `Mistakes` if the body of its action has no such condition."""
    expander = _Expander(program)
    properties = tuple(map(expander.expand_property, program.properties))
    return replace(program, properties=properties, within=expander.expand(program.within))


class _Expander:
    """Resolves the names of actions in properties.

    The type checker writes `enabled(a)` as a quantifier over a variable called `ENABLED + "a"`. Its
    binder, the *choice*, stands for the node and the arguments.
    """

    def __init__(self, program: Program) -> None:
        self._actions = program.actions
        self._numbers = count(1)
        #: The actions by their name in the spec. One that waits is the first step of its thread.
        self._declared: dict[str, list[Action]] = {}
        for action in program.actions:
            origin = action.origin
            starts_thread = origin.starts and origin.kind.is_own and not origin.variants
            name = f"{origin.role}.{origin.starts}" if starts_thread else action.name
            self._declared.setdefault(name, []).append(action)

    def expand_property(self, prop: Property) -> Property:
        """Return a property that refers to the lowered actions."""
        if not isinstance(prop, Fires):
            return map_property(prop, self.expand)
        parts = []
        for name in prop.actions:
            parts += self._list_parts(name, Variant.UNGUARDED)
        return replace(prop, actions=tuple(dict.fromkeys(part.name for part in parts)))

    def expand(self, e: x.Expr) -> x.Expr:
        """Return an expression with a condition in place of each `enabled`."""
        e = x.map_children(self.expand, e)
        match e:
            case x.Fold(binders=(x.Binder(domain=x.Global(name, _, old)) as choice,)):
                if name.startswith(ENABLED):
                    parts = self._list_parts(name.removeprefix(ENABLED))
                    tests = (self._build_test(part, choice, e.span, old=old) for part in parts)
                    return replace(disj(*tests)).at(e.span)
        return e

    def _list_parts(self, name: str, *allowed: Variant) -> list[Action]:
        declared = self._declared.get(name, ())
        return [
            action
            for action in self._actions
            if any(_is_part(action, whole, allowed) for whole in declared)
        ]

    def _build_test(self, action: Action, choice: x.Binder, span: Span, *, old: bool) -> x.Expr:
        """Return the condition that one action is enabled, or with `old` that it was before the step."""
        if action.names:
            message = f"`enabled` cannot name `{action.origin.starts}`, which begins with `receive`"
            raise Mistakes((Diagnostic("D606", message, span, help="give it a guard"),))
        params = _list_choices(action, choice)
        faultless = replace(action, params=params, body=block_faults(action.body))
        condition = Precondition(span, self._numbers).of_action(faultless)
        return _select(x.before(condition) if old else condition, choice)


def is_fault(statement: s.Statement) -> bool:
    """Does it mark a fault inside a step?"""
    return isinstance(statement, s.Mark) and statement.kind in (*THROWING, *STOPPING)


def block_faults(block: s.Block) -> s.Block:
    """The block without the paths on which a fault occurs."""
    if any(map(is_fault, block)):
        return (s.Require(x.FALSE),)
    return tuple(map_blocks(statement, block_faults) for statement in block)


def _is_part(action: Action, declared: Action, allowed: tuple[Variant, ...]) -> bool:
    """Is it the declared action, its copy for a slow node or for none, or an `allowed` variant?"""
    # Undo what each kind of copy changes in an origin, and compare the rest.
    origin = action.origin
    if declared.origin.role in origin.hosts:
        origin = replace(origin, node=declared.origin.node, role=declared.origin.role, hosts=())
    if any(variant in allowed for variant in origin.variants):
        origin = replace(origin, fault=declared.origin.fault)
    other_variants = tuple(v for v in origin.variants if v not in (Variant.SLOW, *allowed))
    origin = replace(origin, kind=declared.origin.kind, variants=other_variants)
    return origin == declared.origin and origin.span == declared.origin.span


def _list_choices(action: Action, choice: x.Binder) -> tuple[Param, ...]:
    """Return the parameters that `enabled` can ask about. A step without a node stands for any host."""
    if not action.origin.hosts or HOST in (param.name for param in action.params):
        return action.params
    role, *_ = t.parts(choice.type)
    return (Param(HOST, role, x.whole(role)), *action.params)


def _select(condition: x.Expr, choice: x.Binder) -> x.Expr:
    """Restrict the quantifier over an action's parameters to the given node and arguments."""
    if choice.where == x.TRUE:
        return condition
    assert isinstance(condition, x.Fold)
    *outer, last = condition.binders
    named = condition.binders[: len(t.parts(choice.type))]  # a thread's number comes last
    chosen = x.Make(choice.type, tuple(x.Local(b.name, b.type) for b in named))
    wanted = simplify(x.substitute(choice.where, {choice.name: chosen}))
    return replace(condition, binders=(*outer, replace(last, where=conj(wanted, last.where))))


class Precondition:
    """Computes the value that an expression `then` has after some code, in terms of the state before.

    After nondeterministic code it is a condition, and true if it can be true.
    """

    def __init__(self, span: Span, numbers: Iterator[int]) -> None:
        self._span = span
        self._numbers = numbers

    def of_action(self, action: Action) -> x.Expr:
        """Can the action run, with some parameters?"""
        condition = conj(_quote_implicit(action.guard), self.of_body(action.body))
        return self._rename(quantify(x.Quantifier.EXISTS, action.params, condition))

    def of_body(self, body: s.Block) -> x.Expr:
        """Does some path through the body pass every `require` and `pick`?"""
        return self._rename(self._of_block(simplify_block(body), x.TRUE, {"": x.TRUE}))

    def _of_block(self, block: s.Block, then: x.Expr, exits: _Exits) -> x.Expr:
        for statement in reversed(block):
            then = self._of_statement(statement, then, exits)
            is_too_large = next(islice(x.walk(then), _MAX_SIZE, None), None) is not None
            if is_too_large:
                raise self._refuse("too many paths lead to a statement that can block")
        return then

    def _of_statement(self, statement: s.Statement, then: x.Expr, exits: _Exits) -> x.Expr:
        """Return the value of `then` after one statement, and copy `then` only where paths differ."""
        match statement:
            case s.Let(name, value) if name in x.free_names(then):
                return x.Let(name, value, then, then.type)
            case s.Pick(name, of, domain, where):
                can_pick = quantify(x.Quantifier.EXISTS, [Param(name, of, domain, where)], then)
                return can_pick.at(statement.span)
            case s.Require(condition):
                return conj(condition, then)
            case s.Leave(name):
                return exits[name]

        code = list(s.walk((statement,)))
        needed = variables_in([then])
        changed = {st.place.base for st in code if isinstance(st, s.Assign)}
        changed = {variable for variable in changed if variable.name in needed}
        may_block = any(isinstance(st, s.Require | s.Pick) for st in code)
        is_deterministic = not may_block and s.Choose not in map(type, code)
        if list_jumps_out((statement,)) or (changed and not is_deterministic):
            return self._branch(statement, then, exits)
        if may_block:  # but it changes nothing that `then` reads
            return conj(self._branch(statement, x.TRUE, exits), then)
        # Deterministic code only gives variables new values, so `then` need not be copied.
        ordered = sorted(changed, key=lambda variable: variable.name)
        return self._bind({v.name: self._branch(statement, v, exits) for v in ordered}, then)

    def _branch(self, statement: s.Statement, then: x.Expr, exits: _Exits) -> x.Expr:
        """Follow each path through a statement."""
        match statement:
            case s.Assign(place, value):
                value = value if value.type == place.type else x.Convert(value, place.type)
                return replace_part(place.base, place.path, value)  # `then` is its variable
            case s.If(condition, yes, no):
                if_true = self._of_block(yes, then, exits)
                if_false = self._of_block(no, then, exits)
                if if_true == if_false:
                    return if_true
                return x.Cond(condition, if_true, if_false, then.type)
            case s.Choose(branches):
                return disj(x.FALSE, *(self._of_block(block, then, exits) for block in branches))
            case s.Scoped(name, body):
                return self._of_block(body, then, {**exits, name: then})
            case s.For(name, of, domain, body):
                if then == x.TRUE and not list_jumps_out(body):
                    # Independent iterations can all run if each of them can.
                    each = self._of_block(body, then, exits)
                    if is_partitioned(statement, variables_in([each]) & s.assigned(body)):
                        return quantify(x.Quantifier.FORALL, [Param(name, of, domain)], each)
                return self._of_block(tuple(self._unroll(statement)), then, exits)
        raise self._refuse("whether it blocks depends on a `while` loop")

    def _unroll(self, loop: s.For) -> Iterator[s.Statement]:
        """Yield a guarded copy of the body for each element or position that the domain may have."""
        domain = x.Local(self._make_name("domain"), loop.domain.type)
        yield s.Let(domain.name, loop.domain)
        match domain.type:
            case t.Set(of) if (t.size(of) or _MAX_SIZE) < _MAX_SIZE:
                for element in (x.Lit(value, of) for value in t.values(of)):
                    body = (s.Let(loop.name, element), *loop.body)
                    yield s.If(apply(Op.IN, element, domain), body)
            case t.Seq(of, int(bound)):
                length = apply(Op.LEN, domain, type=t.Int(0, bound))
                for index in map(x.number, range(bound)):
                    body = (s.Let(loop.name, apply(Op.AT, domain, index, type=of)), *loop.body)
                    yield s.If(apply(Op.LT, index, length), body)
            case _:
                raise self._refuse(
                    f"whether it blocks depends on a loop over `{t.show(domain.type)}`"
                )

    def _bind(self, values: Mapping[str, x.Expr], then: x.Expr) -> x.Expr:
        """`then` with other values for some variables."""
        names = {variable: self._make_name(variable.rpartition(".")[2]) for variable in values}

        def rewrite(e: x.Expr) -> x.Expr:
            if isinstance(e, x.Global) and e.name in names:
                return x.Local(names[e.name], e.type).at(e.span)
            return x.map_children(rewrite, e)

        then = rewrite(then)
        for variable, value in values.items():
            then = x.Let(names[variable], value, then, then.type)
        return then

    def _rename(self, e: x.Expr) -> x.Expr:
        """Give each binding a name of its own: paths were copied, and the property binds names too."""
        e = x.map_children(self._rename, e)
        if isinstance(e, x.Fold):
            return x.renamed(e, {binder.name: self._make_name(binder.name) for binder in e.binders})
        if isinstance(e, x.Let):
            return x.renamed(e, {e.name: self._make_name(e.name)})
        return e

    def _make_name(self, stem: str) -> str:
        return numbered(f"{written(stem)}{numbered('', 0)}", next(self._numbers))

    def _refuse(self, reason: str) -> Mistakes:
        message = f"cannot compute when this action is enabled: {reason}"
        help = "state the condition in the action's `when` guard"
        return Mistakes((Diagnostic("D606", message, self._span, "", help),))


def _quote_implicit(e: x.Expr) -> x.Expr:
    """Give explanations words for the guards that lowering added, such as `self.up`."""
    match e:
        case x.Apply(Op.GET, (x.Global(name), _)) if is_own(name) and not e.span.text:
            return replace(e).at(said(f"self.{written(name.rpartition('.')[2])}"))
    return x.map_children(_quote_implicit, e)
