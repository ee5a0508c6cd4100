// SPDX-License-Identifier: Apache-2.0
// A test with a broker of its own. It needs esker in PATH.
const assert = require('node:assert');
const { spawn } = require('node:child_process');
const { createInterface } = require('node:readline');
const { test } = require('node:test');
const { Kafka } = require('@confluentinc/kafka-javascript').KafkaJS;

async function startEsker(t) {
  const esker = spawn('esker', ['--ephemeral', '--stop-on-eof', '--ready-file=-',
    '--bind=127.0.0.1:0', '--bind-kafka=127.0.0.1:0', '--topic=orders:3'],
    { stdio: ['pipe', 'pipe', 'inherit'] });
  t.after(() => esker.kill());
  for await (const line of createInterface(esker.stdout)) return JSON.parse(line).kafka;
  throw new Error('esker did not start');
}

test('an order is stored', async (t) => {
  const producer = new Kafka({ kafkaJS: { brokers: [await startEsker(t)] } }).producer();
  await producer.connect();
  const [result] = await producer.send({ topic: 'orders', messages: [{ value: 'book' }] });
  await producer.disconnect();
  assert.equal(result.baseOffset, '0');
});
