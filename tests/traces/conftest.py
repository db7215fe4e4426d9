"""Fails every test of this folder in which code that builds a trace drops the parts of a phrase."""

import sys

import pytest

from dsmc.traces.record.phrases import Phrase
from tests.support.phrases import BUILDERS

#: The operations that make a plain string of a phrase: f-strings and `format`, and `+`.
LOSSY = {
    "__format__": str.__format__,
    "__add__": str.__add__,
    "__radd__": lambda phrase, other: str.__add__(other, phrase),
}


@pytest.fixture(autouse=True)
def lost_parts(monkeypatch):
    """The places at which a phrase with a value, name, step or span became a plain string."""
    places = set()

    def watch(operation):
        def watched(phrase, other):
            caller = sys._getframe(1)
            is_typed = not all(isinstance(part, str) for part in phrase.parts)
            if is_typed and caller.f_code.co_filename.startswith(BUILDERS):
                places.add(f"{caller.f_code.co_filename}:{caller.f_lineno}")
            return operation(phrase, other)

        return watched

    for name, operation in LOSSY.items():
        monkeypatch.setattr(Phrase, name, watch(operation), raising=False)
    yield places
    assert not places, "use `fill`, `join` or `Phrase` here, because a string loses the parts"
