"""Taking an element of a quorum's bag for a message gives an error that says what it is."""

import pytest

from dsmc.base.diagnostics import Mistakes


@pytest.mark.parametrize("form", ["on {}", "process {{ receive {} }}"])
@pytest.mark.parametrize(
    ("fields", "value", "help"),
    [
        ("self.n, v", "max(a.v for a in answers)", "itself a value of `v`"),
        ("self.n, v", "answers.v", "itself a value of `v`"),
        ("i, v", "max(a.v for a in answers)", "a tuple `(i, v)`"),
        ("self.n, _", "max(a.v for a in answers)", "a sender"),
    ],
)
def test_the_help_names_the_elements(lowered, form, fields, value, help):
    quorum = form.format(f"2 of Got({fields}) as answers {{ n := {value} }}")
    with pytest.raises(Mistakes) as raised:
        lowered(f"""message Got(id: 0..1, v: 0..1)
        role Site[2] {{ on start {{ send Got(0, 1) to User }} }}
        role User {{ var n: 0..1 = 0; {quorum} }}""")
    (error,) = raised.value.diagnostics
    assert help in error.help
