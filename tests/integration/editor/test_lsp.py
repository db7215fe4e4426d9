"""The language server, driven over stdio by a real client. `¦` marks the cursor."""

import asyncio
import json
import random
import subprocess
import sys

import pytest
import pytest_lsp
from lsprotocol import types as lsp
from pygls.exceptions import JsonRpcException

from tests.support.lsp import SPEC, Buffer, position_after

pytestmark = pytest.mark.asyncio(loop_scope="module")


@pytest_lsp.fixture(
    scope="module",
    config=pytest_lsp.ClientServerConfig(server_command=[sys.executable, "-m", "dsmc", "lsp"]),
)
async def client(lsp_client: pytest_lsp.LanguageClient):
    capabilities = pytest_lsp.client_capabilities("visual-studio-code")
    await lsp_client.initialize_session(lsp.InitializeParams(capabilities))
    yield
    await lsp_client.shutdown_session()


def mark(fragment):
    assert fragment.replace("¦", "") in SPEC
    return SPEC.replace(fragment.replace("¦", ""), fragment, 1)


@pytest.fixture
def edit(client, tmp_path):
    buffers = []

    def open_buffer(text, name="a spec.dsm", uri=None):
        buffers.append(Buffer(client, uri or (tmp_path / name).as_uri(), text))
        return buffers[-1]

    yield open_buffer
    for buffer in buffers:
        client.text_document_did_close(lsp.DidCloseTextDocumentParams(buffer.id))


async def test_diagnostics_follow_typing(edit):
    buffer = edit(SPEC.replace("= idle\n", "= ¦idel\n"), uri="untitled:Untitled-1")
    (error,) = await buffer.diagnose()
    assert (error.code, error.range.start) == ("D201", buffer.cursor)
    buffer.change(SPEC)
    assert await buffer.diagnose() == []


async def test_positions_count_utf16_units_and_only_real_line_ends(edit):
    buffer = edit('\ufeffspec s # \f\u2028\r\nimport "😀"; var x: bool = ¦y\r\n')
    assert (await buffer.diagnose())[-1].range.start == buffer.cursor


async def test_a_model_file_sees_its_unsaved_spec(edit):
    spec = edit(mark("invariant ¦safe"))
    model = edit('model m of "a spec.dsm" { expect sa¦fe holds }', "model.dsm")
    assert await model.diagnose() == []
    assert await model.define() == [(spec.uri, spec.cursor)]
    spec.change(SPEC + "var x: bool = 3\n")
    (error,) = await model.diagnose()
    assert error.related_information[0].location.uri == spec.uri


async def test_definition_of_a_label(edit):
    buffer = edit("role R { process {\nidle: skip } }\nfinal { R.1.at(¦idle) }")
    assert await buffer.define() == [(buffer.uri, lsp.Position(1, 0))]


@pytest.mark.parametrize(
    "text",
    [
        "action a {\nvar n = 0; ¦n += 1 }",
        "enum C {\n    put(v: bool) }; var c: C = ¦put(true)",
        "enum C {\nput(v: bool) }; var c: C = put(¦v: true)",
        "message M; role R {\nvar l: R; on M from == ¦l {}; on M from others {} }",
        "role R {\nltl p { true } }; model m { expect ¦p holds }",
        "event won; role R { action a { emit won(1) }\nvar won: bool; action b { ¦won := true } }",
        "event won(\n    n: bool); role R { var n: bool; action a { emit won(¦n: true) } }",
    ],
)
async def test_definition_of_nested_declarations(edit, text):
    buffer = edit(text)
    assert await buffer.define() == [(buffer.uri, lsp.Position(1, 4))]


async def test_definition_of_a_file_name(edit, spec):
    uri = spec(SPEC).as_uri()
    assert await edit('import "sp¦ec.dsm"').define() == [(uri, lsp.Position(0, 0))]


@pytest.mark.parametrize(
    ("right", "wrong"),
    [
        ("phase := done", "phse := done"),
        ("phase == idle", "phase = idle"),
        ("choice and phase", "choice&&phase"),
        ("on Vote(", "on Vot("),
        ("yes: b)", "yess: b)"),
        ("invariant", "invarant"),
        ("crash Voter", "crash Votr"),
        ("crash Voter", "crsh Voter"),
        ("at most 1", "1"),
        ("set<Voter>", "sett<Voter>"),
        ("expect safe", "expect saef"),
    ],
)
async def test_quick_fixes(edit, right, wrong):
    assert await edit(SPEC.replace(right, wrong)).fix() == [SPEC]


