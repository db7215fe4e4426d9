"""Changes the random state of a trial, so that a condition probably gets a wanted value.

Few random states satisfy a guard or a premise. These heuristics only choose which states are tried: every
value that they write is within its type, so they cannot cause a false alarm.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress

from dsmc.base.frozen import replace
from dsmc.checker.audit.trial import Obstacle, Point, Trial
from dsmc.ir import expr as x
from dsmc.ir import types as t
from dsmc.ir.build import conj, implies
from dsmc.ir.evaluate import make, members
from dsmc.ir.ops import Op, RangeError

#: How often random parts of a condition are drawn again.
_REDRAWS = 4


def steer(trial: Trial, obstacle: Obstacle) -> None:
    """Try to remove an obstacle."""
    at = Point(dict(obstacle.at.written), dict(obstacle.at.names))
    _Steering(trial, at).steer(obstacle.e, obstacle.wanted)


class _Steering:
    def __init__(self, trial: Trial, at: Point) -> None:
        self._trial, self._at, self._random = trial, at, trial.random

    def steer(self, e: x.Expr, wanted: bool) -> None:
        match e:
            case x.Apply(Op.NOT, (inner,)):
                self.steer(inner, not wanted)
            case x.Apply(Op.AND | Op.OR | Op.IMPLIES as op) if wanted is (op is Op.AND):
                for operand in _list_operands(e, wanted):
                    self.steer(*operand)
            case _ if self._trial.test(e, self._at) is not wanted:
                with suppress(RangeError):
                    if self._solve(e, wanted):
                        return
                self._redraw(e, wanted)

    def _solve(self, e: x.Expr, wanted: bool) -> bool:
        """Follow the form of a condition. False if that gives no way."""
        match e:
            case x.Apply(Op.AND | Op.OR | Op.IMPLIES):
                self.steer(*self._random.choice(list(_list_operands(e, wanted))))
            case x.Fold(x.Quantifier.EXISTS | x.Quantifier.FORALL):
                self._steer_quantifier(e, wanted)
            case x.Apply(Op.EQ | Op.NE as op, sides) if wanted is (op is Op.EQ):
                pairs = self._random.sample((sides, sides[::-1]), 2)
                return any(self._copy(source, place) for source, place in pairs)
            case x.Apply(Op.IN | Op.CONTAINS | Op.BAG_HAS, (element, among)):
                return self._set_member(element, among, wanted)
            case _:
                return self._write(e, wanted)
        return True

    def _steer_quantifier(self, e: x.Fold, wanted: bool) -> None:
        (first, *rest), names = e.binders, self._at.names
        inner = replace(e, binders=tuple(rest)) if rest else e.body
        is_existential = e.quantifier is x.Quantifier.EXISTS
        body = conj(first.where, inner) if is_existential else implies(first.where, inner)
        elements = self._trial.list_candidates(first.domain, self._at)
        needs_witness = wanted is is_existential
        if needs_witness:
            elements = [self._random.choice(elements) if elements else self._trial.draw(first.type)]
        for names[first.name] in elements:
            self.steer(body, wanted)
            if needs_witness:
                self._set_member(x.Local(first.name, first.type), first.domain, True)

    def _copy(self, source: x.Expr, place: x.Expr) -> bool:
        value = self._trial.value(source, self._at)
        return _belongs(value, source.type, place.type) and self._write(place, value)

    def _set_member(self, element: x.Expr, among: x.Expr, wanted: bool) -> bool:
        value, of = self._trial.value(element, self._at), among.type
        if not (_is_place(among) and _belongs(value, element.type, t.parts(of)[0])):
            return False
        others = [one for one in members(of, self._trial.value(among, self._at)) if one != value]
        elements = [value, *others] if wanted else others
        return self._write(among, make(of, elements[: getattr(of, "bound", None)]))

    def _redraw(self, e: x.Expr, wanted: bool) -> None:
        places = list(self._list_places(e))
        for _ in range(_REDRAWS if places else 0):
            place = self._random.choice(places)
            with suppress(RangeError):
                self._write(place, self._trial.draw(place.type))
            if self._trial.test(e, self._at) is wanted:
                return

    def _list_places(self, e: x.Expr, hidden: frozenset[str] = frozenset()) -> Iterator[x.Expr]:
        """The places that an expression reads, without those that need the `hidden` names."""
        self._trial.work += 1
        if isinstance(e, x.Fold | x.Let):
            hidden = hidden.union(x.bound_in(e))
        if isinstance(e, x.Local) and e.name in self._trial.definitions:
            defined = self._trial.definitions[e.name]
            yield from () if e.name in hidden else self._list_places(defined, hidden | {e.name})
        elif _is_place(e) and not (hidden and hidden & x.free_names(e)):
            yield e
            if isinstance(e, x.Field) and isinstance(e.of.type, t.Option | t.Message):
                yield e.of  # it may have another case
        else:
            for child in x.children(e):
                yield from self._list_places(child, hidden)

    def _write(self, place: x.Expr, value: t.Value) -> bool:
        """Set a place in the state at the start, and at the obstacle. False if that is not possible."""
        trial, at = self._trial, self._at
        match trial.update(place, value, Point({}, at.names)):
            case x.Global(name, _, old), whole:
                (trial.before if old else trial.start)[name] = whole
                if name in at.written and not old:
                    at.written[name] = trial.update(place, value, at)[1]
                    self._write_source(name, place.type, value)
            case x.Local(name) as local, whole if name not in at.names:
                trial.free[local] = whole
            case x.Local(name) as local, whole if name not in trial.definitions:
                at.names[name] = trial.picked[local] = whole
            case _:
                return False
        return True

    def _write_source(self, variable: str, of: t.Type, value: t.Value) -> None:
        """If the run has copied a place into a variable, set that place too."""
        source, at = self._trial.assigned[variable]
        if source.type == of and _is_place(source):
            _Steering(self._trial, Point({}, dict(at.names)))._write(source, value)


def _list_operands(e: x.Expr, wanted: bool) -> Iterator[tuple[x.Expr, bool]]:
    """The operands of a chain of `and` or `or`, each with the value that works towards the wanted one."""
    assert isinstance(e, x.Apply)
    first, second = e.args
    if isinstance(first, x.Apply) and first.op is e.op is not Op.IMPLIES:
        yield from _list_operands(first, wanted)
    else:
        yield first, wanted is not (e.op is Op.IMPLIES)
    yield second, wanted


def _is_place(e: x.Expr) -> bool:
    match e:
        case x.Apply(Op.GET, (whole, _)) | x.Field(whole):
            return _is_place(whole)
    return isinstance(e, x.Global | x.Local)


def _belongs(value: t.Value, source: t.Type, target: t.Type) -> bool:
    if isinstance(target, t.Int):
        return bool(target.low <= value <= target.high)
    return source == target
