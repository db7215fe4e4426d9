"""The part of the law `causes` that evaluates each condition that a trace quotes.

It reads the claims from the sentences, and evaluates their code in the reference interpreter, which runs
the syntax tree. So it shares neither lowering nor the record of evaluations with the wording.
"""

from __future__ import annotations

import re
from pathlib import Path

from dsmc.ir import stmt
from dsmc.ir import system as y
from dsmc.ir.ops import RangeError
from dsmc.traces.record.findings import Reversal
from dsmc.traces.record.phrases import Code, Equation, Name, list_parts, select
from dsmc.traces.record.terms import Shown, Term
from tests.reference import Unsupported
from tests.reference.dispatch import walk
from tests.reference.expressions import evaluate
from tests.reference.values import as_node, export
from tests.support.laws.following import Unfollowed, find_node, follow
from tests.support.laws.law import AGREES, differ, skip
from tests.support.meaning.values import convert

# In these patterns, `c3` is the code and `v3` the value that is part 3 of a sentence.
_CLAIM = re.compile(
    r"(?P<defined>(?:where|and) )?`c(?P<code>\d+)`"
    r"(?: (?P<verb>is|was) (?:(?P<truth>true|false)|v(?P<value>\d+)"
    r"|(?P<earlier>the earlier )?`c(?P<definition>\d+)`|(?=\(*v))|(?=: ))"
    r"(?P<values>(?:(?!, where|, so|, as|, because|; | and `| \(with| \(counting).)*)"
)
_SIGN = re.compile(r" (?:==|!=|<=|>=|<|>|not in|in) ")
_UNDEFINED = object()


class Sentence:
    """A sentence about a step, with a placeholder for each piece of code and each value."""

    def __init__(self, text):
        self._parts = list_parts(text)
        self.pattern = "".join(map(self._write, range(len(self._parts))))

    def _write(self, number):
        match part := self._parts[number]:
            case Code():
                return f"c{number}"
            case Shown() | Term():
                return f"v{number}"
            case Equation():
                return f" = v{number}"
            case Name(name):
                return f"<{name}>"
        return str(part)

    def get_span(self, number):
        return self._parts[int(number)].span

    def get_value(self, number):
        part = self._parts[int(number)]
        part = part.value if isinstance(part, Equation) else part
        shown = part.source if isinstance(part, Term) else part
        return convert(shown.type, shown.value)

    def calculate(self, formula):
        """Return the value of a single placeholder, or of arithmetic on numbers; else `_UNDEFINED`."""
        values = {f"v{n}": self.get_value(n) for n in re.findall(r"v(\d+)", formula)}
        if formula in values:
            return values[formula]
        is_arithmetic = re.fullmatch(r"(v\d+|[-+*() ]|div|mod)+", formula)
        if not (is_arithmetic and all(type(one) is int for one in values.values())):
            return _UNDEFINED
        return eval(formula.replace("div", "//").replace("mod", "%"), values)

    def is_true(self, claim, node, context):
        """Do the truth value and all other values of a claim hold for some code in one context?"""
        value, values = _evaluate(node, context), claim["values"]
        if claim["value"]:
            values = f"v{claim['value']}{values}"
        is_condition = claim["truth"] or not claim["verb"]
        if is_condition and value is not (claim["truth"] != "false"):
            return False
        pairs = []
        for code, number in re.findall(r"c(\d+) = v(\d+)", values):
            inner = _find_inside(node, self.get_span(code))
            if (
                inner and (found := _evaluate(inner, context)) is not _UNDEFINED
            ):  # it may be bound inside
                pairs.append((found, f"v{number}"))
        formula = re.sub(r"^both are (.*)", r"\1 == \1", values.removeprefix(": "))
        formula = formula.partition(" with ")[0]
        if not is_condition:
            pairs += [(value, side) for side in formula.split(" = ")]
        elif len(sides := _SIGN.split(formula)) == 2:
            pairs += zip(
                (_evaluate(e, context) for e in (node.left, node.right)), sides, strict=True
            )
        return all(_is_equal(found, self.calculate(text)) for found, text in pairs)


def _is_equal(found, stated):
    """A value may be converted to an option before it is compared."""
    return (
        stated is _UNDEFINED or stated in (found, ("some", found)) or found == frozenset([stated])
    )


def _evaluate(node, context):
    try:
        return export(as_node(evaluate(node, context)))
    except (
        RangeError,
        Unsupported,
        KeyError,
    ):  # the last: a node's variable in a context without one
        return _UNDEFINED


def _find_inside(node, span):
    """Return the expression at a span, if it is a part of another. The interpreter parses files anew."""
    is_around = node.span.start <= span.start and span.end <= node.span.end
    if not is_around or Path(node.span.source.name).name != Path(span.source.name).name:
        return None
    return next((one for one in walk(node) if one.span[1:] == span[1:]), None)


def _list_uses(evaluated, span):
    """Yield the code at a span with each context in which it, or a condition around it, is evaluated."""
    for node, context in evaluated:
        if inner := _find_inside(node, span):
            yield inner, context


def _is_confirmed(sentence, evaluated, now, later):
    """Is each claim true? The present tense is about a state in `now`, and after `then` one in `later`."""
    used_in = now
    for claim in _CLAIM.finditer(sentence.pattern):
        before = sentence.pattern[: claim.start()]
        states = later if re.search(r"(^|[;:] )then ", before) else now
        if before.endswith("there is no "):
            used_in = states
            continue
        uses = list(_list_uses(evaluated, sentence.get_span(claim["code"])))
        if claim["verb"] != "was":
            uses = [(node, one._replace(state=state)) for node, one in uses for state in states]
        for name, number in re.findall(r"<(\w+)> = v(\d+)(?=.* although )", before):
            value = sentence.get_value(number)
            uses = [use for use in uses if export(use[1].locals.get(name)) == value]
        uses = [use for use in uses if sentence.is_true(claim, *use)]
        if claim["definition"]:
            sources = list(_list_uses(evaluated, sentence.get_span(claim["definition"])))
            if not claim["earlier"]:
                sources = [(node, one._replace(state=s)) for node, one in sources for s in used_in]
            values = [_evaluate(*source) for source in sources]
            uses = [use for use in uses if any(_is_equal(v, _evaluate(*use)) for v in values)]
        if not uses:
            return False
        if not claim["defined"]:
            used_in = {context.state for _, context in uses}
    return True


