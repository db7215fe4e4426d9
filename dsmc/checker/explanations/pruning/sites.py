"""Finds the comparisons and range checks of a spec in its system, and generates code that reports them.

The code for `balance >= a` normally just compares terms. Here it becomes

    record(site, lambda: note(balance) >= note(a))

so that the comparison can be tried on its own before the step goes on. The syntax tree says what one
comparison is, because the type checker expands some into several: `a in 1..9`, or the order of two tuples.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import NamedTuple, Protocol

from dsmc.backends.symbolic.expressions import Expressions
from dsmc.backends.symbolic.machine import SymbolicMachine
from dsmc.base.frozen import replace
from dsmc.base.source import Span
from dsmc.frontend.prelude.library import is_prelude
from dsmc.frontend.project import Job
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.trees import inside
from dsmc.ir import expr as x
from dsmc.ir import types as t
from dsmc.ir.names import own
from dsmc.ir.ops import Op
from dsmc.ir.total import fits
from dsmc.ir.types import Value

_COMPARISONS = ("<", "<=", ">", ">=", "==", "!=", "in", "not in")


class Site(NamedTuple):
    """A comparison in the spec, or a value that must lie in a `range`. Lowering may have copied it."""

    span: Span
    range: t.Int | None = None
    #: For `not in`, the recorded code is that of `in`.
    is_negated: bool = False

    def judge(self, value: Value) -> bool:
        """Return the outcome in the spec: whether the value is in range, or the comparison is true."""
        if self.range:
            return bool(self.range.low <= value <= self.range.high)
        return bool(value) != self.is_negated


def find_comparisons(job: Job) -> dict[Span, Site]:
    """Return the comparisons in the user's files, by their places."""
    sites = {}
    for parsed in job.all_files:
        if is_prelude(parsed.source):
            continue
        for node in inside(parsed.file):
            if isinstance(node, ast.Binary) and node.op in _COMPARISONS:
                sites[node.span] = Site(node.span, is_negated=node.op == "not in")
    return sites


def is_connective(e: x.Expr) -> bool:
    """Return whether it is a `not` or a written `and`, which have the span of their last operand."""
    is_negation = isinstance(e, x.Apply) and e.op is Op.NOT
    return is_negation or len(x.list_written_conjuncts(e)) > 1


class Recorder(Protocol):
    """What the generated code calls."""

    def record(self, site: Site, code: Callable[[], Value]) -> Value:
        """Return the value of a site's code."""

    def note(self, operand: x.Expr, value: Value) -> Value:
        """Return a value that a site has read."""


class RecordingExpressions(Expressions):
    """Writes the expressions of a machine with calls of a recorder."""

    def __init__(
        self,
        machine: SymbolicMachine,
        observe: Callable[..., int],
        comparisons: Mapping[Span, Site],
        recorder: Recorder,
    ) -> None:
        super().__init__(machine.system, machine.flow.termless, machine.few, observe)
        self._comparisons = comparisons
        self._recorder = recorder
        #: The places of the sites whose code is being written, and whether that of an operand is.
        self._enclosing: list[Span] = []
        self._is_in_operand = False

    def write(self, e: x.Expr) -> str:
        """Return the Python code of an expression, in which comparisons and range checks are recorded."""
        match e:
            case x.Apply(Op.AND) if is_connective(e):
                return f"({' and '.join(map(self.write, x.list_written_conjuncts(e)))})"
            case x.Apply() if is_connective(e):
                return super().write(e)
            case x.Convert(value, t.Int() as target) if not fits(value.type, target):
                return self._write_range_check(e, target)
            case x.Local() | x.Global() | x.Field() | x.Apply(Op.GET | Op.AT):
                return self._write_operand(e)

        site = self._comparisons.get(e.span)
        # A site that is being written already must not be wrapped again.
        if site and e.type == t.BOOL and e.span not in self._enclosing:
            return self._write_site(site, e)
        return super().write(e)

    def _write_site(self, site: Site, e: x.Expr) -> str:
        """Return the code `record(site, lambda: …)`, which lets the recorder try an expression first."""
        self._enclosing.append(site.span)
        code = self.write(e)
        self._enclosing.pop()
        return self.call(self._recorder.record, self.refer(site), f"lambda: {code}")

    def _write_range_check(self, e: x.Convert, target: t.Int) -> str:
        """Return the code of a conversion to a narrower range, which records if the value may not fit."""
        if not e.span.text or is_prelude(e.span.source):
            return super().write(e)
        # The code is `(lambda checked: convert(checked))(record(site, …))`, so the site yields the value
        # before its conversion can fail.
        checked = x.Local(own("checked"), e.of.type)
        conversion = super().write(replace(e, of=checked))
        value = self._write_site(Site(e.span, target), e.of)
        return f"(lambda {super().write(checked)}: {conversion})({value})"

    def _write_operand(self, e: x.Expr) -> str:
        """Return the code that reads a variable. In a comparison, it also reports the value.

        Only the outermost read does, so `balance[a]` is reported, and not `balance` or `a`.
        """
        if self._is_in_operand or not (self._enclosing and e.span.text):
            return super().write(e)
        self._is_in_operand = True
        code = super().write(e)
        self._is_in_operand = False
        return self.call(self._recorder.note, self.refer(e), code)
