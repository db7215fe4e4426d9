"""Why a step cannot be taken: which condition of its guard, or of its body, is false."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Sequence
from contextlib import suppress
from itertools import takewhile

from dsmc.backends.python.events import Received, Sent
from dsmc.base.source import Span
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir.access import looked_at
from dsmc.ir.evaluate import World, evaluate
from dsmc.ir.execute import Ends
from dsmc.ir.ops import RangeError
from dsmc.ir.system import Action, System
from dsmc.traces.explanation.why import Fact, Names, Why
from dsmc.traces.record.accesses import Access, Evaluation, Path, Tracer, make_step_world
from dsmc.traces.record.code import is_quotable, is_quotable_statement, write_span, write_statement
from dsmc.traces.record.domains import list_domain
from dsmc.traces.record.phrases import Phrase, fill, quote
from dsmc.traces.record.receivers import name_receivers
from dsmc.traces.record.terms import Shown
from dsmc.traces.wording.conditions import describe_fact, describe_inline, flatten, join_clauses

#: The obstacle of a step that blocks only in code which the spec does not show.
CANNOT_COMPLETE = "its body cannot complete"


class _Blocks(Tracer):
    """Follows the code of a step. `found` has the paths that end at each `require` or `pick`."""

    def __init__(self, system: System) -> None:
        super().__init__(system)
        self.found = defaultdict[tuple[s.Require | s.Pick, Span], list[Path]](list)

    def execute(self, statement: s.Statement, at: Path) -> Ends[Path]:
        """Also record where a path blocks."""
        ends = super().execute(statement, at)
        if isinstance(statement, s.Require | s.Pick):
            if not (passed := list(ends)):
                self.found[statement, statement.span].append(at)
            return iter(passed)
        return ends


def impossible(system: System, world: World, action: Action, names: Names) -> list[str]:
    """Return a sentence for each obstacle of an action."""
    return list(map(describe_fact, list_obstacles(system, world, action, names)))


def explain_blocked(
    system: System, world: World, action: Action, names: Names, false: Sequence[x.Expr] = ()
) -> str:
    """Say why a step is not taken: by the first `false` part of its guard, or else by its body."""
    if false:
        return describe_inline(Why(world).explain(false[0], names))
    return join_clauses(list_obstacles(system, world, action, names))


def list_obstacles(system: System, world: World, action: Action, names: Names) -> list[Fact | str]:
    """Return where the body of an action blocks, or else that it would change nothing."""
    blocks, found = _Blocks(system), dict[str, list[Fact | str]]()
    with suppress(RangeError, KeyError):  # the second: a wide parameter has no value
        is_enabled = Tracer(system).can_change(action.body, world.state, names)
        ends = blocks.run(action.body, Path(world.state, names))
        # An enabled action may still block on some of its paths, so all of them are followed.
        if any(list(ends) if is_enabled else ends) and not (is_enabled and blocks.found):
            code = quote(write_statement(action.origin))
            if is_enabled and any(map(s.is_emit, s.walk(action.body))):
                return [Phrase(code, " has yet to run")]  # a run that matches logs ends before it
            return [Phrase(code, " would not change the state")]
        for (statement, _), paths in blocks.found.items():
            reasons = [*_explain_block(system, world, action, statement, paths)]
            found[join_clauses(reasons)] = reasons
    return [one for reasons in found.values() for one in reasons] or [CANNOT_COMPLETE]


def _explain_block(
    system: System, world: World, action: Action, statement: s.Require | s.Pick, paths: list[Path]
) -> Iterator[Fact | str]:
    """Give values only if they are those of the state, and the same on all paths to the statement."""
    at, is_pick = paths[0], isinstance(statement, s.Pick)
    tested = s.exprs_of(statement)
    span = statement.span if is_pick else tested[0].span
    last = Access(frozenset(), evaluation=Evaluation(tested[0], at.state, at.names))
    *_, last = name_receivers(system, action.origin, (*at.accesses, last))
    is_code = is_quotable_statement(span) if is_pick else is_quotable(span)
    assert last.evaluation is not None
    if last.evaluation.receiver and not is_pick:
        is_code = is_code and any(_reaches_guard(system, tested[0], path) for path in paths)
    if last.evaluation.receiver or not is_code:
        yield from _describe_refusal(at, last.evaluation.receiver)
    if not is_code:
        return
    read = looked_at(tested, system.functions_by_name)
    is_current = not paths[1:] and all(at.state[name] == world.state[name] for name in read)
    there = make_step_world(system.functions_by_name, at.state)
    if is_current and not is_pick:
        yield from flatten(Why(there).explain(tested[0], {**at.names}))
    elif is_current and list_domain(tested[0], there, at.names) is not None:
        yield Phrase(quote(write_span(span)), " has no value to choose")
    else:
        yield Phrase("its body blocks on ", quote(write_span(span)))


def _reaches_guard(system: System, condition: x.Expr, at: Path) -> bool:
    """Return whether a path passes the tests that lowering puts before a guard, as that a thread waits."""
    world = make_step_world(system.functions_by_name, at.state)
    added = takewhile(lambda test: not test.span.text, x.conjuncts(condition))
    return all(evaluate(test, world, at.names) for test in added)


def _describe_refusal(at: Path, receiver: str) -> Iterator[str]:
    """Yield the synchronous message at whose receiver a path blocks, if there is one."""
    sent = [event.envelope for event in Sent.among(at.events)]
    for event in reversed(Received.among(at.events)):
        if event.envelope in sent:
            name = Shown(event.node_type, event.receiver)
            message = Shown(event.message_type, event.content, is_named=True)
            if receiver == str(name) or (not receiver and event is at.events[-1]):
                yield fill("{} does not accept the synchronous {}", name, message)
                return
