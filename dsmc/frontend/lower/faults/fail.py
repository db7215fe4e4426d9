"""`fail charge`: the labelled statement throws. `lose reply of charge`: it throws after it ran.

Needs: labels still in the code. Leaves: a choice with a `Throw` behind each such label.
"""

from __future__ import annotations

from dsmc.base.diagnostics import Diagnostic, Mistakes, Note
from dsmc.base.frozen import replace
from dsmc.base.source import Span
from dsmc.frontend.lower.build import Budget, names_of
from dsmc.frontend.lower.procs import map_all
from dsmc.ir import stmt as s
from dsmc.ir.build import conj
from dsmc.ir.protocol import Fault, Program


def fail(program: Program) -> Program:
    """Let labelled statements throw."""
    for fault in program.faults:
        if fault.name in ("fail", "lose reply of"):
            program = _one(program, fault)
    return program


def _one(program: Program, fault: Fault) -> Program:
    taken = names_of(program.variables)
    budget = Budget(fault, taken)

    def rewrite(block: s.Block) -> s.Block:
        return tuple(map(statement, block))

    def statement(one: s.Statement) -> s.Statement:
        mapped = s.map_parts(one, lambda e: e, rewrite)
        if isinstance(mapped, s.Labelled) and mapped.label == fault.label:
            if fault.name == "lose reply of" and _needs_steps(mapped.body, program):
                raise Mistakes((_no_reply(fault, mapped.span),))
            thrown = _throwing(mapped, fault, budget).at(mapped.span)
            return replace(mapped, body=(thrown,))
        return mapped

    program = map_all(program, rewrite)
    return replace(program, variables=(*program.variables, *budget.variables))


def _throwing(labelled: s.Labelled, fault: Fault, budget: Budget) -> s.Statement:
    """The labelled statement, or the same statement throwing."""
    body = labelled.body
    effect = body if fault.name == "lose reply of" else ()
    told = s.Mark(fault.name, (), fault.label)
    blow = s.Atomic((s.Require(conj(budget.left, fault.when)), *effect, *budget.spend, told)).at(
        fault.span
    )
    return s.Choose((body, (blow, s.Throw())))


#: Statements that are no call: they wait, go round or end something, in many steps.
_NO_CALL = (s.Lock, s.Receive, s.Loop, s.Break, s.Stop)


def _needs_steps(block: s.Block, program: Program) -> bool:
    """Does the block, or a procedure that it calls, have such a statement?"""
    called = {st.procedure for st in s.walk(block) if isinstance(st, s.CallProc)}
    return any(isinstance(st, _NO_CALL) for st in s.walk(block)) or any(
        _needs_steps(proc.body, program) for proc in program.procs if proc.name in called
    )


def _no_reply(fault: Fault, labelled: Span) -> Diagnostic:
    message = f"`{fault.label}` does not label a call, so there is no reply to lose"
    return Diagnostic(
        "D405", message, labelled, "this statement blocks, loops or jumps",
        "label the one statement that is the call", (Note(fault.span, "the fault is declared here"),),
    )  # fmt: skip
