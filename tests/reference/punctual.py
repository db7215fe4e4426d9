"""Which threads are punctual (semantics.md, "Time"): declared, or able to reach a timed wait."""

from typing import Any, NamedTuple

from dsmc.frontend.syntax import ast
from tests.reference import patterns, processes, scopes
from tests.reference.dispatch import walk
from tests.reference.expressions import Context, select_arm
from tests.reference.paths import JUMPS, NEXT
from tests.reference.values import list_elements
from tests.reference.waits import VARIES, bind_arguments, compute, compute_local, decide

MOST_CASES = 64
#: The end of a path that reaches a timed wait. The other ends are those of `paths`.
WAITS = "waits"
_STEPS = ast.Assign | ast.Send | ast.Broadcast | ast.Reply | ast.Sync | ast.Atomic | ast.Lock
_STEPS |= ast.AwaitStatement | ast.Require | ast.Receive | ast.Sleep


class Place(NamedTuple):
    """Where a statement stands. `known` has `self` and the locals."""

    scope: Any
    known: dict
    cases: int = MOST_CASES
    #: Whether the `or` block of a `try` may take the place of a step.
    is_interruptible: bool = False

    def bind(self, values):
        return self._replace(known=self.known | values)

    def decide(self, condition):
        return decide(condition, self.scope, self.known)

    def list_cases(self, binder):
        """Return a place for each value of a `for` or `pick`."""
        domain = compute(binder.domain, self.scope, self.known)
        if domain is VARIES or len(values := list_elements(domain)) > self.cases:
            values = [VARIES]
        shared = self._replace(cases=self.cases // max(len(values), 1))
        return [shared.bind({binder.name.text: value}) for value in values]

    def list_calls(self, node):
        """Yield the body of each procedure that a statement calls, and its place."""
        for call, callee in processes.list_calls(self.scope.locate(node), self.known["self"]):
            if callee.body:
                given = bind_arguments(callee.fields, call.arguments, self.scope, self.known)
                yield callee.body.node, self._replace(scope=callee.body.scope, known=given)


def list_punctual(role):
    """Return the numbers of a role's punctual threads. The `on start` hooks share one thread."""
    starts = role.list_hooks("start")
    return {
        number
        for number, (routine, _) in enumerate(role.threads)
        if is_punctual(starts if routine in starts else [routine], role)
    }


def is_punctual(routines, role):
    """Is the thread of some routines punctual? The handlers of their callbacks may declare it too."""
    called = (p for one in routines for p in scopes.list_reached(one.body, role)[1])
    declarers = (*(one.node for one in routines), *called)
    if declared := [one.is_punctual for code in declarers for one in code.punctuality]:
        return all(declared)
    return any(
        WAITS in follow(one.node.body, place)
        for one in routines
        if any(isinstance(part, ast.Sleep | ast.TimeoutArm) for part in one.parts)
        for place in list_starts(one, role)
    )


def leads_to_fault(node, place):
    """Is it an `emit fault`, or a block or a call that has one outside all branches and loops?"""
    match node:
        case None:
            return False
        case ast.Describe(word=ast.Ident("fault")):
            return True
        case ast.Block(items):
            return any(leads_to_fault(item, place) for item in items)
        case ast.Atomic(inner) | ast.Labelled(_, inner):
            return leads_to_fault(inner, place)
    return any(leads_to_fault(body, inner) for body, inner in place.list_calls(node))


def list_starts(routine, role):
    """Return the place at which each thread of a routine begins, unless its guard is false."""
    node, places = routine.node, [Place(routine.scope, {"self": one}) for one in role.values]
    if isinstance(node, ast.Process) and node.count:
        numbers = [number for one, number in role.threads if one is routine]
        places = [place.bind({node.name.text: n}) for place in places for n in numbers]
    return [place for place in places if allows(getattr(node, "when", None), node.body, place)]


def allows(condition, block, place):
    """May a block with a condition be entered? The condition of a fault may hold a budget."""
    return place.decide(condition) is not False or leads_to_fault(block, place)


def follow(node, place):
    """Return the ends of the paths through a statement."""
    if node is None:
        return {NEXT}
    if isinstance(node, ast.Block):
        return follow_items(node.items, place)
    ends = {("throw", None)} if place.is_interruptible and isinstance(node, _STEPS) else set()
    for body, inner in place.list_calls(node):
        ends = (ends - {NEXT}) | land(follow(body, inner), "return")
        if NEXT not in ends:
            return ends
    return (ends - {NEXT}) | follow_parts(node, place)


def land(ends, jump):
    return {NEXT if end == jump else end for end in ends}


def follow_items(items, place):
    ends = set()
    for position, item in enumerate(items):
        is_guard = isinstance(item, ast.Require | ast.AwaitStatement | ast.Pick)
        if is_guard and leads_to_fault(ast.Block(items[position + 1 :]), place):
            place = place.bind({item.name.text: VARIES} if isinstance(item, ast.Pick) else {})
            continue
        own = follow(item, place)
        ends |= own - {NEXT}
        if NEXT not in own:
            return ends
        match item:
            case ast.Let(names, value):
                value = compute_local(value, place.scope, place.known)
                varying = dict.fromkeys(patterns.list_names(names), VARIES)
                place = place.bind(
                    varying if value is VARIES else dict(patterns.unpack(names, value))
                )
            case ast.Pick(where=where):
                cases = (one for one in place.list_cases(item) if one.decide(where) is not False)
                return ends.union(*(follow_items(items[position + 1 :], one) for one in cases))
    return ends | {NEXT}


def follow_parts(node, place):
    def follow_all(parts):
        return set().union(*(follow(part, place) for part in parts))

    match node:
        case ast.Sleep():
            return {WAITS, NEXT}
        case ast.ThrowStatement(error):
            return {("throw", error and place.scope.resolve(error))}
        case ast.Require(condition) | ast.AwaitStatement(condition):
            return set() if place.decide(condition) is False else {NEXT}
        case ast.IfStatement(condition, then, orelse):
            taken = {True: [then], False: [orelse], None: [then, orelse]}
            is_free = leads_to_fault(then, place) or leads_to_fault(orelse, place)
            return follow_all(taken[None if is_free else place.decide(condition)])
        case ast.Either(branches):
            return follow_all(branches)
        case ast.MatchStatement(subject, arms):
            if (value := compute(subject, place.scope, place.known)) is VARIES:
                return follow_all(arm.body for arm in arms)
            arm, bound = select_arm(arms, value, Context(place.scope, None, None, place.known))
            return follow(arm.body, place.bind(bound))
        case ast.Receive(arms):
            arms = [arm for arm in arms if allows(arm.when, arm.body, place)]
            timed = {WAITS for arm in arms if getattr(arm, "after", None)}
            return timed | follow_all(arm.body for arm in arms)
        case ast.ForStatement(name, _, _, body) if leads_to_fault(body, place):
            return land({NEXT} | follow(body, place.bind({name.text: VARIES})), "break")
        case ast.WhileStatement(_, body) if leads_to_fault(body, place):
            return land({NEXT} | follow(body, place), "break")
        case ast.ForStatement(_, _, where, body):
            cases = (one for one in place.list_cases(node) if one.decide(where) is not False)
            return land({NEXT}.union(*(follow(body, one) for one in cases)), "break")
        case ast.Loop() | ast.WhileStatement():
            repeats = place.decide(getattr(node, "condition", None))
            ends = set() if repeats is False else follow(node.body, place) - {NEXT}
            return land(ends, "break") | (set() if repeats else {NEXT})
        case ast.TryStatement():
            return follow_try(node, place)
        case ast.Interruptible(body, interrupt):
            is_allowed = place.is_interruptible or bool(follow(interrupt, place))
            return follow(body, place._replace(is_interruptible=is_allowed))
        case ast.Atomic(body):
            return follow(body, place._replace(is_interruptible=False))
        case ast.Labelled(_, inner) | ast.Lock(body=inner):
            return follow(inner, place)
    return {JUMPS.get(type(node), NEXT)}


def follow_try(node, place):
    ends, code = follow(node.body, place), place.scope.locate(node)
    caught = {end: code.find_handler(end[1]) for end in ends if isinstance(end, tuple)}
    handlers = list(caught.values())
    if may_fail(node.body, place.scope, place.known["self"].group):
        handlers = [*(arm.body for arm in node.catches), node.handler]
    ends = {end for end in ends if not caught.get(end)}
    return ends.union(*(follow(handler, place) for handler in handlers if handler))


def may_fail(node, scope, role):
    """Has some code, or a procedure that it calls, a label or a component's failure?"""
    for part in walk(node):
        if isinstance(part, ast.Labelled) or (isinstance(part, ast.Describe) and part.word):
            return True
        callee = scope.resolve(part.function, role) if isinstance(part, ast.Call) else None
        body = isinstance(callee, scopes.Procedure) and callee.body
        if body and may_fail(body.node, body.scope, role):
            return True
    return False
