"""A `refines` block keeps the names of its two specs apart."""

import pytest

from dsmc import load
from dsmc.checker.checkpoints.corrections import list_corrections
from dsmc.frontend.compile import compile_job
from tests.support.common import words
from tests.support.name_errors import is_corrected, list_errors

pytestmark = pytest.mark.verdicts

#: An abstract spec, the declarations of a concrete one, its mapping, and the error.
ABSTRACT_NAMESAKES = {
    "a variant": (
        "enum Op { put(v: 0..1), nop }\nvar x: Op",
        "enum Command { nop }\nfun put(v: 0..1) = Command.nop",
        "x = put(0)",
        "D219",
    ),
    "a record": (
        "record Entry { v: 0..1 }\nvar x: Entry",
        "record Cell { v: 0..1 }\nfun Entry(v: 0..1) = Cell(1 - v)",
        "x = Entry(0)",
        "D219",
    ),
    "an enum member": (
        "enum Phase { idle, done }\nvar x: Phase",
        "enum Stage { idle }\nvar done: Stage",
        "x = done",
        "D219",
    ),
    "an enum member without an expected type": (
        "enum Phase { idle, done }\nvar x: Phase",
        "enum Stage { idle }\nvar done: Stage",
        "x = let phase = done: phase",
        "D219",
    ),
    "a function without an expected type": (
        "enum Op { put(v: 0..1), nop }\nvar x: Op",
        "enum Command { nop }\nfun put(v: 0..1) = Command.nop",
        "x = let op = put(0): op",
        "D219",
    ),
    "a local": (
        "enum Phase { idle, done }\nvar x: Phase",
        "enum Stage { idle }\nvar stage: Stage",
        "x = let done = stage: done",
        "D219",
    ),
    "a variant without fields": (
        "enum Op { put(v: 0..1), nop }\nvar x: Op",
        "enum Command { put(v: 0..1) }\nvar nop: Command",
        "x = nop",
        "D219",
    ),
    "an optional enum member": (
        "enum Phase { idle, done }\nvar x: option<Phase>",
        "enum Stage { idle }\nvar done: option<Stage>",
        "x = done",
        "D219",
    ),
    "a message": (
        "enum Op { put(v: 0..1, k: 0..1), nop }\nvar x: Op",
        "message put(k: 0..1, v: 0..1)\nrole R { on put(_, _) {} }",
        "x = put(0, 1)",
        "D219",
    ),
    "the line of a constant": (
        "enum Mode { weak, strict }\nconst M: Mode = weak\nvar x: bool",
        "enum Level { weak }\nconst strict = weak",
        "const M = strict; x = false",
        "D219",
    ),
    "an alias": (
        "type Slot = 0..1\nvar x: set<Slot>",
        "type Slot = 0..0",
        "x = {s for s in Slot}",
        "D219",
    ),
    "the default of a variant": (
        "enum Op { put(v: 0..1 = 0) }\nvar x: Op",
        "enum Op { put(v: 0..1 = 1) }",
        "x = put()",
        "D219",
    ),
    "the default of a qualified variant": (
        "enum Op { put(v: 0..1 = 0) }\nvar x: Op",
        "enum Op { put(v: 0..1 = 1) }",
        "x = Op.put()",
        "D219",
    ),
    "a constant in the default of a record": (
        "const K = 0\nrecord Entry { v: 0..1 = K }\nvar x: Entry",
        "const K = 1\nrecord Entry { v: 0..1 = K }",
        "const K = 0; x = Entry()",
        "D219",
    ),
    "a default within a default": (
        "record In { v: 0..1 = 0 }\nrecord Out { inner: In = In() }\nvar x: Out",
        "record In { v: 0..1 = 1 }\nrecord Out { inner: In = In() }",
        "x = Out()",
        "D219",
    ),
    "a variant without an expected type": (
        "enum Op { put(v: 0..1, k: 0..1) }\nvar x: Op",
        "enum Op { put(k: 0..1, v: 0..1) }",
        "x = (put(0, 1), 1).0",
        "D219",
    ),
    "the default of a variant of another enum": (
        "enum Op { put(v: 0..1 = 1) }\nvar x: Op",
        "enum Command { put(v: 0..1 = 0) }",
        "x = put()",
        "D219",
    ),
    "a default that reads the state": (
        "var t: bool\nrecord Entry { v: bool = t }\nvar x: Entry = Entry(true)",
        "var t: bool",
        "x = Entry()",
        "D311",
    ),
    "a constant in a generic alias": (
        "const N = 0\ntype W<K> = 0..N + K\nvar x: set<0..1>",
        "const N = 0\ntype W<K> = 0..N + K",
        "const N = 1; x = {i for i in W<0>}",
        "D219",
    ),
    "a record in the line of a type": (
        "record Entry { v: 0..1 = 1 }\ntype Value = bool\nvar x: Value",
        "record Entry { v: 0..1 }\nvar x: Entry",
        "type Value = Entry",
        "D219",
    ),
    "a variant in the line of a type": (
        "enum Op { put(v: 0..1 = 1) }\ntype Value = bool\nvar x: Value",
        "enum Op { put(v: 0..1) }\nvar x: (Op, bool)",
        "type Value = (Op, bool)",
        "D219",
    ),
    "a role in the line of a type": (
        "role A[2] {}\nsymbols Value[2]\nvar x: Value",
        "role A[2] {}\nrole B[2] {}\nvar x: B",
        "type Value = A; type A = B",
        "D219",
    ),
    "the value of a constant": (
        "enum Mode { weak }\nconst strict = weak\nconst M: Mode = weak\nvar x: bool",
        "enum Mode { weak, strict }\nconst M = strict",
        "x = false",
        "D615",
    ),
}


