"""Writes the auxiliary invariants of k-induction in the terms of the spec, once for each symmetric family."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping

from dsmc.ir import system as y
from dsmc.ir.show import show
from dsmc.search.invariants.preparation import find_step_symmetry
from dsmc.search.invariants.symmetry import list_name_generators
from dsmc.smt import scalar as sc
from dsmc.smt.candidates import Between, Candidate, Never, NeverMore, holds
from dsmc.smt.features import View, Views
from dsmc.smt.steps import Steps
from dsmc.smt.values import Fresh
from dsmc.smt.wording import Glossary, Lemma, Phrase, build_lemma
from dsmc.smt.workspace import new_workspace

_NUMBERED_NAME = re.compile(r"[A-Za-z_][\w.]*?\.\d+")


@new_workspace()
def write_candidates(system: y.System, candidates: Iterable[Candidate]) -> list[Lemma]:
    """Return the families of some proved candidates, apart from those that the types imply."""
    state = Steps(system, Fresh()).any_state("")
    view = Views(system).of(state)
    glossary = Glossary(system.variables, state)
    # A candidate is identified by the texts of its phrases, which a renaming turns into another's.
    ungrouped = {}
    for candidate in candidates:
        if holds(candidate, view) is not True:
            phrases = _list_excluded(candidate, view, glossary)
            ungrouped[frozenset(phrase.text for phrase in phrases)] = phrases

    renamings = list(_list_renamings(system))
    lemmas = []
    while ungrouped:
        first = next(iter(ungrouped))
        phrases = ungrouped.pop(first)
        family = [first]
        for member in family:  # the list grows until it is closed under the renamings
            for renaming in renamings:
                image = _rename(member, renaming)
                if ungrouped.pop(image, None):
                    family.append(image)
        lemmas.append(build_lemma(phrases, len(family)))
    return lemmas


def _list_renamings(system: y.System) -> Iterator[dict[str, str]]:
    """Yield the generators of a system's symmetry, as maps between names such as `Node.1`."""
    for permutation in list_name_generators(find_step_symmetry(system).group):
        yield {
            show(name_type, old): show(name_type, new)
            for name_type, order in permutation.items()
            for old, new in enumerate(order)
        }


def _rename(texts: frozenset[str], names: Mapping[str, str]) -> frozenset[str]:
    return frozenset(_NUMBERED_NAME.sub(lambda m: names.get(m[0], m[0]), text) for text in texts)


def _list_excluded(candidate: Candidate, view: View, glossary: Glossary) -> list[Phrase]:
    """Return the conditions of which a candidate says that they are never true together."""
    match candidate:
        case Never(literals):
            truths = (sc.same(view.conditions[n], is_true) for n, is_true in literals)
            return [phrase for truth in truths for phrase in glossary.list_phrases(truth)]
        case Between(number, low, high):
            places = [glossary.locate_number(view.numbers[number])]
            text = f"{places[0].text} in {low}..{high}"
        case NeverMore(less, more):
            places = [glossary.locate_number(view.numbers[n]) for n in (less, more)]
            text = " <= ".join(place.text for place in places)
    return [Phrase(f"not ({text})", text, places=tuple(places))]
