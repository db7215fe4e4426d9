"""Safe file writes, and the search for specs in a folder.

dsmc replaces a file only if the user names it (`write_named_file`) or `may_replace` allows it.
"""

from __future__ import annotations

import errno
import io
import os
import stat
import sys
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from itertools import count
from pathlib import Path

from dsmc.base.accesses import Temporary, Write, announce
from dsmc.base.limits import poll, polled

_CREATE = os.O_WRONLY | os.O_CREAT | os.O_EXCL | getattr(os, "O_BINARY", 0)
#: The errors of a file that may be writable, but is in a read-only folder or mounted into a container.
_CANNOT_RENAME = (errno.EACCES, errno.EPERM, errno.EROFS, errno.EBUSY)
#: The items of a longer JSON list are not indented.
_LONG_LIST = 1000


@contextmanager
def name_failures(path: Path) -> Iterator[None]:
    """Make an `OSError` name this file. That of a full disk names none."""
    try:
        yield
    except OSError as error:
        raise OSError(error.errno, error.strerror, str(path)) from error


def make_folder(folder: Path, *, for_file: Path | None = None) -> None:
    """Create a folder and its parents. Raises `OSError`, which names the obstacle and the output."""
    try:
        folder.mkdir(parents=True, exist_ok=True)
    except OSError as error:
        reason = error.strerror
        if isinstance(error, FileExistsError | NotADirectoryError):
            obstacle = next(filter(os.path.lexists, (folder, *folder.parents)), folder)
            reason = f"`{obstacle}` is not a folder, so this cannot be written"
        raise OSError(error.errno, reason, str(for_file or folder)) from error


@contextmanager
def lock_folder(folder: Path) -> Iterator[None]:
    """Wait until no other process holds a folder, and hold it during the block. This leaves no file.

    A folder that does not exist, or whose file system has no locks, is not held.
    """
    with ExitStack() as stack:
        with suppress(OSError):
            if sys.platform != "win32":
                import fcntl

                descriptor = os.open(folder, os.O_RDONLY | os.O_DIRECTORY)
                stack.callback(os.close, descriptor)
                fcntl.flock(descriptor, fcntl.LOCK_EX)
            elif folder.is_dir():
                import filelock

                stack.enter_context(filelock.FileLock(folder / ".dsmc.lock"))
        yield


def write_file(
    path: Path, text: str | bytes, *, durable: bool = False, private: bool = False
) -> None:
    """Write a file atomically, keeping its mode and owner. Raises `OSError`, which names it.

    A `durable` write has reached the disk when this returns, so it survives a power failure.
    A `private` file is closed to other users, whatever its mode was.
    """
    temporary = path.parent / f".{path.name[:80]}.{os.urandom(4).hex()}"
    data = _encode(text)
    announce(Temporary(temporary))
    announce(Write(path, data))
    try:
        with name_failures(path):
            descriptor = os.open(temporary, _CREATE, 0o600 if private else 0o666)
            with os.fdopen(descriptor, "wb") as file:
                if not private:
                    _copy_permissions(path, temporary)
                file.write(data)
                if durable:
                    file.flush()
                    os.fsync(file.fileno())
            temporary.replace(path)
            if durable:
                _sync_folder(path.parent)
    finally:
        with suppress(OSError):
            temporary.unlink()


def _sync_folder(folder: Path) -> None:
    """Wait until the renaming of a file in a folder has reached the disk."""
    if os.name == "nt":
        return  # Windows cannot open a folder this way
    descriptor = os.open(folder, os.O_RDONLY)
    try:
        os.fsync(descriptor)
    finally:
        os.close(descriptor)


def write_named_file(path: Path, text: str | bytes) -> None:
    """Write a file that the user names, keeping its symbolic and hard links. It may be a device.

    Raises `OSError`, which names the file. A full disk leaves its old content whole.
    """
    data = _encode(text)
    with name_failures(path):
        if os.path.lexists(path) and not path.is_file():
            path.write_bytes(data)  # a device, a pipe, or a link to a new file
        elif _is_shared(path):
            _overwrite(path, data)
        else:
            try:
                write_file(Path(os.path.realpath(path)), data)
            except OSError as error:
                if error.errno not in _CANNOT_RENAME or not path.exists():
                    raise
                _overwrite(path, data)


def _is_shared(path: Path) -> bool:
    """Whether replacing a file would detach it from a hard link, or from a stream like `/dev/stdout`."""
    is_stream = path.is_symlink() and path.as_posix().startswith(("/dev/", "/proc/"))
    return is_stream or (path.exists() and path.stat().st_nlink > 1)


