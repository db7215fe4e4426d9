"""Reads logs as the events of a spec. docs/reference/logs.md describes the formats."""

from __future__ import annotations

from dsmc.log.reading.logs import read_logs
from dsmc.log.reading.model import Entry, Guess, LogFile, Logs
from dsmc.log.reading.rules import Rules, load_rules

__all__ = ["Entry", "Guess", "LogFile", "Logs", "Rules", "load_rules", "read_logs"]
