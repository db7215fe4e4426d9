"""The wrong results of earlier versions, for which alone saved states or proofs are discarded.

Saved work names the corrections that its writer had. A later one discards it if it applies to the spec.
Any change of states or verdicts must be listed here, or a wrong proof would be reused. That includes
changes of the library, because a resumed check uses the library text with which it began.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Collection
from itertools import product

from dsmc.backends.c.codegen.support import list_expressions
from dsmc.backends.choices import may_count_beyond_32_bits
from dsmc.backends.python.machine import PythonMachine
from dsmc.backends.python.worlds import make_world
from dsmc.base.frozen import Frozen, Node
from dsmc.checker.checkpoints import (
    first_tests,
    lost_paths,
    lost_self_loops,
    missed_steps,
    overflows,
    spellings,
    unseen_events,
)
from dsmc.checker.checkpoints.failed_calls import may_miscount_calls
from dsmc.checker.checkpoints.inputs import list_own_files, list_settings, normalise
from dsmc.checker.checkpoints.slow_timeouts import may_have_extra_timeouts, may_lack_timeouts
from dsmc.frontend.call_numbers import is_number_visible
from dsmc.frontend.compile import unchosen
from dsmc.frontend.conditions import decide, fold_conditions
from dsmc.frontend.earlier_release import revert_to_0_11
from dsmc.frontend.guarantees import compares_recoveries, find_subject
from dsmc.frontend.lower.backlogs import may_miss_receipts
from dsmc.frontend.lower.faults.fail import fail
from dsmc.frontend.lower.faults.occurred import FAULT_OCCURRED
from dsmc.frontend.lower.flow.punctual import has_duration, is_punctual, list_punctual_threads
from dsmc.frontend.lower.flow.waits import is_timed
from dsmc.frontend.lower.procs import inline_procs, procs
from dsmc.frontend.lower.requests import is_majority
from dsmc.frontend.lower.topology import find_topology
from dsmc.frontend.project import Job
from dsmc.frontend.quoting import describe_clause, list_fault_clauses
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.pattern_names import list_pattern_names
from dsmc.frontend.typecheck.program import check_spec
from dsmc.frontend.typecheck.traffic import children, inside
from dsmc.histories.declarations import Family, Subject, list_parts
from dsmc.histories.observing.database.cycles import SEARCH_RULES
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.access import records_faults_of
from dsmc.ir.evaluate import evaluate
from dsmc.ir.expr import FALSE, TRUE, Lit
from dsmc.ir.faults import BYZANTINE, CORRUPT, LOSE_REPLY, MUTATE, THROWING
from dsmc.ir.features import list_features
from dsmc.ir.names import FIRST_ASKED, HEALS, HOST, KEEPS_LINKS
from dsmc.ir.ops import RangeError
from dsmc.ir.simplify import simplify_block
from dsmc.ir.system import (
    AT_REST,
    STANDSTILL,
    Construct,
    NoDeadlock,
    Observer,
    Purpose,
    System,
    Temporal,
    Transition,
    awaits_mirrors,
    is_never_stuck,
    is_time_passes,
    judges_rows,
)
from dsmc.ir.total import has_undefined_fault
from dsmc.ir.types import BOOL
from dsmc.ir.width import list_wide_choices
from dsmc.reduce.delays.step import add_long_delays
from dsmc.reduce.symmetry.observed import find_all_events


class Correction(Frozen):
    """An error of earlier versions. Its `name` is stored, so it never changes."""

    name: str
    text: str
    applies: Callable[[Job, System], object]
    #: Whether the error was in the library or the lowering. Work on a system that is still the same
    #: stays valid then. An error of an observer, a reduction or an engine does not show in the system.
    is_in_system: bool = True
    #: If there are any, it concerns only searches with one of these reductions.
    switches: tuple[str, ...] = ()


#: The words without which a spec's own code cannot wait, and the faults that make nothing wait.
_WAITING_WORDS = {"await", "receive", "lock", "require", "pick", "synchronous", "take", "deadlock"}
_WAITING_WORDS |= {"while", "loop"}  # one that changes nothing is blocked
_NONBLOCKING_FAULTS = ("crash", "restart", "lose", "duplicate")


def _uses(job: Job, file: str) -> bool:
    """Return whether a spec uses a file of the standard library, such as "rpc"."""
    return any(parsed.source.name == f"prelude/std/{file}.dsm" for parsed in job.all_files)


def _enables(job: Job, file: str, constant: str) -> bool:
    """Return whether a constant of a standard component is positive in some instance."""
    values = check_spec(job.files, job.instance).constants if _uses(job, file) else ()
    return any(name.endswith(f".{constant}") and literal.value for name, literal in values)


def _list_words(job: Job) -> set[str]:
    """Return the tokens in the user's own files and settings. A missing keyword rules its construct out."""
    texts = [parsed.source.text for parsed in list_own_files(job)]
    texts += [node.span.text for node in list_settings(job)]
    return {word for text in texts for word in normalise(text).split()}


def _list_nodes(job: Job) -> list[Node]:
    """Return all syntax nodes of the user's own files, without the library."""
    return [node for parsed in list_own_files(job) for node in inside(parsed.file)]


def _list_faults(job: Job) -> list[str]:
    """Return the text of each fault that the job declares."""
    return [describe_clause(clause) for clause in list_fault_clauses(job)]


def _has_fault(job: Job, *names: str) -> bool:
    """Return whether the job declares a fault of one of these kinds, such as "crash"."""
    return any(line.startswith(names) for line in _list_faults(job))


def _has_property(system: System, *kinds: type) -> bool:
    return any(isinstance(prop, kinds) for prop in system.properties)


