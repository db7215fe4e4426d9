"""A `dsmc` command that starts at once, for tests that run many commands from scripts.

Most of a small check is spent on importing dsmc and parsing its library. A server does that once, and forks
a process for each command. That process gets the caller's arguments, folder, environment and standard
streams, but not its signals. It has imported every module, so it cannot show that an import is missing.
"""

import subprocess
import sys
import tempfile
from contextlib import contextmanager
from pathlib import Path

_SOURCES = Path(__file__).parent


@contextmanager
def serve_commands():
    """Run the server, and yield a folder with its `dsmc` command, to be put first on `PATH`."""
    with tempfile.TemporaryDirectory() as folder:
        program = Path(folder, "dsmc")
        client = (_SOURCES / "client.py").read_text(encoding="utf-8")
        program.write_text(f"#!{sys.executable} -IS\n{client}", encoding="utf-8")
        program.chmod(0o755)

        command = [sys.executable, "-P", _SOURCES / "server.py", f"{program}.socket"]
        with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as server:
            try:
                assert server.stdout.readline() == b"ready\n"
                yield folder
            finally:
                server.kill()
