"""Interprets conditions and steps from one random state, which is drawn as it is read."""

from __future__ import annotations

import functools
from collections.abc import Callable, Hashable
from random import Random
from typing import NamedTuple, TypeAlias

from dsmc.base.frozen import replace
from dsmc.base.limits import poll
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.evaluate import World, evaluate, members
from dsmc.ir.joining import ends_of
from dsmc.ir.names import own
from dsmc.ir.ops import Op, RangeError
from dsmc.ir.random_values import draw_between, draw_value
from dsmc.ir.system import Function
from dsmc.ir.types import rank
from dsmc.ir.width import count_elements, is_wide_domain
from dsmc.smt.steps import is_in
from dsmc.smt.workspace import cache_in_workspace

Values: TypeAlias = dict[str, t.Value]

#: The unit of work is one subexpression, even if a test skips it. A trial is abandoned after this many.
_MOST_WORK = 50_000
#: The name of the observer by which expressions report their work.
_METER = own("meter")
#: The work of starting an evaluation.
_EVALUATION_WORK = 3
#: A choice that was not made before tries this many values.
_CANDIDATES = 4


class AbandonedError(Exception):
    """The trial shows nothing, for example because a loop does not end."""


class Point(NamedTuple):
    """A point in a run: the variables `written` so far, the bound `names`, and the block being left."""

    written: Values
    names: Values
    leaving: str | None = None


class Obstacle(NamedTuple):
    """A trial might have gone further if a condition had had the `wanted` value at a point."""

    e: x.Expr
    wanted: bool
    at: Point