def append_to_file(path: Path, text: str | bytes) -> None:
    """Add all of a text to the end of a file, or none of it. Raises `OSError`, which names the file."""
    size = path.stat().st_size if path.exists() else 0
    try:
        with name_failures(path), path.open("ab") as file:
            file.write(_encode(text))
    except OSError:
        with suppress(OSError):
            os.truncate(path, size)
        raise


def may_replace(path: Path, is_own: Callable[[bytes], object]) -> bool:
    """Whether nothing is there, or a file whose content dsmc wrote. It never writes links."""
    try:
        return stat.S_ISREG(path.lstat().st_mode) and bool(is_own(path.read_bytes()))
    except OSError:
        return not os.path.lexists(path)


def relate_path(path: Path, folder: Path) -> Path:
    """Return a path relative to a folder, or absolute if it is on another Windows drive."""
    try:
        return Path(os.path.relpath(path, folder))
    except ValueError:
        return Path(os.path.abspath(path))  # noqa: PTH100 - like `relpath`, it keeps links


def number_names(name: str, separator: str = "-") -> Iterator[str]:
    """Yield the names to try for a file or folder: `name`, `name-2`, `name-3`, …"""
    yield name
    yield from (f"{name}{separator}{number}" for number in count(2))


def write_new_file(path: Path, text: str, separator: str = "-") -> Path:
    """Write under the first numbered name that is free or has this text. Raises `OSError`."""
    paths = (path.with_stem(stem) for stem in number_names(path.stem, separator))
    free = next(one for one in paths if may_replace(one, _encode(text).__eq__))
    write_file(free, text)
    return free


def _encode(text: str | bytes) -> bytes:
    return text.encode(errors="backslashreplace") if isinstance(text, str) else text


def format_json(data: object) -> str:
    """Return indented JSON and a newline. Each item of a long list has one line.

    `json.dumps` with `indent` never polls. For the trace of a wait of 86,400 ticks, it also takes twice
    as long, and needs 260 MiB of memory instead of 20.
    """
    import json

    text, encode = io.StringIO(), json.JSONEncoder(ensure_ascii=False, check_circular=False).encode

    def write(value: object, indent: str) -> None:
        poll()
        inner = indent + " "
        if isinstance(value, dict) and value:
            for n, (key, item) in enumerate(value.items()):
                name = encode(key if isinstance(key, str) else encode(key))
                text.write(f"{',' if n else '{'}{inner}{name}: ")
                write(item, inner)
            text.write(indent + "}")
        elif isinstance(value, list | tuple) and value:
            for n, item in enumerate(polled(value)):
                text.write(f"{',' if n else '['}{inner}")
                if len(value) > _LONG_LIST:
                    text.write(encode(item))
                else:
                    write(item, inner)
            text.write(indent + "]")
        else:
            text.write(encode(value))

    write(data, "\n")
    text.write("\n")
    return text.getvalue()


def _overwrite(path: Path, data: bytes) -> None:
    """Replace the content of a file in place."""
    announce(Write(path, data))
    growth = len(data) - path.stat().st_size
    append_to_file(path, b"\n" * growth)  # a full disk fails here, before anything is lost
    with name_failures(path), path.open("r+b") as file:
        file.write(data)
        file.truncate()


def find_specs(root: Path, skip: Callable[[Path, str], object] = lambda *_: None) -> list[Path]:
    """Return the `.dsm` files below a folder. `skip` gets each place that is left out, and why."""
    found = []
    for folder, children, names in os.walk(
        root, onerror=lambda error: skip(Path(error.filename), f"cannot be read: {error.strerror}")
    ):
        if "site-packages" in children:  # a virtual environment contains dsmc's own examples
            children.remove("site-packages")
            skip(Path(folder, "site-packages"), "holds installed packages")
        for link in (Path(folder, name) for name in children):
            if link.is_symlink() and not link.resolve().is_relative_to(root.resolve()):
                skip(link, "is a link to another folder")
        for path in (Path(folder, name) for name in names if name.lower().endswith(".dsm")):
            if not path.name.endswith(".dsm"):
                skip(path, "does not end in lower-case `.dsm`")
            elif os.path.isfile(path):  # noqa: PTH113 - never raises
                found.append(path)
            else:
                skip(path, "is not a readable file")
    return sorted(found)


def describe_os_error(error: OSError) -> str:
    """Return the one-line diagnostic for a failed file operation."""
    return f"error[D707]: {error.strerror}: {error.filename or ''}".rstrip(": ")


def _copy_permissions(source: Path, target: Path) -> None:
    with suppress(OSError):  # a new file, or a file system without permissions
        status = source.stat()
        target.chmod(stat.S_IMODE(status.st_mode))
        if hasattr(os, "chown"):
            os.chown(target, -1, status.st_gid)  # may be allowed where changing the owner is not
            os.chown(target, status.st_uid, -1)
