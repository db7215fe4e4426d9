"""Chooses the patterns that lemmas may use for the messages of a channel, such as `Vote(2, _)`."""

from __future__ import annotations

import itertools
from collections.abc import Collection

from dsmc.ir import types as t

#: The positions of the two ends in the value of a message in flight. Its content follows.
_SENDER, _RECEIVER = 1, 2


def group_messages(of: t.Record, messages: Collection[t.Value]) -> dict[tuple[int, ...], t.Value]:
    """Return the positions of the messages that match each pattern, if there are several, and that pattern.

    A pattern is a message with None in the fields that it leaves open. These are any of its ends, and of
    its content no field, one, all but one, or all.
    """
    content = tuple(range(_RECEIVER + 1, len(of.fields) + 1))
    all_but_one = (tuple(n for n in content if n != kept) for kept in content)
    parts = [(), *((n,) for n in content), *all_but_one, content]
    ends = [(), (_RECEIVER,), (_SENDER,), (_SENDER, _RECEIVER)]
    groups: dict[t.Value, list[int]] = {}
    for open_ in dict.fromkeys(a + b for a, b in itertools.product(ends, parts)):
        for position, message in enumerate(messages):
            pattern = tuple(None if n in open_ else field for n, field in enumerate(message))
            groups.setdefault(pattern, []).append(position)
    return {tuple(group): pattern for pattern, group in reversed(groups.items()) if len(group) > 1}
