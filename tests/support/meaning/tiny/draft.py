"""Expands fragments into the parts of one spec."""

from __future__ import annotations

import re
from collections import defaultdict
from dataclasses import dataclass, field, replace

from tests.support.meaning.tiny.table import HOLES, NAMES

#: The sections that are text of the spec.
PARTS = ("A", "B", "top", "fault", "assume", "check", "main", "model", "abstract")
#: Few names, so that different declarations use the same ones.
_LOCALS = "vwkijursabdef"
#: Where `$body` puts the code that it stands for.
_POSITIONS = ("{}", "{}", "{}", "{}; $set", "$set; {}", "$set; {}; $set")


class Misfit(Exception):
    """The fragments do not fit together in this order or spelling."""


@dataclass(frozen=True)
class Context:
    """What code may do at some point, the locals that it can read, and the names that it cannot declare."""

    allows: frozenset[str] = frozenset()
    visible: tuple[str, ...] = ()
    taken: set[str] = field(default_factory=set)


class Draft:
    def __init__(self, rng):
        self.rng = rng
        self.parts = {part: [] for part in PARTS}
        self.facts, self._excluded = set(), set()
        self._texts = defaultdict(list)
        self._declared = set()
        self._count = 0

    def choose(self, fragment, context=None):
        """Draw a spelling that suits the facts so far, and the context if there is one."""
        fitting = [
            one
            for one in fragment.spellings
            if (context is None or context.allows.issuperset(one.get_words("needs")))
            and self.facts.issuperset(one.get_words("if"))
            and self.facts.isdisjoint(one.get_words("unless"))
            and self._excluded.isdisjoint(one.get_words("fact"))
        ]
        if not fitting:
            raise Misfit
        (spelling,) = self.rng.choices(fitting, [one.weight for one in fitting])
        self.facts.update(spelling.get_words("fact"))
        self._excluded.update(spelling.get_words("unless"))
        return spelling

    def add(self, spelling, context=None, inner=()):
        """Expand a spelling around the `inner` ones, and return its text."""
        context = context or Context()
        if not context.allows.issuperset(spelling.get_words("needs")):
            raise Misfit
        self._count += 1
        expansion = _Expansion(self, spelling, context, list(inner), self._count)
        code = ""
        for key, template in spelling.sections:
            text = expansion.fill(template)
            if not key:
                code = text
            else:
                (self.parts if key in PARTS else self._texts)[key].append(text)
        if expansion.inner:  # it wraps nothing, so the rest follows or precedes it
            is_last = "jump" in spelling.get_words("gives") or self.rng.random() < 0.3
            rest = self.add(expansion.inner[0], context, expansion.inner[1:])
            code = f"{rest}; {code}" if is_last else f"{code}; {rest}"
        return code

    def fill_hole(self, name, context):
        if f"all_{name}" in self._texts:
            return " ".join(dict.fromkeys(self._texts[f"all_{name}"]))
        if self._texts[name]:
            return self.rng.choice(self._texts[name])
        if name not in HOLES:
            raise Misfit
        return self.add(self.choose(HOLES[name], context), context)

    def declare_names(self):
        """Declare the identifiers that the spec mentions, and those that their declarations do."""
        while True:
            text = " ".join(line for part in PARTS[:-1] for line in self.parts[part])
            text = text.replace("..", " ")  # the bound of a range is no field
            missing = NAMES.keys() & set(re.findall(r"(?<![.\w])\w+", text)) - self._declared
            if not missing:
                return
            for name in sorted(missing):
                self._declared.add(name)
                self.add(self.choose(NAMES[name]))


class _Expansion:
    """Fills the holes of one use of a spelling."""

    def __init__(self, draft, spelling, context, inner, number):
        self._draft, self._outer, self.inner = draft, context, inner
        gives, drops = (spelling.get_words(rule) for rule in ("gives", "drops"))
        self._allows = context.allows.union(gives).difference(drops, ["jump", "scope"])
        #: The code inside is in a declaration of its own, which may reuse the names of locals.
        self._is_apart = "scope" in gives
        self._fixed = {"n": str(number)}
        self._locals = []

    def fill(self, template):
        return re.sub(r"\$([a-z]+)", self._fill_hole, template)

    def _fill_hole(self, match):
        name, rng = match[1], self._draft.rng
        if name in ("v", "w") and name not in self._fixed:
            self._fixed[name] = self._declare_local()
        if name in ("x", "y") and name not in self._fixed:
            names = ["x", "x", "x", "y", "g"] if "node" in self._allows else ["g", "g", "h"]
            self._fixed[name] = rng.choice([n for n in names if n not in self._fixed.values()])
        if name in self._fixed:
            return self._fixed[name]
        if name in ("body", "one", "more"):
            return self._fill_code(name, is_block=match.string[: match.start()].endswith("{ "))
        if name == "local":
            return rng.choice(self._outer.visible or ("1",))
        allows = self._outer.allows or self._allows
        taken = {*self._outer.taken, *self._locals}
        return self._draft.fill_hole(name, replace(self._outer, allows=allows, taken=taken))

    def _declare_local(self):
        taken = {*self._locals, *(() if self._is_apart else self._outer.taken)}
        free = [name for name in _LOCALS if name not in taken]
        if not free:
            raise Misfit
        self._locals.append(name := self._draft.rng.choice(free[:2]))
        if not self._is_apart:
            self._outer.taken.add(name)
        return name

    def _fill_code(self, hole, *, is_block):
        draft, outer = self._draft, Context() if self._is_apart else self._outer
        taken = {*outer.taken, *self._locals} if is_block or self._is_apart else outer.taken
        visible = (*outer.visible, *(self._locals if hole != "more" else ()))
        context = Context(self._allows | ({"locals"} if visible else set()), visible, taken)
        if hole == "more":
            return draft.fill_hole("other", context)
        inner, self.inner = self.inner, []
        position = "{}" if hole == "one" else draft.rng.choice(_POSITIONS)
        if not inner:
            position = draft.rng.choice(("$set", position.format("$set")))
        elif "jump" in inner[-1].get_words("gives") and len(inner) == 1:
            position = position.removesuffix("; $set")
        code = (
            draft.fill_hole("set", context)
            if part == "$set"
            else draft.add(inner[0], context, inner[1:])
            for part in position.split("; ")
        )
        text = "; ".join(code)
        if hole == "one" and text.startswith(("let ", "var ", "pick ")):
            raise Misfit  # a label would end the scope of the local
        return text
