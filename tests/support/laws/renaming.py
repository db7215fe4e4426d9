"""The law that no verdict depends on a name: a renaming keeps every verdict, or the spec is rejected.

The resolver says which words are the uses of a declaration. If a new name captured other words, or lost
some of its own, the system would change without an error.

The new names are those of the spec, of the library and of the enum members in a spec that it refines, and
all words that the language knows without a declaration but does not reserve, and the stems of the names
that dsmc makes up.

The language itself gives some renamings a meaning, so they are left out. In a pattern, a capitalised name
and a member of an enum compare, while other names bind, and `_` declares nothing. A spec may take the name
of a built-in function or of a clock's, which all its calls then mean. Equal labels are one label, the line
`heal` of a scenario is no action, and `refines` pairs the declarations of two specs by their names.
"""

from __future__ import annotations

import functools
import re
from collections import defaultdict

from dsmc import Mistakes
from dsmc.backends.c.codegen.pool import DEFINITION_STEMS
from dsmc.frontend.compile import compile_job
from dsmc.frontend.prelude.library import is_clock_library
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.parser import keywords, reserved_words
from dsmc.frontend.syntax.trees import inside
from dsmc.frontend.typecheck.resolver import resolve
from dsmc.frontend.typecheck.resolver.namespaces import ANY, CALLED, CASES, PROPERTIES, STATE, STEPS
from dsmc.frontend.typecheck.resolver.uses import BUILT_IN_CALLS
from dsmc.ir.ops import WRITTEN
from dsmc.search.native.checkpoint.systems import hash_system
from tests.support.common import ROOT
from tests.support.laws.law import AGREES, Law, confirm, differ
from tests.support.laws.rewriting import join_assertions
from tests.support.laws.subject import list_verdicts
from tests.support.meaning.rewrites import edit_text

_BUILT_IN = BUILT_IN_CALLS | {word for _, word in WRITTEN} | {"at", "finished", "keys"}
#: The names that mean something in some places only, and that the grammar does not list.
_CONTEXTUAL = {"_", "Thread", "each", "handled", "sleep", "thread", "transaction", "up"}
_RENAMED = ANY | STEPS | PROPERTIES | ast.Component | ast.EventDeclaration | ast.Labelled
_RENAMINGS_PER_KIND = 4
#: The ways in which the source of dsmc spells the stem of a name that it makes up.
_MADE_UP = re.compile(
    r'(?:own|numbered|fresh|\.name)\(f?["\']([a-z_]*[a-z])|f"([a-z]+)(?:\{[\w.]*suffix|_\{)'
)


@functools.cache
def list_generated_stems():
    """Return the stems of the names that dsmc makes up. They come from its source, so that none is missed."""
    folders = ("frontend", "ir", "backends")
    paths = (path for folder in folders for path in (ROOT / "dsmc" / folder).rglob("*.py"))
    matches = (match for path in paths for match in _MADE_UP.findall(path.read_text("utf-8")))
    stems = {called or formatted for called, formatted in matches} | DEFINITION_STEMS
    return stems - reserved_words()


@functools.cache
def list_special_names():
    """Return the words that a spec may declare, although they have a meaning of their own."""
    words = _BUILT_IN | _CONTEXTUAL | keywords()
    return {word for word in words if word.isidentifier()} - reserved_words()


class Renamings:
    """The pairs of a declaration in the main file of a job and a new name for it."""

    def __init__(self, job):
        resolution = resolve(job.files)
        self._source = job.files[-1].source
        self._places = {}
        uncertain = set()
        for place, declarations in resolution.occurrences:
            for declaration in declarations:
                self._places.setdefault(declaration, set()).add(place)
                if len(declarations) > 1 or place.source is not self._source:
                    uncertain.add(declaration)

        every = list(self._places)
        refined = (file for _, files in job.files[-1].refined for file in files)
        abstract = [node for file in refined for node in inside(file.file)]
        names = {declaration.name for declaration in every} | set(resolution.fields)
        names |= {node.name.text for node in abstract if isinstance(node, ast.Variant)}
        names |= list_special_names() | list_generated_stems()
        self._paired = {node.text for node in abstract if isinstance(node, ast.Ident)}
        self._labels = {one.name for one in every if isinstance(one.node, ast.Labelled)}
        of_clocks = {one.name for one in every if is_clock_library(one.place.source)}
        self._in_use = (_BUILT_IN | of_clocks) & set(re.findall(r"\w+", self._source.text))
        self._bound = {one.name for one in every if one.may_compare}
        self._cases = {one.name for one in every if isinstance(one.node, CASES)}
        own = (one for one in every if one not in uncertain and one.place.source is self._source)
        self.pairs = [
            (declaration, name)
            for declaration in own
            if isinstance(declaration.node, _RENAMED)
            for name in sorted(names - {declaration.name})
            if not self._has_meaning(declaration, name)
        ]

    def _has_meaning(self, declaration, name):
        node = declaration.node
        if isinstance(node, ast.Labelled):
            return name in self._labels
        if isinstance(node, STEPS):
            return name == "heal"
        if declaration.is_local and name == "_":
            return True
        if not declaration.is_local and declaration.name in self._paired:
            return True

        gives_no_value = isinstance(node, ast.Procedure) and not node.result
        hides = isinstance(node, CALLED | STATE | ast.Const) and not gives_no_value
        if hides and name in self._in_use:
            return True
        compares = isinstance(declaration.node, CASES) or name[0].isupper()
        if compares and name in self._bound:
            return True
        return declaration.may_compare and (name in self._cases or name[0].isupper())

    def rename(self, declaration, name):
        """Return the text in which a declaration and its uses have the name."""
        edits = [(place.start, place.end, name) for place in self._places[declaration]]
        return edit_text(self._source.text, edits)


def compare_renamed(subject, text, detail):
    """Yield the outcomes for a renamed text. An equal system needs no search."""
    try:
        system = compile_job(subject.load(text))
    except Mistakes:
        yield AGREES
        return
    if hash_system(system) == hash_system(compile_job(subject.job)):
        yield AGREES
        return

    # The names of some properties contain that of a history or an instance, but their order stays.
    expected = join_assertions(subject.verdicts)
    found = join_assertions(list_verdicts(subject.check(text)))
    if len(found) != len(expected):
        yield differ("other properties", detail)
        return
    for (name, verdict), renamed in zip(expected.items(), found.values(), strict=True):
        yield confirm(renamed, verdict, f"{name} {detail}")


def rename_declarations(subject, rng):
    """Draw equally from the words of the spec, the special and generated names, and the library."""
    renamings = Renamings(subject.job)
    words = set(re.findall(r"\w+", subject.text))
    pairs_by_kind = defaultdict(list)
    for declaration, name in renamings.pairs:
        if name in words:
            kind = "own"
        elif name in list_special_names():
            kind = "special"
        else:
            kind = "generated" if name in list_generated_stems() else "library"
        pairs_by_kind[kind].append((declaration, name))

    for pairs in pairs_by_kind.values():
        for declaration, name in rng.sample(pairs, min(len(pairs), _RENAMINGS_PER_KIND)):
            detail = f"with `{name}` for the `{declaration.name}` of line {declaration.place.line}"
            yield from compare_renamed(subject, renamings.rename(declaration, name), detail)


LAWS = (
    Law(
        "renaming",
        "Renaming a declaration to any other name keeps every verdict, or gives an error.",
        rename_declarations,
        rate=0.3,
        reads_traces=False,
    ),
)
