"""The handlers for requests and notifications of the Language Server Protocol."""

from __future__ import annotations

import asyncio
import re
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from lsprotocol import types as lsp
from pygls.exceptions import JsonRpcException
from pygls.lsp.server import LanguageServer

from dsmc.base.diagnostics import Diagnostic, Mistakes
from dsmc.base.diagnostics.render import render_message
from dsmc.base.escaping import escape_markdown, fence_markdown
from dsmc.base.limits import LimitReached, enforce
from dsmc.base.source import NOWHERE, Source, Span
from dsmc.base.version import __version__
from dsmc.cli.lsp.document import Document, Names
from dsmc.cli.lsp.positions import normalise, to_location, to_offset, to_path, to_range
from dsmc.cli.lsp.problems import diagnose_in, list_fixes, list_jobs, localise
from dsmc.cli.lsp.references import (
    RenameError,
    find_declaration,
    find_renamable,
    find_uses,
    plan_rename,
)
from dsmc.cli.lsp.suggestions import complete, describe, explain_word
from dsmc.cli.lsp.symbols import Symbol, list_declarations
from dsmc.cli.lsp.users import Index, find_project
from dsmc.engine.stop import stop_of
from dsmc.frontend.syntax.format import format_source

# ---------------------------------------------------------------- capabilities
# What the client has declared that it understands. Without a declaration, the protocol's defaults.

#: Every client knows the kinds of symbols and completions up to this number.
_LAST_BASIC_KIND = 18
_BASIC_KINDS = {
    "Constant": "Variable",
    "EnumMember": "Variable",
    "Struct": "Class",
    "Event": "Class",
}


def get_declared(client: lsp.ClientCapabilities, path: str) -> Any:
    """Return the capability at a dotted path below `textDocument`, or None."""
    capability: Any = client.text_document
    for name in path.split("."):
        capability = None if capability is None else getattr(capability, name)
    return capability


def choose_hover_format(client: lsp.ClientCapabilities) -> lsp.MarkupKind:
    """Return the format that the client prefers."""
    formats = get_declared(client, "hover.content_format") or [lsp.MarkupKind.PlainText]
    return lsp.MarkupKind(formats[0])


def choose_symbol_kind(client: lsp.ClientCapabilities, name: str) -> lsp.SymbolKind:
    """Return the kind of this name, or the closest one that the client knows."""
    kind = lsp.SymbolKind[name]
    known = get_declared(client, "document_symbol.symbol_kind.value_set") or ()
    return kind if kind <= _LAST_BASIC_KIND or kind in known else lsp.SymbolKind[_BASIC_KINDS[name]]


def choose_completion_kind(client: lsp.ClientCapabilities, name: str) -> lsp.CompletionItemKind:
    """Return the kind of this name, or the closest one that the client knows."""
    kind = lsp.CompletionItemKind[name]
    known = get_declared(client, "completion.completion_item_kind.value_set") or ()
    if kind <= _LAST_BASIC_KIND or kind in known:
        return kind
    return lsp.CompletionItemKind[_BASIC_KINDS.get(name, "Text")]


# ---------------------------------------------------------------- the handlers

#: Seconds without a keystroke before diagnostics are computed.
_DEBOUNCE = 0.05
#: Seconds between two models, in which waiting requests are read.
_PAUSE = 0.002
#: Seconds for type-checking one model. Its constants can take arbitrarily long to evaluate.
_TIME_LIMIT = 5.0
#: Seconds for finding the uses of a name in all files.
_SEARCH_LIMIT = 60.0


