"""No name that a user declares changes the meaning of an import or a component."""

import shutil

import pytest

from tests.support.common import ROOT
from tests.support.namesakes import MEMBERS, TOP_LEVEL, find_captures, list_words

DATA = ROOT / "tests" / "data" / "namesakes"
IMPORTER = 'import "imported.dsm" as lib\nDECLARATIONS'
USER = 'import "components.dsm"\nrole Host[2] { use outer: Outer<Host> }\nDECLARATIONS'
HOST = 'import "components.dsm"\nrole Host[2] { use outer: Outer<Host>\nDECLARATIONS\n}'
#: The names that the user's file has already, or cannot declare.
TAKEN = {"Inner", "Node", "Outer", "bool", "linearizable", "mutex", "up"}
#: A function of the role that is named like one of these built-in methods is an error.
METHODS = {"finished", "get", "remove", "tick"}


def list_names(file):
    words = list_words((DATA / file).read_text(encoding="utf-8"))
    return [word for word in words if word not in TAKEN]


@pytest.fixture
def path(tmp_path):
    shutil.copytree(DATA, tmp_path, dirs_exist_ok=True)
    return tmp_path / "user.dsm"


@pytest.mark.parametrize("kind", TOP_LEVEL)
def test_the_importer_captures_no_name_of_an_import(path, kind):
    assert find_captures(path, IMPORTER, TOP_LEVEL[kind], list_names("imported.dsm")) == {}


@pytest.mark.parametrize("kind", TOP_LEVEL)
def test_the_user_captures_no_name_of_a_component(path, kind):
    assert find_captures(path, USER, TOP_LEVEL[kind], list_names("components.dsm")) == {}


@pytest.mark.parametrize("kind", MEMBERS)
def test_the_role_captures_no_name_of_a_component(path, kind):
    names = list_names("components.dsm")
    if "function" in kind:
        names = [name for name in names if name not in METHODS]
    assert find_captures(path, HOST, MEMBERS[kind], names) == {}


def test_a_capture_is_found(path):
    names = ["phase", "remove", "table"]
    assert find_captures(path, HOST, MEMBERS["member function"], names) == {"remove": "D218"}
