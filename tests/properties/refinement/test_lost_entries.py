"""A conversion in `refines` that loses an entry is a violation or an error."""

import pytest

from dsmc.base.diagnostics import Mistakes
from dsmc.checker.api import Options, check, load
from dsmc.reduce.plan import Reductions
from tests.support.name_errors import is_corrected

pytestmark = pytest.mark.verdicts

ABSTRACT = """role Server[2] { }
message Ask(n: 0..1)
enum Mode { read, write }
record Grant { mode: Mode }
record Lease { ticks: 0..2 = 2 }
"""
#: The same names in another order, with a further role, a further message and further fields.
CONCRETE = """role Admin { }
role Server[2] { }
message Log
message Ask(n: 0..1)
enum Mode { write, read }
record Grant { mode: Mode, id: 0..1 }
record Lease { ticks: 0..2 = 2 }
"""
LOSS = "the mapping loses an entry: abstract lacks its key, or the fields that distinguish it from another"

#: A type, an abstract step, the same step in the concrete spec, and one with a further entry.
STEPS = {
    "partial map of nodes": (
        "partial_map<Node, bool>",
        "x[Server.1] := false",
        "x[Server.1] := false",
        "x[Server.1] := false; x[Admin] := false",
    ),
    "total map of nodes": (
        "map<Node, 0..2>",
        "x[Server.1] := 1",
        "x[Server.1] := 1",
        "x[Admin] := 1",
    ),
    "field default": (
        "map<Node, Lease>",
        "x[Server.1].ticks := 0",
        "x[Server.1].ticks := 0",
        "x[Admin].ticks := 0",
    ),
    "partial map of messages": (
        "partial_map<message, bool>",
        "x[Ask(1)] := true",
        "x[Ask(1)] := true",
        "x[Log] := true",
    ),
    "total map of messages": (
        "map<message, bool>",
        "x[Ask(1)] := true",
        "x[Ask(1)] := true",
        "x[Log] := true",
    ),
    "map in a map": (
        "map<Server, map<Node, bool>>",
        "x[Server.1][Server.2] := true",
        "x[Server.1][Server.2] := true",
        "x[Server.1][Admin] := true",
    ),
    "map in a tuple in an option": (
        "option<(bool, map<Node, bool>)>",
        "x := some((true, [n: n == Server.1 for n in Node]))",
        "x := some((true, [n: n == Server.1 for n in Node]))",
        "x := some((true, [n: n != Server.2 for n in Node]))",
    ),
    "map in a sequence": (
        "seq<map<Node, bool>, 1>",
        "x := [[n: false for n in Node]]",
        "x := [[n: false for n in Node]]",
        "x := [[n: n == Admin for n in Node]]",
    ),
    "map in a set": (
        "set<map<Node, bool>>",
        "x := {[n: false for n in Node]}",
        "x := {[n: false for n in Node]}",
        "x := {[n: false for n in Node], [n: n == Admin for n in Node]}",
    ),
    "set of records": (
        "set<Grant>",
        "x := {Grant(read), Grant(write)}",
        "x := {Grant(read, 0), Grant(write, 1)}",
        "x := {Grant(read, 0), Grant(read, 1), Grant(write, 1)}",
    ),
    "large set of nested records": (
        "set<seq<Grant>>",
        "x := {[Grant(read)]}",
        "x := {[Grant(read, 1)]}",
        "x := {[Grant(read, 0)], [Grant(read, 1)]}",
    ),
}


@pytest.fixture
def refine(spec):
    """Return a function that checks two specs, which each have a variable `x` and one step."""

    def refine(of, abstract_step, step, mapping="", *, concrete_type=None, **options):
        hidden = "var h: bool" if "hide h" in mapping else ""
        spec(f"{ABSTRACT}var x: {of}\naction go {{ {abstract_step} }}\n{hidden}", "abstract.dsm")
        text = f"{CONCRETE}var x: {concrete_type or of}\naction go {{ {step} }}\n"
        (job,) = load(spec(f'{text}refines r of "abstract.dsm" {{ {mapping} }}'))
        report = check(job, Options(threads=1, compiler="tcc", **options))
        return next(result for result in report.results if result.name == "r")

    return refine


@pytest.mark.parametrize("mapping", ["", "x = x; hide h"])
@pytest.mark.parametrize("name", STEPS)
def test_a_lost_entry_violates_the_refinement(refine, name, mapping):
    of, abstract_step, same_step, losing_step = STEPS[name]
    assert refine(of, abstract_step, same_step, mapping).word == "holds"

    result = refine(of, abstract_step, losing_step, mapping)
    assert (result.word, result.steps) == ("violated", 1)
    assert LOSS in result.trace.reasons