def _may_hide_deadlock(job: Job, system: System) -> bool:
    """Return whether earlier versions may have missed a deadlock in this spec.

    They counted a lost connection, a delivery timeout or a rebalance as progress. Only `no deadlock` is
    affected, because these steps never kept a system from being quiescent.
    """
    if not _has_property(system, NoDeadlock):
        return False
    may_wait = (
        _WAITING_WORDS & _list_words(job)
        or _uses(job, "rpc")
        or _uses(job, "database")
        or not all(line.startswith(_NONBLOCKING_FAULTS) for line in _list_faults(job))
    )
    may_redeliver = _enables(job, "queue", "TIMEOUTS") or _enables(job, "topic", "REBALANCES")
    return _enables(job, "database", "DISCONNECTS") or (may_redeliver and bool(may_wait))


def _may_force_cancellation(job: Job, system: System) -> bool:
    """Return whether a verdict may depend on a cancelled handler, which used to count as progress."""
    return _enables(job, "rpc", "CANCELLATIONS") and _has_property(system, Temporal, *AT_REST)


def _may_miss_interruption(job: Job, _: System) -> bool:
    """Return whether `try … or` or a cancellation may interrupt a quorum, or a statement with a label.

    Earlier versions did not interrupt the quorum, and lost the label that `at` tests for.
    """
    kinds = set(map(type, _list_nodes(job)))
    can_interrupt = ast.Interruptible in kinds or _enables(job, "rpc", "CANCELLATIONS")
    reads_label = ast.Labelled in kinds and "at" in _list_words(job)
    return can_interrupt and (ast.Collect in kinds or reads_label)


def _compares_recoveries(_: Job, system: System) -> bool:
    """Return whether a guarantee compares the recoveries of a run, which were once judged one by one."""
    return any(compares_recoveries(each.history, each.promise) for each in system.observers)


def _states_pl_ss(_: Job, system: System) -> bool:
    """Return whether a history has the guarantee `pl_ss`, which once ignored the real-time order."""
    of_histories = [each for each in system.observers if not each.history.is_database]
    return any(each.promise.guarantee == "pl_ss" for each in of_histories)


def _duplicates_items(job: Job, system: System) -> bool:
    """Return whether a `Queue` may get duplicates, which once could not arrive after it had looked empty."""
    constructs = (action.origin.construct for action in system.actions)
    return _uses(job, "queue") and Construct.DUPLICATION in constructs


def _may_starve_component(job: Job, system: System) -> bool:
    """Return whether liveness is checked while one role receives the messages of several components.

    The spec's own messages count as one more. Earlier versions let one of these starve the others.
    """
    component_of = {message.kind.name: message.instance for message in unchosen(job).messages}
    components_by_role = defaultdict[str, set[str]](set)
    for origin in (action.origin for action in system.actions if action.origin.receives):
        components_by_role[origin.role].add(component_of[origin.receives])
    has_shared_receiver = any(len(components) > 1 for components in components_by_role.values())
    return _has_property(system, Temporal) and has_shared_receiver


def _may_defer_ghost(job: Job) -> bool:
    """Return whether code may update a ghost variable outside `atomic`, where it could be deferred."""
    files = list_own_files(job)
    words = [word for parsed in files for word in normalise(parsed.source.text).split()]
    ghosts = set()
    for position, word in enumerate(words):
        if word == "ghost":
            ghosts.update(words[position + 1 : position + 3])  # its name is one of these
    ghosts.discard(":")

    nodes = _list_nodes(job)
    in_atomic = {
        id(part) for node in nodes if isinstance(node, ast.Atomic) for part in inside(node)
    }
    updates = (node for node in nodes if isinstance(node, ast.Assign | ast.CallStatement))
    deferred = (update for update in updates if id(update) not in in_atomic)
    return any(ghosts.intersection(normalise(update.span.text).split()) for update in deferred)


def _has_transaction_effects(job: Job, _: System) -> bool:
    """Return whether a transaction may contain a ghost update, an event or a statement that fails.

    Earlier versions mishandled some of these.
    """
    words = _list_words(job)
    has_faults = _has_fault(job, *THROWING)
    has_transactions = _uses(job, "database") or "transaction" in words
    return has_transactions and (has_faults or "history" in words or _may_defer_ghost(job))


def _may_accept_stray_reply(job: Job, _: System) -> bool:
    """Return whether a `RemoteCall` may get a reply from a node that it has not called.

    Earlier versions accepted it. A client numbers its calls, so such a reply can have the right number
    only if the spec sends it itself, or a fault forges or alters it.
    """
    sends = (n for n in _list_nodes(job) if isinstance(n, ast.Send | ast.Broadcast | ast.Reply))
    sends_reply = any("Reply" in normalise(node.span.text).split() for node in sends)
    return _uses(job, "rpc") and (sends_reply or _has_fault(job, BYZANTINE, CORRUPT))


def _may_throw_in_consumer(job: Job, _: System) -> bool:
    """Return whether a consumer of a `Topic` may throw, which used to skip its `revoked` callback."""
    if "revoked" not in _list_words(job):
        return False
    throws = any(isinstance(node, ast.ThrowStatement) for node in _list_nodes(job))
    return _uses(job, "topic") and (throws or _uses(job, "database") or _has_fault(job, *THROWING))


def _may_miss_constant_condition(job: Job, _: System) -> bool:
    """Return whether a spec has a constant condition that earlier versions did not recognise as one.

    They knew only those that `simplify` reduces to a literal. Any other could take a step, or fail to
    turn off a `sleep` or `timeout after`.
    """
    program = inline_procs(unchosen(job))
    functions = {function.name: function for function in program.functions}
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


