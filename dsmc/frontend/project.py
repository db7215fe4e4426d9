"""From files to what can be checked: specs with their imports, models with what they set."""

from __future__ import annotations

import functools
import os
import re
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from importlib import resources
from pathlib import Path
from typing import TYPE_CHECKING

from dsmc.base.accesses import Read, announce
from dsmc.base.diagnostics import Diagnostic, Mistakes, Note, Problems, did_you_mean
from dsmc.base.frozen import Frozen, replace
from dsmc.base.source import COMMAND_LINE, NOWHERE, Source, Span
from dsmc.frontend.hints import suggest_bindings
from dsmc.frontend.prelude.components import STANDARD_FILES
from dsmc.frontend.prelude.library import is_clock_library, is_prelude, suggest_example
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.foreign import report_foreign
from dsmc.frontend.syntax.parser import Parsed, list_files, parse
from dsmc.frontend.syntax.stored import load_library_file, parse_once
from dsmc.frontend.syntax.trees import inside
from dsmc.frontend.typecheck.instance import Instance
from dsmc.frontend.typecheck.models import Acceptance, Expectation, Model, Settings, models_of
from dsmc.frontend.typecheck.program import check_spec
from dsmc.frontend.typecheck.resolver import resolve, resolve_model

#: Types whose meaning is in the library that is written in the language itself.
_PRELUDE = {"clocks.dsm": ("lamport", "vclock", "hlc")}
#: What a file may contain without being a spec.
_NOT_OF_SPEC = ast.SpecName | ast.Model
#: The start of a `model`, `spec` or `expect` declaration, even with a mistake in it.
_DECLARATION = (
    rb"(?m)(^|[;}])[ \t\f\x80-\xff]{0,200}"
    rb'(model\b([^\n{]|\n\s*#)*+\s*\{|model\s+\S+\s+of\s*"|spec +\w+ *([;#]|$)|expect +\w)'
)
#: What only a model contains, whatever became of the word `model`.
_MISSPELT_MODEL = rb'\bof\s*"[^"\n]*\.dsm"|\bexpect +(all +hold|\w+ +(holds|violated|tolerates))\b'


class Overrides(Frozen):
    """What the command line sets: `N=5` for constants, the text of a `faults` block."""

    constants: tuple[str, ...] = ()
    faults: str | None = None

    if not TYPE_CHECKING:

        def __init__(self, *args: object, **named: object) -> None:
            super().__init__(*args, **named)
            if self.constants and isinstance(self.constants, str | Mapping):
                raise TypeError(f"constants must be like ('N=3', 'W=2'), not {self.constants!r}")
            if not isinstance(self.faults, str | None):
                raise TypeError(f"faults must be like 'lose; duplicate', not {self.faults!r}")


class AskedProperty(Frozen):
    """A property from the command line, which a spec would declare as `KEYWORD NAME { CONDITION }`."""

    keyword: str
    name: str
    condition: str


class Job(Frozen):
    """One thing to check: the files of a spec, an instance of it, what is expected of it.

    `name` is the model's (empty for a spec as it stands); `path` the file that it is in.
    """

    name: str
    path: Path
    files: tuple[Parsed, ...]
    instance: Instance
    expectations: tuple[Expectation, ...]
    doc: str
    #: The search strategy and limits that the model names.
    settings: Settings = ()
    #: The name of the model in its declaration.
    span: Span = NOWHERE
    #: See `Program`.
    specialises: bool = True
    postpones_crashes: bool = False
    acceptances: tuple[Acceptance, ...] = ()
    #: The properties of `--invariant` and `--reach`. The first `files` declare them.
    asked: tuple[AskedProperty, ...] = ()
    #: The expressions of `--show`.
    shown: tuple[str, ...] = ()
    #: The constants that dsmc has set by itself. Texts for the user leave them out.
    inferred: frozenset[str] = frozenset()
    #: See `Program`.
    disabled_shortcuts: frozenset[str] = frozenset()

    @property
    def all_files(self) -> tuple[Parsed, ...]:
        """The files of the spec and of the abstract specs that it refines."""
        return tuple(list_files(self.files))

    @property
    def is_overridden(self) -> bool:
        """Whether `-D` or `--faults` has made it differ from what its files declare."""
        spans = [name.span for name, _ in self.instance.constants]
        if self.instance.faults is not None:
            spans.append(self.instance.faults.span)
        return any(span.source.name == COMMAND_LINE for span in spans)

    def __repr__(self) -> str:
        return f"<Job {self.path}{'::' * bool(self.name)}{self.name}>"


