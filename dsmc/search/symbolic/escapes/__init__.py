"""Finds the values of symbolic states from which work leads to a condition. Those values are *good*.

Example: a state has `1 <= x <= 9`, and its only step of work reaches the condition if `x <= 6`. That *piece*
of its region is good, and so is each value of another state whose step leads into the piece. The values from
7 to 9 are suspected of being stuck.

Being good is a fact about single concrete states, so it does not matter which regions have covered which. If
a set of states has the initial ones, is closed under all steps, and has only good values, no state is stuck.

Start with `solving`. It takes the states of `forward`, follows their `edges` `backward`, and turns to `ranks`
if that does not end. `settled` finds where a condition stays true, `alternation` tests whether merged copies
can keep making it false, and `audit` tests a finished proof.
"""
