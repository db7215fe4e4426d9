"""Sentences on transactions, and on the dependencies between them."""

from __future__ import annotations

from dsmc.backends.history_values import plain
from tests.support.laws.sentences.clients import number_thread
from tests.support.laws.sentences.events import ANOMALY, History, is_before, write
from tests.support.laws.sentences.grammar import Category
from tests.support.laws.sentences.scene import REASON

#: Its checker returns the names of the transaction that must come first and of the other, if it is true.
DEPENDENCY = Category("dependency")


def list_events(history, name, method=None, *texts):
    """Return some events of a transaction, such as `Client#2`, `Client (audit)` or `T2`. A scan is a read."""
    found, counts, running = [], {}, {}
    name = name and number_thread(history.run, name, "/{}")
    for one in history.events:
        session = f"{one.node}/{one.thread}".removesuffix("/0")
        if one.method in ("commit", "abort") and not history.declaration.delegated:
            if session not in running:  # a restarted node ends the transaction of another thread
                session = next(other for other, node in running.items() if node == one.node)
            del running[session]
        elif one.method == "begin":
            running[session] = one.node
        counts[session] = count = counts.get(session, 0) + (one.method == "begin")
        own = f"T{count}" if one.node == "0" else f"{session}#{count}".removesuffix("#1")
        is_method = method in (None, one.method, one.method.removesuffix("_where"))
        if name in (None, own) and is_method and one.texts[: len(texts)] == texts:
            found.append(one)
    return found


def _list_reads(history, reader, writer, key, *, sees):
    """Return the reads of a key that may see, or may miss, another transaction's last write to it."""
    last = list_events(history, writer, "write", key)[-1:]
    reads = list_events(history, reader, "read", key)
    if sees or not last:
        return [read for read in reads for one in last if read.texts[1] == one.texts[1]]
    declaration = history.declaration
    others = {one.texts[1] for one in list_events(history, None, "write", key) if one != last[0]}
    if declaration.start is not None:
        others.add(write(plain(declaration.type, declaration.start)))
    return [read for read in reads if read.texts[1] in others or read.texts[1] != last[0].texts[1]]


@REASON("[{client} ]<read>s {key} = {value}", "[{client} ]<write>s {key} := {value}")
def accesses(scene, client, method, key, text):
    return History(scene.run).find(client, method, key(), text)


@REASON("[{client} ]scans {key} = {value} (<a|no> match)")
def scans(scene, client, key, text, word):
    events = History(scene.run).find(client, "read_where", key(), text)
    scanned = (map(plain, one.source.types[3:], one.source.values[3:]) for one in events)
    return any((value in wanted) == (word == "a") for value, *_, wanted in scanned)


@REASON(
    "Another order of the concurrent writes would explain this run. If the store applies them in"
    " that order, record each where it takes effect, as in `{expression}`."
)
def has_competing_writes(scene, _):
    keys = [event.texts[0] for event in History(scene.run).find(None, "write")]
    return len(set(keys)) < len(keys)


@REASON("the abort in step {n} is a refusal, which is not a response")
def aborts(scene, number):
    """The reference interpreter tests which aborts are refusals."""
    return any(one.step == number for one in History(scene.run).find(None, "abort"))


# ---------------------------------------------------------------- dependencies


@ANOMALY("{dependency}")
def has_dependency(history, dependency):
    return dependency(history)


@ANOMALY("[But ]{client} comes before {client}, because {dependency}[: a contradiction]")
def comes_before(history, first, second, dependency):
    return dependency(history) == (first, second)


@DEPENDENCY("{client} read {value} from {key}, which {client} <wrote|overwrote>")
def reads_version(history, reader, text, key, writer, verb):
    reads = _list_reads(history, reader, writer, key(), sees=verb == "wrote")
    order = (writer, reader) if verb == "wrote" else (reader, writer)
    return any(one.texts[1] == text for one in reads) and order


@DEPENDENCY("{client} overwrote {key} after {client} had written it")
def overwrites(history, second, key, first):
    are_writers = all(list_events(history, one, "write", key()) for one in (first, second))
    is_later = is_before(*(list_events(history, one) for one in (first, second)))
    return are_writers and is_later and (first, second)


@DEPENDENCY("{client} read what {client} wrote to {key}, and overwrote it")
def reads_and_overwrites(history, second, first, key):
    is_seen = _list_reads(history, second, first, key(), sees=True)
    return is_seen and overwrites(history, second, key, first)


@DEPENDENCY(
    "{client}'s write to {key} changed the <result> of {client}'s predicate read",
    "{client}'s write to {key} changed the <matches> of {client}'s earlier predicate read",
)
def changes_scan(history, writer, key, noun, reader):
    is_seen = noun == "result"
    is_conflict = list_events(history, reader, "read_where", key()) and (
        list_events(history, writer, "write", key())
        if is_seen
        else _list_reads(history, reader, writer, key(), sees=False)
    )
    return is_conflict and ((writer, reader) if is_seen else (reader, writer))


@ANOMALY(
    "[But ]the initial state comes before {client}, because it precedes every transaction"
    "[: a contradiction]"
)
def has_begun(history, name):
    return list_events(history, name, "begin")


