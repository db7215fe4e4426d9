"""Lets nodes turn Byzantine only before the first other step.

Example: with `byzantine Replica at most 1`, a replica may turn in every state of the correct protocol,
which multiplies the states. But a Byzantine replica can imitate a correct one, so one that votes and then
turns might as well have turned at the start and forged that vote.

This preserves invariants, `reachable` goals, assertions and range errors, provided that:

1. nothing else is checked, and there is no `explore while` (`_list_path_dependencies`);
2. messages in flight are only delivered, lost, duplicated or reordered (`has_plain_channels`);
3. a correct node can turn whenever the budget lasts (`_is_unconditional`), and that only sets its own
   variables to constants (`_only_resets_node`);
4. a correct node writes only its own variables, and no other step uses them (`_find_shared_variables`);
5. it sends only in its own name, and no field of a message can be undefined (`_list_unforgeable`);
6. a turn of one node neither disables nor changes a step of another (`_tolerates_turn`);
7. no property depends on the variables that a node keeps when it turns (`_ignores_past`).

Take a run in which node n turns. Move that step to the front, delete the steps of n and the faults of its
messages, and replace each delivery from n by the forged delivery of the same message. The other nodes see
the same messages and at least the same signatures, so they take the same steps. The last state differs only
in messages in flight, unspent budgets and the variables that n kept, so it decides the same properties.
The new run is a real one, and no longer.

Runs with fewer Byzantine nodes than the budget allows are left out too, if:

8. the role has the budget to itself, and is larger than it (`_has_spare_node`);
9. while the budget lasts, some node can turn without undoing a violation or a witness (`_survives_turn`).

Append such turns to a run, and move them to the front. For a failed assertion or a range error, any node
but the acting one can turn just before that step. This can lengthen a trace.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from dsmc.base.caching import cached_property
from dsmc.base.frozen import Frozen, replace
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.access import reads
from dsmc.ir.build import apply, assign, conj, internal, me, picks, ranging, read, up_of
from dsmc.ir.faults import BYZANTINE
from dsmc.ir.labels import label_variable
from dsmc.ir.names import SELF, own
from dsmc.ir.ops import Op
from dsmc.ir.simplify import simplify
from dsmc.ir.total import total
from dsmc.reduce.budgets import is_only_spent
from dsmc.reduce.declined import Refusal, Remedy, decline
from dsmc.reduce.protocol.formulas import evaluated
from dsmc.reduce.protocol.network import Network, Step
from dsmc.reduce.symmetry.observed import narrow
from dsmc.reduce.unobserved import (
    find_unguarded_reads,
    has_plain_channels,
    list_targets,
    without_drops,
)
from dsmc.smt.abstraction import Prover
from dsmc.smt.interrupts import heeded

#: Names the variable of a role that counts the nodes that must still turn before any other step.
TURNING = own("turning")
_PRESERVED = (y.Invariant, y.Reachable, y.Assertion, y.NoError)


class EarlyTurns(Frozen):
    """A system in which the nodes of some `roles` turn Byzantine at the start."""

    system: y.System
    roles: tuple[str, ...] = ()
    #: Whether runs with fewer Byzantine nodes than the budget allows are left out.
    uses_whole_budget: bool = False


@heeded()
def turn_at_start(
    system: y.System, properties: Sequence[y.Property], *, keep_lengths: bool
) -> EarlyTurns:
    """Move the Byzantine faults of each role to the start, if that preserves the given properties.

    A *turn* is the step in which a node becomes Byzantine. Each role is analysed and rewritten separately.
    Runs with fewer turns than the fault's budget allows may be left out too. That adds needless turns to a
    counterexample, so `keep_lengths` forbids it.
    """
    network = Network(replace(system, properties=tuple(properties)))
    # A turn is lowered like a crash: it takes the correct node down.
    turn_steps = [
        step for step in network.steps if step.crashes and step.action.origin.fault == BYZANTINE
    ]
    turn_names = {step.action.name for step in turn_steps}

    result = EarlyTurns(system)
    for step in turn_steps:
        turn = _Turn(network, step)
        obstacle = next(turn.list_obstacles(), None)
        if obstacle:
            decline("early_byzantine", *obstacle)
            continue

        whole_budget = not keep_lengths and turn.can_use_whole_budget()
        result = EarlyTurns(
            system=turn.move_to_start(result.system, turn_names, whole_budget=whole_budget),
            roles=(*result.roles, turn.role.name),
            uses_whole_budget=result.uses_whole_budget or whole_budget,
        )
    return result


class _Turn:
    """The step in which a node of one role turns Byzantine. From then on, its `up` flag is false."""

    def __init__(self, network: Network, step: Step) -> None:
        """Classify the variables that the `step` of turning Byzantine writes, and those of a correct node."""
        role = step.locals[0].type  # the first parameter is the node that turns
        assert isinstance(role, t.Role)
        self.role = role
        self._network = network
        self._system = network.system
        self._step = step
        #: The node that takes a step, which the spec calls `self`.
        self._node = simplify(me(role))
        self._up = up_of(role)
        self._is_correct = read(self._up, self._node)

        changed = [variable for variable in self._system.variables if variable.name in step.writes]
        self._budgets = list(y.Purpose.BUDGET.select(changed).values())
        # A budget starts at the top of its range, and each node turns at most once.
        limits = [budget.type.high for budget in self._budgets if isinstance(budget.type, t.Int)]
        self._max_turns = min((role.size, *limits))

        bookkeeping = {*self._system.channels, *(budget.name for budget in self._budgets)}
        #: What the turn does, apart from spending its budget and dropping messages.
        self._effect = tuple(
            statement for statement in step.body if not s.assigned((statement,)) <= bookkeeping
        )

        flags = {f"{role.name}.{own(name)}" for name in ("lies", "forges", "replays")}
        #: The variables that say what a Byzantine node may forge and has signed. They only become true.
        self._forging_variables = (flags & step.writes).union(y.Purpose.SIGNATURES.select(changed))

        correct_steps = filter(self._is_step_of_correct_node, network.steps)
        written = step.writes.union(*(other.writes for other in correct_steps))
        #: The variables that differ if a node turns earlier. No other node may use them.
        self._private_variables = written - bookkeeping - self._forging_variables

    def _is_step_of_correct_node(self, step: Step) -> bool:
        """Return whether a node of the role takes the step, and can do so only until it is Byzantine."""
        return me(self.role) in step.locals and self._is_correct in x.conjuncts(step.guard)

    def _is_own_entry(self, place: x.Expr) -> bool:
        """Return whether a place lies in the acting node's entry of a variable, as `log[self][i]` does."""
        keys = next(reads(place)).keys
        return bool(keys) and keys[0] is not None and narrow(keys[0]) == self._node

    @cached_property
    def _unconstrained_twins(self) -> dict[str, y.Variable]:
        """A twin of each private variable. Nothing constrains it, so in a proof it stands for any value."""
        return {
            variable.name: internal(own(f"any.{variable.name}"), variable.type)
            for variable in self._system.variables
            if variable.name in self._private_variables
        }

    @cached_property
    def _prover(self) -> Prover:
        """A prover for the system, which also knows the unconstrained variables of `_unconstrained_twins`."""
        variables = (*self._system.variables, *self._unconstrained_twins.values())
        return Prover(replace(self._system, variables=variables))

    # ------------------------------------------------------------ conditions 1 to 7

    def list_obstacles(self) -> Iterator[Refusal]:
        """Yield the reasons why it may matter at which point of a run a node turns Byzantine.

        If there are none, its turn can be moved to the start. The caller takes only the first reason, so the
        checks that need the solver come last.
        """
        yield from self._list_path_dependencies()

        span = self._step.action.origin.span
        if not has_plain_channels(self._network):
            yield Refusal("messages in flight are timed, altered or inspected", span, Remedy.NONE)
        if not (self._is_unconditional() and self._only_resets_node()):
            reason = "the fault has a condition, or does more than reset variables"
            yield Refusal(reason, span, Remedy.PLAIN_FAULT)

        other_steps = [step for step in self._network.steps if step is not self._step]
        for step in other_steps:
            for name in sorted(self._find_shared_variables(step)):
                label = label_variable(self._system.variable(name))
                reason = f"`{label}` is not private to one node of {self.role.name}"
                yield Refusal(reason, step.action.origin.span, Remedy.NONE)
            yield from self._list_unforgeable(step)

        for step in other_steps:
            if not self._tolerates_turn(step):
                reason = "a step may be prevented or changed by `signed`"
                yield Refusal(reason, step.action.origin.span, Remedy.NONE)
        for prop in self._system.properties:
            if isinstance(prop, y.Invariant | y.Reachable) and not self._ignores_past(prop.expr):
                reason = f"`{prop.name}` depends on the variables of a Byzantine node"
                yield Refusal(reason, prop.span, Remedy.CORRECT_NODES)

    def _list_path_dependencies(self) -> Iterator[Refusal]:
        """Yield a refusal for each declaration that depends on more than the values at the end of a run.

        Turning a node earlier keeps the values in the last state, but changes the states on the way there.
        A `transition` property or `explore while` would notice that.
        """
        for prop in self._system.properties:
            if not isinstance(prop, _PRESERVED):
                reason = f"`{prop.name}` is not a property of single states"
                yield Refusal(reason, prop.span, Remedy.APART)

        if self._system.within != x.TRUE:
            reason = "`explore while` could tell when a node turns"
            yield Refusal(reason, self._system.within.span, Remedy.GUARDS)

    def _is_unconditional(self) -> bool:
        """Return whether any correct node can turn Byzantine for as long as the fault's budget lasts.

        A `when` condition might be false in the initial state, so the turn could not be moved there. The
        budget is then spent earlier too, so nothing else may read it.
        """
        has_budget = [apply(Op.GT, read(budget), x.number(0)) for budget in self._budgets]
        if self._step.guard != simplify(conj(*has_budget, self._is_correct)):
            return False
        return all(is_only_spent(self._system, budget) for budget in self._budgets)

    def _only_resets_node(self) -> bool:
        """Return whether the turn always completes, and only sets the node's variables to constants.

        Such a turn has the same result wherever in a run it happens.
        """
        for statement in s.walk(self._step.body):
            if not isinstance(statement, s.Assign | s.For | s.If | s.Mark):
                return False  # it may choose, block or fail
        if not all(self._is_own_entry(place.value) for place in list_targets(self._effect)):
            return False
        if self._network.sends(self._step.body):
            return False

        values = evaluated(self._effect)
        are_constant = not self._network.reads(*values)
        return are_constant and all(total(value, self._network.functions) for value in values)

    def _find_shared_variables(self, step: Step) -> set[str]:
        """Return the variables through which a step connects a node of the role to the other nodes.

        An access is *local* if a correct node makes it to its own entry, as in `log[self]`. Any other
        access to a private variable could notice that a node has turned earlier.
        """
        by_correct_node = self._is_step_of_correct_node(step)
        block = without_drops(step.block)
        shared = set()

        for expr in evaluated(block):
            for access in reads(self._expand_calls(expr)):
                is_local = by_correct_node and access.keys[:1] == (self._node,)
                if not is_local and access.variable in self._private_variables:
                    shared.add(access.variable)

        protected = self._private_variables
        if by_correct_node:
            protected = protected | self._forging_variables
        for place in list_targets(block):
            name = place.base.name
            # A write to `up` is another fault, whose order with the turn matters.
            is_local = by_correct_node and self._is_own_entry(place.value) and name != self._up.name
            if not is_local and name in protected:
                shared.add(name)

        if by_correct_node:
            # What the guard reads before it tests that the node is correct could fail after the turn.
            early_reads = find_unguarded_reads(self._network, step, self._is_correct)
            shared |= early_reads & self._private_variables
        return shared

    def _expand_calls(self, expr: x.Expr, callers: tuple[str, ...] = ()) -> x.Expr:
        """Return an expression without calls that reads the same places. Its value is meaningless.

        `callers` lists the functions that are being expanded.
        """
        expr = x.map_children(lambda child: self._expand_calls(child, callers), expr)
        if not isinstance(expr, x.Call):
            return expr

        if expr.function in callers:
            # A recursive call cannot be inlined, so assume that it reads its variables entirely.
            parts = [read(self._system.variable(name)) for name in self._network.reads(expr)]
        else:
            function = self._network.functions[expr.function]
            body = self._expand_calls(function.body, (*callers, expr.function))
            parameters = [name for name, _ in function.parameters]
            parts = [x.substitute(body, dict(zip(parameters, expr.args, strict=True)))]

        parts += expr.args  # these are evaluated even if the body ignores them
        tuple_type = t.Tuple(tuple(part.type for part in parts))
        return x.Make(tuple_type, tuple(parts))

    def _list_unforgeable(self, step: Step) -> Iterator[Refusal]:
        """Yield a refusal for each message of a step that a node could not forge if it had turned earlier.

        The reduction replaces the messages that a node sent while it was correct by forged ones. It can forge
        only in its own name, and forging evaluates none of the original code.
        """
        span = step.action.origin.span
        for statement in s.walk(without_drops(step.block)):
            message = self._network.sent_by(statement)
            if message is None:
                continue
            if self._is_step_of_correct_node(step) and narrow(message.sender) != self._node:
                yield Refusal("a message is sent in another node's name", span, Remedy.NONE)
            # A message to a node that has turned is dropped, which could hide this range error.
            if not all(total(field, self._network.functions) for field in message.fields):
                yield Refusal("a field of a message may be undefined", span, Remedy.NONE)

    def _tolerates_turn(self, step: Step) -> bool:
        """Return whether a step stays enabled, with the same effect, if another node turns Byzantine first.

        All that the step can see of that turn are the variables that say what the node may forge and has
        signed. So the step may read those only in guards and `require`, and a turn must keep these true.
        `require signed(…)` passes, while `require not signed(…)` and `if signed(…)` do not.
        """
        # Of a turn, only the part that allows forging can matter: the rest is private to its node.
        grants = [
            statement
            for statement in self._effect
            if s.assigned((statement,)) <= self._forging_variables
        ]
        any_turn = (*self._pick_node(), *grants)

        for statement in s.walk(step.block):
            if isinstance(statement, s.Mark):
                continue
            if not self._reads_forging_variables(*s.exprs_of(statement)):
                continue
            if not isinstance(statement, s.Require):
                return False
            # Earlier tests may be what makes a later one defined, so they are part of the claim.
            tests = x.conjuncts(statement.condition)
            last = max(
                index for index, test in enumerate(tests) if self._reads_forging_variables(test)
            )
            if not self._prover.proves_stable(conj(*tests[: last + 1]), [any_turn]):
                return False
        return True

    def _pick_node(self) -> s.Block:
        """Return code that binds `self` to any node of the role."""
        return tuple(picks([ranging(me(self.role))]))

    def _reads_forging_variables(self, *expressions: x.Expr) -> bool:
        """Return whether the expressions depend on what a node may forge or has signed."""
        return not self._forging_variables.isdisjoint(self._network.reads(*expressions))

    def _ignores_past(self, condition: x.Expr) -> bool:
        """Return whether a condition is independent of what a Byzantine node did while it was correct.

        A node that turns at the start does none of that. So a condition may read a variable that survives
        the turn only for the correct nodes.
        """
        # A variable that the turn resets has the same value whenever the node turned. The others keep a
        # record of its past.
        reset = set()
        for statement in self._effect:
            if isinstance(statement, s.Assign) and len(statement.place.path) == 1:
                reset.add(statement.place.base.name)  # the node's whole entry is overwritten
        surviving = self._network.reads(condition) & (self._private_variables - reset)
        if not surviving:
            return True

        # The condition must stay true if these variables of a Byzantine node get arbitrary values.
        scramble = [*self._pick_node(), s.Require(x.negation(self._is_correct))]
        for name in sorted(surviving):
            any_value = read(self._unconstrained_twins[name], self._node)
            scramble.append(assign(self._system.variable(name), any_value, self._node))
        return self._prover.proves_after(condition, [tuple(scramble)], condition)

    # ------------------------------------------------------------ conditions 8 and 9

    def can_use_whole_budget(self) -> bool:
        """Return whether the runs with as many Byzantine nodes as possible decide every property.

        It is so if any counterexample can be extended by further turns until the budget is spent, and remains
        a counterexample.
        """
        return self._has_spare_node() and all(
            self._survives_turn(prop)
            for prop in self._system.properties
            if isinstance(prop, y.Invariant | y.Reachable)
        )

    def _has_spare_node(self) -> bool:
        """Return whether this fault can always spend its whole budget, and still leave a correct node.

        With `byzantine Replica at most 1` and four replicas, it can. The spare node matters for a failed
        assertion: the node that fails it must stay correct while others use up the budget.
        """
        spenders = self._network.writers(*map(read, self._budgets))
        # Another fault with the same budget could use it up.
        if len(spenders) > 1:
            return False

        for statement in s.walk(self._system.init):
            if isinstance(statement, s.Mark) and statement.kind == BYZANTINE:
                turned_node = narrow(statement.args[0])
                if turned_node.type == self.role:
                    return False  # `byzantine … from start` may have taken the spare node
        return self._max_turns < self.role.size

    def _survives_turn(self, prop: y.Invariant | y.Reachable) -> bool:
        """Return whether, while the budget lasts, some node can turn and keep a violation or a witness.

        Call a state *safe* if it satisfies the invariant, or misses the goal. The solver proves the
        contrapositive: if every possible turn leads to a safe state, the state before it was safe too.
        """
        safe = prop.expr if isinstance(prop, y.Invariant) else x.negation(prop.expr)
        if isinstance(prop, y.Reachable) and not self._prover.proves_defined(safe):
            return False  # the proof would mistake an undefined goal for one that is reached
        used = self._network.reads(safe)
        if any(budget.name in used for budget in self._budgets):
            return False  # the trials below do not spend the budget

        nodes = x.whole(self.role)
        turned = x.Binder(SELF, self.role, nodes, x.negation(self._is_correct))
        turned_count = x.Fold(x.Quantifier.SUM, (turned,), x.number(1), t.Int(0, self.role.size))
        budget_lasts = apply(Op.LT, turned_count, x.number(self._max_turns))

        # This code completes only if each turn leads to a safe state, and it leaves the state as it was.
        trial = s.If(self._is_correct, self._build_trial(safe))
        try_each_node = (s.For(SELF, self.role, nodes, (trial,)),)
        return self._prover.proves_after(budget_lasts, [try_each_node], safe)

    def _build_trial(self, condition: x.Expr) -> s.Block:
        """Return code that turns the node `self` Byzantine, requires a condition, and then undoes the turn.

        It completes exactly if the condition would hold after that turn. Since it restores the state, the
        trials of all nodes can run in a row. Only the writes that the condition can see are made.
        """
        used = self._network.reads(condition)
        effect = tuple(statement for statement in self._effect if s.assigned((statement,)) & used)

        saves = []
        restores = []
        for name in sorted(s.assigned(effect)):
            variable = self._system.variable(name)
            saved = x.Local(own(f"saved.{name}"), variable.type)
            saves.append(s.Let(saved.name, read(variable)))
            restores.append(assign(variable, saved))
        return (*saves, *effect, s.Require(condition), *restores)

    # ------------------------------------------------------------ the rewriting

    def move_to_start(
        self, system: y.System, all_turns: set[str], *, whole_budget: bool
    ) -> y.System:
        """Return a system that chooses initially how many nodes turn Byzantine, and lets them do so first.

        A new variable counts the turns that are still pending. Each turn lowers it, and other steps wait
        until it is 0. With `whole_budget` it starts at the most that the fault allows, and otherwise at
        any number. `all_turns` names the turns of every role. They do not wait, or two roles would block
        each other.
        """
        count_type = t.Int(0, self._max_turns)
        pending = internal(f"{self.role.name}.{TURNING}", count_type, None, y.Purpose.TURNING)

        counts = frozenset({self._max_turns} if whole_budget else t.values(count_type))
        count = x.Local(own(f"{self.role.name}.turns"), count_type)
        pick_count = s.Pick(count.name, count_type, x.Lit(counts, t.Set(count_type)))

        none_pending = x.equal(read(pending), x.number(0))
        count_down = assign(pending, apply(Op.SUB, read(pending), x.number(1), type=count_type))

        def restrict(action: y.Action) -> y.Action:
            if action.name == self._step.action.name:
                guard = conj(action.guard, x.negation(none_pending))
                return replace(action, guard=guard, body=(count_down, *action.body))
            if action.name in all_turns:
                return action
            return replace(action, guard=conj(action.guard, none_pending))

        return replace(
            system,
            variables=(*system.variables, pending),
            init=(*system.init, pick_count, assign(pending, count)),
            actions=tuple(map(restrict, system.actions)),
        )
