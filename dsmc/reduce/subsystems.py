"""Let only one subsystem move in each run, where subsystems share nothing that they change.

Example: five clients each send a request and get a reply, and the server keeps a separate entry for each.
That gives 3^5 states. Here an initial choice, the *focus*, names the one client whose steps may run, which
leaves 5 × 3. `ownership` defines which locations belong to which subsystem.

This preserves violations and witnesses of safety properties. A state at rest may be spurious, since the
other subsystems could still move. docs/design/reductions.md has the argument, under "Independent
subsystems". It needs a spec without `explore while`, and these conditions:

1. A step that is restricted to the focus
   a. uses the locations of only one subsystem (`_describe_second_owner`),
   b. which its parameters determine (`_is_fixed_by_params`),
   c. and changes no shared location (`_find_shared_write`), except that it may set a flag that no step reads
      (`_find_flags`) or spend a fault budget (`_is_fault_budget`).
2. Every other step reads only shared locations (`_may_run_under_any_focus`), and cannot keep the system from
   resting by overwriting those of an idle subsystem (`_may_prevent_rest`).
3. One subsystem alone can violate or reach each property (`_restrict_condition`).

It also preserves the violations of temporal properties, though a lasso may be spurious, if in addition:

4. The steps of each fairness constraint belong to one subsystem, or are all shared (`find_shared_fairness`).
5. No fair step needs a budget that the subsystems spend (`_is_fault_budget`).
6. The search counts a step that changes nothing, since the original one may have changed an idle subsystem.
7. No formula counts steps with `next`, and one subsystem alone can violate each (`_restrict_formula`).
"""

from __future__ import annotations

import enum
import functools
from collections.abc import Iterable, Iterator, Sequence
from typing import TypeAlias

from dsmc.base.frozen import Frozen, replace
from dsmc.base.source import Span
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir import temporal as f
from dsmc.ir import types as t
from dsmc.ir.access import head_of, inline_names, looked_at, reads, reads_state
from dsmc.ir.build import apply, assign, conj, fields_of, implies, internal, read
from dsmc.ir.channels import Send, Sweep, Take, classify_write, is_queued
from dsmc.ir.labels import label_variable
from dsmc.ir.names import own
from dsmc.ir.ops import Op
from dsmc.ir.simplify import simplify
from dsmc.ir.total import total
from dsmc.reduce.budgets import is_only_spent
from dsmc.reduce.dead import followed_by
from dsmc.reduce.declined import Remedy, decline

_SWITCH = "subsystems"


class Focused(Frozen):
    """A system in which one member of the type `key` moves."""

    system: y.System
    key: t.Type


class _DependentError(Exception):
    """A step or a property involves several subsystems."""

    def __init__(self, reason: str, span: Span) -> None:
        super().__init__(reason)
        self.reason = reason
        self.span = span


class _InseparableError(Exception):
    """A condition may need several subsystems at once to get the sought value."""


def focus_on_one(system: y.System, properties: Sequence[y.Property]) -> Focused | None:
    """Return a system in which each run lets only one independent subsystem move, or None if it has none.

    The subsystems are the members of one type, such as five clients that share no data. Their states then
    add up instead of multiplying. The given properties are rewritten to test only the moving member.
    """
    candidates = _list_candidate_keys(system)
    if system.within != x.TRUE:
        reason = "`explore while` may depend on all subsystems"
        decline(_SWITCH, reason, system.within.span, Remedy.NONE)
        return None

    for key in candidates:
        try:
            if focused := _Focus(system, properties, key).apply():
                return Focused(focused, key)
        except _DependentError as error:
            reason = f"the members of {t.show(key)} are dependent: {error.reason}"
            decline(_SWITCH, reason, error.span, Remedy.NONE)
    return None


def _list_candidate_keys(system: y.System) -> list[t.Role | t.Symbols | t.Enum]:
    """Return the types whose members might be subsystems: roles and keys of maps, the largest first."""
    types: list[t.Type] = list(system.roles)
    for variable in system.variables:
        types += [part.key for part in t.inside(variable.type) if isinstance(part, t.Map)]
    named = [of for of in dict.fromkeys(types) if isinstance(of, t.Role | t.Symbols | t.Enum)]
    candidates = [of for of in named if t.names_count(of) > 1]
    return sorted(candidates, key=t.names_count, reverse=True)


