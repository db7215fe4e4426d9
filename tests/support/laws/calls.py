"""The laws of `RemoteCall`: what `ENDLESS`, `TIMEOUT`, `DELAY` and `SLOW_TIMEOUTS` mean.

Reused numbers give the runs of fresh ones. A timed call means hand-written messages with a counter, a
`timer` and deadlines. Both laws need a bounded number of calls. A budget of timeouts only removes runs.
"""

from __future__ import annotations

import re
from collections import Counter

from dsmc import Mistakes
from dsmc.checker.api import program_of
from dsmc.frontend.call_numbers import is_number_visible
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.trees import inside
from dsmc.ir.system import Invariant, Reachable, Transition
from tests.support.common import TooLarge
from tests.support.laws.law import Law, compare_verdicts, skip
from tests.support.laws.subject import MAX_STATES, list_verdicts
from tests.support.laws.waits import PLACE, PREFIX, Inexpressible, Machine, compare_with_machine
from tests.support.meaning.lowered import Lowered
from tests.support.meaning.outcome import Outcome, compare_graphs, describe_rejection
from tests.support.meaning.rewrites import edit_text, parse_text, replace_node
from tests.support.meaning.rules import map_valuations

#: The calls of a client for which the laws are tried.
_CALLS = 6


def list_instances(subject):
    """Return the `use` lines of `RemoteCall` at the top level."""
    uses = (item for item in subject.syntax.items if isinstance(item, ast.Use))
    return [use for use in uses if use.component.text == "RemoteCall"]


def list_untimed(subject):
    """Return the instances that may have a budget of timeouts."""
    timed = {call.name for call in program_of(subject.job).call_instances if call.is_timed}
    return [use for use in list_instances(subject) if use.name.text not in timed]


def _list_renumberable(subject):
    """Return the instances whose numbers dsmc may reuse by itself."""
    program = program_of(subject.job)
    names = {call.name for call in program.call_instances if not is_number_visible(call, program)}
    return [use for use in list_instances(subject) if use.name.text in names]


def _number_calls(use, is_endless):
    name = use.name.text
    return f"{name}.ENDLESS={str(is_endless).lower()}", f"{name}.CALLS={_CALLS}"


def _has_few_calls(subject, use):
    report = subject.check(constants=_number_calls(use, False))
    counted = [one for one in report.results if "too many calls" in one.prop.doc]
    return report.statistics.complete and all(one.verdict.value == "holds" for one in counted)


def _erase_numbers(valuation, name):
    """Keep what the spec declares, and the messages in flight without the numbers of calls."""
    kinds = {
        f"{prefix}{kind}": kind for prefix in (f"{name}.", PREFIX) for kind in ("Call", "Reply")
    }
    values, letters = dict(valuation), Counter()
    for (sender, receiver, (kind, *fields)), copies in values["network"]:
        content = (kinds[kind], *fields[1:]) if kind in kinds else (kind, *fields)
        letters[sender, receiver, content] += copies
    values["network"] = frozenset(letters.items())
    hidden = (f".{name}.calls", f".{name}.pending")
    return frozenset(entry for entry in values.items() if not entry[0].endswith(hidden))


def _list_own_verdicts(report):
    """The component has other assertions for each way of numbering."""
    counted = {one.name for one in report.results if "too many calls" in one.prop.doc}
    return {name: word for name, word in list_verdicts(report).items() if name not in counted}


def compare_numberings(subject, _):
    """Reused and fresh numbers give the same valuations, steps and verdicts."""
    for use in _list_renumberable(subject):
        settings = {"fresh": _number_calls(use, False), "reused": _number_calls(use, True)}
        try:
            if not _has_few_calls(subject, use):
                continue
            graphs = {
                f"{word} numbers": map_valuations(
                    Lowered(subject.load(constants=constants), MAX_STATES).graph,
                    lambda valuation, use=use: _erase_numbers(valuation, use.name.text),
                )
                for word, constants in settings.items()
            }
        except TooLarge:
            yield skip("too large")
        except Mistakes as mistakes:
            yield skip(describe_rejection(mistakes))
        else:
            yield Outcome(tuple(compare_graphs(graphs)))
            fresh, reused = (subject.check(constants=one) for one in settings.values())
            yield from compare_verdicts(_list_own_verdicts(fresh), list_verdicts(reused))


