"""Judges recorded sagas, commits and broadcasts with the observers that judge specs.

An observer needs one sequence of events, but a recording fixes only part of the order. So each kind
of history has a judge, which looks for an order that the observer accepts. A violation is reported
only if there is none. Read `model.py` and `judging.py` first.
"""
