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
from typing import TypeGuard

from dsmc.base.frozen import Node, replace
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.access import head_of, looked_at
from dsmc.ir.faults import STOPPING
from dsmc.ir.names import own, written
from dsmc.ir.ops import Op
from dsmc.ir.temporal import Formula, conditions, has_next, list_conjuncts, map_conditions
from dsmc.ir.traversal import remove_assignments
from dsmc.log.ids.footprints import is_in_footprint
from dsmc.log.ids.threads import Position, list_locals, localise, locate_steps, may_leave_open

_LOOKUPS = (Op.GET, Op.IN, Op.BAG_HAS)
_UPDATES = (Op.PUT, Op.BAG_ADD, Op.BAG_REMOVE)
_ENTRYWISE = (*_UPDATES, Op.GET, Op.UNION, Op.INTERSECT, Op.MINUS, Op.BAG_DISTINCT, Op.ALL)


class SharingError(Exception):
    """Its text says what the ids share, and continues "because …"."""


class Sharing:
    """Classifies the parts of a system by one type of ids."""

    def __init__(self, system: y.System, id_type: t.Type) -> None:
        self._system = system
        self.id_type = id_type
        self._functions = system.functions_by_name
        self._variables = {variable.name: variable for variable in system.variables}
        steps = locate_steps(system)
        counters = {}
        for number, position in steps.items():
            begins_with_id = position.is_first and self.chooses_id(system.actions[number])
            if begins_with_id and not self.has_id(position.counter.type):
                counters[position.counter.name] = position.counter
        #: The steps of the threads that work for one id at a time, and the variables of those threads.
        self._steps = {
            number: position
            for number, position in steps.items()
            if position.counter.name in counters
        }
        self._locals = {name: list_locals(system, counter) for name, counter in counters.items()}
        self._thread_variables = set[str]().union(*self._locals.values())
        #: The other marks that the proof has met, each with whether a common step has it.
        self._marks: list[tuple[s.Mark, bool]] = []
        self._scratch = y.Purpose.SCRATCH.select(system.variables)
        self._transaction_flags = {
            v.name
            for v in system.variables
            if is_in_footprint(v) and v.name == f"{v.subject}.in_transaction"
        }

    def has_id(self, type: t.Type) -> bool:
        """Can a value of the type contain an id?"""
        for part in t.inside(type):
            if part == self.id_type or (isinstance(part, t.NodeId) and self.id_type in part.roles):
                return True
        return False

    def chooses_id(self, action: y.Action) -> bool:
        """Does a parameter or a `pick` give it an id?"""
        return bool(self._list_choices(action))

    def classify_variables(self) -> dict[str, bool]:
        """Return whether each id has its own copy of a variable."""
        variables = self._variables.items()
        return {
            name: self.has_id(v.type) or name in self._thread_variables for name, v in variables
        }

    def prove_independence(self) -> None:
        """Raise `SharingError` unless the ids are independent. The system must have at least two."""
        for number, action in enumerate(self._system.actions):
            # An interrupted step is a part of a step and then a crash, and both are checked.
            if not action.origin.is_interrupted:
                self._check_action(action, self._steps.get(number))
        for counter in self._locals:
            self._check_thread_ends(counter)
        self._check_variables()
        self._check_block(self._remove_resets(self._system.init), is_common=True, is_start=True)
        for event in self._system.events:
            if any(field != self.id_type and self.has_id(field) for _, field in event.fields):
                raise SharingError(f"`{event.name}` has an id inside a field")

    def _check_thread_ends(self, counter: str) -> None:
        """Require that a thread cannot carry an open transaction over to its next id."""
        steps = []
        for number, position in self._steps.items():
            action = self._system.actions[number]
            if position.counter.name == counter and not action.origin.is_interrupted:
                steps.append((action, position))
        if may_leave_open(steps, self._transaction_flags):
            raise SharingError(f"{self._describe(counter)} may end within a transaction")

    def _check_variables(self) -> None:
        """Require that only tables and locals hold ids, and that each footprint stores some ids."""
        for name, variable in self._variables.items():
            is_local = name in self._thread_variables or name in self._scratch
            if self.has_id(variable.type) and not (is_local or self._is_table(variable.type)):
                raise self._blame_variable(name)

        in_footprints = [
            v for v in self._system.variables if is_in_footprint(v) and v.is_in_component
        ]
        components_with_ids = {v.subject for v in in_footprints if self.has_id(v.type)}
        for variable in in_footprints:
            if variable.subject not in components_with_ids:
                raise self._blame_variable(variable.name)

    def concerns_each_id(self, prop: y.Property) -> bool:
        """Is it a property that says the same of each id, or nothing of any?"""
        if isinstance(prop, y.Temporal):
            return self._is_formula_of_each_id(prop.formula)
        if not isinstance(prop, y.Invariant | y.Transition | y.Quiescent) or y.find_refinement(
            prop
        ):
            return False
        body = prop.expr
        binders: list[x.Binder] = []
        while isinstance(body, x.Fold) and body.quantifier is x.Quantifier.FORALL:
            binders += body.binders
            body = body.body
        try:
            self._check_expressions(
                [body, *(part for binder in binders for part in (binder.domain, binder.where))]
            )
        except SharingError:
            return False
        return sum(self.has_id(binder.type) for binder in binders) < 2

    def _is_formula_of_each_id(self, formula: Formula) -> bool:
        """Is it a conjunction with the same parts for each id? The type checker has unrolled `forall`."""
        if has_next(formula):
            return False  # it counts the steps of the other ids too

        parts_by_id: dict[t.Value, set[Formula]] = {id: set() for id in t.values(self.id_type)}
        for conjunct in list_conjuncts(formula):
            parts = (part for condition in conditions(conjunct) for part in x.walk(condition))
            ids = {part.value for part in parts if self._is_id_literal(part)}
            if len(ids) > 1:
                return False
            general = map_conditions(self._generalise, conjunct)
            try:
                self._check_expressions(conditions(general))
            except SharingError:
                return False
            for id in ids:
                parts_by_id[id].add(general)

        first, *others = parts_by_id.values()
        return all(parts == first for parts in others)

    def _is_id_literal(self, e: x.Expr) -> TypeGuard[x.Lit]:
        return isinstance(e, x.Lit) and e.type == self.id_type

    def _generalise(self, e: x.Expr) -> x.Expr:
        """Return an expression with one name in place of each id that it mentions."""
        if self._is_id_literal(e):
            return x.Local(own("id"), self.id_type)
        return x.map_children(self._generalise, e)

    def list_own_events(self, history: str) -> list[s.Mark] | None:
        """Return the events of a history, or None unless each depends on the id of its step alone.

        Call it after `prove_independence`.
        """
        events = []
        for mark, is_common in self._marks:
            if not mark.text.startswith(f"{history}."):
                continue
            if is_common:
                return None
            try:
                self._check_expressions(_list_inputs(mark))
            except SharingError:
                return None
            events.append(mark)
        return events

    # ------------------------------------------------------------ types

    def is_key(self, type: t.Type) -> bool:
        """Is it the type of the ids, or a variant that has an id in every case?"""
        if not isinstance(type, t.Tuple | t.Record | t.Message):
            return type == self.id_type
        cases = t.cases(type)
        for _, fields in cases:
            id_fields = [field for _, field in fields if self.has_id(field)]
            if not id_fields or not all(map(self.is_key, id_fields)):
                return False
        return bool(cases)

    def _count_ids(self, type: t.Type) -> int:
        """Return the most ids in one key."""
        if not isinstance(type, t.VARIANTS):
            return int(type == self.id_type)
        return max(sum(self._count_ids(part) for _, part in fields) for _, fields in t.cases(type))

    def _is_table(self, type: t.Type) -> bool:
        """Is it a collection in which each entry belongs to the id in its key?"""
        match type:
            case t.Set(key) | t.Bag(key, None):
                return self.is_key(key)
            case t.Map(key, value) if self.is_key(key):
                return not self._names_id(value, t.default(value))
            case t.Map(key, value):
                return not self.has_id(key) and self._is_table(value)
        return False

    def _names_id(self, type: t.Type, value: t.Value) -> bool:
        """Does a constant distinguish one id from another?"""
        if not self.has_id(type):
            return False
        match type:
            case t.Map(key, entry):
                differs = self.has_id(key) and len(set(value)) > 1
                return differs or any(self._names_id(entry, item) for item in value)
            case t.Set(key):
                return len(value) not in (0, t.size(key))  # neither empty nor full
            case t.Seq() | t.Bag():
                return bool(value)
            case t.Option() | t.Tuple() | t.Record() | t.Message():
                case, *fields = value
                return any(map(self._names_id, t.field_types(type, case), fields))
        return True

    # ------------------------------------------------------------ steps

    def _list_choices(self, action: y.Action) -> list[y.Param | s.Pick]:
        choices: list[y.Param | s.Pick] = list(action.params)
        choices += s.find_all(action.body, s.Pick)
        return [choice for choice in choices if self.has_id(choice.type)]

    def _check_action(self, action: y.Action, position: Position | None) -> None:
        """Require a step for one id, or a common step. `position` is its place in a thread, if any."""
        choices = self._list_choices(action)
        already_has_id = position is not None and not position.is_first
        self._check_choices(choices, allowed=0 if already_has_id else 1)
        if position and position.is_first and not choices:
            raise self._blame_variable(position.counter.name)

        # Hide the variables that only this step, or this run of its thread, can see.
        if position:
            own_entries = dict.fromkeys(self._locals[position.counter.name], position.keys)
            any_entries = dict.fromkeys((*self._scratch, *self._transaction_flags))
            action = localise(action, own_entries | any_entries)
        elif choices:
            action = localise(action, dict.fromkeys(self._scratch))
        elif action.origin.fault in STOPPING:
            action = replace(action, body=self._remove_resets(action.body))
        self._check_block(action.body, is_common=not (choices or position))
        self._check_expressions(head_of(action))

    def _check_choices(self, choices: list[y.Param | s.Pick], allowed: int) -> None:
        """Require that a step chooses at most `allowed` ids, and only from a table."""
        if len(choices) > allowed:
            extra = choices[allowed]
            raise self._blame(extra, [extra.domain], "takes a second id")
        for choice in choices:
            if not self._is_table(choice.domain.type):
                raise self._blame(choice, [choice.domain], "chooses among them")
            is_unrestricted = isinstance(choice.domain, x.Apply) and choice.domain.op is Op.ALL
            if is_unrestricted and self._count_ids(choice.type) > 1:
                raise self._blame(choice, [choice.domain], "takes a second id")

    def _remove_resets(self, block: s.Block) -> s.Block:
        """Remove the writes with which a start or a crash makes threads idle, whatever their ids."""
        return remove_assignments(block, self._thread_variables)

    def _check_block(self, block: s.Block, *, is_common: bool, is_start: bool = False) -> None:
        """Require that code keeps the rules of a common step, or else those of a step for one id."""
        for statement in s.walk(block):
            match statement:
                case s.Assign(place) if place.base.name in self._thread_variables:
                    raise self._blame_variable(place.base.name)
                case s.Assign() if not is_common:
                    self._check_write(statement)
                case s.Mark(s.EMIT, args, event):
                    if not (is_common or any(arg.type == self.id_type for arg in args)):
                        raise SharingError(f"a step for one of them emits `{event}` without an id")
                case s.Mark():
                    self._marks.append((statement, is_common))
                    continue
                case s.For() if self.has_id(statement.type):
                    if not (is_common and self._is_table(statement.domain.type)):
                        raise self._blame(statement, s.all_exprs((statement,)), "visits all ids")
                    self._check_loop(statement, may_emit=is_start)
                case s.For(body=body) | s.While(body=body):
                    if any(isinstance(st, s.Pick) and self.has_id(st.type) for st in s.walk(body)):
                        raise self._blame(statement, (), "takes several ids")
            self._check_expressions(s.exprs_of(statement))

    def _check_loop(self, loop: s.For, *, may_emit: bool) -> None:
        """Require that each iteration over the ids is like a step for one id, and cannot fail."""
        scopes = {st.name for st in s.find_all(loop.body, s.Scoped)}
        for statement in s.walk(loop.body):
            match statement:
                case s.Assign(place):
                    if not self.has_id(place.base.type):
                        raise self._blame_variable(place.base.name)
                    self._check_write(statement)
                case s.Mark(s.EMIT, (node, *_), event) if not (
                    may_emit and node.type == self.id_type
                ):
                    raise SharingError(f"one step emits `{event}` for several of them")
                case s.For() if self.has_id(statement.type):
                    raise self._blame(statement, s.all_exprs((statement,)), "visits all ids")
                case s.Require():
                    raise self._blame(statement, s.exprs_of(statement), "depends on all ids")
                case s.Leave(name) if name not in scopes:
                    raise self._blame(loop, s.all_exprs((loop,)), "stops after some ids")

    def _check_write(self, statement: s.Assign) -> None:
        """Require that a step for one id writes only that id's entries, or a budget of faults."""
        place = statement.place
        if self.has_id(place.base.type):
            keys = (step.key.type for step in place.path if isinstance(step, s.Key))
            is_indexed_by_id = any(map(self.is_key, keys))
            is_own = is_indexed_by_id or self._keeps_others(statement.value, place.value)
        else:
            is_own = self._variables[place.base.name].purpose is y.Purpose.BUDGET
        if not is_own:
            raise self._blame_variable(place.base.name)

    def _keeps_others(self, new: x.Expr, old: x.Expr) -> bool:
        """Does a table differ from the old one only in the entries of the step's id?"""
        match new:
            case x.Apply(op, (table, key, *_)) if op in _UPDATES and self.is_key(key.type):
                return self._keeps_others(table, old)
            case x.Apply(Op.UNION | Op.MINUS, (table, x.Make())):
                return self._keeps_others(table, old)
            case x.Cond(_, yes, no):
                return self._keeps_others(yes, old) and self._keeps_others(no, old)
            case x.Fold(x.Quantifier.BAG, (binder,)) if binder.domain == old:
                match binder.where:  # a crash drops the messages to its node
                    case x.Apply(Op.NE, (x.Field(x.Local(binder.name)) as end, x.Local())):
                        return end.type == self.id_type
        return new == old

    # ------------------------------------------------------------ expressions

    def _check_expressions(self, expressions: Iterable[x.Expr]) -> None:
        """Require that an id's part of each value depends on no other id, also in called functions."""
        waiting = list(expressions)
        called = set()
        while waiting:
            e = waiting.pop()
            if bag_and_key := self._find_counted_key(e):
                waiting += bag_and_key
                continue
            if isinstance(e, x.Global) and e.name in self._thread_variables:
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
                    case x.Apply(Op.EQ, (x.Local(binder.name), key)) if self.is_key(key.type):
                        return [] if binder.name in x.free_names(key) else [binder.domain, key]
        return []

    def _is_entrywise(self, e: x.Expr) -> bool:
        """Does the outermost operation of an expression treat the ids separately and alike?"""
        is_table = self._is_table(e.type)
        if not is_table and self.has_id(e.type):
            # Such a value may hold only the step's own id: no table, mixed node or stored id.
            parts = filter(self.has_id, t.inside(e.type))
            if any(isinstance(part, t.NodeId) or self._is_table(part) for part in parts):
                return False
            if isinstance(e, x.Global):
                return False
        match e:
            case x.Lit(value, type):
                return not self._names_id(type, value)
            case x.Make(t.Map(key, _), args) if self.has_id(key):
                return len(set(args)) == 1
            case x.Apply(op) if is_table:
                return op in _ENTRYWISE
            case x.Apply(op, args) if any(self._is_table(arg.type) for arg in args):
                return op in _LOOKUPS
            case x.Apply(Op.INDEX | Op.NODE_AT):
                return False
            case x.Apply(Op.EQ | Op.NE):
                return True
            case x.Apply():
                return all(part.type != self.id_type for part in (e, *e.args))
            case x.Fold(quantifier, binders, body) if any(self.has_id(b.type) for b in binders):
                keeps_key = quantifier is x.Quantifier.MAP or (
                    isinstance(body, x.Local) and body.name == binders[0].name
                )
                return is_table and keeps_key and len(binders) == 1
            case x.Convert(source):
                preserves_table = self._is_table(source.type) == is_table
                preserves_id = (source.type == self.id_type) == (e.type == self.id_type)
                return preserves_table and preserves_id
            case x.Observe():
                return not any(self.has_id(arg.type) for arg in e.args)
        return True

    # ------------------------------------------------------------ reasons

    def _blame(self, place: Node, expressions: Iterable[x.Expr], problem: str) -> SharingError:
        """Return an error that names a variable with ids in the expressions, or else the problem."""
        line = f"line {place.span.line}" if place.span.text else ""
        for name in looked_at(expressions, self._functions):
            if self.has_id(self._variables[name].type):
                where = f" ({line})" if line else ""
                return SharingError(f"{self._blame_variable(name)}{where}")
        return SharingError(f"{line or 'a step'} {problem}")

    def _blame_variable(self, name: str) -> SharingError:
        return SharingError(f"they share {self._describe(name)}")

    def _describe(self, name: str) -> str:
        """Name a variable in the terms of the spec."""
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


def _list_inputs(event: s.Mark) -> list[x.Expr]:
    """Return what an event of a history depends on, without the conversions of its node and session."""
    node, session, *values = event.args
    if isinstance(node, x.Convert):
        node = node.of
    match session:
        case x.Apply(Op.GET, (x.Lit(), symbol)):
            session = symbol
    return [node, session, *values]
