"""Declares forms of sentences by templates, and parses a text into them.

| In a template | Matches | The checker gets |
|---|---|---|
| `{node}`, `{code}`, … | One of the `TOKENS` | Its text without backticks, or the number |
| `{fact}`, … | A form of the `Category` with that name | A `Clause`, which it must call |
| `{node+}` | Several, as in `a, b and c` | A tuple |
| `<is|was>` | One of these texts | That text |
| `[ of {node}]` | This or nothing | None for each part that is absent |
"""

from __future__ import annotations

import functools
import re
from collections.abc import Callable
from typing import NamedTuple

_NAME = r"[A-Za-z_]\w*(?:\.\w+)*'*(?<!'(?=s))"
_SEPARATORS = ("; ", ", ", " and ", " or ", ", and ", ", but ", ", then ", " waits for ")
_ELEMENT = re.compile(r"\{\w+\+?\}|<[^>]*>|\[[^\]]*\]|[^{<\[]+")


def _match(pattern, convert=str):
    compiled = re.compile(pattern)

    def scan(text, start):
        if found := compiled.match(text, start):
            yield found.end(), convert(found[0])

    return scan


def _scan_value(text, start, stop=" `"):
    """Yield each text with balanced brackets that has no `stop` character outside them."""
    depth = 0
    for end in range(start, len(text) + 1):
        letter = text[end : end + 1]
        if not depth and letter in " ,;:.)'`" and end > start and text[end - 1] not in ",;: ":
            yield end, text[start:end]
        depth += (letter in "([{") - (letter in ")]}")
        if depth < 0 or (not depth and letter in stop):
            return


def _scan_term(text, start):
    yield from TOKENS["code" if text.startswith("`", start) else "value"](text, start)


TOKENS = {
    "n": _match(r"\d+(?:,\d{3})*", lambda text: int(text.replace(",", ""))),
    "name": _match(_NAME),
    "node": _match(_NAME),
    "thread": _match(rf"{_NAME}(?: \([^()]*\))?"),
    "client": _match(
        rf"the client|the system|the initial state|its own|(?:0|{_NAME})(?: \([\w. ]+\))*(?:[/#]\d+)*"
    ),
    "place": _match(r"line \d+|[\w./-]+:\d+"),
    "code": _match(r"`[^`]*`", lambda text: text[1:-1]),
    "value": _scan_value,
    "term": _scan_term,  # code, which needs backticks only if it has spaces
    "expression": functools.partial(_scan_value, stop=",;:`"),  # code without backticks
    "rest": _match(r".+"),
}
CATEGORIES = {}


class Form(NamedTuple):
    category: str
    template: str
    check: Callable

    def __str__(self):
        return f"{self.category}: {self.template}"


class Clause(NamedTuple):
    """A text that has a form. Calling it runs the checker, with the parts of the text as last arguments."""

    form: Form
    parts: tuple

    def __call__(self, *subjects):
        return self.form.check(*subjects, *self.parts)


def list_forms(part):
    """Yield the forms of all clauses in a part of a text."""
    if isinstance(part, Form):
        yield part
    elif isinstance(part, tuple):
        for inner in part:
            yield from list_forms(inner)


class Category:
    """The forms that may stand in one place. `@category(template, …)` adds forms with their checker."""

    def __init__(self, name):
        self.name, self.forms = name, []
        CATEGORIES[name] = self

    def __call__(self, *templates):
        def register(check):
            self.forms += [Form(self.name, template, check) for template in templates]
            return check

        return register

    def parse(self, text):
        """Return a clause for each way to read a whole text."""
        found = _Parser(text).read(f"{{{self.name}}}", 0)
        return [clause for end, (clause,) in found if end == len(text)]


def check_all(subject, *parts):
    """The checker of a form that only joins clauses and lists of them."""
    lists = ([part] if isinstance(part, Clause) else part for part in parts if part)
    return all(clause(subject) for clauses in lists for clause in clauses)


@functools.cache
def _split(template):
    return _ELEMENT.findall(template)


class _Parser:
    def __init__(self, text):
        self._text, self._found = text, {}

    def read(self, template, start):
        """Return the end and the parts of each match of a template."""
        matches = [(start, ())]
        for element in _split(template):
            matches = [
                (end, parts + more)
                for position, parts in matches
                for end, more in self._read_element(element, position)
            ]
            if not matches:
                break
        return matches

    def _read_element(self, element, start):
        inner, text = element[1:-1], self._text
        match element[0]:
            case "[":
                absent = (None,) * sum(one[0] in "{<" for one in _split(inner))
                return [*self.read(inner, start), (start, absent)]
            case "<":
                words = (word for word in inner.split("|") if text.startswith(word, start))
                return [(start + len(word), (word,)) for word in words]
            case "{":
                if (inner, start) not in self._found:
                    self._found[inner, start] = list(self._read_part(inner, start))
                return [(end, (part,)) for end, part in self._found[inner, start]]
        return [(start + len(element), ())] if text.startswith(element, start) else []

    def _read_part(self, name, start):
        if name.endswith("+"):
            template = f"{{{name[:-1]}}}[<{'|'.join(_SEPARATORS)}>{{{name}}}]"
            for end, (first, _, rest) in self.read(template, start):
                yield end, (first, *(rest or ()))
        elif name in TOKENS:
            yield from TOKENS[name](self._text, start)
        else:
            for form in CATEGORIES[name].forms:
                for end, parts in self.read(form.template, start):
                    yield end, Clause(form, parts)
