"""The law that `sleep` and `timeout after` mean their expansion into timers and deadlines.

The expansion is a state machine: a variable says where the process is, each statement is a `deadline`,
each arm that takes a message is a handler, and each duration is a `timer`.
"""

from __future__ import annotations

from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.trees import inside
from tests.support.common import TooLarge
from tests.support.laws.law import Law, compare_verdicts, skip
from tests.support.laws.subject import MAX_STATES, list_verdicts
from tests.support.meaning.lowered import Lowered
from tests.support.meaning.outcome import Outcome, compare_graphs
from tests.support.meaning.rewrites import edit_text, parse_text, replace_node
from tests.support.meaning.rules import map_valuations

PREFIX = "expanded_"
PLACE = f"{PREFIX}place"
_LONGEST = 100


class Inexpressible(Exception):
    """The expansion does not cover this code."""


class Machine:
    """The members that replace one process, whose statements become a `word`. It ends at point 0."""

    def __init__(self, word="deadline"):
        self.word, self.members, self.points = word, [], 0

    def add_point(self):
        self.points += 1
        return self.points

    def add_step(self, word, at, guard, code, target):
        condition = " and ".join([f"{PLACE} == {at}", *(f"({one})" for one in guard if one)])
        head = word if word.startswith("on ") else f"{word} {PREFIX}step{len(self.members)}"
        body = "; ".join([f"{PLACE} := {target}", *code])  # no crash falls after the effect
        self.members.append(f"{head} when {condition} {{ {body} }}")

    def add_block(self, block, after, at=None):
        """Return the point at which a block begins. That is `at`, if it is given."""
        for position, statement in reversed(list(enumerate(block.items))):
            point = at if at and position == 0 else self.add_point()
            self.add_statement(statement, point, after)
            after = point
        return after

    def add_statement(self, statement, at, after):
        match statement:
            case ast.Assign() | ast.Send() | ast.Broadcast():
                self.add_step(self.word, at, [], [statement.span.text], after)
            case ast.AwaitStatement(condition):
                self.add_step(self.word, at, [condition.span.text], [], after)
            case ast.IfStatement(condition, then, None | ast.Block() as orelse):
                test = condition.span.text
                self.add_step(self.word, at, [test], [], self.add_block(then, after))
                target = self.add_block(orelse, after) if orelse else after
                self.add_step(self.word, at, [f"not ({test})"], [], target)
            case ast.Loop(body) if len(body.items) > 1:
                self.add_block(body, at, at)
            case ast.Sleep(duration):
                self.add_wait([ast.TimeoutArm(ast.Block(()), None, duration)], at, after)
            case ast.Receive(arms):
                self.add_wait(arms, at, after)
            case _:
                raise Inexpressible

    def add_wait(self, arms, at, after):
        timers = {n: f"{PREFIX}timer{at}_{n}" for n, arm in enumerate(arms) if _get_duration(arm)}
        self.members += [f"timer {name}: 0..{_LONGEST}" for name in timers.values()]
        if timers:
            starts = [f"{name} := {arms[n].after.span.text}" for n, name in timers.items()]
            self.add_step(self.word, at, [], starts, at := self.add_point())
        resets = [f"{name} := 0" for name in timers.values()]
        for number, arm in enumerate(arms):
            guard = [arm.when and arm.when.span.text]
            if number in timers:
                word, guard = self.word, [f"{timers[number]} == 0", *guard]
            elif isinstance(arm, ast.TimeoutArm):
                word = "timeout"
            elif isinstance(arm, ast.MessageArm) and not (arm.pattern.arguments or arm.sender):
                word = f"on {arm.pattern.message}"
            else:
                raise Inexpressible
            self.add_step(word, at, guard, resets, self.add_block(arm.body, after))


def _get_duration(node):
    return node.duration if isinstance(node, ast.Sleep) else getattr(node, "after", None)


def expand_waits(text):
    """Return the text with a state machine in place of each punctual process, or None."""
    nodes, edits = list(inside(parse_text(text))), []
    if any(isinstance(node, ast.Procedure | ast.Use | ast.ImportFile) for node in nodes):
        return None
    for role in (node for node in nodes if isinstance(node, ast.Role)):
        timed = [one for one in role.members if any(map(_get_duration, inside(one)))]
        if len(timed) > 1 or any(not isinstance(one, ast.Process) or one.count for one in timed):
            return None
        if any([word.is_punctual for word in one.punctuality] != [True] for one in timed):
            return None
        if timed and any(isinstance(one, ast.Hook) for one in role.members):
            return None  # time waits for `on start` only while a deadline is due
        for process in timed:
            machine = Machine()
            try:
                first = machine.add_block(process.body, 0)
            except Inexpressible:
                return None
            place = f"var {PLACE}: 0..{machine.points} = {first}"
            edits.append(replace_node(process, "\n".join([place, *machine.members])))
    return edit_text(text, edits) if edits else None


def _hide_control(valuation):
    return frozenset(
        (name, value)
        for name, value in valuation
        if PREFIX not in name and not name.endswith((".at", ".finished"))
    )


def compare_with_machine(subject, text):
    """Compare the verdicts with those of a text in which a state machine replaces a process.

    Deadlock is left out: a process that has ended is not blocked, and a state machine has no end.
    """
    expected = list_verdicts(subject.check(text))
    names = (name for name in subject.verdicts if name in expected and name != "no_deadlock")
    yield from compare_verdicts({name: expected[name] for name in names}, subject.verdicts)


def compare_with_expansion(subject, _):
    """Both have the same valuations, steps and verdicts."""
    text = expand_waits(subject.text)
    if text is None or ".finished" in text or "scenario" in text or " by action" in text:
        return
    try:
        lowered = [Lowered(subject.load(one), MAX_STATES) for one in (subject.text, text)]
        graphs = [map_valuations(one.graph, _hide_control) for one in lowered]
    except TooLarge:
        yield skip("too large")
        return
    if not any(action.origin.holds_time for action in lowered[0].system.actions):
        return  # constants turn the forms off
    # A crash can interrupt a handler after the receipt. In a process, these are two steps.
    is_cut = any(action.origin.is_interrupted for action in lowered[1].system.actions)
    parts = ("initial", "reachable", "quiescent", *(() if is_cut else ("steps",)))
    yield Outcome(tuple(compare_graphs({"the spec": graphs[0], "its expansion": graphs[1]}, parts)))
    yield from compare_with_machine(subject, text)


LAWS = (
    Law(
        "expanded-waits",
        "`sleep` and `timeout after` behave like their expansion into timers.",
        compare_with_expansion,
        rate=4.0,
    ),
)