@pytest.mark.parametrize("name", ["partial map of nodes", "set of records"])
def test_a_reduced_search_in_c_sees_the_loss(refine, name):
    of, abstract_step, _, losing_step = STEPS[name]
    result = refine(of, abstract_step, losing_step, engine="c", reductions=Reductions(after=0))
    assert result.word == "violated"


def test_the_entries_of_a_replaced_role_are_not_dropped(spec):
    """Both specs have the role `A`, but the abstract one stands for `B`."""
    text = "role A { }\nrole B { }\nvar x: map<Node, bool>\naction go { x[A] := true }\n"
    spec(text, "abstract.dsm")
    (job,) = load(spec(text + 'refines r of "abstract.dsm" { type A = B }'))
    assert LOSS in check(job).results[0].trace.reasons


@pytest.mark.parametrize(
    ("name", "mapping"),
    [
        ("partial map of nodes", "x = x.remove(Admin)"),
        ("total map of nodes", "x = [n: x[n] for n in Server]"),
        ("total map of messages", "x = x with [Log: false]"),
        ("set of records", "x = {grant with { id: 0 } for grant in x}"),
    ],
)
def test_a_mapping_can_ignore_entries_on_purpose(refine, name, mapping):
    of, abstract_step, _, losing_step = STEPS[name]
    assert refine(of, abstract_step, losing_step, mapping).word == "holds"


@pytest.mark.parametrize(
    ("of", "abstract_step", "step"),
    [
        ("set<Node>", "skip", "x += Admin"),
        ("bag<Node, 2>", "skip", "x := x.add(Admin)"),
        ("seq<message, 1>", "skip", "x := [Log]"),
        ("seq<Grant, 2>", "x := [Grant(read)]", "x := [Grant(read, 0), Grant(read, 1)]"),
        (
            "bag<Grant, 2>",
            "x := bag(Grant(read) for n in 0..0)",
            "x := bag(Grant(read, n) for n in 0..1)",
        ),
        (
            "bag<Grant, 2>",
            "x := bag(Grant(read) for n in 0..0)",
            "x := bag(Grant(read, 0) for n in 0..1)",
        ),
    ],
)
def test_other_collections_keep_every_element(refine, of, abstract_step, step):
    result = refine(of, abstract_step, step)
    assert (result.word, result.steps) == ("violated", 1)


@pytest.mark.parametrize("mapping", ["", "x = x"])
@pytest.mark.parametrize(
    ("of", "concrete_type"),
    [
        ("partial_map<0..1, bool>", "partial_map<0..2, bool>"),
        ("map<0..1, bool>", "map<0..2, bool>"),
        ("map<Mode, bool>", "map<Mode, bool>"),
        ("map<Grant, bool>", "map<Grant, bool>"),
        ("partial_map<Server, bool>", "partial_map<Node, bool>"),
        ("partial_map<(Node, bool), bool>", "partial_map<(Node, bool), bool>"),
        ("partial_map<option<message>, bool>", "partial_map<option<message>, bool>"),
    ],
)
def test_other_keys_must_have_the_same_type(refine, of, concrete_type, mapping):
    with pytest.raises(Mistakes, match="D614"):
        refine(of, "skip", "skip", mapping, concrete_type=concrete_type)


@pytest.mark.parametrize(
    ("abstract_value", "value"),
    [
        ("[n: true for n in Node]", "[n: true for n in Node]"),
        ("{Grant(read)}", "{Grant(read, 0), Grant(read, 1)}"),
    ],
)
def test_a_constant_cannot_lose_an_entry(spec, abstract_value, value):
    spec(f"{ABSTRACT}const C = {abstract_value}\nvar x: bool", "abstract.dsm")
    (job,) = load(
        spec(f'{CONCRETE}const C = {value}\nvar x: bool\nrefines r of "abstract.dsm" {{ }}')
    )
    with pytest.raises(Mistakes, match=r"D615.*would lose an entry"):
        check(job)


@pytest.mark.parametrize(
    ("of", "was_wrong"),
    [("map<Node, bool>", True), ("set<Grant>", True), ("set<Node>", False), ("seq<Grant>", False)],
)
def test_an_older_proof_that_may_have_lost_an_entry_is_not_reused(spec, of, was_wrong):
    spec(f"{ABSTRACT}var x: {of}", "abstract.dsm")
    path = spec(f'{CONCRETE}var x: {of}\nrefines r of "abstract.dsm" {{ }}')
    assert is_corrected(path, "lost-entry") == was_wrong
