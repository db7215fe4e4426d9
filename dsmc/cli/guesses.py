"""Finds what a user meant by a command, a model or a file that does not exist."""

from __future__ import annotations

import os
import re
import shlex
from collections.abc import Collection, Iterator, Sequence
from contextlib import suppress
from itertools import takewhile
from pathlib import Path

import click

from dsmc.base.diagnostics import did_you_mean
from dsmc.base.source import Source

#: What other tools call each command.
_SYNONYMS = {
    "check": "verify run validate modelcheck model-check mc tlc compile build parse typecheck lint",
    "check --watch": "watch",
    "new": "init create",
    "fmt": "format",
    "manual": "doc docs man",
    "manual tutorial": "tutorial",
    "examples": "list ls demo",
    "explore": "repl debug view ui gui serve",
    "simulate": "sim fuzz",
    "graph": "dot draw",
    "--version": "version",
}
_COMMANDS_BY_SUFFIX = {".dsm": "check", ".edn": "history check"}
_MODEL = re.compile(r'^[ \t]*model\s+(\w+)\s+of\s+"([^"\n]+)"', re.MULTILINE)


def suggest_command(args: Sequence[str], commands: Collection[str]) -> str:
    """Return the arguments to use if the first is a synonym, a file or an error code; else nothing."""
    word = args[0].lower()
    if word == "help":
        return " ".join([*(name for name in args[1:2] if name in commands), "--help"])
    for command, synonyms in _SYNONYMS.items():
        if word in synonyms.split():
            return command
    if re.fullmatch(r"d\d{3}", word):
        return f"explain {word.upper()}"
    if command := _COMMANDS_BY_SUFFIX.get(Path(word).suffix, ""):
        command = next((name for name in args[1:2] if name in commands), command)
        return f"{command} {shlex.quote(args[0])}"
    return ""


def suggest_option(strays: Collection[str], args: Sequence[str], command: click.Command) -> str:
    """Return the option to write if arguments that are no files belong to `-D` or `--faults`."""
    has_constants = any("-D" in param.opts for param in command.params)
    words = [part for arg in args for part in re.split(r"(?<=^--faults)=", arg)]

    def is_fault_word(word: str) -> bool:
        return word in strays and not word.endswith(".dsm")

    for position, word in enumerate(words):
        if has_constants and word in strays and re.fullmatch(r"[\w.]+=.+(?<!\.dsm)", word):
            return f"-D {shlex.quote(word)}"
        match words[position:]:
            case ["--faults", fault, *later] if fault.isalpha():  # as in `--faults crash Server`
                rest = list(takewhile(is_fault_word, later))
                if rest and "=" not in rest[0]:
                    return f'--faults "{fault} {" ".join(rest)}"'
    return ""


def suggest_model(file: Path, name: str, known: Sequence[str]) -> str:
    """Return the help for a model that is not among those `known` in a file."""
    elsewhere = dict(_list_models_nearby(file))
    if name in elsewhere:
        return f"`{elsewhere[name]}` declares it; pass that file instead"
    if known:
        return did_you_mean(name, known) or f"its models are {', '.join(known)}"
    if elsewhere:
        files = " or ".join(f"`{path}`" for path in sorted({*elsewhere.values()}))
        return f"pass {files} instead, for the models {', '.join(elsewhere)}"
    return f"it declares no models; leave out `--model`, or add `model {name} {{ … }}`"


def _list_models_nearby(file: Path) -> Iterator[tuple[str, str]]:
    """Yield the name and file of each model of a spec, from its folder and the `models` folders above."""
    spec = file.resolve()
    folders = [spec.parent]
    for parent in spec.parents:
        inner = spec.parent.relative_to(parent).parts[1:]  # specs/guide has models/guide
        folders += [parent / "models", parent.joinpath("models", *inner)]
    for folder in filter(os.path.isdir, dict.fromkeys(folders)):
        for path in sorted(filter(os.path.isfile, folder.glob("*.dsm"))):
            with suppress(OSError, ValueError):
                for name, target in _MODEL.findall(Source.read(path).text):
                    if (folder / target).resolve() == spec:
                        yield name, str(path) if file.is_absolute() else os.path.relpath(path)
