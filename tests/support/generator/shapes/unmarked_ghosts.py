"""Transactions that update a ghost without saying whether a rollback undoes that. They get warning D851."""

from __future__ import annotations

_UPDATES = ("paid += 1", "paid := 2", "paid += 1; paid -= 1")
_ENDINGS = (
    "db.commit()",
    "either { db.commit() } or { throw }",
    "either { db.commit() } or { db.rollback() }",
)
_FAULTS = ("", "faults { crash Clerk at most 1 }", "faults { restart Clerk at most 1 }")


def write_unmarked_ghost(rng):
    """Return a complete spec, whose properties depend on when the update takes effect."""
    body = ["db.write(0, true)", rng.choice(_UPDATES)]
    rng.shuffle(body)
    return f"""spec unmarked
import "std/database.dsm"
use db: Database<0..0, bool>
ghost paid: 0..4 = 0
role Clerk {{
  process {{
    try {{ db.begin(); {"; ".join(body)}; {rng.choice(_ENDINGS)} }} catch {{ skip }}
  }}
}}
{rng.choice(_FAULTS)}
invariant not_early {{ paid == 0 or 0 in db.rows }}
invariant not_late {{ paid > 0 or 0 not in db.rows }}
"""