def jobs_in(path: Path, overrides: Overrides = Overrides()) -> tuple[Job, ...]:  # noqa: B008
    """What a file asks to be checked: its models, or, if it has none, its spec.

    Raises `Mistakes`, with all that can be found, if something cannot be read or parsed.
    """
    problems = Problems()
    jobs = _Loader(problems, {}).jobs(path, overrides)
    if problems:
        for job in jobs:
            errors = check_spec(job.files, job.instance).problems
            problems.extend(suggest_bindings(errors, job.files))
        raise Mistakes(problems.sorted())
    return jobs


def load_draft(
    path: Path, texts: Mapping[Path, str]
) -> tuple[Parsed, tuple[Job, ...], tuple[Diagnostic, ...]]:
    """Load a file that is being edited, as far as its errors allow. `texts` replace files on disk."""
    problems = Problems()
    loader = _Loader(problems, texts)
    jobs = loader.jobs(path, Overrides())
    return loader._load(path, NOWHERE) or _parsed(str(path), ""), jobs, problems.sorted()


def has_models(path: Path) -> bool:
    """Does a file declare models? Also true for a broken model file: `jobs_in` says what is wrong.

    Other programs use the suffix `.dsm` too, so a file must resemble our language to count.
    """
    try:
        if not path.is_file():
            return False
        text = path.read_bytes().replace(b"\0", b"").replace(b"\r", b"\n")  # UTF-16 too
        resembles = b"model" in text and re.search(_DECLARATION, text)
        if not (resembles or re.search(_MISSPELT_MODEL, text)):
            return False
        parsed = _parsed(str(path), Source.read(path).text)
    except (OSError, UnicodeError):
        return True
    return bool(parsed.problems) or any(isinstance(one, ast.Model) for one in parsed.file.items)


