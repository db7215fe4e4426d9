"""User text stays text in generated Python and C, and in SVG, HTML and DOT."""

import ast
import html
import re
import shutil
import subprocess
from xml.etree import ElementTree as ET

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from dsmc.base.escaping import escape_c, escape_dot, escape_markup, escape_python
from dsmc.checker.api import Options, check, load
from dsmc.traces.render import svg

SYNTAX = [*"\\\"'<>&*/?#{}", "*/", "/*", "??/", "&lt;", "]]>", "\\N", "é"]
CONTROLS = list("\0\n\r\t\f\x1b\x85\u2028\udce9\uffff")
texts = st.lists(st.sampled_from(SYNTAX + CONTROLS) | st.characters()).map("".join)
many = settings(max_examples=max(100, settings.default.max_examples))


@many
@given(texts)
def test_python(text):
    assert ast.literal_eval(f"'{escape_python(text)}'") == text
    assert ast.unparse(ast.parse(f"a # {escape_python(text)}\nb")) == "a\nb"


@many
@given(texts)
def test_c(text):
    comment = escape_c(text)
    assert re.fullmatch("[ -~]*", comment)
    assert (comment.rindex("/*"), comment.index("*/")) == (0, len(comment) - 2)
    assert "??" not in comment


@many
@given(texts)
def test_svg_and_html(text):
    escaped = escape_markup(text)
    element = ET.fromstring(f"<t a='{escaped}' b=\"{escaped}\">{escaped}</t>".encode())
    assert (len(element), element.keys()) == (0, ["a", "b"])
    if text.isprintable():
        assert (element.text or "") == element.get("a") == html.unescape(escaped) == text


@many
@given(texts)
def test_dot(text):
    assert re.fullmatch(rb'"([^"\\\0-\x08\n-\x1f]|\\["\\l])*"', escape_dot(text).encode())


@pytest.mark.skipif(not shutil.which("dot"), reason="needs Graphviz")
def test_graphviz_reads_a_long_text():
    source = f"digraph {{ a [label={escape_dot('&é' * 10_000)}] }}"
    read = subprocess.run(
        ["dot", "-Tcanon"], input=source.encode(), capture_output=True, check=True
    )
    assert read.stdout.decode().count("é") == 10_000


@pytest.mark.skipif(not shutil.which("dot"), reason="needs Graphviz")
def test_graphviz_draws_the_text():
    source = f"digraph {{ a [label={escape_dot(''.join(SYNTAX) + chr(27))}] }}"
    drawn = subprocess.run(["dot", "-Tsvg"], input=source.encode(), capture_output=True, check=True)
    assert ET.fromstring(drawn.stdout).findtext(".//{*}text") == "".join(SYNTAX) + "\\x1b"


@pytest.mark.parametrize("engine", ["python", "c"])
@pytest.mark.parametrize("name", ["a\n    1 + #", "a\r    1 + #", "d*/a", "d*\\\n/a", "caf\udce9"])
def test_file_names_and_comments(tmp_path, name, engine):
    path = tmp_path / f"{name}.dsm"
    path.parent.mkdir(exist_ok=True)
    path.write_text("var x: 0..1\naction a { x := 1 }\n## \x1b[1m <b>\ninvariant i { x == 0 }\n")
    report = check(load(path)[0], Options(engine=engine))
    assert (report.statistics.engine.name, report.result("i").steps) == (engine, 1)
    picture = ET.fromstring(svg.render(report.result("i").trace).encode())
    assert "\\x1b[1m <b>" in "".join(picture.itertext())
