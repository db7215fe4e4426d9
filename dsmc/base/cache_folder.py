"""Locates the cache, and keeps it private to its user.

The cache holds counterexamples, which reveal a spec, and verdicts and compiled code, which dsmc believes
and runs. A checksum cannot protect them, because whoever changes a file can change its checksum too.
So nothing is loaded from a file or folder that another user can write.

`DSMC_CACHE` may name a folder that has other files as well. Those files, and the mode of such a folder,
are never changed.
"""

from __future__ import annotations

import errno
import functools
import os
import re
import stat
import sys
from contextlib import suppress
from pathlib import Path

from dsmc.base.escaping import show_controls

#: The folders of the cache, and the names of dsmc's files in each, including temporary ones.
_FILE_NAMES = {
    ".": r"\.?(grammar|library|package)(-[0-9a-f]{16})?\.(tables|tree|hash)(\.\w+)?",
    "answers": r"\.?[0-9a-f]{64}\.json(\.\w+)?",
    "last": r"\.?[0-9a-f]{64}\.json(\.\w+)?",  # in the caches of releases up to 0.14
    "compilers": r"\.?[0-9a-f]{32}\.json(\.\w+)?",
    "objects": r"[0-9a-f]{32}\.(so|sum)|compiling-\w{8}",
}
_ACCESS_BY_OTHERS = stat.S_IRWXG | stat.S_IRWXO
_WRITING_BY_OTHERS = stat.S_IWGRP | stat.S_IWOTH


def find_cache() -> Path | None:
    """Return the cache folder, or None if caching is off or another user can write the folder."""
    root = _locate_cache()
    return root if root is not None and _make_private(root) else None


def find_code_cache() -> Path | None:
    """Return the folder for compiled C and the compilers' self-tests, or None if none is kept.

    dsmc's own tests set `DSMC_CODE_CACHE`, so that their processes share code but no verdicts.
    """
    chosen = os.environ.get("DSMC_CODE_CACHE")
    if not chosen:
        return find_cache()
    return Path(chosen) if _make_private(Path(chosen)) else None


def read_cached(path: Path) -> bytes:
    """Return the content of a file in the cache. Raises `OSError`, also if another user can write it."""
    with path.open("rb") as file:
        if _can_others_write(os.fstat(file.fileno())):
            _warn(f"another user can write `{path}`, so it is not used")
            raise PermissionError(errno.EACCES, "another user can write it", str(path))
        return file.read()


def _locate_cache() -> Path | None:
    """Return where the cache belongs, or None if `DSMC_CACHE` is empty or the user has no home."""
    chosen = os.environ.get("DSMC_CACHE")
    if chosen is not None:
        return Path(chosen) if chosen else None
    import platformdirs

    with suppress(RuntimeError):
        folder = platformdirs.user_cache_path("dsmc", appauthor=False)
        return folder if folder.is_absolute() else None
    return None


def _make_private(root: Path) -> bool:
    """Create a cache, or close an existing one to other users. Return whether it may be used."""
    with suppress(OSError):  # a cache that cannot be written only has misses
        root.mkdir(mode=0o700, parents=True, exist_ok=True)
    if sys.platform == "win32":
        return True  # access is inherited from the parent folder, and modes mean nothing

    was_writable = _find_writable_folder(root) is not None
    with suppress(OSError):
        _restrict_modes(root)
    if folder := _find_writable_folder(root):
        advice = "set DSMC_CACHE to a folder that does not exist yet"
        _warn(f"another user can write `{folder}`, so the cache is not used; {advice}")
        return False
    if was_writable:
        _warn(f"another user could write the cache in `{root}`, so it was emptied and made private")
    return True


def _list_folders(root: Path) -> dict[str, os.stat_result]:
    """Return the status of each folder of a cache that exists."""
    folders = {}
    for name in _FILE_NAMES:
        with suppress(OSError):
            folders[name] = (root / name).stat()
    return folders


def _find_writable_folder(root: Path) -> Path | None:
    """Return a folder of the cache that another user can write, if there is one."""
    folders = _list_folders(root).items()
    return next((root / name for name, status in folders if _can_others_write(status)), None)


def _restrict_modes(root: Path) -> None:
    """Take away the access of other users, which an earlier release or a restored archive may give.

    Narrower modes would make a forged file look trustworthy. So whatever others could have written
    is deleted first. Raises `OSError`.
    """
    folders = _list_folders(root)
    accessible = [name for name, status in folders.items() if status.st_mode & _ACCESS_BY_OTHERS]
    closable = [name for name in accessible if _is_only_ours(root, name)]
    writable = [name for name, status in folders.items() if _can_others_write(status)]
    if not closable or not set(writable) <= set(closable):
        return

    for name in folders:
        for path in (root / name).iterdir():
            if not re.fullmatch(_FILE_NAMES[name], path.name) or path.is_dir():
                continue
            if writable or path.is_symlink():
                path.unlink(missing_ok=True)
                continue
            with suppress(FileNotFoundError):  # another process has removed it
                if not _can_others_write(path.stat()):  # or `read_cached` must still reject it
                    path.chmod(0o600)

    for name in reversed(
        closable
    ):  # the root comes last, so that an interruption leaves it suspect
        (root / name).chmod(folders[name].st_mode & stat.S_IRWXU)


def _is_only_ours(root: Path, name: str) -> bool:
    """Return whether a folder of the cache belongs to this user, and has only dsmc's files."""
    folder = root / name
    if not _is_own(folder.stat()):
        return False
    for path in folder.iterdir():
        is_subfolder = folder == root and path.name in _FILE_NAMES and not path.is_symlink()
        if not is_subfolder and not re.fullmatch(_FILE_NAMES[name], path.name):
            return False
    return True


def _is_own(status: os.stat_result) -> bool:
    return sys.platform == "win32" or status.st_uid == os.geteuid()


def _can_others_write(status: os.stat_result) -> bool:
    """The owner of a file can always make it writable."""
    if sys.platform == "win32":
        return False
    return not _is_own(status) or bool(status.st_mode & _WRITING_BY_OTHERS)


@functools.cache
def _warn(message: str) -> None:
    """Print a warning, once in each process."""
    sys.stderr.write(f"warning: {show_controls(message)}\n")
