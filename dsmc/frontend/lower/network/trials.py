"""A *trial* is a synchronous send that runs only to find out whether its step could go on.

The pass `crash` puts trials after the point at which a node stops, and undoes their assignments (see
`faults/tried.py`). Their handlers are inlined like any others, but never crash, and are then silenced.
"""

from __future__ import annotations

from collections.abc import Iterable

from dsmc.ir import stmt as s
from dsmc.ir.access import variables_in
from dsmc.ir.build import read
from dsmc.ir.names import own
from dsmc.ir.system import Variable
from dsmc.ir.traversal import map_blocks, rewrite_block

#: A scope around a send. If the sender crashes during that send, it leaves only this scope, and not its step.
OUTLIVING_SENDER = own("outliving")
#: The kind of the mark that begins a trial. Its arguments are the variables that will be undone.
_TRIAL = own("trial")


def make_trial(send: s.Statement, undone: Iterable[Variable]) -> s.Block:
    """Return the trial of a send, which may assign only the `undone` variables."""
    return s.Mark(_TRIAL, tuple(map(read, undone))), send


def is_trial(block: s.Block) -> bool:
    """Return whether a block is a trial."""
    return bool(block) and isinstance(block[0], s.Mark) and block[0].kind == _TRIAL


def remove_trials(block: s.Block) -> s.Block:
    """Return some code without the trials in it."""
    return () if is_trial(block) else tuple(map_blocks(st, remove_trials) for st in block)


def silence(trial: s.Block) -> s.Block:
    """Remove from a trial with inlined handlers all that will not be undone."""
    undone = variables_in(s.exprs_of(trial[0]))

    def rewrite(statement: s.Statement) -> s.Block:
        match statement:
            case s.Mark(kind):
                is_kept = kind == s.LIMIT
            case s.Assign(place):
                is_kept = place.base.name in undone
            case _:
                is_kept = not isinstance(statement, s.Assert)
        return (statement,) if is_kept else ()

    return rewrite_block(trial, rewrite)
