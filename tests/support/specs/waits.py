"""Generated specs whose threads sleep, under each fault."""

from random import Random

from dsmc.ir.faults import FAULTS
from tests.support.generator.shapes.timing import write_sleepers

#: What follows the name of each fault. The expansion has no labels, so the interpreter checks those.
TARGETS = {
    **dict.fromkeys(FAULTS, ""),
    **dict.fromkeys(("crash", "restart", "outage", "slow", "pause", "omit send"), "Holder"),
    **dict.fromkeys(("omit receive", "byzantine"), "Holder"),
    **dict.fromkeys(("fail", "lose reply of"), "asking"),
    "cascade": "Holder over 0",
    "misconfigure": "LIMIT in 0..2",
    "mutate": "unlock",
}
PROPERTIES = """invariant covered { Holder.1.holds implies Store.1.lease > 0 }
eventually granted { Holder.1.holds }
always eventually released { not Holder.1.holds }
"""


def write_spec(fault, seed):
    text = write_sleepers(Random(f"{fault} {seed}"))
    if fault in ("reorder", "delay"):
        text = text.replace(text.splitlines()[1], "network fifo delay at most 1")
    if TARGETS[fault] == "asking":
        text = text.replace("send Renew", "asking: send Renew")
    return f"{text}{PROPERTIES}faults {{ {fault} {TARGETS[fault]} at most 1 }}\n"
