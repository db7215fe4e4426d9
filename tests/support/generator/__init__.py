"""The generator of random protocol specs. tests/README.md says how to extend it.

A spec starts as a *shape* (`shapes/`): the text of a small protocol, in one of many variations, perhaps
with one of the `mutations`. Random `constructs`, `grafts` and `faults` are added to it, whose code comes from
the templates in `forms`. The result is explored, and gets `properties` that only a few of its states decide.
Its *variants* express the same behaviour with other constructs (`rewrites`).
"""

from __future__ import annotations

import functools
import re
from collections import Counter
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from random import Random

from dsmc.base.diagnostics import Mistakes
from dsmc.checker.api import compile_job
from dsmc.frontend.project import load_draft
from tests.support.common import TooLarge
from tests.support.generator.constructs import CONSTRUCTS, add_hazard
from tests.support.generator.draft import Draft, Unavailable
from tests.support.generator.faults import add_fault, add_fault_condition
from tests.support.generator.grafts import GRAFTS
from tests.support.generator.mutations import MUTATIONS, redraw_storage
from tests.support.generator.properties import MIXES, Properties, Sample, list_conditions
from tests.support.generator.rewrites import REWRITES
from tests.support.generator.shapes import SHAPES
from tests.support.protocols import Protocol

#: How often a spec gets the faults and properties that its shape asks for.
_BIAS = 0.85
#: How often a spec gets a mutation, a graft, and a condition on a fault of its shape.
_MUTATED, _GRAFTED, _CONDITIONAL = 0.25, 0.45, 0.5


@dataclass(frozen=True)
class Spec:
    """`rejected` counts the drafts before this one: too large, trivial, or by diagnostic code."""

    text: str
    shape: str
    rejected: Counter
    model: Protocol | None

    @property
    def system(self):
        return compile_job(load_text(self.text))

    def draw_variants(self, rng):
        """Yield some rewritten texts. Rewrites do not resolve names, so a few of them are invalid."""
        for rewrites in () if self.model else REWRITES:
            is_drawn = rng.random() < SHAPES[self.shape].variants
            if is_drawn and (text := apply_edit(rng, self.text, rewrites)) != self.text:
                yield text


class GenerationError(Exception):
    """dsmc raised the cause of this exception on the draft `text`."""

    def __init__(self, text):
        super().__init__(text)
        self.text = text


def generate(seed, shapes=None, mixes=None):
    """Return the spec of a seed, in one of the named shapes or in any."""
    rng, rejected = Random(seed), Counter()
    names = shapes or list(SHAPES)
    weights = [SHAPES[name].weight for name in names]
    # A shape without weight is drawn only if it is asked for by name.
    shape = rng.choices(names, weights if any(weights) else None)[0]
    mixes = mixes or (SHAPES[shape].mixes if rng.random() < _BIAS else MIXES)
    while True:
        draft = draw_draft(rng, shape, shrink=rejected["too large"])
        try:
            return Spec(_add_properties(draft, mixes), shape, rejected, draft.model)
        except Mistakes as mistakes:
            rejected[mistakes.diagnostics[0].code] += 1
        except TooLarge:
            rejected["too large"] += 1
        except Unavailable:
            rejected["trivial"] += 1
        except Exception as error:
            raise GenerationError(draft.text) from error


def draw_draft(rng, shape, shrink=0):
    """Return a protocol without properties. Each step of `shrink` means fewer additions."""
    written = SHAPES[shape].write(rng)
    if isinstance(written, Protocol):
        return Draft(rng, written.text(), model=written)
    if rng.random() < _MUTATED and not SHAPES[shape].is_unbounded:
        written = apply_edit(rng, written, MUTATIONS)
    draft = Draft(rng, redraw_storage(written))
    draft.is_unbounded = SHAPES[shape].is_unbounded
    is_aimed = bool(SHAPES[shape].grafts) and rng.random() < 0.5
    graft = functools.partial(_apply_one, SHAPES[shape].grafts if is_aimed else GRAFTS)
    additions = [graft] * (shrink < 2 and (is_aimed or rng.random() < _GRAFTED))
    count = rng.choice((0, 0, 0, 1, 1, 2, 3)) - shrink - len(additions)
    additions += [rng.choice(CONSTRUCTS) for _ in range(count)]
    additions += [add_hazard] * bool(draft.risk and rng.random() < 0.5)
    if SHAPES[shape].faults and rng.random() < _BIAS:
        additions.append(functools.partial(add_fault, name=rng.choice(SHAPES[shape].faults)))
        shrink += 1
    additions += [add_fault] * (rng.choice((0, 0, 0, 1, 1, 1, 1, 2)) - shrink)
    if SHAPES[shape].additions < 1 and rng.random() >= SHAPES[shape].additions:
        additions.clear()
    for add in additions + [add_fault_condition] * (rng.random() < _CONDITIONAL):
        with suppress(Unavailable):
            add(draft)
    return draft


def apply_edit(rng, text, edits):
    """Return a text after one of the edits that fit it, or unchanged if none does."""
    draft = Draft(rng, text)
    _apply_one(edits, draft)
    return draft.text


def _apply_one(edits, draft):
    for edit in draft.rng.sample(edits, len(edits)):
        with suppress(Unavailable):
            edit(draft)
            return


def load_text(text):
    """Return the job of a spec. Its `#|` comments are the file abstract.dsm. Raises `Mistakes`."""
    path, abstract = Path("generated.dsm"), "\n".join(re.findall(r"(?m)^#\|(.*)", text))
    _, jobs, problems = load_draft(path, {path: text, Path("abstract.dsm"): abstract})
    if problems:
        raise Mistakes(problems)
    return jobs[0]


def _add_properties(draft, mixes):
    conditions = list_conditions(draft)
    probes = "".join(f"reachable c{n} {{ {text} }}\n" for n, text in enumerate(conditions))
    system = compile_job(load_text(draft.text + probes))
    sample = Sample(system, conditions, is_unbounded=draft.is_unbounded)
    if sample.size < 3:
        raise Unavailable
    # Without further properties, a reduction that settles the last one ends the search early.
    is_enough = (system.observers or "no deadlock" in draft.text) and draft.chance(0.6)
    lines = [] if is_enough else Properties(draft, sample).write(mixes)
    return draft.text + "".join(f"{line}\n" for line in lines)
