"""The operations and callbacks of a `Store`, for Python objects."""

import pytest

from dsmc import CodeMismatch, check_code

SPEC = """import "std/store.dsm"
use kv: Store<1..2, 1..2> { const VERSIONS = 8; const UNKNOWN_OUTCOMES = 1; const COMPACTIONS = 1 }
event saw(version: kv.Version)
role Writer[2] {
  process {
    try {
      let lease = kv.grant()
      if kv.put_if_absent(1, 1, lease) { kv.put(2, 2) }
    } catch unknown_outcome { kv.get(1) } catch lease_not_found { kv.delete(2) }
  }
}
role Watcher {
  process { kv.watch(1) }
  on kv.changed(_key, _value, version) { emit saw(version) }
  on kv.compacted(oldest) { kv.watch(oldest) }
}
"""


class Writer:
    def __init__(self, node):
        self.kv = node.stub("kv")

    def process(self):
        try:
            if self.kv.put_if_absent(1, 1, self.kv.grant()):
                self.kv.put(2, 2)
        except TimeoutError:
            self.recover()
        except RuntimeError:
            self.kv.delete(2)

    def recover(self):
        self.kv.get(1)


class Watcher:
    def __init__(self, node):
        self.node = node
        self.kv = node.stub("kv")

    def process(self):
        self.kv.watch(1)

    def changed(self, key, value, version):
        self.node.emit("saw", version)

    def compacted(self, oldest):
        self.kv.watch(oldest)


class HastyWriter(Writer):
    def recover(self):
        self.kv.delete(1)


class StubbornWatcher(Watcher):
    def compacted(self, oldest):
        self.kv.watch(1)


def test_results_errors_and_notifications_reach_the_code(spec):
    path = spec(SPEC)

    def check(writer, watcher):
        roles = {"Writer": writer, "Watcher": watcher}
        return check_code(path, roles, compare=["operations"], runs=30, out=path.parent)

    assert check(Writer, Watcher).not_compared == ()
    with pytest.raises(CodeMismatch, match=r"kv\.delete"):
        check(HastyWriter, Watcher)
    with pytest.raises(CodeMismatch, match="differs in `version`"):
        check(Writer, StubbornWatcher)


@pytest.mark.parametrize("budget", [0, 1])
def test_an_operation_with_joined_events_is_called_once(spec, budget):
    path = spec(f"""import "std/store.dsm"
    use kv: Store<1..2, 1..2> {{ const UNKNOWN_OUTCOMES = {budget} }}
    ghost saved: 0..3 = 0
    role Writer[2] {{
      process {{
        try {{ atomic {{ kv.put(2, 2); saved += 1 }} }} catch unknown_outcome {{ kv.get(1) }}
        kv.get(2)
      }}
    }}""")

    class Saver(Writer):
        def process(self):
            try:
                self.kv.put(2, 2)
            except TimeoutError:
                self.recover()
            self.kv.get(2)

    report = check_code(path, {"Writer": Saver}, compare=["operations"], runs=60, out=path.parent)
    assert report.not_compared == ()
