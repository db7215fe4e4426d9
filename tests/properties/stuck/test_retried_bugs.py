"""A classic bug stays reported when its sends become endless retries, unless the retries repair it.

Such a design never comes to rest, so only its stuck states can show a bug of progress.
"""

import re

import pytest

from dsmc import Limits, Options, load
from dsmc.checker.api import check
from tests.support.common import ROOT

#: A send whose receivers a timeout can name too.
_SEND = re.compile(r"(send|broadcast) (\w+)(?:\(([^()]*)\))? to (others|[A-Z][\w.]*)(?= *[;}\n])")
#: The designs that recover once a message is sent again. The list is model-labelled.
REPAIRED = {
    "commit_in_doubt",
    "commit_lost_decision",
    "commit_unlogged_prepare",
    "conv_lost_update",
    "conv_no_catch_up",
}


def resend_forever(text):
    """Let each role remember the last message of each `send`, and repeat it in a timeout."""

    def rewrite_role(role):
        members = []

        def remember(send):
            verb, kind, arguments, receivers = send.groups()
            name = f"again{send.start()}"
            fields = re.search(rf"message {kind}\b(?:\((.*)\))?", text)[1] or ""
            types = re.split(r"(?:^|, )\w+: ", fields)[1:]
            names = [f"{name}_{position}" for position in range(len(types))]
            values = arguments.split(", ") if arguments else []

            message = f"{kind}({', '.join(names)})" if names else kind
            members.extend(f"var {field}: {of}" for field, of in zip(names, types, strict=True))
            members.append(f"var {name}: bool")
            members.append(f"timeout re{name} when {name} {{ {verb} {message} to {receivers} }}")
            saved = [f"{field} := {value}" for field, value in zip(names, values, strict=True)]
            return "; ".join((*saved, f"{name} := true", send[0]))

        body = _SEND.sub(remember, role[2])
        return "\n".join((role[1], *members, body))

    return re.sub(r"(?ms)^(role [^{]*\{)(.*?)(?=^role |\Z)", rewrite_role, text)


def list_designs():
    """Return the texts of the designs that send messages, and whose bug shows at rest."""
    texts = {
        path.stem: path.read_text() for path in sorted(ROOT.glob("tests/data/classic_bugs/*.dsm"))
    }
    return {
        name: text
        for name, text in texts.items()
        if "quiescent real" in text and _SEND.search(text)
    }


DESIGNS = list_designs()


@pytest.mark.not_in_ci(but=["conv_strong_order", "once_equal_values", "wfr_overtaken"])
@pytest.mark.parametrize("name", DESIGNS)
def test_the_bug_stays_reported(spec, name):
    text = re.sub(r"quiescent real .*", "", resend_forever(DESIGNS[name]))
    options = Options(limits=Limits(states=200_000), threads=1, minimise=False, first=True)
    results = check(*load(spec(text)), options, on_smaller=None).results

    violated = [result for result in results if result.word == "violated"]
    is_reported = any(result.steps is not None for result in violated)
    assert is_reported != (name in REPAIRED)
