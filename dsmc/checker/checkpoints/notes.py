"""Tells the user which saved work a check has used, which it has not, and why.

No verdict depends on this module. It starts from the saved work that may go unused, and strikes off
whatever the check then uses. The rest is reported, so that no work is dropped silently.
"""

from __future__ import annotations

import shlex
from collections.abc import Iterator
from pathlib import Path

from dsmc.base.frozen import replace
from dsmc.checker.checkpoints.saved_work import SavedWork
from dsmc.checker.findings import SearchOutcome
from dsmc.checker.options import Options, Report
from dsmc.checker.plan.requests import Attempt, Reason
from dsmc.engine.outcome import Provenance
from dsmc.engine.stop import NO_TRACE, RESUMABLE, cause_of
from dsmc.reduce.plan import Generation
from dsmc.search.native.checkpoint.manifest import Manifest
from dsmc.search.result import RestartNote

_RECALLED = "resumed with the results of the phases that had finished"
_NO_REDUCTIONS = "the checkpoint was written without reductions; to use them, start a new search"
_OLD_REDUCTIONS = (
    "the checkpoint continues with the reductions of the version that wrote it; a new search may need"
    " fewer states"
)
_OLD_SYSTEM = (
    "this version compiles the spec differently; the saved work was used as it was compiled"
)
_OTHER_VERSION = "from another version of dsmc"
#: By whether this version wrote the proof.
_UNUSED_PROOF = {
    True: "a finished proof in the checkpoint was not used: it is for another spec or other options",
    False: f"a finished proof {_OTHER_VERSION} was not used",
}
_UNUSED_RUN = f"a violation or witness {_OTHER_VERSION} was not used"
_LIVENESS_RESTARTED = "the liveness analysis started again, on the saved states"


