"""Sentences on the single events of a history: broadcasts, votes, replicas and sagas."""

from __future__ import annotations

from itertools import combinations
from typing import NamedTuple

from dsmc.backends.history_values import plain
from dsmc.histories import words
from dsmc.ir.system import SAVED, Purpose
from dsmc.traces.record.threads import name_node
from tests.support.laws.evidence import is_failing
from tests.support.laws.sentences.grammar import Category, check_all
from tests.support.laws.sentences.scene import REASON

#: What has happened in an anomaly. Its checker gets a `History`.
ANOMALY = Category("anomaly")
#: Their checkers return what they have read.
KEY, STEPS, SAGA = Category("key"), Category("steps"), Category("saga")
KEY("[key ]{value}")(lambda text: text.lower() if text in ("True", "False") else text)
STEPS("step[s] {value+}")(set)
SAGA("the saga of {client}")(lambda node: node if node == "the system" else (node, 0))
SAGA("saga {n} of {client}")(lambda number, node: (node, number))
LINK = Category("link")
_METHODS = {
    "broadcasts": "send",
    "sent": "send",
    "delivers": "deliver",
    "delivered": "deliver",
    "acted on": "handle",
    "acts on the uncommitted delivery of": "handle",
    "performs step": "step",
    "compensates step": "compensate",
    "cancels step": "cancel",
    "begins the saga": "begin_saga",
    "ends the saga": "end",
    "applies": "apply",
    "shows": "show",
    "forgets its updates": "forget",
    "begins a transaction": "begin",
    "commits": "commit",
    "aborts": "abort",
    "has issued all writes": "ready",
    "has issued the writes of": "ready",
    "does not know the outcome": "unknown",
    "ends its recovery with": "recover",
}
_OUTCOME = "<committed|aborted>"


class Event(NamedTuple):
    """An event of a history. Events compare by their `position`."""

    position: int
    step: int
    kind: str
    node: str
    thread: int
    method: str
    texts: tuple[str, ...]
    source: object


@words.use_spec_notation()
def write(value):
    return words.value(value)


class History:
    """The events of the history that a run's property is about, or else of all histories."""

    def __init__(self, run):
        self.run, self.events = run, []
        owners = (one.history for one in run.system.observers if run.prop.name in one.properties)
        self.declaration = next(owners, None)
        #: Each crashed node, with the number of events before its crash.
        self.crashes = []
        for step, events in enumerate(run.events):
            for one in events:
                if one.kind == "crash":
                    self.crashes.append((write(plain(*one.node)), len(self.events)))
                name, _, method = one.text.rpartition(".")
                is_own = name == self.declaration.name if self.declaration else name
                if is_own and one.kind in ("does", "begin", "end", "refused", "unknown"):
                    node, thread, *texts = map(write, map(plain, one.types, one.values))
                    fields = step, one.kind, node, int(thread), method, tuple(texts), one
                    self.events.append(Event(len(self.events), *fields))

    def find(self, client, method, *texts):
        """Return the events of a node, a (node, thread) or anyone, whose arguments begin with some texts."""
        methods = (method, "cancel") if method == "compensate" else (method,)
        pools = self.declaration.map_workers() if self.declaration else {}
        return [
            one
            for one in self.events
            if client in (None, "the system", one.node, (one.node, one.thread), pools.get(one.node))
            if one.method in methods and one.texts[: len(texts)] == texts
        ]


def is_before(earlier, later):
    """Does one of some events precede one of some others?"""
    return bool(earlier and later) and min(earlier) < max(later)


@REASON("[{expression}: ]{anomaly+}[ (AC{n})].")
def has_anomaly(scene, _, clauses, __):
    return check_all(History(scene.run), clauses)


@REASON(f"[{{client}} ]<{'|'.join(_METHODS)}>[ {{value}}]")
def has_event(scene, client, verb, text):
    return History(scene.run).find(client, _METHODS[verb], *filter(None, [text]))


# ---------------------------------------------------------------- broadcast


@REASON("{client} multicasts {value} to {value}")
def multicasts(scene, client, *texts):
    return History(scene.run).find(client, "send", *texts)


@ANOMALY("{client} delivered {value} twice")
def is_delivered_twice(history, client, text):
    return history.find(client, "deliver", text)[1:]


@ANOMALY("{client} delivered {value}, which had not been sent<| to it>")
def is_spurious(history, client, text, to_it):
    sends = history.find(None, "send", text)
    if to_it:
        sends = [one for one in sends if client in one.texts[1][1:-1].split(", ")]
    return any(not is_before(sends, [one]) for one in history.find(client, "deliver", text))