class Server(LanguageServer):
    """Keeps the diagnostics of all open files current."""

    def __init__(self) -> None:
        super().__init__("dsmc", __version__, lsp.TextDocumentSyncKind.Full)
        #: The diagnostics of each open file, unless it has changed since.
        self.published: dict[str, list[Diagnostic]] = {}
        self.is_shut_down = False
        self._refresh: asyncio.Task[None] | None = None
        self._indexes: dict[frozenset[Path], Index] = {}

    def supports(self, capability: str) -> bool:
        """Return whether the client has declared a capability for text documents."""
        return bool(get_declared(self.client_capabilities, capability))

    def rescan(self) -> None:
        """Look for new files in the workspace when they are next needed."""
        self._indexes.clear()

    def load(self, uri: str) -> Document:
        """Return the current state of a file. Texts that have not changed are not parsed again."""
        texts = {
            to_path(file.uri): normalise(file.source)
            for file in self.workspace.text_documents.values()
        }
        named = [*self.workspace.folders, self.workspace.root_uri or ""]
        roots = frozenset(to_path(root) for root in named if root.startswith("file:"))
        roots = roots or find_project(to_path(uri))
        if roots not in self._indexes:
            self._indexes[roots] = Index(roots)
        return Document(to_path(uri), texts, self._indexes[roots])

    def locate(self, uri: str, position: lsp.Position) -> tuple[Document, int]:
        """Return a file and the offset of a position in it."""
        document = self.load(uri)
        return document, to_offset(self.workspace, document.source, position)

    def refresh(self, changed: str = "") -> None:
        """Diagnose the changed file and then the others, which may use it."""
        self.published.pop(changed, None)
        if self._refresh is not None:
            self._refresh.cancel()
        self._refresh = asyncio.create_task(self._publish_all(changed))

    async def _publish_all(self, changed: str) -> None:
        await asyncio.sleep(_DEBOUNCE)
        for file in sorted(self.workspace.text_documents.values(), key=lambda d: d.uri != changed):
            try:
                self.published[file.uri] = await self._diagnose(self.load(file.uri))
                diagnostics = [self.convert(diagnostic) for diagnostic in self.published[file.uri]]
            except (LimitReached, MemoryError) as error:
                diagnostics = [_note_unchecked(stop_of(error))]
            except Exception as error:  # noqa: BLE001 - the file must not look free of errors
                diagnostics = [_note_unchecked(f"a bug in dsmc: {error!r}")]
            version = file.version if self.supports("publish_diagnostics.version_support") else None
            params = lsp.PublishDiagnosticsParams(file.uri, diagnostics, version)
            self.text_document_publish_diagnostics(params)

    async def _diagnose(self, document: Document) -> list[Diagnostic]:
        models = dict.fromkeys(document.problems, NOWHERE)
        for job in list_jobs(document):
            await asyncio.sleep(_PAUSE)
            with enforce(_TIME_LIMIT):
                for diagnostic in diagnose_in(document, job):
                    models.setdefault(
                        diagnostic, job.span if job.path == document.path else NOWHERE
                    )
        return list(localise(document, models))

    def convert(self, diagnostic: Diagnostic) -> lsp.Diagnostic:
        """Return a diagnostic in the form of the protocol."""
        notes = [note for note in diagnostic.notes if note.span is not NOWHERE]
        related = [
            lsp.DiagnosticRelatedInformation(to_location(self.workspace, note.span), note.text)
            for note in notes
        ]
        has_links = self.supports("publish_diagnostics.related_information")
        lines = [render_message(diagnostic)]
        if not has_links:
            remarks = (f"{note.span}: {note.text}" for note in notes)
            lines += [remark for remark in remarks if remark != diagnostic.message]
        return lsp.Diagnostic(
            to_range(self.workspace, diagnostic.span),
            "\n".join(lines),
            lsp.DiagnosticSeverity[diagnostic.level.capitalize()],
            code=diagnostic.code,
            source="dsmc",
            related_information=related if has_links else None,
        )


def _note_unchecked(reason: str) -> lsp.Diagnostic:
    start = lsp.Position(0, 0)
    message = f"this file was not checked ({reason})"
    severity = lsp.DiagnosticSeverity.Warning
    return lsp.Diagnostic(lsp.Range(start, start), message, severity, source="dsmc")


server = Server()


@server.feature(lsp.SHUTDOWN)
def _shut_down(ls: Server, params: None) -> None:
    ls.is_shut_down = True


@server.feature(lsp.TEXT_DOCUMENT_DID_OPEN)
def _open(ls: Server, params: lsp.DidOpenTextDocumentParams) -> None:
    ls.rescan()
    ls.refresh(params.text_document.uri)


@server.feature(lsp.TEXT_DOCUMENT_DID_CHANGE)
def _change(ls: Server, params: lsp.DidChangeTextDocumentParams) -> None:
    ls.refresh(params.text_document.uri)