class _Caller(Machine):
    """The members that replace a process whose calls have the form `x := rpc.call(server, request)`."""

    def __init__(self, use, constants, process):
        is_punctual = any(word.is_punctual for word in process.punctuality)
        super().__init__("deadline" if is_punctual else "timeout")
        self._name, self._constants = use.name.text, constants
        #: The points at which a call is in progress.
        self._pending = []

    def add_statement(self, statement, at, after):
        match statement:
            case ast.Assign(target, ":=", ast.Call(function, (server, request))) if (
                function.span.text == f"{self._name}.call"
            ):
                if not re.fullmatch(r"[A-Z][\w.]* \d", f"{server.span.text} {request.span.text}"):
                    raise Inexpressible  # an argument that reads a variable takes a step
                send = (
                    f"send {PREFIX}Call({PREFIX}number, {request.span.text}) to {server.span.text}"
                )
                self._add_call(send, target.span.text, at, after)
            case _:
                super().add_statement(statement, at, after)

    def _add_call(self, send, target, at, after):
        """Each attempt sends, starts the timer if there is one, and waits for the reply or the timeout."""
        answered, done, ticks = self.add_point(), self.add_point(), self._constants["TIMEOUT"]
        expiry, stop = self.word if ticks else "timeout", f"{PREFIX}timer := 0"
        word, guard, code = self.word, [], [f"{PREFIX}number += 1", send]
        for _ in range(self._constants["RETRIES"] + 1):
            sent = self.add_point()
            waiting = self.add_point() if ticks else sent
            self.add_step(word, at, guard, code, sent)
            if ticks:
                self.add_step(self.word, sent, [], [f"{PREFIX}timer := {ticks}"], waiting)
            reply, is_own = f"on {PREFIX}Reply(number, response)", f"number == {PREFIX}number"
            accept = [f"{PREFIX}result := some(response)", stop]
            self.add_step(reply, waiting, [is_own], accept, answered)
            self._pending += [sent, waiting, answered]
            word, at, guard, code = expiry, waiting, [f"{PREFIX}timer == 0"], [send]
        self.add_step(word, at, guard, [], done)
        self.add_step(self.word, answered, [], [], done)
        result = [f"{target} := {PREFIX}result", f"{PREFIX}result := none"]
        self.add_step(self.word, done, [], result, after)

    def list_members(self, first, response):
        """Return the declarations, the steps, and the handler that discards late replies."""
        pending = ", ".join(map(str, self._pending))
        is_late = f"number != {PREFIX}number or {PLACE} not in {{{pending}}}"
        return [
            f"var {PLACE}: 0..{self.points} = {first}",
            f"stable {PREFIX}number: 0..{_CALLS} = 0",
            f"var {PREFIX}result: option<{response}> = none",
            f"timer {PREFIX}timer: 0..{self._constants['TIMEOUT'] or 1}",
            *self.members,
            f"on {PREFIX}Reply(number, _) when {is_late} {{ skip }}",
        ]


def _read_constants(use):
    """Raises `Inexpressible` unless the instance is timed, and its handler is one step."""
    constants = {"TIMEOUT": 0, "DELAY": 0, "RETRIES": 0, "CALLS": 0}
    for constant in use.constants:
        if constant.name.text not in constants or not isinstance(constant.value, ast.Number):
            raise Inexpressible
        constants[constant.name.text] = constant.value.value
    if not (constants["TIMEOUT"] or constants["DELAY"]):
        raise Inexpressible
    return constants


def _expand_handler(handler, use):
    waits = ast.AwaitStatement | ast.Sleep | ast.Receive
    if handler.threads or any(isinstance(node, waits) for node in inside(handler)):
        raise Inexpressible
    client, _, request, response = (one.span.text for one in use.arguments)
    names = [one.span.text for one in handler.pattern.arguments]
    names = [f"{PREFIX}{n}" if name == "_" else name for n, name in enumerate(names)]
    head = f"proc {PREFIX}serve({names[0]}: {client}, {names[1]}: {request}): {response}"
    return f"""{head} {handler.body.span.text}
on {PREFIX}Call(number, asked) from caller {{
let response = {PREFIX}serve(caller, asked); send {PREFIX}Reply(number, response) to caller }}"""


