"""The machines, each started once. `tests/conftest.py` leaves this folder out unless it is named."""

import pytest

from tests.platforms import tools

pytest.register_assert_rewrite("tests.platforms.machines")

from tests.platforms import machines  # noqa: E402


@pytest.fixture(scope="session", autouse=True)
def _installed():
    try:
        tools.install_missing()
    except tools.SetupError as error:
        pytest.exit(str(error), returncode=pytest.ExitCode.USAGE_ERROR)


@pytest.fixture(autouse=True)
def _in_scratch_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


@pytest.fixture(scope="session")
def native(tmp_path_factory):
    return machines.make_native(tmp_path_factory.mktemp("native"))


@pytest.fixture(scope="session")
def arm(tmp_path_factory):
    return machines.make_arm(tmp_path_factory.mktemp("arm"))


@pytest.fixture(scope="session")
def second_drive(tmp_path_factory):
    """The folder of the host that is another drive under Wine."""
    return tmp_path_factory.mktemp("drive")


@pytest.fixture(scope="session")
def windows(tmp_path_factory, second_drive):
    with machines.start_windows(tmp_path_factory.mktemp("windows"), second_drive) as machine:
        yield machine


@pytest.fixture(scope="session", params=["windows", "arm"])
def foreign(request):
    return request.getfixturevalue(request.param)
