"""`refines`: published verdicts, agreement with brute force, counterexamples and misuse."""

import json
import shutil
from unittest import mock

import pytest

from dsmc.analyses.learning import Learning
from dsmc.analyses.prove import prove
from dsmc.base.diagnostics import Mistakes
from dsmc.checker.api import Options, check, check_program, load, program_of
from dsmc.checker.cache.store import cache
from dsmc.engine.outcome import Limits
from dsmc.frontend.project import Overrides
from dsmc.reduce.plan import NO_REDUCTIONS, Reductions
from dsmc.traces.page.trace_view import view_trace
from tests.support.common import ROOT, is_many_profile
from tests.support.name_errors import is_corrected
from tests.support.refinements import draw_pair, find_shortest_violation

DATA = ROOT / "tests/data/refinement"
VOTING = """of "voting.dsm" { const B = PROPOSERS; type Value = Proposer
    votes = [a: a.votes for a in Acceptor]"""
PROMISED = VOTING + "; promised = [a: a.promised for a in Acceptor] }"
CHOSEN = """of "consensus.dsm" { chosen = {v for v in Value if exists b in 1..B:
    count(a for a in Acceptor if Vote(b, v) in votes[a]) > A div 2} }"""
DETECTED = """of "termination.dsm" {
    detected = token == 0 and token_color == white and color[0] == white and not active[0] }"""
SWAP = "\naction swap when messages.len == 2 { messages := [messages[1], messages[0]] }"
COMMIT = """of "tcommit.dsm" { const N = 2; type RM = Participant
    rm_state = [p: p.state for p in Participant] }"""
#: The concrete spec, its constants and faults, the declaration, and the length of the counterexample.
VERDICTS = [
    ("two_phase", (), None, 'of "tcommit.dsm" {}', None),
    ("tcommit", (), None, 'of "two_phase.dsm" { hide tm_state, tm_prepared, sent }', None),
    ("two_phase", ("N=7",), None, 'of "tcommit_asymmetric.dsm" { const N = N }', 22),
    ("paxos", (), None, PROMISED, None),
    ("paxos", (), None, VOTING + "; hide promised }", None),
    ("paxos", ("VERSION=own_value",), None, PROMISED, 6),
    ("paxos", ("VERSION=breaks_promises",), None, PROMISED, 4),
    ("voting", (), None, CHOSEN, None),
    ("ewd840", (), None, DETECTED, None),
    ("alternating_bit", (), None, 'of "ab.dsm" {}', None),
    ("alternating_bit", (), None, 'of "ab.dsm" {}' + SWAP, 9),
    ("late", (), None, 'of "early.dsm" { hide z }', None),
    ("forgetful_commit", (), None, COMMIT, None),
    ("forgetful_commit", (), "restart Coordinator at most 1", COMMIT, 8),
]
REDUCED = Reductions(after=0)


@pytest.fixture
def write(tmp_path):
    """Return a function that writes `concrete.dsm` and `abstract.dsm`, and loads the first."""

    def write(concrete, abstract="", constants=(), faults=None):
        (tmp_path / "abstract.dsm").write_text(abstract)
        (tmp_path / "concrete.dsm").write_text(concrete)
        return load(tmp_path / "concrete.dsm", Overrides(constants, faults))[0]

    return write


def decide(job, **options):
    options = Options(threads=1, compiler="tcc", **options)
    report = check_program(job, program_of(job), options)
    return next(result for result in report.results if result.name == "spec")


def refine(write, concrete, abstract, mapping="", **options):
    job = write(
        f'{concrete}\nrefines spec of "abstract.dsm" {{ {mapping} }}', f"spec abstract\n{abstract}"
    )
    return decide(job, **options)


def expect(result, steps):
    assert (result.word, result.steps) == ("holds" if steps is None else "violated", steps)


