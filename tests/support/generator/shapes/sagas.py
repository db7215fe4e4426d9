"""Sagas that retry their first step forever, and ask for it in different ways.

The bank may decline a charge. A correct bank answers in any case, and a faulty one only if it was paid.
"""

from __future__ import annotations

from typing import NamedTuple

#: The first line of each spec, by which the law `saga-starts` recognises it.
HEADER = "spec saga_start"
#: Code for the shop that works forever without a saga. The spec must declare `Ping`.
HEARTBEAT = "timeout beat { send Ping to self }\non Ping { skip }"
#: States directly what the guarantee must find out.
FINISHES = "never stuck finishes { forall o in Shop: o.done or not o.started }"
ON_CHARGE = "on Charge from o { decide(o); if answers(o) { reply Answer } }"
_ON_ANSWER = "on Answer when not done { finish() }"
_ON_FORWARDED = "on Forwarded(o) { decide(o); if answers(o) { send Answer to o } }"
_RESEND_ORDER = "timeout ask when started and not done { send Order to Gateway }"


class Style(NamedTuple):
    """How a shop's request reaches the bank."""

    shop: str
    bank: str = ON_CHARGE
    declarations: str = ""


STYLES = {
    "timeout": Style(
        shop=f"timeout ask when started and not done {{ send Charge to Bank }}\n{_ON_ANSWER}"
    ),
    "process": Style(
        shop="""process {
          await started
          loop { send Charge to Bank; receive { Answer { break }; timeout { skip } } }
          finish()
        }"""
    ),
    "gateway": Style(
        shop=f"{_RESEND_ORDER}\n{_ON_ANSWER}",
        bank=_ON_FORWARDED,
        declarations="""message Order
        message Forwarded(shop: Shop)
        role Gateway { on Order from o { send Forwarded(o) to Bank } }""",
    ),
    "batching gateway": Style(
        shop=f"{_RESEND_ORDER}\n{_ON_ANSWER}",
        bank=_ON_FORWARDED,
        declarations="""message Order
        message Forwarded(shop: Shop)
        role Gateway {
          var batch: set<Shop>
          on Order from o { batch += o }
          fair action forward(o in batch) { batch -= o; send Forwarded(o) to Bank }
        }""",
    ),
    "outbox": Style(
        shop=f"process {{ await started; outbox.write(self, true) }}\n{_ON_ANSWER}",
        bank=_ON_FORWARDED,
        declarations="""import "std/database.dsm"
        use outbox: Database<Shop, bool>
        message Forwarded(shop: Shop)
        role Relay {
          process {
            loop {
              pick o in Shop
              if outbox.read(o) == some(true) { send Forwarded(o) to Bank }
            }
          }
        }""",
    ),
    "queue": Style(
        shop=f"process {{ await started; jobs.publish(self) }}\n{_ON_ANSWER}",
        bank="""on jobs.deliver(o) {
          decide(o)
          if answers(o) { send Answer to o } else { throw }
        }""",
        declarations="""import "std/queue.dsm"
        use jobs: Queue<Bank, Shop>""",
    ),
    "call": Style(
        shop="""process {
          await started
          loop { let answer = bank.call(Bank, true); if answer == some(true) { break } }
          finish()
        }""",
        bank="on bank.serve(o, request) { decide(o); return answers(o) }",
        declarations="""import "std/rpc.dsm"
        use bank: RemoteCall<Shop, Bank, bool, bool>""",
    ),
}


def write_saga(style, *, is_correct=True, shops=1, extra=""):
    """Return the spec of one of the `STYLES`. `extra` is further code of the shop."""
    parts = STYLES[style]
    return f"""{HEADER}
        {parts.declarations}
        message Charge
        message Answer
        history s: saga<1..1>
        role Shop[{shops}] {{
          var started: bool
          var done: bool
          action place when not started {{ started := true; s[self].begin }}
          proc finish() {{ atomic {{ done := true; s[self].end }} }}
          {parts.shop}
          {extra}
        }}
        role Bank {{
          var seen: map<Shop, bool>
          var paid: map<Shop, bool>
          fun answers(o: Shop): bool = {"true" if is_correct else "paid[o]"}
          atomic proc decide(o: Shop) {{
            if not seen[o] {{ either {{ paid[o] := true; s[o].step(1) }} or {{ skip }} }}
            seen[o] := true
          }}
          {parts.bank}
        }}
        guarantee all_or_compensated(s)"""


def write_saga_start(rng):
    """Return a random saga, perhaps with a heartbeat, which must not count as a retry."""
    # Remote calls or a second shop would give too many states for a plain check.
    style = rng.choice([name for name in STYLES if name != "call"])
    heartbeat = rng.choice(("", HEARTBEAT))
    is_correct = rng.random() < 0.5
    text = write_saga(style, is_correct=is_correct, extra=heartbeat)

    progress = rng.choice(("", " never stuck"))
    faults = rng.choice(("", "faults { lose }", "faults { duplicate at most 1 }"))
    return f"{text}{progress}\nmessage Ping\n{faults}\n"
