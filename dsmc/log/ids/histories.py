"""Finds the guarantees that can be judged on the run of each id alone.

Such a guarantee says the same of each saga, message or key, whatever happens to the others. Each of these
must then belong to one id. No other guarantee is judged, since one id's events may be wrong only without
those of the others, or only together with them.
"""

from __future__ import annotations

from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.history import History, Promise
from dsmc.ir.ops import Op
from dsmc.log.ids.sharing import Sharing

#: The guarantees of a broadcast that look at one message at a time.
_OF_EACH_MESSAGE = ("no_creation", "no_duplication", "exactly_once", "reliable", "uniform")
#: The guarantees that hold for a key-value store if they hold for each key.
_OF_EACH_KEY = ("linearizable", "strict_linearizable")


def concerns_each_id(promise: Promise, history: History, sharing: Sharing) -> bool:
    """Is a guarantee violated in a run of all ids exactly if it is violated in the run of one?"""
    events = sharing.list_own_events(history.name)
    if events is None or history.definition is not None:
        return False

    match history.object:
        case "saga":
            return all(_names_saga_by_id(event, sharing.id_type) for event in events)
        case "broadcast" if promise.guarantee in _OF_EACH_MESSAGE:
            return sharing.is_key(history.methods[0].asks[0])
        case "kv" if promise.guarantee in _OF_EACH_KEY:
            return sharing.is_key(history.methods[0].asks[0])
    return False


def _names_saga_by_id(event: s.Mark, id_type: t.Type) -> bool:
    """Is the id the saga's orchestrator, or does it give the saga's number?"""
    match event.args:
        case (x.Convert(orchestrator), *_) if orchestrator.type == id_type:
            return True
        case (_, x.Apply(Op.GET, (x.Lit(), symbol)), *_):
            return symbol.type == id_type
    return False
