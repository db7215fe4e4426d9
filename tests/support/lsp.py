"""A document that a client of the language server has opened, and a spec to put in it."""

import asyncio

from lsprotocol import types as lsp

SPEC = """spec voting
const N: 1..3 = 2
enum Phase { idle, done }
record Pair { phase: bool, left: bool }
## Sent by <b>each</b> `Voter`.
message Vote(yes: bool)
role Voter[N] {
  stable phase: Phase = idle
  action vote(b in bool) when phase == idle { send Vote(yes: b) to Leader.1; phase := done }
}
role Leader {
  stable phase: bool = false
  stable seen: set<Voter> = {}
  on Vote(choice) from v { let both = choice and phase; phase := both; seen += v }
}
faults { crash Voter at most 1 }
invariant safe { forall p in Voter: (p.phase == done or count(Leader.1.seen) < N) }
model small { const N = 1; expect safe holds }
"""


class Buffer:
    def __init__(self, client, uri, text):
        self.client, self.uri, self.id = client, uri, lsp.TextDocumentIdentifier(uri)
        self.text, self.cursor = text.replace("¦", ""), position_after(text.partition("¦")[0])
        item = lsp.TextDocumentItem(uri, "dsm", 1, self.text)
        client.text_document_did_open(lsp.DidOpenTextDocumentParams(item))

    def change(self, text):
        self.client.diagnostics.clear()
        version = lsp.VersionedTextDocumentIdentifier(2, self.uri)
        changes = [lsp.TextDocumentContentChangeWholeDocument(text)]
        self.client.text_document_did_change(lsp.DidChangeTextDocumentParams(version, changes))

    async def diagnose(self):
        async with asyncio.timeout(60):
            while self.uri not in self.client.diagnostics:
                await self.client.wait_for_notification(lsp.TEXT_DOCUMENT_PUBLISH_DIAGNOSTICS)
        return list(self.client.diagnostics[self.uri])

    async def hover(self):
        return await self.client.text_document_hover_async(lsp.HoverParams(self.id, self.cursor))

    async def define(self):
        params = lsp.DefinitionParams(self.id, self.cursor)
        found = await self.client.text_document_definition_async(params)
        return [(one.uri, one.range.start) for one in found]

    async def complete(self):
        params = lsp.CompletionParams(self.id, self.cursor)
        return {item.label for item in await self.client.text_document_completion_async(params)}

    async def outline(self):
        params = lsp.DocumentSymbolParams(self.id)
        return await self.client.text_document_document_symbol_async(params)

    async def format(self):
        params = lsp.DocumentFormattingParams(self.id, lsp.FormattingOptions(2, True))
        return self.apply(await self.client.text_document_formatting_async(params))

    async def fix(self):
        first, *_ = await self.diagnose()
        params = lsp.CodeActionParams(self.id, first.range, lsp.CodeActionContext([first]))
        actions = await self.client.text_document_code_action_async(params)
        return [self.apply(action.edit.changes[self.uri]) for action in actions]

    async def find_references(self, declaration=True):
        params = lsp.ReferenceParams(lsp.ReferenceContext(declaration), self.id, self.cursor)
        found = await self.client.text_document_references_async(params)
        return [(one.uri.rpartition("/")[2], one.range.start.line) for one in found]

    async def rename(self, name):
        params = lsp.RenameParams(self.id, self.cursor, name)
        return (await self.client.text_document_rename_async(params)).changes

    def apply(self, edits):
        text = self.text
        positions = [position_after(text[:i]) for i in range(len(text) + 1)]
        for edit in reversed(edits or ()):
            start, end = positions.index(edit.range.start), positions.index(edit.range.end)
            text = text[:start] + edit.new_text + text[end:]
        return text


def position_after(text):
    return lsp.Position(text.count("\n"), len(text.rpartition("\n")[2].encode("utf-16-le")) // 2)
