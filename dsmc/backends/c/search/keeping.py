"""Writing, resuming and migrating the checkpoint of a search.

If another version of dsmc generated different code, the hashes cannot show that a checkpoint belongs
to this model. A single missing successor could hide a violation, so only expanding every state can.
Migration therefore explores the stored levels again and compares their sizes. It trusts no stored
state or verdict, works across state layouts, and writes to a subfolder, leaving the original intact.
"""

from __future__ import annotations

import time
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path

from dsmc.backends.c.search.checkpoint import Folder, Mark, Saved, report_damage, search_key
from dsmc.backends.c.search.driver import Driver
from dsmc.backends.c.search.numbering import Numbering
from dsmc.base.diagnostics import Mistakes
from dsmc.base.frozen import Frozen
from dsmc.engine.outcome import Provenance
from dsmc.engine.search import Progress
from dsmc.engine.stop import RESUMABLE, Cause, cause_of

#: Seconds between two checkpoints: at least, and at most unless there is nothing new.
LEAST, MOST = 1.0, 60.0
#: The search goes on for so many times as long as writing took.
SHARE = 20


class Checkpoint(Frozen):
    """Where a search is kept. With `resume`, it also looks for checkpoints to migrate or to adopt."""

    path: Path
    resume: bool = False
    provenance: Provenance = Provenance()


class _Migration:
    """Compares the levels of a running search with those of another version's checkpoint."""

    def __init__(self, folder: Folder, saved: Saved, *, is_corrected: bool) -> None:
        self._folder, self._is_corrected = folder, is_corrected
        self._is_discarded = False
        self._expected = _count_by_depth(folder.read_levels(saved), saved.mark)
        self._validated = 0  # levels

    def validate(self, driver: Driver) -> None:
        """Raise `Mistakes` if a completed level differs from the stored one, and no correction may be why."""
        mark = driver.mark()
        if self._is_discarded or self._validated in (mark.levels, len(self._expected)):
            return
        counts = _count_by_depth(driver.arrays(mark)["levels"], mark)
        for depth, (stored, found) in enumerate(zip(self._expected, counts, strict=False)):
            if stored != found and self._is_corrected:
                self._is_discarded = True
                return
            if stored != found:
                raise self._folder.mismatch(
                    f"belongs to another model: it has {stored:,} states up to depth {depth},"
                    f" and this model has {found:,}",
                    "resume with the original spec, constants, faults and version of dsmc",
                )
            self._validated = depth + 1

    def describe(self) -> str:
        """Return the note for the report."""
        levels = len(self._expected)
        checkpoint = f"the checkpoint of {self._expected[-1]:,} states from another version of dsmc"
        if self._is_discarded:
            return f"{checkpoint} has other states, so the search started again"
        if self._validated < levels:
            return f"validated {self._validated} of {levels} levels of {checkpoint}"
        return f"resumed {checkpoint}, after exploring its levels again to validate it"


def _count_by_depth(levels: memoryview, mark: Mark) -> list[int]:
    """Return the number of states up to each depth."""
    return [*levels.cast("Q")[1:], mark.states]


