"""Binders: what a quantifier, a fold, an action or a `for` goes through."""

from __future__ import annotations

from dsmc.base.frozen import replace
from dsmc.frontend.syntax import ast
from dsmc.frontend.typecheck import expressions, sparse_sets
from dsmc.frontend.typecheck.conversion import POISON, convert
from dsmc.frontend.typecheck.expressions import names, partial_maps, types
from dsmc.frontend.typecheck.scope import Env, Scope
from dsmc.ir import expr as x
from dsmc.ir import types as t
from dsmc.ir.system import Param
from dsmc.ir.types import Type
from dsmc.ir.width import can_choose_symbolically, make_domain


def bind(
    scope: Scope,
    written: tuple[ast.Binder, ...],
    condition: ast.Expr | None,
    env: Env,
    *,
    allows_wide: bool = False,
) -> tuple[tuple[x.Binder, ...], Env]:
    """Typed binders, and the environment in which their names are bound. See `domain` for `allows_wide`."""
    binders: list[x.Binder] = []
    for i, binder in enumerate(written):
        last = condition if i == len(written) - 1 else None
        outer = env  # the domain does not see the names that range over it
        for j, ident in enumerate(binder.names):
            of_domain = domain(scope, binder.domain, outer, allows_wide=allows_wide)
            element = _element(of_domain.type)
            name = scope.fresh(ident.text)
            env = env.bind(ident.text, x.Local(name, element))
            wheres = [binder.where, last] if j == len(binder.names) - 1 else []
            where = x.conjunction(
                [expressions.truth(scope, w, env, "the condition") for w in wheres if w]
            )
            binders.append(x.Binder(name, element, of_domain, where).at(ident.span))
    return tuple(binders), env


#: What makes a collection of the same kind.
_FOLDS = {t.Set: x.Quantifier.SET, t.Seq: x.Quantifier.SEQ, t.Bag: x.Quantifier.BAG}


def narrowed(scope: Scope, binder: x.Binder) -> x.Expr:
    """What a binder goes through, without what its condition leaves out. Its own name is bound elsewhere."""
    of = binder.domain.type
    if binder.where == x.TRUE or type(of) not in _FOLDS:
        return binder.domain
    element = x.Local(scope.fresh(binder.name), binder.type)
    where = x.substitute(binder.where, {binder.name: element})
    kept = replace(binder, name=element.name, where=where)
    return x.Fold(_FOLDS[type(of)], (kept,), element, of).at(binder.domain.span)


def _element(of: Type) -> Type:
    return of.of if isinstance(of, t.Set | t.Seq | t.Bag) else t.UNKNOWN


def domain(
    scope: Scope,
    written: ast.Expr,
    env: Env,
    hint: Type | None = None,
    *,
    allows_wide: bool = False,
) -> x.Expr:
    """What can be gone through: a set, a sequence or a bag; a type stands for all its values.

    A type may be wide where it is not enumerated: in a choice, and in a test of membership.
    """
    found = _all_of_type(scope, written, env, allows_wide)
    if found is None:
        found = sparse_sets.unwrap(expressions.infer(scope, written, env, hint))
    match found.type:
        case t.Set() | t.Seq() | t.Bag() | t.Unknown():
            return found
        case t.Map() if t.is_partial(found.type):
            return partial_maps.list_keys(scope, found)
        case t.Map(key):
            scope.problems.add(
                "D312",
                written.span,
                "cannot iterate over a map",
                help=f"iterate over its key type: `{t.show(key)}`, or use a `partial_map`",
            )
        case _:
            scope.problems.add(
                "D312",
                written.span,
                f"cannot iterate over `{t.show(found.type)}`",
                help="use a set, a sequence, a bag, a range `a..b` or a type",
            )
    return POISON


def _find_type(scope: Scope, written: ast.Expr, env: Env) -> Type | None:
    """Return the type that a domain spells, or None if it is a value. In a tuple, a range is a type too."""
    match written:
        case ast.GenericType():
            return types.resolve(scope, written)
        case ast.Name(ident):
            return names.find_type(scope, ident, env)
        case ast.TupleValue(items):
            parts = []
            for item in items:
                is_range = isinstance(item, ast.Interval)
                part = types.resolve(scope, item) if is_range else _find_type(scope, item, env)
                if part is None or isinstance(part, t.Unknown):
                    return part
                parts.append(part)
            return t.Tuple(tuple(parts))
    return None


def _all_of_type(scope: Scope, written: ast.Expr, env: Env, allows_wide: bool) -> x.Expr | None:
    of = _find_type(scope, written, env)
    if of is None:
        return None
    if isinstance(of, t.Unknown):
        return POISON
    values = t.size(of)
    if allows_wide and can_choose_symbolically(of):
        return make_domain(of).at(written.span)
    if values is None or values > t.MAX_DOMAIN:
        many = "no bound" if values is None else f"{values} values"
        scope.problems.add(
            "D306",
            written.span,
            f"cannot iterate over `{t.show(of)}`: it has {many}",
            help="use a smaller type, or go through a collection of the values that occur",
        )
        return POISON
    return x.whole(of).at(written.span)


def parameters(
    scope: Scope, binders: tuple[ast.Binder, ...], env: Env
) -> tuple[tuple[Param, ...], Env]:
    """The parameters of an action or a law."""
    bound, inner = bind(scope, binders, None, env, allows_wide=True)
    return tuple(Param(b.name, b.type, b.domain, b.where).at(b.span) for b in bound), inner


def check_node_set(scope: Scope, written: ast.Expr, env: Env, default: Type) -> x.Expr:
    """The set of the nodes in a collection. `{}` has elements of the type `default`."""
    nodes = domain(scope, written, env)
    match nodes.type:
        case t.Unknown() | t.Set(t.Role() | t.NodeId()):
            return nodes
        case t.Set(t.Empty()):
            return convert(scope, nodes, t.Set(default), written.span)
        case t.Seq(t.Role() | t.NodeId() as of) | t.Bag(t.Role() | t.NodeId() as of):
            one = x.Local(scope.fresh("node"), of)
            return x.Fold(
                x.Quantifier.SET, (x.Binder(one.name, of, nodes, x.TRUE),), one, t.Set(of)
            )
    message = f"expected a set of nodes, found `{t.show(nodes.type)}`"
    scope.problems.add("D301", written.span, message)
    return POISON


def check_nodes(scope: Scope, written: ast.Expr, env: Env) -> x.Expr:
    """A node, an optional node or a set of nodes, as a set."""
    e = expressions.infer(scope, written, env)
    match e.type:
        case t.Unknown() | t.Set(t.Role() | t.NodeId()):
            return e
        case t.Role() | t.NodeId():
            return x.Make(t.Set(e.type), (e,))
        case t.Option(t.Role() | t.NodeId() as of):
            one = x.Local(scope.fresh("node"), of)
            binder = x.Binder(one.name, of, x.whole(of), x.equal(e, x.Make(e.type, (one,), 1)))
            return x.Fold(x.Quantifier.SET, (binder,), one, t.Set(of))
    message = f"expected a node, an optional node or a set of nodes, found `{t.show(e.type)}`"
    scope.problems.add("D301", written.span, message)
    return POISON
