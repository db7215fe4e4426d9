"""The worker opens an SQLite connection on first use."""

import functools
import sqlite3

import dsmc

connect = functools.cache(lambda: sqlite3.connect(":memory:"))


class Worker:
    def __init__(self, node):
        self.db = node.stub("db")

    def deliver(self, amount):
        connect().execute("select 1")
        self.db.write(1, self.db.read(1) + amount)


dsmc.check_code("tally.dsm", {"Worker": Worker}, compare=["operations"], runs=10)
print("passes")
