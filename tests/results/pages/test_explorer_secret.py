"""The explorer answers only a client that knows its whole address."""

import json
import shlex
import sys
import time
from contextlib import closing
from http.client import HTTPConnection
from urllib.parse import urlsplit

from tests.support.pages import run_explorer

SPEC = "var confidential: bool\n"


def request(address, path, *, body=None):
    """Return the status of the answer, and the address to which it redirects."""
    with closing(HTTPConnection(address.netloc, timeout=60)) as connection:
        headers = {"Origin": f"http://{address.netloc}"}
        connection.request("POST" if body else "GET", path, body, headers)
        response = connection.getresponse()
        return response.status, response.getheader("Location")


def test_nothing_is_answered_without_the_secret(spec):
    body = json.dumps({"model": "", "path": [], "text": ""})
    with run_explorer(spec(SPEC)) as url:
        address = urlsplit(url)
        assert request(address, address.path) == (200, None)
        assert request(address, f"{address.path}api/describe", body=body) == (200, None)
        for prefix in ("/", "//", f"{address.path[:-2]}/", f"{address.path[:-1]}0/", "/%C3%A9/"):
            assert request(address, prefix) == (403, None)
            assert request(address, f"{prefix}api/describe", body=body) == (403, None)


def test_the_address_in_the_arguments_of_the_browser_works_once(spec, tmp_path, monkeypatch):
    record = tmp_path / "opened"
    script = spec(f"import sys; open({str(record)!r}, 'w').write(sys.argv[1])", "browser.py")
    monkeypatch.setenv("BROWSER", shlex.join([sys.executable, str(script), "%s"]))
    with run_explorer(spec(SPEC), opens=True) as url:
        deadline = time.monotonic() + 60
        while not (record.exists() and record.read_text()):
            assert time.monotonic() < deadline
            time.sleep(0.05)
        address, opened = urlsplit(url), urlsplit(record.read_text())
        assert request(address, opened.path) == (307, address.path)
        assert request(address, opened.path) == (403, None)
