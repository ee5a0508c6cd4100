// SPDX-License-Identifier: Apache-2.0
// usage: with_module.js IMAGE MODE...; see tests/further/testcontainers_test.py.
const { KafkaContainer } = require("@testcontainers/kafka");
const { Kafka, logLevel } = require("kafkajs");

async function main(image, ...modes) {
  for (const mode of modes) {
    const began = Date.now();
    // Podman 4.3 lists an image's unpublished ports as bindings, for which the module would wait.
    const container = new KafkaContainer(image).withExposedPorts(8081, 9000, 9001, 9092);
    const kafka = await (mode === "kraft" ? container.withKraft() : container).start();
    const brokers = [`${kafka.getHost()}:${kafka.getMappedPort(9093)}`];
    const producer = new Kafka({ brokers, logLevel: logLevel.NOTHING }).producer();
    await producer.connect();
    const [result] = await producer.send({ topic: "first", messages: [{ value: "x" }] });
    console.log(mode, result.baseOffset, Date.now() - began);
    await producer.disconnect();
    await kafka.stop();
  }
}

main(...process.argv.slice(2));
