"""With the settings for S3, a design that needs more than S3 offers gets a warning."""

import pytest

from dsmc.frontend.compile import load, unchosen, warnings

pytestmark = pytest.mark.slow

SPEC = """import "std/store.dsm"
const BUG = false
use s3: Store<0..1, bool> { const CONTENT_VERSIONS = true }
use etcd: Store<0..1, bool> { const VERSIONS = 4 }
role Worker[2] {
  var won: bool = false
  proc claim(): bool { return s3.delete(1) }
  process { %s }
}"""


def list_warned(path):
    (job,) = load(path)
    unchosen(job)  # a spec with errors has no warnings
    return [warning.span.text for warning in warnings(job) if warning.code == "D892"]


@pytest.mark.parametrize(
    ("code", "places"),
    [
        ("won := s3.delete(0)", ["s3.delete(0)"]),
        ("let gone = s3.delete(0); if gone { won := true }", ["s3.delete(0)"]),
        ("if not s3.delete(0) { won := true }", ["s3.delete(0)"]),
        ("won := claim()", ["s3.delete(1)"]),
        ("s3.put_fenced(0, 1, 1, true)", ["s3.put_fenced(0, 1, 1, true)"]),
        ("let lease = s3.grant(); s3.put(0, true, lease)", ["s3.grant()"]),
        ("s3.delete(0)", []),
        ("let _ = s3.delete(0)", []),
        ("if BUG { won := s3.delete(0) }", []),
        ("won := s3.put_if_absent(0, true)", []),
        ("won := s3.delete_if_version(0, 1)", []),
        ("won := etcd.delete(0); s3.get(0)", []),
    ],
)
def test_only_what_s3_lacks_is_reported(spec, code, places):
    assert list_warned(spec(SPEC % code)) == places


def test_a_store_in_a_named_import_is_checked(spec, tmp_path):
    (tmp_path / "inner.dsm").write_text(SPEC % "won := s3.delete(0)")
    assert list_warned(spec('import "inner.dsm" as inner')) == ["s3.delete(0)"]
