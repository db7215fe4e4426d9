"""Expands the templates of `forms` into well-typed code for one place in a draft."""

from __future__ import annotations

import re

from tests.support.generator import forms
from tests.support.generator.draft import Unavailable

_HOLE = re.compile(r"[$@][a-z]+|\b[XY]\b")
_DEPTH = 2
_STORAGE = ("var", "volatile", "stable", "stable")


class Code:
    """Code of an `owner` that sees some local `names`. `readable` replaces the variables in scope."""

    def __init__(self, draft, owner, names=None, readable=None):
        self._draft, self._owner, self._readable = draft, owner, readable
        self._names = names or {}

    def expand(self, template, depth=_DEPTH, **known):
        """Fill the holes of a template. `known` gives variables by type. Raises `Unavailable`."""
        filled = {f"@{of}": name for of, name in known.items()}

        def fill(match):
            hole = match[0]
            if hole in filled:
                return filled[hole]
            if hole in ("$message", "$receiver"):
                filled["$message"], filled["$receiver"] = self._address()
            elif hole == "$role":
                return self._draft.choose([self._owner.name] * bool(self._owner.name))
            elif hole[0] == "$":
                return self._generate(hole[1:], depth)
            else:
                filled[hole] = self._variable(hole[1:]) if hole[0] == "@" else self._draft.name("x")
            return filled[hole]

        if not self._has_self and re.search(r"\b(self|others)\b", template):
            raise Unavailable
        text = _HOLE.sub(fill, template)
        for name, declaration in forms.DEFINITIONS.items():
            if re.search(rf"\b{name}\b", template):
                self._draft.declare(declaration)
        return text

    def declare(self, of, storage=None):
        """Declare a variable of a type in `forms.TYPES`, and return its name."""
        draft, owner = self._draft, self._owner
        text, name = self.expand(forms.TYPES[of].text), draft.name("v")
        start = f"= {self.expand(draft.choose(forms.TYPES[of].values[:2]))}"
        if of == "int" and draft.chance(0.15):
            start = "in 0..1"
        storage = storage or (draft.choose(_STORAGE) if owner.name else "var")
        draft.add(owner, f"{storage} {name}: {text} {start}")
        owner.variables[name] = text
        draft.added.append(name)
        return name

    def declare_changing(self, of):
        """Declare a variable, and add a statement that changes it."""
        draft = self._draft
        name = self.declare(of)
        update = Code(draft, self._owner).expand(draft.choose(forms.UPDATES[of]), 1, **{of: name})
        sites = [site for site in draft.sites if site.owner is self._owner]
        if sites and draft.chance(0.7):
            draft.insert(draft.choose(sites).node.body.span.start + 1, f" {update};")
        else:
            draft.add(self._owner, f"action {draft.name('change')} {{ {update} }}")
        return name

    def write_message(self, kind):
        """A message with random contents."""
        values = [self._value_of(of) for of in self._draft.messages[kind].values()]
        return f"{kind}({', '.join(values)})" if values else kind

    def write_hazard(self):
        """A condition that is true, unless some variable or name has one value: then it is undefined."""
        draft = self._draft
        scope = self._readable or {**draft.top.variables, **self._owner.variables, **self._names}
        name, text = draft.choose(
            one for one in scope.items() if re.fullmatch(r"bool|\d\.\.\d", one[1])
        )
        if text == "bool":
            return f"2 div (if {name} then 0 else 1) >= 0"
        return f"2 div ({name} - {draft.rng.randint(int(text[0]), int(text[-1]))}) != 3"

    @property
    def _has_self(self):
        return self._owner.name and self._readable is None

    def _generate(self, of, depth):
        draft = self._draft
        if of == "step":
            usual, partial = forms.STATEMENTS, forms.PARTIAL_STATEMENTS
        else:
            usual, partial = forms.EXPRESSIONS.get(of, ()), forms.PARTIAL_EXPRESSIONS.get(of, ())
        for _ in range(6 if depth == _DEPTH or (depth and draft.chance(0.4)) else 0):
            try:
                if of == "step" and draft.chance(0.4):
                    break
                options = partial if partial and draft.chance(draft.risk) else usual
                return self.expand(draft.choose(options), depth - 1)
            except Unavailable:
                continue
        return self._update(depth) if of == "step" else self._leaf(of)

    def _update(self, depth):
        types = [of for of in forms.TYPES for _ in self._in_scope(of)] or ["int"]
        try:
            template = self._draft.choose(forms.UPDATES[self._draft.choose(types)])
            return self.expand(template, max(0, depth - 1))
        except Unavailable:
            return "skip"

    def _leaf(self, of):
        text = forms.TYPES[of].text
        names = [*self._in_scope(of), *[n for n, its in self._names.items() if its == text] * 2]
        if names and self._draft.chance(0.9 if of == "bool" else 0.45):
            return self._draft.choose(names)
        values = (v for v in forms.TYPES[of].values if self._has_self or "self" not in v)
        return self.expand(self._draft.choose(values))

    def _in_scope(self, of):
        text = forms.TYPES[of].text.replace("$role", self._owner.name)
        variables = self._readable or {**self._draft.top.variables, **self._owner.variables}
        return [name for name, its in variables.items() if its == text]

    def _variable(self, of):
        """A variable in scope, or else a new one."""
        draft = self._draft
        if names := self._in_scope(of):
            return draft.choose(names)
        if self._readable is not None or draft.spare_variables <= 0:
            raise Unavailable
        draft.spare_variables -= 1
        return self.declare_changing(of)

    def _address(self):
        if not self._has_self:
            raise Unavailable
        draft = self._draft
        kind, role = draft.choose((kind, r.name) for r in draft.roles for kind in r.handles)
        return self.write_message(kind), role

    def _value_of(self, text):
        for of, known in forms.TYPES.items():
            if known.text == text:
                return self._generate(of, 1)
        return self._draft.choose(re.findall(r"^(\d+)\.\.\d+$", text))
