"""Which aborts are voluntary (reference/events.md, "Aborts")."""

from functools import cache

from dsmc.frontend.syntax import ast
from dsmc.ir.ops import RangeError
from tests.reference import messages, paths, processes, updates
from tests.reference.dispatch import walk
from tests.reference.state import FAULT

ABORTS = ("abort", "cancel", "refuse")
_TRAFFIC = ast.Send | ast.Broadcast | ast.Reply | ast.Pattern | ast.Handler | ast.QuorumHandler
#: The statements through which a branch passes on the way to its first effect.
_PASSED = ast.Let | ast.Pick | ast.Require | ast.AwaitStatement | ast.Lock | ast.Atomic | ast.Either
_PASSED |= ast.IfStatement | ast.MatchStatement | ast.Loop | ast.WhileStatement | ast.Labelled
_PASSED |= ast.TryStatement | ast.Interruptible | ast.ThrowStatement | ast.ReturnStatement
_PASSED |= ast.Skip | ast.Emit | ast.Describe
_WAITS = ast.AwaitStatement | ast.Require | ast.Receive | ast.Lock | ast.TryStatement
_WAITS |= ast.Interruptible
_DECISIONS = ast.IfStatement | ast.MatchStatement | ast.WhileStatement | ast.ForStatement | ast.Pick


def enter_branches(run, either, context):
    """Yield a run for each branch. A "chosen" frame names the histories whose next abort is voluntary."""
    recorders = [one for one in run.spec.recorders.values() if one.checks_availability]
    known = {
        one.name: paths.Value(frozenset(), (one.value,)) for one in run.locals if one.is_constant
    }
    locals = {one.name: paths.Value(frozenset()) for one in run.locals} | known
    place = paths.Place(context.scope, context.role, locals, stored={})
    chosen = [[] for _ in either.branches]
    for recorder in (one for one in recorders if one.kind == "transactions"):
        aborting = [always_aborts(branch, place, recorder) for branch in either.branches]
        others = (b for b, aborts in zip(either.branches, aborting, strict=True) if not aborts)
        if any(aborting) and any(is_alternative(run, branch, context.scope) for branch in others):
            for own, aborts in zip(chosen, aborting, strict=True):
                own += [recorder.number] * aborts
    for branch, own in zip(either.branches, chosen, strict=True):
        after = run.fork().push("chosen", None, frozenset(own)) if own else run.fork()
        yield enter_branch(after, branch, context.scope)


def enter_branch(run, branch, scope):
    return run.push("label", None, processes.Mark(None, run.can_pause)).enter(branch, scope)


def is_alternative(run, branch, scope):
    """Can a branch go on, in a step that completes, and that changes the state if it is fair?"""
    if not can_go_on(run, branch, scope):
        return False
    ends = processes.advance(enter_branch(run.fork(offer=None, throws=False), branch, scope))
    return any(
        end.has_failed or end.state != run.origin or not run.enables
        for end in ends
        if not end.throws and (end.kind != FAULT or run.kind == FAULT)
    )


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


def is_local(run, recorder):
    """Is the run in a process or action that decides its transactions alone?"""
    frame = next((one for one in reversed(run.stack) if one.kind == "routine"), None)
    return bool(frame and frame.code) and id(frame.code.node) in list_local_routines(recorder)


@cache
def list_local_routines(recorder):
    """Return the ids of the syntax of the routines whose transactions are local."""
    spec = recorder.spec
    routines = [(role, one) for role in spec.roles for one in role.routines]
    if (
        spec.timers
        or spec.clocks
        or spec.monitors
        or any(form.network == "synchronous" for form in spec.messages)
        or any(updates.is_periodic(one) for _, one in routines)
        or any(isinstance(p, ast.TimeoutArm | ast.Sleep) for _, one in routines for p in one.parts)
    ):
        return set()
    shared = {
        paths.find_assigned(part, paths.Place(one.scope, None, {}))
        for one in (*spec.actions, *spec.inits)
        for part in walk(one.node)
    }
    uses = [Uses(role, one, recorder) for role, one in routines]
    return {
        id(own.routine.node)
        for own in uses
        if own.can_be_local
        and not own.tested & shared.union(*(other.assigned for other in uses if other is not own))
    }


class Uses:
    """The variables that a routine assigns, and those that it tests without reading them as data."""

    def __init__(self, role, routine, recorder):
        self.routine, self.recorder, node = routine, recorder, routine.node
        self.can_be_local = isinstance(node, ast.Process) or (
            isinstance(node, ast.Action) and not routine.threads
        )
        place = paths.Place(routine.scope, role, {}, stored={})
        heading = place.trace(getattr(node, "binders", None), getattr(node, "when", None))
        self.read, self.assigned = set(), set()
        #: For each condition, what it tests and what was read before it.
        self.conditions = [(set(heading), set())]
        paths.follow(node.body, place, frozenset(["reached"]), self.visit)
        self.can_be_local &= self.begins(node.body, place)
        for sources in [one for pair in self.conditions for one in pair] * len(place.stored):
            sources.update(*(place.stored.get(variable, ()) for variable in list(sources)))
        self.tested = set().union(*(tested - read for tested, read in self.conditions))

    def visit(self, node, place, facts):
        if not facts:
            return facts
        self.assigned.add(paths.find_assigned(node, place))
        if isinstance(node, _WAITS):
            self.can_be_local = False
        if isinstance(node, ast.Loop | ast.WhileStatement):
            self.can_be_local &= self.begins(node.body, place)
        if isinstance(node, _DECISIONS):
            self.conditions.append((set(place.trace(*paths.list_inputs(node))), set(self.read)))
        if place.find_event(node, self.recorder) == "read":
            self.read |= place.trace(*node.call.arguments)
        return facts

    def begins(self, block, place):
        events = set()

        def visit(node, place, facts):
            events.add(place.find_event(node, self.recorder))
            return facts

        paths.follow(block, place._replace(stored={}), frozenset(), visit)
        return "begin" in events


@cache
def uses_messages(spec):
    """Does some code send or receive a message?"""
    routines = (routine for role in spec.roles for routine in role.routines)
    return any(isinstance(part, _TRAFFIC) for one in routines for part in (one.node, *one.parts))
