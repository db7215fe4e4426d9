"""Takes the steps of a system from arbitrary states, and counts the effort."""

from __future__ import annotations

import functools
from collections.abc import Iterable, Iterator
from random import Random
from typing import Any

from dsmc.backends.python.machine import ByAction
from dsmc.base.frozen import replace
from dsmc.checker.audit.cells import Cells
from dsmc.checker.audit.effort import Effort
from dsmc.checker.audit.values import thin_out
from dsmc.engine.growing import LOOK, EnoughError, Growing, some_of
from dsmc.engine.judge import is_within
from dsmc.engine.machine import State
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.expr import TRUE, conjunction

_GENERATED = (y.Storage.LOCAL, y.Storage.CONTROL, y.Storage.INTERNAL)
#: The shares of the values that are replaced in a random state.
SHARES = (0.0, 0.15, 0.4, 0.4, 1.0)
#: Reading or writing this many cells costs as much as one step, and drawing one value this many steps.
_CELLS_PER_STEP, _DRAW_COST = 12, 3


class MismatchError(Exception):
    """A reduction does not do what it claims. The argument says how."""


class Stepper:
    """A system in the reference engine, one action at a time. Actions are numbers, properties names."""

    def __init__(self, system: y.System, effort: Effort, earlier: Iterable[Stepper] = ()) -> None:
        self.system = system
        self.effort = effort
        #: Compiling is most of the cost, so systems with the same variables and functions share it.
        alike = (one for one in earlier if _get_context(one.system) == _get_context(system))
        self._compiled: dict[y.Action, ByAction] = next((one._compiled for one in alike), {})
        self.names = [prop.name for prop in system.properties]
        self.every = range(len(system.actions))
        within = conjunction([system.within, system.expanded])
        #: Without actions, so that they are compiled only once.
        self.machine = thin_out(replace(system, actions=(), within=within))
        self.error = self.names[self.machine.error]
        observers = {observer.variable for observer in system.observers}
        self.cells = Cells(self.machine.layout)
        #: The variables that the spec declares. The others have invariants on which a reduction may rely.
        self.declared = {
            v.name for v in system.variables if v.storage not in _GENERATED
        } - observers
        self._drawn = [n for n, cell in enumerate(self.cells.all) if cell.variable in self.declared]
        self._read_cost = 1 + len(self.cells.all) // _CELLS_PER_STEP
        self._found = Growing(lambda _: effort.spend(LOOK))
        #: How often runs have taken each action.
        self._taken = [0] * len(system.actions)

    @functools.cached_property
    def _actions(self) -> list[ByAction]:
        if new := tuple(action for action in self.system.actions if action not in self._compiled):
            compiled = thin_out(replace(self.system, actions=new)).apart()
            self._compiled.update(zip(new, compiled, strict=True))
        return [self._compiled[action] for action in self.system.actions]

    @functools.cached_property
    def initial(self) -> list[State]:
        """The initial states, or the first `LOOK` of them."""
        return some_of(self.machine.initial)

    def draw_initial(self, random: Random) -> State:
        """Return an initial state. Raises `EnoughError` if there is none."""
        if not self.initial:
            raise EnoughError
        return random.choice(self.initial)

    def read(self, state: State) -> list[Any]:
        """Return the codes of the cells."""
        self.effort.spend(self._read_cost)
        return self.cells.read(state)

    def scramble(self, state: State, share: float, random: Random) -> State:
        """Give about a share of the declared cells random values. Many are equal, as guards often need."""
        codes, latest = self.read(state), dict[t.Type, Any]()
        for place in (place for place in self._drawn if random.random() < share):
            cell = self.cells.all[place]
            if cell.type not in latest or random.random() < 0.5:
                self.effort.spend(_DRAW_COST)
                latest[cell.type] = cell.draw(random)
            codes[place] = latest[cell.type]
        return self.cells.write(codes)

    def is_within(self, state: State) -> bool:
        """Whether a search would expand a state."""
        return is_within(self.machine, state)

    def take(self, action: int, state: State) -> tuple[tuple[State, ...], frozenset[str]]:
        """Return the successors by an action, and the properties that its steps decide."""
        found, decided = self._found, list[int]()
        found.clear()
        self._actions[action](state, found, decided)
        self.effort.spend(1 + len(found) % LOOK)
        if not (found or decided):
            return (), frozenset()
        if self.machine.error not in decided:
            deciders = self.machine.step_deciders.items()
            decided += (n for n, decide in deciders if decide(state, found) >= 0)
        return tuple(found), frozenset(map(self.names.__getitem__, decided))

    def walk(
        self, state: State, actions: Iterable[int], random: Random
    ) -> Iterator[tuple[int, State]]:
        """Yield the actions and targets of a random run, until none of the `actions` changes the state.

        Every other run prefers the actions that have rarely been taken.
        """
        order, taken = list(actions), self._taken
        rare = random.randrange(2)
        while self.is_within(state):
            order.sort(key=lambda n: random.random() * (1 + taken[n]) ** rare)
            self.effort.spend(1 + len(order) // _CELLS_PER_STEP)
            for action in order:
                found, decided = self.take(action, state)
                if self.error not in decided and (moves := [s for s in found if s != state]):
                    state = random.choice(moves)
                    taken[action] += 1
                    yield action, state
                    break
            else:
                return

    def is_stopped(self, state: State, actions: Iterable[int]) -> bool:
        """Whether some actions can neither change a state nor have a range error."""
        steps = (self.take(action, state) for action in actions)
        return all(self.error not in names and {*found} <= {state} for found, names in steps)

    def decide_state(self, state: State, wanted: Iterable[str]) -> set[str]:
        """Return those of some properties that a state decides, in itself or by being at rest."""
        machine, actions, decided = self.machine, self.system.actions, set()
        for name in wanted:
            number = self.names.index(name)
            self.effort.spend(1)
            if isinstance(prop := self.system.properties[number], y.Fires):
                named = (n for n in self.every if actions[n].name in prop.actions)
                is_decided = self.is_within(state) and any(self.take(n, state)[0] for n in named)
            elif number in machine.state_deciders:
                is_decided = machine.state_deciders[number]([state]) >= 0
            elif violates := (machine.rest_deciders | machine.stuck_deciders).get(number):
                kinds = (action.origin.kind for action in actions)
                is_rest = number in machine.rest_deciders
                moving = (n for n, k in enumerate(kinds) if (k.is_work if is_rest else k.is_own))
                is_decided = (
                    self.is_within(state) and violates(state) and self.is_stopped(state, moving)
                )
            else:
                continue
            if is_decided:
                decided.add(name)
        return decided


def _get_context(system: y.System) -> y.System:
    """Return what the code of an action depends on."""
    return replace(system, init=(), actions=(), expanded=TRUE)
