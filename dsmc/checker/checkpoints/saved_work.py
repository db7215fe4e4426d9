"""What the folder of a check held when the check began, in any format."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from pathlib import Path
from typing import TYPE_CHECKING

from dsmc.checker.checkpoints.corrections import FAILED_OBSERVER, Correction, list_names, select_for
from dsmc.checker.checkpoints.journal import summarise_entry
from dsmc.checker.checkpoints.saved_library import Library, read_library
from dsmc.frontend.project import Job
from dsmc.ir.system import System
from dsmc.reduce.plan import Generation
from dsmc.search.native.checkpoint.manifest import (
    MANIFEST,
    JsonObject,
    read_manifest,
    read_sealed,
)

if TYPE_CHECKING:
    from dsmc.released.checkpoints.work import ReleasedWork


class SavedWork:
    """The saved searches by folder, and the finished results by file. Raises `Mistakes` for damage."""

    def __init__(self, path: Path, *, with_results: bool = True) -> None:
        self._path = path
        self.searches = {
            one: saved for one in self._list_folders() if (saved := read_manifest(one))
        }
        files = sorted(path.glob("results/*.json")) if with_results else ()
        self._entries = {file: read_sealed(file) or {} for file in files}
        older = {file: data for file, data in self._entries.items() if "format" not in data}
        self.results = {
            file: summarise_entry(file, data)
            for file, data in self._entries.items()
            if file not in older
        }
        self.released: ReleasedWork | None = None
        if (manifests := [one for one in self.searches.values() if one.is_released]) or older:
            from dsmc.released.checkpoints.work import ReleasedWork

            self.released = ReleasedWork(manifests, older)
            self.results |= self.released.results
        #: Whether it is the one unreduced search of a checkpoint in format 1 or 2.
        first = self.searches.get(path)
        self.is_unreduced = first is not None and not first.identity.get("allowed")

    def _list_folders(self) -> list[Path]:
        folders = (self._path, *self._path.glob("search-*/"), *self._path.glob("migrated-*/"))
        return [folder for folder in folders if (folder / MANIFEST).exists()]

    def has_progress(self) -> bool:
        """Return whether the folder now holds anything to resume from."""
        return bool(self._list_folders() or any(self._path.glob("results/*.json")))

    def read(self, path: Path, asked: Collection[int] = ()) -> JsonObject:
        """Return the data of a result, for a request with the properties `asked`."""
        if self.released and path in self.released.results:
            return self.released.read(path, asked)
        return self._entries[path]

    def find_library(self, inputs: str, job: Job, system: System) -> Library | None:
        """Return the library with which the work on these inputs began, if that is known."""
        if library := read_library(self._path, inputs):
            return library
        if not self.released or self.released.list_library_errors(system):
            return None
        from dsmc.released.checkpoints.writers import read_released_library

        return Library(read_released_library(self.released.release, job))

    def _list_common_corrections(self) -> set[str]:
        """Return the corrections that the writers of all this work had."""
        of_states = (one.identity.get("corrections", "").split() for one in self.searches.values())
        of_results = (one.corrections for one in self.results.values())
        return set(list_names()).intersection(*of_states, *of_results)

    def explain_discards(self, corrections: Sequence[Correction], system: System) -> list[str]:
        """Return the texts of the corrections that may invalidate some of the work on a system."""
        known = self._list_common_corrections()
        corrections = [one for one in corrections if one.name not in known]
        switches = {
            switch for one in self.results.values() if one.proved for switch in one.switches
        }
        has_reduced = any(one.identity.get("reductions") for one in self.searches.values())
        texts = [
            c.text for c in (corrections if has_reduced else select_for(corrections, switches))
        ]
        if any(result.rests_on_unchecked_states for result in self.results.values()):
            texts.append(FAILED_OBSERVER.text)
        return (self.released.list_corrections(system, switches) if self.released else []) + texts

    def choose_generation(self, system: System) -> Generation:
        """Return the reductions to rebuild. States matter more than results, and the latest work most."""
        released, present = self.released, [m for m in self.searches.values() if not m.is_released]
        of_states = {
            Generation(int(m.identity["generation"]) or Generation.CURRENT) for m in present
        }
        of_states |= released.generations if released else set()
        results = {path: one for path, one in self.results.items() if one.proved} or self.results
        of_results = {
            one.generation
            for path, one in results.items()
            if not (released and path in released.results and released.list_errors(one, system))
        }
        return max(of_states or of_results, default=Generation.CURRENT)
