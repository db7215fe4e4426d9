"""The language server sends only what its client has declared."""

import sys

import pytest
import pytest_lsp
from lsprotocol import types as lsp

from tests.support.lsp import SPEC, Buffer

pytestmark = pytest.mark.asyncio(loop_scope="module")


@pytest_lsp.fixture(
    scope="module",
    config=pytest_lsp.ClientServerConfig(server_command=[sys.executable, "-m", "dsmc", "lsp"]),
)
async def client(lsp_client: pytest_lsp.LanguageClient):
    await lsp_client.initialize_session(lsp.InitializeParams(lsp.ClientCapabilities()))
    yield
    await lsp_client.shutdown_session()


@pytest.fixture
def edit(client, tmp_path):
    return lambda text: Buffer(client, (tmp_path / "a.dsm").as_uri(), text)


async def test_a_hover_is_plain_text(edit):
    contents = (await edit(SPEC.replace("on Vote", "on Vo¦te")).hover()).contents
    assert contents.kind == lsp.MarkupKind.PlainText
    assert contents.value == "message Vote(yes: bool)\nSent by <b>each</b> `Voter`."


async def test_an_outline_is_flat_and_has_basic_kinds(edit):
    symbols = await edit(SPEC).outline()
    assert ("seen", "Leader") in {(one.name, one.container_name) for one in symbols}
    assert max(one.kind for one in symbols) <= lsp.SymbolKind.Array


async def test_completions_have_basic_kinds(edit, client):
    buffer = edit(SPEC + "invariant other { ¦ }")
    items = await client.text_document_completion_async(
        lsp.CompletionParams(buffer.id, buffer.cursor)
    )
    assert {"N", "idle"} <= {one.label for one in items}
    assert max(one.kind for one in items) <= lsp.CompletionItemKind.Reference


async def test_a_suggestion_is_no_code_action(edit):
    buffer = edit(SPEC.replace("seen += v", "sean += v"))
    assert await buffer.fix() == []
    assert "did you mean `seen`?" in (await buffer.diagnose())[0].message


async def test_a_related_place_is_part_of_the_message(edit):
    (found,) = await edit("var x: bool\nvar x: bool\n").diagnose()
    assert found.related_information is None
    assert "a.dsm:1:5: " in found.message


async def test_an_error_in_the_library_is_shown_at_the_use(edit):
    buffer = edit(
        'import "std/topic.dsm"\n'
        "use feed: Topic<Reader, bool> { const PARTITIONS = 24 }\n"
        "role Reader { on feed.deliver(_, _, _) { skip } }\n"
    )
    (found,) = await buffer.diagnose()
    assert found.range == lsp.Range(lsp.Position(1, 4), lsp.Position(1, 8))
    assert found.message.startswith("cannot iterate")
    assert "help: change its argument `PARTITIONS`" in found.message