@pytest.mark.not_in_ci(but=["ewd840", "late", "restart Coordinator at most 1", "voting"])
@pytest.mark.parametrize(("spec", "constants", "faults", "declaration", "steps"), VERDICTS)
def test_known_verdicts(write, tmp_path, spec, constants, faults, declaration, steps):
    for name in ("two_phase", "tcommit", "paxos", "ewd840", "alternating_bit", "forgetful_commit"):
        shutil.copy(ROOT / f"specs/{name}.dsm", tmp_path)
    shutil.copytree(DATA, tmp_path, dirs_exist_ok=True)
    job = write(f'import "{spec}.dsm"\nrefines spec {declaration}', "", constants, faults)
    (result,) = check(job, Options(properties=("spec",), threads=1)).results
    expect(result, steps)
    assert ("safety refinement" in result.note) == (steps is None)


@pytest.mark.not_in_ci(but=["0", "1", "2", "3", "4"])
@pytest.mark.parametrize("seed", range(1_000 if is_many_profile() else 36))
def test_random_pairs_agree_with_brute_force(write, seed):
    pair = draw_pair(seed)
    steps, job = (
        find_shortest_violation(pair),
        write(pair.concrete + pair.declaration, pair.abstract),
    )
    expect(decide(job, engine="python", reductions=NO_REDUCTIONS), steps)
    for engine in ("python", "c"):
        expect(decide(job, engine=engine, reductions=REDUCED), steps)


COUNTER = "var x: 0..3 = 0\naction up when x < 3 { x += 1 }\n"
SECRET = "var h: bool = false\naction flip { h := not h }\n"
#: Each case is checked with nothing hidden, and with a hidden variable that has no effect.
either_way = pytest.mark.parametrize(("extra", "hide"), [("", ""), (SECRET, "hide h;")])


@either_way
@pytest.mark.parametrize("engine", ["python", "c"])
@pytest.mark.parametrize(
    ("concrete", "mapping", "steps", "reason"),
    [
        ("var x: 0..3 in 0..1", "", 0, "x: 0 → 1"),
        ("var x: 0..3 = 0\naction jump when x < 2 { x += x + 1 }", "", 2, "two abstract steps"),
        ("var x: 0..4 = 0\naction up when x < 4 { x += 1 }", "", 4, "4 is not in 0..3"),
        ("var y: 0..7 = 7", "x = y", 0, "7 is not in 0..3"),
        ("var y: 0..7 = 0\naction up when y < 7 { y += 1 }", "x = y div 2", None, ""),
    ],
)
def test_initial_states_stuttering_and_ranges(
    write, extra, hide, engine, concrete, mapping, steps, reason
):
    result = refine(write, concrete, COUNTER + extra, hide + mapping, engine=engine)
    expect(result, steps)
    assert steps is None or reason in result.trace.render()


@pytest.mark.parametrize("engine", ["python", "c"])
@pytest.mark.parametrize("start", ["= 0", "in 0..1"])
def test_a_mapping_that_is_undefined_at_the_start_cuts_off_no_run(spec, engine, start):
    path = spec(
        f"var y: 0..2 {start}\naction up when y < 2 {{ y += 1 }}\ninvariant small {{ y < 2 }}\n"
        'invariant natural { y >= 0 }\nrefines r of "zero.dsm" { x = 1 div y - 1 div y }'
    )
    path.with_name("zero.dsm").write_text("var x: 0..3 = 0")
    (job,) = load(path)
    report = check(job, Options(engine=engine, threads=1))
    words = {result.name: result.word for result in report.results}
    assert words == {"small": "violated", "natural": "holds", "r": "violated"}
    assert "the mapping gives `x` no valid value" in report.result("r").trace.render()


def test_selected_range_errors_include_those_of_a_mapping(spec):
    path = spec(
        "var y: 0..1 = 1\naction down when y > 0 { y -= 1 }\n"
        'refines r of "one.dsm" { x = 1 div y; hide z }'
    )
    path.with_name("one.dsm").write_text("var x: 0..3 = 1\nvar z: bool")
    (job,) = load(path)
    (result,) = check(job, Options(properties=("no_range_error",))).results
    assert (result.name, result.word, result.steps) == ("no_range_error", "violated", 1)


