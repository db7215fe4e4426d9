"""Guesses when a saga starts, for a history that does not record `begin`.

Specs of earlier releases keep the excuses that these guesses give them. The guesses have known gaps,
such as a lost outbox row. Do not close them, since that would fail those specs: `begin` has no such gap.

`search` looks for a saga that never ends. `requests` finds the code that may start one, and `stages` is
the lowering pass that follows it. docs/design/stuck-states.md has more, under "Sagas without `begin`".
"""
