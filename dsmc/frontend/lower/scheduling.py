"""Constraints on when steps run: `on start` comes first, and a `fair` message cannot be starved.

Example: in a role with `on start`, the handler `on Ping` gets the guard `not starting`, so an early
`Ping` stays in flight. `on start` clears that flag in its first statement, so not even a crash makes it
run twice.

Needs: all code of roles as steps, no faults yet. Leaves: a variable `R.starting` for each role with
`on start`, and a fairness constraint for each `fair` message. A copy of the step that receives it keeps
the weak constraint of its handler or thread.
"""

from __future__ import annotations

from dsmc.base.frozen import replace
from dsmc.frontend.guarantees import is_temporal
from dsmc.frontend.lower.analyses.patterns import rebind, wildcard
from dsmc.frontend.lower.build import names_of, restrict, unique
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.build import assign, me, read, status_of
from dsmc.ir.faults import MISCONFIGURE, MUTATE
from dsmc.ir.names import ON_START, SELF, own
from dsmc.ir.protocol import NetworkKind, Program, Step
from dsmc.ir.system import Construct, Fairness, Temporal, Variable


def schedule(program: Program) -> Program:
    """Apply both kinds of constraint."""
    for role in program.roles:
        program = _start_first(program, role)
    taken = names_of(program.steps)
    steps = []
    for step in program.steps:
        fair_step = _make_fair(step, program)
        steps.append(fair_step)
        if fair_step is not step and _needs_weak_copy(step, program):
            steps.append(replace(step, name=unique(f"{step.name}_{own('weak')}", taken)))
    return replace(program, steps=tuple(steps))


def starting_of(role: t.Role) -> Variable:
    """`R.starting`: which nodes have yet to run `on start`?"""
    return status_of(role, "starting", x.TRUE)


def has_start(program: Program, role: t.Role) -> bool:
    """Return whether a role has a step for `on start`."""
    return any(step.name == f"{role.name}.{ON_START}" for step in program.steps)


def _start_first(program: Program, role: t.Role) -> Program:
    """Run `on start` once, before the node's other steps.

    Synchronous handlers do not wait for it, or nodes that greet each other could never start.
    """
    if not has_start(program, role):
        return program
    name = f"{role.name}.{ON_START}"
    starting = starting_of(role)
    pending = read(starting, me(role))

    def constrain(step: Step) -> Step:
        if step.name == name:
            body = (assign(starting, x.FALSE, me(role)), *step.body)
            origin = replace(step.origin, text="on start", construct=Construct.START)
            return replace(step, guard=pending, body=body, origin=origin)
        network = step.receive and program.message(step.receive.kind).network
        is_code = step.origin.role == role.name and step.origin.fault != MISCONFIGURE
        if not is_code or network is NetworkKind.SYNCHRONOUS:
            return step
        return restrict(step, x.negation(pending), program)

    steps = tuple(map(constrain, program.steps))
    return replace(program, steps=steps, variables=(*program.variables, starting))


def _make_fair(step: Step, program: Program) -> Step:
    """Give a step that receives a `fair` message one constraint per sender and content.

    All steps of the role share the constraint, so that no choice between them is forced. It is strong,
    since a receiver may be busy between two messages.
    """
    if step.receive is None:
        return step
    decl = program.message(step.receive.kind)
    if not decl.fair:
        return step
    if step.origin.fault == MUTATE or decl.network is NetworkKind.SYNCHRONOUS:
        return step

    # The key of the constraint needs a name for every field, and the same names in all steps.
    old = step.receive
    new = wildcard(decl)

    def rename(e: x.Expr) -> x.Expr:
        return rebind(e, old, new)

    pattern = replace(
        old,
        bound=new.bound + (None,) * len(old.nested),
        equal=tuple(rename(value) if value else None for value in old.equal),
        sender=new.sender,
        senders=rename(old.senders),
        tests=tuple(map(rename, old.tests)),
    )
    unordered = decl.network is NetworkKind.UNORDERED  # a queue offers only its head
    return replace(
        step,
        receive=pattern,
        guard=rename(step.guard),
        body=s.map_exprs(step.body, rename),
        key=(SELF, *s.pattern_binds(new)) if unordered else (SELF, new.sender),
        owed=f"{step.origin.role}.{own('receive')}_{new.kind}",
        fairness=Fairness.STRONG,
    )


def _needs_weak_copy(step: Step, program: Program) -> bool:
    """Might the weak constraint force another step, unless receiving a `fair` message satisfies it?"""
    is_temporal_spec = any(isinstance(prop, Temporal) for prop in program.properties)
    if not (is_temporal_spec or any(is_temporal(program, promise) for promise in program.promises)):
        return False
    assert step.receive is not None
    if step.receive.sender not in step.key:
        return True  # it shares the constraint of a thread
    of_role = (other for other in program.steps if other.origin.role == step.origin.role)
    received = (program.message(other.receive.kind) for other in of_role if other.receive)
    return not all(decl.fair for decl in received)