class Trial(World):
    """A random state `start`, with values for free local names and for choices. Runs leave them unchanged.

    Observers are arbitrary functions. `before` is the state of `old` variables, by default `start`.
    """

    def __init__(self, functions: tuple[Function, ...], random: Random) -> None:
        super().__init__(_meter_functions(functions), observe=self._observe)
        self.work = 0
        self.random = random
        self.start: Values = {}
        self.before = self.start
        self.free: dict[x.Local, t.Value] = {}
        #: Mostly, a step acts on the node or the message that the conditions are about.
        self.picked = self.free if random.randrange(4) else {}
        #: The expression of each `let`, and that of the last assignment to each variable.
        self.definitions: dict[str, x.Expr] = {}
        self.assigned: dict[str, tuple[x.Expr, Point]] = {}
        self.obstacles: list[Obstacle] = []
        #: Called before each statement, and before each test of a `while`.
        self.visit: Callable[[s.Statement, Point], None] = lambda *_: None
        self._most_elements = random.choice((1, 2, 3, 8))
        self._default_share = random.choice((0.0, 0.25, 0.5))
        self._observed: dict[Hashable, int] = {}
        self._chosen: set[str] = set()

    def _spend(self, work: int) -> None:
        poll()
        self.work += min(work, _MOST_WORK)
        if self.work > _MOST_WORK:
            raise AbandonedError

    def _observe(self, observer: str, event: int, args: list[t.Value]) -> int:
        if observer == _METER:
            self._spend(event)
            return True
        return self._observed.setdefault((observer, event, *args), self.random.randrange(2))

    # ------------------------------------------------------------ expressions

    def draw(self, of: t.Type) -> t.Value:
        """Return a random value."""
        if t.size(of) == 0:
            raise AbandonedError
        if self.random.random() < self._default_share:
            return t.default(of)
        self._spend(_count_parts(of, self._most_elements))
        return draw_value(of, self.random, self._most_elements)

    def value(self, e: x.Expr, at: Point) -> t.Value:
        """Evaluate an expression. Raises `RangeError`."""
        e, variables, free, work = _meter(e)
        self._spend(work + _EVALUATION_WORK)
        for variable in variables:
            state = self.before if variable.old else self.start
            if variable.name not in state:
                state[variable.name] = self.draw(variable.type)
        names = at.names
        for local in free:
            if local.name not in names:
                if local not in self.free:
                    self.free[local] = self.draw(local.type)
                names = {**names, local.name: self.free[local]}
        self.state = {**self.start, **at.written} if at.written else self.start
        self.old = self.before
        return evaluate(e, self, names)

    def test(self, e: x.Expr, at: Point) -> bool | None:
        """Evaluate a condition. None stands for a range error."""
        try:
            return bool(self.value(e, at))
        except RangeError:
            return None

    def update(self, place: x.Expr, value: t.Value, at: Point) -> tuple[x.Expr, t.Value]:
        """Return the expression that a place is a part of, and its value with that part replaced."""
        match place:
            case x.Apply(Op.GET, (whole, key)) if isinstance(whole.type, t.Map):
                index, parts = rank(whole.type.key, self.value(key, at)), self.value(whole, at)
            case x.Field(whole, case, field):
                index, parts = field + 1, self.value(whole, at)
                if parts[0] != case:
                    raise RangeError("the value has another case")
            case _:
                return place, value
        return self.update(whole, (*parts[:index], value, *parts[index + 1 :]), at)

    # ------------------------------------------------------------ statements

    def run(self, step: s.Block) -> Point | None:
        """Return the end of one run, or None if it is blocked. Raises `RangeError`."""
        self._chosen = set()
        return self._run(step, Point({}, {}))

    def is_same(self, first: Values, second: Values) -> bool:
        """Do two sets of assignments to `start` give the same state?"""
        return {**self.start, **first} == {**self.start, **second}

    def _run(self, block: s.Block, at: Point) -> Point | None:
        point = at
        for statement in block:
            if (after := self._execute(statement, point)) is None:
                return None
            point = after
            if point.leaving is not None:
                break
        return point._replace(names=at.names)

    def _execute(self, statement: s.Statement, at: Point) -> Point | None:
        self.visit(statement, at)
        match statement:
            case s.Assign(place, e):
                self.value(place.base, at)  # `is_same` needs its value at the start
                self.assigned[place.base.name] = e, at
                _, value = self.update(place.value, self.value(e, at), at)
                return at._replace(written={**at.written, place.base.name: value})
            case s.Let(name, e):
                self.definitions[name] = e
                return _bind(at, name, self.value(e, at))
            case s.Pick():
                return self._pick(statement, at)
            case s.Choose(branches):
                return self._run(self.random.choice(branches), at) if branches else None
            case s.If(condition, then, orelse):
                is_true = bool(self.value(condition, at))
                if orelse if is_true else then:
                    self.obstacles.append(Obstacle(condition, not is_true, at))
                return self._run(then if is_true else orelse, at)
            case s.For():
                return self._iterate(statement, at)
            case s.While():
                return self._repeat(statement, at)
            case s.Require(condition):
                return at if self._require(condition, at) else None
            case s.Assert(condition):
                self._branch(condition, at)
                return at
            case s.Scoped(name, body):
                end = self._run(body, at)
                return end._replace(leaving=None) if end and end.leaving == name else end
            case s.Leave(name):
                return at._replace(leaving=name)
            case s.Mark():
                return at
            case _:
                raise AssertionError(statement)

    def _branch(self, condition: x.Expr, at: Point) -> bool:
        value = bool(self.value(condition, at))
        self.obstacles.append(Obstacle(condition, not value, at))
        return value

    def _require(self, condition: x.Expr, at: Point) -> bool:
        self.obstacles.append(Obstacle(condition, True, at))  # also if it is undefined
        if value := bool(self.value(condition, at)):
            self.obstacles.pop()
        return value

    def _pick(self, pick: s.Pick, at: Point) -> Point | None:
        """A run repeats the first choice of each name, even if that no longer is in its domain."""
        local, is_whole = x.Local(pick.name, pick.type), pick.domain == x.whole(pick.type)
        is_first = pick.name not in self._chosen
        self._chosen.add(pick.name)
        if is_first and local in self.picked:
            point = _bind(at, pick.name, self.picked[local])
        else:
            elements = [] if is_whole else self.list_candidates(pick.domain, at)
            for _ in range(_CANDIDATES):
                value = self.random.choice(elements) if elements else self.draw(pick.type)
                point = _bind(at, pick.name, value)
                if pick.where == x.TRUE or self.test(pick.where, point):
                    break
            self.picked.setdefault(local, value)
        is_member = is_whole or self._require(is_in(local, pick.domain), point)
        return point if is_member and self._require(pick.where, point) else None

    def list_candidates(self, domain: x.Expr, at: Point) -> list[t.Value]:
        """Return the elements of a domain, or a few random ones if they are too many to list."""
        if is_wide_domain(domain) and count_elements(domain) > t.MAX_DENSE:
            if not (ends := ends_of(domain)):
                return [self.draw(t.parts(domain.type)[0]) for _ in range(_CANDIDATES)]
            low, high = (self.value(end, at) for end in ends)
            if high - low >= t.MAX_DENSE:
                return [draw_between(low, high, self.random) for _ in range(_CANDIDATES)]
        return self._list_elements(domain, at)

    def _list_elements(self, domain: x.Expr, at: Point) -> list[t.Value]:
        return list(members(domain.type, self.value(domain, at)))

    def _iterate(self, loop: s.For, at: Point) -> Point | None:
        point = at
        for element in self._list_elements(loop.domain, at):
            if (after := self._run(loop.body, _bind(point, loop.name, element))) is None:
                return None
            point = after
            if point.leaving is not None:
                break
        return point._replace(names=at.names)

    def _repeat(self, loop: s.While, at: Point) -> Point | None:
        while self._branch(loop.condition, at):
            after = self._run(loop.body, at)
            if after is None or after.leaving is not None:
                return after
            at = after
            self.visit(loop, at)
        return at