class _Focus:
    """Restricts a system and some of its properties to one member of the type `key`."""

    def __init__(self, system: y.System, properties: Sequence[y.Property], key: t.Type) -> None:
        self._system = system
        self._properties = properties
        self._ownership = Ownership(system, key)
        self._functions = system.functions_by_name
        self._checks_quiescence_or_deadlock = any(
            isinstance(prop, y.AT_REST) for prop in properties
        )
        self._is_temporal = any(isinstance(prop, y.Temporal) for prop in properties)
        any_member = y.Start(None, x.whole(key))
        #: The variable that names the moving subsystem.
        self._focus_variable = replace(internal(own("focus"), key), start=any_member)
        self._write_only_flags = self._find_flags()

    def apply(self) -> y.System | None:
        """Return a system that picks one subsystem at the start, the *focus*, and disables the others.

        Return None if no step belongs to a subsystem. Raises `_DependentError` if they are not independent.
        """
        system = self._system
        owners = [(action, self._find_step_owner(action)) for action in system.actions]
        actions = tuple(self._restrict_action(action, owner) for action, owner in owners)
        if actions == system.actions:
            return None
        if self._is_temporal and (shared := find_shared_fairness(self._ownership, owners)):
            reason = f"they share the fairness of `{shared.origin.title}`"
            raise _DependentError(reason, shared.origin.span)

        member = x.Local(own("focused"), self._ownership.key)
        pick_member = s.Pick(member.name, member.type, x.whole(member.type))
        init = followed_by(system.init, pick_member, assign(self._focus_variable, member))
        properties = tuple(
            self._restrict_property(prop) if prop in self._properties else prop
            for prop in system.properties
        )
        return replace(
            system,
            variables=(*system.variables, self._focus_variable),
            init=init,
            actions=actions,
            properties=properties,
        )

    def _find_flags(self) -> set[str]:
        """Return the variables that steps only set to true and never read, such as a monitor's alarm.

        All subsystems may share such a flag, because setting it affects no step of another.
        """
        flags = {variable.name for variable in self._system.variables if variable.type == t.BOOL}
        if not flags:
            return flags

        for action in self._system.actions:
            evaluated = list(head_of(action))
            for statement in s.walk(action.body):
                if not isinstance(statement, s.Mark):
                    evaluated += s.exprs_of(statement)
                if isinstance(statement, s.Assign) and statement.value != x.TRUE:
                    flags.discard(statement.place.base.name)
            flags.difference_update(looked_at(evaluated, self._functions))
        return flags

    def _is_in_focus(self, member: x.Expr) -> x.Expr:
        """Return the condition that a member is the moving subsystem."""
        return x.equal(member, read(self._focus_variable))

    # ------------------------------------------------------------ steps

    def _restrict_action(self, action: y.Action, owner: Owner) -> y.Action:
        """Let a subsystem's step run only if that subsystem was chosen to move. Leave a shared step alone."""
        if isinstance(owner, Extent):
            return action
        return replace(action, guard=conj(action.guard, self._is_in_focus(owner)))

    def _find_step_owner(self, action: y.Action) -> Owner:
        """Return the subsystem whose data a step uses, such as `c` for a step on `work[c]`.

        Return `SHARED` for a step that must stay enabled whichever subsystem moves. Raises
        `_DependentError` if the step couples several subsystems.
        """
        accesses = list(dict.fromkeys(self._ownership.list_accesses(action)))
        to_shared = [access for access in accesses if access.owner is Extent.SHARED]
        to_subsystems = [access for access in accesses if access.owner is not Extent.SHARED]
        if not to_subsystems:
            return Extent.SHARED

        obstacle = self._find_obstacle(action, to_subsystems, to_shared)
        if obstacle is None:
            return to_subsystems[0].owner
        if self._may_run_under_any_focus(action, to_subsystems):
            return Extent.SHARED
        raise _DependentError(f"`{action.origin.title}` {obstacle}", action.origin.span)

    def _find_obstacle(
        self, action: y.Action, owned: Sequence[Access], shared: Sequence[Access]
    ) -> str | None:
        """Say why a step with these accesses does not belong to one subsystem, or return None."""
        if description := self._describe_second_owner(owned):
            return description
        if not self._is_fixed_by_params(owned[0].owner, action):
            return "chooses one of them while it runs"
        if write := self._find_shared_write(shared):
            return f"changes {self._label(write)}, which they share"
        return None

    def _describe_second_owner(self, owned: Sequence[Access]) -> str | None:
        """Say how some accesses may reach two subsystems, or return None if all have the same owner.

        Owners are compared as expressions, so `work[a]` and `work[b]` count as two subsystems.
        """
        first = owned[0]
        for access in owned:
            if access.owner == first.owner and access.owner is not Extent.SEVERAL:
                continue
            owners_in_variable = {
                other.owner for other in owned if other.variable == access.variable
            }
            label = self._label(access)
            if Extent.SEVERAL in owners_in_variable or len(owners_in_variable) > 1:
                return f"may use {label} of several subsystems in one step"
            return f"may use {self._label(first)} of one subsystem and {label} of another"
        return None

    def _is_fixed_by_params(self, owner: Owner, action: y.Action) -> bool:
        """Return whether the subsystem of a step follows from its parameters alone, without a range error.

        Only then can the guard test that it is the moving subsystem.
        """
        assert not isinstance(owner, Extent)
        params = {param.name for param in action.params}
        uses_only_params = x.free_names(owner) <= params and not reads_state(owner)
        return uses_only_params and total(owner, self._functions)

    def _find_shared_write(self, shared: Sequence[Access]) -> Access | None:
        """Return a write to shared data on which the steps of another subsystem may depend, or None."""
        for access in shared:
            if access.use is Use.READ or access.variable in self._write_only_flags:
                continue
            if not self._is_fault_budget(access.variable):
                return access
        return None

    def _is_fault_budget(self, name: str) -> bool:
        """Return whether a variable only counts the faults that are left, so that subsystems may share it.

        The idle subsystems spend nothing, so the moving one may have more left than in the original run.
        That can only enable faults, and an enabled fault prevents neither quiescence nor fairness.
        """
        system = self._system
        if name not in y.Purpose.BUDGET.select(system.variables):
            return False
        if not is_only_spent(system, system.variable(name)):
            return False
        spenders = [action for action in system.actions if name in s.assigned(action.body)]
        if self._is_temporal and any(action.fairness is not y.Fairness.NONE for action in spenders):
            return False
        return all(action.origin.kind is y.Kind.FAULT for action in spenders)

    def _may_run_under_any_focus(self, action: y.Action, owned: Sequence[Access]) -> bool:
        """Return whether a step that touches several subsystems can count as shared, and stay enabled.

        It must only write to them, like a broadcast. It then does the same to each, whichever of them has
        moved.
        """
        reads_subsystem = any(access.use is Use.READ for access in owned)
        return not reads_subsystem and not self._may_prevent_rest(action, owned)

    def _may_prevent_rest(self, action: y.Action, owned: Sequence[Access]) -> bool:
        """Return whether a shared step could hide a quiescent state or deadlock by writing an idle subsystem.

        In the original run, that subsystem may have got the written value by its own steps, so that the
        write changes nothing. Here it has not moved, so the write would count as work.
        """
        overwrites = any(access.use is Use.WRITE for access in owned)
        is_fault = action.origin.kind is y.Kind.FAULT  # a fault never has to happen
        return self._checks_quiescence_or_deadlock and not is_fault and overwrites

    def _label(self, access: Access) -> str:
        """Name the accessed variable for a message. A description like "faults of Server" is not quoted."""
        label = label_variable(self._system.variable(access.variable))
        return label if " " in label else f"`{label}`"

    # ------------------------------------------------------------ properties

    def _restrict_property(self, prop: y.Property) -> y.Property:
        """Return a property that tests only the subsystem that moves in the run. Raises `_DependentError`.

        If the original is violated or reached, so is the result, in a run in which only one subsystem
        moves.
        """
        try:
            match prop:
                case y.Reachable():
                    return replace(prop, expr=self._restrict_condition(prop.expr, sought=True))
                case y.Invariant() | y.Quiescent():
                    return replace(prop, expr=self._restrict_condition(prop.expr, sought=False))
                case y.NoDeadlock():
                    return replace(prop, final=self._restrict_condition(prop.final, sought=False))
                case y.Temporal() if not f.has_next(prop.formula):
                    conjuncts = map(self._restrict_formula, f.list_conjuncts(prop.formula))
                    return replace(prop, formula=functools.reduce(f.Both, conjuncts))
                case y.Assertion() | y.NoError() | y.Fires():
                    return prop  # a single step decides it
                case _:
                    raise _InseparableError
        except _InseparableError:
            reason = f"`{prop.name}` may depend on several of them"
            raise _DependentError(reason, prop.span) from None

    def _restrict_formula(self, formula: f.Formula) -> f.Formula:
        """Return a temporal formula that tests only the moving subsystem. Raises `_InseparableError`.

        If a run violates the given formula, then the steps of some subsystem alone violate the result. The
        converse need not hold, so a counterexample has to be checked.
        """
        conditions = tuple(f.conditions(formula))
        # A tuple of all the conditions lets them be analysed as one expression.
        together = x.Make(t.Tuple((t.BOOL,) * len(conditions)), conditions)
        owners = self._find_owners(together)
        if not owners:
            return formula
        if owner := _find_single_member(owners, together):
            return assume(self._is_in_focus(owner), formula)

        match formula:
            case f.Always(f.Now(condition)):
                return f.Always(f.Now(self._restrict_condition(condition, sought=False)))
            case f.Eventually(f.Now(goal) | f.Always(f.Now(goal))) | f.Always(
                f.Eventually(f.Now(goal))
            ):
                # The subsystems might meet their parts of the goal in turn, and never all at once.
                # So each must meet its part from some time on.
                own_part = f.Now(self._restrict_condition(goal, sought=False))
                return f.Eventually(f.Always(own_part))
        raise _InseparableError

    def _find_owners(self, expression: x.Expr) -> set[Owner]:
        """Return the subsystems whose steps may change the value of an expression."""
        owners: set[Owner] = set()
        for access in self._ownership.list_reads(expression):
            if access.variable in self._write_only_flags:
                owners.add(Extent.SEVERAL)  # any subsystem may set it
            else:
                owners.add(access.owner)
        return owners - {Extent.SHARED}

    def _restrict_condition(self, condition: x.Expr, *, sought: bool) -> x.Expr:
        """Return a condition that tests only the moving subsystem. Raises `_InseparableError`.

        The search looks for a state in which the condition has the `sought` value. Wherever it has,
        the result has that value too, under some focus.
        For example, the invariant `forall c: ok[c]` becomes `forall c: c == focus implies ok[c]`.
        """
        owners = self._find_owners(condition)
        if not owners:
            return condition
        if owner := _find_single_member(owners, condition):
            return _seek_only_where(self._is_in_focus(owner), condition, sought=sought)

        match condition:
            case x.Global(name) if sought and name in self._write_only_flags:
                return condition  # the subsystem that has set it can do so alone
            case x.Apply(Op.NOT, (operand,)):
                return x.negation(self._restrict_condition(operand, sought=not sought))
            case x.Apply(Op.IMPLIES, (premise, conclusion)):
                as_disjunction = implies(premise, conclusion)
                return self._restrict_condition(as_disjunction, sought=sought)
            case x.Apply(Op.AND | Op.OR) if self._is_separable(condition, sought=sought):
                operands = [self._restrict_condition(arg, sought=sought) for arg in condition.args]
                return apply(condition.op, *operands)
            case x.Fold():
                return self._restrict_quantifier(condition, sought=sought)
        raise _InseparableError

    def _is_separable(self, connective: x.Apply, *, sought: bool) -> bool:
        """Return whether `and` or `or` can get the sought value through the subsystem of one operand."""
        # One true operand makes `or` true, and one false operand makes `and` false.
        decided_by_one = Op.OR if sought else Op.AND
        if connective.op is decided_by_one:
            return True
        # Otherwise all operands need that value at once, so only one may depend on a subsystem.
        owned_operands = [operand for operand in connective.args if self._find_owners(operand)]
        return len(owned_operands) == 1

    def _restrict_quantifier(self, fold: x.Fold, *, sought: bool) -> x.Expr:
        """Restrict the body of a quantifier to the moving subsystem. Raises `_InseparableError`.

        The search looks for the `sought` value. One element can make `exists` true or `forall` false. The
        other two cases need all elements at once, and so possibly several subsystems.
        """
        decided_by_one = x.Quantifier.EXISTS if sought else x.Quantifier.FORALL
        outer, *inner = fold.binders
        if fold.quantifier is not decided_by_one or self._find_owners(outer.domain):
            raise _InseparableError

        # The filter and the other binders may read the subsystem too, so they move into the body.
        body = x.Fold(fold.quantifier, tuple(inner), fold.body, t.BOOL) if inner else fold.body
        body = _seek_only_where(outer.where, body, sought=sought)
        unfiltered = replace(outer, where=x.TRUE)
        restricted = self._restrict_condition(body, sought=sought)
        return x.Fold(fold.quantifier, (unfiltered,), restricted, t.BOOL)


