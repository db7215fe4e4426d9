"""The checkpoint of a whole check: a locked folder with its saved searches and finished phases.

A resumed check follows the search plan from the start. The plan is repeatable, so it makes the same
requests. Those that had finished are answered from the journal, and the others continue from their
saved states. Both replay their milestones, which brings the supervisors back to where they were.

Soundness does not rest on that. States are loaded only into a search with the same generated code, and
a result is recalled only for the same system, request and version of dsmc.
"""

from __future__ import annotations

import glob
import os
import re
import shlex
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, suppress
from itertools import chain
from pathlib import Path

import filelock

from dsmc.backends.c.search.checkpoint import (
    MANIFEST,
    has_foreign_files,
    hash_package,
    hash_text,
    make_error,
    read_manifest,
    report_mismatch,
)
from dsmc.backends.python.machine import PythonMachine
from dsmc.base.files import may_replace, number_names, write_file
from dsmc.base.frozen import replace
from dsmc.base.limits import overtime
from dsmc.checker.cache.key import write_out
from dsmc.checker.findings import Outcome
from dsmc.checker.options import Options, Report
from dsmc.checker.plan.requests import Attempt, Hunt, Query, Reason
from dsmc.checker.run.journal import read_entry, write_entry
from dsmc.engine.milestones import SliceProgress, list_milestones
from dsmc.engine.outcome import Provenance
from dsmc.engine.search import Progress, Watcher
from dsmc.engine.stop import NO_TRACE, RESUMABLE, Abandoned, Cause, cause_of
from dsmc.ir.system import AT_REST, Assertion, NoError, System
from dsmc.reduce.interface import Reduced, describe

_NO_REDUCTIONS = "the checkpoint was written without reductions; to use them, start a new search"
_LIVENESS = "the liveness analysis started again, on the saved states"
#: Precedes the path of the spec, relative to the directory of checkpoints.
_OWNER = b"dsmc checkpoint of "
#: The causes with which a hunt ends by itself.
_HUNT_ENDS = (None, Cause.ABANDONED, Cause.FIRST_FOUND)


@contextmanager
def open_folder(name: str, system: System, options: Options, spec: Path) -> Iterator[CheckFolder]:
    """Lock the subfolder of a model in the file `spec` while it is checked.

    Raises `Mistakes`, `OSError`.
    """
    root = Path(options.checkpoint)
    root.mkdir(parents=True, exist_ok=True)
    spec = spec.resolve()
    path = _choose_folder(root, name, spec)
    try:
        lock = filelock.FileLock(_locate_beside(path, "lock")).acquire(blocking=False)
    except filelock.Timeout:
        message = f"another check is using the checkpoint in `{path}`"
        raise make_error("D755", message, "wait for it, or choose another directory") from None
    with lock:
        path.mkdir(exist_ok=True)
        folder = CheckFolder(path, system, options)
        relative = os.fsencode(os.path.relpath(spec, root.resolve()))
        with suppress(OSError):  # a full disk does not stop the check
            write_file(_locate_beside(path, "owner"), _OWNER + relative)
        yield folder


def _choose_folder(root: Path, name: str, spec: Path) -> Path:
    """Return the folder that the spec used before, or else the first free one of `name`, `name-2`, …"""
    used = sorted(root.glob(f"{glob.escape(name)}-[0-9]*"))
    numbered = [path for path in used if path.name.removeprefix(f"{name}-").isdecimal()]
    own = (path for path in (root / name, *numbered) if _read_owner(path) == spec)
    paths = chain(own, (root / one for one in number_names(name)))
    return next(p for p in paths if _read_owner(p) in (spec, None) and not _is_foreign(p))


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
    return folder.with_name(f".{folder.name}.{extension}")


