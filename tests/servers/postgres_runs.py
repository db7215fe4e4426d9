"""Runs a program on PostgreSQL under a random schedule, and records what the clients observe.

A run is a dictionary of plain data. Its `events`, in real-time order, are `["call", client, statement]`,
`["return", client, answer]` and `["lose", client]`. An answer is a list of rows, whether a row matched,
`"done"`, `"lost"` or the name of an error. The next statement is sent only when every earlier one has
returned or waits for a lock, as the server's lock view shows, so the load of the machine cannot fail a test.
"""

import graphlib
import time
from contextlib import ExitStack, closing

from bench.real_systems.postgres import PATIENCE
from tests.servers.postgres_client import CONNECTION_FAILURE, Connection
from tests.servers.sql_programs import Script, parse_program, parse_statement

_ERRORS = {
    "40001": "serialization_failure",
    "40P01": "deadlock",
    "23505": "duplicate_key",
    CONNECTION_FAILURE: "lost",
}
# A transaction that inserts a key which was deleted since its snapshot sees both rows. Its own comes last.
_SELECT = "select k, v from t where {} order by xmin = pg_current_xact_id_if_assigned()::xid"
_SQL = {
    "rc": "begin isolation level read committed",
    "si": "begin isolation level repeatable read",
    "ser": "begin isolation level serializable",
    "commit": "commit",
    "rollback": "rollback",
    "read": _SELECT.format("k = {0}"),
    "scan": _SELECT.format("k in ({0})"),
    "read_for_update": "select k, v from t where k = {0} for update",
    "read_for_share": "select k, v from t where k = {0} for share",
    "claim": "select k, v from t where v = {0} and k in ({1}) order by k limit 1 for update skip locked",
    "write": "insert into t values ({0}, {1}) on conflict (k) do update set v = {1}",
    "update": "update t set v = {1} where k = {0}",
    "update_if": "update t set v = {2} where k = {0} and v = {1}",
    "insert": "insert into t values ({0}, {1})",
    "insert_if_absent": "insert into t values ({0}, {1}) on conflict do nothing",
    "delete": "delete from t where k = {0}",
}
_FIXED_PLANS = (
    "set enable_seqscan = {scans}; set enable_indexscan = {indexes};"
    "set enable_bitmapscan = off; set jit = off"
)
_WAITS = "select pid, array_to_string(pg_blocking_pids(pid), ' ') from pg_locks where not granted"


def write_sql(statement):
    name, arguments = parse_statement(statement)
    words = (a if isinstance(a, int) else ", ".join(map(str, sorted(a))) for a in arguments)
    return _SQL[name].format(*words)


def _read_rows(rows):
    return sorted([int(key), int(value)] for key, value in dict(rows).items())


def _read_answer(statement, reply):
    if reply.error:
        return _ERRORS[reply.error]
    if reply.tag.startswith("SELECT"):
        return _read_rows(reply.rows)
    if statement.startswith(("update", "delete", "insert_if_absent")):
        return reply.tag.endswith(" 1")
    return "done"


class Database(ExitStack):
    """A table on a running server, and the connections of three clients."""

    def __init__(self, folder):
        super().__init__()
        self._folder = folder
        self.admin = self.connect()
        self.admin.query("drop table if exists t")
        self.admin.query(
            "create table t (k int primary key, v int) with (autovacuum_enabled = off)"
        )
        self.connections = [self.connect() for _ in range(3)]
        ((self.version,),) = self.admin.query("show server_version_num")

    def connect(self):
        return self.enter_context(closing(Connection(self._folder)))

    def run_program(self, text, rng, schedules, *, has_default_plans=False):
        """Yield a run for each of a number of random schedules."""
        rows, clients = parse_program(text)
        self.admin.query("truncate t")
        for _ in range(schedules):
            inserts = "".join(f"; insert into t values ({key}, {value})" for key, value in rows)
            self.admin.query(f"delete from t{inserts}")
            table_scans = "ser" in text.replace(",", " ").split() and rng.random() < 0.25
            settings = _FIXED_PLANS.format(scans=table_scans, indexes=not table_scans)
            if has_default_plans:
                self.admin.query("analyze t")  # as autovacuum would
                settings, table_scans = "reset all", True
            events = _Schedule(self, clients, settings, rng).run()
            table = _read_rows(self.admin.query("select k, v from t"))
            yield {"rows": rows, "table_scans": table_scans, "events": events, "table": table}


