"""Finds the specs whose waits, deadlines, patterns or loops earlier versions checked wrongly."""

from __future__ import annotations

from collections.abc import Iterator

from dsmc.backends.c.codegen.support import list_expressions
from dsmc.checker.checkpoints.corrections.detectors.spec_features import (
    enables_constant,
    has_fault,
    has_property,
    list_nodes,
    list_words,
)
from dsmc.frontend.compile import unchosen
from dsmc.frontend.conditions import decide, fold_conditions, is_constant_condition
from dsmc.frontend.lower.flow.merging import Constants, continues_step
from dsmc.frontend.lower.flow.waits import has_duration
from dsmc.frontend.lower.procs import inline_procs, procs
from dsmc.frontend.project import Job
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.pattern_names import list_pattern_names
from dsmc.frontend.syntax.trees import inside
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.access import find_called, list_conditions, looked_at
from dsmc.ir.build import read
from dsmc.ir.expr import Expr, Lit
from dsmc.ir.faults import CORRUPT, DRIFT, THROWING
from dsmc.ir.features import list_features
from dsmc.ir.protocol import NetworkKind, Program
from dsmc.ir.simplify import simplify, simplify_block
from dsmc.ir.system import (
    QUORUM_STANDSTILL,
    STANDSTILL,
    Construct,
    Fairness,
    NoDeadlock,
    Purpose,
    Quiescent,
    Reachable,
    System,
    is_time_passes,
)
from dsmc.ir.total import total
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


# ---------------------------------------------------------------- failed calls
# Recognises the specs for which earlier versions of the C engine reached the limit on recursion wrongly.


def may_miscount_calls(_: Job, system: System) -> bool:
    """Return whether a bug in the earlier C engine's count of nested calls may have changed a verdict.

    A range error in a nested call left the depth raised. After many of them, every call exceeded the
    limit on recursion. That could hide a witness, or exclude a state from `explore while`. Any other
    failure gave a run that did not replay, and so no wrong verdict.
    """
    functions = system.functions_by_name

    def nests_calls(e: Expr) -> bool:
        bodies = (functions[name].body for name in find_called((e,), functions))
        return bool(find_called(bodies, functions))

    witnesses = (prop.expr for prop in system.properties if isinstance(prop, Reachable))
    if not any(map(nests_calls, (*witnesses, system.within))):
        return False
    return any(nests_calls(e) and not total(e, functions) for e in list_conditions(system))


# ---------------------------------------------------------------- first tests
# Finds the threads whose first test in a block took the wrong number of steps in earlier releases.
#
# Up to 0.12.0, an `if` with an evident outcome took none where it committed the thread, and a `match` on the
# node or the thread's number took one. In 0.13.0, that `match` still did at the start of a process, and
# anywhere if its value has a quantifier.


def may_miscount_first_test(job: Job, _: System) -> bool:
    """Return whether a thread has such a test, and a block that might begin with it."""
    program = procs(unchosen(job))
    for process in (process for code in program.codes for process in code.processes):
        constants = Constants(process.thread, program)
        statements = list(_walk_steps(process.body, constants))
        has_block = any(isinstance(st, s.Choose | s.Labelled) for st in statements)
        has_doubtful_test = any(_is_doubtful(st, constants) for st in statements)
        if has_doubtful_test and (has_block or process.is_task):
            return True
    return False


def begins_in_arm(_: Job, system: System) -> bool:
    """Return whether the point at which a process begins depends on its node or its thread."""
    counters = Purpose.COUNTER.select(system.variables).values()
    return any(not isinstance(counter.start.value, x.Lit) for counter in counters)


def matches_quantifier(job: Job, _: System) -> bool:
    """Return whether a thread has a `match` on a value that cannot change, and that has a quantifier."""
    program = procs(unchosen(job))
    for process in (process for code in program.codes for process in code.processes):
        constants = Constants(process.thread, program)
        statements = _walk_steps(process.body, constants)
        tests = (st.condition for st in statements if isinstance(st, s.If) and continues_step(st))
        if any(constants.is_constant(test) and any(x.bound_in(test)) for test in tests):
            return True
    return False


