"""From a file, or a folder, to a history: which format it is in, and what it says."""

from __future__ import annotations

import re
from codecs import BOM_UTF8
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import NoReturn, assert_never

from dsmc.base.diagnostics import did_you_mean
from dsmc.base.frozen import Frozen, replace
from dsmc.base.source import Source
from dsmc.base.text import is_utf16
from dsmc.histories.events.model import Events
from dsmc.histories.formats import (
    awdit,
    cobra,
    dbcop,
    edn,
    elle,
    events,
    jepsen,
    jepsen_log,
    json_lines,
    jsons,
    polysi_text,
)
from dsmc.histories.formats.files import STDIN, decode, list_lines, load, locate
from dsmc.histories.formats.jepsen import Call, Event
from dsmc.histories.formats.log_clocks import LinesDecide
from dsmc.histories.formats.mistakes import (
    UNFIT,
    UNKNOWN,
    UNREADABLE,
    refuse_all,
)
from dsmc.histories.formats.operations import operations
from dsmc.histories.formats.skipped import Skip, discard
from dsmc.histories.model import Operations, Transactions

_LOOKED_AT = 4096  # bytes that usually tell a format


class Calls(Frozen):
    """What processes asked and got: operations on objects, or transactions, as one looks at it."""

    source: Source
    calls: tuple[Call, ...]
    #: What the events are ordered by, and the same calls in each conflicting order.
    order: str = "line"
    alternatives: tuple[Calls, ...] = ()
    #: What a report should say about the choice of the order.
    notes: tuple[str, ...] = ()
    lines_decide: LinesDecide = LinesDecide.NOTHING
    #: What to do if the orders give different verdicts.
    order_advice: str = "sort the lines by time, or remove the field that is unreliable"


class Origin(Frozen):
    """The events that transactions were built from. They may allow more than one order."""

    path: Path
    calls: Calls


Record = Calls | Operations | Transactions | Events
Reader = Callable[[Path, bytes, Skip], Record]


class Format(Frozen):
    """A format: how it is known by its beginning, and how it is read. `others` are other names."""

    name: str
    seems: Callable[[Path, bytes], bool]
    read: Reader
    others: tuple[str, ...] = ()
    #: If `read` applies a rule of the format for initial values, this reads without that rule.
    read_raw: Reader | None = None


# ---------------------------------------------------------------- how each is known and read


def _lines(head: bytes) -> list[str]:
    """The lines that are whole, without empty ones."""
    text = head.decode("utf-8", "replace")
    if len(head) == _LOOKED_AT:
        text = "\n".join(text.splitlines()[:-1])
    return [line for _, line in list_lines(Source("", text))]


def _is_awdit(path: Path, head: bytes) -> bool:
    lines = [line for line in _lines(head) if not line.startswith(("---", "==="))]
    # Extra fields are left to the reader, which names their line.
    fits = awdit.LINE.fullmatch if _is_polysi(path, head) else awdit.LINE.match
    return bool(lines) and all(map(fits, lines))


def _is_polysi(_: Path, head: bytes) -> bool:
    lines = _lines(head)
    return bool(lines) and re.fullmatch(r"[rw]\s*\(.*,.*\)", lines[0]) is not None


def _is_edn(_: Path, head: bytes) -> bool:
    """A log may show such maps too, but begins with a time; in JSON a keyword has quotes."""
    is_open = head.lstrip()[:1] in (b"{", b"[", b"(", b"#", b"^", b";")
    return (
        is_open
        and re.search(rb'[^"]:type', head) is not None
        and (b":f" in head or b":value" in head)
    )


def _is_log(_: Path, head: bytes) -> bool:
    """A string inside an EDN or JSON event may quote a log line."""
    is_map = re.match(rb"(?:[\s\[(]|;.*+)*+(?:#[\w.]+\s*)?\{", head) is not None
    return not is_map and jepsen_log.has_event(head.decode("utf-8", "replace").replace("\r", "\n"))


