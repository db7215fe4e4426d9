"""`--checkpoint` and `--resume` change no verdict of a spec whose calls need `ENDLESS`."""

import pytest

from dsmc import Limits, Options, load
from dsmc.base.frozen import replace
from dsmc.checker import api
from dsmc.checker.api import check
from dsmc.checker.checkpoints import endless_choice
from dsmc.checker.inputs import endless_calls
from dsmc.frontend.compile import program_of
from dsmc.search.native.checkpoint.manifest import read_sealed, write_sealed

#: Both instances are called in a loop, but only `api` can run out of numbers.
RETRIES = """import "std/rpc.dsm"
use api: RemoteCall<Client, Server, bool, bool> { const SLOW_TIMEOUTS = 0 }
use login: RemoteCall<Client, Server, bool, bool> { const SLOW_TIMEOUTS = 0 }
role Client {
  var done: bool = false
  process {
    loop { let is_known = login.call_and_wait(Server, true); if is_known { break } }
    while not done { done := api.call_and_wait(Server, true) }
  }
}
role Server {
  var ready: bool = false
  timeout open when not ready { ready := true }
  on api.serve(_, _) { return ready }
  on login.serve(_, _) { return true }
}
invariant honest { Client.done implies Server.ready }
"""
STOPPED = Limits(states=5)


@pytest.fixture
def job(spec):
    return load(spec(RETRIES))[0]


@pytest.fixture
def options(tmp_path):
    return Options(engine="c", threads=1, checkpoint=str(tmp_path / "saved"))


def list_endless(report):
    return {call.name for call in program_of(report.job).call_instances if call.is_endless}


def disable_walks(patch):
    for module in (api, endless_choice):
        patch.setattr(module, "infer_endless_calls", lambda job, _: job)


def forget_choice(folder):
    """Make a checkpoint look like one of release 0.12.0."""
    for path in folder.rglob("library-*.json"):
        data = read_sealed(path)
        del data["endless"]
        write_sealed(path, data)


def test_a_check_with_a_checkpoint_starts_again(job, options, monkeypatch):
    disable_walks(monkeypatch)
    report = check(job, options)
    assert not report.surprises
    assert list_endless(report) == {"api", "login"}

    resumed = check(job, replace(options, resume=True, limits=STOPPED))
    assert not resumed.surprises
    assert not any("started again" in note for note in resumed.notes)


def test_a_checkpoint_without_endless_is_left_intact(job, options, monkeypatch, tmp_path):
    with monkeypatch.context() as patch:
        disable_walks(patch)
        check(job, replace(options, limits=STOPPED))
    forget_choice(tmp_path)
    before = {path: path.read_bytes() for path in tmp_path.glob("saved/*/*") if path.is_file()}

    stopped = check(job, replace(options, resume=True, limits=STOPPED))
    assert any("started again" in note for note in stopped.notes)
    assert f"to resume: dsmc check … --checkpoint {options.checkpoint} --resume" in stopped.notes

    report = check(job, replace(options, resume=True))
    assert not report.surprises
    assert report.statistics.earlier
    assert all(path.read_bytes() == content for path, content in before.items())


@pytest.mark.parametrize("is_stored", [True, False], ids=["stored", "guessed"])
def test_a_checkpoint_with_fewer_endless_instances_is_resumed(
    job, options, monkeypatch, tmp_path, is_stored
):
    with monkeypatch.context() as patch:
        patch.setattr(endless_calls, "list_repeated_kinds", lambda _, known: known)
        check(job, replace(options, limits=STOPPED))
    if is_stored:
        monkeypatch.setattr(endless_choice, "_guess_choice", None)
    else:
        forget_choice(tmp_path)

    report = check(job, replace(options, resume=True))
    assert list_endless(report) == {"api"}
    assert report.statistics.earlier


def test_an_empty_folder_needs_no_guess(job, options, monkeypatch):
    monkeypatch.setattr(endless_choice, "_guess_choice", None)
    assert not check(job, replace(options, resume=True)).surprises
