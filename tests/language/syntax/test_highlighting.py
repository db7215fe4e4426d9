"""The Pygments lexer agrees with the parser."""

import tomllib
from pkgutil import resolve_name

from pygments.token import Error, Keyword, Name

from dsmc.frontend.syntax.highlight import DsmLexer
from dsmc.frontend.syntax.parser import keywords
from tests.support.common import ROOT, SPECS


def test_every_word_of_the_grammar_is_a_keyword():
    assert len(keywords()) > 100
    for word in keywords():
        assert next(DsmLexer().get_tokens(word))[0] in Keyword, word


def test_contextual_keywords_can_be_names():
    tokens = DsmLexer().get_tokens("end := p.start + roles")
    assert [text for kind, text in tokens if kind is Name] == ["end", "p", "start", "roles"]


def test_punctual_is_a_keyword_only_before_code():
    tokens = DsmLexer().get_tokens("not punctual process punctual { punctual := true }")
    assert [kind in Keyword for kind, text in tokens if text == "punctual"] == [True, False, False]


def test_shipped_specs_have_no_error_tokens():
    for path in SPECS:
        assert Error not in dict(DsmLexer().get_tokens(path.read_text("utf-8"))), path


def test_entry_point():
    project = tomllib.loads((ROOT / "pyproject.toml").read_text("utf-8"))["project"]
    assert resolve_name(project["entry-points"]["pygments.lexers"]["dsm"]) is DsmLexer
