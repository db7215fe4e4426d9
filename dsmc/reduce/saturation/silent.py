"""Extracts the silent paths of a step: those that send facts or record them, and change nothing else.

Example: if `votes` is a record, `votes += v; if votes.len >= 3 { leads := true }` gives

    let stored = votes union {v}
    if stored.len < 3 or leads { votes := stored }

The step is executed symbolically. The result is deterministic code, which loops over the step's choices,
evaluates everything in the state before the step, and has its effects only at the end of a silent path.

It may leave out any path. Soundness rests on it only through `busy`, which needs every extracted path to be
one that the step really has.
"""

from __future__ import annotations

import functools
import itertools
from collections.abc import Callable

from dsmc.base.frozen import Frozen, replace
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.access import (
    reads_state,
    split_place,
)
from dsmc.ir.build import (
    conj,
    replace_part,
)
from dsmc.ir.channels import Send, Sweep, Take
from dsmc.ir.fresh import rename_locals
from dsmc.ir.names import own
from dsmc.ir.ops import Op
from dsmc.ir.simplify import simplify, simplify_block
from dsmc.ir.traversal import list_assignments
from dsmc.reduce.protocol.formulas import rewrite
from dsmc.reduce.saturation.channels import Use, build_set_send, classify, map_uses
from dsmc.reduce.saturation.facts import (
    REACHED,
    Facts,
    express_reaching,
    look_up,
    split_store,
)

#: Later branches of a step are left out.
_MAX_BRANCHES = 40
#: A loop of a process changes these and changes them back, within one merged step.
_TEMPORARY = (y.Storage.LOCAL, y.Storage.CONTROL)
#: Code without these statements is *straight*: it has one outcome, and always runs to its end.
_CONTROL = (s.Pick, s.Choose, s.Require, s.Leave, s.Scoped, s.While)


class _Path(Frozen):
    """The assignments and sends so far, in terms of the state before the step."""

    stores: tuple[s.Assign, ...] = ()
    sends: s.Block = ()
    #: The constants that some places were required to equal, such as a program counter.
    known: tuple[tuple[x.Expr, x.Expr], ...] = ()

    def evaluate(self, expr: x.Expr) -> x.Expr:
        """Return the value of an expression at the end of the path, in terms of the state before it."""
        for store in reversed(self.stores):
            expr = _read_after(store, expr)
        return self.evaluate_at_start(expr)

    def evaluate_at_start(self, expr: x.Expr) -> x.Expr:
        """Simplify an expression with what is known about the state before the path."""
        return simplify(rewrite(expr, dict(self.known)))


def find_silent(block: s.Block, system: y.System, facts: Facts, last: s.Block = ()) -> s.Block:
    """Return code with the effects of the *silent* paths through a block, each followed by `last`.

    A path is silent if it changes nothing but the approximated channels and variables in `facts`. If
    `votes` is one, `votes += v; if votes.len >= 3 { leads := true }` is silent below 3 votes, or once
    `leads` is set. Some silent paths may be missing from the result.
    """
    return simplify_block(_Extractor(system, facts, last).follow(block, _Path()))


