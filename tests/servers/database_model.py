"""Translates the runs of `postgres_runs` into observations of the component `Database`."""

import functools

from tests.servers.lookup import StateGraph
from tests.servers.sql_programs import KEYS, LEVELS, parse_statement
from tests.support.common import ROOT

ERRORS = ("deadlock", "serialization_failure", "duplicate_key")


class Model:
    """The spec `clients.dsm`, which is compiled once for all programs."""

    def __init__(self, table_scans, disconnects, file="clients.dsm"):
        path = ROOT / "tests/data/servers" / file
        self.graph = StateGraph(path, TABLE_SCANS=table_scans, DISCONNECTS=disconnects)
        self._statements, self._answers = (
            [kind.name for kind in self.graph.machine.system.variable(name).type.value.kinds]
            for name in ("Client.statement", "Client.answer")
        )

    def load(self, rows):
        return lambda values: {"db.rows": _encode_rows(rows)}

    def call(self, client, statement):
        name, arguments = parse_statement(statement)
        if name in LEVELS:
            name, arguments = "begin", [LEVELS.index(name)]
        encoded = (self._statements.index(name.title().replace("_", "")), *arguments)
        return lambda values: _update(values, "Client.statement", client, encoded)

    def get_answer(self, values, client):
        """Return a client's answer in the form of a recorded run, or "pending"."""
        kind, *fields = values["Client.answer"][client]
        if self._answers[kind] == "found":
            return [[key, row[1]] for key, row in enumerate(fields[0]) if row[0]]
        if self._answers[kind] == "failed":
            return ERRORS[fields[0]]
        return fields[0] if fields else self._answers[kind]

    def clear(self, client):
        return lambda values: (
            _update(values, "Client.statement", client, (0,))
            | _update(values, "Client.answer", client, (0,))
        )

    def take_answer(self, client, answer):
        clear = self.clear(client)
        return lambda values: clear(values) if self.get_answer(values, client) == answer else None

    def translate(self, run):
        """Return one observation for the initial rows, one for each event, and one for the final table."""
        kinds = {"call": self.call, "return": self.take_answer, "lose": _expect_no_loss}
        events = (kinds[kind](*arguments) for kind, *arguments in run["events"])
        return [self.load(run["rows"]), *events, _expect_table(run["table"])]


def _update(values, name, client, value):
    return {name: (*values[name][:client], value, *values[name][client + 1 :])}


def _encode_rows(rows):
    table = dict(rows)
    return tuple((1, table[key]) if key in table else (0,) for key in KEYS)


def _expect_no_loss(client):
    """The model may lose a connection only from now on."""
    return lambda values: None if values["db.lost"] else {}


def _expect_table(rows):
    return lambda values: {} if values["db.rows"] == _encode_rows(rows) else None


build_model = functools.cache(Model)


def explain_missing(run):
    """Return nothing if the model has the run, and otherwise the run up to what the model lacks."""
    model = build_model(run["table_scans"], sum(event[0] == "lose" for event in run["events"]))
    observations = model.translate(run)
    matched = model.graph.count_matched(observations)
    if matched == len(observations):
        return ""
    lines = [
        ["rows", run["rows"], "table scans", run["table_scans"]],
        *run["events"],
        ["table", run["table"]],
    ]
    return "\n".join(" ".join(map(str, line)) for line in lines[: matched + 1])
