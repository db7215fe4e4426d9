"""Escaping of user text (paths, comments, recorded values): one function per target language.

A character that the target cannot represent is shown as its Python backslash escape.
"""

from __future__ import annotations

import html
import json
import re
from functools import lru_cache

#: Control characters other than tab and newline; bidirectional embeddings, overrides and isolates, which
#: reorder the text that follows; lone surrogates; and XML's two noncharacters.
CONTROLS = r"[\x00-\x08\x0b-\x1f\x7f-\x9f\u202a-\u202e\u2066-\u2069\ud800-\udfff\ufffe\uffff]"
#: `::` at the start of a line and `##[` (GitHub Actions), `##vso[` (Azure), `##teamcity[` and
#: `section_start:` (GitLab). The second group is the character that completes the marker.
_RUNNER_COMMAND = r"((?<![^\r\n])[^\S\r\n]*:(?=:)|##\w*(?=\[)|section_(?:start|end)(?=:\d))([:\[])"
#: Graphviz refuses a quoted string of over 16,384 bytes, but joins several. A character takes up to five.
_DOT_PART = 3000
_DOT_ESCAPES = str.maketrans({"&": "&amp;", "\\": "\\\\", '"': '\\"', "\n": "\\l"})


def escape_python(text: str) -> str:
    """Escape text for a Python comment or the inside of a single-quoted string."""
    return text.encode("unicode_escape").decode("ascii").replace("'", "\\'")


def escape_c(text: str) -> str:
    """Return a complete one-line C comment that contains the text."""
    line = text.encode("unicode_escape").decode("ascii")
    line = re.sub(r"\*(?=/)|/(?=\*)|\?(?=\?)", r"\g<0> ", line)  # delimiters and trigraphs
    return f"/* {line} */"


def can_import(path: str) -> bool:
    """Return whether a spec's `import` can name a path. The language's strings have no escapes."""
    return not re.search(r'["\r\n\ud800-\udfff]', path)


def escape_markup(text: str) -> str:
    """Escape text for an element or a quoted attribute of SVG or HTML."""
    return html.escape(show_controls(text))


def escape_script_json(text: str) -> str:
    """Escape JSON text for the inside of an HTML `script` element."""
    return text.replace("<", "\\u003c")


@lru_cache(1024)  # the nodes of a graph repeat their attributes
def escape_dot(text: str) -> str:
    """Return a quoted Graphviz string. A newline ends a left-justified line."""
    shown = show_controls(text)
    parts = [shown[start : start + _DOT_PART] for start in range(0, len(shown) or 1, _DOT_PART)]
    return " + ".join(f'"{part.translate(_DOT_ESCAPES)}"' for part in parts)


def escape_markdown(text: str) -> str:
    """Escape inline Markdown and join the lines. An underscore inside a word has no meaning."""
    line = show_controls(text).replace("\n", " ")
    return re.sub(r"[\\`*\[\]<>|&~$#]|(?<![^\W_])_|_(?![^\W_])", r"\\\g<0>", line)


def fence_markdown(text: str, language: str = "text") -> str:
    """Return a Markdown code block that the text cannot close."""
    fence = max(["``", *re.findall("`+", text)], key=len) + "`"
    return f"{fence}{language}\n{show_controls(text.rstrip())}\n{fence}"


def escape_workflow_commands(text: str) -> str:
    """Keep a CI runner from reading a command in a log. A JSON document keeps its value."""
    escaped, count = re.subn(_RUNNER_COMMAND, r"\1 \2", text)
    if count and _is_json(text):
        return re.sub(_RUNNER_COMMAND, lambda match: f"{match[1]}\\u{ord(match[2]):04x}", text)
    return escaped


def _is_json(text: str) -> bool:
    try:
        json.loads(text, parse_int=str)
    except (ValueError, RecursionError):
        return False
    return True


def escape_mermaid(text: str) -> str:
    """Escape text for a label or note of a Mermaid sequence diagram."""
    # Mermaid reads `wrap:` as a directive, and strips a `;` after `style…:#…`.
    special = r"[#;<>&%$`\"\\\n]|(?<=wrap):|:(?! )"
    return re.sub(special, lambda match: f"#{ord(match[0])};", show_controls(text))


def show_controls(text: str) -> str:
    """Replace the characters that XML cannot represent, or that disturb a display, by backslash escapes."""
    if text.isprintable():
        return text
    return re.sub(CONTROLS, lambda match: escape_python(match[0]), text)
