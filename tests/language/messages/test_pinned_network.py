"""A model that states a network rejects a message that promises more order, unless it says so too."""

import pytest

import dsmc
from dsmc.checker.api import program_of

SPEC = """
message Charge {option}
message Refund
role Order {{ on start {{ send Charge to Bank; send Refund to Bank }} }}
role Bank {{
  var paid: bool = false
  on Charge {{ paid := true }}
  on Refund {{ paid := false }}
}}
quiescent refunded {{ not Bank.paid }}
"""


def list_errors(path):
    try:
        for job in dsmc.load(path):
            program_of(job)
    except dsmc.Mistakes as mistakes:
        return list(mistakes.diagnostics)
    return []


@pytest.mark.parametrize(
    ("option", "model", "codes"),
    [
        ("synchronous", "network unordered", ["D450"]),
        ("fifo", "network unordered", ["D450"]),
        ("synchronous", "network fifo", ["D450"]),
        ("synchronous", "network unordered; expect Charge synchronous", []),
        ("synchronous", "network unordered; expect Charge fifo", ["D451"]),
        ("", "network unordered; expect Charge fifo", ["D451"]),
        ("", "expect Charges unordered", ["D451"]),
        ("synchronous", "", []),
        ("fifo", "network fifo", []),
        ("unordered", "network synchronous", []),
        ("lossy", "network unordered", []),
    ],
)
def test_the_model_and_the_message_must_agree(spec, option, model, codes):
    path = spec(SPEC.format(option=option) + f"model m {{ {model} }}")
    assert [error.code for error in list_errors(path)] == codes


@pytest.mark.parametrize(
    "text",
    [
        'import "shop.dsm"',
        """component Link<A, B> {
          message Beat synchronous
          role A { on start { send Beat to B } }
          role B { on Beat { skip } }
        }
        role Left {}
        role Right {}
        use link: Link<Left, Right>""",
    ],
    ids=["import", "component"],
)
def test_the_help_names_the_line_that_accepts_it(spec, run_dsmc, text):
    spec(SPEC.format(option="synchronous"), "shop.dsm")
    (error,) = list_errors(spec(text + "\nmodel m { network unordered }"))
    line = error.help.split("`")[-2]
    result = run_dsmc("test", spec(text + f"\nmodel m {{ network unordered; {line} }}"))
    assert result.exit_code == 0, result.output


def test_a_saved_scenario_runs_beside_an_ordered_message(spec, run_dsmc, tmp_path):
    """Its model states the network, but no line for the message, as in every release."""
    run_dsmc("check", spec(SPEC.format(option="fifo")), "--save-scenarios", tmp_path / "saved")
    (saved,) = (tmp_path / "saved").glob("*.dsm")
    assert "network unordered" in saved.read_text()
    assert "expect Charge" not in saved.read_text()

    result = run_dsmc("test", saved)
    assert result.exit_code == 1
    assert "refunded is violated" in result.output