def _has_unreachable_wait(job: Job, _: System) -> bool:
    """Return whether a thread has a timed wait that the constants make unreachable.

    Earlier versions could still make that thread punctual, so that time waited for it. They ignored only
    the waits in an `if` or an arm that is turned off.
    """
    punctual = {(thread.role, thread.position) for thread in list_punctual_threads(unchosen(job))}
    for code in procs(unchosen(job)).codes:
        for position, process in enumerate(code.processes):
            waits = (st for st in s.walk(simplify_block(process.body)) if isinstance(st, s.Receive))
            has_timer = any(is_timed(arm) and arm.when != FALSE for st in waits for arm in st.arms)
            if has_timer and (code.role, position) not in punctual:
                return True
    return False


def _faults_change_punctuality(job: Job, _: System) -> bool:
    """Return whether applying the faults and their budgets changes which threads time waits for.

    Earlier versions inferred these *punctual* threads from the code with its faults, and this one does not.
    """
    punctual = {(thread.role, thread.position) for thread in list_punctual_threads(unchosen(job))}
    faulty = procs(fail(unchosen(job)))
    return any(
        is_punctual(process, code.role, faulty) != ((code.role, position) in punctual)
        for code in faulty.codes
        for position, process in enumerate(code.processes)
    )


def _mutates_component(job: Job, _: System) -> bool:
    """Return whether `mutate` may strike a component, whose turned-off actions it once did not run."""
    return _has_fault(job, MUTATE) and bool(unchosen(job).instances)


def _may_wait_for_fault(job: Job, system: System) -> bool:
    """Return whether time may have waited, in earlier versions, for a step that needs a fault.

    That concerns only the spec's own faults. Time has never waited for those of the standard components.
    """
    if not any(action.origin.construct is Construct.TICK for action in system.actions):
        return False
    words = _list_words(job)
    # A step whose `require` or `pick` blocks may be able to run only by throwing before that.
    may_only_throw = _has_fault(job, *THROWING) and not words.isdisjoint({"require", "pick"})
    may_emit_fault = {"emit", "fault"} <= words
    return may_emit_fault or may_only_throw


def _list_recorded_methods(system: System, observer: Observer) -> set[str]:
    """Return the methods, such as "search", whose events the system can record in an observer's history.

    The observer's own list also has the events in code that constant arguments have turned off.
    """
    return {observer.occasions[event.event].method for event in find_all_events(system, observer)}


def _depends_on_absent_rows(_: Job, system: System) -> bool:
    """Return whether a guarantee of a database depends on a scan that finds a row absent.

    Earlier versions ignored such absences.
    """
    guarantees = [
        observer.promise.guarantee
        for observer in system.observers
        if observer.has_searches and "search" in _list_recorded_methods(system, observer)
    ]
    first_parts = (list_parts(Subject.TRANSACTIONS, guarantee)[0] for guarantee in guarantees)
    return any(part.name in SEARCH_RULES for part in first_parts)


def _observes_anomaly(_: Job, system: System) -> bool:
    """Return whether a spec checks transactions for one named anomaly, instead of an isolation level.

    In earlier versions, a read of a key that its transaction had written could hide the anomaly. Levels
    were not affected: none has ever allowed a read that misses its transaction's own write.
    """
    promises = (
        observer.promise
        for observer in system.observers
        if observer.history.object == "transactions"
    )
    parts = (
        list_parts(Subject.TRANSACTIONS, promise.guarantee, promise.words)[0]
        for promise in promises
    )
    return any(part.family is Family.ANOMALY for part in parts)


def _may_choose_pending_results(_: Job, system: System) -> bool:
    """Return whether `sequential` must guess the results of operations that are still pending.

    Earlier versions gave up, with "unknown", if there were many possible results.
    """
    histories = (
        observer.history
        for observer in system.observers
        if observer.promise.guarantee == "sequential"
    )
    # The method has a result, and its rule gives no expression that computes it.
    return any(
        method.answers is not None and rule.answered is None
        for history in histories
        if history.definition is not None
        for method, rule in zip(history.methods, history.definition.rules, strict=True)
    )


def _has_undefined_start(_: Job, system: System) -> bool:
    """Return whether the mapping of a `refines` is undefined in some initial state.

    Earlier versions reported that as a range error.
    """
    conditions = [p.initial for p in system.properties if isinstance(p, Transition) and p.refines]
    if not conditions:
        return False
    machine = PythonMachine(system)
    try:
        for state, condition in product(machine.starts, conditions):
            evaluate(condition, make_world(system, machine.decode(state)))
    except RangeError:
        return True
    return False


def _has_unselected_mapping(_: Job, system: System) -> bool:
    """Return whether a `refines` is not selected. `no_range_error` once did not cover its mapping then."""
    selected = {prop.name for prop in system.properties}
    return any(
        observer.refines and selected.isdisjoint(observer.properties)
        for observer in system.observers
    )


def _checks_whole_guarantee(_: Job, system: System) -> bool:
    """Return whether some guarantee is checked with all its properties, also those for quiescent states.

    Earlier monitors could miss the quiescent states that follow a violation.
    """
    selected = {prop.name for prop in system.properties}
    return any(selected.issuperset(observer.properties) for observer in system.observers)


def _infers_availability(job: Job, system: System) -> bool:
    """Return whether `available` is checked for transactions or replicas, whose requests dsmc infers.

    Earlier versions inferred them by how the code was written.
    """
    if not any(isinstance(p, Temporal) and p.form == "available" for p in system.properties):
        return False
    kinds = map(find_subject, unchosen(job).histories)
    return not {Subject.TRANSACTIONS, Subject.REPLICAS}.isdisjoint(kinds)


def _splits_servers(job: Job, _: System) -> bool:
    """Return whether the spec has `partition servers`, which once cut other links of the clients."""
    return unchosen(job).server_split is not None


def _mixes_partitions(_: Job, system: System) -> bool:
    """Return whether only some partitions heal, or clients keep links across only some."""
    return any(variable.name in (HEALS, KEEPS_LINKS) for variable in system.variables)


