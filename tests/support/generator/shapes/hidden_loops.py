"""Replicas whose only loop changes a variable that a reduction hides, so that it becomes a self-loop."""

from __future__ import annotations

_RETRIES = (
    "backoff := 2 - backoff",
    "backoff := (backoff + 1) mod 3",
    "pick delay in 0..2; backoff := delay",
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
    # A retry that changes nothing is stuttering, which no fair run repeats forever.
    retry = rng.choice(_RETRIES) if rng.random() < 0.9 else "skip"
    # Slicing keeps a variable that a guard reads, but its value may still be dead until then.
    reader = rng.choice(
        ("", "", "action resign when serving and backoff == 1 { serving := false }")
    )
    return f"""spec hidden_loops
role Replica[{replicas}] {{
  var chunks: set<1..{chunks}> = {{}}
  var backoff: 0..2 = 0
  var serving: bool = false
  fair action fetch(c in 1..{chunks}) when c not in chunks {{ chunks += c }}
  {trigger} install when chunks.len >= {needed} and not serving {{
    either {{ serving := true; backoff := 0 }} or {{ {retry} }}
  }}
  {reader}
}}
{rng.choice(_GOALS)}
"""
