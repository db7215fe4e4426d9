"""Checks the isolation of the transactions of the standard component `Database`.

A `transactions` history has to work out from values which write each read saw. A database knows: a
read sees the transaction's own write, its snapshot, or else the newest committed version. So the
events here carry no values, and neither wide ranges nor the initial rows concern the observer.

- `observer` follows the open transactions, and decides which version each read sees.
- `graph` keeps the dependencies that can still become part of a cycle.
- `cycles` says which cycles each guarantee forbids.
"""
