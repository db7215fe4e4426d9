"""The editor completes and explains histories and guarantees."""

import pytest

from dsmc.cli.lsp.document import Document
from dsmc.cli.lsp.suggestions import complete, explain_word
from dsmc.cli.lsp.users import Index

SPEC = """history sale: saga<1..2>
history cell: register<0..1>
role Order { var open: bool; action go { sale.begin; sale.step(1); sale.end; %s } }
guarantee all_or_compensated(sale)
model m {
  %s
}
"""


def open_at_cursor(folder, text):
    path = folder / "main.dsm"
    return Document(path, {path: text.replace("|", "")}, Index()), text.index("|")


@pytest.mark.parametrize(
    ("typed", "methods"),
    [
        ("sale.|", "begin step compensate end cancel"),
        ("sale[self].|", "begin step compensate end cancel"),
        ("\nbegin cell.wr|(1)\n", "read write"),
        ("\nbegin cell.| # first; then more\n", "read write"),
        ("begin cell.wr|(len({1}))", "read write"),
        ("begin cell.wr|(\n1)", "read write"),
    ],
)
def test_a_history_offers_its_own_events(tmp_path, typed, methods):
    offered = complete(*open_at_cursor(tmp_path, SPEC % (typed, "")))
    assert {suggestion.name for suggestion in offered} == set(methods.split())


def test_guarantees_are_offered_before_a_comment(tmp_path):
    text = SPEC % ("skip", "") + "guarantee | # first; then more\n"
    offered = complete(*open_at_cursor(tmp_path, text))
    assert "linearizable" in {suggestion.name for suggestion in offered}


def test_expect_offers_guarantees_by_the_names_of_their_properties(tmp_path, checked):
    offered = complete(*open_at_cursor(tmp_path, SPEC % ("skip", "expect |")))
    names = {suggestion.name for suggestion in offered if suggestion.kind == "Property"}
    assert names == {result.name for result in checked(SPEC % ("skip", "")).results} - {
        "no_range_error"
    }


@pytest.mark.parametrize(
    "text",
    [
        SPEC.replace("all_or", "all|_or") % ("skip", ""),
        SPEC.replace("all_or", "all|_or") % ("undeclared := 1", ""),
        SPEC.replace("history cell", "# ") % ("skip", "expect all|_or_compensated holds"),
    ],
    ids=["stated", "beside an error", "expected"],
)
def test_a_guarantee_has_a_hover(tmp_path, text):
    document, offset = open_at_cursor(tmp_path, text)
    (meaning,) = explain_word(document, document.find_word(offset))
    assert "compensat" in meaning.doc


@pytest.mark.parametrize(
    ("typed", "message"),
    [
        ("send", "`send` lacks its message"),
        ("\nreply\n", "`reply` lacks its message"),
        ("broadcast M to", "`broadcast` lacks its recipient"),
    ],
)
def test_a_half_typed_send_says_what_it_lacks(tmp_path, typed, message):
    document, _ = open_at_cursor(tmp_path, SPEC % (typed, "|"))
    assert [problem.message for problem in document.problems] == [message]