@pytest.mark.parametrize("name", ABSTRACT_NAMESAKES)
def test_no_mapping_reaches_a_namesake_in_the_other_spec(spec, name):
    abstract, concrete, mapping, code = ABSTRACT_NAMESAKES[name]
    spec(abstract, "abstract.dsm")
    errors = list_errors(spec, f'{concrete}\nrefines r of "abstract.dsm" {{ {mapping} }}')
    assert [error.code for error in errors] == [code]


def test_a_mapping_may_name_the_types_that_both_specs_declare_alike(spec, checked):
    common = """const K = 1
    type Slot = 0..K
    enum Op { put(v: Slot = K) }
    record Entry { op: Op, slot: Slot = 0 }
    """
    spec(common + "var x: set<Slot> = {0, 1}\nvar entry: Entry = Entry(put(1), 0)", "abstract.dsm")
    text = """var n: bool
    refines r of "abstract.dsm" { x = {s for s in Slot}; entry = Entry(Op.put()) }"""
    assert words(checked(common + text)) == {"r": "holds"}


@pytest.mark.parametrize(
    ("declaration", "test"), [("var done: bool", "done"), ("fun done() = false", "done()")]
)
def test_a_mapping_may_test_the_namesake_of_an_abstract_member(spec, declaration, test):
    spec("enum Phase { idle, done }\nvar x: Phase", "abstract.dsm")
    mapping = f"x = if {test} then Phase.done else idle"
    assert not list_errors(spec, f'{declaration}\nrefines r of "abstract.dsm" {{ {mapping} }}')


def test_an_abstract_variant_has_its_own_fields(spec, checked):
    spec("enum Op { put(v: 0..1, k: 0..1 = 0) }\nvar op: Op = put(v: 1, k: 0)", "abstract.dsm")
    text = """enum Op { put(k: 0..1, v: 0..1) }
    var n: bool
    refines swapped of "abstract.dsm" { op = put(k: 1, v: 0) }
    refines same of "abstract.dsm" { op = put(v: 1) }"""
    assert words(checked(text)) == {"swapped": "violated", "same": "holds"}
    (job,) = load(spec(text))
    assert "abstract-fields" in [found.name for found in list_corrections(job, compile_job(job))]


