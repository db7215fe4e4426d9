"""Each spelling of a number gives the same history, or an error on its line."""

import pytest

from dsmc.base.diagnostics import Mistakes
from dsmc.base.source import Source
from dsmc.histories.formats import jepsen_log
from dsmc.histories.formats.reading import read_transactions

pytestmark = pytest.mark.quick

FORMATS = {
    "polysi": "w(1000,1000,1000,1000)\nr(N,N,N,N)\n",
    "polysi, first line": "\nw(N,N,N,N)\nr(1000,1000,1000,1000)\n",
    "awdit": "w 1000 1000\nr N N\n",
    "edn": "{:type :invoke :f :txn :process 1000}\n{:type :ok :process N :value [[:r N N]]}",
    "json": '{"type": "invoke", "f": "txn", "process": 1000}\n'
    '{"type": "ok", "process": N, "value": [["r", N, N]]}',
    "log": "1000 :invoke :txn nil\nN :ok :txn [[:r N N]]\n",
}


@pytest.fixture
def read(tmp_path):
    def run(text):
        (tmp_path / "history").write_text(text)
        return read_transactions(tmp_path / "history").transactions

    return run


@pytest.mark.parametrize("form", FORMATS)
@pytest.mark.parametrize(
    "word", ["1000.0", "+1000", "01000", "1e3", "1.0E+03", "1,000", "1_000", "1 000", "0x3e8"]
)
def test_a_spelling_is_read_or_refused_on_its_line(read, form, word):
    plain = read(FORMATS[form].replace("N", "1000"))
    try:
        outcome = read(FORMATS[form].replace("N", word))
    except Mistakes as error:
        outcome = error.diagnostics[0].span.line
    may_refuse = form in ("json", "log") or word in ("1,000", "1 000")
    assert outcome == plain or (may_refuse and outcome == 2)


@pytest.mark.parametrize("form", ["json", "awdit"])
def test_a_large_integer_is_not_rounded(read, form):
    text = FORMATS[form].replace("1000", str(10**23))
    assert read(text.replace("N", "1e23")) == read(text.replace("N", str(10**23)))


@pytest.mark.parametrize("names", [("1.1", "1.10"), ("100", "1e2", "1ef"), ("10", "1_0")])
def test_names_that_resemble_one_number_stay_apart(read, names):
    found = read("".join(f"w(x,{name},0,{name})\nr(x,{name},0,{name})\n" for name in names))
    assert [{str(a.value) for a in one.accesses} for one in found] == [{name} for name in names]


def test_a_read_finds_the_write_of_its_fraction(read):
    assert read("w x 7.5\nr x 7.50\n") == read("w x 7.5\nr x 7.5\n")


@pytest.mark.parametrize(
    ("end", "value"),
    [
        (":ok :write 1,000", 1000),
        (":ok :write 1 000", 1000),
        (":fail :write 1 503", 1),
        (":ok :read 3 200", 3),
        (":ok\t:read\t3 200", 3200),
        (":ok :cas [1,200]", (1, 200)),
    ],
)
def test_a_log_does_not_drop_the_end_of_a_number(end, value):
    assert [one.value for one in jepsen_log.read(Source("log", f"0 {end}")).events] == [value]


@pytest.mark.parametrize("word", ["7.0", "+7", "07", "7e0"])
def test_a_log_reads_the_number_of_a_process(word):
    assert jepsen_log.read(Source("log", f"{word} :ok :read 1")).events[0].process == 7


def test_a_log_refuses_a_decimal_comma(read):
    with pytest.raises(Mistakes, match="several numbers"):
        read("0 :invoke :read nil\n0 :ok :read 7,5\n")


@pytest.mark.parametrize(
    "names", [("1", "1.0", "1.1"), ("1.0", "1.00", "1.01"), ("1100", "1_100", "1_99")]
)
def test_composite_keys_and_ids_stay_apart(read, names):
    found = read("".join(f"w({name},7,{name},{name})\n" for name in names))
    assert tuple(str(one.accesses[0].key) for one in found) == names
    assert len({one.session for one in found}) == len(names)


def test_quoted_processes_stay_apart():
    text = "".join(f'"{name}" :invoke :read nil\n' for name in ("1", "1.0", "1e0"))
    assert [one.process for one in jepsen_log.read(Source("log", text)).events] == [1, "1.0", "1e0"]
