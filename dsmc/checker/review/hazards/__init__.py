"""Warnings that rest on explored states. `checker/review/warnings.py` collects them for every command.

They examine the unreduced system apart from the search that decides the properties, so they change no
count or verdict. Their effort is bounded in steps and states, never in seconds.
"""
