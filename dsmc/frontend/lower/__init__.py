"""Protocol to system: one construct is removed by each pass; the program is valid between any two."""

from __future__ import annotations

import functools
from collections.abc import Callable, Iterator

from dsmc.base.frozen import Node, replace
from dsmc.base.interpreter import refusing_deep_nesting
from dsmc.base.source import Source, Span
from dsmc.frontend.lower.backlogs import drain_backlogs, has_backlogs
from dsmc.frontend.lower.clocks import clocks
from dsmc.frontend.lower.deadlines import deadlines, describe_deadline
from dsmc.frontend.lower.detectors import detectors
from dsmc.frontend.lower.emits import emits
from dsmc.frontend.lower.enabled import enabled
from dsmc.frontend.lower.fairness import share_fairness
from dsmc.frontend.lower.faults.cascade import cascade
from dsmc.frontend.lower.faults.channel import delay, duplicate, lose, reorder
from dsmc.frontend.lower.faults.components import component_faults
from dsmc.frontend.lower.faults.corrupt import corrupt
from dsmc.frontend.lower.faults.crash import crash
from dsmc.frontend.lower.faults.deviations import deviations
from dsmc.frontend.lower.faults.excuses import excuses
from dsmc.frontend.lower.faults.fail import fail
from dsmc.frontend.lower.faults.omit import omit
from dsmc.frontend.lower.faults.outage import outages
from dsmc.frontend.lower.faults.partition import partition
from dsmc.frontend.lower.faults.pause import pause
from dsmc.frontend.lower.faults.slow import slow, slow_receivers
from dsmc.frontend.lower.faults.unforced import unforce_faults
from dsmc.frontend.lower.flow.punctual import infer_punctuality
from dsmc.frontend.lower.histories import histories
from dsmc.frontend.lower.in_flight import in_flight
from dsmc.frontend.lower.merged_sends import count_merges
from dsmc.frontend.lower.network import network
from dsmc.frontend.lower.network.capping import cap_copies, limit_load
from dsmc.frontend.lower.processes import processes
from dsmc.frontend.lower.procs import jumps, procs
from dsmc.frontend.lower.quorums import quorums
from dsmc.frontend.lower.recorders import note_recorders
from dsmc.frontend.lower.refinements import replace_placeholders
from dsmc.frontend.lower.remote_calls import list_private_calls
from dsmc.frontend.lower.requests import requests
from dsmc.frontend.lower.roles import roles
from dsmc.frontend.lower.saga_stages import store_saga_stages
from dsmc.frontend.lower.scheduling import schedule
from dsmc.frontend.lower.scratch import scratch
from dsmc.frontend.lower.selection import lower_selection
from dsmc.frontend.lower.servers import locate_servers
from dsmc.frontend.lower.shared_steps import detach_shared_steps
from dsmc.frontend.lower.signatures import signatures
from dsmc.frontend.lower.simplify import simplified
from dsmc.frontend.lower.slow_calls import limit_slow_timeouts
from dsmc.frontend.lower.specialise import specialise
from dsmc.frontend.lower.standstill import detect_standstill
from dsmc.frontend.lower.timers import timers
from dsmc.frontend.lower.transactions import transactions
from dsmc.frontend.prelude.assertions import name_assertion
from dsmc.frontend.sizes import LOWERING_FACTOR, limit_size
from dsmc.ir import stmt as s
from dsmc.ir.names import prime_until_unused
from dsmc.ir.protocol import Program
from dsmc.ir.scopes import check_names
from dsmc.ir.system import STANDSTILLS, Assertion, NoError, Property, System, order_actions

Pass = Callable[[Program], Program]


def refinements(program: Program) -> Program:
    """Lower the abstract specs with all passes, and turn each `refines` into a property."""
    return replace_placeholders(program, _lower_abstract)


def _lower_abstract(program: Program) -> System:
    """An abstract spec only says which steps are allowed, so it needs no variables that watch for cycles.

    The mapping can put it into any state, whereas `specialise` considers only the reachable ones.
    """
    return lower(replace(program, watches_deadlines=False, specialises=False))


