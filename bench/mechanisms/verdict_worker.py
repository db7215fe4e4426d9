"""Checks models with whichever dsmc is on the path, so it uses only the API of every release.

It reads one request per line and answers each with the verdicts and the CPU seconds, both as JSON.
Each check runs in a forked process, which saves the imports and has its own limit of CPU time.
"""

from __future__ import annotations

import json
import os
import signal
import sys
import traceback
from pathlib import Path
from tempfile import TemporaryDirectory

from dsmc import Mistakes, Options, check, load

#: The CPU seconds in which an interrupted check must report what it has decided.
_GRACE = 30
_FIRST = "spec first\nvar x: bool\naction flip { x := not x }\ninvariant off { not x }\n"


def limit_cpu(seconds: int) -> None:
    """Interrupt this process as Ctrl-C does, once it has used some CPU time."""
    # Windows lacks this module, and the quick tests import this file there.
    import resource  # noqa: PLC0415

    resource.setrlimit(resource.RLIMIT_CPU, (seconds, seconds + _GRACE))

    def interrupt(*_: object) -> None:
        signal.signal(signal.SIGXCPU, signal.SIG_IGN)
        signal.raise_signal(signal.SIGINT)

    signal.signal(signal.SIGINT, signal.default_int_handler)
    signal.signal(signal.SIGXCPU, interrupt)


def decide(path: str, model: str, selected: list[str], seconds: int) -> dict[str, str] | None:
    """Return the verdict on each property, or None if the spec is rejected or there is no report."""
    limit_cpu(seconds)
    options = Options(tuple(selected), threads=1, minimise=False)
    try:
        job = next((job for job in load(path) if job.name == model), None)
        return {r.name: r.verdict.value for r in check(job, options).results} if job else None
    except (Mistakes, KeyboardInterrupt):
        return None


def main() -> None:
    """Answer requests until the input ends."""
    with TemporaryDirectory(prefix="bench-") as folder:  # loads what every check needs
        (path := Path(folder, "first.dsm")).write_text(_FIRST, encoding="utf-8")
        check(load(path)[0], Options())
    for line in sys.stdin:
        reader, writer = os.pipe()
        if not (child := os.fork()):
            try:
                os.write(writer, json.dumps(decide(*json.loads(line))).encode())
            except Exception:  # noqa: BLE001 - the child must not go on reading requests
                traceback.print_exc()
            finally:
                os._exit(0)
        os.close(writer)
        with os.fdopen(reader, encoding="utf-8") as answer:
            verdicts = json.loads(answer.read() or "null")
        usage = os.wait4(child, 0)[2]
        print(json.dumps([verdicts, usage.ru_utime + usage.ru_stime]), flush=True)


if __name__ == "__main__":
    main()
