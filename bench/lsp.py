"""Response times of the language server on a 300-line spec, relative to a small `dsmc check`.

`python -m bench.lsp`. Every request follows an edit, so its time includes parsing the file again.
"""

from __future__ import annotations

import asyncio
import sys
import tempfile
import time
from collections import defaultdict
from collections.abc import Awaitable, Callable
from itertools import count
from statistics import median

from lsprotocol import types as lsp
from pygls.lsp.client import LanguageClient

from bench.peers.workloads import ROOT
from bench.start import time_command

URI = "untitled:bench"
BASELINE = "dsmc check specs/tcommit.dsm"
ROUNDS = 10


def make_spec() -> str:
    """Extend a shipped spec to 300 lines with actions."""
    text = (ROOT / "specs/acid_manager.dsm").read_text(encoding="utf-8")
    numbers = count()
    while text.count("\n") < 300:
        name = f"extra_{next(numbers)}"
        text += f"var {name}: 0..3 = 0\naction raise_{name} when {name} < 3 {{\n  {name} += 1\n}}\n"
    return text


async def measure(cache: str) -> dict[str, list[float]]:
    client, text, versions = LanguageClient("bench", "1"), make_spec(), count(1)
    diagnosed = asyncio.Event()
    client.feature(lsp.TEXT_DOCUMENT_PUBLISH_DIAGNOSTICS)(lambda _: diagnosed.set())
    await client.start_io(sys.executable, "-m", "dsmc", "lsp")
    await client.initialize_async(lsp.InitializeParams(lsp.ClientCapabilities()))
    item = lsp.TextDocumentItem(URI, "dsm", 0, text)
    client.text_document_did_open(lsp.DidOpenTextDocumentParams(item))
    await diagnosed.wait()
    file, at = lsp.TextDocumentIdentifier(URI), lsp.Position(text.count("\n") - 2, 4)
    layout = lsp.DocumentFormattingParams(file, lsp.FormattingOptions(2, True))
    requests: dict[str, Callable[[], Awaitable[object]]] = {
        "diagnostics": diagnosed.wait,
        "hover": lambda: client.text_document_hover_async(lsp.HoverParams(file, at)),
        "completion": lambda: client.text_document_completion_async(lsp.CompletionParams(file, at)),
        "formatting": lambda: client.text_document_formatting_async(layout),
    }
    check = [sys.executable, "-m", *BASELINE.split(), "--no-cache"]
    times = defaultdict(list)
    for _ in range(ROUNDS):
        times[BASELINE].append(time_command(check, cache))
        for name, request in requests.items():
            edited = lsp.VersionedTextDocumentIdentifier(next(versions), URI)
            change = lsp.TextDocumentContentChangeWholeDocument(f"{text}# {edited.version}\n")
            diagnosed.clear()
            began = time.perf_counter()
            client.text_document_did_change(lsp.DidChangeTextDocumentParams(edited, [change]))
            await request()
            times[name].append(time.perf_counter() - began)
            await diagnosed.wait()
    await client.shutdown_async(None)
    client.exit(None)
    await client.stop()  # type: ignore[no-untyped-call]
    return times


def main() -> None:
    with tempfile.TemporaryDirectory() as cache:
        times = asyncio.run(measure(cache))
    for name, each in times.items():
        print(f"  {name:<30} {median(each):.3f} s  {median(each) / median(times[BASELINE]):.2f}")


if __name__ == "__main__":
    main()
