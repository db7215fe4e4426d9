"""Lets a send be a request only in the runs in which its code has not yet applied or received anything.

Example: in `if is_leader { h.apply(u) }; send Update(u) to peer`, a follower asks for the update, whereas
a leader passes it on. The text cannot tell which, so a flag records the path. Both outcomes of its test
send the same message, and neither the flag nor the test takes a step.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator

from dsmc.base.frozen import Frozen, replace
from dsmc.frontend.lower.requests.blocking import build_test
from dsmc.frontend.lower.routines import Sending
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.build import assign, read
from dsmc.ir.system import Variable
from dsmc.ir.traversal import map_blocks


class LocalFlag(Frozen):
    """A flag of code that runs as one step."""

    name: str

    @property
    def value(self) -> x.Expr:
        """The expression that reads it."""
        return x.Local(self.name, t.BOOL)

    def set(self, value: x.Expr, *, is_atomic: bool) -> s.Statement:
        """Return the statement that changes it."""
        return s.SetLocal(self.name, t.BOOL, value)


class ThreadFlag(Frozen):
    """A flag that each thread of a process has."""

    variable: Variable
    keys: tuple[x.Expr, ...]

    @property
    def value(self) -> x.Expr:
        """The expression that reads it."""
        return read(self.variable, *self.keys)

    def set(self, value: x.Expr, *, is_atomic: bool) -> s.Statement:
        """Return the statement that changes it, without a step of its own."""
        if is_atomic:
            return assign(self.variable, value, *self.keys)
        return s.Mark(s.STORE, (read(self.variable), *self.keys, value))


def restrict_requests(
    body: s.Block,
    history: str,
    flag: LocalFlag | ThreadFlag,
    applies: Callable[[s.Statement], bool],
) -> s.Block:
    """Return code that sets a flag at each update and receipt, and whose sends then request nothing."""

    def rewrite(block: s.Block, is_atomic: bool) -> s.Block:
        return tuple(new for statement in block for new in rewrite_statement(statement, is_atomic))

    def rewrite_statement(statement: s.Statement, is_atomic: bool) -> Iterator[s.Statement]:
        set_flag = flag.set(x.TRUE, is_atomic=is_atomic)
        is_inside = is_atomic or isinstance(statement, s.Atomic)
        statement = map_blocks(statement, lambda block: rewrite(block, is_inside))
        if isinstance(statement, s.Receive):
            arms = tuple(replace(arm, body=(set_flag, *arm.body)) for arm in statement.arms)
            yield replace(statement, arms=arms)
        elif isinstance(statement, Sending) and history in statement.requests:
            plain = replace(statement, requests=statement.requests - {history})
            test = build_test(flag.value, (plain,), (statement,), is_atomic=is_atomic)
            yield test.at(statement.span)
        else:
            yield statement
            if applies(statement):
                yield set_flag

    is_step = isinstance(flag, LocalFlag)
    return (flag.set(x.FALSE, is_atomic=is_step), *rewrite(body, is_step))
