"""The errors of names. One about two meanings shows both declarations, and the edits that mend it."""

from __future__ import annotations

import re
from collections.abc import Iterable, Sequence
from itertools import count
from typing import Any

from dsmc.base.diagnostics import Diagnostic, Fix, Note, did_you_mean
from dsmc.base.source import NOWHERE, Source, Span
from dsmc.frontend.prelude.library import is_prelude, is_written_by_user, suggest_import
from dsmc.frontend.syntax import ast
from dsmc.frontend.typecheck.interfaces import describe_operations, is_public
from dsmc.frontend.typecheck.resolver.namespaces import DATA, STATE, Declaration, Namespace
from dsmc.frontend.typecheck.resolver.resolution import Clash, Resolution

_QUORUMS = ast.QuorumHandler | ast.Collect
#: The words that a declaration may have as its name, with what they mean without it.
_KEYWORDS = {
    **dict.fromkeys(("all", "majority", "quorum"), "before `of`, it is also a keyword"),
    **dict.fromkeys(("start", "crash", "restart"), "after `on`, it is also a keyword"),
    "timeout": "in a `receive`, it is also a keyword",
    **dict.fromkeys(("expect", "heal"), "in a scenario, it is also a keyword"),
    "_": "in a pattern, it matches every value",
}


def explain_clashes(resolution: Resolution) -> list[Diagnostic]:
    """Return an error for each clash in the user's text."""
    return [_explain(resolution, clash) for clash in resolution.clashes if not _is_allowed(clash)]


def _is_allowed(clash: Clash) -> bool:
    if clash.use:
        return False
    if is_prelude(clash.inner.place.source):
        return True  # checkpoints store the library of earlier releases
    # In `Has(t) as tags { max(t for t in tags) }`, each `t` is that field of one of the messages.
    field = clash.outer
    assert field is not None
    return (
        clash.inner.quorum is not None and clash.inner.quorum is field.parent and not field.is_read
    )


def _explain(resolution: Resolution, clash: Clash) -> Diagnostic:
    inner, outer, use = clash
    name = inner.name
    renamed, new_name, rename = _plan_renaming(resolution, clash)
    if use:
        declared = (found for found in (inner, outer) if found and found.place is not NOWHERE)
        notes = tuple(Note(found.place, f"`{name}` is declared here") for found in declared)
        help = f"rename the `{name}` of line {renamed.place.line}, for example to `{new_name}`"
        label = _describe_keyword(clash)
        return Diagnostic(
            "D219", f"`{name}` is ambiguous", use, label, help, notes, fixes=(rename,)
        )

    assert outer is not None
    notes = (Note(outer.place, "first declared here"),)
    which = "this one" if renamed is inner else "the first one"
    help = f"rename {which}, for example to `{new_name}`"
    if inner.home is outer.home and not inner.is_local:
        message = f"`{name}` is declared twice"
        return Diagnostic("D202", message, inner.place, "", help, notes, fixes=(rename,))

    message = f"`{name}` shadows an existing name"
    is_of_quorum = isinstance(outer.parent, _QUORUMS) and outer.home is not inner.home
    code = "D832" if is_of_quorum else "D203"
    if not (inner.may_compare and isinstance(outer.node, DATA | ast.Role)):
        return Diagnostic(code, message, inner.place, "", help, notes, fixes=(rename,))

    is_of_node = isinstance(outer.node, STATE) and outer.home.owner is not None
    is_shared = isinstance(outer.parent, ast.Shared)
    comparison = f"self.{name}" if is_of_node and not is_shared else f"== {name}"
    compare = Fix(f"Compare with `{comparison}`", ((inner.place, comparison),))
    label = "a bare name in a pattern binds"
    help = f"to compare, write `{comparison}`; to bind, rename it and its uses, for example to `{new_name}`"
    return Diagnostic(code, message, inner.place, label, help, notes, fixes=(compare, rename))


def _describe_keyword(clash: Clash) -> str:
    """Return the meaning of an ambiguous word that has no declaration to point at."""
    if clash.outer is None:
        built_in = "it is also built in"
        if clash.use and clash.use.source is not clash.inner.place.source:
            built_in += ", and this file does not import the declaration"
        return _KEYWORDS.get(clash.inner.name, built_in)
    if NOWHERE in (clash.inner.place, clash.outer.place):
        end = "receiver" if clash.inner.name == "to" else "sender"
        return f"it is also the {end} of the message"
    return ""


def _plan_renaming(resolution: Resolution, clash: Clash) -> tuple[Declaration, str, Fix]:
    """Choose the declaration to rename, preferably one whose uses are all certain, and its new name."""
    both = (found for found in (clash.inner, clash.outer) if found)
    editable = [found for found in both if is_written_by_user(found.place.source)] or [clash.inner]
    uses = {declaration: resolution.list_uses(declaration) for declaration in editable}
    certain = (one for one in editable if all(len(use.declarations) == 1 for use in uses[one]))
    chosen = next(certain, editable[0])

    places = [chosen.place, *(use.place for use in uses[chosen] if len(use.declarations) == 1)]
    new_name = choose_new_name(chosen.name, (file.source for file in resolution.files.values()))
    return chosen, new_name, rename_at(places, new_name)


