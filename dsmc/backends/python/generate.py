"""A system as a Python module."""

from __future__ import annotations

import sys
from collections.abc import Sequence
from typing import Literal, TypeAlias

from dsmc.backends.python.access import Pool
from dsmc.backends.python.layout import Layout
from dsmc.backends.python.steps import Steps
from dsmc.engine.liveness.ltl import ALWAYS_SET, may_be
from dsmc.ir import expr as x
from dsmc.ir.simplify import certain, simplify
from dsmc.ir.system import (
    Fires,
    Invariant,
    NoDeadlock,
    Property,
    Quiescent,
    Reachable,
    System,
    Transition,
)

Part: TypeAlias = Literal["initial", "expand", "deciders"]


def generate(system: System, layout: Layout, pool: Pool) -> str:
    """The source of the module that searches need."""
    steps = Steps(system, layout, pool, traced=False)
    deciders = Deciders(system, layout, steps)
    return _module(steps, steps.initial(), steps.expand(), deciders.all())


def generate_part(system: System, layout: Layout, pool: Pool, part: Part) -> str:
    """Return the source of a module with one part of what `generate` writes."""
    steps = Steps(system, layout, pool, traced=False)
    deciders = Deciders(system, layout, steps)
    write = {"initial": steps.initial, "expand": steps.expand, "deciders": deciders.all}[part]
    return _module(steps, write())


def generate_traced(system: System, layout: Layout, pool: Pool) -> str:
    """The source of the module that says of each step what happened in it."""
    steps = Steps(system, layout, pool, traced=True)
    return _module(steps, steps.initial(), steps.told())


def generate_alternatives(system: System, layout: Layout, pool: Pool) -> str:
    """Return the source of a traced module that reports its choices, and goes on after a range error."""
    from dsmc.backends.python.alternatives import AlternativeSteps  # only the explorer needs it

    steps = AlternativeSteps(system, layout, pool, traced=True)
    return _module(steps, steps.initial(), steps.told())


def generate_owing(system: System, layout: Layout, pool: Pool) -> str:
    """The source of the module whose steps say what is owed by them."""
    steps = Steps(system, layout, pool, traced=False)
    return _module(steps, steps.owing())


def generate_apart(system: System, layout: Layout, pool: Pool) -> str:
    """The source of the module that has a function for the steps of each action."""
    steps = Steps(system, layout, pool, traced=False)
    return _module(steps, steps.by_action())


def generate_facts(system: System, layout: Layout, pool: Pool, conditions: Sequence[x.Expr]) -> str:
    """The source of the module that looks at conditions."""
    steps = Steps(system, layout, pool, traced=False)
    return _module(steps, Deciders(system, layout, steps).facts(conditions))


def _module(steps: Steps, *parts: list[str]) -> str:
    every = (steps.functions(), steps.shared(), *parts)
    source = "\n".join(line for part in every for line in part) + "\n"
    sys.audit("dsmc.generated", source)  # for the counts of `bench.mechanisms.baseline`
    return source


# ---------------------------------------------------------------- deciders
# What is asked of states and steps, as Python functions.


