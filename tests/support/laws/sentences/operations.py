"""Sentences on the operations of clients, and on the anomalies among them."""

from __future__ import annotations

import functools
import re
from itertools import pairwise, product

from dsmc.backends.history_values import build_event, specification
from dsmc.base.frozen import replace
from dsmc.histories.model import PENDING, Operation, Status
from dsmc.ir.history import History as Declaration
from tests.support.laws.sentences.clients import number_thread
from tests.support.laws.sentences.counterfactuals import TURNING_POINT
from tests.support.laws.sentences.events import ANOMALY, History, write
from tests.support.laws.sentences.grammar import Category
from tests.support.laws.sentences.scene import HEADING, REASON

#: Their checkers return the operations that fit.
RESPONSE, CALL = Category("response"), Category("call")
#: Its checker returns the names of some nodes.
NODES = Category("nodes")
NODES("only {node+}", "no other node")(set)
#: A client with a request. Its checker gets the run and some steps.
REQUEST = Category("request")
_STATUS = {"end": Status.OK, "refused": Status.FAIL}
_ALIASES = {"put": "write", "get": "read"}


def list_operations(history):
    """Pair the invocations and responses. Their times are the positions of those events."""
    found, pending = [], {}
    declaration = history.declaration or Declaration("", "", ())
    for event in (one for one in history.events if one.kind != "does"):
        source, client = event.source, f"{event.node} (thread {event.thread})"
        what = build_event(declaration, event.kind, event.method, source.types, source.values)
        if event.kind == "begin":
            call = client.removesuffix(" (thread 0)"), what.object, what.method, what.value
            pending[client] = len(found)
            begun = Operation(len(found), *call, PENDING, Status.INFO, event.position, None)
            found.append(replace(begun, abandoned=_find_abandonment(history, event)))
        elif (number := pending.pop(client, None)) is not None and event.kind in _STATUS:
            result, status = what.value if event.kind == "end" else PENDING, _STATUS[event.kind]
            found[number] = replace(
                found[number], result=result, status=status, returned=event.position
            )
    return found


def _find_abandonment(history, begin):
    """Return the position of the last event before a client gave up its operation, or crashed in it."""
    ends = [
        (event.position, event.kind == "unknown")
        for event in history.events[begin.position + 1 :]
        if (event.node, event.thread) == (begin.node, begin.thread) and event.kind != "does"
    ]
    ends += [
        (count - 1, True)
        for node, count in history.crashes
        if node == begin.node and count > begin.position
    ]
    position, is_abandoned = min(ends, default=(None, False))
    return position if is_abandoned else None


def select(history, client, *methods):
    """Return the operations of a client, or of all."""
    name = re.sub(r" \(after restart \d+\)", "", client or "the client")
    name = number_thread(history.run, name, " (thread {})")
    own = (one for one in list_operations(history) if name in ("the client", one.session))
    return [one for one in own if not methods or one.f in methods]


def precedes(one, other):
    return one.status is Status.OK and one.returned < other.invoked


def reads_from(read, one):
    is_same = (read.object, read.result) == (one.object, _get_written(one))
    return read.f == "read" and one.f in ("write", "cas") and is_same


def causes(history, one, other):
    """Do session order and reads lead from one operation to another?"""
    reached, operations = [one], list_operations(history)
    for a in reached:
        later = (
            b for b in operations if reads_from(b, a) or (b.session == a.session and a.id < b.id)
        )
        reached += [b for b in later if b not in reached]
    return other in reached[1:]


def _get_written(one):
    return one.arg[1] if one.f == "cas" else one.arg


def _list_updates(history, client, read, text):
    client = read.session if client == "its own" else client
    updates = select(history, client, "write", "cas", "add", "enqueue")
    return [u for u in updates if u.object == read.object and write(_get_written(u)) == text]


@RESPONSE("{client} read {value}[ from {key}]")
def list_reads(history, client, text, key=None):
    reads = (one for one in select(history, client, "read", "get") if write(one.result) == text)
    return [one for one in reads if key is None or key() == write(one.object)]


@RESPONSE(
    "{client}'s {name}[({value})] <returned> {value}",
    "{client}'s {name}[({value})] <completed|was refused|found the queue empty>",
)
def list_responses(history, client, method, argument, verb, result="none"):
    calls = (
        one for one in select(history, client, method) if write(one.arg) == (argument or "none")
    )
    if verb == "was refused":
        return [one for one in calls if one.status is Status.FAIL]
    return [one for one in calls if write(one.result) == result]


