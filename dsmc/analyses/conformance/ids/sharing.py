"""Proves that the ids of a type share no state, or says what they share.

A *key* is an id, or a record or enum that always has one. A *table* is a set or bag of keys, a map from
keys, or a map to tables. An id *owns* its entries of the tables. The ids are independent if every variable
is a table or has no id, and every step is one of these:

* A step for one id. It names no other, writes only what the id owns and fault budgets, and puts the id in
  each event.
* A common step. It treats the entries of all ids alike and separately, and emits no id.

A thread whose first step chooses an id works for that id until it is idle again. Its variables are like the
locals of one long step.
"""

from __future__ import annotations

from collections.abc import Iterable

from dsmc.analyses.conformance.ids.footprints import is_in_footprint
from dsmc.analyses.conformance.ids.threads import (
    Position,
    list_locals,
    localise,
    locate_steps,
    may_leave_open,
)
from dsmc.base.frozen import Node, replace
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.access import head_of, looked_at
from dsmc.ir.faults import STOPPING
from dsmc.ir.names import written
from dsmc.ir.ops import Op
from dsmc.ir.traversal import remove_assignments

_LOOKUPS = (Op.GET, Op.IN, Op.BAG_HAS)
_UPDATES = (Op.PUT, Op.BAG_ADD, Op.BAG_REMOVE)
_ENTRYWISE = (*_UPDATES, Op.GET, Op.UNION, Op.INTERSECT, Op.MINUS, Op.BAG_DISTINCT, Op.ALL)


class SharingError(Exception):
    """Its text says what the ids share, and continues "because …"."""