class Keeper:
    """Writes checkpoints of one search. It saves and restores the search's list of `milestones`.

    `whose` identifies the search. It also continues checkpoints with one of its `former` keys.
    """

    def __init__(
        self,
        where: Checkpoint,
        whose: dict[str, str],
        milestones: list[Progress],
        numbering: Numbering | None,
        former: Mapping[str, bool] | None = None,
    ) -> None:
        self._where, self._whose = where, whose
        self._milestones, self._numbering = milestones, numbering
        self._former = former or {}
        is_first = where.provenance.is_first
        self._folder = self._open(where.path if is_first else self._locate("search"))
        self._migration: _Migration | None = None
        self._written = (0, 0)  # states, levels
        self._due = time.perf_counter() + LEAST
        self.earlier = 0  # transitions
        self._came_from = ""
        self._failed = ""

    def begin(self, driver: Driver) -> int | None:
        """Go on from the checkpoint, if there is one: how its last level ended.

        Raises `Mistakes` if it cannot be gone on from, `MemoryError`.
        """
        found = self._find()
        if found is None:
            return None
        source, saved = found
        log = memoryview(bytearray(saved.files.get("observers", (0,))[0] // 8 * 8))
        source.fill(saved, driver.arrays(saved.mark) | ({"observers": log} if log else {}))
        if self._numbering and not self._numbering.replay(log.cast("Q")):
            raise report_damage(self._where.path / "observers")
        if source is self._folder:
            self._written = saved.mark.states, saved.mark.levels
        driver.restore(saved.mark, saved.decided)
        self._milestones[:] = saved.milestones
        self.earlier = saved.mark.transitions
        self._came_from = f"resumed from the checkpoint of {saved.mark.states:,} states"
        self._due = time.perf_counter() + LEAST
        return saved.mark.event

    def _find(self) -> tuple[Folder, Saved] | None:
        """Return a checkpoint that can be loaded as it is. Start a migration if one is needed."""
        saved = self._folder.saved()
        if saved is None:
            return self._find_renamed() if self._where.resume else None
        if self._folder.can_load(saved):
            return self._folder, saved
        self._folder.reject_other_search(saved)
        original = self._folder
        self._folder = self._open(self._locate("migrated"))
        migrated = self._folder.saved()
        if migrated is None or migrated.mark.levels < saved.mark.levels:
            is_corrected = self._where.provenance.is_corrected
            self._migration = _Migration(original, saved, is_corrected=is_corrected)
        return (self._folder, migrated) if migrated and self._folder.can_load(migrated) else None

    def _open(self, path: Path) -> Folder:
        return Folder(path, self._whose, self._former)

    def _locate(self, kind: str) -> Path:
        """Return the subfolder in which this search was saved, or else the one for its identity."""
        own = self._where.path / f"{kind}-{search_key(self._whose)[:16]}"
        paths = (own, *sorted(self._where.path.glob(f"{kind}-*")))
        return next(filter(self._find_loadable, paths), own)

    def _find_loadable(self, path: Path) -> tuple[Folder, Saved] | None:
        folder = self._open(path)
        with suppress(Mistakes, OSError):  # other models' files do not concern this search
            if (saved := folder.saved()) and folder.can_load(saved):
                return folder, saved
        return None

    def _find_renamed(self) -> tuple[Folder, Saved] | None:
        """Return the largest checkpoint of this search under another file or model name."""
        parent = self._where.path.parent
        found = filter(None, map(self._find_loadable, (*parent.glob("*"), *parent.glob("*/*-*"))))
        return max(found, key=lambda pair: pair[1].mark.levels, default=None)

    def _validate(self, driver: Driver) -> None:
        if self._migration is not None:
            self._migration.validate(driver)

    def look(self, driver: Driver) -> None:
        """Write a checkpoint, if the last one is long enough ago."""
        self._validate(driver)
        if time.perf_counter() >= self._due:
            self._save(driver)

    def save_after(self, driver: Driver, stopped: str) -> None:
        """Write a checkpoint if the check ends here and could be resumed."""
        cause = cause_of(stopped)
        is_budget = cause is Cause.STATE_LIMIT and self._where.provenance.has_budget
        if cause in RESUMABLE and not is_budget:
            self._save(driver)

    def complete(self, driver: Driver) -> None:
        """Add the last levels before a long phase, unless the search was too short to be saved."""
        if any(self._written):
            self._save(driver)

    def _save(self, driver: Driver) -> None:
        """Write a checkpoint, if there is something new. What is in the way is noted."""
        self._validate(driver)
        mark = driver.mark()
        if (mark.states, mark.levels) <= self._written:
            return
        began, arrays = time.perf_counter(), driver.arrays(mark)
        if self._numbering:
            arrays["observers"] = memoryview(self._numbering.log.tobytes())
        passed = [one for one in self._milestones if one.transitions <= mark.transitions]
        try:
            self._folder.save(mark, driver.decided(), arrays, passed)
            self._written, self._failed = (mark.states, mark.levels), ""
        except OSError as error:
            self._failed = error.strerror or str(error)
        now = time.perf_counter()
        self._due = now + min(max(LEAST, SHARE * (now - began)), MOST)

    def notes(self) -> tuple[str, ...]:
        """What the report says."""
        notes = [self._came_from] if self._came_from else []
        if self._migration is not None:
            notes.append(self._migration.describe())
        if self._failed:
            notes.append(f"the last checkpoint could not be written: {self._failed}")
        return tuple(notes)