class ResumeNotes:
    """Collects the notes about the checkpoint of one check."""

    def __init__(self, work: SavedWork, options: Options, provenance: Provenance) -> None:
        """Find the saved work that may go unused. `provenance` describes the check as a whole."""
        self._work = work
        self._options = options
        self._generation = provenance.generation
        self._notes: list[str] = []
        self._has_recalled = False
        self._is_new = not (work.searches or work.results)
        #: The corrected errors for which saved work may have been discarded.
        self.discard_reasons: list[str] = []

        allowed = options.reductions
        if work.is_unreduced and allowed.any and not options.to_the_end:
            self._notes.append(_NO_REDUCTIONS)
        #: The reductions of this check's searches, once it has come to those. "" stands for none.
        self._applied_reductions: set[str] = set() if allowed.any else {""}

        #: The saved searches that this check has continued, and those that it may be unable to.
        self._continued: set[Path] = set()
        self._outdated = {
            folder: saved
            for folder, saved in work.searches.items()
            if self._may_be_outdated(folder, saved, provenance)
        }
        #: The finished proofs, and another version's results with a run, that have not been used.
        self._unused_proofs = {path for path, result in work.results.items() if result.proved}
        self._unused_runs = {
            path for path, result in work.results.items() if result.has_run and not result.is_ours
        }

    def _may_be_outdated(self, folder: Path, saved: Manifest, provenance: Provenance) -> bool:
        """Return whether a saved search has format 3, other inputs or other options, and may need a note."""
        if not (saved.identity.get("check") and saved.extent.transitions):
            return False

        # The first search needs no note here, because its own `Checkpointer` reports on it.
        allowed = self._options.reductions
        begins_unreduced = allowed.after or self._options.to_the_end or not allowed.any
        is_in_first_folder = not folder.name.startswith("search-") or folder == self._work.path
        if is_in_first_folder and (begins_unreduced or self._work.is_unreduced):
            return False
        if not saved.has_system or saved.identity["check"] != provenance.check:
            return True
        return saved.identity["allowed"] != provenance.allowed

    def add(self, note: str) -> None:
        """Add a note to the report."""
        self._notes.append(note)

    def record_cache_hit(self) -> None:
        """Record that a result came from the cache, so that this version's saved proofs may go unused.

        The report would otherwise warn that they are for another spec or other options.
        """
        self._unused_proofs = {
            path for path in self._unused_proofs if not self._work.results[path].is_ours
        }

    def record_attempt(self, attempt: Attempt, reductions: str) -> None:
        """Record that the plan has come to a search with these reductions."""
        if attempt.reason is not Reason.INITIAL:
            self._applied_reductions.add(reductions)

    def record_result(self, path: Path) -> None:
        """Record that a saved result was used."""
        self._has_recalled = True
        self._unused_proofs.discard(path)
        self._unused_runs.discard(path)

    def record_finished(self, outcome: SearchOutcome, reductions: str) -> None:
        """Record that a search with these reductions had finished, so its saved states are not needed."""
        has_partial_order = "partial_order" in outcome.statistics.applied
        for folder, saved in list(self._outdated.items()):
            described = saved.identity["reductions"]
            # Format 3 described partial-order reduction in other words.
            if described == reductions or (has_partial_order and "partial order" in described):
                del self._outdated[folder]

    def record_inherited(self, path: Path) -> None:
        """Record that a result or a search on another version's system was used."""
        self._notes.append(_OLD_SYSTEM)
        if path in self._work.results:
            self.record_result(path)
        else:
            self._continued.add(path)
            self._outdated.pop(path, None)

    def record_fresh_search(self, provenance: Provenance, *, is_variant: bool) -> None:
        """Record that a search has started from nothing, which outdates another version's for its task."""
        for folder, saved in self._work.searches.items():
            *_, last_attempt = saved.identity.get("attempts", "").split(" ")
            if folder in self._continued or last_attempt in provenance.attempts[:-1]:
                continue  # an earlier search of this check has dealt with it
            # Releases up to 0.13.0 saved no task for a variant.
            tasks = (provenance.task, "") if is_variant else (provenance.task,)
            if saved.identity.get("task") in tasks and not saved.is_ours:
                self._outdated[folder] = saved

    def record_search(self, outcome: SearchOutcome, attempt: Attempt, reductions: str) -> None:
        """Keep the notes of a search, and record whether it continued from saved states."""
        self._notes += [note for note in outcome.notes if note != NO_TRACE]
        resumed_transitions = outcome.statistics.earlier
        if not resumed_transitions:
            return

        self._is_new = False  # the states may come from the folder of a renamed model
        for folder, saved in self._work.searches.items():
            # Their writer may have described the same reductions in other words, so match by size too.
            has_same_size = saved.extent.transitions == resumed_transitions
            if has_same_size:
                self._continued.add(folder)
            if has_same_size or saved.identity.get("reductions") == reductions:
                self._outdated.pop(folder, None)
        if outcome.graph_note and not attempt.budget.states:
            self._notes.append(_LIVENESS_RESTARTED)

    def add_to(self, report: Report) -> Report:
        """Add the notes to a report: which saved work was used or discarded, why, and how to resume."""
        notes = [_RECALLED] if self._has_recalled else []
        notes += self._notes

        stops = (report.statistics.stopped, *(result.note for result in report.results))
        is_resumable = any(cause_of(stop) in RESUMABLE for stop in stops)
        is_discarded = any(isinstance(note, RestartNote) for note in notes)
        # A check that stopped before it chose its reductions may still use the saved work when resumed.
        if self._applied_reductions or not is_resumable:
            notes += self._describe_unused_work()
            is_discarded |= self._has_unused_old_work()
        if is_discarded and self.discard_reasons:
            corrections = "; ".join(dict.fromkeys(self.discard_reasons))
            notes.append(f"corrected since then, and possibly relevant to this spec: {corrections}")

        has_old_reductions = self._generation <= Generation.RELEASE_CF67BFBE
        if is_resumable and has_old_reductions and any(self._applied_reductions):
            notes.append(_OLD_REDUCTIONS)
        if self._options.resume and self._is_new:
            notes.append("there was no checkpoint")
        if is_resumable and self._work.has_progress():
            where = shlex.quote(str(Path(self._options.checkpoint)))
            notes.append(f"to resume: dsmc check … --checkpoint {where} --resume")
        return replace(report, notes=tuple(dict.fromkeys((*report.notes, *notes))))

    def _has_unused_old_work(self) -> bool:
        """Return whether some unused work may be another version's, so that a correction may explain it."""
        has_old_proof = any(not self._work.results[path].is_ours for path in self._unused_proofs)
        return bool(self._outdated or has_old_proof or self._unused_runs)

    def _describe_unused_work(self) -> Iterator[str]:
        """Yield a note for each saved search and result that was not used."""
        for saved in self._outdated.values():
            yield self._explain_restart(saved.identity["reductions"])
        for path in sorted(self._unused_proofs):
            yield _UNUSED_PROOF[self._work.results[path].is_ours]
        if self._unused_runs and self.discard_reasons:
            yield _UNUSED_RUN

    def _explain_restart(self, reductions: str) -> str:
        """Return the note that a saved search with these reductions could not be continued."""
        listed = reductions or "none"
        if reductions in self._applied_reductions:
            reason = (
                f"has the same reductions ({listed}), but is from another version or other options"
            )
        else:
            reason = f"was reduced differently ({listed})"
        if self._work.format3 and self._work.format3.is_lost(listed):
            reason += ", by a reduction that has since been rewritten or removed"
        return (
            f"the checkpoint {reason}, so its states were left intact and the search started again"
        )
