"""Run the fuzzer with a sanitizer or gcov: `python -m tests.support.instruments --help`.

A sanitizer must be loaded before Python starts, so the fuzzer runs in another process. Its environment
tells `compile_runtime` and `compile_model` there which instrument to build in.
"""

# ruff: noqa: T201

from __future__ import annotations

import argparse
import ctypes
import functools
import json
import os
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import NamedTuple

from dsmc.backends.c.toolchain import build
from tests.support.common import ROOT


class Instrument(NamedTuple):
    flags: tuple[str, ...]
    preloaded: tuple[str, ...] = ()


SANITIZERS = {
    # Z3 throws exceptions, which the sanitizer can pass on only if it finds the C++ library at its start.
    "address": Instrument(
        ("-fsanitize=address,undefined", "-fno-sanitize-recover=all"),
        preloaded=("libasan.so", "libstdc++.so.6"),
    ),
    "thread": Instrument(("-fsanitize=thread",), preloaded=("libtsan.so",)),
}
_INSTRUMENTS = SANITIZERS | {
    "coverage": Instrument(("-O0", "--coverage", "-fprofile-update=atomic"))
}
_RUNTIME_FLAGS = ("-O1", "-march=native", "-std=gnu11", "-pthread")


def is_sanitized():
    return os.environ.get("FUZZ_INSTRUMENT") in SANITIZERS


@functools.cache
def compile_runtime(text):
    if "FUZZ_INSTRUMENT" in os.environ:
        return _compile_instrumented(text, _RUNTIME_FLAGS)
    return _compile(text, _RUNTIME_FLAGS)


@functools.cache
def compile_model(text):
    if is_sanitized():
        return _compile_instrumented(text, (*build.MODEL_FLAGS, "-O0"))
    return _compile(text, build.MODEL_FLAGS)


def _compile(text, flags):
    return build.ready(text, flags) or build.order(text, flags).library()


def _compile_instrumented(text, flags):
    """Compile without dsmc's toolchain, which would delete the files that the instruments refer to."""
    instrument = _INSTRUMENTS[os.environ["FUZZ_INSTRUMENT"]]
    folder = Path(tempfile.mkdtemp(dir=os.environ["FUZZ_BUILD"]))
    (folder / "code.c").write_text(text, encoding="utf-8")
    command = [
        "gcc",
        *flags,
        *instrument.flags,
        "-g",
        "-shared",
        "-fPIC",
        "code.c",
        "-o",
        "code.so",
    ]
    subprocess.run(command, cwd=folder, env=os.environ | {"LD_PRELOAD": ""}, check=True)
    return ctypes.CDLL(str(folder / "code.so"))


def run_python(name, folder, arguments):
    """Run Python with an instrument, and return its exit code. A sanitizer's first report ends it."""
    libraries = [
        subprocess.check_output(["gcc", f"-print-file-name={library}"], text=True).strip()
        for library in _INSTRUMENTS[name].preloaded
    ]
    environment = os.environ | {
        "FUZZ_INSTRUMENT": name,
        "FUZZ_BUILD": str(folder),
        "LD_PRELOAD": " ".join(libraries),
        "ASAN_OPTIONS": "detect_leaks=0",  # Python does not free everything at its exit
        "TSAN_OPTIONS": "halt_on_error=1",
    }
    return subprocess.call([sys.executable, *arguments], cwd=ROOT, env=environment)


def describe_coverage(folder):
    """Say how much of the search runtime the one process that built it in a folder has executed."""
    counts = next(folder.glob("*/*.gcda"), None)
    if counts is None:
        return "no comparison has used the runtime"
    output = subprocess.check_output(["gcov", "--json-format", "--stdout", counts])
    (runtime,) = (file for file in json.loads(output)["files"] if file["file"] == "code.c")
    total = len(runtime["lines"])
    executed = sum(line["count"] > 0 for line in runtime["lines"])
    missed = [
        function["name"] for function in runtime["functions"] if not function["execution_count"]
    ]
    return (
        f"never called: {', '.join(sorted(missed))}\n"
        f"executed: {executed:,} of the runtime's {total:,} lines ({executed / total:.0%})"
    )


def main():
    parser = argparse.ArgumentParser(
        "python -m tests.support.instruments",
        description="Run the fuzzer with an instrument in the way `threads` or `diagrams,miniature`.",
    )
    parser.add_argument("instrument", choices=_INSTRUMENTS)
    parser.add_argument("arguments", nargs=argparse.REMAINDER, help="those of the fuzzer")
    options = parser.parse_args()

    fuzzer = ["-m", "tests.support.fuzz"]
    with tempfile.TemporaryDirectory() as folder:
        if options.instrument in SANITIZERS:
            return run_python(
                options.instrument, folder, [*fuzzer, "--way", "threads", *options.arguments]
            )
        status = run_python(
            options.instrument, folder, [*fuzzer, *options.arguments, "--processes", "1"]
        )
        print(describe_coverage(Path(folder)))
        return status


if __name__ == "__main__":
    sys.exit(main())