class _Extractor:
    """Follows the paths of one step.

    The `follow` methods take a statement, the `rest` of the step, and the `path` that led there. They return
    the code for the silent ways to go on, which is empty if there are none.
    """

    def __init__(self, system: y.System, facts: Facts, last: s.Block) -> None:
        self._facts = facts
        self._final_code = last
        channels = map(system.variable, system.channels)
        self._bags = {channel.name for channel in channels if isinstance(channel.type, t.Bag)}
        #: The variables that may change along a silent path. All but the records must change back.
        self._tracked_variables = facts.variables.union(
            variable.name for variable in system.variables if variable.storage in _TEMPORARY
        )
        self._local_numbers = itertools.count()
        self._branch_numbers = itertools.count()

    def follow(self, block: s.Block, path: _Path) -> s.Block:
        """Execute a block symbolically, and return the code for its *silent* paths, if it has any.

        A path is silent if it changes only approximated channels and variables. `path` holds the
        assignments and sends so far, which the result defers until it has tested all conditions of the
        path.
        """
        if not block:
            return self._finish(path)
        first = block[0]
        rest = block[1:]

        match classify(first, self._bags) or first:
            case Sweep() as sweep:
                return self.follow(rest, _sweep_sends(sweep, path))
            # Receiving a fact changes nothing, but consuming any other message does.
            case Take(channel):
                stays_in_flight = channel.name in self._facts.channels
                return self.follow(rest, path) if stays_in_flight else ()
            case s.Let(name, value):
                after = self.follow(rest, path)
                return (s.Let(name, path.evaluate(value)), *after) if after else ()
            case s.Require(condition):
                return self._follow_assuming(path.evaluate(condition), rest, path)
            # Facts only accumulate, so the code takes all choices, one after the other.
            case s.Pick(name, type_, domain, where):
                after = self._follow_assuming(path.evaluate(where), rest, path)
                return (s.For(name, type_, path.evaluate(domain), after),) if after else ()
            case s.Choose(branches):
                alternatives = [self._follow_branch(branch + rest, path) for branch in branches]
                return tuple(itertools.chain.from_iterable(alternatives))
            # The scope is flattened, with a mark to which a `Leave` can skip.
            case s.Scoped(name, body):
                return self.follow((*body, _mark_scope_end(name), *rest), path)
            case s.Leave(name) if name:
                scope_end = rest.index(_mark_scope_end(name))
                return self.follow(rest[scope_end:], path)
            case s.Leave():
                return self._finish(path)
            case s.Assign(place) as store if place.base.name in self._tracked_variables:
                return self._follow_store(store, rest, path)
            case s.If(condition, then, orelse) if self._splits_path(first):
                return self._follow_if(condition, then + rest, orelse + rest, path)

        if _has_control(first):
            return ()  # paths through such a loop are left out
        return self._follow_straight(first, rest, path)

    def _splits_path(self, conditional: s.Statement) -> bool:
        """Return whether the rest of the step has to be followed once for each branch of an `if`.

        That is so if a branch may choose, block or jump, or assigns a variable whose value the path tracks.
        """
        if _has_control(conditional):
            return True
        return not self._tracked_variables.isdisjoint(s.assigned((conditional,)))

    def _follow_if(self, condition: x.Expr, then: s.Block, orelse: s.Block, path: _Path) -> s.Block:
        """Return the code for the silent paths through an `if`. Each branch includes the rest of the step."""
        test = path.evaluate(condition)
        if isinstance(test, x.Lit):
            return self.follow(then if test.value else orelse, path)

        silent_then = self._follow_branch(then, path)
        silent_else = self._follow_branch(orelse, path)
        return (s.If(test, silent_then, silent_else),) if silent_then or silent_else else ()

    def _follow_branch(self, block: s.Block, path: _Path) -> s.Block:
        """Follow one of several branches. Each has a copy of the rest of the step, with its own names."""
        number = next(self._branch_numbers)
        if number >= _MAX_BRANCHES:
            return ()
        return rename_locals(self.follow(block, path), own(f"branch{number}"))

    def _follow_assuming(self, condition: x.Expr, rest: s.Block, path: _Path) -> s.Block:
        """Return `if condition { <the silent paths through the rest> }`, or no code if there are none.

        The condition is about the state before the step. A *silent* path changes only approximated data.
        """
        if condition == x.FALSE:
            return ()
        # Remember tests such as `pc[self] == 2`, so that later reads of the place become constants.
        for test in x.conjuncts(condition):
            match test:
                case x.Apply(Op.EQ, (place, x.Lit() as value)) if reads_state(place):
                    path = replace(path, known=(*path.known, (place, value)))

        after = self.follow(rest, path)
        return (s.If(condition, after),) if after else ()

    def _follow_store(self, store: s.Assign, rest: s.Block, path: _Path) -> s.Block:
        """Return the code for the silent paths through an assignment and the rest of the step.

        The assignment must not happen unless the whole path turns out to be *silent*, that is, to change
        only approximated data. So its keys and value are saved in local names, and it is deferred to the
        end.
        """
        is_record = store.place.base.name in self._facts.variables
        if not is_record and _never_changes_back(store, rest, path):
            return ()

        bindings: list[s.Statement] = []

        def freeze(expr: x.Expr) -> x.Expr:
            """Return the expression's present value in a form that other assignments cannot affect."""
            value = path.evaluate(expr)
            if not reads_state(value):
                return value
            local = x.Local(own(f"stored{next(self._local_numbers)}"), value.type)
            bindings.append(s.Let(local.name, value))
            return local

        keys, new_value = split_store(store)
        place = s.Place(store.place.base, tuple(s.Key(freeze(key)) for key in keys))
        deferred = s.Assign(place, freeze(new_value))
        after = self.follow(rest, replace(path, stores=(*path.stores, deferred)))
        return (*bindings, *after) if after else ()

    def _follow_straight(self, statement: s.Statement, rest: s.Block, path: _Path) -> s.Block:
        """Return the code for the silent paths through a *straight* statement and the rest of the step.

        Straight code makes no choice, cannot block and does not jump, like a loop that sends to all peers.
        Its sends to approximated channels join the path, which goes on only where it changes nothing else.
        """
        changes_marked = self._translate_effects((statement,), path, self._mark_change)
        changes_state = express_reaching(changes_marked)
        sends = self._translate_effects((statement,), path, self._keep_send)
        extended = replace(path, sends=path.sends + sends)
        return self._follow_assuming(simplify(x.negation(changes_state)), rest, extended)

    def _finish(self, path: _Path) -> s.Block:
        """Return code that performs the deferred sends and assignments of a path, if the path is silent.

        It is *silent* if each variable that is not approximated, such as a program counter, has its old
        value again.
        """
        record_stores = []
        other_places = []
        for store in path.stores:
            if store.place.base.name in self._facts.variables:
                record_stores.append(store)
            else:
                other_places.append(store.place.value)

        are_restored = [
            x.equal(path.evaluate(place), path.evaluate_at_start(place))
            for place in dict.fromkeys(other_places)
        ]
        is_silent = simplify(conj(*are_restored))
        # The sends are expressed in the state before the step, so they precede the assignments.
        effects = (*path.sends, *record_stores, *self._final_code)
        if not effects or is_silent == x.FALSE:
            return ()
        return (s.If(is_silent, effects),)

    def _translate_effects(
        self, block: s.Block, path: _Path, translate: Callable[[Use | s.Statement, _Path], s.Block]
    ) -> s.Block:
        """Keep the `let`, `if` and `for` statements of a block, and replace the others by `translate`.

        The block must not choose, block or jump. The result runs each translation exactly when the original
        statement would run. Its tests are evaluated at the end of `path`, which is right as long as the
        block itself has changed nothing.
        """
        translate_inner = functools.partial(self._translate_effects, path=path, translate=translate)
        code: list[s.Statement] = []
        for statement in block:
            classified = classify(statement, self._bags) or statement
            if isinstance(classified, s.Let | s.If | s.For):
                code.append(s.map_parts(statement, path.evaluate, translate_inner))
            else:
                code += translate(classified, path)

        # Both a send and `REACHED` contain a mark. Without one, only empty structure is left.
        has_effect = any(isinstance(statement, s.Mark) for statement in s.walk(tuple(code)))
        return tuple(code) if has_effect else ()

    def _keep_send(self, statement: Use | s.Statement, path: _Path) -> s.Block:
        """Return a send to an approximated channel in terms of the state before the path. Drop other code."""
        if isinstance(statement, Send) and statement.channel.name in self._facts.channels:
            return (build_set_send(statement.channel, path.evaluate(statement.message)),)
        return ()

    def _mark_change(self, statement: Use | s.Statement, path: _Path) -> s.Block:
        """Return code that gets to `REACHED` if a statement may change something that is not approximated.

        `REACHED` is a marker, which `express_reaching` turns into the condition that the code gets there.
        An assignment of the value that a variable has already is no change.
        """
        match statement:
            case Send(channel) if channel.name in self._facts.channels:
                return ()
            case Send() | Take() | Sweep() | s.Assign(_, x.Observe()):
                return REACHED  # it changes a channel, or adds an event to a history
            case s.Assign(place, value) if place.base.name not in self._facts.variables:
                keeps_value = path.evaluate(x.equal(place.value, value))
                return (s.If(keeps_value, (), REACHED),)
        return ()