@ANOMALY("{client} never delivers {value}, which {client+} <delivered|sent>")
def is_lost(history, client, text, others, verb):
    is_known = all(history.find(one, _METHODS[verb], text) for one in others)
    return is_known and not history.find(client, "deliver", text)


@ANOMALY("{client} delivered {value} before {value}[, although {link+}]")
def is_delivered_before(history, client, first, second, links=None):
    early, late = (history.find(client, "deliver", one)[:1] for one in (first, second))
    return early and not is_before(late, early) and check_all(history, links)


@LINK("{client} had <sent|delivered|acted on> {value} before it sent {value}")
def is_sent_after(history, client, verb, cause, effect):
    causes = history.find(client, _METHODS[verb], cause)
    return is_before(causes, history.find(client, "send", effect))


@ANOMALY(
    "{client} delivered {value} before {value}, but {client} delivered them in the opposite order"
)
def are_opposite(history, one, first, second, other):
    orders = (one, first, second), (other, second, first)
    return all(is_delivered_before(history, *order) for order in orders)


@ANOMALY(
    "<|of the messages to both nodes, >delivery number {n} was {value} at {client}"
    ", but {value} at {client}"
)
def differ_at(history, is_partial, number, first, one, second, other):
    sends = (e.texts for e in history.find(None, "send") if is_partial and e.texts[1:])
    private = {text for text, to in sends if not {one, other} <= set(to[1:-1].split(", "))}
    logs = (
        [e.texts[0] for e in history.find(node, "deliver") if e.texts[0] not in private]
        for node in (one, other)
    )
    return [log[number - 1 : number] for log in logs] == [[first], [second]]


@REASON(
    "The {name} that {node} sent to {node} in step {n} is still in flight.",
    "The {name} that {node} sent to {node} in step {n} was <lost|dropped> in step {n}.",
)
def has_fate(scene, kind, sender, receiver, sent, fate=None, ended=None):
    def count(numbers, *events):
        found = (one for n in numbers for one in scene.run.list_transfers(n, *events))
        route = kind, sender, receiver
        return sum((one.content.head, one.sender, one.receiver) == route for one in found)

    if not count([sent], "send", "duplicate"):
        return False
    if fate:
        is_forgotten = any(one.kind == "forget" for one in scene.run.events[ended])
        return count([ended], "lose") if fate == "lost" else is_forgotten or count([ended], "drop")
    numbers = range(scene.number + 1)
    return count(numbers, "send", "duplicate") > count(numbers, "receive", "lose", "drop")


# ---------------------------------------------------------------- atomic commit


@REASON(
    "{client} <vote>s <yes|no>[ on transaction {value}]",
    "{client} <decide>s to <commit|abort>[ transaction {value}]",
)
def has_choice(scene, client, method, word, id):
    texts = write(word in ("yes", "commit")), *filter(None, [id])
    return History(scene.run).find(client, method, *texts)


@REASON("{expression}: in transaction {value}, {anomaly+}[ (AC{n})].")
def has_anomaly_in_transaction(scene, _, id, clauses, __):
    history = History(scene.run)
    history.events = [one for one in history.events if one.texts[-1] == id]
    return history.events and check_all(history, clauses)


@ANOMALY(f"{{client}} {_OUTCOME}")
def list_decisions(history, client, outcome):
    return history.find(client, "decide", write(outcome == "committed"))


@ANOMALY(f"{{client}} {_OUTCOME} after it had {_OUTCOME}")
def is_reversed(history, client, second, first):
    return is_before(*(list_decisions(history, client, one) for one in (first, second)))


@ANOMALY("{client} committed, although {client} had <voted no|not voted>")
def lacks_vote(history, client, voter, how):
    commits = list_decisions(history, client, "committed")
    if how == "voted no":
        return is_before(history.find(voter, "vote", "false"), commits)
    return commits and not is_before(history.find(voter, "vote"), commits[:1])


@ANOMALY("{client} aborted, although all voted yes and nothing failed")
def is_needless(history, client):
    has_excuse = history.find(None, "vote", "false") or any(map(is_failing, history.run.steps[1:]))
    return list_decisions(history, client, "aborted") and not has_excuse


@ANOMALY("{client} <|voted yes and >never decides")
def is_undecided(history, client, has_voted):
    is_voter = not has_voted or history.find(client, "vote", "true")
    return is_voter and not history.find(client, "decide")


# ---------------------------------------------------------------- replicas