def _find_single_member(owners: set[Owner], condition: x.Expr) -> x.Expr | None:
    """Return the one subsystem that a condition reads, such as `c` for `ok[c]`, or None.

    It must be a constant or a name that is bound outside the condition. In `forall c: ok[c]`, the one name
    `c` stands for all subsystems.
    """
    if len(owners) != 1:
        return None
    (owner,) = owners
    if isinstance(owner, x.Local | x.Lit) and x.free_names(owner).isdisjoint(x.bound_in(condition)):
        return owner
    return None


def _seek_only_where(premise: x.Expr, condition: x.Expr, *, sought: bool) -> x.Expr:
    """Return a condition that has the `sought` value only where `condition` has it and the premise holds.

    That is `premise and condition` for a goal, and `premise implies condition` for an invariant.
    """
    return conj(premise, condition) if sought else implies(premise, condition)


# ---------------------------------------------------------------- temporal
# What `focus` needs for temporal properties: fairness that is separate, and formulas about one member.
#
# Example: `timeout serve(c in Client)` has one fairness constraint for all clients, so a fair run may serve
# the first forever and starve the second. With the first client idle, fairness would force the second to be
# served. So these clients are dependent, although they share no data. A `fair action` with that parameter has
# a constraint for each client, and leaves them independent.