@either_way
@pytest.mark.parametrize("last", [1, 2, 3])
def test_only_symmetries_of_both_specs_are_used(write, extra, hide, last):
    concrete = "var n: 0..3\nrole R[3] { var done: bool; action go when not done { done := true; n += 1 } }"
    abstract = concrete.replace("not done", f"not done and (self != R.{last} or n < 2)")
    concrete = f"role Other {{}}\n{concrete}"
    expect(refine(write, concrete, f"{abstract}\n{extra}", hide, reductions=REDUCED), 3)


@either_way
def test_a_crash_that_only_the_mapping_sees(write, extra, hide):
    concrete = """message M
    role A { volatile n: 0..3 = 0; action go when n == 0 { n := 1 } }
    role B { start { send M to self }; on M { skip } }
    faults { crash A }"""
    expect(refine(write, concrete, COUNTER + extra, hide + "x = A.1.n", reductions=REDUCED), 2)


@either_way
def test_types_match_by_name(write, extra, hide):
    abstract = """enum State { idle, busy, done }
    record Job { state: State, tries: 0..1 }
    var jobs: seq<Job, 1> = []
    var phase: State = idle
    action add when jobs == [] { jobs += Job(busy, 0); phase := done }
    """
    concrete = """enum State { waiting, idle }
    enum Work { done, busy }
    record Task { tries: 0..2, secret: bool, state: Work }
    var jobs: seq<Task, 2> = []
    var s: State = idle
    action add when jobs.len < LIMIT { jobs += Task(0, true, busy); s := waiting }
    """
    mapping = hide + "phase = match s { waiting => done, idle => idle }"
    for limit, steps in (("1", None), ("2", 2)):
        expect(refine(write, concrete.replace("LIMIT", limit), abstract + extra, mapping), steps)


WATCHER = """role A[2] { var last: option<Node> = none; var asked: map<Node, bool>; var all: set<Node> = {}
  action see(n in Node) when n in SEEN { last := some(n); asked[n] := true; all += n } }
"""


@either_way
@pytest.mark.parametrize(
    ("before", "after", "seen", "steps", "engine"),
    [
        ("role B[2] {}\n", "", "B", None, "c"),
        ("role B[2] {}\n", "", "A", 1, "python"),
        ("", "role B[2] {}\nrole C {}", "B", None, "python"),
        ("", "role B[2] {}\nrole C {}", "C", 1, "c"),
        ("role C {}\n", "role B[2] {}", "C", 1, "python"),
    ],
)
def test_nodes_match_by_role(write, extra, hide, before, after, seen, steps, engine):
    abstract = WATCHER.replace("SEEN", "B") + "role B[2] {}\n" + extra
    concrete = before + WATCHER.replace("SEEN", seen) + after
    result = refine(write, concrete, abstract, hide, engine=engine, reductions=REDUCED)
    expect(result, steps)
    assert seen != "C" or "no valid value" in result.trace.render()


@pytest.mark.parametrize(("mapping", "steps"), [("", 1), ("type A = B; type B = A", None)])
@pytest.mark.parametrize("of", ["Node", "B"])
def test_a_node_follows_the_type_lines(write, of, mapping, steps):
    spec = "role A[2] {{}}\nrole B[2] {{}}\nvar last: option<{}>\naction see(n in {}) {{ last := some(n) }}"
    expect(refine(write, spec.format(of, "B"), spec.format("Node", "A"), mapping), steps)