@pytest.mark.parametrize(
    ("use", "declaration"),
    [
        ("Voter[¦N]", "const ¦N:"),
        ("const ¦N = 1", "const ¦N:"),
        ("when pha¦se", "stable ¦phase: Phase"),
        ("and phase¦", "stable ¦phase: bool"),
        ("p.¦phase", "stable ¦phase: Phase"),
        ("¦p.phase", "forall ¦p"),
        ("1.¦seen", "stable ¦seen"),
        (":= ¦done", "idle, ¦done"),
        ("on ¦Vote", "message ¦Vote"),
        ("send Vote(¦yes", "message Vote(¦yes"),
        ("yes: ¦b)", "vote(¦b"),
        ("= ¦choice", "(¦choice"),
        (":= ¦both", "let ¦both"),
        ("+= ¦v", "from ¦v"),
        ("crash ¦Voter", "role ¦Voter"),
    ],
)
async def test_definition(edit, use, declaration):
    buffer = edit(mark(use) + "action unfinished {")
    assert await buffer.define() == [(buffer.uri, position_after(mark(declaration).split("¦")[0]))]


@pytest.mark.parametrize(
    ("place", "shown"),
    [
        ("on Vo¦te", "message Vote(yes: bool)\n```\nSent by \\<b\\>each\\</b\\> `Voter`."),
        ("in ¦Voter", "```dsm\nrole Voter[N]\n```"),
        ("¦count", "count({"),
        ("¦crash", "```dsm\ncrash\n```"),
    ],
)
async def test_hover(edit, place, shown):
    assert shown in (await edit(mark(place)).hover()).contents.value


@pytest.mark.parametrize(
    ("text", "offered", "absent"),
    [
        (mark("phase := ¦both"), "both choice v seen N idle count forall", "b p left"),
        (SPEC + "invariant i { forall q in Leader: q.¦ }", "seen phase", "left forall vote"),
        (SPEC + "action a(k in bool) { if ¦", "k N", "seen"),
        (SPEC + "faults { ¦ }", "lose crash", "Voter"),
        (SPEC + "model m { expect ¦ }", "safe states", "Voter"),
        (SPEC + "model m { expect safe ¦ }", "violated", "safe"),
        (SPEC + "role R { on ¦ }", "Vote", "seen"),
        ("history h: register<bool> = false\nguarantee ¦", "linearizable", "serializable"),
        (SPEC + "event won\nrole R { action a { emit ¦ } }", "won", "Vote N"),
        (SPEC + "# a comment ¦", "", "N"),
    ],
    ids=lambda value: value[-25:],
)
async def test_completion(edit, text, offered, absent):
    assert await edit(text).complete() & {*offered.split(), *absent.split()} == {*offered.split()}


async def test_outline(edit):
    symbols = {symbol.name: symbol for symbol in await edit(SPEC).outline()}
    assert " ".join(symbols) == "voting N Phase Pair Vote Voter Leader faults safe small"
    members = [member.name for member in symbols["Leader"].children]
    assert members == ["phase", "seen", "on Vote(choice) from v"]


async def test_formatting(edit):
    assert await edit("spec s\r\nvar  x:bool=true").format() == "spec s\r\nvar x: bool = true\r\n"
    assert await edit("var  x:", "broken.dsm").format() == "var  x:"


@pytest.mark.parametrize("seed", range(12))
async def test_half_written_files(edit, seed):
    start, end = sorted(random.Random(seed).sample(range(12, len(SPEC)), 2))
    buffer = edit(SPEC[:start] + "¦" + SPEC[end:] * (seed % 2))
    assert all(diagnostic.code for diagnostic in await buffer.diagnose())
    await asyncio.gather(buffer.hover(), buffer.define(), buffer.complete(), buffer.format())
    assert (await buffer.outline())[0].name == "voting"


async def test_a_part_is_checked_within_the_files_that_use_it(edit, tmp_path):
    (tmp_path / "main.dsm").write_text('import "middle.dsm"\nconst N: 1..3\nvar x: 0..N = 0')
    (tmp_path / "middle.dsm").write_text('import "part.dsm"\ninvariant j { x >= 0 }')
    (tmp_path / "m.dsm").write_text('model m of "main.dsm" { const N = 2 }')
    part = edit("invariant i { ¦x <= N }", "part.dsm")
    assert await part.diagnose() == []
    assert await part.define() == [((tmp_path / "main.dsm").as_uri(), lsp.Position(2, 4))]
    part.change("invariant i { y <= N }")
    assert [error.code for error in await part.diagnose()] == ["D201"]


