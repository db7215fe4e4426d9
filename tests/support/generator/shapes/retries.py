"""Clients that repeat each request until it is acknowledged, so the channels are unbounded.

A request may pass through a relay. Client and server may be processes, nodes may restart, and *chatter*
may compete with the requests: useless messages that are sent forever. Some designs cannot finish.
"""

_GOALS = (
    "eventually p {{ forall c in Client: c.at == {last} }}",
    "eventually p {{ forall c in Client: c.at == {last} }}",
    "eventually p {{ exists c in Client: c.at == {last} }}",
    "eventually always p {{ forall c in Client: c.at == {last} }}",
    "always eventually p {{ forall c in Client: c.at > 0 and not c.lamp }}",
    "ltl p {{ forall c in Client: eventually Server.1.seen[c] == {last} }}",
    "ltl p {{ forall c in Client: always (Server.1.seen[c] > 0 implies eventually c.at == {last}) }}",
)
_NETWORK_FAULTS = (
    *("", "", "", "lose at most 1", "lose at most 1", "lose at most 1", "lose Ack at most 2"),
    *("lose Ack", "duplicate Ask", "duplicate Ack", "duplicate at most 1"),
)


def write_endless_retries(rng):
    """Return a protocol without properties."""
    return _Design(rng).write()


def write_retries_with_goal(rng):
    """Return a protocol with the temporal property `p`, which says that the retries succeed."""
    design = _Design(rng)
    return design.write() + rng.choice(_GOALS).format(last=design.last) + "\n"


class _Design:
    """The choices on which several roles depend. At most one of them makes the protocol large."""

    def __init__(self, rng):
        self.rng = rng
        size = rng.choice(("requests", "requests", "clients", "relay"))
        #: Each client makes the requests from 1 up to this number. Chatter has the number 0.
        self.last = 2 if size == "requests" else 1
        self.clients = 2 if size == "clients" else 1
        self.has_relay = size == "relay"
        self.target = "Relay.1" if self.has_relay else "Server.1"

    def write(self):
        lines = ["spec endless_retries"]
        for kind in ("Ask", "Pass", "Ack") if self.has_relay else ("Ask", "Ack"):
            fairness = self.rng.choice(("", "", " fair"))
            lines.append(f"message {kind}(n: 0..{self.last}){fairness}")
        lines += [self._write_client(), self._write_server()]
        if self.has_relay:
            lines.append(self._write_relay())
        lines += [self._write_faults(), "final { true }"]
        return "\n".join(lines) + "\n"

    def _write_client(self):
        choose = self.rng.choice
        ask = f"send Ask(at + 1) to {self.target}"
        is_busy = f"at < {self.last}"
        accept = "if n > at { at := n }"

        retry = choose((ask, ask, ask, f"either {{ {ask} }} or {{ lamp := not lamp }}"))
        head = choose(("timeout", "timeout", "timeout", "strong fair action"))
        handler = choose((f"{{ {accept} }}", f"{{ {accept} }}", "when n > at { at := n }"))
        with_handlers = f"{head} retry when {is_busy} {{ {retry} }}\non Ack(n) {handler}"
        # With a timeout of its own, a process need never take its reply.
        wait = f"receive {{ Ack(n) {{ {accept} }} timeout {{ skip }} }}"
        impatient = f"process main {{ while {is_busy} {{ {ask}; {wait} }} }}"
        sender = f"process main {{ loop {{ atomic {{ await {is_busy}; {ask} }} }} }}"
        code = choose((*[with_handlers] * 7, impatient, *[f"{sender}\non Ack(n) {handler}"] * 2))

        return f"""role Client[{self.clients}] {{
{choose(("stable", "stable", "var"))} at: 0..{self.last} = 0
var lamp: bool = false
{code}
{self._write_chatter()}
}}"""

    def _write_chatter(self):
        choose = self.rng.choice
        if self.rng.random() < 0.5:
            return ""
        if self.clients > 1:
            return choose(("timeout blink { lamp := not lamp }", ""))
        when = choose(("true", "at == 1", f"at == {self.last}", "not lamp"))
        noise = f"send Ask({choose((0, 1))}) to {self.target}"
        then = "; lamp := true" if when == "not lamp" else ""
        return f"{choose(('timeout', 'action'))} chat when {when} {{ {noise}{then} }}"

    def _write_relay(self):
        forward = "send Pass(n) to Server.1"
        once = f"if n > passed {{ passed := n; {forward} }}"
        body = self.rng.choice((forward, forward, f"passed := max(passed, n); {forward}", once))
        return f"role Relay {{\nvar passed: 0..{self.last} = 0\non Ask(n) {{ {body} }}\n}}"

    def _write_server(self):
        choose = self.rng.choice
        request, client = ("Pass(n)", "Client.1") if self.has_relay else ("Ask(n) from c", "c")
        answer = f"send Ack(n) to {client}"
        repeat = choose((*[answer] * 4, "skip", f"send Ack(0) to {client}"))
        serve = f"if n > seen[{client}] {{ seen[{client}] := n; {answer} }} else {{ {repeat} }}"

        handler = f"on {request} {{ {serve} }}"
        process = (
            f"process serve {{ loop {{ receive {{ {request} {{ atomic {{ {serve} }} }} }} }} }}"
        )
        return f"""role Server {{
{choose(("stable", "stable", "var"))} seen: map<Client, 0..{self.last}> = [c: 0 for c in Client]
{choose((handler, handler, handler, process))}
}}"""

    def _write_faults(self):
        faults = [self.rng.choice(_NETWORK_FAULTS)]
        if self.rng.random() < 0.35:
            role = self.rng.choice(("Client", "Server", self.target.removesuffix(".1")))
            faults.append(f"restart {role} at most 1")
        return f"faults {{ {'; '.join(filter(None, faults))} }}"
