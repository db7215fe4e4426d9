"""Navigation, completion and renaming across components and imports. `¦` marks the cursor."""

import pytest

from dsmc.cli.lsp.document import Document, Names
from dsmc.cli.lsp.references import RenameError, plan_rename
from dsmc.cli.lsp.suggestions import complete, explain_word
from dsmc.cli.lsp.users import Index

LIBRARY = """const FIRST = 1
component Link<A, B> {
  const N = 1
  message Data(n: 0..N)
  role A { var sent: bool = false; proc put() { sent := true; broadcast Data(N) to B } }
  role B {
    ## Runs on arrival.
    callback take(n: 0..N)
    on Data(n) { take(n) }
  }
}
"""
MAIN = """import "library.dsm"
import "std/retry.dsm"
const N = 3
role Client { use link: Link<Client, Server> { const N = 2 }; on start { link.put() } }
role Server {
  use link: Link<Client, Server> { const N = 2 }
  var sent: 0..N = FIRST
  on link.take(n) { sent := n }
}
role Peer { use rpc: Retry<Peer, Peer, bool>; on rpc.deliver(p, b) { skip } }
faults { lose link.Data at most 1 }
invariant i { Client.1.link.sent or Server.1.sent > 0 }
"""


def open_at(tmp_path, marked):
    offset = MAIN.index(marked.replace("¦", "")) + marked.index("¦")
    texts = {tmp_path / "main.dsm": MAIN, tmp_path / "library.dsm": LIBRARY}
    document = Document(tmp_path / "main.dsm", texts, Index())
    return document, document.find_word(offset)


def locate(spans):
    return [(span.source.name.rpartition("/")[2][0], span.line) for span in spans]


@pytest.mark.parametrize(
    ("marked", "place"),
    [
        ("link.¦put", ("l", 5)),
        ("on link.¦take", ("l", 8)),
        ("lose link.¦Data", ("l", 4)),
        ("lose ¦link", ("m", 4)),
        ("1.link.¦sent", ("l", 5)),
        ("Server.1.¦sent", ("m", 7)),
        ("link: ¦Link", ("l", 2)),
        ("= ¦FIRST", ("l", 1)),
        ("> { const ¦N", ("l", 3)),
        ("0..¦N", ("m", 3)),
        ("rpc: ¦Retry", ("r", 4)),
    ],
)
def test_definition(tmp_path, marked, place):
    document, word = open_at(tmp_path, marked)
    assert locate(symbol.place for symbol in Names(document, word).resolve()) == [place]


def test_hover_and_completion(tmp_path):
    document, word = open_at(tmp_path, "on link.¦take")
    (shown,) = explain_word(document, word)
    assert (shown.signature, shown.doc) == ("callback take(n: 0..N)", "Runs on arrival.")
    assert {one.name for one in complete(document, word.start)} == {
        "N",
        "Data",
        "sent",
        "put",
        "take",
    }
    document, word = open_at(tmp_path, "rpc: ¦Retry")
    assert [one.name for one in complete(document, word.start)] == ["Retry", "Link"]


@pytest.mark.parametrize(
    ("marked", "lines"),
    [
        ("1.link.¦sent", "l5 l5 m12"),
        ("on link.¦take", "l8 l9 m8"),
        ("lose ¦link", "m4 m4 m6 m8 m11 m12"),
        ("> { const ¦N", "l3 l4 l5 l8 m4 m6"),
    ],
)
def test_rename(tmp_path, marked, lines):
    places = locate(plan_rename(*open_at(tmp_path, marked), "Other"))
    assert " ".join(f"{file}{line}" for file, line in places) == lines


def test_a_standard_component_cannot_be_renamed(tmp_path):
    with pytest.raises(RenameError, match="library"):
        plan_rename(*open_at(tmp_path, "rpc.¦deliver"), "other")


@pytest.mark.parametrize(("word", "line"), [("yes)", 1), ("other =", 3)])
def test_a_name_in_an_arm_is_resolved_as_the_resolver_does(tmp_path, word, line):
    text = """enum Answer { yes, maybe(n: bool) }
    fun f(o: option<Answer>) = match o { some(yes) => true,
      some(other) => other == yes, none => false }"""
    document = Document(tmp_path / "main.dsm", {tmp_path / "main.dsm": text}, Index())
    found = Names(document, document.find_word(text.index(word))).resolve()
    assert [symbol.place.line for symbol in found] == [line]


def test_on_commit(tmp_path):
    text = """import "std/database.dsm"
use db: Database<bool, bool>
ghost paid: bool
role R {
  process {
    db.begin()
    on commit of db { paid := true }
  }
}
"""
    document = Document(tmp_path / "main.dsm", {tmp_path / "main.dsm": text}, Index())
    for name, line in (("db {", 2), ("paid :=", 3)):
        word = document.find_word(text.index(name))
        assert locate(symbol.place for symbol in Names(document, word).resolve()) == [("m", line)]
    assert [one.name for one in complete(document, text.index("commit"))] == ["commit"]


def test_completion_offers_the_declaration_of_punctuality(tmp_path):
    text = "message Ping\nrole R {\n  not punctual on Ping { sleep 1 }\n}\n"
    document = Document(tmp_path / "main.dsm", {tmp_path / "main.dsm": text}, Index())

    def offer(word):
        return [one.name for one in complete(document, text.index(word))]

    assert not document.problems
    assert "punctual" in offer("punctual")
    assert offer("on Ping")[:2] == ["process", "on"]
    assert offer("Ping {")[0] == "Ping"