def _is_jepsen_json(_: Path, head: bytes) -> bool:
    return head.lstrip()[:1] in (b"{", b"[") and re.search(rb'":?type"\s*:', head) is not None


def _is_json_lines(_: Path, head: bytes) -> bool:
    return head.lstrip()[:1] in (b"{", b"[") and re.search(rb'":?f"\s*:', head) is not None


def _text(read: Callable[[Source], Record]) -> Reader:
    return lambda path, content, _: read(decode(path, content))


def _calls(read_all: Callable[[Source, Skip], Sequence[Event]]) -> Reader:
    def read(path: Path, content: bytes, skip: Skip) -> Calls:
        source = decode(path, content)
        return _pair_events(source, jepsen.find_orders(source, read_all(source, skip)), skip)

    return read


def _read_edn_events(source: Source, skip: Skip) -> list[Event]:
    history = jepsen.events(source, edn.read(source), skip)
    return jepsen.restore_times(source, history, edn.read_exactly)


def _read_json_events(source: Source, skip: Skip) -> list[Event]:
    history = jepsen.events(source, jsons.read(source), skip)
    return jepsen.restore_times(source, history, jsons.read_exactly)


def _read_log(path: Path, content: bytes, skip: Skip) -> Calls:
    source = decode(path, content)
    log = jepsen_log.read(source, skip)
    orders = jepsen.find_orders(source, log.events)
    if log.lines_decide is not LinesDecide.NOTHING and "line" in orders:
        orders = {"line": orders.pop("line"), **orders}
    advice = (
        "if this file joins the logs of several clients, sort its lines by time; if it is one log"
        " whose clock was set back, remove the timestamps, or check the run's `history.edn`"
    )
    calls = _pair_events(source, orders, skip)
    return replace(calls, notes=log.notes, lines_decide=log.lines_decide, order_advice=advice)


def _read_json_lines(path: Path, content: bytes, skip: Skip) -> Operations | Events:
    source = decode(path, content)
    if events.has_events(content):
        return events.read(source)
    return json_lines.operations(source, skip)


def _pair_events(source: Source, orders: dict[str, Sequence[Event]], skip: Skip) -> Calls:
    """Return the calls in the first order, with those in the others as alternatives."""
    (order, first), *others = orders.items()
    alternatives = tuple(Calls(source, jepsen.calls(source, one), name) for name, one in others)
    return Calls(source, jepsen.calls(source, first, skip), order, alternatives)


FORMATS = (
    Format("cobra", lambda path, _: cobra.seems(path), lambda path, *_: cobra.transactions(path),
           read_raw=lambda path, *_: cobra.parse(path)),
    Format("jepsen-log", _is_log, _read_log),
    Format("edn", _is_edn, _calls(_read_edn_events), ("elle-edn",)),
    Format("jepsen-json", _is_jepsen_json, _calls(_read_json_events), ("elle-json",)),
    Format("json-lines", _is_json_lines, _read_json_lines),
    Format("awdit", _is_awdit, _text(awdit.transactions)),
    Format("polysi-text", _is_polysi,
           _text(polysi_text.transactions), read_raw=_text(polysi_text.parse)),
    Format("dbcop", lambda _, head: dbcop.seems(head),
           lambda path, content, _: dbcop.transactions(path, content),
           read_raw=lambda path, content, _: dbcop.parse(path, content)),
)  # fmt: skip


def format_named(name: str) -> Format:
    """The format of a name. Raises `Mistakes`."""
    known = {word: form for form in FORMATS for word in (form.name, *form.others)}
    if name not in known:
        help = did_you_mean(name, known) or f"choose from {', '.join(known)}"
        refuse_all(f"unknown format `{name}`", help, UNKNOWN)
    return known[name]


def format_of(path: Path) -> Format:
    """The format that a file seems to be in. Raises `Mistakes`."""
    return _detect(*_open(path))


def _open(path: Path) -> tuple[Path, bytes]:
    path = locate(path)
    if path != STDIN and path.is_dir():
        return path, b""
    content = load(path)
    if is_utf16(content):  # formats are detected in the bytes of UTF-8
        content = decode(path, content).text.encode()
    return path, content


