"""No name that a user declares changes the meaning of a component."""

import shutil

import pytest

from tests.support.common import ROOT
from tests.support.namesakes import MEMBERS, TOP_LEVEL, find_captures, list_words

DATA = ROOT / "tests" / "data" / "namesakes"
USER = 'import "components.dsm"\nrole Host[2] { use outer: Outer<Host> }\nDECLARATIONS'
HOST = 'import "components.dsm"\nrole Host[2] { use outer: Outer<Host>\nDECLARATIONS\n}'
#: The names that the user's file has already, or cannot declare.
TAKEN = {"Inner", "Node", "Outer", "bool", "linearizable", "mutex", "up"}


def list_names(file):
    words = list_words((DATA / file).read_text(encoding="utf-8"))
    return [word for word in words if word not in TAKEN]


@pytest.fixture
def path(tmp_path):
    shutil.copytree(DATA, tmp_path, dirs_exist_ok=True)
    return tmp_path / "user.dsm"


@pytest.mark.parametrize("kind", TOP_LEVEL)
def test_the_user_captures_no_name_of_a_component(path, kind):
    assert find_captures(path, USER, TOP_LEVEL[kind], list_names("components.dsm")) == {}


@pytest.mark.parametrize("kind", MEMBERS)
def test_the_role_captures_no_name_of_a_component(path, kind):
    assert find_captures(path, HOST, MEMBERS[kind], list_names("components.dsm")) == {}


def test_a_clash_is_found(path):
    assert find_captures(path, HOST, MEMBERS["member function"], ["phase", "Host"]) == {
        "Host": "D203"
    }
