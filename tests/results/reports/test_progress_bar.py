"""The progress bar of parallel runs."""

import io
import sys

from dsmc.cli.suite.console import ProgressBar


def test_a_terminal_shows_the_count_and_the_model(monkeypatch):
    terminal = type("Terminal", (io.StringIO,), {"isatty": lambda _: True})()
    monkeypatch.setattr(sys, "stderr", terminal)
    monkeypatch.setenv("TERM", "xterm")
    bar = ProgressBar(2, enabled=True)
    with bar.show("[model]"):
        bar.advance()
    assert "1/2" in terminal.getvalue()
    assert "[model]" in terminal.getvalue()
