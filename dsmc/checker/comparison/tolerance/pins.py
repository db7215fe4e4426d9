"""`expect P tolerates { … }`: compares the largest tolerated budgets with those that a model lists."""

from __future__ import annotations

import time
from collections import Counter
from collections.abc import Iterable, Iterator
from itertools import chain

from dsmc.base.diagnostics import Diagnostic, Mistakes
from dsmc.base.frozen import replace
from dsmc.checker.comparison.tolerance.lattice import Lattice, Point, build_lattice, is_within
from dsmc.checker.comparison.tolerance.results import Evidence, Profile, Tolerance
from dsmc.checker.comparison.tolerance.search import Checker, find_tolerance
from dsmc.checker.expectations import list_pinned_names, list_pins, refuse_unknown
from dsmc.checker.guarantee_parts import list_implied_parts, map_covered_parts
from dsmc.checker.ledger import is_witness
from dsmc.checker.limited import enforce_limits
from dsmc.checker.options import FurtherReading, Options, Report
from dsmc.checker.readings.decide import list_readings
from dsmc.checker.results import LogEntry, Result, Surprise
from dsmc.engine.outcome import Verdict
from dsmc.engine.progress import Watcher
from dsmc.engine.stop import catch_stop
from dsmc.frontend.project import Job
from dsmc.frontend.syntax import ast
from dsmc.frontend.typecheck.models import ExpectTolerance
from dsmc.frontend.variants import derive
from dsmc.ir.protocol import Fault


def add_pins(report: Report, options: Options, check: Checker, watch: Watcher | None) -> Report:
    """Add the unmet `tolerates` expectations to the report of a check. Raises `Mistakes`."""
    known = {prop.name for prop in report.system.properties}
    if report.is_compiled:
        readings = list_readings(derive(report.job))
        known |= {stated.name for stated in readings if stated.subject in known}
    names = tuple(pin.name for pin in list_pins(report.job) if pin.name in known)
    if not names:
        return report

    options = replace(options, properties=names, minimise=False)
    began = time.perf_counter()
    with catch_stop() as caught:
        if report.interrupted:
            raise KeyboardInterrupt
        with enforce_limits(options.limits):
            tolerance = find_tolerance(report.job, options, check, watch)
            tolerance = compare_pins(tolerance, names)
        seconds = time.perf_counter() - began
        size = f"{tolerance.states:,} states"
        entry = LogEntry("tolerance", "all fault budgets", "tolerance", seconds, prepared=size)
        report = replace(report, attempts=(*report.attempts, entry))
        unmet = (*tolerance.surprises, *_demand_parts(tolerance))
        further = (*report.further_readings, *list_tolerated_readings(tolerance))
        report = replace(report, further_readings=further, interrupted=tolerance.interrupted)
    if caught.reason:
        unmet = tuple(
            Surprise(f"the tolerance of {name} is decided", caught.reason, name, unknown=True)
            for name in names
        )
        report = replace(report, interrupted=caught.is_interrupt)
    return replace(report, surprises=(*report.surprises, *unmet))


def list_tolerated_readings(found: Tolerance) -> Iterator[FurtherReading]:
    """Yield the results of the readings with the budgets that a `tolerates` line claims for their guarantee.

    Example: `fifo_order` may tolerate a duplicate only because it lets a node deliver a message twice.
    """
    pinned = {pin.name for pin in list_pins(found.job)} - {s.property for s in found.surprises}
    largest = {p.prop.name: p.largest for p in found.profiles if p.prop.name in pinned}
    for profile in found.readings:
        assert profile.reading is not None
        tolerated = [top for name in profile.reading.owners for top in largest.get(name, ())]
        for point in (*profile.smallest, *profile.unknown, *profile.largest):
            result = profile.evidence[point].result
            if any(is_within(point, top) for top in tolerated) and not result.follows_from:
                faults = found.lattice.describe(point)
                yield FurtherReading(faults, replace(result, reading=profile.reading))


def _demand_parts(found: Tolerance) -> Iterator[Surprise]:
    """Yield a failure for each guarantee that fails at rest with faults that it tolerates.

    If it tolerates all of the model's faults, the model's own check decides that.
    """
    lattice = found.lattice
    profiles = {profile.prop.name: profile for profile in found.profiles}
    for part in list_implied_parts(found.job):
        if part.is_of_saga or not {part.guarantee, part.name} <= profiles.keys():
            continue
        tolerated = profiles[part.guarantee].largest
        if lattice.top in tolerated:
            continue

        profile = profiles[part.name]
        remedy = f"expect {part.name} {describe_pin(profile)}"
        for point in (*profile.smallest, *profile.unknown):
            if any(is_within(point, top) for top in tolerated):
                result = profile.evidence[point].result
                yield Surprise(
                    f"{part.name} holds wherever {part.guarantee} does",
                    f"{result.word} with {lattice.describe(point)}",
                    part.name,
                    unknown=result.verdict is Verdict.UNKNOWN,
                    accepted_by="" if profile.unknown else remedy,
                )
                break


