"""Sends the supervisor the facts that it reports if the worker dies."""

from __future__ import annotations

import json
import threading

_pipe: int | None = None
_sending = threading.Lock()


def send_facts_to(pipe: int) -> None:
    """Make `keep` write to this file descriptor."""
    global _pipe  # noqa: PLW0603 - one per process
    _pipe = pipe


def keep(**facts: object) -> None:
    """Tell the supervisor, if there is one, what to report if this process dies.

    `salvage` lists the facts. A dictionary updates the earlier value; anything else replaces it.
    """
    if _pipe is not None:
        with _sending, open(_pipe, "wb", closefd=False) as file:
            file.write(json.dumps(facts, default=str).encode() + b"\n")


def forget_verdicts() -> None:
    """Drop the kept verdicts of a model whose report is now safe."""
    keep(head=None, verdicts=None, traces=None, is_surprising=False)


def has_supervisor() -> bool:
    """Return whether this process is the worker of a supervisor."""
    return _pipe is not None
