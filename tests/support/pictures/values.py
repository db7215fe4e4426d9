"""Decides whether a drawn value is a short form of a printed one."""

import re
from typing import NamedTuple


class Tree(NamedTuple):
    """`head(label: item, …)`. An item without a field name or key has an empty label."""

    head: str
    bracket: str = ""
    items: tuple = ()


ABSENT = Tree("absent")


def split(text, separator):
    """Split a text outside brackets and quoted code."""
    parts, depth, start, is_quoted = [], 0, 0, False
    for n, char in enumerate(text):
        is_quoted ^= char == "`"
        if not is_quoted:
            depth += (char in "([{") - (char in ")]}")
            if depth == 0 and n >= start and text.startswith(separator, n):
                parts.append(text[start:n])
                start = n + len(separator)
    return [*parts, text[start:]]


def parse(text):
    """Return the tree of a value. The copies of an element in a bag are separate items."""
    found = re.fullmatch(r"([^([{]*)([([{])(.*)[)\]}]", text)
    if not found:
        return Tree(text)
    items = []
    for item in split(found[3], ", ") if found[3] else ():
        *label, value = split(item, ": ")
        copies = re.match(r"(\d+) × (.*)", value)
        count, value = (int(copies[1]), copies[2]) if copies else (1, value)
        items += [("".join(label), parse(value))] * count
    return Tree(found[1], found[2], tuple(items))


def is_short_for(drawn, whole):
    """May a picture draw a value like this? It may omit `some`, labels, type names, and parts as `…`."""
    if drawn.head == "…":
        return True
    if whole.head == "some" and drawn.head not in ("some", "none"):
        return is_short_for(drawn, whole.items[0][1])
    if whole.head in ("mutex", "rwlock"):
        holders = re.findall(r"(?:by|,) ([\w.]+)", drawn.head)
        return set(holders) == {one.head for one in _walk(whole) if one.head[:1].isupper()}
    if drawn.head not in (whole.head, "") or drawn.bracket != whole.bracket:
        return False
    if drawn.items and drawn.items[-1][0] in ("others", "all") and drawn.bracket == "[":
        listed = [(parse(label), value) for label, value in drawn.items[:-1]]
        for label, value in whole.items:
            entries = [one for key, one in listed if is_short_for(key, parse(label))]
            if not is_short_for(entries[0] if entries else drawn.items[-1][1], value):
                return False
        return True
    return _match_items(drawn.items, whole.items)


def _match_items(drawn, whole):
    if not drawn or not whole:
        return not drawn and not whole
    (label, value), (name, full) = drawn[0], whole[0]
    if value.head == "…":
        return any(_match_items(drawn[1:], whole[n:]) for n in range(1, len(whole) + 1))
    is_same = (not label or is_short_for(parse(label), parse(name))) and is_short_for(value, full)
    return is_same and _match_items(drawn[1:], whole[1:])


def _walk(tree):
    yield tree
    for _, item in tree.items:
        yield from _walk(item)


def follow(tree, path):
    """Return the part of a value at a path such as `[1].term`."""
    while path:
        if path[0] == ".":
            label = re.match(r"\.(\w+)", path)[1]
            path = path[len(label) + 1 :]
        else:
            end = next(
                n
                for n in range(len(path))
                if path.count("[", 0, n + 1) == path.count("]", 0, n + 1)
            )
            label, path = path[1:end], path[end + 1 :]
        found = [item for name, item in tree.items if is_short_for(parse(label), parse(name))]
        tree = found[0] if found else ABSENT
    return tree