@ANOMALY("[in the end ]{client} shows {value}", "{client} has never shown a value")
def shows_last(history, client, *texts):
    return tuple(one.texts[0] for one in history.find(client, "show")[-1:]) == texts


@ANOMALY("{client} shows no value")
def is_silent(history, client):
    crashes = [position for node, position in history.crashes if node == client]
    return all(view.position < max(crashes, default=0) for view in history.find(client, "show"))


@ANOMALY("an update was applied", "in the end no replica shows a value")
def is_forgotten_everywhere(history):
    replicas = {view.node for view in history.find(None, "show")}
    return history.find(None, "apply") and all(is_silent(history, node) for node in replicas)


@ANOMALY("{client} shows {value}, but the same updates, {value}, gave {value} before")
def diverges(history, client, text, updates, earlier):
    def has_updates(view):
        start = max((e for e in history.find(view.node, "forget") if e < view), default=())
        applied = {e.texts[0] for e in history.find(view.node, "apply") if start < e < view}
        return f"{{{', '.join(sorted(applied))}}}".endswith(updates.removeprefix("…"))

    views = history.find(None, "show", earlier), history.find(client, "show", text)
    return is_before(*(list(filter(has_updates, one)) for one in views))


# ---------------------------------------------------------------- sagas


def _list_in_effect(history, saga, until=None):
    """Return the steps of a saga that have not been compensated before an event, in order."""
    steps = []
    for one in sorted(history.find(saga, "step") + history.find(saga, "compensate")):
        if until is None or one < until:
            if one.texts[0] in steps:
                steps.remove(one.texts[0])
            steps += one.texts[:1] if one.method == "step" else ()
    return steps


@REASON("{node} <performs step|compensates step|cancels step> {value} in {saga}")
def has_effect(scene, actor, verb, text, saga):
    events = History(scene.run).find(saga(), _METHODS[verb], text)
    return any(actor == (scene.run.find_actor(one.step) or one.node) for one in events)


@REASON("[{client} ]ends the saga in <success|failure>")
def states_outcome(scene, client, outcome):
    return History(scene.run).find(client, "end", write(outcome == "success"))


@ANOMALY(
    "{saga} ended in <failure>, but with {steps} still in effect",
    "{saga} ended in <success>, but without {steps} in effect",
)
def contradicts_outcome(history, saga, outcome, steps):
    owner = saga()
    ends = history.find(owner, "end", write(outcome == "success"))
    in_effect = [set(_list_in_effect(history, owner, end)) for end in ends]
    return any(map(steps().isdisjoint, in_effect)) if outcome == "success" else steps() in in_effect


@REASON(
    "If <the saga repeats> step {value} on purpose, record each attempt as a step of its own, and state"
    " success with `end(true, required_steps)` and failure with `end(false)`.",
    "If <success does not need it>, name the steps that it needs: `end(true, steps)`.",
)
def fits_advice(scene, case, *step):
    return History(scene.run).find(None, "compensate" if "repeats" in case else "end", *step)


@REASON(
    "{code} holds one transaction. If these events belong to several, give each its id, as in {code}."
)
def repeats_an_event(scene, *_):
    events = History(scene.run).events
    return len({(event.node, event.method) for event in events}) < len(events)


@REASON(
    "At `end`, every step must be in effect, or none. Only if the saga is meant to succeed without"
    " {steps}, state success with `end(true, required_steps)` and failure with `end(false)`."
)
def ends_without(scene, steps):
    history = History(scene.run)
    end = max(history.find(None, "end"))
    saga = (end.node, end.thread)
    return steps().isdisjoint(_list_in_effect(history, saga, end))


@REASON("{node} <begins|ends> {saga}[ in <success|failure>]")
def delimits_saga(scene, actor, verb, saga, outcome):
    texts = [write(outcome == "success")] if outcome else []
    events = History(scene.run).find(saga(), _METHODS[f"{verb} the saga"], *texts)
    return any(actor == (scene.run.find_actor(one.step) or one.node) for one in events)


@REASON("{node} had timed out in step {n}.")
def has_timed_out(scene, name, number):
    """A timeout that sends the request which the last step receives has not given up."""
    run = scene.run
    requests = [one._replace(kind="send") for one in run.list_transfers(run.length, "receive")]
    if any(sent in requests for sent in run.list_transfers(number, "send")):
        return False
    return (
        run.steps[number].action.origin.kind.value == "timeout" and run.find_actor(number) == name
    )


