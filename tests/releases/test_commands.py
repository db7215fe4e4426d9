"""Programs and stored data from releases keep working.

Each `tests/data/release_*` holds client programs written against that release, files that it
wrote, and the commands that use them. Never regenerate them with a later version.
"""

import os
import re
import shutil
import subprocess
import sysconfig

import pytest

from tests.support.common import ROOT
from tests.support.warm import serve_commands

#: CI runs all commands of this release. Of earlier ones, it runs those that read stored data.
NEWEST = "release_641832e44"
#: The names of the commands that read stored data from outside the folder `stored/`.
STORED_DATA = re.compile("checkpoint|history|itf|log_|regression|scenario|stored")


def _accept(file, *lines):
    added = "".join(f"; expect {line}" for line in lines)
    return f"sed -i.old 's/expect all hold/&{added}/' {file}"


#: For a command that looks for dead code or vacuity beside a violation.
_KEEP_GOING = 'dsmc() { command dsmc "$@" --keep-going; }'
_ALLOW_DEAD_CODE = "sed -i.old -E 's/(warned|loose).dsm --/&no-strict --/' keys.json"
#: The saga of this spec never succeeds.
_ACCEPT_IDLE_SAGA = _accept(
    "loose.dsm", "all_or_compensated vacuous", "all_or_compensated_at_rest vacuous"
)
_NAME_SEQUENTIAL = "sed -i.old 's/history.jsonl --json/& -g all -g sequential/' keys.json"
#: Commands that run before a case which relied on a wrong result, so that it still tests its subject.
PREPARATIONS = {
    # After a violation, only a named `sequential` is searched for, and it alone has a witness here.
    ("release_08d4483a", "history_keys"): _NAME_SEQUENTIAL,
    ("release_246d402c", "history_keys"): _NAME_SEQUENTIAL,
    # These passed beside a violation in a log, an unfinished id, or code that fails after a restart.
    ("release_246d402c", "log_keys"): (
        """sed -i.old -E 's/(two_leaders.jsonl --json", "exit": )0/\\11/' keys.json"""
    ),
    ("release_cf67bfbe", "log_keys"): "sed -i.old 's/--skew 1s --json/--partial &/' keys.json",
    ("release_cf67bfbe", "log_ids"): 'dsmc() { command dsmc "${@/--complete/--partial}"; }',
    ("release_246d402c", "log_text_rules"): 'dsmc() { command dsmc "$@" --partial; }',
    ("release_246d402c", "client"): "sed -i.old 's/skew=skew,/& partial=True,/' client.py",
    ("release_fed9fd90", "client"): "sed -i.old 's/runs=15/faults=[], &/' client.py",
    ("release_c78c0539", "client"): "sed -i.old 's/skew=1)/skew=1, partial=True)/' client.py",
    ("release_cf67bfbe", "client"): "sed -i.old 's/skew=1)/skew=1, partial=True)/' client.py",
    # These passed beside a failure that no line expected, or relied on the order of a set.
    (
        "release_c78c0539",
        "topic",
    ): "sed -i.old 's/expect stored/expect once violated; &/' topic.dsm",
    ("release_cf67bfbe", "remote_calls"): (
        "sed -i.old '/^model no_retry/s/expect/expect pays violated; &/' calls.dsm"
    ),
    ("release_cf67bfbe", "database_isolation"): (
        "sed -i.old '/^model locks/s/expect/expect refused unreachable; &/' isolation.dsm"
    ),
    ("release_d6a2fc16", "on_commit"): (
        "sed -i.old '/^model cut/s/expect/expect mailed_once violated; &/' seats.dsm"
    ),
    ("release_d6a2fc16", "order_by_key"): (
        "sed -i.old '/^model unsorted/s/expect/expect total_order_per_key vacuous; &/' keyed.dsm"
    ),
    ("release_fed9fd90", "prove_stated"): "echo 'model main { expect idle vacuous }' >> purse.dsm",
    ("release_fe982d26", "client"): (
        "sed -i.old 's/^action visit.*/& allow D881/' scan.dsm; sed -i.old '/ASSUMPTION/d' client.py"
    ),
    # That release listed the clients of any database under `not_symmetric`. Now the keys of such an
    # entry appear only if the spec tells the clerks apart.
    ("release_c78c0539", "json_keys"): (
        "sed -i.old 's/late := true/late := self.index >= 0/' tables.dsm"
    ),
    # A report lists a doubt among its warnings only if the check also finds a violation.
    # A formula about the first state is no doubt any more, but an error.
    ("release_494818c6", "warnings_and_codes"): (
        "echo 'invariant fails { false }' >> marker.dsm;"
        """ python3() { command python3 "${@/'"D880", '/}"; }"""
    ),
    ("release_33818787", "outage_together"): (
        "! dsmc check power.dsm -m one_role --faults 'outage Primary, Backup at most 1'"
    ),
    # These passed beside a vacuous property or a violated reading, which a model must now accept.
    ("release_d6a2fc16", "vacuous_guarantee"): _accept("idle.dsm", "linearizable vacuous"),
    ("release_d6a2fc16", "vacuity_error"): _accept("idle.dsm", "linearizable vacuous"),
    ("release_d6a2fc16", "json_keys_check"): _accept("idle.dsm", "linearizable vacuous"),
    ("release_246d402c", "enabled"): _accept("enabled.dsm", "top_level vacuous"),
    ("release_246d402c", "new_report_keys"): (
        f"echo 'model m {{ expect running vacuous }}' >> warned.dsm; {_ALLOW_DEAD_CODE}"
    ),
    ("release_311e706a", "notation"): _accept("notation.dsm", "literals vacuous", "powers vacuous"),
    ("release_33818787", "transaction_events"): (
        "sed -i.old '/^model calm/s/ }/; expect serializable vacuous; expect durability vacuous }/'"
        " halves.dsm"
    ),
    ("release_494818c6", "excuses"): _accept("undecided.dsm", "atomicity excuses no_blocking"),
    ("release_33818787", "caveats"): "; ".join(
        [
            _accept("loose.dsm", "all_or_compensated excuses exactly_once", "calm vacuous"),
            _ACCEPT_IDLE_SAGA,
            _ALLOW_DEAD_CODE,
        ]
    ),
    # The run of a violated reading is now written beside the other traces of its model.
    ("release_33818787", "strict_in_ci"): (
        f"mkdir out && ln -s plain out/plain-excused && {_KEEP_GOING}"
    ),
    ("release_33818787", "suggested_lines"): f"{_ACCEPT_IDLE_SAGA}; {_KEEP_GOING}",
    # The changelog no longer lists the new options of old releases, so these look for an upgrade step.
    ("release_311e706a", "manual_and_codes"): 'grep() { command grep "${@/--watch/Apalache}"; }',
    ("release_fed9fd90", "examples_and_codes"): (
        'grep() { command grep "${@/--lemmas/python-sat}"; }'
    ),
    # A property that is vacuous in every model is unknown.
    ("release_d6a2fc16", "client"): (
        "sed -i.old 's/HOLDS and result.vacuity/UNKNOWN and result.vacuity/' client.py"
    ),
    # This client asserts twice that only a strict check fails on them.
    ("release_33818787", "client"): (
        f"{_ACCEPT_IDLE_SAGA}; sed -i.old '/^assert not report.unmet/d; /in alone.unmet/d' client.py;"
        " sed -i.old 's/threads=1)/threads=1, keep_going=True)/' client.py"
    ),
}
#: The upgrade steps of the changelog, for the specs of a release that need them.
UPGRADES = {
    "release_84564059": [
        "sed -i.old 's/tx.abort/tx.refuse/' booking.dsm",
        "sed -i.old 's/on start { send/on start { c.request; send/' notes.dsm",
    ],
    "release_fe982d26": ["echo 'servers Replica' >> group_commit.dsm"],
    "release_641832e44": [
        "sed -i.old 's/skew=0.05))/skew=0.05, partial=True))/' recordings.py",
        # The orders were vacuous, so a second message of the same sender and key follows the first.
        "grep question broadcasts.jsonl | sed s/question/reminder/ > more.jsonl",
        "cat more.jsonl >> broadcasts.jsonl",
    ],
    "release_cf67bfbe": [
        "sed -i.old 's/^    run(car)$/trip.begin; parallel[(self, 1)].begin; &/' sagas.dsm",
        "sed -i.old '/^model every_form/s/{/{ expect Chair.receive_timeout unused;/' forms.dsm",
    ],
    "release_246d402c": [
        "sed -i.old 's/trip.step(reserve)/trip.begin; &/' histories.dsm",
        "sed -i.old 's/on Grant(term)/on Grant(self.term)/' election.dsm",
        # Two copies of a file become two instances of a component.
        "sed -i.old 's/^spec counter/component Counter {/; s/^[vai][acn][rtv]/shared &/; s/shared inv/inv/'"
        " lib/counter.dsm; echo } >> lib/counter.dsm",
        """sed -i.old -E 's/^(import.*) as (east|west)/\\1; use \\2: Counter/' imports.dsm""",
        "echo 'role Host {}' >> imports.dsm",
    ],
    "release_33818787": [
        "sed -i.old 's/outage Primary, Backup at most 1/& separately/' power.dsm",
        "sed -i.old -E 's/s.self..step.(1|flight)/s.begin; &/' accepted.dsm loose.dsm trips.dsm",
        "sed -i.old 's/expect calm vacuous/&; expect all_or_compensated vacuous;"
        " expect all_or_compensated_at_rest vacuous/' accepted.dsm",
    ],
    "release_d6a2fc16": [
        "sed -i.old 's/process {/punctual &/' beat.dsm kilns.dsm spin.dsm timed_calls.dsm"
    ],
    "release_311e706a": ["sed -i.old 's/process {/punctual &/' idle.dsm"],
    "release_494818c6": [
        "sed -i.old 's/restart Disk at most 1 }/restart Disk at most 1 without torn writes }/' pages.dsm",
        "sed -i.old 's/s.self..step(1)/s.begin; &/' refunds.dsm",
        "sed -i.old 's/at_first {/& false until/' marker.dsm",
    ],
    "release_2e621c92": [
        "sed -i.old '/^faults/s/at most 1/& without torn writes/g' commit.dsm",
        "sed -i.old 's/orders.begin/s[self].begin; &/; s/end(true/&, {charge}/' charge.dsm",
    ],
}
#: The cases that assert only that a doubt or a violated reading lets a check pass.
RETIRED = {
    ("release_494818c6", "excuses_in_ci"),
    ("release_2e621c92", "rollback_warning"),
    ("release_d6a2fc16", "unmarked_ghost"),
    ("release_2e621c92", "spec_without_model"),
    ("release_fe982d26", "set_order"),
}


