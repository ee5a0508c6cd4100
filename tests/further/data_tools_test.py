# SPDX-License-Identifier: Apache-2.0
"""Flink, Spark and Debezium, with the settings of docs/guides/frameworks.md."""
import json
import subprocess

import pytest

from harness.ports import reserved_address
from harness.registries import CONDA, installed, required
from harness.waiting import attempts
from interop.clients import DRIVERS, JAVA, jars

PATIENCE_S = 240


@pytest.fixture
def start(tmp_path):
    """Starts programs that end with the test."""
    processes = []

    def run(*command, **more):
        processes.append(subprocess.Popen(command, cwd=tmp_path, **more))
        return processes[-1]

    yield run
    for process in processes:
        process.kill()
        process.wait()


def compiled(project, main, folder):
    """The command that runs a driver."""
    path = f"{folder}:{jars(project)}/*"
    subprocess.run([required("javac"), "-proc:none", "-cp", path, "-d", folder,
                    DRIVERS / project / f"{main}.java"], check=True)
    return [*JAVA, "-Xmx1g", f"-Djava.io.tmpdir={folder}", "-cp", path,
            "--add-opens=java.base/sun.nio.ch=ALL-UNNAMED", main]


def committed_values(broker, topic):
    """The values that a consumer with read_committed gets, or none while the topic is missing."""
    return subprocess.run([required("kcat"), "-b", broker.door("kafka"), "-Ceqt", topic, "-X",
                           "isolation.level=read_committed"], stdout=subprocess.PIPE, text=True,
                          timeout=PATIENCE_S, check=False).stdout.splitlines()


def await_values(process, broker, topic, count):
    for _ in attempts(timeout_s=PATIENCE_S):
        if len(values := committed_values(broker, topic)) >= count:
            break
        assert process.poll() is None
    return values


def write_input(broker, values):
    broker.client().produce("in", *({"partition": index % 2, "value": str(value)}
                                    for index, value in enumerate(values)))
    return [str(value) for value in values]


def create_topics(broker):
    for topic in "in", "out":
        broker.client().create_topic(topic, 2)


@pytest.mark.parametrize("naming", ["INCREMENTING", "POOLING"])
def test_flink_copies_exactly_once_across_failures(make_broker, start, tmp_path, naming):
    command = compiled("flink", "FlinkCopy", tmp_path)
    broker = make_broker("--max-transaction-timeout", "1h", "--bind-kafka", reserved_address())
    create_topics(broker)
    with (tmp_path / "output").open("w") as output:
        job = start(*command, broker.door("kafka"), naming, stdout=output)
    written = []

    def pass_through(values):
        written.extend(write_input(broker, values))
        assert sorted(await_values(job, broker, "out", len(written))) == sorted(written)

    pass_through(range(300))
    pass_through([*range(300, 600), "fail"])
    assert (tmp_path / "output").read_text() == "failed\n"
    broker.kill9()
    broker.start()
    pass_through(range(600, 900))


def test_flinks_default_timeout_is_refused_and_esk_has_the_remedy(make_broker, start, tmp_path):
    command = compiled("flink", "FlinkCopy", tmp_path)
    broker = make_broker()
    create_topics(broker)
    job = start(*command, broker.door("kafka"), "INCREMENTING", stderr=subprocess.PIPE, text=True)
    assert "The transaction timeout is larger than" in job.communicate(timeout=PATIENCE_S)[1]
    assert "--max-transaction-timeout" in broker.esk("client", "describe").stdout


def test_spark_resumes_from_its_checkpoint(make_broker, start, tmp_path):
    command = compiled("spark", "SparkCopy", tmp_path)
    broker = make_broker()
    create_topics(broker)
    written = []
    for values in range(900), range(900, 1500):
        written += write_input(broker, values)
        assert start(*command, broker.door("kafka"), tmp_path / "checkpoint").wait(PATIENCE_S) == 0
        assert sorted(committed_values(broker, "out")) == sorted(written)


@pytest.fixture
def mysql(start, tmp_path):
    """The port of a new MySQL server, and a function that runs statements there."""
    tools = installed("mysql", [*CONDA, "mysql-server=8.4", "mysql-client=8.4"]) / "tools/bin"
    port = reserved_address().rpartition(":")[2]
    command = [tools / "mysqld", "--no-defaults", "--user=root", f"--datadir={tmp_path}/mysql"]
    subprocess.run([*command, "--initialize-insecure"], check=True)
    server = start(*command, "--bind-address=127.0.0.1", f"--port={port}", "--socket=socket",
                   "--mysqlx=off")

    def run(statements, check=True):
        return subprocess.run([tools / "mysql", "--no-defaults", "-uroot", "-h127.0.0.1",
                               f"-P{port}", "-e", statements], check=check).returncode

    for _ in attempts(timeout_s=PATIENCE_S):
        if run("CREATE DATABASE shop", check=False) == 0:
            break
        assert server.poll() is None
    return port, run


def test_debezium_resumes_with_its_schema_history(make_broker, mysql, start, tmp_path):
    port, sql = mysql
    broker = make_broker("--bind-kafka", reserved_address())
    address, converter = broker.door("kafka"), "org.apache.kafka.connect.json.JsonConverter"
    files = {
        "worker": {"bootstrap.servers": address, "listeners": f"http://{reserved_address()}",
                   "plugin.discovery": "service_load", "offset.storage.file.filename": "offsets",
                   "key.converter": converter, "value.converter": converter,
                   "value.converter.schemas.enable": "false"},
        "connector": {"name": "shop", "topic.prefix": "db", "database.include.list": "shop",
                      "connector.class": "io.debezium.connector.mysql.MySqlConnector",
                      "database.hostname": "127.0.0.1", "database.port": port,
                      "database.user": "root", "database.server.id": 2,
                      "schema.history.internal.kafka.bootstrap.servers": address,
                      "schema.history.internal.kafka.topic": "history"}}
    for name, settings in files.items():
        (tmp_path / name).write_text("".join(f"{key}={value}\n" for key, value in settings.items()))
    command = [*JAVA, f"-Djava.io.tmpdir={tmp_path}", "-cp", f"{jars('debezium')}/*",
               "org.apache.kafka.connect.cli.ConnectStandalone", *files]

    def await_changes(worker, count):
        values = await_values(worker, broker, "db.shop.orders", count)
        return [(change["op"], change["after"]) for change in map(json.loads, values)]

    sql("CREATE TABLE shop.orders (id INT PRIMARY KEY); INSERT INTO shop.orders VALUES (1)")
    worker = start(*command)
    await_changes(worker, 1)
    sql("ALTER TABLE shop.orders ADD item TEXT; INSERT INTO shop.orders VALUES (2, 'tea')")
    await_changes(worker, 2)
    worker.terminate()
    worker.wait(PATIENCE_S)
    broker.restart()
    sql("UPDATE shop.orders SET item = 'café' WHERE id = 1")
    assert await_changes(start(*command), 3) == [
        ("r", {"id": 1}), ("c", {"id": 2, "item": "tea"}), ("u", {"id": 1, "item": "café"})]
