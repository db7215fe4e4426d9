"""Readers poll the limits in each pass over the records."""

import json
import sys

import pytest

from dsmc.base import limits
from dsmc.base.source import Source
from dsmc.histories.formats.reading import read_operations, read_transactions
from dsmc.log.reading.records import split_json
from tests.support.history_files import FORMATS, encode_dbcop, format_text, write_cobra

RECORDS = 1_000


@pytest.fixture
def count_unpolled_calls(monkeypatch):
    """Return a function that runs a reader, and counts the most calls between two of its polls."""

    def count(read):
        gaps = [0]

        def count_call(frame, event, _):
            if event == "call" and frame.f_code.co_name != "<genexpr>":
                gaps[-1] += 1

        canceller, profiler = limits._local.canceller, sys.getprofile()
        monkeypatch.setattr(canceller, "check", lambda: gaps.append(0))
        read()  # imports and compiled patterns do not count
        limits.due.add(canceller)
        sys.setprofile(count_call)
        try:
            read()
        finally:
            sys.setprofile(profiler)
            limits.due.discard(canceller)
        return max(gaps)

    return count


@pytest.mark.not_in_ci("awdit", "edn", "jepsen")
@pytest.mark.parametrize("form", FORMATS)
def test_transactions(form, tmp_path, count_unpolled_calls):
    path = tmp_path / "history"
    transactions = [[("w", number, number + 1)] for number in range(RECORDS)]
    if form == "cobra":
        write_cobra(path, [[access for (access,) in transactions]])
    elif form == "dbcop":
        path.write_bytes(encode_dbcop(transactions))
    else:
        path.write_text(format_text(form, transactions, {}))
    assert count_unpolled_calls(lambda: read_transactions(path)) < RECORDS


@pytest.mark.parametrize("is_array", [False, True])
def test_operations(is_array, tmp_path, count_unpolled_calls):
    rows = [{"session": n, "f": "write", "arg": n, "invoked": n} for n in range(RECORDS)]
    path = tmp_path / "history"
    path.write_text(json.dumps(rows) if is_array else "\n".join(map(json.dumps, rows)))
    assert count_unpolled_calls(lambda: read_operations(path)) < RECORDS


def test_a_log_that_is_one_batch(count_unpolled_calls):
    source = Source("log", json.dumps({"records": [{"time": n} for n in range(RECORDS)]}))
    assert count_unpolled_calls(lambda: list(split_json(source, ()))) < RECORDS
