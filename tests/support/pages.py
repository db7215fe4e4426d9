"""Reading the HTML page without a browser, and starting a browser and an explorer."""

import json
import re
import shutil
import signal
import subprocess
import sys
import tempfile
from contextlib import contextmanager

import pytest

from tests.support.common import ROOT

_FLAGS = (
    "--disable-gpu --disable-quic --no-first-run --disable-background-networking"
    " --disable-component-update --disable-sync"
).split()


def read_page(path):
    """Return the data embedded in a page."""
    text = path.read_text(encoding="utf-8")
    return json.loads(re.search(r'<script id="data"[^>]*>(.*?)</script>', text)[1])


@contextmanager
def launch_browser():
    api = pytest.importorskip("playwright.sync_api")
    found = map(shutil.which, ("chromium", "chromium-browser", "google-chrome"))
    executable = next(filter(None, found), None)
    if executable is None:
        pytest.skip("the browser tests need chromium on PATH")
    with api.sync_playwright() as playwright:
        yield playwright.chromium.launch(executable_path=executable, args=_FLAGS)


@contextmanager
def run_explorer(*args, opens=False):
    """Yield the URL of `dsmc explore`, and check that it stops cleanly."""
    command = [sys.executable, "-m", "dsmc", "explore", *map(str, args)]
    if not opens:
        command.append("--no-open")
    pipe = subprocess.PIPE
    with subprocess.Popen(command, stdout=pipe, stderr=pipe, text=True) as process:
        try:
            yield re.search(r"http://\S+", process.stdout.readline())[0]
        finally:
            process.send_signal(signal.SIGTERM)
            _, errors = process.communicate(timeout=60)
    assert (process.returncode, errors) == (0, "")


def update_screenshot():
    """Write the picture of the viewer that the manual shows."""
    with tempfile.TemporaryDirectory() as folder, launch_browser() as browser:
        command = [sys.executable, "-m", "dsmc", "check", "specs/forgetful_commit.dsm"]
        command += ["--faults", "restart Coordinator at most 1", "--html", f"{folder}/page.html"]
        subprocess.run(command, cwd=ROOT, capture_output=True, check=False)
        page = browser.new_page(viewport={"width": 1440, "height": 790}, device_scale_factor=1.5)
        page.goto(f"file://{folder}/page.html#trace=0&step=4")
        page.screenshot(path=ROOT / "docs" / "viewer.png")


if __name__ == "__main__":
    update_screenshot()
