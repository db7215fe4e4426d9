"""Generates the tables and conditions from which `runtime/model/stubborn.h` selects stubborn sets."""

from __future__ import annotations

from collections.abc import Iterable

from dsmc.backends.c.codegen.deciders import Deciders
from dsmc.reduce.partial_order.sets import StubbornSets


def generate_selection(sets: StubbornSets, deciders: Deciders, header: str) -> list[str]:
    """Return the code of `find_taken`, which finds the transitions to take from a state."""
    numbers = range(len(sets.conditions))
    conditions = (deciders.said(f"condition_{n}", sets.conditions[n]) for n in numbers)
    return [
        *_generate_tables(sets),
        header,
        *(line for lines in conditions for line in lines),
        "static void find_taken(ctx *c, const u64 *s, steps *taken)",
        "{",
        f"\tchar truths[{len(numbers) + 1}] = {{0}};",
        "\t(void)s;",
        *(f"\ttruths[{n}] = (char)condition_{n}(c, s);" for n in numbers),
        "\tselect_transitions(c, truths, taken);",
        "}",
        "",
    ]


def _generate_tables(sets: StubbornSets) -> list[str]:
    """Return the C types and constant arrays that describe the transitions and their relations."""
    words = len(sets.guards) // 64 + 1
    lists: list[str] = []

    def write_set(bits: int) -> str:
        """Return the initialiser of a `steps`, which is a bit set of transitions."""
        values = ((bits >> 64 * word) % 2**64 for word in range(words))
        return "{{" + ", ".join(f"{value:#x}ull" for value in values) + "}}"

    def add_list(conditions: tuple[int, ...]) -> str:
        """Append some numbers of conditions and an end mark to `lists`. Return where they begin."""
        start = len(lists)
        lists.extend((*map(str, conditions), "~0u"))
        return str(start)

    def write_array(of: str, name: str, items: Iterable[str], empty: str = "0") -> str:
        return f"static const {of} {name}[] = {{{', '.join(items) or empty}}};"

    guards = [add_list(guard) for guard in sets.guards]
    alternatives: list[str] = []
    targets = []
    for target in sets.targets:
        place = f"{len(alternatives)}, {len(target.alternatives)}"
        targets.append(f"{{{write_set(target.keys)}, {write_set(target.otherwise)}, {place}}}")
        alternatives += map(add_list, target.alternatives)

    nothing = write_set(0)
    return [
        f"enum {{ SET_WORDS = {words}, TRANSITIONS = {len(guards)}, TARGETS = {len(targets)} }};",
        "typedef struct steps { u64 w[SET_WORDS]; } steps;",
        "typedef struct target { steps keys, otherwise; u32 first, count; } target;",
        f"static const steps visible = {write_set(sets.visible)};",
        write_array("steps", "dependent", map(write_set, sets.dependent), nothing),
        write_array("steps", "enablers", map(write_set, sets.enablers), nothing),
        write_array("target", "targets", targets, f"{{{nothing}, {nothing}, 0, 0}}"),
        write_array("u32", "guards", guards),
        write_array("u32", "alternatives", alternatives),
        write_array("u32", "lists", lists),
    ]