def list_cases():
    for release in sorted(ROOT.glob("tests/data/release_*")):
        for line in (release / "cases.tsv").read_text().splitlines()[1:]:
            name, command, *row = line.split("\t")
            if (release.name, name) in RETIRED:
                continue
            if preparation := PREPARATIONS.get((release.name, name)):
                command = f"{preparation} && {command}"
            command = "; ".join([*UPGRADES.get(release.name, ()), command])
            is_in_ci = release.name == NEWEST or "stored/" in command or STORED_DATA.search(name)
            marks = () if is_in_ci else pytest.mark.not_in_ci
            yield pytest.param(release, command, *row, id=f"{release.name}-{name}", marks=marks)


@pytest.fixture(scope="module")
def warm_folder():
    with serve_commands() as folder:
        yield folder


@pytest.mark.parametrize(("release", "command", "code", "pattern"), list(list_cases()))
def test_command(release, command, code, pattern, tmp_path, request):
    if "graph.py" in command and not shutil.which("dot"):  # that client runs `dot`
        pytest.skip("Graphviz is not installed")
    if "-- node " in command and not shutil.which("node"):
        pytest.skip("Node.js is not installed")
    path = os.pathsep.join([sysconfig.get_path("scripts"), os.environ["PATH"]])
    # The newest release tests the start of a process too, and `watch.py` sends signals.
    if release.name != NEWEST and "watch.py" not in command:
        path = os.pathsep.join([request.getfixturevalue("warm_folder"), path])
    done = subprocess.run(
        ["bash", "-c", command],
        cwd=shutil.copytree(release, tmp_path / "release"),
        env=os.environ | {"PATH": path, "DSMC_CACHE": str(tmp_path / "cache")},
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        check=False,
    )
    assert done.returncode == int(code), done.stdout
    assert re.search(pattern, done.stdout), done.stdout
