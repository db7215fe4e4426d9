"""Extracts the silent paths of a step: those that send facts or record them, and change nothing else.

The result is deterministic code. It loops over the step's choices, evaluates everything in the state
before the step, and has its effects only at the end of a silent path. It may leave out any path.
"""

from __future__ import annotations

import functools
import itertools

from dsmc.base.frozen import Frozen, replace
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.access import reads_state
from dsmc.ir.build import conj, replace_part
from dsmc.ir.fresh import rename_locals
from dsmc.ir.names import own
from dsmc.ir.ops import Op
from dsmc.ir.simplify import simplify, simplify_block
from dsmc.reduce.protocol.formulas import rewrite
from dsmc.reduce.saturation.channels import Send, Sweep, Take, classify, map_uses
from dsmc.reduce.saturation.facts import REACHED, Facts, express, look_up, split_place, split_store

#: Later branches of a step are left out.
_MAX_BRANCHES = 40
#: A loop of a process changes these and changes them back, within one merged step.
_TEMPORARY = (y.Storage.LOCAL, y.Storage.CONTROL)
_CONTROL = (s.Pick, s.Choose, s.Require, s.Leave, s.Scoped, s.While)
_END = own("end")


class _Path(Frozen):
    """The assignments and sends so far, in terms of the state before the step."""

    stores: tuple[s.Assign, ...] = ()
    sends: s.Block = ()
    #: The constants that some places were required to equal, such as a program counter.
    known: tuple[tuple[x.Expr, x.Expr], ...] = ()

    def evaluate(self, e: x.Expr) -> x.Expr:
        """Return the value that an expression has after the assignments."""
        for store in reversed(self.stores):
            e = _read_after(store, e)
        return simplify(rewrite(e, dict(self.known)))


def find_silent(block: s.Block, system: y.System, facts: Facts, last: s.Block = ()) -> s.Block:
    """Return code with the effects of the silent paths through a block, each followed by `last`."""
    return simplify_block(_Extractor(system, facts, last).follow(block, _Path()))


