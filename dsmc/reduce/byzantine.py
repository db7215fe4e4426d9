"""Lets nodes turn Byzantine only before the first other step.

A Byzantine node can imitate a correct one, so a node that turns later might as well have turned at the
start. docs/design/fault-reductions.md has the conditions and the argument.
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
from dsmc.reduce.unobserved import without_drops
from dsmc.smt.abstraction import Prover
from dsmc.smt.interrupts import heeded

#: After a role: how many of its nodes are still to turn before any other step.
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
    """Restrict the Byzantine faults of a system, where that preserves some of its properties."""
    network = Network(replace(system, properties=tuple(properties)))
    turns = [st for st in network.steps if st.crashes and st.action.origin.fault == BYZANTINE]
    names, result = {step.action.name for step in turns}, EarlyTurns(system)
    for turn in (_Turn(network, step) for step in turns):
        if obstacle := next(turn.list_obstacles(), None):
            decline("early_byzantine", *obstacle)
            continue
        is_whole = not keep_lengths and turn.more_is_worse()
        result = EarlyTurns(
            turn.move_to_start(result.system, names, is_whole=is_whole),
            (*result.roles, turn.role.name),
            result.uses_whole_budget or is_whole,
        )
    return result


class _Turn:
    """The step in which a node of one role turns Byzantine."""

    def __init__(self, network: Network, step: Step) -> None:
        system, role = network.system, step.locals[0].type
        assert isinstance(role, t.Role)
        self._network, self._step, self.role, self._up = network, step, role, up_of(role)
        self._node = simplify(me(role))
        self._is_up = read(self._up, self._node)
        changed = [v for v in system.variables if v.name in step.writes]
        self._budgets = [v for v in changed if v.purpose is y.Purpose.BUDGET]
        bookkeeping = {*system.channels, *(v.name for v in self._budgets)}
        self._effect = tuple(st for st in step.body if not s.assigned((st,)) <= bookkeeping)
        flags = {f"{role.name}.{own(name)}" for name in ("lies", "forges", "replays")}
        #: What a Byzantine node may do, and what it has signed. These only ever become true.
        self._powers = (flags & step.writes).union(y.Purpose.SIGNATURES.select(changed))
        written = step.writes.union(*(st.writes for st in network.steps if self._is_own(st)))
        #: The variables that differ if a node turns earlier. No other node may use them.
        self._private = written - bookkeeping - self._powers
        sizes = (v.type.high for v in self._budgets if isinstance(v.type, t.Int))
        self._most = min((role.size, *sizes))

    def _is_own(self, step: Step) -> bool:
        """Is it a step that a node of the role takes while it is correct?"""
        return me(self.role) in step.locals and self._is_up in x.conjuncts(step.guard)

    @cached_property
    def _copies(self) -> dict[str, y.Variable]:
        """A variable of arbitrary value for each private one."""
        private = (v for v in self._network.system.variables if v.name in self._private)
        return {v.name: internal(own(f"any.{v.name}"), v.type) for v in private}

    @cached_property
    def _prover(self) -> Prover:
        system = self._network.system
        return Prover(replace(system, variables=(*system.variables, *self._copies.values())))

    # ------------------------------------------------------------ conditions

    def list_obstacles(self) -> Iterator[Refusal]:
        """The reasons why it may matter when a node turns, with those that need no solver first."""
        network, system, span = self._network, self._network.system, self._step.action.origin.span
        for prop in system.properties:
            if not isinstance(prop, _PRESERVED):
                yield Refusal(
                    f"`{prop.name}` is not a property of single states", prop.span, Remedy.APART
                )
        if system.within != x.TRUE:
            yield Refusal(
                "`explore while` could tell when a node turns", system.within.span, Remedy.GUARDS
            )
        if {route.channel.name for route in network.routes} != set(system.channels):
            yield Refusal("messages in flight are timed, altered or inspected", span, Remedy.NONE)
        if not self._is_plain():
            yield Refusal(
                "the fault has a condition, or does more than reset variables",
                span,
                Remedy.PLAIN_FAULT,
            )
        steps = [step for step in network.steps if step is not self._step]
        for step in steps:
            yield from self._list_shared_uses(step)
        for step in steps:
            if not self._only_gains(step):
                yield Refusal(
                    "a step may be prevented or changed by `signed`",
                    step.action.origin.span,
                    Remedy.NONE,
                )
        for prop in system.properties:
            if isinstance(prop, y.Invariant | y.Reachable) and not self._ignores_past(prop.expr):
                yield Refusal(
                    f"`{prop.name}` depends on the variables of a Byzantine node",
                    prop.span,
                    Remedy.CORRECT_NODES,
                )

    def _is_plain(self) -> bool:
        """Can a correct node always turn, within the budget, and does that only set its own variables?"""
        network, code = self._network, list(s.walk(self._effect))
        left = (apply(Op.GT, read(v), x.number(0)) for v in self._budgets)
        return (
            self._step.guard == simplify(conj(*left, self._is_up))
            and all(is_only_spent(network.system, v) for v in self._budgets)
            and all(
                isinstance(st, s.Assign | s.For | s.If | s.Mark) for st in s.walk(self._step.body)
            )
            and all(self._is_at_node(st.place.value) for st in code if isinstance(st, s.Assign))
            and not any(map(network.sent_by, s.walk(self._step.body)))
            and not network.reads(*evaluated(self._effect))
            and all(total(e, network.functions) for e in evaluated(self._effect))
        )

    def _is_at_node(self, place: x.Expr) -> bool:
        keys = next(reads(place)).keys
        return bool(keys) and keys[0] is not None and narrow(keys[0]) == self._node

    def _list_shared_uses(self, step: Step) -> Iterator[Refusal]:
        """The ways other than messages in which a step connects a node of the role to the others."""
        network, span, is_own = self._network, step.action.origin.span, self._is_own(step)
        block = without_drops(step.block)
        targets = [st.place for st in s.walk(block) if isinstance(st, s.Assign)]
        places = (p for e in evaluated(block) for p in reads(self._expand_calls(e)))
        shared = {p.variable for p in places if not (is_own and p.keys[:1] == (self._node,))}
        shared &= self._private
        for place in targets:
            name = place.base.name
            is_local = is_own and self._is_at_node(place.value) and name != self._up.name
            if not is_local and (name in self._private or (is_own and name in self._powers)):
                shared.add(name)
        if is_own:  # what precedes the test can be a range error even after the node has turned
            tests = x.conjuncts(step.guard)
            early = (*evaluated(picks(step.params)), *tests[: tests.index(self._is_up)])
            risky = (e for e in early if not total(e, network.functions))
            shared |= network.reads(*risky) & self._private
        for name in sorted(shared):
            label = label_variable(network.system.variable(name))
            yield Refusal(
                f"`{label}` is not private to one node of {self.role.name}", span, Remedy.NONE
            )
        for message in filter(None, map(network.sent_by, s.walk(block))):
            if is_own and narrow(message.sender) != self._node:
                yield Refusal("a message is sent in another node's name", span, Remedy.NONE)
            if not all(total(field, network.functions) for field in message.fields):
                yield Refusal("a field of a message may be undefined", span, Remedy.NONE)

    def _expand_calls(self, e: x.Expr, active: tuple[str, ...] = ()) -> x.Expr:
        """An expression that reads the same places without calls. Recursion reads whole variables."""
        e = x.map_children(lambda child: self._expand_calls(child, active), e)
        if not isinstance(e, x.Call):
            return e
        function = self._network.functions[e.function]
        if e.function in active:
            parts = [read(self._network.system.variable(v)) for v in self._network.reads(e)]
        else:
            values = dict(zip((name for name, _ in function.parameters), e.args, strict=True))
            parts = [x.substitute(self._expand_calls(function.body, (*active, e.function)), values)]
        parts += e.args
        return x.Make(t.Tuple(tuple(part.type for part in parts)), tuple(parts))

    def _only_gains(self, step: Step) -> bool:
        """Does the step stay possible, with the same effect, if another node has turned?"""
        grants = (st for st in self._effect if s.assigned((st,)) <= self._powers)
        turn = (*picks([ranging(me(self.role))]), *grants)
        for st in s.walk(step.block):
            if isinstance(st, s.Mark) or not self._reads_powers(*s.exprs_of(st)):
                continue
            if not isinstance(st, s.Require):
                return False
            tests = x.conjuncts(st.condition)
            last = max(n for n, test in enumerate(tests) if self._reads_powers(test))
            if not self._prover.proves_stable(conj(*tests[: last + 1]), [turn]):
                return False
        return True

    def _reads_powers(self, *expressions: x.Expr) -> bool:
        return not self._powers.isdisjoint(self._network.reads(*expressions))

    def _ignores_past(self, condition: x.Expr) -> bool:
        """Is it independent of what a Byzantine node has kept from the time when it was correct?"""
        assignments = (st.place for st in self._effect if isinstance(st, s.Assign))
        reset = {place.base.name for place in assignments if len(place.path) == 1}
        kept = sorted(self._network.reads(condition) & self._private - reset)
        variable, node = self._network.system.variable, self._node
        havoc = (
            *picks([ranging(me(self.role))]),
            s.Require(x.negation(self._is_up)),
            *(assign(variable(name), read(self._copies[name], node), node) for name in kept),
        )
        return not kept or self._prover.proves_after(condition, [havoc], condition)

    def more_is_worse(self) -> bool:
        """While the budget lasts, can some node turn without undoing a violation or a witness?"""
        properties = self._network.system.properties
        conditions = (p for p in properties if isinstance(p, y.Invariant | y.Reachable))
        is_shared = len(self._network.writers(*map(read, self._budgets))) > 1
        may_start_down = any(
            isinstance(st, s.Mark) and st.kind == BYZANTINE and narrow(st.args[0]).type == self.role
            for st in s.walk(self._network.system.init)
        )
        has_spare = self._most < self.role.size and not is_shared and not may_start_down
        return has_spare and all(map(self._survives_a_turn, conditions))

    def _survives_a_turn(self, prop: y.Invariant | y.Reachable) -> bool:
        """Prove the contrapositive: a state is safe if it is safe after each possible turn."""
        safe = prop.expr if isinstance(prop, y.Invariant) else x.negation(prop.expr)
        if isinstance(prop, y.Reachable) and not self._prover.proves_defined(safe):
            return False
        used = self._network.reads(safe)
        if any(budget.name in used for budget in self._budgets):
            return False
        effect = tuple(st for st in self._effect if s.assigned((st,)) & used)
        changed = [self._network.system.variable(name) for name in sorted(s.assigned(effect))]
        trial = (
            *(s.Let(own(f"saved.{v.name}"), read(v)) for v in changed),
            *effect,
            s.Require(safe),
            *(assign(v, x.Local(own(f"saved.{v.name}"), v.type)) for v in changed),
        )
        nodes, is_down = x.whole(self.role), x.negation(self._is_up)
        down = x.Binder(SELF, self.role, nodes, is_down)
        count = x.Fold(x.Quantifier.SUM, (down,), x.number(1), t.Int(0, self.role.size))
        each = s.For(SELF, self.role, nodes, (s.If(self._is_up, trial),))
        return self._prover.proves_after(apply(Op.LT, count, x.number(self._most)), [(each,)], safe)

    # ------------------------------------------------------------ the rewriting

    def move_to_start(self, system: y.System, turns: set[str], *, is_whole: bool) -> y.System:
        """Choose initially how many nodes turn. Until they have, only the `turns` are enabled."""
        counts = t.Int(0, self._most)
        pending = internal(f"{self.role.name}.{TURNING}", counts, None, y.Purpose.TURNING)
        count = x.Local(own(f"{self.role.name}.turns"), counts)
        choices = x.Lit(frozenset({self._most} if is_whole else t.values(counts)), t.Set(counts))
        init = (*system.init, s.Pick(count.name, counts, choices), assign(pending, count))
        is_over = x.equal(read(pending), x.number(0))
        fewer = apply(Op.SUB, read(pending), x.number(1), type=counts)

        def restrict(action: y.Action) -> y.Action:
            if action.name == self._step.action.name:
                guard = conj(action.guard, x.negation(is_over))
                return replace(action, guard=guard, body=(assign(pending, fewer), *action.body))
            if action.name in turns:
                return action
            return replace(action, guard=conj(action.guard, is_over))

        return replace(
            system,
            variables=(*system.variables, pending),
            init=init,
            actions=tuple(map(restrict, system.actions)),
        )
