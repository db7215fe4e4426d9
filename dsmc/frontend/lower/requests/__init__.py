"""Finds what `available` needs to know about the structure of the code, which later passes flatten.

Example: in `either { tx.commit } or { tx.abort }`, the abort is the client's choice, and counts as a
response. In `receive { … timeout { tx.abort } }`, a partition can force it, so it is a refusal. Both are
the same event once they are steps, so the difference must be noted first. Only `available` reads these
notes.

Needs: no procedures. Leaves: the `majorities` of the program, `requests` on the sends that ask for an
update of replicas, and `is_voluntary` on the aborts that no partition can force. Code for which
that depends on the run is there twice, behind a test that takes no step.
"""

from __future__ import annotations

from collections.abc import Iterable

from dsmc.base.frozen import Frozen, replace
from dsmc.base.source import Span
from dsmc.frontend.guarantees import find_subject
from dsmc.frontend.lower.procs import procs
from dsmc.frontend.lower.requests.aborts import is_abort, is_settled, mark_aborts
from dsmc.frontend.lower.requests.paths import list_reached
from dsmc.frontend.lower.requests.updates import list_gossip, mark_requests
from dsmc.frontend.lower.routines import Sending
from dsmc.frontend.lower.topology import find_topology
from dsmc.histories.declarations import Subject
from dsmc.ir.fresh import code_of
from dsmc.ir.history import History, Promise
from dsmc.ir.protocol import Majority, Program

_MARKERS = {Subject.TRANSACTIONS: mark_aborts, Subject.REPLICAS: mark_requests}


class Inference(Frozen):
    """The statements to which `available` of a history gives a meaning that the spec does not state."""

    history: str
    #: The sends that count as requests for an update.
    requests: tuple[Span, ...]
    #: The aborts that can count as refusals during a partition.
    refusals: tuple[Span, ...]
    #: The sends that can lead to an update, but count as passing on a replica's state.
    gossip: tuple[Span, ...]


def requests(program: Program) -> Program:
    """Annotate the program for each guarantee of availability."""
    for promise in filter(is_majority, program.promises):
        servers = find_topology(program, [promise.history]).servers
        majority = Majority(promise.property, servers)
        program = replace(program, majorities=(*program.majorities, majority))
    for history in _select_histories(program, program.promises):
        program = _MARKERS[find_subject(history)](program, history.name)
    return program


def is_majority(promise: Promise) -> bool:
    """Return whether a guarantee is `available(h, majority)`."""
    return promise.guarantee == "available" and "majority" in promise.words


def list_inferences(program: Program, promises: Iterable[Promise]) -> tuple[Inference, ...]:
    """Return the requests and refusals that some guarantees make lowering infer in a typed program."""
    from dsmc.frontend.lower.faults.fail import fail

    inferences = []
    for history in _select_histories(program, promises):
        inlined = procs(fail(program))
        subject = find_subject(history)
        marked = _MARKERS[subject](inlined, history.name)
        gossip = list_gossip(inlined, history.name) if subject is Subject.REPLICAS else []
        sends = []
        aborts = []
        reached = (statement for block in code_of(marked) for statement in list_reached(block))
        for statement in reached:
            if isinstance(statement, Sending) and history.name in statement.requests:
                sends.append(statement.span)
            elif is_abort(statement, history.name) and not is_settled(statement):
                aborts.append(statement.span)
        if sends or aborts or gossip:
            inferences.append(Inference(history.name, _sort(sends), _sort(aborts), _sort(gossip)))
    return tuple(inferences)


def _select_histories(program: Program, promises: Iterable[Promise]) -> list[History]:
    """Return the histories of transactions and of replicas whose availability is guaranteed."""
    names = {promise.history for promise in promises if promise.guarantee == "available"}
    guaranteed = (history for history in program.histories if history.name in names)
    return [history for history in guaranteed if find_subject(history) in _MARKERS]


def _sort(spans: Iterable[Span]) -> tuple[Span, ...]:
    """Inlining repeats statements, so each place is kept once."""
    places = {(span.source.name, span.start): span for span in spans}
    return tuple(places[key] for key in sorted(places))