def _keeps_links_of_sessions(_: Job, system: System) -> bool:
    """Return whether a client with several sessions keeps links across a partition."""
    for variable in system.variables:
        match variable.type:
            case t.Map(_, t.Map(sessions)) if variable.name == FIRST_ASKED:
                return t.size(sessions) != 1
    return False


def _may_share_answers(job: Job, _: System) -> bool:
    """Return whether a client now has other links under `partition servers` than in release 0.11."""
    program = unchosen(job)
    split, earlier = program.server_split, revert_to_0_11(program).server_split
    return bool(split and earlier and split.servers == earlier.servers and split != earlier)


def _has_late_answers(job: Job, _: System) -> bool:
    """Return whether a partition or a majority concerns a role that is now a client for its late answers."""
    program = unchosen(job)
    for promise in filter(is_majority, program.promises):
        earlier = find_topology(program, [promise.history], as_in_0_11=True)
        if earlier.servers != find_topology(program, [promise.history]).servers:
            return True
    split, earlier_split = program.server_split, revert_to_0_11(program).server_split
    return bool(split and earlier_split and split.servers != earlier_split.servers)


def _checks_availability_with_aborts(job: Job, system: System) -> bool:
    """Return whether `available` may meet an abort, which could once count as a response even if forced."""
    return "abort" in _list_words(job) and _infers_availability(job, system)


def _has_staggered_outage(_: Job, system: System) -> bool:
    return bool(Purpose.OUTAGE.select(system.variables))


def _may_miss_crash_point(job: Job, system: System) -> bool:
    """Return whether anything could tell a crash within a step from one beside it."""
    features = list_features(unchosen(job))
    can_tell = {"synchronous", "outage"}
    # Without those two, each crash point is in an interrupted step. If there is none, none was missing.
    has_crash_points = any(action.origin.is_interrupted for action in system.actions)
    if has_crash_points:
        can_tell |= {"Transition", "Scenario", "explore while"}
    if has_crash_points and "Temporal" in features:
        # Earlier versions kept the crash points before the assignments that a temporal property sees.
        can_tell |= {"strong fair", "fair", "unlimited restart", "network", "enabled", "next"}
        if any(map(_may_end_without_effect, _list_nodes(job))):
            can_tell.add("Temporal")
    return _has_fault(job, "crash", "restart", "outage") and bool(features & can_tell)


def _may_end_without_effect(node: Node) -> bool:
    """Return whether a node is the code of a step whose last statement may have no effect."""
    if not isinstance(node, ast.Handler | ast.QuorumHandler | ast.Action | ast.Timeout | ast.Hook):
        return False
    match node.body.items[-1:]:
        case () | (ast.Assign() | ast.Send() | ast.Broadcast() | ast.Reply() | ast.Sync(),):
            return False
        case (ast.ReturnStatement(value),):
            return value is None  # only a callback returns a value, and that runs in a thread
        case _:
            return True


def _may_merge_call(job: Job, _: System) -> bool:
    """Return whether a call that loses its reply may have an access that earlier versions did not count.

    Those are the fault's condition, a read in a `return`, and the blocks of a further `try`.
    """
    if not _has_fault(job, LOSE_REPLY):
        return False
    if list_features(unchosen(job)) & {f"conditional {LOSE_REPLY}", "next"}:
        return True
    tries = [
        node for node in _list_nodes(job) if isinstance(node, ast.TryStatement | ast.Interruptible)
    ]
    return len(tries) > 1 or "return" in _list_words(job)


def _may_crash_before_hook(job: Job, system: System) -> bool:
    """Return whether a crash can interrupt a hook that begins with a loop, a `match` or a call.

    In earlier versions, a crash before the first statement of `on start` or `on restart` could skip that
    code.
    """

    def begins_with_control_flow(node: Node) -> bool:
        match node:
            case ast.CallStatement(ast.Call(ast.Name())) | ast.MatchStatement():
                return True
            case ast.ForStatement() | ast.WhileStatement():
                return True
            case ast.Block(items):
                return bool(items) and begins_with_control_flow(items[0])
        return any(map(begins_with_control_flow, children(node)))

    has_interrupted_action = any(action.origin.whole for action in system.actions)
    if not has_interrupted_action:
        return False
    hooks = (node for node in _list_nodes(job) if isinstance(node, ast.Hook))
    bodies = (hook.body for hook in hooks if hook.event != "crash")
    return any(map(begins_with_control_flow, bodies))


def _compares_constructor(job: Job, _: System) -> bool:
    """Return whether a message pattern, or a test of `network` or `enabled`, has a call in an argument.

    That may build a variant or a record. A value outside its range there used to be a range error.
    """
    tests_messages_or_steps = not _list_words(job).isdisjoint({"network", "enabled"})
    kinds = ast.Pattern | ast.Call if tests_messages_or_steps else ast.Pattern
    arguments = (a for node in _list_nodes(job) if isinstance(node, kinds) for a in node.arguments)
    return any(isinstance(part, ast.Call) for argument in arguments for part in inside(argument))


def _shares_counted_name(job: Job, _: System) -> bool:
    """Return whether the patterns of a quorum handler and of a plain handler have a name in common.

    With a `counted` message, the quorum could then compare the wrong field in earlier versions.
    """
    if "counted" not in _list_words(job):
        return False
    in_handlers: set[ast.Ident] = set()
    in_quorums: set[ast.Ident] = set()
    for node in _list_nodes(job):
        if isinstance(node, ast.Handler):
            in_handlers.update(list_pattern_names(node.pattern))
        if isinstance(node, ast.QuorumHandler):
            in_quorums.update(list_pattern_names(node.pattern))
    return not in_handlers.isdisjoint(in_quorums)


