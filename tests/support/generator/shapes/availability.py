"""Transactions and replicas whose availability depends on their requests and refusals."""

_FAULTS = ("partition at most 1",) * 4 + (
    "partition at most 1 heals",
    "partition at most 1; lose at most 1",
    "restart Site at most 1",
    "",
)


def write_availability(rng):
    def either(*ways):
        return rng.choice(ways)

    text = either(write_transactions, write_replicas)(either)
    return f"spec availability\n{text}\nfaults {{ {either(*_FAULTS)} }}\n"


def write_transactions(either):
    """The site asks a store, and may commit or abort with or without its answer."""
    abort = either("h.cancel", "h.cancel", "h.refuse")
    gives_up = either(
        abort,
        abort,
        f"send Ask to Store.1; {abort}",
        f"ready := true; {abort}",
        f"if ready {{ {abort} }} else {{ h.refuse }}",
        f"if ready {{ h.commit }} else {{ {abort} }}",
        "finish(false)",
        f"lock guard {{ {abort} }}",
    )
    goes_on = either(
        "h.commit",
        "finish(true)",
        "receive { Answer { h.commit } }",
        "receive { Answer { h.commit } timeout when ready { h.commit } }",
        "await ready; h.commit",
        "atomic { ready := not ready; require not ready; h.commit }",
        "let was = ready; require was; h.commit",
        "if ready { h.commit } else { receive { Answer { h.commit } } }",
        "lock guard { h.commit }",
        "lock guard { await ready }; h.commit",
        "either { await ready } or { receive { Answer {} } }; h.commit",
        "send Ask to Store.1; receive { Answer { h.commit } }",
    )
    idles = either("skip", "ready := true", "if not ready { ready := true }")
    ending = either(
        *[f"either {{ {goes_on} }} or {{ {gives_up} }}"] * 6,
        f"atomic {{ either {{ var ok = ready; ok := not ok; require ok; h.commit }} or {{ {abort} }} }}",
        f"receive {{ Answer {{ h.commit }} timeout {{ {abort} }} }}",
        f"receive {{ Answer {{ {gives_up} }} }}",
        f"try {{ {goes_on} }} or {{ {abort} }}",
        f"loop {{ either {{ {idles} }} or {{ {abort}; break }} }}",
        f"loop {{ either {{ {goes_on}; break }} or {{ {abort}; break }} }}",
        f"await ready; {abort}",
        "pending := true",
        gives_up,
    )
    background = either(
        "",
        "timeout prepare when not ready { ready := true }",
        "action prepare when not ready { ready := true }",
        "process other { lock guard { send Ask to Store.1; receive { Answer {} } } }",
    )
    ends = f"pending := false; {abort}"
    retries = either(idles, "if ready { pending := false; h.commit } else { ready := true }")
    expiry = f"timeout expire when pending {{ either {{ {retries} }} or {{ {ends} }} }}"
    variant = either("", "", ", majority", ", sticky")
    return f"""message Ask
message Answer
history h: transactions<0..0, 0..1> = 0
role Store[1] {{ on Ask {{ reply Answer }} }}
role Site[1] {{
  var ready: bool = {either("true", "false")}
  var pending: bool = false
  var guard: mutex
  proc finish(ok: bool) {{ if ok {{ h.commit }} else {{ {abort} }} }}
  {background}
  {expiry if "pending" in ending else ""}
  process main {{
    h.begin
    send Ask to Store.1
    {either("", "", "", "receive { Answer {} }")}
    {ending}
  }}
}}
guarantee available(h{"" if "Answer" not in ending else variant})"""


def write_replicas(either):
    """The second site sends one message. It may update alone, pass on its state, or ask the first."""
    update = f"{either('', 'h.request;')} value := 1; h.apply(1); h.show(value)"
    send = f"h.request; send Offer({either('value', 'value', '1')}) to Site.1"
    first, wait = either("Site.1", "Site.2"), "receive { Ack {} }"
    sending = either(
        f"action offer when not sent and self == Site.2 {{ sent := true; {send} }}",
        f"timeout offer when not sent and self == Site.2 {{ sent := true; {send} }}",
        f"process {{ if self == Site.2 {{ {send} }} }}",
        f"process {{ await value > 0; {send} }}",
        f"on start {{ if self == Site.1 {{ {update} }} else {{ {send} }} }}",
        f"action offer when not sent {{ sent := true; if self == {first} {{ {update} }}; {send} }}",
        f"process {{ if self == {first} {{ {update} }}; {send} }}",
        f"action offer when not sent {{ sent := true; if self == {first} {{ {wait} }}; {send} }}",
    )
    receiving = either(
        "if v > value { value := v; h.apply(v); h.show(value) }",
        "if v > value { value := v; h.apply(v); h.show(value) }; reply Result(value)",
        "value := min(value + 1, 2); h.apply(value); h.show(value); reply Result(value)",
        "if value > v { reply Result(value) }",
        "broadcast Result(2) to Site",
        "reply Ack",
    )
    each = either("", ", each")
    return f"""message Offer(v: 0..2)
message Result(v: 0..2)
message Ack
history h: replicas<0..2, 0..2>
role Site[2] {{
  var value: 0..2 = 0
  stable sent: bool = false
  {either("", f"action update when value == 0 {{ {update} }}")}
  {sending}
  on Offer(v) {{ {receiving} }}
  on Result(v) {{ value := max(value, v); h.apply(v); h.show(value) }}
  on Ack {{}}
}}
guarantee available(h{each})"""
