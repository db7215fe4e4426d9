"""Advice on installing the optional dependencies."""

from __future__ import annotations

#: The requirements of each extra, as in pyproject.toml.
EXTRAS = {
    "explore": ("anyio>=4.1", "starlette>=0.40", "uvicorn>=0.30"),
    "lsp": ("pygls>=2",),
    "ray": ("ray>=2.52,<2.62",),
}


def suggest_extra(extra: str) -> str:
    """Say how to install the packages of an extra. `dsmc[extra]` will not do: dsmc is not on PyPI."""
    packages = " ".join(f'"{requirement}"' for requirement in EXTRAS[extra])
    return f"run `pip install {packages}` in dsmc's environment"
