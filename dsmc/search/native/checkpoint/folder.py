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
from dsmc.search.native.binding import WORD_BYTES, Decision, Extent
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

#: A marker that exists during a save. It shows that data without a manifest is dsmc's.
_PENDING = f".{MANIFEST}.new"
_CHUNK_BYTES = 1 << 20


def has_foreign_files(folder: Path) -> bool:
    """Return whether saving a search in a folder would replace a file that dsmc did not write."""
    if (folder / MANIFEST).exists() or (folder / _PENDING).exists():
        return False  # dsmc has saved here before, or has begun to
    names = (*ARRAYS, OBSERVER_LOG, SYSTEM, MANIFEST)
    return any(os.path.lexists(folder / name) for name in names)


def read_system(folder: Path, manifest: Manifest) -> JsonObject:
    """Return the system of a saved search, and what searching it shows. Raises `Mistakes`."""
    content = Folder(folder).load_file(manifest, SYSTEM)
    data: JsonObject = json.loads(bytes(content))
    return data


class Folder:
    """A folder in which a search saves its checkpoint, or looks for one.

    The *valid part* of a file is the prefix that the manifest describes. The rest is left over from an
    interrupted save. This object remembers the valid parts that it has loaded or saved.
    """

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
        (self.path / _PENDING).touch()  # marks the files as dsmc's, should the process die now

        hashes = {name: self._append(name, data) for name, data in arrays.items()}
        sizes = {name: len(data) for name, data in arrays.items()}
        files = {name: FileDigest(sizes[name], hashes[name].hexdigest()) for name in arrays}
        write_manifest(self.path, Manifest(identity, extent, decisions, files, milestones))

        # Only the new manifest has made the appended parts valid.
        self._sizes = sizes
        self._hashes = hashes
        (self.path / _PENDING).unlink(missing_ok=True)

    def _append(self, name: str, data: memoryview) -> hashlib._Hash:
        """Write the part of an array that its file lacks, and return the hash of the whole array."""
        valid_size = self._sizes.get(name, 0)
        new_data = data[valid_size:]

        # Keep the valid part, and overwrite whatever an interrupted save has left behind it.
        descriptor = os.open(self.path / name, os.O_WRONLY | os.O_CREAT, 0o644)
        with os.fdopen(descriptor, "wb") as file:
            file.seek(valid_size)
            file.write(new_data)
            file.flush()
            os.fsync(file.fileno())

        # Extend a copy, because the old hash is needed again if this save fails.
        digest = self._hashes[name].copy() if valid_size else hashlib.sha256()
        digest.update(new_data)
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

            # A later `save` appends to what was loaded.
            self._sizes[name] = len(data)
            self._hashes[name] = digest

    def load_file(self, manifest: Manifest, name: str) -> memoryview:
        """Return the part of a file that the manifest describes, if any. Raises `Mistakes`."""
        size = manifest.files[name].size if name in manifest.files else 0
        data = memoryview(bytearray(size))
        if size:
            self.load(manifest, {name: data})
        return data

    def load_log(self, manifest: Manifest) -> memoryview:
        """Return the 64-bit words of the log of observer queries. Raises `Mistakes`."""
        log = self.load_file(manifest, OBSERVER_LOG)
        whole_words = len(log) // WORD_BYTES
        return log[: whole_words * WORD_BYTES].cast("Q")

    def _read_into(self, name: str, data: memoryview) -> bool:
        """Fill a buffer from the start of a file, and return whether the file had enough bytes."""
        try:
            with (self.path / name).open("rb") as file:
                return file.readinto(data) == len(data)
        except OSError:
            return False

    def read_chunks(self, name: str, size: int) -> Iterator[bytes]:
        """Yield the first `size` bytes of a file, or as many as can be read."""
        with suppress(OSError), (self.path / name).open("rb") as file:
            remaining = size
            while chunk := file.read(min(remaining, _CHUNK_BYTES)):
                remaining -= len(chunk)
                yield chunk
