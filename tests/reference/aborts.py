"""Which aborts are voluntary (guarantees.md, "Aborts")."""

from functools import cache

from dsmc.frontend.syntax import ast
from dsmc.ir.ops import RangeError
from tests.reference import faults, messages, paths, processes
from tests.reference.dispatch import walk

ABORTS = ("abort", "cancel", "refuse")
_WAITS = ast.Require | ast.AwaitStatement | ast.Pick | ast.Lock | ast.Receive
#: The statements through which a branch passes on the way to its first effect.
_PASSED = ast.Let | ast.Pick | ast.Require | ast.AwaitStatement | ast.Lock | ast.Atomic | ast.Either
_PASSED |= ast.IfStatement | ast.MatchStatement | ast.Loop | ast.WhileStatement | ast.Labelled
_PASSED |= ast.TryStatement | ast.Interruptible | ast.ThrowStatement | ast.ReturnStatement
_PASSED |= ast.Skip | ast.Emit | ast.Describe


def enter_branches(run, either, context):
    """Yield a run for each branch. A "chosen" frame names the histories whose next abort is voluntary."""
    recorders = [one for one in run.spec.recorders.values() if one.checks_availability]
    known = {
        one.name: paths.Value(frozenset(), (one.value,)) for one in run.locals if one.is_constant
    }
    locals = {one.name: paths.Value(frozenset()) for one in run.locals} | known
    place = paths.Place(context.scope, context.role, locals, stored={})
    chosen = [[] for _ in either.branches]
    for recorder in (one for one in recorders if one.kind == "transactions" and run.node):
        aborting = [always_aborts(branch, place, recorder) for branch in either.branches]
        others = (b for b, aborts in zip(either.branches, aborting, strict=True) if not aborts)
        if any(aborting) and any(can_go_on(run, branch, context.scope) for branch in others):
            for own, aborts in zip(chosen, aborting, strict=True):
                own += [recorder.number] * aborts
    for branch, own in zip(either.branches, chosen, strict=True):
        after = run.fork().push("chosen", None, frozenset(own)) if own else run.fork()
        after.push("label", None, processes.Mark(None, run.can_pause))
        yield after.enter(branch, context.scope)


def always_aborts(branch, place, recorder):
    def visit(node, place, facts):
        event = place.find_event(node, recorder)
        outcome = "abort" if event in ABORTS else "commit" if event == "commit" else "pending"
        return frozenset(outcome if fact == "pending" else fact for fact in facts)

    outcomes = paths.follow(branch, place, frozenset(["pending"]), visit)
    return frozenset().union(*outcomes.values()) == {"abort"}


def can_go_on(run, branch, scope):
    """Can a branch reach its first effect, or complete it if it is atomic, without a message or a fault?"""
    start = run.fork(stack=(), offer=None).push("routine")
    pending = [(start if run.can_pause else start.push("atomic")).enter(branch, scope)]
    while pending:
        probe = pending.pop()
        frame = probe.pop()
        if frame.kind in ("routine", "lock") or (
            frame.kind in ("atomic", "loop") and probe.can_pause
        ):
            return True
        try:
            if frame.kind != "statement":
                pending += processes.FRAMES[frame.kind](probe, frame)
            elif isinstance(frame.code.node, ast.Receive):
                context = probe.make_context(frame.code.scope)
                timeouts = (a for a in frame.code.node.arms if isinstance(a, ast.TimeoutArm))
                if any(messages.passes(arm.when, context, {}) for arm in timeouts):
                    return True
            elif probe.can_pause and not is_passed(frame.code, probe.node):
                return True
            else:
                pending += processes.run_statement(probe, frame)
        except RangeError:
            return True
    return False


def is_passed(code, node):
    is_call = isinstance(code.node, ast.CallStatement) and processes.list_calls(code, node)
    return is_call or isinstance(code.node, _PASSED)


def take_choice(run, recorder):
    """Return whether the run has chosen the abort that it records. A choice covers one abort."""
    frames = [f for f in run.stack if f.kind == "chosen" and recorder.number in f.data]
    run.stack = tuple(
        frame._replace(data=frame.data - {recorder.number}) if frame in frames else frame
        for frame in run.stack
    )
    return bool(frames)


@cache
def can_notice_partition(spec):
    """Is there a timeout, a timer, a detector, a synchronous message, or a thread that can give up?"""
    routines = [(role, routine) for role in spec.roles for routine in role.routines]
    return bool(
        spec.timers
        or spec.clocks
        or spec.monitors
        or any(form.network == "synchronous" for form in spec.messages)
        or any(is_periodic(routine) for _, routine in routines)
        or any(routine.threads and can_give_up(role, routine) for role, routine in routines)
    )


def is_periodic(routine):
    fairness = getattr(routine.node, "fairness", None)
    return isinstance(routine.node, ast.Timeout) or fairness in ("fair", "strong fair")


def can_give_up(role, routine):
    if any(isinstance(p, ast.TimeoutArm | ast.Sleep | ast.Interruptible) for p in routine.parts):
        return True
    found, atomic = [], set()

    def visit(node, place, facts):
        if isinstance(node, ast.Atomic):
            atomic.update(map(id, walk(node)))
        elif isinstance(node, ast.Labelled):
            found.append(
                faults.list_label_clauses(place.scope.spec, place.scope.prefix + node.label)
            )
        elif isinstance(node, ast.Either):
            is_atomic = not atomic.isdisjoint((*place.calls, id(node)))
            found.extend(may_wait(branch, place, is_atomic) for branch in node.branches)
        return facts

    paths.follow(
        routine.node.body, paths.Place(routine.scope, role, {}, stored={}), frozenset(), visit
    )
    return any(found)


def may_wait(branch, place, is_atomic):
    """Does some path through a branch meet a wait before its first effect?"""
    found = []

    def visit(node, place, facts):
        found.append(bool(facts) and isinstance(node, _WAITS))
        if is_atomic:
            return facts
        if facts and isinstance(node, ast.Atomic):
            found.append(may_wait(node.body, place, True))
            return frozenset()
        return facts if is_passed(place.scope.locate(node), place.role.values[0]) else frozenset()

    paths.follow(branch, place, frozenset(["before any effect"]), visit)
    return any(found)
