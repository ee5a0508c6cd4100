# SPDX-License-Identifier: Apache-2.0
"""Runs Esker, a broker for Kafka clients, in tests.

    with esker_broker.Broker(topics={"orders": 3}) as broker:
        producer = Producer({"bootstrap.servers": broker.bootstrap_servers})
"""
from .broker import Broker
from .node import BrokerError, Node

__all__ = ["Broker", "BrokerError", "Node"]
