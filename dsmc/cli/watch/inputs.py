"""Notices that a source file was saved.

A file has changed if its version differs from the one that the check saw. Events of the file system
only say when to compare, so it does not matter how an editor saves, or whether an event is lost.
"""

from __future__ import annotations

import hashlib
import os
import stat
from collections.abc import Collection, Iterable
from contextlib import suppress
from pathlib import Path
from queue import Empty, SimpleQueue
from typing import NamedTuple

from watchdog import events
from watchdog.observers import Observer
from watchdog.observers.api import BaseObserver

from dsmc.base.source import MAX_BYTES

#: Without the events of opening and closing, which a comparison causes itself.
_EVENTS: list[type[events.FileSystemEvent]] = [
    events.FileCreatedEvent,
    events.FileModifiedEvent,
    events.FileMovedEvent,
    events.FileDeletedEvent,
]


class Version(NamedTuple):
    """What identifies one save. Two saves in quick succession may differ only in their content."""

    modified: int
    size: int
    digest: bytes


def read_version(path: Path) -> Version | None:
    """Return the version of a regular file, or None if there is none that can be read."""
    with suppress(OSError, ValueError):
        status = path.stat()
        if stat.S_ISREG(status.st_mode):
            with path.open("rb") as file:
                data = file.read(MAX_BYTES)
            return Version(status.st_mtime_ns, len(data), hashlib.sha256(data).digest())
    return None


class Inputs:
    """The source files of one check, each with the version that it had before it was read."""

    def __init__(self, paths: Iterable[Path]) -> None:
        self._versions = {path: read_version(path) for path in paths}

    @property
    def paths(self) -> Collection[Path]:
        """The files, including those that are missing."""
        return self._versions.keys()

    def add(self, path: Path, version: Version | None) -> None:
        """Record a read. The earliest counts, because a file may change between two reads."""
        self._versions.setdefault(path, version)

    def list_changed(self) -> list[Path]:
        """Return the files that have another version now."""
        return [path for path, old in self._versions.items() if read_version(path) != old]

    def count_existing(self) -> int:
        """Return how many of the files could be read."""
        return sum(version is not None for version in self._versions.values())

    def have_content(self) -> bool:
        """Whether no file was missing or empty."""
        return all(version and version.size for version in self._versions.values())


class Alarm(events.FileSystemEventHandler):
    """Ends a wait when something happens to a file. It has threads from `follow` until `close`."""

    def __init__(self) -> None:
        self._rings: SimpleQueue[None] = SimpleQueue()  # a signal handler may not take a lock
        self._observer: BaseObserver | None = None
        self._followed: set[Path] = set()
        self._names: set[str] = set()

    def follow(self, paths: Iterable[Path]) -> None:
        """Watch the folders of these files too. A watch on a file would end when it is replaced."""
        for path in set(paths) - self._followed:
            self._followed.add(path)
            # The folder may be missing, or the system out of watches. The periodic look remains.
            with suppress(OSError, ValueError):
                self._watch(path)
                self._watch(Path(os.path.realpath(path)))
            self.ring()  # it may have changed before the watch began

    def _watch(self, path: Path) -> None:
        if self._observer is None:
            observer = Observer()
            observer.start()
            self._observer = observer
        self._names.add(path.name)
        if path.parent.is_dir():
            self._observer.schedule(self, os.path.realpath(path.parent), event_filter=_EVENTS)

    def on_any_event(self, event: events.FileSystemEvent) -> None:
        """Ring if the event may concern a followed file."""
        if any(Path(os.fsdecode(p)).name in self._names for p in (event.src_path, event.dest_path)):
            self.ring()

    def ring(self) -> None:
        """End the current or the next wait."""
        self._rings.put(None)

    def wait(self, seconds: float) -> bool:
        """Wait at most this long, and return whether the alarm has rung."""
        try:
            self._rings.get(timeout=seconds)
        except Empty:
            return False
        while not self._rings.empty():
            self._rings.get()
        return True

    def close(self) -> None:
        """Forget all files, and end the threads."""
        if self._observer is not None:
            self._observer.stop()
            self._observer.join()
        self._observer = None
        self._followed = set()
        self._names = set()
