"""The textual trace formats, and their levels of detail. The command line reads them at start-up."""

import enum

#: The file extension of each format.
FORMATS = {
    "text": "txt",
    **{name: name for name in ("svg", "dot", "json")},
    "mermaid": "mmd",
    "itf": "itf.json",
    "itf-py": "py.itf.json",
    "itf-strict": "strict.itf.json",
}


class Detail(enum.StrEnum):
    """How much of a run a text or a picture shows."""

    BRIEF = "brief"
    NORMAL = "normal"
    FULL = "full"
