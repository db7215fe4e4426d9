"""Names of the tool's own beside those of a spec.

Whatever the tool makes up has a `~`, which no name of a spec can have: so neither captures the
other's. A word of the tool's ends with it (`up~`); a number after it tells a name from others that
were written alike (`x~2`, and `x~_2` where people are to see it). Traces show names without it.

A user's local also gains such suffixes, from a namesake or from inlining: `x~2`, or `x~2~` in a hidden
procedure. So a made-up local is safe in only these forms:

1. `own(word)` of a fixed word, with any suffix *after* it;
2. a name from `Scope.fresh` or from `Fresh`, which know the names of the code;
3. any other name, once it has passed through `set_apart`.
"""

from __future__ import annotations

import re
from collections.abc import Container, Iterable

_MARK = "~"
_OWN = re.compile(rf"{_MARK}(?!s?\d)")
_MADE = re.compile(rf"{_MARK}(_?s?\d+)?")


def own(word: str) -> str:
    """A word of the tool's own, as a name or a part of one."""
    return f"{word.removesuffix(_MARK)}{_MARK}"


def is_own(name: str) -> bool:
    """Is it a word of the tool's own?"""
    return name.endswith(_MARK)


def was_own(name: str) -> bool:
    """Is it a word of the tool's own, perhaps with the suffixes that inlining adds?"""
    return is_own(name) or _MARK * 2 in name


def numbered(name: str, number: int | str) -> str:
    """One more name for what is written alike."""
    return f"{own(name)}{number}"


def name_stand_in(name: str) -> str:
    """Return an internal name that is written like a user's. `own(name)` could be a word of the tool."""
    return own(f"{name}{_MARK}0")


def set_apart(name: str, taken: Container[str]) -> str:
    """Return a made-up name, changed only if the code has it already. It stays written alike."""
    while name in taken:
        name = name_stand_in(name)
    return name


def prime_until_unused(name: str, taken: Container[str]) -> str:
    """Return the name for a generated property, with primes if the user has declared it."""
    while name in taken:
        name += "'"
    return name


def split_qualified(name: str) -> tuple[str, str]:
    """Return the instance, import, role or history that qualifies a name, if any, and the rest."""
    qualifier, _, rest = name.rpartition(".")
    return qualifier, rest


def is_within(name: str, instance: str) -> bool:
    """Does a name belong to a component instance?"""
    return name.startswith(f"{instance}.")


def drop_instance(name: str, instance: str) -> str:
    """Return a name as the component declares it."""
    return name.removeprefix(f"{instance}.")


def shown(name: str) -> str:
    """The name for people; numbers still tell what is called alike."""
    return _OWN.sub("", name)


def written(name: str) -> str:
    """The name as it was written, or as people would write it."""
    return _MADE.sub("", name)


def unexpanded(name: str) -> str:
    """Return the name of a local as it was written, without the prefix of an import or an instance."""
    return split_qualified(written(name))[1]


def make_identifier(name: str) -> str:
    """Return a name with `_` for each character that an identifier cannot have."""
    return re.sub(r"\W", "_", name)


def escape_name(name: str) -> str:
    """Return a name with a code for each character that an identifier cannot have. No two become equal.

    An underscore is escaped only where it would look like the start of a code, as in `c_2e_f` for `c.f`.
    """
    return re.sub(r"\W|_(?=[2-7][0-9a-f][\W_])", lambda found: f"_{ord(found.group()):x}_", name)


def legible(names: Iterable[str]) -> dict[str, str]:
    """A name to show for each, no two of them alike."""
    found: dict[str, str] = {}
    for name in sorted(names, key=lambda name: _MARK in name):  # those of the spec are kept
        plain = shown(name)
        found[name] = name if plain in found.values() else plain
    return found


#: The node that role code runs on; a word of the language, which nothing can be called.
SELF = "self"
#: In a component: the running thread, and its type.
THREAD, THREAD_TYPE = own("thread"), own("Thread")
#: The ends of a message, and a message, as they are chosen and as conditions speak of them.
FROM, TO, MESSAGE = own("from"), own("to"), own("message")
#: The node in whose place a `shared` step runs while that node is down.
HOST = own("host")
#: The place of a message in its queue.
PLACE = own("place")
#: How the name of what holds messages in flight begins.
NETWORK = own("network")
#: The function by which a replay reverses a decision. Its value is not known in advance.
DECIDE = own("decide")
#: Before the name of an action: the parameters with which it can run. Only until it is lowered.
ENABLED = f"{own('enabled')}."
#: The pairs of nodes between which nothing passes.
CUT = own("cut")
#: For each client and session, the receivers of the first request. See `lower/faults/kept_links.py`.
FIRST_ASKED = f"{CUT}.asked"
#: Whether the present partition heals. Absent if all do, or none.
HEALS = f"{CUT}.heals"
#: Whether clients keep links across the present partition. Absent if they do across every one.
KEEPS_LINKS = f"{CUT}.servers"
#: The short name of what says which nodes of a role are running.
UP = own("up")
#: The flag that says whether any fault has occurred in a run.
FAULT_FLAG = own("fault_occurred")
#: Between a role and a label: which nodes are at it.
AT = own("at")
#: The label of a node whose processes have all finished; with `.name`, of one process.
FINISHED = own("finished")
#: The local name in which a procedure stores its result.
RESULT = own("result")
#: Part of the name of a mutable local that lives within one step.
SCRATCH = own("local")
#: What says at which point a process is.
PC = own("pc")
#: The last field of a message with bounded delay: the ticks that it has left, or none if it is late.
DUE = own("due")
#: Between two roles: which nodes of the second each node of the first suspects.
SUSPECTS = own("suspects")
#: Has an imperfect failure detector stabilised?
DETECTOR_STABLE = own("detector_stable")
#: Between a role and a constant: the value that each node has for it.
CONFIGURED = own("configured")
#: Before a kind of message: which nodes have signed which contents.
SIGNED = own("signed")
#: How the name of what counts a fault begins.
BUDGET = f"{own('budget')}."
#: The name of the action that an `on start` block becomes.
ON_START = own("on_start")
#: Part of the name of an action that a crash interrupts.
CUT_BY = own("cut_by")
#: Ends the name of a monitor's variable that a process may update early without hiding a violation.
EARLY = own(".early")
#: Ends the name of the option that symmetry reduction puts in place of a local name.
OPTIONAL = "?"


def name_initial_choice(variable: str) -> str:
    """Return the name of the `pick` that gives a variable one of its initial values."""
    return f"{own('first')}_{variable}"


def name_component_fault(fault: str, instance: str) -> str:
    """Return the name of the action in which a fault strikes a component instance."""
    return f"{instance}.{own(fault)}"


def name_trial_flag(role: str) -> str:
    """Return the variable that is true while the rest of an interrupted step of a role is only tried."""
    return f"{role}.{own('stopped')}"
