"""Finds the states from which a design can no longer succeed, although it keeps working.

Example: a shard polls forever for a decision that its coordinator has forgotten. The run never comes to
rest, so no `quiescent` property judges it. But its states are *stuck*: no sequence of work steps leads
from them to a state in which the property's condition is true.

Several `methods` can decide that: `state_graph`, `regions`, `compiled_regions`, `monitored`, `subsystems`,
`fresh`, and the two of `proofs`. They only report what they see. The `driver` tests their proofs, confirms
their `counterexamples` and refines their `abstraction`, while `search` says in which order they run.
`traps` and `hunting` only guess where a run is stuck.
`verdicts` uses the result for `never stuck`, and `mirrors` for a store that never catches up.
docs/design/stuck-states.md has more.
"""
