"""Lets the phases of a check share the result of an expensive pass.

Lowering, the warnings and several analyses each inline the procedures of a program. Their programs differ
in properties or options, but usually have the same code. A pass therefore extracts the part that it reads,
asks `find_shared` for the first equal part, and keeps its result on that with `cache_on_node`.

Example: checking two properties of a spec one after the other inlines its procedures once. Programs are
immutable, and the pass sees only the extracted part, so an equal part gives an equal result.
"""

from __future__ import annotations

from collections import deque
from typing import Any

from dsmc.base.frozen import Frozen, Node
from dsmc.ir.protocol import Program

#: Enough for the code as written, with faults, without the guards of faults, and with marks.
_KEPT_PROGRAMS = 4


def find_shared(program: Program) -> Program:
    """Return a recent program with the same content and source positions, or else this one."""
    # Passes copy procedures, but keep the statements that they do not change.
    anchor = next((statement for proc in program.procs for statement in proc.body), None)
    if anchor is None:
        return program
    recent = _get_recent(anchor)
    for other in tuple(recent):  # another thread may append
        if _is_same(other, program):
            return other
    recent.append(program)
    return program


def _get_recent(anchor: Node) -> deque[Program]:
    """The programs are kept on a node of the type checker, so they are freed with its result."""
    recent: deque[Program] = vars(anchor).setdefault("_programs", deque(maxlen=_KEPT_PROGRAMS))
    return recent


def _is_same(left: Any, right: Any) -> bool:
    """Like `==`, which ignores the source positions that traces and warnings depend on."""
    if left is right:
        return True
    if type(left) is not type(right):
        return False
    if isinstance(left, Node) and left.span != right.span:
        return False
    if isinstance(left, Frozen):
        return _is_same(left._key(left), right._key(right))
    if isinstance(left, tuple):
        return len(left) == len(right) and all(map(_is_same, left, right))
    return bool(left == right)
