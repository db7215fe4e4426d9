"""Sentences that prove that no order of some operations is legal."""

from __future__ import annotations

from dsmc.backends.history_values import specification
from dsmc.histories.model import Status
from dsmc.histories.objects import ILLEGAL
from dsmc.ir.history import BROKEN
from tests.support.laws.evidence import require
from tests.support.laws.sentences.events import ANOMALY, History, write
from tests.support.laws.sentences.grammar import Category
from tests.support.laws.sentences.operations import (
    about_response,
    causes,
    list_operations,
    precedes,
    reads_from,
    select,
)
from tests.support.laws.sentences.scene import REASON

#: Its checker returns the operation with a number.
OPERATION = Category("operation")
#: Why one operation comes before another, and why one is illegal in a state of its object.
EDGE, CLASH = Category("edge"), Category("clash")
CONTENT = Category("content")
CONTENT("the {name}[ flag] <is|holds> {value}", "{code} is {value}")(lambda *parts: parts[-1])


@OPERATION("#{n}[ {code}][ on {value}][ by {client}]")
def find_operation(history, number, code, key, client):
    one = next((one for one in select(history, client) if one.id == number), None)
    require(one and key in (None, write(one.object)), "there is no such operation")
    call = one.f if one.arg is None else f"{one.f} {write(one.arg)}"
    outcome = {Status.FAIL: "failed", Status.INFO: "…"}.get(one.status, f"→ {write(one.result)}")
    is_short = code == call and one.result is None
    require(is_short or code in (None, f"{call} {outcome}"), "the operation is another")
    return one


@REASON("{operation}")
def is_listed(scene, operation):
    return operation(History(scene.run))


@about_response(
    ", which fits no <order that respects causality|single causal order of the writes"
    "|order that respects each client's order of writes|order of the writes"
    "|order that keeps each client's writes in sequence|order in which writes follow earlier reads>"
)
@ANOMALY(
    "No[ single] order[ of the writes] explains <every read|the reads>[ of session {client}]",
    "The causal order would have a cycle",
    "These constraints form a cycle",
    "Values were written more than once; every choice of sources gives a violation",
    "A history cannot tell this from writes that are applied in order and a session that moves to"
    " a lagging replica",
)
def restates_verdict(history, *_):
    """Brute-force definitions of the guarantees test the verdicts of their observers."""
    run = history.run
    own = (one for one in run.system.observers if run.prop.name in one.properties)
    return any(run.states[-1][one.variable] == BROKEN for one in own)


# ---------------------------------------------------------------- legal orders, by brute force


def _is_strict(history):
    own = (one for one in history.run.system.observers if history.run.prop.name in one.properties)
    return any(one.promise.guarantee == "strict_linearizable" for one in own)


def _list_prefixes(history, *, in_real_time=True, late=None):
    """Return each legal sequence of operations with the state of its objects. Real time is per object.

    Under strict linearizability, only the operation `late` may take effect after it was abandoned.
    """
    spec = specification(history.declaration)
    operations = [one for one in list_operations(history) if one.status is not Status.FAIL]
    last = max(list_operations(history), key=lambda one: one.returned or 0)
    operations = [one for one in operations if not in_real_time or one.object == last.object]
    found = [((), dict.fromkeys((one.object for one in operations), spec.initial))]
    for order, states in found:
        rest = [one for one in operations if one not in order]
        for one in rest:
            is_next = not any(
                precedes(other, one) and (in_real_time or other.session == one.session)
                for other in rest
            )
            if _is_strict(history) and one.abandoned is not None and one != late:
                is_next &= all(other.invoked <= one.abandoned for other in order)
            if is_next and (state := spec.step(states[one.object], one)) is not ILLEGAL:
                found.append(((*order, one), states | {one.object: state}))
    return found


@ANOMALY("No legal order of the operations respects <session order|real time>")
def has_no_order(history, which, late=None):
    prefixes = _list_prefixes(history, in_real_time="real time" in which, late=late)
    done = [one for one in list_operations(history) if one.status is Status.OK]
    return not any(
        all(one in order for one in done if one.object in states) for order, states in prefixes
    )


@about_response(
    ", which fits no order <of the operations that respects real time"
    "|that respects each client's own order>"
)
def fits_no_order(history, _, which):
    return has_no_order(history, which)


ANOMALY("An operation that was abandoned must take effect before that moment, or never")(_is_strict)


@about_response(", which fits no order in which each operation acts before its end")
def fits_no_strict_order(history, _):
    return _is_strict(history) and has_no_order(history, "real time")


@ANOMALY("The order could go on if {operation} took effect after it was abandoned")
def needs_late_effect(history, operation):
    return not has_no_order(history, "real time", late=operation(history))


@ANOMALY("{operation} cannot be placed in any legal order that respects real time")
def cannot_be_placed(history, operation):
    return operation(history) and has_no_order(history, "real time")


