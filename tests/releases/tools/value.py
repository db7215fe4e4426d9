"""Usage: value.py EXPRESSION

Asserts a Python expression about `r`, the first JSON report on standard input. `p` has its properties by
name. `ids(key)` has the ids that any guarantee of a recording lists under that key.
"""

import json
import sys


def walk(value):
    if isinstance(value, dict):
        yield value
        value = list(value.values())
    if isinstance(value, list):
        for item in value:
            yield from walk(item)


def list_ids(key):
    return {id for part in walk(report) for id in part.get(key, ())}


output = json.load(sys.stdin)
report = output[0] if isinstance(output, list) else output
properties = {result["name"]: result for result in report.get("properties", ())}
assert eval(sys.argv[1], {"r": report, "p": properties, "ids": list_ids}), sys.argv[1]
sys.stdout.write("as recorded\n")