@server.feature(lsp.TEXT_DOCUMENT_DID_CLOSE)
def _close(ls: Server, params: lsp.DidCloseTextDocumentParams) -> None:
    ls.text_document_publish_diagnostics(lsp.PublishDiagnosticsParams(params.text_document.uri, []))
    ls.refresh(params.text_document.uri)


@server.feature(lsp.WORKSPACE_DID_CHANGE_WATCHED_FILES)
def _change_on_disk(ls: Server, params: lsp.DidChangeWatchedFilesParams) -> None:
    ls.rescan()
    ls.refresh()


@server.feature(lsp.TEXT_DOCUMENT_CODE_ACTION, lsp.CodeActionOptions([lsp.CodeActionKind.QuickFix]))
def _offer_fixes(ls: Server, params: lsp.CodeActionParams) -> list[lsp.CodeAction]:
    uri = params.text_document.uri
    wanted = params.range
    kinds = params.context.only or [lsp.CodeActionKind.QuickFix]
    is_wanted = lsp.CodeActionKind.QuickFix in kinds or lsp.CodeActionKind.Empty in kinds
    if not (is_wanted and ls.supports("code_action.code_action_literal_support")):
        return []  # the diagnostic still spells out the suggestion
    actions = []
    for diagnostic in ls.published.get(uri, ()):
        shown = ls.convert(diagnostic)
        near = (
            shown.range.start.line <= wanted.end.line and wanted.start.line <= shown.range.end.line
        )
        for fix in list_fixes(diagnostic) if near else ():
            edit = _convert_edits(ls, fix.edits)
            actions.append(
                lsp.CodeAction(fix.title, lsp.CodeActionKind.QuickFix, [shown], edit=edit)
            )
    return actions


@server.feature(lsp.TEXT_DOCUMENT_HOVER)
def _hover(ls: Server, params: lsp.HoverParams) -> lsp.Hover | None:
    document, offset = ls.locate(params.text_document.uri, params.position)
    word = document.find_word(offset)
    if word is None or not (meanings := explain_word(document, word)):
        return None
    kind = choose_hover_format(ls.client_capabilities)
    if kind is lsp.MarkupKind.Markdown:
        parts = [
            f"{fence_markdown(meaning.signature, 'dsm')}\n{_escape_doc(meaning.doc)}"
            for meaning in meanings
        ]
    else:
        parts = [f"{meaning.signature}\n{meaning.doc}".strip() for meaning in meanings]
    content = lsp.MarkupContent(kind, "\n\n".join(parts))
    return lsp.Hover(content, to_range(ls.workspace, word))


def _escape_doc(doc: str) -> str:
    """Keep the code spans of a doc comment, and show the rest literally."""
    return re.sub(r"(`[^`\n]+`(?!`))|`|[^`]+", lambda m: m[1] or escape_markdown(m[0]), doc)


@server.feature(lsp.TEXT_DOCUMENT_DEFINITION)
def _find_definitions(ls: Server, params: lsp.DefinitionParams) -> list[lsp.Location]:
    document, offset = ls.locate(params.text_document.uri, params.position)
    if file := document.find_file(offset):
        return [to_location(ls.workspace, Span(Source(str(file), ""), 0, 0))]
    word = document.find_word(offset)
    symbols = Names(document, word).resolve() if word else []
    return [to_location(ls.workspace, symbol.place) for symbol in symbols]


@contextmanager
def _search_workspace(ls: Server) -> Iterator[None]:
    """Fail a request with its reason, rather than answer it in part."""
    ls.rescan()
    try:
        with enforce(_SEARCH_LIMIT):
            yield
    except RenameError as error:
        raise JsonRpcException(str(error), lsp.LSPErrorCodes.RequestFailed) from None
    except (LimitReached, MemoryError) as error:
        message = f"the search was stopped ({stop_of(error)})"
        raise JsonRpcException(message, lsp.LSPErrorCodes.RequestFailed) from None


@server.feature(lsp.TEXT_DOCUMENT_REFERENCES)
def _find_references(ls: Server, params: lsp.ReferenceParams) -> list[lsp.Location]:
    with _search_workspace(ls):
        document, offset = ls.locate(params.text_document.uri, params.position)
        word = document.find_word(offset)
        declaration = word and find_declaration(document, word)
        uses = find_uses(document, declaration) if declaration else []
    wanted = (use for use in uses if params.context.include_declaration or use != declaration)
    return [to_location(ls.workspace, use) for use in wanted]