def _order_as_released(part: Reduced) -> tuple[int, ...]:
    """Return the numbers of the properties in the order that slicing gave them in release 246d402c.

    It grouped them by their own slices, the largest first, and put range errors and assertions last.
    A wrong order is harmless, because it gives a key that matches no checkpoint.
    """
    from dsmc.reduce.slice import slice_with_fairness

    later = (one for one in part.applied if one.switches[0] not in ("monitors", "nonblocking"))
    source = next((one.source for one in later), part.system)
    errors = [prop for prop in source.properties if isinstance(prop, NoError | Assertion)]
    actions = tuple(replace(action, owed="") for action in source.actions)  # it ignored fairness
    groups: dict[tuple[str, ...], list[str]] = {}
    for prop in source.properties:
        if prop not in errors:
            alone = replace(source, actions=actions, properties=(prop, *errors))
            found = slice_with_fairness(alone, may_fail=True)
            left_out = () if isinstance(prop, AT_REST) else found.left_out
            groups.setdefault(left_out, []).append(prop.name)
    names = [name for left_out in sorted(groups, key=len) for name in groups[left_out]]
    ranks = [names.index(p.name) if p.name in names else len(names) for p in part.system.properties]
    return tuple(sorted(range(len(ranks)), key=ranks.__getitem__))