@CALL("{client}'s {name}[({value+})][ → {value}]")
def list_calls(history, client, method, arguments, result):
    return [
        one
        for one in select(history, client, method, _ALIASES.get(method))
        if history.events[one.invoked].texts == (arguments or ())
        if result in (None, write(one.result))
    ]


def about_response(*endings):
    """Add forms that begin with a response. The checker gets one operation that fits it."""

    def register(check):
        @ANOMALY(*(f"{{response}}{ending}" for ending in endings))
        @functools.wraps(check)
        def check_some(history, response, *parts):
            return any(check(history, one, *parts) for one in response(history))

        return check

    return register


@about_response(" after {client}['s] <write|addition> of {value} had completed")
def is_stale(history, read, client, _, text):
    return any(precedes(one, read) for one in _list_updates(history, client, read, text))


@about_response(" after {response}")
def follows(history, read, earlier):
    return any(precedes(one, read) for one in earlier(history))


@about_response(
    " after {client} had read the newer value {value}",
    " after {client} had read {value}, which had replaced that value",
)
def goes_back(history, read, client, text):
    earlier = list_reads(history, read.session if client == "it" else client, text)
    old, new = (_list_updates(history, None, read, one) for one in (write(read.result), text))
    is_older = old and new and all(precedes(*pair) for pair in product(new, old))
    return not is_older and any(precedes(one, read) for one in earlier)


@about_response(", although {client}['s] write of it was refused")
def is_dirty(history, read, client):
    updates = _list_updates(history, client, read, write(read.result))
    return any(one.status is Status.FAIL for one in updates)


@about_response(", as if {client}['s] {name}[({value})] had taken effect after it was abandoned")
def follows_abandoned(history, last, client, method, argument):
    client = last.session if client == "its own" else client
    calls = [one for one in select(history, client, method) if one.abandoned is not None]
    calls = [one for one in calls if write(one.arg) == (argument or "none")]
    return any(one.object == last.object and one.abandoned < last.returned for one in calls)


@about_response(", which no client had <written|enqueued>")
def is_phantom(history, read, _):
    updates = _list_updates(history, None, read, write(read.result))
    return all(one.status is Status.FAIL or precedes(read, one) for one in updates)


@about_response(", although {client}['s] write of {value} causally precedes the read")
def misses_cause(history, read, client, text):
    return any(causes(history, one, read) for one in _list_updates(history, client, read, text))


@about_response(
    " after <completed> additions had brought the counter to {value}",
    ", although <all> additions together give only {value}",
)
def has_total(history, read, which, text):
    adds = (one for one in select(history, None, "add") if one.status is not Status.FAIL)
    adds = [one for one in adds if which == "all" or precedes(one, read)]
    choices = adds, [one for one in adds if which == "all" or one.session == read.session]
    initial = specification(history.declaration).initial or 0
    return any(write(initial + sum(one.arg for one in chosen)) == text for chosen in choices)


@about_response(", which had already been returned to {client}")
def is_duplicate(history, last, client):
    others = (one for one in select(history, client, "dequeue") if one.result == last.result)
    return any(one.returned < last.returned for one in others)


@about_response(" while {value}, enqueued earlier by {client}, was still queued")
def skips_element(history, last, text, client):
    is_taken = any(write(one.result) == text for one in select(history, None, "dequeue"))
    return is_stale(history, last, client, "enqueue", text) and not is_taken


@ANOMALY("{client} and {client} both replaced {value} by compare-and-set")
def both_replace(history, one, other, text):
    wins = (
        [cas for cas in select(history, client, "cas") if cas.result and write(cas.arg[0]) == text]
        for client in (one, other)
    )
    return any(first != second for first, second in product(*wins))


@ANOMALY("{client} acquired the lock while {client} held it")
def both_hold(history, second, first):
    releases = [one for one in select(history, None, "release") if one.status is not Status.FAIL]
    return any(
        early.status is late.status is Status.OK
        and early.returned < late.returned
        and not any(early.returned < one.invoked < late.returned for one in releases)
        for early, late in product(*(select(history, one, "acquire") for one in (first, second)))
    )


@REASON("The causal path: {call+}.")
def is_causal_path(scene, calls):
    history = History(scene.run)
    paths = product(*(call(history) for call in calls))
    return any(all(causes(history, *pair) for pair in pairwise(path)) for path in paths)


# ---------------------------------------------------------------- progress


