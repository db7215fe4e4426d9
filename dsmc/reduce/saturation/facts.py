"""Rewrites code so that some channels and variables only collect facts.

Such a channel is the set of the messages that may be in flight, so a receipt leaves its message there. Such
a variable, a *record*, has under each of its keys the set of the values that it may have, and each read
picks one. For example, `acks[self] += sender` becomes

    pick old in acks.values[self]
    acks.values[self] += old union {sender}

Whatever the source does, the new code can do too, by picking the real values.
"""

from __future__ import annotations

import functools
import itertools
from collections.abc import Iterable, Mapping

from dsmc.base.frozen import Frozen, replace
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.access import (
    head_of,
    split_place,
    variables_in,
)
from dsmc.ir.build import (
    any_of,
    apply,
    conj,
    default,
    get,
    narrowed,
    quantify,
    replace_part,
)
from dsmc.ir.channels import Send, Sweep, Take
from dsmc.ir.names import own
from dsmc.ir.ops import Op
from dsmc.ir.total import total
from dsmc.ir.traversal import map_blocks
from dsmc.reduce.saturation.channels import build_set_send, build_set_sweep, classify, flatten

#: Marks the points of a block that `express_reaching` asks about.
REACHED: s.Block = (s.Mark(own("reached"), ()),)


class Facts(Frozen):
    """The channels whose messages stay in flight, and the variables that become records."""

    channels: frozenset[str]
    variables: frozenset[str] = frozenset()
    #: Pairs of a channel and a record that its silent receipts write.
    filled: frozenset[tuple[str, str]] = frozenset()


def name_values(variable: str) -> str:
    """Return the name of the variable that holds the possible values of an approximated variable."""
    return f"{variable}.{own('values')}"


def make_set_type(type_: t.Type) -> t.Type:
    """Return the type with the same keys, and a set in place of each value."""
    if isinstance(type_, t.Map):
        return t.Map(type_.key, make_set_type(type_.value))
    return t.Set(type_)


def look_up(base: x.Expr, keys: Iterable[x.Expr]) -> x.Expr:
    """Return `base[a][b]` for the keys `(a, b)`."""
    return functools.reduce(get, keys, base)


def split_store(store: s.Assign) -> tuple[tuple[x.Expr, ...], x.Expr]:
    """Return the leading keys of an assignment, and the whole new value under them.

    For `v[a].field := 1`, these are `(a,)` and a copy of `v[a]` with 1 in that field.
    """
    keys = []
    for selector in store.place.path:
        if not isinstance(selector, s.Key):
            break
        keys.append(selector.key)

    old_value = look_up(store.place.base, keys)
    inner_path = store.place.path[len(keys) :]
    return tuple(keys), replace_part(old_value, inner_path, store.value)


def express_reaching(block: s.Block) -> x.Expr:
    """Return the condition that a block gets to `REACHED`, whatever values it picks.

    Only `let`, `pick`, `for` and `if` are followed. Other statements count as having no effect.

    Example: `pick v in S; if v > 0 { REACHED }` gives `forall v in S: v > 0`. A loop gives `exists`, since
    one iteration that gets there is enough.
    """
    if not block:
        return x.FALSE
    first = block[0]
    in_rest = express_reaching(block[1:])

    match first:
        case s.Mark() if first in REACHED:
            return x.TRUE
        case s.Let(name, value):
            return x.Let(name, value, in_rest, t.BOOL)
        case s.Pick(name, type_, domain):
            return quantify(x.Quantifier.FORALL, [y.Param(name, type_, domain)], in_rest)
        case s.For(name, type_, domain, body):
            iteration = y.Param(name, type_, domain)
            in_loop = quantify(x.Quantifier.EXISTS, [iteration], express_reaching(body))
            return any_of((in_loop, in_rest))
        case s.If(condition, then, orelse):
            in_branch = x.Cond(condition, express_reaching(then), express_reaching(orelse), t.BOOL)
            return any_of((in_branch, in_rest))
    return in_rest


class _Output:
    """The rewritten statements of one block so far."""

    def __init__(self, picked: Mapping[x.Expr, x.Expr]) -> None:
        self.code: list[s.Statement] = []
        #: The local name for each entry of a record that this step has read or written.
        self.picked = dict(picked)

    def invalidate(self, statement: s.Statement) -> None:
        """Forget the values that were picked for entries such as `acks[k]`, if a statement may change them.

        It may do so by assigning the variable, or one that a key reads. A later read then picks again.
        """
        written = s.assigned((statement,))
        self.picked = {
            entry: value
            for entry, value in self.picked.items()
            if written.isdisjoint(variables_in([entry]))
        }


