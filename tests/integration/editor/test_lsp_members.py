"""Completion after a dot offers what the manual describes and what fits the type."""

import re

import pytest

from dsmc.cli.lsp.document import Document
from dsmc.cli.lsp.suggestions import complete
from dsmc.cli.lsp.users import Index
from tests.support.common import ROOT
from tests.support.manual import read_page

STANDARD = {
    name: path.name
    for path in sorted((ROOT / "dsmc/frontend/prelude/std").glob("*.dsm"))
    for name in re.findall(r"(?m)^component (\w+)", path.read_text(encoding="utf-8"))
}
SPEC = """import "std/database.dsm"
use db: Database<bool, bool>
component Own<T> { shared var total: 0..1 = 0; proc bump() { total := 1 } }
record Entry { term: 0..1 }
enum Colour { red, green }
type Log = seq<Entry, 2>
role Client[2] { use own: Own<bool>; var log: Log = []; action go { skip } }
var leader: option<Client> = none
var votes: map<Client, set<Client>>
var voters: set<Client> = {}
"""
NODE = "own log index up"


def offer(folder, text):
    path = folder / "main.dsm"
    document = Document(path, {path: text + " }"}, Index())
    return {one.name for one in complete(document, len(text))}


@pytest.mark.parametrize("name", STANDARD)
def test_a_standard_component_offers_what_the_manual_describes(tmp_path, name):
    text = f'import "std/{STANDARD[name]}"\nuse c: {name}<bool, bool>\ninvariant i {{ c.'
    offered = offer(tmp_path, text)
    manual = read_page("components") + read_page("reference/members")
    section = "\n".join(part for part in manual.split("\n## ") if f"| `{name}<" in part)
    assert offered <= set(re.findall(r"\w+", " ".join(re.findall(r"`([^`\n]+)`", section))))
    if tables := section.split(f"\n| `{name}<")[1:]:
        rows = (row for table in tables for row in table.partition("\n\n")[0].splitlines()[1:])
        cells = " ".join(row.split("|")[1] for row in rows)
        listed = re.findall(r"(?:\w\.|`(?=[A-Z]{2}))(\w+)", cells)
    else:  # it has one row, which may say that it is the same as the one above
        rows = (row for row in section.splitlines() if row.startswith(f"| `std/{STANDARD[name]}"))
        listed = re.findall(r"`(\w+)\(", " ".join(rows))
    assert listed
    assert set(listed) <= offered


@pytest.mark.parametrize(
    ("before", "offered"),
    [
        ("Client.1.", NODE),
        ("leader?.", NODE),
        ("forall c in Client: c.", NODE),
        ("forall c in voters: c.", NODE),
        ("Client.1.log.", "len first last insert remove reverse"),
        ("Client.1.log[0].", "term"),
        ("Client.1.log.last.term.", ""),
        ("votes[Client.1].", "len"),
        ("db.rows.", "len keys get remove"),
        ("Colour.", "red green len"),
        ("own.", "total bump"),
    ],
)
def test_members_fit_the_type(tmp_path, before, offered):
    assert offer(tmp_path, f"{SPEC}invariant i {{ {before}") == set(offered.split())


def test_a_value_of_unknown_type_offers_nothing_of_the_library(tmp_path):
    offered = offer(tmp_path, SPEC + "invariant i { unknown().")
    assert offered & {"log", "len", "commit", "do_commit"} == {"log", "len"}
