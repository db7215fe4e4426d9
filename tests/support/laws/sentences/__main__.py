"""Prints every form of sentence, by category."""

from tests.support.laws.sentences.reading import FORMS

print(*FORMS, sep="\n")  # noqa: T201
