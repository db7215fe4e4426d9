"""What `tx.ready` adds to atomicity, by trying every set of transactions.

Events are as in `outcomes`, and also (client, "ready") and (client, "ready", keys).
"""

from tests.support.definitions import outcomes, recovery


def _is_complete(events, tx, listed=None):
    """Return whether a transaction is ready, and has written its named keys among the `listed` ones."""
    owners = outcomes.find_owners(events)
    own = [event[1:] for event, owner in zip(events, owners, strict=True) if owner == tx]
    written = {arguments[0] for method, *arguments in own if method == "write"}
    ready = [arguments for method, *arguments in own if method == "ready"]
    if not ready:
        return not written
    named = {key for arguments in ready for keys in arguments for key in keys}
    return all(key in written for key in named if listed is None or key in listed)


def _needs_incomplete(events, rows, initial):
    past = recovery.Past(events, initial)
    reads = list(outcomes.list_doubtful_reads(events, initial))

    def has_sources(chosen):
        return all(
            any(source in chosen or reader not in chosen for _, reader, source in read)
            for read in reads
        )

    fitting = [c for c in past.list_explanations(rows) if past.committed <= c and has_sources(c)]
    complete = {tx for tx in past.begun if _is_complete(events, tx, rows)}
    return bool(fitting) and not any(chosen <= complete for chosen in fitting)


def holds(events, initial):
    """Return whether only complete transactions commit, or are needed to explain a recovery."""
    owners = outcomes.find_owners(events)
    for position, (_, method, *arguments) in enumerate(events):
        before = events[:position]
        if method == "commit" and not _is_complete(before, owners[position]):
            return False
        if method == "recover" and _needs_incomplete(before, dict(arguments[0]), initial):
            return False
    return True
