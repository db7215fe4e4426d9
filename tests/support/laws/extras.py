"""Adds to a generated spec what the layers around the search treat specially.

An extra has variables of its own, in a role of the spec if that has a single node, so that the spec's
faults strike it. In its lines, `[a|b]` is a choice, `ROLE` the role and `NODE` its node.
"""

from __future__ import annotations

import re
from dataclasses import dataclass

from dsmc.frontend.syntax import ast
from tests.support.meaning.rewrites import parse_text


@dataclass(frozen=True)
class Extra:
    """A spec gets all `members` and `top` lines, some of the `properties` and perhaps some `faults`."""

    members: tuple[str, ...]
    properties: tuple[str, ...]
    top: tuple[str, ...] = ()
    faults: tuple[str, ...] = ()
    weight: float = 1.0


_STOPS = ("[restart|restart|crash|outage] ROLE at most [1|1|2][| between steps]",)
#: Its operations never end, so that the observers of most guarantees have too many states.
#: A spec of the corpus may give its history this name for the same reason.
ENDLESS_HISTORY = "marks"
EXTRAS = {
    "a step that only records an event": Extra(
        (
            "[var|stable] marked: bool = false",
            "[timeout|fair action|strong fair action] mark(v in 0..1)[| when not marked] { either { "
            "[marked := true|marked := true|skip] } or { begin marks.write(v); end marks.write } }",
        ),
        (
            "[eventually|quiescent|always eventually] marking { NODE.marked }",
            "[eventually|eventually always] marking_or_down { NODE.marked or not NODE.up }",
            "invariant unmarked { not NODE.marked }",
        ),
        ("history marks: register<0..1> = 0", "guarantee linearizable(marks)"),
        ("[crash|restart|slow] ROLE at most 1",),
        weight=2,
    ),
    "a stale read": Extra(
        (
            "[var|stable] copy: 0..1 = 0",
            "stable calls: 0..2 = 0",
            "[action|timeout] store when calls < 2 { calls += 1; begin cell_log.write(1); "
            "[copy := 1|either { copy := 1 } or { skip }]; end cell_log.write }",
            "action fetch when calls < 2 { calls += 1; begin cell_log.read; end cell_log.read -> copy }",
        ),
        ("guarantee available(cell_log)", "eventually calling { NODE.calls > 0 }"),
        (
            "history cell_log: register<0..1> = 0",
            "guarantee [linearizable|sequential|read_your_writes](cell_log)",
        ),
        _STOPS,
    ),
    "labels in a scenario": Extra(
        (
            "var side: 0..2 = 0",
            "[process|process|on restart] { either { left: side := 1 } or { right: side := 2 } }",
        ),
        (
            "scenario turning [impossible|] { ...; NODE step left; expect NODE.side == [1|2] }",
            "[quiescent|eventually] turned { NODE.side != 0 }",
        ),
        faults=("[fail|lose reply of] [left|right][ at most 1|]",),
    ),
    "a misconfigured constant": Extra(
        (
            "var polled: bool = false",
            "[process { loop { if POLL { polled := [true|polled] } } }|"
            "process { if POLL { polled := true } }|timeout poll_once when POLL { polled := true }]",
        ),
        ("no deadlock", "[eventually|quiescent] polling { NODE.polled }"),
        ("const POLL = [true|true|false]",),
        ("misconfigure POLL in bool at most 1",),
    ),
    "assertions under a constant": Extra(
        (
            "stable tries: 0..2 = 0",
            "[action retry|on restart] when tries < 2 { tries += 1; if LEVEL [<|==|>=] 2 { assert "
            "tries [< 2|< 1|<= 2] }; [|assert tries < LEVEL|if tries == 2 { assert LEVEL > 2 }] }",
        ),
        ("invariant few_tries { NODE.tries < [2|LEVEL] }", "reachable tried { NODE.tries == 2 }"),
        ("const LEVEL: 1..3 = [1|2|3]",),
        _STOPS,
        weight=2,
    ),
    "a range error": Extra(
        (
            "stable gauge: 0..3 = 0",
            "action fill[| when gauge < 2| when gauge < 3| when gauge <= 3] { gauge += 1 }",
            "on restart { gauge [:= 3|+= 2] }",
        ),
        ("invariant shallow { NODE.gauge < 2 }", "reachable deep { NODE.gauge == [1|2] }"),
        faults=("restart ROLE at most [1|2]",),
    ),
    "a size and a bound": Extra(
        ("[var|stable] laps: 0..3 = 0", "[action|timeout] lap when laps < LAPS { laps += 1 }"),
        (
            "invariant few_laps { NODE.laps < [2|3] }",
            "[eventually|quiescent] all_laps { NODE.laps == LAPS }",
        ),
        ("const LAPS: 1..3 = [2|3]", "[explore while NODE.laps < 2|]"),
        _STOPS,
    ),
}
_FURTHER_FAULTS = "[crash|restart|outage|slow|pause] ROLE[ at most 1| at most 1| at most 2|]"
_CHOICE = re.compile(r"\[([^][]*)\]")


def add_extras(text, rng):
    """Return a spec with one extra, and perhaps further faults and a model with a pin or a limit."""
    (extra,) = rng.choices(list(EXTRAS.values()), [one.weight for one in EXTRAS.values()])
    roles = [role for role in _list_items(text, ast.Role) if role.count is None]
    role = roles[0].name.text if roles else "Extra"

    def fill(line):
        return _choose(line, rng).replace("NODE", f"{role}.1").replace("ROLE", role)

    members = "".join(f"\n  {fill(member)}" for member in extra.members) + "\n"
    end = roles[0].span.end - 1 if roles else len(text)
    text = text[:end] + (members if roles else f"role Extra {{{members}}}\n") + text[end:]
    properties = rng.sample(extra.properties, rng.randint(1, len(extra.properties)))
    text += "".join(f"{fill(line)}\n" for line in (*extra.top, *properties))
    faults = [fill(line) for line in extra.faults if rng.random() < 0.8]
    faults += [fill(_FURTHER_FAULTS)] if rng.random() < 0.3 else []
    return _add_model(_add_faults(text, faults), rng)


def _choose(line, rng):
    while _CHOICE.search(line):
        line = _CHOICE.sub(lambda found: rng.choice(found[1].split("|")), line)
    return line


def _list_items(text, kind):
    return [item for item in parse_text(text).items if isinstance(item, kind)]


def _add_faults(text, lines):
    """A model's faults replace those of the spec."""
    block = f"faults {{ {'; '.join(lines)} }}\n" if lines else ""
    for model in _list_items(text, ast.Model) if "model " in text else ():
        for item in model.items:
            if isinstance(item, ast.Faults):
                return text[: item.span.start] + block + text[item.span.start :]
    return text + block


def _add_model(text, rng):
    """Most pins are guesses, so that both true and false ones occur."""
    if ("model " in text and _list_items(text, ast.Model)) or rng.random() < 0.5:
        return text
    formulas, blocks = _list_items(text, ast.Formula), _list_items(text, ast.Faults)
    faults = [clause.span.text for block in blocks for clause in block.clauses]
    line = f"explore at most {rng.choice((3, 8, 20))} states"
    if formulas and faults and rng.random() < 0.7:
        budget = "; ".join(rng.choice(([], faults, faults, faults[:1])))
        line = f"expect {rng.choice(formulas).name.text} tolerates {{ {budget} }}"
    return f"{text}model pinned {{ {line} }}\n"
