"""The history of a standard `Database` (components.md, "Checking isolation").

It keeps the whole log, and hands the committed transactions to the checkers of recorded histories.
An entry is (connection, method, rows, …), and a version is the position of the commit that made it.
"""

from dataclasses import dataclass, field
from functools import cache

from dsmc.histories import model
from dsmc.histories.isolation import levels
from dsmc.histories.isolation.reading import read_history
from dsmc.histories.verdict import Violated
from tests.reference import scopes, searches
from tests.reference.expressions import evaluate
from tests.reference.state import put
from tests.reference.values import export

COMMITS = ("commit", "autocommit")


class Recorder:
    kind, start, asked = "database", (), frozenset()
    checks_availability = has_requests = False

    def __init__(self, instance, number):
        self.name, self.number = instance.scope.prefix[:-1], number

    def get(self, state):
        return state.histories[self.number]

    def end_step(self, log):
        return log

    def crash(self, log, node):
        return log  # the component records the rollbacks


def is_recording_test(condition):
    return scopes.spell(condition) == "transaction.is_recorded"


def find_recorder(scope):
    """Return the recorder of the database whose code has this scope, or None."""
    return scope.spec.recorders.get(scope.instance.group[0])


def record(run, method, call, context):
    """Run `transaction.record_METHOD(connection, keys, …)`."""
    connection, *access = (evaluate(argument, context) for argument in call.arguments)
    keys, *existence = access or [()]
    table = context.scope.instance.scope.prefix
    rows = frozenset((table, export(key)) for key in keys)
    recorder = find_recorder(context.scope)
    log = (*recorder.get(run.state), (export(connection), method, rows, *existence))
    run.state = run.state._replace(histories=put(run.state.histories, recorder.number, log))


def check_log(log, guarantee):
    """Return whether a level holds, or an anomaly is absent, after each commit."""
    ends = [end for end, entry in enumerate(log, 1) if entry[1] in COMMITS]
    if guarantee == "write_skew":
        return not _has_write_skew(_list_committed(log))
    if guarantee in searches.VIOLATIONS and any(entry[1] == "search" for entry in log):
        return not any(searches.VIOLATIONS[guarantee](_list_committed(log[:end])) for end in ends)
    return all(_holds(build_history(log[:end]), guarantee) for end in ends)


def _has_write_skew(committed):
    """Each of two transactions missed the other's change of a different row, in a read or a search."""

    def is_change(method, row, reader, writer):
        if row not in committed[writer].writes:
            return False
        existed, exists = committed[writer].writes[row]
        return method == "read" or (existed != exists and writer != reader)

    missed = set()
    for reader, own in committed.items():
        for method, row, as_of in own.reads:
            later = [t for t in committed if t >= as_of and is_change(method, row, reader, t)]
            if later and later[0] != reader:
                missed.add((reader, later[0], row))
    return any((a, b) == (d, c) and row != other for a, b, row in missed for c, d, other in missed)


@cache
def _holds(history, guarantee):
    return not isinstance(levels.named(read_history(history), guarantee, None), Violated)


@dataclass
class _Transaction:
    connection: object
    begun: int
    snapshot: int | None = None
    #: (method, row, time): it saw the versions that were committed before that time.
    reads: list = field(default_factory=list)
    #: For each written row, whether it existed before and whether it exists afterwards.
    writes: dict = field(default_factory=dict)
    deleted: set = field(default_factory=set)
    awaited: frozenset = frozenset()


def _list_committed(log):
    """Return the committed transactions by the time of their commit."""
    running, committed = {}, {}
    for time, (connection, method, rows, *existence) in enumerate(log):
        own = running.setdefault(connection, _Transaction(connection, time))
        own.awaited = rows if method == "wait" and own.snapshot is None else frozenset()
        if method == "snapshot":
            own.snapshot = time
        elif method in ("read", "search"):
            as_of = time if own.snapshot is None else own.snapshot
            own.reads += [(method, row, as_of) for row in rows if row not in own.writes]
        elif method == "write":
            own.writes |= dict.fromkeys(rows, existence)
            own.deleted |= set() if existence[1] else rows
        elif method == "abort":
            del running[connection]
        elif method in COMMITS:
            committed[time] = running.pop(connection)
        if method == "commit":
            for waiter in running.values():
                _miss_deleted_row(waiter, own, time)
    return committed


def _miss_deleted_row(waiter, deleter, time):
    """The waiter reads the state without the row. If there is none, it reads both."""
    for row in waiter.awaited & deleter.deleted:
        existed, exists = deleter.writes[row]
        times = [time + 1] if not exists else [time] if not existed else [time, time + 1]
        waiter.reads += [("read", row, as_of) for as_of in times]
        waiter.awaited = frozenset()


@cache
def build_history(log):
    committed = _list_committed(log)

    def list_versions(row):
        return tuple(time for time, writer in committed.items() if row in writer.writes)

    def build_read(method, row, as_of):
        versions = list_versions(row)
        seen = max((time for time in versions if time < as_of), default=None)
        if method == "read":
            return model.Read(row, seen, seen)
        # A search is a predicate read that would notice a version with the other existence.
        exists = {time: committed[time].writes[row][1] for time in versions}
        exists[None] = versions and committed[versions[0]].writes[row][0]
        different = frozenset((row, time) for time in exists if exists[time] != exists[seen])
        return model.ReadWhere(None, (), different, ((row, seen),))

    transactions = []
    for time, own in committed.items():
        accesses = [build_read(*read) for read in own.reads]
        accesses += [model.Write(row, time, time) for row in own.writes]
        fields = own.connection, tuple(accesses), model.Status.OK, own.begun, time
        transactions.append(model.Transaction(time, *fields))
    rows = {row for own in committed.values() for row in own.writes}
    return model.Transactions(tuple(transactions), tuple((row, list_versions(row)) for row in rows))
