"""Which smaller instance to check next. Like the search plan, this is pure.

An instance with one value lowered often costs nearly as much as the requested one, so the plan begins
near the bottom. Raising each value by one step then measures its growth factor. The factors order
the remaining steps into a chain, which from the requested instance lowers one value at a time, the most
expensive first. Bisection finds the largest instance on the chain that can be decided.
"""

from __future__ import annotations

import math
from collections.abc import Callable, Collection, Generator, Iterator, Mapping, Sequence
from typing import NamedTuple, TypeAlias, TypeVar

from dsmc.base.frozen import Node
from dsmc.checker.details import list_uncalled, write_overrides
from dsmc.checker.explanations.smaller.instances import Point
from dsmc.checker.results import Aim, LogEntry
from dsmc.engine.outcome import Statistics
from dsmc.frontend.prelude.library import is_prelude
from dsmc.frontend.project import Job, Overrides
from dsmc.frontend.quantities import find_durations, find_sizes, find_thresholds, list_names
from dsmc.frontend.quoting import describe_clause, list_fault_clauses
from dsmc.frontend.resizing import FEW_NODES, list_fixed_roles
from dsmc.frontend.syntax import ast
from dsmc.frontend.typecheck.expansion import list_items
from dsmc.frontend.typecheck.numbers import Numbers
from dsmc.frontend.typecheck.program import check_spec
from dsmc.ir import types as t

# ---------------------------------------------------------------- dimensions
# The constants and fault budgets of a model that can be lowered, and the instances that this gives.

#: A value above this is lowered by a quarter at a time, instead of by one.
_DENSE = 12
#: The budgets that are tried for remote calls that may time out any number of times.
_SLOW_TIMEOUTS = (0, 1, 2)


class Dimension(NamedTuple):
    """A constant or a fault line. Its `values` rise to the requested one, which is None for an
    unlimited budget.
    """

    name: str
    values: tuple[int | None, ...]
    #: The kind of fault, and the position of its line.
    fault: str = ""
    clause: int = 0
    #: Whether it is only compared with counts, like a quorum. Lowering it then changes the protocol.
    is_threshold: bool = False
    #: The durations that keep their ratios to this one, the shortest. At the value 0, all become 1.
    durations: tuple[tuple[str, int], ...] = ()
    #: Whether it is the budget of a `RemoteCall` for the timeouts of calls that are only slow.
    counts_timeouts: bool = False


def list_dimensions(job: Job) -> list[Dimension]:
    """Return what can be lowered. Constants come first, because they tend to matter most."""
    clauses = list_fault_clauses(job)
    constants = {d.name: d for d in (*_list_constants(job, clauses), *_list_slow_timeouts(job))}
    dimensions = (*constants.values(), *_list_budgets(clauses))
    return [dimension for dimension in dimensions if len(dimension.values) > 1]


def _list_slow_timeouts(job: Job) -> Iterator[Dimension]:
    """Yield the budget of each `RemoteCall` whose calls may time out at any time."""
    program = check_spec(job.files, job.instance).program
    numbers = Numbers(job.files, job.instance)
    uncalled = list_uncalled(job)
    for instance in program.call_instances if program else ():
        name = instance.name
        only_waits = uncalled.issuperset((f"{name}.call", f"{name}.call_until_answered"))
        if numbers.value(f"{name}.TIMEOUT") or (
            only_waits and not numbers.value(f"{name}.RETRIES")
        ):
            continue
        budget = instance.slow_timeouts
        values = (*_SLOW_TIMEOUTS, None) if budget is None else _count_up(0, budget)
        yield Dimension(f"{name}.SLOW_TIMEOUTS", values, counts_timeouts=True)


def _list_budgets(clauses: list[ast.FaultClause]) -> Iterator[Dimension]:
    """Yield the fault lines, except those whose budget follows a constant."""
    for position, clause in enumerate(clauses):
        name = describe_clause(clause)
        match [part.limit for part in clause.parts if isinstance(part, ast.AtMost)]:
            case []:
                yield Dimension(name, (0, None), name.split()[0], position)
            case [ast.Number(limit)]:
                yield Dimension(name, _count_up(0, limit), name.split()[0], position)