#: In this order: each pass says at the top of its file what it needs and what it leaves.
PASSES: tuple[Pass, ...] = (
    locate_servers, infer_punctuality, note_recorders,
    fail, procs, requests, transactions, jumps, roles, quorums, deviations, deadlines, processes,
    detach_shared_steps, schedule,
    pause, detectors, crash, signatures, slow, clocks, partition, store_saga_stages, histories,
    network, slow_receivers, limit_slow_timeouts,
    component_faults, lose, omit, corrupt, duplicate, reorder, delay, outages, cascade, timers, excuses,
    in_flight, specialise,
    scratch, enabled, unforce_faults, share_fairness, detect_standstill, drain_backlogs,
    cap_copies, limit_load, simplified, emits, refinements, count_merges,
)  # fmt: skip


@refusing_deep_nesting()
def lower(program: Program, passes: tuple[Pass, ...] | None = None) -> System:
    """The system of a checked spec: variables, actions and properties, nothing else. Raises `Mistakes`."""
    with limit_size("lowering it", _list_sources(program), LOWERING_FACTOR):
        run_passes = functools.partial(functools.reduce, run_pass, passes or PASSES)
        return _system(lower_selection(program, run_passes))


def run_pass(program: Program, one: Pass) -> Program:
    """Apply one pass, and check the names in its result. The tests wrap this to verify more."""
    made = one(program)
    if made is not program:
        check_names(made, one.__name__)
    return made


def _list_sources(program: Program) -> Iterator[Source]:
    code = (*program.functions, *program.procs, *program.codes, *program.actions)
    parts = (*code, *program.variables, *program.properties)
    yield from (part.span.source for part in parts if isinstance(part, Node))
    for one in program.abstractions:
        yield from _list_sources(one.program)


def _system(program: Program) -> System:
    asserts, program = _numbered(program)
    channels = {channel.variable for channel in program.channels}
    error = NoError(program.error_name)
    properties: tuple[Property, ...] = (*program.properties, *asserts, error)
    return System(
        program.name, program.roles, program.variables, program.functions, program.init,
        order_actions(program.actions), properties, program.within,
        tuple(v.name for v in program.variables if v.name in channels),
        program.file, program.observers, program.enough, watched=program.watched,
        events=program.events, has_backlogs=has_backlogs(program),
        private_calls=tuple(list_private_calls(program)),
    )  # fmt: skip


def _numbered(program: Program) -> tuple[tuple[Property, ...], Program]:
    """A number for each `assert` of the text, and a property that says that it holds."""
    found: dict[tuple[Span, str], Assertion] = {}
    names = {*program.declared, *(prop.name for prop in program.properties)}
    of_time = {
        (a.span, describe_deadline(a.origin)): f"deadline_{a.origin.title}"
        for a in program.actions
        if a.name in program.deadlines
    }

    def one(statement: s.Statement) -> s.Statement:
        if not isinstance(statement, s.Assert):
            return s.map_parts(statement, lambda e: e, block)
        place = statement.span, statement.message  # the instances of a deadline share their span
        if statement.message in STANDSTILLS:  # all loops share one property
            place = next((known for known in found if known[1] in STANDSTILLS), place)
            of_time[place] = "time_passes"
        if place not in found:
            name = of_time.get(place, name_assertion(statement.span))
            name = prime_until_unused(name, names)
            names.add(name)
            made = Assertion(name, len(found), statement.message, is_deadline=place in of_time)
            found[place] = made.at(statement.span)
        if statement.component not in (known := found[place].component.split(", ")):
            shared = ", ".join(filter(None, (*known, statement.component)))
            found[place] = replace(found[place], component=shared).at(statement.span)
        return replace(statement, number=found[place].number)

    def block(inner: s.Block) -> s.Block:
        return tuple(map(one, inner))

    program = replace(
        program, init=block(program.init),
        actions=tuple(replace(a, body=block(a.body)) for a in program.actions),
    )  # fmt: skip
    return tuple(found.values()), program
