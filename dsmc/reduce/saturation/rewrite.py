"""Builds the saturated system. docs/design/saturation.md has the argument."""

from __future__ import annotations

import itertools
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence

from dsmc.base.frozen import replace
from dsmc.base.source import NOWHERE
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.access import looked_at, variables_in
from dsmc.ir.build import any_of, assign, conj, internal, read
from dsmc.ir.fresh import rename_locals
from dsmc.ir.labels import label_variable
from dsmc.ir.names import own
from dsmc.ir.simplify import simplify, simplify_block
from dsmc.ir.total import can_head_fail
from dsmc.reduce.dead import followed_by
from dsmc.reduce.declined import Remedy, decline
from dsmc.reduce.postponed import always_completes
from dsmc.reduce.protocol.formulas import evaluated
from dsmc.reduce.saturation.channels import (
    Send,
    Sweep,
    Take,
    classify,
    flatten,
    get_inbox,
    list_sends,
    map_uses,
)
from dsmc.reduce.saturation.choice import choose_facts, count_entries
from dsmc.reduce.saturation.facts import (
    REACHED,
    Facts,
    Relaxer,
    express,
    make_set_type,
    name_values,
)
from dsmc.reduce.saturation.silent import find_silent
from dsmc.smt.interrupts import heeded

#: True only within a step, until the facts are saturated.
_GROWING = internal(own("growing"), t.BOOL)
#: Each pick nests the rest of its step in a loop, and Python compiles at most 20 nested blocks.
_MAX_NESTING = 18


@heeded()
def saturate(
    source: y.System, locks: Collection[str], *, at_rest: bool
) -> tuple[y.System, Facts] | None:
    """Return the saturated system and its facts, or None if no step is silent.

    The `locks` are ignored. Quiescent states and deadlocks are preserved only `at_rest`.
    """
    source, exact = _inline_calls(_unrestrict(source, locks)), set[str]()
    while True:
        system, facts, silent = choose_facts(source, exact, at_rest=at_rest)
        if not silent:
            return None
        saturated = _build(system, facts, silent, at_rest=at_rest)
        code = (saturated.init, *map(flatten, saturated.actions))
        if max(map(_measure_nesting, code)) <= _MAX_NESTING:
            return saturated, facts
        if not facts.variables:
            decline("saturation", "its steps would nest too many loops", NOWHERE, Remedy.NONE)
            return None
        largest = max(map(system.variable, sorted(facts.variables)), key=count_entries)
        reason = f"`{label_variable(largest)}` stays exact: a step would pick too many values"
        decline("saturation", reason, NOWHERE, Remedy.NONE)
        exact.add(largest.name)


def _measure_nesting(block: s.Block) -> int:
    """Return an upper bound on the number of loops and picks around a statement of the block."""
    deepest = around = 0
    for st in block:
        own_loops = isinstance(st, s.Pick | s.For | s.While)
        depth = around + own_loops + max(map(_measure_nesting, s.blocks_of(st)), default=0)
        deepest = max(deepest, depth)
        if any(isinstance(part, s.Pick) for part in s.walk((st,))):
            around = depth
    return deepest


def _build(system: y.System, facts: Facts, silent: Sequence[s.Block], *, at_rest: bool) -> y.System:
    saturator = _Saturator(system, facts, silent)
    busy = _express_busy(system, facts) if at_rest else x.FALSE
    functions = {f.name: f for f in system.functions}
    return replace(
        system,
        variables=(*saturator.variables, _GROWING),
        functions=tuple(
            f
            for f in system.functions
            if facts.variables.isdisjoint(looked_at([f.body], functions))
        ),
        init=saturator.rewrite_init(),
        actions=y.order_actions(saturator.rewrite_actions(at_rest=at_rest)),
        properties=tuple(
            y.map_property(p, lambda e: any_of((busy, e))) if isinstance(p, y.AT_REST) else p
            for p in system.properties
        ),
        enough=max(system.enough, 1),
    )