def find_shared_fairness(
    ownership: Ownership, owners: Iterable[tuple[y.Action, Owner]]
) -> y.Action | None:
    """Return an action with a fairness constraint that steps of different owners can satisfy, if any.

    Such a constraint couples the subsystems: a fair run may serve one forever and starve another, which is
    no longer fair once the first is idle. `owners` pairs each action with the subsystem of its steps.
    """
    # For each constraint, how its first action identifies the subsystem: by a constant or by a parameter.
    first_locations: dict[str, Owner | int] = {}
    for action, owner in owners:
        if action.fairness is y.Fairness.NONE:
            continue
        location = _locate_owner(ownership, action, owner)
        constraint = action.owed or action.name  # `owed` is set if several actions share one
        first_location = first_locations.setdefault(constraint, location)
        if location is Extent.SEVERAL or location != first_location:
            return action
    return None


def _locate_owner(ownership: Ownership, action: y.Action, owner: Owner) -> Owner | int:
    """Say how the fairness constraint of an action determines the subsystem of its steps.

    An action has one constraint for each value of the names in `action.key`. Return the position of the
    name that is the `owner`, or the owner itself if it is constant. Return `SEVERAL` if one constraint
    covers the steps of several subsystems.
    """
    if isinstance(owner, Extent | x.Lit):
        return owner

    values: dict[str, x.Expr] = {p.name: x.Local(p.name, p.type) for p in action.params}
    values.update(inline_names(action).names)
    for position, name in enumerate(action.key):
        if ownership.find_owner(values[name]) == owner:
            return position
    return Extent.SEVERAL


