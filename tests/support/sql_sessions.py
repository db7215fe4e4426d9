"""Runs schedules of SQL statements on the standard component `Database`, and answers as `psql` does."""

import functools
import re

from bench.real_systems.hermitage import Answers
from dsmc import load
from dsmc.backends.python.machine import PythonMachine
from dsmc.checker.api import compile_job
from dsmc.ir.history import BROKEN
from tests.support.common import ROOT

LEVELS = ("read committed", "repeatable read", "serializable")
_SQLSTATES = ("40P01", "40001", "23505")


class _Failed(Exception):
    """A statement has thrown."""


@functools.cache
def _build_machine():
    (job,) = load(ROOT / "tests/data/hermitage/sessions.dsm")
    return PythonMachine(compile_job(job))


def list_outcomes(level, steps):
    """Return the answers to a schedule and the violated guarantees, for each choice of the component."""
    found, scripts = [], [()]
    while scripts:
        script = scripts.pop()
        run = Run(level, script)
        found.append((run.answer(steps), run.list_violated()))
        for index, count in list(enumerate(run.options))[len(script) :]:
            padding = (0,) * (index - len(script))
            scripts += [(*script, *padding, choice) for choice in range(1, count)]
    return found


class Run:
    """One schedule at one level. As on a server, a session that waits lets the next one go on.

    Each step takes the successor that `script` gives, or else the first. `options` has their numbers.
    """

    def __init__(self, level, script):
        self._script, self.options = iter(script), []
        self._machine, self._level = _build_machine(), LEVELS.index(level)
        statement = self._machine.system.variable("Session.statement").type.value.of
        self._kinds = [kind.name for kind in statement.kinds]
        self._values = [10, 20]  # the spec's values are indices into this list
        self._state = self._machine.decode(self._machine.initial()[0][0])
        self._state["db.rows"] = ((1, 0), (1, 1), *self._state["db.rows"][2:])
        self._aborted = set()

    def answer(self, steps):
        """Return the answer to each step and the final rows, as `bench.real_systems.postgres.Run` does.

        A step is a session, numbered from 1, and the text of a statement.
        """
        sessions = {session for session, _ in steps}
        with_own_begin = {session for session, text in steps if text == "begin"}
        for session in sessions - with_own_begin:
            next(self._run_statement(session - 1, "begin"), None)

        answers = {}
        unfinished = {}  # by session: the index of its step, and the suspended statement

        def resume(session):
            index, statement = unfinished[session]
            try:
                next(statement)
            except StopIteration as finished:
                answers[index] = finished.value
                del unfinished[session]

        for index, (session, text) in enumerate(steps):
            assert session not in unfinished, f"session {session} still waits"
            unfinished[session] = index, self._run_statement(session - 1, text)
            resume(session)

            # The statement may unblock a second session, and that one a third.
            for _ in range(2):
                waiting = [other for other in unfinished if other != session]
                for other in waiting:
                    resume(other)
        assert not unfinished

        rows = self._read_rows(self._state["db.rows"])
        return Answers(answers, tuple(f"{key}|{value}" for key, value in rows.items()))

    def list_violated(self):
        """Return the guarantees on the database's history that the run has violated."""
        observers = self._machine.system.observers
        return {one.promise.guarantee for one in observers if self._state[one.variable] == BROKEN}

    def _run_statement(self, session, text):
        """Yield while the statement waits, and return its answer."""
        if session in self._aborted:
            return ("ROLLBACK",) if text in ("commit", "rollback") else ("ERROR:  25P02",)
        try:
            return (yield from self._translate(session, text))
        except _Failed as failure:
            self._aborted.add(session)
            return (f"ERROR:  {failure}",)

    def _translate(self, session, text):
        call = functools.partial(self._call, session)
        if text in ("begin", "commit", "rollback"):
            yield from call(text.title(), *[self._level] * (text == "begin"))
            return (text.upper(),)
        if found := re.fullmatch(r"insert into test values \((\d), (\d+)\)", text):
            yield from call("Insert", int(found[1]), self._intern(int(found[2])))
            return ("INSERT 0 1",)
        head, _, where = text.removesuffix(" order by id").partition(" where ")
        if where.startswith("id = "):
            rows = yield from self._read(session, "Read", int(where[5:]))
        else:
            yield from call("Scan")
            rows = self._read_rows(self._state["Session.rows"][session])
        rows = {key: value for key, value in rows.items() if _matches(where, value)}
        if head.startswith("select"):
            form = {"*": "{0}|{1}", "id": "{0}", "value": "{1}"}[head.split()[1]]
            return tuple(form.format(*row) for row in rows.items())
        count = 0
        for key in rows:  # lock each row that matched, and test its latest value again
            value = (yield from self._read(session, "Lock", key)).get(key)
            if value is not None and _matches(where, value):
                count += 1
                if head.startswith("delete"):
                    yield from call("Delete", key)
                else:
                    terms = head.partition(" = ")[2].replace("value", str(value)).split(" + ")
                    yield from call("Write", key, self._intern(sum(map(int, terms))))
        return (f"{head.split()[0].upper()} {count}",)

    def _read(self, session, kind, key):
        yield from self._call(session, kind, key)
        found = self._state["Session.value"][session]
        return {key: self._values[found[1]]} if found[0] else {}

    def _call(self, session, kind, *arguments):
        """Run one operation of the component, and yield while it waits."""
        statements = list(self._state["Session.statement"])
        statements[session] = (1, (self._kinds.index(kind), *arguments))
        self._state["Session.statement"] = tuple(statements)
        errors = set()
        while self._state["Session.statement"][session][0]:
            self._state["db.errors"] = frozenset()
            steps = self._machine.steps_from(self._machine.encode(self._state))
            own = {step.target for step in steps if step.labels[0][1] == session}
            if own:
                self.options.append(len(own))
                self._state = self._machine.decode(sorted(own)[next(self._script, 0)])
                errors |= self._state["db.errors"]
            else:
                yield
        if errors:
            raise _Failed(_SQLSTATES[errors.pop()])

    def _intern(self, value):
        if value not in self._values:
            self._values.append(value)
        return self._values.index(value)

    def _read_rows(self, rows):
        return {key: self._values[row[1]] for key, row in enumerate(rows, 1) if row[0]}


def _matches(where, value):
    found = re.fullmatch(r"value(?: % (\d+))? = (\d+)", where)
    return not found or (value % int(found[1]) if found[1] else value) == int(found[2])
