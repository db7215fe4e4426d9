"""Finds the specs whose components, such as `RemoteCall` or `Queue`, earlier versions checked wrongly."""

from __future__ import annotations

from collections import defaultdict
from graphlib import CycleError, TopologicalSorter

from dsmc.checker.checkpoints.corrections.detectors.spec_features import (
    enables_constant,
    has_fault,
    has_property,
    list_faults,
    list_nodes,
    list_words,
    uses_library,
)
from dsmc.checker.checkpoints.inputs import list_own_files, normalise
from dsmc.frontend.call_numbers import is_number_visible
from dsmc.frontend.compile import unchosen
from dsmc.frontend.lower.faults.occurred import FAULT_OCCURRED
from dsmc.frontend.lower.network.wire import can_be
from dsmc.frontend.lower.optional import limits_slow_timeouts
from dsmc.frontend.lower.serve_waits import note_serve_waits
from dsmc.frontend.project import Job
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.trees import inside
from dsmc.ir.access import records_faults_of
from dsmc.ir.faults import BYZANTINE, CORRUPT, MUTATE, THROWING
from dsmc.ir.features import list_features
from dsmc.ir.names import HOST
from dsmc.ir.protocol import Program, ServeWaits
from dsmc.ir.system import AT_REST, Construct, NoDeadlock, System, Temporal
from dsmc.ir.total import has_undefined_fault
from dsmc.ir.types import Role

#: The words without which a spec's own code cannot wait, and the faults that make nothing wait.
_WAITING_WORDS = {"await", "receive", "lock", "require", "pick", "synchronous", "take", "deadlock"}
_WAITING_WORDS |= {"while", "loop"}  # one that changes nothing is blocked
_NONBLOCKING_FAULTS = ("crash", "restart", "lose", "duplicate")


def may_hide_deadlock(job: Job, system: System) -> bool:
    """Return whether earlier versions may have missed a deadlock in this spec.

    They counted a lost connection, a delivery timeout or a rebalance as progress. Only `no deadlock` is
    affected, because these steps never kept a system from being quiescent.
    """
    if not has_property(system, NoDeadlock):
        return False
    may_wait = (
        _WAITING_WORDS & list_words(job)
        or uses_library(job, "rpc")
        or uses_library(job, "database")
        or not all(line.startswith(_NONBLOCKING_FAULTS) for line in list_faults(job))
    )
    may_redeliver = enables_constant(job, "queue", "TIMEOUTS") or enables_constant(
        job, "topic", "REBALANCES"
    )
    return enables_constant(job, "database", "DISCONNECTS") or (may_redeliver and bool(may_wait))


def may_force_cancellation(job: Job, system: System) -> bool:
    """Return whether a verdict may depend on a cancelled handler, which used to count as progress."""
    return enables_constant(job, "rpc", "CANCELLATIONS") and has_property(
        system, Temporal, *AT_REST
    )


def duplicates_items(job: Job, system: System) -> bool:
    """Return whether a `Queue` may get duplicates, which once could not arrive after it had looked empty."""
    constructs = (action.origin.construct for action in system.actions)
    return uses_library(job, "queue") and Construct.DUPLICATION in constructs


def duplicates_topic(job: Job, _: System) -> bool:
    """Return whether a spec has a `Topic` and the fault `duplicate`, which once did not apply to it."""
    return uses_library(job, "topic") and has_fault(job, "duplicate")


def may_starve_component(job: Job, system: System) -> bool:
    """Return whether liveness is checked while one role receives the messages of several components.

    The spec's own messages count as one more. Earlier versions let one of these starve the others.
    """
    component_of = {message.kind.name: message.instance for message in unchosen(job).messages}
    components_by_role = defaultdict[str, set[str]](set)
    for origin in (action.origin for action in system.actions if action.origin.receives):
        components_by_role[origin.role].add(component_of[origin.receives])
    has_shared_receiver = any(len(components) > 1 for components in components_by_role.values())
    return has_property(system, Temporal) and has_shared_receiver


def _may_defer_ghost(job: Job) -> bool:
    """Return whether code may update a ghost variable outside `atomic`, where it could be deferred."""
    files = list_own_files(job)
    words = [word for parsed in files for word in normalise(parsed.source.text).split()]
    ghosts = set()
    for position, word in enumerate(words):
        if word == "ghost":
            ghosts.update(words[position + 1 : position + 3])  # its name is one of these
    ghosts.discard(":")

    nodes = list_nodes(job)
    in_atomic = {
        id(part) for node in nodes if isinstance(node, ast.Atomic) for part in inside(node)
    }
    updates = (node for node in nodes if isinstance(node, ast.Assign | ast.CallStatement))
    deferred = (update for update in updates if id(update) not in in_atomic)
    return any(ghosts.intersection(normalise(update.span.text).split()) for update in deferred)


def has_transaction_effects(job: Job, _: System) -> bool:
    """Return whether a transaction may contain a ghost update, an event or a statement that fails.

    Earlier versions mishandled some of these.
    """
    words = list_words(job)
    has_faults = has_fault(job, *THROWING)
    has_transactions = uses_library(job, "database") or "transaction" in words
    return has_transactions and (has_faults or "history" in words or _may_defer_ghost(job))


