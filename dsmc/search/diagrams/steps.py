"""Compiles the actions of a system for the diagrams, and tags each with what its steps mean."""

from __future__ import annotations

import enum
from collections.abc import Iterator
from typing import NamedTuple

from dsmc.backends.acting import make_block
from dsmc.backends.codec import Register
from dsmc.backends.slots.generate import Procedure, SlotCompiler
from dsmc.backends.slots.layout import Slot
from dsmc.base.limits import polled
from dsmc.frontend.lower.faults.unforced import block_inner_faults
from dsmc.frontend.lower.work_steps import StepClass, classify_step, has_inner_fault
from dsmc.ir import system as y


class Tag(enum.IntFlag):
    """The classes of step that some question tells apart."""

    #: Work without any fault, which alone can be a way out of a state.
    WORK = enum.auto()
    #: Any path through an action of work that has a fault on some path. It keeps a state from being at rest.
    FAULTY_WORK = enum.auto()
    #: See `StepClass`.
    COPY = enum.auto()
    REQUEST = enum.auto()
    FAULT = enum.auto()


#: The steps that keep a state from being at rest, and from being a deadlock.
UNFINISHED = Tag.WORK | Tag.FAULTY_WORK
FAULTLESS = UNFINISHED | Tag.REQUEST


class Code(NamedTuple):
    """A compiled action or condition, and the tag of its transitions."""

    procedure: Procedure
    tag: int
    #: The name of the action, if it is one.
    action: str = ""


class Step(NamedTuple):
    """The code with a number, and all its arguments."""

    code: int
    arguments: tuple[Register, ...]


class Group(NamedTuple):
    """The steps that differ at most in which message of one slot they receive."""

    code: int
    #: All but that message.
    arguments: tuple[Register, ...]
    slot: Slot | None = None


def compile_actions(system: y.System, compiler: SlotCompiler) -> list[Code]:
    """Return the code of all actions. One with an inner fault also gets code for its other paths."""
    return [
        Code(compiler.compile(make_block(variant)), tag, action.name)
        for action in polled(system.actions)
        for variant, tag in _tag_variants(action)
    ]


def _tag_variants(action: y.Action) -> Iterator[tuple[y.Action, Tag]]:
    kind = action.origin.kind
    step_class = classify_step(action)
    if step_class is StepClass.OTHER:
        yield action, Tag.REQUEST if kind.is_own else Tag.FAULT
        return

    faultless_tag = Tag.WORK if step_class is StepClass.WORK else Tag.COPY
    if has_inner_fault(action):
        yield block_inner_faults(action), faultless_tag
        yield action, Tag.FAULTY_WORK if kind.is_work else Tag.FAULT
    else:
        yield action, faultless_tag