def expand_calls(text, use):
    """Replace an instance by messages, a timer and deadlines. Raises `Inexpressible`."""
    name, constants = use.name.text, _read_constants(use)
    client, _, request, response = (one.span.text for one in use.arguments)
    options = "unordered" + (f" delay at most {constants['DELAY']}" if constants["DELAY"] else "")
    messages = (
        f"message {PREFIX}{kind}(number: 0..{_CALLS}, {field}) {options}"
        for kind, field in (("Call", f"request: {request}"), ("Reply", f"response: {response}"))
    )
    edits = [replace_node(use, "\n".join(messages))]
    for role in (item for item in parse_text(text).items if isinstance(item, ast.Role)):
        callers = [one for one in role.members if f"{name}.call" in one.span.text]
        if role.name.text == client:
            if [type(one) for one in callers] != [ast.Process] or callers[0].count:
                raise Inexpressible
            if any(isinstance(one, ast.Hook) for one in role.members):
                raise Inexpressible  # time waits for `on start` only while a deadline is due
            machine = _Caller(use, constants, callers[0])
            members = machine.list_members(machine.add_block(callers[0].body, 0), response)
            edits.append(replace_node(callers[0], "\n".join(members)))
        for one in role.members:
            if isinstance(one, ast.Handler) and one.pattern.message == f"{name}.serve":
                edits.append(replace_node(one, _expand_handler(one, use)))
    expanded = re.sub(rf"\b{name}\.(Call|Reply)\b", rf"{PREFIX}\1", edit_text(text, edits))
    if re.search(rf"\b{name}\.(?!dsm)|\.finished| by action|\bscenario\b", expanded):
        raise Inexpressible
    return expanded


def _hide_machine(valuation, name):
    hidden = (PREFIX, f".{name}.")
    return frozenset(
        (key, value)
        for key, value in _erase_numbers(valuation, name)
        if not any(part in key for part in hidden) and not key.endswith((".at", ".finished"))
    )


def compare_with_expansion(subject, _):
    """A timed instance and its expansion have the same valuations, steps and verdicts."""
    subject = subject.unbounded if list_instances(subject) else subject
    for use in _list_renumberable(subject):  # the expansion has fresh numbers
        try:
            text = expand_calls(subject.text, use)
        except Inexpressible:
            continue
        if not _has_few_calls(subject, use):
            continue
        try:
            lowered = [Lowered(subject.load(one), 4 * MAX_STATES) for one in (subject.text, text)]
            spec, expansion = (
                map_valuations(one.graph, lambda v, use=use: _hide_machine(v, use.name.text))
                for one in lowered
            )
        except TooLarge:
            yield skip("too large")
            continue
        # A crash can interrupt a handler after the receipt. In a process, these are two steps.
        is_cut = any(action.origin.is_interrupted for action in lowered[1].system.actions)
        parts = ("initial", "reachable", "quiescent", *(() if is_cut else ("steps",)))
        yield Outcome(tuple(compare_graphs({"the spec": spec, "its expansion": expansion}, parts)))
        yield from compare_with_machine(subject, text)


def compare_budgets(subject, _):
    """A state that is reached within `SLOW_TIMEOUTS` is reached without it.

    A loop of calls is finite with the budget, so this tests the abstractions that decide it without one.
    """
    for use in list_untimed(subject):
        name = f"{use.name.text}.SLOW_TIMEOUTS"
        try:
            limited, unlimited = (subject.check(constants=[f"{name}={n}"]) for n in (2, -1))
        except Mistakes as mistakes:
            yield skip(describe_rejection(mistakes))
            continue
        with_runs = {
            result.name: result.verdict.value
            for result in limited.results
            if isinstance(result.prop, Invariant | Transition | Reachable)
            and result.word in ("violated", "reachable")
        }
        yield from compare_verdicts(with_runs, list_verdicts(unlimited))


LAWS = (
    Law(
        "slow-timeouts",
        "A state that is reached within `SLOW_TIMEOUTS` is reached without it.",
        compare_budgets,
        rate=4.0,
    ),
    Law(
        "reused-numbers",
        "Reused call numbers give the behaviour of fresh ones.",
        compare_numberings,
        rate=4.0,
    ),
    Law(
        "expanded-calls",
        "A timed remote call behaves like its expansion.",
        compare_with_expansion,
        rate=4.0,
    ),
)