@pytest.mark.parametrize(
    ("constant", "test"),
    [
        ("C = A.WHO", "self == C"),
        ("C = {A.WHO}", "self in C"),
        ("C: A = A.WHO", "self == C"),
        ("C: set<Node> = {A.WHO}", "self in C"),
        ("C = (A.WHO, {fast})", "(self, {fast}) == C"),
    ],
)
def test_a_constant_names_the_same_node_in_both_specs(write, constant, test):
    spec = f"const {constant}\nrole A[2] {{ var x: bool; action go when {test} {{ x := true }} }}\n"
    abstract = "enum Mode { fast, slow }\n" + spec.replace("WHO", "1")
    concrete = "enum Mode { slow, fast }\nrole Z {}\n" + spec.replace("WHO", "2")
    expect(refine(write, concrete, abstract, "const C = C"), None)
    value = constant.rpartition("=")[2].replace("WHO", "1")
    expect(refine(write, concrete, abstract, f"const C = {value}"), 1)


def test_an_abstract_protocol_hides_its_network(write):
    abstract = """message M
    role R[2] { var got: bool = false; var sent: bool = false
      action go when not sent { sent := true; broadcast M to others }
      on M { got := true } }"""
    concrete = "role R[2] { var got: bool = false; action go { got := not got or KEEP } }"
    expect(refine(write, concrete.replace("KEEP", "true"), abstract, "hide R.sent"), None)
    expect(refine(write, concrete.replace("KEEP", "false"), abstract, "hide R.sent"), 2)


def test_a_range_error_of_the_abstract_spec_is_not_blamed_on_the_step(write):
    queue = "var q: seq<bool, 1> = []\naction push when ROOM { q += true }\naction pop { q := [] }"
    trace = refine(write, queue.replace("ROOM", "q == []"), queue.replace("ROOM", "true")).trace
    assert trace.headline.endswith("because the abstract spec has a range error")
    assert "`push` of abstract has a range error" in trace.render()


def test_too_many_hidden_states_give_unknown(write, monkeypatch):
    monkeypatch.setattr("dsmc.backends.tracking.MOST_STATES", 20)
    abstract = COUNTER + "var log: seq<bool> = []\naction grow { log += true }\n"
    result = refine(write, COUNTER, abstract, "hide log")
    assert result.word == "unknown"
    assert "more than 20 abstract states" in result.note
    expect(refine(write, COUNTER, abstract + "explore while log.len < 3", "hide log"), None)


def test_a_constant_mapping_is_vacuous(write):
    assert "never changes" in refine(write, COUNTER, COUNTER, "x = 0").vacuity.text


def test_the_solver_checks_initial_states_and_steps(write):
    for concrete, steps in (
        (COUNTER, None),
        (COUNTER.replace("= 0", "in 0..1"), 0),
        (COUNTER + "action reset { x := 0 }", 2),
    ):
        job = write(concrete + '\nrefines spec of "abstract.dsm" {}', COUNTER)
        expect(prove(job).results[0], steps)


def test_every_format_shows_the_abstract_run(write):
    abstract = COUNTER.replace("x < 3", "h and x < 1") + SECRET
    trace = refine(write, COUNTER, abstract, "hide h").trace
    steps = [step["abstract"] for step in json.loads(trace.render("json"))["steps"]]
    assert [step["state"]["x"] for step in steps] == ["0", "1", "2"]
    assert [step["actions"] for step in steps] == [["flip"], ["up"], []]
    assert [step["allowed"] for step in steps] == [True, True, False]
    assert "  `x < 1` is false: `x` is 1" in trace.reasons
    assert "abstract takes up" in trace.render("mermaid")
    outputs = [*map(trace.render, ("text", "svg", "dot")), json.dumps(view_trace(trace))]
    for output in outputs:
        assert all(text in output for text in ("abstract takes up", "h = true", "would make it"))


