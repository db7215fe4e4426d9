"""Decides which checkpoint a search resumes from, and when it writes the next one."""

from __future__ import annotations

import json
import time
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

from dsmc.backends.c.codegen.layout import Layout
from dsmc.backends.python.machine import PythonMachine
from dsmc.base.caching import cached_property
from dsmc.base.diagnostics import Mistakes
from dsmc.base.frozen import Frozen
from dsmc.engine.outcome import Provenance
from dsmc.engine.progress import Progress
from dsmc.engine.stop import RESUMABLE, Cause, cause_of
from dsmc.reduce.symmetry.permute import Symmetric
from dsmc.search.native.binding import Event, Extent, Search
from dsmc.search.native.checkpoint.errors import report_damage, report_mismatch
from dsmc.search.native.checkpoint.folder import Folder
from dsmc.search.native.checkpoint.identity import (
    compute_key,
    hash_question,
    hash_text,
    identify_search,
)
from dsmc.search.native.checkpoint.manifest import OBSERVER_LOG, SYSTEM, Manifest, read_manifest
from dsmc.search.native.checkpoint.migration import Migration
from dsmc.search.native.checkpoint.numbering import Numbering
from dsmc.search.native.checkpoint.systems import dump_system, hash_system

#: The bounds on the seconds between two checkpoints.
MIN_INTERVAL, MAX_INTERVAL = 1.0, 60.0
#: Within those bounds, the interval is this multiple of the time that the last checkpoint took.
INTERVAL_FACTOR = 20


class Checkpoint(Frozen):
    """The folder for a search's checkpoints. With `resume`, its neighbours are searched for one too."""

    path: Path
    resume: bool = False
    provenance: Provenance = Provenance()


class _Stored(NamedTuple):
    """A checkpoint on disk that the search can load."""

    folder: Folder
    manifest: Manifest


class Searched(NamedTuple):
    """What a search explores and looks for, and its generated C."""

    machine: PythonMachine
    symmetric: tuple[Symmetric, ...]
    layout: Layout
    code: str
    properties: frozenset[int]
    exhaustive: bool


def hash_searched(machine: PythonMachine, symmetric: tuple[Symmetric, ...]) -> str:
    """Return a hash of all that determines the states of a search."""
    return hash_system(machine.system, symmetric, machine.stubborn)


def find_layout(checkpoint: Checkpoint, model: str) -> str:
    """Return the layout with which the states of a system were saved, if any were."""
    root = checkpoint.path
    for _, manifest in _read_manifests(root, *sorted(root.glob("*-*"))):
        whose = manifest.identity
        if (whose.get("check"), whose.get("model")) == (checkpoint.provenance.check, model):
            return whose.get("layout", "")
    return ""


def _read_manifests(*paths: Path) -> Iterator[tuple[Path, Manifest]]:
    for path in paths:
        with suppress(Mistakes, OSError):  # other models' files do not concern this search
            if manifest := read_manifest(path):
                yield path, manifest


