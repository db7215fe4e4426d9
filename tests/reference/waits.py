"""`sleep`, `timeout after` and punctual threads (faults.md, "Time in sequential code").

While a thread waits in such a statement, a "countdown" frame below it has the ticks that are left.
"""

from dsmc.frontend.syntax import ast
from dsmc.ir.ops import RangeError
from tests.reference import processes, scopes
from tests.reference.dispatch import STATEMENTS, Unsupported, list_children, walk
from tests.reference.expressions import Context, ReadsState, evaluate
from tests.reference.state import Event

# ---------------------------------------------------------------- what the text says


def compute(node, scope, known):
    """Return the value of a constant expression, or None. `known` has the constant locals."""
    if any(isinstance(part, ast.OwnNode | ast.OtherNodes) for part in walk(node)):
        return None
    if any(name not in known and not scope.find(name) for name in scopes.list_free_names(node)):
        return None
    try:
        return evaluate(node, Context(scope, None, None, known))
    except (Unsupported, RangeError, ReadsState):
        return None


def decide(node, value_of):
    """Return True or False if the constant parts of a condition decide it."""
    match node:
        case None:
            return True
        case ast.Negated(inner):
            return {True: False, False: True}.get(decide(inner, value_of))
        case ast.Binary(left, "and" | "or" as word, right):
            values = [decide(left, value_of), decide(right, value_of)]
            if (word == "or") in values:
                return word == "or"
            return None if None in values else word == "and"
    return value_of(node)


def is_punctual(node, scope, role, known):
    """Has some code, or a procedure that it calls, a timed wait that the constants do not turn off?"""

    def value_of(part):
        return compute(part, scope, known)

    parts = list(list_children(node))
    match node:
        case ast.Sleep():
            return True
        case ast.Block(items):
            for item in items:
                if is_punctual(item, scope, role, known):
                    return True
                if isinstance(item, ast.Let) and len(item.names) == 1:
                    known = bind(known, {item.names[0].text: value_of(item.value)})
            return False
        case ast.IfStatement(condition, then, orelse):
            parts = {True: [then], False: [orelse], None: parts}[decide(condition, value_of)]
        case ast.TimeoutArm() | ast.MessageArm() | ast.Collect():
            if decide(node.when, value_of) is False:
                return False
            if getattr(node, "after", None):
                return True
        case ast.Call(function, arguments):
            callee = scope.resolve(function, role)
            if isinstance(callee, scopes.Procedure) and callee.body:
                given = callee.fields.name_arguments(arguments)
                values = (
                    value_of(given[one.name.text])
                    if one.name.text in given
                    else compute(one.default, callee.scope, {})
                    for one in callee.fields.parameters
                )
                inner = bind({}, dict(zip(callee.names, values, strict=True)))
                if is_punctual(callee.body.node, callee.body.scope, role, inner):
                    return True
    return any(is_punctual(part, scope, role, known) for part in parts if part)


def bind(known, values):
    return known | {name: value for name, value in values.items() if value is not None}


def list_punctual(role):
    """Return the numbers of a role's punctual threads. The `on start` hooks share one thread."""
    starts = role.list_hooks("start")
    return {
        number
        for number, (routine, _) in enumerate(role.threads)
        for one in (starts if routine in starts else [routine])
        if any(isinstance(part, ast.Sleep | ast.TimeoutArm) for part in one.parts)
        and is_punctual(one.body.node, one.scope, role, {})
    }


# ---------------------------------------------------------------- waiting


def is_off(run, arm, code):
    """Do the constants make the guard of a `timeout after` false?"""

    def value_of(part):
        names = scopes.list_names(part)
        may_differ = any(code.scope.find(name) in run.spec.misconfigured for name in names)
        if may_differ or not processes.is_constant(run, code, part):
            return None
        return evaluate(part, run.make_context(code.scope))

    return decide(arm.when, value_of) is False


def list_durations(run, code):
    """Return the duration of each timed arm of a `receive`, by its position."""
    arms = ((n, arm) for n, arm in enumerate(code.node.arms) if getattr(arm, "after", None))
    return {number: arm.after for number, arm in arms if not is_off(run, arm, code)}


def get_countdown(run, code):
    """Return the ticks that are left of a statement that has begun to wait, or else None."""
    frame = run.stack[-1]
    return dict(frame.data) if (frame.kind, frame.code) == ("countdown", code) else None


def start_countdown(run, code, durations, context, results=()):
    """Take the step that starts the timers. Control stays at the labels inside the innermost `either`."""
    if run.offer:
        return []
    ticks = tuple((number, evaluate(node, context)) for number, node in durations.items())
    if any(left < 0 for _, left in ticks):
        raise RangeError("a negative duration")
    is_inside, run.has_acted = True, True
    for position, frame in reversed(list(enumerate(run.stack))):
        if frame.kind == "label" and frame.data.is_fresh:
            run.note(Event("label", run.node, frame.data.name))
            is_inside &= frame.data.name is not None
            run.set_mark(position, is_fresh=is_inside)
    return [run.push("countdown", code, ticks).push("statement", code, results)]


def run_sleep(run, code, context, results):
    left = get_countdown(run, code)
    if left is None:
        return start_countdown(run, code, {0: code.node.duration}, context, results)
    if left[0] or run.offer:
        return []
    run.pop()
    return [run.act()]


STATEMENTS[ast.Sleep] = run_sleep


def count_down(state, node):
    """Subtract a tick from all that the threads of a node wait for."""

    def tick(frame):
        if frame.kind != "countdown":
            return frame
        return frame._replace(data=tuple((arm, max(left - 1, 0)) for arm, left in frame.data))

    threads = (one and (tuple(map(tick, one[0])), one[1]) for one in state.of(node).threads)
    return state.change(node, threads=tuple(threads))