@either_way
def test_the_cache_notices_a_change_in_the_abstract_file(write, tmp_path, monkeypatch, extra, hide):
    monkeypatch.setenv("DSMC_CACHE", str(tmp_path / "cache"))
    concrete = f'{COUNTER}refines spec of "abstract.dsm" {{ {hide} }}'
    specs = (COUNTER, COUNTER, COUNTER.replace("< 3", "< 2"))
    reports = [check(write(concrete, spec + extra), cache=cache()) for spec in specs]
    assert [(r.results[0].word, r.cached) for r in reports] == [
        ("holds", False),
        ("holds", True),
        ("violated", False),
    ]


@either_way
def test_a_checkpoint_notices_a_change_in_the_abstract_file(write, tmp_path, extra, hide):
    counter = COUNTER.replace("3", "99")
    concrete = f'{counter}refines spec of "abstract.dsm" {{ {hide} }}'
    saved = {"checkpoint": str(tmp_path / "saved"), "engine": "c"}
    assert decide(write(concrete, counter + extra), limits=Limits(10), **saved).word == "unknown"
    with pytest.raises(Mistakes, match="D709"):
        decide(write(concrete, counter.replace("< 99", "< 2") + extra), resume=True, **saved)
    expect(decide(write(concrete, counter + extra), resume=True, **saved), None)


def test_a_counterexample_to_induction_begins_anywhere(write):
    concrete = "var x: 0..9\naction up when x < 8 { x += if x == 5 then 1 else 2 }\n"
    job = write(concrete + 'refines spec of "abstract.dsm" {}', "var x: 0..9\naction up { x += 2 }")
    with (
        mock.patch("dsmc.analyses.induction.guess_candidates", return_value=([], 0)),
        mock.patch("dsmc.analyses.prove.learn", return_value=Learning()),
    ):
        result = prove(job, most=1).results[0]
    assert result.word == "unknown"
    assert "  x: 5 → 6" in result.trace.reasons


@pytest.mark.parametrize(
    ("concrete", "abstract", "mapping", "code"),
    [
        (COUNTER, 'model m of "concrete.dsm" {}', "", "D610"),
        (COUNTER, COUNTER, "hide x", "D610"),
        (COUNTER, COUNTER + 'refines back of "concrete.dsm" {}', "", "D611"),
        (COUNTER, COUNTER + SECRET, "", "D612"),
        (COUNTER, COUNTER + "const K: bool", "", "D612"),
        (COUNTER, COUNTER, "x = 1; hide x", "D613"),
        (COUNTER, COUNTER, "x = true", "D614"),
        ("var x: bool", COUNTER, "", "D614"),
        ("symbols S[2]\nvar m: map<S, bool>", "symbols T[2]\nvar m: map<T, bool>", "", "D614"),
        ("var m: (bool, bool)", "var m: (bool, bool, bool)", "", "D614"),
        (
            COUNTER + "role P[2] {}",
            COUNTER + "symbols S[2]\nrole R[2] {}\nconst K = R.1",
            "type S = P; type R = P; const K = P.1",
            "D614",
        ),
        (
            COUNTER + "role R {}\nrole S {}\nconst K: Node = S.1",
            COUNTER + "role R {}\nrole T {}\nconst K: Node = R.1",
            "",
            "D615",
        ),
        (COUNTER, COUNTER, "x = x + 4", "D615"),
        ("message A\nvar s: set<message>", "message B\nvar s: set<message>", "", "D615"),
        (
            "message A\nvar m: map<message, bool>",
            "message A; message B\nvar m: map<message, bool>",
            "",
            "D615",
        ),
        ("enum E { a, b }\nvar e: E", "enum E { a }\nvar e: E", "", "D615"),
        ("symbols S[2]\nvar s: set<S>", "symbols S[3]\nvar s: set<S>", "", "D616"),
        (COUNTER, COUNTER + "role R[2] {}", "type R = 0..1", "D616"),
        (COUNTER, COUNTER, "y = 1", "D201"),
        (COUNTER, COUNTER, "const N = 1", "D201"),
        (COUNTER, COUNTER, "x = old(x)", "D601"),
        (COUNTER, COUNTER + "const K: 0..1 = 0", "const K = true", "D301"),
        (COUNTER, "var x: 0..3 = y", "", "D201"),
        (COUNTER, "var x: 0..3 = ", "", "D102"),
        (COUNTER + "invariant spec { true }", COUNTER, "", "D202"),
    ],
)
def test_misuse_has_a_code(write, concrete, abstract, mapping, code):
    with pytest.raises(Mistakes) as raised:
        refine(write, concrete, abstract, mapping)
    assert {problem.code for problem in raised.value.diagnostics} == {code}


