"""Resets the variables of a node that cannot matter any more, once steps are sorted by round.

Example: a Raft server whose term is over can act only by adopting a newer term, which clears its vote. So
the vote can be cleared at once, and states that differ only in it become one.

A variable is *dead* at a node under a condition if:

1. no property reads it, and it is no clock (`_list_candidates`);
2. while the condition holds, no expression in a step depends on its value (`_Liveness._is_unread`);
3. this condition or another such holds until the variable is overwritten (`_Liveness._stays_dead`).

The states before and after the reset are then bisimilar, which preserves every verdict. The default value
must also treat all nodes alike, or the reset would break symmetry (`is_resettable`).
"""

from __future__ import annotations

from collections.abc import Collection, Sequence

from dsmc.base.frozen import Frozen, replace
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.access import (
    list_conditions,
    reads,
    variables_in,
)
from dsmc.ir.build import (
    any_of,
    assign,
    build_head,
    conj,
    default,
    implies,
    internal,
    picks,
    ranging,
    read,
)
from dsmc.ir.names import SELF, own
from dsmc.ir.traversal import map_blocks
from dsmc.reduce.dead import followed_by
from dsmc.reduce.protocol.formulas import rewrite
from dsmc.reduce.rounds.closure import Timing
from dsmc.reduce.rounds.order import Order
from dsmc.reduce.rounds.sharing import END
from dsmc.reduce.symmetry.permute import has_symmetric_default
from dsmc.smt.abstraction import Prover
from dsmc.smt.interrupts import heeded

#: The most conditions, such as `state == follower`, that are tried for one variable.
_MAX_CONDITIONS = 12

#: A statement, and a condition that must hold whenever it is about to run.
_Claim = tuple[s.Statement, x.Expr]


class _Reset(Frozen):
    """Code that resets a variable wherever it is dead."""

    statement: s.Statement
    #: The variables after whose change it has to run.
    triggers: frozenset[str]


@heeded()
def forget_variables(
    system: y.System, order: Order, kept: Collection[str] = ()
) -> tuple[y.System, tuple[str, ...]]:
    """Return a system that resets dead variables, apart from the `kept` ones, and their names.

    A variable is *dead* at a node if it will be overwritten before it is read, like the vote of a server
    whose term is over. Resetting it merges the states that differ only in it.
    """
    candidates = _list_candidates(system, order, kept)
    liveness = _Liveness(system, candidates, order.variable.name)
    resets: dict[str, _Reset] = {}
    for variable in candidates:
        is_dead = liveness.find_dead(variable, _guess_conditions(system, order, variable))
        if is_dead != x.FALSE:
            resets[variable.name] = _build_reset(variable, is_dead)

    actions = []
    for action in system.actions:
        written = s.assigned(action.body)
        triggered_resets = [
            reset.statement for reset in resets.values() if reset.triggers & written
        ]
        actions.append(replace(action, body=followed_by(action.body, *triggered_resets)))

    init = followed_by(system.init, *(reset.statement for reset in resets.values()))
    return replace(system, init=init, actions=tuple(actions)), tuple(resets)


def _list_candidates(system: y.System, order: Order, kept: Collection[str]) -> list[y.Variable]:
    """Return the variables of nodes that may be reset wherever no step will read them.

    They must be written by some step, be read by no property, and be neither a clock nor `kept`.
    """
    needed = set(kept)
    # The front end inlines the functions that read variables, so no read is hidden in a call.
    needed |= variables_in(list_conditions(system))
    needed |= order.network.reads(*(stamp.clock for stamp in order.closure.stamps.values()))
    written: set[str] = set()
    for action in system.actions:
        written |= s.assigned(action.body)

    candidates = []
    for variable in system.variables:
        if variable.name not in written or variable.name in needed:
            continue
        match variable.type:
            case t.Map(t.Role(), t.Map()) if variable.storage is y.Storage.CONTROL:
                pass  # the program counters of several threads
            case t.Map(t.Role()) if is_resettable(variable.type):
                candidates.append(variable)
    return candidates


def is_resettable(type_: t.Type) -> bool:
    """Return whether a type is finite, and no permutation of names changes its default value."""
    return t.fixed(type_) and has_symmetric_default(type_)


def _name_node(variable: y.Variable) -> x.Local:
    """Return the local name by which conditions refer to the node whose variable may be dead."""
    role, _value_type = t.parts(variable.type)  # it maps each node to its value
    assert isinstance(role, t.Role)
    return x.Local(own(f"{role.name}.forgetting"), role)


