"""Every method that can prove a temporal property without the full state graph.

A shortcut shows that no fair run matches a `ViolationPattern`, or gives up. For example, a run violates
`p leads to q` if it reaches a state with `p`, the *trigger*, and from there on stays among the states
without `q`, the *pending* states. It suffices to show that no fair run can stay among those forever.

Each shortcut states its own argument. All assume that every successor of every state is known, which
`native_graph` ensures. Disabling a shortcut changes no verdict and no lasso.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar

from dsmc.backends.c.codegen.layout import WORD, Layout
from dsmc.backends.codec import entry_shift, slots, width
from dsmc.base.frozen import Frozen
from dsmc.engine.liveness.ltl import ALWAYS_SET
from dsmc.engine.liveness.patterns import ViolationPattern
from dsmc.ir import types as t
from dsmc.search.native import binding
from dsmc.search.temporal.native_builder import GraphBuilder

#: The widest field whose values `runtime/liveness/effects.c` can distinguish, in bits.
_MAX_FIELD_WIDTH = 32


class Shortcut(Frozen):
    """One method of proof in `SHORTCUTS`. A proof cites it by name."""

    name: str
    #: Returns the number of steps that the proof has examined, or None if it gives up.
    prove: Callable[[GraphBuilder, ViolationPattern], int | None]
    #: Whether it builds a part of the graph. It is then pointless once the full graph exists.
    builds_edges: bool


def prove_acyclic(builder: GraphBuilder, pattern: ViolationPattern) -> int | None:
    """Show that the pending states have no cycle, and that no fair run stutters in one of them.

    Soundness: a violating run ends in a cycle of pending states or stutters in one. A cycle of states
    is a cycle in each field, so a step that changes some field irreversibly is on no cycle. Removing
    such steps repeatedly until none is left excludes cycles. Stuttering is excluded if each state
    enables a fairness constraint or lacks a recurring fact. The scan covers the pending states that
    have the trigger, and gives up if a step leads from one of them to a pending state without it.

    Return the number of steps that were examined, or None if there is no proof.
    """
    if not _fields_show_every_change(builder):
        return None
    if builder.search.counts().states == 0:
        return 0  # there is no run at all, and the scan in C needs a first state

    masks = _list_field_masks(builder.search.layout)
    with binding.QuiescenceCheck(builder.search, pattern, masks, fair=builder.fair) as scan:
        stopped = builder.run_in_slices(scan.advance)
        if stopped or not scan.is_proved:
            return None
        return scan.count_steps()


def _fields_show_every_change(builder: GraphBuilder) -> bool:
    """Return whether every step that changes the real state changes a bit field of the stored state."""
    if builder.hints is not None:
        return False  # a reduction may have removed the variable that changes
    if builder.system.has_backlogs:
        return False  # the state does not count their copies
    return not builder.search.layout.boxed  # an unbounded value is stored outside those fields


def prove_on_pending_subgraph(builder: GraphBuilder, pattern: ViolationPattern) -> int | None:
    """Show that the pending states that are reachable from a trigger have no fair component.

    Soundness: the cycle of a violating run lies within these states. All other states are merged into
    one sink, and the edges to it are kept, so each state enables the same fairness constraints as in
    the full graph. Both graphs therefore have the same fair components among these states.

    Return the number of steps that were examined, or None if there is no proof.
    """
    if pattern.pending in (0, ALWAYS_SET):  # it requires nothing, so no state would be left out
        return None
    with binding.PendingSubgraph(builder.search, pattern, fair=builder.fair) as subgraph:
        stopped = builder.run_in_slices(subgraph.grow)
        if stopped or subgraph.is_too_large:
            return None
        subgraph.finish()

        counts = subgraph.counts()
        if counts.has_cut_steps:  # a range error may hide edges
            return None
        builder.decode_labels(subgraph)  # this tells C which constraints are strong
        if subgraph.has_fair_component():
            return None
        return counts.edges


SHORTCUTS = (
    Shortcut("acyclic", prove_acyclic, builds_edges=False),
    Shortcut("pending_subgraph", prove_on_pending_subgraph, builds_edges=True),
)
_disabled = ContextVar("disabled", default=frozenset[str]())


def list_enabled() -> list[Shortcut]:
    """Return the shortcuts that are not disabled."""
    return [shortcut for shortcut in SHORTCUTS if shortcut.name not in _disabled.get()]


@contextmanager
def disable(*names: str) -> Iterator[None]:
    """Switch off the named shortcuts within a block, for tests and benchmarks."""
    token = _disabled.set(_disabled.get().union(names))
    try:
        yield
    finally:
        _disabled.reset(token)


def _list_field_masks(layout: Layout) -> list[int]:
    """Return, for each bit of a packed state, the mask of its field within its word.

    For a field of two bits followed by a field of one, the list begins with 0b011, 0b011, 0b100.
    """
    masks = [0] * (layout.packed_words * WORD + 1)
    for variable in layout.packed.values():
        for bits in split_fields(variable.type, variable.offset):
            ones = (1 << len(bits)) - 1
            mask = ones << (bits.start % WORD)
            masks[bits.start : bits.stop] = [mask] * len(bits)
    return masks


def split_fields(of: t.Type, offset: int) -> Iterator[range]:
    """Partition the bits of a value at an offset into fields, which tend to change independently.

    Any partition is sound. No field is wider than `_MAX_FIELD_WIDTH` or spans two words.
    """
    end = offset + width(of)
    match of:
        case t.Set():
            yield from (range(bit, bit + 1) for bit in range(offset, end))
        case t.Map(key, value):
            for rank in range(t.size(key) or 0):
                yield from split_fields(value, offset + entry_shift(of, rank))
        case t.Tuple() | t.Record() | t.Message() if len(t.cases(of)) == 1:
            for slot in slots(of, 0):
                yield from split_fields(slot.type, offset + slot.shift)
        case _:  # an opaque value, cut only at the width limit and at word boundaries
            while offset < end:
                next_word = (offset // WORD + 1) * WORD
                stop = min(end, offset + _MAX_FIELD_WIDTH, next_word)
                yield range(offset, stop)
                offset = stop
