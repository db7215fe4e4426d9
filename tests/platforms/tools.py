"""Installs the emulators, foreign Pythons and cross-compiler for `make test-platforms`.

Everything is unpacked into build/platforms, without root. Wine, qemu and the ARM64 Python come from
Debian, the Windows Python from conda-forge, and Zig from its makers' wheel.
"""

from __future__ import annotations

import os
import platform
import shutil
import subprocess
import sys
import tomllib
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import NamedTuple

from packaging.requirements import Requirement

ROOT = Path(__file__).resolve().parents[2]
FOLDER = ROOT / "build" / "platforms"
EMULATORS, ZIG = FOLDER / "emulators", FOLDER / "zig"
ARM, ARM_SITE = FOLDER / "arm", FOLDER / "arm-site"
WINDOWS, WINDOWS_SITE = FOLDER / "windows", FOLDER / "windows-site"
#: The packages that only the tests import.
WINDOWS_TEST_SITE = FOLDER / "windows-test-site"
#: The version of both foreign Pythons, which is that of Debian 12.
PYTHON = "3.11"


class SetupError(Exception):
    """The tools cannot be installed on this host."""


class Part(NamedTuple):
    """A folder, and the function that fills it with some packages."""

    folder: Path
    install: Callable[[Path, Sequence[str]], None]
    packages: Sequence[str]


def list_parts() -> list[Part]:
    """Return all that the tests need."""
    # Wine's own parts are named so that they are unpacked even if the host has them.
    emulators = ["qemu-user", "wine", "wine64", "libwine", "libz-mingw-w64"]
    return [
        Part(EMULATORS, _install_emulators, emulators),
        Part(ARM, _install_arm_python, [f"python{PYTHON}", "libstdc++6"]),
        Part(ARM_SITE, _install_arm_wheels, _list_dependencies("linux", "aarch64")),
        Part(WINDOWS, _install_windows_python, [f"python={PYTHON}"]),
        Part(WINDOWS_SITE, _install_windows_wheels, _list_dependencies("win32", "AMD64")),
        Part(WINDOWS_TEST_SITE, _install_windows_wheels, _list_windows_test_dependencies()),
        Part(ZIG, _install_wheels, ["ziglang"]),
    ]


def install_missing() -> None:
    """Install each part that is absent, incomplete or made of other packages. Raises `SetupError`."""
    missing = [part for part in list_parts() if not _is_installed(part)]
    if missing:
        _require_host()
    for part in missing:
        sys.stderr.write(f"installing {part.folder.relative_to(ROOT)}\n")
        shutil.rmtree(part.folder, ignore_errors=True)
        FOLDER.mkdir(parents=True, exist_ok=True)
        part.install(part.folder, part.packages)
        (part.folder / "stamp").write_text("\n".join(part.packages), encoding="utf-8")


def _is_installed(part: Part) -> bool:
    stamp = part.folder / "stamp"
    return stamp.is_file() and stamp.read_text("utf-8") == "\n".join(part.packages)


def _require_host() -> None:
    host = f"{platform.system()} on {platform.machine()}"
    release = platform.freedesktop_os_release() if sys.platform == "linux" else {}
    if (host, release.get("VERSION_CODENAME")) != ("Linux on x86_64", "bookworm"):
        name = release.get("PRETTY_NAME", platform.system())
        raise SetupError(
            f"these tests need Debian 12 on x86-64, and this is {name} on {platform.machine()}; "
            "run them in a Debian 12 container"
        )
    if not shutil.which("micromamba"):
        raise SetupError(
            "`micromamba` must be on PATH, to fetch Python for Windows from conda-forge"
        )


def _list_dependencies(system: str, machine: str) -> list[str]:
    """Return dsmc's requirements on a platform. pip would evaluate their markers for the host."""
    variables = {"sys_platform": system, "platform_machine": machine, "python_version": PYTHON}
    needed = []
    for requirement in map(Requirement, _read_project()["dependencies"]):
        if requirement.marker is None or requirement.marker.evaluate(variables):
            needed.append(f"{requirement.name}{requirement.specifier}")
    return needed


