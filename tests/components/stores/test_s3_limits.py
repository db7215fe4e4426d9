"""With the settings for S3, a design that needs more than S3 offers gets a warning."""

import pytest

from dsmc.frontend.compile import load, unchosen
from dsmc.frontend.static_warnings import estimate_warnings

SPEC = """import "std/store.dsm"
const BUG = false
use s3: Store<0..1, bool> { const CONTENT_VERSIONS = true }
use etcd: Store<0..1, bool> { const VERSIONS = 4 }
message Token(round: 0..8, tag: 0..8)
fun is_newer(a: 0..8, b: 0..8): bool = a > b
role Worker[2] {
  var seen: 0..8 = 0
  on Token(round, tag) when tag >= seen { won := round > 1 }
  var won: bool = false
  proc claim(): bool { return s3.delete(1) }
  process { %s }
}"""


def list_warned(path):
    (job,) = load(path)
    unchosen(job)  # a spec with errors has no warnings
    return [warning.span.text for warning in estimate_warnings(job) if warning.code == "D892"]


@pytest.mark.not_in_ci(but=["if not s3.delete(0) { won := true }", "send Token"])
@pytest.mark.parametrize(
    ("code", "places"),
    [
        ("won := s3.delete(0)", ["s3.delete(0)"]),
        ("let gone = s3.delete(0); if gone { won := true }", ["s3.delete(0)"]),
        ("if not s3.delete(0) { won := true }", ["s3.delete(0)"]),
        ("won := claim()", ["s3.delete(1)"]),
        ("s3.put_fenced(0, 1, 1, true)", ["s3.put_fenced(0, 1, 1, true)"]),
        (
            "let lease = s3.grant(); s3.put(0, true, lease)",
            ["s3.grant()", "s3.put(0, true, lease)"],
        ),
        ("s3.put(0, true, s3.with_ttl)", ["s3.put(0, true, s3.with_ttl)"]),
        ("s3.put(0, true, s3.keep_ttl)", ["s3.put(0, true, s3.keep_ttl)"]),
        ("s3.unwatch()", ["s3.unwatch()"]),
        ("let all = s3.list_versioned(); won := all.version == 1", ["all.version"]),
        ("let e = s3.get_versioned(0)?; won := e.version > seen", ["e.version > seen"]),
        (
            "seen := s3.put_if_version(0, 0, true)?; won := is_newer(seen, 1)",
            ["a > b", "tag >= seen"],
        ),
        ("let e = s3.get_versioned(0)?; send Token(0, e.version) to self", ["tag >= seen"]),
        (
            "let e = s3.get_versioned(0)?; seen := max(seen, e.version)",
            ["tag >= seen", "max(seen, e.version)"],
        ),
        ("let e = s3.get_versioned(0)?; won := e.version > 0 and e.version == seen", []),
        ("let e = etcd.get_versioned(0)?; s3.get(0); won := e.version > seen", []),
        ("etcd.put(0, true, etcd.with_ttl); s3.put(0, true, s3.no_lease)", []),
        ("s3.delete(0)", []),
        ("let _ = s3.delete(0)", []),
        ("if BUG { won := s3.delete(0) }", []),
        ("won := s3.put_if_absent(0, true)", []),
        ("won := s3.delete_if_version(0, 1)", []),
        ("won := etcd.delete(0); s3.get(0)", []),
    ],
)
def test_only_what_s3_lacks_is_reported(spec, code, places):
    assert sorted(list_warned(spec(SPEC % code))) == sorted(places)


def test_a_store_in_an_import_is_checked(spec, tmp_path):
    (tmp_path / "inner.dsm").write_text(SPEC % "won := s3.delete(0)")
    assert list_warned(spec('import "inner.dsm"')) == ["s3.delete(0)"]


def test_the_handlers_of_a_watch_are_reported(spec):
    handlers = "on s3.changed(_, _, _) { skip }\n  on s3.compacted(_) { skip }\n  process"
    assert len(list_warned(spec(SPEC.replace("process", handlers) % "s3.watch()"))) == 3
