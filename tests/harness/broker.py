# SPDX-License-Identifier: Apache-2.0
"""A broker in its own process: started on free ports, watched through its JSON log lines.

Nothing here sleeps or polls: a thread reads the log, and waits are for a line or for the process.
"""
import functools
import itertools
import json
import os
import pathlib
import signal
import subprocess
import tempfile
import threading
import time

from harness import fault_rules
from harness.crashes import BrokerProcess, examine_line
from harness.http import HttpClient
from harness.kafka import KafkaClient
from harness.raw import RawConnection
from harness.waiting import TIMEOUT_S

ROOT = pathlib.Path(__file__).resolve().parents[2]
# A broker remembers its data's mount below this directory. Tests leave nothing in the user's home.
os.environ["XDG_STATE_HOME"] = os.devnull


def esker_binary():
    return os.environ.get("ESKER_BINARY", str(ROOT / "build" / "release" / "esker"))


@functools.cache
def is_sanitized():
    with open(esker_binary(), "rb") as program:
        text = program.read()
    return b"__asan_init" in text or b"__tsan_init" in text


@functools.cache
def has_test_hooks():
    return "test hooks" in subprocess.check_output([esker_binary(), "--version"], text=True)


@functools.cache
def needs_join(program):
    """Release 0.11 founds a cluster without --join, and refuses a list of only its own address."""
    path = pathlib.Path(program)
    if path.parent.name == "emulated":  # That is a script, which starts the emulator.
        path = path.parents[1] / path.name
    return b"so this node needs --join" in path.read_bytes()


def esk_binary():
    return os.environ.get("ESK_BINARY", str(ROOT / "build" / "release" / "esk"))


def pause(process):
    """Sends SIGSTOP and waits until all threads have stopped. The signal goes to one thread, and
    the others keep running until that thread is scheduled."""
    process.send_signal(signal.SIGSTOP)
    if process.returncode is None:
        os.waitid(os.P_PID, process.pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT)


class BrokerFailed(AssertionError):
    """The broker ended, or did not do what was waited for; the text has its log."""


