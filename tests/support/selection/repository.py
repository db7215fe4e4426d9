"""Asks git what has changed, and how far the history has advanced."""

import subprocess


def _run_git(root, *arguments):
    done = subprocess.run(["git", *arguments], cwd=root, capture_output=True, check=True)
    return done.stdout.decode(errors="replace")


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
    untracked = _run_git(root, "ls-files", "-z", "--exclude-standard", "--others")
    tracked = _run_git(root, "diff", "-z", "--name-only", "--no-renames", base, "--")
    return (untracked + tracked).split("\0")[:-1]
