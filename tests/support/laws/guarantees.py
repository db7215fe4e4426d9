"""Laws about guarantees: their implications, clauses and excuses, and the claims of `classify` and `cap`."""

from __future__ import annotations

import re

from dsmc import Mistakes
from dsmc.analyses.families import find_named_result
from dsmc.checker.api import check_variant, program_of
from dsmc.checker.review.clauses.inference import find_observer
from dsmc.frontend.clauses import state_clause
from dsmc.frontend.guarantees import find_subject, write_guarantee
from dsmc.frontend.readings import find_readings
from dsmc.frontend.typecheck.histories.objects import list_applicable
from dsmc.frontend.variants import derive
from dsmc.histories.declarations import Family, judges_recoveries, list_implied
from dsmc.ir.system import is_never_stuck
from tests.support.laws.budgets import list_limits
from tests.support.laws.extras import ENDLESS_HISTORY
from tests.support.laws.faults import join_lines, list_lines
from tests.support.laws.law import AGREES, Law, confirm, differ, skip
from tests.support.laws.subject import MAX_STATES, PLAIN, list_verdicts
from tests.support.meaning.outcome import describe_rejection

#: How many cells of a table are confirmed, and how many guarantees that follow from one.
_SAMPLE = 3
#: `classify` and `cap` take dozens of checks, with further observers.
_MOST_STATES = 200


def _list_histories(subject):
    """Return the histories, or none if many of their guarantees are bound to be undecided."""
    if not subject.report.system.observers or subject.report.within:
        return ()
    histories = program_of(subject.job).histories
    return () if any(history.name == ENDLESS_HISTORY for history in histories) else histories


def _find_promise(job, history, title):
    name, *words = title.split()
    for promise in program_of(job).promises:
        if (promise.guarantee, promise.history, list(promise.words)) == (name, history, words):
            return promise
    return None


def _judge_guarantee(subject, history, title, faults=None, keyword="guarantee"):
    """Return the plain verdict on a guarantee such as `available majority`, declared if need be."""
    text, (name, *words) = subject.text, title.split()
    if not _find_promise(subject.job, history, title):
        text += f"\n{keyword} {name}({', '.join((history, *words))})\n"
    return _judge_declared(subject, text, history, title, faults)


def _judge_declared(subject, text, history, title, faults):
    """Return the worst verdict on the parts of a guarantee that a text declares."""
    # Some observers keep the whole history. If that is endless, each state costs more than the last.
    states = min(MAX_STATES, 200 + 100 * subject.report.statistics.states)
    verdicts = list_verdicts(subject.check(text, faults=faults, states=states))
    names = _find_promise(subject.load(text), history, title).list_names()
    parts = [verdicts[part] for part in names if part in verdicts]
    return min(parts, key=("violated", "unknown", "holds").index)


def check_implications(subject, rng):
    """If a guarantee holds, none that it implies is violated."""
    candidates = []
    for history in _list_histories(subject):
        rows = [row for row in list_applicable(history) if row.family is not Family.ANOMALY]
        titles = [row.title for row in rows]
        for title in titles:
            if weaker := [t for t in list_implied(find_subject(history), title) if t in titles]:
                candidates.append((history.name, title, weaker))
    if not candidates:
        return
    history, title, weaker = rng.choice(candidates)
    stronger = _judge_guarantee(subject, history, title)
    if stronger == "unknown":
        yield skip("the stronger guarantee is undecided")
    for other in rng.sample(weaker, min(_SAMPLE, len(weaker))) if stronger == "holds" else ():
        verdict = _judge_guarantee(subject, history, other)
        if verdict == "violated":
            yield differ("an implied guarantee is violated", f"{title} holds, but not {other}")
        else:
            yield AGREES if verdict == "holds" else skip("the weaker guarantee is undecided")


def check_clauses(subject, _):
    """A report gives each clause the verdict of a plain check of that clause alone."""
    for whole in subject.ordinary_report.results if _list_histories(subject) else ():
        for clause, claimed in whole.clauses:
            observer = find_observer(subject.ordinary_report.system, whole)
            promise = state_clause(observer.promise, clause)
            alone = check_variant(derive(subject.job, properties=(), guarantees=[promise]), PLAIN)
            plain = find_named_result(alone, promise.property)
            yield confirm(claimed.word, plain.word, promise.property)


