"""The names of assertions.

A user's assertion is named after its line. One in the library keeps its name when the lines move: the
comment after it, `# names: NAME OLDER…`, gives that name and the others that releases used for it.
"""

from __future__ import annotations

import re
from collections.abc import Collection
from typing import TypeGuard

from dsmc.base.source import Span
from dsmc.frontend.prelude.components import REMOTE_CALL
from dsmc.frontend.prelude.library import is_prelude
from dsmc.ir.system import Assertion, Property

_COMMENT = re.compile(r".*# names: (\w.*)")


def name_assertion(span: Span) -> str:
    """Return the name of the assertion at a place, without the primes that make it unique."""
    return next(iter(_read_names(span)), f"assert_line_{span.line}")


def is_selected(prop: Property, names: Collection[str]) -> bool:
    """Return whether one of the names stands for a property, now or in an earlier release."""
    older = _read_names(prop.span)[1:] if isinstance(prop, Assertion) else []
    return prop.name in names or any(name.rstrip("'") in older for name in names)


def limits_calls(prop: Property) -> TypeGuard[Assertion]:
    """Return whether a property is one of the assertions, one for each call, that `CALLS` suffices."""
    if not isinstance(prop, Assertion):
        return False
    return REMOTE_CALL.name in prop.component.split() and "`CALLS`" in prop.doc


def _read_names(span: Span) -> list[str]:
    comment = is_prelude(span.source) and _COMMENT.match(span.source.text, span.end)
    return comment[1].split() if comment else []
