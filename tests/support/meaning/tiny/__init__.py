"""Generates tiny specs in which two constructs meet. `table.py` describes the fragments.

The even seeds go through all pairs of constructs, and the odd ones through the themes. Statements are nested
in each other where the language allows it, and otherwise share variables and messages. A seed gives the same
spec until the tables change.
"""

from __future__ import annotations

import functools
from contextlib import suppress
from dataclasses import dataclass
from itertools import combinations_with_replacement
from random import Random

from tests.support.meaning.tiny.draft import Draft, Misfit
from tests.support.meaning.tiny.layout import lay_out
from tests.support.meaning.tiny.table import CONSTRUCTS, THEMES

#: After the first number of attempts, statements may go to different places.
_NESTED_ATTEMPTS, _ATTEMPTS = 60, 200
#: The chance of each further construct of a kind, besides the pair.
_EXTRAS = {"statement": (0.7, 0.3), "place": (0.15,), "setting": (0.3,), "fault": (0.3,)}
_KINDS = {
    kind: [name for name, one in CONSTRUCTS.items() if one.kind == kind]
    for kind in (*_EXTRAS, "property")
}


@dataclass(frozen=True)
class TinySpec:
    text: str
    constructs: frozenset[str]


def is_feasible(first, second):
    """Is there a spelling of each construct that does not rule out the other?"""

    def excludes(one, other):
        return not set(one.get_words("unless")).isdisjoint(other.get_words("fact"))

    return any(
        not excludes(one, other) and not excludes(other, one)
        for one in CONSTRUCTS[first].spellings
        for other in CONSTRUCTS[second].spellings
    )


@functools.cache
def list_pairs():
    """Return the feasible pairs of constructs, shuffled so that any range of seeds is a fair sample."""
    pairs = [pair for pair in combinations_with_replacement(CONSTRUCTS, 2) if is_feasible(*pair)]
    Random(0).shuffle(pairs)
    return pairs


def generate(seed, pair=None):
    """Return the spec of a seed. Raises `Misfit` if the tables cannot put its constructs together."""
    rng, pairs, themes = Random(seed), list_pairs(), list(THEMES.values())
    for attempt in range(_ATTEMPTS):
        if pair or seed % 2 == 0:
            names = _draw_around(rng, pair or pairs[seed // 2 % len(pairs)])
        else:
            names = _draw_theme(rng, themes[seed // 2 % len(themes)])
        with suppress(Misfit):
            return _compose(rng, names, is_nested=attempt < _NESTED_ATTEMPTS)
    raise Misfit(seed, pair)


def _draw_around(rng, pair):
    names = list(pair)
    for kind, chances in _EXTRAS.items():
        names += [rng.choice(_KINDS[kind]) for chance in chances if rng.random() < chance]
    names += rng.sample(_KINDS["property"], rng.choice((1, 2, 2, 3)))
    return rng.sample(names, len(names))


def _draw_theme(rng, theme):
    names = [rng.choice(row.get_words("with")) for row in theme.spellings]
    return [*names, rng.choice(_KINDS["property"])]


def _compose(rng, names, *, is_nested):
    draft, chosen = Draft(rng), {kind: [] for kind in _KINDS}
    for name in list(names):
        _choose(draft, name, names, chosen)
    if not chosen["place"] or not (is_nested or chosen["place"][1:]):
        names.append(rng.choice([*_KINDS["place"], *["process"] * 6]))
        _choose(draft, names[-1], names, chosen)
    for spelling in chosen["setting"]:
        draft.add(spelling)
    _add_code(draft, chosen["place"], chosen["statement"], is_nested=is_nested)
    for spelling in (*chosen["fault"], *chosen["property"]):
        draft.declare_names()
        draft.add(spelling)
    draft.declare_names()
    return TinySpec(lay_out(draft), frozenset(names))


def _choose(draft, name, names, chosen):
    """Draw a spelling of a construct, after one of the constructs that it needs."""
    spelling = draft.choose(CONSTRUCTS[name])
    companions = spelling.get_words("with")
    if companions and set(companions).isdisjoint(names):
        names.append(draft.rng.choice(companions))
        _choose(draft, names[-1], names, chosen)
    chosen[CONSTRUCTS[name].kind].append(spelling)


def _add_code(draft, places, statements, *, is_nested):
    """Nest the statements in the first place, or divide them between the first two."""
    draft.rng.shuffle(places)
    cut = len(statements) if is_nested else draft.rng.randint(0, len(statements))
    shares = [statements[:cut], statements[cut:]]
    for place in places:
        draft.add(place, inner=shares.pop(0) if shares else ())
