"""Which sends request an update of replicas if no `request` is recorded (reference/events.md, "Requests")."""

from functools import cache
from typing import Any, NamedTuple

from dsmc.frontend.syntax import ast
from tests.reference import messages, paths, scopes


class Send(NamedTuple):
    #: Identifies the statement among all inlined copies of its procedure.
    key: tuple
    role: Any
    #: The role of the receivers, or None if the statement does not name it.
    to: Any
    forms: frozenset
    message: paths.Value
    #: For each path to it: whether it has applied an update or received a message.
    has_acted: frozenset


class Summary:
    """What a routine sends, receives, applies, reads and changes."""

    def __init__(self, role, routine, recorder):
        self.role, self.routine, self.recorder = role, routine, recorder
        self.sends, self.applied, self.assigned = [], [], set()
        node, place = routine.node, paths.Place(routine.scope, role, {}, stored={})
        heads = [getattr(node, name, None) for name in ("pattern", "sender", "binders", "when")]
        place = place.bind_inputs(*heads[:3])
        self.reads = set(place.trace(*heads))
        self.arms = [(node, routine.scope)] if heads[0] else []
        paths.follow(node.body, place, frozenset([bool(self.arms)]), self.visit)

    def visit(self, node, place, has_acted):
        if not has_acted:  # constants turn it off
            return has_acted
        self.reads |= place.trace(*paths.list_inputs(node))
        self.assigned |= {paths.find_assigned(node, place)} - {None}
        if isinstance(node, ast.Send | ast.Broadcast | ast.Reply):
            message, to = place.describe(node.message), find_receivers(node, place)
            forms = frozenset([message.form] if message.form else place.scope.spec.messages)
            key = (id(self.routine.node), *place.calls, id(node))
            self.sends.append(Send(key, self.role, to, forms, message, has_acted))
        elif isinstance(node, ast.Receive):
            self.arms += [(arm, place.scope) for arm in node.arms if hasattr(arm, "pattern")]
            return frozenset([True])
        elif place.find_event(node, self.recorder) == "apply":
            self.applied.append(place.trace(*node.call.arguments))
            return frozenset([True])
        return has_acted

    def list_arms(self, send):
        """Return the handlers and arms that may take a message."""
        arms = self.arms if send.to in (None, self.role) else ()
        return [arm for arm, scope in arms if messages.find_form(arm, scope) in send.forms]


def find_receivers(node, place):
    to = getattr(node, "to", None)
    if isinstance(to, ast.OwnNode | ast.OtherNodes):
        return place.role
    found = to and place.scope.resolve(getattr(to, "of", to))
    return found if isinstance(found, scopes.Role) else None


class Design:
    """The routines of a spec, as they concern one history."""

    def __init__(self, recorder):
        roles = recorder.spec.roles
        self.all = [Summary(role, one, recorder) for role in roles for one in role.routines]
        self.relevant = [one for one in self.all if one.applied]
        self.state = set().union(*(one.assigned for one in self.relevant))
        self.autonomous = {one.role for one in self.relevant if not one.arms}
        for affected in self.relevant:
            self.relevant += [
                other
                for other in self.all
                if other not in self.relevant
                if other.assigned & affected.reads or any(map(affected.list_arms, other.sends))
            ]

    def list_requests(self, *, with_periodic):
        return [
            send
            for one in self.all
            if is_initiative(one.routine) and (with_periodic or not is_periodic(one.routine))
            for send in one.sends
            if False in send.has_acted and self.leads_to_update(send)
            if (one.applied and True not in send.has_acted) or not self.passes_on_state(send)
        ]

    def leads_to_update(self, send):
        return any(one.list_arms(send) for one in self.relevant)

    def passes_on_state(self, send):
        receivers = [one for one in self.relevant if one.list_arms(send)]
        is_state = bool(send.message.sources & self.state)
        return is_state and not any(self.answers_with_update(one, send) for one in receivers)

    def answers_with_update(self, receiver, send):
        answers = [a for a in receiver.sends if a.forms != send.forms and self.leads_to_update(a)]
        carriers = set()
        for arm in receiver.list_arms(send) if send.message.form else ():
            given = send.message.form.fields.name_arguments(arm.pattern.arguments)
            for name, sources in zip(
                send.message.form.fields.names, send.message.fields, strict=True
            ):
                carriers |= scopes.list_names(given.get(name)) if sources & self.state else set()
        only_merges = all(
            send.role in self.autonomous and (not sources or sources & carriers)
            for sources in receiver.applied
        )
        return any(not (only_merges and answer.message.sources & self.state) for answer in answers)


def is_periodic(routine):
    fairness = getattr(routine.node, "fairness", None)
    return isinstance(routine.node, ast.Timeout) or fairness in ("fair", "strong fair")


def is_initiative(routine):
    if isinstance(routine.node, ast.Hook):
        return routine.node.event == "start"
    return isinstance(routine.node, ast.Action | ast.Timeout | ast.Process | ast.StartCode)


@cache
def list_requests(recorder):
    """Map the role and the key of each send that may request an update to its `Send`."""
    if recorder.list_nodes("request"):
        return {}
    design = Design(recorder)
    sends = design.list_requests(with_periodic=False)
    if not (sends or design.autonomous):
        sends = design.list_requests(with_periodic=True)
    return {(send.role, send.key): send for send in sends}


def note_action(run, recorder):
    """Remember in the frame of the routine that it has applied an update or received a message."""
    if any(True in send.has_acted for send in list_requests(recorder).values()):
        run.stack = tuple(
            one._replace(data=(one.data or frozenset()) | {recorder.number})
            if one.kind == "routine"
            else one
            for one in run.stack
        )


def is_request(run, node, recorder):
    """Is the `send` or `broadcast` that a run executes a request?"""
    routine = next((frame for frame in reversed(run.stack) if frame.kind == "routine"), None)
    calls = (id(frame.code.node) for frame in run.stack if frame.kind == "statement")
    key = (id(routine and routine.code.node), *calls, id(node))
    requests = list_requests(recorder)
    if (run.node.group, key) not in requests:
        return False
    own = (send for (_, other), send in requests.items() if other[0] == key[0])
    return recorder.number not in (routine.data or ()) or not any(True in s.has_acted for s in own)