def _list_windows_test_dependencies() -> list[str]:
    """Return the requirements of the extra `dev`, except for Ray, which no quick test starts."""
    extras = _read_project()["optional-dependencies"]
    tools = [line for line in extras["dev"] if Requirement(line).name != "dsmc"]
    # pytest needs colorama only on Windows, and pip evaluates that condition for the host.
    tools.append("colorama")
    # Later versions have an extension module that needs bcryptprimitives.dll, which this Wine lacks.
    tools.append("hypothesis<6.140")
    return [*tools, *extras["explore"], *extras["lsp"]]


def _read_project() -> dict:
    return tomllib.loads((ROOT / "pyproject.toml").read_text("utf-8"))["project"]


def _run(*command: str | Path, **variables: str) -> None:
    done = subprocess.run(
        command, env=os.environ | variables, capture_output=True, text=True, check=False
    )
    if done.returncode:
        words = " ".join(map(str, command))
        raise SetupError(f"`{words}` failed:\n{done.stdout}{done.stderr}")


# ---------------------------------------------------------------- Debian


def _unpack_debian(folder: Path, packages: Sequence[str], *settings: str) -> None:
    """Download packages and their missing dependencies with a private apt state, and unpack them."""
    state = folder / "apt"
    for partial in ("lists/partial", "archives/partial"):
        (state / partial).mkdir(parents=True)
    private = (f"Dir::State::lists={state}/lists", f"Dir::Cache={state}", "Debug::NoLocking=1")
    apt = ["apt-get", *(f"-o{setting}" for setting in (*private, *settings))]
    _run(*apt, "update")
    _run(
        *apt,
        "install",
        "-y",
        "--download-only",
        "--reinstall",
        "--no-install-recommends",
        *packages,
    )
    for archive in sorted(state.glob("archives/*.deb")):
        _run("dpkg", "--extract", archive, folder)
    shutil.rmtree(state)


def _install_emulators(folder: Path, packages: Sequence[str]) -> None:
    _unpack_debian(folder, packages)
    # Debian's installation scripts would do the same.
    libraries = folder / "usr/lib/x86_64-linux-gnu/wine/x86_64-windows"
    shutil.copy(folder / "usr/x86_64-w64-mingw32/lib/zlib1.dll", libraries)
    server = folder / "usr/lib/wine/wineserver"
    server.unlink(missing_ok=True)
    server.symlink_to("wineserver64")


def _install_arm_python(folder: Path, packages: Sequence[str]) -> None:
    folder.mkdir()
    nothing_installed = folder / "status"
    nothing_installed.touch()
    architecture = ("APT::Architecture=arm64", "APT::Architectures=arm64")
    _unpack_debian(folder, packages, f"Dir::State::status={nothing_installed}", *architecture)


# ---------------------------------------------------------------- conda-forge


def _install_windows_python(folder: Path, packages: Sequence[str]) -> None:
    downloads = FOLDER / "conda"
    options = ("--yes", "--no-pyc", "--platform=win-64", "--override-channels", "-c", "conda-forge")
    _run(
        "micromamba", "create", "-p", folder, *options, *packages, MAMBA_ROOT_PREFIX=str(downloads)
    )
    shutil.rmtree(folder / "lib", ignore_errors=True)  # holds only pip, and would hide `Lib`
    shutil.rmtree(downloads, ignore_errors=True)


# ---------------------------------------------------------------- wheels


def _install_wheels(folder: Path, packages: Sequence[str], *options: str) -> None:
    pip = (sys.executable, "-m", "pip", "install", "--only-binary=:all:")
    _run(*pip, "--target", folder, *options, *packages)


def _install_arm_wheels(folder: Path, packages: Sequence[str]) -> None:
    tags = [f"manylinux_2_{minor}_aarch64" for minor in range(17, 37)]  # Debian 12 has glibc 2.36
    platforms = [f"--platform={tag}" for tag in (*tags, "manylinux2014_aarch64")]
    _install_wheels(folder, packages, f"--python-version={PYTHON}", *platforms)


def _install_windows_wheels(folder: Path, packages: Sequence[str]) -> None:
    _install_wheels(folder, packages, f"--python-version={PYTHON}", "--platform=win_amd64")


if __name__ == "__main__":
    try:
        install_missing()
    except SetupError as error:
        sys.exit(f"make test-platforms: {error}")
