"""Finds sagas whose events are recorded where the guarantee cannot see their effects.

Example: an orchestrator records `s.step(1)` when the reply arrives, and gives up after a timeout. If the
reply is late, the service has charged the card but the history has no step, so `all_or_compensated` holds.

Unless some event names an orchestrator, each node records a saga of its own. So a step is missed if its
node never ends a saga, or if it is recorded on a reply for which the node may stop waiting.
"""

from __future__ import annotations

from collections.abc import Iterator

from dsmc.base.diagnostics import Diagnostic
from dsmc.frontend.pitfalls.traffic import find_events
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir.access import looked_at
from dsmc.ir.fresh import list_blocks
from dsmc.ir.protocol import Handler, Program, QuorumHandler, RoleCode


def check_placement(program: Program) -> Iterator[Diagnostic]:
    """Warn of the first misplaced step of each role."""
    for history in program.histories:
        if history.object != "saga" or history.delegated:
            continue
        name = history.name
        ending = [c.role for c in program.codes if find_events(list_blocks(c), name, "end")]
        for code in program.codes:
            role = code.role.name
            steps = find_events(list_blocks(code), name, "step")
            if steps and ending and code.role not in ending:
                yield Diagnostic(
                    "D819",
                    f"{role} records this step in a saga of its own, which it never ends",
                    steps[0].span,
                    f"not part of the saga that {ending[0].name} ends",
                    f"name the orchestrator: `{name}[{ending[0].name}.1].step(…)`, or"
                    f" `{name}[o].step(…)` in a handler with `from o`",
                )
            elif abandoned := next(_find_abandoned(program, code, name), None):
                yield Diagnostic(
                    "D819",
                    f"{role} records the steps of `{name}` itself, but can time out waiting for one",
                    abandoned.span,
                    "a step that takes effect without a timely reply is never recorded",
                    f"record `{name}[o].step(…)` and `{name}[o].compensate(…)` in the service, where"
                    f" `o` is the {role} node; for an effect in {role} itself, write `{name}[self]`",
                )


def _find_abandoned(program: Program, code: RoleCode, history: str) -> Iterator[s.Event]:
    """Yield the steps that are recorded on a reply for which the node may stop waiting."""
    for process in code.processes:
        waits = list(s.find_all(process.body, s.Receive))
        has_timeout = any(arm.pattern is None for wait in waits for arm in wait.arms)
        if has_timeout:
            yield from find_events([process.body], history, "step")

    set_by_timeouts: set[str] = set()
    for action in code.actions:
        if action.timeout:
            set_by_timeouts |= s.assigned(action.body)

    functions = program.functions_by_name
    handlers: tuple[Handler | QuorumHandler, ...] = (*code.handlers, *code.quorum_handlers)
    for handler in handlers:
        tests = [handler.when, *handler.pattern.expressions, *_list_tests(handler.body)]
        if set_by_timeouts.intersection(looked_at(tests, functions)):
            yield from find_events([handler.body], history, "step")


def _list_tests(block: s.Block) -> list[x.Expr]:
    """Return the conditions in a block, and the values of the locals that they use."""
    tests: list[x.Expr] = []
    for statement in reversed(list(s.walk(block))):
        match statement:
            case s.If(condition) | s.Require(condition):
                tests.append(condition)
            case s.Let(name, value) | s.SetLocal(name, _, value):
                if any(name in x.free_names(test) for test in tests):
                    tests.append(value)
    return tests
