"""The advice on the options of a message, followed to the letter."""

import re

import pytest

from dsmc import Mistakes, Options, load
from dsmc.checker.api import check
from dsmc.frontend.compile import program_of
from dsmc.ir.protocol import MESSAGE_OPTIONS

pytestmark = pytest.mark.quick

RETRY = """message Ask
message Answer
message Beat
role Client {
  var done: bool = false
  timeout ask when not done { send Ask to Server }
  on Answer { done := true }
  on Beat { skip }
}
role Server { on Ask { reply Answer }; timeout beat { send Beat to Client } }
eventually answered { Client.done }"""


@pytest.mark.parametrize(
    ("wrong", "right"),
    [
        *((f"{option} message M", f"message M {option}") for option in MESSAGE_OPTIONS),
        ("fair lossy message M(signed: bool) fifo", "message M(signed: bool) fair lossy fifo"),
        ("message fair M", "message M fair"),
        ("message lossy M", "message M lossy"),
        ("message lossy M(n: 0..1)", "message M(n: 0..1) lossy"),
        ("message M fair(n: 0..1)", "message M(n: 0..1) fair"),
        ("delay at most 2 message M", "message M delay at most 2"),
        ("message M delay at most 2 fair", "message M fair delay at most 2"),
    ],
)
def test_the_help_moves_an_option_to_its_place(spec, wrong, right):
    with pytest.raises(Mistakes) as caught:
        program_of(*load(spec(f"{wrong}\nrole A {{ }}")))
    (error,) = caught.value.diagnostics
    assert error.help.endswith(f"`{right}`")
    assert program_of(*load(spec(f"{right}\nrole A {{ }}"))).messages


@pytest.mark.slow
def test_a_resent_message_that_starves_is_told_to_be_fair(spec):
    report = check(*load(spec(RETRY)), Options(threads=1))
    (warning,) = report.warnings
    (name,) = re.findall(r"add `fair` to the declaration of `(\w+)`", warning.help)

    edited = RETRY.replace(f"message {name}", f"message {name} fair")
    report = check(*load(spec(edited)), Options(threads=1))
    assert (report.result("answered").word, report.warnings) == ("holds", ())


@pytest.mark.not_in_ci("lossy")
@pytest.mark.slow
@pytest.mark.parametrize(("option", "faults"), [("", "faults { lose }"), ("lossy", "")])
def test_a_retry_that_is_always_lost_is_told_to_be_fair(spec, option, faults):
    text = f"""message Ask {option}; message Answer {option};
    role Client {{
      var done: bool = false
      timeout ask when not done {{ send Ask to Server }}
      on Answer {{ done := true }}
    }}
    role Server {{ on Ask {{ reply Answer }} }}
    eventually answered {{ Client.done }}
    {faults}
    """

    def run(text):
        return check(*load(spec(text)), Options(threads=1))

    (warning,) = run(text).warnings
    assert "add `fair`" in warning.help
    assert run(text.replace(";", " fair;")).result("answered").word == "holds"
    assert not run(text + "model m { expect answered violated }").warnings
    assert not run(text.replace("done := true", "skip")).warnings
