"""The checkpoint of a whole check: a locked folder with its saved searches and finished phases.

A resumed check follows the search plan from the start. The plan is repeatable, so it makes the same
requests. Those that had finished are answered from the journal, and the others continue from their
saved states. Both replay their milestones, which brings the supervisors back to where they were.

Work is identified by what the user gave (`inputs`), and is used unless one of the `corrections` applies.
States and runs are read only by the system that wrote them: the same one, built again from the stored
library text, or else the stored one (`inherited`).
"""

from __future__ import annotations

import functools
import glob
import os
import shlex
from collections.abc import Callable, Collection, Iterator, Sequence
from contextlib import contextmanager, suppress
from itertools import chain
from pathlib import Path
from typing import Protocol

import filelock

from dsmc.backends.python.machine import PythonMachine
from dsmc.base.caveats import Caveat, CaveatKind
from dsmc.base.diagnostics import Mistakes
from dsmc.base.files import make_folder, may_replace, number_names, relate_path, write_file
from dsmc.base.frozen import replace
from dsmc.base.limits import overtime
from dsmc.checker.checkpoints import inherited
from dsmc.checker.checkpoints.corrections import list_corrections, list_names, select_for
from dsmc.checker.checkpoints.inputs import identify_inputs
from dsmc.checker.checkpoints.journal import read_entry, read_outcome, write_entry
from dsmc.checker.checkpoints.request_keys import hash_reductions, hash_request, hash_task
from dsmc.checker.checkpoints.saved_library import (
    list_texts,
    locate_restart,
    replace_library,
    uses_library,
    write_library,
)
from dsmc.checker.checkpoints.saved_work import SavedWork
from dsmc.checker.expectations import refuse_unknown
from dsmc.checker.findings import SearchOutcome
from dsmc.checker.options import Options, Report
from dsmc.checker.plan.query import Query
from dsmc.checker.plan.requests import Attempt, Hunt, Reason
from dsmc.engine.outcome import Provenance
from dsmc.engine.progress import Progress, SliceProgress, Watcher, list_milestones
from dsmc.engine.stop import NO_TRACE, RESULT_UNSAVED, RESUMABLE, Abandoned, Cause, cause_of
from dsmc.frontend.compile import compile_job
from dsmc.frontend.project import Job
from dsmc.ir.system import System
from dsmc.reduce.interface import Reduced, describe
from dsmc.reduce.plan import NO_REDUCTIONS, Generation, Reductions
from dsmc.search.native.checkpoint.errors import make_error, report_mismatch
from dsmc.search.native.checkpoint.folder import has_foreign_files
from dsmc.search.native.checkpoint.identity import ENCODING, hash_package, hash_text
from dsmc.search.native.checkpoint.manifest import Manifest
from dsmc.search.native.checkpoint.systems import hash_system
from dsmc.search.result import MigrationNote

_NO_REDUCTIONS = "the checkpoint was written without reductions; to use them, start a new search"
_OLD_REDUCTIONS = (
    "the checkpoint continues with the reductions of the version that wrote it; a new search may need"
    " fewer states"
)
_OLD_SYSTEM = (
    "this version compiles the spec differently; the saved work was used as it was compiled"
)
_RESTARTED = "the search started again"
_OTHER_VERSION = "from another version of dsmc"
#: By whether this version wrote the proof.
_UNUSED_PROOF = {
    True: "a finished proof in the checkpoint was not used: it is for another spec or other options",
    False: f"a finished proof {_OTHER_VERSION} was not used",
}
_UNUSED_RUN = f"a violation or witness {_OTHER_VERSION} was not used"
_LIVENESS_RESTARTED = "the liveness analysis started again, on the saved states"
#: Precedes the path of the spec, relative to the directory of checkpoints.
_OWNER = b"dsmc checkpoint of "
#: The causes with which a hunt ends by itself.
_HUNT_ENDS = (None, Cause.ABANDONED, Cause.FIRST_FOUND)


