"""Finds the crash points at which a half-finished step matters to the steps of other nodes.

Example: in `log := 1; send Commit to Participant; logged := true`, the point before the last statement is
*exposed*. The participant can act on the message, although `logged` may never be written.

At any other point, an outage need not wait for the other nodes:

* If the step has had no *contact* with them, their steps can run before it.
* If no effect follows, the step can run to its end before theirs.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator

from dsmc.base.frozen import replace
from dsmc.frontend.lower.faults.cuts import STOP
from dsmc.frontend.lower.network.synchronous import list_synchronous_sends
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir.access import includes_network, variables_in
from dsmc.ir.names import NETWORK, SELF
from dsmc.ir.ops import Op
from dsmc.ir.protocol import Program, Step
from dsmc.ir.system import Action, Storage

#: Stands for a `STOP` at a crash point that is exposed.
EXPOSED_STOP = s.Mark("exposed stop", ())
_TELLING = (s.Send, s.Broadcast, s.Event)


class Exposure:
    """The exposed crash points of a program whose crashes are not lowered yet."""

    def __init__(self, program: Program) -> None:
        self._program = program
        self._shared = _find_shared_variables(program)
        #: The synchronous kinds of message whose sender may have had contact before the handler runs.
        self._sent_after_contact: set[str] = set()
        self._find_sends_after_contact()

    def mark_points(self, step: Step, cut: s.Block, lasting: set[str]) -> s.Block:
        """Return the `cut` body of a step with an `EXPOSED_STOP` for each exposed `STOP`.

        An assignment to a `lasting` variable is an effect.
        """
        scan = _Scan(self._program, self._shared, lasting | self._shared)
        marked, _ = scan.mark(cut, self._begins_with_contact(step), effect_follows=False)
        return marked

    def _find_sends_after_contact(self) -> None:
        """The handler of such a message may send further ones, so repeat until none is new."""
        scan = _Scan(self._program, self._shared, set())
        for hook in (hook for code in self._program.codes for hook in code.on_restart):
            scan.mark((s.If(hook.when, hook.body),), False, effect_follows=False)
        while True:
            for step in self._program.steps:
                scan.mark(step.body, self._begins_with_contact(step), effect_follows=False)
            if scan.sent_after_contact <= self._sent_after_contact:
                return
            self._sent_after_contact |= scan.sent_after_contact

    def _begins_with_contact(self, step: Step) -> bool:
        if not self._shared.isdisjoint(variables_in(_list_conditions(step))):
            return True
        if step.receive is None:
            return False
        return includes_network(self._shared) or step.receive.kind in self._sent_after_contact


class _Scan:
    """Follows the paths through a step, and notes where it may have had contact."""

    def __init__(self, program: Program, shared: set[str], lasting: set[str]) -> None:
        self._program = program
        self._shared = shared
        self._lasting = lasting
        self.sent_after_contact: set[str] = set()

    def mark(
        self, block: s.Block, has_contact: bool, *, effect_follows: bool
    ) -> tuple[s.Block, bool]:
        """Return a block with its exposed stops, and whether the step may have had contact at its end."""
        marked: list[s.Statement] = []
        for position, statement in enumerate(block):
            has_more = effect_follows or self._has_effect(block[position + 1 :])
            if statement == STOP:
                is_in_broadcast = position > 0 and isinstance(block[position - 1], s.Broadcast)
                is_exposed = is_in_broadcast or (has_contact and has_more)
                marked.append(EXPOSED_STOP if is_exposed else STOP)
            else:
                made, has_contact = self._mark_statement(statement, has_contact, has_more)
                marked.append(made)
        return tuple(marked), has_contact

    def _mark_statement(
        self, statement: s.Statement, has_contact: bool, effect_follows: bool
    ) -> tuple[s.Statement, bool]:
        has_contact |= not self._shared.isdisjoint(variables_in(_list_accesses(statement)))
        if isinstance(statement, _TELLING):
            if has_contact or isinstance(statement, s.Broadcast):
                self.sent_after_contact.update(list_synchronous_sends((statement,), self._program))
            return statement, True

        if isinstance(statement, s.For | s.While):
            # There may be an earlier iteration, and a later one.
            _, has_contact = self.mark(statement.body, has_contact, effect_follows=False)
            effect_follows |= self._has_effect(statement.body)
            body, _ = self.mark(statement.body, has_contact, effect_follows=effect_follows)
            return replace(statement, body=body), has_contact

        contacts = [has_contact]

        def mark_branch(branch: s.Block) -> s.Block:
            made, contact_at_end = self.mark(branch, has_contact, effect_follows=effect_follows)
            contacts.append(contact_at_end)
            return made

        marked = s.map_parts(statement, lambda expr: expr, mark_branch)
        return marked, any(contacts)

    def _has_effect(self, block: s.Block) -> bool:
        if any(isinstance(statement, (*_TELLING, s.Sync)) for statement in s.walk(block)):
            return True
        return not self._lasting.isdisjoint(s.assigned(block))


def _find_shared_variables(program: Program) -> set[str]:
    """Return the variables that change, and in which the steps of two nodes may access the same part.

    Besides those at the top level, they are the variables of a role that ghost code or an `assert` reads.
    """
    sizes = {role.name: role.size for role in program.roles}
    accessing_roles: dict[str, set[str]] = defaultdict(set)
    not_only_own: set[str] = set()
    assigned = {NETWORK}
    for role, conditions, body in _list_code(program):
        expressions = [*conditions, *(e for st in s.walk(body) for e in _list_accesses(st))]
        for name in variables_in(expressions):
            accessing_roles[name].add(role)
        not_only_own |= _find_foreign_accesses(expressions)
        assigned |= s.assigned(body)

    internal = {v.name for v in program.variables if v.storage is Storage.INTERNAL} - {NETWORK}
    shared = set()
    for name in (not_only_own & assigned) - internal:
        accessing_nodes = sum(sizes.get(role, 1) for role in accessing_roles[name])
        if name == NETWORK or accessing_nodes > 1:
            shared.add(name)
    return shared


def _list_code(program: Program) -> Iterator[tuple[str, Iterable[x.Expr], s.Block]]:
    """Yield the role, the conditions and the body of each step and hook."""
    steps: tuple[Step | Action, ...] = (*program.steps, *program.actions)
    for step in steps:
        yield step.origin.role, _list_conditions(step), step.body
    for code in program.codes:
        for hook in (*code.on_crash, *code.on_restart):
            yield code.role.name, (hook.when,), hook.body


def _list_conditions(step: Step | Action) -> Iterator[x.Expr]:
    yield step.guard
    for param in step.params:
        yield from (param.domain, param.where)
    if isinstance(step, Step) and step.receive:
        yield from step.receive.expressions


def _list_accesses(statement: s.Statement) -> Iterable[x.Expr]:
    """Return what a statement reads or assigns, without the blocks in it."""
    if isinstance(statement, s.Assign):
        return statement.place.value, statement.value
    return s.exprs_of(statement)


def _find_foreign_accesses(expressions: Iterable[x.Expr]) -> set[str]:
    """Return the variables that occur other than as the entry of `self`."""
    accesses: Counter[str] = Counter()
    for part in (part for e in expressions for part in x.walk(e)):
        match part:
            case x.Global(name):
                accesses[name] += 1
            case x.Apply(Op.GET, (x.Global(name), x.Local(node))) if node == SELF:
                accesses[name] -= 1
    return {name for name, count in accesses.items() if count}
