"""Changes lowered systems by hand, for conditions of reductions that no spec is known to violate."""

from dsmc.base.frozen import replace
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir.build import read
from dsmc.ir.traversal import map_blocks


def add_property(system, prop):
    return replace(system, properties=(prop, *system.properties))


def watch_actions(system, is_watched):
    """Add the goal `p` that one of some actions runs. A spec can name only its own actions."""
    names = tuple(action.name for action in system.actions if is_watched(action))
    return add_property(system, y.Fires("p", names))


def watch_budget(system):
    """Add the invariant `p` that the only fault budget is unspent."""
    (budget,) = y.Purpose.BUDGET.select(system.variables).values()
    is_unspent = x.equal(read(budget), x.Lit(budget.type.high, budget.type))
    return add_property(system, y.Invariant("p", is_unspent))


def change_actions(system, is_chosen, change):
    actions = tuple(change(action) if is_chosen(action) else action for action in system.actions)
    assert actions != system.actions
    return replace(system, actions=actions)


def add_code(system, is_chosen, before=(), after=()):
    """Put statements around the bodies of some actions."""
    return change_actions(
        system, is_chosen, lambda action: replace(action, body=(*before, *action.body, *after))
    )


def take_code(system, name):
    """Remove an action, and return the rest of the system and that action's body."""
    actions = {action.name: action for action in system.actions}
    code = [part for part in actions.pop(name).body if not isinstance(part, s.Mark)]
    return replace(system, actions=tuple(actions.values())), tuple(code)


def change_writes(system, variable, change, is_chosen=lambda _: True):
    """Replace each assignment of some actions to a variable by the block `change(assignment)`."""

    def rewrite(block):
        result = []
        for statement in block:
            if isinstance(statement, s.Assign) and statement.place.base.name == variable:
                result += change(statement)
            else:
                result.append(map_blocks(statement, rewrite))
        return tuple(result)

    return change_actions(
        system, is_chosen, lambda action: replace(action, body=rewrite(action.body))
    )
