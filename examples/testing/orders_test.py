# SPDX-License-Identifier: Apache-2.0
# Tests with a broker and with a cluster of their own. Run them with pytest.
from confluent_kafka import Consumer, Producer
from esker_broker import Broker


def test_an_order_arrives(esker: Broker) -> None:
    settings = {"bootstrap.servers": esker.bootstrap_servers}
    producer = Producer(settings)
    producer.produce("orders", b"book")
    producer.flush()
    consumer = Consumer(settings | {"group.id": "billing", "auto.offset.reset": "earliest"})
    consumer.subscribe(["orders"])
    record = consumer.poll(30)
    assert record is not None and record.value() == b"book"
    consumer.close()


def test_the_producer_survives_each_crash() -> None:
    with Broker(nodes=3, topics={"orders": 1}) as cluster:
        producer = Producer({"bootstrap.servers": cluster.bootstrap_servers})
        errors = []
        for node in cluster.nodes:
            node.kill()
            producer.produce("orders", b"book", on_delivery=lambda error, _: errors.append(error))
            producer.flush(30)
            node.start()
        assert errors == [None, None, None]