class _Extractor:
    def __init__(self, system: y.System, facts: Facts, last: s.Block) -> None:
        self._facts, self._last = facts, last
        self._bags = {n for n in system.channels if isinstance(system.variable(n).type, t.Bag)}
        self._tracked = facts.variables.union(
            v.name for v in system.variables if v.storage in _TEMPORARY
        )
        self._names, self._branches = itertools.count(), itertools.count()

    def follow(self, block: s.Block, path: _Path) -> s.Block:
        if not block:
            return self._finish(path)
        first, rest, now = block[0], block[1:], path.evaluate
        match classify(first, self._bags) or first:
            case Sweep(channel, element, kept, image):

                def filter_send(send: Send | Take | Sweep) -> s.Block:
                    assert isinstance(send, Send)
                    names = {element.name: send.message}
                    is_kept, message = (x.substitute(now(e), names) for e in (kept, image))
                    return (s.If(is_kept, (Send(channel, message).statement,)),)

                sends = map_uses(path.sends, {channel.name}, filter_send)
                return self.follow(rest, replace(path, sends=sends))
            case Take(channel):
                return self.follow(rest, path) if channel.name in self._facts.channels else ()
            case s.Let(name, value):
                after = self.follow(rest, path)
                return after and (s.Let(name, now(value)), *after)
            case s.Require(condition):
                return self._require(now(condition), rest, path)
            case s.Pick(name, of, domain, where):
                after = self._require(now(where), rest, path)
                return after and (s.For(name, of, now(domain), after),)
            case s.Choose(branches):
                return tuple(st for one in branches for st in self._branch(one + rest, path))
            case s.Scoped(name, body):
                return self.follow((*body, s.Mark(_END, (), name), *rest), path)
            case s.Leave(name):
                end = s.Mark(_END, (), name)
                return self.follow(rest[rest.index(end) :] if name else (), path)
            case s.Assign(place) as store if place.base.name in self._tracked:
                if place.base.name not in self._facts.variables and _departs(store, rest, path):
                    return ()
                keys, value = split_store(store)
                values = [now(e) for e in (*keys, value)]
                *keys_, new = named = [self._name(e) for e in values]
                store = s.Assign(s.Place(place.base, tuple(map(s.Key, keys_))), new)
                after = self.follow(rest, replace(path, stores=(*path.stores, store)))
                lets = (s.Let(n.name, e) for n, e in zip(named, values, strict=True) if n is not e)  # type: ignore[union-attr]
                return after and (*lets, *after)
            case s.If(condition, yes, no) if _has_control(first) or self._tracked & s.assigned(
                (first,)
            ):
                if isinstance(test := now(condition), x.Lit):
                    return self.follow((yes if test.value else no) + rest, path)
                yes, no = self._branch(yes + rest, path), self._branch(no + rest, path)
                return (s.If(test, yes, no),) if yes or no else ()
        if _has_control(first):
            return ()
        changes = express(self._project((first,), path, sends=False))
        path = replace(path, sends=path.sends + self._project((first,), path, sends=True))
        return self._require(simplify(x.negation(changes)), rest, path)

    def _name(self, e: x.Expr) -> x.Expr:
        return x.Local(own(f"stored{next(self._names)}"), e.type) if reads_state(e) else e

    def _require(self, condition: x.Expr, rest: s.Block, path: _Path) -> s.Block:
        for test in x.conjuncts(condition):
            match test:
                case x.Apply(Op.EQ, (place, x.Lit() as value)) if reads_state(place):
                    path = replace(path, known=(*path.known, (place, value)))
        after = self.follow(rest, path) if condition != x.FALSE else ()
        return after and (s.If(condition, after),)

    def _branch(self, block: s.Block, path: _Path) -> s.Block:
        number = next(self._branches)
        found = self.follow(block, path) if number < _MAX_BRANCHES else ()
        return rename_locals(found, own(f"branch{number}"))

    def _finish(self, path: _Path) -> s.Block:
        records = tuple(st for st in path.stores if st.place.base.name in self._facts.variables)
        others = dict.fromkeys(st.place.value for st in path.stores if st not in records)
        before = replace(path, stores=()).evaluate
        is_silent = simplify(conj(*(x.equal(path.evaluate(e), before(e)) for e in others)))
        effects = (*path.sends, *records, *self._last)
        return (s.If(is_silent, effects),) if effects and is_silent != x.FALSE else ()

    def _project(self, block: s.Block, path: _Path, *, sends: bool) -> s.Block:
        """Keep the sends of facts in straight code, or mark where it changes something else."""
        found: list[s.Statement] = []
        for st in block:
            match classify(st, self._bags) or st:
                case Send(channel, message) if channel.name in self._facts.channels:
                    found += [Send(channel, path.evaluate(message)).statement] * sends
                case Send() | Take() | Sweep() | s.Assign(_, x.Observe()):
                    found += REACHED * (not sends)
                case s.Assign(place, value) if not (
                    sends or place.base.name in self._facts.variables
                ):
                    found.append(s.If(path.evaluate(x.equal(place.value, value)), (), REACHED))
                case s.Let() | s.If() | s.For():
                    inner = functools.partial(self._project, path=path, sends=sends)
                    found.append(s.map_parts(st, path.evaluate, inner))
        has_effect = any(isinstance(st, s.Mark) for st in s.walk(tuple(found)))
        return tuple(found) * has_effect


def _departs(store: s.Assign, rest: s.Block, path: _Path) -> bool:
    """Does it leave a control point to which the rest of the step does not return?"""
    if (start := dict(path.known).get(store.place.value)) is None:
        return False
    later = (st for st in s.walk((store, *rest)) if isinstance(st, s.Assign))
    values = (st.value for st in later if st.place.base == store.place.base)
    return all(isinstance(value, x.Lit) and value != start for value in values)


def _has_control(statement: s.Statement) -> bool:
    return any(isinstance(st, _CONTROL) for st in s.walk((statement,)))


def _read_after(store: s.Assign, e: x.Expr) -> x.Expr:
    """Return the value of an expression after an assignment whose keys and value read no variable."""
    base, keys = split_place(e)
    if base != store.place.base:
        return x.map_children(lambda part: _read_after(store, part), e)
    keys = tuple(_read_after(store, key) for key in keys)
    _, written = split_place(store.place.value)
    depth = min(len(keys), len(written))
    new = replace_part(look_up(base, keys[:depth]), store.place.path[depth:], store.value)
    is_same = conj(*(x.equal(a, b) for a, b in zip(keys, written, strict=False) if a != b))
    return x.Cond(is_same, look_up(new, keys[depth:]), look_up(base, keys), e.type)