async def test_a_spec_and_its_model_share_constants_and_warnings(edit):
    text = "spec s\nconst N: 1..2\nmessage M\nrole A[N] { on start { send M to self } }"
    spec = edit(text, "s.dsm")
    assert [error.code for error in await spec.diagnose()] == ["D401"]
    model = edit('model m of "s.dsm" { const N = 2 }', "m.dsm")
    assert [warning.code for warning in await model.diagnose()] == ["D801"]
    spec.change(text)
    assert [warning.code for warning in await spec.diagnose()] == ["D801"]


MORE = "invariant more { forall q in Voter union {}, r in Leader minus {}: q.phase == done or r.phase }"


@pytest.mark.parametrize(
    ("place", "lines"),
    [
        ("stable ¦phase: Phase", [7, 8, 8, 16, 18]),
        ("and ¦phase;", [11, 13, 13, 18]),
        ("Vote(¦yes: b)", [5, 8]),
        ("let ¦both", [13, 13]),
        ("crash ¦Voter", [6, 12, 15, 16, 18]),
        ("¦forall", []),
    ],
)
async def test_references(edit, place, lines):
    assert [line for _, line in await edit(mark(place) + MORE).find_references()] == lines


async def test_a_built_in_operation_is_no_use_of_an_action(edit):
    text = "history h: register<bool> = false\nrole R { action ¦read { begin h.read } }\n"
    text += "scenario s { R.1.read }"
    assert [line for _, line in await edit(text).find_references()] == [1, 2]


async def test_references_and_rename_across_files(edit, tmp_path):
    (tmp_path / "m.dsm").write_text('# N\nmodel m of "s.dsm" { const N = 3 }')
    (tmp_path / "unrelated.dsm").write_text("const N = 1")
    buffer = edit(mark("< ¦N"), "s.dsm")
    uses = [("m.dsm", 1), ("s.dsm", 6), ("s.dsm", 16), ("s.dsm", 17)]
    assert await buffer.find_references(declaration=False) == uses
    changes = await buffer.rename("VOTERS")
    assert buffer.apply(changes[buffer.uri]) == SPEC.replace("N", "VOTERS")
    assert sorted(uri.rpartition("/")[2] for uri in changes) == ["m.dsm", "s.dsm"]


@pytest.mark.parametrize("folders", [["models"], ["checks", ".git"]])
async def test_a_rename_finds_the_models_without_a_workspace(edit, tmp_path, folders):
    for folder in ("specs", *folders):
        (tmp_path / folder).mkdir()
    (tmp_path / folders[0] / "m.dsm").write_text('model m of "../specs/s.dsm" { const N = 3 }')
    changes = await edit(mark("< ¦N"), "specs/s.dsm").rename("VOTERS")
    assert sorted(uri.rpartition("/")[2] for uri in changes) == ["m.dsm", "s.dsm"]


@pytest.mark.parametrize(
    ("place", "name"),
    [
        ("const ¦N", "forall"),
        ("const ¦N", "a b"),
        ("const ¦N", "Phase"),
        ("Vote(¦choice)", "phase"),
        ("¦count", "size"),
    ],
)
async def test_a_rename_that_changes_the_meaning_is_refused(edit, place, name):
    with pytest.raises(JsonRpcException):
        await edit(mark(place)).rename(name)


@pytest.mark.not_in_ci("1")
@pytest.mark.parametrize(("methods", "code"), [(["shutdown", "exit"], 0), (["exit"], 1)])
async def test_exit_code(methods, code):
    messages = [{"id": 0, "method": "initialize", "params": {"capabilities": {}}}]
    messages += [
        {"method": method} | ({"id": 1} if method == "shutdown" else {}) for method in methods
    ]
    bodies = (json.dumps({"jsonrpc": "2.0", **message}) for message in messages)
    text = "".join(f"Content-Length: {len(body)}\r\n\r\n{body}" for body in bodies)
    command = [sys.executable, "-m", "dsmc", "lsp"]
    done = await asyncio.to_thread(
        subprocess.run, command, input=text.encode(), capture_output=True
    )
    assert (done.returncode, done.stderr) == (code, b"")
