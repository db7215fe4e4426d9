"""Finds a message that may depend on a waiting delivery through the locks of its transaction.

Example: one thread runs `db.begin(); b.deliver(1); db.write(k, v)`. Another finds that `db.claim` skips the
locked row, and then records `b.send(2)`. The delivery waits for the commit, so `causal_order` does not know
that 2 depends on 1.

Such a delivery is no cause in the verdict, because a thread that meets a lock usually learns nothing from
it. The warning is shown if `causal_order` fails once the delivery counts as a cause from that moment on.
"""

from __future__ import annotations

from collections.abc import Iterator

from dsmc.base.diagnostics import Diagnostic, Note
from dsmc.base.frozen import replace
from dsmc.frontend.lower.procs import map_all
from dsmc.frontend.lower.transactions import (
    analyse,
    has_delivery,
    list_database_variables,
    list_marks,
)
from dsmc.frontend.pitfalls.suspect import Suspect
from dsmc.frontend.prelude.components import DATABASE
from dsmc.frontend.prelude.library import is_written_by_user
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir.access import looked_at
from dsmc.ir.fresh import code_of
from dsmc.ir.ops import Op
from dsmc.ir.protocol import Proc, Program
from dsmc.ir.traversal import rewrite_block


def check_row_locks(program: Program) -> Iterator[Suspect]:
    """Suspect each `causal_order` whose deliveries may wait unseen. Needs: no procedures."""
    for promise in program.promises:
        if promise.guarantee != "causal_order":
            continue
        delivery = next(_list_unseen_deliveries(program, promise.history), None)
        if delivery is None:
            continue
        warning = Diagnostic(
            "D884",
            f"`{promise.property}` excuses a dependency that travels in the locks of a transaction",
            promise.span,
            "it fails if a delivery counts as a cause once its transaction is noticed",
            "send only after that transaction has ended; if a rollback does not undo the delivery,"
            " record it in `atomic { }`",
            (Note(delivery.span, "this waits for the commit"),),
        )
        yield Suspect(warning, safe_form=_notice_transactions, likely=False)


def _list_unseen_deliveries(program: Program, history: str) -> Iterator[s.Statement]:
    """Yield the deliveries that are no cause of other threads' messages while they wait."""
    for code in program.codes:
        for process in code.processes:
            _, analyses = analyse(program, process)
            effects = (e for one in analyses if one.answers_wait for e in one.list_effects())
            yield from (effect for effect in effects if has_delivery((effect,), history))


def _notice_transactions(program: Program) -> Program:
    """Return the program with a mark wherever the outcome of code depends on an open transaction."""
    program = replace(program, procs=tuple(map(_mark_conflicts, program.procs)))
    if not _reads_internals(program):
        return program

    # The spec may have noticed any transaction, at any time.
    databases = {mark.text for block in code_of(program) for mark in list_marks(block)}
    notices = tuple(s.Mark(s.NOTICE, (), database) for database in sorted(databases))

    def mark_send(statement: s.Statement) -> s.Block:
        if isinstance(statement, s.Event) and statement.does("send"):
            return (s.Atomic(notices), statement)
        return (statement,)

    return map_all(program, lambda block: rewrite_block(block, mark_send))


def _mark_conflicts(proc: Proc) -> Proc:
    """Mark where a procedure of `Database` waits for a lock, skips a locked row, or fails to serialize."""
    if proc.span.source.name != DATABASE.source_name:
        return proc
    _, _, name = proc.written_name.rpartition(".")

    def notice(*connections: x.Expr) -> s.Statement:
        return s.Mark(s.NOTICE, connections, proc.instance)

    def mark(statement: s.Statement) -> s.Block:
        match name, statement:
            case "wait", s.Atomic(body):
                _, _, holders, *_ = proc.parameters
                return (replace(statement, body=(notice(x.Local(*holders)), *body)),)
            case "do_claim", s.If(x.Apply(Op.AND, (matches, x.Apply(Op.EQ, (lockers, _))))):
                return (s.If(matches, (notice(lockers),)), statement)
            case "check", s.Throw(error) if error.endswith("serialization_failure"):
                return (notice(), statement)
        return (statement,)

    return replace(proc, body=rewrite_block(proc.body, mark))


def _reads_internals(program: Program) -> bool:
    """Return whether the spec's own code reads a hidden variable of a `Database`, such as its locks."""
    expressions = [e for block in code_of(program) for e in s.all_exprs(block)]
    expressions += [action.guard for action in program.actions]
    for code in program.codes:
        expressions += [handler.when for handler in code.handlers]
        expressions += [handler.when for handler in code.quorum_handlers]
        expressions += [action.when for action in code.actions]
    parts = (part for e in expressions for part in x.walk(e))
    of_hooks = {instance.span for instance in program.instances}  # they have the place of the `use`
    written = [e for e in parts if is_written_by_user(e.span.source) and e.span not in of_hooks]

    functions = program.functions_by_name
    read = set(looked_at(written, functions))
    hidden = {variable.name for variable in list_database_variables(program) if variable.is_hidden}
    return not hidden.isdisjoint(read)
