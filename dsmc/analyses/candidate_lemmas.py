"""Writes the auxiliary invariants of k-induction in the terms of the spec, once for each symmetric family."""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping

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
    view, glossary = Views(system).of(state), Glossary(system.variables, state)
    excluded = (
        _list_excluded(one, view, glossary) for one in candidates if holds(one, view) is not True
    )
    waiting = {frozenset(one.text for one in phrases): phrases for phrases in excluded}
    renamings = [
        {
            show(of, old): show(of, new)
            for of, order in names.items()
            for old, new in enumerate(order)
        }
        for names in list_name_generators(find_step_symmetry(system).group)
    ]
    lemmas = []
    while waiting:
        family = [next(iter(waiting))]
        phrases = waiting.pop(family[0])
        for member in family:
            images = (_rename(member, names) for names in renamings)
            family += [image for image in images if waiting.pop(image, None)]
        lemmas.append(build_lemma(phrases, len(family)))
    return lemmas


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