def _bind(at: Point, name: str, value: t.Value) -> Point:
    return Point(at.written, {**at.names, name: value})


class _Metered(NamedTuple):
    """An expression with its inputs. It counts the work of its quantifiers as it runs, apart from `work`."""

    e: x.Expr
    variables: tuple[x.Global, ...]
    free: tuple[x.Local, ...]
    work: int


@cache_in_workspace()
def _meter(e: x.Expr) -> _Metered:
    variables: dict[x.Global, None] = {}
    free: dict[x.Local, None] = {}
    size = 0

    def visit(part: x.Expr, bound: frozenset[str]) -> x.Expr:
        nonlocal size
        size = outer = size + 1
        match part:
            case x.Global():
                variables[part] = None
            case x.Local(name) if name not in bound:
                free[part] = None
            case x.Let(name, value, body, of):
                return x.Let(name, visit(value, bound), visit(body, bound | {name}), of)
            case x.Apply(Op.ALL, (), t.Set(element)):
                size += (t.size(element) or 0) // 4
            case x.Fold(quantifier, binders, body, of):
                visited = []
                for binder in binders:
                    domain, bound = visit(binder.domain, bound), bound | {binder.name}
                    visited.append(replace(binder, domain=domain, where=visit(binder.where, bound)))
                body = visit(body, bound)
                metered = (replace(b, where=_charge(size - outer, b.where)) for b in visited)
                return x.Fold(quantifier, tuple(metered), body, of)
        return x.map_children(lambda child: visit(child, bound), part)

    return _Metered(visit(e, frozenset()), tuple(variables), tuple(free), size)


@cache_in_workspace()
def _meter_functions(functions: tuple[Function, ...]) -> dict[str, Function]:
    bodies = ((f, _meter(f.body)) for f in functions)
    return {f.name: replace(f, body=_charge(body.work, body.e)) for f, body in bodies}


def _charge(work: int, e: x.Expr) -> x.Expr:
    """Make each evaluation of an expression report some work to the trial."""
    return x.Cond(x.Observe(_METER, work, (), t.BOOL), e, e, e.type)


@functools.lru_cache(1024)
def _count_parts(of: t.Type, most_elements: int) -> int:
    """Estimate the size of a random value."""
    match of:
        case t.Map(key, value):
            return (t.size(key) or 0) * _count_parts(value, most_elements)
        case t.Set(element) | t.Seq(element) | t.Bag(element):
            return 1 + (most_elements + 1) // 2 * _count_parts(element, most_elements)
        case _:
            return 1 + sum(_count_parts(part, most_elements) for part in t.parts(of))