@ANOMALY(
    "in {saga}, step {value} took effect <twice|again after it had been compensated"
    "|after its compensation had already run|after the saga had ended>"
)
def is_late_step(history, saga, text, when):
    saga = saga()
    steps = history.find(saga, "step", text)
    if when == "twice":
        return steps[1:]
    cause = ("end",) if "ended" in when else ("compensate", text)
    return is_before(history.find(saga, *cause), steps) and len(steps) > ("again" in when)


@ANOMALY(
    "step {value} of {saga} <took effect twice|was compensated twice"
    "|was compensated without having taken effect>"
)
def is_extra_effect(history, text, saga, how):
    owner = saga()
    steps, compensations = (history.find(owner, method, text) for method in ("step", "compensate"))
    if "without" in how:
        return compensations and not is_before(steps, compensations[:1])
    return (compensations if "compensated" in how else steps)[1:]


@ANOMALY("step {value} was compensated after {saga} had ended in success")
def is_late_compensation(history, text, saga):
    ends = history.find(saga(), "end")
    is_success = not is_before(history.find(saga(), "compensate"), ends[:1])
    return is_success and is_before(ends, history.find(saga(), "compensate", text))


@ANOMALY("in {saga}, step {value} was compensated while the later step {value} was still in effect")
def is_out_of_order(history, saga, *texts):
    events = history.find(saga(), "compensate", texts[0])
    lists = (_list_in_effect(history, saga(), one) for one in events)
    return any(texts in combinations(steps, 2) for steps in lists)


@ANOMALY("{saga} ended without {steps}, but with {steps} still in effect")
def ends_partly(history, saga, missing, steps):
    ends = history.find(saga(), "end")
    is_stated = any(steps() == {*_list_in_effect(history, saga(), e)} for e in ends)
    return is_stated and not missing() & steps()


@ANOMALY("{saga} ended after a compensation, but with {steps} still in effect")
def ends_failed(history, saga, steps):
    return history.find(saga(), "compensate") and ends_partly(history, saga, set, steps)


@ANOMALY("{saga} <has failed|never ends>, and leaves {steps} in effect")
def is_unfinished(history, saga, how, steps):
    saga = saga()
    is_so = history.find(saga, "compensate") if "failed" in how else not history.find(saga, "end")
    return is_so and steps() == set(_list_in_effect(history, saga))


@ANOMALY("{saga} has begun, but can never end")
def never_ends(history, saga):
    owner = saga()
    return history.find(owner, "begin_saga") and not history.find(owner, "end")


def _list_repeated(run, node):
    """Return the numbers of a node's steps in the loop of a run."""
    return [number for number in run.cycle[1:] if run.find_actor(number) == node]


def _is_awaited(run, node, kinds):
    """Has the node code for these kinds of message, and no longer gets them?"""
    origins = [action.origin for action in run.system.actions]
    handled = {origin.receives for origin in origins if node.startswith(origin.role)}
    received = {run.steps[number].action.origin.receives for number in _list_repeated(run, node)}
    return set(kinds) <= handled - received


@ANOMALY("{node} waits for {code+}[ or others]")
def awaits_message(history, node, kinds):
    return _is_awaited(history.run, node, kinds)


@ANOMALY("{node} <sends|repeats> {code+}[ and others] forever[, and gets no {code+}][ or others]")
def keeps_trying(history, node, verb, texts, missing):
    run = history.run
    numbers = _list_repeated(run, node)
    if verb == "sends":
        done = {event.name for n in numbers for event in run.events[n] if event.kind == "send"}
    else:
        done = {run.trace.steps[number].plain_title for number in numbers}
    return set(texts) <= done and _is_awaited(run, node, missing or ())


@ANOMALY("{node} <is down|has no step left that changes anything>", "{node} <waits at> {rest}")
def stands_still(history, node, *_):
    run = history.run
    steps = (step for number in run.cycle for step in run.list_moves(number))
    return not any(step.action.origin.kind.is_work and name_node(step) == node for step in steps)


@REASON(
    "{node} crashed in step {n}, after `begin` but before it had saved anything."
    " Record `begin` in the `atomic` or the transaction that first saves the saga."
)
def crashes_after_begin(scene, node, number):
    run = scene.run
    begins = History(run).find(None, "begin_saga")
    has_crash = any(event.kind == "crash" for event in run.events[number])
    has_begun = any(one.step <= number and run.find_actor(one.step) == node for one in begins)
    variables = Purpose.DECLARED.select(run.system.variables).values()
    saved = [variable.name for variable in variables if variable.storage in SAVED]
    first, *later = run.trace.states[: number + 1]
    has_saved = any(state[name] != first[name] for state in later for name in saved)
    return has_crash and has_begun and not has_saved