def assume(premise: x.Expr, formula: f.Formula, *, otherwise: bool = True) -> f.Formula:
    """Return a formula that is the given one where a constant premise holds, and else is `otherwise`.

    Unlike an implication, it keeps its form, for which the search may have a faster method.
    """
    match formula:
        case f.Now(condition):
            return f.Now(implies(premise, condition) if otherwise else conj(premise, condition))
        case f.Not(inner):
            return f.Not(assume(premise, inner, otherwise=not otherwise))
        case f.Always(inner) | f.Eventually(inner) | f.Next(inner):
            return type(formula)(assume(premise, inner, otherwise=otherwise))
        case _:
            left = assume(premise, formula.left, otherwise=otherwise)
            right = assume(premise, formula.right, otherwise=otherwise)
            return type(formula)(left, right)


# ---------------------------------------------------------------- ownership
# Find the subsystem that each access of a step or a property belongs to.
#
# The subsystems are the members of one type: a role, `symbols` or an enum. A location belongs to the member
# that is its first key of that type, and a message in a bag to the member in its first field of that type,
# counting the sender and the receiver. All other locations are shared.
#
# Example: if the type is `Client`, then `work[server][c]`, `c in waiting` and a request from `c` all
# belong to `c`. Reading the whole of `waiting` involves several subsystems.
#
# `focus` relies on two facts: no access is missed, and one whose owner is in doubt counts as `SEVERAL`.