def _walk_steps(block: s.Block, constants: Constants) -> Iterator[s.Statement]:
    """Yield the statements outside `atomic` blocks, with constant locals replaced by their values."""
    for statement in constants.fold(block):
        yield statement
        if not isinstance(statement, s.Atomic):
            for inner in s.blocks_of(statement):
                yield from _walk_steps(inner, constants)


def _is_doubtful(statement: s.Statement, constants: Constants) -> bool:
    if not isinstance(statement, s.If | s.While):
        return False
    is_evident = isinstance(simplify(statement.condition), x.Lit)
    if continues_step(statement):  # it selects an arm of a `match`
        return not is_evident and constants.is_constant(statement.condition)
    return is_evident and not is_constant_condition(statement.condition)


# ---------------------------------------------------------------- missed steps
# Finds the specs in which releases up to 0.12.0 overlooked what a later lowering pass adds or joins.


def may_cancel_flips(_: Job, system: System) -> bool:
    """Return whether a step may flip a bit of `convergent` or `available` twice, and so saves it."""
    bits = set(map(read, Purpose.PROGRESS.select(system.variables).values()))
    statements = (statement for action in system.actions for statement in s.walk(action.body))
    return any(isinstance(statement, s.Let) and statement.value in bits for statement in statements)


def may_cycle_quorums(_: Job, system: System) -> bool:
    """Return whether quorum handlers may stop time in a spec without deadlines."""
    return any(is_time_passes(prop) and prop.doc == QUORUM_STANDSTILL for prop in system.properties)


def has_clocks_apart(job: Job, _: System) -> bool:
    """Return whether the clocks of a spec start at different times."""
    clocks = (clock for code in unchosen(job).codes for clock in code.clocks)
    return len({t.default(clock.type) for clock in clocks}) > 1


def may_lack_declared_ticks(job: Job, system: System) -> bool:
    """Return whether the fault `drift` keeps the declared ticks beside those that it adds."""
    if not any(fault.name == DRIFT for fault in unchosen(job).faults):
        return False
    ticks = [action for action in system.actions if action.origin.construct is Construct.TICK]
    has_unfair_ticks = any(tick.fairness is Fairness.NONE for tick in ticks)
    return has_unfair_ticks or has_clocks_apart(job, system)


def may_postpone_corruption(job: Job, _: System) -> bool:
    """Return whether a message in a FIFO queue may be corrupted.

    The spec need not duplicate it, because the checker adds that fault if its channels grow.
    """
    program = unchosen(job)
    corrupts = any(fault.name == CORRUPT for fault in program.faults)
    has_queues = any(message.network is NetworkKind.FIFO for message in program.messages)
    return corrupts and has_queues


def waits_for_hidden_timer(job: Job, system: System) -> bool:
    """Return whether a `shared` step that runs without a node reads a hidden timer with a first value."""
    timers = (variable for variable in system.variables if variable.name in unchosen(job).timers)
    running = {timer.name for timer in timers if timer.is_hidden and timer.start.value}
    guards = [action.guard for action in system.actions if action.origin.hosts]
    return not running.isdisjoint(looked_at(guards, system.functions_by_name))


def may_change_server_unassigned(job: Job, _: System) -> bool:
    """Return whether a client under `partition servers` may choose its server by time or by suspicion."""
    program = unchosen(job)
    changes_by_itself = not list_features(program).isdisjoint({"timer", "clock", "detector"})
    return program.server_split is not None and changes_by_itself


# ---------------------------------------------------------------- plain actions
# Finds the specs in which releases up to 0.14.0 took a plain top-level `action` for work.


def may_rest_earlier(job: Job, system: System) -> bool:
    """Return whether a property is judged at rest, and a plain top-level action could have delayed that."""
    has_plain_action = any(action.fairness is Fairness.NONE for action in unchosen(job).actions)
    return has_plain_action and has_property(system, Quiescent)
