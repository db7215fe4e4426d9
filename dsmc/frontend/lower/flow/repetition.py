"""Finds when a thread that loops on one step records history events there, and so is not deadlocked.

Example: `loop { atomic { begin h.read; end h.read -> value } }` may leave the state as it is, yet the
client is being served. The test sets a flag in place of each event, and asks when the step can end with
that flag set. Where it cannot tell, the answer is false, so it hides no deadlock.
"""

from __future__ import annotations

from contextlib import suppress
from itertools import count

from dsmc.base.diagnostics import Mistakes
from dsmc.base.source import NOWHERE
from dsmc.frontend.lower.enabled import Precondition, block_faults
from dsmc.frontend.lower.procs import append_to_exits
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.build import default
from dsmc.ir.history import DATABASE
from dsmc.ir.names import own
from dsmc.ir.traversal import map_blocks

_RECORDED = x.Global(own("recorded"), t.BOOL)


def build_recording_test(body: s.Block) -> x.Expr:
    """Return the condition that a step can record an event and end, without a fault or a send.

    It is false if that depends on a loop which `Precondition` cannot analyse.
    """
    writes = s.find_all(body, s.SetLocal)
    # `Precondition` follows the assignments of variables only, so these stand in for mutable locals.
    stand_ins = {write.name: x.Global(own(f"local {write.name}"), write.type) for write in writes}

    def translate(block: s.Block) -> s.Block:
        return tuple(new for statement in block for new in translate_statement(statement))

    def translate_statement(statement: s.Statement) -> s.Block:
        match statement:
            case s.Atomic(inner):
                return translate(inner)
            case s.Event(kind=kind) if kind == DATABASE:
                return ()  # naming a database in a guarantee must not hide a thread that polls forever
            case s.Event():
                return (s.Assign(s.Place(_RECORDED), x.TRUE),)
            case s.SetLocal(name, _, value):
                return (s.Assign(s.Place(stand_ins[name]), value),)
            case s.Send() | s.Broadcast():
                return (s.Require(x.FALSE),)
        return (map_blocks(statement, translate),)

    def initialise(e: x.Expr) -> x.Expr:
        is_added = e == _RECORDED or e in stand_ins.values()
        return default(e.type) if is_added else x.map_children(initialise, e)

    code = s.substitute_in(translate(block_faults(body)), stand_ins)
    with suppress(Mistakes):
        code = append_to_exits(code, (s.Require(_RECORDED),))
        return initialise(Precondition(NOWHERE, count(1)).of_body(code))
    return x.FALSE
