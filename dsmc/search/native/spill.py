"""Moves the list of a search's states from memory to a temporary file.

The list suits a disk, because it is read in order: once to expand it, and again for a trace. The hash
table of visited states stays in memory. Spilling only saves memory, so a failure is ignored.
"""

from __future__ import annotations

import tempfile
from typing import IO

from dsmc.base.cache_folder import find_cache
from dsmc.search.native.binding import Search

#: The least number of words of new states that are worth spilling.
LEAST_WORDS = 1 << 20


class SpillFile:
    """The temporary file of one search. It has no name, so it disappears with the process."""

    def __init__(self) -> None:
        self._file: IO[bytes] | None = None
        self._spilled_words = 0
        self._has_room = True

    def spill_if_due(self, search: Search) -> None:
        """Move states to the file if many are new. After a failure, they stay in memory."""
        spillable_words = search.counts().spillable_words
        new_words = spillable_words - self._spilled_words
        if not self._has_room or new_words < LEAST_WORDS:
            return

        self._spilled_words = spillable_words
        try:
            if self._file is None:
                self._file = _create_file()
            self._has_room = search.spill(self._file.fileno())
        except OSError:
            self._has_room = False

    def close(self) -> None:
        """Delete the file."""
        if self._file is not None:
            self._file.close()


def _create_file() -> IO[bytes]:
    """Open a temporary file in dsmc's own folder, since the system's may be in memory."""
    return tempfile.TemporaryFile(dir=find_cache())
