"""The record by which a transaction is recognised across runs.

The extra property `half_transaction` takes an uncommitted transaction for whole if some run commits one of
the same shape. Observers compute shapes, and the guarantees of a system list them. Their packages do not
import each other, so the record is defined here.
"""

from __future__ import annotations

from dsmc.base.frozen import Frozen


class Shape(Frozen):
    """The client that began a transaction, where it did so, and the keys that the transaction has written."""

    #: The name of the client's node, such as `Client.1`.
    node: str
    #: The number of the client's session on that node.
    session: int
    #: The number of the transaction within its session.
    number: int
    #: The position of its `begin` in the text of the spec.
    site: int
    #: The names of the keys, sorted. A key is listed once for each different value that it was given.
    keys: tuple[str, ...]
