"""The conditions under which a client keeps a link across `partition servers`."""

from __future__ import annotations

from tests.planted.edits import Edit, Fault

_LINKS = "frontend.lower.faults.kept_links"
_TESTS = "faults/partitions/test_kept_links.py"

FAULTS = {
    "kept links: only the first request": Fault(
        f"{_TESTS}::test_availability[bad_redirect]",
        Edit(_LINKS, "conj(is_concerned, is_first)", "is_concerned"),
        Edit(_LINKS, "assign(self._asked, asked,", "assign(self._asked, servers,"),
    ),
    "kept links: only if no receiver is reachable": Fault(
        "faults/partitions/test_reachable_servers.py"
        "::test_a_client_that_needs_both_replicas_is_unavailable[a variable]",
        Edit(_LINKS, "x.negation(reaches_one)", "x.TRUE"),
    ),
    "kept links: only the outermost operation": Fault(
        f"{_TESTS}::test_availability[bad_nested_operations]",
        Edit(_LINKS, "conj(is_idle, ", "conj("),
    ),
    "greetings: only as the first contact": Fault(
        f"{_TESTS}::test_availability[bad_two_greetings]",
        Edit(
            "frontend.lower.analyses.contacts",
            "if known.server is not None:\n            self._has_failed = True",
            "pass",
        ),
    ),
    "kept links: only between servers": Fault(
        f"{_TESTS}::test_a_partition_with_named_sides_keeps_no_link",
        Edit("frontend.lower.faults.partition", "conj(traits.keeps_links, is_kept)", "is_kept"),
    ),
}
