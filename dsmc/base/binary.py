"""Recognises a file that is no text in any encoding, so that nobody is told to save it as UTF-8."""

from __future__ import annotations

import json
import re

#: Each kind of file, and the bytes with which it may begin.
_SIGNATURES = {
    "a picture": (b"\x89PNG", b"\xff\xd8\xff", b"GIF8"),
    "a PDF document": (b"%PDF",),
    "a ZIP archive or an office document": (b"PK\x03\x04",),
    "a compressed file": (b"\x1f\x8b", b"BZh", b"\xfd7zXZ", b"\x28\xb5\x2f\xfd"),
    "a compiled program": (b"\x7fELF", b"\xca\xfe\xba\xbe", b"\xcf\xfa\xed\xfe"),
}
_CONTROL = re.compile(r"[\x01-\x06\x10-\x19]")
#: How many bytes are searched for control characters.
_HEAD = 1024


def describe_binary(data: bytes) -> str:
    """Return what a file that could not be decoded seems to be, or nothing if it may be text."""
    for description, signatures in _SIGNATURES.items():
        if data.startswith(signatures):
            return description
    head = data[:_HEAD].decode(json.detect_encoding(data), errors="replace")
    return "binary data" if _CONTROL.search(head) else ""