class CheckFolder:
    """Saves and resumes the searches and hunts of one check."""

    def __init__(self, path: Path, system: System, options: Options) -> None:
        self.path, self._resume = path, options.resume
        self._texts = {system: write_out(system)}
        # Names may contain line numbers, which do not make a different model.
        model = re.sub(r"'[^']*'", "", self._texts[system])
        self._label = Provenance(
            hash_text(f"{model} {options.to_the_end}"), hash_text(write_out(options.reductions))
        )
        self._notes: list[str] = []
        self._has_recalled = False
        #: The saved searches that this check may be unable to continue: their transitions, by reductions.
        self._outdated: dict[str, int] = {}
        #: The reductions of this check's searches, once it has come to those.
        self._applied: set[str] = set() if options.reductions.any else {""}
        #: Whether it continues the one unreduced search of a checkpoint in format 1 or 2.
        self.is_unreduced = False
        if self._list_searches() and not options.resume:
            message = f"`{path}` already contains a checkpoint"
            raise make_error(
                "D711", message, "resume it with `--resume`, or choose another directory"
            )
        for folder in self._list_searches():
            self._examine(folder)
        if self.is_unreduced and options.reductions.any and not options.to_the_end:
            self._notes.append(_NO_REDUCTIONS)
        self._is_new = not self._has_progress()

    def _list_searches(self) -> list[Path]:
        folders = (self.path, *self.path.glob("search-*/"), *self.path.glob("migrated-*/"))
        return [folder for folder in folders if (folder / MANIFEST).exists()]

    def _has_progress(self) -> bool:
        return bool(self._list_searches() or any(self.path.glob("results/*.json")))

    def _examine(self, folder: Path) -> None:
        saved = read_manifest(folder)
        if saved is None:
            return
        whose = saved.whose
        is_ours = whose.get("writer") == hash_package()
        if not whose.get("check"):
            if folder == self.path:
                self.is_unreduced, self._label = True, Provenance()
        elif is_ours and self._label.check not in ("", whose["check"]):
            advice = "resume with the original spec, constants, faults, `--property` and `--all`"
            raise report_mismatch(self.path, "belongs to another model or other properties", advice)
        elif whose.get("reductions") and not (is_ours and whose["allowed"] == self._label.allowed):
            self._outdated[whose["reductions"]] = saved.mark.transitions

    def search(
        self,
        machine: PythonMachine,
        query: Query,
        attempt: Attempt,
        watch: Watcher,
        run: Callable[[Attempt, Watcher], Outcome],
    ) -> Outcome:
        """Return the recorded result of an attempt, or `run` it from its saved states."""
        request = replace(
            attempt, config=None, part=None, supervisors=(), after=bool(attempt.after)
        )
        entry = self._locate(machine, query, request, attempt.part)
        label = self._describe(machine, query, attempt)
        if attempt.reason is not Reason.INITIAL:
            self._applied.add(label.reductions)
        if recalled := self._recall(entry, machine):
            found, passed = recalled
            self._outdated.pop(label.reductions, None)
            s = found.statistics
            with suppress(Abandoned):  # it has finished already
                watch(SliceProgress(s.states, s.transitions, s.depth, 0, 0.0, milestones=passed))
            return found
        milestones: list[Progress] = []

        def record(now: Progress) -> None:
            milestones.extend(list_milestones(now))
            watch(now)

        if self._outdated and attempt.part:
            label = replace(label, former_order=_order_as_released(attempt.part))
        found = run(replace(attempt, config=replace(attempt.config, provenance=label)), record)
        self._notes += [note for note in found.notes if note != NO_TRACE]
        if earlier := found.statistics.earlier:  # perhaps from the folder of a renamed model
            self._is_new = False
            # Its writer may have described the same reductions in other words.
            self._outdated = {name: n for name, n in self._outdated.items() if n != earlier}
            self._outdated.pop(label.reductions, None)
            if found.graph_note and not attempt.budget.states:
                self._notes.append(_LIVENESS)
        if not (found.statistics.stopped or any(map(cause_of, found.list_stops()))):
            self._record(entry, machine, found, milestones)
        return found

    def hunt(
        self, machine: PythonMachine, query: Query, hunt: Hunt, run: Callable[[Hunt], Outcome]
    ) -> Outcome:
        """Return the recorded result of a hunt, or `run` it."""
        entry = self._locate(machine, query, replace(hunt, part=None), hunt.part)
        if recalled := self._recall(entry, machine):
            return recalled[0]
        found = run(hunt)
        if found.statistics.cause in _HUNT_ENDS:
            self._record(entry, machine, found, ())
        return found

    def add_notes(self, report: Report) -> Report:
        """Say what was resumed, and how to continue."""
        notes = ["resumed with the results of the phases that had finished"] * self._has_recalled
        notes += self._notes
        stops = (report.statistics.stopped, *(result.note for result in report.results))
        is_resumable = any(cause_of(stop) in RESUMABLE for stop in stops)
        if self._applied or not is_resumable:  # else it stopped before it could compare them
            notes += map(self._explain_restart, self._outdated)
        if self._resume and self._is_new:
            notes.append("there was no checkpoint")
        if is_resumable and self._has_progress():
            where = shlex.quote(str(self.path.parent))
            notes.append(f"to resume: dsmc check … --checkpoint {where} --resume")
        return replace(report, notes=tuple(dict.fromkeys((*report.notes, *notes))))

    def _explain_restart(self, reductions: str) -> str:
        reason = (
            f"has the same reductions ({reductions}), but is from another version or other options"
            if reductions in self._applied
            else f"was reduced differently ({reductions})"
        )
        return (
            f"migrated the checkpoint: it {reason}, so its states were left intact and the search"
            " started again"
        )

    def _describe(self, machine: PythonMachine, query: Query, attempt: Attempt) -> Provenance:
        system, budget, limit = machine.system, attempt.budget.states, query.limits.states
        return replace(
            self._label,
            reductions=describe([attempt.part]) if attempt.part else "",
            observers=hash_text(write_out(system.observers) + hash_package()),
            is_first=attempt.reason is Reason.INITIAL and not query.is_variant,
            has_budget=budget is not None and (limit is None or budget < limit),
        )

    def _locate(
        self, machine: PythonMachine, query: Query, request: Attempt | Hunt, part: Reduced | None
    ) -> Path:
        if machine.system not in self._texts:
            self._texts[machine.system] = write_out(machine.system)
        limits = query.limits
        question = (query.exhaustive, query.fair, query.minimise, limits.enough, limits.aside)
        claims = part and (describe([part]), part.names, part.proves, part.shortest)
        asked = write_out((request, question, claims))
        key = hash_text(f"{hash_package()} {self._texts[machine.system]} {asked}")
        return self.path / "results" / f"{key}.json"

    def _recall(
        self, entry: Path, machine: PythonMachine
    ) -> tuple[Outcome, tuple[Progress, ...]] | None:
        recalled = read_entry(entry, machine) if self._resume else None
        self._has_recalled |= recalled is not None
        return recalled

    @overtime()  # the result would be lost
    def _record(
        self, entry: Path, machine: PythonMachine, found: Outcome, milestones: Sequence[Progress]
    ) -> None:
        if found.doubts:
            return
        try:
            write_entry(entry, machine, found, milestones)
        except OSError as error:
            self._notes.append(f"a result could not be saved: {error.strerror or error}")