class _Schedule:
    def __init__(self, database, clients, settings, rng):
        self._database, self._settings, self._rng = database, settings, rng
        self._connections = database.connections
        self._scripts = [Script(statements) for statements in clients]
        self._events = []
        self._running = {}  # the statement of each client that has no answer yet
        self._orphan = None  # the process that still serves a lost connection
        self._delayed = None  # a lost connection, and the request that is still on its way
        self._killed = None  # the client that has not yet noticed the end of its session
        for client in range(len(clients)):
            self._configure(client)

    def _configure(self, client):
        # The first timeout to expire after a deadlock has formed selects the victim.
        self._connections[client].query(
            f"{self._settings}; set client_min_messages = error;"
            f"set deadlock_timeout = {self._rng.choice([1, 10, 30])}"
        )

    def run(self):
        rng, length = self._rng, sum(len(script.remaining) for script in self._scripts)
        until_loss = rng.randrange(length) if rng.random() < 0.3 else -1
        while True:
            ready = [
                c for c, s in enumerate(self._scripts) if s.remaining and c not in self._running
            ]
            if self._delayed and (not ready or rng.random() < 0.3):
                self._deliver()
            elif not ready:
                break
            elif until_loss == 0:
                self._lose(rng.choice([*ready, *self._running, *self._running]))
            else:
                client = rng.choice(ready)
                self._connections[client].send(self._call(client))
            until_loss -= 1
            self._settle()
        assert not self._running
        assert self._killed is None
        return self._events

    def _call(self, client):
        self._running[client] = self._scripts[client].take()
        self._events.append(["call", client, self._running[client]])
        return write_sql(self._running[client])

    def _return(self, client, answer):
        statement = self._running.pop(client)
        if answer == "lost":
            self._killed = None
            self._connections[client] = self._database.connect()
            self._configure(client)
        elif answer in _ERRORS.values():
            self._connections[client].query("rollback")
        if answer in _ERRORS.values():
            self._scripts[client].skip_transaction()
        self._events.append(["return", client, "done" if statement == "rollback" else answer])

    def _lose(self, client):
        """Kill a client's session, close its socket while it waits, or delay its next request."""
        self._events.append(["lose", client])
        connection = self._connections[client]
        if self._rng.random() < 0.4:
            self._database.admin.query(f"select pg_terminate_backend({connection.pid})")
            self._orphan, self._killed = connection.pid, client
            return
        if client in self._running:
            self._orphan = connection.pid
            connection.close()
        else:
            self._delayed = connection, self._call(client)
        self._return(client, "lost")

    def _deliver(self):
        (connection, sql), self._delayed = self._delayed, None
        connection.send(sql)
        connection.close()
        self._orphan = connection.pid

    def _settle(self):
        """Collect answers until each session is idle, has ended, or waits for a lock without a deadlock."""
        deadline, before = time.monotonic() + PATIENCE, None
        while True:
            assert time.monotonic() < deadline, f"the server does not answer: {self._events}"
            for client in sorted(self._running):
                connection = self._connections[client]
                if connection.has_reply(0.002 if before is None else 0):
                    reply = connection.receive()
                    if reply.error == CONNECTION_FAILURE:
                        connection.close()
                    self._return(client, _read_answer(self._running[client], reply))
            active = self._list_active()
            if not active:
                return
            waits = self._find_waits() if self._killed is None or not self._orphan else {}
            if waits.keys() >= active and waits == before:
                return
            before = waits if waits.keys() >= active else None

    def _list_active(self):
        asked = f"select pid from pg_stat_activity where pid = {self._orphan}"
        if self._orphan and not self._database.admin.query(asked):
            self._orphan = None
        return {self._connections[client].pid for client in self._running} | {self._orphan} - {None}

    def _find_waits(self):
        """Return whom each process waits for, or nothing while there is a deadlock."""
        rows = self._database.admin.query(_WAITS)
        waits = {int(pid): set(map(int, holders.split())) for pid, holders in rows if holders}
        try:
            graphlib.TopologicalSorter(waits).prepare()
        except graphlib.CycleError:
            return {}
        return waits
