"""Writes learnt lemmas in the terms of the spec."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from itertools import groupby

from dsmc.ir import types as t
from dsmc.search.invariants.atoms import Cube, Test, Vocabulary
from dsmc.search.invariants.encoding import Encoding
from dsmc.smt import scalar as sc
from dsmc.smt.wording import (
    Glossary,
    Lemma,
    Phrase,
    Place,
    build_lemma,
    describe_membership,
    describe_message,
    write_exclusion,
)


class LemmaWriter:
    """Writes the lemmas over one vocabulary."""

    def __init__(self, encoding: Encoding, vocabulary: Vocabulary) -> None:
        self._state, self._vocabulary = encoding.state, vocabulary
        self._glossary = Glossary(encoding.system.variables, encoding.state)

    def write(self, cube: Cube) -> str:
        """Return the condition that excludes a cube."""
        return write_exclusion(self._list_phrases(cube))

    def _list_phrases(self, cube: Cube) -> list[Phrase]:
        atoms, phrases = self._vocabulary.atoms, list[Phrase]()
        for _, group in groupby(sorted(cube, key=abs), key=lambda one: atoms[abs(one)].siblings):
            literals = list(group)
            others = [-n for n in literals if n < 0 and atoms[-n].test is Test.EQUALS]
            if len(others) > 1:
                exists, scalar = self._vocabulary.select(others[0], self._state)
                values = [atoms[n].value for n in others]
                phrases.append(self._glossary.describe_values(exists, scalar, values).negate())
                literals = [n for n in literals if -n not in others]
            phrases += (phrase for literal in literals for phrase in self._describe(literal))
        return phrases

    def list_families(self, orbits: Iterable[Sequence[Cube]], *, is_proved: bool) -> list[Lemma]:
        """Return the lemma of each orbit that has the first names, beginning with the short ones."""
        families = []
        for orbit in orbits:
            first = min(orbit, key=lambda cube: sorted(map(abs, cube)))
            families.append(build_lemma(self._list_phrases(first), len(orbit), is_proved=is_proved))
        return sorted(families, key=lambda one: (len(one.text), one.text))

    def _describe(self, literal: int) -> list[Phrase]:
        atom = self._vocabulary.atoms[abs(literal)]
        if atom.test is not Test.WAS_SENT:
            truth = self._vocabulary.evaluate(abs(literal), self._state)
            return self._glossary.list_phrases(truth if literal > 0 else sc.negated(truth))
        channel = self._vocabulary.cells[atom.variable]
        (of,), pattern = t.parts(channel.type), self._vocabulary.patterns.get(abs(literal))
        message = pattern.message if pattern else list(channel.values)[atom.path[0].indices[0]]
        assert isinstance(of, t.Record)
        text, sent = describe_message(of, message, "sent")
        phrase = describe_membership(text, Place(sent, is_internal=True))
        return [phrase if literal > 0 else phrase.negate()]
