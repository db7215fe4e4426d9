"""`refines` checks the abstract spec as it is written, with the types and constants of the block."""

import pytest

from tests.support.common import words
from tests.support.name_errors import is_corrected, list_errors

pytestmark = pytest.mark.verdicts

REFINES = '\nrefines r of "abstract.dsm" { %s }'
ENTRY = "const START = 2\nrecord Entry { version: 0..3 = START }\n"
#: The declarations of an abstract `slot`, and its value in terms of a concrete `entry`.
SLOTS = {
    "the type itself": ("var slot: Value", "type Value = Entry; slot = entry"),
    "a map of it": (
        "var slot: map<bool, Value>",
        "type Value = Entry; slot = [k: entry for k in bool]",
    ),
    "an abstract record": (
        "record Box { held: Value }\nvar slot: Box",
        "type Value = Entry; slot = Box(entry)",
    ),
    "a concrete tuple": ("var slot: Value", "type Value = (Entry, bool); slot = (entry, false)"),
    "beside a namesake": (
        "record Entry { version: 0..3 = 1, other: bool }\nvar slot: Value",
        "type Value = Entry; slot = entry",
    ),
}


@pytest.mark.parametrize("name", SLOTS)
@pytest.mark.parametrize(("version", "verdict"), [(2, "holds"), (0, "violated")])
def test_an_abstract_variable_starts_with_the_concrete_defaults(
    spec, checked, name, version, verdict
):
    abstract, lines = SLOTS[name]
    spec(f"type Value = bool\n{abstract}", "abstract.dsm")
    text = f"{ENTRY}var entry: Entry = Entry({version})" + REFINES % lines
    assert words(checked(text)) == {"r": verdict}
    assert is_corrected(spec(text), "mapped-defaults")


def test_a_variant_has_its_defaults_too(spec, checked):
    spec("type Value = bool\nvar slot: Value", "abstract.dsm")
    text = "enum Cell { full(version: 0..3 = 2), empty }\nvar slot: Cell"
    assert words(checked(text + REFINES % "type Value = Cell")) == {"r": "holds"}


def test_saved_work_stays_valid_without_defaults(spec):
    spec("type Value = bool\nvar slot: Value", "abstract.dsm")
    text = "record Entry { version: 0..3 }\nvar slot: Entry" + REFINES % "type Value = Entry"
    assert not is_corrected(spec(text), "mapped-defaults")


@pytest.mark.parametrize(("start", "codes"), [("", ["D422"]), (" in Value", [])])
def test_a_default_that_needs_a_node_is_not_guessed(spec, start, codes):
    spec(f"type Value = bool\nvar slot: Value{start}", "abstract.dsm")
    text = "role A[2] {}\nrecord Entry { owner: A = self }\nvar slot: Entry = Entry(A.2)"
    errors = list_errors(spec, text + REFINES % "type Value = Entry")
    assert [error.code for error in errors] == codes


COUNTER = "\nvar n: 0..5 = 0\naction admit when n < LIMIT { n += 1 }"
MEMBER = "const LIMIT = 2\nenum E { a, b }\nconst M = a"
#: Abstract constants, concrete ones, the lines of the block, and the constants that need a line.
NAMESAKES = [
    ("const LIMIT = 2", "const LIMIT = 3", "", ["LIMIT"]),
    ("const LIMIT = 2", "const LIMIT = 2", "", []),
    ("const LIMIT: 0..5", "const LIMIT = 3", "", []),
    ("const LIMIT = 2", "const LIMIT = 3", "const LIMIT = LIMIT", []),
    ("const N = 1\nconst LIMIT = N + 1", "const N = 2\nconst LIMIT = 3", "", ["N"]),
    ("const N = 1\nconst LIMIT = N + 1", "const LIMIT = 2", "const N = 2", ["LIMIT"]),
    ("const LIMIT = 2\nconst S = {1}", "const LIMIT = 2\nconst S: set<0..3> = {1}", "", []),
    ("const LIMIT = 2\nconst S = {1, 2}", "const LIMIT = 2\nconst S = {1}", "", ["S"]),
    (
        "const LIMIT = 2\nenum E { a, b }\nconst M = a",
        "const LIMIT = 2\nenum E { b, a }\nconst M = a",
        "",
        [],
    ),
    (
        "const LIMIT = 2\nenum E { a, b }\nconst M = a",
        "const LIMIT = 2\nenum E { b, a }\nconst M = b",
        "",
        ["M"],
    ),
]


@pytest.mark.parametrize(("abstract", "concrete", "lines", "expected"), NAMESAKES)
def test_namesakes_with_different_values_need_a_line(spec, abstract, concrete, lines, expected):
    spec(abstract + COUNTER, "abstract.dsm")
    errors = list_errors(spec, concrete + COUNTER + REFINES % lines)
    assert [(error.code, error.message.split("`")[1]) for error in errors] == [
        ("D421", name) for name in expected
    ]


@pytest.mark.parametrize(("value", "verdict"), [("LIMIT", "holds"), ("2", "violated")])
def test_the_line_says_which_value_is_meant(spec, checked, value, verdict):
    spec("const LIMIT = 2" + COUNTER, "abstract.dsm")
    text = "const LIMIT = 3" + COUNTER + REFINES % f"const LIMIT = {value}"
    assert words(checked(text)) == {"r": verdict}
