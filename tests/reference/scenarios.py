"""Scenarios (properties.md): does some run follow a script?"""

from dsmc.frontend.syntax import ast
from dsmc.ir import faults as table
from dsmc.ir.ops import RangeError
from tests.reference import expressions, faults, scopes
from tests.reference.dispatch import PROPERTIES, SCENARIO_STEPS, Unsupported
from tests.reference.expressions import Context, evaluate
from tests.reference.graph import Graph
from tests.reference.state import Event


def split_path(path, scope):
    """Return the nodes with which a path begins, or None, and the dotted name that follows."""
    words = [str(item.value) if isinstance(item, ast.Number) else item.text for item in path.items]
    for end in range(1, len(words) + 1):
        if isinstance(role := scope.find(".".join(words[:end])), scopes.Role):
            if end < len(words) and words[end].isdigit():
                return [role.values[int(words[end]) - 1]], ".".join(words[end + 1 :])
            return role.values, ".".join(words[end:])
    return None, ".".join(words)


def is_among(node, path, scope):
    return path is None or node in split_path(path, scope)[0]


def is_message(event, name, arguments, context):
    form = context.scope.find(name)
    is_named = getattr(event.name, "form", None) is form
    return is_named and expressions.fits(
        form.fields.names, event.name[1:], arguments or (), context
    )


@SCENARIO_STEPS(ast.TakesAction)
def matches_action(line, event, part, context):
    nodes, name = split_path(line.path, context.scope)
    if nodes is not None and event.node not in nodes:
        return False
    if event.kind != "action":
        return event.kind == name == "start"
    scope = event.node.group.scope if nodes else context.scope
    names = [name.text for binder in event.name.node.binders for name in binder.names]
    is_named = event.name.name in scope.qualify(name)
    return is_named and expressions.fits(names, event.detail, line.arguments or (), context)


@SCENARIO_STEPS(ast.TakesMessage)
def matches_receipt(line, event, part, context):
    if not is_among(event.node, line.path, context.scope):
        return False
    return (
        event.kind == "on"
        and is_among(event.detail, line.sender, context.scope)
        and is_message(event, line.pattern.message, line.pattern.arguments, context)
    )


@SCENARIO_STEPS(ast.TakesStep)
def matches_step(line, event, part, context):
    if event.kind != "step" or not is_among(event.node, line.path, context.scope):
        return False
    labels = {other.name for other in part if other.kind == "label"}
    return line.label is None or bool(labels & event.node.group.scope.qualify(line.label.text))


def names_message(line):
    form = table.FAULTS.get(line.fault)
    return form is not None and form.takes is table.Takes.MESSAGE


@SCENARIO_STEPS(ast.TakesFault)
def matches_fault(line, event, part, context):
    if line.fault not in (*table.FAULTS, *table.REACTIONS, "fault", "tick"):
        raise Unsupported(f"the scenario step {line.fault}")
    if event.kind != line.fault:
        return False
    if not names_message(line):
        return event.node is None or is_among(event.node, line.path, context.scope)
    if isinstance(event.name, scopes.Namespace):
        return event.name is context.scope.find(split_path(line.path, context.scope)[1])
    return (
        is_message(event, split_path(line.path, context.scope)[1], line.arguments, context)
        and is_among(event.detail, line.sender, context.scope)
        and is_among(event.node, line.to, context.scope)
    )


@SCENARIO_STEPS(ast.TakesHeal)
def matches_heal(line, event, part, context):
    return event.kind == "heal"


@SCENARIO_STEPS(ast.TakesPartition)
def matches_partition(line, event, part, context):
    if event.kind != "partition":
        return False
    groups, cut = faults.list_groups(line.groups, context.scope), event.name
    if context.locals["<impossible>"]:  # unlisted nodes may be on either side
        listed = set().union(*groups)
        cut = frozenset(pair for pair in cut if listed.issuperset(pair))
    clauses = faults.list_clauses(context.scope.spec, "partition", "flap")
    return any(cut == faults.separate(groups, "asymmetric" in c.modifiers) for c in clauses)


@SCENARIO_STEPS(ast.Expects, ast.AnySteps)
def matches_nothing(line, event, part, context):
    """These lines are no steps: see `Script.skip`."""
    return False


