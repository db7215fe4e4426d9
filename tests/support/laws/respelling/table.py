"""All rewrites."""

from __future__ import annotations

from tests.support.laws.respelling import additions, control, data, expressions, patterns, threads

_FAMILIES = (additions, control, data, expressions, patterns, threads)
REWRITES = {rewrite.name: rewrite for family in _FAMILIES for rewrite in family.REWRITES}
