"""The steps that a partial order reduction chooses, in C: its tables, and who asks them."""

from __future__ import annotations

from collections.abc import Sequence

from dsmc.backends.c.codegen.deciders import Deciders
from dsmc.ir.system import NoDeadlock, Quiescent
from dsmc.reduce.por.stubborn import Stubborn

#: As in `runtime/model.h`: no order has more steps than these have bits.
_MOST_STEP_WORDS = 4


class Guided:
    """Writes `expand`, which takes the steps that are enough."""

    def __init__(self, order: Stubborn, deciders: Deciders) -> None:
        self._order = order
        self._deciders = deciders
        self._words = _words(len(order.guards))
        self._condition_words = _words(len(order.conditions))
        assert self._words <= _MOST_STEP_WORDS

    def lines(self, take: Sequence[str]) -> list[str]:
        """All of it; `take` is the body of the function that takes the steps of a set, `which`."""
        head = ["static void take(ctx *c, const u64 *s, const u64 *which)", "{"]
        return [*self._look(), *head, *take, "}", "", *self._tables(), *self._expand()]

    # ------------------------------------------------------------ conditions

    def _look(self) -> list[str]:
        """Which conditions are true; 0 if one has no value."""
        lines, calls = self._deciders.all_said("condition", self._order.conditions), ["\tint v;"]
        for number in range(len(self._order.conditions)):
            calls += [
                f"\tif ((v = condition_{number}(c, s)) == 2)", "\t\treturn 0;",
                f"\ttruths[{number >> 6}] |= (u64)v << {number & 63};",
            ]  # fmt: skip
        head = ["static int conditions(ctx *c, const u64 *s, u64 *truths)", "{"]
        return [*lines, *head, *calls, "\treturn 1;", "}", ""]

    # ------------------------------------------------------------ tables

    def _tables(self) -> list[str]:
        """The `order` of `runtime/model.h`."""
        order, goals = self._order, len(self._order.goals)
        return [
            self._sets("depends", order.depends), self._sets("makers", order.makers),
            *_lists("guards", order.guards), *_lists("goals", [goal.conditions for goal in order.goals]),
            *self._forced(), *self._rests(),
            "static const order steps = {",
            f"\t{len(order.guards)}, {self._words}, depends, makers, guards, goals,",
            f"\t{goals}, {goals}, forced, {len(order.forced)}, {len(order.rests)}, rests,",
            f"\t{self._ending(Quiescent)}, {self._ending(NoDeadlock)}, take}};", "",
        ]  # fmt: skip

    def _ending(self, asked: type[Quiescent | NoDeadlock]) -> str:
        """The steps without which nothing is left to do, if that is asked."""
        system = self._order.system
        if not any(isinstance(p, asked) for p in system.properties):
            return "0"
        kinds = [action.origin.kind for action in system.actions]
        ending = [kind.is_work if asked is Quiescent else kind.is_own for kind in kinds]
        return self._set(sum(1 << n for n, one in enumerate(ending) if one))

    def _set(self, bits: int) -> str:
        return f"(const u64[]){{{self._bits(bits)}}}"

    def _bits(self, bits: int) -> str:
        return ", ".join(f"{bits >> 64 * w & (1 << 64) - 1:#x}ull" for w in range(self._words))

    def _sets(self, name: str, sets: Sequence[int]) -> str:
        """Sets of steps, one behind the other."""
        return f"static const u64 {name}[] = {{{', '.join(map(self._bits, sets)) or '0'}}};"

    def _forced(self) -> list[str]:
        parts = (f"{{{f.action}, {self._set(f.makers)}}}" for f in self._order.forced)
        return [f"static const forced_step forced[] = {{{', '.join(parts) or '{0, 0}'}}};"]

    def _rests(self) -> list[str]:
        lines, parts = [], []
        for number, rest in enumerate(self._order.rests):
            lines += _lists(f"rest_{number}", rest.alternatives)
            sets = f"{self._set(rest.actions)}, {self._set(rest.move)}"
            parts.append(f"{{{sets}, {len(rest.alternatives)}, rest_{number}}}")
        return [
            *lines,
            f"static const rest_goal rests[] = {{{', '.join(parts) or '{0, 0, 0, 0}'}}};",
        ]

    # ------------------------------------------------------------ the steps of a state

    def _expand(self) -> list[str]:
        return [
            "static void expand(ctx *c, const u64 *s)", "{",
            f"\tu64 truths[{self._condition_words}] = {{0}};",
            "\tc->take_enough(c, &steps, s, conditions(c, s, truths) ? truths : 0);", "}", "",
        ]  # fmt: skip


def _words(count: int) -> int:
    return max(1, -(-count // 64))


def _lists(name: str, lists: Sequence[Sequence[int]]) -> list[str]:
    """Lists of conditions, each with its end."""
    lines = [
        f"static const u32 {name}_{n}[] = {{{', '.join([*map(str, one), '~0u'])}}};"
        for n, one in enumerate(lists)
    ]
    names = ", ".join(f"{name}_{n}" for n in range(len(lists))) or "0"
    return [*lines, f"static const u32 *const {name}[] = {{{names}}};"]