def test_a_missing_file_is_reported_at_its_name(write):
    with pytest.raises(Mistakes) as raised:
        write(COUNTER + 'refines spec of "abstrct.dsm" {}')
    (problem,) = raised.value.diagnostics
    assert (problem.code, problem.span.text) == ("D701", '"abstrct.dsm"')


# ---------------------------------------------------------------- messages

ASKS = """message Ask; message Answer(ok: bool); message Busy
role Client {{ var answer: option<bool> = none; var spare: 0..3 = 0; {client}
  on Answer(ok) {{ answer := some(ok) }}
  on Busy {{ spare := 1 }} }}
role Server {{ on Ask {{ {server} }} }}
"""
ONCE = "on start { send Ask to Server }"
RESENDS = "timeout resend when answer == none { send Ask to Server }"
AGREES = ASKS.format(client=ONCE, server="reply Answer(true)")
REFUSES = ASKS.format(client=ONCE, server="reply Answer(false)")


@pytest.mark.parametrize("network", ["", "network fifo", "faults { duplicate; lose }"])
@pytest.mark.parametrize(
    ("reply", "shown"), [("Answer(false)", "Answer(ok: false)"), ("Busy", "Busy")]
)
def test_a_mismatch_names_the_message_that_is_missing(write, network, reply, shown):
    concrete = ASKS.format(client=ONCE, server=f"reply {reply}")
    reasons = refine(write, concrete, AGREES + network).trace.reasons
    (missing,) = (line for line in reasons if "would make it" in line)
    assert missing.endswith(f"but {shown} from Server to Client is not in flight")
    heading = reasons.index("abstract can have only these messages in flight to Client:")
    assert reasons[heading + 1] == "  Answer(ok: true) from Server to Client"


def test_a_message_behind_another_is_not_called_missing(write):
    both = ASKS.format(client=ONCE, server="reply Answer(true); reply Answer(false)")
    text = refine(write, REFUSES, both + "network fifo").trace.render()
    assert "Answer(ok: false) from Server to Client cannot arrive next" in text


def test_a_missing_message_may_have_a_wide_field(write):
    spec = """message Put(n: 0..1000000)
    role A { on start { send Put(AMOUNT) to B } }
    role B { var n: 0..1000000 = 0; on Put(m) { n := m } }"""
    result = refine(write, spec.replace("AMOUNT", "777777"), spec.replace("AMOUNT", "5"))
    assert "Put(n: 777777) from A to B is not in flight" in result.trace.render()


@pytest.mark.parametrize("form", ["text", "svg"])
def test_a_trace_shows_an_abstract_variable_only_where_it_changes(write, form):
    text = refine(write, REFUSES, AGREES).trace.render(form)
    assert text.count("Client.spare =") == 1
    assert text.count("Client.answer =") == 2


@pytest.mark.parametrize("network", ["", "network fifo\n"])
def test_the_advice_for_an_abstract_spec_that_resends_works(write, network):
    abstract = network + ASKS.format(client=RESENDS, server="reply Answer(true)")
    result = refine(write, AGREES, abstract)
    assert result.word == "unknown"
    assert "`Ask` in flight" in result.note
    assert "map more variables" not in result.note

    assert "`explore while network.len <= N`" in result.note
    remedies = ["explore while network.len <= 3"]
    assert ("`duplicate`" in result.note) == (not network)
    if not network:
        remedies.append("faults { duplicate }")
    for remedy in remedies:
        expect(refine(write, AGREES, abstract + remedy), None)
        expect(refine(write, REFUSES, abstract + remedy), 3)


