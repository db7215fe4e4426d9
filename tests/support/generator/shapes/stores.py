"""Replicated registers whose clients use one server or all of them, under `partition servers`."""

_FAULTS = (
    "partition servers at most 1",
    "partition servers at most 1",
    "partition servers at most 2",
    "partition servers at most 1 heals",
    "partition servers asymmetric at most 1",
    "flap servers at most 1",
)
#: Most stores leave their servers to be inferred. The last line makes a server of what looks like a client.
_NAMED_SERVERS = ("", "", "", "servers Replica\n", "servers Replica, Reader\n")
_TO_ALL = (
    "broadcast {request} to Replica",
    "let targets = Replica; broadcast {request} to targets",
    "for r in Replica {{ send {request} to r }}",
    "for i in 0..Replica.len - 1 {{ send {request} to Replica[i] }}",
)
_TO_ONE = (
    "send {request} to Replica.{node}",
    "let home = Replica.{node}; send {request} to home",
    "pick r in Replica; send {request} to r",
)
#: What a reader does after a first greeting. Only the first of these needs just one replica.
AFTER_GREETING = {
    "asks the sender": "reply Get; receive { Got(v) { end h.read -> v } }",
    "asks all": "broadcast Get to Replica; receive { Got(v) { end h.read -> v } }",
    "awaits another": "receive { Hello { end h.read -> 0 } }",
}


def asks_all(text, request):
    """Return whether a store sends a request to every replica."""
    return any(spelling.format(request=request) in text for spelling in _TO_ALL)


def write_store(rng):
    kind = rng.random()
    if kind < 0.8:
        text = write_faultless_store(rng, has_fallback=kind < 0.3)
    else:
        text = write_greeting_store(rng.choice(list(AFTER_GREETING)), greeters=rng.randint(1, 2))
    return f"{text}faults {{ {rng.choice(_FAULTS)} }}\n{rng.choice(_NAMED_SERVERS)}"


def write_greeting_store(reaction, greeters):
    """One or both replicas greet a reader, which waits for that before it reads.

    The viewer's request makes the replicas servers even if the reader asks for nothing.
    """
    return f"""spec store
message Hello
message Get
message Got(v: 0..1)
history h: register<0..1> = 0
role Replica[2] {{
  on start {{ if self.index < {greeters} {{ send Hello to Reader }} }}
  on Get {{ reply Got(0) }}
}}
role Reader {{
  process {{ begin h.read; receive {{ Hello {{ {AFTER_GREETING[reaction]} }} }} }}
}}
role Viewer {{
  on start {{ begin h.read; send Get to Replica.1 }}
  on Got(v) {{ end h.read -> v }}
}}
final {{ true }}
guarantee available(h)
"""


def write_faultless_store(rng, has_fallback=False):
    """A writer and a reader each ask one replica or all, and a replica may wait for its peer."""
    size = rng.choice((1, 2, 2, 2, 2, 2))
    on_put = ["reply Stored"] * 2
    if size > 1:
        on_put.append("broadcast Copy to others")

    def ask(request):
        node = rng.randint(1, size)
        spellings = rng.choice((_TO_ALL, _TO_ONE))
        return rng.choice(spellings).format(request=request, node=node)

    put = ask("Put")
    acknowledgements = rng.randint(1, size) if asks_all(put, "Put") else 1
    store = rng.choice(on_put)
    read = f"on start {{ begin h.read; {ask('Get')} }}"
    if has_fallback and size > 1:
        home, other = rng.sample((1, 2), 2)
        read = f"""var may_retry: bool = false
  on start {{ begin h.read; may_retry := true; send Get to Replica.{home} }}
  timeout retry when may_retry and not done {{ may_retry := false; send Get to Replica.{other} }}"""
    return f"""spec store
message Put
message Copy
message Stored
message Get
message Got(v: 0..1)
history h: register<0..1> = 0
role Writer {{
  var acks: 0..2 = 0
  on start {{ begin h.write(1); {put} }}
  on Stored when acks < {acknowledgements} {{ acks += 1; if acks == {acknowledgements} {{ end h.write }} }}
}}
role Replica[{size}] {{
  var value: 0..1 = 0
  on Put {{ value := 1; {store} }}
  on Copy {{ value := 1; send Stored to Writer }}
  on Get {{ reply Got(value) }}
}}
role Reader {{
  var done: bool = false
  {read}
  on Got(v) when not done {{ done := true; end h.read -> v }}
}}
guarantee linearizable(h)
guarantee available(h)
"""