class Engine(Protocol):
    """Runs an attempt, or continues a saved search in its place."""

    def __call__(
        self, attempt: Attempt, watch: Watcher, saved: inherited.SavedSearch | None = None
    ) -> SearchOutcome:
        """Return what the search finds."""


def restore_library(job: Job, system: System, options: Options) -> Job:
    """Return the job with the standard library that its checkpoint began with, if that must be used.

    Saved states have meaning only in the system that produced them, and an upgrade may have changed the
    library. So the saved text is used if it gives another system, unless a relevant error has since been
    corrected. Unused code is removed from components (`specialises`) only if the checkpoint did so too.
    Raises `Mistakes` for a damaged checkpoint.
    """
    if not uses_library(job, system):
        return job
    try:
        work = SavedWork(_locate_work(job, options))
    except OSError:  # `open_folder` reports it
        return job
    library = work.find_library(identify_inputs(job, options), job, system)
    if work.has_progress() and not (library and library.is_specialised):
        job = replace(job, specialises=False)
        system = compile_job(job, options.properties)
    if library is None or library.texts == list_texts(job):
        return job

    corrections = list_corrections(job, system, library.corrections)
    if any(correction.is_in_system for correction in corrections):
        return job
    restored = replace_library(job, library.texts)
    with suppress(Mistakes):  # a spec that needs the present library is not the saved one
        older = compile_job(restored, options.properties)
        refuse_unknown(restored, older, options.properties)
        # Checkpoints in earlier formats also depend on names and line numbers, which this hash omits.
        if work.released or hash_system(older) != hash_system(system):
            return restored
    return job


@contextmanager
def open_folder(
    job: Job, system: System, options: Options, *, is_derived: bool = False
) -> Iterator[CheckFolder]:
    """Open the checkpoint of a job, and lock it while the job is checked. Raises `Mistakes`, `OSError`.

    A system that `is_derived` need not be what the job compiles to, so its hash is added to that of the
    inputs.
    """
    root = Path(options.checkpoint)
    make_folder(root)
    home = choose_folder(root, job)
    path = _locate_work(job, options)
    inputs = identify_inputs(job, options)
    if is_derived:
        inputs = hash_text(inputs + hash_system(system))

    try:
        lock = filelock.FileLock(_locate_beside(home, "lock")).acquire(blocking=False)
    except filelock.Timeout:
        message = f"another check is using the checkpoint in `{home}`"
        raise make_error("D755", message, "wait for it, or choose another directory") from None
    with lock:
        path.mkdir(exist_ok=True)
        folder = CheckFolder(path, inputs, job, system, options)
        relative = os.fsencode(relate_path(job.path.resolve(), root.resolve()))
        with suppress(OSError):  # a full disk does not stop the check
            write_file(_locate_beside(home, "owner"), _OWNER + relative)
            if uses_library(job, system):
                write_library(path, inputs, job)
        yield folder


def _locate_work(job: Job, options: Options) -> Path:
    """Return the folder with the work of a check: that of its spec, unless the check has started again."""
    home = choose_folder(Path(options.checkpoint), job)
    restarted = locate_restart(home, identify_inputs(job, options))
    return restarted if restarted.is_dir() else home


def choose_folder(root: Path, job: Job) -> Path:
    """Return the folder that the spec used before, or else the first free one of `name`, `name-2`, …"""
    name = "-".join(filter(None, (job.path.stem, job.name)))
    spec = job.path.resolve()

    def is_available(path: Path) -> bool:
        return _read_owner(path) in (spec, None) and not _is_foreign(path)

    similar = sorted(root.glob(f"{glob.escape(name)}-[0-9]*"))
    numbered = [path for path in similar if path.name.removeprefix(f"{name}-").isdecimal()]
    used_before = (path for path in (root / name, *numbered) if _read_owner(path) == spec)
    candidates = (root / candidate for candidate in number_names(name))
    return next(filter(is_available, chain(used_before, candidates)))


