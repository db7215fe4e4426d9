"""Lets Z3 confirm that some lemmas are an inductive invariant, and that it implies some properties.

It uses nothing of the learner but the lemmas. It assumes every renaming of a lemma and shows that one is
preserved, which is enough because a renamed step of a system is a step too. The invariants of the spec
that it assumes need no symmetry: the states within some number of steps are closed under renaming.
"""

from __future__ import annotations

import functools
from collections.abc import Collection, Iterator, Sequence

from dsmc.search.invariants.atoms import Cube, Test, Vocabulary
from dsmc.search.invariants.budget import DeclinedError, spend
from dsmc.search.invariants.encoding import Encoding
from dsmc.search.invariants.stated import StatedInvariants
from dsmc.smt import scalar as sc
from dsmc.smt.clauses import ClauseSolver
from dsmc.smt.runs import Move
from dsmc.smt.scalar import Truth


class RejectedError(DeclinedError):
    """Z3 has found a counterexample to what the learner claims."""


def confirm(
    encoding: Encoding,
    vocabulary: Vocabulary,
    orbits: Sequence[Sequence[Cube]],
    properties: Collection[int],
    stated: StatedInvariants | None = None,
) -> None:
    """Raise `RejectedError` unless no reachable state decides a property.

    Each orbit has all renamings of one lemma. The properties must include `no_range_error`, because
    that covers the bounds of the encoding. Those that are `stated` serve as lemmas too.
    Raises `GaveUp` if Z3 does not know.
    """
    every = [cube for orbit in orbits for cube in orbit]
    now = encode_atoms(encoding, vocabulary, every)
    stated = stated or StatedInvariants(encoding)
    assumed = {n: condition for n, condition in stated.conditions.items() if n in properties}
    at_start = ClauseSolver(encoding.facts, spend)
    in_invariant = ClauseSolver([*encoding.facts, *assumed.values()], spend)
    in_invariant.exclude(now, every)

    def refute(condition: Truth, action: int | None, what: str) -> None:
        if action != -1 and stated.has_refuted(condition, assumed):
            return
        if (at_start if action == -1 else in_invariant).is_possible(condition):
            raise RejectedError(f"Z3 rejected the invariant: {what}")

    for move in encoding.moves:
        cubes = every if move.action < 0 else [orbit[0] for orbit in orbits]
        entered = sc.either(_list_entered(vocabulary, cubes, now, move))
        what = "it is not initially true" if move.action < 0 else "a step does not preserve it"
        refute(sc.both((move.chosen, entered)), move.action, what)
    for number in sorted(properties):
        prop = encoding.system.properties[number]
        ways = stated.breaches[number] if number in assumed else encoding.list_violations(prop)
        for condition, action in ways:
            refute(condition, action, f"it does not imply `{prop.name}`")


def encode_atoms(
    encoding: Encoding, vocabulary: Vocabulary, cubes: Sequence[Cube]
) -> dict[int, Truth]:
    """Return when each atom of some cubes is true in the state of an encoding."""

    @functools.cache
    def encode(atom: int) -> Truth:
        if pattern := vocabulary.patterns.get(atom):
            return sc.either(map(encode, pattern.members))
        now = vocabulary.evaluate(atom, encoding.state)
        return sc.either((sc.flag(f"sent.{atom}"), now)) if _is_past(vocabulary, atom) else now

    return {atom: encode(atom) for atom in sorted({abs(one) for cube in cubes for one in cube})}


def _is_past(vocabulary: Vocabulary, atom: int) -> bool:
    return vocabulary.atoms[atom].test is Test.WAS_SENT


def _list_entered(
    vocabulary: Vocabulary, cubes: Sequence[Cube], now: dict[int, Truth], move: Move
) -> Iterator[Truth]:
    """Yield when a move ends in each cube that it can affect."""
    is_start, after = move.action < 0, {}
    for atom in dict.fromkeys(abs(literal) for cube in cubes for literal in cube):
        after[atom] = vocabulary.evaluate(atom, move.way.state)
        if _is_past(vocabulary, atom) and not is_start:
            after[atom] = sc.either((now[atom], after[atom]))
    for cube in cubes:
        if is_start or any(after[abs(one)] is not now[abs(one)] for one in cube):
            yield sc.both(after[one] if one > 0 else sc.negated(after[-one]) for one in cube)