def _may_widen_history(_: Job, system: System) -> bool:
    """Return whether the symbolic engine may widen a loop in a spec with a guarantee or a refinement."""
    return bool(system.observers) and bool(list_wide_choices(system) or add_long_delays(system))


def _judges_rows_before_rest(_: Job, system: System) -> bool:
    """Return whether a search for stuck states has rows as its goal: those of a guarantee or a mirror."""
    guarantees = (prop for prop in system.properties if judges_rows(system, prop))
    return any(is_never_stuck(prop) or awaits_mirrors(system, prop) for prop in guarantees)


def _may_order_symbolically(job: Job, system: System) -> bool:
    """Return whether the symbolic engine may iterate over a collection of collections in this spec.

    In earlier versions it had its own order for some elements that contain a sequence or a bag.
    """
    if not list_wide_choices(system) or _list_words(job).isdisjoint({"choose", "for"}):
        return False
    for type in {e.type for e in list_expressions(system)}:
        if isinstance(type, t.Bag) and not t.fixed(type.of):
            return True
        if isinstance(type, t.Set) and any(isinstance(part, t.Seq) for part in t.inside(type.of)):
            return True
    return False


def _may_miss_shared_step(job: Job, system: System) -> bool:
    """Return whether a `shared` step refers to a node, differs between roles, or may be named elsewhere.

    In earlier versions, such a step could stop with its nodes, or run unnoticed by properties.
    """
    shared_steps = [action for action in system.actions if action.origin.hosts]
    if any(param.name == HOST for action in shared_steps for param in action.params):
        return True
    words_that_name_steps = {"callback", "enabled", "by", "scenario", MUTATE}
    return bool(shared_steps) and not words_that_name_steps.isdisjoint(_list_words(job))


def _checks_deadline_cycles(_: Job, system: System) -> bool:
    """Return whether the check that time passes also looks for deadlines that enable each other forever.

    Earlier versions did not notice that these stop time.
    """
    # `STANDSTILL` is the message of the check that looks only at threads.
    return any(is_time_passes(prop) and prop.doc != STANDSTILL for prop in system.properties)


def _records_pending_operation(_: Job, system: System) -> bool:
    """Return whether the system has the variable in which `available` records a client's pending operation.

    Earlier versions of dsmc lacked it, and could take the end of another operation for the response. It
    exists only if clients have several kinds of operation, which are the specs that were affected.
    """
    return any(variable.name == f"{variable.subject}.pending" for variable in system.variables)


def _records_fault_occurrence(_: Job, system: System) -> bool:
    """Return whether the system records that a fault has occurred, as it does for `SLOW_TIMEOUTS`.

    Earlier versions could exclude a timeout although a fault had held up a wait in `serve`.
    """
    return any(variable.name == FAULT_OCCURRED.name for variable in system.variables)


def _records_faults_of_replies(_: Job, system: System) -> bool:
    """Return whether a fault of a late reply can free a timeout under `SLOW_TIMEOUTS`."""
    return any(records_faults_of(system, calls.replies) for calls in system.private_calls)


def _has_undefined_fault_of_reply(_: Job, system: System) -> bool:
    """Return whether the condition of a fault may have a range error for a late reply."""
    return any(has_undefined_fault(system, calls.replies) for calls in system.private_calls)


def _may_block_server(job: Job, system: System) -> bool:
    """Return whether `on start` or two locks may block a server of a call that has a budget of timeouts."""
    if not _records_fault_occurrence(job, system):
        return False
    nodes = _list_nodes(job)
    has_start = any(isinstance(node, ast.Hook) and node.event == "start" for node in nodes)
    locks = [node for node in nodes if isinstance(node, ast.Lock)]
    return has_start or len(locks) > 1


def _has_hidden_arm(job: Job, _: System) -> bool:
    """Return whether a component of the spec with a `hide` line may wait for a message or a timeout."""
    components = (node for node in _list_nodes(job) if isinstance(node, ast.Component))
    for component in components:
        kinds = set(map(type, inside(component)))
        if ast.Hide in kinds and not kinds.isdisjoint(
            {ast.Receive, ast.Handler, ast.QuorumHandler}
        ):
            return True
    return False


def _may_wait_to_record(job: Job, system: System) -> bool:
    """Return whether a thread may record history events in a loop, after a message or an `on start`."""
    words = _list_words(job)
    may_repeat = "history" in words and not words.isdisjoint({"loop", "while"})
    may_wait = not words.isdisjoint({"receive", "start"})
    return may_repeat and may_wait and _has_property(system, NoDeadlock)


def _collects_in_timeout(job: Job, _: System) -> bool:
    """Return whether a timeout without a guard may begin by receiving a quorum."""
    nodes = _list_nodes(job)
    has_plain_timeout = any(isinstance(node, ast.Timeout) and not node.when for node in nodes)
    return has_plain_timeout and any(isinstance(node, ast.Collect) for node in nodes)


def _has_hidden_code(job: Job, _: System) -> bool:
    """Return whether a component of the spec has a `hide` line, which hides its procedures."""
    components = (node for node in _list_nodes(job) if isinstance(node, ast.Component))
    members = (member for component in components for member in component.members)
    return any(isinstance(member, ast.Hide) for member in members)


def _reads_call_numbers(job: Job, _: System) -> bool:
    """Return whether a spec can see the numbers of remote calls that are not declared `ENDLESS`.

    Earlier versions could turn `ENDLESS` on even so, which reuses the numbers.
    """
    program = unchosen(job)
    with_fresh_numbers = (one for one in program.call_instances if not one.is_endless)
    return any(is_number_visible(instance, program) for instance in with_fresh_numbers)


def _may_miss_last_copy(job: Job, system: System) -> bool:
    """Return whether liveness may depend on which step takes the last copy of a duplicated message.

    Earlier versions could miss such a fair run under an unlimited `duplicate`.
    """
    return _has_property(system, Temporal) and may_miss_receipts(unchosen(job), system)


