"""Reductions that know messages, quorums and processes. See docs/design/protocol-reductions.md."""
