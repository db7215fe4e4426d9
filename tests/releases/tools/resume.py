"""Usage: resume.py FOLDER NAME=VERDICT,... ARGUMENT...

Asserts that `dsmc check ARGUMENT...` loads the checkpoint in FOLDER, and then reaches these verdicts.
"""

import json
import subprocess
import sys

FLAGS = ["--no-hunt", "--no-cache", "--no-minimise", "--threads", "1", "--json", "--resume"]
folder, verdicts, *arguments = sys.argv[1:]


def check(checkpoint, *more):
    command = ["dsmc", "check", *arguments, *FLAGS, "--checkpoint", checkpoint, *more]
    return json.loads(subprocess.run(command, stdout=subprocess.PIPE, check=False).stdout)[0]


# A check that may store one state gets further than a fresh one only if it has loaded the states.
fresh = check("empty", "--max-states", "1")["statistics"]["states"]
loaded = check(folder, "--max-states", "1")["statistics"]["states"]
assert loaded > fresh, (loaded, fresh)

report = check(folder)
found = {f"{result['name']}={result['verdict']}" for result in report["properties"]}
assert found >= set(verdicts.split(",")), found
if "=violated" not in verdicts:
    assert report["as_expected"], report["surprises"]
sys.stdout.write("the checkpoint works\n")
