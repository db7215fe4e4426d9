"""The assertions of the standard library keep their names, and answer to those of every release."""

import re

import pytest

from dsmc import Mistakes, load
from dsmc.base.source import Source, Span
from dsmc.frontend.compile import compile_job
from dsmc.frontend.prelude.assertions import is_selected, name_assertion
from dsmc.ir.system import Assertion
from tests.support.common import ROOT

pytestmark = pytest.mark.quick

STD = ROOT / "dsmc/frontend/prelude/std"
#: The lines after which the releases named the assertions of each file, the latest first.
RELEASED = {
    "database": [(89, 42), (101, 52)],
    "queue": [(34, 31), (54,)],
    "retry": [(26, 25)],
    "rpc": [(31,), (58, 39)],
    "topic": [(33,), (55,), (95,)],
}
RESEND = """import "std/retry.dsm"
role Sensor { use link: Retry<Sensor, Hub, bool>; action report { link.request(Hub.1, true) } }
role Hub { use link: Retry<Sensor, Hub, bool>; on link.deliver(_, _) {} }
"""


def list_assertions(path, prefix=""):
    source = Source(f"prelude/std/{path.name}", prefix + path.read_text())
    found = re.finditer(r"(?m)^[^#\n]*?\b(assert) ", source.text)
    spans = [Span(source, *one.span(1)) for one in found]
    return [Assertion(name_assertion(span), 0).at(span) for span in spans]


@pytest.mark.parametrize("path", sorted(STD.glob("*.dsm")), ids=lambda path: path.stem)
def test_every_assertion_has_a_name_of_its_own_that_does_not_move(path):
    names = [one.name for one in list_assertions(path)]
    assert [one.name for one in list_assertions(path, "\n" * 3)] == names, "add `# names: …`"
    assert len(set(names)) == len(names)


@pytest.mark.parametrize("file", RELEASED)
def test_every_released_name_selects_its_assertion(file):
    by_name = {one.name: one for one in list_assertions(STD / f"{file}.dsm")}
    for lines in RELEASED[file]:
        for line in lines:
            assert is_selected(by_name[f"assert_line_{lines[0]}"], [f"assert_line_{line}"])


def test_the_option_accepts_an_older_name_and_no_other(spec):
    (job,) = load(spec(RESEND))
    for name in ("assert_line_25", "assert_line_26"):
        assert "assert_line_26" in [prop.name for prop in compile_job(job, (name,)).properties]
    with pytest.raises(Mistakes, match="no property"):
        compile_job(job, ("assert_line_27",))
