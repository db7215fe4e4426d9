"""Replicas whose only loop changes a variable that a reduction hides, so that it becomes a self-loop."""

from __future__ import annotations

#: The last one changes nothing, so it is stuttering, which no fair run repeats forever.
_RETRIES = (
    "backoff := 2 - backoff",
    "backoff := (backoff + 1) mod 3",
    "pick delay in 0..2; backoff := delay",
    "backoff := backoff",
)
_GOALS = (
    "eventually serves { forall r in Replica: r.serving }",
    "always eventually serves { exists r in Replica: r.serving }",
    "serves: (exists r in Replica: r.chunks.len > 0) leads to (forall r in Replica: r.serving)",
)


def write_hidden_loops(rng):
    """The spec has a goal of its own, because generated ones often read the variable."""
    replicas, chunks = rng.choice(((1, 3), (1, 4), (1, 5), (2, 2)))
    needed = rng.choice((chunks, chunks, chunks - 1))
    trigger = rng.choice(("timeout", "fair action", "strong fair action"))
    # If a guard reads the variable, slicing keeps it, but its value is dead once all chunks are there.
    guard = rng.choice(("", "", " and (chunks.len > 0 or backoff == 0)"))
    return f"""spec hidden_loops
role Replica[{replicas}] {{
  var chunks: set<1..{chunks}> = {{}}
  var backoff: 0..2 = 0
  var serving: bool = false
  fair action fetch(c in 1..{chunks}) when c not in chunks{guard} {{ chunks += c }}
  {trigger} install when chunks.len >= {needed} and not serving {{
    either {{ serving := true }} or {{ {rng.choice(_RETRIES)} }}
  }}
}}
{rng.choice(_GOALS)}
"""