class Broker:
    """options go to the command line after those that make a test's broker; environment is added
    to this process's own; wrapper is a command put before the program, such as ["strace", ...]."""

    def __init__(self, data_dir, *options, environment=None, wrapper=()):
        self.data_dir = pathlib.Path(data_dir)
        self.options = list(options)
        self.environment = dict(environment or {})
        self.wrapper = list(wrapper)
        self.program = None  # another esker than the one under test
        self.has_default_addresses = False  # instead of free ports; see harness/stock_host.py
        self.process = None
        self.log = []  # every line of every start, decoded; a line that is no JSON as {"raw": ...}
        self._first = 0  # the index in log of the present process's first line
        self._changed = threading.Condition()
        self._ended = True
        self._reader = None
        self._clients = []
        self._fault_rules = []

    # Life

    def start(self, *more_options, ready=True, stdout=subprocess.DEVNULL):
        """Starts the process and, unless told otherwise, waits until /readyz is 200."""
        assert self.process is None or self.process.poll() is not None, "it runs already"
        command = [
            *self.wrapper,
            self.program or esker_binary(),
            "--data-dir", str(self.data_dir),
            *([] if self.has_default_addresses else ["--bind", "127.0.0.1:0"]),
            "--log-format", "json",
            *self.options,
            *more_options,
        ]
        self._join_reader()
        self._first = len(self.log)
        self._ended = False
        kafka_address = "" if self.has_default_addresses else "127.0.0.1:0"
        # Not on the command line, which older programs that tests run would refuse.
        environment = {**os.environ, "ESKER_BIND_KAFKA": kafka_address,
                       **self._founding_variables(command), **self.environment}
        self._fault_rules = fault_rules.register(environment.get("ESKER_FAULTS", ""))
        if self._fault_rules:
            environment["ESKER_FAULTS"] = ";".join(self._fault_rules)
        self.process = BrokerProcess(
            command,
            stdin=subprocess.DEVNULL,
            stdout=stdout,
            stderr=subprocess.PIPE,
            env=environment,
        )
        self._reader = threading.Thread(target=self._read, args=(self.process.stderr,), daemon=True)
        self._reader.start()
        if ready:
            self.wait_ready()
        return self

    def _founding_variables(self, command):
        """An empty node without --join lists itself, and so founds a cluster."""
        words = [part for word in command for part in str(word).split("=", 1)]
        values = dict(itertools.pairwise(words))
        if ("--cluster-bind" not in values or "--join" in values
                or (self.data_dir / "esker.meta").exists()
                or not needs_join(self.program or esker_binary())):
            return {}
        return {"ESKER_JOIN": values.get("--cluster-advertise", values["--cluster-bind"])}

    def plan(self, *words, timeout_s=TIMEOUT_S):
        """Runs `esker recover` with the broker's options, and returns its plan."""
        with tempfile.TemporaryFile() as output:
            self.start("recover", "--json", *map(str, words), ready=False, stdout=output)
            assert self.wait_exit(timeout_s) == 0, self.log_text()
            output.seek(0)
            return json.load(output)

    def recover(self, *words, timeout_s=TIMEOUT_S):
        """Applies the plan of `esker recover`, and returns it."""
        plan = self.plan(*words, timeout_s=timeout_s)
        applied = self.plan(*words, "--apply", plan["id"], timeout_s=timeout_s)
        assert applied == {**plan, "applied": True}
        return plan

    def start_recovered(self, *words):
        """Recovers and starts. The events of the recovery count as those of the start."""
        self.recover(*words)
        first = self._first
        self.start()
        self._first = first
        return self

    def wait_ready(self):
        try:
            self._wait_ready()
        except BrokerFailed:
            if self._ended:
                self.allow_exit(1, 2)  # The exception fails a test that does not expect it.
            raise

    def _wait_ready(self):
        self.wait_for_event("listening", door="http")
        client = HttpClient(self.address, TIMEOUT_S)
        try:
            if client.get("/readyz").status != 200:
                self.wait_for_event("ready")
                answer = client.get("/readyz")
                assert answer.status == 200 or "disk is full" in answer.error, answer
        finally:
            client.close()

    def stop(self, number=signal.SIGTERM):
        """Asks it to stop, waits, and returns the exit code."""
        if self.process.poll() is None:
            self.process.send_signal(number)
        return self._wait_end(TIMEOUT_S)

    def kill9(self):
        self.process.kill()
        return self._wait_end(TIMEOUT_S)

    def restart(self, *more_options, ready=True):
        """A clean stop, which must succeed, and a start on the same data."""
        if self.running:
            code = self.stop()
            if code != 0:
                raise BrokerFailed(f"stopped with {code}\n{self.log_text()}")
        return self.start(*more_options, ready=ready)

    def allow_exit(self, *codes):
        """Declares that the present process may end with these codes. See harness/crashes.py."""
        self.process.asked_codes |= {*codes}

    def wait_exit(self, timeout_s=TIMEOUT_S):
        """Waits until the process ends; the exit code, or minus the signal's number. Unless the
        test has stopped or killed it, this declares that the broker exits by itself."""
        if not self.process.is_told_to_end:
            self.allow_exit(0, 1, 2)
        return self._wait_end(timeout_s)

    def _wait_end(self, timeout_s):
        try:
            code = self.process.wait(timeout_s)
        except subprocess.TimeoutExpired:
            raise BrokerFailed(f"still running after {timeout_s} s\n{self.log_text()}") from None
        for client in self._clients:
            client.close()
        self._clients.clear()
        self._join_reader()
        return code

    @property
    def running(self):
        return self.process is not None and self.process.poll() is None

    @property
    def pid(self):
        return self.process.pid

    # Log

    def events(self, event, **fields):
        """The lines of the present process with that event and those fields."""
        return [
            line
            for line in self.log[self._first:]
            if line.get("event") == event and all(line.get(n) == v for n, v in fields.items())
        ]

    def wait_for_event(self, event, timeout_s=TIMEOUT_S, **fields):
        """The first such line of the present process, waited for; BrokerFailed if it ends first."""
        deadline = time.monotonic() + timeout_s
        with self._changed:
            while True:
                found = self.events(event, **fields)
                if found:
                    return found[0]
                if self._ended:
                    raise BrokerFailed(f"ended without event {event} {fields}\n{self.log_text()}")
                left = deadline - time.monotonic()
                if left <= 0:
                    raise BrokerFailed(f"no event {event} {fields}\n{self.log_text()}")
                self._changed.wait(left)

    def wait_for_line(self, timeout_s):
        """Whether one more came in that time."""
        with self._changed:
            return self._changed.wait(timeout_s)

    def log_text(self):
        """The present process's log, for people."""
        return "\n".join(line.get("raw") or json.dumps(line) for line in self.log[self._first:])

    # Clients

    def door(self, name):
        """The address "host:port" that a door listens on: "http", "binary" or "kafka"."""
        return self.wait_for_event("listening", door=name)["address"]

    @property
    def address(self):
        return self.door("http")

    @property
    def url(self):
        return f"http://{self.address}"

    def client(self, timeout=TIMEOUT_S, key=None):
        """A new HTTP connection of its own, closed when the broker ends; with a key, if given."""
        client = HttpClient(self.address, timeout, key)
        self._clients.append(client)
        return client

    def kafka(self, timeout=TIMEOUT_S):
        """A new connection to the Kafka door, closed when the broker ends."""
        client = KafkaClient(self.door("kafka"), timeout)
        self._clients.append(client)
        return client

    def bootstrap_key(self):
        """The secret that the first start with --auth required left behind."""
        return (self.data_dir / "bootstrap.key").read_text(encoding="ascii").rstrip("\n")

    def admin(self):
        """A client with that key."""
        return self.client(key=self.bootstrap_key())

    def raw(self, timeout=TIMEOUT_S):
        return RawConnection(self.address, timeout)

    def esk(self, *arguments, stdin=None, check=True, timeout_s=TIMEOUT_S):
        """Runs the command-line tool on this broker; the CompletedProcess, output as text."""
        result = subprocess.run(
            [esk_binary(), "--server", self.url, *arguments],
            input=stdin,
            stdin=subprocess.DEVNULL if stdin is None else None,
            capture_output=True,
            text=True,
            timeout=timeout_s,
            check=False,
        )
        if check:
            assert result.returncode == 0, result
        return result

    # The reading thread

    def _read(self, pipe):
        for raw in pipe:
            text = raw.decode("utf-8", "replace").rstrip("\n")
            examine_line(self.pid, text)
            self.process.last_lines.append(text)
            try:
                line = json.loads(text)
                if not isinstance(line, dict):
                    line = {"raw": text}
            except ValueError:
                line = {"raw": text}
            if line.get("event") == "fault-injected":
                fault_rules.note_injection(self._fault_rules[line["rule"]])
            with self._changed:
                self.log.append(line)
                self._changed.notify_all()
        pipe.close()
        with self._changed:
            self._ended = True
            self._changed.notify_all()

    def _join_reader(self):
        if self._reader is not None:
            self._reader.join()
            self._reader = None