class Deciders:
    """Writes what looks at the states that `Steps` makes."""

    def __init__(self, system: System, layout: Layout, steps: Steps) -> None:
        self._system = system
        self._layout = layout
        self._steps = steps
        self._extra: list[str] = []

    def all(self) -> list[str]:
        """A table of functions for each kind of property, and the bound."""
        return [
            *self._state_deciders(), *self._step_deciders(), *self._end_deciders(Quiescent),
            *self._end_deciders(NoDeadlock), *self._is_within(),
        ]  # fmt: skip

    def facts(self, conditions: Sequence[x.Expr]) -> list[str]:
        """A bit for each condition that may be true, and one for each that may be false."""
        lines = ["def facts(s):", f"    {self._steps.unpack('s')}", f"    f = {ALWAYS_SET}"]
        for number, condition in enumerate(conditions):
            true, false = may_be(number, True), may_be(number, False)
            test = self._steps.expressions().test(condition)
            line = f"f |= {true} if {test} else {false}"
            caught = ["    except RangeError:", f"        f |= {true | false}"]
            if certain(condition):
                lines.append(f"    {line}")
            else:
                lines += ["    try:", f"        {line}", *caught]
        return [*lines, "    return f"]

    # ------------------------------------------------------------ properties

    def _numbered(self, *kinds: type) -> list[tuple[int, Property]]:
        return [(n, p) for n, p in enumerate(self._system.properties) if isinstance(p, kinds)]

    def _state_deciders(self) -> list[str]:
        found: dict[int, list[str]] = {}
        for number, prop in self._numbered(Invariant, Reachable, Fires):
            match prop:
                case Invariant(_, expr):
                    found[number] = self._tested(x.negation(expr), undefined="return i")
                case Reachable(_, expr):
                    found[number] = self._tested(expr, undefined="pass")
                case Fires(_, names):
                    found[number] = self._fired(number, names)
        head = "(states):\n    for i, s in enumerate(states):"
        return self._table("state_deciders", head, found, "    return -1")

    def _tested(self, e: x.Expr, undefined: str) -> list[str]:
        """Looks at one state; `undefined` is done where the expression has no value."""
        test = self._steps.expressions().test(simplify(e))
        unpack = f"        {self._steps.unpack('s')}"
        if certain(e):
            return [unpack, f"        if {test}: return i"]
        return [
            unpack, "        try:", f"            if {test}: return i", "        except RangeError:",
            f"            {undefined}",
        ]  # fmt: skip

    def _fired(self, number: int, names: tuple[str, ...]) -> list[str]:
        """Is one of the actions possible? Beyond the bound no step is taken."""
        bounded = self._system.within != x.TRUE
        lines = ["        if not is_within(s): continue"] if bounded else []
        lines.append("        out = []")
        for place, action in enumerate(self._system.actions):
            if action.name in names:
                self._extra += self._steps.apart(f"fires_{number}_{place}", action)
                lines.append(f"        fires_{number}_{place}(s, out, [])")
        return [*lines, "        if out: return i"]

    def _step_deciders(self) -> list[str]:
        found: dict[int, list[str]] = {}
        for number, prop in self._numbered(Transition):
            assert isinstance(prop, Transition)
            e = self._steps.expressions()
            e.old_places = self._layout.places("old_")
            test = e.test(simplify(x.negation(prop.expr)))
            found[number] = [
                f"        {self._steps.unpack('s')}", "        try:", f"            if {test}: return i",
                "        except RangeError:", "            return i",
            ]  # fmt: skip
        unpack = f"    {self._steps.unpack('old', 'old_')}"
        head = f"(old, successors):\n{unpack}\n    for i, s in enumerate(successors):"
        return self._table("step_deciders", head, found, "    return -1")

    def _end_deciders(self, kind: type[Quiescent | NoDeadlock]) -> list[str]:
        found: dict[int, list[str]] = {}
        for number, prop in self._numbered(kind):
            assert isinstance(prop, Quiescent | NoDeadlock)
            good = prop.final if isinstance(prop, NoDeadlock) else prop.expr
            test = self._steps.expressions().test(simplify(x.negation(good)))
            found[number] = [
                f"    {self._steps.unpack('s')}", "    try:", f"        return bool({test})",
                "    except RangeError:", "        return True",
            ]  # fmt: skip
        name = "rest_deciders" if kind is Quiescent else "stuck_deciders"
        return self._table(name, "(s):", found, "")

    def _table(self, name: str, head: str, found: dict[int, list[str]], end: str) -> list[str]:
        """A function for each number, and a table of them."""
        lines = list(self._extra)
        self._extra = []
        for number, body in found.items():
            lines += [f"def {name}_{number}{head}", *body, *([end] if end else [])]
        entries = ", ".join(f"{n}: {name}_{n}" for n in found)
        return [*lines, f"{name} = {{{entries}}}"]

    def _is_within(self) -> list[str]:
        if self._system.within == x.TRUE:
            return ["is_within = None"]
        test = self._steps.expressions().test(self._system.within)
        head = ["def is_within(s):", f"    {self._steps.unpack('s')}", "    try:"]
        return [
            *head,
            f"        return bool({test})",
            "    except RangeError:",
            "        return False",
        ]