def compare_pins(found: Tolerance, chosen: tuple[str, ...]) -> Tolerance:
    """Fill in the unmet expectations of the chosen properties, or of all. Raises `Mistakes`."""
    refuse_unknown(found.job, found.system, chosen)
    profiles = {profile.prop.name: profile for profile in found.profiles}
    covered = map_covered_parts(found.job)
    parts = {covered[name]: profiles[name] for name in covered if name in profiles}

    pins = [pin for pin in list_pins(found.job) if pin.name in profiles]
    compared = (
        _compare_with_part(found.job, pin, profiles[pin.name], parts.get(pin.name)) for pin in pins
    )
    return replace(found, surprises=tuple(filter(None, compared)))


def compare_pins_with(job: Job, results: Iterable[Result]) -> tuple[Surprise, ...]:
    """Compare the `tolerates` expectations with what results under all the job's faults imply.

    No further check runs, so most outcomes are unknown. Raises `Mistakes`.
    """
    names = list_pinned_names(job)
    pinned = [result for result in results if result.name in names]
    if not pinned:
        return ()
    largest = derive(job)
    lattice = build_lattice(largest)
    profiles = []
    for result in pinned:
        profile = Profile(lattice, result.prop)
        unknown = Evidence(Result(result.prop, Verdict.UNKNOWN, note="not checked"), None)
        profile.evidence = dict.fromkeys(lattice.points, unknown)
        profile.record(lattice.top, result)  # also decides the smaller budgets that it implies
        profiles.append(profile)
    tolerance = Tolerance(job, largest.system, lattice, tuple(profiles), 0, 0, interrupted=False)
    return compare_pins(tolerance, tuple(names)).surprises


def describe_pin(profile: Profile) -> str:
    """Return what follows `expect NAME` in the expectation that this profile meets."""
    lines = ("; ".join(profile.lattice.list_lines(point)) for point in profile.largest)
    return _join_blocks(f"{{ {text} }}" if text else "{}" for text in lines)


def _join_blocks(blocks: Iterable[str]) -> str:
    text = " or ".join(blocks)
    return f"tolerates {text}" if text else "never holds"


def _compare_with_part(
    job: Job, pin: ExpectTolerance, profile: Profile, part: Profile | None
) -> Surprise | None:
    """Compare an expectation with a property, together with the part that the line covers, if any."""
    if part is None:
        return _compare_pin(job, pin, profile)
    unmet = _compare_pin(job, pin, profile.conjoin(part))
    return unmet and replace(unmet, found=f"{unmet.found}, together with `{part.prop.name}`")


def _compare_pin(job: Job, pin: ExpectTolerance, profile: Profile) -> Surprise | None:
    """Return how a profile fails to meet a `tolerates` expectation, if it does."""
    if is_witness(profile.prop):
        message = f"`{pin.name}` asks for a witness, so it has no faults to tolerate"
        help = "expect it to be `reachable` or `possible`"
        raise Mistakes((Diagnostic("D406", message, pin.span, "", help),))
    lattice = profile.lattice
    pinned = [_find_point(job, lattice, block) for block in pin.budgets]
    as_written = (" ".join(block.span.text.split()) for block in pin.budgets)
    expected = f"{pin.name} {_join_blocks(as_written)}"
    if None in pinned:
        found = f"the model's faults do not include that budget ({lattice.describe(lattice.top)})"
        return Surprise(expected, found, pin.name)
    if not profile.unknown:
        is_met = set(pinned) == set(profile.largest)
        return None if is_met else Surprise(expected, describe_pin(profile), pin.name)

    # Some budgets are undecided, but a decided one may contradict the expectation already.
    for point in (*profile.smallest, *profile.largest):
        should_hold = any(is_within(point, top) for top in pinned if top is not None)
        holds = point not in profile.smallest
        if holds != should_hold:
            word = profile.evidence[point].result.word
            return Surprise(expected, f"{word} with {lattice.describe(point)}", pin.name)
    point = profile.unknown[0]
    found = f"unknown with {lattice.describe(point)} ({profile.evidence[point].result.note})"
    return Surprise(expected, found, pin.name, unknown=True)


def _find_point(job: Job, lattice: Lattice, block: ast.Faults) -> Point | None:
    """Return the point with these faults, in whatever order and spelling. Raises `Mistakes`."""

    def normalise(faults: Iterable[Fault]) -> Counter[Fault]:
        # `shared` is the number of a fault's line, or 0. Only whether it shares a budget matters here.
        return Counter(replace(f, shared=min(f.shared, 1)) for f in faults if f.limit != 0)

    clauses = [clause for clause in block.clauses if isinstance(clause, ast.FaultClause)]
    wanted = normalise(derive(job, faults=clauses).program.faults)
    for point in lattice.points:
        if normalise(chain.from_iterable(lattice.list_faults(point))) == wanted:
            return point
    return None