@ANOMALY(
    "The longest legal prefix has {n} operation[s], [and ends with ]{operation+}; after it, {content}",
    "The longest legal prefix has length {n}[: it ends with {operation+}]",
)
def is_longest_prefix(history, length, operations, content=None):
    """An operation that is still pending need not be placed."""
    prefixes = _list_prefixes(history, in_real_time=content is not None)
    last = tuple(one(history) for one in operations or ())
    most = max(sum(one.status is Status.OK for one in order) for order, _ in prefixes)
    return most <= length and any(
        order[length - len(last) :] == last
        and (not content or content() in map(write, states.values()))
        for order, states in prefixes
    )


@ANOMALY("No operation can come before it; initially, {content}")
def has_empty_prefix(history, content):
    return is_longest_prefix(history, 0, None, content)


@ANOMALY(
    "After other prefixes that reach this point, {content}[ or {value+}]"
    "; they cannot be extended either"
)
def has_other_prefixes(history, content, others):
    reached = {write(one) for _, states in _list_prefixes(history) for one in states.values()}
    return reached >= {content(), *(others or ())} and has_no_order(history, "real time")


@ANOMALY("Then {operation} <cannot be next:|could be next, but> {clash}")
def clashes(history, operation, verb, clash):
    one, spec = operation(history), specification(history.declaration)
    states = (states[one.object] for order, states in _list_prefixes(history) if one not in order)
    fitting = (s for s in states if (spec.step(s, one) is ILLEGAL) == verb.startswith("cannot"))
    return any(clash(history, one, state) for state in fitting)


@CLASH("it would return {value+}")
def would_return(history, one, state, texts):
    function = specification(history.declaration).functions[one.f]
    if function.choice is None:
        return (write(function.apply(state, one.arg)[1]),) == texts
    answers = function.choice.answers
    legal = (a for a in answers if function.choice.after(state, one.arg, a) is not ILLEGAL)
    return set(map(write, legal)) == set(texts)


@CLASH("it is not enabled when {content}")
def is_disabled(_, __, state, content):
    return write(state) == content()


@CLASH("<its result lacks|the set does not contain> {value}")
def differs_by(_, one, state, how, text):
    return write(state - one.result if "lacks" in how else one.result - state) == text


@CLASH("that order cannot be completed either")
def cannot_complete(history, *_):
    return has_no_order(history, "real time")


# ---------------------------------------------------------------- sessions and causality


@ANOMALY("{operation} comes before {operation}, because {edge}")
def comes_before(history, first, second, edge):
    return edge(history, first(history), second(history))


@EDGE("session {client} invoked it first", "its session wrote in this order")
def are_in_session(history, first, second, client=None):
    is_own = first.session == second.session and first in select(history, client)
    return is_own and first.id < second.id


@EDGE("{operation} read from {operation}")
def is_source(history, first, second, read, source):
    return (source(history), read(history)) == (first, second) and reads_from(second, first)


@EDGE("{operation} follows {operation} but read from {operation}")
def is_overwritten(history, first, second, read, *writes):
    is_named = [one(history) for one in writes] == [first, second]
    return is_named and reads_from(read(history), second) and causes(history, first, read(history))


@EDGE("the session <saw|wrote> {operation} before it invoked {operation}")
def is_known_to_session(history, first, second, verb, known, later):
    read = later(history)
    earlier = [one for one in list_operations(history) if are_in_session(history, one, read)]
    is_known = first in earlier if verb == "wrote" else any(reads_from(r, first) for r in earlier)
    return is_known and known(history) == first and (read == second or reads_from(read, second))


@EDGE("{operation} saw it before its session wrote {operation}")
def is_written_after(history, first, second, read, later):
    is_seen = reads_from(read(history), first) and later(history) == second
    return is_seen and are_in_session(history, read(history), second)


@ANOMALY(
    "But {operation} returned the initial value",
    "{operation} returned the initial value, although {operation} <is in its causal past|comes before it>",
)
def reads_initial(history, read, missed=None, how=""):
    is_initial = read(history).result == specification(history.declaration).initial
    return is_initial and ("causal" not in how or causes(history, missed(history), read(history)))


@ANOMALY(
    "{operation} read from {operation}, although the later write {operation} is in the read's causal past"
)
def reads_overwritten(history, *operations):
    read, source, later = (one(history) for one in operations)
    is_between = causes(history, source, later) and causes(history, later, read)
    return reads_from(read, source) and is_between


@ANOMALY(
    "{operation} saw {value}, which was never written",
    "{operation} saw {value}, but its write {operation} failed",
)
def has_no_source(history, read, text, failed=None):
    sources = [one for one in list_operations(history) if reads_from(read(history), one)]
    is_so = failed(history) in sources if failed else not sources
    return (
        is_so
        and write(read(history).result) == text
        and all(s.status is Status.FAIL for s in sources)
    )