def _has_values(sentence, evaluated):
    """Does a source give the values of its statement? A formula has that of some arithmetic or call in it."""
    number, rest = re.fullmatch(r"`c(\d+)`(?:: |$)(.*)", sentence.pattern).groups()
    statement = sentence.get_span(number)
    inside = [e for e in evaluated if statement.start <= e.node.span.start < statement.end]
    if not rest:  # it only says that the statement runs
        return bool(inside)
    for sides, result in re.findall(r"(.*?) = (v\d+)(?:, |$)", rest):
        value, last = sentence.calculate(result), sides.split(" = ")[-1]
        if re.fullmatch(r"c\d+", last):
            uses = list(_list_uses(inside, sentence.get_span(last[1:])))
        else:
            uses = inside * _is_equal(value, sentence.calculate(last))
        if not any(_is_equal(_evaluate(*use), value) for use in uses):
            return False
    return True


def _has_sync(trace, step, span):
    """A `sync` evaluates nothing in the interpreter, so look for it in the code of the step."""
    body = trace.execution.steps[step.number - 1].action.body
    return any(statement.span == span for statement in stmt.walk(body))


def _list_evaluated(trace, logs, step, line):
    """Return what the node of a line evaluates in a step: the acting node, unless it names another."""
    named = (n for n, lane in enumerate(trace.lanes) if line.startswith(f"at {lane.name}: "))
    node, evaluated = find_node(trace, next(named, step.lane)), logs[step.number].evaluated
    if node and not step.fault:
        evaluated = [e for e in evaluated if not e.context.node or repr(e.context.node) == node]
    # A thread computes a name with a fixed value at the end of an earlier step.
    spans = {one.node.span for one in evaluated}
    earlier = (one for log in logs[: step.number] for one in log.evaluated if step.thread)
    own = (one for one in earlier if repr(one.context.node) == node)
    return [*evaluated, *(one for one in own if one.node.span not in spans)]


def _list_arguments(trace, logs, step):
    """Return what a node has evaluated since a thread stands before the operation of a step.

    The interpreter evaluates the arguments of an operation before that waits, as for the lock of a row.
    """
    if not (step.operations and step.thread):
        return []
    earlier = trace.steps[: step.number]
    own = [
        other.number for other in earlier if (other.lane, other.thread) == (step.lane, step.thread)
    ]
    waiting = logs[max(own, default=0) : step.number]
    node = find_node(trace, step.lane)
    return [entry for log in waiting for entry in log.evaluated if repr(entry.context.node) == node]


def _list_refuted(trace, logs):
    """Yield the sentences with a claim that the interpreter does not confirm."""
    for step in (step for step in trace.recorded if step.branches):
        sources, evaluated = logs[step.number]
        later = {one.context.state for one in evaluated} - {None, *sources}
        for line in step.branches:
            own = _list_evaluated(trace, logs, step, line)
            if not _is_confirmed(Sentence(line), own, sources, later):
                yield f"step {step.number}: {line}"
    for step in trace.recorded:
        for line in step.sources:
            if re.fullmatch(r"`sync( \w+)?`", line):
                if not _has_sync(trace, step, select(line, Code)[0].span):
                    yield f"step {step.number}: {line}"
                continue
            evaluated = _list_evaluated(trace, logs, step, line) + _list_arguments(
                trace, logs, step
            )
            if not _has_values(Sentence(line), evaluated):
                yield f"step {step.number}: {line}"
    starts = (one.alternative.start for one in trace.findings if isinstance(one, Reversal))
    decisions = (one.decision for one in trace.culprits if one.decision)
    for start, decision in zip(starts, decisions, strict=False):
        # A thread passes a condition that constants decide at the end of its previous step.
        evaluated = [one for log in logs[: start + 1] for one in log.evaluated]
        states = {*logs[start].sources, *(one.context.state for one in logs[start].evaluated)}
        if not _is_confirmed(Sentence(decision), evaluated, states - {None}, ()):
            yield decision
    prop = next(one for one in trace.execution.system.properties if one.name == trace.name)
    if isinstance(prop, y.Assertion):
        evaluated = logs[trace.length].evaluated
        own = (one for one in evaluated if prop.span.start <= one.node.span.start < prop.span.end)
        states = {one.context.state for one in (evaluated if prop.is_deadline else own)}
        for reason in trace.reasons:
            if not _is_confirmed(Sentence(reason), evaluated, states, ()):
                yield reason


def confirm_conditions(job, trace):
    """Yield an outcome for a trace that quotes conditions: all its claims about them must be true."""
    lines = [line for step in trace.steps for line in (*step.branches, *step.sources)]
    lines += [one.decision for one in trace.culprits]
    lines += trace.reasons if trace.headline.startswith("an assertion") else ()
    if not any(_CLAIM.search(Sentence(line).pattern) for line in lines):
        return
    try:
        logs = follow(job, trace).logs
    except Unfollowed as reason:
        yield skip(str(reason))
        return
    refuted = list(_list_refuted(trace, logs))
    yield from (differ("a quoted condition is false", f"{trace.name}: {one}") for one in refuted)
    yield from [AGREES] * (not refuted)
