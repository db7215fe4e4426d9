"""Protocols in which nodes call each other, forward a token, or gossip."""

from tests.support.guarantees import OF_REGISTERS


def write_calls(rng):
    """A client process that calls one or all servers and waits for an answer."""
    field = rng.random() < 0.4
    answer = rng.choice(("got := n", "got := max(got, n)")) if field else "got := min(2, got + 1)"
    pattern, reply = ("Answer(n)", "reply Answer(served)") if field else ("Answer", "reply Answer")
    call, sender = rng.choice(
        (
            ("pick s in Server; send Request to s", "from == s"),
            ("broadcast Request to Server", ""),
            *[("for s in Server { send Request to s }", "")] * 2,
            ("pick s in Server; send Request to s", "from == s"),
        )
    )
    timeout = rng.choice(("", "", "timeout { skip }", "timeout { got := 2 }"))
    effects = rng.sample(
        ("served := min(2, served + 1)", "touched := true"), rng.choice((0, 0, 1, 1, 2))
    )
    effects.insert(rng.randint(0, len(effects)), reply)
    servers, clients = rng.choice(((2, 1), (2, 1), (2, 1), (1, 1), (1, 2)))
    return f"""spec calls
message Request
message Answer{"(n: 0..2)" * field}
role Server[{servers}] {{
{rng.choice(("var", "stable", "stable"))} served: 0..2 = 0
{rng.choice(("var", "stable"))} touched: bool = false
on Request {rng.choice(("", "", "when served == 0"))} {{ {"; ".join(effects)} }}
}}
role Client[{clients}] {{
stable got: 0..2 = 0
process {{ {call}; receive {{ {pattern} {sender} {{ {answer} }} {timeout} }} }}
}}
"""


def write_requests(rng):
    """Clients that make calls in turn. Each rare variation lets a second reply compete with the first."""

    def rarely(usual, *others):
        return rng.choice(others) if rng.random() < 0.07 else usual

    def call(request):
        send = rarely(
            f"send {request} to {rng.choice(('Server.1', 'target'))}",
            f"broadcast {request} to Server",
            f"send {request} to target; send {request} to target",
        )
        arms = rng.choice(
            (
                "Value(n) { got := n }",
                "Value(n) { got := max(got, n) }",
                "Value(0) { got := 2 } Value(n) { got := n }",
                "Value(n) when n > got { got := n }",
            )
        )
        arms += rng.choice((" Busy { stop }", " Busy { got := 0 }", "")) * ("Busy" in put)
        arms += rarely("", " timeout { skip }")
        after = rng.choice(("", "", "; shown := got", "; assert got < 2", "; got += 1"))
        return f"{send}; {rarely('', 'shown := 1; ')}receive {{ {arms} }}{after}"

    get = rarely(
        "reply Value(value)",
        "reply Value(value); reply Value(0)",
        "broadcast Value(value) to Client",
        "send Value(value) to Client.1",
    )
    put = rng.choice(
        (
            "value := min(2, value + 1); reply Value(value)",
            "if value == 0 { value := 1; reply Value(0) } else { reply Busy }",
            "if value < 2 { reply Value(value); value += 1 }",
            "either { reply Busy } or { value := 2; reply Value(1) }",
        )
    )
    first, second = map(call, rng.sample(("Get", "Put"), 2))
    body = rng.choice((f"{first}; {second}", f"for i in 1..2 {{ {call('Put')} }}", call("Put")))
    on_get = f"on Get {rng.choice(('', '', 'when value != 1'))} {{ {get} }}"
    push = "timeout push when not pushed { pushed := true; send Value(2) to Client.1 }"
    servers, clients = rng.choice(((1, 2), (1, 2), (2, 1), (2, 2), (1, 1)))
    return f"""spec requests
{"network fifo" * (rng.random() < 0.25)}
{"message Get" * ("Get" in body)}
message Put
message Value(n: 0..2)
{"message Busy" * ("Busy" in put)}
role Server[{servers}] {{
{rng.choice(("var", "stable"))} value: 0..2 = 0
stable pushed: bool = false
{on_get * ("Get" in body)}
on Put {{ {put} }}
{rarely("", push)}
}}
role Client[{clients}] {{
stable shown: 0..2 = 0
{rarely("", "on Value(n) { shown := n }", "action forget { shown := 0 }")}
process {{ var got: 0..2 = 0; pick target in Server; {body}; shown := got }}
}}
"""


