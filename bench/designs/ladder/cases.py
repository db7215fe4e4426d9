"""The instances that the ladder measures."""

from __future__ import annotations

import re
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from tempfile import TemporaryDirectory

from bench import ROOT
from bench.peers.spin import Promela
from dsmc import load
from dsmc.checker.details import read_configuration

#: The protocols that are shipped as examples: the spec, and the constants of the instance to measure.
_SHIPPED = {
    "abd": ("quorum_register", "const N = 5"),
    "causal_broadcast": ("causal_peers", "const N = 4"),
    "paxos": ("async_paxos", "const PROPOSERS = 3; const ACCEPTORS = 5"),
    "raft": ("async_raft", "const TERMS = 3; const ENTRIES = 2"),
    "saga": ("concurrent_sagas", "const SAGAS = 3; const STEPS = 5"),
    "two_phase_commit": ("polling_commit", "const N = 6"),
}
#: The spec of each protocol. Those that are not shipped contain the models `small` and `target`.
SPECS = {name: ROOT / "specs" / f"{stem}.dsm" for name, (stem, _) in _SHIPPED.items()}
SPECS |= {path.stem: path for path in Path(__file__).parent.glob("specs/*.dsm")}
DESIGNS = Path(__file__).parent / "designs"
#: Whole protocols with a bug each, the ladder's protocols in other styles, liveness properties,
#: protocols that were written without regard to the reductions, and specs without roles.
PRODUCTION = Path(__file__).parent / "production"
_SYNOD = ROOT / "bench/mechanisms/reductions/synod.dsm"
SHIPPED = ROOT / "specs"
#: The benchmark fails unless these protocols are decided within one budget.
REQUIRED = ("raft", "paxos", "abd", "pbft")

_SPIN_SIZES = {
    "raft": [{"TERMS": t, "ENTRIES": e} for t, e in ((2, 1), (2, 2), (3, 1))],
    "paxos": [{"PROPOSERS": p, "ACCEPTORS": a} for p, a in ((2, 3), (2, 4), (2, 5), (3, 3))],
    "abd": [{"N": n, "CLIENTS": c} for n, c in ((3, 2), (4, 2), (5, 2), (3, 3))],
}
#: The Promela models have no faults, and a `faults` block that no model uses is an error.
_SPIN_REMOVED = {"abd": "faults { crash Replica at most F }"}


@dataclass(frozen=True)
class Case:
    """A model of a spec. `body` defines a model that the file lacks, and the text `removed` is deleted."""

    name: str
    spec: Path
    model: str = "variant"
    body: str = ""
    removed: str = ""
    required: bool = False
    promela: Promela | None = None
    #: The only property to check, if any.
    selected: str = ""

    @property
    def is_headline(self) -> bool:
        """Whether its verdict belongs on the main page of results."""
        return self.name.startswith(("protocol", "larger", "production"))

    def write(self, folder: Path) -> Path:
        """Write the spec to check into a folder, and return its path."""
        text = self.spec.read_text(encoding="utf-8").replace(self.removed, "")
        home = self.spec.parent.resolve().as_posix()
        text = re.sub(r'\nimport "(?!std/)', lambda match: f"{match[0]}{home}/", text)
        if self.body:
            text += f"model {self.model} {{ {self.body} }}\n"
        path = folder / self.spec.name
        path.write_text(text, encoding="utf-8")
        return path

    def describe_size(self) -> str:
        """Return the numeric constants that belong to no component, and the faults."""
        with TemporaryDirectory(prefix="bench-") as folder:
            (job,) = (job for job in load(self.write(Path(folder))) if job.name == self.model)
        found = read_configuration(job)
        own_constants = [(name, value) for name, value in found.constants if "." not in name]
        numbers = ", ".join(f"{name}={value}" for name, value in own_constants if value.isdigit())
        return "; ".join(filter(None, [numbers, *found.faults]))


_LARGER = (
    Case("larger pbft", SPECS["pbft"], body="const N = 7; const F = 2; expect all hold"),
    Case(
        "larger abd",
        SPECS["abd"],
        body="const N = 5; const CLIENTS = 3; expect all hold",
    ),
    Case(
        "larger raft figure 8",
        SPECS["raft"],
        body="const TERMS = 4; expect same_order violated",
        removed="log[n - 1] == term and ",
    ),
)


def _make_case(group: str, protocol: str, model: str, *, required: bool = False) -> Case:
    body = ""
    if protocol in _SHIPPED:
        constants = f"{_SHIPPED[protocol][1]}; " if model == "target" else ""
        body = f"{constants}expect all hold"
    return Case(f"{group} {protocol}", SPECS[protocol], model, body, required=required)


