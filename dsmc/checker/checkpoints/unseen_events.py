"""Recognises the specs in which earlier versions may have overlooked what an event of a history says."""

from __future__ import annotations

from dsmc.frontend.compile import unchosen
from dsmc.frontend.lower.transactions.analysis import list_marks
from dsmc.frontend.project import Job
from dsmc.histories.observing.attribution import can_check
from dsmc.ir import types as t
from dsmc.ir.fresh import code_of
from dsmc.ir.system import System


def may_defer_cause(job: Job, _: System) -> bool:
    """Return whether a `send` may follow a delivery that waits for the commit of a transaction."""
    program = unchosen(job)
    has_broadcast = any(history.object == "broadcast" for history in program.histories)
    return has_broadcast and any(any(list_marks(block)) for block in code_of(program))


def checks_recorded_isolation(_: Job, system: System) -> bool:
    """Return whether a level or an anomaly is checked on transactions that the spec records itself."""
    for observer in system.observers:
        history = observer.history
        is_recorded = history.object == "transactions" and history.definition is None
        if is_recorded and can_check(observer.promise.guarantee):
            return True
    return False


def observes_nested_options(_: Job, system: System) -> bool:
    """Return whether an event of a history has a set or a sequence of options of options."""
    for observer in system.observers:
        types = (of for occasion in observer.occasions for of in occasion.types)
        if any(_has_nested_elements(part) for of in types for part in t.inside(of)):
            return True
    return False


def _has_nested_elements(type: t.Type) -> bool:
    element = type.of if isinstance(type, t.Seq) else t.element_of(type)
    return isinstance(element, t.Option) and isinstance(element.of, t.Option)
