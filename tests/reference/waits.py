"""`sleep` and `timeout after` (faults.md, "Time in sequential code").

While a thread waits in such a statement, a "countdown" frame below it has the ticks that are left.
"""

from dsmc.frontend.syntax import ast
from dsmc.ir.ops import RangeError
from tests.reference import scopes
from tests.reference.dispatch import STATEMENTS, Unsupported, walk
from tests.reference.expressions import Context, evaluate, list_parameters

# ---------------------------------------------------------------- what the text says


class Unknown(dict):
    """The locals, of which those that are not constant have no value."""

    def __getitem__(self, name):
        if (value := super().__getitem__(name)) is VARIES:
            raise Unsupported("the local is not constant")
        return value

    def __or__(self, other):
        return Unknown({**self, **other})


VARIES = object()


def compute(node, scope, known):
    """Return the value of a constant expression, or `VARIES`. `known` has locals, and maybe `self`."""
    own = known.get("self")
    if not own and any(isinstance(part, ast.OwnNode | ast.OtherNodes) for part in walk(node)):
        return VARIES
    free = (
        name for name in scopes.list_free_names(node) if not scope.find(name, own and own.group)
    )
    try:
        return evaluate(node, Context(scope, None, own, Unknown.fromkeys(free, VARIES) | known))
    except (Unsupported, RangeError):
        return VARIES


def decide(node, scope, known, entered=()):
    """Return True or False if the constant parts of a condition decide it, and otherwise None."""

    def decide_part(part):
        return decide(part, scope, known, entered)

    if node is None:
        return True
    if (value := compute(node, scope, known)) is not VARIES:
        return value
    match node:
        case ast.Negated(inner):
            return {True: False, False: True}.get(decide_part(inner))
        case ast.Binary(left, "implies", right):
            return decide_part(ast.Binary(ast.Negated(left), "or", right))
        case ast.Binary(left, "and" | "or" as word, right):
            values = [decide_part(left), decide_part(right)]
            if (word == "or") in values:
                return word == "or"
            return None if None in values else word == "and"
        case ast.Conditional(condition, yes, no):
            branches = {True: [yes], False: [no], None: [yes, no]}[decide_part(condition)]
            first, *others = map(decide_part, branches)
            return first if all(other == first for other in others) else None
        case ast.Quantified("forall" | "exists" as word, binders, body):
            bound = {name.text: VARIES for binder in binders for name in binder.names}
            if decide(body, scope, known | bound, entered) is (word == "forall"):
                return word == "forall"
        case ast.Call(ast.Name(name), arguments) if name.text not in entered:
            found = scope.find(name.text)
            if isinstance(found, scopes.Functions) and len(found) == 1:
                given = bind_arguments(list_parameters(found[0]), arguments, scope, known)
                return decide(found[0].node.body, found[0].scope, given, (*entered, name.text))
    return None


def compute_local(node, scope, known):
    """Return what is known of a local or a parameter with this value."""
    if (value := compute(node, scope, known)) is not VARIES:
        return value
    decided = decide(node, scope, known)
    return decided if isinstance(decided, bool) else VARIES


def bind_arguments(fields, arguments, scope, known):
    given = fields.name_arguments(arguments)
    return {"self": known.get("self")} | {
        one.name.text: compute_local(given[one.name.text], scope, known)
        if one.name.text in given
        else compute_local(one.default, fields.scope, {})
        for one in fields.parameters
    }


# ---------------------------------------------------------------- waiting


def is_off(run, arm, code):
    """Do the constants make the guard of a `timeout after` false?"""
    known = {local.name: local.value if local.is_constant else VARIES for local in run.locals}
    for name in scopes.list_names(arm.when) if arm.when else ():
        found = code.scope.find(name)
        if isinstance(found, scopes.Constant) and found in run.spec.misconfigured:
            known.setdefault(name, VARIES)
    return decide(arm.when, code.scope, known) is False


def list_durations(run, code):
    """Return the duration of each timed arm of a `receive`, by its position."""
    arms = ((n, arm) for n, arm in enumerate(code.node.arms) if getattr(arm, "after", None))
    return {number: arm.after for number, arm in arms if not is_off(run, arm, code)}


def get_countdown(run, code):
    """Return the ticks that are left of a statement that has begun to wait, or else None."""
    frame = run.stack[-1]
    return dict(frame.data) if (frame.kind, frame.code) == ("countdown", code) else None


def start_countdown(run, code, durations, context, results=()):
    """Take the step that starts the timers."""
    if run.offer:
        return []
    ticks = tuple((number, evaluate(node, context)) for number, node in durations.items())
    if any(left < 0 for _, left in ticks):
        raise RangeError("a negative duration")
    run.begin_wait()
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
