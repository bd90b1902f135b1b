"""Parses the JUnit XML from check.sh with junitparser. Usage: read.py DIRECTORY"""
import sys
from pathlib import Path

from junitparser import Error, Failure, JUnitXml

directory = Path(sys.argv[1])
# File name -> (number of cases, result type of the last case).
EXPECTED = {
    "valid": (1, None),
    "series": (20, None),
    "stopped": (1, Failure),
    "hostile": (1, Failure),
    "bad": (1, Failure),
    "gossip": (1, None),
    "unknown": (1, Error),
    "not-run": (1, Error),
}


def read(path):
    xml = JUnitXml.fromfile(str(path))
    cases = [case for suite in xml for case in suite]
    assert xml.tests == len(cases), f"{path}: {xml.tests} tests, {len(cases)} cases"
    names = {(case.classname, case.name) for case in cases}
    assert len(names) == len(cases), f"{path}: duplicate case names"
    return xml, cases


for name, (count, kind) in EXPECTED.items():
    path = directory / f"{name}.xml"
    xml, cases = read(path)
    assert len(cases) == count, f"{path}: {len(cases)} cases, expected {count}"
    result = cases[-1].result
    if kind is None:
        assert result == [], f"{path}: {result}"
        continue
    (outcome,) = result
    assert type(outcome) is kind, f"{path}: {outcome}"
    assert outcome.text.splitlines()[0] == outcome.message, f"{path}: {outcome.message}"

for path in directory.glob("store/*/*/junit.xml"):
    assert len(read(path)[1]) == 1, path

bad = read(directory / "bad.xml")[1][0]
assert bad.result[0].type == "crashed" and "reproduce: " in bad.result[0].text, bad.result[0].text
assert "Traceback: boom\\u{1b}]0;title" in bad.result[0].text, bad.result[0].text
hostile = read(directory / "hostile.xml")[1][0]
for part in ["</failure></system-err><script>", "\\u{0}\\u{1}\\u{8}\\u{b}", "\\u{fffe}\\u{ffff}"]:
    assert part in hostile.system_err, part
# Node output must not inject attachments; only Swelkie's HTML report is attached.
attached = (hostile.system_err + hostile.system_out + hostile.result[0].text).split("[[ATTACHMENT|")[1:]
assert [path.split("]]")[0].split("/")[-1] for path in attached] == ["report.html"], attached
print(f"junitparser parsed {len(EXPECTED)} files and those in the store")
