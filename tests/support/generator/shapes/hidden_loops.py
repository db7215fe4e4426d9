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


def write_bounded_beats(rng):
    """A client that may wait forever, beside a heartbeat and a term that `explore while` bounds.

    Raising the term is a way out of every state, so only the heartbeat's loop keeps the goal from holding.
    """
    by_message = "if not beating { beating := true; send Beat to self }"
    beat = rng.choice((*_RETRIES, by_message, "backoff := 1"))
    # Slicing keeps a variable that a guard reads, but its value may still be dead until then.
    reader = rng.choice(("", "", "action resign when term == 2 and backoff == 1 { term := 0 }"))
    return f"""spec bounded_beats
message Put
message Ack
message Beat
role Client[{rng.choice((1, 1, 2))}] {{
  var done: bool = false
  on start {{ send Put to Server.1 }}
  on Ack {{ done := true }}
}}
role Server {{
  var backoff: 0..2 = 0
  var beating: bool = false
  var term: 0..2 = 0
  on Put {{ reply Ack }}
  on Beat {{ beating := false }}
  {rng.choice(("timeout", "timeout", "action"))} heartbeat {{ {beat} }}
  timeout elect when term < 2 {{ term += 1 }}
  {reader}
}}
faults {{ {rng.choice(("lose Ack at most 1", "lose Put at most 1", ""))} }}
never stuck acknowledged {{ forall c in Client: c.done }}
explore while Server.1.term < 2
"""


def write_lucky_answers(rng):
    """A client that asks forever, and a server whose answer may depend on a fault of its component."""
    lucky = rng.choice(("true", "true", "false"))
    usual = rng.choice(("false", "false", "true", "asked"))
    limit = rng.choice(("", "require not struck; struck := true;"))
    return f"""spec lucky_answers
message Ask
message Answer(ok: bool)
component Luck {{
  var struck: bool = false
  atomic proc decide(asked: bool): bool {{
    either {{ {limit} emit fault "luck"; return {lucky} }} or {{ return {usual} }}
  }}
}}
role Client {{
  var done: bool = false
  on start {{ send Ask to Server.1 }}
  on Answer(ok) {{ if ok {{ done := true }} else {{ reply Ask }} }}
}}
role Server {{
  use luck: Luck
  var asked: bool = false
  on Ask {{ let ok = luck.decide(asked); asked := true; reply Answer(ok) }}
}}
never stuck answered {{ Client.1.done }}
"""