def _read_owner(folder: Path) -> Path | None:
    """Return the file whose checkpoint a folder holds, unless either has been moved or deleted."""
    with suppress(OSError, ValueError):
        relative = _locate_beside(folder, "owner").read_bytes().removeprefix(_OWNER)
        if folder.is_dir():
            return (folder.parent / os.fsdecode(relative)).resolve(strict=True)
    return None


def _is_foreign(folder: Path) -> bool:
    """Whether using a folder would replace something that dsmc did not write."""
    return (
        (os.path.lexists(folder) and not folder.is_dir())
        or has_foreign_files(folder)
        or not may_replace(_locate_beside(folder, "lock"), lambda data: not data)
        or not may_replace(_locate_beside(folder, "owner"), lambda data: data.startswith(_OWNER))
    )


def _locate_beside(folder: Path, extension: str) -> Path:
    """Return the path of a hidden file next to a folder, such as `.raft.lock` for `raft`."""
    return folder.with_name(f".{folder.name}.{extension}")


class CheckFolder:
    """Saves and resumes the searches and hunts of one check."""

    def __init__(self, path: Path, inputs: str, job: Job, system: System, options: Options) -> None:
        """Read the saved work in a folder, and find which of it this check may use. Raises `Mistakes`.

        `inputs` is the hash of the user's sources and settings.
        """
        self.path = path
        self._directory = Path(options.checkpoint)
        self._resume = options.resume
        self._hash_system = functools.cache(hash_system)
        self._work = work = SavedWork(path, with_results=options.resume)
        if work.searches and not options.resume:
            message = f"`{path}` already contains a checkpoint"
            raise make_error(
                "D711", message, "resume it with `--resume`, or choose another directory"
            )

        allowed = options.reductions
        #: What is saved with each search about the check as a whole.
        self._provenance = Provenance(inputs, hash_reductions(allowed), corrections=list_names())
        self._begins_unreduced = bool(allowed.after or options.to_the_end or not allowed.any)
        self._has_recalled = False
        self._is_new = not (work.searches or work.results)

        #: The saved searches that this check may be unable to continue: their transitions, by reductions.
        self._outdated_searches: dict[str, int] = {}
        #: The reductions of this check's searches, once it has come to those.
        self._applied_reductions: set[str] = set() if allowed.any else {""}
        for folder, manifest in work.searches.items():
            self._examine_search(folder, manifest)
        self._notes: list[str] = []
        if work.is_unreduced and allowed.any and not options.to_the_end:
            self._notes.append(_NO_REDUCTIONS)

        #: The finished proofs, and another version's results with a run, that have not been recalled.
        self._unused_proofs = {path for path, result in work.results.items() if result.proved}
        self._unused_runs = {
            path for path, result in work.results.items() if result.has_run and not result.is_ours
        }

        #: The corrections that apply to this spec, and the texts of those that saved work lacks.
        self._corrections = list_corrections(job, system) if options.resume else []
        self._discard_reasons = work.explain_discards(self._corrections, system)
        generation = work.choose_generation(system)
        self._provenance = replace(
            self._provenance, generation=generation, is_corrected=bool(self._discard_reasons)
        )

    def note_cache_hit(self) -> None:
        """Record that a result came from the cache, so that this version's saved proofs may go unused.

        The report would otherwise warn that they are for another spec or other options.
        """
        self._unused_proofs = {
            path for path in self._unused_proofs if not self._work.results[path].is_ours
        }

    def has_inherited_work(self) -> bool:
        """Return whether another version of dsmc has done some of the saved work."""
        results = self._work.results.values()
        return self.predates_backlogs() or not all(result.is_ours for result in results)

    def predates_backlogs(self) -> bool:
        """Return whether the saved work was begun by a release without the rule that a backlog is finite.

        See docs/design/backlogs.md for that rule of the liveness check.
        """
        return self._provenance.generation <= Generation.RELEASE_494818C6

    def choose_reductions(self, allowed: Reductions, *, is_variant: bool) -> Reductions:
        """Return the settings of the reductions that rebuild the systems which the checkpoint has searched.

        Saved states fit only those systems, so the reductions behave as in the release that wrote them. A
        checkpoint from before reduced searches could be saved continues without any, except in a variant
        of the spec.
        """
        if self._work.is_unreduced and not is_variant:
            return NO_REDUCTIONS
        return allowed.revert(Generation(self._provenance.generation))

    def _examine_search(self, folder: Path, saved: Manifest) -> None:
        """Examine a saved search, and raise `Mistakes` if it is for another model or other properties.

        If another version or other options wrote it, its states may not fit any search of this check. It
        is then noted in `_outdated_searches`, so that the report can explain a restart.
        """
        identity = saved.identity
        if not identity.get("check"):
            return  # it has no hash of the inputs to compare
        if not saved.is_released and identity["check"] != self._provenance.check:
            advice = "resume with the original spec, constants, faults, `--property` and `--all`"
            raise report_mismatch(self.path, "belongs to another model or other properties", advice)

        # The first search needs no note here, because its own `Checkpointer` reports on it.
        is_in_first_folder = folder == self.path or folder.name.startswith("migrated-")
        is_first = is_in_first_folder and (self._begins_unreduced or self._work.is_unreduced)
        is_current = not saved.is_released and identity["allowed"] == self._provenance.allowed
        if saved.extent.transitions and not (is_first or is_current):
            self._outdated_searches[identity["reductions"]] = saved.extent.transitions

    def search(
        self,
        machine: PythonMachine,
        query: Query,
        attempt: Attempt,
        watch: Watcher,
        run: Engine,
        search: Callable[[Attempt], SearchOutcome] | None,
    ) -> SearchOutcome:
        """Carry out one search of the check's plan (`attempt`), with as much saved work as possible.

        In order of preference, this returns its saved result, uses what another version found for the
        same properties, or calls `run`, which resumes from any saved states. A result that no limit cut
        short is saved.

        `watch` is told of the progress. `search` starts a further search, for what the other version left
        open. It is None for a variant of the spec that the inputs do not identify, which inherits
        nothing.
        """
        # This copy is only hashed. Released checkpoints have keys with exactly these placeholders.
        request = replace(
            attempt,
            config=None,  # type: ignore[arg-type]
            part=None,
            supervisors=(),
            after=bool(attempt.after),  # type: ignore[arg-type]
        )
        entry = self._locate_result(machine, query, request, attempt.part)
        labels = inherited.label_properties(machine.system)
        self._provenance = replace(
            self._provenance, attempts=(*self._provenance.attempts, entry.stem[:16])
        )
        provenance = self._describe_search(machine, query, attempt, labels)
        if search:
            provenance = replace(provenance, task=hash_task(provenance, query, attempt, labels))
        if attempt.reason is not Reason.INITIAL:
            self._applied_reductions.add(provenance.reductions)

        # First choice: this very search has finished before.
        asked = () if attempt.after else attempt.properties | {query.question.error}
        if recalled := self._recall_result(entry, machine, query, request, attempt.part, asked):
            outcome, saved_milestones = recalled
            self._outdated_searches.pop(provenance.reductions, None)
            if "partial_order" in outcome.statistics.applied:
                # A release described this reduction in other words.
                self._outdated_searches = {
                    reductions: transitions
                    for reductions, transitions in self._outdated_searches.items()
                    if "partial order" not in reductions
                }
            _replay_progress(outcome, saved_milestones, watch)
            return outcome

        milestones: list[Progress] = []

        def record_progress(now: Progress) -> None:
            milestones.extend(list_milestones(now))
            watch(now)

        def search_rest(rest: frozenset[int]) -> SearchOutcome:
            assert search is not None
            plain = replace(attempt, properties=rest, supervisors=(), liveness=False)
            return search(replace(plain, reason=Reason.SHORTEST_TRACE))

        # Second choice: another version's work on the same properties. Otherwise, run the search.
        resume = functools.partial(run, attempt, watch)
        for path, older in self._inherit(provenance, labels, resume):
            if completed := inherited.complete(older, query, attempt, search_rest):
                self._unused_proofs.discard(path)
                self._unused_runs.discard(path)
                self._notes.append(_OLD_SYSTEM)
                self._has_recalled |= path in self._work.results
                outcome = completed
                break
        else:
            outcome = run(
                replace(attempt, config=replace(attempt.config, provenance=provenance)),
                record_progress,
            )
            if not (outcome.statistics.earlier or provenance.is_first):
                self._note_outdated_searches(provenance)

        self._note_resumption(outcome, provenance, attempt)
        was_stopped = outcome.statistics.stopped or any(map(cause_of, outcome.list_stops()))
        if not was_stopped:
            self._save_result(entry, machine, outcome, milestones, provenance, labels)
        return outcome

    def _note_resumption(
        self, outcome: SearchOutcome, provenance: Provenance, attempt: Attempt
    ) -> None:
        """Keep the notes of a search for the report, and record whether it continued from saved states.

        If it did, those states were usable after all, and are removed from `_outdated_searches`.
        """
        self._notes += [note for note in outcome.notes if note != NO_TRACE]
        resumed_transitions = outcome.statistics.earlier
        if not resumed_transitions:
            return

        self._is_new = False  # the states may come from the folder of a renamed model
        # Their writer may have described the same reductions in other words, so match by size too.
        self._outdated_searches = {
            reductions: transitions
            for reductions, transitions in self._outdated_searches.items()
            if reductions != provenance.reductions and transitions != resumed_transitions
        }
        if outcome.graph_note and not attempt.budget.states:
            self._notes.append(_LIVENESS_RESTARTED)

    def _inherit(
        self,
        provenance: Provenance,
        labels: tuple[str, ...],
        resume: Callable[[inherited.SavedSearch], SearchOutcome],
    ) -> Iterator[tuple[Path, SearchOutcome]]:
        """Yield what another version of dsmc has found for the same properties, each with its file or folder.

        That version compiled the spec differently, but its proofs are about the same spec. Its finished
        results come first. Then its most advanced search is continued by `resume`. Work is skipped if an
        error that has since been corrected may have affected it. `provenance` describes the present search,
        and `labels` its properties.
        """
        work = self._work
        if self._is_repeated(provenance) or not provenance.task:
            return
        for path, result in work.results.items():
            if result.rests_on_unchecked_states or result.may_lack_self_loops:
                continue
            has_same_task = result.task == provenance.task and not result.is_ours
            if has_same_task and self._has_all_corrections(result.corrections, result.switches):
                outcome, _ = read_outcome(path, work.read(path))
                yield path, inherited.renumber(outcome, result.labels, labels)

        # Of the unfinished searches, only the most advanced one continues.
        for path in sorted(work.searches, key=lambda path: -work.searches[path].extent.transitions):
            manifest = work.searches[path]
            identity = manifest.identity
            has_same_task = identity.get("task") == provenance.task
            is_readable = identity.get("encoding") == ENCODING
            if not (has_same_task and is_readable) or identity["writer"] == hash_package():
                continue
            saved = inherited.load_search(path, manifest, provenance, labels)
            if saved and self._has_all_corrections(
                identity["corrections"].split(), saved.claims["switches"]
            ):
                yield path, resume(saved)
                return

    def _is_repeated(self, provenance: Provenance) -> bool:
        """Return whether the check that saved a search also made this one, on exactly the same system.

        `provenance.attempts` has the keys of this check's searches so far, with the present one last.
        """
        saved = (search.identity.get("attempts", "") for search in self._work.searches.values())
        return any(provenance.attempts[-1] in attempts for attempts in saved)

    def _note_outdated_searches(self, provenance: Provenance) -> None:
        """Note the saved searches of another version that had the same task as one that has started afresh.

        The report then explains why their states were not used.
        """
        if self._is_repeated(provenance) and not provenance.required:
            return
        for saved in self._work.searches.values():
            identity = saved.identity
            *_, last_attempt = identity.get("attempts", "").split(" ")
            if last_attempt in provenance.attempts[:-1]:
                continue  # an earlier search of this check has dealt with it
            if identity.get("task") == provenance.task and identity["writer"] != hash_package():
                self._outdated_searches[identity["reductions"]] = saved.extent.transitions

    def _has_all_corrections(self, known: Collection[str], switches: Collection[str]) -> bool:
        """Return whether saved work is free of all the errors that later versions have corrected.

        `known` names the corrections that its writer had, and `switches` the reductions that it used.
        Only the corrections that may affect this spec with these reductions count.
        """
        return all(
            correction.name in known for correction in select_for(self._corrections, switches)
        )

    def _list_required_corrections(self, switches: Collection[str]) -> tuple[str, ...]:
        """Return the corrections that saved work must have had, even if it is for exactly the same system.

        These fixed an engine, an observer or one of the reductions in `switches`. An error in compiling
        the spec needs no entry: if it mattered, the system would differ.
        """
        return tuple(
            correction.name
            for correction in select_for(self._corrections, switches)
            if not correction.is_in_system
        )

    def hunt(
        self, machine: PythonMachine, query: Query, hunt: Hunt, run: Callable[[Hunt], SearchOutcome]
    ) -> SearchOutcome:
        """Return the saved result of a search for violations only (a *hunt*), or `run` it and save that.

        A hunt that a limit interrupted is not saved, so a resumed check repeats it.
        """
        request = replace(hunt, part=None)
        entry = self._locate_result(machine, query, request, hunt.part)
        if recalled := self._recall_result(entry, machine, query, request, hunt.part):
            outcome, _ = recalled
            return outcome
        outcome = run(hunt)
        if outcome.statistics.cause in _HUNT_ENDS:
            self._save_result(entry, machine, outcome, (), self._provenance, ())
        return outcome

    def add_notes(self, report: Report) -> Report:
        """Add notes to a report: which saved work was used or discarded, why, and how to resume."""
        notes = []
        if self._has_recalled:
            notes.append("resumed with the results of the phases that had finished")
        notes += self._notes

        stops = (report.statistics.stopped, *(result.note for result in report.results))
        is_resumable = any(cause_of(stop) in RESUMABLE for stop in stops)
        is_discarded = any(isinstance(note, MigrationNote) for note in notes)
        # A check that stopped before it chose its reductions may still use the saved work when resumed.
        if self._applied_reductions or not is_resumable:
            notes += map(self._explain_restart, self._outdated_searches)
            notes += (
                _UNUSED_PROOF[self._work.results[path].is_ours]
                for path in sorted(self._unused_proofs)
            )
            if self._unused_runs and self._discard_reasons:
                notes.append(_UNUSED_RUN)
            has_old_proof = any(
                not self._work.results[path].is_ours for path in self._unused_proofs
            )
            is_discarded |= bool(self._outdated_searches or has_old_proof or self._unused_runs)

        if is_discarded and (corrections := "; ".join(dict.fromkeys(self._discard_reasons))):
            notes.append(f"corrected since then, and possibly relevant to this spec: {corrections}")
        has_old_reductions = self._provenance.generation <= Generation.RELEASE_CF67BFBE
        is_reduced = any(self._applied_reductions)  # "" stands for an unreduced search
        if is_resumable and has_old_reductions and is_reduced:
            notes.append(_OLD_REDUCTIONS)

        if self._resume and self._is_new:
            notes.append("there was no checkpoint")
        if is_resumable and self._work.has_progress():
            where = shlex.quote(str(self._directory))
            notes.append(f"to resume: dsmc check … --checkpoint {where} --resume")
        return replace(report, notes=tuple(dict.fromkeys((*report.notes, *notes))))

    def _explain_restart(self, reductions: str) -> str:
        """Return the note that a saved search with these reductions could not be continued."""
        listed = reductions or "none"
        reason = (
            f"has the same reductions ({listed}), but is from another version or other options"
            if reductions in self._applied_reductions
            else f"was reduced differently ({listed})"
        )
        if self._work.released and self._work.released.is_lost(listed):
            reason += ", by a reduction that has since been rewritten or removed"
        return (
            f"migrated the checkpoint: it {reason}, so its states were left intact and {_RESTARTED}"
        )

    def _describe_search(
        self, machine: PythonMachine, query: Query, attempt: Attempt, labels: Sequence[str]
    ) -> Provenance:
        """Return the description that is saved with the states and the result of a search.

        A later check, perhaps by another version, reads it to decide whether it can use them, and what
        they prove.
        """
        budget = attempt.budget.states
        limit = query.limits.states
        released = self._work.released
        return replace(
            self._provenance,
            reductions=describe([attempt.part]) if attempt.part else "",
            required=self._list_required_corrections(inherited.list_part_switches(attempt.part)),
            claims=inherited.describe_claims(query, attempt, labels),
            is_first=attempt.reason is Reason.INITIAL and not query.facts.is_variant,
            has_budget=budget is not None and (limit is None or budget < limit),
            recognise=functools.partial(released.recognise, machine.system) if released else None,
        )

    def _locate_result(
        self, machine: PythonMachine, query: Query, request: Attempt | Hunt, part: Reduced | None
    ) -> Path:
        """Return the file for the result of a search. Its name is a hash of the system and the request."""
        key = hash_request(
            self._provenance.check, self._hash_system(machine.system), query, request, part
        )
        return self.path / "results" / f"{key}.json"

    def _recall_result(
        self,
        entry: Path,
        machine: PythonMachine,
        query: Query,
        request: Attempt | Hunt,
        part: Reduced | None,
        asked: Collection[int] = (),
    ) -> tuple[SearchOutcome, tuple[Progress, ...]] | None:
        """Return the saved result of a request, with the milestones of its progress, or None.

        It is looked for in the file `entry`, and then under the names that earlier formats gave it. A
        result is skipped if an error that has since been corrected may have affected it. `part` is the
        reduced system that the request searches, if any, and `asked` has its properties.
        """
        work = self._work
        released = work.released
        systems = (machine.system, part.system) if part else (machine.system,)
        older_paths = released.locate(machine.system, query, request, part) if released else ()
        for path in chain([entry], older_paths):
            if path not in work.results:
                continue
            result = work.results[path]
            if result.may_lack_self_loops:
                continue
            searched = part.system if part else machine.system
            if searched.observers and result.rests_on_unchecked_states:
                continue
            if released and path != entry:
                errors = released.list_errors(result, *systems)
                self._discard_reasons += errors
                if errors:
                    continue
            required = set(self._list_required_corrections(result.switches))
            if required.issubset(result.corrections):
                self._has_recalled = True
                self._unused_proofs.discard(path)
                self._unused_runs.discard(path)
                return read_entry(path, work.read(path, asked), machine)
        return None

    @overtime()  # the result would be lost
    def _save_result(
        self,
        entry: Path,
        machine: PythonMachine,
        outcome: SearchOutcome,
        milestones: Sequence[Progress],
        provenance: Provenance,
        labels: Sequence[str],
    ) -> None:
        """Save the result of a finished search, unless it casts doubt on a reduction.

        A failure to write is only noted in the report, since the check can go on without it.
        """
        if outcome.doubts:
            return
        try:
            write_entry(entry, machine, outcome, milestones, provenance, labels)
        except OSError as error:
            text = f"{RESULT_UNSAVED}: {error.strerror or error}: {entry}"
            self._notes.append(Caveat(CaveatKind.UNSAVED_WORK, text))


def _replay_progress(
    outcome: SearchOutcome, milestones: tuple[Progress, ...], watch: Watcher
) -> None:
    """Report the progress of a saved search to `watch`, as if it had just run.

    The plan of a check reacts to that progress, for example by starting other searches. It must do the
    same when the check is resumed.
    """
    totals = outcome.statistics
    progress = SliceProgress(
        totals.states, totals.transitions, totals.depth, 0, 0.0, milestones=milestones
    )
    with suppress(Abandoned):  # it has finished already
        watch(progress)