class Relaxer:
    """Rewrites the code of one step to work on facts.

    If it `only_adds`, no assignment removes a possible value. The `inbox` is the channel from which the
    step receives, if any.
    """

    def __init__(self, facts: Facts, *, only_adds: bool = False, inbox: str = "") -> None:
        self._facts = facts
        self._only_adds = only_adds
        self._inbox = inbox
        self._local_numbers = itertools.count()
        #: The local names whose values depend on a record.
        self._locals_from_records: set[str] = set()

    def rewrite_action(self, action: y.Action) -> y.Action:
        """Return the action in which each read of an approximated variable picks one of its possible values.

        Only a body can pick. So the parameters and the guard move into the body, from the first one that
        reads such a variable on. For example, of the guard `up and acks.len > 1`, only `up` stays. The body
        picks a value of `acks`, and requires the rest.
        """
        without_guard = replace(action, guard=x.TRUE)
        parameters_read_record = self._reads_record(*head_of(without_guard))
        if parameters_read_record:
            params = []
            for param in action.params:
                if self._reads_record(param.domain, param.where):
                    break
                params.append(param)
            # The flattened action begins with one pick for each parameter. Skip those that stay.
            body = self.rewrite(flatten(action)[len(params) :])
            return replace(action, params=tuple(params), names=(), guard=x.TRUE, body=body, key=())

        # The tests keep their order, because one may protect the next from a range error.
        tests = x.conjuncts(action.guard)
        staying = list(itertools.takewhile(lambda test: not self._reads_record(test), tests))
        moving = tests[len(staying) :]
        body = self.rewrite((*map(s.Require, moving), *action.body))
        return replace(action, guard=conj(*staying), body=body)

    def rewrite(self, block: s.Block, picked: Mapping[x.Expr, x.Expr] | None = None) -> s.Block:
        """Over-approximate a block: received messages stay in flight, and *records* hold sets of values.

        The first read of an entry of a record picks one of its possible values. `picked` has the entries
        for which the enclosing code has done so, each with its local name.
        """
        output = _Output(picked or {})
        for statement in block:
            if isinstance(statement, s.Pick) and self._reads_record(statement.where):
                # The picked name may be a key of the record, so the test has to come afterwards.
                self._rewrite_statement(replace(statement, where=x.TRUE), output)
                self._rewrite_statement(s.Require(statement.where), output)
            else:
                self._rewrite_statement(statement, output)
        return tuple(output.code)

    def reset(self, variable: y.Variable) -> s.Statement:
        """Return the statement that makes the default the only possible value of an approximated variable."""
        record = x.Global(variable.name, variable.type)
        return self._build_store(record, default(variable.type), adds=False)

    # ------------------------------------------------------------ statements

    def _rewrite_statement(self, statement: s.Statement, output: _Output) -> None:
        """Append the over-approximation of a statement to the output, after the picks for its reads.

        A send adds its message to a set, a receipt removes nothing, and an assignment to an approximated
        variable updates its possible values.
        """
        if isinstance(statement, s.Assign) and statement.place.base.name in self._facts.variables:
            self._rewrite_store(statement, output)
            return

        match classify(statement, self._facts.channels) or statement:
            case Send(channel, message):
                send = build_set_send(channel, self._replace_reads(message, output))
                output.code.append(send)
            case Take():
                pass  # the message stays in flight
            case Sweep() as sweep:
                self._rewrite_sweep(sweep, output)
            case s.Mark(args=args):
                # A mark only annotates traces, which is not worth a pick.
                if not self._reads_record(*args):
                    output.code.append(statement)
            case _:
                self._rewrite_parts(statement, output)
        output.invalidate(statement)

    def _rewrite_parts(self, statement: s.Statement, output: _Output) -> None:
        """Append a statement in which each read of an approximated variable has become a picked name.

        The picks come before it. Its inner blocks are rewritten too, and use the same picked values.
        """
        # An assignment of such a name will have to keep the old possible values (see `_rewrite_store`).
        if isinstance(statement, s.Let) and self._depends_on_record(statement.value):
            self._locals_from_records.add(statement.name)

        with_picks = s.map_parts(
            statement, lambda expr: self._replace_reads(expr, output), lambda inner: inner
        )
        if isinstance(statement, s.For | s.While):
            output.invalidate(statement)  # an iteration sees the writes of the earlier ones
        output.code.append(map_blocks(with_picks, lambda inner: self.rewrite(inner, output.picked)))

    def _rewrite_sweep(self, sweep: Sweep, output: _Output) -> None:
        """Append a filter of a channel, which drops a message only if it is dropped for all possible values.

        A *sweep* drops each message that is not `kept`, and replaces the others by their `image`. If `kept`
        reads an approximated variable, the real value is unknown. Keeping too many messages is sound.
        """
        bound = {sweep.element.name, *x.bound_in(sweep.image)}
        image = self._replace_reads_under(bound, sweep.image, output)

        kept = sweep.kept
        if self._reads_record(kept):
            # `express_reaching` gives the condition that every pick of values leads to the marker.
            mark_if_dropped = self.rewrite((s.If(kept, (), REACHED),))
            is_surely_dropped = express_reaching(mark_if_dropped)
            kept = x.negation(is_surely_dropped)
        output.code.append(build_set_sweep(replace(sweep, kept=kept, image=image)))

    def _rewrite_store(self, store: s.Assign, output: _Output) -> None:
        """Append the code for an assignment to a *record*, a variable that holds a set of possible values.

        The new value either joins that set, or replaces it.
        """
        keys, value = split_store(store)
        entry = look_up(store.place.base, [self._replace_reads(key, output) for key in keys])
        new_value = self._make_local(value.type)
        output.code.append(s.Let(new_value.name, self._replace_reads(value, output)))

        # Both keeping and dropping the old values are sound. Keeping them merges the states in which
        # answers arrive one by one, and dropping them after `acks := {}` avoids false alarms.
        # The first key is the node that owns the record.
        sets_one_entry = len(keys) > 1 and not isinstance(store.place.type, t.Map | t.Set)
        collects_this_channel = (self._inbox, store.place.base.name) in self._facts.filled
        notes_answer = sets_one_entry and collects_this_channel
        adds = self._only_adds or self._depends_on_record(value) or notes_answer
        output.code.append(self._build_store(entry, new_value, adds=adds))

        # Later reads of this entry in the step see the new value, and pick no other.
        output.invalidate(store)
        output.picked[entry] = new_value

    def _build_store(self, entry: x.Expr, value: x.Expr, *, adds: bool) -> s.Statement:
        """Return code that `adds` a value to the possible ones of an entry, or makes it the only one.

        A map has a set of possible values for each key, so the code loops over its keys.
        """
        if isinstance(entry.type, t.Map):
            key = self._make_local(entry.type.key)
            store_at_key = self._build_store(get(entry, key), get(value, key), adds=adds)
            return s.For(key.name, key.type, x.whole(key.type), (store_at_key,))

        possible = _locate_values(entry)
        new_values: x.Expr = x.Make(t.Set(entry.type), (narrowed(value, entry.type),))
        if adds:
            new_values = apply(Op.UNION, possible.value, new_values, type=new_values.type)
        return s.Assign(possible, new_values)

    # ------------------------------------------------------------ expressions

    def _reads_record(self, *expressions: x.Expr) -> bool:
        """Return whether an expression reads a variable that is approximated by its possible values."""
        return not self._facts.variables.isdisjoint(variables_in(expressions))

    def _depends_on_record(self, expr: x.Expr) -> bool:
        """Return whether an expression reads an approximated variable, directly or through a `let`."""
        if self._reads_record(expr):
            return True
        return not self._locals_from_records.isdisjoint(x.free_names(expr))

    def _make_local(self, type_: t.Type) -> x.Local:
        return x.Local(own(f"possible{next(self._local_numbers)}"), type_)

    def _replace_reads(self, expr: x.Expr, output: _Output) -> x.Expr:
        """Replace each read of an approximated variable by a local name, and append that name's `pick`."""
        return self._replace_reads_under(set(x.bound_in(expr)), expr, output)

    def _replace_reads_under(self, bound: set[str], expr: x.Expr, output: _Output) -> x.Expr:
        """Replace each read of an approximated variable by a picked name, where quantifiers bind some names.

        The picks are appended to the output, and so come before the statement. A key cannot be evaluated
        there if it uses a `bound` name or may be undefined. So for `forall k in K: acks[self][k]`, the code
        picks the whole map `acks[self]`.
        """
        base, keys = split_place(expr)
        if not (isinstance(base, x.Global) and base.name in self._facts.variables):
            return x.map_children(lambda part: self._replace_reads_under(bound, part, output), expr)

        remaining_keys = [self._replace_reads_under(bound, key, output) for key in keys]
        # Go down to the smallest entry that can be picked in advance, or to one that has been picked.
        entry: x.Expr = base
        while remaining_keys and entry not in output.picked:
            key = remaining_keys[0]
            can_evaluate_early = bound.isdisjoint(x.free_names(key)) and total(key, {})
            if not can_evaluate_early:
                break
            entry = get(entry, remaining_keys.pop(0))
        return look_up(self._pick_value(entry, output), remaining_keys)

    def _pick_value(self, entry: x.Expr, output: _Output) -> x.Expr:
        """Return a local name that holds one possible value of an approximated entry, such as `acks[self]`.

        Its `pick` is appended to the output, unless the step has one already: all reads must agree.
        """
        if entry in output.picked:
            return output.picked[entry]

        local = self._make_local(entry.type)
        output.picked[entry] = local
        if isinstance(entry.type, t.Map):
            # Only the innermost entries have sets of possible values, so a map is picked key by key.
            keys = [x.Lit(key, entry.type.key) for key in t.values(entry.type.key)]
            values = tuple(self._pick_value(get(entry, key), output) for key in keys)
            output.code.append(s.Let(local.name, x.Make(entry.type, values)))
        else:
            output.code.append(s.Pick(local.name, entry.type, _locate_values(entry).value))
        return local


def _locate_values(entry: x.Expr) -> s.Place:
    """Return the place `record.values[keys]`, which holds the possible values of `record[keys]`."""
    record, keys = split_place(entry)
    assert isinstance(record, x.Global)
    values = x.Global(name_values(record.name), make_set_type(record.type))
    return s.Place(values, tuple(map(s.Key, keys)))
