"""The memory and processors available to this process.

Linux is asked directly, because `psutil` is slow to import.
"""

from __future__ import annotations

import math
import os
import re
from collections.abc import Iterator
from pathlib import Path

#: The default memory limit, as a share of the available memory.
_SHARE = 0.9
_STATUS, _MEMINFO = Path("/proc/self/status"), Path("/proc/meminfo")
#: Linux control groups, which `psutil` does not cover.
_CGROUP_ROOT = Path("/sys/fs/cgroup")
_CGROUP_MEMBERSHIP = Path("/proc/self/cgroup")


def resident_bytes() -> int:
    """Return the resident memory of this process."""
    if resident := _read_size(_STATUS, "VmRSS"):
        return resident
    import psutil

    return psutil.Process().memory_info().rss


def _measure_available() -> int:
    if available := _read_size(_MEMINFO, "MemAvailable"):
        return available
    import psutil

    return psutil.virtual_memory().available


def most_bytes() -> int:
    """Return the default memory limit, which keeps the system from killing the process."""
    available = _measure_available() + resident_bytes()
    quotas = [*_read_cgroups("memory.max"), *_read_cgroups("memory.limit_in_bytes")]
    return int(_SHARE * min([available, *(quota for (quota,) in quotas)]))


def cores() -> int:
    """Return the number of usable processors, given the affinity mask and CPU quotas."""
    count = len(os.sched_getaffinity(0)) if hasattr(os, "sched_getaffinity") else os.cpu_count()
    quotas = [*_read_cgroups("cpu.max"), *_read_cgroups("cpu.cfs_quota_us", "cpu.cfs_period_us")]
    return min([count or 1, *(math.ceil(quota / period) for quota, period in quotas)])


def _read_cgroups(*names: str) -> Iterator[list[int]]:
    """Yield the numbers in these files for each enclosing cgroup (v1 or v2) that sets a limit."""
    for line in _read_text(_CGROUP_MEMBERSHIP).splitlines():
        _, controllers, path = line.split(":", 2)
        group = Path(path.lstrip("/"))
        for level in (group, *group.parents):
            folder = _CGROUP_ROOT / controllers / level
            words = [word for name in names for word in _read_text(folder / name).split()]
            if words and all(map(str.isdigit, words)):  # "max" and "-1" mean unlimited
                yield [int(word) for word in words]


def _read_size(path: Path, name: str) -> int:
    """Return the bytes in a row of a table of Linux, or 0 if there is none."""
    row = re.search(rf"^{name}:\s*(\d+) kB", _read_text(path), re.MULTILINE)
    return int(row[1]) << 10 if row else 0


def _read_text(path: Path) -> str:
    if os.name == "nt":  # the path would name a file on the current drive
        return ""
    try:
        return os.fsdecode(path.read_bytes())
    except OSError:
        return ""
