"""One comparison of the engines, on the spec of a seed or on a text."""

from __future__ import annotations

import time
import traceback
from pathlib import Path
from random import Random
from typing import NamedTuple

from dsmc.base.diagnostics import Mistakes
from dsmc.checker.api import compile_job
from dsmc.reduce.delays.step import add_delays
from tests.support.generator import generate, load_text
from tests.support.generator.shapes.amounts import write_differences, write_spec
from tests.support.generator.shapes.stamps import write_stamps
from tests.support.skips import NotCompared
from tests.support.symbolic.compare import Mismatch, compare_engines, compare_handles

#: The largest share of generated specs that may be skipped.
MAX_SKIPPED = 0.1
#: One spec in so many gets the constructs, faults and sharp properties of the whole generator.
_ELABORATE = 12
#: For the search in C, three in so many are about zones, and one in so many is a timed protocol.
_ZONES, _TIMED = 5, 20
_TIMED_SHAPES = ["leases", "heartbeats", "sleepers", "timed calls"]
_SHAPES = ["amounts", "amounts", "transfers", "valued history", "choosers"]
_MAX_STATES = 600


class Trial(NamedTuple):
    """`kind` says how the engines differ. It is empty if they agree, or if the spec was `skipped`."""

    text: str
    kind: str = ""
    message: str = ""
    skipped: str = ""
    seconds: float = 0.0


def write_text(seed):
    """Return the spec of a seed."""
    if seed % _ELABORATE == _ELABORATE - 1:
        return generate(seed, _SHAPES).text
    return write_spec(Random(seed))


def write_text_for_c(seed):
    """Return the spec of a seed for the search in C, which has its own code for zones and delays."""
    if seed % _TIMED == _TIMED - 1:
        return generate(seed, _TIMED_SHAPES).text
    write = {0: write_differences, 1: write_stamps, 2: write_stamps}.get(seed % _ZONES)
    return write(Random(seed)) if write else write_text(seed)


def draw_settings(seed):
    """Return the arguments of `compare_engines` for a seed."""
    rng = Random(f"settings {seed}")
    return {
        "narrow": rng.choice((1, 2, 2)),
        "uses_symmetry": rng.random() < 0.8,
        "widens": rng.random() < 0.25,
        "eager": rng.random() < 0.1,
    }


def draw_settings_in_c(seed):
    """Return the arguments of `compare_handles` for a seed."""
    shared = {name: draw_settings(seed)[name] for name in ("narrow", "uses_symmetry")}
    return shared | {"uses_zones": Random(f"zones {seed}").random() < 0.85}


def run_trial(seed, text=None, *, in_c=False):
    """Compare the engines with the settings of a seed, on its own spec or on another."""
    began = time.process_time()
    trial = Trial(text or (write_text_for_c if in_c else write_text)(seed))
    try:
        system = compile_job(load_text(trial.text))
        if in_c:
            system = add_delays(system) or system
            compare_handles(system, max_states=_MAX_STATES, **draw_settings_in_c(seed))
        else:
            compare_engines(system, max_states=_MAX_STATES, **draw_settings(seed))
    except Mistakes as mistakes:
        trial = trial._replace(skipped=f"invalid ({mistakes.diagnostics[0].code})")
    except NotCompared as error:
        trial = trial._replace(skipped=str(error))
    except Mismatch as error:
        trial = trial._replace(kind=error.kind, message=str(error))
    except Exception as error:  # noqa: BLE001 - reported as a difference
        frame = traceback.extract_tb(error.__traceback__)[-1]
        kind = f"{type(error).__name__} in {Path(frame.filename).name}, {frame.name}"
        trial = trial._replace(kind=kind, message=f"{kind}: {error}")
    return trial._replace(seconds=time.process_time() - began)
