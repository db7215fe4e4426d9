"""A coordinator that repeats a request until it has recorded enough answers.

No property is derived for a variable whose type has a name, so saturation may keep its possible values.
"""

#: The type of the record, the test that it lacks `w`, the update, its size, and its first value.
_RECORDS = (
    *[("set<W>", "w not in got", "got += w", "got.len", "{}")] * 3,
    (
        "map<W, bool>",
        "not got[w]",
        "got[w] := true",
        "count(u for u in W if got[u])",
        "[u: false for u in W]",
    ),
    ("map<W, 0..2>", "got[w] == 0", "got[w] := v", "sum(got[u] for u in W)", "[u: 0 for u in W]"),
    (
        "map<W, 0..2>",
        "got[w] < 2",
        "got[w] := max(got[w], v)",
        "min(got[u] for u in W)",
        "[u: 0 for u in W]",
    ),
    ("map<W, 0..2>", "got[w] == 0", "got[w] += v", "max(got[u] for u in W)", "[u: 0 for u in W]"),
    (
        "map<W, option<1..2>>",
        "got[w] == none",
        "got[w] := some(v)",
        "count(u for u in W if got[u] == some(1))",
        "[u: none for u in W]",
    ),
    (
        "map<1..2, set<W>>",
        "w not in got[1]",
        "got[v] += w",
        "got[max(1, phase)].len",
        "[n: {} for n in 1..2]",
    ),
    ("set<W>", "w not in got", "if w in got { got -= w } else { got += w }", "got.len", "{}"),
)
_WORK = (
    *["state := 1"] * 3,
    "if state == 0 { pick n in 1..2; state := n }",
    "state := max(state, r)",
    "state := min(2, state + 1)",
    "assert state < 2; state := max(1, state)",
    "if state == 2 { return }; state := 1",
)


def write_records(rng):
    of, lacks, update, size, empty = rng.choice(_RECORDS)
    workers = rng.choice((1, 2, 2))
    is_full = rng.choice((f"{size} >= {workers}", f"{size} == 1", "is_full()"))
    finish = rng.choice(("phase := 2", f"phase := 2; got := {empty}", "broadcast Stop to W"))
    ask = "send Ask(max(1, phase)) to w"
    sender = rng.choice(
        (
            *[f"fair action ask(w in W) when phase == 1 and {lacks} {{ {ask} }}"] * 2,
            f"timeout ask when phase == 1 {{ for w in W {{ if {lacks} {{ {ask} }} }} }}",
            f"timeout ask when phase > 0 {{ pick w in W where {lacks}; {ask} }}",
            f"action ask(w in W) when phase == 1 and {lacks} {{ {ask} }}",
            f"timeout ask when phase == 1 and not ({is_full}) {{ broadcast Ask(1) to W }}",
            "timeout ask when phase == 1 { broadcast Ask(1) to W }",
            "",
        )
    )
    first = rng.choice(("broadcast Ask(1) to W", "skip" if sender else "broadcast Ask(2) to W"))
    guard = rng.choice(
        ("", "", "", " when state < 2", " when state > 0", " from w when self.index < state + r")
    )
    is_inline = rng.random() < 0.6
    extra = rng.choice(
        (
            *[""] * 3,
            f"timeout forget when phase == 1 {{ got := {empty} }}",
            "timeout give_up when phase == 1 { phase := 2 }",
            f"action peek when phase == 2 {{ phase := min(2, {size}) }}",
            f"fair action check(w in W) when phase == 2 {{ assert not ({lacks}) }}",
        )
    )
    faults = rng.choice(
        ("duplicate", "duplicate", "duplicate; lose", "duplicate; restart C at most 1")
    )
    return f"""spec records
type Record = {of}
message Ask(r: 1..2)
message Answer(v: 1..2)
message Stop
role C {{
stable phase: 0..2 = 0
{rng.choice(("stable", "volatile"))} got: Record = {empty}
{rng.choice(("fair ", ""))}action open when phase == 0 {{ phase := 1; {first} }}
{sender}
on Answer(v) from w{rng.choice(("", "", " when phase == 1"))} {{
{update}
{f"if {is_full} {{ {finish} }}" * is_inline}
}}
{f"fair action finish when phase == 1 and {is_full} {{ phase := 2 }}" * (not is_inline)}
{extra}
fun is_full(): bool = {size} >= {workers}
}}
role W[{workers}] {{
stable state: 0..2 = 0
on Ask(r){guard} {{ {rng.choice(_WORK)}; reply Answer(max(1, state)) }}
on Stop {{ state := 2 }}
{rng.choice(("", "", "action tire when state < 2 { state += 1 }"))}
}}
{f"faults {{ {faults} }}" * bool(sender or rng.random() < 0.3)}
"""


