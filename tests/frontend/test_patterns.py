"""What a pattern matches, in every construct that has one and on every network."""

import pytest

from dsmc.base.diagnostics import Mistakes
from tests.support.common import words

OPTIONS = ["", "fifo", "synchronous", "fair", "fifo fair"]


@pytest.mark.parametrize("options", OPTIONS)
def test_a_field_is_compared_with_the_sender(checked, options):
    text = f"""
    message M(who: S) {options}
    role S[2] {{ on start {{ send M(S.1) to R.1 }} }}
    role R {{
      var heard: set<S> = {{}}
      on M(p) from p {{ heard += p }}
    }}
    reachable first {{ S.1 in R.1.heard }}
    reachable second {{ S.2 in R.1.heard }}
    """
    assert words(checked(text)) == {"first": "reachable", "second": "unreachable"}
