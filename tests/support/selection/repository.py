"""Asks git for the files of a repository, and for those that have changed."""

import subprocess
from typing import NamedTuple


class Change(NamedTuple):
    """A file that differs from a commit."""

    path: str
    #: Its text in that commit, if it is a Python file that existed.
    old_text: str = ""
    is_added_or_removed: bool = False


def _run_git(root, *arguments):
    done = subprocess.run(["git", *arguments], cwd=root, capture_output=True, check=True)
    return done.stdout.decode(errors="replace")


def _list_files(root, *options):
    return _run_git(root, "ls-files", "-z", "--exclude-standard", *options).split("\0")[:-1]


def is_code(path):
    """Return whether a file is a module that tests can import. Stored programs are data."""
    return path.endswith(".py") and not path.startswith("tests/data/")


def read_code(root):
    """Return the text of each module by its path."""
    paths = filter(is_code, _list_files(root, "--cached", "--others"))
    return {path: (root / path).read_text("utf-8") for path in paths if (root / path).exists()}


def choose_base(root):
    """Return the commit before the work in hand: what is not upstream yet, or else the last commit."""
    try:
        base = _run_git(root, "merge-base", "HEAD", "@{upstream}").strip()
    except subprocess.CalledProcessError:  # the branch has no upstream
        base = "HEAD"
    return base if list_changes(root, base) else "HEAD~1"


def number_commit(root):
    """Return a number that grows by one with each commit. A shallow clone gives the commit's hash."""
    if _run_git(root, "rev-parse", "--is-shallow-repository").strip() == "true":
        return int(_run_git(root, "rev-parse", "HEAD"), 16)
    return int(_run_git(root, "rev-list", "--count", "HEAD"))


def list_changes(root, base):
    """Return the files that differ from a commit, untracked ones too. Raises `CalledProcessError`."""
    options = "-z", "--name-status", "--no-renames"
    fields = _run_git(root, "diff", *options, base, "--").split("\0")
    changes = [Change(path, is_added_or_removed=True) for path in _list_files(root, "--others")]
    for status, path in zip(fields[::2], fields[1::2], strict=False):
        has_text = is_code(path) and status != "A"
        old_text = _run_git(root, "show", f"{base}:{path}") if has_text else ""
        changes.append(Change(path, old_text, is_added_or_removed=status in "AD"))
    return changes
