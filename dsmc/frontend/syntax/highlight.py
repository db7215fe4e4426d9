"""A Pygments lexer for `.dsm` files. Its keywords are read from the grammar."""

from __future__ import annotations

from pygments.lexer import RegexLexer, words
from pygments.token import Comment, Keyword, Name, Number, Operator, Punctuation, String, Text

from dsmc.frontend.syntax.layout import ALLOW, EXCUSES, NEVER_STUCK, PUNCTUAL, SERVERS, TIMED_WAIT
from dsmc.frontend.syntax.literals import NUMBER
from dsmc.frontend.syntax.parser import keywords

_CONSTANTS = ("true", "false", "none", "self", "others")
_TYPES = ("bool", "set", "map", "partial_map", "option", "seq", "bag")


class DsmLexer(RegexLexer):
    """Highlights dsmc specs. Many keywords are contextual, so a member or a field is always a name."""

    name = "dsmc"
    aliases = ("dsm", "dsmc")
    filenames = ("*.dsm",)
    tokens = {  # noqa: RUF012 - Pygments' interface
        "root": [
            (r"\s+", Text.Whitespace),
            (r"##.*", Comment.Special),
            (r"#.*", Comment.Single),
            (r'"[^"\n]*"?', String),
            (NUMBER, Number.Integer),
            (r"on +commit\b(?= *(\{|of\b))", Keyword),
            (TIMED_WAIT, Keyword),
            (PUNCTUAL, Keyword),
            (SERVERS, Keyword),
            (ALLOW, Keyword),
            (NEVER_STUCK, Keyword),
            (EXCUSES, Keyword),
            (words(_CONSTANTS, suffix=r"\b"), Keyword.Constant),
            (words(_TYPES, suffix=r"\b"), Keyword.Type),
            (r"(?<=[^.]\.)[a-z_]\w*|[a-z_]\w*(?= *(:|[+-]=))", Name),
            (words(sorted(keywords()), suffix=r"\b"), Keyword),
            (r"[A-Z][A-Z0-9_]*\b", Name.Constant),
            (r"[A-Z]\w*", Name.Class),
            (r"\w+", Name),
            (r":=|\.{2,3}|[-+*=!<>|?]+", Operator),
            (r"[][(){},;:.]", Punctuation),
        ]
    }
