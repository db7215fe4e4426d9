"""The specs to which the laws apply."""

from __future__ import annotations

import functools
import os
from dataclasses import replace
from pathlib import Path
from random import Random

from dsmc.base.source import Source
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.parser import parse
from tests.support import generator
from tests.support.common import MODELS, ROOT
from tests.support.generator.shapes.amounts import write_spec
from tests.support.generator.shapes.designs import write_design
from tests.support.generator.shapes.inboxes import write_shared_inbox_with_goal
from tests.support.generator.shapes.retries import write_retries_with_goal
from tests.support.generator.shapes.sagas import write_saga_start
from tests.support.generator.shapes.unmarked_ghosts import write_unmarked_ghost
from tests.support.laws.extras import add_extras
from tests.support.laws.subject import Spec, count_states
from tests.support.meaning import tiny
from tests.support.meaning.rewrites import edit_text, replace_node

SIZES = Path(__file__).with_name("sizes.txt")
_STORED = ROOT / "tests" / "data" / "laws"
ORIGINS = ("shipped", "stored", "generated")
_WITH_EXTRAS = 0.7
_GENERATED_STATES = 300
#: The shapes for laws that hardly ever apply to other specs, by the last two digits of a seed.
_RARE_SHAPES = {
    21: "availability",
    71: "availability",
    41: "timed calls",
    91: "punctual",
    31: "sleepers",
    81: "sleepers",
    13: "hidden timers",
    63: "hidden timers",
    12: "crash points",
    33: "crashing handlers",
    83: "crashing handlers",
    43: "last handlers",
    53: "power failures",
    62: "lost replies",
    79: "bounded beats",
    49: "debts",
    73: "debts",
    23: "collections",
    99: "call loops",
    9: "waiting servers",
    59: "waiting servers",
    19: "locking servers",
    89: "kept rows",
    93: "hidden arms",
    29: "calling peers",
    39: "nested calls",
    69: "altered numbers",
    3: "announcements",
}
_ENDLESS_SHAPES = {
    26: "storms",
    46: "call chain",
    66: "resent stages",
    76: "storms",
    96: "resent stages",
}


def read_specs(path, label=None):
    """Return one spec for each model of a file, or the file itself if it has none."""
    label = label or path.stem
    text, items = _read(path)
    models = [item for item in items if isinstance(item, ast.Model)]
    if not models:
        files = {}
        return [Spec(label, _flatten(path, files), files)]
    specs = []
    for model in models:
        files, declaration, source = {}, model.span.text, path
        if model.spec:
            source = Path(os.path.normpath(path.parent / model.spec.text))
            body = text[model.spec.span.end : model.span.end]
            declaration = f"model {model.name.text}{body}"
        flat = f"{_flatten(source, files).rstrip()}\n{declaration}\n"
        specs.append(Spec(f"{label}:{model.name.text}", flat, files))
    return specs


@functools.lru_cache(maxsize=16)
def _parse(text):
    return parse(Source("corpus", text)).file.items


def _read(path):
    text = path.read_text(encoding="utf-8")
    return text, _parse(text)


def _flatten(path, files):
    """Return a file's text without its models, and add what it names to `files`, for one folder."""
    text, items = _read(path)
    for item in reversed(items):
        if isinstance(item, ast.Model):
            start = item.span.start
            while (previous := text.rfind("\n", 0, max(0, start - 1)) + 1) < start:
                if not text.startswith("##", previous):
                    break
                start = previous
            text = (
                text[:start] + "\n" * text.count("\n", start, item.span.end) + text[item.span.end :]
            )
        elif isinstance(item, ast.ImportFile | ast.Refines):
            named = path.parent / item.path.text
            if named.exists():
                files[named.name] = _flatten(named, files)
                text = f'{text[: item.path.span.start]}"{named.name}"{text[item.path.span.end :]}'
    return text