def _may_hide_failed_observer(_: Job, system: System) -> bool:
    """Return whether the observer of a history may have failed unnoticed in an earlier checkpoint.

    An observer that lacked memory left a placeholder for its state. Loading finds that in a stored state,
    but not in one that `explore while` excludes.
    """
    has_explore_while = system.within != TRUE
    return bool(system.observers) and has_explore_while


#: Before this correction, a checkpoint could hold a placeholder for the state of a failed observer.
FAILED_OBSERVER = Correction(
    "failed-observer",
    "a lack of memory in the observer of a history could hide a violation from a resumed check",
    _may_hide_failed_observer,
    is_in_system=False,
)

CORRECTIONS: tuple[Correction, ...] = (
    Correction(
        "failure-as-progress",
        "a lost connection, a delivery timeout or a rebalance could hide a deadlock",
        _may_hide_deadlock,
    ),
    Correction(
        "forced-cancellation",
        "the cancellation of a handler counted as progress",
        _may_force_cancellation,
    ),
    Correction(
        "interrupted-quorum",
        "`try … or` did not interrupt a quorum, and lost the label of a waiting statement",
        _may_miss_interruption,
    ),
    Correction(
        "late-duplicate",
        "a duplicate could not arrive after a `Queue` had looked empty",
        _duplicates_items,
    ),
    Correction(
        "starved-component",
        "other messages could starve those of a component",
        _may_starve_component,
    ),
    Correction(
        "transaction-effects",
        "transactions mishandled some deferred ghost updates, events and failing statements",
        _has_transaction_effects,
    ),
    Correction(
        "stray-reply",
        "a `RemoteCall` accepted a reply from a node that it had not called",
        _may_accept_stray_reply,
    ),
    Correction(
        "revoked-after-throw",
        "a consumer of a `Topic` that threw left its group at once, without running `revoked`",
        _may_throw_in_consumer,
    ),
    Correction(
        "constant-condition",
        "some conditions over constants took a step, or did not turn off a `sleep` or `timeout after`",
        _may_miss_constant_condition,
    ),
    Correction(
        "unreachable-sleep",
        "a `sleep` or `timeout after` that the constants make unreachable made its thread punctual",
        _has_unreachable_wait,
    ),
    Correction(
        "awaited-fault",
        "time waited for a deadline or a handler that could run only with a fault",
        _may_wait_for_fault,
    ),
    Correction(
        "read-after-own-write",
        "a read could hide an isolation anomaly if its transaction had written the key",
        _observes_anomaly,
        is_in_system=False,
    ),
    Correction(
        "pending-results",
        "`sequential` was unknown if pending operations had many possible results",
        _may_choose_pending_results,
        is_in_system=False,
    ),
    Correction(
        "undefined-start",
        "a mapping that is undefined in an initial state was a range error",
        _has_undefined_start,
        is_in_system=False,
    ),
    Correction(
        "unselected-mapping",
        "`no_range_error` did not cover the mapping of an unselected `refines`",
        _has_unselected_mapping,
    ),
    Correction(
        "rest-after-alarm",
        "a monitor could miss the quiescent states after a violation of its guarantee",
        _checks_whole_guarantee,
        is_in_system=False,
        switches=("monitors",),
    ),
    Correction(
        "inferred-requests",
        "`available` took some sends as requests, or aborts as refusals, by how they were written",
        _infers_availability,
    ),
    Correction(
        "counted-field-names",
        "a quorum could compare the wrong field of a `counted` message that a handler also took",
        _shares_counted_name,
    ),
    Correction(
        "forced-abort",
        "`available` took some aborts as responses, although a partition had forced them",
        _checks_availability_with_aborts,
    ),
    Correction(
        "integer-overflow",
        "the C engine could overflow on large integers",
        overflows.may_overflow_in_c,
        is_in_system=False,
    ),
    Correction(
        "sum-overflow",
        "a `sum` beyond 2^62 could get a wrong value",
        overflows.has_large_sum,
    ),
    Correction(
        "symbolic-order",
        "the symbolic engine visited a collection of collections in another order",
        _may_order_symbolically,
        is_in_system=False,
    ),
    Correction(
        "punctual-by-budget",
        "a fault or its budget could change which threads are punctual",
        _faults_change_punctuality,
    ),
    Correction(
        "mutated-empty-action",
        "`mutate` ran no code for a component's action that the constants turn off",
        _mutates_component,
    ),
    Correction(
        "crash-before-start",
        "a crash before the first statement of `on start` or `on restart` could skip that code",
        _may_crash_before_hook,
    ),
    Correction(
        "moved-crash",
        "a crash point was omitted although a sender, an outage, fairness or a property could tell",
        _may_miss_crash_point,
    ),
    Correction(
        "staggered-outage",
        "no whole step could follow a step that an outage interrupted",
        _has_staggered_outage,
    ),
    Correction(
        "merged-call",
        "a call that lost its reply was one step although others could come between its statements",
        _may_merge_call,
    ),
    Correction(
        "variant-out-of-range",
        "a value outside its range in a variant or record of a pattern was a range error",
        _compares_constructor,
    ),
    Correction(
        "bound-overflow",
        "the C engine could skip values of a choice that was compared with large integers",
        overflows.may_narrow_wrongly,
        is_in_system=False,
    ),
    Correction(
        "failed-calls",
        "after many range errors in the functions of a condition, the C engine let every call fail",
        may_miscount_calls,
        is_in_system=False,
    ),
    Correction(
        "rebound-alternative",
        "a name that the alternatives of a message pattern bind could change its value",
        spellings.compares_in_alternatives,
    ),
    Correction(
        "dropped-member",
        "a false constant could remove a role from the group of a history",
        spellings.has_idle_member,
    ),
    Correction(
        "indexed-set",
        "an index into a set of nodes, as in `others[0]`, ignored the set",
        spellings.indexes_set_of_nodes,
    ),
    Correction(
        "skipped-operand",
        "a comparison or a set operator could skip an operand, and so miss its range error",
        spellings.skips_operand,
    ),
    Correction(
        "aliased-role",
        "a role that a component passed on under a type alias did not get its `role` block",
        spellings.passes_alias_in_component,
    ),
    Correction(
        "abstract-component",
        "`refines` could ignore the `WORKERS` or the `DELAY` that it gave to the abstract spec",
        spellings.refines_component,
    ),
    Correction(
        "narrowed-node-variable",
        "a variable that several roles have was narrowed to its type in the first of them",
        spellings.narrows_node_variable,
    ),
    Correction(
        "captured-name",
        "a name in a top-level declaration could take its meaning from the code that used it",
        spellings.may_capture_name,
    ),
    Correction(
        "imported-name",
        "a call or a fault in an imported file could mean another declaration of its name",
        spellings.may_capture_imported_name,
    ),
    Correction(
        "hidden-built-in",
        "a standard component could call the user's function instead of a built-in one",
        spellings.hides_built_in,
    ),
    Correction(
        "nested-log",
        "unsynced appends never survived in a sequence inside a buffered variable",
        spellings.has_nested_log,
    ),
    Correction(
        "stalled-server",
        "a database, queue or topic did nothing while its clients were down or paused",
        spellings.may_stall_server,
    ),
    Correction(
        "atomic-repetition",
        "a client that repeats history operations in `atomic` counted as deadlocked",
        spellings.repeats_atomic_events,
    ),
    Correction(
        "shared-step-without-node",
        "a `shared` step could stop with its nodes, or run unnoticed by properties",
        _may_miss_shared_step,
    ),
    Correction(
        "deadline-cycle",
        "deadlines that enable each other could stop time unnoticed",
        _checks_deadline_cycles,
    ),
    Correction(
        "stray-response",
        "`available` took the end of another operation as a response",
        _records_pending_operation,
    ),
    Correction(
        "saved-variable",
        "partial-order reduction could confuse a variable with a `let` of its earlier value",
        lost_paths.compares_saved_variable,
        is_in_system=False,
        switches=("partial_order",),
    ),
    Correction(
        "saved-local",
        "code could seem unreachable if it compared a local `var` or a message with an earlier copy",
        lost_paths.compares_saved_local,
    ),
    Correction(
        "jump-within-loop",
        "symmetry reduction could lose a branch of `either` in a loop of a fault",
        lost_paths.jumps_twice_in_choice,
        is_in_system=False,
        switches=("any_order",),
    ),
    Correction(
        "stored-first-name",
        "symmetry reduction could overlook that a thread stored the first node or symbol of a type",
        lost_paths.stores_first_name,
        is_in_system=False,
        switches=("symmetry", "any_order"),
    ),
    Correction(
        "client-on-both-sides",
        "`partition servers` let a client that needs several servers reach both sides",
        _splits_servers,
    ),
    FAILED_OBSERVER,
    Correction(
        "missed-row",
        "some guarantees of a database ignored that a scan had found a row absent",
        _depends_on_absent_rows,
        is_in_system=False,
    ),
    Correction(
        "one-outcome",
        "`atomicity` and `durability` did not compare the recoveries of a run",
        _compares_recoveries,
        is_in_system=False,
    ),
    Correction(
        "late-access",
        "isolation was not checked at an access of a transaction that already counted as committed",
        unseen_events.may_access_late,
        is_in_system=False,
    ),
    Correction(
        "nested-option",
        "a history took `none` and `some(none)` in a collection for equal",
        unseen_events.observes_nested_options,
        is_in_system=False,
    ),
    Correction(
        "deferred-cause",
        "a `send` could overtake a delivery that waited for the commit of its transaction",
        unseen_events.may_defer_cause,
    ),
    Correction(
        "top-level-client",
        "`available` and `convergent` did not tell top-level code from the nodes of a history",
        unseen_events.has_top_level_events,
    ),
    Correction(
        "overlapped-request",
        "a second request could hide the first from `available` once another guarantee was violated",
        unseen_events.tracks_overlaps,
    ),
    Correction(
        "top-level-member",
        "top-level code did not have to deliver a broadcast, or to show a replica's value",
        unseen_events.has_top_level_member,
    ),
    Correction(
        "mirrored-rows",
        "a mirror could recover from some rows, and catch up in others",
        unseen_events.recovers_different_rows,
    ),
    Correction(
        "untimed-pl-ss",
        "`pl_ss` did not record the real-time order of transactions",
        _states_pl_ss,
        is_in_system=False,
    ),
    Correction(
        "links-of-clients",
        "`partition servers` cut a client off from the server that it asked first, or spared one that"
        " needs several",
        _splits_servers,
    ),
    Correction(
        "long-observer-query",
        "C could confuse events of a history whose arguments have half a megabyte or more",
        overflows.has_long_observer_query,
        is_in_system=False,
    ),
    Correction(
        "wrapped-pick",
        "the C engine skipped values of a `pick` among 2^32 or more",
        lambda _, system: may_count_beyond_32_bits(system),
        is_in_system=False,
    ),
    Correction(
        "unskipped-batch",
        "with `COMMIT_ON_THROW`, a consumer of a `Topic` did not commit the rest of its batch",
        lambda job, _: _enables(job, "topic", "COMMIT_ON_THROW"),
    ),
    Correction(
        "last-copy",
        "an unlimited `duplicate` could hide a fair run in which another step takes the last copy",
        _may_miss_last_copy,
    ),
    Correction(
        "postponed-corruption",
        "`corrupt` struck a duplicate only at the head of a FIFO queue, although its time could matter",
        missed_steps.may_postpone_corruption,
        is_in_system=False,  # it may show only in the variant that merges growing messages
    ),
    Correction(
        "cancelled-flips",
        "`convergent` and `available` could overlook two events in one step",
        missed_steps.may_cancel_flips,
    ),
    Correction(
        "quorum-cycles",
        "quorum handlers for synchronous messages could stop time unnoticed",
        missed_steps.may_cycle_quorums,
    ),
    Correction(
        "clocks-apart",
        "drifting clocks that start at different times could stop each other",
        missed_steps.has_clocks_apart,
    ),
    Correction(
        "common-tick",
        "the fault `drift` removed runs, such as those in which all clocks tick at once",
        missed_steps.may_lack_declared_ticks,
    ),
    Correction(
        "server-by-timer",
        "`partition servers` let a client reach both sides although a timer could change its server",
        missed_steps.may_change_server_unassigned,
    ),
    Correction(
        "hidden-timer",
        "a `shared` step that waits for a hidden timer did not run while its nodes were down",
        missed_steps.waits_for_hidden_timer,
    ),
    Correction(
        "held-up-handler",
        "`SLOW_TIMEOUTS` could exclude a timeout although a fault had held up a wait in `serve`",
        _records_fault_occurrence,
    ),
    Correction(
        "first-fault",
        "a duplicate in flight, or a fault of a merged copy, did not free a timeout under `SLOW_TIMEOUTS`",
        _records_fault_occurrence,
        is_in_system=False,  # it may show only in the variant that merges growing messages
    ),
    Correction(
        "fault-of-late-reply",
        "a late reply was discarded although its loss or duplication could allow a timeout under"
        " `SLOW_TIMEOUTS`",
        _records_faults_of_replies,
        is_in_system=False,
        switches=("dead_messages",),
    ),
    Correction(
        "undefined-for-late-reply",
        "a late reply was discarded although the condition of a fault could have a range error for it",
        _has_undefined_fault_of_reply,
        is_in_system=False,
        switches=("dead_messages",),
    ),
    Correction(
        "visible-call-number",
        "`ENDLESS` was turned on although the spec reads the numbers of calls",
        _reads_call_numbers,
    ),
    Correction(
        "blocked-server",
        "`SLOW_TIMEOUTS` could exclude a timeout after a fault, although the server could not go on",
        _may_block_server,
    ),
    Correction(
        "blocked-by-own-lock",
        "`SLOW_TIMEOUTS` could exclude a timeout if `serve` was blocked by its own locks or rows, or if"
        " another server's reply had the same number",
        may_lack_timeouts,
    ),
    Correction(
        "joined-arm",
        "in a component with `hide`, no step could come between taking a message or timeout and the"
        " `atomic` block after it",
        _has_hidden_arm,
    ),
    Correction(
        "blocked-client",
        "a thread that records operations in a loop counted as terminated while it waited for a message"
        " or for `on start`",
        _may_wait_to_record,
    ),
    Correction(
        "idle-in-quorum",
        "a timeout that had received part of a quorum counted as idle",
        _collects_in_timeout,
    ),
    Correction(
        "skipped-argument",
        "an undefined argument was no range error if a procedure of a component with `hide` did not use it",
        _has_hidden_code,
    ),
    Correction(
        "first-test",
        "at the start of a branch, an evident condition took no step, and a constant `match` took one",
        first_tests.may_miscount_first_test,
    ),
    Correction(
        "timeout-without-circle",
        "`SLOW_TIMEOUTS` allowed timeouts because of calls for which the server did not wait",
        may_have_extra_timeouts,
    ),
    Correction(
        "altered-call-number",
        "`ENDLESS` was turned on although a fault or the spec could alter or store the number of a call",
        _reads_call_numbers,
    ),
    Correction(
        "quorum-of-nodes",
        "`quorum of` from a `set<Node>` waited for a majority of all roles",
        spellings.has_quorum_of_nodes,
    ),
    Correction(
        "mixed-partitions",
        "a second kind of partition took runs away from the first, or could not replace it",
        _mixes_partitions,
    ),
    Correction(
        "borrowed-link",
        "under `partition servers`, a thread received over a link that a client kept for another",
        _keeps_links_of_sessions,
    ),
    Correction(
        "late-answer",
        "a client counted as a server if its answer came from a timeout or an action",
        _has_late_answers,
    ),
    Correction(
        "shared-answer",
        "under `partition servers`, an operation reached the other side through another of its client",
        _may_share_answers,
    ),
    Correction(
        "widened-history",
        "a proof by widening ignored an inconclusive history, or the alarm of a monitor",
        _may_widen_history,
        is_in_system=False,
    ),
    Correction(
        "unjudged-way-out",
        "`never stuck` counted rows that an observer could not judge as a way out",
        _judges_rows_before_rest,
        is_in_system=False,
    ),
)


def list_names() -> tuple[str, ...]:
    """Return the names of all errors that this version has corrected. They are stored with new work.

    A later version can then tell which of its own corrections that work lacks.
    """
    return (*(correction.name for correction in CORRECTIONS), lost_self_loops.NAME)


def list_corrections(job: Job, system: System, known: Collection[str] = ()) -> list[Correction]:
    """Return the corrected errors of earlier versions that may affect a spec, apart from the `known` ones."""
    return [
        correction
        for correction in CORRECTIONS
        if correction.name not in known and correction.applies(job, system)
    ]


def select_for(corrections: Collection[Correction], switches: Collection[str]) -> list[Correction]:
    """Return the corrections that concern a search which used the reductions named in `switches`.

    A correction of some reductions concerns only the searches with one of them, and any other concerns all.
    """
    return [
        correction
        for correction in corrections
        if not correction.switches or not set(switches).isdisjoint(correction.switches)
    ]