def _sweep_sends(sweep: Sweep, path: _Path) -> _Path:
    """Apply a sweep to the messages that a path has sent. Those that were in flight before are left alone.

    A *sweep* drops or rewrites the messages of a channel. `send m` becomes `if kept(m) { send image(m) }`.
    """

    def sweep_message(send: Use) -> s.Block:
        assert isinstance(send, Send)
        binding = {sweep.element.name: send.message}
        is_kept = x.substitute(path.evaluate(sweep.kept), binding)
        image = x.substitute(path.evaluate(sweep.image), binding)
        return (s.If(is_kept, (build_set_send(sweep.channel, image),)),)

    return replace(path, sends=map_uses(path.sends, {sweep.channel.name}, sweep_message))


def _mark_scope_end(name: str) -> s.Mark:
    """Return the mark at which a path goes on after it leaves the named scope."""
    return s.Mark(own("end"), (), name)


def _never_changes_back(store: s.Assign, rest: s.Block, path: _Path) -> bool:
    """Return whether an assignment changes a place for good: no later one can restore its known first value.

    An example is `pc := 3` in a step that requires `pc == 2`, and only assigns other constants to it. This
    test only saves time, since `_finish` would reject each of those paths.
    """
    first_value = dict(path.known).get(store.place.value)
    if first_value is None:
        return False
    stores = list_assignments((store, *rest))
    values = [later.value for later in stores if later.place.base == store.place.base]
    return all(isinstance(value, x.Lit) and value != first_value for value in values)


def _has_control(statement: s.Statement) -> bool:
    return any(isinstance(part, _CONTROL) for part in s.walk((statement,)))


def _read_after(store: s.Assign, expr: x.Expr) -> x.Expr:
    """Return the value of an expression after an assignment whose keys and value read no variable.

    After `v[a] := 1`, the value of `v[b]` is `if b == a then 1 else v[b]`.
    """
    base, keys = split_place(expr)
    if base != store.place.base:
        return x.map_children(lambda part: _read_after(store, part), expr)

    read_keys = tuple(_read_after(store, key) for key in keys)
    _, written_keys = split_place(store.place.value)
    # One of the two may have more keys, and so concern only a part of the other.
    common = min(len(read_keys), len(written_keys))
    pairs = zip(read_keys[:common], written_keys[:common], strict=True)
    overlaps = conj(*(x.equal(key, written) for key, written in pairs if key != written))

    old_entry = look_up(base, read_keys[:common])
    new_entry = replace_part(old_entry, store.place.path[common:], store.value)
    new_value = look_up(new_entry, read_keys[common:])
    return x.Cond(overlaps, new_value, look_up(base, read_keys), expr.type)
