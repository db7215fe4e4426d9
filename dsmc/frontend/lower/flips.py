"""Keeps two flips of a bit in one step from cancelling out.

`convergent` and `available` record that something has happened in a step by flipping a bit. It may happen
twice in one step, as when a synchronous broadcast makes two replicas return a new value. So each flip of
such a step starts from the value that the bit had before the step.

Needs: every step in one piece, after `network` has inlined the synchronous handlers and `outages` has
joined the steps of several nodes. Leaves: steps that change a bit exactly if they run one of its flips.
"""

from __future__ import annotations

from dsmc.base.frozen import replace
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir.build import read
from dsmc.ir.flow import count_on_longest_path
from dsmc.ir.protocol import Program
from dsmc.ir.system import Purpose, Variable
from dsmc.ir.traversal import rewrite_block


def build_flip(bits: Variable, *keys: x.Expr) -> s.Assign:
    """Return the statement that flips a Boolean variable, or one entry of a map of Booleans."""
    place = s.Place(x.Global(bits.name, bits.type), tuple(map(s.Key, keys)))
    return s.Assign(place, x.negation(place.value))


def flip_once(program: Program) -> Program:
    """Let each step flip each bit of a temporal guarantee at most once."""
    actions = []
    for action in program.actions:
        body = action.body
        for bits in Purpose.PROGRESS.select(program.variables).values():
            body = _flip_from_saved_value(body, bits)
        actions.append(replace(action, body=body))
    return replace(program, actions=tuple(actions))


def _flip_from_saved_value(body: s.Block, bits: Variable) -> s.Block:
    """If a step may flip a variable twice, save its value, and let each flip negate the saved value."""

    def is_flip(statement: s.Statement) -> bool:
        if not isinstance(statement, s.Assign) or statement.place.base.name != bits.name:
            return False
        return statement.value == x.negation(statement.place.value)

    if count_on_longest_path(body, is_flip, limit=2) < 2:
        return body

    saved = x.Local(f"{bits.name} before", bits.type)  # no spec can declare this name

    def read_saved(e: x.Expr) -> x.Expr:
        return saved if e == read(bits) else x.map_children(read_saved, e)

    def negate_saved(statement: s.Statement) -> s.Block:
        if isinstance(statement, s.Assign) and is_flip(statement):
            return (replace(statement, value=read_saved(statement.value)),)
        return (statement,)

    # Later stages expect a handler to begin by taking its message, so the value is saved as late as possible.
    first = next(n for n, statement in enumerate(body) if bits.name in s.assigned((statement,)))
    save = s.Let(saved.name, read(bits))
    return (*body[:first], save, *rewrite_block(body[first:], negate_saved))
