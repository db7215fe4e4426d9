"""Finds the messages and values that are left over once other messages are gone (see `absence`).

Example: a shard has released the lock of a transaction, and no `Read` can give it back. Then the
transaction's `Prepare` and `Abort` have no effect any more. And once the coordinator can never handle a
`Value` again, the values that it has collected do not matter.

The analysis runs on the source of the other protocol reductions, and its code is added to their result.
A message is discarded under a stable condition provided that:

1. it meets conditions 1 and 3 of `dead` (`build_goal`);
2. no reduction postpones its receipt, which would then happen in another state (`_list_routes`).

A variable is reset at a node under a stable condition provided that:

3. no property reads it, no other reduction relies on it, and its default keeps symmetry (`_list_variables`);
4. each step that uses it belongs to that node (`_build_unused_test`), and is disabled before it gets to
   the use (`_build_disabled_test`);
5. with `quiescent` or `no deadlock`, a write counts as a use, unless a fault makes it (`_list_uses`).

The argument is in docs/design/protocol-reductions.md, "Absent messages".
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping
from itertools import chain, takewhile

from dsmc.base.frozen import replace
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir.access import Read, list_conditions, reads, variables_in
from dsmc.ir.build import any_of, assign, conj, default, implies, me, quantify, ranging, read
from dsmc.ir.names import FROM, SELF, own
from dsmc.ir.simplify import simplify
from dsmc.ir.traversal import list_assignments
from dsmc.reduce.dead import followed_by
from dsmc.reduce.protocol.absence import Absence, Means
from dsmc.reduce.protocol.dead import build_goal
from dsmc.reduce.protocol.formulas import inline_aliases, loop_over, unbound
from dsmc.reduce.protocol.network import Network, Route, Step
from dsmc.reduce.protocol.result import Rewriting
from dsmc.reduce.rounds.forget import is_resettable, list_operands


class Leftovers:
    """Finds what the reductions of a `rewriting` keep although it cannot matter any more."""

    def __init__(self, rewriting: Rewriting) -> None:
        self._rewriting = rewriting
        self.network = Network(rewriting.source)
        self._absence = Absence(self.network, rewriting.rejections, hidden=rewriting.collections)

    # ------------------------------------------------------------ messages

    def find_dead_messages(self) -> dict[Route, x.Expr]:
        """Return a further condition under which a message is dead, for each route that has one."""
        absence = self._absence
        known = dict(self._rewriting.dead_conditions)
        dead = {}
        for route in self._list_routes():
            goal = build_goal(self.network, route, known)
            link = (route.sender_local, route.receiver_local)
            condition = absence.find_stable(goal, link, Means.ABSENCE)

            is_known = implies(condition, known.get(route, x.FALSE))
            if absence.reads_flags(condition) and not absence.prover.proves(is_known):
                dead[route] = absence.translate(condition)
        return dead

    def _list_routes(self) -> list[Route]:
        """Return the routes whose messages the reduced system receives when the source does."""
        return [route for route in self.network.routes if route not in self._rewriting.postponed]

    # ------------------------------------------------------------ values

    def find_dead_values(self, skipped: Collection[str]) -> dict[y.Variable, x.Expr]:
        """Return for some variables the condition under which the node `self` never uses its value again."""
        dead = {}
        for variable in self._list_variables(skipped):
            assert variable.owner is not None
            goal = self._build_unused_test(variable)
            condition = self._absence.find_stable(
                goal, [me(variable.owner)], Means.ABSENCE | Means.GUARDS
            )
            # A condition on the variable itself is sound, but its reset would tend to falsify it.
            if condition != x.FALSE and variable.name not in self.network.reads(condition):
                dead[variable] = self._absence.translate(condition)
        return dead

    def _list_variables(self, skipped: Collection[str]) -> Iterator[y.Variable]:
        """Yield the changing variables of nodes that may be reset, apart from the `skipped` ones."""
        system = self.network.system
        observed = self.network.reads(*list_conditions(system))
        needed = {*skipped, *observed, *self._rewriting.relied_on}
        for variable in system.variables:
            is_declared = variable.owner is not None and variable.purpose is y.Purpose.DECLARED
            if not is_declared or variable.name in needed:
                continue
            if is_resettable(variable.type) and self.network.writers(read(variable)):
                yield variable

    def _build_unused_test(self, variable: y.Variable) -> x.Expr:
        """Return a condition under which no step can use the value of a variable at the node `self`."""
        assert variable.owner is not None
        node = me(variable.owner)
        # The only node of a role may also be named by a constant.
        own_keys = {(node,), (simplify(node),)}
        disabled = []
        for step in self._absence.network.steps:
            uses = _list_uses(self.network, step, variable)
            if not uses:
                continue
            if node not in step.locals or any(use.keys[:1] not in own_keys for use in uses):
                return x.FALSE  # it may use the variable of another node
            disabled.append(self._build_disabled_test(step, variable))
        return conj(*dict.fromkeys(disabled))

    def _build_disabled_test(self, step: Step, variable: y.Variable) -> x.Expr:
        """Return a condition under which the node `self` gives up a step before it reads a variable."""
        # Parameters are chosen before the guard is tested, and a guard is tested from left to right.
        heads = [part for param in step.params for part in (param.domain, param.where)]
        if variable.name in self.network.reads(*heads):
            return x.FALSE
        guard = x.conjuncts(step.guard)
        early = list(takewhile(lambda test: variable.name not in self.network.reads(test), guard))

        fails = x.negation(conj(*(test for test in early if unbound(test) <= {SELF})))
        if step.route is None:
            return fails

        # The tests on the sender include its flag, so they fail if the message is absent.
        sender = x.Local(own("any_sender"), step.route.sender)
        on_sender = [test for test in early if FROM in unbound(test) <= {SELF, FROM}]
        is_refused = x.substitute(x.negation(conj(*on_sender)), {FROM: sender})
        return any_of((fails, quantify(x.Quantifier.FORALL, [ranging(sender)], is_refused)))


def _list_uses(network: Network, step: Step, variable: y.Variable) -> list[Read]:
    """Return the places of a variable on whose values a step depends."""
    block = (*step.head, *inline_aliases(step.body))
    expressions = list(chain.from_iterable(map(list_operands, s.walk(block))))
    if network.checks_rest and step.action.origin.kind.is_own:
        # A step that changes only a dead value would change nothing, so the state would seem to be at rest.
        expressions += (store.place.value for store in list_assignments(block))

    places = (place for expr in expressions for place in reads(expr))
    return [place for place in places if place.variable == variable.name]


def reset_values(system: y.System, dead: Mapping[y.Variable, x.Expr]) -> y.System:
    """Make each step end by resetting the dead values that it may have written or made dead."""
    resets = {}
    for variable, condition in dead.items():
        assert variable.owner is not None
        node = x.Local(f"{variable.name}.{own('unused')}", variable.owner)
        clear = assign(variable, default(read(variable, node).type), node)
        reset = loop_over([node], s.If(x.substitute(condition, {SELF: node}), (clear,)))
        resets[reset] = {variable.name, *variables_in([condition])}

    def append_resets(body: s.Block) -> s.Block:
        written = s.assigned(body)
        return followed_by(body, *(reset for reset, inputs in resets.items() if inputs & written))

    actions = tuple(replace(action, body=append_resets(action.body)) for action in system.actions)
    return replace(system, init=append_resets(system.init), actions=actions)