class Extent(enum.Enum):
    """The owner of an access that does not belong to one known subsystem."""

    SHARED = enum.auto()  # it belongs to none
    SEVERAL = enum.auto()  # it may reach any of them


#: An expression that names one subsystem, or an extent.
Owner: TypeAlias = "x.Expr | Extent"


class Use(enum.Enum):
    """What an access does. A send always changes the state; any other write may not."""

    READ = enum.auto()
    WRITE = enum.auto()
    SEND = enum.auto()


class Access(Frozen):
    """A use of some locations in a variable."""

    variable: str
    owner: Owner
    use: Use = Use.READ


class Ownership:
    """Divides the state of a system among the members of the type `key`."""

    def __init__(self, system: y.System, key: t.Type) -> None:
        self.key = key
        self._channels = system.channels
        self._functions = system.functions_by_name
        #: For each bag whose messages have an owner, the index of the field that names it.
        self._owner_fields = _find_owner_fields(system, key)

        # A variable that no step changes for one member alone is shared, whatever its type. To find
        # such changes, first treat every variable as divided among the members.
        self._divided_variables = {variable.name for variable in system.variables}
        changed_for_one = set()
        for action in system.actions:
            for access in self.list_accesses(action):
                if access.use is not Use.READ and not isinstance(access.owner, Extent):
                    changed_for_one.add(access.variable)
        self._divided_variables = {*self._owner_fields, *changed_for_one}

    def list_accesses(self, action: y.Action) -> Iterator[Access]:
        """Yield each read and write of an action, with the subsystem that owns the location.

        Local names are replaced by their values first, so that two names for one member compare equal.
        """
        action = inline_names(action)
        for param in action.params:
            if isinstance(param.domain, x.Global) and param.domain.name in self._owner_fields:
                # A delivery depends only on its own message, and not on the rest of the bag.
                yield self._build_message_access(param.domain.name, x.Local(param.name, param.type))
            else:
                yield from self.list_reads(param.domain)
            yield from self.list_reads(param.where)
        for _, value in action.names:
            yield from self.list_reads(value)
        yield from self.list_reads(action.guard)

        for statement in s.walk(action.body):
            if isinstance(statement, s.Assign):
                yield from self._list_assignment_accesses(statement)
            elif not isinstance(statement, s.Mark):
                yield from self.list_reads(*s.exprs_of(statement))

    def list_reads(self, *expressions: x.Expr) -> Iterator[Access]:
        """Yield each read in some expressions and their calls, with the subsystem that owns the location.

        `c in waiting` reads only the part of `c`, whereas `waiting.len` reads that of every subsystem.
        """
        for expression in expressions:
            match expression:
                case x.Apply(Op.IN, (element, place)) if _is_place(place):
                    yield from self._list_place_accesses(place, Use.READ, element)
                case x.Apply(Op.BAG_HAS, (message, x.Global(bag))) if bag in self._owner_fields:
                    yield self._build_message_access(bag, message)
                    yield from self.list_reads(message)
                case x.Fold(binders=(x.Binder(domain=x.Global(bag)),)) if bag in self._owner_fields:
                    yield from self._list_bag_fold_reads(expression, bag)
                case x.Call():
                    yield from self._list_call_reads(expression)
                case _ if _is_place(expression):
                    yield from self._list_place_accesses(expression, Use.READ)
                case _:
                    yield from self.list_reads(*x.children(expression))

    def _list_bag_fold_reads(self, fold: x.Fold, bag: str) -> Iterator[Access]:
        """Yield the reads of a quantifier over the messages in flight in a channel.

        `exists m in bag where m == message` reads only that message. Any other filter reads the whole bag.
        """
        (binder,) = fold.binders
        if message := _find_only_value(binder):
            yield self._build_message_access(bag, message)
            yield from self.list_reads(binder.where, fold.body)
        else:
            yield from self.list_reads(*x.children(fold))

    def _list_call_reads(self, call: x.Call) -> Iterator[Access]:
        """Yield the reads of a call's arguments, and of the function's body with those arguments."""
        yield from self.list_reads(*call.args)
        function = self._functions[call.function]
        # Only a function that reads the state is expanded. Such a function is never recursive.
        if looked_at([function.body], self._functions):
            parameters = [name for name, _ in function.parameters]
            arguments = dict(zip(parameters, call.args, strict=True))
            yield from self.list_reads(x.substitute(function.body, arguments))

    def _list_assignment_accesses(self, assignment: s.Assign) -> Iterator[Access]:
        """Yield the accesses of an assignment.

        An update such as `waiting := waiting + {c}` mentions the whole collection. But it does not depend
        on the other elements, and so accesses only one.
        """
        name = assignment.place.base.name
        place = assignment.place.value
        is_divided_bag = name in self._owner_fields
        match classify_write(assignment, self._channels) or assignment.value:
            case Send(_, message) if is_divided_bag:
                yield self._build_message_access(name, message, Use.SEND)
                yield from self.list_reads(message)
            case Take(_, message) if is_divided_bag:
                yield self._build_message_access(name, message, Use.READ)
                yield self._build_message_access(name, message, Use.WRITE)
                yield from self.list_reads(message)
            case Send(_, message) as send if is_queued(send):
                yield from self._list_place_accesses(place, Use.SEND)
                yield from self.list_reads(message)
            case Sweep() as sweep if sweep.only_discards and not is_queued(sweep):
                yield from self._list_filter_accesses(sweep)
            case x.Apply(Op.UNION | Op.MINUS, (old, x.Make(_, (element,)))) if old == place:
                yield from self._list_place_accesses(place, Use.WRITE, element)
                yield from self.list_reads(element)
            case x.Apply(Op.PUT, (old, key, new)) if old == place:
                yield from self._list_place_accesses(place, Use.WRITE, key)
                yield from self.list_reads(key, new)
            case _:
                yield from self._list_place_accesses(place, Use.WRITE)
                yield from self.list_reads(assignment.value)

    def _list_filter_accesses(self, sweep: Sweep) -> Iterator[Access]:
        """Yield the accesses of a statement that discards some messages from a bag, and keeps the others.

        It usually affects all subsystems. But a crash keeps the messages with `message.to != node` or
        `message.from != node`. If that field names the owner, only the node's own subsystem changes.
        """
        bag = sweep.channel.name
        is_kept = sweep.kept
        owner: Owner = Extent.SEVERAL if bag in self._owner_fields else Extent.SHARED
        if isinstance(is_kept, x.Apply) and is_kept.op is Op.NE:
            field, node = map(_strip_widening, is_kept.args)
            roles = {of for of in (field.type, node.type) if isinstance(of, t.Role)}
            if len(roles) == 2:
                return  # nodes of different roles always differ, so every message is kept
            names_owner = isinstance(field, x.Field) and field.index == self._owner_fields.get(bag)
            is_of_filtered_message = x.free_names(field) == {sweep.element.name}
            if names_owner and is_of_filtered_message:
                owner = self.find_owner(node)
        yield Access(bag, owner, Use.WRITE)
        yield from self.list_reads(is_kept)

    def _list_place_accesses(
        self, place: x.Expr, use: Use, element: x.Expr | None = None
    ) -> Iterator[Access]:
        """Yield the reads in the keys of a place, and then its own use, with the subsystem that owns it.

        The owner is the first key that names a subsystem, as `c` does in `work[server][c]`. If the place is
        a set or a map, the use may be limited to one `element` or key of it.
        """
        location = next(reads(place))
        keys = [key for key in (*location.keys, element) if key is not None]
        yield from self.list_reads(*keys)

        # Below a key of a map lies its value. Nothing lies below an element of a set.
        accessed_types = (place.type,) if element is None else t.parts(place.type)[1:]
        owner = self._find_first_owner(keys)
        is_whole_bag = location.variable in self._owner_fields
        # If no key selects a member, the place may still span them all, as `work[server]` does.
        if owner is Extent.SHARED and (is_whole_bag or self._may_contain_owned(accessed_types)):
            owner = Extent.SEVERAL
        if location.variable not in self._divided_variables:
            owner = Extent.SHARED
        yield Access(location.variable, owner, use)

    def _may_contain_owned(self, types: Iterable[t.Type]) -> bool:
        """Return whether one of the types contains a map or set whose keys may be subsystems."""
        for of in types:
            collections = (part for part in t.inside(of) if isinstance(part, t.Map | t.Set))
            for collection in collections:
                key_type = t.parts(collection)[0]
                if key_type == self.key or self._may_name_member(key_type):
                    return True
        return False

    def _may_name_member(self, of: t.Type) -> bool:
        """Return whether a type is `Node` and the subsystems are a role, so that a value may name one."""
        return isinstance(of, t.NodeId) and isinstance(self.key, t.Role)

    def _build_message_access(self, bag: str, message: x.Expr, use: Use = Use.READ) -> Access:
        """Return the use of one message in a bag whose messages have owners."""
        owner_field = fields_of(message)[self._owner_fields[bag]]
        return Access(bag, self.find_owner(owner_field), use)

    def _find_first_owner(self, keys: Iterable[x.Expr]) -> Owner:
        """Return the owner that the outermost key of a subsystem selects; `SHARED` if there is none."""
        for key in keys:
            owner = self.find_owner(key)
            if owner is not Extent.SHARED:
                return owner
        return Extent.SHARED

    def find_owner(self, key: x.Expr) -> Owner:
        """Return the subsystem that a key of a map names, as an expression.

        Return `SHARED` if its type cannot name one, and `SEVERAL` for a `Node` whose role is unknown.
        """
        key = _strip_widening(key)
        if key.type == self.key:
            return simplify(key)
        return Extent.SEVERAL if self._may_name_member(key.type) else Extent.SHARED