def list_files():
    """Return the shipped model files and the stored specs, by their names in the corpus."""
    shipped = {str(path.relative_to(ROOT).with_suffix("")): path for path in MODELS}
    stored = sorted(_STORED.rglob("*.dsm"))
    return shipped | {str(path.relative_to(_STORED).with_suffix("")): path for path in stored}


def find_origin(spec):
    """Return which of the `ORIGINS` a spec has. A file that the command is given counts as stored."""
    if spec.name.startswith("seed "):
        return "generated"
    return "shipped" if spec.name.startswith("models/") else "stored"


def list_small_specs(name):
    """Return the models of a file of the corpus at small sizes. Those that become equal count once."""
    sizes, specs = read_sizes(), {}
    for spec in read_specs(list_files()[name], name):
        small = resize(spec, sizes.get(spec.name, "")) if ":" in spec.name else spec
        small = replace(small, text=_drop_replaced(small.text))
        specs.setdefault(small.text, small)
    return list(specs.values())


def _drop_replaced(text):
    """Remove the declarations that the only model replaces, because they would be the error D840."""
    items = _parse(text)
    settings = (line for item in items if isinstance(item, ast.Model) for line in item.items)
    kinds = {type(line) for line in settings} & {ast.Faults, ast.Network, ast.Detector}
    return edit_text(text, [replace_node(item, "") for item in items if type(item) in kinds])


def read_sizes():
    """Return the lines that make a model small, by its name in the corpus."""
    rows = [line.partition("\t") for line in SIZES.read_text(encoding="utf-8").splitlines()]
    return {name: lines for name, _, lines in rows}


def resize(spec, lines):
    """Return a spec whose model has these lines. Of its expectations, only pins that still apply stay."""
    head, start, rest = spec.text.rpartition("\nmodel ")
    (model,), (added,) = _parse(start + rest), _parse(f"model small {{ {lines} }}")
    replaced = {_name_setting(item) for item in added.items} - {None}
    kept = [
        item
        for item in model.items
        if _name_setting(item) not in replaced
        and not (isinstance(item, ast.Expect) and (lines or not item.budgets))
    ]
    body = "\n".join(sorted(item.span.text for item in (*kept, *added.items)))
    return replace(spec, text=f"{head}\nmodel small {{\n{body}\n}}\n")


def _name_setting(item):
    if isinstance(item, ast.Const):
        return item.name.text
    return "faults" if isinstance(item, ast.Faults) else None


def generate(seed):
    """Return the spec of a seed: of ten, one is a protocol, one has amounts, and seven are tiny.

    The tenth is one of the `designs`, which is complete as it is. Of the others, a few have a rare shape
    instead, and most get extras. Invalid or large drafts are drawn again.
    """
    rng = Random(f"laws {seed}")
    if seed % 10 == 7:
        return Spec(f"seed {seed}", write_design(rng))
    if seed % 25 == 23:  # its channels are unbounded, so its states cannot be counted
        return Spec(f"seed {seed}", write_retries_with_goal(rng))
    if seed % 25 == 18:  # likewise
        return Spec(f"seed {seed}", write_shared_inbox_with_goal(rng))
    if seed % 100 == 49:  # likewise
        return Spec(f"seed {seed}", write_saga_start(rng))
    if shape := _ENDLESS_SHAPES.get(seed % 100):  # likewise
        return Spec(f"seed {seed}", generator.generate(rng.randrange(10**9), [shape]).text)
    while True:
        text = _write_draft(seed, rng)
        if "std/" not in text and rng.random() < _WITH_EXTRAS:  # components are slow to compile
            text = add_extras(text, rng)
        spec = Spec(f"seed {seed}", text)
        if 0 < count_states(spec, _GENERATED_STATES) <= _GENERATED_STATES:
            return spec


def _write_draft(seed, rng):
    if seed % 10 == 5:
        return write_spec(rng)
    if seed % 50 == 11:
        return write_unmarked_ghost(rng)
    if shape := _RARE_SHAPES.get(seed % 100):
        return generator.generate(rng.randrange(10**9), [shape]).text
    return (generator if seed % 10 == 0 else tiny).generate(rng.randrange(10**9)).text