class _Saturator:
    """Ends each step that changes something with the silent steps that it may have enabled."""

    def __init__(self, system: y.System, facts: Facts, silent: Sequence[s.Block]) -> None:
        self._system, self._facts = system, facts
        self._functions = {f.name: f for f in system.functions}
        self._fired = {n for p in system.properties if isinstance(p, y.Fires) for n in p.actions}
        self._sees_steps = any(isinstance(prop, y.Transition) for prop in system.properties)
        self.variables = tuple(
            internal(name_values(v.name), make_set_type(v.type)) if v.name in facts.variables else v
            for v in system.variables
        )
        self._types = {v.name: v.type for v in self.variables}
        #: The variables that hold facts.
        self._held = facts.channels.union(map(name_values, facts.variables))
        relaxed = (Relaxer(facts, only_adds=True).rewrite(code) for code in silent)
        self._parts = [
            rename_locals(_loop_over_picks(code), own(f"silent{number}"))
            for number, code in enumerate(relaxed)
        ]
        self._reads = [self._list_reads(part) for part in self._parts]

    def rewrite_init(self) -> s.Block:
        relaxer = Relaxer(self._facts)
        resets = (relaxer.reset(self._system.variable(n)) for n in sorted(self._facts.variables))
        init = (*resets, *relaxer.rewrite(self._system.init))
        return followed_by(init, *self._saturate(self._types))

    def rewrite_actions(self, *, at_rest: bool) -> Iterator[y.Action]:
        """Leave out an action that does nothing, such as a loss, or the same as an earlier one."""
        seen = set[object]()
        for action in map(Relaxer(self._facts).rewrite_action, self._system.actions):
            body = _remove(simplify_block(action.body), lambda st: isinstance(st, s.Mark))
            code = (action.params, action.names, action.guard, body)
            is_idle = not (body or self._sees_steps or can_head_fail(action, self._functions))
            if action.name in self._fired or not (is_idle or code in seen):
                seen.add(code)
                yield from self._extend(action, at_rest and action.origin.kind.is_own)

    def _extend(self, action: y.Action, prevents_rest: bool) -> Iterator[y.Action]:
        """If the step `prevents_rest`, it becomes a fault unless the source certainly has it."""
        body, sweeps = simplify_block(action.body), tuple[s.Statement, ...]()
        returns = s.Leave() in s.walk(body)  # that skips the last sweeps
        while body and not returns and self._only_discards(body[-1]):
            body, sweeps = body[:-1], (body[-1], *sweeps)
        written, is_fired = s.assigned(body), action.name in self._fired
        last = (*sweeps, *self._saturate(written | s.assigned(sweeps)))
        is_exact = self._held.isdisjoint(self._list_reads(flatten(action)))
        if is_exact and not last and self._held.isdisjoint(written):
            yield action
            return
        saving, changed = self._watch(written, "saved")
        is_checked = any(isinstance(st, s.Assert) for st in s.walk(body))
        matters = x.TRUE if is_fired or is_checked or self._sees_steps else any_of(changed.values())
        moves = any_of(test for name, test in changed.items() if name not in self._held)

        def end_with(test: x.Expr, *rest: s.Statement) -> y.Action:
            return replace(action, body=(*saving, *followed_by(body, s.Require(test), *rest)))

        fault = replace(action.origin, kind=y.Kind.FAULT) if prevents_rest else action.origin
        if not (prevents_rest and is_exact and moves != x.FALSE) or is_fired:
            yield replace(end_with(matters, *last), origin=fault)
            return
        yield end_with(moves, *last)
        if matters != moves:
            idle = end_with(conj(x.negation(moves), matters))
            yield replace(idle, name=f"{action.name}.{own('idle')}", origin=fault)

    def _only_discards(self, statement: s.Statement) -> bool:
        """A cover may skip such a sweep, but not one that rewrites messages."""
        use = classify(statement, self._facts.channels)
        return isinstance(use, Sweep) and use.image == use.element

    def _list_reads(self, block: s.Block) -> set[str]:
        """Return the variables that decide whether a block runs and what it adds, apart from sweeps."""

        def strip(use: Send | Take | Sweep) -> s.Block:
            return (s.Let("", use.message),) if isinstance(use, Send) else ()

        code = map_uses(block, self._facts.channels, strip)
        stores = {st for st in s.walk(code) if isinstance(st, s.Assign)}
        kept = {st.value for st in stores if st.place.base.name in self._held}
        return variables_in(e for e in evaluated(code) if e not in kept)

    def _watch(self, names: Iterable[str], prefix: str) -> tuple[s.Block, dict[str, x.Expr]]:
        """Return the code that saves some variables, and the condition that each has changed since."""
        now = [x.Global(name, self._types[name]) for name in sorted(names)]
        old = [x.Local(own(f"{prefix}{number}"), e.type) for number, e in enumerate(now)]
        pairs = list(zip(old, now, strict=True))
        changed = {e.name: x.negation(x.equal(saved, e)) for saved, e in pairs}
        return tuple(s.Let(saved.name, e) for saved, e in pairs), changed

    def _saturate(self, written: Iterable[str]) -> s.Block:
        """Return the code that repeats silent steps until they add nothing, once some variables changed."""
        changed = set(written)
        chosen = []
        while more := [
            n
            for n, part in enumerate(self._parts)
            if n not in chosen and changed & (self._reads[n] | s.assigned(part))
        ]:
            chosen += more
            changed.update(*(s.assigned(self._parts[n]) for n in more))
        code = tuple(st for n in chosen for st in self._parts[n])
        late = (
            s.assigned(self._parts[n]) & self._reads[earlier]
            for place, n in enumerate(chosen)
            for earlier in chosen[: place + 1]
        )
        saving, grown = self._watch(set[str]().union(*late), "known")
        if not grown:
            return code
        loop = s.While(read(_GROWING), (*saving, *code, assign(_GROWING, any_of(grown.values()))))
        return assign(_GROWING, x.TRUE), loop