def write_numbered(rng):
    """A client numbers its requests and ignores late answers. Rare variations let such an answer matter."""

    def rarely(usual, *others):
        return rng.choice(others) if rng.random() < 0.12 else usual

    servers, clients = rng.choice(((1, 1), (2, 1), (2, 1), (1, 2)))
    loop, number = rng.choice(
        (
            ("for i in 1..2 {", "i"),
            ("while rid < 2 { rid += 1;", "rid"),
            ("for i in 1..2 { let call = (self, i);", "call.1"),
        )
    )
    loop = rarely(loop, loop.replace("for i in 1..2 {", "for j in 0..2 { let i = 1 + j mod 2;"))
    test = rarely(
        f"id == {number}", f"id <= {number}", f"id >= {number}", f"id == {number} or n == 2"
    )
    late = rarely(
        "", "shown := n", "got := n", "assert n < 2", "tries := 0", "got += n", "seen := n"
    )
    use = "heard += 1; got := max(got, n)"
    arms = f"Answer(id, n) {{ if {test} {{ {use} }} else {{ {late or 'skip'} }} }}"
    arms = rng.choice((arms, arms, arms, f"Answer(id, n) when {test} {{ {use} }}"))
    ask = f"broadcast Ask({number}) to Server"
    retry = f" timeout when tries == 0 {{ tries := 1; {ask} }}"
    arms += rng.choice(("", " timeout { heard := 2 }", retry if servers * clients == 1 else ""))
    wait = f"while heard < {rng.randint(1, servers)}{rarely('', ' and shown < 2')}"
    after = rng.choice(("", "; shown := got", "; assert got < 2")) + rarely("", "; shown := seen")
    serve = rng.choice(("", "value := min(2, value + 1); ", "value := max(value, id); "))
    return f"""spec numbered
{"network fifo" * (rng.random() < 0.25)}
message Ask(id: 0..2)
message Answer(id: 0..2, n: 0..2)
role Server[{servers}] {{
{rng.choice(("var", "stable"))} value: 0..2 = 0
on Ask(id) {{ {serve}reply Answer(id, value) }}
}}
role Client[{clients}] {{
stable shown: 0..2 = 0
{rng.choice(("var", "stable"))} rid: 0..2 = 0
{rarely("", "action forget when shown == 0 { rid := 0; shown := 1 }", "action up { shown := 2 }")}
process {{
var got: 0..2 = 0; var seen: 0..2 = 0
{loop} var heard: 0..2 = 0; var tries: 0..1 = 0; {ask}; {wait} {{ receive {{ {arms} }} }}{after} }}
shown := got
}}
}}
"""


