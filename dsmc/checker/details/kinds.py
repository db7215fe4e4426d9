"""What makes two counterexamples differ.

A kind consists of places in the spec. It has no node, value or step number, so runs that differ only in
those have the same kind.
"""

from __future__ import annotations

from typing import NamedTuple

from dsmc.base.source import NOWHERE, Span
from dsmc.frontend.syntax.spans import join_lines
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir.system import Origin


class Code(NamedTuple):
    """A handler or a statement, as a report quotes it."""

    text: str
    span: Span = NOWHERE


class Kind(NamedTuple):
    """A way to violate a property. All fields are empty if it is false from the start."""

    #: The handler, action, step of a process or fault that breaks the property, and the statement in it.
    handler: Code | None = None
    statement: Code | None = None
    #: For a guarantee, the name of the anomaly.
    anomaly: str = ""
    #: For a deadlock, the statements at which threads wait.
    waits: tuple[Code, ...] = ()


def name_handler(origin: Origin) -> Code:
    """Return the code that an action runs. The copies that faults make of a handler have the same."""
    return Code(f"{origin.role} `{origin.text}`".lstrip(), origin.span)


def classify_write(origin: Origin, write: s.Assign) -> Kind:
    """Return the kind of violation for which an assignment is to blame: its handler and its source text.

    An assignment that lowering has generated has no text of its own, so only its handler or fault is named.
    """
    span = write.value.span if isinstance(write.value, x.Observe) else write.span
    if span.text and span != origin.span:
        return Kind(name_handler(origin), Code(f"`{join_lines(span)}`", span))
    if origin.fault and not (span.text or origin.copy_of):
        # What a crash erases does not depend on the handler that it interrupts.
        return Kind(Code(f"{origin.role} `{origin.fault}`".lstrip()))
    return Kind(name_handler(origin))