class Script:
    """A scenario as an automaton whose state is the number of the next line."""

    def __init__(self, code):
        self.lines = code.node.steps
        self.context = Context(code.scope, locals={"<impossible>": code.node.impossible})
        #: The `expect` lines that have been undefined, and those that have been defined.
        self.undefined, self.defined = set(), set()

    def skip(self, position, state):
        """Yield the lines that can be next, without a step."""
        yield position
        match self.lines[position] if position < len(self.lines) else None:
            case ast.AnySteps():
                yield from self.skip(position + 1, state)
            case ast.Expects(condition) if self.is_true(condition, position, state):
                yield from self.skip(position + 1, state)
            case ast.TakesFault("duplicate") as line if self.finds_copy(line, "duplicate", state):
                yield from self.skip(position + 1, state)
            case ast.TakesFault("lose") as line if self.may_lose_copy(line, position, state):
                yield from self.skip(position + 1, state)

    def is_true(self, condition, position, state):
        try:
            value = evaluate(condition, self.context._replace(state=state))
        except RangeError:
            self.undefined.add(position)
            return False
        self.defined.add(position)
        return value

    def finds_copy(self, line, kind, state):
        """Is a message that the line names in flight, under unlimited duplication?"""
        spec = self.context.scope.spec
        copied = (one for one in state.network if faults.is_duplicated_freely(spec, one))
        return any(self.matches(line, faults.describe(kind, one), state) for one in copied)

    def may_lose_copy(self, line, position, state):
        is_copied = any(
            isinstance(earlier, ast.AnySteps) or getattr(earlier, "fault", "") == "duplicate"
            for earlier in self.lines[:position]
        )
        can_lose = faults.list_clauses(self.context.scope.spec, "lose")
        return is_copied and can_lose and self.finds_copy(line, "lose", state)

    def matches(self, line, part, state):
        context = self.context._replace(state=state)
        return any(SCENARIO_STEPS[type(line)](line, event, part, context) for event in part)

    def is_gap(self, position):
        return 0 <= position < len(self.lines) and isinstance(self.lines[position], ast.AnySteps)

    def follow(self, position, step, before):
        """Return the lines that can be next after a step. Lines may match its parts in turn."""
        if position == len(self.lines):
            return set()
        if self.is_gap(position):
            return {position}
        is_crash = getattr(self.lines[position], "fault", "") in ("crash", "outage")
        first = step.parts[:1] if is_crash and not self.is_gap(position - 1) else step.parts
        # Pairs of the next line, and the number of parts that lie behind.
        reached = [
            (position + 1, count)
            for count, part in enumerate(first, 1)
            if self.matches(self.lines[position], part, before)
        ]
        found, required = set(), count_required_parts(step)
        for start, behind in reached:
            ahead = set(self.skip(start, step.state))
            is_any_fault = getattr(self.lines[start - 1], "fault", "") == "fault"
            found |= (
                {start} if behind >= required or is_any_fault else {*filter(self.is_gap, ahead)}
            )
            reached += [
                (later + 1, count)
                for later in ahead - {len(self.lines)}
                for count, part in enumerate(step.parts[behind:], behind + 1)
                if self.matches(self.lines[later], part, before)
            ]
        return found


def count_required_parts(step):
    """Return how many parts a script must cover: all up to a crash of the node that takes the step."""
    crashes = {Event("crash", event.node) for part in step.parts[:1] for event in part}
    return max((n for n, part in enumerate(step.parts, 1) if crashes.intersection(part)), default=0)


@PROPERTIES(ast.Scenario)
def check_scenario(graph, code):
    if graph.outside:
        graph = Graph(graph.spec, graph.max_states, is_constrained=False)
    script, is_cut_short = Script(code), False
    pending, seen = [(number, 0) for number in graph.initial], set()
    while pending:
        number, start = pending.pop()
        state = graph.states[number]
        for position in script.skip(start, state):
            if position == len(script.lines):
                return "violated" if code.node.impossible else "reachable"
            if (number, position) not in seen:
                seen.add((number, position))
                for step, target in graph.steps[number]:
                    lines = script.follow(position, step._replace(state=step.state or state), state)
                    if target is None:
                        is_cut_short |= bool(lines)
                    else:
                        pending += [(target, line) for line in lines]
    if is_cut_short or graph.lacks_initial:  # by a range error
        return "unknown"
    if not code.node.impossible:
        return "unreachable"
    return "unknown" if script.undefined - script.defined else "holds"