def _list_constants(job: Job, clauses: list[ast.FaultClause]) -> Iterator[Dimension]:
    """Yield the integer constants within their declared types. Computed ones follow the others."""
    items = list_items(job.files, job.instance)
    numbers = Numbers(job.files, job.instance)
    written = {item.name.text: item.value for item in items if isinstance(item, ast.Const)}
    written |= {name.text: value for name, value in job.instance.constants if name.text in written}

    nodes: list[Node] = [*items, *clauses, *job.instance.explore]
    sizes = find_sizes(nodes)
    budgets = list_names(clauses)
    thresholds = find_thresholds(nodes)
    timed = find_durations([*nodes, *filter(None, [job.instance.network])])

    program = check_spec(job.files, job.instance).program
    thread_counts = (
        {f"{i.name}.WORKERS" for i in program.instances if i.is_standard} if program else ()
    )

    durations = {}
    for name, definition in written.items():
        value = numbers.value(name) if name in sizes else None
        if value is None or not definition or _is_computed(definition):
            continue
        # Most specs do nothing without a client or an operation. Components count faults.
        least = 0 if name in budgets or "." in name else 1
        if name in thread_counts:
            least = 1  # without threads, `serve` would be one step, and lose its races
        declared = numbers.type(name)
        if isinstance(declared, t.Int):
            least = max(least, declared.low)
        if name not in timed:
            yield Dimension(name, _count_up(least, value), is_threshold=name in thresholds)
        elif value > 0:
            durations[name] = _count_up(max(least, 1), value)
    if durations:
        yield _join_durations(durations)


def _join_durations(durations: dict[str, tuple[int, ...]]) -> Dimension:
    """Return one dimension for all durations, which takes the values of the shortest."""
    requested = {name: values[-1] for name, values in durations.items()}
    shortest = min(requested, key=lambda name: requested[name])
    if len(durations) == 1:
        return Dimension(shortest, durations[shortest])
    name = f"{shortest} with the other durations"
    return Dimension(name, (0, *durations[shortest]), durations=tuple(requested.items()))


def _is_computed(definition: ast.Expr) -> bool:
    """Does a constant follow others? A standard component's choice between two defaults does not."""
    match definition:
        case ast.Conditional(_, ast.Number(), ast.Number()) if is_prelude(definition.span.source):
            return False
    return bool(list_names([definition]))


def lower_values(
    job: Job, lowered: Collection[tuple[Dimension, int | None]], *, resizes: bool = False
) -> Overrides:
    """Return the overrides of an instance with these values.

    If it `resizes`, the large roles whose sizes no constant sets get three nodes.
    """
    constants = {d.name: str(value) for d, value in lowered if not (d.fault or d.durations)}
    for dimension, value in lowered:
        for name, length in dimension.durations:
            scaled = length * (value or 0) / (dimension.values[-1] or 1)
            constants[name] = str(max(1, round(scaled)))
    if resizes:
        constants |= {role.name.text: str(FEW_NODES) for role in list_fixed_roles(job)}
    budgets = {dimension.clause: value for dimension, value in lowered if dimension.fault}
    return write_overrides(job, constants, budgets)


