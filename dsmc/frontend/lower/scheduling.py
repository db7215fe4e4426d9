"""Constraints on when steps run: `on start` comes first, and a `fair` message cannot be starved.

Needs: all code of roles as steps, no faults yet. Leaves: a variable `R.starting` for each role with
`on start`, and a fairness constraint for each `fair` message. A copy of the step that receives it keeps
the weak constraint of its handler or thread.
"""

from __future__ import annotations

from dsmc.base.frozen import replace
from dsmc.frontend.guarantees import is_temporal
from dsmc.frontend.lower.build import names_of, restrict, unique
from dsmc.frontend.lower.patterns import rebind, wildcard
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
    taken, steps = names_of(program.steps), list[Step]()
    for step in program.steps:
        steps.append(_make_fair(step, program))
        if steps[-1] is not step and _needs_weak_copy(step, program):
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
    name, starting = f"{role.name}.{ON_START}", starting_of(role)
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
    if step.receive is None or not (decl := program.message(step.receive.kind)).fair:
        return step
    if step.origin.fault == MUTATE or decl.network is NetworkKind.SYNCHRONOUS:
        return step
    old, new = step.receive, wildcard(decl)
    equal, senders = (
        tuple(e and rebind(e, old, new) for e in old.equal),
        rebind(old.senders, old, new),
    )
    tests = tuple(rebind(e, old, new) for e in old.tests)
    bound = (*new.bound, *(None for _ in old.nested))
    unordered = decl.network is NetworkKind.UNORDERED  # a queue offers only its head
    return replace(
        step,
        receive=replace(
            old, bound=bound, equal=equal, sender=new.sender, senders=senders, tests=tests
        ),
        guard=rebind(step.guard, old, new),
        body=s.map_exprs(step.body, lambda e: rebind(e, old, new)),
        key=(SELF, *s.pattern_binds(new)) if unordered else (SELF, new.sender),
        owed=f"{step.origin.role}.{own('receive')}_{new.kind}",
        fairness=Fairness.STRONG,
    )


def _needs_weak_copy(step: Step, program: Program) -> bool:
    """Might the weak constraint force another step, unless receiving a `fair` message satisfies it?"""
    is_temporal_spec = any(isinstance(prop, Temporal) for prop in program.properties)
    if not (is_temporal_spec or any(is_temporal(program, one) for one in program.promises)):
        return False
    assert step.receive is not None
    kinds = (
        st.receive.kind for st in program.steps if st.receive and st.origin.role == step.origin.role
    )
    return step.receive.sender not in step.key or not all(program.message(k).fair for k in kinds)
