"""`fail charge`: the labelled statement throws. `lose reply of charge`: it throws after it ran.

Needs: labels still in the code. Leaves: a choice with a `Throw` behind each such label, except in the code
that builds the initial state.

In a process, a lost reply is one step with the statement's effect. If the effect takes several steps
that others could observe or disturb, the fault is a step of its own, and they follow one by one.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator

from dsmc.base.diagnostics import Diagnostic, Mistakes, Note
from dsmc.base.frozen import replace
from dsmc.base.source import Span
from dsmc.frontend.lower.build import Budget, names_of
from dsmc.frontend.lower.faults.noticed import noticed
from dsmc.frontend.lower.procs import map_all, procs, redirect_returns
from dsmc.frontend.lower.selection import list_step_observers
from dsmc.frontend.lower.transactions.analysis import list_marks
from dsmc.ir import stmt as s
from dsmc.ir.access import looked_at
from dsmc.ir.build import conj
from dsmc.ir.faults import LOSE_REPLY, THROWING
from dsmc.ir.names import RESULT, own
from dsmc.ir.protocol import Fault, Program
from dsmc.ir.system import Purpose


def fail(program: Program) -> Program:
    """Let labelled statements throw."""
    taken = names_of(program.variables)
    budgets = [(f, Budget(f, taken)) for f in program.faults if f.name in THROWING]
    if not budgets:
        return program
    faultless = procs(program)  # initialisation may call the same procedures as steps do
    program = map_all(program, _Throws(program, budgets, _find_contended(faultless)).rewrite)
    pairs = zip(program.codes, faultless.codes, strict=True)
    counters = (v for _, budget in budgets for v in budget.variables)
    return replace(
        program,
        variables=(*program.variables, *counters),
        starts=faultless.starts,
        codes=tuple(replace(code, start=other.start) for code, other in pairs),
    )


def _find_contended(program: Program) -> set[str]:
    """The variables that may change between two steps of a thread. Needs: no procedures."""
    changed = {
        *program.timers,
        *(clock.variable for code in program.codes for clock in code.clocks),
    }
    for code in program.codes:
        threads = code.processes if sum(p.count for p in code.processes) > 1 else ()
        for parts in (code.handlers, code.quorum_handlers, code.actions, threads):
            for part in parts:
                locks = (st.mutex.base.name for st in s.walk(part.body) if isinstance(st, s.Lock))
                changed.update(s.assigned(part.body), locks)
    private = (v for v in program.variables if v.owner and v.purpose is Purpose.DECLARED)
    return names_of(program.variables) - names_of(private) | changed


class _Throws:
    def __init__(
        self, program: Program, budgets: list[tuple[Fault, Budget]], contended: set[str]
    ) -> None:
        self._program, self._budgets, self._contended = program, budgets, contended
        self._procs = {proc.name: proc.body for proc in program.procs}
        self._instances = {proc.name: proc.instance for proc in program.procs}
        self._functions = {function.name: function for function in program.functions}
        read = noticed(replace(program, properties=list_step_observers(program)))
        self._follows_labels = bool(read & {one.variable for one in program.label_tests})
        bodies = (process.body for code in program.codes for process in code.processes)
        self._in_processes = {st for body in bodies for st in self._walk_steps(body)}

    def rewrite(self, block: s.Block) -> s.Block:
        """The block with a choice to throw at each label that a fault names."""
        return tuple(map(self._statement, block))

    def _statement(self, written: s.Statement) -> s.Statement:
        mapped = s.map_parts(written, lambda e: e, self.rewrite)
        if not isinstance(mapped, s.Labelled):
            return mapped

        faults = [one for one in self._budgets if one[0].label == mapped.label]
        lost = [one for one in faults if one[0].name == LOSE_REPLY]
        uses_result = any(map(_has_result, mapped.body[:-1]))
        if uses_result:
            faults = [one for one in faults if one[0].name != LOSE_REPLY]
        body, effect = self._lose_results(mapped.body, lost, lambda _: uses_result), mapped.body
        for fault, budget in faults:
            thrown = self._throw(fault, budget, effect, written)
            body, effect = ((s.Choose((b, thrown)).at(mapped.span),) for b in (body, effect))
        return replace(mapped, body=body)

    def _lose_results(
        self, block: s.Block, lost: list[tuple[Fault, Budget]], is_hit: Callable[[s.CallProc], bool]
    ) -> s.Block:
        """Let calls throw before their results are used. Several atomic statements are one effect."""
        made: list[s.Statement] = []
        for st in block:
            new = st
            if isinstance(st, s.CallProc):
                for fault, budget in lost if is_hit(st) else ():
                    thrown = self._throw(fault, budget, (replace(st, result=""),), st)
                    new = s.Choose(((new,), thrown)).at(st.span)
            elif not isinstance(st, s.Atomic) or all(map(_has_result, st.body[:-1])):
                new = s.map_parts(
                    st, lambda e: e, lambda b: self._lose_results(b, lost, _has_result)
                )
            made.append(new)
        return tuple(made)

    def _throw(self, fault: Fault, budget: Budget, body: s.Block, labelled: s.Statement) -> s.Block:
        """The branch in which `body` throws."""
        effect = _without_result(body) if fault.name == LOSE_REPLY else ()
        if _needs_steps(effect, self._program):
            raise Mistakes((_no_reply(fault, labelled.span),))
        later: s.Block = ()
        if labelled in self._in_processes and self._can_interleave(effect):
            effect, later = (), effect
        allowed = s.Require(conj(budget.left, fault.when))
        strike = s.Atomic((allowed, *effect, *budget.spend, s.Mark(fault.name, (), fault.label)))
        instances = frozenset(self._list_instances(labelled))
        return (strike.at(fault.span), *later, s.Throw(label=fault.label, instances=instances))

    def _list_instances(self, statement: s.Statement) -> Iterator[str]:
        """Yield the instances that a statement uses itself, not in a block or a procedure of the user."""
        match statement:
            case s.CallProc(name):
                yield self._instances[name]
            case s.Labelled(_, body) | s.Atomic(body):
                yield from (name for inner in body for name in self._list_instances(inner))
                yield from (mark.text for mark in list_marks(body))

    def _walk_steps(self, block: s.Block) -> Iterator[s.Statement]:
        """Yield the statements outside `atomic` blocks, following calls."""
        for statement in block:
            yield statement
            if not isinstance(statement, s.Atomic):
                for inner in self._blocks(statement):
                    yield from self._walk_steps(inner)

    def _blocks(self, statement: s.Statement) -> list[s.Block]:
        if isinstance(statement, s.CallProc):
            return [self._procs[statement.procedure]]
        return s.blocks_of(statement)

    def _can_interleave(self, block: s.Block) -> bool:
        """Could another step or a property tell the steps of this code apart, if it ran in a process?"""
        steps = list(self._walk_steps(block))
        has_label = any(isinstance(st, s.Labelled) for st in steps)
        is_followed = self._follows_labels and len(steps) > 1
        return has_label or is_followed or self._count_accesses(block) > 1

    def _count_accesses(self, block: s.Block) -> int:
        """The most steps on one path that have an effect or read a contended variable."""
        total = 0
        for statement in block:
            inner = max(map(self._count_accesses, self._blocks(statement)), default=0)
            if isinstance(statement, s.Atomic):
                inner = min(inner, 1)
            elif isinstance(statement, s.For | s.While):
                inner *= 2
            reads = self._contended.intersection(looked_at(s.exprs_of(statement), self._functions))
            is_result = isinstance(statement, s.SetLocal) and statement.name == RESULT
            total += inner + (isinstance(statement, _EFFECTS) or (bool(reads) and not is_result))
        return total


def _has_result(statement: s.Statement) -> bool:
    return isinstance(statement, s.CallProc) and bool(statement.result)


def _without_result(body: s.Block) -> s.Block:
    """The effect of a statement whose result, returned or stored in a local, is lost."""
    if all(isinstance(st, s.SetLocal) for st in body):
        return ()
    if not any(isinstance(st, s.Return) for st in s.walk(body)):
        return body
    scope = own("reply")
    body = s.map_local_writes(body, lambda st: () if st.name == RESULT else (st,))
    return (s.Scoped(scope, redirect_returns(body, scope)),)


_EFFECTS = (s.Assign, s.Send, s.Broadcast, s.Sync, s.Event, s.Await)
#: Statements that are no call: they wait, go round or end something, in many steps.
_NO_CALL = (s.Lock, s.Receive, s.Loop, s.Break, s.Stop)


def _needs_steps(block: s.Block, program: Program) -> bool:
    """Does the block, or a procedure that it calls, have such a statement?"""
    called = {st.procedure for st in s.walk(block) if isinstance(st, s.CallProc)}
    return any(isinstance(st, _NO_CALL) for st in s.walk(block)) or any(
        _needs_steps(proc.body, program) for proc in program.procs if proc.name in called
    )


def _no_reply(fault: Fault, labelled: Span) -> Diagnostic:
    message = f"`{fault.label}` does not label a call of one step, so there is no reply to lose"
    return Diagnostic(
        "D405", message, labelled, "this statement blocks, loops or jumps",
        "label the one statement that is the call", (Note(fault.span, "the fault is declared here"),),
    )  # fmt: skip
