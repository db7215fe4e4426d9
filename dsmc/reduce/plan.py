"""Which reductions are used for a system, one after the other: slices, losses that nobody notices, protocol
reductions, dead values, symmetry, partial order; dead steps, where no order is used.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Sequence
from math import factorial, prod

from dsmc.base.frozen import Frozen, replace
from dsmc.ir import expr as x
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.labels import label_variable
from dsmc.ir.names import PC
from dsmc.reduce.dead import forgetful
from dsmc.reduce.fault_schedules.schedules import Schedules
from dsmc.reduce.late import without_losses
from dsmc.reduce.por.stubborn import Stubborn
from dsmc.reduce.protocol.result import NEED_IDLE_STEPS, Rewriting
from dsmc.reduce.slice import Slice, sliced, slices
from dsmc.reduce.symmetry.detect import relax_order, restore_symmetry, symmetry
from dsmc.reduce.symmetry.permute import Symmetric, Values

#: Smaller spaces are searched as they are: in C that takes less time than to look for reductions.
AFTER = 50_000
#: In C, so many states take less time than the questions to a solver.
PATIENCE = 1_000_000
#: To choose steps takes time. It pays if no more than so many of them are taken.
PAYS = 0.6
#: There are more states if faults are chosen beforehand. It pays if no more than so many of the steps are
#: left that are left otherwise.
CHOSEN = 0.8
_ALWAYS = 1_000.0


class Led(Frozen):
    """What chooses among the steps of a system, perhaps of one whose faults are chosen beforehand. Of the
    steps that are possible in some states it takes this `part`.
    """

    order: Stubborn
    part: float
    schedules: Schedules | None = None


class Reductions(Frozen):
    """Which reductions may be used, and after how many states of the system as it is. A solver is asked
    how steps may be ordered when so many states more (`patience`) were not all; an order is used if of
    the steps of some states it leaves at most this part (`pays`), under `schedules` of faults if these
    leave at most another part of those (`chosen`). Is it `led` even by violations that stay?
    """

    symmetry: bool = True
    dead_values: bool = True
    slices: bool = True
    partial_order: bool = True
    schedules: bool = True
    late: bool = True
    dead_steps: bool = True
    led: bool = False
    after: int = AFTER
    patience: int = PATIENCE
    pays: float = PAYS
    chosen: float = CHOSEN
    dead_messages: bool = True
    quorums: bool = True
    local_steps: bool = True
    rejections: bool = True
    #: Use only the reductions under which breadth-first search finds the shortest traces.
    keep_lengths: bool = False
    monitors: bool = True
    safe_states: bool = True
    #: May symmetry be restored by ignoring the order of iterations?
    any_order: bool = True

    @property
    def any(self) -> bool:
        """May one be used?"""
        simple = self.symmetry or self.dead_values or self.slices or self.late or self.monitors
        return simple or self.partial_order or self.dead_steps or self.safe_states or self.protocol

    @property
    def protocol(self) -> bool:
        """May a protocol reduction be used?"""
        return self.dead_messages or self.quorums or self.local_steps


NO_REDUCTIONS = Reductions(
    symmetry=False,
    dead_values=False,
    slices=False,
    partial_order=False,
    schedules=False,
    late=False,
    dead_steps=False,
    dead_messages=False,
    quorums=False,
    local_steps=False,
    monitors=False,
    rejections=False,
    safe_states=False,
)


def at_once(reductions: Reductions) -> Reductions:
    """From the first state on, whatever they pay."""
    return replace(reductions, after=0, patience=0, pays=1.0, chosen=_ALWAYS)


class Reduced(Frozen):
    """What is searched in the place of a system, for some of its properties: without the variables
    labelled in `left_out`, with the dead values of some `forgotten`, up to the names of some types, and
    perhaps `led`. May messages be late, where they could be lost (`late`)? So many steps that are never
    possible, and conditions that are always true, are left out (`dead`).
    """

    system: y.System
    left_out: tuple[str, ...]
    forgotten: tuple[str, ...]
    types: tuple[Symmetric, ...]
    late: bool = False
    led: Led | None = None
    dead: tuple[int, int] = (0, 0)
    #: What the protocol reductions did, if anything.
    rewriting: Rewriting | None = None
    #: The fairness constraints that the delivery of a discarded message could satisfy.
    relaxed: frozenset[str] = frozenset()
    #: Unless it is `led`, only the states that satisfy this need to be expanded.
    within: x.Expr = x.TRUE
    #: Report phrases for omitted faults and, last, for `within`. Both preserve only the open properties.
    pruned: tuple[str, ...] = ()
    #: Whether it ignores the order of some iterations, which can add runs.
    any_order: bool = False

    @property
    def order(self) -> Stubborn | None:
        """What chooses its steps."""
        return self.led.order if self.led is not None else None

    @property
    def schedules(self) -> Schedules | None:
        """How its faults are chosen beforehand."""
        return self.led.schedules if self.led is not None else None


def plan(
    system: y.System,
    reductions: Reductions,
    first: Callable[[], Sequence[Values]],
    wanted: Collection[int] | None = None,
    proven: Collection[int] = (),
    undecided: Collection[int] | None = None,
) -> tuple[Reduced, ...]:
    """What is searched in the place of a system, before partial-order reduction.

    `first` gives the first states of the system: slices are searched apart if they have fewer. Trace
    lengths matter only for the `wanted` properties (None: all). The `proven` ones are left out.
    Pruning preserves only the `undecided` ones (None: all).
    """
    if reductions.keep_lengths:
        traced = (p for n, p in enumerate(system.properties) if wanted is None or n in wanted)
        idles = any(isinstance(prop, NEED_IDLE_STEPS) for prop in traced)
        queues = any(isinstance(system.variable(name).type, t.Map) for name in system.channels)
        discards = reductions.dead_messages and not (idles or queues)
        reductions = replace(reductions, dead_messages=discards, quorums=False, local_steps=False)
    unproven = (p for n, p in enumerate(system.properties) if n not in proven)
    searched = tuple(p for p in unproven if not isinstance(p, y.APART))
    asked = replace(system, properties=searched)
    parts = _parts(asked, first) if reductions.slices else (Slice(asked, ()),)
    names = {p.name for n, p in enumerate(system.properties) if undecided is None or n in undecided}
    return tuple(_reduced(system, part, reductions, names) for part in parts)


def is_less(parts: Sequence[Reduced]) -> bool:
    """Is it less than the system itself?"""
    return len(parts) > 1 or any(
        r.left_out
        or r.late
        or r.forgotten
        or r.types
        or r.led
        or any(r.dead)
        or r.rewriting
        or r.pruned
        for r in parts
    )


def symmetrise(system: y.System, allowed: Reductions) -> tuple[y.System, bool]:
    """Return the most symmetric form of a system, and whether it ignores the order of iterations."""
    if not allowed.symmetry:
        return system, False
    system = restore_symmetry(system)
    relaxed = relax_order(system) if allowed.any_order else None
    return relaxed or system, relaxed is not None


def _reduced(whole: y.System, part: Slice, reductions: Reductions, undecided: set[str]) -> Reduced:
    system, forgotten = part.system, tuple[str, ...]()
    if reductions.late:
        system = without_losses(system)
    late = system is not part.system
    within: x.Expr = x.TRUE
    pruned: tuple[str, ...] = ()
    if reductions.late and system.channels:
        from dsmc.reduce.unobserved import omit_unobserved_faults

        fewer = omit_unobserved_faults(
            system, [p for p in system.properties if p.name in undecided]
        )
        system, within, pruned = fewer.system, fewer.within, fewer.notes
    system, any_order = symmetrise(system, reductions)
    if reductions.safe_states and system.roles:
        from dsmc.reduce.safe_states import find_safe_states

        safe = find_safe_states(system, [p for p in system.properties if p.name in undecided])
        if safe != x.FALSE:
            within, pruned = x.negation(safe), (*pruned, "safe states not expanded")
    rewriter = None
    has_protocol = system.channels or any(v.name.endswith(PC) for v in system.variables)
    if reductions.protocol and has_protocol:
        from dsmc.reduce.protocol.rewrite import Rewriter

        rewriter = Rewriter(
            system,
            dead_messages=reductions.dead_messages,
            quorums=reductions.quorums,
            local_steps=reductions.local_steps,
            rejections=reductions.rejections and not reductions.keep_lengths,
        )
        system = rewriter.system
    if reductions.dead_values:
        less = forgetful(system, rewriter.emptied if rewriter else ())
        system, forgotten = less.system, tuple(dict.fromkeys(name for name, _ in less.found))
    rewriting = rewriter.rewriting if rewriter else None
    # The protocol reductions treat all nodes alike, in loops that the detection would reject.
    types = symmetry(rewriting.source if rewriting else system).group if reductions.symmetry else ()
    system = rewriter.discard_dead(system) if rewriter else system
    left_out = dict.fromkeys(label_variable(whole.variable(name)) for name in part.left_out)
    return Reduced(
        system,
        tuple(left_out),
        forgotten,
        types,
        late,
        rewriting=rewriting,
        within=within,
        pruned=pruned,
        any_order=any_order,
    )


def _parts(system: y.System, first: Callable[[], Sequence[Values]]) -> tuple[Slice, ...]:
    """A slice for all properties, or several that are smaller together."""
    whole, apart = sliced(system), slices(system)
    if len(apart) == 1:
        return apart
    known = first()
    fewer = sum(_count(known, part) for part in apart) < _count(known, whole)
    return apart if fewer else (whole,)


def _count(states: Sequence[Values], part: Slice) -> int:
    """How many there are of some states, when only the variables of a slice are looked at."""
    names = [variable.name for variable in part.system.variables]
    return len({tuple(state[name] for name in names) for state in states})


# ---------------------------------------------------------------- what is said of it


def describe(parts: Sequence[Reduced], factor: float = 0) -> str:
    """What was used, in a line; how many times fewer states there are by symmetry, if it is known."""
    types = dict.fromkeys(of for part in parts for of in part.types)
    forgotten = dict.fromkeys(
        label_variable(part.system.variable(name)) for part in parts for name in part.forgotten
    )
    said = [f"{_symmetry(list(types))} ({_fewer(parts, factor)})"] if types else []
    said += [f"dead values of {', '.join(forgotten)} reset"] if forgotten else []
    said += dict.fromkeys(w for part in parts if part.rewriting for w in part.rewriting.describe())
    said += _partial_order([part.led for part in parts if part.led])
    said += ["message loss treated as delay"] * any(part.late for part in parts)
    said += dict.fromkeys(phrase for part in parts for phrase in _list_pruned(part))
    said += ["fault schedules"] * any(part.schedules for part in parts)
    return "; ".join([*said, *_dead(parts), *_slices(parts)])


def _list_pruned(part: Reduced) -> tuple[str, ...]:
    return part.pruned[:-1] if part.led and part.within != x.TRUE else part.pruned


def _partial_order(all_led: Sequence[Led]) -> list[str]:
    """With the part of the steps that is taken; of several slices the largest."""
    if not all_led:
        return []
    stay = " for stable violations" * any(led.order.staying for led in all_led)
    most = max(led.part for led in all_led)
    return [f"partial order{stay} (about {100 * most:.0f}% of transitions explored)"]


def _dead(parts: Sequence[Reduced]) -> list[str]:
    steps, conditions = (sum(part.dead[n] for part in parts) for n in (0, 1))
    said = [f"steps that are never enabled ({steps})"] * bool(steps)
    said += [f"conditions that are always true ({conditions})"] * bool(conditions)
    return [f"{' and '.join(said)} removed"] if said else []


def _symmetry(types: Sequence[Symmetric]) -> str:
    return f"symmetry of {', '.join(sorted({of.name for of in types}))}"


def _fewer(parts: Sequence[Reduced], factor: float) -> str:
    most = max(prod(factorial(of.size) for of in part.types) for part in parts)
    return f"{factor:,.1f} times fewer states" if factor else f"up to {most:,} times fewer states"


def _slices(parts: Sequence[Reduced]) -> list[str]:
    if len(parts) > 1:
        return [f"{len(parts)} slices"]
    left_out = parts[0].left_out if parts else ()
    return [f"{', '.join(left_out)} sliced away"] if left_out else []
