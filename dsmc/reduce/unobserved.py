"""Omits or postpones the partitions, crashes and restarts that nothing can tell from delay.

On an asynchronous network, a node that is down or cut off looks like a slow one.
docs/design/fault-reductions.md has the conditions and the arguments.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence

from dsmc.base.caching import cached_property
from dsmc.base.frozen import Frozen, replace
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.access import head_of, of_property, reads
from dsmc.ir.build import (
    apply,
    conj,
    default,
    me,
    narrowed,
    picks,
    read,
    up_of,
)
from dsmc.ir.labels import label_variable
from dsmc.ir.names import CUT
from dsmc.ir.ops import Op
from dsmc.ir.simplify import simplify
from dsmc.ir.system import LOST
from dsmc.ir.total import total
from dsmc.reduce.budgets import changes, is_only_spent
from dsmc.reduce.declined import Refusal, Remedy, decline
from dsmc.reduce.postponed import (
    Postponed,
    always_completes,
    find_budgets,
    list_losses,
    may_come_to_rest,
)
from dsmc.reduce.protocol.formulas import evaluated
from dsmc.reduce.protocol.network import Network, Step, without_drop
from dsmc.reduce.symmetry.observed import find_observed

_PRESERVED = (y.Invariant, y.Reachable, y.Assertion, y.NoError, y.Fires, *y.AT_REST)


class FewerFaults(Frozen):
    """A system of which only the states `within` need to be expanded, and the phrases for a report."""

    system: y.System
    within: x.Expr = x.TRUE
    notes: tuple[str, ...] = ()


def omit_unobserved_faults(system: y.System, properties: Sequence[y.Property]) -> FewerFaults:
    """Reduce the faults of a system for some of its properties."""
    has_faults = any(a.origin.fault or CUT in s.assigned(a.body) for a in system.actions)
    if not has_faults or not all(isinstance(prop, _PRESERVED) for prop in properties):
        return FewerFaults(system)
    network = Network(replace(system, properties=tuple(properties)))
    budgets = {
        name
        for name, v in y.Purpose.BUDGET.select(system.variables).items()
        if is_only_spent(system, v)
    }
    partitions = _find_partitions(network, budgets)
    lasting: list[y.Action] = []
    if partitions and network.checks_rest and not _all_heal(network, partitions):
        partitions, lasting = [], partitions
    omitted = {action.name for action in partitions}
    notes = ["partitions treated as delay"] * bool(partitions)
    crashes: dict[t.Role, x.Expr] = {}
    for step in _find_plain_crashes(network):
        crash = _Crash(network, step, budgets)
        if obstacle := next(crash.list_obstacles(), None):
            decline("unobserved_faults", *obstacle)
            continue
        cuts = {cut for cut in crash.cuts if crash.is_redundant(cut)}
        if crash.restarts or not network.checks_rest:
            omitted |= {step.action.name, *cuts}
            kind = "restarts" if crash.restarts else "crashes"
            notes.append(f"{kind} of {crash.role.name} treated as delay")
        elif cuts == crash.cuts and (budget := crash.find_sole_budget()):
            omitted |= cuts
            crashes[crash.role] = budget
    postponed = Postponed(
        tuple(crashes.items()),
        find_budgets(network, list_losses(network), budgets, set(system.channels)),
        find_budgets(network, lasting, budgets, {CUT}),
    )
    notes += filter(None, [postponed.describe()])
    if not notes or omitted & network.fired:
        return FewerFaults(system)
    actions = tuple(action for action in system.actions if action.name not in omitted)
    if partitions:  # later analyses do not know that no link is ever cut
        actions = tuple(_drop_link_tests(network, action) for action in actions)
    within = may_come_to_rest(network, postponed) if postponed.describe() else x.TRUE
    return FewerFaults(replace(system, actions=actions), within, tuple(notes))


def _drop_link_tests(network: Network, action: y.Action) -> y.Action:
    """The action without the conjuncts of its guard that require an uncut link."""

    def needs_link(test: x.Expr) -> bool:
        match test:
            case x.Apply(Op.NOT, (x.Apply(Op.IN, (link, x.Global(name))),)) if name == CUT:
                return CUT not in network.reads(link) and total(link, network.functions)
        return False

    tests = x.conjuncts(action.guard)
    kept = [test for test in tests if not needs_link(test)]
    return action if kept == tests else replace(action, guard=conj(*kept))


def _find_partitions(network: Network, budgets: set[str]) -> list[y.Action]:
    """The actions that cut and heal links, if a cut link only disables steps."""
    system = network.system
    changing = [action for action in system.actions if CUT in s.assigned(action.body)]
    always = (e for p in system.properties if not isinstance(p, y.AT_REST) for e in of_property(p))
    if not changing or CUT in network.reads(system.within, *always):
        return []
    for action in system.actions:
        if action in changing:
            code = (*head_of(action), *evaluated(action.body))
            is_total = all(total(e, network.functions) for e in code)
            if s.assigned(action.body) - budgets != {CUT} or not is_total:
                return []
            continue
        rest = _drop_link_tests(network, action)
        if CUT in network.reads(*head_of(rest), *evaluated(action.body)):
            return []
    return changing


def _all_heal(network: Network, partitions: Sequence[y.Action]) -> bool:
    """Is a step enabled wherever a link is cut, so that the system is not at rest there?"""
    cut = read(network.system.variable(CUT))
    is_cut = simplify(apply(Op.NE, cut, default(cut.type)))
    return any(a.origin.kind is y.Kind.RECOVERY and a.guard == is_cut for a in partitions)


def _find_plain_crashes(network: Network) -> Iterator[Step]:
    """The crashes between steps, provided that extra messages in flight disable nothing."""
    if {route.channel.name for route in network.routes} == set(network.system.channels):
        for step in network.steps:
            is_plain = step.crashes and step.locals and not step.action.origin.is_interrupted
            if is_plain and step.action.origin.fault in ("crash", "restart"):
                yield step


class _Crash:
    """One `crash` or `restart` fault of a role. `cuts` names the actions that it interrupts."""

    def __init__(self, network: Network, step: Step, budgets: set[str]) -> None:
        system, role = network.system, step.locals[0].type
        assert isinstance(role, t.Role)
        self._network, self.role, self._fault = network, role, step.action.origin.fault
        self.restarts = self._fault == "restart"
        self._node, self._up = simplify(me(role)), up_of(role)
        self._budgets = budgets & step.writes
        of_histories = (o for o in system.observers if o.refines is None)
        ignoring = {o.variable for o in of_histories if role not in find_observed(system, o)}
        ignoring |= _list_foreign(system, step, role)
        self._step = step
        #: What the crash does to variables, apart from its budget.
        bookkeeping = self._budgets | ignoring | set(system.channels)
        self._effect = tuple(st for st in step.body if not _only_writes(st, bookkeeping))
        ours = (a for a in system.actions if a.origin.role == role.name)
        self.cuts = {action.name for action in ours if action.origin.interrupted_by == self._fault}

    def list_obstacles(self) -> Iterator[Refusal]:
        """How the crash may affect another node, or bring about a violation or a witness."""
        network, step, effect = self._network, self._step, self._effect
        written, values = s.assigned(effect), evaluated(effect)
        recoveries = (st.body for st in network.steps if self.restarts and self._is_recovery(st))
        code, span = sum(recoveries, effect), step.action.origin.span
        fault = f"a {self._fault} of {self.role.name}"
        if self.restarts and s.assigned(code) != {self._up.name}:
            yield Refusal(f"{fault} changes its variables", span, Remedy.NONE)
        for name in sorted((written | network.reads(*values)) - self._private):
            label = label_variable(network.system.variable(name))
            yield Refusal(
                f"{fault} involves `{label}`, which is not private to the node", span, Remedy.NONE
            )
        if (
            not always_completes(code)
            or any(isinstance(st, s.Assert) for st in s.walk(code))
            or any(map(network.sent_by, s.walk(step.body)))
            or not all(total(e, network.functions) for e in evaluated(code))
        ):
            yield Refusal(f"{fault} may block, fail or send a message", span, Remedy.NONE)
        if step.guard != simplify(conj(*self._list_usual_tests())):
            yield Refusal(f"{fault} has a condition", span, Remedy.PLAIN_FAULT)
        for prop in network.system.properties:
            if not self._preserves(prop):
                yield Refusal(f"{fault} may decide `{prop.name}`", prop.span, Remedy.NONE)

    def _list_usual_tests(self) -> list[x.Expr]:
        """The guard of a fault without a `when` condition."""
        budgets = (v for v in self._network.system.variables if v.name in self._budgets)
        return [*(apply(Op.GT, read(v), x.number(0)) for v in budgets), read(self._up, self._node)]

    def _preserves(self, prop: y.Property) -> bool:
        if not isinstance(prop, y.Invariant | y.Reachable):
            return True
        if not self._network.reads(prop.expr) & s.assigned(self._effect):
            return True
        from dsmc.smt.abstraction import Prover
        from dsmc.smt.interrupts import heeded

        safe = prop.expr if isinstance(prop, y.Invariant) else x.negation(prop.expr)
        with heeded():
            prover = Prover(self._network.system)
            if isinstance(prop, y.Reachable) and not prover.proves_defined(safe):
                return False  # an undefined goal is not reached, but the crash could make it true
            return prover.proves_after(safe, [(*self._step.head, *self._effect)], safe)

    def _is_recovery(self, step: Step) -> bool:
        is_ours = step.action.origin.role == self.role.name
        return (
            is_ours and step.action.origin.kind is y.Kind.RECOVERY and self._up.name in step.writes
        )

    @cached_property
    def _private(self) -> set[str]:
        """The role's variables that only their own node uses, and only while it runs or restarts."""
        network, system = self._network, self._network.system
        shared = network.reads(system.within, *(f.body for f in system.functions))
        is_up = read(self._up, self._node)
        for step in network.steps:
            tests = x.conjuncts(step.guard)
            if is_up in tests:  # what precedes it can be a range error even while the node is down
                early = (*evaluated(picks(step.params)), *tests[: tests.index(is_up)])
                shared |= network.reads(*(e for e in early if not total(e, network.functions)))
            runs = is_up in tests or self._is_recovery(step)
            is_ours = runs and step.action.origin.role == self.role.name
            block = without_drops(step.block)
            targets = (st.place.value for st in s.walk(block) if isinstance(st, s.Assign))
            places = (place for e in (*evaluated(block), *targets) for place in reads(e))
            shared |= {p.variable for p in places if not (is_ours and p.keys[:1] == (self._node,))}
        return {v.name for v in system.variables if v.owner == self.role} - shared

    def is_redundant(self, cut: str) -> bool:
        """Does the interrupted action amount to a crash before or after the whole action?"""
        network, system = self._network, self._network.system
        if self.restarts and (network.checks_rest or any(r.is_fifo for r in network.routes)):
            return False  # it loses messages
        faults = (st.action.origin for st in _find_plain_crashes(network))
        is_ambiguous = sum((o.role, o.fault) == (self.role.name, self._fault) for o in faults) > 1
        names = {action.origin.whole for action in system.actions if action.name == cut}
        whole = [st.body for st in network.steps if st.action.name in names]
        if is_ambiguous or network.reads(*evaluated(self._effect)):
            return False
        if not (whole and all(map(always_completes, whole))):
            return False
        lost = {v.name for v in system.variables if v.storage in LOST}
        hidden = set() if self.restarts else self._private - (network.observed - lost)

        def has_effect(st: s.Statement) -> bool:
            return isinstance(st, s.Assign) and st.place.base.name not in hidden

        def is_visible(st: s.Statement) -> bool:
            return has_effect(st) and not network.sent_by(st)

        def stops(st: s.Statement) -> bool:
            return isinstance(st, s.Mark) and st.kind == self._fault

        def reveals(st: s.Statement) -> bool:
            return not (hidden - self._step.writes).isdisjoint(network.reads(*s.exprs_of(st)))

        if network.checks_rest:
            bodies = [st.body for st in network.steps if st.action.name == cut]
            # An earlier reduction may have appended code that runs after the crash too.
            if any(may_follow(body, stops, reveals) for body in bodies):
                return False
            return not any(may_follow(body, has_effect, stops) for body in bodies)
        return not any(may_follow(body, has_effect, is_visible) for body in whole)

    def find_sole_budget(self) -> x.Expr | None:
        """The number of crashes left, if it is limited and no other fault stops the role's nodes."""
        stopping = {st.action.name for st in self._network.steps if self._up.name in st.writes}
        if len(self._budgets) != 1 or stopping - self.cuts != {self._step.action.name}:
            return None
        initial = (st for st in s.walk(self._network.system.init) if changes(st, self._up.name))
        if any(isinstance(st, s.Assign) and st.value != x.TRUE for st in initial):
            return None  # a node may be Byzantine from the start
        return read(self._network.system.variable(*self._budgets))


