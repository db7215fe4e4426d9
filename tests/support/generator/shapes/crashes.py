"""Steps whose crash points, and calls whose lost replies, meet what can break the shortcuts for them.

Each shape draws a storage class for its variables, and hooks, conditions and budgets for its faults.
Unlike most shapes, these state a property, because only one combination of variables shows a missing run.
"""

_STORAGE = ("var", "stable", "buffered", "ghost")
_FAIRNESS = ("action", "fair action", "strong fair action", "timeout")


def _maybe(rng, text, chance=0.5):
    return text if rng.random() < chance else ""


def _write_statements(rng):
    """Return a few statements, which often end without a lasting effect."""
    if rng.random() < 0.4:
        return "kept := true; cached := true"
    statements = ("kept := true", "either_kind := true", "mark := true")
    endings = ("cached := true", "cached := true", "if cached { kept := false }", "let n = cached")
    body = rng.sample(statements, rng.choice((1, 1, 2)))
    if rng.random() < 0.8:
        body.append(rng.choice(endings))
    return "; ".join(body)


def _write_variables(rng):
    return f"""stable kept: bool = false
var cached: bool = false
{rng.choice(_STORAGE)} either_kind: bool = false"""


def _write_fault(rng, role, kinds):
    budget = rng.choice(("at most 1", "at most 1", "at most 2", ""))
    condition = _maybe(rng, rng.choice(("when mark", "when not mark", "when self.cached")), 0.25)
    kind = rng.choice(kinds)
    if kind == "outage" and condition:
        condition = f"between steps {condition}"
    return f"{kind} {role} {budget} {condition}"


def _write_hooks(rng):
    on_crash = rng.choice(("mark := false", "noted := mark and not kept", "noted := cached"))
    on_restart = rng.choice(("kept := false", "cached := kept"))
    return f"""{_maybe(rng, f"on crash {{ {on_crash} }}", 0.4)}
{_maybe(rng, f"on restart {{ {on_restart} }}", 0.3)}"""


def write_crash_points(rng):
    """One node whose steps a crash interrupts, under properties of steps and strong fairness."""
    if rng.random() < 0.3:
        return write_nested_steps(rng)
    is_starved = rng.random() < 0.3
    properties = (
        "ltl served { (always eventually Worker.kept) implies (eventually Worker.done) }",
        "transition drops { old(Worker.kept) != Worker.kept implies old(network.len) <= network.len }",
        "transition alone { old(Worker.up) != Worker.up implies old(Worker.kept) == Worker.kept }",
    )
    prepare = rng.choice(_FAIRNESS[:2] if is_starved else _FAIRNESS)
    finish = "strong fair action" if is_starved else rng.choice(_FAIRNESS)
    if is_starved:
        hooks = "on restart { kept := false }"
        fault = "restart Worker"
    else:
        hooks = _write_hooks(rng)
        fault = _write_fault(rng, "Worker", ("crash", "crash", "restart", "outage"))
    return f"""spec crash_points
message Note {rng.choice(("", "", "fifo", "fair"))}
var mark: bool = false
var noted: bool = false
role Peer {{ start {{ send Note to Worker.1 }}; on Note {{ skip }} }}
role Worker {{
{_write_variables(rng)}
stable done: bool = false
{prepare} prepare when not kept {{ {_write_statements(rng)} }}
{finish} finish when kept and not done {{ done := true }}
{_maybe(rng, f"on Note {{ {_write_statements(rng)} }}")}
{hooks}
}}
faults {{ {fault} }}
{properties[0] if is_starved else rng.choice(properties)}
"""


def _write_nested_code(rng, calls=(), jumps=(), *, is_flat=False):
    """Return one or two statements, which may have blocks, call procedures and jump."""

    def write_block(*more_jumps):
        return _write_nested_code(rng, calls, (*jumps, *more_jumps), is_flat=True)

    statements = []
    for _ in range(rng.choice((1, 2, 2))):
        choices = ["count := min(count + 1, 7)"] * 3 + ["cached := not cached", "let _ = cached"]
        choices += ["require count != 2 or cached", *calls, *calls]
        for jump in jumps:
            choices.append(f"if busy {{ {jump} }}")
            choices.append(f"atomic {{ count := min(count + 1, 7); if busy {{ {jump} }} }}")
        if not is_flat and rng.random() < 0.4:
            choices = [
                f"try {{ if busy {{ throw }}; {write_block('throw')} }} catch {{ {write_block()} }}",
                f"if cached {{ {write_block()} }}",
                f"for _ in 0..1 {{ {write_block()} }}",
            ]
        statements.append(rng.choice(choices))
    return "; ".join(statements)


