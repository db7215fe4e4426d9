"""Changes to the text of a spec that must keep its verdicts."""

from __future__ import annotations

import re
from collections import Counter

from dsmc import Mistakes
from dsmc.frontend.typecheck.program import check_spec
from tests.support.laws.law import Law, compare_verdicts, differ, skip
from tests.support.laws.subject import list_verdicts
from tests.support.meaning import additions, patterns, rewrites
from tests.support.meaning.outcome import describe_rejection

#: The verdict of several properties together is the last of these that one of them has.
_SEVERITY = ("holds", "unknown", "violated")


def join_assertions(verdicts):
    """Assertions are named after their lines, which a rewrite moves."""
    joined = {}
    for name, verdict in verdicts.items():
        key = "assertions" if re.match(r"assert_line_|deadline_|time_passes", name) else name
        joined[key] = max(verdict, joined.get(key, verdict), key=_SEVERITY.index)
    return joined


def _describe_change(old, new):
    added = [line.strip() for line in new.splitlines() if line not in old.splitlines()]
    return "after writing: " + " / ".join(added[:4])


def _list_ambiguities(job):
    return Counter(one.code for one in check_spec(job.files, job.instance).ambiguities)


def keep_verdicts(rewrite, *, may_reject=False):
    """Return the law that a rewrite changes no verdict.

    With `may_reject`, an error is a skip. So is another verdict beside a new warning of an ambiguous name.
    """

    def apply(subject, rng):
        text = rewrite(subject.text, rng)
        if text is None:
            return
        try:
            found = join_assertions(list_verdicts(subject.check(text)))
        except Mistakes as mistakes:
            reason, change = describe_rejection(mistakes), _describe_change(subject.text, text)
            yield skip(reason) if may_reject else differ("rejected", f"{reason} {change}")
            return
        expected = join_assertions(subject.verdicts)
        if may_reject and found != expected:
            warnings = _list_ambiguities(subject.load(text)) - _list_ambiguities(subject.job)
            if warnings:
                yield skip(f"warned with {min(warnings)}")
                return
        yield from compare_verdicts(expected, found, _describe_change(subject.text, text))

    return apply


LAWS = (
    Law(
        "unused-member",
        "An unused member of an enum changes no verdict.",
        keep_verdicts(additions.add_plain_member),
        rate=0.6,
    ),
    Law(
        "unused-variant",
        "An unused member with a field changes no verdict.",
        keep_verdicts(additions.add_member_with_field),
        rate=0.6,
    ),
    Law(
        "unused-message",
        "An unused message changes no verdict.",
        keep_verdicts(additions.add_message),
        rate=0.04,
    ),
    Law(
        "unused-variable",
        "An unused variable changes no verdict.",
        keep_verdicts(additions.add_variable),
        rate=0.04,
    ),
    Law(
        "order",
        "The order of declarations changes no verdict.",
        keep_verdicts(rewrites.shuffle_declarations),
        rate=0.06,
    ),
    Law(
        "match",
        "Another way to write a `match` changes no verdict.",
        keep_verdicts(patterns.rewrite_match, may_reject=True),
        rate=0.5,
    ),
    Law(
        "pattern",
        "Another way to write a pattern changes no verdict.",
        keep_verdicts(patterns.rewrite_pattern, may_reject=True),
        rate=0.4,
    ),
    Law(
        "library-name",
        "A name that the library also uses changes no verdict.",
        keep_verdicts(patterns.rename_like_library, may_reject=True),
        max_skipped=0.3,
        rate=0.1,
    ),
    Law(
        "library-members",
        "Enum members that are named like the library's change no verdict.",
        keep_verdicts(patterns.declare_library_members, may_reject=True),
        max_skipped=0.6,
        rate=0.4,
    ),
)
