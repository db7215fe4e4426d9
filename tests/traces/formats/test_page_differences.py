"""The parts of a changed value that the viewer marks."""

import pytest

from dsmc.traces.page.trace_view import Element, find_difference, view_trace
from tests.support.pictures.svg import trace_of

MARKS = {"kept": "{}", "removed": "<-{}>", "added": "<+{}>"}


@pytest.mark.parametrize(
    ("type_", "old", "new", "marked"),
    [
        ("-3..3", "-1", "2", "<--1><+2>"),
        ("set<0..3>", "{1}", "{0, 1, 3}", "{<+0>, 1, <+3>}"),
        ("set<0..3>", "{0, 1, 3}", "{1}", "{<-0, >1<-, 3>}"),
        ("set<0..3>", "{0, 1}", "{1, 2}", "{<-0, >1, <+2>}"),
        ("set<0..3>", "{0, 1}", "{}", "{<-0, 1>}"),
        ("seq<0..3, 3>", "[1, 2]", "[2]", "[<-1, >2]"),
        ("(0..3, 0..3)", "(0, 1)", "(1, 0)", "(<-0><+1>, <-1><+0>)"),
        ("option<0..3>", "none", "some(1)", "<-none><+some(1)>"),
        ("(bool, set<0..3>)", "(true, {})", "(false, {2})", "(<-true><+false>, {<+2>})"),
    ],
)
def test_only_the_changed_parts_are_marked(tmp_path, type_, old, new, marked):
    text = f"var v: {type_} = {old}\naction a {{ v := {new} }}\ninvariant p {{ v == {old} }}"
    start, step = view_trace(trace_of(tmp_path, text, "p"))["steps"]
    assert start["differences"] == {}
    assert step["values"] == {0: new}
    segments = step["differences"][0]
    assert "".join(MARKS[part["edit"]].format(part["text"]) for part in segments) == marked


def test_locals_are_paired_by_name_and_plain_text_is_not_taken_apart():
    old = [Element("f(a, b)"), Element("0", "m = "), Element("1", "n = ")]
    new = [Element("f(a, c)"), Element("2", "n = ")]
    marked = "".join(MARKS[edit].format(text) for edit, text in find_difference(old, new))
    assert marked == "<-f(a, b)><+f(a, c)><-, m = 0>, n = <-1><+2>"
