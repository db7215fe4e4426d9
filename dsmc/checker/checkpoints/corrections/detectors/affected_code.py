"""Finds the specs whose waits, deadlines, patterns or loops earlier versions checked wrongly."""

from __future__ import annotations

from dsmc.backends.c.codegen.support import list_expressions
from dsmc.checker.checkpoints.corrections.detectors.spec_features import (
    enables_constant,
    has_fault,
    has_property,
    list_nodes,
    list_words,
)
from dsmc.frontend.compile import unchosen
from dsmc.frontend.conditions import decide, fold_conditions
from dsmc.frontend.lower.flow.waits import has_duration
from dsmc.frontend.lower.procs import inline_procs
from dsmc.frontend.project import Job
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.pattern_names import list_pattern_names
from dsmc.frontend.syntax.trees import inside
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.expr import Lit
from dsmc.ir.faults import THROWING
from dsmc.ir.protocol import Program
from dsmc.ir.simplify import simplify_block
from dsmc.ir.system import STANDSTILL, Construct, NoDeadlock, System, is_time_passes
from dsmc.ir.types import BOOL
from dsmc.ir.width import list_wide_choices


def may_miss_interruption(job: Job, _: System) -> bool:
    """Return whether `try … or` or a cancellation may interrupt a quorum, or a statement with a label.

    Earlier versions did not interrupt the quorum, and lost the label that `at` tests for.
    """
    kinds = set(map(type, list_nodes(job)))
    can_interrupt = ast.Interruptible in kinds or enables_constant(job, "rpc", "CANCELLATIONS")
    reads_label = ast.Labelled in kinds and "at" in list_words(job)
    return can_interrupt and (ast.Collect in kinds or reads_label)


def may_miss_constant_condition(job: Job, _: System) -> bool:
    """Return whether a spec has a constant condition that earlier versions did not recognise as one.

    They knew only those that `simplify` reduces to a literal. Any other could take a step, or fail to
    turn off a `sleep` or `timeout after`.
    """
    program = inline_procs(unchosen(job))
    functions = program.functions_by_name
    for code in program.codes:
        threads = [simplify_block(process.body) for process in code.processes]
        for body in (*threads, *(simplify_block(action.body) for action in code.actions)):
            if simplify_block(fold_conditions(body, functions, {})) != body:
                return True  # `fold_conditions` has found one that `simplify` alone had left
        for body in filter(has_duration, threads):
            tests = (e for e in s.all_exprs(body) if e.type == BOOL and not isinstance(e, Lit))
            if any(decide(test, functions, {}) is not None for test in tests):
                return True
    return False


def has_undeclared_timed_thread(job: Job, _: System) -> bool:
    """Return whether a thread that is not declared `punctual` or `not punctual` may wait for a duration.

    Earlier versions took such a thread to be punctual, and so left out the runs in which it is late.
    """
    program = unchosen(job)
    threads = (process for code in program.codes for process in code.processes)
    undeclared = (thread for thread in threads if thread.is_punctual is None)
    return any(_may_wait_for_duration(thread.body, program) for thread in undeclared)


def _may_wait_for_duration(body: s.Block, program: Program) -> bool:
    """Return whether some code, or a procedure that it calls, has a wait with a duration."""
    uncalled = {proc.name: proc.body for proc in program.procs}
    bodies = [body]
    for block in bodies:  # the list grows by the procedures that are called
        for statement in s.walk(block):
            if isinstance(statement, s.CallProc) and statement.procedure in uncalled:
                bodies.append(uncalled.pop(statement.procedure))
    return any(map(has_duration, bodies))


def may_wait_for_fault(job: Job, system: System) -> bool:
    """Return whether time may have waited, in earlier versions, for a step that needs a fault.

    That concerns only the spec's own faults. Time has never waited for those of the standard components.
    """
    if not any(action.origin.construct is Construct.TICK for action in system.actions):
        return False
    words = list_words(job)
    # A step whose `require` or `pick` blocks may be able to run only by throwing before that.
    may_only_throw = has_fault(job, *THROWING) and not words.isdisjoint({"require", "pick"})
    may_emit_fault = {"emit", "fault"} <= words
    return may_emit_fault or may_only_throw


def compares_constructor(job: Job, _: System) -> bool:
    """Return whether a message pattern, or a test of `network` or `enabled`, has a call in an argument.

    That may build a variant or a record. A value outside its range there used to be a range error.
    """
    tests_messages_or_steps = not list_words(job).isdisjoint({"network", "enabled"})
    kinds = ast.Pattern | ast.Call if tests_messages_or_steps else ast.Pattern
    arguments = (a for node in list_nodes(job) if isinstance(node, kinds) for a in node.arguments)
    return any(isinstance(part, ast.Call) for argument in arguments for part in inside(argument))


def shares_counted_name(job: Job, _: System) -> bool:
    """Return whether the patterns of a quorum handler and of a plain handler have a name in common.

    With a `counted` message, the quorum could then compare the wrong field in earlier versions.
    """
    if "counted" not in list_words(job):
        return False
    in_handlers: set[ast.Ident] = set()
    in_quorums: set[ast.Ident] = set()
    for node in list_nodes(job):
        if isinstance(node, ast.Handler):
            in_handlers.update(list_pattern_names(node.pattern))
        if isinstance(node, ast.QuorumHandler):
            in_quorums.update(list_pattern_names(node.pattern))
    return not in_handlers.isdisjoint(in_quorums)


def may_order_symbolically(job: Job, system: System) -> bool:
    """Return whether the symbolic engine may iterate over a collection of collections in this spec.

    In earlier versions it had its own order for some elements that contain a sequence or a bag.
    """
    if not list_wide_choices(system) or list_words(job).isdisjoint({"choose", "for"}):
        return False
    for type in {e.type for e in list_expressions(system)}:
        if isinstance(type, t.Bag) and not t.fixed(type.of):
            return True
        if isinstance(type, t.Set) and any(isinstance(part, t.Seq) for part in t.inside(type.of)):
            return True
    return False


def checks_deadline_cycles(_: Job, system: System) -> bool:
    """Return whether the check that time passes also looks for deadlines that enable each other forever.

    Earlier versions did not notice that these stop time.
    """
    # `STANDSTILL` is the message of the check that looks only at threads.
    return any(is_time_passes(prop) and prop.doc != STANDSTILL for prop in system.properties)


def may_wait_to_record(job: Job, system: System) -> bool:
    """Return whether a thread may record history events in a loop, after a message or an `on start`."""
    words = list_words(job)
    may_repeat = "history" in words and not words.isdisjoint({"loop", "while"})
    may_wait = not words.isdisjoint({"receive", "start"})
    return may_repeat and may_wait and has_property(system, NoDeadlock)


def collects_in_timeout(job: Job, _: System) -> bool:
    """Return whether a timeout without a guard may begin by receiving a quorum."""
    nodes = list_nodes(job)
    has_plain_timeout = any(isinstance(node, ast.Timeout) and not node.when for node in nodes)
    return has_plain_timeout and any(isinstance(node, ast.Collect) for node in nodes)