def drop_errors_of_duplicates(errors: Sequence[Diagnostic]) -> tuple[Diagnostic, ...]:
    """Leave out the type errors on each line that has a name which is declared twice.

    The type checker knows only the first declaration, and that line may mean the second.
    """
    duplicates = {error.span.text for error in errors if error.code == "D202"}
    kept = []
    for error in errors:
        if duplicates and error.code.startswith("D3"):
            line = error.span.source.line(error.span.line)
            if not duplicates.isdisjoint(re.findall(r"\w+", line)):
                continue
        kept.append(error)
    return tuple(kept)


def choose_new_name(name: str, sources: Iterable[Source]) -> str:
    """Return the name with a number that makes it differ from all words of some files."""
    taken = {word for source in sources for word in re.findall(rf"\b{name}\d+\b", source.text)}
    return next(new for number in count(2) if (new := f"{name}{number}") not in taken)


def rename_at(places: Iterable[Span], new_name: str) -> Fix:
    """Return the edit that writes a new name in some places."""
    edits = tuple((place, new_name) for place in dict.fromkeys(places))
    return Fix(f"Rename to `{new_name}`", edits)


def explain_bare_member(name: ast.Ident, member: Declaration) -> Diagnostic:
    """Return the error for a member of a role that code outside the roles writes without `self`."""
    qualified = f"self.{name.text}"
    return Diagnostic(
        "D220",
        f"code outside the roles does not see the member `{name.text}`",
        name.span,
        help=f"write `{qualified}`",
        notes=(Note(member.place, "declared here"),),
        fixes=(Fix(f"Change to `{qualified}`", ((name.span, qualified),)),),
    )


def explain_early_use(place: Span, parameter: Declaration) -> Diagnostic:
    """Return the error for a parameter in the type or the default of a later one."""
    return Diagnostic(
        "D201",
        f"the parameter `{parameter.name}` has no value in a type or a default",
        place,
        help="use it in the body, or rename it if you mean something else here",
        notes=(Note(parameter.place, "declared here"),),
    )


def explain_synced_local(name: ast.Ident, local: Declaration) -> Diagnostic:
    """Return the error for `sync x`, where `x` is a parameter or a local."""
    return Diagnostic(
        "D201",
        f"`{name.text}` is a local name, and no buffered variable",
        name.span,
        help="name a `buffered` variable of the role; if one has this name, rename the local",
        notes=(Note(local.place, "declared here"),),
    )


def explain_missing_member(
    place: Span, instances: Sequence[Declaration], members: Namespace, name: str, kinds: Any
) -> Diagnostic:
    """Return the error for `instance.name`, where the component has no such member."""
    qualifier = ".".join(instance.name for instance in instances)
    component = members.owner
    assert isinstance(component, ast.Component)
    if kinds is ast.Const:
        constants = (text for text in members.table if members.find_own(text, ast.Const))
        message = f"`{qualifier}` has no constant `{name}`"
        return Diagnostic("D212", message, place, help=did_you_mean(name, constants))

    takes_message = issubclass(ast.Message, kinds) and not issubclass(ast.Function, kinds)
    known = [text for text in members.table if is_public(component, text)]
    if takes_message:
        known = [text for text in known if members.find_own(text, kinds)]
    help = did_you_mean(name, known).replace("`", f"`{qualifier}.", 1)
    if not (help or takes_message):
        help = describe_operations(component, qualifier)
    return Diagnostic("D212", f"`{qualifier}` has no `{name}`", place, help=help)


def explain_instance_as_value(place: Span) -> Diagnostic:
    """Return the error for the name of an instance that qualifies nothing."""
    help = f"write `{place.text}.` before one of its members"
    return Diagnostic("D213", f"`{place.text}` names a component instance", place, help=help)


def explain_unknown_component(name: ast.Ident, known: Iterable[Declaration]) -> Diagnostic:
    """Return the error for a `use` of something that is no visible component."""
    prefix, _, bare = name.text.rpartition(".")
    visible = [found.name for found in known]
    if prefix and bare in visible:
        help = f"write `{bare}`; an import gives its names no prefix"
    elif prefix and suggest_import(bare):
        help = f"write `{bare}`, and {suggest_import(bare)}"
    else:
        help = suggest_import(name.text) or did_you_mean(name.text, visible)
    help = help or "declare it, or import the file that does"
    return Diagnostic("D210", f"unknown component `{name.text}`", name.span, help=help)


def explain_stray_comparison(comparison: ast.Compared) -> Diagnostic:
    """Return the error for `== x` outside the patterns that can bind."""
    message = "`==` needs a left side, except in a pattern that can bind names"
    value = comparison.value.span.text
    fix = Fix("Remove `==`", ((comparison.span, value),))
    return Diagnostic("D109", message, comparison.span, help=f"write `{value}`", fixes=(fix,))
