"""Recognises saved states by the hash of the generated C, which is all that format 3 says of them.

Each hash that is tried is that of the present code, so it matches no other system. If the generator
changes, none matches, and the search starts again. So `generate` omits its later optimisations if it is
asked for the code `for_format3`.

The code contains headers of the runtime. They are hashed with the text that those versions had, which is
in `hashed_headers.json`. So they may be reworded, but a change of their results needs a correction.
"""

from __future__ import annotations

import json
import re
from collections.abc import Collection
from importlib import resources

from dsmc.backends.c.headers import read_header
from dsmc.checker.checkpoints.format3.headers import FORMER_HEADERS
from dsmc.search.native.checkpoint.folder import Folder
from dsmc.search.native.checkpoint.identity import ENCODING, hash_text
from dsmc.search.native.checkpoint.manifest import Manifest

#: The hashes of the runtimes that compressed states as the encoding `1 little` does.
_ENCODINGS = (
    "3227fa95efa21915260452def0d8c4dc54399db4f5a638a2cda3c9a9d865773a",
    "0c8778e3ddde80a5198f3f089b099c429b5b134c1baa567f29c8b3c91eabd842",
)
#: A `shortcut` changes no result, and the `ranking` only chooses other canonical forms. Where a
#: `reset` could change a result, the correction `failed-calls` discards the saved work.
_UNHASHED = r"(?ms)^\t*/\*begin (shortcut|ranking)\*/$.*?^\t*/\*end \1\*/$|^[^\n]* /\*reset\*/\n"
_ONES = (1 << 64) - 1


def has_states_of(
    folder: Folder, manifest: Manifest, code: str, observers: Collection[str]
) -> bool:
    """Return whether a checkpoint holds the states of some C, with one of the hashes of `observers`."""
    identity = manifest.identity
    if ENCODING != "1 little" or identity.get("encoding") not in _ENCODINGS:
        return False
    code = re.sub(_UNHASHED, "", _restore_headers(code))
    code = code.replace("(address)", "(unsigned long)")  # the same type where those versions ran
    code = code.replace("c->settings->keeps_self_loops", "c->self_loops")

    def matches(header: str) -> bool:
        hashes = (_hash_code(header + code + observer) for observer in observers)
        return identity.get("model", "") in hashes

    if matches(""):
        return True
    return any(map(matches, FORMER_HEADERS)) and not _has_word_of_ones(folder, manifest)


def _restore_headers(code: str) -> str:
    """Return generated C without `model.h`, and with the former text of its other headers."""
    code = code.removeprefix(read_header("model/model.h"))
    former = (resources.files(__package__) / "hashed_headers.json").read_text("utf-8")
    for name, lines in json.loads(former).items():
        code = code.replace(read_header(name), "\n".join(lines))
    return code


def _has_word_of_ones(folder: Folder, manifest: Manifest) -> bool:
    """Return whether a saved state or node is a word of all ones.

    Release 246d402c confused it with zero when a table grew, so that checkpoint may lack states.
    """
    # The search for bytes is only a fast filter: it ignores the alignment of words.
    return any(
        b"\xff" * 8 in chunk and _ONES in memoryview(chunk)[: len(chunk) // 8 * 8].cast("Q")
        for name in ("states", "nodes")
        for chunk in folder.read_chunks(name, manifest.files[name].size)
    )


def _hash_code(code: str) -> str:
    """Return a hash of C code that ignores comments and the amount of white space."""
    return hash_text(" ".join(re.sub(r"/\*.*?\*/", " ", code, flags=re.DOTALL).split()))
