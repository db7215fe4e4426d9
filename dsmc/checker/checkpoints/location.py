"""Finds the folder in which a check saves its work, and locks it.

The user names one directory, which may serve many specs. Each spec and model has a folder there, and
beside it a lock and a file that names its owner. No file that dsmc did not write is ever replaced.
"""

from __future__ import annotations

import glob
import os
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from itertools import chain
from pathlib import Path

import filelock

from dsmc.base.files import make_folder, may_replace, number_names, relate_path, write_file
from dsmc.checker.checkpoints.inputs import identify_inputs
from dsmc.checker.checkpoints.saved_library import locate_restart
from dsmc.checker.options import Options
from dsmc.frontend.project import Job
from dsmc.search.native.checkpoint.errors import make_error
from dsmc.search.native.checkpoint.folder import has_foreign_files

#: Precedes the path of the spec, relative to the directory of checkpoints.
_OWNER = b"dsmc checkpoint of "


@contextmanager
def lock_work(job: Job, options: Options) -> Iterator[Path]:
    """Make the folder for the work of a check, and keep other checks out. Raises `Mistakes`, `OSError`."""
    root = Path(options.checkpoint)
    make_folder(root)
    home = choose_folder(root, job)
    path = locate_work(job, options)

    try:
        lock = filelock.FileLock(_locate_beside(home, "lock")).acquire(blocking=False)
    except filelock.Timeout:
        message = f"another check is using the checkpoint in `{home}`"
        raise make_error("D755", message, "wait for it, or choose another directory") from None
    with lock:
        path.mkdir(exist_ok=True)
        yield path


def record_owner(job: Job, options: Options) -> None:
    """Write which spec a folder belongs to, so that another of the same name avoids it. Raises `OSError`."""
    root = Path(options.checkpoint)
    relative = os.fsencode(relate_path(job.path.resolve(), root.resolve()))
    write_file(_locate_beside(choose_folder(root, job), "owner"), _OWNER + relative)


def locate_work(job: Job, options: Options) -> Path:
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
