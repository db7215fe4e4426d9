"""Histories and guarantees (guarantees.md)."""

from tests.reference.dispatch import Unsupported


def prepare(spec):
    spec.recorders = {}
    if spec.histories:
        raise Unsupported("histories")


def record(run, call, context):
    return False


def record_crash(spec, state, node):
    return state


def record_restart(spec, state, node):
    return state
