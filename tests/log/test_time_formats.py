"""A timestamp means the same instant with and without a `time_format`, on any machine."""

import time

import pytest

from dsmc.base.line_errors import LineError
from dsmc.base.timestamps import ZONES, parse_time

ISO = "%Y-%m-%d %H:%M:%S"


@pytest.fixture(params=["UTC", "CET-1CEST", "CST6CDT"])
def machine_zone(request, monkeypatch):
    if not hasattr(time, "tzset"):
        pytest.skip("the zone of a process cannot be set here")
    with monkeypatch.context() as patch:
        patch.setenv("TZ", request.param)
        time.tzset()
        yield
    time.tzset()


@pytest.mark.not_in_ci("CET", "CST6CDT")
@pytest.mark.usefixtures("machine_zone")
@pytest.mark.filterwarnings("error")  # Python warns of a date without a year before it refuses one
def test_a_format_gives_the_same_instant_as_the_shape():
    for text, format, in_utc in [
        ("2025-03-04 06:06:07 CET", f"{ISO} %Z", "2025-03-04T05:06:07"),
        ("2025-03-04 07:06:07 cest", f"{ISO} %Z", "2025-03-04T05:06:07"),
        ("2025-03-04 05:06:07 GMT", f"{ISO} %Z", "2025-03-04T05:06:07"),
        ("2025-03-04T05:06:07Z", "%Y-%m-%dT%H:%M:%S%Z", "2025-03-04T05:06:07"),
        ("2025-03-04 08:06:07 +03", f"{ISO} %Z", "2025-03-04T05:06:07"),
        ("2025-03-04 10:36:07 +0530", f"{ISO} %Z", "2025-03-04T05:06:07"),
        ("2025-03-04 01:36:07 GMT-3:30", f"{ISO} %Z", "2025-03-04T05:06:07"),
        ("2025-03-04 07:06:07+02", f"{ISO}%z", "2025-03-04T05:06:07"),
        ("2025-03-04 07:06:07 CEST+0200", f"{ISO} %Z%z", "2025-03-04T05:06:07"),
        ("2025-03-04 13:06:07 +0800 CST", f"{ISO} %z %Z", "2025-03-04T05:06:07"),
        ("2025-03-04 7:06:07 AM (CEST)", "%Y-%m-%d %I:%M:%S %p (%Z)", "2025-03-04T05:06:07"),
        ("Mon Mar  3 21:06:07 PST 2025", "%a %b %d %H:%M:%S %Z %Y", "2025-03-04T05:06:07"),
        ("Tue Mar  4 05:06:07 2025", "%c", "2025-03-04T05:06:07"),
        ("2016-12-31 23:59:60", ISO, "2017-01-01T00:00:00"),
        ("Feb 29 16:13:38.811", "%b %d %H:%M:%S.%f", "2000-02-29T16:13:38.811"),
        ("0301 00:30:00 CET", "%m%d %H:%M:%S %Z", "2000-02-29T23:30:00"),
        ("16:13:38", "%H:%M:%S", "2000-01-01T16:13:38"),
    ]:
        assert parse_time(text, format) == pytest.approx(parse_time(in_utc), abs=1e-4), text
        assert parse_time(text) == pytest.approx(parse_time(in_utc), abs=1e-4), text


@pytest.mark.not_in_ci("CST6CDT-%Y", "UTC-%Y")
@pytest.mark.usefixtures("machine_zone")
@pytest.mark.parametrize("format", ["", f"{ISO} %Z"])
def test_an_ambiguous_zone_needs_its_offset(format):
    text = "2025-03-04 13:06:07 CST"
    with pytest.raises(LineError, match="`CST` is unknown or ambiguous"):
        parse_time(text, format)
    assert parse_time(text, format, {**ZONES, "CST": 8}) == parse_time("2025-03-04T05:06:07")


@pytest.mark.not_in_ci(but=["2025-03-04 05:06:07 Europe/Paris"])
@pytest.mark.parametrize(
    ("text", "format"),
    [
        ("2025-03-04 05:06:07", f"{ISO} %Z"),
        ("2025-03-04 05:06:07 +25", f"{ISO} %Z"),
        ("2025-03-04 05:06:07 Europe/Paris", f"{ISO} %Z"),
        ("02-30 05:06:07", "%m-%d %H:%M:%S"),
        ("Tue Mar  4 05:06:07 2025 2025", "%c %Y"),
    ],
)
def test_a_time_that_does_not_fit_is_refused(text, format):
    with pytest.raises(LineError):
        parse_time(text, format)


def test_only_a_fraction_is_cut_to_six_digits():
    compact = parse_time("2025.03.04.050607123", "%Y.%m.%d.%H%M%S%f")
    assert compact == parse_time("2025-03-04T05:06:07.123")
