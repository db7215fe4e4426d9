"""Recognises the saved work of a spec that has since been edited to keep its meaning.

Releases up to 0.13.0 took a thread with a duration to be punctual, and let no disk tear. To keep that
meaning, a spec now says `punctual` and `without torn writes`. Those releases saved its work under the hash
of the text without these words. That hash is only ever read: the same text now means something else.
`separately` and the `[self]` of a delivery are new too, and state what a spec meant without them.

Other upgrade steps cannot be undone in this way. After them, states are loaded if the system is the same.
"""

from __future__ import annotations

import re
from collections.abc import Collection

from dsmc.checker.checkpoints.corrections.detectors.affected_code import may_wait_for_duration
from dsmc.checker.checkpoints.inputs import prepare_identifier
from dsmc.checker.options import Options
from dsmc.frontend.compile import unchosen
from dsmc.frontend.project import Job

_ADDED_WORDS = re.compile(
    r"(?<!\bnot )\bpunctual | without torn writes\b| separately\b| \[ self \](?= \. deliver\b)"
)
#: The corrections that came with the new defaults.
_NEW_DEFAULTS = frozenset({"inferred-punctuality", "untorn-disk"})


def identify_former_inputs(job: Job, options: Options) -> str:
    """Return the hash of the inputs as they were before the upgrade steps, or "" if there is none."""
    program = unchosen(job)
    threads = (thread for code in program.codes for thread in code.processes)
    punctual = (thread for thread in threads if thread.is_punctual)
    if not all(may_wait_for_duration(thread.body, program) for thread in punctual):
        return ""  # without the word, that thread was not punctual
    identify = prepare_identifier(job, options, undo_upgrade_steps)
    return identify(())


def undo_upgrade_steps(text: str) -> str:
    """Return normalised source text without the words that keep its former meaning."""
    return _ADDED_WORDS.sub("", text)


def has_former_defaults(corrections: Collection[str]) -> bool:
    """Return whether the writer that had these corrections gave a spec its former meaning."""
    return _NEW_DEFAULTS.isdisjoint(corrections)
