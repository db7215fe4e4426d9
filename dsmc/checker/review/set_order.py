"""Says which loops make the verdicts rely on the order in which `for` visits a set.

Example: a hold-back buffer is scanned only once, with `for c in held { if ready(c) { … } }`. That delivers
everything if the ascending order happens to be the causal one, but a hash set promises no order. The
verdict stands, since a design may mean a sorted set, and a note names the loop. It needs no search.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator

from dsmc.base.caveats import Caveat, CaveatKind
from dsmc.base.source import Span
from dsmc.frontend.lower.routines import Routines
from dsmc.frontend.prelude.library import is_prelude
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.spans import find_statement
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.fresh import code_of
from dsmc.ir.ops import Op
from dsmc.ir.protocol import Program
from dsmc.ir.system import System
from dsmc.reduce.symmetry.commute import clash


def list_order_assumptions(program: Program, system: System) -> Iterator[Caveat]:
    """Yield a note for each of the user's loops over a set whose iterations may not commute.

    `system` is the lowered program, in which sends, events and local variables have become assignments.
    A thread's loop is no loop there, so it is judged as it was written.
    """
    lowered = _group_loops((system.init, *(action.body for action in system.actions)))
    for span, (written, *_) in _group_loops(code_of(program)).items():
        if not _is_written_by_user(span) or not _is_unordered(written.domain):
            continue
        copies = lowered.get(span) or _list_copies_in_threads(program, span)
        # A fault adds copies that end early. Any order matters there, so all copies must agree.
        if copies and all(clash(loop, system.functions_by_name) is not None for loop in copies):
            text = (
                f"the verdicts may rely on the ascending order of the `for` on line {span.line};"
                " to try every order, see `dsmc manual language loops-over-sets`"
            )
            yield Caveat(CaveatKind.ASSUMPTION, text, span=span)


def _is_written_by_user(loop: Span) -> bool:
    """A loop of the library stands in its file, or at the `use` that has brought it in."""
    return not is_prelude(loop.source) and isinstance(find_statement(loop), ast.ForStatement)


def _list_copies_in_threads(program: Program, span: Span) -> list[s.For]:
    """Return the copies of a loop in threads, with the procedures that it calls inlined."""
    threads = (routine.body for routine in Routines(program).all if not routine.is_atomic)
    return _group_loops(threads).get(span, [])


def _group_loops(blocks: Iterable[s.Block]) -> dict[Span, list[s.For]]:
    """Return the `for` loops of some code by their places in the source."""
    loops = defaultdict[Span, list[s.For]](list)
    for block in blocks:
        for statement in s.walk(block):
            if isinstance(statement, s.For):
                loops[statement.span].append(statement)
    return loops


def _is_unordered(domain: x.Expr) -> bool:
    """Return whether a domain is a set or a bag, or is made from one, other than a range or a role."""
    match domain:
        case x.Apply(Op.RANGE | Op.ALL):
            return False
        case x.Apply(Op.MINUS, (x.Apply(Op.ALL), x.Make(args=(_,)))):  # such as `others`
            return False
        case x.Convert(of):
            return _is_unordered(of)
        case x.Fold(binders=binders) if _keeps_order(domain):
            return any(_is_unordered(binder.domain) or _lists_keys(binder) for binder in binders)
    return isinstance(domain.type, t.Set | t.Bag)


def _keeps_order(fold: x.Fold) -> bool:
    """Return whether a fold builds a sequence, or is the `where` of a loop, which stands at its domain."""
    return isinstance(fold.type, t.Seq) or fold.span == fold.binders[0].domain.span


def _lists_keys(binder: x.Binder) -> bool:
    """Return whether a binder takes the keys of a partial map, which are the values with an entry."""
    return isinstance(binder.where, x.IsCase) and t.is_entry(binder.where.of.type)
