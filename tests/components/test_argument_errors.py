"""One wrong argument of a component is one error, at the `use`."""

import pytest

from dsmc import Mistakes
from tests.support.component_uses import write_use

OWN = "component C<K> { var m: map<K, bool>; shared var n: map<K, bool> }\n"
STORES = """import "std/store.dsm"
use a: Store%s
use b: Store%s
role R { process { a.get(0); b.get(0) } }"""


@pytest.fixture
def errors(lowered):
    def list_errors(text):
        with pytest.raises(Mistakes) as caught:
            lowered(text)
        return caught.value.diagnostics

    return list_errors


@pytest.mark.parametrize(
    ("component", "constant", "value"),
    [
        ("CausalBroadcast", "POSTS", "0"),
        ("Database", "DISCONNECTS", "4096"),
        ("Database", "DISCONNECTS", "true"),
        ("Queue", "CAPACITY", "0"),
        ("Queue", "WORKERS", "0"),
        ("RemoteCall", "CANCELLATIONS", "true"),
        ("Store", "TTL", "-1"),
        ("Topic", "GROUPS", "5000"),
    ],
)
def test_a_wrong_constant_is_named(errors, component, constant, value):
    (error,) = errors(write_use(component, f"const {constant} = {value}"))
    assert (error.span.text, error.help) == ("part", f"change its argument `{constant}`")


@pytest.mark.parametrize(
    ("component", "right", "wrong", "place"),
    [
        ("Store", "0..0", "0..5000", "part"),
        ("Database", "0..0", "0..5000", "part"),
        ("Queue", "Worker", "Wroker", "Wroker"),
        ("RemoteCall", "Client", "Cleint", "Cleint"),
    ],
)
def test_a_wrong_type_is_one_error(errors, component, right, wrong, place):
    (error,) = errors(write_use(component).replace(f"<{right}", f"<{wrong}"))
    assert error.span.text == place


@pytest.mark.not_in_ci("assumption", "both", "second", "two arguments")
@pytest.mark.parametrize(
    ("text", "places"),
    [
        (STORES % ("<0..1, bool>", "<0..5000, bool>"), ["b"]),
        (STORES % ("<0..5000, bool>", "<0..5000, bool>"), ["a", "b"]),
        (STORES % ("<0..1, bool> { const TTL = 1 }", "<0..1, bool> { const TTL = -1 }"), ["b"]),
        (STORES % ("<0..5000, bool> { const TTL = -1 }", "<0..1, bool>"), ["a", "a"]),
        (OWN + "role R { use a: C<0..1>; use b: C<0..5000> }", ["b"]),
        (OWN + "role R { use a: C<0..5000>; var x: Typo }", ["a", "Typo"]),
        (OWN.replace("bool>;", "Typo>;") + "role R { use a: C<0..1> }", ["Typo"]),
    ],
    ids=["second", "both", "assumption", "two arguments", "own", "unrelated", "of the author"],
)
def test_each_mistake_is_reported_where_it_was_made(errors, text, places):
    assert [error.span.text for error in errors(text)] == places


@pytest.mark.parametrize(
    ("component", "constant", "value", "needed"),
    [
        ("Queue", "CAPACITY", "true", "an integer"),
        ("Queue", "MAX_VISIBILITY", "true", "an integer"),
        ("Queue", "TIMEOUTS", "{1}", "an integer"),
        ("Topic", "BACKGROUND", "1", "`true` or `false`"),
    ],
)
def test_the_needed_type_is_named(errors, component, constant, value, needed):
    (error,) = errors(write_use(component, f"const {constant} = {value}"))
    assert error.message == f"`{constant}` must be {needed}"
