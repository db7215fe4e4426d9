"""Finds the loops that may make the verdicts rely on the order in which `for` visits a set.

Example: a hold-back buffer is scanned only once, with `for c in held { if ready(c) { … } }`. That delivers
everything if the ascending order happens to be the causal one, but a hash set promises no order.

Iterations that commute lead to the same final state, but a thread or a fault also shows the states between
them. So only a loop within one uninterrupted step is excused for that. A search of the program in which all
other loops take any order then shows whether they matter.
A design may mean a sorted set, so `allow` can accept the doubt.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator
from functools import partial

from dsmc.base.diagnostics import Diagnostic
from dsmc.base.frozen import replace
from dsmc.base.source import Span
from dsmc.frontend.allowances import apply_allowances
from dsmc.frontend.compile import unchosen
from dsmc.frontend.lower.analyses.routines import Routines
from dsmc.frontend.lower.procs import map_all
from dsmc.frontend.pitfalls.suspect import Suspect
from dsmc.frontend.prelude.library import is_prelude
from dsmc.frontend.project import Job
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.spans import find_statement
from dsmc.frontend.variants import derive
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.build import default
from dsmc.ir.fresh import code_of
from dsmc.ir.names import own
from dsmc.ir.ops import Op
from dsmc.ir.protocol import Program
from dsmc.ir.system import System
from dsmc.ir.traversal import remove_assignments, rewrite_block


def suspect_loops(job: Job, system: System | None) -> list[Suspect]:
    """Return the loops whose order may matter and that no `allow` accepts. One search decides them all."""
    doubts = list(apply_allowances(check_set_order(job, system)))
    safe_form = partial(_free_order, frozenset(doubt.span for doubt in doubts))
    return [Suspect(doubt, safe_form=safe_form) for doubt in doubts]


def check_set_order(job: Job, system: System | None = None) -> Iterator[Diagnostic]:
    """Report each of the user's loops over a set, unless it is one step and its iterations commute.

    `system` is the lowered program, in which sends, events and local variables have become assignments.
    """
    program = unchosen(job)
    loops = _group_loops(code_of(program))
    spans = [span for span, (loop, *_) in loops.items() if _is_unordered(loop.domain)]
    spans = list(filter(_is_written_by_user, spans))
    if not spans:
        return
    from dsmc.reduce.symmetry.commute import clash

    system = system or derive(job).system
    lowered = _group_loops((system.init, *(action.body for action in system.actions)))
    in_threads = _find_loops_of_several_steps(program)
    for span in spans:
        copies = lowered.get(span, [])
        if all(map(_has_commuting_events, loops[span])):
            copies = [_ignore_histories(loop, system) for loop in copies]
        # A fault adds a copy that ends early. Its jump is a clash, since it leaves a prefix of the order.
        may_clash = any(clash(loop, system.functions_by_name) is not None for loop in copies)
        if may_clash or span in in_threads:
            yield Diagnostic(
                "D881",
                "a verdict may rely on the order in which this loop visits a set",
                span,
                "only the ascending order is tried",
                "to try every order, write"
                " `var left = S; while left != {} { pick x in left; left -= x; … }`",
            )


def _has_commuting_events(loop: s.For) -> bool:
    """Return whether a loop has events, and no guarantee can tell the order of the iterations from them.

    That is so if they only apply updates, or only read and write the key that the loop is at. A procedure,
    or the handler of a synchronous message, could record others.
    """
    statements = list(s.walk(loop.body))
    events = [statement for statement in statements if isinstance(statement, s.Event)]
    may_run_other_code = any(isinstance(st, s.CallProc | s.Send | s.Broadcast) for st in statements)
    if not events or may_run_other_code:
        return False
    key = x.Local(loop.name, loop.type)

    def accesses_own_key(event: s.Event) -> bool:
        match event:
            case s.Event(_, "does", "read" | "write", args=(accessed, _)):
                return accessed == key or (isinstance(accessed, x.Convert) and accessed.of == key)
        return False

    only_applies = all((event.kind, event.method) == ("does", "apply") for event in events)
    return only_applies or all(map(accesses_own_key, events))


def _ignore_histories(loop: s.For, system: System) -> s.For:
    """Return a loop without its effects on the observers of the guarantees."""
    observers = {observer.variable for observer in system.observers if not observer.refines}
    return replace(loop, body=remove_assignments(loop.body, observers))


def _free_order(spans: frozenset[Span], program: Program) -> Program:
    """Return the program in which each iteration of these loops picks any element that is left."""

    def free(loop: s.Statement) -> s.Block:
        if not isinstance(loop, s.For) or loop.span not in spans:
            return (loop,)
        element = x.Local(loop.name, loop.type)
        name = own(f"left {loop.span.start}")
        if isinstance(loop.domain.type, t.Set):
            left = x.Local(name, loop.domain.type)
            elements = loop.domain
            rest = x.Apply(Op.MINUS, (left, x.Make(left.type, (element,))), left.type)
        else:
            assert isinstance(loop.domain.type, t.Seq | t.Bag)
            left = x.Local(name, t.Bag(loop.type, loop.domain.type.bound))
            binder = x.Binder(loop.name, loop.type, loop.domain, x.TRUE)
            elements = x.Fold(x.Quantifier.BAG, (binder,), element, left.type)
            rest = x.Apply(Op.BAG_REMOVE, (left, element), left.type)

        take = (s.Pick(loop.name, loop.type, left), s.SetLocal(name, left.type, rest))
        # A `for` would keep an order of its own in the state of a thread, which rules out symmetry.
        has_more = x.negation(x.equal(left, default(left.type)))

        # In a thread, a statement without a place joins the step before it. These two begin the steps
        # that the `for` has: other code may run before the domain is read, and a scenario counts steps.
        first_turn = s.SetLocal(name, left.type, elements).at(loop.span)
        next_turn = s.SetLocal(name, left.type, left).at(loop.span)
        return (first_turn, s.While(has_more, (*take, *loop.body, next_turn)))

    return map_all(program, lambda block: rewrite_block(block, free))


def _is_written_by_user(loop: Span) -> bool:
    """A loop of the library stands in its file, or at the `use` that has brought it in."""
    return not is_prelude(loop.source) and isinstance(find_statement(loop), ast.ForStatement)


def _find_loops_of_several_steps(program: Program) -> set[Span]:
    """Return the places of the loops that a thread runs outside `atomic`, also through a procedure."""

    def drop_atomic(statement: s.Statement) -> s.Block:
        return () if isinstance(statement, s.Atomic) else (statement,)

    threads = (routine.body for routine in Routines(program).all if not routine.is_atomic)
    return set(_group_loops(rewrite_block(body, drop_atomic) for body in threads))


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
