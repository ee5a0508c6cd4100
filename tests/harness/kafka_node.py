# SPDX-License-Identifier: Apache-2.0
"""A node of Apache Kafka in its own process, for tests and benchmarks. It is configured, formatted
and then started. Its ports stay reserved until close(), which also kills it."""
import contextlib
import socket
import subprocess

from harness.kafka import KafkaClient

PATIENCE_S = 240
CLUSTER_ID = "ABEiM0RVZneImaq7zN3u_w"


class KafkaNode(contextlib.ExitStack):
    """`java` is the command that runs a class of Kafka's jars. Each listener is named after its
    security protocol, and brokers use the first. Those with TLS advertise the name localhost."""

    def __init__(self, java, folder, listeners=("PLAINTEXT",)):
        super().__init__()
        folder.mkdir(parents=True, exist_ok=True)
        self.java, self.listeners, self.process, self.addresses = java, listeners, None, {}
        self.wrapper = []  # a command to put before the program
        self.path, self.log_path = folder / "server.properties", folder / "kafka.log"
        self.data_dir = folder / "data"
        for listener in *listeners, "CONTROLLER":
            held = self.enter_context(socket.socket())
            held.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            held.bind(("127.0.0.1", 0))
            host = "localhost" if "SSL" in listener else "127.0.0.1"
            self.addresses[listener] = f"{host}:{held.getsockname()[1]}"
        self.callback(self.kill9)

    def format(self, settings, number=1, controllers=(), size=1):
        """Prepares node `number` of `size`. `controllers` has the addresses of the nodes from 1 on
        that are also controllers. By default, this node is the only one."""
        controllers = controllers or [self.addresses["CONTROLLER"]]
        is_controller = number <= len(controllers)
        listeners = self.addresses if is_controller else self.listeners
        properties = {
            "node.id": number, "process.roles": "broker,controller" if is_controller else "broker",
            "controller.quorum.voters":
                ",".join(f"{node}@{address}" for node, address in enumerate(controllers, start=1)),
            "controller.listener.names": "CONTROLLER",
            "listeners": ",".join(f"{name}://{self.addresses[name]}" for name in listeners),
            "listener.security.protocol.map":
                "".join(f"{name}:{name}," for name in self.listeners) + "CONTROLLER:PLAINTEXT",
            "inter.broker.listener.name": self.listeners[0],
            "log.dirs": self.data_dir, "offsets.topic.replication.factor": size}
        for topic in "transaction.state.log", "share.coordinator.state.topic":
            properties |= {f"{topic}.replication.factor": size, f"{topic}.min.isr": min(size, 2)}
        self.path.write_text("".join(f"{name}={value}\n"
                                     for name, value in (properties | settings).items()))
        if is_controller:
            subprocess.run([*self.java, "kafka.tools.StorageTool", "format", "-c", self.path,
                            "-t", CLUSTER_ID], check=True, stdout=subprocess.DEVNULL)
        else:  # A broker needs only this file, which saves the start of a JVM.
            self.data_dir.mkdir()
            (self.data_dir / "meta.properties").write_text(
                f"version=1\ncluster.id={CLUSTER_ID}\nnode.id={number}\n")

    def start(self):
        """Does not wait until the node serves."""
        with self.log_path.open("ab") as log:
            self.process = subprocess.Popen([*self.wrapper, *self.java, "kafka.Kafka", self.path],
                                            stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def stop(self):
        self.process.terminate()
        self.process.wait(PATIENCE_S)
        self.process = None

    def kill9(self):
        if self.process:
            self.process.kill()
            self.process.wait()
        self.process = None

    @property
    def pid(self):
        return self.process.pid

    def door(self, _):
        """As for a Broker, so that clients can use either."""
        return self.addresses[self.listeners[0]]

    def check_running(self):
        assert self.process.poll() is None, self.log_path.read_text()[-3000:]

    def connect(self):
        self.check_running()
        return contextlib.closing(KafkaClient(self.door("kafka")))
