"""Finds the no votes that a guarantee of atomic commit ignores, because their node is no voter.

Example: under `history k: commit<Shard>`, a coordinator records `k.vote(false)` and then lets all commit.
`atomicity(k)` holds, since it asks only for the votes of the shards.

A coordinator that keeps to its own vote is correct. So the warning is shown only if a search finds a run in
which a node commits after such a vote.
"""

from __future__ import annotations

from collections.abc import Iterator
from functools import partial

from dsmc.base.diagnostics import Diagnostic
from dsmc.base.source import Span
from dsmc.frontend.guarantees import find_history, find_parts, list_events
from dsmc.frontend.pitfalls.suspect import Suspect, Witness, instrument, make_ghost, report_if
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.build import assign, conj, narrowed, read
from dsmc.ir.history import History
from dsmc.ir.protocol import Program


def check_votes(program: Program) -> Iterator[Suspect]:
    """Suspect each vote of a node outside the voters that may be a no, if a guarantee requires unanimity."""
    histories = [
        find_history(program, promise)
        for promise in program.promises
        if any(part.variant == "ac2" for part in find_parts(program, promise))
    ]
    for history in dict.fromkeys(histories):
        voters = history.of
        assert isinstance(voters, t.Role)
        events = list_events(program, history.name)
        ignored = [event.span for event in events if _is_ignored_veto(event, voters)]
        for span in dict.fromkeys(ignored):
            warning = Diagnostic(
                "D885",
                "a node commits after a no vote here, which the guarantee ignores",
                span,
                f"only the nodes of `{voters.name}` are voters",
                f"if this node may veto, record `{history.name}.decide(false)` with its no vote",
            )
            yield Suspect(warning, Witness(partial(_watch_veto, history, voters, span)))


def _is_ignored_veto(event: s.Event, voters: t.Role) -> bool:
    node_type, _ = t.parts(event.client.type)
    return event.method == "vote" and node_type != voters and event.args[0] != x.TRUE


def _watch_veto(history: History, voters: t.Role, span: Span, program: Program) -> Program:
    """Return the program that reports a commit after an ignored no vote at this place."""
    id_type = history.id_type
    vetoed = make_ghost("vetoed", t.Option(id_type) if id_type else t.BOOL)

    def watch(statement: s.Statement) -> s.Block:
        if not isinstance(statement, s.Event) or statement.history != history.name:
            return (statement,)
        is_yes, *ids = statement.args
        mark = x.Make(vetoed.type, (narrowed(ids[0], id_type),), 1) if id_type else x.TRUE
        if statement.method == "decide":
            return (s.Atomic((report_if(conj(is_yes, x.equal(read(vetoed), mark))),)),)
        if statement.span == span and _is_ignored_veto(statement, voters):
            remember: s.Statement = assign(vetoed, mark)
            if (
                id_type
            ):  # guessing which transaction will commit takes one variable, however many there are
                remember = s.Choose(((remember,), ()))
            return (s.Atomic((s.If(is_yes, (), (remember,)),)),)
        return (statement,)

    return instrument(program, vetoed, watch)
