"""The members of components that hints and completion offer. A spec may still name the others."""

from __future__ import annotations

from dsmc.frontend.prelude.library import is_prelude
from dsmc.frontend.syntax import ast
from dsmc.frontend.typecheck.traffic import inside

#: The members of each standard component that docs/components.md describes.
DOCUMENTED = {
    "RemoteCall": "call call_and_wait call_until_answered serve Call Reply"
    " RETRIES WORKERS CANCELLATIONS CALLS TIMEOUT DELAY ENDLESS",
    "Queue": "publish publish_ordered deliver ack items TIMEOUTS WORKERS CAPACITY",
    "Topic": "publish deliver assigned revoked commit join leave has is_current committed"
    " after_deliver before_deliver manual COMMIT REBALANCES BACKGROUND STALE_COMMITS"
    " COMMIT_ON_THROW START_AT_END PARTITIONS GROUPS CAPACITY",
    "Database": "begin commit rollback read scan read_for_update read_for_share claim write update"
    " update_if insert insert_if_absent delete rows errors"
    " ISOLATION GAP_LOCKS TABLE_SCANS DISCONNECTS",
    "ReliableBroadcast": "post can_post deliver POSTS",
    "CausalBroadcast": "post can_post deliver POSTS",
    "Retry": "request can_request deliver REQUESTS RETRIES",
}


def describe_operations(component: ast.Component, instance: str) -> str:
    """Return a hint that lists the public procedures of an instance, if it has any."""
    names = (node.name.text for node in inside(component) if isinstance(node, ast.Procedure))
    listed = ", ".join(f"`{name}`" for name in dict.fromkeys(names) if is_public(component, name))
    return listed and f"the operations of `{instance}` are {listed}"


def is_public(component: ast.Component, name: str) -> bool:
    """Return whether a name is meant for a component's users: in a user's own, all but its parameters."""
    if is_prelude(component.span.source):
        return name in DOCUMENTED.get(component.name.text, "").split()
    return all(parameter.text != name for parameter in component.type_parameters)
