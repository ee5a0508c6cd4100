# SPDX-License-Identifier: Apache-2.0
"""Notices faults that a test has set up and that never happened, so that tests/conftest.py can
fail the test. Such a test would also pass if the broker could not cope with the fault.

src/runtime/faults.h describes the rules in ESKER_FAULTS. A rule that counts calls is one fault. All
rules with the same @FILE are one fault too, which is set up once the test creates that file. Each
fault must happen in at least one of the test's brokers, and so must at least one fault of the test.
A rule that begins with "?" need not apply, as when a test shows that a call is never made.

A test may remove the file before the broker's threads have reached the call that a rule delays. The
removal therefore waits for the fault, so that the outcome does not depend on that race.
"""
import os
import sys
import threading

REMOVAL_WAIT_S = 20

_set_up = {}  # Whether each fault is set up, by its file or else by its rule.
_happened = set()
_delays = set()  # The faults that delay a call instead of failing it.
_changed = threading.Condition()
_is_listening = False


def _fault_of(rule):
    when = rule.partition(":")[2].partition(":")[0]
    return when[1:] if when.startswith("@") else rule


def _notice_file(event, arguments):
    if event == "open" and _set_up and (path := str(arguments[0])) in _set_up:
        _set_up[path] = True
    elif event == "os.remove" and _set_up.get(path := str(arguments[0])) and path in _delays:
        with _changed:
            _changed.wait_for(lambda: path in _happened, REMOVAL_WAIT_S)


def register(text):
    """Takes a starting broker's ESKER_FAULTS, and returns the rules that the broker gets."""
    global _is_listening
    rules = [rule for rule in text.split(";") if rule]
    for rule in rules:
        if not rule.startswith("?"):
            fault = _fault_of(rule)
            _set_up[fault] = _set_up.get(fault) or fault == rule or os.path.exists(fault)
            if {"stall", "slow", "lag"} & {*rule.split(":")[2:3]}:
                _delays.add(fault)
    if rules and not _is_listening:
        sys.addaudithook(_notice_file)
        _is_listening = True
    return [rule.removeprefix("?") for rule in rules]


def note_injection(rule):
    with _changed:
        _happened.add(_fault_of(rule))
        _changed.notify_all()


def take_missing():
    """Describes the faults that have not happened since the last call."""
    missing = [fault for fault, is_set_up in _set_up.items()
               if fault not in _happened and (is_set_up or not _happened)]
    _set_up.clear()
    _happened.clear()
    _delays.clear()
    return [f"the fault {fault} never happened" for fault in missing]
