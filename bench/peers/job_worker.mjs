// SPDX-License-Identifier: Apache-2.0
// The load of job_libraries_bench.py in Node.js: job_worker.mjs LIBRARY URL QUEUE JOBS AT_ONCE.
// It enqueues empty jobs, and prints the seconds in which one worker finishes them.
import * as bullmq from "bullmq";
import * as esker from "esker-client";

const [library, url, queue] = process.argv.slice(2);
const [count, atOnce] = process.argv.slice(5).map(Number);
const { promise: allHandled, resolve } = Promise.withResolvers();
let handled = 0;

async function handle() {
  if (++handled === count) resolve(null);
}

async function withEsker() {
  const client = new esker.Client(url);
  const producer = new esker.Producer(client);
  await client.createQueue(queue, queue);
  for (let i = 0; i < count; i++) await producer.enqueue(queue, {});
  await producer.close();
  const began = performance.now();
  const worker = new esker.Worker(client, queue, queue, handle, { maxJobs: atOnce });
  await Promise.race([worker.run(), allHandled]);
  await worker.stop();
  return performance.now() - began;
}

async function withBullmq() {
  const connection = { host: new URL(url).hostname, port: Number(new URL(url).port) };
  const jobs = new bullmq.Queue(queue, { connection });
  const job = { name: "job", data: {}, opts: { removeOnComplete: true } };
  await jobs.addBulk(Array(count).fill(job));
  await jobs.close();
  const began = performance.now();
  const worker = new bullmq.Worker(queue, handle, { connection, concurrency: atOnce });
  await allHandled;
  await worker.close();
  return performance.now() - began;
}

const ms = await (library === "bullmq" ? withBullmq() : withEsker());
console.log(JSON.stringify({ seconds: ms / 1000, handled }));
