"""A mismatch that needs a fault of a store fails the same code again, and passes its fix."""

import json

import pytest

from dsmc import CodeMismatch, SpecError, check_code
from dsmc.drive import saved
from tests.support.laws.saving import MISSING_KEYS, drop_keys

SPEC = """import "std/store.dsm"
use kv: Store<1..2, 1..2> {{ const {} }}
role Worker {{
  process {{
    try {{ kv.put(1, 1); if kv.get(1) == none {{ kv.delete(1) }} }} catch unknown_outcome {{ kv.delete(1) }}
  }}
}}"""


class Worker:
    def __init__(self, node, key):
        self.kv, self.key = node.stub("kv", is_async=True), key

    async def process(self):
        try:
            await self.kv.put(1, 1)
            if await self.kv.get(1) is None:
                await self.kv.delete(self.key)
        except TimeoutError:
            await self.kv.delete(self.key)


def check_worker(path, key, **options):
    roles = {"Worker": lambda node: Worker(node, key)}
    return check_code(path, roles, compare=["operations"], out=path.parent, **options)


@pytest.mark.not_in_ci("UNKNOWN_OUTCOMES")
@pytest.mark.parametrize("budget", ["UNKNOWN_OUTCOMES", "STALE_READS"])
def test_a_saved_fault_is_replayed(spec, tmp_path, budget):
    path, file = spec(SPEC.format(f"{budget} = 1")), tmp_path / "run.json"
    with pytest.raises(CodeMismatch):
        check_worker(path, 2, save=file)
    assert check_worker(path, 1, replay=file).runs == 1
    with pytest.raises(SpecError, match="D797"):
        check_worker(spec(SPEC.format(f"{budget} = 0")), 2, replay=file)

    path = spec(SPEC.format(f"{budget} = 1"))
    steps = json.loads(file.read_text())["runs"][0]["steps"]
    for keys in MISSING_KEYS.values():
        saved.write_runs(file, [saved.SavedRun("", drop_keys(steps, keys))])
        with pytest.raises(CodeMismatch):
            check_worker(path, 2, replay=file)
        assert check_worker(path, 1, replay=file).calls
