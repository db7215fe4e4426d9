"""Writes simple conditions on a symbolic state in the terms of the spec."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import NamedTuple

from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.names import DUE, shown
from dsmc.ir.show import show
from dsmc.smt import scalar as sc
from dsmc.smt import terms
from dsmc.smt import values as v
from dsmc.smt.scalar import Scalar, Truth
from dsmc.smt.steps import State
from dsmc.smt.values import Symbolic


class Lemma(NamedTuple):
    """An auxiliary invariant as text. It stands for so many `instances`, which differ by a renaming."""

    text: str
    instances: int
    is_proved: bool = True


class Phrase(NamedTuple):
    """A condition and its negation. One that `is_negative` reads better as the latter."""

    text: str
    opposite: str
    is_negative: bool = False

    def negate(self) -> Phrase:
        """Return the negation."""
        return Phrase(self.opposite, self.text, not self.is_negative)


class _Entry(NamedTuple):
    """A scalar is the value or the case of a place, or it says how often that has an `element`."""

    place: str
    type: t.Type
    element: str = ""


def write_exclusion(phrases: Iterable[Phrase]) -> str:
    """Return the implication which says that some conditions are never true together."""
    ordered = sorted(dict.fromkeys(phrases), key=lambda one: one.is_negative)
    count = sum(not one.is_negative for one in ordered[:-1])
    premises = " and ".join(one.text for one in ordered[:count])
    conclusions = " or ".join(one.opposite for one in ordered[count:])
    return f"{premises} implies {conclusions}" if premises else conclusions


def describe_message(of: t.Record, message: t.Value, bag: str) -> tuple[str, str]:
    """Return the pattern of a message, and the part of a bag that has its ends. None matches all."""
    fields = zip(of.fields, message[1:], strict=True)
    sender, receiver, *content = (
        "due: " * (name == DUE) + ("_" if value is None else show(part, value))
        for (name, part), value in fields
    )
    pattern = f"{of.carries}({', '.join(content)})" if content else of.carries
    ends = [f"{end}: {node}" for end, node in (("from", sender), ("to", receiver)) if node != "_"]
    return pattern, f"{bag}({', '.join(ends)})" if ends else bag


def describe_membership(element: str, place: str) -> Phrase:
    """Return the phrase which says that a collection has an element."""
    return Phrase(f"{element} in {place}", f"{element} not in {place}")


def _conjoin(phrases: Iterable[Phrase]) -> Phrase:
    text = " and ".join(one.text for one in phrases)
    return Phrase(f"({text})", f"not ({text})")


class Glossary:
    """The place in the spec of each scalar of an arbitrary state."""

    def __init__(self, variables: Sequence[y.Variable], state: State) -> None:
        self._entries: dict[Scalar, _Entry] = {}
        for one in variables:
            if one.owner and isinstance(one.type, t.Map):
                for node, value in enumerate(state[one.name]):
                    place = f"{show(one.owner, node)}.{shown(one.short_name)}"
                    self._add(place, one.type.value, value)
            else:
                self._add(shown(one.name), one.type, state[one.name])

    def _add(self, place: str, of: t.Type, value: Symbolic) -> None:
        match of:
            case t.Set(element):
                self._add(f"{place}.len", t.Int(0, len(value)), sc.total(map(sc.counted, value)))
                for member, flag in zip(v.universe(element), value, strict=True):
                    self._entries[flag] = _Entry(place, of, show(element, member))
            case t.Bag(element):
                for member, count in zip(v.list_counted(element), value, strict=True):
                    text, bag = show(element, member), place
                    if isinstance(element, t.Record) and element.carries:
                        text, bag = describe_message(element, member, "network")
                    self._entries[count] = _Entry(bag, of, text)
            case t.Map(key, entry):
                for index, part in zip(v.universe(key), value, strict=True):
                    self._add(f"{place}[{show(key, index)}]", entry, part)
            case t.Seq(element):
                self._add(f"{place}.len", t.Int(0, len(value[1])), value[0])
                for position, part in enumerate(value[1]):
                    self._add(f"{place}[{position}]", element, part)
            case t.Option() | t.Tuple() | t.Record() | t.Message():
                self._entries[value[0]] = _Entry(place, of)
                for (_, fields), parts in zip(t.cases(of), value[1], strict=True):
                    for (name, field), part in zip(fields, parts, strict=True):
                        suffix = "?" if isinstance(of, t.Option) else f".{shown(name)}"
                        self._add(place + suffix, field, part)
            case _:
                self._entries[value] = _Entry(place, of)

    def name_number(self, number: Scalar) -> str:
        """Return the expression for an integer of the state, or for the size of one of its sets."""
        if sc.known(number):
            return str(number)
        place, _, element = self._entries[number]
        return f"count(m for m in {place} if m == {element})" if element else place

    def list_phrases(self, truth: Truth) -> list[Phrase]:
        """Describe the conjuncts of a condition that compares scalars of the state with constants."""
        parts = truth.parts if isinstance(truth, terms.And) else (truth,)
        return [self._describe(part) for part in parts]

    def describe_values(self, exists: Truth, name: Scalar, values: Sequence[int]) -> Phrase:
        """Describe that a scalar exists and has one of some values."""
        place, of, _ = self._entries[name]
        texts = (of.kinds[n].name if isinstance(of, t.Message) else show(of, n) for n in values)
        phrase = describe_membership(place, f"{{{', '.join(texts)}}}")
        return phrase if exists is True else _conjoin([*self.list_phrases(exists), phrase])

    def _describe(self, truth: Truth) -> Phrase:
        match truth:
            case bool():
                return Phrase(show(t.BOOL, truth), show(t.BOOL, not truth))
            case terms.Not((terms.Equal((name, value)),)) if name.ends == (value, value + 1):
                return self._describe_equation(name, value + 1)
            case terms.Not((part,)):
                return self._describe(part).negate()
            case terms.And():
                return _conjoin(self.list_phrases(truth))
            case terms.Equal((name, value)):
                return self._describe_equation(name, value)
            case terms.AtMost((name, value)):
                number = self.name_number(name)
                return Phrase(f"{number} <= {value}", f"{number} >= {value + 1}", is_negative=True)
            case _:
                place, _, element = self._entries[truth]
                return (
                    describe_membership(element, place)
                    if element
                    else Phrase(place, f"not {place}")
                )

    def _describe_equation(self, name: Scalar, value: int) -> Phrase:
        place, of, element = self._entries[name]
        if element:  # a count is only compared with zero
            return describe_membership(element, place).negate()
        if isinstance(of, t.Option):
            is_some = Phrase(f"{place} != none", f"{place} == none")
            return is_some if value else is_some.negate()
        if isinstance(of, t.Message):
            kind = of.kinds[value].name
            return Phrase(f"{place} is {kind}", f"not ({place} is {kind})")
        if isinstance(of, t.Int) and value == name.ends[0]:
            return Phrase(f"{place} == {value}", f"{place} >= {value + 1}", is_negative=True)
        return Phrase(f"{place} == {show(of, value)}", f"{place} != {show(of, value)}")