class _Loader:
    """Reads each file once."""

    def __init__(self, problems: Problems, texts: Mapping[Path, str]) -> None:
        self._problems = problems
        self._texts = texts
        self._files: dict[Path, Parsed | None] = {}
        #: The files whose abstract specs are being loaded.
        self._refining: list[Path] = []
        self._abstract: dict[Path, tuple[Parsed, ...]] = {}

    def jobs(self, path: Path, overrides: Overrides) -> tuple[Job, ...]:
        extra = _overridden(overrides, self._problems)
        parsed = self._load(path, NOWHERE)
        if parsed is None:
            return ()
        self._problems.extend(parsed.problems)
        models = models_of(parsed, self._problems)
        jobs = [job for model in models if (job := self._model_job(path, parsed, model, extra))]
        if not models and not _declares(parsed) and not parsed.problems:
            self._problems.add(
                "D708",
                Span(parsed.source, 0, 0),
                f"`{path}` declares nothing to check",
                help=f"add a role or a variable, or delete the file and run `dsmc new {path.stem}`",
            )
        is_intact = len(jobs) == len(models) and not parsed.problems
        if is_intact and _declares(parsed) and any(model.spec for model in models):
            self._check_models_with_of(path, parsed, jobs)
        if not models:
            jobs = [Job("", path, self._with_imports(path, parsed), extra, (), "")]
        return tuple(jobs)

    def _model_job(self, path: Path, parsed: Parsed, model: Model, extra: Instance) -> Job | None:
        instance = _combined(model.instance, extra)
        spec_path, spec = path, parsed
        if model.spec is not None:
            spec_path = Path(os.path.normpath(path.parent / model.spec.text))
            found = self._load(spec_path, model.spec.span)
            if found is None:
                return None
            spec = found
        if not _declares(spec):
            place = model.spec.span if model.spec is not None else model.span
            help = 'name the spec: `model m of "spec.dsm" { … }`' if model.spec is None else ""
            self._problems.add("D708", place, f"`{spec_path}` declares nothing to check", help=help)
            return None
        files = self._with_imports(spec_path, spec)
        return Job(
            model.name,
            path,
            files,
            instance,
            model.expectations,
            model.doc,
            model.settings,
            model.span,
            acceptances=model.acceptances,
        )

    def _check_models_with_of(self, path: Path, parsed: Parsed, jobs: list[Job]) -> None:
        """A model with `of` sees only that spec, so the declarations around it must not seem to count."""
        files = self._with_imports(path, parsed)
        around = {file.source: file for file in files if not is_clock_library(file.source)}
        resolution = resolve(files)
        models = (item for item in parsed.file.items if isinstance(item, ast.Model))
        unchecked = set(around)
        for model, job in zip(models, jobs, strict=True):
            of_spec = {_identify(Path(file.source.name)) for file in job.files}
            unseen = {source for source in around if _identify(Path(source.name)) not in of_spec}
            unchecked &= unseen
            for use in resolve_model(resolution, model.items).occurrences:
                declared = use.declarations[0]
                if declared.home is resolution.top and declared.place.source in unseen:
                    self._problems.add(
                        "D219", use.place, f"`{declared.name}` is ambiguous",
                        label="a model with `of` sees only the names of that spec",
                        help="write the value, or move the declaration into the spec",
                        notes=(Note(declared.place, "the model does not see this declaration"),),
                    )  # fmt: skip

        ignored = (file for source, file in around.items() if source in unchecked)
        items = (
            item for file in ignored if not is_prelude(file.source) for item in file.file.items
        )
        declarations = (
            item for item in items if not isinstance(item, _NOT_OF_SPEC | ast.ImportFile)
        )
        if first := next(declarations, None):
            self._problems.add(
                "D708", first.span, f"no model of `{path}` checks this declaration",
                label="a model with `of` checks only the spec that it names",
                help="move it into that spec, or import the spec here and remove `of`",
            )  # fmt: skip

    # ------------------------------------------------------------ files

    def _load(self, path: Path, asked_at: Span) -> Parsed | None:
        """A parsed file; None, reported, if it cannot be read."""
        if path not in self._files:
            self._files[path] = self._read(path, asked_at)
        return self._files[path]

    def _read(self, path: Path, asked_at: Span) -> Parsed | None:
        announce(Read(path))
        text = self._texts[path] if path in self._texts else text_of(path, asked_at, self._problems)
        # Only the library has names that begin with `prelude/`.
        name = f"./{path}" if path.parts[:1] == ("prelude",) else str(path)
        if text is None:
            return None
        if error := report_foreign(Source(name, text), lambda: _parsed(name, text)):
            self._problems.extend([error])
            return None
        return _parsed(name, text)

    def _exists(self, path: Path) -> bool:
        announce(Read(path))
        return path in self._texts or os.path.exists(path)  # noqa: PTH110 - `Path.exists` may raise

    def _with_imports(self, path: Path, parsed: Parsed) -> tuple[Parsed, ...]:
        """A file after the files that it imports, each once; what it needs of the library first."""
        found: dict[Path, Parsed] = {}
        self._import(path, parsed, found, [])
        library = [name for name, types in _PRELUDE.items() if _mentions(found, types)]
        return (*(_prelude(name) for name in library), *found.values())

    def _import(
        self, path: Path, parsed: Parsed, found: dict[Path, Parsed], open_: list[Path]
    ) -> None:
        here, imports = _identify(path), {}
        for item in parsed.file.items:
            if not isinstance(item, ast.ImportFile):
                continue
            wanted = Path(os.path.normpath(path.parent / item.path.text))
            if item.path.text in STANDARD_FILES and not self._exists(wanted):
                wanted = Path("prelude", item.path.text)
                found.setdefault(_identify(wanted), _prelude(item.path.text))
            if _identify(wanted) in (*open_, here):
                self._problems.add("D703", item.path.span, f"`{wanted}` imports itself")
            elif _identify(wanted) not in found:
                other = self._load(wanted, item.path.span)
                if other is not None:
                    self._import(wanted, other, found, [*open_, here])
            if _identify(wanted) in found:
                imports[item.path.text] = found[_identify(wanted)].source.name
        parsed = replace(parsed, imports=imports) if imports else parsed
        found[here] = self._with_refined(path, parsed)

    def _with_refined(self, path: Path, parsed: Parsed) -> Parsed:
        """The file with the abstract specs of its `refines` declarations."""
        refined = {}
        is_cycle = _identify(path) in self._refining
        self._refining.append(_identify(path))
        for item in (item for item in parsed.file.items if isinstance(item, ast.Refines)):
            wanted = Path(os.path.normpath(path.parent / item.path.text))
            if is_cycle:
                message = f"`{path}` refines itself" + f", by way of `{wanted}`" * (wanted != path)
                help = "move this `refines` to a new file that imports the concrete spec"
                self._problems.add("D611", item.path.span, message, help=help)
            elif (other := self._load(wanted, item.path.span)) is not None:
                if (key := _identify(wanted)) not in self._abstract:
                    self._abstract[key] = self._with_imports(wanted, other)
                refined[item.path.text] = self._abstract[key]
        self._refining.pop()
        return replace(parsed, refined=tuple(refined.items())) if refined else parsed


def _identify(path: Path) -> Path:
    """Resolve links. A loop or an invalid name is left for the reader to report."""
    try:
        return Path(os.path.realpath(path))
    except (OSError, ValueError):
        return path


