"""Turns the bytes of a user's file into text: UTF-8, or UTF-16 after its byte-order mark.

Nothing else is guessed, because a wrong guess would change names and values silently.
"""

from __future__ import annotations

from codecs import BOM_UTF16_BE, BOM_UTF16_LE


def is_utf16(data: bytes) -> bool:
    """Return whether some bytes begin with a byte-order mark of UTF-16."""
    return data.startswith((BOM_UTF16_LE, BOM_UTF16_BE))


def decode_text(data: bytes, errors: str = "strict") -> str:
    """Return the text without its byte-order mark. `errors` is as for `bytes.decode`."""
    return data.decode("utf-16" if is_utf16(data) else "utf-8-sig", errors)


def encode_like(original: bytes, text: str) -> bytes:
    """Encode the new text of a file with the encoding and the byte-order mark that it had."""
    for encoding in ("utf-8", "utf-16-le", "utf-16-be"):
        mark = "\ufeff".encode(encoding)
        if original.startswith(mark):
            return mark + text.encode(encoding)
    return text.encode()


def describe_invalid_byte(error: UnicodeDecodeError) -> str:
    """Return the line and the value of the byte at which `decode_text` failed."""
    valid_text = decode_text(error.object[: error.start], errors="replace")
    line = unify_line_ends(valid_text).count("\n") + 1
    return f"line {line} has the byte 0x{error.object[error.start]:02X}"


def unify_line_ends(text: str) -> str:
    """Replace the line ends of Windows and of classic Mac OS by line feeds."""
    return text.replace("\r\n", "\n").replace("\r", "\n")
