"""D804 reports a handler only if it can take a message that a quorum is waiting for."""

import pytest

from dsmc.checker.api import check, load

QUORUM = "on 2 of M(_) when not finished { finished := true; is_open := false }"


def list_codes(spec, members, options=""):
    text = f"""message M(r: 0..99) {options}
    role A[3] {{ on start {{ send M(1) to B }} }}
    role B {{ var finished: bool = false; var is_open: bool = true; var round: 0..99 = 1
      {members}
    }}"""
    (job,) = load(spec(text))
    return [warning.code for warning in check(job).warnings]


@pytest.mark.parametrize("options", ["", "synchronous"])
@pytest.mark.parametrize(
    "members",
    [
        f"{QUORUM}; on M(_) when finished {{ skip }}",
        f"{QUORUM}; on M(_) when not is_open {{ skip }}",
        "on 2 of M(r) when r == round { round := 2 }; on M(r) when r < round { skip }",
        """on 2 of M(r) as all when not finished and all.len > 1 { finished := true }
        on M(_) when finished { skip }""",
        """process { loop { receive {
          2 of M(_) when not finished { finished := true }
          M(_) when finished { break }
        } } }""",
    ],
)
def test_disjoint_guards_do_not_compete(spec, members, options):
    assert "D804" not in list_codes(spec, members, options)


@pytest.mark.parametrize("options", ["", "synchronous"])
@pytest.mark.parametrize(
    "members",
    [
        f"{QUORUM}; on M(_) {{ skip }}",
        f"{QUORUM}; on M(_) when is_open {{ skip }}",
        "on 2 of M(r) when r == round { round := 2 }; on M(r) when r <= round { skip }",
        "on 2 of M(r) as all when all.len > 2 { finished := true }; on M(_) { skip }",
        # Each quorum collects while its guard is false, so three senders never complete both.
        f"{QUORUM}; on 3 of M(_) when finished {{ skip }}",
    ],
)
def test_a_quorum_that_can_miss_a_message_is_reported(spec, members, options):
    assert "D804" in list_codes(spec, members, options)