_FAILOVERS = "const ELECTIONS = 3; const RECORDS = 3"
#: Models of shipped specs that are too slow for the test suite: spec, name and body.
_STUDIES = (
    ("redlock", "broken", "const DELAYED_RESTART = false; expect exclusive violated"),
    ("redlock", "fixed", "expect all hold"),
    (
        "kafka_truncation",
        "kip101",
        f"{_FAILOVERS}; const RULE = kip101; expect no_divergence violated",
    ),
    ("kafka_truncation", "kip279", f"{_FAILOVERS}; expect all hold"),
    ("etcd_read_index", "broken", "const WAITS = false; expect linearizable violated"),
    ("etcd_read_index", "fixed", "expect all hold"),
)


def list_verdict_cases(*, quick: bool) -> Iterator[Case]:
    """Yield the models to decide with default options."""
    for protocol in sorted(SPECS):
        if quick:
            yield _make_case("small", protocol, "small")
        else:
            yield _make_case("protocol", protocol, "target", required=protocol in REQUIRED)
    if not quick:
        for spec in sorted(DESIGNS.glob("*.dsm")):
            yield from (
                Case(f"design {spec.stem} {job.name}", spec, job.name) for job in load(spec)
            )
        for stem, name, body in _STUDIES:
            yield Case(f"study {stem} {name}", SHIPPED / f"{stem}.dsm", body=body)
        yield from _LARGER
        yield from _list_production_cases()


_RESTARTS = "faults { restart Replica at most RESTARTS }"
#: The whole protocols that are shipped as examples: the spec, its full size, and its bug.
_SHIPPED_PROTOCOLS = {
    "raft": (
        "full_raft",
        "const TERMS = 3; const ENTRIES = 2",
        "const TERMS = 4; const COMMIT_OLD_TERMS = true; explore until first violation;"
        " expect leader_complete violated",
    ),
    "multi_paxos": (
        "multi_paxos",
        "const BALLOTS = 3; const SLOTS = 2",
        "const BALLOTS = 3; const SLOTS = 2; const ACCEPT_PROMISES = false; expect agreement violated",
    ),
    "viewstamped": (
        "viewstamped",
        f"const VIEWS = 2; const OPS = 2; {_RESTARTS}",
        f"const DISKLESS = true; const RESTARTS = 2; {_RESTARTS}; expect same_order violated",
    ),
    "tendermint": (
        "tendermint",
        "const ROUNDS = 2",
        "const ROUNDS = 2; const LOCKS = false; expect agreement violated",
    ),
    "pbft_view_change": (
        "pbft_view_change",
        "const VIEWS = 2",
        "const VIEWS = 2; const SKIP_COMMIT = true; expect agreement violated",
    ),
}


def _list_production_cases() -> Iterator[Case]:
    groups = (
        ("production", "protocols", "target"),
        ("bug", "protocols", "bug"),
        ("style", "styles", "target"),
        ("liveness", "liveness", "target"),
        ("untuned", "untuned", "target"),
        ("untuned bug", "untuned", "bug"),
        ("core", "core", "target"),
    )
    for group, folder, model in groups:
        specs = (PRODUCTION / folder).glob("*.dsm")
        cases = [Case(f"{group} {spec.stem}", spec, model) for spec in specs]
        for name, (stem, target, bug) in (
            _SHIPPED_PROTOCOLS.items() if folder == "protocols" else ()
        ):
            body = bug if model == "bug" else f"{target}; expect all hold"
            cases.append(Case(f"{group} {name}", SHIPPED / f"{stem}.dsm", model, body))
        yield from sorted(cases, key=lambda case: case.name)
    yield Case("core synod", _SYNOD, body="const BALLOTS = 3; expect all hold")
    for stem in ("abd", "cap"):
        spec = PRODUCTION / "liveness" / f"{stem}.dsm"
        yield Case(f"liveness {stem}, safety alone", spec, "target", selected="linearizable")


def list_spin_cases(*, quick: bool) -> Iterator[Case]:
    """Yield the fault-free instances that also have a Promela model."""
    for protocol, sizes in _SPIN_SIZES.items():
        for size in sizes[:1] if quick else sizes:
            constants = [f"{name}={value}" for name, value in size.items()]
            estimate = 10**6 if size is sizes[0] else 5 * 10**7  # sizes SPIN's hash table
            yield Case(
                " ".join(["spin", protocol, *constants]),
                SPECS[protocol],
                body="".join(f"const {c}; " for c in constants) + "faults {}; expect all hold",
                removed=_SPIN_REMOVED.get(protocol, ""),
                promela=Promela(
                    f"{protocol}_channels", tuple(f"-D{c}" for c in constants), estimate
                ),
            )


def list_throughput_cases() -> Iterator[Case]:
    """Yield the models to search without reductions."""
    for protocol in sorted(SPECS):
        yield _make_case("throughput", protocol, "target")