def write_nested_steps(rng):
    """A step whose effects lie in procedures, loops and `try` blocks. `count` shows where it has crashed."""
    heads = ("action run when not done", "on start", "on Note", "on 2 of Note from Peer")
    calls = ("inner()", "outer()")
    hook = _maybe(rng, "on crash { noted := cached }", 0.2)
    return f"""spec nested_steps
message Note
var noted: bool = false
role Peer[2] {{ start {{ send Note to Worker.1 }}; on Note {{ skip }} }}
role Worker {{
stable count: 0..7 = 0
stable done: bool = false
stable busy: bool = {rng.choice(("false", "true"))}
var cached: bool = false
proc inner() {{ {_write_nested_code(rng, (), ("return",))} }}
proc outer() {{ {_write_nested_code(rng, calls[:1], ("return",), is_flat=True)} }}
{rng.choice(heads)} {{ {_write_nested_code(rng, calls)}; done := true }}
{hook}
}}
faults {{ {rng.choice(("crash", "restart", "outage"))} Worker at most 1 }}
invariant whole {{ Worker.done or Worker.count != {rng.choice("123")} }}
"""


def write_crashing_handlers(rng):
    """A synchronous handler and its sender, either of which may crash."""
    if rng.random() < 0.4:
        return write_refused_sends(rng)
    before = rng.choice(("", "asked := true;", "mark := true;"))
    call = rng.choice(("send Ask to Server.1", "send Ask to Server.1", "broadcast Ask to Server"))
    again = "send Ask to Server.1;"
    after = rng.choice(
        ("", again, again, again, "noted := mark;", "require granted;", "require not granted;")
    )
    is_replying = "granted" in after or rng.random() < 0.2
    reply = rng.choice(("reply Grant", "if not cached { reply Grant }"))
    handled = f"{_write_statements(rng)}; {reply}" if is_replying else _write_statements(rng)
    if "granted" in after and rng.random() < 0.8:
        fault = f"{rng.choice(('crash', 'restart'))} Client at most 1"
    else:
        fault = _write_fault(rng, "Server", ("crash", "crash", "crash", "restart", "outage"))
    return f"""spec crashing_handlers
network synchronous
message Ask
message Grant
var mark: bool = false
var noted: bool = false
role Client {{
stable asked: bool = false
stable done: bool = false
{rng.choice(("var", "stable"))} granted: bool = false
{rng.choice(_FAIRNESS)} run when not (asked or done) {{ {before} {call}; {after} done := true }}
on Grant {{ granted := true }}
}}
role Server[{rng.choice("112")}] {{
{_write_variables(rng)}
on Ask {rng.choice(("", "when not kept", "when not kept", "when not cached"))} {{ {handled} }}
{_maybe(rng, f"action work when not kept {{ {_write_statements(rng)} }}", 0.3)}
{_write_hooks(rng)}
}}
faults {{ {fault} }}
invariant unconfirmed {{ not (Client.done and Server.1.kept) }}
"""


def write_refused_sends(rng):
    """A step whose synchronous sends may be refused, or may lead back to a handler of its own node."""
    receivers = rng.choice(("Server", "Server", "others"))
    first = "Client.2" if receivers == "others" else "Server.1"
    send = f"send Ask to {first}"
    call = rng.choice((send, send, f"broadcast Ask to {receivers}"))
    after = rng.choice(("", "", f"{send};", "require granted;", "require not granted;"))
    body = f"asked := true; {call}; {after} done := true"
    if rng.random() < 0.25:
        body = f"atomic {{ {body} }}"

    guard = rng.choice(("", "", "when not kept", "when not mark", "when mark"))
    ending = rng.choice(("", "", "; mark := true", "; require not mark", "; require false"))
    answer = _maybe(rng, "; reply Grant", 0.7)
    handler = f"on Ask {guard} {{ kept := true{answer}{ending} }}"
    kind = rng.choice(("crash", "crash", "restart", "outage"))
    roles = "Client" if kind == "outage" else rng.choice(("Client", "Client, Server"))
    return f"""spec refused_sends
network synchronous
message Ask
message Grant
var mark: bool = false
role Client[{rng.choice("23") if receivers == "others" else 1}] {{
stable asked: bool = false
stable done: bool = false
stable kept: bool = false
{rng.choice(("var", "stable"))} granted: bool = false
{rng.choice(_FAIRNESS)} run when self == Client.1 and not asked {{ {body} }}
on Grant {_maybe(rng, "when not granted", 0.3)} {{ granted := true{_maybe(rng, "; kept := true")} }}
{handler if receivers == "others" else ""}
}}
role Server[{1 if receivers == "others" else rng.choice("12")}] {{
stable kept: bool = false
{"" if receivers == "others" else handler}
}}
faults {{ {kind} {roles} at most {rng.choice("112")} }}
invariant whole {{ Client.1.asked == Client.1.done }}
"""