@ANOMALY("{client}'s {name} is <refused|never answered>[ during the partition {expression+}]")
def is_unanswered(history, client, method, outcome, sides):
    run, status = history.run, Status.FAIL if outcome == "refused" else Status.INFO
    for one in (one for one in select(history, client, method) if one.status is status):
        end = run.length if one.returned is None else history.events[one.returned].step
        pairs = (pair for pair in product(run.nodes, repeat=2) if run.is_cut(*pair, end))
        named = set(re.findall(r"[\w.]+", " ".join(sides or ()))) & set(run.nodes)
        if not sides or named == {node for pair in pairs for node in pair}:
            return True
    return False


@REQUEST("<its client>[ (thread {n})]", "{node}[ (thread {n})]")
def is_waiting(run, numbers, name, thread):
    """Is a client's last request open after some steps, or has one been refused?"""
    own = [e for e in History(run).events if name in (e.node, "its client")]
    own = [e for e in own if thread in (None, e.thread)]
    if not any("begin" in (e.kind, e.method) for e in own):
        return all(_awaits_update(run, own, name, number) for number in numbers)
    for number in numbers:
        words = [e.method if e.kind == "does" else e.kind for e in own if e.step <= number]
        is_open = words and words[-1] not in ("end", "commit")
        if not (is_open or {"refused", "unknown", "abort"} & set(words)):
            return False
    return True


def _awaits_update(run, events, name, number):
    """A replica asks for an update by a `request` or a message, and is answered when it applies one."""
    since = max((e.step for e in events if e.method == "apply" and e.step <= number), default=0)
    steps = range(since, number + 1)
    has_sent = any(one.sender == name for n in steps for one in run.list_transfers(n, "send"))
    return has_sent or any(e.method == "request" and e.step in steps for e in events)


@REASON("`{request} has an unanswered request to {name}` is true {time}")
def has_request(scene, client, _, time):
    return client(scene.run, [time()])


_ANSWERED = "`{request} has no unanswered request to {name}`"


@REASON(_ANSWERED + " is not true {time} or in any later state")
@HEADING(_ANSWERED + " never becomes true[ {time}]")
def keeps_request(scene, client, _, time):
    return client(scene.run, [*range(time() if time else 0, scene.number), *scene.run.cycle])


@TURNING_POINT(_ANSWERED + " can no longer become true[ if no further fault occurs]")
def cannot_be_answered(scene, client, name):
    return keeps_request(scene, client, name, lambda: scene.run.trace.decisive)


def _recurs(history, operations):
    return any(history.events[one.returned].step > history.run.loop for one in operations)


@ANOMALY("[after the last update, ]{client} keeps reading {value}")
def keeps_reading(history, client, text):
    return _recurs(history, list_reads(history, client, text))


@ANOMALY("after the last update, {call} keeps contradicting {call}")
def keeps_contradicting(history, *calls):
    return all(_recurs(history, call(history)) for call in calls)


# ---------------------------------------------------------------- who can know of an update


def _list_deliveries(run):
    """Yield the sender, receiver and steps of each message that arrives. Equal ones keep their order."""
    sent = {}
    for number in range(run.length + 1):
        for one in run.list_transfers(number, "send", "duplicate", "receive", "lose", "drop"):
            times = sent.setdefault(one[1:], [])
            if one.kind in ("send", "duplicate"):
                times.append(number)
            elif times and (time := times.pop(0)) is not None and one.kind == "receive":
                yield one.sender, one.receiver, time, number


def _spread(deliveries, node, start):
    """Return the deliveries that causally follow a step of a node."""
    since, found = {node: start}, []
    for one in deliveries:
        sender, receiver, sent, received = one
        if sender in since and since[sender] <= sent:
            since.setdefault(receiver, received)
            found.append(one)
    return found


@REASON(
    "After {node} began its update, {nodes} heard from {node}<|, directly or not>"
    ", and {node} consulted {nodes}."
)
def is_uninformed(scene, writer, informed, source, is_relayed, reader, consulted):
    history, deliveries = History(scene.run), list(_list_deliveries(scene.run))
    is_heard = is_asked = False
    for one in list_operations(history):
        start = history.events[one.invoked]
        future = _spread(deliveries, start.node, start.step)
        if start.node == writer == source and one.f != "read":
            heard = {to for sender, to, *_ in future if is_relayed or sender == writer}
            is_heard |= heard - {writer} == informed()
        if start.node == reader and one.returned is not None:
            backwards = [(b, a, -received, -sent) for a, b, sent, received in reversed(future)]
            trips = _spread(backwards, reader, -history.events[one.returned].step)
            is_asked |= {node for node, *_ in trips} - {reader} == consulted() - {reader}
    return is_heard and is_asked