RECORD_MAX = "record max { l: 0..1, r: 0..1 }\nvar x: bool"

#: An abstract spec, the declarations of a concrete one, and a mapping that violates the refinement.
KEPT_APART = {
    "a field in a concrete function": (
        "enum phase { idle, done }\nvar x: bool",
        """record P { idle: bool, done: bool }
        role R { var phase: P = P(true, true); fun same() = phase.idle == phase.done }""",
        "x = R.same()",
    ),
    "a call in a concrete function": (
        RECORD_MAX,
        "var a: 0..1\nfun same() = max(a, 1) == max(1, a)",
        "x = same()",
    ),
    "a call in a generic function": (
        RECORD_MAX,
        "var n: 0..1\nfun same<T>(a: T, b: T) = max(a, b) == max(b, a)",
        "x = same(n, 1 - n)",
    ),
    "the default of a parameter": (
        RECORD_MAX,
        "var n: 0..1\nfun given(b: bool = max(0, 1) == max(1, 0)) = b",
        "x = given()",
    ),
    "the default of a concrete field": (
        RECORD_MAX,
        "var n: 0..1\nrecord Cell { b: bool = max(0, 1) == max(1, 0) }",
        "x = Cell().b",
    ),
    "an abstract variant in a concrete function": (
        "enum Op { max(l: 0..1, r: 0..1) }\nvar x: 0..1",
        "var a: 0..1\nfun top() = max(a, 1)",
        "x = top()",
    ),
    "a function in an abstract default": (
        """fun max(a: 0..1, b: 0..1): 0..1 = a
        record Entry { v: 0..1 = max(0, 1) }
        var x: Entry = Entry(1)""",
        "var n: bool",
        "x = Entry()",
    ),
    "the nodes in an abstract default": (
        "role B {}\nrecord Entry { v: 0..3 = Node.len }\nvar x: Entry = Entry(2)",
        "role A[2] {}",
        "x = Entry()",
    ),
    "a record with other fields in the line of a type": (
        "record Entry { v: 0..1 = 1, w: bool }\ntype Value = bool\nvar x: Value",
        "record Entry { v: 0..1 }\nvar x: Entry = Entry(1)",
        "type Value = Entry",
    ),
}


@pytest.mark.parametrize("name", KEPT_APART)
def test_code_means_what_it_means_in_its_own_spec(spec, checked, name):
    abstract, concrete, mapping = KEPT_APART[name]
    spec(abstract, "abstract.dsm")
    text = f'{concrete}\nrefines r of "abstract.dsm" {{ {mapping} }}'
    assert words(checked(text))["r"] == "violated"
    assert is_corrected(spec(text), "names-of-other-spec")


def test_an_abstract_default_has_the_abstract_constants(spec, checked):
    spec("const K = 0\nrecord Entry { v: 0..1 = K }\nvar x: Entry = Entry(0)", "abstract.dsm")
    text = 'const K = 1\nvar n: bool\nrefines r of "abstract.dsm" { const K = 0; x = Entry() }'
    assert words(checked(text)) == {"r": "holds"}
    assert not is_corrected(spec(text), "names-of-other-spec")


def test_a_generic_function_tells_two_types_of_one_name_apart(spec, checked):
    spec("enum Phase { idle, done }\nvar x: Phase = idle", "first.dsm")
    spec("enum Phase { done, idle }\nvar x: Phase = idle", "second.dsm")
    text = """var n: bool
    fun least<T>(sample: T) = choose v in T: true
    refines q of "first.dsm" { x = least(idle) }
    refines r of "second.dsm" { x = least(idle) }"""
    assert words(checked(text)) == {"q": "holds", "r": "violated"}
