"""Reads the fragments in `tables/`, from which tiny specs are composed.

A line `KIND name` starts a fragment, and each indented line below is one spelling of it. Both consist of
sections, separated by `;;`. Those of the first line belong to every spelling.

| Kind | A fragment is |
|---|---|
| `place` | A declaration that holds code |
| `statement` | Code. It may wrap other code |
| `setting`, `fault`, `property` | What the name says |
| `name` | The declaration of an identifier, added to every spec that mentions it |
| `hole` | The texts that `$name` stands for |
| `theme` | Lists of constructs. A spec of the theme has one of each list, and nests them in that order |

The first five kinds are *constructs*, and every two constructs are generated together.

| Section | Meaning |
|---|---|
| no key | The text of a statement or a hole |
| `A:`, `B:`, `top:` | A member of the main role or of its peer; a top-level declaration |
| `fault:`, `assume:`, `check:` | A fault; a network or detector; a property |
| `main:`, `model:`, `abstract:` | A line of the importing file, of the model, of the abstract spec |
| `needs:`, `gives:`, `drops:` | What the code around must allow; what the code inside gains or loses |
| `with:` | Constructs of which the spec needs one. A statement goes around this fragment |
| `fact:`, `if:`, `unless:` | A fact about the spec; facts that this spelling needs; facts that rule it out |
| `weight:` | How often this spelling is drawn, relative to 1 |
| any other key | A text for the hole of that name. Such texts replace those of the table |
| `all_KEY:` | The same, but the hole stands for all such texts together |

`$body` is the code inside, alone or among other statements, and `$one` the same without them. `$more` is
unrelated code. `$v` and `$w` are new locals, `$x` and `$y` two variables, and `$n` makes a name unique.
Outside the main role, `@` precedes the names of its members, which may be moved into a component.
"""

from __future__ import annotations

import re
from dataclasses import dataclass
from pathlib import Path

_RULES = ("needs", "gives", "drops", "with", "fact", "if", "unless", "weight")


@dataclass(frozen=True)
class Spelling:
    sections: tuple[tuple[str, str], ...]
    rules: dict[str, list[str]]

    def get_words(self, rule):
        return self.rules.get(rule, [])

    @property
    def weight(self):
        return float(self.rules.get("weight", [1])[-1])


@dataclass(frozen=True, eq=False)
class Fragment:
    kind: str
    name: str
    spellings: list[Spelling]


def _read_spelling(parts):
    sections, rules = [], {}
    for part in parts:
        key, text = re.fullmatch(r"(?:(\w+): )?(.*)", part.strip()).groups("")
        if key in _RULES:
            rules.setdefault(key, []).extend(word.strip() for word in text.split(","))
        else:
            sections.append((key, "" if text == "-" else text))
    return Spelling(tuple(sections), rules)


def _read_fragments():
    fragments, common = [], []
    for path in sorted(Path(__file__).with_name("tables").glob("*.txt")):
        for line in path.read_text(encoding="utf-8").splitlines():
            if line.startswith(" "):
                fragments[-1].spellings.append(_read_spelling([*line.split(";;"), *common]))
            elif line and not line.startswith("#"):
                head, *common = line.split(";;")
                fragments.append(Fragment(*head.strip().split(" ", 1), []))
    return fragments


_FRAGMENTS = _read_fragments()
NAMES = {one.name: one for one in _FRAGMENTS if one.kind == "name"}
HOLES = {one.name: one for one in _FRAGMENTS if one.kind == "hole"}
THEMES = {one.name: one for one in _FRAGMENTS if one.kind == "theme"}
CONSTRUCTS = {one.name: one for one in _FRAGMENTS if one.kind not in ("name", "hole", "theme")}
assert sum(map(len, (NAMES, HOLES, THEMES, CONSTRUCTS))) == len(_FRAGMENTS), "a name is used twice"
