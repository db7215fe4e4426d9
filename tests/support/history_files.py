"""Writes transactions in each file format that records them."""

import json
import struct

FORMATS = ["edn", "jepsen-json", "jepsen-log", "awdit", "polysi-text", "dbcop", "cobra"]


def list_events(transactions, outcomes):
    for process, rows in enumerate(transactions):
        requested = [(f, key, None if f == "r" else value) for f, key, value in rows]
        yield process, "invoke", requested
        yield process, outcomes.get(process, "ok"), rows


def format_edn(rows):
    return "[" + " ".join(f"[:{f} {key} {json.dumps(value)}]" for f, key, value in rows) + "]"


def write_cobra(folder, transactions):
    """A write's id is its key and value, so a read of a value that was not written has an unknown id."""
    folder.mkdir()
    for number, rows in enumerate(transactions):
        records = [
            b"W" + struct.pack(">3q", 100 * key + value, key, value)
            if f == "w"
            else b"R" + struct.pack(">4q", 0, 100 * key + value, key, value)
            for f, key, value in rows
        ]
        name = struct.pack(">q", number)
        (folder / f"{number}.log").write_bytes(b"".join([b"S", name, *records, b"C", name]))


def encode_dbcop(transactions):
    parts = [struct.pack("<5Q", 0, 0, 0, 0, 0), (struct.pack("<Q", 2) + b"db") * 3]
    parts.append(struct.pack("<Q", len(transactions)))
    for rows in transactions:
        events = [struct.pack("<?QQ?", f == "w", key, value, True) for f, key, value in rows]
        parts += [struct.pack("<QQ", 1, len(rows)), *events, b"\1"]
    return b"".join(parts)


def format_text(form, transactions, outcomes):
    events = list_events(transactions, outcomes)
    match form:
        case "edn":
            lines = [
                f"{{:process {process} :type :{kind} :f :txn :value {format_edn(rows)}}}"
                for process, kind, rows in events
            ]
        case "jepsen-log":
            lines = [
                f"{process}\t:{kind}\t:txn\t{format_edn(rows)}" for process, kind, rows in events
            ]
        case "jepsen-json":
            return "\n".join(
                json.dumps({"process": process, "type": kind, "f": "txn", "value": rows})
                for process, kind, rows in events
            )
        case "awdit":
            sessions = ("\n".join(f"{f} {k} {v}" for f, k, v in rows) for rows in transactions)
            lines = [f"{session}\n=====" for session in sessions]
        case _:
            lines = [
                f"{f}({key},{value},{number},{-1 if number in outcomes else number})"
                for number, rows in enumerate(transactions)
                for f, key, value in rows
            ]
    return "\n".join(lines).replace("null", "nil") + "\n"