def test_no_bound_is_advised_that_unlimited_duplication_rules_out(write):
    abstract = ASKS.format(client=RESENDS, server="reply Answer(true)") + "faults { duplicate Ask }"
    note = refine(write, AGREES, abstract).note
    assert "any number of `Answer` in flight" in note
    assert "explore while" not in note


@pytest.mark.parametrize(
    ("client", "more"),
    [
        (RESENDS, "explore while network.len <= 5"),
        (RESENDS, "faults { duplicate; lose at most 2 }"),
    ],
)
def test_bounded_messages_are_not_taken_for_a_pile(write, monkeypatch, client, more):
    monkeypatch.setattr("dsmc.backends.tracking._STATES_PER_LOOK", 2)
    abstract = ASKS.format(client=client, server="reply Answer(true)") + more
    expect(refine(write, AGREES, abstract), None)


SENDS = """type Any = message
role Client {{ var sent: set<message> = {{}}
  action ask(m in Any) when {test} and m not in sent {{ sent += m }} }}
"""
SHARED = "enum Op { get, put(v: 0..1) }\nmessage Ask(op: Op); message Stop\n"
#: The same declarations in another order, with private ones among them.
PRIVATE = "enum Op { put(v: 0..1), get }\nmessage Log(n: 0..2); message Stop; message Ask(op: Op)\n"


@pytest.mark.parametrize(
    ("constant", "test"),
    [
        ("C = Stop", "m == C"),
        ("C = {Ask(put(1)), Stop}", "m in C"),
        ("C: set<message> = {Ask(get)}", "m in C"),
        ("C = [Stop, Ask(get)]", "m == C[1]"),
        ("C = (some(Stop), 1)", "(some(m), 1) == C"),
        ("C = put(1)", "m == Ask(C)"),
        ("C = [m: m == Stop for m in Any]", "C[m]"),
    ],
)
def test_a_constant_holds_the_same_messages_in_both_specs(write, constant, test):
    spec = f"const {constant}\n{SENDS.format(test=test)}"
    expect(refine(write, PRIVATE + spec, SHARED + spec), None)
    other = SENDS.format(test="m == Ask(put(0))")
    expect(refine(write, f"{PRIVATE}const {constant}\n{other}", SHARED + spec), 1)


TELLS = """role Sender {{ start {{ send {} to Receiver }} }}
role Other {{ var is_on: bool = false; action tell when is_on {{ send B to Receiver }} }}
role Receiver {{ var x: 0..2 = 0; on A {{ x := 1 }}; on B {{ x := 2 }} }}
"""


@pytest.mark.parametrize(("value", "steps"), [("A", 1), ("B", None)])
def test_an_abstract_spec_sends_the_message_that_its_constant_names(write, value, steps):
    """Each spec numbers its messages, so the concrete `A` has the number of the abstract `B`."""
    abstract = "message A; message B; const M = A\n" + TELLS.format("M")
    concrete = "message B; message A\n" + TELLS.format("B")
    expect(refine(write, concrete, abstract, f"const M = {value}"), steps)


def test_an_abstract_spec_cannot_send_a_message_from_a_concrete_record(write):
    abstract = "message A; message B; const M = A\n" + TELLS.format("M.content")
    concrete = "message B; message A; record Box { content: message }\n" + TELLS.format("B")
    with pytest.raises(Mistakes, match="found one of the spec that refines it"):
        refine(write, concrete, abstract, "const M = Box(A)")


def test_a_constant_needs_only_the_members_that_it_holds(write):
    spec = "const C = {fast}\nvar x: bool\naction go when fast in C { x := true }\n"
    expect(refine(write, spec + "enum Mode { own, fast }", spec + "enum Mode { fast }"), None)


