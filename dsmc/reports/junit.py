"""JUnit XML: a test suite for each file and a test case for each model."""

from __future__ import annotations

from collections.abc import Sequence
from itertools import groupby
from pathlib import Path
from xml.etree import ElementTree as ET

from dsmc.base.escaping import show_controls
from dsmc.base.files import make_folder, write_named_file
from dsmc.reports.cases import Case, Skipped, Status


def render_junit(cases: Sequence[Case], skipped: Sequence[Skipped] = ()) -> str:
    """Return the XML document. An unknown result is an error, since a skipped test would pass."""
    root = ET.Element("testsuites", _count(cases), name="dsmc")
    for file, group in groupby(cases, lambda case: case.file.as_posix()):
        members = list(group)
        suite = ET.SubElement(root, "testsuite", _count(members), name=file, skipped="0")
        suite.extend([_build_case(case, file) for case in members])
    if skipped:  # not test cases: a spec without models is no test that could be enabled
        suite = ET.SubElement(root, "testsuite", _count(()), name="skipped files", skipped="0")
        ET.SubElement(suite, "system-out").text = "".join(f"{entry}\n" for entry in skipped)
    ET.indent(root)
    body = show_controls(ET.tostring(root, encoding="unicode"))
    return f'<?xml version="1.0" encoding="UTF-8"?>\n{body}\n'


def write_junit_file(path: Path, cases: Sequence[Case]) -> None:
    """Write the XML document, and create its folder. Raises `OSError`."""
    make_folder(path.parent, for_file=path)
    write_named_file(path, render_junit(cases))


def _count(cases: Sequence[Case]) -> dict[str, str]:
    failures = sum(case.status is Status.FAILED for case in cases)
    return {
        "tests": str(len(cases)),
        "failures": str(failures),
        "errors": str(sum(not case.passed for case in cases) - failures),
        "time": f"{sum(case.seconds for case in cases):.3f}",
    }


def _build_case(case: Case, file: str) -> ET.Element:
    element = ET.Element(
        "testcase",
        name=case.model or case.file.stem,
        classname=file.removesuffix(".dsm").replace("/", ".").lstrip("."),
        file=file,
        time=f"{case.seconds:.3f}",
    )
    if case.passed:
        child = ET.SubElement(element, "system-out")
        child.text = case.details
    else:
        errors = [finding for finding in case.findings if finding.level == "error"]
        tag = "failure" if case.status is Status.FAILED else "error"
        message = "\n".join(finding.text_with_files for finding in errors)
        child = ET.SubElement(element, tag, message=message, type=(errors or case.findings)[0].rule)
        # GitLab shows only the text of the element, and not its message.
        traces = [f"traces: {finding.files}\n" for finding in errors if finding.files]
        child.text = case.details + "".join(traces)
    return element
