"""Finds the states from which a design can no longer succeed, although it keeps working.

Example: a shard polls forever for a decision that its coordinator has forgotten. The run never comes to
rest, so no `quiescent` property judges it. But its states are *stuck*: no sequence of work steps leads
from them to a state in which the property's condition is true.

`graphs` searches the state graph of an `abstraction`, and `counterexamples` confirms what it finds.
`proofs` has the static arguments, and `search` chooses among all these. `verdicts` uses the result for
`never stuck`, `readings` for the stricter reading, and `mirrors` for a store that never catches up.
docs/design/stuck-states.md has more.
"""
