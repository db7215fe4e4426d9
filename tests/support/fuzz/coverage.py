"""Which constructs, faults and reductions exist, and which of them a spec or a report uses."""

from __future__ import annotations

import re

from dsmc.base.frozen import Node
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.trees import inside
from dsmc.ir.faults import FAULTS
from dsmc.ir.protocol import Detector, MessageDecl, NetworkKind
from dsmc.reduce.plan import SWITCHES
from tests.support.common import ROOT

#: Syntax that describes no behaviour: files, models, scenarios, and parts of the parser.
_NOT_PROTOCOL = """Broken ImportFile Model Expect Setting Scenario TakesAction TakesMessage TakesStep
    TakesFault TakesHeal TakesPartition Expects AnySteps""".split()
#: The grammar rules that choose a keyword, and the field of the syntax tree that holds it.
_KEYWORDS = {
    "storage": (ast.Variable, "storage"),
    "hook_name": (ast.Hook, "event"),
    "event_name": (ast.Event, "kind"),
    "formula_kind": (ast.Formula, "kind"),
    "quantifier": (ast.Quantified, "word"),
    "temporal_op": (ast.Temporal, "op"),
}
#: Reductions and abstractions that have no switch of their own, by the phrase that reports them.
_PHRASES = {
    "notifications": "notifications delivered",
    "postponed faults": "postponed",
    "liveness": "liveness:",
    "unordered network": "checked on the unordered network",
    "merged messages": "merges identical messages",
}
REDUCTIONS = (*SWITCHES, "smaller instances", "absent messages", *_PHRASES)


def list_constructs(exempt=_NOT_PROTOCOL):
    """Return everything that the generator must produce, from the syntax tree, grammar and tables."""
    classes = (of for of in vars(ast).values() if isinstance(of, type) and issubclass(of, Node))
    found = {of.__name__ for of in classes if of is not Node}.difference(exempt)
    grammar = (ROOT / "dsmc/frontend/syntax/grammar.lark").read_text()
    for rule in _KEYWORDS:
        choices = re.search(rf"^!{rule}:(.*(\n +\|.*)*)", grammar, re.MULTILINE)[1].split("|")
        found |= {" ".join([rule, *re.findall(r"\w+", choice.lower())]) for choice in choices}
    flags = [name for name, of in MessageDecl.__annotations__.items() if of == "bool"]
    found |= {f"message {option}" for option in (*flags, *(kind.value for kind in NetworkKind))}
    found |= {f"network {kind.value}" for kind in NetworkKind}
    found |= {f"detector {kind.value}" for kind in Detector}
    found |= {f"fault {name}" for name in FAULTS}
    found |= {
        f"fault modifier {word}" for form in FAULTS.values() for word in (*form.words, "when")
    }
    return found | {"fair action", "strong fair action"}


def find_constructs(job, *, imports=False):
    """Return the constructs in a spec, and perhaps in the files that it imports, except the prelude."""
    found = set()
    files = [one for one in job.files if not one.source.name.startswith("prelude")]
    for node in (node for one in files[0 if imports else -1 :] for node in inside(one.file)):
        found.add(type(node).__name__)
        found |= {
            f"{r} {getattr(node, f)}" for r, (of, f) in _KEYWORDS.items() if isinstance(node, of)
        }
        match node:
            case ast.Message(options=options):
                found |= {f"message {option.text}" for option in options}
            case ast.Network(kind):
                found.add(f"network {kind.text}")
            case ast.Detector(kind):
                found.add(f"detector {kind}")
            case ast.Action(fairness):
                found.add(f"{fairness} action")
            case ast.FaultClause():
                clause = f"{node.span.text} "
                name = max((name for name in FAULTS if clause.startswith(f"{name} ")), key=len)
                words = (word for word in (*FAULTS[name].words, "when") if f" {word} " in clause)
                found |= {f"fault {name}", *(f"fault modifier {word}" for word in words)}
    return found


def find_reductions(report):
    """Return the reductions that any attempt of a check used."""
    searches = [a.statistics for a in (report, *report.attempts) if a.statistics]
    said = "\n".join([*report.notes, *(search.reductions for search in searches)])
    found = {switch for search in searches for switch in search.applied}
    found |= {"quiescence" for a in report.attempts if a.variant.endswith("as quiescence")}
    found |= {"smaller instances" for a in report.attempts if a.reason == "smaller"}
    found |= {"absent messages" for a in report.attempts if a.leftover_messages}
    return found | {name for name, phrase in _PHRASES.items() if phrase in said}
