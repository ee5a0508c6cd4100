# SPDX-License-Identifier: Apache-2.0
"""All cases, how two sets of answers differ, and the answers that were agreed on."""
import json

from compare import (
    access,
    authorization,
    groups,
    records,
    served,
    shares,
    telemetry,
    topics,
    transactions,
)
from compare.session import Session
from harness.broker import ROOT

AGREED = ROOT / "tests" / "golden" / "kafka" / "agreed"
CASES = {name.removeprefix("case_"): function
         for module in (topics, access, groups, records, served, shares, telemetry, transactions,
                        authorization)
         for name, function in vars(module).items() if name.startswith("case_")}


def run(name, side):
    """{label: answer}"""
    session = Session(side)
    CASES[name](session)
    return session.finish()


def differences(one, other, path):
    """(path, the one's value, the other's) for each field."""
    if isinstance(one, dict) and isinstance(other, dict):
        return [found for name in one | other for found in
                differences(one.get(name, "absent"), other.get(name, "absent"), f"{path}/{name}")]
    return [] if one == other else [(path, one, other)]


def agreed(name):
    return json.loads((AGREED / f"{name}.json").read_text())


def agree(name, answers):
    lines = (f"{json.dumps(label)}: {json.dumps(answer, separators=(',', ':'))}"
             for label, answer in answers.items())
    (AGREED / f"{name}.json").write_text("{\n" + ",\n".join(lines) + "\n}\n")