def write_sessions(rng):
    """Clients that choose operations, and record them around calls. Rare variations add a conflict."""

    def rarely(usual, *others):
        return rng.choice(others) if rng.random() < 0.08 else usual

    has_history = rng.random() < 0.6
    has_cas = has_history and rng.random() < 0.15  # most observers give up on it

    def event(text):
        return text if has_history else "skip"

    def operation(request, asked, answer):
        before = rarely("", "shown := 1; ", "got := stored[target]; ", "await open; ")
        after = rng.choice(("", "", "; shown := min(2, got)", "; assert got < 2"))
        after += rarely("", f"; if n == 0 {{ shown := 2; {event(answer)} }}")
        misuse = f"if n > 0 {{ {asked}; stop }}; got := 0; " * (
            has_cas and request == "Get" and rng.random() < 0.7
        )
        arms = f"Value(n) {rarely('', 'when n > 0')} {{ got := n; {misuse}{event(answer)}{after} }}"
        arms += rarely("", f" timeout {{ {event('unknown ' + answer.split()[1])} }}")
        send = f"send {request} to target"
        send = rarely(send, f"{send}; {send}", f"{send}; open := false")
        return f"{event(asked)}; {before}{send}; receive {{ {arms} }}"

    written = rng.choice(("self.index + 1", "self.index + 1", "2"))
    read = operation("Get", "begin h.read", "end h.read -> n")
    asked, ended = (
        (f"cas(0, {written})", "cas -> true") if has_cas else (f"write({written})", "write")
    )
    write = operation(f"Put({written})", f"begin h.{asked}", f"end h.{ended}")
    both = f"either {{ {read} }} or {{ {write} }}"
    servers, clients = rng.choice(((1, 2), (1, 2), (2, 1), (1, 1)))
    longer = (f"{write}; {read}", f"{read}; {write}", f"{write}; {both}")
    body = rng.choice(
        longer if clients == 1 else (both, f"if self == Client.1 {{ {write} }} else {{ {read} }}")
    )
    where = rarely("", "where stored[target] == 0", "where got > 0")
    store, answer = "stored[self] := v", rarely("reply Value(v)", "if v == 2 { reply Value(v) }")
    put = rng.choice(
        (f"{store}; {answer}", f"{answer}; {store}", f"{answer}; send Copy(v) to Server.1")
    )
    guarantee = rng.choice(("linearizable", "linearizable", "sequential", *OF_REGISTERS))
    return f"""spec sessions
{"network fifo" * (rng.random() < 0.2)}
message Get
message Put(v: 1..2)
message Value(n: 0..2)
{"message Copy(v: 1..2)" * ("Copy" in put)}
{f"history h: {'cas_' * has_cas}register<0..2> = 0{chr(10)}guarantee {guarantee}(h)" * has_history}
var stored: map<Server, 0..2>
var open: bool = true
role Server[{servers}] {{
on Get {rng.choice(("", "", "when open", "when stored[self] != 1"))} {{ reply Value(stored[self]) }}
on Put(v) {{ {put} }}
{"on Copy(v) { stored[self] := v }" * ("Copy" in put)}
{rarely("", "action close when open { open := false }")}
}}
role Client[{clients}] {{
{rng.choice(("var", "stable"))} shown: 0..2 = 0
{rarely("process", "process worker[2]")} {{ var got: 0..2 = 0; pick target in Server {where}; {body} }}
}}
"""


def write_pipeline(rng, fifo=0.3):
    """A few messages between two or three nodes."""
    sends = [
        f"send {rng.choice(('Put(0)', 'Put(1)', 'Put(1)', 'Flush'))} to Store.1" for _ in range(2)
    ]
    put = rng.choice(
        (
            "{ value := v + 1 }",
            "{ value := min(2, value + v) }",
            "when v >= value { value := v + 1 }",
            "{ if v >= value { value := v + 1 } }",
            "when not closed { value := v + 1 }",
        )
    )
    flush = rng.choice(("closed := true", "value := 0", "closed := value == 1"))
    return f"""spec pipeline
{"network fifo" * (rng.random() < fifo)}
message Put(v: 0..1)
message Flush
role Source[{rng.choice("112")}] {{
stable sent: bool = false
{rng.choice(("action", "timeout"))} emit when not sent {{ sent := true; {"; ".join(sends)} }}
}}
role Store {{
{rng.choice(("var", "stable"))} value: 0..2 = 0
{rng.choice(("var", "stable"))} closed: bool = false
on Put(v) {put}
on Flush {{ {flush} }}
{rng.choice(("", "", "action close { closed := true }", "fair action toggle { closed := not closed }"))}
}}
"""