def _loop_over_picks(block: s.Block) -> s.Block:
    for number, st in enumerate(block):
        if isinstance(st, s.Pick):
            loop = s.For(st.name, st.type, st.domain, _loop_over_picks(block[number + 1 :]))
            return (*_loop_over_picks(block[:number]), loop)
    return tuple(s.map_parts(st, lambda e: e, _loop_over_picks) for st in block)


def _express_busy(system: y.System, facts: Facts) -> x.Expr:
    """Return a condition under which the source is not at rest, whatever the real values and messages.

    Some step sends a message. Either that changes the state, or the message is in flight and is received.
    """
    work = [action for action in system.actions if action.origin.kind.is_work]
    sends = (send for action in work for send in list_sends(action.body, facts.channels))
    merging = {send.channel.name for send in sends if send.merges}
    numbers = itertools.count()

    def is_certain(block: s.Block) -> bool:
        code = map_uses(block, facts.channels, lambda _: ())
        return facts.channels.isdisjoint(variables_in(evaluated(code)))

    def is_received(send: Send, action: y.Action) -> x.Expr:
        body = action.body
        # The message is in the sender's names, which the handler may use too.
        pick, *head = rename_locals(
            flatten(replace(action, body=())), own(f"receipt{next(numbers)}")
        )
        assert isinstance(pick, s.Pick)
        code = (s.Let(pick.name, send.message), s.Require(pick.where), *head)
        takes = [classify(st, facts.channels) for st in body[:1]] == [Take(send.channel)]
        consumes = takes and always_completes(body) and not list_sends(body, {send.channel.name})
        if not (consumes and is_certain(code)):
            return x.FALSE
        return express(find_silent(code, system, Facts(frozenset()), REACHED))

    def mark(send: Send | Take | Sweep) -> s.Block:
        assert isinstance(send, Send)
        receipts = (is_received(send, a) for a in work if get_inbox(a) == send.channel.name)
        return (s.If(any_of(receipts), REACHED),) if send.channel.name in merging else REACHED

    def is_sending(action: y.Action) -> x.Expr:
        code = find_silent(flatten(action), system, Facts(facts.channels))
        code = Relaxer(facts).rewrite(map_uses(code, facts.channels, mark))
        return express(rename_locals(code, own(f"sender{next(numbers)}")))

    return any_of(is_sending(action) for action in work if is_certain(flatten(action)))


def _remove(block: s.Block, test: Callable[[s.Statement], bool]) -> s.Block:
    kept = itertools.filterfalse(test, block)
    return tuple(s.map_parts(st, lambda e: e, lambda inner: _remove(inner, test)) for st in kept)


def _unrestrict(system: y.System, locks: Collection[str]) -> y.System:
    """Drop some locks, and expand a state whatever is in flight. Both only add runs."""

    def ignore(condition: x.Expr, names: Collection[str]) -> x.Expr:
        return conj(*(c for c in x.conjuncts(condition) if variables_in([c]).isdisjoint(names)))

    def unlock(action: y.Action) -> y.Action:
        body = _remove(
            action.body, lambda st: isinstance(st, s.Assign) and st.place.base.name in locks
        )
        return replace(action, guard=ignore(action.guard, locks), body=simplify_block(body))

    return replace(
        system,
        variables=tuple(v for v in system.variables if v.name not in locks),
        actions=tuple(map(unlock, system.actions)),
        expanded=ignore(system.expanded, system.channels),
    )


def _inline_calls(system: y.System) -> y.System:
    """Expand the calls in the code of a system to the functions that read variables."""
    functions, numbers = {f.name: f for f in system.functions}, itertools.count()

    def inline(e: x.Expr) -> x.Expr:
        e = x.map_children(inline, e)
        if not (isinstance(e, x.Call) and looked_at([functions[e.function].body], functions)):
            return e
        function, suffix = functions[e.function], own(f"call{next(numbers)}")
        names = (*dict(function.parameters), *x.bound_in(function.body))
        body = inline(x.renamed(function.body, {name: name + suffix for name in names}))
        for (name, _), value in zip(function.parameters, e.args, strict=True):
            body = x.Let(name + suffix, value, body, e.type)
        return simplify(body)

    actions = tuple(y.map_action(action, inline) for action in system.actions)
    return replace(system, init=s.map_exprs(system.init, inline), actions=actions)
