"""What the client has declared that it understands. Without a declaration, the protocol's defaults."""

from __future__ import annotations

from typing import Any

from lsprotocol import types as lsp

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