class Checkpointer:
    """Saves and restores a search, whose system has the hash `model`.

    A search with observers must answer their queries through `numbering`.
    """

    def __init__(
        self,
        checkpoint: Checkpoint,
        search: Search,
        numbering: Numbering | None,
        searched: Searched,
        model: str,
    ) -> None:
        self._checkpoint, self._search, self._numbering = checkpoint, search, numbering
        self._searched, provenance = searched, checkpoint.provenance
        question = hash_question(searched.properties, exhaustive=searched.exhaustive)
        self._identity = identify_search(model, searched.layout, question, provenance)
        self._version = self._identity["forms"]
        # The first search of a check uses the folder itself, and each later one a subfolder.
        path = checkpoint.path if provenance.is_first else self._choose_subfolder("search")
        self._folder = Folder(path)
        self._saved_system = memoryview(b"")
        self._migration: Migration | None = None
        self._milestones: list[Progress] = []
        #: The extent of the checkpoint that was loaded, and of the one that `_folder` now holds.
        self._resumed: Extent | None = None
        self._saved: Extent | None = None
        self._due = time.perf_counter() + MIN_INTERVAL
        self._write_error = ""

    # ------------------------------------------------------------ resuming

    def resume(self, milestones: list[Progress]) -> Event | None:
        """Load the checkpoint, if there is one, and return the event that ended its last level.

        The list of `milestones` is restored in place, and saved from now on. Raises `Mistakes` for a
        damaged checkpoint or one of another search.
        """
        self._milestones = milestones
        stored = self._find_checkpoint()
        if stored is None:
            return None
        manifest = stored.manifest
        self._load_files(stored)
        if stored.folder is self._folder:
            self._saved = manifest.extent
        if manifest.identity.get("forms") != self._version:
            self._search.renew_forms()
            self._identity["forms"] = ""  # the file keeps the old ones
        self._search.restore(manifest.extent, manifest.decisions)
        milestones[:] = manifest.milestones
        self._resumed = manifest.extent
        self._due = time.perf_counter() + MIN_INTERVAL
        return Event(manifest.extent.event)

    def _load_files(self, stored: _Stored) -> None:
        """Read the arrays into the search, and replay the log of observer queries."""
        folder, manifest = stored
        folder.load(manifest, self._search.view_arrays(manifest.extent))
        system = folder.load_file(manifest, SYSTEM)
        if folder is self._folder:
            self._saved_system = system
        if self._numbering and not self._numbering.replay(folder.load_log(manifest)):
            raise report_damage(self._checkpoint.path / OBSERVER_LOG)

    def _can_load(self, folder: Folder, manifest: Manifest) -> bool:
        """Return whether a checkpoint is of this search, and today's observers agree with its log."""
        whose, provenance = manifest.identity, self._checkpoint.provenance
        if not {*provenance.required} <= {*whose.get("corrections", "").split()}:
            return False
        if manifest.is_released:
            recognise = provenance.recognise
            is_same = whose.get("question") == self._identity["question"]
            if not (is_same and recognise and recognise(folder, manifest, self._searched)):
                return False
        elif compute_key(whose) != compute_key(self._identity):
            return False
        if self._numbering is None or whose.get("forms") == self._version:
            return True
        return self._numbering.can_replay(Folder(folder.path).load_log(manifest))

    def _reject_other_search(self, manifest: Manifest) -> None:
        """Raise `Mistakes` if the identity differs in a way that no upgrade explains."""
        saved, own, path = manifest.identity, self._identity, self._folder.path
        if saved.get("writer") != self._version:
            return
        if (saved.get("check"), saved.get("model")) != (own["check"], own["model"]):
            advice = "resume with the original spec, constants and faults"
            raise report_mismatch(path, "belongs to another model", advice)
        if saved.get("question") != own["question"]:
            advice = "resume with the same `--property` and `--all`"
            raise report_mismatch(path, "was written with other options", advice)

    def _find_checkpoint(self) -> _Stored | None:
        """Return the checkpoint to load, if any. One of another version starts a migration."""
        manifest = read_manifest(self._folder.path)
        if manifest is None:
            return self._find_renamed() if self._checkpoint.resume else None
        if self._can_load(self._folder, manifest):
            return _Stored(self._folder, manifest)
        self._reject_other_search(manifest)
        return self._start_migration(manifest)

    def _start_migration(self, original: Manifest) -> _Stored | None:
        """Save in a subfolder from now on, which leaves the original intact.

        Return the checkpoint of an earlier attempt at the same migration, if there is one.
        """
        source = self._folder
        self._folder = Folder(self._choose_subfolder("migrated"))
        migrated = read_manifest(self._folder.path)
        if migrated is None or migrated.extent.levels < original.extent.levels:
            provenance = self._checkpoint.provenance
            has_same_inputs = original.identity.get("check") == provenance.check != ""
            is_corrected = provenance.is_corrected or has_same_inputs
            self._migration = Migration(source, original, is_corrected=is_corrected)
        if migrated is not None and self._can_load(self._folder, migrated):
            return _Stored(self._folder, migrated)
        return None

    def _choose_subfolder(self, prefix: str) -> Path:
        """Return the subfolder in which this search was saved, or else one named after its key."""
        root = self._checkpoint.path
        # Checkpoints that a correction has invalidated keep their folders.
        key = hash_text(f"{compute_key(self._identity)} {self._identity['corrections']}")
        own = root / f"{prefix}-{key[:16]}"
        return next(filter(self._find_loadable, (own, *sorted(root.glob(f"{prefix}-*")))), own)

    def _find_renamed(self) -> _Stored | None:
        """Return this search's deepest checkpoint among the neighbouring folders and their subfolders.

        Folders are named after the spec and the model, which may have been renamed.
        """
        parent = self._checkpoint.path.parent
        found = filter(None, map(self._find_loadable, (*parent.glob("*"), *parent.glob("*/*-*"))))
        return max(found, key=lambda stored: stored.manifest.extent.levels, default=None)

    def _find_loadable(self, path: Path) -> _Stored | None:
        """Return the checkpoint in a folder if this search can load it."""
        folder = Folder(path)
        with suppress(Mistakes, OSError):  # other models' files do not concern this search
            if (manifest := read_manifest(path)) and self._can_load(folder, manifest):
                return _Stored(folder, manifest)
        return None

    # ------------------------------------------------------------ saving

    def save_if_due(self) -> None:
        """Write a checkpoint if the interval has passed. Call it after every time slice."""
        if time.perf_counter() >= self._due:
            self._save()
        elif self._migration is not None:
            self._migration.validate(self._search)

    def save_after_stop(self, stopped: str) -> None:
        """Write a checkpoint if this stop ends the check, and the user could resume it."""
        cause = cause_of(stopped)
        # After a state budget of the search plan, unlike the user's limit, the check goes on.
        is_budget = cause is Cause.STATE_LIMIT and self._checkpoint.provenance.has_budget
        if cause in RESUMABLE and not is_budget:
            self._save()

    def save_remaining_levels(self) -> None:
        """Bring the checkpoint up to date before a long phase, unless none has been written."""
        if self._saved is not None:
            self._save()

    def _save(self) -> None:
        """Write the complete levels that are new. A failure becomes a note, and the search continues."""
        if self._migration is not None:
            self._migration.validate(self._search)
        extent = self._search.extent()
        if extent.levels <= (self._saved.levels if self._saved else 0):
            return
        began, arrays = time.perf_counter(), self._search.view_arrays(extent)
        arrays[SYSTEM] = self._saved_system or self._new_system
        if self._numbering:
            arrays[OBSERVER_LOG] = memoryview(self._numbering.log.tobytes())
        passed = [one for one in self._milestones if one.transitions <= extent.transitions]
        try:
            self._folder.save(extent, self._search.list_decisions(), arrays, passed, self._identity)
            self._saved, self._write_error = extent, ""
        except OSError as error:
            self._write_error = error.strerror or str(error)
        now = time.perf_counter()
        self._due = now + min(max(MIN_INTERVAL, INTERVAL_FACTOR * (now - began)), MAX_INTERVAL)

    @cached_property
    def _new_system(self) -> memoryview:
        machine, claims = self._searched.machine, json.loads(self._checkpoint.provenance.claims)
        records = dump_system(machine.system, self._searched.symmetric, machine.stubborn)
        return memoryview(json.dumps({"claims": claims, "records": records}).encode())

    # ------------------------------------------------------------ reporting

    @property
    def earlier_transitions(self) -> int:
        """The number of transitions that earlier processes explored."""
        return self._resumed.transitions if self._resumed else 0

    def list_notes(self) -> tuple[str, ...]:
        """Return the remarks about checkpoints for the report."""
        notes = []
        if self._resumed is not None:
            notes.append(f"resumed from the checkpoint of {self._resumed.states:,} states")
        if self._migration is not None:
            notes.append(self._migration.describe())
        if self._write_error:
            notes.append(f"the last checkpoint could not be written: {self._write_error}")
        return tuple(notes)
