"""Designs in which several things repeat, but a search sees only one of them at first."""


def write_resent_stages(rng):
    """An order goes through stages. Each has its own messages, and resends forever or only a few times."""
    stages = range(1, rng.choice((2, 2, 3)) + 1)
    messages = "\n".join(f"message Do{n}\nmessage Done{n}" for n in stages)
    asks = "\n".join(_write_stage(rng, n) for n in stages)
    effect = rng.choice(("last := {n}", "last := max(last, {n})", "last := min(last + 1, 3)"))
    answers = "\n".join(f"on Do{n} {{ {effect.format(n=n)}; reply Done{n} }}" for n in stages)
    return f"""spec resent_stages
{messages}
role Order {{
var at: 1..{len(stages) + 1} = 1
var tries: 0..2 = 0
{asks}
}}
role Service {{
var last: 0..3 = 0
{answers}
}}
"""


def _write_stage(rng, n):
    ask = f"send Do{n} to Service.1"
    endless = f"timeout ask{n} when at == {n} {{ {ask} }}"
    counted = f"timeout ask{n} when at == {n} and tries < 2 {{ tries += 1; {ask} }}"
    sender = endless if n == 1 else rng.choice((endless, endless, counted))
    return f"{sender}\non Done{n} {{ if at == {n} {{ at += 1 }} }}"


def write_call_chain(rng):
    """A client polls a front end, whose `serve` calls a back end each time, or only the first time."""
    inner = "got := inner.call_and_wait(Back.1, 1)"
    serve = rng.choice((inner, f"if got == 0 {{ {inner} }}"))
    return f"""spec call_chain
import "std/rpc.dsm"
use api: RemoteCall<Client, Front, bool, 0..2> {{ const ENDLESS = true; const WORKERS = 1 }}
use inner: RemoteCall<Front, Back, 1..2, 0..2> {{ const ENDLESS = true }}
role Client {{
var got: 0..2 = 0
process {{ while got != 2 {{ got := api.call_and_wait(Front.1, true) }} }}
}}
role Front {{
var got: 0..2 = 0
on api.serve(client, request) {{ {serve}; return got }}
}}
role Back {{
var last: 0..2 = {rng.choice("01")}
{rng.choice(("timeout", "action"))} warm_up {{ last := 2 }}
on inner.serve(client, request) {{ return last }}
}}
"""
