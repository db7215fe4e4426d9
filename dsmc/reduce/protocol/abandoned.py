"""Merges abandoned requests, which differ only in a number to which no client awaits a reply.

Example: calls 1 to n of a client have timed out. Any subset of their requests may still be in flight,
which gives 2^n states. If they all get the number 1, only their count matters, which gives n + 1.

A client has *abandoned* a number once every reply to it with that number is dead. Each step ends by
replacing such numbers by the lowest abandoned one of the same client. That is a bisimulation, if:

1. the server only echoes the number (see `echoes`);
2. no test for a dead message, and no other renumbering, uses the server's copy (`_is_store_free`);
3. an abandoned number stays abandoned (`_stays_abandoned`);
4. whether a request is dead does not depend on which abandoned number it has (`_dies_alike`);
5. where equal requests merge, none is sent with an abandoned number (`_is_never_resent`).

The argument is in docs/design/protocol-reductions.md, "Abandoned requests".
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import chain

from dsmc.base.frozen import Frozen, replace
from dsmc.base.source import NOWHERE
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.build import conj, fields_of, implies, narrowed, quantify, ranging
from dsmc.ir.channels import Send, build_sweep, classify_write
from dsmc.ir.names import own
from dsmc.ir.simplify import simplify, simplify_block
from dsmc.ir.traversal import list_assignments
from dsmc.reduce.dead import followed_by
from dsmc.reduce.declined import Remedy
from dsmc.reduce.protocol.echoes import Echo, ReplyField, Store
from dsmc.reduce.protocol.formulas import SOME, count_combinations, loop_over, unbound
from dsmc.reduce.protocol.network import Network, Route, Step
from dsmc.reduce.protocol.step_proofs import is_stable
from dsmc.smt.abstraction import Prover

#: The other parts of a reply that decide whether it is dead may have this many values together.
_MAX_VALUES = 64
#: How many of the lowest numbers of a wide type are tried. Each thread of a client may still await one.
_LOWEST_TRIED = 8
#: The free names of `Abandoned.condition`.
_CLIENT = own("abandoned.client")
_NUMBER = own("abandoned.number")


class Abandoned(Frozen):
    """An echoed number, and a stable condition on a client and a number that makes its replies dead."""

    echo: Echo
    condition: x.Expr
    #: The variables that the condition reads, and those that store the number.
    variables: frozenset[str]

    def holds_for(self, client: x.Expr, number: x.Expr) -> x.Expr:
        """Return the condition that a client has abandoned a number."""
        client = narrowed(client, self.echo.request.sender)
        return x.substitute(self.condition, {_CLIENT: client, _NUMBER: number})


def find_abandoned(
    network: Network, prover: Prover, echoes: Iterable[Echo], dead: Mapping[Route, x.Expr]
) -> Iterator[Abandoned]:
    """Yield the fields that number requests, and whose values can be merged once no reply is awaited.

    `echoes` are the fields that a server only copies into its replies. `dead` has, for each kind of
    message, the condition that it can never have an effect again. A client has *abandoned* a number once
    all replies with it are dead. For a field that fails a condition, the reason is recorded for the
    report.
    """
    variables_in_use = network.reads(*dead.values())
    for echo in echoes:
        store_names = echo.store.names if echo.store else set()
        # The number is abandoned once every kind of reply that repeats it is dead.
        all_dead_tests = [
            _build_all_dead_test(reply, dead.get(reply.route, x.FALSE), echo.number.type)
            for reply in echo.replies
        ]
        variables = frozenset(store_names | network.reads(*all_dead_tests))
        abandoned = Abandoned(echo, conj(*all_dead_tests), variables)

        handlers = network.deliveries(echo.replies[0].route)
        span = handlers[0].action.origin.span if handlers else NOWHERE
        if x.FALSE in all_dead_tests:
            echo.decline("is not known to make a reply dead", span, Remedy.FRESH_NUMBER)
        elif not _is_store_free(echo, variables_in_use):
            echo.decline("is stored in a variable that another reduction uses", span, Remedy.NONE)
        elif not _stays_abandoned(network, prover, abandoned):
            echo.decline("may be awaited again", span, Remedy.FRESH_NUMBER)
        elif not _dies_alike(prover, abandoned, dead.get(echo.request, x.FALSE)):
            echo.decline("decides whether the request itself is dead", span, Remedy.NONE)
        elif not _is_never_resent(network, prover, abandoned):
            echo.decline("may be sent again once it is abandoned", span, Remedy.NONE)
        else:
            variables_in_use |= store_names
            yield abandoned


def _build_all_dead_test(reply: ReplyField, is_dead: x.Expr, number_type: t.Type) -> x.Expr:
    """Return the condition that a client has abandoned a request number: every reply with it is dead.

    `is_dead` says when one reply can never have an effect again. The result quantifies over the reply's
    other parts, and has the free names `_CLIENT` and `_NUMBER`. It is false if the number does not
    matter, has another type than in the request, or the quantifier would be costly.
    """
    used = unbound(is_dead)
    if reply.number.name not in used or reply.number.type != number_type:
        return x.FALSE

    server, client, *fields = reply.route.locals
    other_parts = [part for part in (server, *fields) if part != reply.number and part.name in used]
    if count_combinations(other_parts) > _MAX_VALUES:
        return x.FALSE

    # Build `forall other_parts: is_dead`, so that only the client and the number stay free.
    new_names = {client.name: _CLIENT, reply.number.name: _NUMBER}
    params = []
    for index, part in enumerate(other_parts):
        bound = x.Local(own(f"abandoned.other{index}"), part.type)
        new_names[part.name] = bound.name
        params.append(ranging(bound))
    return simplify(quantify(x.Quantifier.FORALL, params, x.renamed(is_dead, new_names)))


def _is_store_free(echo: Echo, variables_in_use: set[str]) -> bool:
    """Return whether the server's copy of a request number can be renumbered without side effects.

    It cannot if its variable is in use: a test for dead messages reads it, or another renumbering writes it.
    """
    return echo.store is None or variables_in_use.isdisjoint(echo.store.names)


def _stays_abandoned(network: Network, prover: Prover, abandoned: Abandoned) -> bool:
    """Return whether a request number whose replies a client ignores is ignored after every step too.

    This needs a proof of its own. The one that the replies are dead may have made assumptions about the
    messages in flight (see `decisions`).
    """
    return is_stable(network, prover, abandoned.condition)


def _dies_alike(prover: Prover, abandoned: Abandoned, is_request_dead: x.Expr) -> bool:
    """Return whether a request that is dead with one abandoned number is dead with any other.

    A number is *abandoned* once its client awaits no reply to it. A request is *dead*, and is discarded,
    if it can have no effect. If that depended on the number, renumbering could discard a live request.
    """
    client = abandoned.echo.request.sender_local
    number = abandoned.echo.number
    other = x.Local(own("abandoned.other"), number.type)

    both_abandoned = (abandoned.holds_for(client, number), abandoned.holds_for(client, other))
    is_dead_with_other = x.substitute(is_request_dead, {number.name: other})
    return prover.proves(implies(conj(*both_abandoned, is_request_dead), is_dead_with_other))


def _is_never_resent(network: Network, prover: Prover, abandoned: Abandoned) -> bool:
    """Return whether no request with an abandoned number is sent where it may merge with an equal one.

    Some channels keep only one of two equal messages. Renumbering changes which requests are equal, and
    so could change whether such a send adds a message.
    """
    request = abandoned.echo.request
    field_index = request.field_locals.index(abandoned.echo.number)
    # Renumbering ends a step, so it has touched only the numbers that were abandoned before this one.
    abandoned_before = replace(abandoned, condition=x.before(abandoned.condition))

    def list_claims(step: Step) -> Iterator[tuple[s.Statement, x.Expr]]:
        """Yield each merging send of the request, with the claim that its number is not abandoned."""
        for statement in s.walk(step.body):
            if not isinstance(statement, s.If):
                continue  # a send that may merge is an `if`
            message = network.sent_by(statement)
            if message and message.channel == request.channel:
                number = message.fields[field_index]
                yield statement, x.negation(abandoned_before.holds_for(message.sender, number))

    return all(prover.proves_within(step.block, list_claims(step)) for step in network.steps)


# ---------------------------------------------------------------- merging


def merge_abandoned(system: y.System, found: Sequence[Abandoned]) -> tuple[y.System, s.Block]:
    """Make the steps of a system give all abandoned requests of a client the same number.

    A request is *abandoned* if no reply to it can have an effect, so its number no longer matters. Return
    the new system, and the code that renumbers, which is needed to map its runs back to the original.
    """
    renumberings = [_build_renumbering(abandoned) for abandoned in found]

    def append_renumbering(body: s.Block) -> s.Block:
        needed: list[s.Statement] = []
        for abandoned, code in zip(found, renumberings, strict=True):
            if _may_abandon(abandoned, body):
                needed += code
        return followed_by(body, *needed)

    actions = tuple(
        replace(action, body=append_renumbering(action.body)) for action in system.actions
    )
    merged = replace(system, init=append_renumbering(system.init), actions=actions)
    return merged, tuple(chain.from_iterable(renumberings))


def _may_abandon(abandoned: Abandoned, body: s.Block) -> bool:
    """Return whether a step must end by renumbering the requests to which no client awaits a reply.

    It must if it sends a request, or writes a variable that stores a number or says which are awaited.
    """
    request_channel = abandoned.echo.request.channel.name
    for assignment in list_assignments(body):
        if isinstance(classify_write(assignment, {request_channel}), Send):
            return True
    return not abandoned.variables.isdisjoint(s.assigned(body))


def _build_renumbering(abandoned: Abandoned) -> s.Block:
    """Return code that replaces the abandoned numbers, in flight and at the server."""
    code = [_renumber_requests(abandoned)]
    if abandoned.echo.store:
        code.append(_renumber_store(abandoned, abandoned.echo.store))
    return simplify_block(tuple(code))


def _renumber_requests(abandoned: Abandoned) -> s.Statement:
    """Return code that replaces the abandoned numbers in the requests that are in flight.

    A number is abandoned once its client awaits no reply to it. Each gets the client's lowest such number.
    """
    echo = abandoned.echo
    channel = echo.request.channel
    request = x.Local(own("abandoned.request"), echo.request.element)

    parts = list(fields_of(request))
    client = parts[0]
    old_number = parts[echo.position]
    new_number = _build_representative(abandoned, client, old_number)
    parts[echo.position] = new_number
    renumbered = x.Make(request.type, tuple(parts))

    # Testing first saves rebuilding a bag that does not change.
    each_request = (x.Binder(request.name, request.type, channel, x.TRUE),)
    changes = x.negation(x.equal(old_number, new_number))
    any_changes = x.Fold(x.Quantifier.EXISTS, each_request, changes, t.BOOL)
    sweep = build_sweep(s.Place(channel), request, kept=x.TRUE, image=renumbered)
    return s.If(any_changes, (sweep,))


def _renumber_store(abandoned: Abandoned, store: Store) -> s.Statement:
    """Return code that renumbers the abandoned requests which a server has saved to answer later.

    A number is abandoned once its client awaits no reply to it. `store` has the variables that hold each
    saved number and its client.
    """
    # The store may be a nested map. Make one loop variable for each level of keys.
    keys: list[x.Local] = []
    map_type = store.numbers.type
    while isinstance(map_type, t.Map):
        keys.append(x.Local(own(f"abandoned.key{len(keys)}"), map_type.key))
        map_type = map_type.value
    entry = s.Place(store.numbers, tuple(map(s.Key, keys)))

    client_role = abandoned.echo.request.sender
    # The senders are stored unless the client is the only node of its role.
    client = s.Place(store.senders, entry.path).value if store.senders else x.Lit(0, client_role)

    has_client: x.Expr = x.TRUE
    if isinstance(client.type, t.Option):
        has_client = x.IsCase(client, SOME)
        client = x.Field(client, SOME, 0, client_role)

    renumber = s.Assign(entry, _build_representative(abandoned, client, entry.value))
    return loop_over(keys, s.If(has_client, (renumber,)))


def _build_representative(abandoned: Abandoned, client: x.Expr, number: x.Expr) -> x.Expr:
    """Return `if the number is abandoned then the client's lowest abandoned number else the number`.

    A number is abandoned once no reply with it can have an effect. Giving all of these one value merges
    the states that differ only in which requests timed out.
    """
    type_ = number.type
    if isinstance(type_, t.Int) and type_.high - type_.low >= t.MAX_DENSE:
        # The type is too wide to search. Any abandoned number will do, so only its ends are tried.
        tried = (*range(type_.low, type_.low + _LOWEST_TRIED), type_.high)
        # Build `if abandoned(0) then 0 else if abandoned(1) then 1 … else number`, from the end.
        lowest = number
        for value in reversed(tried):
            constant = x.Lit(value, type_)
            lowest = x.Cond(abandoned.holds_for(client, constant), constant, lowest, type_)
    else:
        candidate = x.Local(own("abandoned.lowest"), type_)
        binder = x.Binder(candidate.name, type_, x.whole(type_), x.TRUE)
        lowest = x.Fold(
            x.Quantifier.CHOOSE, (binder,), abandoned.holds_for(client, candidate), type_
        )
    return x.Cond(abandoned.holds_for(client, number), lowest, number, type_)