def _guess_conditions(system: y.System, order: Order, variable: y.Variable) -> list[x.Expr]:
    """Guess conditions on a node under which it will not read a variable again before overwriting it.

    The system takes its steps in the `order` of their rounds: all of term 1, then all of term 2, and so on.
    The caller proves each guess, so a wrong one does no harm.
    """
    node = _name_node(variable)
    conditions = []

    # Guess 1: the run has gone on to a later round than the one that the node is still in.
    for node_round in _list_writer_rounds(order, variable, node.type):
        # A round ends with the steps that leave it, such as timeouts.
        only_exits_remain = order.is_past(node_round)
        exits_are_past_too = order.is_past(node_round, leaving=True)
        conditions.append(x.substitute(only_exits_remain, {SELF: node}))
        conditions.append(x.substitute(exits_are_past_too, {SELF: node}))

    # Guess 2: all rounds are over, and only the actions that are sorted after them can still run.
    if any(stamp.timing is Timing.LAST for stamp in order.closure.stamps.values()):
        conditions.append(order.is_over)

    # Guess 3: another variable of the node has a certain value, as in `state == follower`.
    for other in system.variables:
        if other == variable or other.owner != node.type or other.storage is y.Storage.INTERNAL:
            continue
        mode = read(other, node)
        if isinstance(mode.type, t.Enum | t.Bool):
            conditions += [x.equal(mode, x.Lit(value, mode.type)) for value in t.values(mode.type)]
    return conditions[:_MAX_CONDITIONS]


def _list_writer_rounds(order: Order, variable: y.Variable, role: t.Type) -> list[x.Expr]:
    """Return the round numbers, such as `self.term`, by which a role's writes to a variable are sorted."""
    stamps = order.closure.stamps
    clocks = []
    for step in order.network.steps:
        is_writer = x.Local(SELF, role) in step.locals and variable.name in step.writes
        if is_writer and step.action.name in stamps:
            clocks.append(stamps[step.action.name].clock)
    return list(dict.fromkeys(clocks))


def _build_reset(variable: y.Variable, is_dead: x.Expr) -> _Reset:
    """Return `for node in Role { if is_dead { variable[node] := default } }`."""
    placeholder = _name_node(variable)
    # One step may reset several variables, and each loop gets a name of its own.
    node = x.Local(f"{variable.name}.{own('forgetting')}", placeholder.type)
    is_dead = x.substitute(is_dead, {placeholder.name: node})

    clear = assign(variable, default(read(variable, node).type), node)
    loop = s.For(node.name, node.type, x.whole(node.type), (s.If(is_dead, (clear,)),))
    return _Reset(loop, triggers=frozenset({variable.name, *variables_in([is_dead])}))


class _ShadowedAction(Frozen):
    """The code of an action, without and with the shadows."""

    plain: s.Block
    shadowed: s.Block