def _count_up(least: int, value: int) -> tuple[int, ...]:
    values = [value]
    while (last := values[-1]) > least:
        values.append(max(least, last * 3 // 4) if last > _DENSE else last - 1)
    return tuple(reversed(values))


# ---------------------------------------------------------------- sizes
# How large an instance is, and by how much it is larger than another.


class Size(NamedTuple):
    """The searches of a check. `needs_work` if it might finish with more work."""

    attempts: Sequence[LogEntry]
    is_finished: bool = False
    needs_work: bool = False
    #: Whether much larger instances would finish too.
    is_cheap: bool = False
    #: Whether it is too small to behave like the requested one, so that it measures nothing.
    is_degenerate: bool = False


class Factor(NamedTuple):
    """A ratio of states, or a lower bound on it."""

    is_exact: bool
    value: float
    low_states: int = 0


def compare_sizes(small: Size, large: Size) -> Factor | None:
    """Compare a complete search of the small instance with one of the large by the same method."""
    if not small.is_finished:
        return None
    large_searches = _list_searches(large)
    factors = []
    for method, smaller in _list_searches(small).items():
        larger = large_searches.get(method)
        if larger and smaller.complete and smaller.states:
            is_exact = large.is_finished and larger.complete
            factors.append(Factor(is_exact, larger.states / smaller.states, smaller.states))
    return max(factors, default=None)


def _list_searches(size: Size) -> dict[tuple[str, str], Statistics]:
    """Return the largest search of each variant, without reductions and at each stage of them."""
    largest: dict[tuple[str, str], Statistics] = {}
    for entry in size.attempts:
        search = entry.statistics
        if search is None or entry.aim is not Aim.VERDICTS:
            continue
        method = (entry.variant, entry.reason if search.applied else "")
        if method not in largest or search.states >= largest[method].states:
            largest[method] = search
    return largest


# ---------------------------------------------------------------- the next instance

T = TypeVar("T")
#: Yields an instance and the most work for it, and receives its size, or None if it is not valid.
Plan: TypeAlias = Generator[tuple[Point, float], Size | None, T]
#: The work that an instance may take at first. It doubles whenever no instance is left that fits.
FIRST_WORK = 8.0
#: The growth factor of a dimension that could not be measured.
_UNMEASURED = 100.0
#: How often all values are raised by a step, if the first instance is too small to measure anything.
_CLIMBS = 2


def plan_trials(
    least: Point,
    top: Point,
    is_valid: Callable[[Point], bool],
    kept: Mapping[int, int],
    faults: Collection[int] = (),
) -> Plan[None]:
    """Yield ever larger instances between `least` and `top`, the requested one.

    A dimension goes below its `kept` position only if nothing else helps. The `faults` come last.
    """
    point = bottom = _find_bottom(least, top, is_valid)
    if bottom == top:
        return
    for dimension, highest in kept.items():
        candidates = (move(point, dimension, position) for position in range(highest, -1, -1))
        point = next(filter(is_valid, candidates), point)

    # Begin with the kept positions. If that is too large, insist on the smallest instance.
    work = FIRST_WORK
    size = None
    if point not in (bottom, top):
        size = yield point, work
    if not (size and size.is_finished):
        point = bottom
        size = yield point, work
        while size and size.needs_work:
            work *= 2
            size = yield point, work

    # Leave an instance that is too small to measure anything.
    for _ in range(_CLIMBS):
        above = tuple(min(position + 1, most) for position, most in zip(point, top, strict=True))
        if size and size.is_degenerate and above != top:
            larger = yield above, work
            if larger and larger.is_finished:
                point = above
                size = larger

    factors = [_UNMEASURED] * len(top)
    if size is not None:
        if not size.is_finished:
            return
        point, factors = yield from _raise_each(point, size, top, work, faults)
    yield from _bisect(_list_chain(point, top, factors), work)


def move(point: Point, dimension: int, position: int) -> Point:
    """Return an instance with another value in one dimension."""
    return (*point[:dimension], position, *point[dimension + 1 :])


def _find_bottom(least: Point, point: Point, is_valid: Callable[[Point], bool]) -> Point:
    """Lower each value as far as the spec accepts. An assumption may relate it to a later one."""
    if is_valid(least):
        return least
    before = None
    while before != point:
        before = point
        for dimension in range(len(point)):
            lower = (
                move(point, dimension, position)
                for position in range(least[dimension], point[dimension])
            )
            point = next(filter(is_valid, lower), point)
    return point


def _raise_each(
    point: Point, size: Size, top: Point, work: float, faults: Collection[int]
) -> Plan[tuple[Point, list[float]]]:
    """Measure one step in each dimension, and return the largest cheap instance among them.

    Each constant is raised alone, which keeps that quick. Faults matter only where nodes interact, so
    they are added one by one to the constant that gave the most states.
    """
    factors = [_UNMEASURED] * len(top)
    best_point = point
    best_size = size
    best_factor = 0.0
    for dimension, highest in enumerate(top):
        is_fault = dimension in faults
        if is_fault:
            point = best_point
            size = best_size
        above = move(point, dimension, point[dimension] + 1)
        if point[dimension] >= highest or above == top:
            continue
        larger = yield above, work
        if larger is None:
            continue

        factor = compare_sizes(size, larger)
        if factor and factor.is_exact:
            factors[dimension] = max(1.0, factor.value)
        if larger.is_cheap and (is_fault or factors[dimension] > best_factor):
            best_point = above
            best_size = larger
            best_factor = factors[dimension]
    return best_point, factors


def _list_chain(point: Point, top: Point, factors: Sequence[float]) -> list[Point]:
    """Return the instances in between, raising the values so that each multiplies the states equally."""
    steps = []
    for dimension, factor in enumerate(factors):
        for position in range(point[dimension] + 1, top[dimension] + 1):
            log_growth = (position - point[dimension]) * math.log(factor)
            steps.append((log_growth, position, dimension))

    chain = []
    for _, position, dimension in sorted(steps):
        point = move(point, dimension, position)
        chain.append(point)
    return chain[:-1]  # the last is the requested instance


def _bisect(chain: list[Point], work: float) -> Plan[None]:
    """Climb the chain. An instance that ran out of work is tried again once the smaller ones are done."""
    stride = len(chain)
    while chain:
        stride = math.ceil(min(stride, len(chain) / 2))
        size = yield chain[stride - 1], work
        if size is None:  # the spec rejects these values
            del chain[stride - 1]
        elif size.is_finished:  # the smaller ones would add nothing
            del chain[:stride]
        elif not size.needs_work:  # more work helps neither this one nor the larger ones
            del chain[stride - 1 :]
        elif stride > 1:
            stride //= 2
        else:
            work *= 2
