"""Rewrites and walks nested code. For the order in which statements run, see `flow`."""

from __future__ import annotations

from collections.abc import Callable, Container, Iterator, Mapping

from dsmc.ir import stmt as s
from dsmc.ir.protocol import Proc


def map_blocks(statement: s.Statement, change: Callable[[s.Block], s.Block]) -> s.Statement:
    """Apply a function to the non-empty blocks directly in a statement, such as the branches of an `if`."""
    return s.map_parts(statement, lambda expr: expr, change)


def rewrite_block(block: s.Block, change: Callable[[s.Statement], s.Block]) -> s.Block:
    """Replace each statement, at any depth, by the code that `change` returns for it.

    The blocks inside a statement are rewritten first, and new code is not rewritten again.
    """

    def rewrite(inner: s.Block) -> s.Block:
        code: list[s.Statement] = []
        for statement in inner:
            code += change(map_blocks(statement, rewrite))
        return tuple(code)

    return rewrite(block)


def filter_block(block: s.Block, is_kept: Callable[[s.Statement], bool]) -> s.Block:
    """Remove the statements that fail a test, at any depth."""
    return rewrite_block(block, lambda statement: (statement,) if is_kept(statement) else ())


def remove_assignments(block: s.Block, variables: Container[str]) -> s.Block:
    """Remove the assignments to some variables, at any depth."""

    def is_kept(statement: s.Statement) -> bool:
        return not isinstance(statement, s.Assign) or statement.place.base.name not in variables

    return filter_block(block, is_kept)


def insert_after(
    block: s.Block, is_chosen: Callable[[s.Statement], bool], code: s.Block
) -> s.Block:
    """Put some code after each statement that passes a test, at any depth."""

    def extend(statement: s.Statement) -> s.Block:
        return (statement, *code) if is_chosen(statement) else (statement,)

    return rewrite_block(block, extend)


def list_assignments(block: s.Block) -> list[s.Assign]:
    """Return the assignments to variables in a block, at any depth."""
    return list(s.find_all(block, s.Assign))


def walk_with_calls(block: s.Block, procs: Mapping[str, Proc]) -> Iterator[s.Statement]:
    """Yield every statement of a block, and of those `procs` that it calls, directly or not.

    The statements of a procedure appear once, after its first call.
    """
    entered: set[str] = set()

    def walk(inner: s.Block) -> Iterator[s.Statement]:
        for statement in s.walk(inner):
            yield statement
            match statement:
                case s.CallProc(name) if name in procs and name not in entered:
                    entered.add(name)
                    yield from walk(procs[name].body)

    return walk(block)