@server.feature(lsp.TEXT_DOCUMENT_PREPARE_RENAME)
def _prepare_rename(ls: Server, params: lsp.PrepareRenameParams) -> lsp.Range | None:
    with _search_workspace(ls):
        document, offset = ls.locate(params.text_document.uri, params.position)
        word = document.find_word(offset)
        find_renamable(document, word)
    return to_range(ls.workspace, word) if word else None


@server.feature(lsp.TEXT_DOCUMENT_RENAME)
def _rename(ls: Server, params: lsp.RenameParams) -> lsp.WorkspaceEdit:
    with _search_workspace(ls):
        document, offset = ls.locate(params.text_document.uri, params.position)
        uses = plan_rename(document, document.find_word(offset), params.new_name)
    return _convert_edits(ls, ((use, params.new_name) for use in uses))


def _convert_edits(ls: Server, edits: Iterable[tuple[Span, str]]) -> lsp.WorkspaceEdit:
    changes: dict[str, list[lsp.TextEdit]] = {}
    for span, text in edits:
        place = to_location(ls.workspace, span)
        changes.setdefault(place.uri, []).append(lsp.TextEdit(place.range, text))
    return lsp.WorkspaceEdit(changes)


@server.feature(lsp.TEXT_DOCUMENT_COMPLETION, lsp.CompletionOptions(trigger_characters=["."]))
def _complete(ls: Server, params: lsp.CompletionParams) -> list[lsp.CompletionItem]:
    try:
        with enforce(_TIME_LIMIT):
            suggestions = complete(*ls.locate(params.text_document.uri, params.position))
    except (LimitReached, MemoryError):  # the diagnostics report it
        return []
    return [
        lsp.CompletionItem(
            suggestion.name,
            kind=choose_completion_kind(ls.client_capabilities, suggestion.kind),
            detail=suggestion.signature.partition("\n")[0] or None,
            documentation=suggestion.doc or None,
            sort_text=f"{rank:05}",
        )
        for rank, suggestion in enumerate(suggestions)
    ]


@server.feature(lsp.TEXT_DOCUMENT_DOCUMENT_SYMBOL)
def _outline(
    ls: Server, params: lsp.DocumentSymbolParams
) -> list[lsp.DocumentSymbol] | list[lsp.SymbolInformation]:
    def convert(symbols: Iterable[Symbol]) -> list[lsp.DocumentSymbol]:
        return [
            lsp.DocumentSymbol(
                symbol.name or symbol.signature.partition("\n")[0],
                choose_symbol_kind(ls.client_capabilities, describe(symbol).kind),
                to_range(ls.workspace, symbol.node.span),
                to_range(ls.workspace, symbol.place),
                children=convert(symbol.members),
            )
            for symbol in symbols
        ]

    def flatten(
        symbols: Iterable[lsp.DocumentSymbol], parent: str | None
    ) -> Iterator[lsp.SymbolInformation]:
        for symbol in symbols:
            place = lsp.Location(params.text_document.uri, symbol.range)
            yield lsp.SymbolInformation(
                location=place, name=symbol.name, kind=symbol.kind, container_name=parent
            )
            yield from flatten(symbol.children or (), symbol.name)

    tree = convert(list_declarations(ls.load(params.text_document.uri).parsed))
    is_nested = ls.supports("document_symbol.hierarchical_document_symbol_support")
    return tree if is_nested else list(flatten(tree, None))


@server.feature(lsp.TEXT_DOCUMENT_FORMATTING)
def _format(ls: Server, params: lsp.DocumentFormattingParams) -> list[lsp.TextEdit]:
    source = ls.load(params.text_document.uri).source
    try:
        text = format_source(source.name, source.text)
    except Mistakes:  # the diagnostics show them
        return []
    if text == source.text:
        return []
    if "\r\n" in ls.workspace.get_text_document(params.text_document.uri).source:
        text = text.replace("\n", "\r\n")
    return [lsp.TextEdit(to_range(ls.workspace, Span(source, 0, len(source.text))), text)]