def test_a_constant_cannot_hold_a_private_message(write):
    with pytest.raises(Mistakes, match="D615") as raised:
        refine(
            write, f"{PRIVATE}{COUNTER}const C = {{Log(1)}}", f"{SHARED}{COUNTER}const C = {{Stop}}"
        )
    assert "has no `Log`" in raised.value.diagnostics[0].message


@either_way
@pytest.mark.parametrize("engine", ["python", "c"])
def test_a_set_of_messages_is_mapped_by_name(write, extra, hide, engine):
    # The first abstract message must not stand in for a private one.
    abstract = SHARED + SENDS.format(test="m in {Ask(get), Stop}") + extra
    for sent, steps in (("Ask(get)", None), ("Ask(put(0))", 1), ("Log(0)", 1)):
        concrete = PRIVATE + SENDS.format(test=f"m in {{Stop, {sent}}}")
        result = refine(write, concrete, abstract, hide, engine=engine, reductions=REDUCED)
        expect(result, steps)
    assert "the mapping gives a message that abstract does not declare" in result.trace.reasons


@pytest.mark.parametrize(("sent", "steps"), [("Stop", None), ("Ask(get)", 1)])
def test_a_map_with_messages_as_keys_is_mapped_by_name(write, sent, steps):
    spec = "var n: map<message, 0..1>\naction tell {{ n[{}] := 1 }}"
    expect(refine(write, PRIVATE + spec.format(sent), SHARED + spec.format("Stop")), steps)


@pytest.mark.parametrize(("value", "was_wrong"), [("A", True), ("1", False)])
def test_an_older_proof_with_a_message_constant_is_not_reused(spec, tmp_path, value, was_wrong):
    text = f"message A\nconst M = {value}\nvar x: bool = false\naction go {{ x := M == M }}\n"
    (tmp_path / "abstract.dsm").write_text(text)
    path = spec(f'{text}refines r of "abstract.dsm" {{ }}')
    assert is_corrected(path, "same-number") == was_wrong


KEYED = """message M(n: Node)
{roles}
var x: partial_map<{key}, bool> = {{}}
action go {{ x[{entry}] := true }}
"""
SWAP = "type A = B; type B = A"


@pytest.mark.parametrize(
    ("key", "entry"),
    [("(Node, bool)", "({}, true)"), ("option<message>", "some(M({}))"), ("message", "M({})")],
)
@pytest.mark.parametrize(("node", "steps"), [("A", 1), ("B", None)])
def test_the_nodes_inside_a_key_follow_their_roles(write, key, entry, node, steps):
    roles = "role A { }; role B { }"
    abstract = KEYED.format(roles=roles, key=key, entry=entry.format("A"))
    concrete = KEYED.format(roles=roles, key=key, entry=entry.format(node))
    expect(refine(write, concrete, abstract, SWAP), steps)


@pytest.mark.parametrize(("node", "steps"), [("A", None), ("B", 1)])
def test_the_order_of_roles_does_not_matter_to_a_key(write, node, steps):
    abstract = KEYED.format(roles="role A { }; role B { }", key="message", entry="M(A)")
    concrete = KEYED.format(roles="role B { }; role A { }", key="message", entry=f"M({node})")
    expect(refine(write, concrete, abstract), steps)


def test_no_entry_of_a_shared_message_is_dropped(write):
    text = "message M(n: 0..{0})\nvar x: partial_map<message, bool> = {{}}\n"
    text += "action go {{ x[M({0})] := true }}\n"
    with pytest.raises(Mistakes, match="do not have the same keys"):
        refine(write, text.format(2), text.format(1))


def test_a_constant_must_fit_its_abstract_capacity(write):
    rest = "var x: bool = false\naction go { x := true }\n"
    abstract = f"message P; const K: seq<message, 1> = [P]\n{rest}"
    with pytest.raises(Mistakes, match="cannot set the constant `K`"):
        refine(write, f"message Z; message P\n{rest}", abstract, "const K = [P, P]")
