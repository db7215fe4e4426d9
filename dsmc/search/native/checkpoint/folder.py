"""The files of one checkpoint: appending to them, and reading them back with their hashes checked."""

from __future__ import annotations

import errno
import hashlib
import json
import os
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from pathlib import Path

from dsmc.engine.progress import Progress
from dsmc.search.native.binding import Decision, Extent
from dsmc.search.native.checkpoint.errors import report_damage
from dsmc.search.native.checkpoint.manifest import (
    ARRAYS,
    MANIFEST,
    OBSERVER_LOG,
    SYSTEM,
    FileDigest,
    JsonObject,
    Manifest,
    write_manifest,
)

#: The next manifest. It is created before the first data, which shows that the data is dsmc's.
_PENDING = f".{MANIFEST}.new"
_CHUNK_BYTES = 1 << 20


def has_foreign_files(folder: Path) -> bool:
    """Return whether saving a search in a folder would replace a file that dsmc did not write."""
    is_begun = (folder / MANIFEST).exists() or (folder / _PENDING).exists()
    names = (*ARRAYS, OBSERVER_LOG, SYSTEM, MANIFEST)
    return not is_begun and any(os.path.lexists(folder / name) for name in names)


def read_system(folder: Path, manifest: Manifest) -> JsonObject:
    """Return the system of a saved search, and its claims. Raises `Mistakes`."""
    data: JsonObject = json.loads(bytes(Folder(folder).load_file(manifest, SYSTEM)))
    return data


class Folder:
    """A folder in which a search saves its checkpoint, or looks for one."""

    def __init__(self, path: Path) -> None:
        self.path = path
        #: The length and the running hash of the valid part of each file.
        self._sizes: dict[str, int] = {}
        self._hashes: dict[str, hashlib._Hash] = {}

    # ------------------------------------------------------------ writing

    def save(
        self,
        extent: Extent,
        decisions: Mapping[int, Decision],
        arrays: Mapping[str, memoryview],
        milestones: Sequence[Progress],
        identity: Mapping[str, str],
    ) -> None:
        """Append the new part of each array, then replace the manifest.

        Raises `OSError`, after which the previous checkpoint is still valid.
        """
        self.path.mkdir(parents=True, exist_ok=True)
        if has_foreign_files(self.path):
            raise FileExistsError(errno.EEXIST, f"`{self.path}` has files that dsmc did not write")
        (self.path / _PENDING).touch()
        hashes = {name: self._append(name, data) for name, data in arrays.items()}
        sizes = {name: len(data) for name, data in arrays.items()}
        files = {name: FileDigest(sizes[name], hashes[name].hexdigest()) for name in arrays}
        write_manifest(self.path, Manifest(identity, extent, decisions, files, milestones))
        self._sizes, self._hashes = sizes, hashes

    def _append(self, name: str, data: memoryview) -> hashlib._Hash:
        """Write the part of an array that its file lacks, and return the hash of the whole array."""
        saved = self._sizes.get(name, 0)
        with os.fdopen(os.open(self.path / name, os.O_WRONLY | os.O_CREAT, 0o644), "wb") as file:
            file.seek(saved)
            file.write(data[saved:])
            file.flush()
            os.fsync(file.fileno())
        digest = self._hashes[name].copy() if saved else hashlib.sha256()
        digest.update(data[saved:])
        return digest

    # ------------------------------------------------------------ reading

    def load(self, manifest: Manifest, arrays: Mapping[str, memoryview]) -> None:
        """Fill each array from its file. Raises `Mistakes` if a file differs from the manifest."""
        for name, data in arrays.items():
            if not self._read_into(name, data):
                raise report_damage(self.path / name)
            digest = hashlib.sha256(data)
            if FileDigest(len(data), digest.hexdigest()) != manifest.files.get(name):
                raise report_damage(self.path / name)
            self._sizes[name], self._hashes[name] = len(data), digest

    def load_file(self, manifest: Manifest, name: str) -> memoryview:
        """Return the valid part of a file, which may be empty. Raises `Mistakes`."""
        file = manifest.files.get(name)
        data = memoryview(bytearray(file.size if file else 0))
        if data:
            self.load(manifest, {name: data})
        return data

    def load_log(self, manifest: Manifest) -> memoryview:
        """Return the words of the log of observer queries. Raises `Mistakes`."""
        log = self.load_file(manifest, OBSERVER_LOG)
        return log[: len(log) // 8 * 8].cast("Q")

    def _read_into(self, name: str, data: memoryview) -> bool:
        """Fill a buffer from the start of a file, and return whether the file had enough bytes."""
        try:
            with (self.path / name).open("rb") as file:
                return file.readinto(data) == len(data)
        except OSError:
            return False

    def read_levels(self, manifest: Manifest) -> memoryview:
        """Verify every file without loading the states, and return the `levels` array."""
        for name, expected in manifest.files.items():
            digest = hashlib.sha256()
            for chunk in self.read_chunks(name, expected.size):
                digest.update(chunk)
            if digest.hexdigest() != expected.sha256:
                raise report_damage(self.path / name)
        return memoryview((self.path / "levels").read_bytes())[: 8 * manifest.extent.levels]

    def read_chunks(self, name: str, size: int) -> Iterator[bytes]:
        """Yield the first `size` bytes of a file, or as many as can be read."""
        with suppress(OSError), (self.path / name).open("rb") as file:
            while chunk := file.read(min(size - file.tell(), _CHUNK_BYTES)):
                yield chunk
