"""Distinguishes the files that come with dsmc from the user's own."""

from __future__ import annotations

from pathlib import Path

from dsmc.base.source import Source
from dsmc.frontend.prelude.components import COMPONENTS

_PACKAGE = Path(__file__).resolve().parents[2]
_COPY = _PACKAGE / "cli" / "shipped"
#: Contains specs/, models/, docs/ and the changelog: a wheel's copy (see setup.py), or the checkout.
SHIPPED = _COPY if _COPY.is_dir() else _PACKAGE.parent


def is_prelude(source: Source) -> bool:
    """Is it the library of clocks, or a standard component?"""
    return source.name.startswith("prelude/")


def is_clock_library(source: Source) -> bool:
    """Is it the library of clocks, which a spec has without an import?"""
    return source.name == "prelude/clocks.dsm"


def is_written_by_user(source: Source) -> bool:
    """Is it a file of the spec, as opposed to the prelude or to generated code?"""
    return bool(source.name) and not is_prelude(source)


def suggest_import(component: str) -> str:
    """Return a hint that names the file of a standard component; nothing for another name."""
    if component in COMPONENTS:
        return f'add `import "{COMPONENTS[component].file}"`'
    return ""


def suggest_example(missing: Path) -> str:
    """Return how to get a missing file, if its path is that of a file of a shipped example."""
    if missing.parts[:1] in (("specs",), ("models",)) and (SHIPPED / missing).is_file():
        examples = {path.stem for path in (SHIPPED / "models").rglob("*.dsm")}
        for name in (missing.parent.name, missing.stem):
            if name in examples:
                return f"copy the example here first: `dsmc examples {name}`"
    return ""