def apply_overrides(job: Job, overrides: Overrides) -> Job:
    """Return a job as if the command line had set these too. Raises `Mistakes`."""
    problems = Problems()
    instance = _combined(job.instance, _overridden(overrides, problems))
    if problems:
        raise Mistakes(problems.sorted())
    return replace(job, instance=instance)


def _combined(model: Instance, extra: Instance) -> Instance:
    """What the command line sets goes before what the model sets."""
    given = {name.text for name, _ in extra.constants}
    kept = tuple(pair for pair in model.constants if pair[0].text not in given)
    return replace(model, constants=(*kept, *extra.constants), faults=extra.faults or model.faults)


def text_of(path: Path, asked_at: Span, problems: Problems) -> str | None:
    """The text of a file; None, reported, if it cannot be read."""
    with report_read_errors(path, asked_at, problems):
        return Source.read(path).text
    return None


@contextmanager
def report_read_errors(path: Path, asked_at: Span, problems: Problems) -> Iterator[None]:
    """Turn a failure to read or decode the file into a diagnostic."""
    try:
        yield
    except FileNotFoundError:
        near = did_you_mean(path.name, _list_neighbours(path, Path(asked_at.source.name)))
        if asked_at.text.startswith('"std/'):
            near = (
                near
                or f"the standard files are {', '.join(f'`{name}`' for name in STANDARD_FILES)}"
            )
        problems.add(
            "D701", asked_at, f"there is no file `{path}`", help=suggest_example(path) or near
        )
    except UnicodeError as error:
        help = "if it is a spec, save it as UTF-8"
        problems.add("D702", asked_at, f"`{path}` is not UTF-8 text: {error}", help=help)
    except ValueError as error:
        problems.add("D701", asked_at, f"`{path}` is not a valid file name: {error}")
    except OSError as error:
        if os.path.isdir(path):  # noqa: PTH112 - never raises; Windows reports a denied permission
            problems.add("D701", asked_at, f"`{path}` is a folder", help=f"dsmc test {path}")
        else:
            problems.add("D701", asked_at, f"`{path}` cannot be read: {error.strerror}")


def _list_neighbours(path: Path, importer: Path) -> list[str]:
    """Return the names in the folder of a missing file, except that of the file which names it."""
    try:
        return [other.name for other in path.parent.iterdir() if other != importer]
    except OSError:
        return []


def _mentions(files: dict[Path, Parsed], types: tuple[str, ...]) -> bool:
    """Does a file speak of one of the types?"""
    likely = (one for one in files.values() if any(name in one.source.text for name in types))
    nodes = (node for parsed in likely for node in inside(parsed.file))
    return any(isinstance(node, ast.GenericType) and node.name in types for node in nodes)


def parse_library() -> None:
    """Parse the files of the library now, so that later loads find them parsed."""
    for name in (*_PRELUDE, *STANDARD_FILES):
        _prelude(name)


def _prelude(name: str) -> Parsed:
    text = resources.files("dsmc.frontend.prelude").joinpath(name).read_text(encoding="utf-8")
    return load_library_file(f"prelude/{name}", text)


@functools.lru_cache(maxsize=256)
def _parsed(name: str, text: str) -> Parsed:
    """A text that many models share is parsed once."""
    return parse_once(Source(name, text))


# ---------------------------------------------------------------- the command line


def _overridden(overrides: Overrides, problems: Problems) -> Instance:
    """What the command line sets, parsed as a model's lines."""
    lines = [f"const {text.replace('=', ' = ', 1)}" for text in overrides.constants]
    if overrides.faults is not None:
        end = "\n" if "#" in overrides.faults else " "  # a comment would hide the brace
        lines.append(f"faults {{ {overrides.faults}{end}}}")
    wrong = [text for text in overrides.constants if not _is_constant(text, problems)]
    if not lines or wrong:
        return Instance()
    source = Source(COMMAND_LINE, "model given {\n" + "\n".join(lines) + "\n}")
    parsed = parse(source)
    problems.extend(parsed.problems)
    models = models_of(parsed, problems)
    return models[0].instance if models else Instance()


def _is_constant(text: str, problems: Problems) -> bool:
    """Is it a name and a value, as `N=5`? If not, that is reported."""
    name, _, value = (part.strip() for part in text.partition("="))
    if name and value:
        return True
    missing = f"no value for `{name}`" if name else "no name for the constant"
    problems.add(
        "D102", Span(Source(COMMAND_LINE, f"-D {text}"), 0, len(text) + 3),
        f"there is {missing}", help=f"write `-D {name or 'N'}=3`",
    )  # fmt: skip
    return False


def _declares(parsed: Parsed) -> bool:
    """Is there anything in a file but models and its name?"""
    return any(not isinstance(item, _NOT_OF_SPEC) for item in parsed.file.items)
