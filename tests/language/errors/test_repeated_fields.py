"""A field, a parameter or a key that one list gives twice is an error, wherever the list stands."""

import pytest

from tests.support.name_errors import list_errors

DECLARATIONS = """const FIRST = 0
record Span { low: 0..1, high: 0..1 }
message Pair(a: 0..1, b: 0..1)
var span: Span
var flags: map<0..1, bool>
var some_flags: partial_map<0..1, bool>
role A[2] {
  var n: 0..1 = 0
  on start { broadcast Pair(0, 1) to others }
  on Pair { n := 1 }
  action go(i in 0..1, j in 0..1) { n := i }
}
faults { lose Pair }
"""
#: Code with a gap, a repetition that fills it, and a filling that is right.
LISTS = [
    ("action a { span := span with { low: 1, %s: 0 } }", "low", "high"),
    ("action a { span := Span(low: 1, %s: 0) }", "low", "high"),
    ("action a { flags := [0: true, %s: false] }", "0", "1"),
    ("action a { flags := flags with [0: true, %s: false] }", "0", "1"),
    ("action a { flags := flags with [1: true, FIRST + %s: false] }", "1", "0"),
    ("action a(i in 0..1, j in 0..1) { flags := flags with [i: true, %s: false] }", "i", "j"),
    ("action a { some_flags := [0: true, %s: false] }", "FIRST", "1"),
    ("action a(i in 0..1) { some_flags := some_flags with [i: true, %s: false] }", "i", "0"),
    ("invariant i { network(from: A.1, %s: A.2).len == 0 }", "from", "to"),
    ("invariant i { Pair(a: 0, %s: 1) in network }", "a", "b"),
    ("scenario s { A.1.go(i: 0, %s: 1) }", "i", "j"),
    ("scenario s { A.1.go(0, %s: 1) }", "i", "j"),
    ("scenario s { ...; A.1 on Pair(a: 0, %s: 1) }", "a", "b"),
    ("scenario s { ...; lose Pair(0, %s: 1) }", "a", "b"),
]


@pytest.mark.parametrize(("code", "repeated", "distinct"), LISTS)
def test_a_repetition_is_an_error(spec, code, repeated, distinct):
    assert [error.code for error in list_errors(spec, DECLARATIONS + code % repeated)] == ["D202"]
    assert not list_errors(spec, DECLARATIONS + code % distinct)