def check_excuses(subject, _):
    """Writing the line that an excuse names gives a violation. Without an excuse, no reading does."""
    program = program_of(subject.job)
    for promise in program.promises:
        results = [r for r in subject.ordinary_report.results if r.name in promise.list_names()]
        readings = subject.ordinary_report.readings
        own = (r for r in readings if r.reading.owner == promise.property)
        # A line with a placeholder needs the author's knowledge.
        statements = [
            r.reading.statement for r in own if r.word == "violated" and r.steps is not None
        ]
        lines = [line for line in statements if not re.search(r"\(keys\)|required_steps|…", line)]
        for line in lines:
            yield confirm("violated", _judge_line(subject, promise, line), line)
        if all(result.word == "holds" and not result.is_qualified for result in results):
            # A reading that two guarantees share is an excuse of only one of them.
            failed = {
                r.reading.promise.property
                for r in readings
                if r.reading.promise and r.word != "holds"
            }
            for stated in find_readings(program, promise):
                if not stated.has_own_runs and stated.promise.property not in failed:
                    line = write_guarantee(stated.promise)
                    yield confirm("holds", _judge_line(subject, promise, line), line)


def _judge_line(subject, promise, line):
    """Return the verdict on the guarantee that a line states, or on `promise` with its faults or steps."""
    if faults := re.fullmatch(r"faults \{ (.*) \}", line):
        return list_verdicts(subject.check(faults=faults[1]))[promise.property]
    if line.endswith(" never stuck"):
        stated = line.removesuffix(" never stuck")
        is_own = stated.startswith(f"guarantee {promise.stated_by or promise.guarantee}(")
        text = (
            subject.text.replace(promise.span.text, line) if is_own else f"{subject.text}\n{line}\n"
        )
        words = {
            result.word for result in subject.check(text).results if is_never_stuck(result.prop)
        }
        return next(word for word in ("violated", "unknown", "holds") if word in words)
    return _judge_declaration(subject, line)


def _is_tabulated(subject):
    return subject.report.statistics.states <= _MOST_STATES and _list_histories(subject)


def _tabulate(subject, command):
    """Return the rows of a table. A search that outgrows the plain one by far seldom ends."""
    states = 100 + 3 * subject.report.statistics.states
    return subject.run(command, *list_limits(states))["rows"]


def classify(subject, rng):
    """A row is about no faults, all faults, or those of one kind."""
    if not _is_tabulated(subject):
        return
    cells = []
    for row in _tabulate(subject, "classify"):
        cells += [(row, cell) for cell in row["cells"] if cell["verdict"] != "unknown"]
    for row, cell in rng.sample(cells, min(_SAMPLE, len(cells))):
        lines = [
            line for line in list_lines(subject.job) if row["faults"] in (line.kind, "all faults")
        ]
        faults = join_lines(line.text for line in lines)
        verdict = _judge_guarantee(subject, row["history"], cell["guarantee"], faults)
        yield confirm(cell["verdict"], verdict, f"{cell['guarantee']} with {row['faults']}")


def cap(subject, rng):
    """Each cell lists the faults under which its verdict is that of a check."""
    if not (_is_tabulated(subject) and subject.suits_cap):
        return
    claims = []
    for row in _tabulate(subject, "cap"):
        for cell in filter(None, map(row.get, ("without", "during", "partition_alone"))):
            if cell["verdict"] in ("holds", "violated"):
                claims += [(row, cell["verdict"], faults) for faults in cell["faults"] or [""]]
    for row, claimed, faults in rng.sample(claims, min(_SAMPLE, len(claims))):
        try:
            verdict = _judge_row(subject, row, faults)
        except Mistakes as mistakes:
            yield skip(describe_rejection(mistakes))
        else:
            yield confirm(claimed, verdict, f'{row["property"]} with --faults "{faults}"')


def _judge_row(subject, row, faults):
    if not row["declaration"]:
        return list_verdicts(subject.check(faults=faults))[row["property"]]
    return _judge_declaration(subject, row["declaration"], faults)


def _judge_declaration(subject, line, faults=None):
    keyword, _, call = line.partition(" ")
    name, _, arguments = call.partition("(")
    history, *words = arguments.removesuffix(")").split(", ")
    if words and judges_recoveries(name) and not _find_promise(subject.job, history, name):
        # Its second argument is an expression for the rows.
        return _judge_declared(subject, f"{subject.text}\n{line}\n", history, name, faults)
    return _judge_guarantee(subject, history, " ".join((name, *words)), faults, keyword)


LAWS = (
    Law(
        "implication",
        "If a guarantee holds, none that it implies is violated.",
        check_implications,
        rate=0.5,
    ),
    Law(
        "clauses",
        "Each clause of a guarantee gets the verdict of a check of that clause alone.",
        check_clauses,
    ),
    Law("excuses", "Writing the line that an excuse names gives a violation.", check_excuses),
    Law(
        "classify",
        "Each row of `dsmc classify` agrees with a check under its faults.",
        classify,
        rate=0.15,
    ),
    Law("cap", "Each cell of `dsmc cap` agrees with a check under its faults.", cap, rate=0.15),
)
