"""A client that is written as several waiting actions has several sessions, and dsmc says so."""

import pytest

#: A write goes to the server, and a read returns a copy that is never updated.
STALE = """message Put
message Done
history h: register<0..1> = 0
role Server { on Put { reply Done } }
role Client {
  var phase: 0..3 = 0
  proc exchange() { send Put to Server; receive { Done {} } }
  proc write() { begin h.write(1); exchange(); end h.write; phase += 1 }
  proc read(v: 0..1) { begin h.read; exchange(); end h.read -> v; phase += 1 }
  CODE
}
"""
SPLIT = "action a when phase == 0 { write() }\naction b when phase == 1 { read(0) }"


def write(code, guarantee="read_your_writes"):
    return STALE.replace("CODE", code) + f"guarantee {guarantee}(h)\n" * bool(guarantee)


def list_codes(report):
    return [one.code for one in report.warnings]


def test_one_process_is_one_session(checked):
    report = checked(write("process { write(); read(0) }"))
    assert (report.result("read_your_writes").word, list_codes(report)) == ("violated", [])


@pytest.mark.parametrize(
    ("guarantee", "is_whole", "codes"),
    [
        ("read_your_writes", True, ["D853"]),
        ("monotonic_reads", True, []),
        ("monotonic_writes", True, []),
        ("writes_follow_reads", True, []),
        ("pram", False, ["D853"]),
        ("causal", False, ["D853"]),
        ("causal_memory", False, ["D853"]),
        ("causal_convergent", False, ["D853"]),
        ("sequential", False, ["D853"]),
    ],
)
def test_a_guarantee_is_vacuous_if_no_session_has_two_operations(
    checked, guarantee, is_whole, codes
):
    report = checked(write(SPLIT, guarantee))
    result = report.result(guarantee)
    assert (result.word, result.vacuity.whole, list_codes(report)) == ("holds", is_whole, codes)
    assert "one `process`" in result.vacuity.text


@pytest.mark.parametrize(
    ("code", "codes"),
    [
        (
            "action a when phase == 0 { write(); read(1) }\naction b when phase == 2 { read(0) }",
            ["D853"],
        ),
        ("process { write(); read(1) }\ntimeout b when phase == 2 { read(0) }", ["D853"]),
        ("on start { write(); read(1) }\nprocess { await phase == 2; read(0) }", ["D853"]),
        ("action a when phase == 0 { write(); read(1) }\naction b when phase == 2 { read(1) }", []),
        ("process a { write(); read(1) }\nprocess b { await phase == 2; read(0) }", []),
    ],
)
def test_a_split_client_gets_a_warning_if_that_hides_a_violation(checked, code, codes):
    report = checked(write(code))
    result = report.result("read_your_writes")
    assert (result.word, result.vacuity, list_codes(report)) == ("holds", None, codes)


@pytest.mark.parametrize(("value", "codes"), [("0", ["D853"]), ("if 0 in asked then 1 else 0", [])])
def test_operations_that_may_overlap_are_compared_where_they_do_not(checked, value, codes):
    code = f"""var asked: set<0..1>
    action a when 0 not in asked {{ asked += 0; write() }}
    action b when 1 not in asked {{ asked += 1; begin h.read; exchange(); end h.read -> {value} }}"""
    assert list_codes(checked(write(code, "sequential").replace("proc read", "#"))) == codes


def test_a_restarted_client_has_a_new_session(checked):
    code = "stable begun: bool\nprocess { if begun { read(0) } else { write(); begun := true } }"
    assert checked(write(code), "restart Client at most 1").result("read_your_writes").vacuity.whole


@pytest.mark.parametrize(
    "other", ["", "role Other { process { tx[self].begin; tx[self].commit } }\n"]
)
def test_transactions_have_sessions_too(checked, other):
    report = checked(
        other
        + """history tx: transactions<0..0, 0..1> = 0
    role Client {
      var phase: 0..2 = 0
      action a { await phase == 0; tx.begin; tx.write(0, 1); tx.commit; phase := 1 }
      action b { await phase == 1; tx.begin; tx.read(0, 0); tx.commit; phase := 2 }
    }
    guarantee serializable(tx)"""
    )
    assert (report.result("serializable").word, list_codes(report)) == ("holds", ["D853"])


@pytest.mark.parametrize("command", ["classify", "cap"])
def test_an_analysis_doubts_guarantees_that_the_spec_does_not_declare(run_dsmc, spec, command):
    path = spec(
        write(SPLIT, "")
        .replace("role Server", "role Server[2]")
        .replace("to Server", "to Server.1")
    )
    result = run_dsmc(command, path, "--threads", "1")
    assert result.exit_code == 2
    assert "error[D853]" in result.output

    path.write_text(path.read_text().replace("begin h.read", "allow D853 begin h.read"))
    output = run_dsmc(command, path, "--threads", "1").output
    assert "D853" not in output
    assert command == "cap" or "sequential (in part vacuously)" in output