def write_rendezvous(rng):
    """Synchronous calls with asynchronous answers, either of which may be refused."""
    call = rng.choice(("broadcast Ring to Phone", "pick p in Phone; send Ring to p"))
    return f"""spec rendezvous
message Ring synchronous
message Answer
role Caller {{
var calls: 0..2 = 0
var answered: bool = false
{rng.choice(("timeout", "action"))} call when calls < {rng.choice("12")} {{ calls += 1; {call} }}
on Answer {rng.choice(("", "when not answered", "when calls == 2"))} {{ answered := true }}
}}
role Phone[{rng.choice("122")}] {{
var rang: bool = false
on Ring {rng.choice(("", "", "when not rang"))} {{ rang := true; reply Answer }}
}}
"""


_CONDITIONS = (
    "a == 0",
    "a != 1",
    "b == 0",
    "b == 1",
    "seen != {}",
    "count(seen) < 2",
    "B.1 in seen",
)


def write_gossip(rng):
    """Roles `A` and `B` with random code, which remember in `seen` whom they have heard from."""

    def condition(bound=False):
        first, second = rng.sample(_CONDITIONS + ("v == b", "s in seen") * bound, 2)
        return rng.choice((first, first, f"({first} {rng.choice(('and', 'or'))} {second})"))

    def statement(bound=False, depth=1):
        value = rng.choice("01b" + "v" * bound)
        message = f"{rng.choice('MN')}({value})"
        sends = (
            f"send {message} to {rng.choice(('A.1', 'B.1', 's')[: 2 + bound])}",
            f"broadcast {message} to {rng.choice(('A', 'others', 'others minus seen', 'seen'))}",
            f"for p in seen {{ send {message} to p }}",
        )
        options = [f"{rng.choice('ab')} := {value}", f"seen += {'s' if bound else 'self'}"]
        options.append(f"if tries < 1 {{ tries += 1; {rng.choice(sends)} }}")
        if depth and rng.random() < 0.4:
            first, second = statement(bound, 0), statement(bound, 0)
            options = [
                f"if {condition(bound)} {{ {first} }} else {{ {second} }}",
                f"either {{ {first} }} or {{ {second} }}",
                f"if true {{ pick p in others where p not in seen; seen += p; send {message} to p }}",
                f"require {condition(bound)}",
            ]
        return rng.choice(options)

    def role(name, size):
        kind = rng.choice(("fair action", "timeout", "action"))
        again = f"tries += 1; send M(b) to B.1; {statement()}"
        receive = f"receive {{ M(v) from s {{ {statement(True)} }} timeout {{ skip }} }}"
        extras = (
            f"{kind} again when tries < 2 and {condition()} {{ {again} }}",
            f"on quorum of M(1) from A when {condition()} {{ {statement()} }}",
            f"process {{ {receive}; await {condition()}; a := 2 }}",
        )
        variables = ("a: 0..2 = 0", "b: 0..1 = 0", "seen: set<Node> = {}")
        return [
            f"role {name}[{size}] {{\nstable tries: 0..2 = 0",
            *(f"{rng.choice(('volatile', 'stable'))} {variable}" for variable in variables),
            f"start {{ send {rng.choice('MN')}({rng.choice('01')}) to {'B.1' if name == 'A' else 'A.1'} }}",
            *(
                f"on {m}(v) from s when {rng.choice(('true', condition(True)))} {{ {statement(True)} }}"
                for m in "MN"
            ),
            *rng.sample(extras, rng.randint(0, 1)),
            "}",
        ]

    head = f"spec gossip\nnetwork {rng.choice(('unordered', 'fifo'))}\nmessage M(v: 0..1)\nmessage N(v: 0..1)"
    return "\n".join([head, *role("A", rng.choice((1, 2, 2))), *role("B", 1), ""])
