"""Lists and copies the shipped specs and their models."""

from __future__ import annotations

import os
import re
import shutil
import textwrap
import tomllib
from collections.abc import Iterable
from itertools import takewhile
from pathlib import Path

from dsmc.base.diagnostics import Mistakes, Problems, did_you_mean
from dsmc.base.files import make_folder, write_file
from dsmc.base.source import NOWHERE
from dsmc.cli.topics import find_topic
from dsmc.frontend.prelude.library import SHIPPED

_NAMED_MODELS = 5


def read_groups() -> dict[str, list[str]]:
    """Return the names of the examples under each heading."""
    return tomllib.loads((SHIPPED / "specs" / "groups.toml").read_text(encoding="utf-8"))


def read_aliases() -> dict[str, list[str]]:
    """Return the examples for each abbreviation or other common name, such as `2pc`."""
    return tomllib.loads((SHIPPED / "specs" / "aliases.toml").read_text(encoding="utf-8"))


def list_names() -> list[str]:
    """Return the names of all examples."""
    return [name for names in read_groups().values() for name in names]


def render_list() -> str:
    """Return a heading for each group and a line for each example, fitted to the terminal."""
    column = max(map(len, list_names())) + 2
    room = max(30, shutil.get_terminal_size((120, 0)).columns - column - 2)
    lines = []
    for heading, names in read_groups().items():
        lines += ["", f"{heading}:"]
        for name in names:
            summary = textwrap.shorten(summarise(name), room, placeholder="…")
            lines.append(f"  {name:{column}}{summary}")
    return "\n".join(lines[1:]) + "\n"


def find_file(folder: str, name: str) -> Path:
    """Return an example's file in `specs` or `models`."""
    (path,) = (SHIPPED / folder).rglob(f"{name}.dsm")
    return path


def summarise(name: str) -> str:
    """Return the first sentence of the spec's doc comment, without citations."""
    lines = find_file("specs", name).read_text(encoding="utf-8").splitlines()
    doc = " ".join(line.strip("# ") for line in takewhile(lambda line: line[:1] == "#", lines))
    return re.sub(r" \([^)]*\)", "", doc).partition(". ")[0].removesuffix(".")


def copy_examples(names: Iterable[str], folder: Path) -> dict[Path, bool]:
    """Copy examples, and return whether each file is new. Raises `Mistakes` before it writes any."""
    problems = Problems()
    known = list_names()
    copies: dict[Path, bytes] = {}
    for name in names:
        name = name.removeprefix("guide/").removesuffix(".dsm")
        if name in known:
            copies |= {folder / f.relative_to(SHIPPED): f.read_bytes() for f in _list_files(name)}
        else:
            help = _suggest_examples(name)
            problems.add("D730", NOWHERE, f"there is no example `{name}`", help=help)

    new = [path for path in copies if not os.path.lexists(path)]
    for path, data in copies.items():
        if path not in new and not (path.is_file() and path.read_bytes() == data):
            message = f"`{path}` exists and differs from the example"
            problems.add("D731", NOWHERE, message, help="copy to another folder with `--to DIR`")
    if problems:
        raise Mistakes(problems.sorted())

    for path in new:
        make_folder(path.parent, for_file=path)
        write_file(path, copies[path])
    return {path: path in new for path in copies}


def _suggest_examples(topic: str) -> str:
    """Name the examples on a topic, or else the one with a similar name."""
    names = list_names()
    titles = {name: name for name in sorted(names, key=len)}
    summaries = {name: summarise(name) for name in names}
    groups = {name: heading for heading, group in read_groups().items() for name in group}
    texts = {name: find_file("specs", name).read_text(encoding="utf-8") for name in names}
    alias = re.sub(r"[\W_]", "", topic.lower())
    if matches := read_aliases().get(alias) or find_topic(topic, titles, summaries, groups, texts):
        return f"try {' or '.join(f'`{name}`' for name in matches)}; `dsmc examples` lists all"
    return did_you_mean(topic, names) or "`dsmc examples` lists them"


def list_commands(files: Iterable[Path], folder: Path) -> list[str]:
    """Return commands that try the copied models and recordings, when run in `folder`."""
    names = [path.relative_to(folder) for path in files]
    models = [name.as_posix() for name in names if name.parts[0] == "models"]
    notes = (SHIPPED / name for name in names if name.name == "README.md")
    commands = [f"dsmc test {' '.join(models) if len(models) <= _NAMED_MODELS else 'models'}"]
    for note in notes:
        commands += re.findall(r"(?m)^    (dsmc .*)", note.read_text(encoding="utf-8"))
    return commands


def _list_files(name: str) -> list[Path]:
    """Return the example's models, with the specs, rules, recordings and drivers that belong to them."""
    from dsmc.frontend.compile import load

    models = find_file("models", name)
    sources = {Path(parsed.source.name) for job in load(models) for parsed in job.all_files}
    specs = sorted(path for path in sources if path.is_relative_to(SHIPPED))
    rules = (path.with_suffix(".toml") for path in specs)
    folders = (SHIPPED / "specs" / kind / name for kind in ("recordings", "drivers"))
    extras = sorted(path for folder in folders for path in folder.glob("*") if path.is_file())
    return [*specs, *filter(Path.exists, rules), *extras, models]
