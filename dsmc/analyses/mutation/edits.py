"""Applies a mutation to the syntax tree, so that a mutant means what the edited text would mean.

The type checker inlines functions into properties, evaluates constants and omits range checks that the types
make unnecessary. An edit of the checked program would miss all of that. Every node keeps its span, by which
the assertions of a mutant are matched with the original's.
"""

from __future__ import annotations

from dsmc.analyses.mutation.rules import SWAPPED, Edit, Mutation
from dsmc.base.frozen import Node, replace
from dsmc.base.source import Span
from dsmc.frontend.project import Job
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.trees import replace_nodes

_STATEMENTS = (ast.Assign, ast.CallStatement, ast.Send, ast.Broadcast, ast.Reply, ast.Sync)
_ONE = ast.Number(1)


def apply_mutation(job: Job, mutation: Mutation) -> Job:
    """Return the job with the mutation in its spec."""
    return replace(job, files=replace_nodes(job.files, lambda node: edit_node(node, mutation)))


def edit_node(node: Node, mutation: Mutation) -> Node | None:
    """Return what a mutation makes of a node of the syntax tree, or None if it is not the site."""
    site = mutation.span
    if node.span != site:
        return _remove_bound(node, site) if mutation.edit is Edit.REMOVE_CONDITION else None
    match mutation.edit, node:
        case Edit.SWAP_COMPARISON, ast.Binary(_, op) if op in SWAPPED:
            return replace(node, op=SWAPPED[op])
        case Edit.LOWER_MAJORITY, ast.Call():
            return ast.Binary(node, "-", _ONE).at(site)
        case Edit.LOWER_THRESHOLD, ast.Count():
            return replace(node, is_lowered=True)
        case Edit.ALLOW_MISSING_NODE, ast.Binary(some, "==", whole):
            # `some == whole` becomes `(whole minus some).len <= 1`.
            difference = ast.Binary(whole, "minus", some).at(site)
            missing = ast.Member(difference, ast.Ident("len")).at(site)
            return ast.Binary(missing, "<=", _ONE).at(site)
        case Edit.ALLOW_EXCEPTION, ast.Quantified("forall", binders, body):
            # The body may be false for one value.
            exceptions = ast.Comprehension(binders, ast.Negated(body).at(body.span))
            count = ast.Fold(ast.Name(ast.Ident("count")), _ONE, exceptions).at(site)
            return ast.Binary(count, "<=", _ONE).at(site)
        case Edit.REMOVE_STATEMENT, _ if isinstance(node, _STATEMENTS):
            return ast.Skip().at(site)
        case Edit.REMOVE_CONDITION, _ if not isinstance(node, ast.Ident | ast.Pattern):
            return ast.Truth(True).at(site)
    return None


def _remove_bound(node: Node, site: Span) -> Node | None:
    """Return `x in low..high` without the bound at a site. Each bound is a conjunct of its own."""
    match node:
        case ast.Binary(value, "in", ast.Interval(low, high)):
            if site == low.span:
                return ast.Binary(value, "<=", high).at(node.span)
            if site == high.span:
                return ast.Binary(low, "<=", value).at(node.span)
    return None