#: The type of an outbox, the jobs in it, and how one is added and removed.
_OUTBOXES = (
    ("set<Job>", "j in box", "box += j", "box -= j", "{}"),
    ("set<Job>", "j in box", "box := box union {j}", "box := {k for k in box if k != j}", "{}"),
    ("set<Job>", "j in Job minus box", "box -= j", "box += j", "Job"),
    (
        "map<Job, bool>",
        "j in {k for k in Job if box[k]}",
        "box[j] := true",
        "box[j] := false",
        "[k: false for k in Job]",
    ),
    (
        "map<bool, set<Job>>",
        "j in box[true]",
        "box[true] += j",
        "box[true] -= j",
        "[b: {} for b in bool]",
    ),
)


def write_outbox(rng):
    """A sender that repeats each job in its outbox until that job is acknowledged."""
    of, each, add, remove, empty = rng.choice(_OUTBOXES)
    relay = rng.choice(
        (
            *[f"timeout relay({each}) {{ send Do(j) to W.1 }}"] * 2,
            f"fair action relay {{ for {each} {{ send Do(j) to W.1 }} }}",
            f"timeout relay when phase < 2 {{ pick {each}; send Do(j) to W.1 }}",
        )
    )
    extra = rng.choice(
        (
            *[""] * 2,
            f"timeout forget when phase == 1 {{ box := {empty} }}",
            f"fair action finish when phase == 1 and box == {empty} {{ phase := 2 }}",
            f"action flush when phase == 1 {{ for {each} {{ {remove}; phase := 2 }} }}",
            f"fair action check when phase == 1 {{ assert count(j for {each}) < 2 }}",
        )
    )
    faults = ("", "; lose", "; lose at most 1", "; restart C at most 1")
    return f"""spec outbox
{rng.choice(("symbols Job[2]", "type Job = 1..2", "enum Job { pay, ship }", "type Job = (bool, 1..1)"))}
type Box = {of}
message Do(j: Job)
message Done(j: Job)
role C {{
stable phase: 0..2 = 0
stable placed: set<Job> = {{}}
{rng.choice(("stable", "volatile"))} box: Box = {empty}
action place(j in Job) when phase < 2 and j not in placed {{ phase := 1; placed += j; {add} }}
{relay}
on Done(j){rng.choice(("", "", " when phase == 1"))} {{ {remove} }}
{extra}
}}
role W {{
stable state: 0..2 = 0
stable inbox: set<Job> = {{}}
on Do(j){rng.choice(("", "", " when state < 2"))} {{
if j not in inbox {{ inbox += j; {rng.choice(("state := 1", "state := min(2, state + 1)"))} }}
reply Done(j)
}}
}}
faults {{ duplicate{rng.choice(faults)} }}
"""


def write_resends(rng):
    """A client that repeats a request a few times, in a timer, an action or a process."""
    workers, most = rng.choice((1, 1, 2)), rng.choice((1, 1, 2))
    ask = rng.choice(("broadcast Ask to W", "broadcast Ask to W minus got"))
    again, timer = f"tries += 1; {ask}", "timeout again when phase == 1"
    give_up = rng.choice(("phase := 2", "tries := 0", "skip"))
    sender = rng.choice(
        (
            f"{timer} and tries < {most} {{ {again} }}",
            f"action again when phase == 1 and tries != {most} {{ {ask}; tries += 1 }}",
            f"{timer} {{ if tries < {most} {{ {again} }} else {{ {give_up} }} }}",
            f"{timer} {{ tries := min(tries + 1, {most}); {ask} }}",
        )
    )
    handlers = f"""action open when phase == 0 {{ phase := 1; tries := 0; {ask} }}
{sender}
on Answer(v) from w {{ got += w; if got == W {{ phase := v; {rng.choice(("skip", "tries := 0"))} }} }}"""
    wait = "receive {\nAnswer(v) from w { if v == 1 { got += w } }\ntimeout"
    once = "receive {\nAnswer(v) { phase := v; stop }\ntimeout { skip }\n}"
    loop = rng.choice(
        (
            f"{ask}\nwhile got != W {{ {wait} when tries < {most} {{ {again} }}\n}} }}",
            f"while got != W and tries < {most} {{ {again}\n{wait} {{ skip }}\n}} }}",
            f"for attempt in 0..{most} {{ {ask}\n{once} }}",
        )
    )
    process = f"process {{\n{loop}\nphase := if got == W then 1 else 2\n}}"
    faults = rng.choice(("", "lose at most 1", "lose", "restart W at most 1"))
    return f"""spec resends
type Record = set<W>
type Tries = 0..{most}
message Ask
message Answer(v: 1..2)
role C {{
var phase: 0..2 = 0
var got: Record = {{}}
var tries: Tries = 0
{rng.choice((handlers, process))}
}}
role W[{workers}] {{
stable state: 0..2 = 0
on Ask {{ {rng.choice(_WORK).replace("state, r)", "state, 2)")}; reply Answer(max(1, state)) }}
}}
{f"faults {{ {faults} }}" * bool(faults)}
"""
