"""What the folder of a check held when the check began, in any format."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from pathlib import Path
from typing import TYPE_CHECKING

from dsmc.checker.checkpoints import lost_self_loops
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
        """Read the saved searches and results in a folder. Earlier formats are left to `ReleasedWork`."""
        self._path = path
        self.searches = {
            folder: manifest
            for folder in self._list_folders()
            if (manifest := read_manifest(folder))
        }
        files = sorted(path.glob("results/*.json")) if with_results else ()
        self._entries = {file: read_sealed(file) or {} for file in files}
        in_old_format = {file: data for file, data in self._entries.items() if "format" not in data}
        self.results = {
            file: summarise_entry(file, data)
            for file, data in self._entries.items()
            if file not in in_old_format
        }

        self.released: ReleasedWork | None = None
        manifests = [manifest for manifest in self.searches.values() if manifest.is_released]
        if manifests or in_old_format:
            from dsmc.released.checkpoints.work import ReleasedWork

            self.released = ReleasedWork(manifests, in_old_format)
            self.results |= self.released.results

        first = self.searches.get(path)
        #: Whether it is the one unreduced search of a checkpoint in format 1 or 2.
        self.is_unreduced = first is not None and not first.identity.get("allowed")

    def _list_folders(self) -> list[Path]:
        folders = (self._path, *self._path.glob("search-*/"), *self._path.glob("migrated-*/"))
        return [folder for folder in folders if (folder / MANIFEST).exists()]

    def has_progress(self) -> bool:
        """Return whether the folder now holds anything to resume from."""
        return bool(self._list_folders() or any(self._path.glob("results/*.json")))

    def read(self, path: Path, asked: Collection[int] = ()) -> JsonObject:
        """Return the data of a saved result. An earlier format is converted for the `asked` properties."""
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
        of_states = (
            search.identity.get("corrections", "").split() for search in self.searches.values()
        )
        of_results = (result.corrections for result in self.results.values())
        return set(list_names()).intersection(*of_states, *of_results)

    def explain_discards(self, corrections: Sequence[Correction], system: System) -> list[str]:
        """Return, for the report, the errors of earlier versions for which saved work may be discarded.

        `corrections` are the corrected errors that may affect this spec. Those that all the work's
        writers had corrected are left out, and so are those in reductions that the work cannot have used.
        """
        known = self._list_common_corrections()
        missing = [correction for correction in corrections if correction.name not in known]
        proofs = (result for result in self.results.values() if result.proved)
        switches = {switch for proof in proofs for switch in proof.switches}
        # Only results list their reductions by name. A reduced search may have used any of them.
        if not any(search.identity.get("reductions") for search in self.searches.values()):
            missing = list(select_for(missing, switches))

        texts = [correction.text for correction in missing]
        if any(result.rests_on_unchecked_states for result in self.results.values()):
            texts.append(FAILED_OBSERVER.text)
        if any(result.may_lack_self_loops for result in self.results.values()):
            texts.append(lost_self_loops.TEXT)
        if self.released:
            return self.released.list_corrections(system, switches) + texts
        return texts

    def choose_generation(self, system: System) -> Generation:
        """Return the release whose reductions must be imitated, so that the saved work fits their results.

        The work may come from several releases, and the latest is chosen. Saved states decide if there
        are any, and otherwise the valid results, preferably those with proofs.
        """
        released = self.released
        generations = set(released.generations) if released else set()
        for manifest in self.searches.values():
            if not manifest.is_released:
                number = int(manifest.identity["generation"])
                generations.add(Generation(number or Generation.CURRENT))
        if generations:
            return max(generations)

        proofs = {path: result for path, result in self.results.items() if result.proved}
        for path, result in (proofs or self.results).items():
            is_invalid = (
                released and path in released.results and released.list_errors(result, system)
            )
            if not is_invalid:
                generations.add(result.generation)
        return max(generations, default=Generation.CURRENT)