def _list_foreign(system: y.System, crash: Step, role: t.Role) -> frozenset[str]:
    """The maps from all nodes in which a crash resets an entry that always has its default."""

    def keeps_default(st: s.Assign) -> bool:
        match st.place.path, st.value:
            case _, x.Lit(value) if value == t.default(st.place.type):
                return True
            case (s.Key(x.Convert(node, t.NodeId())), *_), _:
                return isinstance(node.type, t.Role) and node.type != role
            case (s.Key(x.Lit(node, t.NodeId() as nodes)), *_), _:
                return t.node_role(nodes, node)[0] != role
        return False

    def is_own_reset(st: s.Assign) -> bool:
        node = simplify(narrowed(me(role), t.NodeId(system.roles)))
        return st.place.path[:1] == (s.Key(node),)

    resets = [st for st in s.walk(crash.body) if isinstance(st, s.Assign)]
    code = (
        st for block in (system.init, *(a.body for a in system.actions)) for st in s.walk(block)
    )
    changed = {
        st.place.base.name for st in code if isinstance(st, s.Assign) and not keeps_default(st)
    }
    return (
        s.assigned(crash.body)
        - changed
        - {st.place.base.name for st in resets if not is_own_reset(st)}
    )


def without_drops(block: s.Block) -> s.Block:
    """The block without the tests whether the receiver of a message has stopped for good."""
    return tuple(s.map_parts(without_drop(st), lambda e: e, without_drops) for st in block)


def _only_writes(statement: s.Statement, variables: set[str]) -> bool:
    written = s.assigned((statement,))
    checks = any(isinstance(st, s.Assert) for st in s.walk((statement,)))
    return bool(written) and written <= variables and not checks


def may_follow(
    block: s.Block,
    is_first: Callable[[s.Statement], bool],
    is_second: Callable[[s.Statement], bool],
) -> bool:
    """Can a statement of the second kind run after one of the first, in one execution of the block?"""
    found = False
    jumps = any(isinstance(st, s.Leave) and st.name for st in s.walk(block))

    def visit(code: s.Block, seen: bool) -> bool:
        nonlocal found
        for st in code:
            found |= seen and is_second(st)
            if st == s.Leave() and not jumps:
                return False
            for _ in range(2 if isinstance(st, s.For | s.While) else 1):
                ends = [visit(inner, seen) for inner in s.blocks_of(st)]
                seen = seen or is_first(st) or any(ends)
        return seen

    visit(block, False)
    return found
