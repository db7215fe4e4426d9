"""What reports call a state variable. Generated variables are named by their purpose."""

from __future__ import annotations

from dsmc.ir import names
from dsmc.ir.system import Purpose, Storage, Variable

_LABELS = {
    Purpose.TIMER: "the ticks that {role} has left to wait",
    Purpose.BUDGET: "the `{subject}` budget",
    Purpose.CHANNEL: "{subject} messages",
    Purpose.COUNTER: "the position of {role} in its process",
    Purpose.DETECTOR: "the failure detector",
    Purpose.SIGNATURES: "signatures of {subject}",
    Purpose.OUTAGE: "the outage of {role}",
    Purpose.OPTIONAL: "{subject}",
}


def label_variable(variable: Variable) -> str:
    """Return a label in the user's terms. Several generated variables may share one."""
    name = variable.name
    owner = variable.owner.name if variable.owner else names.written(name).partition(".")[0]
    if label := _LABELS.get(variable.purpose):
        return label.format(subject=names.written(variable.subject) or "queued", role=owner)
    if name == names.CUT:
        return "the partition"
    if variable.storage is Storage.CONTROL:
        return f"quorums and control state of {owner}"
    if variable.storage is Storage.INTERNAL:
        if name == names.shown(name):  # the spec chose this name
            return f"the history `{name}`"
        if variable.purpose is Purpose.STATUS:
            return f"faults of {owner}"
        return (
            f"the internal state of {owner}" if variable.owner else f"the internal state `{owner}`"
        )
    if variable.storage is Storage.LOCAL and not variable.shown_at:  # a component declares it
        return f"the internal locals of {owner}"
    return names.written(name)
