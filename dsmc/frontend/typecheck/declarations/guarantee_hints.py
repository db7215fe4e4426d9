"""Help for a guarantee that is stated without a history, or for a history of another kind."""

from __future__ import annotations

from collections.abc import Iterable

from dsmc.base.diagnostics import did_you_mean
from dsmc.frontend.guarantees import find_subject
from dsmc.frontend.typecheck.histories.objects import list_applicable
from dsmc.frontend.typecheck.scope import Scope
from dsmc.histories.declarations.hints import (
    SEE_MANUAL,
    explain_topic,
    find_declarations,
    suggest_history,
    write_statement,
)
from dsmc.ir.history import History


def suggest_argument(scope: Scope, guarantee: str, written: str = "") -> str:
    """Name a history of the spec that the guarantee applies to, or else say how to declare one.

    `written` is the name that the user has given as the argument, if any.
    """
    for history in scope.histories.values():
        if help := _suggest_statement(guarantee, history):
            return help
    name = written if written and written not in scope.declared else "h"
    while name in scope.declared:
        name += "2"
    return suggest_history(guarantee, name)


def explain_mismatch(scope: Scope, guarantee: str, history: History, known: Iterable[str]) -> str:
    """Return the help for a guarantee that is not among the `known` ones of a history."""
    if help := _suggest_statement(guarantee, history):
        return help  # an anomaly was written as a guarantee, or the reverse
    subjects = {declaration.subject for declaration in find_declarations(guarantee)}
    if not subjects or find_subject(history) in subjects:
        return explain_topic(guarantee) or did_you_mean(guarantee, known) or SEE_MANUAL
    return suggest_argument(scope, guarantee)


def _suggest_statement(guarantee: str, history: History) -> str:
    for declaration in find_declarations(guarantee):
        if declaration in list_applicable(history):
            return f"write `{write_statement(declaration, history.name)}`"
    return ""
