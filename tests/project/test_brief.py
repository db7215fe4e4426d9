"""The prose of the brief page is true. Its specs run with those of the other pages."""

import pytest

import dsmc
from dsmc.cli.docgen import list_brief_tables, replace_generated
from tests.support.common import words
from tests.support.manual import read_page

PAGE = read_page("brief")
CALLER = """import "std/rpc.dsm"
use api: RemoteCall<Client, Server, bool, bool>
role Server { on api.serve(_, _) { return true } }
role Client { var b: bool; %s }
"""


def test_generated_blocks_are_current():
    for name, block in list_brief_tables().items():
        assert replace_generated(PAGE, block, name) == PAGE, "run `make docs`"


@pytest.mark.parametrize(
    ("text", "code"),
    [
        ("role A { var x: bool; action a { x = true } }", "D102"),
        ("var x: int = 0", "D201"),
        ("var x: option<bool>\naction a { match x { some(_) => skip; none => skip } }", "D102"),
        ("fun f(x: bool): bool { return x }", "D102"),
        ("role A { var x: bool }\nrole B { action b when A.x { skip } }", "D501"),
        ("role A { ghost g: bool; action a when g { skip } }", "D502"),
        ("role A[2] { var x: bool }\ninvariant i { A.x }", "D201"),
        ("var x: option<0..1>\ninvariant i { x == 1 }", "D307"),
        (CALLER % "process { while api.call(Server, true) == none { skip } }", "D209"),
        (CALLER % "process { b := b and api.call(Server, true) == none }", "D209"),
        (CALLER % "process { atomic { api.call(Server, true) } }", "D505"),
        ("message Lock\nrole Lock {}", "D202"),
        ("role A { var x: bool; action a { let x = true } }", "D203"),
        ("role A { process { atomic { let x = true }; assert x } }", "D201"),
        ("role Node {}", "D202"),
        ("role A { var up: bool }", "D202"),
    ],
)
def test_a_common_mistake_is_rejected(text, code, spec):
    with pytest.raises(dsmc.SpecError) as caught:
        dsmc.check(*dsmc.load(spec(text)))
    assert caught.value.diagnostics[0].code == code


@pytest.mark.parametrize(
    ("call", "final", "verdict"),
    [
        ("call_and_wait", "", "violated"),
        ("call_and_wait", "final { true }", "holds"),
        ("call", "", "holds"),
    ],
)
def test_the_remedies_for_a_deadlock_work(call, final, verdict, checked):
    text = (
        CALLER % f"process {{ api.{call}(Server, true) }}" + f"faults {{ lose at most 1 }}\n{final}"
    )
    assert words(checked(text))["no_deadlock"] == verdict
