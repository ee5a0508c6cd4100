// SPDX-License-Identifier: Apache-2.0
// Writes two records, and reads them as a consumer group, with a Kafka client.
import confluent from "@confluentinc/kafka-javascript";

const { Kafka, logLevel } = confluent.KafkaJS;
const kafka = new Kafka({ kafkaJS: { brokers: ["localhost:9092"], logLevel: logLevel.ERROR } });

const producer = kafka.producer();
await producer.connect();
await producer.send({
  topic: "orders",
  messages: [{ key: "user-1", value: "checkout" }, { key: "user-2", value: "café" }],
});
await producer.disconnect();

const consumer = kafka.consumer({ kafkaJS: { groupId: "billing", fromBeginning: true } });
await consumer.connect();
await consumer.subscribe({ topic: "orders" });
// A service would keep running. This example stops after two records.
let left = 2;
const { promise: finished, resolve } = Promise.withResolvers();
await consumer.run({
  /** @param {import("@confluentinc/kafka-javascript").KafkaJS.EachMessagePayload} payload */
  eachMessage: async ({ message: { offset, key, value } }) => {
    console.log(`${offset} ${key} ${value}`);
    if (--left === 0) resolve(true);
  },
});
await finished;
await consumer.disconnect();