def _find_owner_fields(system: y.System, key: t.Type) -> dict[str, int]:
    """Return, for each bag of messages that have a field of the type `key`, the index of the first."""
    indices = {}
    for name in system.channels:
        match system.variable(name).type:
            case t.Bag(t.Record() as message):
                field_types = t.field_types(message, 0)
                if key in field_types:
                    indices[name] = field_types.index(key)
    return indices


def _is_place(expression: x.Expr) -> bool:
    """Return whether an expression is a variable, perhaps followed by keys and fields."""
    if not isinstance(expression, x.Global | x.Apply | x.Field):
        return False
    # `reads` yields the largest such places. So the expression is one if it is the first of them itself.
    first_read = next(reads(expression), None)
    return first_read is not None and first_read.e is expression


def _strip_widening(expression: x.Expr) -> x.Expr:
    """Return a node with the type of its role, where that is known."""
    match expression:
        case x.Convert(node, t.NodeId()) if isinstance(node.type, t.Role):
            return node
        case x.Lit(value, t.NodeId() as nodes):
            role, number = t.node_role(nodes, value)
            return x.Lit(number, role)
    return expression


def _find_only_value(binder: x.Binder) -> x.Expr | None:
    """Return `value` if a binder is `m in … where m == value`, and the value does not depend on `m`."""
    element = x.Local(binder.name, binder.type)
    match binder.where:
        case x.Apply(Op.EQ, (left, value)) if left == element:
            return None if binder.name in x.free_names(value) else value
    return None