def _detect(path: Path, content: bytes) -> Format:
    """Try the first bytes, then all of them: a log may have a long preamble."""
    content = content.removeprefix(BOM_UTF8)
    if not content.strip() and not path.is_dir():
        refuse_all(f"`{path}` is empty", "was the history written?", UNREADABLE)
    if events.has_events(content):  # a message may contain the keys of another format
        return format_named("json-lines")
    heads = content[:_LOOKED_AT], content
    found = next((form for head in heads for form in FORMATS if form.seems(path, head)), None)
    if found is None:
        known = ", ".join(form.name for form in FORMATS)
        help = f"--format takes {known}; a text file must be UTF-8"
        refuse_all(f"cannot detect the format of `{path}`", help, UNREADABLE)
    return found


# ---------------------------------------------------------------- what is recorded


def read_record(
    path: Path, name: str | None = None, skip: Skip = discard, *, raw: bool = False
) -> Record:
    """What a file records; if `raw`, without the format's rule for initial values. Raises `Mistakes`."""
    form = None if name is None else format_named(name)
    path, content = _open(path)
    form = form or _detect(path, content)
    read = form.read_raw if raw and form.read_raw else form.read
    return read(path, content, skip)


def has_transactions(record: Record) -> bool:
    """Are transactions recorded? Reads and writes of Knossos' multi-register are operations."""
    match record:
        case Transactions():
            return True
        case Calls(_, calls):
            return elle.are_transactions(calls)
        case Operations() | Events():
            return False
        case _:
            assert_never(record)


def as_operations(
    path: Path, record: Record, *, keyed: bool = False, skip: Skip = discard
) -> Operations:
    """What is recorded as operations; `keyed`: values are pairs of a key and a value."""
    if isinstance(record, Events):
        _refuse_events(path, record, "operations")
    if isinstance(record, Transactions):
        help = "`dsmc history guarantees` lists the guarantees for transactions"
        refuse_all(f"`{path}` records transactions, not operations", help, UNFIT)
    if isinstance(record, Calls):
        return operations(record.source, record.calls, keyed=keyed, skip=skip)
    if not record.operations:
        _refuse_empty(path, "operation")
    return record


def _refuse_events(path: Path, record: Events, wanted: str) -> NoReturn:
    message = f"`{path}` records the events of a {record.subject.value}, not {wanted}"
    refuse_all(message, "read it with `read_events`", UNFIT)


def _refuse_empty(path: Path, what: str) -> NoReturn:
    """Events may be those of a nemesis alone; other formats have nothing but what clients did."""
    help = "if it is in another format, specify that with --format"
    refuse_all(f"`{path}` records no {what}", help, UNREADABLE)


def as_transactions(path: Path, record: Record) -> Transactions:
    """What is recorded as transactions."""
    if isinstance(record, Events):
        _refuse_events(path, record, "transactions")
    if isinstance(record, Operations):
        help = "`dsmc history guarantees` lists the guarantees for operations"
        refuse_all(f"`{path}` records operations, not transactions", help, UNFIT)
    if isinstance(record, Calls):
        return elle.transactions(record.source, record.calls)
    if not record.transactions:
        _refuse_empty(path, "transaction")
    return record


def read_operations(path: Path, name: str | None = None, *, keyed: bool = False) -> Operations:
    """The operations that a file records. Raises `Mistakes`."""
    return as_operations(path, read_record(path, name), keyed=keyed)


def read_events(path: Path) -> Events:
    """Return the events of the sagas, commits or broadcasts that a file records. Raises `Mistakes`."""
    path, content = _open(path)
    return events.read(decode(path, content))


def read_transactions(path: Path, name: str | None = None) -> Transactions:
    """The transactions that a file records. Raises `Mistakes`."""
    record = read_record(path, name)
    history = as_transactions(path, record)
    return history.keep_origin(Origin(path, record)) if isinstance(record, Calls) else history
