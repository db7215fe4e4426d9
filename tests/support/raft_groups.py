"""Simulates the leader elections of several Raft groups in three servers that are killed now and then."""

import heapq
from itertools import count
from random import Random

SERVERS = range(3)


class _Member:
    def __init__(self, term=1, voted=None):
        self.term, self.voted, self.known, self.votes, self.is_leader = (
            term,
            voted,
            None,
            set(),
            False,
        )


class Cluster:
    """`lines` are JSON records. A restarted server logs `up`, and then `restarted` for each group."""

    def __init__(self, seed, groups, seconds):
        self._rng, self._queue, self._order = Random(seed), [], count()
        self._groups = [f"Group.{number + 1}" for number in range(groups)]
        self._members = {(n, g): _Member() for n in SERVERS for g in self._groups}
        self._heard = dict.fromkeys(self._members, 0)
        self._down, self._now, self.lines = set(), 0, []
        for node, group in self._members:
            self._later(self._rng.random(), self._tick, node, group)
        self._later(2, self._kill)
        while self._now < seconds:
            self._now, _, function, arguments = heapq.heappop(self._queue)
            function(*arguments)

    def _later(self, delay, function, *arguments):
        heapq.heappush(self._queue, (self._now + delay, next(self._order), function, arguments))

    def _log(self, node, event, **fields):
        names = {key: f"Server.{fields[key] + 1}" for key in fields.keys() & {"peer"}}
        self.lines.append(
            {"node": f"Server.{node + 1}", "event": event, "time": self._now} | fields | names
        )

    def _kill(self):
        self._down.add(node := self._rng.choice(SERVERS))
        self._later(self._rng.uniform(0.2, 2), self._restart, node)

    def _restart(self, node):
        self._down.remove(node)
        self._log(node, "up")
        for group in self._groups:
            old = self._members[node, group]
            self._members[node, group] = _Member(old.term, old.voted)
            self._log(node, "restarted", g=group, term=old.term)
        self._later(self._rng.uniform(0.1, 2), self._kill)

    def _send(self, kind, node, group, peers):
        for peer in set(peers) - {node}:
            message = kind, peer, group, node, self._members[node, group].term
            self._later(self._rng.expovariate(30), self._receive, *message)

    def _tick(self, node, group):
        self._later(self._rng.uniform(0.1, 0.3), self._tick, node, group)
        member = self._members[node, group]
        if node in self._down:
            return
        if member.is_leader:
            self._send("heartbeat", node, group, SERVERS)
        elif self._now - self._heard[node, group] > self._rng.uniform(0.25, 1):
            member = self._members[node, group] = _Member(member.term + 1, node)
            member.votes, self._heard[node, group] = {node}, self._now
            self._log(node, "stood", g=group, term=member.term)
            self._send("request", node, group, SERVERS)

    def _receive(self, kind, node, group, peer, term):
        member, fields = self._members[node, group], {"g": group, "peer": peer, "term": term}
        if node in self._down or term < member.term:
            return
        if term > member.term:
            member = self._members[node, group] = _Member(term)
            self._log(node, "overtaken", **fields)
        if kind == "request" and member.voted in (None, peer):
            member.voted, self._heard[node, group] = peer, self._now
            self._log(node, "granted", **fields)
            self._send("vote", node, group, [peer])
        elif kind == "vote" and member.votes:
            member.votes, member.is_leader = set(), True
            self._log(node, "tallied", **fields)
            self._log(node, "won", g=group, term=term)
        elif kind == "heartbeat":
            member.votes, self._heard[node, group] = set(), self._now
            if member.known != peer:
                member.known = peer
                self._log(node, "follows", **fields)