def may_accept_stray_reply(job: Job, _: System) -> bool:
    """Return whether a `RemoteCall` may get a reply from a node that it has not called.

    Earlier versions accepted it. A client numbers its calls, so such a reply can have the right number
    only if the spec sends it itself, or a fault forges or alters it.
    """
    sends = (n for n in list_nodes(job) if isinstance(n, ast.Send | ast.Broadcast | ast.Reply))
    sends_reply = any("Reply" in normalise(node.span.text).split() for node in sends)
    return uses_library(job, "rpc") and (sends_reply or has_fault(job, BYZANTINE, CORRUPT))


def may_throw_in_consumer(job: Job, _: System) -> bool:
    """Return whether a consumer of a `Topic` may throw, which used to skip its `revoked` callback."""
    if "revoked" not in list_words(job):
        return False
    throws = any(isinstance(node, ast.ThrowStatement) for node in list_nodes(job))
    return uses_library(job, "topic") and (
        throws or uses_library(job, "database") or has_fault(job, *THROWING)
    )


def mutates_component(job: Job, _: System) -> bool:
    """Return whether `mutate` may strike a component, whose turned-off actions it once did not run."""
    return has_fault(job, MUTATE) and bool(unchosen(job).instances)


def may_miss_shared_step(job: Job, system: System) -> bool:
    """Return whether a `shared` step refers to a node, differs between roles, or may be named elsewhere.

    In earlier versions, such a step could stop with its nodes, or run unnoticed by properties.
    """
    shared_steps = [action for action in system.actions if action.origin.hosts]
    if any(param.name == HOST for action in shared_steps for param in action.params):
        return True
    words_that_name_steps = {"callback", "enabled", "by", "scenario", MUTATE}
    return bool(shared_steps) and not words_that_name_steps.isdisjoint(list_words(job))


def records_fault_occurrence(_: Job, system: System) -> bool:
    """Return whether the system records that a fault has occurred, as it does for `SLOW_TIMEOUTS`.

    Earlier versions could exclude a timeout although a fault had held up a wait in `serve`.
    """
    return any(variable.name == FAULT_OCCURRED.name for variable in system.variables)


def records_faults_of_replies(_: Job, system: System) -> bool:
    """Return whether a fault of a late reply can free a timeout under `SLOW_TIMEOUTS`."""
    return any(records_faults_of(system, calls.replies) for calls in system.private_calls)


def has_undefined_fault_of_reply(_: Job, system: System) -> bool:
    """Return whether the condition of a fault may have a range error for a late reply."""
    return any(has_undefined_fault(system, calls.replies) for calls in system.private_calls)


def may_block_server(job: Job, system: System) -> bool:
    """Return whether `on start` or two locks may block a server of a call that has a budget of timeouts."""
    if not records_fault_occurrence(job, system):
        return False
    nodes = list_nodes(job)
    has_start = any(isinstance(node, ast.Hook) and node.event == "start" for node in nodes)
    locks = [node for node in nodes if isinstance(node, ast.Lock)]
    return has_start or len(locks) > 1


def has_hidden_arm(job: Job, _: System) -> bool:
    """Return whether a component of the spec with a `hide` line may wait for a message or a timeout."""
    components = (node for node in list_nodes(job) if isinstance(node, ast.Component))
    for component in components:
        kinds = set(map(type, inside(component)))
        if ast.Hide in kinds and not kinds.isdisjoint(
            {ast.Receive, ast.Handler, ast.QuorumHandler}
        ):
            return True
    return False


def has_hidden_code(job: Job, _: System) -> bool:
    """Return whether a component of the spec has a `hide` line, which hides its procedures."""
    components = (node for node in list_nodes(job) if isinstance(node, ast.Component))
    members = (member for component in components for member in component.members)
    return any(isinstance(member, ast.Hide) for member in members)


def reads_call_numbers(job: Job, _: System) -> bool:
    """Return whether a spec can see the numbers of remote calls that are not declared `ENDLESS`.

    Earlier versions could turn `ENDLESS` on even so, which reuses the numbers.
    """
    program = unchosen(job)
    with_fresh_numbers = (one for one in program.call_instances if not one.is_endless)
    return any(is_number_visible(instance, program) for instance in with_fresh_numbers)


# ---------------------------------------------------------------- slow timeouts
# Recognises the specs in which earlier versions judged wrongly whether a remote call is only slow.


def may_lack_timeouts(job: Job, _: System) -> bool:
    """Return whether a fault could leave `serve` blocked, or a reply with the number of another call."""
    program = unchosen(job)
    if not limits_slow_timeouts(program):
        return False
    if not list_features(program).isdisjoint({"corrupt", "forging"}):
        return True
    instances = note_serve_waits(program).call_instances
    return any(instance.serve_waits is not ServeWaits.NEVER for instance in instances)


def may_have_extra_timeouts(job: Job, _: System) -> bool:
    """Return whether a server makes calls outside `serve`, or roles call each other.

    Earlier versions let calls to such a server time out without a cause, which could hide a deadlock.
    """
    program = unchosen(job)
    if not limits_slow_timeouts(program):
        return False
    servers = {role: _list_servers(program, role) for role in program.roles}
    for code in program.codes:
        is_server = any(code.role in called for called in servers.values())
        if is_server and servers[code.role] and len(code.processes) > 1:
            return True
    try:
        TopologicalSorter(servers).prepare()
    except CycleError:
        return True
    return False


def _list_servers(program: Program, client: Role) -> list[Role]:
    requests = (program.message(instance.request) for instance in program.call_instances)
    sent = [request for request in requests if can_be(request.sender, client)]
    return [role for role in program.roles if any(can_be(m.receiver, role) for m in sent)]
