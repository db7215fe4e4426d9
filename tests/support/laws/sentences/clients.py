"""Finds the thread that the name of a client stands for."""

import re

from dsmc.traces.record.threads import find_node, find_thread, list_threads


def number_thread(run, client, template):
    """Return `Store (writer)#2` with the thread's number within its node, written by a template.

    The thread must take a step in the run. Number 0 is left out.
    """
    found = re.fullmatch(r"(\S+) \((.*?)(?: (\d+))?\)(#\d+)?", client)
    if not found:
        return client
    node, title, index, suffix = found.groups("")
    for number in range(1, run.length + 1):
        step = run.steps[number]
        thread = find_thread(run.system, step)
        if not thread or run.find_actor(number) != node:
            continue
        if title in ("thread", thread.title) and index in ("", str(thread.number)):
            threads = list_threads(run.system, find_node(step).role)
            first = [other.process for other in threads].index(thread.process)
            position = first + thread.number
            return node + (template.format(position) if position else "") + suffix
    return client