def write_last_handlers(rng):
    """A step that ends with a synchronous send or broadcast, and properties that may see its crashes."""
    call = rng.choice(("send Ask to Server.1", "broadcast Ask to Server"))
    peek = _maybe(rng, "odd := exists other in Server: other.kept and not other.cached;", 0.2)
    answer = rng.choice(("", "", "; reply Grant", "; if mark { send Note to Server.2 }"))
    goal = rng.choice(
        (
            "Client.asked and Server.1.up and not Server.1.back",
            "Server.2.kept or not Server.1.up",
            "forall server in Server where server.up: server.kept",
            "exists server in Server where server.up: server.kept",
        )
    )
    restarts = rng.choice(("restart Server at most 1", "crash Server at most 2"))
    return f"""spec last_handlers
network synchronous
message Ask
message Grant
message Note
var mark: bool = false
role Client {{
stable asked: bool = false
stable granted: bool = false
fair action run when not asked {{ asked := true; {call} }}
on Grant {{ granted := true }}
}}
role Server[2] {{
{_write_variables(rng)}
stable back: bool = false
stable noted: bool = false
ghost odd: bool = false
on Ask when not back {{ {peek} {_write_statements(rng)}{answer} }}
on Note when not cached {{ skip }}
on restart {{ noted := kept; back := true }}
}}
faults {{ {restarts} }}
invariant even {{ not Server.2.odd }}
{_maybe(rng, f"ltl served {{ (eventually Server.1.noted) implies eventually ({goal}) }}", 0.7)}
"""


def write_power_failures(rng):
    """An outage that interrupts a step, and another step that depends on its first half."""
    is_shared = rng.random() < 0.3
    tell = "mark := true" if is_shared else "send Commit to Participant.1"
    head = "action follow when mark and" if is_shared else "on Commit when"
    start = f"{tell}; logged := true" if rng.random() < 0.8 else f"logged := true; {tell}"
    timing = "together" if rng.random() < 0.8 else "separately"
    return f"""spec power_failures
message Commit {rng.choice(("", "fifo"))}
var mark: bool = false
role Coordinator {{
stable logged: bool = false
on start {{ {start} }}
}}
role Participant {{
{_write_variables(rng)}
stable restarted: bool = false
{head} not restarted {{ {_write_statements(rng)} }}
on restart {{ {rng.choice(("restarted := true", "restarted := true", "cached := kept"))} }}
}}
faults {{ outage Coordinator, Participant {timing} at most {rng.choice("112")} }}
invariant logged_first {{ Participant.kept implies Coordinator.logged }}
"""


def write_lost_replies(rng):
    """Threads that lose the reply of a call with few accesses, some of them in unusual places."""
    body = rng.choice(
        (
            "let v = load(); counter := min(2, v + 1)",
            "let v = load(); counter := min(2, v + 1)",
            "var t = 0; t := 1; late := closed",
            "var t = 0; t := 1; late := closed",
            "var t = 0; t := 1; counter := t",
            "let v = counter; late := v > 0",
            "try { counter := 1; throw } catch { late := closed }",
            "if lost { counter := 2 } else { counter := 1 }",
        )
    )
    condition = _maybe(rng, rng.choice(("when not closed", "when counter == 0")), 0.4)
    closes = "when counter == 1" if "try" in body else ""
    return f"""spec lost_replies
var counter: 0..2 = 0
var closed: bool = false
var late: bool = false
role Worker[{2 if "load" in body else rng.choice("112")}] {{
{rng.choice(("var", "stable"))} lost: bool = false
proc load(): 0..2 {{ return counter }}
proc save() {{ {body} }}
process {{ try {{ call: save() }} catch {{ lost := true }} }}
}}
{_maybe(rng, f"action close {closes} {{ closed := true }}", 0.2 if "load" in body else 0.9)}
faults {{ lose reply of call {rng.choice(("", "at most 1", "at most 2"))} {condition} }}
invariant counted {{ (forall w in Worker: w.lost) implies counter == 2 }}
invariant early {{ (forall w in Worker: w.lost) implies not late }}
"""