@DEPENDENCY(
    "{client} read [the initial value][{client}'s version] of {key}"
    ", although {client} also wrote {key} and precedes {client}"
)
def misses_predecessor(history, reader, source, key, writer, *_):
    is_seen = source is None or _list_reads(history, reader, source, key(), sees=True)
    is_missed = _list_reads(history, reader, writer, key(), sees=False)
    return is_seen and is_missed and (writer, source or "the initial state")


@DEPENDENCY("{client} had returned when {client} was invoked")
def has_returned(history, first, second):
    events = list_events(history, first, "commit"), list_events(history, second, "begin")
    return is_before(*events) and (first, second)


@ANOMALY(
    "{client} ran before {client} in the same session",
    "[But ]{client} comes before {client}, because session {client} ran them in that order"
    "[: a contradiction]",
)
def are_in_session(history, *names):
    sessions = {name.partition("#")[0] for name in names if history.run.nodes}
    return len(sessions) <= 1 and has_returned(history, *names[:2])


# ---------------------------------------------------------------- named anomalies

_EACH_MISSED = "each read missed the other's write"


@ANOMALY(
    "{client} read {key} and wrote {key}, while {client} read {key} and wrote {key}; "
    + _EACH_MISSED
)
def is_write_skew(history, one, first, second, other, *keys):
    reads = (one, other, first()), (other, one, second())
    is_crossed = [key() for key in keys] == [second(), first()]
    return is_crossed and all(_list_reads(history, *read, sees=False) for read in reads)


@ANOMALY("{client} and {client} both read and wrote {key}, and " + _EACH_MISSED)
def miss_each_other(history, one, other, key):
    return is_write_skew(history, one, key, key, other, key, key)


@ANOMALY(
    "{client} and {client} both read {value} from {key} and wrote to it"
    ": whichever came first, its update was lost"
)
def is_lost_update(history, one, other, text, key):
    is_same = all(list_events(history, name, "read", key(), text) for name in (one, other))
    return is_same and miss_each_other(history, one, other, key)


@ANOMALY("{client}'s read of {key} missed {client}'s write, which {client} then overwrote")
def misses_and_overwrites(history, reader, key, writer, again):
    is_missed = _list_reads(history, reader, writer, key(), sees=False)
    return is_missed and overwrites(history, again, key, writer)


@ANOMALY("{client} saw {client}'s write to {key}, but not its write to {key}")
def is_read_skew(history, reader, writer, seen, missed):
    reads = (seen(), True), (missed(), False)
    return all(_list_reads(history, reader, writer, key, sees=sees) for key, sees in reads)


@ANOMALY("{client} read {key} both before and after {client}'s write to it")
def is_unrepeatable(history, reader, key, writer):
    return is_read_skew(history, reader, writer, key, key)


@ANOMALY("{client} missed the write to {key} of {client}, which had ended")
def is_stale(history, reader, key, writer):
    is_missed = _list_reads(history, reader, writer, key(), sees=False)
    return is_missed and has_returned(history, writer, reader)


@ANOMALY(
    "{client} read {value} from {key}, an <intermediate> value that {client} later overwrote",
    "{client} read {value} from {key}, which the <aborted> transaction {client} wrote",
)
def is_dirty(history, reader, text, key, how, writer):
    later = list_events(history, writer, *(["abort"] if how == "aborted" else ["write", key()]))
    is_undone = is_before(list_events(history, writer, "write", key(), text), later)
    return is_undone and list_events(history, reader, "read", key(), text)


@ANOMALY("{client} read {value} from {key}, which no transaction had written")
def is_garbage(history, reader, text, key):
    reads = list_events(history, reader, "read", key(), text)
    return reads and not is_before(list_events(history, None, "write", key(), text), reads[:1])


@ANOMALY("{client} read {value} from {key}, before writing that value itself")
def is_from_future(history, name, text, key):
    return is_before(*(list_events(history, name, one, key(), text) for one in ("read", "write")))


@ANOMALY("{client} read {value} from {key} after writing {value} to it")
def misses_own_write(history, name, text, key, own):
    writes = list_events(history, name, "write", key(), own)
    return is_before(writes, list_events(history, name, "read", key(), text))


@ANOMALY("{client} read {value} and then {value} from {key}, and had written neither")
def reads_two_values(history, name, first, second, key):
    early, late = (list_events(history, name, "read", key(), one) for one in (first, second))
    writes = list_events(history, name, "write", key())
    return is_before(early, late) and not is_before(writes, late[:1])


@ANOMALY("a committed transaction read {key} = {value}, but the writer of that value never commits")
def reads_uncommitted(history, key, text):
    def commits(event):
        later = history.events[history.events.index(event) :]
        own = (e.method for e in later if (e.node, e.thread) == (event.node, event.thread))
        return next((end for end in own if end in ("begin", "commit", "abort")), "") == "commit"

    reads = list(filter(commits, list_events(history, None, "read", key(), text)))
    writes = list(filter(commits, list_events(history, None, "write", key(), text)))
    return reads and not is_before(writes, reads[:1])