class Sharing:
    """Classifies the parts of a system by one type of ids."""

    def __init__(self, system: y.System, of: t.Type) -> None:
        self._system, self._id = system, of
        self._functions = {function.name: function for function in system.functions}
        self._variables = {variable.name: variable for variable in system.variables}
        steps = locate_steps(system)
        counters = {
            at.counter.name: at.counter
            for number, at in steps.items()
            if at.is_first and self.chooses_id(system.actions[number])
            if not self.has_id(at.counter.type)
        }
        #: The steps of the threads that work for one id at a time, and the variables of those threads.
        self._steps = {number: at for number, at in steps.items() if at.counter.name in counters}
        self._locals = {name: list_locals(system, one) for name, one in counters.items()}
        self._private = set[str]().union(*self._locals.values())
        self._scratch = y.Purpose.SCRATCH.select(system.variables)
        self._flags = {
            v.name
            for v in system.variables
            if is_in_footprint(v) and v.name == f"{v.subject}.in_transaction"
        }

    def has_id(self, of: t.Type) -> bool:
        """Can a value of the type contain an id?"""
        return any(
            part == self._id or (isinstance(part, t.NodeId) and self._id in part.roles)
            for part in t.inside(of)
        )

    def chooses_id(self, action: y.Action) -> bool:
        """Does a parameter or a `pick` give it an id?"""
        return bool(self._list_choices(action))

    def classify_variables(self) -> dict[str, bool]:
        """Return whether each id has its own copy of a variable."""
        variables = self._variables.items()
        return {name: self.has_id(v.type) or name in self._private for name, v in variables}

    def prove_independence(self) -> None:
        """Raise `SharingError` unless the ids are independent. The system must have at least two."""
        actions = self._system.actions
        for number, action in enumerate(actions):
            # An interrupted step is a part of a step and then a crash, and both are checked.
            if not action.origin.is_interrupted:
                self._check_action(action, self._steps.get(number))
        for name in self._locals:
            steps = [(actions[n], at) for n, at in self._steps.items() if at.counter.name == name]
            if may_leave_open(
                [one for one in steps if not one[0].origin.is_interrupted], self._flags
            ):
                raise SharingError(f"{self._describe(name)} may end within a transaction")
        for name, variable in self._variables.items():
            is_local = name in self._private or name in self._scratch
            if self.has_id(variable.type) and not (is_local or self._is_table(variable.type)):
                raise self._blame_variable(name)
        inner = [v for v in self._system.variables if is_in_footprint(v) and v.is_in_component]
        for variable in inner:
            if not any(v.subject == variable.subject and self.has_id(v.type) for v in inner):
                raise self._blame_variable(variable.name)
        self._check_block(self._remove_resets(self._system.init), is_common=True, is_start=True)
        for event in self._system.events:
            if any(of != self._id and self.has_id(of) for _, of in event.fields):
                raise SharingError(f"`{event.name}` has an id inside a field")

    def concerns_each_id(self, prop: y.Property) -> bool:
        """Is it an invariant or transition property that says the same of each id, or nothing of any?"""
        if not isinstance(prop, y.Invariant | y.Transition) or prop.refines:
            return False
        e = prop.expr
        binders: list[x.Binder] = []
        while isinstance(e, x.Fold) and e.quantifier is x.Quantifier.FORALL:
            binders += e.binders
            e = e.body
        try:
            self._check_all([e, *(part for b in binders for part in (b.domain, b.where))])
        except SharingError:
            return False
        return sum(self.has_id(binder.type) for binder in binders) < 2

    # ------------------------------------------------------------ types

    def _is_key(self, of: t.Type) -> bool:
        if not isinstance(of, t.Tuple | t.Record | t.Message):
            return of == self._id
        cases = [[part for _, part in fields if self.has_id(part)] for _, fields in t.cases(of)]
        return bool(cases) and all(parts and all(map(self._is_key, parts)) for parts in cases)

    def _count_ids(self, of: t.Type) -> int:
        """Return the most ids in one key."""
        if not isinstance(of, t.VARIANTS):
            return int(of == self._id)
        return max(sum(self._count_ids(part) for _, part in fields) for _, fields in t.cases(of))

    def _is_table(self, of: t.Type) -> bool:
        match of:
            case t.Set(key) | t.Bag(key, None):
                return self._is_key(key)
            case t.Map(key, value) if self._is_key(key):
                return not self._names_id(value, t.default(value))
            case t.Map(key, value):
                return not self.has_id(key) and self._is_table(value)
        return False

    def _names_id(self, of: t.Type, value: t.Value) -> bool:
        """Does a constant tell one id from another?"""
        if not self.has_id(of):
            return False
        match of:
            case t.Map(key, entry):
                differs = self.has_id(key) and len(set(value)) > 1
                return differs or any(self._names_id(entry, one) for one in value)
            case t.Set(key):
                return 0 < len(value) != t.size(key)
            case t.Seq() | t.Bag():
                return bool(value)
            case t.Option() | t.Tuple() | t.Record() | t.Message():
                return any(map(self._names_id, t.field_types(of, value[0]), value[1:]))
        return True

    # ------------------------------------------------------------ steps

    def _list_choices(self, action: y.Action) -> list[y.Param | s.Pick]:
        choices: list[y.Param | s.Pick] = list(action.params)
        choices += (st for st in s.walk(action.body) if isinstance(st, s.Pick))
        return [one for one in choices if self.has_id(one.type)]

    def _check_action(self, action: y.Action, at: Position | None) -> None:
        choices, most = self._list_choices(action), int(at is None or at.is_first)
        if len(choices) > most:
            raise self._blame(choices[most], [choices[most].domain], "takes a second id")
        if choices and not self._is_table(choices[0].domain.type):
            raise self._blame(choices[0], [choices[0].domain], "chooses among them")
        match choices[0].domain if choices else None:
            case x.Apply(Op.ALL) as domain if self._count_ids(choices[0].type) > 1:
                raise self._blame(choices[0], [domain], "takes a second id")
        if at and at.is_first and not choices:
            raise self._blame_variable(at.counter.name)
        if at:
            keys = dict.fromkeys(self._locals[at.counter.name], at.keys)
            action = localise(action, keys | dict.fromkeys((*self._scratch, *self._flags)))
        elif choices:
            action = localise(action, dict.fromkeys(self._scratch))
        elif action.origin.fault in STOPPING:
            action = replace(action, body=self._remove_resets(action.body))
        self._check_block(action.body, is_common=not (choices or at))
        self._check_all(head_of(action))

    def _remove_resets(self, block: s.Block) -> s.Block:
        """A start or a crash makes the threads of its node idle, whichever ids they work for."""
        return remove_assignments(block, self._private)

    def _check_block(self, block: s.Block, *, is_common: bool, is_start: bool = False) -> None:
        for statement in s.walk(block):
            match statement:
                case s.Assign(place) if place.base.name in self._private:
                    raise self._blame_variable(place.base.name)
                case s.Assign() if not is_common:
                    self._check_write(statement)
                case s.Mark(s.EMIT, args, event):
                    if not (is_common or any(arg.type == self._id for arg in args)):
                        raise SharingError(f"a step for one of them emits `{event}` without an id")
                case s.Mark():
                    continue
                case s.For() if self.has_id(statement.type):
                    if not (is_common and self._is_table(statement.domain.type)):
                        raise self._blame(statement, s.all_exprs((statement,)), "visits all ids")
                    self._check_loop(statement, may_emit=is_start)
                case s.For(body=body) | s.While(body=body):
                    if any(isinstance(st, s.Pick) and self.has_id(st.type) for st in s.walk(body)):
                        raise self._blame(statement, (), "takes several ids")
            self._check_all(s.exprs_of(statement))

    def _check_loop(self, loop: s.For, *, may_emit: bool) -> None:
        """Each round must be like a step for one id that cannot fail. Only a node's start may emit."""
        scopes = {st.name for st in s.walk(loop.body) if isinstance(st, s.Scoped)}
        for statement in s.walk(loop.body):
            match statement:
                case s.Assign(place):
                    if not self.has_id(place.base.type):
                        raise self._blame_variable(place.base.name)
                    self._check_write(statement)
                case s.Mark(s.EMIT, (node, *_), event) if not (may_emit and node.type == self._id):
                    raise SharingError(f"one step emits `{event}` for several of them")
                case s.For() if self.has_id(statement.type):
                    raise self._blame(statement, s.all_exprs((statement,)), "visits all ids")
                case s.Require():
                    raise self._blame(statement, s.exprs_of(statement), "depends on all ids")
                case s.Leave(name) if name not in scopes:
                    raise self._blame(loop, s.all_exprs((loop,)), "stops after some ids")

    def _check_write(self, statement: s.Assign) -> None:
        place = statement.place
        if self.has_id(place.base.type):
            keys = (step.key.type for step in place.path if isinstance(step, s.Key))
            is_own = any(map(self._is_key, keys)) or self._keeps_others(
                statement.value, place.value
            )
        else:
            is_own = self._variables[place.base.name].purpose is y.Purpose.BUDGET
        if not is_own:
            raise self._blame_variable(place.base.name)

    def _keeps_others(self, new: x.Expr, old: x.Expr) -> bool:
        """Does a table differ from the old one only in the entries of the step's id?"""
        match new:
            case x.Apply(op, (table, key, *_)) if op in _UPDATES and self._is_key(key.type):
                return self._keeps_others(table, old)
            case x.Apply(Op.UNION | Op.MINUS, (table, x.Make())):
                return self._keeps_others(table, old)
            case x.Cond(_, yes, no):
                return self._keeps_others(yes, old) and self._keeps_others(no, old)
            case x.Fold(x.Quantifier.BAG, (binder,)) if binder.domain == old:
                match binder.where:  # a crash drops the messages to its node
                    case x.Apply(Op.NE, (x.Field(x.Local(binder.name)) as end, x.Local())):
                        return end.type == self._id
        return new == old

    # ------------------------------------------------------------ expressions

    def _check_all(self, expressions: Iterable[x.Expr]) -> None:
        """An id's part of each value must depend on no other id."""
        waiting, called = list(expressions), set()
        while waiting:
            e = waiting.pop()
            if copies := self._find_counted_key(e):
                waiting += copies
                continue
            if isinstance(e, x.Global) and e.name in self._private:
                raise self._blame_variable(e.name)
            if not self._is_entrywise(e):
                raise self._blame(e, [e], "does not treat each id alone")
            waiting += x.children(e)
            if isinstance(e, x.Call) and e.function not in called:
                called.add(e.function)
                waiting.append(self._functions[e.function].body)

    def _find_counted_key(self, e: x.Expr) -> list[x.Expr]:
        """If the expression counts the copies of one key in a bag, return the bag and the key."""
        match e:
            case x.Apply(Op.BAG_LEN, (x.Fold(_, (binder,), x.Local()),)):
                match binder.where:
                    case x.Apply(Op.EQ, (x.Local(binder.name), key)) if self._is_key(key.type):
                        return [] if binder.name in x.free_names(key) else [binder.domain, key]
        return []

    def _is_entrywise(self, e: x.Expr) -> bool:
        is_table = self._is_table(e.type)
        if not is_table and self.has_id(e.type):
            inner = filter(self.has_id, t.inside(e.type))
            if any(isinstance(of, t.NodeId) or self._is_table(of) for of in inner):
                return False
            if isinstance(e, x.Global):
                return False
        match e:
            case x.Lit(value, of):
                return not self._names_id(of, value)
            case x.Make(t.Map(key, _), args) if self.has_id(key):
                return len(set(args)) == 1
            case x.Apply(op, args) if any(self._is_table(arg.type) for arg in args) or is_table:
                return op in (_ENTRYWISE if is_table else _LOOKUPS)
            case x.Apply(op):
                return op not in (Op.INDEX, Op.NODE_AT) and (
                    op in (Op.EQ, Op.NE) or all(part.type != self._id for part in (e, *e.args))
                )
            case x.Fold(quantifier, binders, body) if any(self.has_id(b.type) for b in binders):
                keeps_key = quantifier is x.Quantifier.MAP or (
                    isinstance(body, x.Local) and body.name == binders[0].name
                )
                return is_table and keeps_key and len(binders) == 1
            case x.Convert(of):
                return self._is_table(of.type) == is_table and (of.type == self._id) == (
                    e.type == self._id
                )
            case x.Observe():
                return not any(self.has_id(arg.type) for arg in e.args)
        return True

    # ------------------------------------------------------------ reasons

    def _blame(self, place: Node, expressions: Iterable[x.Expr], deed: str) -> SharingError:
        line = f"line {place.span.line}" if place.span.text else ""
        for name in looked_at(expressions, self._functions):
            if self.has_id(self._variables[name].type):
                return SharingError(f"{self._blame_variable(name)}{line and f' ({line})'}")
        return SharingError(f"{line or 'a step'} {deed}")

    def _blame_variable(self, name: str) -> SharingError:
        return SharingError(f"they share {self._describe(name)}")

    def _describe(self, name: str) -> str:
        variable = self._variables[name]
        match variable.purpose:
            case y.Purpose.DECLARED if is_in_footprint(variable):
                part = name.removeprefix(f"{variable.subject}.").replace("_", " ")
                what = f"the {part} of `{variable.subject}`"
            case _ if variable.owner and variable.storage is y.Storage.CONTROL:
                what = f"a process of `{variable.owner.name}`"
            case _ if variable.owner and variable.storage is y.Storage.LOCAL:
                local = written(variable.name).rpartition(".")[2]
                what = f"the local `{local}` of `{variable.owner.name}`"
            case y.Purpose.CHANNEL:
                what = f"the `{variable.subject}` messages" if variable.subject else "FIFO queues"
            case _:
                what = f"`{written(variable.name)}`"
        return what
