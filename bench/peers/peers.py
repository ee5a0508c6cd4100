# SPDX-License-Identifier: Apache-2.0
"""Other brokers: how each is started, given work, and stopped. Every run answers
{"records_per_second", "p50_ms", "p99_ms"}; CPU is measured by the caller."""
import base64
import json
import pathlib
import signal
import socket
import subprocess
import uuid

KAFKA_NAME = "Kafka, without fsync"
JVM = ["-Xmx1G", "-Xms1G", "-server", "-XX:+UseG1GC", "-XX:MaxGCPauseMillis=20",
       "-XX:InitiatingHeapOccupancyPercent=35", "-XX:MaxInlineLevel=15",
       "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn"]  # what Kafka's own scripts pass


def free_port():
    with socket.socket() as listener:
        listener.bind(("127.0.0.1", 0))
        return listener.getsockname()[1]


class Peer:
    """A broker in a process of its own; ended by stop."""

    name = ""

    def __init__(self, tools, folder):
        self.tools = pathlib.Path(tools)
        self.folder = pathlib.Path(folder)
        self.folder.mkdir(parents=True)
        self.process = None
        self.wrapper = []  # a command to put before the program

    @property
    def pid(self):
        return self.process.pid

    def spawn(self, command):
        with open(self.folder / "log", "ab") as log:
            self.process = subprocess.Popen([*self.wrapper, *command], stdout=log, stderr=log,
                                            stdin=subprocess.DEVNULL)

    def load_program(self, command, **options):
        flags = [text for name, value in options.items() for text in (f"-{name}", str(value))]
        return subprocess.run([self.tools / "peerload", command, "-addr",
                               f"127.0.0.1:{self.port}", *flags],
                              capture_output=True, text=True, check=True).stdout

    def report(self, command, **options):
        found = json.loads(self.load_program(command, **options))
        if found["errors"]:
            raise RuntimeError(f"{self.name}: {found['errors']} errors")
        return found

    def stop(self):
        if self.process is not None and self.process.poll() is None:
            self.process.send_signal(signal.SIGTERM)
            try:
                self.process.wait(30)
            except subprocess.TimeoutExpired:
                self.process.kill()
                self.process.wait()


class Kafka(Peer):
    """One node, broker and controller in one."""

    def __init__(self, tools, folder):
        super().__init__(tools, folder)
        self.name = KAFKA_NAME
        self.jvm_options = []
        self.controller = free_port()
        self.port = free_port()

    @staticmethod
    def is_there(tools):
        tools = pathlib.Path(tools)
        return (tools / "kafka" / "done").exists() and (tools / "peerload").exists()

    def java(self, *arguments):
        return ["java", *JVM, *self.jvm_options, "-cp", str(self.tools / "kafka" / "*"), *arguments]

    def start(self, settings=None):
        self.format(base64.urlsafe_b64encode(uuid.uuid4().bytes).decode().rstrip("="), settings)
        self.launch()
        self.load_program("ready", secs=60)

    def launch(self):
        self.spawn(self.java("kafka.Kafka", str(self.folder / "server.properties")))

    def format(self, cluster, settings):
        controller = self.controller
        properties = {
            "process.roles": "broker,controller",
            "node.id": 1,
            "controller.quorum.voters": f"1@127.0.0.1:{controller}",
            "listeners": f"PLAINTEXT://127.0.0.1:{self.port},CONTROLLER://127.0.0.1:{controller}",
            "advertised.listeners": f"PLAINTEXT://127.0.0.1:{self.port}",
            "controller.listener.names": "CONTROLLER",
            "inter.broker.listener.name": "PLAINTEXT",
            "log.dirs": self.folder / "data",
            "offsets.topic.replication.factor": 1,
            "transaction.state.log.replication.factor": 1,
            "transaction.state.log.min.isr": 1,
            "log.retention.bytes": 64 << 20,
            "log.segment.delete.delay.ms": 100,
            "log.initial.task.delay.ms": 1000,  # Until then, a deleted topic's files stay.
            "log.segment.bytes": 64 << 20,
        } | (settings or {})
        path = self.folder / "server.properties"
        path.write_text("".join(f"{key}={value}\n" for key, value in properties.items()),
                        encoding="utf-8")
        subprocess.run(self.java("kafka.tools.StorageTool", "format", "-t", "A" + cluster[1:],
                                 "-c", str(path)), check=True, capture_output=True)

    def prepare(self, topic, partitions):
        self.load_program("create", topic=topic, parts=partitions)
        # Metadata names a leader before that leader takes produces. On a busy machine, a short
        # load may also end before it has sent anything.
        while True:
            found = json.loads(self.load_program("kafka", topic=topic, parts=partitions,
                                                 conns=partitions, secs=0.2))
            if found["requests"] >= partitions and not found["errors"]:
                return

    def produce(self, topic, case, seconds):
        return self.report("kafka", topic=topic, parts=case.partitions, conns=case.connections,
                           depth=case.in_flight, batch=case.records, size=case.size, secs=seconds)