class _Liveness:
    """Proves that variables are dead, by running each action with a second copy of them, the *shadow*.

    A shadow starts equal to its variable, except at one node, and gets the same assignments.
    """

    def __init__(self, system: y.System, variables: Sequence[y.Variable], position: str) -> None:
        #: The name of the variable that holds the position of the latest step.
        self._position_variable = position
        self._shadows = {
            variable.name: internal(own(f"shadow.{variable.name}"), variable.type)
            for variable in variables
        }
        all_variables = (*system.variables, *self._shadows.values())
        self._prover = Prover(replace(system, variables=all_variables))

        # Each proof begins by picking, for each role, the node at which the shadows may differ.
        nodes = dict.fromkeys(map(_name_node, variables))
        prologue = [*picks(map(ranging, nodes))]
        for variable in variables:
            prologue += self._initialise_shadow(variable)

        self._actions = []
        for action in system.actions:
            code = (*build_head(action), *followed_by(action.body, END))
            self._actions.append(_ShadowedAction(code, (*prologue, *self._mirror_writes(code))))

    def _initialise_shadow(self, variable: y.Variable) -> s.Block:
        """Return code that copies a variable to its shadow, which keeps its arbitrary value at one node.

        The solver starts from any state, so the shadow's old value stands for every value that a reset
        could give the variable.
        """
        shadow = self._shadows[variable.name]
        node = _name_node(variable)
        arbitrary = x.Local(own(f"kept.{variable.name}"), read(shadow, node).type)
        return (
            s.Let(arbitrary.name, read(shadow, node)),
            assign(shadow, read(variable)),
            assign(shadow, arbitrary, node),
        )

    def _mirror_writes(self, block: s.Block) -> s.Block:
        """Put the same assignment to its shadow before each assignment to a variable.

        The *shadow* is a copy that starts with an arbitrary value at one node. If the two are certain to be
        equal there later, the old value has been overwritten.
        """
        code: list[s.Statement] = []
        for statement in block:
            if isinstance(statement, s.Assign) and statement.place.base.name in self._shadows:
                shadow = self._shadows[statement.place.base.name]
                place = s.Place(x.Global(shadow.name, shadow.type), statement.place.path)
                code.append(s.Assign(place, statement.value))
            code.append(map_blocks(statement, self._mirror_writes))
        return tuple(code)

    def find_dead(self, variable: y.Variable, guesses: Sequence[x.Expr]) -> x.Expr:
        """Return a condition under which a node will overwrite a variable before it reads it.

        The result is the disjunction of some of the `guesses`. Under each of them no step reads the
        variable, and every step either overwrites it or ends where one of them holds again.
        """
        claims = [self._list_independence_claims(variable, action) for action in self._actions]
        conditions = [guess for guess in guesses if self._is_unread(guess, claims)]

        # A step may lead from one condition to another, so dropping one can invalidate others.
        while True:
            is_dead = any_of(conditions)
            still_valid = [
                guess for guess in conditions if self._stays_dead(variable, guess, is_dead)
            ]
            if still_valid == conditions:
                return any_of(self._drop_subsumed(conditions))
            conditions = still_valid

    def _is_unread(self, condition: x.Expr, claims_by_action: Sequence[list[_Claim]]) -> bool:
        """Return whether each action is independent of a variable, if a condition holds before it.

        The claims come from `_list_independence_claims`. Each says that a statement would do the same with
        any other value of the variable at the node.
        """
        premise = x.before(condition)
        for action, claims in zip(self._actions, claims_by_action, strict=True):
            conditional = [(statement, implies(premise, claim)) for statement, claim in claims]
            if not self._prover.proves_within(action.shadowed, conditional):
                return False
        return True

    def _stays_dead(self, variable: y.Variable, condition: x.Expr, is_dead: x.Expr) -> bool:
        """Return whether each step from a state where `condition` holds leaves the variable's value unneeded.

        The step must overwrite the variable, or end in `is_dead`, the disjunction of all conditions under
        which no step reads it. The *shadow* is a copy of the variable that gets the same assignments.
        """
        node = _name_node(variable)
        # The shadow starts with an arbitrary value here, so only an assignment makes the two surely equal.
        is_overwritten = x.equal(read(variable, node), read(self._shadows[variable.name], node))
        claim = any_of((x.negation(x.before(condition)), is_dead, is_overwritten))

        # Only a step that writes an input of the condition can falsify it. The position in the order of
        # rounds does not count: it only increases, and a round that is past stays past.
        inputs = variables_in([condition]) - {self._position_variable}
        writers = (action for action in self._actions if s.assigned(action.plain) & inputs)
        return all(
            self._prover.proves_within(action.shadowed, [(END, claim)]) for action in writers
        )

    def _drop_subsumed(self, conditions: Sequence[x.Expr]) -> list[x.Expr]:
        """Return fewer conditions with the same disjunction, which is then cheaper to evaluate."""
        needed = list(conditions)
        for condition in reversed(conditions):
            others = any_of(other for other in needed if other != condition)
            if self._prover.proves(implies(condition, others)):
                needed.remove(condition)
        return needed

    def _list_independence_claims(
        self, variable: y.Variable, action: _ShadowedAction
    ) -> list[_Claim]:
        """Return a claim for each statement that reads a variable: the shadow would give the same values.

        The *shadow* is a copy of the variable that starts with an arbitrary value at one node.
        """
        claims = []
        for statement in dict.fromkeys(s.walk(action.plain)):
            operands = list_operands(statement)
            claim = conj(*(self._agrees_with_shadow(variable, operand) for operand in operands))
            if claim != x.TRUE:
                # For an assignment, the claim is tested before either copy changes.
                first_mirrored, *_ = self._mirror_writes((statement,))
                claims.append((first_mirrored, claim))
        return claims

    def _agrees_with_shadow(self, variable: y.Variable, expr: x.Expr) -> x.Expr:
        """Return the condition that an expression has the same outcome with a variable's shadow.

        The *shadow* is a copy of the variable with an arbitrary value at one node. If the solver proves the
        condition, the expression does not depend on the variable's value there.
        """
        shadow = self._shadows[variable.name]
        has_same_value = x.equal(expr, rewrite(expr, {read(variable): read(shadow)}))

        # That equation is undefined if the expression has a range error. Equal inputs cover this case.
        same_inputs = []
        for place in reads(expr):
            if place.variable == variable.name:
                # Compare the entry of the node that is read, or the whole variable if that node is unknown.
                node_key = [key for key in place.keys[:1] if key is not None]
                same_inputs.append(x.equal(read(variable, *node_key), read(shadow, *node_key)))
        has_same_inputs = conj(*dict.fromkeys(same_inputs))
        return any_of((has_same_inputs, has_same_value))


def list_operands(statement: s.Statement) -> list[x.Expr]:
    """Return the expressions on which the outcome of a statement depends, without its inner blocks."""
    if isinstance(statement, s.Mark):
        return []
    operands = s.exprs_of(statement)
    if isinstance(statement, s.Assign):
        # An assignment to a field is a range error if the old value has no such field.
        assigns_field = any(isinstance(selector, s.Part) for selector in statement.place.path)
        if assigns_field:
            operands.append(statement.place.value)
    return operands
